/**
 * Typed topics: a topic name with its codec, shared by producers and consumers.
 */
import type * as Codec from "./Codec.ts"
import { checkCodec } from "./Codec/arguments.ts"
import { unknownKeysOf } from "./options/unknownKeys.ts"
import { invalidConfig } from "./PulsarError.ts"

/**
 * A topic whose messages have values of type `A`. `I` is the type that is sent, if it differs. {@link make} creates it.
 *
 * @category models
 */
export interface Topic<A, I = A> {
  /** The topic's name, in full or short form. */
  readonly name: string
  /** The codec that encodes and decodes the topic's values. */
  readonly codec: Codec.Codec<A, I>
}

/**
 * The part of a {@link Topic} that a consumer or reader needs. It is covariant, so a topic of `A` is also a readable
 * topic of `A | B`.
 *
 * @category models
 */
export interface Readable<out A> {
  /** The topic's name, in full or short form. */
  readonly name: string
  /** The decoding half of the topic's codec. */
  readonly codec: Pick<Codec.Codec<A>, "decode" | "schemaInfo" | "needsSchema">
}

/**
 * All topics of a namespace whose names match a pattern, including topics that are created later.
 *
 * @category models
 */
export interface Pattern<out A> {
  /** The regular expression that a topic's name must match. */
  readonly pattern: string
  /** The codec that decodes the messages of all matching topics. */
  readonly codec: Readable<A>["codec"]
}

const codecOf = <C>(operation: string, options: { readonly codec: C }): C => {
  const codec = checkCodec(operation, "the option codec", options?.codec)
  const [unknown] = unknownKeysOf(options, { codec: {} })
  // Another topic may stand for its codec.
  if (unknown !== undefined && !("name" in options)) throw invalidConfig(operation, unknown)
  return codec
}

/**
 * Defines a topic by its name and codec. The name is validated when a producer or consumer is created.
 *
 * Throws a `PulsarError` with an `InvalidConfigError` without a codec, or for something else in its place, such as a schema.
 *
 * A broker stores nothing of a `non-persistent://` topic, so a consumer loses messages while it is away or its queue is
 * full. Such a topic also differs in these ways:
 *
 * - A new consumer requests its whole `receiverQueueSize` at once, despite `maxReceiveBytes`. With large messages,
 *   choose a small queue.
 * - An overloaded broker drops messages. Their sends fail with a retryable `ServiceNotReadyError`.
 * - Readers and table views begin with the next message, and `messagesToEnd` is empty.
 * - All messages have the same id, so you can't use an id as a position. A seek to `"earliest"`, `"latest"` or a time
 *   only drops the queued messages.
 * - `nack` and `readCompacted` have no effect. A delay is refused, and so is chunking, because single chunks could be
 *   lost.
 *
 * On a scalable topic, whose name begins with `topic://`, the client refuses these features with an error that gives
 * the reason: `"failover"`, `ackCumulative`, a consumer's `seek`, `readCompacted`, the options for routing and for
 * Key_Shared, sequence ids, `initialSubscription`, replication and `clusters`.
 *
 * @example A topic of JSON orders
 * ```ts
 * import { Schema } from "effect"
 * import { Codec, Topic } from "effect-pulsar"
 *
 * class Order extends Schema.Class<Order>("Order")({ id: Schema.String, total: Schema.Number }) {}
 * const orders = Topic.make("persistent://public/default/orders", { codec: Codec.json(Order) })
 * ```
 *
 * @category constructors
 */
export const make = <A, I = A>(name: string, options: { readonly codec: Codec.Codec<A, I> }): Topic<A, I> => ({
  name,
  codec: codecOf("Topic.make", options)
})

/**
 * Selects all topics of a namespace whose whole name matches a JavaScript regular expression. The tenant and the
 * namespace are literal names. A partitioned topic is matched by its name without the partition suffix. The pattern is
 * validated when a consumer is created.
 *
 * @example The orders of every shop
 * ```ts
 * import { Codec, Consumer, Topic } from "effect-pulsar"
 *
 * const orders = Topic.matching("persistent://public/default/orders-.*", { codec: Codec.string })
 * const consumer = Consumer.make({ topic: orders, subscription: "billing", type: "shared" })
 * ```
 *
 * @category constructors
 */
export const matching = <A, I = A>(pattern: string, options: { readonly codec: Codec.Codec<A, I> }): Pattern<A> => ({
  pattern,
  codec: codecOf("Topic.matching", options)
})
