/**
 * Consumers: typed, scoped resources that receive from a subscription. Closing the scope sends what is acknowledged and
 * leaves the subscription; what isn't acknowledged goes to others, or comes again.
 *
 * @since 0.1.0
 */
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import { allOrNothing } from "./Client/supervisor.ts"
import type { Consumer } from "./Consumer/consumer.ts"
import { open } from "./Consumer/open.ts"
import type { ByteStream, Options, StreamOptions } from "./Consumer/options.ts"
import type { Lenient } from "./internal/lenient.ts"
import type { PulsarClient } from "./PulsarClient.ts"
import type * as PulsarError from "./PulsarError.ts"

export type { ActiveState } from "./Consumer/activeState.ts"
export type { PermitAccount } from "./Consumer/consumer.ts"
export type { RunBatchesOptions, RunTransactionsOptions } from "./Consumer/options.ts"

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  Consumer
} from "./Consumer/consumer.ts"
export {
  /**
   * @category models
   * @since 0.1.0
   */
  type DeadLetterOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  type Letter,
  /**
   * @category models
   * @since 0.1.0
   */
  type LetterInfo,
  /**
   * @category getters
   * @since 0.1.0
   */
  letterInfo,
  /**
   * @category conversions
   * @since 0.1.0
   */
  sentWith
} from "./Consumer/deadLetter/policy.ts"
export type {
  /**
   * @category models
   * @since 0.1.0
   */
  KeySharedOptions
} from "./Consumer/keyShared.ts"
export type {
  /**
   * @category models
   * @since 0.1.0
   */
  ByteStream,
  /**
   * @category models
   * @since 0.1.0
   */
  FailureAction,
  /**
   * @category models
   * @since 0.1.0
   */
  Options,
  /**
   * @category models
   * @since 0.1.0
   */
  ReceiveBatchOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  RedeliveryBackoff,
  /**
   * @category models
   * @since 0.1.0
   */
  RunOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  StreamOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  SubscriptionType
} from "./Consumer/options.ts"
export type {
  /**
   * @category models
   * @since 0.1.0
   */
  Destination,
  /**
   * @category models
   * @since 0.1.0
   */
  Position,
  /**
   * @category models
   * @since 0.1.0
   */
  TopicMessageId
} from "./Consumer/position.ts"
export type {
  /**
   * @category models
   * @since 0.1.0
   */
  Topics
} from "./Consumer/topics.ts"

/**
 * The options of either kind; `S` is what they say of `assembly`. One signature for both instead of overloads, of which the
 * compiler would tell one's complaint about the other's options.
 */
type AnyOptions<A, S> = Lenient<Options<A> | StreamOptions> & { readonly assembly?: S | undefined }
type Made<A, S> = S extends "stream" ? Consumer<ByteStream> : Consumer<A>

/**
 * Makes a consumer. Succeeds when the broker has accepted the subscription (one on each partition); from then on it
 * reconnects by itself. The scope's end closes it.
 *
 * Fails with an `InvalidConfigError`, `TopicNotFoundError`, `AuthorizationError`, `BusyError` (somebody else consumes
 * exclusively), and whatever else keeps the broker from answering within the operation timeout.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = <A, S extends "whole" | "stream" = "whole">(
  options: AnyOptions<A, S>
): Effect.Effect<Made<A, S>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  // The type of the values follows from `assembly`, here as in the type.
  Effect.map(allOrNothing(open<unknown>(options)), ({ consumer }) => consumer as Made<A, S>)

/**
 * A consumer as a layer for a service of yours.
 *
 * **Example** (A consumer as a service)
 *
 * ```ts
 * import { Context } from "effect"
 * import { Codec, Consumer, Topic } from "effect-pulsar"
 *
 * const greetings = Topic.make("greetings", { codec: Codec.string })
 *
 * class Greeter extends Context.Service<Greeter, Consumer.Consumer<string>>()("app/Greeter") {
 *   static readonly layer = Consumer.layer(this, { topic: greetings, subscription: "greeter", type: "shared" })
 * }
 * ```
 *
 * @category layers
 * @since 0.1.0
 */
export const layer = <I, A, S extends "whole" | "stream" = "whole">(
  service: Context.Key<I, Made<A, S>>,
  options: AnyOptions<A, S>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * A consumer as a layer, its options made from Config.
 *
 * **Example** (The subscription from the environment)
 *
 * ```ts
 * import { Config, Context } from "effect"
 * import { Codec, Consumer, Topic } from "effect-pulsar"
 *
 * const greetings = Topic.make("greetings", { codec: Codec.string })
 *
 * class Greeter extends Context.Service<Greeter, Consumer.Consumer<string>>()("app/Greeter") {
 *   static readonly layer = Consumer.layerConfig(
 *     this,
 *     Config.map(Config.String("SUBSCRIPTION"), (subscription) => ({ topic: greetings, subscription }))
 *   )
 * }
 * ```
 *
 * @category layers
 * @since 0.1.0
 */
export const layerConfig = <I, A, S extends "whole" | "stream" = "whole">(
  service: Context.Key<I, Made<A, S>>,
  options: Config.Config<AnyOptions<A, S>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(
    service,
    Effect.gen(function*() {
      return yield* make(yield* options)
    })
  )
