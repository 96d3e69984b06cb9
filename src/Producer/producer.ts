/**
 * A producer as the application has it. A type only: `Producer.make` makes one.
 */
import type * as Effect from "effect/Effect"
import type * as Sink from "effect/Sink"
import type * as Stream from "effect/Stream"
import type * as ConnectionState from "../ConnectionState.ts"
import type * as PulsarError from "../PulsarError.ts"
import type { SendOptions, SendStreamOptions } from "./options.ts"
import type { SendReceipt } from "./pipeline/pendingSend.ts"

/**
 * @category models
 * @since 0.1.0
 */
export interface Producer<A> {
  readonly topic: string
  /** Whether it is connected, and since when; on a partitioned topic all of its partitions together. */
  readonly connection: ConnectionState.Connection
  /** The producer's name on the broker; on a partitioned topic that of its first partition. */
  readonly name: string
  /**
   * Sends one message, and succeeds with the broker's receipt for it. Sends made while others wait share a batch: run
   * them concurrently, or use `sendAll` for values that are at hand. An interrupted send may still be stored.
   */
  readonly send: (value: A, options?: SendOptions) => Effect.Effect<SendReceipt, PulsarError.PulsarError>
  /**
   * Sends many messages in order, the fast way: one suspension for all. Succeeds with their receipts, in the order of
   * the values; fails with the first failure, when others may have been stored. The send timeout counts from what moved
   * last.
   */
  readonly sendAll: (
    values: ReadonlyArray<A>,
    options?: SendOptions | ((value: A, index: number) => SendOptions)
  ) => Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>
  /**
   * Sends one message whose bytes come from a stream of known length (a file), in chunks that leave as the bytes
   * arrive: whatever the length, no more is held than what waits for receipts (12 MiB) and the next chunk. The bytes
   * have to be what the topic's codec makes of a value. They are never compressed: the first chunk has to say how long the
   * whole is.
   *
   * Nothing else of this producer is sent meanwhile: other sends wait behind it, and their timeouts run. Give streams a
   * producer of their own. The send timeout counts from what moved last, a receipt or bytes of the stream.
   *
   * Needs `sending: "chunk"` or `"auto"` for more than an entry takes, and a persistent topic. Fails with the stream's
   * own failure; with a `StreamError` when its length is not the one that was said; with a `MessageTooLargeError`
   * above 2 GiB - 1 byte. A failure or an interrupt in the middle leaves the beginning of a message on the topic, which
   * consumers drop as incomplete.
   *
   * With a claim check the bytes are those of the codec inside. From its threshold on they are stored, however many, while
   * other sends go on; then their claim is sent.
   */
  readonly sendStream: <E, R>(
    stream: Stream.Stream<Uint8Array, E, R>,
    options: SendStreamOptions
  ) => Effect.Effect<SendReceipt, PulsarError.PulsarError | E, R>
  /** Sends everything that flows in, in its order; up to `maxPendingMessages` of it are under way. Ends with the first failure. */
  readonly sink: Sink.Sink<void, A, never, PulsarError.PulsarError>
  /** Waits until everything that was sent before is settled. Fails when one of those sends fails meanwhile. */
  readonly flush: Effect.Effect<void, PulsarError.PulsarError>
  /** The largest sequence id with a receipt, -1 before the first. */
  readonly lastSequenceId: Effect.Effect<number>
  /** Messages that wait for their receipts. */
  readonly pendingMessages: Effect.Effect<number>
}
