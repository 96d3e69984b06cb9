/**
 * The options of a producer and of a send, with their defaults and their validation.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { notCovered } from "../ClaimCheck/encrypting.ts"
import { type Part, partOf, updateIntervalRule } from "../Client/parts.ts"
import type { AutoProduce } from "../Codec/model.ts"
import { faultOf } from "../Codec/registry/registration.ts"
import * as SchemaInfo from "../Codec/schemaInfo.ts"
import type * as Encryption from "../Encryption.ts"
import { encryptionRules } from "../Encryption/optionRules.ts"
import { pairsOf } from "../internal/properties.ts"
import { type MessageProperties, messagePropertiesRule } from "../options/messageProperties.ts"
import { isPadded, paddedText } from "../options/padding.ts"
import * as O from "../options/rules.ts"
import type { Size } from "../options/size.ts"
import { unknownKeysOf } from "../options/unknownKeys.ts"
import * as Compression from "../Protocol/compression.ts"
import { pulsar, type Schema } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { deliveryTimeText, isTimeAsDelay } from "../Warnings/timeUnit.ts"
import { type Fields, GivenFields } from "./pipeline/pendingSend.ts"
import * as Router from "./router.ts"
import { Spool } from "./spool/spool.ts"

/**
 * The settings of a producer on one topic or partition: `Producer.Options`, validated and with all defaults filled in.
 */
export interface Settings extends Part {
  readonly producerId: number
  /** On a segment: the hashes at which its second and each later bucket begins. */
  readonly bucketSplits?: ReadonlyArray<number> | undefined
  readonly name: string | undefined
  readonly accessMode: number
  readonly properties: ReadonlyArray<{ readonly key: string; readonly value: string }>
  readonly initialSequenceId: number | undefined
  readonly initialSubscription: string | undefined
  readonly compression: Compression.CompressionType
  /** Whether the producer declares to the broker that it encrypts every message. */
  readonly encrypted: boolean
  readonly chunking: boolean
  /** The user's limit on a chunk's payload, in bytes. */
  readonly maxMessageSize: number | undefined
  readonly batching: {
    readonly maxMessages: number
    readonly maxBytes: number
    readonly maxDelay: Duration.Duration
    /** Whether the application has left `maxDelay` out. */
    readonly isDefaultDelay?: boolean
    /** Whether each key gets its own batch. */
    readonly byKey: boolean
    /** Whether a batch goes on where the key changes. */
    readonly mixKeys: boolean
  } | undefined
  /** The limit on messages that await receipts. 0 means no limit. */
  readonly maxPendingMessages: number
  readonly onQueueFull: "wait" | "fail"
  readonly onSwitch?: "resend" | "fail" | undefined
  /** The send timeout. Zero means that sends never time out. */
  readonly sendTimeout: Duration.Duration
  /** The limit on chunk bytes in flight. */
  readonly chunkWindow: number
  /** The limit on chunk bytes in flight for a streamed message. Only these and the next chunk are held in memory. */
  readonly streamWindow: number
  /** A random id of this producer instance, which makes its chunk uuids unique. */
  readonly instance: string
  /** The schema that the producer registers. Undefined for a producer without a schema. */
  readonly schema?: Schema | undefined
  /** @internal */
  readonly autoProduce?: AutoProduce | undefined
}

/**
 * The limits at which a batch is sent.
 *
 * A batch holds one key, because a Key_Shared subscription gives a whole batch to one consumer. By default it ends where the
 * key changes, so a partition keeps the order of the sends. A message's ordering key counts in place of its key. Messages
 * without either share batches.
 *
 * A batch is also sent at `flush`, and when a sender waits for capacity; with `byKey`, only once no receipt is due. It can
 * leave earlier, together with another batch. Each of its messages has its own `MessageId`.
 *
 * A message is sent alone if it is large, or has a delivery time or `replicateTo`. Without `byKey`, so is an encrypted
 * message with a key. Such a message keeps its position in the order of the sends.
 *
 * @category models
 */
export interface BatchOptions {
  /** The maximum number of messages in a batch. Default 1000. */
  readonly maxMessages?: number | undefined
  /** The maximum payload bytes in a batch, before compression. Default 131072 (128 KiB). */
  readonly maxBytes?: Size | undefined
  /**
   * The longest time that the first message of a batch waits for more messages. Default: 1 millisecond, but no wait while a single caller
   * sends each message as soon as it has the receipt of the last. It must be shorter than `sendTimeout`, unless that is 0.
   */
  readonly maxDelay?: Duration.Input | undefined
  /**
   * Keeps a batch open for each key, which makes larger batches where a few keys take turns. The limits on messages and
   * bytes then apply to all open batches together, and messages with different keys may be reordered. Default `false`.
   *
   * A crash between two such batches can leave lower sequence ids unsent, which the broker later takes for duplicates.
   * So this option refuses your own ids.
   */
  readonly byKey?: boolean | undefined
  /**
   * Lets messages with different keys share a batch, which is faster and compresses better. **Set it only for a topic without
   * Key_Shared subscriptions**, which would give one key to several consumers. And while a failed message holds its key in such a batch,
   * its consumer keeps all later acknowledgements waiting. Default `false`.
   *
   * It has no effect on a scalable topic, where the keys of one bucket always share batches.
   */
  readonly mixKeys?: boolean | undefined
}

