/**
 * Producers: typed, scoped resources that send to a topic. Closing the scope settles what is under way, then closes
 * the producer on the broker.
 *
 * @since 0.1.0
 */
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
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import { CurrentTransaction } from "./Transaction/openTransaction.ts"

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  Deduplicated,
  /**
   * @category models
   * @since 0.1.0
   */
  SendReceipt
}

export type { MessageProperties } from "./internal/messageProperties.ts"
export type { HashingScheme, Routing } from "./Producer/router.ts"
export type { CompressionType } from "./Protocol/compression.ts"

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  BatchOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  Options,
  /**
   * @category models
   * @since 0.1.0
   */
  SendingOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  SendOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  SendStreamOptions
}

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  Producer
}

/** Messages of a `sink` that are under way where the queue has no limit. */
const sinkMessages = 1000

/** Waits for the caller's sends that stand at their transaction's gate. No send path knows them yet. */
const waitingSends = Effect.flatMap(CurrentTransaction, (transaction) => transaction?.gate.passed ?? Effect.void)

/**
 * Makes a producer. Succeeds when the broker has accepted it (one on each partition); from then on it reconnects by
 * itself. The scope's end closes it: no new sends, receipts are waited for up to the send timeout.
 *
 * Fails with an `InvalidConfigError`, `TopicNotFoundError`, `AuthorizationError`, `BusyError` (the name is taken, or
 * another has the topic exclusively), `EncryptionError` (a public key can't be had), `ProducerFencedError`
 * (`accessMode: "exclusive"`, and there is another), and whatever else keeps the broker from answering within the
 * operation timeout.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = <A>(
  options: Lenient<Options<A>>
): Effect.Effect<Producer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  Supervisor.allOrNothing(makeAll(options))

const makeAll = Effect.fnUntraced(function*<A>(
  given: Lenient<Options<A>>
): Effect.fn.Return<Producer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const options = yield* withTopicDefinition(given)
  const { internals } = yield* PulsarClient
  const settings = yield* settingsOf(options, internals.longestGathering)
  const { loaded = Effect.void } = options.topic.codec
  yield* Effect.mapError(loaded, (reason) => PulsarError.make("createProducer", reason, settings.topic))
  const { board, sessions } = yield* openSessions(settings)
  const plain = yield* makeSender(options.topic.codec, settings, sessions)
  const calls = settings.tracing ?? internals.tracing
    ? traceSends(settings.baseTopic, () => internals.clusters.link.cluster.serviceUrl, plain)
    : plain

  return withInspection<Producer<A>>({
    topic: settings.topic,
    connection: board,
    name: sessions[0].name,
    ...calls,
    // A sink that fails when the queue is full must not fill it by itself.
    sink: settings.onQueueFull === "fail"
      ? Sink.forEachArray((values) => calls.sendAll(values))
      : SendSink.make(calls.sendAll, settings.maxPendingMessages || sinkMessages),
    flush: Effect.flatMap(waitingSends, () => {
      const each = Effect.forEach(sessions, ({ path }) => Effect.exit(path.flush), { concurrency: "unbounded" })
      return Effect.flatMap(each, (exits) => exits.find(Exit.isFailure) ?? Effect.void)
    }),
    lastSequenceId: Effect.sync(() => Math.max(...sessions.map((session) => session.path.sequenceIds.last))),
    pendingMessages: Effect.sync(() => sessions.reduce((sum, session) => sum + session.path.pendingMessages, 0))
  }, () => ({ _id: "Producer", topic: settings.topic, name: sessions[0].name, connection: board }))
})

/**
 * A producer as a layer for a service of yours.
 *
 * **Example** (A producer as a service)
 *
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
 * @since 0.1.0
 */
export const layer = <I, A>(
  service: Context.Key<I, Producer<A>>,
  options: Lenient<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * A producer as a layer, its options made from Config.
 *
 * **Example** (The topic from the environment)
 *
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
 * @since 0.1.0
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, Producer<A>>,
  options: Config.Config<Lenient<Options<A>>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(
    service,
    Effect.gen(function*() {
      return yield* make(yield* options)
    })
  )
