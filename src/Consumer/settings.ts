/**
 * The options of a consumer, checked and with their defaults: what its sessions are made with, or which option can't be
 * right. It asks no broker and makes nothing.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as ChunkAssembly from "../Chunking/reducer.ts"
import * as Codec from "../Codec.ts"
import { faultOf } from "../Codec/registration.ts"
import type * as Encryption from "../Encryption.ts"
import { pairsOf } from "../internal/properties.ts"
import { sealingOf } from "../Producer/options.ts"
import { largestUncompressedSize } from "../Protocol/compression.ts"
import { type CommandSubscribeInput, pulsar, type Schema } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import * as DeadLetter from "./deadLetter/policy.ts"
import * as KeyShared from "./keyShared.ts"
import type { Options, RedeliveryBackoff } from "./options.ts"
import * as TopicPosition from "./position.ts"
import * as Topics from "./topics.ts"

/** Milliseconds for a redelivery count. */
export type DelayOf = (redeliveryCount: number) => number

/** Or what is wrong with it, the option's name first. */
export const resolveBackoff = (option: string, backoff: RedeliveryBackoff): Result.Result<DelayOf, string> => {
  const { multiplier = 2 } = backoff
  const [min, max] = [Duration.fromInput(backoff.min), Duration.fromInput(backoff.max)]
  if (min._tag === "None") return Result.fail(`${option}.min is not a duration`)
  if (max._tag === "None") return Result.fail(`${option}.max is not a duration`)
  const [shortest, longest] = [Duration.toMillis(min.value), Duration.toMillis(max.value)]
  if (!(shortest >= 0 && longest >= shortest)) {
    return Result.fail(`${option} goes from ${shortest} to ${longest} ms; max must be at least min, and min 0 or more`)
  }
  if (!(multiplier >= 1 && Number.isFinite(multiplier))) {
    return Result.fail(`${option}.multiplier is ${multiplier}; it must be a number from 1 on`)
  }
  // 0 times infinity, far out, is no number.
  return Result.succeed((count) =>
    shortest === 0 ? 0 : Math.floor(Math.min(longest, shortest * multiplier ** Math.max(0, count)))
  )
}

export type OnDecryptionFailure = "fail" | "discard" | "consume"

/** `Encryption.ConsumerOptions`, checked, with the defaults filled in. */
export interface DecryptionSettings {
  readonly keys: Encryption.PrivateKeys
  readonly onFailure: OnDecryptionFailure
  readonly timeout: Duration.Duration
}

/** The settings of one session: on one topic or partition, with all defaults filled in. */
export interface Settings {
  readonly topic: string
  readonly baseTopic: string
  /** -1 on a topic without partitions. */
  readonly partition: number
  readonly consumerId: number
  /** Whether the topic keeps anything. Messages that aren't kept can't be asked for again. */
  readonly isPersistent: boolean
  readonly receiverQueueSize: number
  /** Bytes that may be queued, 0: any number. */
  readonly maxReceiveBytes: number
  readonly startPaused: boolean
  /** One consumer gets everything (Exclusive, Failover): the broker can only redeliver all. */
  readonly singleActive: boolean
  readonly durable: boolean
  /** It is a reader's: what was handed over is settled, and never comes again. */
  readonly isReader: boolean
  /** Where a subscription that isn't durable begins; undefined: where `initialPosition` says. */
  readonly start: TopicPosition.TopicPosition | undefined
  /** The fields that are the same each time the consumer subscribes. */
  readonly subscribe: Omit<CommandSubscribeInput, "topic" | "consumerId" | "requestId">
  readonly schema?: Schema | undefined
  readonly nackDelayOf: DelayOf
  /** From handing a message over to asking for it again when it isn't settled. */
  readonly ackTimeoutOf: DelayOf | undefined
  /** Whether messages of a batch are acknowledged one by one. */
  readonly batchIndexAck: boolean
  /** How long the broker may take to confirm acknowledgements, in milliseconds. */
  readonly receiptMillis: number
  /** Whether the application waits for that. */
  readonly awaitReceipts: boolean
  readonly ackGroupMillis: number
  readonly ackGroupSize: number
  /** Incomplete chunked messages go to the dead letter topic, and not to the application. */
  readonly writesIncomplete: boolean
  /** Chunked messages are handed out as they come. */
  readonly streaming: boolean
  /** With `streaming`: what the application reads is good only until it reads on. */
  readonly reuseBuffers: boolean
  /** The buffer of a whole chunked message is good only until its acknowledgement. */
  readonly poolMessages: boolean
  /** Bytes that may be queued beyond `maxReceiveBytes` while a reader waits for what lies behind them. */
  readonly spareBytes: number
  /** How encrypted messages are decrypted; undefined: they stay as they are. */
  readonly decryption: DecryptionSettings | undefined
  /** The largest payload after decompression, in bytes. */
  readonly maxUncompressedSize: number
}