/**
 * Where `sendStream` with `spool: true` keeps its streams, and how large they may be.
 *
 * @category models
 */
export interface SpoolingOptions {
  /**
   * An existing folder for the temporary files. Default: the system's, as `os.tmpdir()` gives it.
   *
   * Choose another folder if that one is a RAM disk. A send fails with an `InvalidConfigError` if the folder is missing
   * or read-only, and with a retryable `EncodeError` if its disk is full.
   */
  readonly folder?: string | undefined
  /** The most bytes of one stream, before compression. A longer one fails with a `MessageTooLargeError`. Default 1 GiB. */
  readonly maxBytes?: Size | undefined
  /**
   * The most bytes of all streams of this producer. A stream that exceeds it fails with a retryable `EncodeError`. Default 4 GiB.
   *
   * A producer for many topics has one limit for all of them.
   */
  readonly maxTotalBytes?: Size | undefined
}

/**
 * The option `sending` decides whether small messages are batched, and whether large ones are chunked:
 *
 * - `"batch"` (the default): messages are batched. A message above the broker's size limit fails.
 * - `"chunk"`: no message is batched, and a large one is split into chunks.
 * - `"auto"`: small messages are batched, and large ones are chunked. The order of the sends is kept.
 *
 * A producer holds one copy of a chunked message in memory, and up to 32 MiB more with encryption.
 *
 * @category models
 */
export type SendingOptions = {
  /** Turns batching off, and splits large messages into chunks. */
  readonly sending: "chunk"
  readonly batching?: undefined
  /** The maximum payload bytes of a chunk. The broker's limit is both the default and the upper bound. */
  readonly maxMessageSize?: Size | undefined
} | {
  /** Batches small messages, and splits large ones into chunks. */
  readonly sending: "auto"
  /** The limits at which a batch is sent. Default: 1000 messages, 128 KiB or 1 millisecond. */
  readonly batching?: BatchOptions | undefined
  /**
   * The payload size in bytes above which a message is chunked, and the maximum size of a chunk. The broker's limit is
   * both the default and the upper bound.
   */
  readonly maxMessageSize?: Size | undefined
} | {
  // This member comes last, because the compiler reports type errors against a union's last member.
  /** The default: batches messages, and fails a message above the broker's size limit. */
  readonly sending?: "batch" | undefined
  /**
   * The limits at which a batch is sent. `false` turns batching off. Default: 1000 messages, 128 KiB or 1 millisecond.
   */
  readonly batching?: BatchOptions | false | undefined
  readonly maxMessageSize?: undefined
}

/**
 * The options of a producer that sends values of type `A`. `Read` is the type that the topic's consumers get.
 *
 * @category models
 */
