/**
 * The public `Producer` interface. `Producer.make` implements it.
 */
import type * as Effect from "effect/Effect"
import type * as Sink from "effect/Sink"
import type * as Stream from "effect/Stream"
import type * as ConnectionState from "../ConnectionState.ts"
import type * as PulsarError from "../PulsarError.ts"
import type { SendOptions } from "./options.ts"
import type { SendReceipt } from "./pipeline/pendingSend.ts"
import type { HttpServerRequest, StreamOptions } from "./source/parameters.ts"

/**
 * A producer that sends values of type `A` to one topic. Many fibers may use it at the same time.
 *
 * When one partition ends:
 *
 * | | after a `ProducerFencedError` or `TopicNotFoundError` | after a `TopicTerminatedError` or `IncompatibleSchemaError` |
 * | --- | --- | --- |
 * | `send`, `sendAll`, `sendStream`, `sink` | Pending and later sends fail on all partitions | A call fails if one of its messages is routed to the partition that has ended. Routing doesn't avoid that partition |
 * | `flush` | It fails | It waits for the other partitions, and then fails |
 * | `connection` | It is `Failed` | It is `Failed`, and its `topics` name the partition |
 * | the other partitions | They are closed on the broker | They stay open |
 * | a new partition | It is not opened | It is opened |
 *
 * `lastSequenceId`, `pendingMessages` and closing still work after any of these errors. On a scalable topic, every
 * final error ends the whole producer. A fenced producer learns of that only at its next send or reconnect.
 *
 * @category models
 */
