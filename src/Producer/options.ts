/**
 * The options of a producer and of a send, with the defaults, and what can't be right of it.
 *
 * @since 0.1.0
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { AutoProduce } from "../Codec.ts"
import { faultOf } from "../Codec/registration.ts"
import * as SchemaInfo from "../Codec/schemaInfo.ts"
import type * as Encryption from "../Encryption.ts"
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
  /** Whether each `send`, `sendAll` and `sendStream` is a span, whose context goes with the messages. Default: what the client says. */
  readonly tracing?: boolean | undefined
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

const millisOf = (time: number | Date): number => typeof time === "number" ? time : time.getTime()

const unlessTime = (option: string, time: number | Date | undefined): string | undefined =>
  time === undefined || typeof time === "number" || typeof time?.getTime === "function" ?
    undefined
    : `${option} is neither a Date nor milliseconds since 1970; for text use new Date(text)`

/** The wire form of a message's options; a sentence for the user when they can't be right. */
export const fieldsOf = (options: SendOptions | undefined, clock: Clock.Clock): Fields | undefined | string => {
  if (options === undefined) return undefined
  const { deliverAfter, deliverAt, eventTime, key, orderingKey, properties, replicateTo, sequenceId } = options
  if (sequenceId !== undefined && !(Number.isSafeInteger(sequenceId) && sequenceId >= 0)) {
    return `sequenceId is ${sequenceId}; it must be a whole number >= 0`
  }
  // From plain JavaScript anything can come, and would be written as something else.
  if (key !== undefined && typeof key !== "string" && !(key instanceof Uint8Array)) {
    return "key is neither text nor bytes"
  }
  if (orderingKey !== undefined && !(orderingKey instanceof Uint8Array)) return "orderingKey is not bytes"
  if (replicateTo !== undefined && !(Array.isArray(replicateTo) && replicateTo.every((it) => typeof it === "string"))) {
    return "replicateTo is not a list of clusters' names"
  }
  if (properties !== undefined && (typeof properties !== "object" || Array.isArray(properties))) {
    return "properties is not an object of strings"
  }
  const pairs = properties === undefined ? undefined : pairsOf(properties)
  const odd = pairs?.find(({ value }) => typeof value !== "string")
  if (odd !== undefined) return `property ${JSON.stringify(odd.key)} is not a string`
  const noTime = unlessTime("eventTime", eventTime) ?? unlessTime("deliverAt", deliverAt)
  if (noTime !== undefined) return noTime
  const delay = deliverAfter === undefined ? undefined : Duration.fromInput(deliverAfter)
  if (delay?._tag === "None") return "deliverAfter is not a duration"
  const deliverAtTime = delay !== undefined
    ? clock.currentTimeMillisUnsafe() + Duration.toMillis(delay.value)
    : deliverAt === undefined
    ? undefined
    : millisOf(deliverAt)
  const event = eventTime === undefined ? undefined : millisOf(eventTime)
  if ([deliverAtTime, event].some((time) => time !== undefined && !(time >= 0 && time <= Number.MAX_SAFE_INTEGER))) {
    return "eventTime and deliverAt must be times after 1970, in milliseconds"
  }
  return {
    partitionKey: key === undefined
      ? undefined
      : typeof key === "string"
      ? key
      : Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString("base64"),
    partitionKeyB64Encoded: key instanceof Uint8Array,
    nullPartitionKey: (key === undefined && options.nullKey === true) || undefined,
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
}

/** {@link Encryption.ProducerOptions}, checked, with the defaults filled in. */
export interface Sealing {
  readonly keyNames: ReadonlyArray<string>
  readonly keys: Encryption.PublicKeys
  readonly onFailure: "fail" | "send"
  readonly renewMillis: number
  readonly timeout: Duration.Duration
}

/** Fills in the defaults, or says what can't be right, without the name of the option. */
export const sealingOf = (options: Encryption.ProducerOptions): Sealing | string => {
  const { keyNames, keys, onFailure = "fail", renewAfter = "4 hours", timeout = "10 seconds" } = options
  if (!Array.isArray(keyNames) || keyNames.length === 0 || keyNames.some((name) => typeof name !== "string" || !name)) {
    return "keyNames must name at least one key, and none by an empty name"
  }
  if (new Set(keyNames).size < keyNames.length) return "keyNames names a key twice"
  if (typeof keys?.publicKey !== "function") return "keys is not a key source"
  if (onFailure !== "fail" && onFailure !== "send") {
    return `onFailure is ${JSON.stringify(onFailure)}; it must be "fail" or "send"`
  }
  const renewMillis = durationOf(renewAfter)
  if (renewMillis === undefined || Duration.toMillis(renewMillis) < 1000) {
    return "renewAfter must be a duration of 1 second or more"
  }
  const limit = durationOf(timeout)
  if (limit === undefined || Duration.isZero(limit)) return "timeout must be a duration above 0"
  return { keyNames: [...keyNames], keys, onFailure, renewMillis: Duration.toMillis(renewMillis), timeout: limit }
}

/** A duration of 0 or more. */
const durationOf = (input: Duration.Input): Duration.Duration | undefined => {
  const duration = Duration.fromInput(input)
  return duration._tag === "None" || Number.isNaN(input) || Duration.toMillis(duration.value) < 0
    ? undefined
    : duration.value
}

/** Fills in the defaults, or says which option can't be right. */
export const settingsOf = <A>(
  options: Options<A>,
  longestGathering: Duration.Duration
): Effect.Effect<Checked, PulsarError.PulsarError> => {
  const invalid = (message: string) =>
    Effect.fail(PulsarError.invalidConfig("createProducer", message, String(options.topic?.name)))
  const name = TopicName.parse(String(options.topic?.name ?? ""))
  if (name._tag === "Failure") return invalid(name.failure)
  const sending = options.sending ?? "batch"
  if (sending !== "batch" && sending !== "chunk" && sending !== "auto") {
    return invalid(`sending is ${JSON.stringify(sending)}; it must be "batch", "chunk" or "auto"`)
  }
  const batching = options.batching as BatchOptions | false | undefined
  if (sending === "chunk" && batching !== undefined && batching !== false) {
    return invalid(`sending is "chunk" and batching is set; choose sending: "auto" to have both`)
  }
  const maxMessageSize = options.maxMessageSize as number | undefined
  if (maxMessageSize !== undefined) {
    if (sending === "batch") return invalid(`maxMessageSize is the size of chunks; choose sending: "chunk" or "auto"`)
    if (!(Number.isSafeInteger(maxMessageSize) && maxMessageSize > 0)) {
      return invalid(`maxMessageSize is ${maxMessageSize}; it must be a whole number of bytes above 0`)
    }
  }
  if (sending !== "batch" && !name.success.persistent) {
    return invalid(
      "a non-persistent topic can't carry chunks: its entries may be lost one by one; choose sending: \"batch\""
    )
  }
  const batch = sending === "chunk" || batching === false ? undefined : batching ?? {}
  const maxMessages = batch?.maxMessages ?? 1000
  const maxBytes = batch?.maxBytes ?? 128 * 1024
  const maxDelay = durationOf(batch?.maxDelay ?? 1)
  if (!(Number.isSafeInteger(maxMessages) && maxMessages > 0)) {
    return invalid(`batching.maxMessages is ${maxMessages}; it must be a whole number above 0`)
  }
  if (!(Number.isSafeInteger(maxBytes) && maxBytes > 0)) {
    return invalid(`batching.maxBytes is ${maxBytes}; it must be a whole number above 0`)
  }
  if (maxDelay === undefined) return invalid("batching.maxDelay is not a duration of 0 or more")
  const byKey = batch?.byKey ?? false
  if (typeof byKey !== "boolean") return invalid(`batching.byKey is ${JSON.stringify(byKey)}; it must be true or false`)
  const sendTimeout = durationOf(options.sendTimeout ?? "30 seconds")
  if (sendTimeout === undefined) {
    return invalid(
      `sendTimeout is ${JSON.stringify(options.sendTimeout)}; it must be a duration like "30 seconds", or 0 for none`
    )
  }
  const maxPendingMessages = options.maxPendingMessages ?? 1000
  if (!(Number.isSafeInteger(maxPendingMessages) && maxPendingMessages >= 0)) {
    return invalid(`maxPendingMessages is ${maxPendingMessages}; it must be a whole number >= 0`)
  }
  if (options.name === "") return invalid("name is empty; leave it out to let the broker choose one")
  if (options.initialSubscription === "") return invalid("initialSubscription is empty; leave it out to make none")
  const initial = options.initialSequenceId
  if (initial !== undefined && !(Number.isSafeInteger(initial) && initial >= -1)) {
    return invalid(`initialSequenceId is ${initial}; it must be a whole number >= -1`)
  }
  // From Config or plain JavaScript anything can come.
  const choices: ReadonlyArray<readonly [name: string, value: unknown, known: ReadonlyArray<string>]> = [
    ["accessMode", options.accessMode, Object.keys(accessModes)],
    ["onQueueFull", options.onQueueFull, ["wait", "fail"]],
    ["onSwitch", options.onSwitch, ["resend", "fail"]],
    ["hashingScheme", options.hashingScheme, ["javaStringHash", "murmur3"]],
    ["routing", typeof options.routing === "function" ? undefined : options.routing, ["roundRobin", "single"]],
    ["compression", options.compression, ["none", "lz4", "zlib", "zstd", "snappy"]]
  ]
  for (const [option, value, known] of choices) {
    if (value !== undefined && !known.includes(value as string)) {
      return invalid(`${option} is ${JSON.stringify(value)}; it must be one of ${known.join(", ")}`)
    }
  }
  const compression = options.compression ?? "none"
  const missing = Compression.missing(compression)
  if (missing !== undefined) return invalid(missing)
  const { autoProduce, schemaInfo } = options.topic.codec
  const fault = schemaInfo && faultOf(schemaInfo)
  if (fault !== undefined) return invalid(fault)
  const sealing = options.encryption && sealingOf(options.encryption)
  if (typeof sealing === "string") return invalid(`encryption.${sealing}`)
  const topic = TopicName.format(name.success)
  return Effect.succeed({
    sealing,
    encrypted: sealing?.onFailure === "fail",
    topic,
    baseTopic: topic.replace(/-partition-\d+$/, ""),
    partition: name.success.partition,
    name: options.name,
    accessMode: accessModes[options.accessMode ?? "shared"],
    properties: pairsOf(options.properties),
    initialSequenceId: initial,
    initialSubscription: options.initialSubscription,
    compression,
    chunking: sending !== "batch",
    maxMessageSize,
    batching: batch === undefined
      ? undefined
      : { maxMessages, maxBytes, maxDelay: Duration.min(maxDelay, longestGathering), byKey },
    maxPendingMessages,
    onSwitch: options.onSwitch,
    onQueueFull: options.onQueueFull ?? "wait",
    // For ever is never.
    sendTimeout: Duration.isFinite(sendTimeout) ? sendTimeout : Duration.zero,
    chunkWindow: chunkWindowBytes,
    streamWindow: streamWindowBytes,
    schema: SchemaInfo.toWire(schemaInfo),
    autoProduce
  })
}
