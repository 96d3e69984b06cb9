/**
 * The relay's side towards the broker: its producer, and the sending of one round's rows.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Codec from "../Codec.ts"
import * as Producer from "../Producer.ts"
import { settingsOf } from "../Producer/options.ts"
import * as Topic from "../Topic.ts"
import { sendableTime } from "../Warnings/timeUnit.ts"
import { makeFitting } from "./fitting.ts"
import type { StoredRow } from "./rows.ts"
import { type BatchLimits, endOfWave } from "./waves.ts"

/**
 * The options of the relay's producer. The producer has no name, so that any number of relays can run.
 *
 * @category models
 */
export type ProducerOptions = Omit<Producer.Options<Codec.Encoded>, "topic" | "name" | "initialSequenceId">

const producerOptionsOf = (topic: string, given: ProducerOptions, sendTimeout: Duration.Duration) => {
  const sending = given.sending ?? "auto"
  const batching = given.batching ?? (sending !== "chunk" && {})
  return {
    ...given,
    topic: Topic.make(topic, { codec: Codec.encodedAs("message") }),
    sending,
    batching: typeof batching === "object"
      ? { ...batching, byKey: Reflect.get(batching, "byKey") ?? Reflect.get(batching, "mixKeys") !== true }
      : batching,
    sendTimeout
  } as Producer.Options<Codec.Encoded>
}

const batchLimitsOf = (options: Producer.Options<Codec.Encoded>) =>
  Effect.map(
    settingsOf(options, { longestGathering: Duration.infinity }),
    ({ batching, encryptionSettings, maxMessageSize = Infinity, maxPendingMessages }): BatchLimits =>
      // A key's rows share an entry only in batches by key or mixed ones, and encrypted rows only in the former.
      batching === undefined || !(batching.byKey || (batching.mixKeys && encryptionSettings === undefined))
        ? { maxMessages: 0, maxBytes: 0, maxMessageSize }
        : { ...batching, maxMessages: Math.min(batching.maxMessages, maxPendingMessages || Infinity), maxMessageSize }
  )

export type Sender = Effect.Success<ReturnType<typeof makeSender>>

/** A refusal of a row's delivery time would hold up the outbox for good. */
const sendable = (options: Producer.SendOptions, now: number): Producer.SendOptions =>
  options.deliverAt === undefined ? options : { ...options, deliverAt: sendableTime(Number(options.deliverAt), now) }

export const makeSender = Effect.fnUntraced(function*<A>(
  topic: string,
  codec: Codec.Codec<A>,
  given: ProducerOptions,
  sendTimeout: Duration.Duration
) {
  const options = producerOptionsOf(topic, given, sendTimeout)
  const producer = yield* Producer.make(options)
  const fit = yield* makeFitting(topic, codec)
  const limits = yield* batchLimitsOf(options)

  /** Splits a round. Send each wave after the receipts of the one before. */
  function* wavesOf(messages: ReadonlyArray<Producer.EncodedMessage>, rows: ReadonlyArray<StoredRow>, now: number) {
    const metadataBytes = rows.map(({ options }) => options.length)
    for (let next = 0; next < messages.length;) {
      const start = next
      next = endOfWave(messages, metadataBytes, start, limits)
      const wave = messages.slice(start, next)
      const send = Effect.asVoid(producer.sendAll(wave, (_, index) => sendable(wave[index].options, now)))
      yield { rows: rows.slice(start, next), send }
    }
  }

  return { connection: producer.connection, fit, wavesOf }
})
