/**
 * The relay's side towards the broker: its producer, and the sending of one round's rows.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as References from "effect/References"
import * as Codec from "../Codec.ts"
import * as Producer from "../Producer.ts"
import { settingsOf } from "../Producer/options.ts"
import type { Lenient } from "../PulsarClient.ts"
import * as Topic from "../Topic.ts"
import * as TopicSchema from "../TopicSchema.ts"
import type { Row } from "./row.ts"
import { type BatchLimits, demandOf, noDemand, wavesOf } from "./waves.ts"

/**
 * The options of the relay's producer. The producer has no name, so that any number of relays can run.
 *
 * @category models
 * @since 0.1.0
 */
export type ProducerOptions = Lenient<
  Omit<Producer.Options<Codec.Encoded>, "topic" | "name" | "initialSequenceId">
>

/**
 * Warns of time fields whose unit differs from the topic's, since an outbox can't convert them as a producer does. It
 * finds them by running `TopicSchema.check` on the codec with `register: false`. A finding without a field path means that
 * the schemas differ in some other way, and then nothing is logged.
 */
const warnOfTimeUnits = Effect.fnUntraced(function*<A>(name: string, codec: Codec.Codec<A>) {
  if (codec.schemaInfo?.type !== "AVRO" && codec.schemaInfo?.type !== "KEY_VALUE") return
  const fixed = { ...codec, schemaInfo: { ...codec.schemaInfo, register: false as const } }
  const findings = (yield* TopicSchema.check(Topic.make(name, { codec: fixed }))).findings
    .filter(({ use }) => use === "write")
  if (findings.length === 0 || findings.some(({ path }) => path === "")) return
  const fields = findings.map(({ message, path }) => `${path}: ${message}`).join("; ")
  yield* Effect.logWarning(`${name}: the outbox writes times in other units than the topic has: ${fields}`)
})

const producerOptionsOf = (topic: string, given: ProducerOptions, sendTimeout: Duration.Duration) => {
  const sending = given.sending ?? "auto"
  const batching = given.batching ?? (sending !== "chunk" && {})
  return {
    ...given,
    topic: Topic.make(topic, { codec: Codec.encodedAs("message") }),
    sending,
    batching: typeof batching === "object" ? { ...batching, byKey: Reflect.get(batching, "byKey") ?? true } : batching,
    sendTimeout
  } as Producer.Options<Codec.Encoded>
}

const batchLimitsOf = (options: Producer.Options<Codec.Encoded>) =>
  Effect.map(
    // `Producer.make` has logged the same warnings.
    Effect.provideService(settingsOf(options, Duration.infinity), References.MinimumLogLevel, "None"),
    ({ batching, encryptionSettings, maxMessageSize = Infinity, maxPendingMessages }): BatchLimits =>
      // Encrypted messages with keys are batched only by key.
      batching === undefined || (encryptionSettings !== undefined && !batching.byKey)
        ? { maxMessages: 0, maxBytes: 0, maxMessageSize }
        : { ...batching, maxMessages: Math.min(batching.maxMessages, maxPendingMessages || Infinity), maxMessageSize }
  )

export type Sender = Effect.Success<ReturnType<typeof makeSender>>

export const makeSender = Effect.fnUntraced(function*<A>(
  topic: string,
  codec: Codec.Codec<A>,
  given: { readonly producer: ProducerOptions; readonly strictOrder: boolean },
  sendTimeout: Duration.Duration
) {
  const options = producerOptionsOf(topic, given.producer, sendTimeout)
  const producer = yield* Producer.make(options)
  yield* Effect.ignore(warnOfTimeUnits(topic, codec))
  const limits = yield* batchLimitsOf(options)
  let accepted = given.strictOrder ? undefined : noDemand

  const send = Effect.fnUntraced(
    function*(messages: ReadonlyArray<Producer.EncodedMessage>, rows: ReadonlyArray<Row>) {
      const now = yield* Clock.currentTimeMillis
      const demands = messages.map((message, index) => demandOf(message, rows[index].options.length, now))
      const plan = wavesOf(messages, demands, limits, accepted)
      for (const wave of plan.waves) yield* producer.sendAll(wave, (_, index) => wave[index].options)
      accepted = plan.accepted
    },
    // A refusal shows that the topic has a limit, which a batch of harmless rows may exceed too.
    Effect.tapError(({ reason }) =>
      Effect.sync(() => {
        if (reason._tag === "NotAllowedError") accepted = undefined
      })
    )
  )

  return { connection: producer.connection, send }
})