export interface Producer<A> {
  /** The topic's full name. */
  readonly topic: string
  /** The producer's connection state, combined over all partitions. */
  readonly connection: ConnectionState.Connection
  /** The producer's name on the broker. With several partitions or segments, its name on the first one. */
  readonly name: string
  /**
   * Sends one message, and succeeds with the broker's receipt. Concurrent sends share a batch, so run sends
   * concurrently, or use `sendAll` for values that you already have. An interrupted send may still be stored.
   *
   * **Reusing a buffer.** A payload of up to 1 MiB is copied when the send begins to run. Don't change a larger one
   * until the receipt arrives, or, if the send was interrupted, until `flush` has finished. A stream of `sendStream`
   * may refill its buffer when it is asked for its next piece.
   *
   * An asynchronous codec and `makeMulti` read an object after a wait, so with those, don't change the object or the
   * bytes in it until its send ends. For such a codec, a subclass of `Uint8Array` counts as an object.
   *
   * @example A message with a key and a property
   * ```ts
   * import type { Producer } from "effect-pulsar"
   *
   * const sendOrder = (producer: Producer.Producer<string>) =>
   *   producer.send("order 17", { key: "customer-4", properties: { source: "shop" } })
   * ```
   */
  readonly send: (value: A, options?: SendOptions) => Effect.Effect<SendReceipt, PulsarError.PulsarError>
  /**
   * Sends many messages in order. It is the fastest way to send, because the caller suspends only once. Succeeds with
   * the receipts in the order of the values. Fails with the first failure, and other messages may have been stored by
   * then. The send timeout restarts whenever one of the messages makes progress.
   *
   * At a failure, it drops the values that still wait for capacity.
   *
   * @example Each value with its own key
   * ```ts
   * import type { Producer } from "effect-pulsar"
   *
   * interface Order {
   *   readonly customer: string
   * }
   *
   * const sendOrders = (producer: Producer.Producer<Order>, orders: ReadonlyArray<Order>) =>
   *   producer.sendAll(orders, (order) => ({ key: order.customer }))
   * ```
   */
  readonly sendAll: (
    values: ReadonlyArray<A>,
    options?: SendOptions | ((value: A, index: number) => SendOptions)
  ) => Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>
  /**
   * Sends one message from a stream of known length, such as a file. Each chunk is sent as soon as its bytes arrive.
   * Memory holds only the chunks that await receipts (12 MiB) and the next chunk, which `memoryLimit` doesn't count.
   * The bytes must already be encoded as the topic's codec would encode them.
   * They are not compressed, because the first chunk must state the total size.
   *
   * The producer sends nothing else meanwhile: other sends wait, and their timeouts keep running. So give streams their
   * own producer. The send timeout restarts with each receipt, and whenever the stream delivers bytes.
   *
   * It needs a persistent topic, and `sending: "chunk"` or `"auto"` for a message above the broker's size limit. It
   * fails with the stream's own error, with a `StreamError` if the length differs from `length`, and with a
   * `MessageTooLargeError` above 2 GiB - 1 byte. A failure or interruption midway leaves the first chunks on the topic
   * as a broken upload, which no consumer delivers as a whole message.
   *
   * With `spool: true` the stream is first read into a temporary file, so it needs no `length`, holds up no other send, and
   * leaves no chunk if it fails or is interrupted. It is then compressed if the producer has `"zstd"` or `"zlib"`. Use that for
   * uploads, and pass the `HttpServerRequest` itself: the send then fails with a `StreamError` if the request was cancelled or read
   * before, or lacks bytes of its `Content-Length`.
   *
   * With a claim check, the bytes must be encoded for the wrapped codec. A stream at or above the threshold is written
   * to the store, whatever its size, while other sends continue. Then the message with its key is sent. That stream has no time
   * limit: a stalled one draws a warning, and a close fails the send without waiting for it.
   *
   * Because the bytes are not encoded, no time in them is converted to the topic's unit.
   *
   * On a scalable topic, it can fail with a retryable error when its segment is sealed.
   *
   * @example Sending a file
   * ```ts
   * import { Effect, FileSystem } from "effect"
   * import type { Producer } from "effect-pulsar"
   *
   * const sendFile = (producer: Producer.Producer<Uint8Array>, path: string) =>
   *   Effect.gen(function*() {
   *     const fs = yield* FileSystem.FileSystem
   *     const { size } = yield* fs.stat(path)
   *     return yield* producer.sendStream(fs.stream(path), { length: Number(size) })
   *   })
   * ```
   */
  readonly sendStream: <E = never, R = never>(
    stream: Stream.Stream<Uint8Array, E, R> | HttpServerRequest,
    options: StreamOptions
  ) => Effect.Effect<SendReceipt, PulsarError.PulsarError | E, R>
  /**
   * A Sink that sends its input in order, with up to `maxPendingMessages` in flight. It stops pulling at the client's
   * `memoryLimit`, and its send timeout restarts with each receipt of the partition. It fails with the first failed send.
   *
   * What a stopped sink has stored is a beginning of its Stream, or with partitions a beginning of each partition's
   * share. A send that fails after a wait, in a codec, a store, `messageProperties` or the broker, can still leave a hole.
   * So can a timeout, and a message that is still too large after compression.
   */
  readonly sink: Sink.Sink<void, A, never, PulsarError.PulsarError>
  /**
   * Waits until all earlier sends have completed. If any of them fails during the wait, it fails with the first such
   * error.
   *
   * It doesn't wait for a stream that a claim check is still storing, and closing the producer fails that send. Closing
   * also fails a send that still waits for its transaction's coordinator, so call `flush` in that transaction first.
   */
  readonly flush: Effect.Effect<void, PulsarError.PulsarError>
  /**
   * The highest sequence id that the broker has confirmed, or -1 if there is none. Each segment of a scalable topic counts anew.
   * Don't use it with `lazyPartitions`, where it leaves out the unopened partitions.
   */
  readonly lastSequenceId: Effect.Effect<number>
  /**
   * The number of messages that await their receipts.
   *
   * If it stays at `maxPendingMessages`, or `client.memoryUsed` stays at `memoryLimit`, the broker is slower than the
   * senders.
   */
  readonly pendingMessages: Effect.Effect<number>
}
