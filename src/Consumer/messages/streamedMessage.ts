/**
 * The payload of one streamed chunked message: a queue of chunks that the application reads as a Stream. It uses no clock
 * and no connection.
 *
 * A chunk's permit and bytes are freed when the chunk is read, so the broker stops sending if the application reads
 * slowly. A Stream that waits for a chunk gets extra permits, because that chunk may follow messages that are not being
 * read. A chunk beyond the memory limits is *parked*: its bytes stay on the topic until the Stream gets to it.
 *
 * The Stream emits copies, which with `reuseBuffers` all lie in one buffer. So a chunk's frame returns to the pool once it is read.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Stream from "effect/Stream"
import { Completion } from "../../internal/completion.ts"
import { Fifo } from "../../internal/fifo.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { StoredChunk } from "./storedChunk.ts"

/** The permits and bytes that a read or dropped chunk frees. */
export interface Freed {
  readonly permits: number
  /** Its memory, and the part of that which counts against the receiver queue. */
  readonly bytes: number
  readonly queuedBytes: number
  readonly parkedBytes: number
}

export type Bytes = Stream.Stream<Uint8Array, PulsarError.PulsarError>

const nothing: Freed = { permits: 0, bytes: 0, queuedBytes: 0, parkedBytes: 0 }

export interface Item extends StoredChunk {
  /** Undefined while the chunk is parked. */
  payload: Uint8Array | undefined
  freed: Freed
  /** The offset of the first unread byte. */
  at: number
}

/** The largest array that the Stream emits, in bytes. */
const pieceBytes = 256 * 1024
/** The most parked chunks to read again at once. */
export const atOnce = { chunks: 256, bytes: 4 * 1024 * 1024 }

export const wasClosed = "the consumer was closed"

/** The callbacks by which a streamed message reports to its session. */
export interface StreamEvents {
  /** Whether the consumer's close has begun. */
  readonly isClosing: boolean
  /** Called when the Stream begins and ceases to wait for a chunk. */
  onWaiting(change: 1 | -1): void
  /** Sets the payloads of parked chunks. */
  readAgain(items: ReadonlyArray<Item>): Effect.Effect<void, PulsarError.PulsarError>
  /** Called when the application starts to read a chunk, or when the chunk is dropped. */
  onTaken(chunkId: number): void
  /** Called for each array that the application reads. */
  onRead(): void
  /** Called when a chunk is fully read or dropped, so that its payload buffer can be reused. */
  onFreed(payload: Uint8Array | undefined, freed: Freed): void
  /** Called when the read has failed or was interrupted. */
  onAbandoned(): void
  /** Turns the bytes of the chunks into what the application reads. */
  toValue(bytes: Bytes): Bytes
  /** What the application reads of a message whose chunks are all known, and are read from the topic. */
  fromTopic(): Bytes
}

export class StreamedMessage {
  readonly id: number
  readonly topic: string
  readonly numChunks: number
  /** The chunks that were added. Those that were found ahead of the subscription have not arrived yet. */
  readonly chunks: Array<StoredChunk> = []
  /** Whether the consumer takes the chunks without waiting for the reader. */
  isAheadOfReader = false
  private readonly events: StreamEvents
  private readonly reuseBuffers: boolean
  private readonly items = new Fifo<Item>()
  private readonly ended = new Completion<void, PulsarError.PulsarError>()
  private reused = new Uint8Array(0)
  private isRead = false
  /** Set by `skip`, with the error for a Stream that still reads. */
  private skipped: Pick<PulsarError.IncompleteError, "message" | "reason"> | undefined
  private isOnTopic = false
  private isWhole = false
  private error: PulsarError.PulsarError | undefined
  private wake: (() => void) | undefined

  constructor(id: number, topic: string, numChunks: number, reuseBuffers: boolean, events: StreamEvents) {
    this.id = id
    this.reuseBuffers = reuseBuffers
    this.topic = topic
    this.numChunks = numChunks
    this.events = events
  }

  private get isSkipped(): boolean {
    return this.skipped !== undefined
  }

  get known(): number {
    return this.chunks.length
  }

