/**
 * The public `MultiProducer` interface and its options. `open.ts` implements it.
 */
import type * as Duration from "effect/Duration"
import type * as Effect from "effect/Effect"
import type * as Stream from "effect/Stream"
import type { Codec } from "../../Codec.ts"
import type * as ConnectionState from "../../ConnectionState.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Options, SendingOptions, SendOptions } from "../options.ts"
import type { SendReceipt } from "../pipeline/pendingSend.ts"
import type { HttpServerRequest, StreamOptions } from "../source/parameters.ts"

/**
 * The options of a producer for many topics. Those of `Producer.make` apply to each topic. It has no exclusive access and no
 * `initialSequenceId`, because a topic's producer may close and open again.
 *
 * @category models
 */
export type MultiOptions<A, Read = A> =
  & SendingOptions
  & Omit<Options<unknown>, keyof SendingOptions | "topic" | "accessMode" | "initialSequenceId">
  & {
    /** Only `"shared"`, which is the default. */
    readonly accessMode?: "shared" | undefined
    /** The codec of all topics. */
    readonly codec: Codec<Read, A>
    /**
     * Confines the sends to this `tenant/namespace`. A name without a slash is then a topic in it. Other namespaces, single
     * partitions, non-persistent and system topics are refused. Default: any topic.
     *
     * A system topic is one whose name begins with `__`. A name with a control character is refused too. Each refusal
     * is an `InvalidConfigError`.
     */
    readonly namespace?: string | undefined
    /**
     * The most topics that have an open producer. The least recently used one closes for the next. Default 1000.
     *
     * If all producers are busy, a send to another topic waits until one has finished.
     */
    readonly maxOpen?: number | undefined
    /** A topic's producer closes after this time without a send. Default 5 minutes. */
    readonly idleTimeout?: Duration.Input | undefined
  }

/**
 * A producer that takes the topic with each send. Sends to one topic keep their order, and a failure of one topic fails only its
 * own sends. A value is encoded when its topic's producer is open, so don't change an object before its send has ended.
 *
 * With `onQueueFull: "fail"`, at most `maxPendingMessages` calls wait for a topic's producer. A producer that has
 * failed permanently is replaced at the next send.
 *
 * @category models
 */
export interface MultiProducer<A> {
  /** The combined state of the open producers. It is not part of the client's, where one topic's failure would end readiness. */
  readonly connection: ConnectionState.Connection
  /** Like `Producer.send`. `sendTimeout` limits the wait for the topic's producer, and then the send. */
  readonly send: (topic: string, value: A, options?: SendOptions) => Effect.Effect<SendReceipt, PulsarError>
  /** Like `Producer.sendAll`. */
  readonly sendAll: (
    topic: string,
    values: ReadonlyArray<A>,
    options?: SendOptions | ((value: A, index: number) => SendOptions)
  ) => Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError>
  /** Like `Producer.sendStream`. */
  readonly sendStream: <E = never, R = never>(
    topic: string,
    stream: Stream.Stream<Uint8Array, E, R> | HttpServerRequest,
    options: StreamOptions
  ) => Effect.Effect<SendReceipt, PulsarError | E, R>
  /** Waits until all earlier sends have completed, on every topic. Fails if one of them fails during the wait. */
  readonly flush: Effect.Effect<void, PulsarError>
  /** The number of topics whose producer is open, opening or closing. */
  readonly openTopics: Effect.Effect<number>
}