const subTypes = {
  exclusive: pulsar.proto.CommandSubscribe.SubType.Exclusive,
  shared: pulsar.proto.CommandSubscribe.SubType.Shared,
  failover: pulsar.proto.CommandSubscribe.SubType.Failover,
  keyShared: pulsar.proto.CommandSubscribe.SubType.Key_Shared
}

/**
 * How the retry topic is subscribed to: its messages are delayed, which brokers do on Shared and Key_Shared
 * subscriptions only, and none that waits there may be passed over.
 */
export const retrySettings = (settings: Pick<Checked, "singleActive" | "subscribe">) => ({
  singleActive: false,
  start: undefined,
  subscribe: {
    ...settings.subscribe,
    subType: settings.singleActive ? subTypes.shared : settings.subscribe.subType,
    initialPosition: pulsar.proto.CommandSubscribe.InitialPosition.Earliest,
    readCompacted: false
  }
})

/** {@link Options}, checked, with the defaults filled in: what all sessions have in common. */
export interface Checked extends
  Omit<
    Settings,
    | "topic"
    | "baseTopic"
    | "partition"
    | "consumerId"
    | "isReader"
    | "isPersistent"
    | "receiptMillis"
    | "awaitReceipts"
    | "reuseBuffers"
  >
{}

interface Resolved<A> extends Checked {
  readonly selection: Topics.Selection<A>
  readonly policy: DeadLetter.Policy | undefined
}

/** How long a message may stay unsettled, or what is wrong with the options. */
const timeoutOf = (
  options: Pick<Options<unknown>, "ackTimeout" | "ackTimeoutBackoff">
): DelayOf | undefined | string => {
  const { ackTimeout, ackTimeoutBackoff } = options
  if (ackTimeout === undefined) {
    return ackTimeoutBackoff === undefined ? undefined : "ackTimeoutBackoff needs ackTimeout"
  }
  const timeout = Duration.fromInput(ackTimeout)
  if (timeout._tag === "None") return "ackTimeout is not a duration"
  const millis = Duration.toMillis(timeout.value)
  if (millis < 1000) return `ackTimeout is ${millis} ms; it must be at least 1 second`
  const more = resolveBackoff("ackTimeoutBackoff", ackTimeoutBackoff ?? { min: 0, max: 0 })
  return more._tag === "Failure" ? more.failure : (count) => millis + more.success(count)
}

/** How messages are decrypted, or what is wrong with the options. */
const decryptionOf = (options: Encryption.ConsumerOptions): DecryptionSettings | string => {
  const { keys, onFailure = "fail", timeout = "10 seconds" } = options
  if (typeof keys?.privateKey !== "function") return "encryption.keys is not a key source"
  if (onFailure !== "fail" && onFailure !== "discard" && onFailure !== "consume") {
    return `encryption.onFailure is ${JSON.stringify(onFailure)}; it must be "fail", "discard" or "consume"`
  }
  const limit = Duration.fromInput(timeout)
  return limit._tag === "None" || Duration.toMillis(limit.value) <= 0
    ? "encryption.timeout must be a duration above 0"
    : { keys, onFailure, timeout: limit.value }
}

