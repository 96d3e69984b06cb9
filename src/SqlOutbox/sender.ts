/**
 * The relay's side towards the broker: its producer, and the sending of one round's rows.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Codec from "../Codec.ts"
import { isMessageId } from "../MessageId.ts"
import * as Producer from "../Producer.ts"
import { settingsOf } from "../Producer/options.ts"
import type { PulsarError } from "../PulsarError.ts"
import * as Topic from "../Topic.ts"
import { sendableTime } from "../Warnings/timeUnit.ts"
import { makeFitting } from "./fitting.ts"
import type { StoredRow } from "./rows.ts"
import { type BatchLimits, demandOf, endOfWave, larger, noDemand } from "./waves.ts"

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

const isWhole = (receipt: Producer.SendReceipt) => isMessageId(receipt) && receipt.firstChunk === undefined

export type Sender = Effect.Success<ReturnType<typeof makeSender>>

/** A refusal of a row's delivery time would hold up the outbox for good. */
const sendable = (options: Producer.SendOptions, now: number): Producer.SendOptions =>
  options.deliverAt === undefined ? options : { ...options, deliverAt: sendableTime(Number(options.deliverAt), now) }

export const makeSender = Effect.fnUntraced(function*<A>(
  topic: string,
  codec: Codec.Codec<A>,
  given: { readonly producer: ProducerOptions; readonly strictOrder: boolean },
  sendTimeout: Duration.Duration
) {
  const options = producerOptionsOf(topic, given.producer, sendTimeout)
  const producer = yield* Producer.make(options)
  const fit = yield* makeFitting(topic, codec)
  const limits = yield* batchLimitsOf(options)
  let accepted = given.strictOrder ? undefined : noDemand

  // A refusal shows that the topic has a limit, which a batch of harmless rows may exceed too.
  const onError = ({ reason }: PulsarError) =>
    Effect.sync(() => {
      if (reason._tag === "NotAllowedError") accepted = undefined
    })

  /** Splits a round. Send each wave before you ask for the next, because its receipts decide where that one ends. */
  function* wavesOf(messages: ReadonlyArray<Producer.EncodedMessage>, rows: ReadonlyArray<StoredRow>, now: number) {
    const demands = messages.map((message, index) => demandOf(message, rows[index].options.length, now))
    for (let next = 0; next < messages.length;) {
      const start = next
      next = endOfWave(messages, demands, start, limits, accepted)
      const wave = messages.slice(start, next)
      const send = producer.sendAll(wave, (_, index) => sendable(wave[index].options, now)).pipe(
        Effect.map((ids) => {
          // A topic's size limit doesn't apply to chunks, so they prove nothing about it.
          const whole = demands.slice(start, start + ids.length).filter((_, index) => isWhole(ids[index]))
          accepted &&= whole.reduce(larger, accepted)
        }),
        Effect.tapError(onError)
      )
      yield { rows: rows.slice(start, next), send }
    }
  }

  return { connection: producer.connection, fit, wavesOf }
})