export type Options<A, Read = A> = SendingOptions & {
  /** The topic to send to, with its codec. */
  readonly topic: Topic<Read, A>
  /**
   * The producer's name, unique on the topic. Needed for deduplication across restarts. Default: the broker's choice.
   *
   * If another producer of the same name has used later sequence ids during an outage, the waiting sends fail, and you
   * must send them again.
   */
  readonly name?: string | undefined
  /**
   * Whether other producers may write to the topic at the same time. Default `"shared"`, with which any number may. The
   * other modes suit a service that must be the only writer, such as a leader with standbys.
   *
   * | `accessMode` | when the topic has another producer |
   * | --- | --- |
   * | `"shared"` | Both write. Beside an exclusive producer, `make` fails with a `BusyError` |
   * | `"exclusive"` | `make` fails with a `ProducerFencedError` |
   * | `"exclusiveWithFencing"` | The new producer fences the other one. Before Pulsar 2.11, `make` fails with a `NotAllowedError` |
   * | `"waitForExclusive"` | `make` waits without a limit. After the topic has moved, its turn can be 5 minutes late |
   *
   * In the last two modes, a producer can lose the topic while it is disconnected:
   *
   * - If another exclusive producer has taken over, it ends with a `ProducerFencedError`. Create a new one to wait
   *   again.
   * - If only shared producers have come, `"exclusiveWithFencing"` takes the topic back. `"waitForExclusive"` waits for
   *   them to leave, and its sends time out meanwhile.
   *
   * **Give competing producers different names or none**, unless deduplication needs one name. A reconnecting producer
   * mistakes a successor of the same `name` for its own lost connection:
   *
   * - With `"waitForExclusive"`, it takes two minutes to notice the successor, and its sends time out meanwhile.
   * - With `"exclusiveWithFencing"`, it is still fenced. But the broker also silently drops the successor, whose sends
   *   can time out. That can also hit a successor of another name that opens just during the reconnect.
   *
   * On a scalable topic, an exclusive producer is fenced if another producer opens a new segment first.
   */
  readonly accessMode?: "shared" | "exclusive" | "waitForExclusive" | "exclusiveWithFencing" | undefined
  /**
   * The compression of payloads. Default `"none"`. A batch of 256 KiB or more is compressed on another thread, also if it has one message.
   * So is an unbatched value of 1 MiB or more. That one gets its queue slot only afterwards, so an interruption can withdraw it and later sends.
   */
  readonly compression?: Compression.CompressionType | undefined
  /** End-to-end encryption. Default: none. */
  readonly encryption?: Encryption.ProducerOptions | undefined
  /** The folder and the limits of `sendStream` with `spool: true`. Default: 1 GiB for one stream, and 4 GiB for all. */
  readonly spooling?: SpoolingOptions | undefined
  /**
   * The limit on messages that await receipts, per partition. 0 means no limit. Default 1000.
   *
   * At this limit or the client's `memoryLimit`, senders wait in the order of their calls, even across producers. A
   * value with a slow codec keeps its turn.
   *
   * - A message larger than `memoryLimit` is sent when no other message holds memory. A chunked message takes one queue
   *   slot.
   * - `memoryLimit` doesn't count the values of waiting senders. A connection that the broker stops reading can also
   *   hold 1 MiB plus one entry of timed-out messages.
   */
  readonly maxPendingMessages?: number | undefined
  /**
   * What a send does at `maxPendingMessages` or the client's `memoryLimit`: wait, or fail with a `QueueFullError`.
   * Default `"wait"`.
   *
   * With `"fail"`, a `sendAll` is accepted whole or not at all. A `sendAll` that exceeds a limit by itself is accepted
   * if the producer has no messages ahead of it.
   */
  readonly onQueueFull?: "wait" | "fail" | undefined
  /**
   * What happens to sends without a receipt when the client switches to another cluster. The old cluster may have
   * stored them. `"resend"`, the default, sends them to the new cluster. `"fail"` fails them with a `ConnectionError`.
   */
  readonly onSwitch?: "resend" | "fail" | undefined
  /**
   * How long a send may take from its call to its receipt, including encoding and time without a connection. The
   * default is 30 seconds, plus the longest time that `Clusters.failover` takes to switch. 0 means no limit.
   *
   * A short time suits a caller with a deadline. But a message that timed out may still be stored, and later sends
   * overtake its repeat. Where the order matters, await each send of a key before the next, or choose 0.
   *
   * - A batch is as old as its oldest message, and the timeout can be off by up to a second.
   * - Chunks, a stream or a `sendAll` time out only when no part has made progress for this long. Bytes that the socket
   *   takes count for chunks and streams, and an earlier send's progress counts for a spooled message and the sends
   *   after it.
   * - With a codec that has `hasOwnTimeout`, like a claim check, it starts when this value and all earlier ones are
   *   encoded.
   * - A half-written chunked message also fails after a pause of more than twice this time, because consumers may have
   *   given up its chunks. Keep twice this time within their `chunks.expireIncompleteAfter`.
   * - With low bandwidth, choose a `maxMessageSize` that takes only a few seconds to send. The system's buffers can
   *   hide the progress of some megabytes, and a broker may close a connection on which one entry takes over 30
   *   seconds.
   * - A failed send waits at most this long again for the codec's `onUnsent`, or 30 seconds with 0. For an interrupted
   *   or closed send, the producer's close waits instead.
   * - In a transaction, a send waits up to the client's `operationTimeout` for a silent coordinator, whatever this
   *   option says.
   *
   * | the `TimeoutError` says | cause | fix |
   * | --- | --- | --- |
   * | `is not connected`, `had to reconnect` | The connection failed, for the reason that the error gives in parentheses | Remove that cause |
   * | `is connected` | The broker is slow, or enforces a publish rate | Give the limited topic's producer a dedicated connection |
   * | `leaving slowly` | The bandwidth is too low for the chunks, or the link has stopped | Lower `maxMessageSize` |
   * | `stood still` | The process was frozen or blocked between two chunks | Send the message again |
   * | `for memory` | Other producers hold all of `memoryLimit` | Find the producer that gets no receipts |
   * | `encoding`, `encoded`, `stream` | This send or an earlier one has a slow codec or stream | Give slow sends their own producer, or spool them |
   */
  readonly sendTimeout?: Duration.Input | undefined
  /** The first message gets this sequence id plus one. Default: the broker's last id for this producer name, or -1. */
  readonly initialSequenceId?: number | undefined
  /** How messages without a key are assigned to partitions. A function also routes those with a key. Default `"roundRobin"`. */
  readonly routing?: Router.Routing | undefined
  /**
   * The hash that maps a key to a partition. All producers of a topic should use the same. Default `"javaStringHash"`,
   * as in Java.
   */
  readonly hashingScheme?: Router.HashingScheme | undefined
  /**
   * The name of a subscription to create with the topic, unless it exists. It retains the messages from the first one
   * on. Default: none.
   */
  readonly initialSubscription?: string | undefined
  /**
   * How often to check a partitioned topic for new partitions, which the producer then uses too. `Duration.infinity`
   * turns the check off. Default 1 minute.
   */
  readonly partitionUpdateInterval?: Duration.Input | undefined
  /**
   * Opens only the first partition at once, and each other at its first send, which waits for that. It needs `accessMode:
   * "shared"`. Default false.
   *
   * `lastSequenceId` knows only the open partitions. Once a producer with a `name` has given such an incomplete id, it refuses sends
   * with their own `sequenceId`.
   */
  readonly lazyPartitions?: boolean | undefined
  /**
   * Gives the producer its own connection to each of its brokers. A broker enforces a topic's publish rate by not
   * reading the connection, which stalls everything else on it. Default false: the client shares one connection per
   * broker.
   *
   * Lookups and transaction coordinators always use the shared connections, so isolate the limited topic's producer
   * rather than its neighbours.
   */
  readonly dedicatedConnection?: boolean | undefined
  /**
   * Whether each `send`, `sendAll` and `sendStream` creates a span, and sends its context with the messages. Default:
   * the client's option `tracing`.
   */
  readonly tracing?: boolean | undefined
  /**
   * Properties to add to every message of this producer. If a name occurs twice, the message's own property wins over
   * these, and these win over the client's. Default: none.
   *
   * A function runs once for each send call, with the caller's services. Sends keep their order while it runs. If it
   * fails, the send fails with an `EncodeError`.
   */
  readonly messageProperties?: MessageProperties | undefined
  /** Metadata for the producer in the broker's statistics. It is not added to messages. Default: none. */
  readonly properties?: Readonly<Record<string, string>> | undefined
}