/** Fills in the defaults, or says which option can't be right. */
export const settingsOf = <A>(
  options: Options<A>,
  streaming: boolean,
  longestGathering: Duration.Duration
): Effect.Effect<Resolved<A>, PulsarError.PulsarError> => {
  const topics = Topics.resolve(options.topic)
  const invalid = (message: string) =>
    Effect.fail(
      PulsarError.invalidConfig("subscribe", message, topics._tag === "Success" ? topics.success.name : undefined)
    )
  if (topics._tag === "Failure") return invalid(topics.failure)
  const { codecs, named, pattern } = topics.success
  if (typeof options.subscription !== "string" || options.subscription === "") return invalid("subscription is empty")
  const type = options.type ?? "exclusive"
  if (!(type in subTypes)) {
    return invalid(`type is ${JSON.stringify(type)}; it must be one of ${Object.keys(subTypes).join(", ")}`)
  }
  const receiverQueueSize = options.receiverQueueSize ?? 1000
  if (!(Number.isSafeInteger(receiverQueueSize) && receiverQueueSize >= 0)) {
    return invalid(`receiverQueueSize is ${receiverQueueSize}; it must be a whole number of at least 0`)
  }
  const maxReceiveBytes = options.maxReceiveBytes ?? (streaming ? 8 : 64) * 1024 * 1024
  if (!(Number.isSafeInteger(maxReceiveBytes) && maxReceiveBytes >= 0)) {
    return invalid(`maxReceiveBytes is ${maxReceiveBytes}; it must be a whole number of at least 0`)
  }
  const { maxUncompressedSize = largestUncompressedSize } = options
  if (!(Number.isSafeInteger(maxUncompressedSize) && maxUncompressedSize > 0)) {
    return invalid(`maxUncompressedSize is ${maxUncompressedSize}; it must be a whole number above 0`)
  }
  const ackGroupSize = options.ackGrouping?.maxMessages ?? 1000
  if (!(Number.isSafeInteger(ackGroupSize) && ackGroupSize > 0)) {
    return invalid(`ackGrouping.maxMessages is ${ackGroupSize}; it must be a whole number above 0`)
  }
  const ackDelay = Duration.fromInput(options.ackGrouping?.maxDelay ?? 100)
  if (ackDelay._tag === "None") return invalid("ackGrouping.maxDelay is not a duration")
  if (options.nackDelay !== undefined && options.nackBackoff !== undefined) {
    return invalid("nackDelay and nackBackoff are both given; choose one")
  }
  const delay = options.nackDelay ?? "1 minute"
  if (Duration.fromInput(delay)._tag === "None") return invalid("nackDelay is not a duration")
  const nackDelayOf = resolveBackoff("nackBackoff", options.nackBackoff ?? { min: delay, max: delay })
  if (nackDelayOf._tag === "Failure") return invalid(nackDelayOf.failure)
  const ackTimeoutOf = timeoutOf(options)
  if (typeof ackTimeoutOf === "string") return invalid(ackTimeoutOf)
  const durable = options.durable ?? true
  if (!durable && options.replicateSubscription === true) {
    return invalid("replicateSubscription needs a durable subscription; the broker keeps no position of any other")
  }
  if (durable && options.startAfter !== undefined) {
    return invalid("startAfter needs durable: false; a durable subscription begins where its cursor stands")
  }
  for (const { schemaInfo } of codecs.values()) {
    const fault = schemaInfo && faultOf(schemaInfo)
    if (fault !== undefined) return invalid(fault)
  }
  if (streaming && Array.from(codecs.values()).some((codec: unknown) => codec !== Codec.bytes)) {
    return invalid("assembly is \"stream\", where the bytes are the value; the topic's codec has to be Codec.bytes")
  }
  if (streaming && !durable) return invalid("assembly is \"stream\", which needs a durable subscription")
  if (streaming && options.deadLetter !== undefined) {
    return invalid("deadLetter needs assembly: \"whole\"; of a message that came as a stream the bytes are gone")
  }
  if (streaming && options.deliverIncomplete === true) {
    return invalid("deliverIncomplete needs assembly: \"whole\"; a stream that isn't complete fails instead")
  }
  const singleActive = type === "exclusive" || type === "failover"
  if (options.readCompacted === true && !singleActive) {
    return invalid(`readCompacted needs an exclusive or failover subscription, not ${type}`)
  }
  if (options.keyShared !== undefined && type !== "keyShared") {
    return invalid(`keyShared needs type: "keyShared", not ${type}`)
  }
  const keyShared = type === "keyShared" ? KeyShared.resolve(options.keyShared ?? {}) : undefined
  if (keyShared?._tag === "Failure") return invalid(keyShared.failure)
  for (const option of ["onUndecodable", "chunks.onIncomplete"] as const) {
    const choice = option === "onUndecodable" ? options.onUndecodable : options.chunks?.onIncomplete
    if (choice === "deadLetter" && options.deadLetter === undefined) {
      return invalid(`${option} is "deadLetter", which needs the option deadLetter; {} is enough`)
    }
  }
  const letterSealing = options.deadLetter?.encryption && sealingOf(options.deadLetter.encryption)
  if (typeof letterSealing === "string") return invalid(`deadLetter.encryption.${letterSealing}`)
  const decryption = options.encryption && decryptionOf(options.encryption)
  if (typeof decryption === "string") return invalid(decryption)
  const baseTopics = named.map(({ baseTopic }) => baseTopic)
  const policy = options.deadLetter && DeadLetter.resolve(options.deadLetter, {
    topics: baseTopics,
    isConsumed: (topic) => pattern?.matches(topic) ?? baseTopics.includes(topic),
    subscription: options.subscription,
    isCounted: !singleActive,
    durable
  })
  if (policy?._tag === "Failure") return invalid(policy.failure)
  return Effect.succeed({
    selection: topics.success,
    policy: policy?.success,
    receiverQueueSize,
    maxReceiveBytes,
    // A stream may be acknowledged before it is read.
    poolMessages: options.poolMessages === true && !streaming,
    startPaused: options.startPaused === true,
    streaming,
    singleActive,
    durable,
    start: options.startAfter === undefined ? undefined : TopicPosition.ofMessage(options.startAfter, false),
    subscribe: {
      subscription: options.subscription,
      subType: subTypes[type],
      durable,
      initialPosition: options.initialPosition === "earliest"
        ? pulsar.proto.CommandSubscribe.InitialPosition.Earliest
        : pulsar.proto.CommandSubscribe.InitialPosition.Latest,
      consumerName: options.consumerName,
      priorityLevel: options.priorityLevel,
      readCompacted: options.readCompacted,
      replicateSubscriptionState: options.replicateSubscription || undefined,
      metadata: pairsOf(options.properties),
      subscriptionProperties: pairsOf(options.subscriptionProperties),
      ...(keyShared === undefined ? undefined : { keySharedMeta: keyShared.success })
    },
    nackDelayOf: nackDelayOf.success,
    ackTimeoutOf,
    batchIndexAck: options.batchIndexAck ?? false,
    ackGroupMillis: Duration.toMillis(Duration.min(ackDelay.value, longestGathering)),
    ackGroupSize,
    writesIncomplete: options.chunks?.onIncomplete === "deadLetter" && options.deliverIncomplete !== true,
    spareBytes: (options.chunks?.maxPendingChunkBytes ?? ChunkAssembly.defaultConfig.maxPendingChunkBytes) || Infinity,
    decryption,
    maxUncompressedSize: Math.min(maxUncompressedSize, largestUncompressedSize)
  })
}
