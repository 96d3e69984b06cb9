/**
 * Messages that a consumer gives up on: the decisions about dead letters and retry letters. Pure.
 *
 * A dead letter is the message as it was sent (its bytes, key, ordering key, event time and properties) on another
 * topic, with properties that say where it came from. Names and texts are those of the Java client, so that letters of
 * both can be read by both. A message from the retry topic keeps its first origin.
 *
 * It does not produce, acknowledge or count anything: that is `writer.ts`.
 */
import * as Result from "effect/Result"
import type * as Encryption from "../../Encryption.ts"
import type { Envelope } from "../../Message.ts"
import * as Compression from "../../Protocol/compression.ts"
import type { LetterReason } from "../../Telemetry.ts"
import * as TopicName from "../../TopicName.ts"
import { writerSchemaProperty } from "../session/writerSchemas.ts"
import * as FailureText from "./failureText.ts"

/**
 * Where messages go that can't be handled, and when.
 *
 * @category models
 * @since 0.1.0
 */
export interface DeadLetterOptions {
  /**
   * How often a message may come again, at least 1. When it is asked for once more than that (by `nack`, by the ack timeout, by
   * `redeliverUnacknowledged`), it is written to the dead letter topic instead, and acknowledged. Brokers count on
   * Shared and Key_Shared subscriptions only; on the others only with `retryTopic`. Default: never by a count.
   */
  readonly maxRedeliverCount?: number | undefined
  /**
   * The dead letter topic. Default `<topic>-<subscription>-DLQ`. Of several topics each has its own; with a `retryTopic`
   * they share that of the first. A pattern has no default.
   */
  readonly topic?: string | undefined
  /**
   * The topic for `reconsumeLater`, to which the consumer then subscribes as well; `true` is
   * `<topic>-<subscription>-RETRY`, of several topics after the first. Needs `maxRedeliverCount`. Default: none.
   */
  readonly retryTopic?: string | true | undefined
  /**
   * A subscription that is made on the dead letter topic before the first letter is written. Without any, and without
   * retention, the broker deletes letters at once. Default: none, and a warning with the first letter that says so;
   * `false`: none, and no warning, since somebody has seen to it.
   */
  readonly initialSubscription?: string | false | undefined
  /**
   * How dead letters and retry letters are encrypted, all of them. Without it a message that came encrypted is never
   * written to another topic, where it would be in plain text: it is asked for again, and the failure is told.
   */
  readonly encryption?: Encryption.ProducerOptions | undefined
  /**
   * The text that a dead letter keeps of the last error, at most 500 characters. By default it is the error's `message` without
   * quoted text, parts of the payload and credentials of the usual forms; an encrypted letter gets no text. `false` keeps
   * only the error's tag.
   */
  readonly errorMessage?: false | ((error: unknown) => string) | undefined
}

/** {@link DeadLetterOptions}, checked, with the names filled in. */
export interface Policy {
  /** `Infinity`: no count leads to the dead letter topic. */
  readonly maxRedeliverCount: number
  /** Undefined: each topic has its own. See {@link topicFor}. */
  readonly topic: string | undefined
  readonly retryTopic: string | undefined
  readonly initialSubscription: string | false | undefined
  readonly encryption: Encryption.ProducerOptions | undefined
  readonly errorMessage?: DeadLetterOptions["errorMessage"]
  /** The source's. */
  readonly subscription: string
}

/** The subscription that a policy is for. */
export interface Source {
  /** Without `-partition-n`; none when they are given by a pattern. */
  readonly topics: ReadonlyArray<string>
  readonly isConsumed: (topic: string) => boolean
  readonly subscription: string
  /** Whether the broker counts deliveries: on Shared and Key_Shared subscriptions only. */
  readonly isCounted: boolean
  readonly durable: boolean
}

/** A letter as it is sent, apart from the payload. */
export interface Letter {
  readonly key?: string | Uint8Array | undefined
  readonly nullKey?: boolean | undefined
  readonly orderingKey?: Uint8Array | undefined
  readonly eventTime?: number | undefined
  readonly properties: Readonly<Record<string, string>>
}