/**
 * The metadata that one message carries besides its value.
 *
 * A received message in their place means `Consumer.sentWith(message)`, so the copy gets a sequence id of its own.
 *
 * Don't change the options until their send ends. A lone surrogate in a key or a property is sent as U+FFFD.
 *
 * @category models
 */
export interface SendOptions {
  /** The message key. It selects the partition, and the consumer of a Key_Shared subscription. */
  readonly key?: string | Uint8Array | undefined
  /**
   * Marks the message as a key/value pair whose key is null, in the `"separated"` encoding of `Codec.keyValue`. That
   * codec sets the mark itself, so you need this only to forward such a message as raw bytes. Default false.
   */
  readonly nullKey?: boolean | undefined
  /**
   * Selects the consumer of a Key_Shared subscription, in place of `key`. Without a `key` it also selects the partition,
   * unless `routing` is a function. The bytes of an ASCII text go to the partition of that text as a `key`.
   */
  readonly orderingKey?: Uint8Array | undefined
  /**
   * The message's properties: text values by name, which consumers read from `message.properties`. One with the value `undefined`
   * counts as left out.
   */
  readonly properties?: Readonly<Record<string, string | undefined>> | undefined
  /**
   * The time of the event that the message describes, as milliseconds since 1970 or a Date.
   *
   * For an Effect `DateTime`, pass `DateTime.toEpochMillis(time)`.
   */
  readonly eventTime?: number | Date | undefined
  /**
   * Delays delivery until this time; see the consumer's option `delays`. Milliseconds since 1970, or a Date. A number that
   * looks like a delay or like another unit is refused, and 0 means at once.
   *
   * For an Effect `DateTime`, pass `DateTime.toEpochMillis(time)`.
   */
  readonly deliverAt?: number | Date | undefined
  /** Delays delivery by this duration. */
  readonly deliverAfter?: Duration.Input | undefined
  /**
   * The message's sequence id, for deduplication by your own numbering. It must grow from message to message. Default:
   * the producer's next id.
   *
   * A producer numbers its messages from 0. A send that fails before it is queued leaves no gap in the ids, but a
   * failed stream does. Ids go up to 2^53 - 1, and `make` fails if another client has used a higher id under the same
   * producer name.
   */
  readonly sequenceId?: number | undefined
  /** The clusters to replicate this message to. Default: the namespace's replication clusters. */
  readonly replicateTo?: ReadonlyArray<string> | undefined
}

