/**
 * The options of a producer and of a send, with the defaults, and what can't be right of it.
 *
 * @since 0.1.0
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { updateIntervalRule } from "../Client/partitions.ts"
import type { AutoProduce } from "../Codec.ts"
import { faultOf } from "../Codec/registration.ts"
import * as SchemaInfo from "../Codec/schemaInfo.ts"
import type * as Encryption from "../Encryption.ts"
import { encryptionRules } from "../Encryption/optionRules.ts"
import type { Lenient } from "../internal/lenient.ts"
import { type MessageProperties, messagePropertiesRule } from "../internal/messageProperties.ts"
import * as O from "../internal/options.ts"
import { pairsOf } from "../internal/properties.ts"
import * as Compression from "../Protocol/compression.ts"
import { pulsar, type Schema } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import type { Fields } from "./pipeline/pendingSend.ts"
import type * as Router from "./router.ts"

/**
 * The settings of a producer on one topic or partition, with all defaults filled in. What users write is
 * `Producer.Options`.
 */
export interface Settings {
  readonly topic: string
  readonly baseTopic: string
  /** -1 on a topic without partitions. */
  readonly partition: number
  readonly producerId: number
  readonly name: string | undefined
  readonly accessMode: number
  readonly properties: ReadonlyArray<{ readonly key: string; readonly value: string }>
  readonly initialSequenceId: number | undefined
  readonly initialSubscription: string | undefined
  readonly compression: Compression.CompressionType
  /** Whether the broker is told that nothing will come in plain text. */
  readonly encrypted: boolean
  readonly chunking: boolean
  /** The largest chunk the user wants, in payload bytes. */
  readonly maxMessageSize: number | undefined
  readonly batching: {
    readonly maxMessages: number
    readonly maxBytes: number
    readonly maxDelay: Duration.Duration
    /** A batch for each key. */
    readonly byKey: boolean
  } | undefined
  /** 0: no limit. */
  readonly maxPendingMessages: number
  readonly onQueueFull: "wait" | "fail"
  readonly onSwitch?: "resend" | "fail" | undefined
  /** Zero: never. */
  readonly sendTimeout: Duration.Duration
  /** Chunks of a message in flight, in bytes. */
  readonly chunkWindow: number
  /** The same of a message that comes from a stream: all that is held of it, but for the next chunk. */
  readonly streamWindow: number
  /** A random text, drawn once a producer. */
  readonly instance: string
  /** The schema of the messages; undefined: anything. */
  readonly schema?: Schema | undefined
  /** @internal */
  readonly autoProduce?: AutoProduce | undefined
}

/**
 * When a batch leaves.
 *
 * @category models
 * @since 0.1.0
 */
export interface BatchOptions {
  /** Messages in a batch at most. Default 1000. */
  readonly maxMessages?: number | undefined
  /** Payload bytes in a batch at most, before compression. Default 131072 (128 KiB). */
  readonly maxBytes?: number | undefined
  /** How long the first message of a batch waits for others. Default 1 millisecond. */
  readonly maxDelay?: Duration.Input | undefined
  /**
   * A batch for each key, for Key_Shared subscriptions: there an entry goes to one consumer, that of its first
   * message's key. Default `false`: messages share a batch in the order of the sends. The limits above then hold for all
   * open batches together. The order of messages with different keys is not kept.
   */
  readonly byKey?: boolean | undefined
}

/**
 * The way of a message that is larger than a broker entry, and whether small ones share one:
 *
 * - `"batch"` (the default): messages share entries; one that is too large fails.
 * - `"chunk"`: every message travels alone, a large one in chunks.
 * - `"auto"`: small messages share entries, a large one goes in chunks, in the order of the sends.
 *
 * @category models
 * @since 0.1.0
 */
export type SendingOptions = {
  readonly sending: "chunk"
  readonly batching?: undefined
  /** The largest chunk, in payload bytes. Default, and at most: what the broker accepts. */
  readonly maxMessageSize?: number | undefined
} | {
  readonly sending: "auto"
  readonly batching?: BatchOptions | undefined
  /** The largest message that isn't cut, and the largest chunk, in payload bytes. Default, and at most: what the broker accepts. */
  readonly maxMessageSize?: number | undefined
} | {
  // The last one, since that is whose complaints the compiler tells.
  readonly sending?: "batch" | undefined
  /** `false`: every message is an entry of its own. */
  readonly batching?: BatchOptions | false | undefined
  readonly maxMessageSize?: undefined
}

/**
 * @category models
 * @since 0.1.0
 */