/** The names that the Java client gives to properties. */
export const property = {
  realTopic: "REAL_TOPIC",
  realSubscription: "REAL_SUBSCRIPTION",
  originMessageId: "ORIGIN_MESSAGE_ID",
  /** The same id under the name that older Java clients look for. */
  oldOriginMessageId: "ORIGIN_MESSAGE_IDY_TIME",
  reconsumeTimes: "RECONSUMETIMES",
  delayTime: "DELAY_TIME"
} as const

/** The names of properties that tell of an incomplete chunked message; no other client writes such letters. */
export const incompleteProperty = {
  reason: "INCOMPLETE_REASON",
  uuid: "INCOMPLETE_UUID",
  receivedChunks: "INCOMPLETE_RECEIVED_CHUNKS",
  numChunks: "INCOMPLETE_NUM_CHUNKS",
  chunkIds: "INCOMPLETE_CHUNK_IDS",
  compression: "INCOMPLETE_COMPRESSION"
} as const

/** The names of properties that say why a message became a dead letter. */
const failureProperty = {
  reason: "DEAD_LETTER_REASON",
  tag: "DEAD_LETTER_ERROR_TAG",
  message: "DEAD_LETTER_ERROR_MESSAGE"
} as const

const ofFailure: ReadonlySet<string> = new Set(Object.values(failureProperty))
const added: ReadonlySet<string> = new Set([
  ...Object.values(property),
  ...Object.values(incompleteProperty),
  writerSchemaProperty,
  ...ofFailure
])

/**
 * The origin of a letter, and why it was written. Letters of other clients have no reason and no error.
 *
 * @category models
 * @since 0.1.0
 */
export interface LetterInfo {
  readonly topic: string | undefined
  readonly subscription: string | undefined
  readonly messageId: string | undefined
  /** One of `Telemetry.LetterReason`. */
  readonly reason: string | undefined
  /** The failure of the last attempt. */
  readonly error: { readonly tag: string; readonly message: string | undefined } | undefined
  /** How often the message was put off with `reconsumeLater`. */
  readonly retries: number
  /** The payload is only a part of a chunked message. */
  readonly isIncomplete: boolean
}

/**
 * Reads the properties that a dead letter or retry letter has beside those of its message.
 *
 * @category getters
 * @since 0.1.0
 */
export const letterInfo = ({ properties }: Pick<Envelope, "properties">): LetterInfo => ({
  topic: properties[property.realTopic],
  subscription: properties[property.realSubscription],
  messageId: properties[property.originMessageId] ?? properties[property.oldOriginMessageId],
  reason: properties[failureProperty.reason],
  error: failureProperty.tag in properties
    ? { tag: properties[failureProperty.tag], message: properties[failureProperty.message] }
    : undefined,
  retries: Number(properties[property.reconsumeTimes]) || 0,
  isIncomplete: incompleteProperty.reason in properties
})

const errorMessageOf = ({ encryption, errorMessage }: Policy, message: Envelope, error: unknown): string => {
  if (errorMessage === false) return ""
  // A function that throws must not keep the letter from being written.
  if (errorMessage !== undefined) {
    return Result.getOrElse(Result.try(() => FailureText.bounded(errorMessage(error))), () => "")
  }
  return encryption === undefined ? FailureText.messageOf(error, message.payload) : ""
}

/** The properties that say why. `error` is undefined when no failure is known. */
export const failureProperties = (
  policy: Policy,
  message: Envelope,
  reason: LetterReason,
  error: unknown
): Record<string, string> => {
  const text = error === undefined ? "" : errorMessageOf(policy, message, error)
  return {
    [failureProperty.reason]: reason,
    ...(error !== undefined && { [failureProperty.tag]: FailureText.tagOf(error) }),
    ...(text !== "" && { [failureProperty.message]: text })
  }
}

/**
 * The fields that a message was sent with, to send it again by: options of a producer's `send`. Of a dead letter or a retry letter what
 * its first message had, without the properties that tell where a letter comes from and how often it was retried.
 *
 * @category conversions
 * @since 0.1.0
 */