  /** Whether all chunks have arrived, read or not. */
  get isComplete(): boolean {
    return this.isWhole
  }

  /** Whether reading has begun. The chunks in memory can be read only once. */
  get isBegun(): boolean {
    return this.isRead && !this.isOnTopic
  }

  /** Whether the message failed before its last chunk arrived. */
  get isLost(): boolean {
    return this.error !== undefined
  }

  /** Whether all chunks have arrived, and were read or dropped. */
  get isDrained(): boolean {
    return this.isWhole && this.items.length === 0
  }

  /** Whether the Stream waits for a chunk. */
  get isWaiting(): boolean {
    return this.wake !== undefined
  }

  get hasUnread(): boolean {
    return this.items.length > 0
  }

  /** Whether the last chunk has arrived, and would have done so too if the broker had waited for room in this queue. */
  isCompleteWithin(queue: { readonly maxReceiveBytes: number; readonly receiverQueueSize: number }): boolean {
    const beforeLast = this.items.length - 1
    const fits = beforeLast < queue.receiverQueueSize &&
      beforeLast * (this.items.peek()?.size ?? 0) < (queue.maxReceiveBytes || Infinity)
    return this.isWhole && (fits || !this.isAheadOfReader)
  }

  get unread(): Iterable<Item> {
    return this.items
  }

  /** Adds the next chunk. */
  push(chunk: StoredChunk, payload?: Uint8Array, freed = nothing): void {
    if (chunk.metadata.chunkId < this.known) {
      this.events.onTaken(chunk.metadata.chunkId)
      return this.events.onFreed(payload, freed)
    }
    this.chunks.push(chunk)
    this.items.push({ ...chunk, payload, freed, at: 0 })
    if (this.isSkipped) this.drop()
    this.wakeReader()
  }

  /** Records that the last chunk has arrived. */
  complete(): void {
    this.isWhole = true
    this.ended.resolve(Effect.void)
    this.wakeReader()
  }

  /** Fails the Stream and drops the unread chunks. Returns their permits and bytes, for the caller to free. */
  fail(error: PulsarError.PulsarError): Freed {
    this.error = error
    const freed = this.forfeit()
    this.items.clear()
    this.ended.resolve(Effect.fail(error))
    this.wakeReader()
    return freed
  }

  /**
   * Returns the permits and bytes of the unread chunks, for the caller to free now. The chunks can still be read, and free
   * nothing then.
   */
  forfeit(): Freed {
    const all = { ...nothing }
    for (const item of this.items) {
      all.permits += item.freed.permits
      all.bytes += item.freed.bytes
      all.queuedBytes += item.freed.queuedBytes
      all.parkedBytes += item.freed.parkedBytes
      item.freed = nothing
    }
    return all
  }

  /**
   * Drops the unread and future chunks. They must still arrive, so that the whole message can be acknowledged. If the
   * application is still reading, its Stream fails, so that a partial payload doesn't look complete. `fate` says for its error
   * what has happened to the message.
   */
  skip(fate = "was acknowledged, nacked or taken from its handler"): void {
    if (this.isSkipped || this.isDrained) return
    // A close nacks the messages of the handlers that it stops.
    this.skipped = this.events.isClosing
      ? { message: `${wasClosed} before the message's bytes were read to their end`, reason: "epoch" }
      : { message: `the message ${fate} before its bytes were read to their end`, reason: "settled" }
    this.drop()
    this.wakeReader()
  }

  /** Drops the chunks like `skip`, and makes each later `stream` read them from the topic. */
  readAgain(): void {
    this.isOnTopic = true
    this.skip()
  }

  private drop(): void {
    for (let item = this.items.peek(); item !== undefined; item = this.items.peek()) {
      if (item.at === 0) this.events.onTaken(item.metadata.chunkId)
      this.free(item)
    }
  }

  private free({ freed, payload }: Item): void {
    this.items.shift()
    this.events.onFreed(payload, freed)
  }

  private piece(item: Item, payload: Uint8Array): Uint8Array {
    const { at, metadata: { chunkId } } = item
    item.at = Math.min(at + pieceBytes, payload.length)
    if (at === 0) this.events.onTaken(chunkId)
    this.events.onRead()
    const piece = this.copyOf(payload.subarray(at, item.at))
    if (item.at === payload.length) this.free(item)
    return piece
  }

