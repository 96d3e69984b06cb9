/**
 * Producers send typed messages to a topic. A producer is scoped: closing its scope waits for the pending sends, and
 * then closes the producer on the broker.
 */
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import * as Supervisor from "./Client/sessions/supervisor.ts"
import { asSend, unopened } from "./internal/callersSends.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import type { MultiOptions, MultiProducer } from "./Producer/multi/multiProducer.ts"
import { openMulti } from "./Producer/multi/open.ts"
import { openProducer } from "./Producer/open.ts"
import {
  type BatchOptions,
  type Options,
  type SendingOptions,
  type SendOptions,
  type SendStreamOptions,
  settingsOf,
  type SpooledSendOptions,
  type SpoolingOptions
} from "./Producer/options.ts"
import type { Deduplicated, SendReceipt } from "./Producer/pipeline/pendingSend.ts"
import type { Producer } from "./Producer/producer.ts"
import { sharingReads, withTopicDefinition } from "./Producer/topicDefinition.ts"
import { PulsarClient } from "./PulsarClient.ts"
import type * as PulsarError from "./PulsarError.ts"

export type { Deduplicated, SendReceipt }

export type { MessageProperties } from "./options/messageProperties.ts"
export { type EncodedMessage, type Encoder, type EncoderOptions, makeEncoder } from "./Producer/encoder.ts"
export type { HashingScheme, Routing } from "./Producer/router.ts"
export type { HttpServerRequest, StreamOptions } from "./Producer/source/parameters.ts"
export type { CompressionType } from "./Protocol/compression.ts"

export type {
  BatchOptions,
  Options,
  SendingOptions,
  SendOptions,
  SendStreamOptions,
  SpooledSendOptions,
  SpoolingOptions
}

export type { MultiOptions, MultiProducer, Producer }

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
  options: Options<A, Read>
): Effect.Effect<Producer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  PulsarClient.use(({ internals }) =>
    asSend(unopened, Effect.flatMap(internals.throttle.start, () => Supervisor.allOrNothing(makeAll(options))))
  )

const makeAll = Effect.fnUntraced(function*<A>(given: Options<A, any>) {
  const { internals } = yield* PulsarClient
  const options = yield* withTopicDefinition(given)
  const settings = yield* settingsOf(options, internals)
  return (yield* openProducer<A>(settings, options.topic.codec, internals.board)).producer
}, sharingReads)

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
  options: Options<A, Read>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * Like {@link layer}, but any option, nested option or the whole object can be a `Config`.
 *
 * @example The topic from the environment
 * ```ts
 * import { Config, Context } from "effect"
 * import { Codec, Producer, Topic } from "effect-pulsar"
 *
 * class Greetings extends Context.Service<Greetings, Producer.Producer<string>>()("app/Greetings") {
 *   static readonly layer = Producer.layerConfig(this, {
 *     topic: Config.map(Config.String("GREETINGS_TOPIC"), (name) => Topic.make(name, { codec: Codec.string })),
 *     compression: "lz4"
 *   })
 * }
 * ```
 *
 * @category layers
 */
export const layerConfig = <I, A, Read = A>(
  service: Context.Key<I, Producer<A>>,
  options: Configurable<Options<A, Read>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(readConfigs<Options<A, Read>>(options), (options) => make(options)))

/**
 * Creates a producer that takes the topic with each send, as for a topic for each tenant. A topic's producer opens at its first
 * send, and closes when it is idle, has failed, or has to make room. Closing the scope waits for the sends under way.
 *
 * @example A topic for each tenant
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, Producer } from "effect-pulsar"
 *
 * const program = Effect.scoped(Effect.gen(function*() {
 *   const events = yield* Producer.makeMulti({ codec: Codec.string, namespace: "shop/events" })
 *   yield* events.send("tenant-7", "signed up")
 * }))
 * ```
 *
 * @category constructors
 */
export const makeMulti = <A, Read = A>(
  options: MultiOptions<A, Read>
): Effect.Effect<MultiProducer<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> => openMulti(options)

/**
 * Creates a layer that provides a producer for many topics as the given service. See {@link makeMulti}.
 *
 * @category layers
 */
export const layerMulti = <I, A, Read = A>(
  service: Context.Key<I, MultiProducer<A>>,
  options: MultiOptions<A, Read>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, makeMulti(options))