export const sentWith = (message: Envelope): Letter => ({
  key: message.sentKey,
  ...(message.hasNullKey ? { nullKey: true } : undefined),
  orderingKey: message.orderingKey,
  eventTime: message.eventTime,
  properties: Object.fromEntries(Object.entries(message.properties).filter(([name]) => !added.has(name)))
})

/** Checks that the options go together, and fills in the names. The failure is a sentence for the user. */
export const resolve = (options: DeadLetterOptions, source: Source): Result.Result<Policy, string> => {
  const { initialSubscription, maxRedeliverCount, retryTopic } = options
  const { subscription, topics } = source
  if (maxRedeliverCount === undefined && retryTopic !== undefined) {
    return Result.fail("deadLetter.retryTopic needs deadLetter.maxRedeliverCount, which ends the retries")
  }
  if (maxRedeliverCount !== undefined && retryTopic === undefined && !source.isCounted) {
    return Result.fail(
      "deadLetter.maxRedeliverCount needs a shared or keyShared subscription: brokers count redeliveries on no other; " +
        "or set deadLetter.retryTopic and use reconsumeLater, which counts by itself"
    )
  }
  if (retryTopic !== undefined && !source.durable) {
    return Result.fail(
      "deadLetter.retryTopic needs a durable subscription; without one, what waits there would be lost"
    )
  }
  const nameOf = (option: string, given: string | undefined, suffix: string): Result.Result<string, string> => {
    if (given === undefined && topics.length === 0) {
      return Result.fail(`deadLetter.${option} has no default with a pattern; name a topic that doesn't match it`)
    }
    // Where one of them isn't persistent, its default wouldn't be.
    const first = topics.find((topic) => topic.startsWith("non-persistent:")) ?? topics[0]
    const parsed = TopicName.parse(given ?? defaultName(first, subscription, suffix))
    if (parsed._tag === "Failure") return Result.fail(`deadLetter.${option}: ${parsed.failure}`)
    if (!parsed.success.persistent) {
      return Result.fail(`deadLetter.${option} must be a persistent topic, or letters could be lost; name one`)
    }
    const name = TopicName.format(parsed.success)
    return source.isConsumed(name)
      ? Result.fail(`deadLetter.${option} is consumed itself; its messages would come back for ever`)
      : Result.succeed(name)
  }
  const topic = nameOf("topic", options.topic, "-DLQ")
  if (topic._tag === "Failure") return Result.fail(topic.failure)
  const retry = retryTopic === undefined
    ? undefined
    : nameOf("retryTopic", retryTopic === true ? undefined : retryTopic, "-RETRY")
  if (retry?._tag === "Failure") return Result.fail(retry.failure)
  if (retry?.success === topic.success) return Result.fail("deadLetter.retryTopic and deadLetter.topic are the same")
  return Result.succeed({
    maxRedeliverCount: maxRedeliverCount ?? Infinity,
    topic: options.topic === undefined && retry === undefined && topics.length > 1 ? undefined : topic.success,
    retryTopic: retry?.success,
    initialSubscription,
    encryption: options.encryption,
    ...(options.errorMessage !== undefined && { errorMessage: options.errorMessage }),
    subscription
  })
}

/** The dead letter topic for the messages of a topic. */
export const topicFor = ({ subscription, topic }: Policy, messageTopic: string): string =>
  topic ?? defaultName(TopicName.baseOf(messageTopic), subscription, "-DLQ")

const defaultName = (topic: string, subscription: string, suffix: string): string => `${topic}-${subscription}${suffix}`

/** Whether a message that is wanted again has come often enough: after `maxRedeliverCount` + 1 deliveries. */
export const isPast = (policy: Policy, redeliveryCount: number): boolean => redeliveryCount >= policy.maxRedeliverCount

