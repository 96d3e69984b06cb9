/**
 * Consumers: typed, scoped resources that receive messages from a subscription. Closing the scope sends the pending
 * acknowledgements and closes the consumer. The broker then redelivers the unacknowledged messages.
 */
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import { allOrNothing } from "./Client/sessions/supervisor.ts"
import type { Consumer } from "./Consumer/consumer.ts"
import { open } from "./Consumer/open.ts"
import type { ByteStream, Options, StreamOptions } from "./Consumer/options.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import type { PulsarClient } from "./PulsarClient.ts"
import type * as PulsarError from "./PulsarError.ts"

export type { ActiveState } from "./Consumer/activeState.ts"
export type { PermitAccount } from "./Consumer/consumer.ts"
export type { RunBatchesOptions, RunTransactionsOptions } from "./Consumer/options.ts"
export type { HeldKey } from "./Consumer/order/heldKeys.ts"

export type {
  /**
   * @category models
   */
  Consumer
} from "./Consumer/consumer.ts"
export {
  /**
   * @category models
   */
  type DeadLetterOptions,
  /**
   * @category models
   */
  type Letter,
  /**
   * @category models
   */
  type LetterInfo,
  /**
   * @category getters
   */
  letterInfo,
  /**
   * @category conversions
   */
  sentWith
} from "./Consumer/deadLetter/policy.ts"
export type {
  /**
   * @category models
   */
  KeySharedOptions
} from "./Consumer/keyShared.ts"
export type {
  /**
   * @category models
   */
  ByteStream,
  /**
   * @category models
   */
  FailureAction,
  /**
   * @category models
   */
  Options,
  PauseAction,
  /**
   * @category models
   */
  ReceiveBatchOptions,
  /**
   * @category models
   */
  RedeliveryBackoff,
  /**
   * @category models
   */
  RunOptions,
  /**
   * @category models
   */
  StreamOptions,
  /**
   * @category models
   */
  SubscriptionType,
  /**
   * @category models
   */
  UndecodableAction
} from "./Consumer/options.ts"
export type {
  /**
   * @category models
   */
  Destination,
  /**
   * @category models
   */
  Position,
  /**
   * @category models
   */
  TopicMessageId
} from "./Consumer/position.ts"
export type { LeftBacklog, RunReport, StopAfter, ToEndOptions } from "./Consumer/toEnd.ts"
export type {
  /**
   * @category models
   */
  Topics
} from "./Consumer/topics.ts"

/**
 * The options of a whole-message or a streaming consumer; `S` is the value of `assembly`. With overloads instead of one
 * signature, the compiler would report errors from the wrong overload.
 */
type AnyOptions<A, S> = (Options<A> | StreamOptions) & { readonly assembly?: S | undefined }
type Made<A, S> = S extends "stream" ? Consumer<ByteStream> : Consumer<A>

/**
 * Creates a consumer. Succeeds when the broker has accepted the subscription on every partition. From then on the
 * consumer reconnects automatically, until its scope closes.
 *
 * Fails with an `InvalidConfigError`, a `TopicNotFoundError`, an `AuthorizationError`, or a `BusyError` if the
 * Exclusive subscription has another consumer. Connection errors are retried until the client's operation timeout.
 *
 * @example Receive one message
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, Consumer, Topic } from "effect-pulsar"
 *
 * const receiveOne = Effect.gen(function*() {
 *   const consumer = yield* Consumer.make({
 *     topic: Topic.make("orders", { codec: Codec.string }),
 *     subscription: "billing",
 *     type: "shared"
 *   })
 *   const message = yield* consumer.receive
 *   yield* Effect.log(message.value)
 *   yield* consumer.ack(message)
 * }).pipe(Effect.scoped)
 * ```
 *
 * @category constructors
 */
export const make = <A, S extends "whole" | "stream" = "whole">(
  options: AnyOptions<A, S>
): Effect.Effect<Made<A, S>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  // The cast is safe: `open` delivers byte streams exactly when `assembly` is "stream", as the return type says.
  Effect.map(allOrNothing(open<unknown>(options)), ({ consumer }) => consumer as Made<A, S>)

/**
 * Creates a layer that provides a consumer as one of your services.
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
 */
export const layer = <I, A, S extends "whole" | "stream" = "whole">(
  service: Context.Key<I, Made<A, S>>,
  options: AnyOptions<A, S>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * Like {@link layer}, but any option, nested option or the whole object can be a `Config`.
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
 *   static readonly layer = Consumer.layerConfig(this, { topic: greetings, subscription: Config.String("SUBSCRIPTION") })
 * }
 * ```
 *
 * @category layers
 */
export const layerConfig = <I, A, S extends "whole" | "stream" = "whole">(
  service: Context.Key<I, Made<A, S>>,
  options: Configurable<AnyOptions<A, S>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(readConfigs<AnyOptions<A, S>>(options), (options) => make(options)))
