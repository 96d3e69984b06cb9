/**
 * A producer with promises.
 */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { Readable } from "node:stream"
import type * as Core from "../Producer.ts"
import type { Plain } from "./options.ts"
import { Resource } from "./resource.ts"

/** The options of `client.createProducer`. `A` is the type that is sent, and `Read` the type that consumers get. */
export type ProducerOptions<A, Read = A> = Plain<Core.Options<A, Read>>

/** Sends values of type `A` to one topic. It reconnects and sends again by itself. */
export class Producer<A> extends Resource {
  /** @internal */
  declare protected readonly core: Core.Producer<A>

  /** The producer's name on the broker. */
  get name(): string {
    return this.core.name
  }

  /** Sends one message, and resolves with the broker's receipt. Sends that overlap keep their order, and share a batch. */
  readonly send = (value: A, options?: Core.SendOptions): Promise<Core.SendReceipt> =>
    this.life.call(this.core.send(value, options))

  /** Sends many messages in order, which is the fastest way. After a rejection some of them may be stored. */
  readonly sendAll = (
    values: ReadonlyArray<A>,
    options?: Core.SendOptions | ((value: A, index: number) => Core.SendOptions)
  ): Promise<ReadonlyArray<Core.SendReceipt>> =>
    this.life.call(Effect.suspend(() => this.core.sendAll(values, options)))

  /**
   * Sends one message from a stream of known length, such as `createReadStream(path)`. The bytes must be encoded already. A
   * message above the broker's limit needs `sending: "chunk"` or `"auto"`.
   */
  async sendStream(bytes: AsyncIterable<Uint8Array>, options: Core.SendStreamOptions): Promise<Core.SendReceipt> {
    // A Node stream that fails before the send reads it would end the process. Reading it throws the same error.
    const file = bytes instanceof Readable ? bytes.on("error", () => {}) : undefined
    const stream = Stream.fromAsyncIterable(bytes, (error) => error)
    // Destroy it as soon as the send stops reading, because leaving its iterator would wait for its next piece.
    const source = Stream.transformPull(
      stream,
      (pull) => Effect.succeed(Effect.onInterrupt(pull, () => Effect.sync(() => file?.destroy())))
    )
    return this.life.call(this.core.sendStream(source, options)).finally(() => file?.destroy())
  }

  /** Waits until all earlier sends have their receipts. Rejects if one of them fails meanwhile. */
  readonly flush = (): Promise<void> => this.life.call(this.core.flush)

  /** The highest sequence id that the broker has confirmed, or -1. */
  get lastSequenceId(): number {
    return this.life.read(this.core.lastSequenceId)
  }

  /** The number of messages that await their receipts. */
  get pendingMessages(): number {
    return this.life.read(this.core.pendingMessages)
  }
}