/** Why a message can't become this kind of letter. */
export const obstacle = (
  policy: Policy,
  message: Envelope,
  kind: LetterReason | "later"
): string | undefined => {
  const { encryption, isComplete, isReady, payload, received } = message
  if (!isComplete && (kind === "later" || kind === "reconsumed")) {
    return "it is what arrived of a chunked message, and would come again as if it were whole; nack asks for its chunks, " +
      "deadLetter keeps what there is, ack is done with it"
  }
  const isCompressed = received.metadata[0].compression !== 0 && received.batchSize === 0 && !isReady &&
    payload !== null
  if (isComplete && isCompressed && encryption?.isEncrypted !== true) {
    return "it is still compressed, because it is larger than maxUncompressedSize"
  }
  if (encryption === undefined) return undefined
  if (encryption.isEncrypted) return "it is encrypted, and without the keys that it came with nobody could read it"
  return policy.encryption === undefined
    ? "it came encrypted, and its letter would be in plain text; set deadLetter.encryption"
    : undefined
}

const ofOrigin: ReadonlySet<string> = new Set(Object.values(property))

/** The properties that a letter keeps. An origin and a retry count hold only on the consumer's own retry topic. */
const inherited = (policy: Policy, message: Envelope): Readonly<Record<string, string>> => {
  const isRetry = TopicName.baseOf(message.topic) === policy.retryTopic
  return Object.fromEntries(
    Object.entries(message.properties).filter(([name]) => !ofFailure.has(name) && (isRetry || !ofOrigin.has(name)))
  )
}

/** The letter of a message: its fields, and where it came from. */
const letterOf = (policy: Policy, message: Envelope, properties: Readonly<Record<string, string>>): Letter => {
  const id = message.messageId.toString()
  return {
    ...sentWith(message),
    properties: {
      [property.realTopic]: TopicName.baseOf(message.topic),
      [property.realSubscription]: policy.subscription,
      [property.originMessageId]: id,
      [property.oldOriginMessageId]: id,
      ...inherited(policy, message),
      ...properties
    }
  }
}

/** The dead letter of a message. `properties` are added by the user. */
export const deadLetter = (
  policy: Policy,
  message: Envelope,
  properties: Readonly<Record<string, string>> = {}
): Letter => letterOf(policy, message, { ...properties, ...incompleteProperties(message) })

const incompleteProperties = (message: Envelope): Record<string, string> => {
  const { chunk } = message
  if (chunk?.reason === undefined) return {}
  const { compression } = message.raw[0]
  return {
    [incompleteProperty.reason]: chunk.reason,
    [incompleteProperty.uuid]: chunk.uuid,
    [incompleteProperty.receivedChunks]: String(chunk.receivedChunks),
    [incompleteProperty.numChunks]: String(chunk.numChunks),
    [incompleteProperty.chunkIds]: ranges(message.raw.map(({ chunkId }) => chunkId)),
    ...(compression === 0
      ? undefined
      : { [incompleteProperty.compression]: Compression.fromWire(compression) ?? String(compression) })
  }
}

/** `0-3,5` for 0, 1, 2, 3, 5. */
const ranges = (ids: ReadonlyArray<number>): string => {
  const parts: Array<{ readonly first: number; last: number }> = []
  for (const id of ids) {
    const top = parts[parts.length - 1]
    if (top !== undefined && id === top.last + 1) top.last = id
    else parts.push({ first: id, last: id })
  }
  return parts.map(({ first, last }) => first === last ? String(first) : `${first}-${last}`).join(",")
}

/**
 * The letter of a message that is wanted later, and where it goes: to the retry topic, or, when it was retried
 * `maxRedeliverCount` times, to the dead letter topic.
 */
export const retryLetter = (
  policy: Policy,
  message: Envelope,
  delayMillis: number,
  properties: Readonly<Record<string, string>> = {}
): { readonly isDead: boolean; readonly times: number; readonly letter: Letter } => {
  const before = Number(inherited(policy, message)[property.reconsumeTimes] ?? 0)
  const times = (Number.isSafeInteger(before) && before > 0 ? before : 0) + 1
  return {
    isDead: times > policy.maxRedeliverCount,
    times,
    letter: letterOf(policy, message, {
      ...properties,
      [property.reconsumeTimes]: String(times),
      [property.delayTime]: String(delayMillis)
    })
  }
}