export type Options<A> = SendingOptions & {
  readonly topic: Topic<A>
  /** The producer's name, unique on the topic. Needed for deduplication across restarts. Default: the broker's choice. */
  readonly name?: string | undefined
  /** The other producers that may produce to the topic. Default `"shared"`: anybody. */
  readonly accessMode?: "shared" | "exclusive" | "waitForExclusive" | "exclusiveWithFencing" | undefined
  /** Default `"none"`. */
  readonly compression?: Compression.CompressionType | undefined
  /** End-to-end encryption. Default: none. */
  readonly encryption?: Encryption.ProducerOptions | undefined
  /** Messages without a receipt at most; 0 is no limit. Default 1000, a partition. */
  readonly maxPendingMessages?: number | undefined
  /** At `maxPendingMessages`, or at the client's `memoryLimit`: suspend the sender, or fail. Default `"wait"`. */
  readonly onQueueFull?: "wait" | "fail" | undefined
  /**
   * The fate of sends without a receipt when the client switches to another cluster. The old cluster may have stored them.
   * `"resend"`, the default, sends them to the new cluster. `"fail"` fails them with a `ConnectionError`.
   */
  readonly onSwitch?: "resend" | "fail" | undefined
  /**
   * How long a send may take, from its call to its receipt; 0 is for ever. Default 30 seconds. What has parts (chunks, a
   * stream, a `sendAll`) is given up when none of them has moved for so long.
   */
  readonly sendTimeout?: Duration.Input | undefined
  /** The sequence id before the first message's. Default: the broker's last for this name, -1 if it has none. */
  readonly initialSequenceId?: number | undefined
  /** Where messages without a key go on a partitioned topic. Default `"roundRobin"`. */
  readonly routing?: Router.Routing | undefined
  /** How a key picks its partition; all producers of a topic should agree. Default `"javaStringHash"`, as in Java. */
  readonly hashingScheme?: Router.HashingScheme | undefined
  /**
   * A subscription that is made with the topic when there is none of this name, so that messages are kept for it from the first
   * one on.
   */
  readonly initialSubscription?: string | undefined
  /**
   * How often a partitioned topic is looked at for new partitions, which are then sent to, too; `Duration.infinity`: never.
   * Default 1 minute.
   */
  readonly partitionUpdateInterval?: Duration.Input | undefined
  /**
   * Gives the producer its own connection to each of its brokers. A broker enforces a topic's publish rate by not reading the
   * connection, which stops everything else on it. Default false: the client has one connection per broker.
   */
  readonly dedicatedConnection?: boolean | undefined
  /** Whether each `send`, `sendAll` and `sendStream` is a span, whose context goes with the messages. Default: what the client says. */
  readonly tracing?: boolean | undefined
  /**
   * Properties for every message of this producer. For the same name, the message's own property wins over these, and these win
   * over the client's. Default: none.
   */
  readonly messageProperties?: MessageProperties | undefined
  /** Shown in the broker's statistics. */
  readonly properties?: Readonly<Record<string, string>> | undefined
}

/**
 * The fields that a single message carries beside its value.
 *
 * @category models
 * @since 0.1.0
 */
export interface SendOptions {
  /** Picks the partition, and the consumer of a Key_Shared subscription. */
  readonly key?: string | Uint8Array | undefined
  /** Marks a message without a key as a separated pair whose key is null. Only a copy of encoded bytes needs it. */
  readonly nullKey?: boolean | undefined
  /** Picks the consumer of a Key_Shared subscription instead of the key. */
  readonly orderingKey?: Uint8Array | undefined
  readonly properties?: Readonly<Record<string, string>> | undefined
  /** When what the message tells of happened. Milliseconds since 1970, or a Date. */
  readonly eventTime?: number | Date | undefined
  /** Not delivered before this time, on Shared and Key_Shared subscriptions. Milliseconds since 1970, or a Date. */
  readonly deliverAt?: number | Date | undefined
  /** Not delivered before this much time has passed. */
  readonly deliverAfter?: Duration.Input | undefined
  /** The message's own sequence id, rising from message to message. For deduplication by the source's numbers. */
  readonly sequenceId?: number | undefined
  /** The clusters to replicate to, instead of the namespace's. */
  readonly replicateTo?: ReadonlyArray<string> | undefined
}

/**
 * @category models
 * @since 0.1.0
 */
export interface SendStreamOptions extends SendOptions {
  /** How many bytes the stream has, exactly. At most 2 GiB - 1. */
  readonly length: number
}

const accessModes = {
  shared: pulsar.proto.ProducerAccessMode.Shared,
  exclusive: pulsar.proto.ProducerAccessMode.Exclusive,
  waitForExclusive: pulsar.proto.ProducerAccessMode.WaitForExclusive,
  exclusiveWithFencing: pulsar.proto.ProducerAccessMode.ExclusiveWithFencing
}

