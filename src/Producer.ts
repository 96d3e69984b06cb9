/**
 * Producers send typed messages to a topic. A producer is scoped: closing its scope waits for the pending sends, and
 * then closes the producer on the broker.
 */
import * as Clock from "effect/Clock"
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Layer from "effect/Layer"
import * as Scope from "effect/Scope"
import * as Sink from "effect/Sink"
import * as Supervisor from "./Client/supervisor.ts"
import type { Lenient } from "./internal/lenient.ts"
import { withInspection } from "./internal/withInspection.ts"
import {
  type BatchOptions,
  type Options,
  type SendingOptions,
  type SendOptions,
  type SendStreamOptions,
  settingsOf
} from "./Producer/options.ts"
import type { Deduplicated, SendReceipt } from "./Producer/pipeline/pendingSend.ts"
import { makeSender } from "./Producer/prepareMessage.ts"
import type { Producer } from "./Producer/producer.ts"
import { openSessions } from "./Producer/sessions.ts"
import * as SendSink from "./Producer/sink.ts"
import { withTopicDefinition } from "./Producer/topicDefinition.ts"
import { traceSends } from "./Producer/tracing.ts"
import { SendTraps } from "./Producer/traps.ts"
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import { CurrentTransaction } from "./Transaction/openTransaction.ts"

export type { Deduplicated, SendReceipt }

export type { MessageProperties } from "./internal/messageProperties.ts"
export { type EncodedMessage, type Encoder, type EncoderOptions, makeEncoder } from "./Producer/encoder.ts"
export type { HashingScheme, Routing } from "./Producer/router.ts"
export type { CompressionType } from "./Protocol/compression.ts"

export type { BatchOptions, Options, SendingOptions, SendOptions, SendStreamOptions }

export type { Producer }

/** How many messages of a `sink` may be in flight when `maxPendingMessages` sets no limit. */
const sinkMessages = 1000

/**
 * Waits for the caller's transactional sends that are still held back while their partition is registered with the
 * transaction. A flush of the pipelines alone would miss them.
 */
const waitingSends = Effect.flatMap(CurrentTransaction, (transaction) => transaction?.gate.passed ?? Effect.void)

/**
 * Creates a producer. It succeeds when the broker has accepted the producer on each partition, and from then on it
 * reconnects automatically. Closing the scope rejects new sends, and waits up to `sendTimeout` for outstanding
 * receipts.
 *
 * Fails with one of these reasons, or with any other error that prevents the broker from answering within the operation
 * timeout:
 *
 * - `InvalidConfigError`, `TopicNotFoundError` or `AuthorizationError`.
 * - `BusyError`: the name is taken, or another producer has exclusive access.
 * - `ProducerFencedError`: `accessMode` is `"exclusive"`, and the topic has another producer.
 * - `EncryptionError`: a public key is unavailable.
 *
 * @example Sending one message
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, Producer, Topic } from "effect-pulsar"
 *
 * const greetings = Topic.make("greetings", { codec: Codec.string })
 *
 * const program = Effect.scoped(Effect.gen(function*() {
 *   const producer = yield* Producer.make({ topic: greetings, compression: "lz4" })
 *   yield* producer.send("hello")
 * }))
 * ```
 *
 * @category constructors
 */
export const make = <A, Read = A>(
  options: Lenient<Options<A, Read>>
): Effect.Effect<Producer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  Supervisor.allOrNothing(makeAll(options))

const makeAll = Effect.fnUntraced(function*<A>(
  given: Lenient<Options<A, any>>
): Effect.fn.Return<Producer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const options = yield* withTopicDefinition(given)
  const { internals } = yield* PulsarClient
  const settings = yield* settingsOf(options, internals.longestGathering)
  const { loaded = Effect.void } = options.topic.codec
  yield* Effect.mapError(loaded, (reason) => PulsarError.make("createProducer", reason, settings.topic))
  const traps = new SendTraps(settings, internals, yield* Clock.Clock, yield* Effect.context<never>())
  const { board, sessions } = yield* openSessions(settings, traps)
  traps.onOpened(options.topic.codec)
  const plain = yield* makeSender(options.topic.codec, settings, sessions, traps)
  const calls = settings.tracing ?? internals.tracing
    ? traceSends(settings.baseTopic, () => internals.clusters.link.cluster.serviceUrl, plain)
    : plain

  return withInspection<Producer<A>>({
    topic: settings.topic,
    connection: board,
    name: sessions[0].name,
    ...calls,
    // With `onQueueFull: "fail"` the sink sends one array at a time, so that it doesn't fill the queue by itself.
    sink: settings.onQueueFull === "fail"
      ? Sink.forEachArray((values) => calls.sendAll(values))
      : SendSink.make(calls.sendAll, settings.maxPendingMessages || sinkMessages),
    flush: Effect.flatMap(waitingSends, () => {
      const each = Effect.forEach(sessions, ({ pipeline }) => Effect.exit(pipeline.flush), { concurrency: "unbounded" })
      return Effect.flatMap(each, (exits) => exits.find(Exit.isFailure) ?? Effect.void)
    }),
    lastSequenceId: Effect.sync(() => Math.max(...sessions.map((session) => session.pipeline.sequenceIds.last))),
    pendingMessages: Effect.sync(() => sessions.reduce((sum, session) => sum + session.pipeline.pendingMessages, 0))
  }, () => ({ _id: "Producer", topic: settings.topic, name: sessions[0].name, connection: board }))
})

/**
 * Creates a layer that provides a producer as the given service.
 *
 * @example A producer as a service
 * ```ts
 * import { Context } from "effect"
 * import { Codec, Producer, Topic } from "effect-pulsar"
 *
 * const greetings = Topic.make("greetings", { codec: Codec.string })
 *
 * class Greetings extends Context.Service<Greetings, Producer.Producer<string>>()("app/Greetings") {
 *   static readonly layer = Producer.layer(this, { topic: greetings })
 * }
 * ```
 *
 * @category layers
 */
export const layer = <I, A, Read = A>(
  service: Context.Key<I, Producer<A>>,
  options: Lenient<Options<A, Read>>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * Like {@link layer}, with options that come from a `Config`.
 *
 * @example The topic from the environment
 * ```ts
 * import { Config, Context } from "effect"
 * import { Codec, Producer, Topic } from "effect-pulsar"
 *
 * class Greetings extends Context.Service<Greetings, Producer.Producer<string>>()("app/Greetings") {
 *   static readonly layer = Producer.layerConfig(
 *     this,
 *     Config.map(Config.String("GREETINGS_TOPIC"), (name) => ({ topic: Topic.make(name, { codec: Codec.string }) }))
 *   )
 * }
 * ```
 *
 * @category layers
 */
export const layerConfig = <I, A, Read = A>(
  service: Context.Key<I, Producer<A>>,
  options: Config.Config<Lenient<Options<A, Read>>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(options, (options) => make(options)))