/**
 * The options of `sendStream`: those of a message, and the stream's length.
 *
 * These sources fail with a `StreamError`, although they end without an error:
 *
 * - A form's file that its parser reports as `truncated`. busboy says that even of a whole file of exactly its limit.
 * - A request whose body is shorter than its `Content-Length`.
 * - A stream or request that was read to its end before, or of which another send has taken bytes.
 * - A request or a form's file that is flowing, or has given bytes to a `data` listener or a pipe that is still
 *   attached. With promises, a progress listener is fine if no `await` lies between it and the send.
 * - Effect's request after any earlier read, if you pass the request itself.
 *
 * To peek at a file, keep it paused, and put the bytes back with `unshift`. If you then add a progress listener, call
 * `resume` directly before the send, or the file looks as if it had lost bytes.
 *
 * A cancelled request fails the send with a `StreamError` too. But with promises, the send usually rejects with the
 * request's own error, which has no `reason`.
 *
 * Your server can still answer after a failed send. With promises, the rest of a request or of a form's file is
 * discarded, and any other Node stream is destroyed.
 *
 * If you have read a part of any other stream, as with `read(4)` or between your own calls of `pause` and `resume`, a
 * send without `length` sends only the rest. Put the bytes back with `unshift`.
 *
 * @category models
 */
export interface SendStreamOptions extends SendOptions {
  /** The exact number of bytes in the stream. At most 2 GiB - 1. */
  readonly length: number
  /** Reads the stream into a temporary file first. See {@link SpooledSendOptions}. Default false. */
  readonly spool?: boolean | undefined
}

/**
 * The options of a `sendStream` that reads its whole stream before it sends.
 *
 * A spooled message takes no `sequenceId`, because later sends overtake it. A `length` is checked if you give one.
 *
 * The producer's `"zstd"` or `"zlib"` applies, if the spool has space for the compressed copy. LZ4 and Snappy can't
 * stream, and don't apply.
 *
 * `flush` doesn't wait for a stream that is still being read or compressed, but a transaction's commit does. Once the
 * first chunk is written, the message is finished despite an interruption.
 *
 * @category models
 */
export interface SpooledSendOptions extends SendOptions {
  /** Reads the stream into a temporary file first, within the limits of the producer's `spooling`. Default false. */
  readonly spool: true
  /** The exact number of bytes in the stream, if you know it. Default: any number. */
  readonly length?: number | undefined
}

const accessModes = {
  shared: pulsar.proto.ProducerAccessMode.Shared,
  exclusive: pulsar.proto.ProducerAccessMode.Exclusive,
  waitForExclusive: pulsar.proto.ProducerAccessMode.WaitForExclusive,
  exclusiveWithFencing: pulsar.proto.ProducerAccessMode.ExclusiveWithFencing
}

/**
 * The most bytes of chunks that may await their receipts at once. That is enough to keep one connection busy despite
 * the round-trip time, and stays below the default `memoryLimit`.
 */
const chunkWindowBytes = 32 * 1024 * 1024
/**
 * The most bytes of a streamed message that may await their receipts at once. That fits two chunks of 5 MiB, and allows
 * 240 MiB/s at a round trip of 50 ms.
 */
const streamWindowBytes = 12 * 1024 * 1024

const millisOf = (time: number | Date): number => typeof time === "number" ? time : time?.getTime?.() ?? NaN

const isTime = (millis: number | undefined) =>
  millis === undefined || (millis >= 0 && millis <= Number.MAX_SAFE_INTEGER)
const aTime = "a Date after 1970, or milliseconds since then; for text use new Date(text)"

const wholeNumber = O.required(O.integer(0))

const sendOptions: Record<keyof SendStreamOptions, { readonly allowed?: string }> = {
  key: {},
  nullKey: {},
  orderingKey: {},
  properties: {},
  eventTime: {},
  deliverAt: {},
  deliverAfter: {},
  sequenceId: {},
  replicateTo: {},
  length: {},
  spool: {}
}

const spreadMessage =
  "the options hold a spread message, which has lost its key and properties; write ...Consumer.sentWith(message)"

export const keyGivenTwice = "the codec sets the message's key; leave out the option key"

/**
 * Converts send options to their wire form, or returns an error text. It checks them by hand, because the generic
 * option validation is too slow to run for each send.
 */