  private copyOf(bytes: Uint8Array): Uint8Array {
    if (!this.reuseBuffers) return new Uint8Array(bytes)
    // A buffer that the application has transferred is empty, and so is replaced.
    if (this.reused.length < bytes.length) this.reused = new Uint8Array(bytes.length)
    this.reused.set(bytes)
    return this.reused.subarray(0, bytes.length)
  }

  private get nextParked(): ReadonlyArray<Item> {
    const parked: Array<Item> = []
    let bytes = 0
    for (const item of this.items) {
      if (item.payload === undefined) parked.push(item)
      if (parked.length === atOnce.chunks || (bytes += item.size) >= atOnce.bytes) break
    }
    return parked
  }

  private wakeReader(): void {
    const { wake } = this
    this.wake = undefined
    wake?.()
  }

  private readonly pull: Effect.Effect<
    readonly [Uint8Array, ...Array<Uint8Array>],
    PulsarError.PulsarError | Cause.Done
  > = Effect.suspend(() => {
    if (this.error !== undefined) return Effect.fail(this.error)
    const item = this.items.peek()
    if (item?.payload !== undefined) return Effect.succeed([this.piece(item, item.payload)])
    if (item !== undefined) return Effect.flatMap(this.events.readAgain(this.nextParked), () => this.pull)
    if (this.skipped !== undefined) {
      return Effect.fail(PulsarError.make("receive", new PulsarError.IncompleteError(this.skipped), this.topic))
    }
    if (this.known === this.numChunks) return Cause.done()
    return Effect.flatMap(
      this.waitUnless(() => this.items.length > 0 || this.isWhole || this.isSkipped),
      () => this.pull
    )
  })

  /** Waits for the next change. It checks again first, because a chunk may have arrived since the caller has looked. */
  private waitUnless(isReady: () => boolean): Effect.Effect<void> {
    return Effect.callback((resume) => {
      if (isReady() || this.error !== undefined) return resume(Effect.void)
      const wake = this.wake = () => {
        this.events.onWaiting(-1)
        // Resume in a microtask: the application may close the consumer while the session is still processing the chunk.
        queueMicrotask(() => resume(Effect.void))
      }
      this.events.onWaiting(1)
      return Effect.sync(() => {
        if (this.wake !== wake) return
        this.wake = undefined
        this.events.onWaiting(-1)
      })
    })
  }

  /** Drops the unread chunks, and waits like a reader until all are known. So a full queue doesn't hold it up. */
  readonly skipToEnd: Effect.Effect<void, PulsarError.PulsarError> = Effect.suspend(() => {
    this.skip()
    const isKnown = () => this.known === this.numChunks
    return this.error ?? (isKnown() ? Effect.void : Effect.andThen(this.waitUnless(isKnown), this.skipToEnd))
  })

  /** Waits until the subscription has delivered the last chunk, and fails if the message is lost before. */
  readonly untilComplete: Effect.Effect<void, PulsarError.PulsarError> = Effect.ensuring(
    this.ended.await,
    Effect.yieldNow
  )

  /** The payload for one attempt. Stopping early drops the rest, and leaves the message to be settled. */
  get stream(): Bytes {
    return this.isOnTopic ? Stream.unwrap(Effect.map(this.skipToEnd, () => this.events.fromTopic())) : this.arriving
  }

  private readonly arriving: Bytes = Stream.unwrap(Effect.suspend(() => {
    if (this.isRead) {
      return Effect.fail(
        PulsarError.notAllowed("receive", "the bytes of a message that comes as a stream can be read once", this.topic)
      )
    }
    this.isRead = true
    return Effect.as(
      Effect.addFinalizer((exit) =>
        Effect.sync(() => {
          if (this.error !== undefined || this.isSkipped || this.isDrained) return
          this.skip()
          if (!Exit.isSuccess(exit)) this.events.onAbandoned()
        })
      ),
      this.events.toValue(Stream.fromPull(Effect.succeed(this.pull)))
    )
  }))
}