/** Chunks in flight: enough for any round trip on one connection, small beside the memory limit. */
const chunkWindowBytes = 32 * 1024 * 1024
/** The window of a stream, which isn't in memory otherwise: two of the largest chunks, 240 MiB/s over 50 ms. */
const streamWindowBytes = 12 * 1024 * 1024

const millisOf = (time: number | Date): number => typeof time === "number" ? time : time?.getTime?.() ?? NaN

const isTime = (millis: number | undefined) =>
  millis === undefined || (millis >= 0 && millis <= Number.MAX_SAFE_INTEGER)
const aTime = "a Date after 1970, or milliseconds since then; for text use new Date(text)"

export const wholeNumber = O.required(O.integer(0))

export const sendOptionNames = Object.keys(
  {
    key: 0,
    nullKey: 0,
    orderingKey: 0,
    properties: 0,
    eventTime: 0,
    deliverAt: 0,
    deliverAfter: 0,
    sequenceId: 0,
    replicateTo: 0,
    length: 0
  } satisfies Record<keyof SendStreamOptions, 0>
)

/** The wire form of a message's options, or a sentence for the user. Plain code and no table, because it runs for each send. */
export const fieldsOf = (options: SendOptions | undefined, clock: Clock.Clock): Fields | undefined | string => {
  if (options === undefined || options === null) return undefined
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
  // From plain JavaScript anything can come, and would be written as something else.
  if (key !== undefined && typeof key !== "string" && !(key instanceof Uint8Array)) {
    return O.refusalOf("key", key, "text or bytes")
  }
  if (orderingKey !== undefined && !(orderingKey instanceof Uint8Array)) {
    return O.refusalOf("orderingKey", orderingKey, "bytes")
  }
  if (replicateTo !== undefined && !(Array.isArray(replicateTo) && replicateTo.every((it) => typeof it === "string"))) {
    return O.refusalOf("replicateTo", replicateTo, "a list of clusters' names")
  }
  if (properties !== undefined && (typeof properties !== "object" || Array.isArray(properties))) {
    return O.refusalOf("properties", properties, "an object of strings")
  }
  const pairs = properties === undefined ? undefined : pairsOf(properties)
  const odd = pairs?.find(({ value }) => typeof value !== "string")
  if (odd !== undefined) return O.refusalOf(`properties.${odd.key}`, odd.value, "text")
  const delay = deliverAfter === undefined ? undefined : O.read(O.required(O.timeLeft), deliverAfter, "deliverAfter")
  if (delay?._tag === "Failure") return delay.failure
  const deliverAtTime = delay !== undefined
    ? clock.currentTimeMillisUnsafe() + Duration.toMillis(delay.success)
    : deliverAt === undefined
    ? undefined
    : millisOf(deliverAt)
  const event = eventTime === undefined ? undefined : millisOf(eventTime)
  if (!isTime(event)) return O.refusalOf("eventTime", eventTime, aTime)
  if (!isTime(deliverAtTime)) {
    return delay === undefined
      ? O.refusalOf("deliverAt", deliverAt, aTime)
      : O.refusalOf("deliverAfter", deliverAfter, "a finite duration")
  }
  const isNullKey = nullKey === undefined ? undefined : O.read(O.flag, nullKey, "nullKey")
  if (isNullKey?._tag === "Failure") return isNullKey.failure
  return {
    partitionKey: key === undefined
      ? undefined
      : typeof key === "string"
      ? key
      : Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString("base64"),
    partitionKeyB64Encoded: key instanceof Uint8Array,
    nullPartitionKey: (key === undefined && isNullKey?.success) || undefined,
    orderingKey: orderingKey && Buffer.from(orderingKey),
    properties: pairs,
    eventTime: event === undefined ? undefined : Math.trunc(event),
    deliverAtTime: deliverAtTime === undefined ? undefined : Math.trunc(deliverAtTime),
    sequenceId,
    replicateTo
  }
}

export interface Checked extends Omit<Settings, "producerId" | "instance"> {
  readonly sealing: Sealing | undefined
  readonly routing: Router.Routing
  readonly hashingScheme: Router.HashingScheme
  readonly partitionUpdateInterval: Duration.Duration
  readonly dedicatedConnection: boolean
  readonly tracing: boolean | undefined
  readonly messageProperties: MessageProperties | undefined
}

/** {@link Encryption.ProducerOptions}, checked, with the defaults filled in. */
export interface Sealing {
  readonly keyNames: ReadonlyArray<string>
  readonly keys: Encryption.PublicKeys
  readonly onFailure: "fail" | "send"
  readonly renewMillis: number
  readonly timeout: Duration.Duration
}