export const fieldsOf = (options: SendOptions | undefined, clock: Clock.Clock): Fields | undefined | string => {
  if (options === undefined || options === null) return undefined
  for (const name in options) {
    if (name in sendOptions) continue
    if ("received" in options && "batchIndex" in options) return spreadMessage
    const problems = unknownKeysOf(options, sendOptions)
    if (problems.length > 0) return problems.join(". ")
    break
  }
  const deliverAfter = options.deliverAfter ?? undefined
  const deliverAt = options.deliverAt ?? undefined
  const eventTime = options.eventTime ?? undefined
  const key = options.key ?? undefined
  const nullKey = options.nullKey ?? undefined
  const orderingKey = options.orderingKey ?? undefined
  const properties = options.properties ?? undefined
  const replicateTo = options.replicateTo ?? undefined
  const sequenceId = options.sequenceId ?? undefined
  const id = sequenceId === undefined ? undefined : O.read(wholeNumber, sequenceId, "sequenceId")
  if (id?._tag === "Failure") return id.failure
  // Check the types: plain JavaScript can pass anything, and the encoder would silently write something else.
  if (key !== undefined && typeof key !== "string" && !(key instanceof Uint8Array)) {
    return O.refusalOf("key", key, "text or bytes")
  }
  if (orderingKey !== undefined && !(orderingKey instanceof Uint8Array)) {
    return O.refusalOf("orderingKey", orderingKey, "bytes")
  }
  if (replicateTo !== undefined && !(Array.isArray(replicateTo) && replicateTo.every((it) => typeof it === "string"))) {
    return O.refusalOf("replicateTo", replicateTo, "a list of clusters' names")
  }
  const padded = replicateTo?.find(isPadded)
  if (padded !== undefined) return `replicateTo: ${paddedText(padded)}`
  if (properties !== undefined && (typeof properties !== "object" || Array.isArray(properties))) {
    return O.refusalOf("properties", properties, "an object of strings")
  }
  const pairs = properties === undefined ? undefined : pairsOf(properties)
  const odd = pairs?.find(({ value }) => typeof value !== "string")
  if (odd !== undefined) return O.refusalOf(`properties.${odd.key}`, odd.value, "text")
  const delay = deliverAfter === undefined ? undefined : O.read(O.required(O.timeLeft), deliverAfter, "deliverAfter")
  if (delay?._tag === "Failure") return delay.failure
  if (delay !== undefined && isTimeAsDelay(Duration.toMillis(delay.success), clock.currentTimeMillisUnsafe())) {
    return "deliverAfter is a time since 1970, and would delay the message by decades; use deliverAt"
  }
  const deliverAtTime = delay !== undefined
    ? clock.currentTimeMillisUnsafe() + Duration.toMillis(delay.success)
    : deliverAt === undefined
    ? undefined
    : millisOf(deliverAt)
  const event = eventTime === undefined ? undefined : millisOf(eventTime)
  if (!isTime(event)) return O.refusalOf("eventTime", eventTime, aTime) + O.dateTimeAdvice(eventTime)
  if (delay === undefined && deliverAtTime !== undefined) {
    const slip = deliveryTimeText(deliverAtTime, clock.currentTimeMillisUnsafe())
    if (slip !== undefined) return slip
  }
  if (!isTime(deliverAtTime)) {
    return delay === undefined
      ? O.refusalOf("deliverAt", deliverAt, aTime) + O.dateTimeAdvice(deliverAt)
      : O.refusalOf("deliverAfter", deliverAfter, "a finite duration")
  }
  const isNullKey = nullKey === undefined ? undefined : O.read(O.flag, nullKey, "nullKey")
  if (isNullKey?._tag === "Failure") return isNullKey.failure
  const fields = new GivenFields()
  fields.partitionKey = key === undefined || typeof key === "string"
    ? key
    : Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString("base64")
  fields.partitionKeyB64Encoded = key instanceof Uint8Array
  fields.nullPartitionKey = (key === undefined && isNullKey?.success) || undefined
  fields.orderingKey = orderingKey && Buffer.from(orderingKey)
  fields.properties = pairs
  fields.eventTime = event === undefined ? undefined : Math.trunc(event)
  fields.deliverAtTime = deliverAtTime === undefined ? undefined : Math.trunc(deliverAtTime)
  fields.sequenceId = sequenceId
  fields.replicateTo = replicateTo
  return fields
}

/** Checks the options that only `sendStream` has. A string says what is wrong. */
export const streamOptionsOf = (
  options: SendStreamOptions | SpooledSendOptions | undefined
):
  | { readonly spool: true; readonly length: number | undefined }
  | { readonly spool: false; readonly length: number }
  | string =>
{
  const spool = O.read(O.flag, options?.spool, "spool")
  if (spool._tag === "Failure") return spool.failure
  const checked = O.read(O.integer(0), options?.length, "length")
  if (checked._tag === "Failure") return checked.failure
  const length = checked.success
  if (spool.success !== true) {
    return length === undefined
      ? "length is missing; give the stream's exact length, or set spool: true"
      : { spool: false, length }
  }
  return options?.sequenceId == null ?
    { spool: true, length } :
    "later sends overtake a spooled stream, and deduplication would then drop it; leave out sequenceId or spool"
}

export interface Checked extends Omit<Settings, "producerId" | "instance"> {
  readonly encryptionSettings: EncryptionSettings | undefined
  /** @internal A producer for many topics has one spool for all. */
  readonly spool: Spool
  readonly routing: Router.Routing
  readonly hashingScheme: Router.HashingScheme
  readonly partitionUpdateInterval: Duration.Duration
  /** The number that chooses the partition of messages without a key. Default: a random one. */
  readonly routingStart?: number
  readonly lazyPartitions: boolean
  readonly dedicatedConnection: boolean
  readonly tracing: boolean | undefined
  readonly messageProperties: MessageProperties | undefined
}

/** The producer's {@link Encryption.ProducerOptions} after validation, with the defaults filled in. */
export interface EncryptionSettings {
  readonly keyNames: ReadonlyArray<string>
  readonly keys: Encryption.PublicKeys
  readonly onFailure: "fail" | "send"
  readonly renewMillis: number
  readonly timeout: Duration.Duration
}

const batchRules = O.struct<BatchOptions>()({
  maxMessages: O.withDefault(O.integer(1), 1000),
  maxBytes: O.withDefault(O.byteSize(1), "128 KiB"),
  maxDelay: O.duration,
  byKey: O.withDefault(O.flag, false),
  mixKeys: O.withDefault(O.flag, false)
})
const defaultBatchDelay = Duration.millis(1)
const defaultBatching = O.defaultsOf(batchRules)

const spoolingRules = O.struct<SpoolingOptions>()({
  folder: O.nonEmptyText,
  maxBytes: O.withDefault(O.byteSize(1), "1 GiB"),
  maxTotalBytes: O.withDefault(O.byteSize(1), "4 GiB")
})

const routingRule = O.oneOf(["roundRobin", "single"], {
  RoundRobinPartition: "roundRobin",
  RoundRobinDistribution: "roundRobin",
  SinglePartition: "single",
  UseSinglePartition: "single"
})

/** The rules for the options that a producer for many topics has too. */
export const commonRules = {
  name: O.unpadded(O.nonEmptyText),
  sending: O.withDefault(O.oneOf(["batch", "chunk", "auto"]), "batch"),
  batching: O.orFlag(batchRules),
  maxMessageSize: O.byteSize(1),
  compression: O.withDefault(O.oneOf(Compression.types), "none"),
  encryption: encryptionRules,
  spooling: spoolingRules,
  maxPendingMessages: O.withDefault(O.integer(0), 1000),
  onQueueFull: O.withDefault(O.oneOf(["wait", "fail"]), "wait"),
  onSwitch: O.oneOf(["resend", "fail"]),
  sendTimeout: O.duration,
  routing: O.withDefault(
    O.or(routingRule, "a function", (value) => typeof value === "function" ? value as Router.Routing : undefined),
    "roundRobin"
  ),
  hashingScheme: O.withDefault(O.oneOf(Router.hashingSchemes, { Murmur3_32Hash: "murmur3" }), "javaStringHash"),
  initialSubscription: O.subscriptionName,
  partitionUpdateInterval: updateIntervalRule,
  lazyPartitions: O.withDefault(O.flag, false),
  dedicatedConnection: O.withDefault(O.flag, false),
  tracing: O.flag,
  messageProperties: messagePropertiesRule,
  properties: O.properties
}

const rules = O.struct<Options<unknown>>()({
  topic: O.topic,
  ...commonRules,
  accessMode: O.withDefault(O.oneOf(["shared", "exclusive", "waitForExclusive", "exclusiveWithFencing"]), "shared"),
  initialSequenceId: O.integer(-1)
})

const operation = "createProducer"

/** The settings that depend neither on the topic nor on the codec. */
type Common = Omit<Checked, keyof Part | "schema" | "autoProduce">

/** What a producer's defaults take from its client. */
interface OfClient {
  readonly longestGathering: Duration.Duration
  readonly clusters?: { readonly failoverMillis?: number }
}

/** Checks the options against each other, and converts them. */
export const commonSettingsOf = (
  { batching, encryption, sending, sendTimeout: givenTimeout, spooling, ...options }:
    & O.Fields<typeof commonRules>
    & { readonly accessMode: keyof typeof accessModes; readonly initialSequenceId?: number | undefined },
  { clusters, longestGathering }: OfClient,
  topic?: string
): Effect.Effect<Common, PulsarError.PulsarError> => {
  const batch = typeof batching === "object" ? batching : defaultBatching
  const timeout = givenTimeout ?? Duration.millis(30_000 + (clusters?.failoverMillis ?? 0))
  // An infinite send timeout is stored as zero, which means no timeout.
  const sendTimeout = Duration.isFinite(timeout) ? timeout : Duration.zero
  const fault = sending === "chunk" && batching
    ? `sending is "chunk" and batching is set; choose sending: "auto" to have both`
    : batch.byKey && batch.mixKeys
    ? "batching.byKey gives each key its own batch, and batching.mixKeys lets keys share one; leave out one of them"
    : batch.maxDelay && !Duration.isZero(sendTimeout) && Duration.isGreaterThanOrEqualTo(batch.maxDelay, sendTimeout)
    ? `batching.maxDelay must be shorter than sendTimeout, which is ${
      Duration.format(sendTimeout)
    }, or a send would time out unsent`
    : sending === "batch" && options.maxMessageSize !== undefined
    ? `maxMessageSize is the size of chunks; choose sending: "chunk" or "auto"`
    : options.lazyPartitions && options.accessMode !== "shared"
    ? `lazyPartitions would leave the unopened partitions to other producers; choose accessMode: "shared"`
    : Compression.missing(options.compression)
  if (fault !== undefined) return Effect.fail(PulsarError.invalidConfig(operation, fault, topic))
  return Effect.succeed({
    ...options,
    initialSequenceId: options.initialSequenceId,
    encryptionSettings: encryption && { ...encryption, renewMillis: Duration.toMillis(encryption.renewAfter) },
    spool: new Spool(spooling ?? O.defaultsOf(spoolingRules), encryption !== undefined),
    encrypted: encryption?.onFailure === "fail",
    accessMode: accessModes[options.accessMode],
    properties: pairsOf(options.properties),
    chunking: sending !== "batch",
    batching: sending === "chunk" || batching === false
      ? undefined
      : {
        ...batch,
        maxDelay: Duration.min(batch.maxDelay ?? defaultBatchDelay, longestGathering),
        isDefaultDelay: batch.maxDelay === undefined
      },
    sendTimeout,
    chunkWindow: chunkWindowBytes,
    streamWindow: streamWindowBytes
  })
}