const batchRules = O.struct<BatchOptions>()({
  maxMessages: O.withDefault(O.integer(1), 1000),
  maxBytes: O.withDefault(O.byteSize(1), "128 KiB"),
  maxDelay: O.withDefault(O.duration, 1),
  byKey: O.withDefault(O.flag, false)
})
const defaultBatching = O.defaultsOf(batchRules)

const routingRule = O.oneOf(["roundRobin", "single"], {
  RoundRobinPartition: "roundRobin",
  RoundRobinDistribution: "roundRobin",
  SinglePartition: "single",
  UseSinglePartition: "single"
})

const rules = O.struct<Options<unknown>>()({
  topic: O.topic,
  name: O.nonEmptyText,
  sending: O.withDefault(O.oneOf(["batch", "chunk", "auto"]), "batch"),
  batching: O.orFlag(batchRules),
  maxMessageSize: O.byteSize(1),
  accessMode: O.withDefault(O.oneOf(["shared", "exclusive", "waitForExclusive", "exclusiveWithFencing"]), "shared"),
  compression: O.withDefault(O.oneOf(["none", "lz4", "zlib", "zstd", "snappy"]), "none"),
  encryption: encryptionRules,
  maxPendingMessages: O.withDefault(O.integer(0), 1000),
  onQueueFull: O.withDefault(O.oneOf(["wait", "fail"]), "wait"),
  onSwitch: O.oneOf(["resend", "fail"]),
  sendTimeout: O.withDefault(O.duration, "30 seconds"),
  initialSequenceId: O.integer(-1),
  routing: O.withDefault(
    O.or(routingRule, "a function", (value) => typeof value === "function" ? value as Router.Routing : undefined),
    "roundRobin"
  ),
  hashingScheme: O.withDefault(O.oneOf(["javaStringHash", "murmur3"], { Murmur3_32Hash: "murmur3" }), "javaStringHash"),
  initialSubscription: O.nonEmptyText,
  partitionUpdateInterval: updateIntervalRule,
  dedicatedConnection: O.withDefault(O.flag, false),
  tracing: O.flag,
  messageProperties: messagePropertiesRule,
  properties: O.properties
})

/** Fills in the defaults, or says which option can't be right. */
export const settingsOf = Effect.fnUntraced(function*<A>(
  given: Lenient<Options<A>>,
  longestGathering: Duration.Duration
): Effect.fn.Return<Checked, PulsarError.PulsarError> {
  const call = { operation: "createProducer", topic: given?.topic?.name }
  const invalid = (message: string) => PulsarError.invalidConfig(call.operation, message, call.topic)
  const { batching, encryption, sending, sendTimeout, ...options } = yield* O.check(rules, given, call)
  const name = TopicName.parse(String(given.topic.name ?? ""))
  if (name._tag === "Failure") return yield* invalid(name.failure)
  if (sending === "chunk" && batching) {
    return yield* invalid(`sending is "chunk" and batching is set; choose sending: "auto" to have both`)
  }
  if (sending === "batch" && options.maxMessageSize !== undefined) {
    return yield* invalid(`maxMessageSize is the size of chunks; choose sending: "chunk" or "auto"`)
  }
  if (sending !== "batch" && !name.success.persistent) {
    return yield* invalid(
      "a non-persistent topic can't carry chunks: its entries may be lost one by one; choose sending: \"batch\""
    )
  }
  const { autoProduce, schemaInfo } = given.topic.codec
  const fault = Compression.missing(options.compression) ?? (schemaInfo && faultOf(schemaInfo))
  if (fault !== undefined) return yield* invalid(fault)
  const batch = typeof batching === "object" ? batching : defaultBatching
  const topic = TopicName.format(name.success)
  return {
    ...options,
    sealing: encryption && { ...encryption, renewMillis: Duration.toMillis(encryption.renewAfter) },
    encrypted: encryption?.onFailure === "fail",
    topic,
    baseTopic: topic.replace(/-partition-\d+$/, ""),
    partition: name.success.partition,
    accessMode: accessModes[options.accessMode],
    properties: pairsOf(options.properties),
    chunking: sending !== "batch",
    batching: sending === "chunk" || batching === false
      ? undefined
      : { ...batch, maxDelay: Duration.min(batch.maxDelay, longestGathering) },
    // For ever is never.
    sendTimeout: Duration.isFinite(sendTimeout) ? sendTimeout : Duration.zero,
    chunkWindow: chunkWindowBytes,
    streamWindow: streamWindowBytes,
    schema: SchemaInfo.toWire(schemaInfo),
    autoProduce
  }
})