/** @internal Refuses a codec that would put the values of an encrypting producer into a store in clear. */
export const checkStore = (
  { storesValues }: Pick<Topic<unknown>["codec"], "storesValues">,
  encryption: unknown,
  topic?: string
): Effect.Effect<void, PulsarError.PulsarError> =>
  storesValues !== "plain" || !encryption ? Effect.void : PulsarError.invalidConfig(
    operation,
    notCovered,
    topic
  )

/** The options that can't work on a scalable topic, with the reasons. */
const notOnSegments = {
  routing: "its layout chooses the segment",
  hashingScheme: "all clients use one hash for it",
  initialSubscription: "the broker would not give the subscription to new segments",
  initialSequenceId: "deduplication starts anew at each split or merge"
}

/** @internal Completes the settings for a topic and its codec. */
export const settingsOn = (
  common: Common,
  topic: string,
  { autoProduce, schemaInfo }: Pick<Topic<unknown>["codec"], "autoProduce" | "schemaInfo">,
  given: { readonly [option in keyof typeof notOnSegments]?: unknown }
): Effect.Effect<Checked, PulsarError.PulsarError> => {
  const invalid = (message: string) =>
    Effect.fail(PulsarError.invalidConfig(operation, message, typeof topic === "string" ? topic : undefined))
  const name = TopicName.parse(topic ?? "")
  if (name._tag === "Failure") return invalid(name.failure)
  if (common.chunking && !name.success.persistent) {
    return invalid(
      `a non-persistent topic can't carry chunks: its entries may be lost one by one; choose sending: "batch"`
    )
  }
  if (common.initialSubscription !== undefined && !name.success.persistent) {
    return invalid(
      "initialSubscription would keep nothing on a non-persistent topic; leave it out, or use a persistent topic"
    )
  }
  const [option, why] = Object.entries(notOnSegments).find(([option]) => Reflect.get(given, option) != null) ?? []
  if (name.success.scalable && option !== undefined) {
    return invalid(`${option} can't be set on a scalable topic: ${why}; leave it out, or use a persistent:// topic`)
  }
  const fault = schemaInfo && faultOf(schemaInfo)
  return fault !== undefined ? invalid(fault) : Effect.succeed({
    ...common,
    ...partOf(TopicName.format(name.success)),
    schema: SchemaInfo.toWire(schemaInfo),
    autoProduce
  })
}

/** Validates a producer's options, and fills in the defaults. */
export const settingsOf = <A>(
  given: Options<A, any>,
  client: OfClient
): Effect.Effect<Checked, PulsarError.PulsarError> =>
  O.check(rules, given, { operation, topic: given?.topic?.name }).pipe(
    Effect.tap(({ encryption }) => checkStore(given.topic.codec, encryption, given.topic.name)),
    Effect.flatMap((options) => commonSettingsOf(options, client, given.topic.name)),
    Effect.flatMap((common) => settingsOn(common, given.topic.name, given.topic.codec, given))
  )

/** How long closing waits for sends. */
export const longestClose = ({ sendTimeout }: Pick<Settings, "sendTimeout">): Duration.Duration =>
  Duration.isZero(sendTimeout) ? Duration.seconds(30) : sendTimeout

/** How often to look for sends that have timed out. Undefined without a timeout. */
export const sweepMillisOf = ({ sendTimeout }: Pick<Settings, "sendTimeout">): number | undefined =>
  Duration.isZero(sendTimeout)
    ? undefined
    : Math.min(1000, Math.max(10, Math.floor(Duration.toMillis(sendTimeout) / 8)))
