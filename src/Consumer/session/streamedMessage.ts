/**
 * The bytes of one chunked message on their way to an application that reads them as they come: a queue of chunks with
 * one reader, without a clock and without a connection.
 *
 * Back-pressure: a chunk's permit and its bytes are given back when the chunk is taken. So the broker stops sending when
 * a reader is slow, and also when nobody reads; a reader that waits says so (`hungry`), since what he waits for may lie
 * behind what nobody reads.
 *
 * The reader gets pieces: copies of his own, or views that are good until he asks for the next piece. Either way a chunk's
 * frame is used for another one when all of it has been taken.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Stream from "effect/Stream"
import { forbidTransfer } from "../../internal/bytes.ts"
import { Fifo } from "../../internal/fifo.ts"
import * as PulsarError from "../../PulsarError.ts"
import type * as Permits from "./permits.ts"

/** The permits and bytes that a chunk that is taken, or dropped, gives back. */
export interface Freed {
  readonly permits: number
  readonly bytes: number
}

interface Item {
  readonly chunkId: number
  readonly payload: Uint8Array
  permits: number
  bytes: number
  /** Where the next piece begins. */
  at: number
}

/** The largest piece, in bytes. */
const pieceBytes = 256 * 1024

/** The session's side of a streamed message. */
export interface FlowEvents {
  /** The session's buffer: it counts the bytes that wait, and the readers that wait for a chunk. */
  readonly buffer: {
    readonly permits: {
      hold(bytes: number): void
      raise(event: Extract<Permits.Event, { _tag: "HungryReaders" }>): void
    }
  }
  /** The application takes a chunk, or nobody wants it. */
  onTaken(chunkId: number): void
  /** All of a chunk has been taken: nobody looks at its payload any more. */
  onFreed(payload: Uint8Array, freed: Freed): void
  /** The reader broke off: it wants the message again. */
  onAbandoned(): void
}

export class StreamedMessage {
  readonly id: number
  readonly topic: string
  readonly numChunks: number
  private readonly events: FlowEvents
  private readonly reuseBuffers: boolean
  private readonly items = new Fifo<Item>()
  private isRead = false
  private isSkipped = false
  private isWhole = false
  private error: PulsarError.PulsarError | undefined
  private wake: (() => void) | undefined

  constructor(id: number, topic: string, numChunks: number, reuseBuffers: boolean, events: FlowEvents) {
    this.id = id
    this.reuseBuffers = reuseBuffers
    this.topic = topic
    this.numChunks = numChunks
    this.events = events
  }

  /** All chunks have come, whether or not they were taken. */
  get isComplete(): boolean {
    return this.isWhole
  }

  /** Somebody has begun to read it, so nobody else can. */
  get isBegun(): boolean {
    return this.isRead
  }

  /** It ended before it was whole. */
  get isLost(): boolean {
    return this.error !== undefined
  }

  /** All has come, and nothing of it is here any more. */
  get isDrained(): boolean {
    return this.isWhole && this.items.length === 0
  }

  /** The next chunk. `bytes` is what it counts for while it is here. */
  push(chunkId: number, payload: Uint8Array, permits: number, bytes: number): void {
    this.events.buffer.permits.hold(bytes)
    this.items.push({ chunkId, payload, permits, bytes, at: 0 })
    if (this.isSkipped) this.drop()
    else this.tell()
  }

  /** That was the last chunk. */
  complete(): void {
    this.isWhole = true
    this.tell()
  }

  /** Nothing more comes. What is here is dropped: half a message is of use to nobody. */
  fail(error: PulsarError.PulsarError): Freed {
    this.error = error
    const freed = this.forfeit()
    this.items.clear()
    this.tell()
    return freed
  }

  /** The permits and bytes of its chunks are void, or given back by others. What is here can still be read. */
  forfeit(): Freed {
    let permits = 0
    let bytes = 0
    for (const item of this.items) {
      permits += item.permits
      bytes += item.bytes
      item.permits = 0
      item.bytes = 0
    }
    return { permits, bytes }
  }

  /**
   * Nobody wants to see the rest. It has to come all the same, for the message to be acknowledged as a whole. Whoever is
   * still reading doesn't get to what looks like its end.
   */
  skip(): void {
    if (this.isSkipped || this.isDrained) return
    this.isSkipped = true
    this.drop()
    this.tell()
  }

  private get settledError(): PulsarError.PulsarError {
    const message = "the message was acknowledged, or asked for again, while its bytes were being read"
    return PulsarError.make("receive", new PulsarError.IncompleteError({ message, reason: "settled" }), this.topic)
  }

  private drop(): void {
    for (let item = this.items.peek(); item !== undefined; item = this.items.peek()) {
      if (item.at === 0) this.events.onTaken(item.chunkId)
      this.free(item)
    }
  }

  private free({ bytes, payload, permits }: Item): void {
    this.items.shift()
    this.events.onFreed(payload, { permits, bytes })
  }

  private piece(item: Item): Uint8Array {
    const { at, chunkId, payload } = item
    item.at = Math.min(at + pieceBytes, payload.length)
    if (at === 0) this.events.onTaken(chunkId)
    if (this.reuseBuffers) {
      forbidTransfer(payload.buffer)
      return payload.subarray(at, item.at)
    }
    const piece = new Uint8Array(payload.subarray(at, item.at))
    if (item.at === payload.length) this.free(item)
    return piece
  }

  /** The first chunk with bytes that were not given out. Of a chunk that was read to its end, nobody looks at a view any more. */
  private next(): Item | undefined {
    const item = this.items.peek()
    if (item === undefined || item.at < item.payload.length || item.at === 0) return item
    this.free(item)
    return this.items.peek()
  }

  private tell(): void {
    const { wake } = this
    this.wake = undefined
    wake?.()
  }

  private readonly pull: Effect.Effect<
    readonly [Uint8Array, ...Array<Uint8Array>],
    PulsarError.PulsarError | Cause.Done
  > = Effect.suspend(() => {
    if (this.error !== undefined) return Effect.fail(this.error)
    const item = this.next()
    if (item !== undefined) return Effect.succeed([this.piece(item)])
    if (this.isSkipped) return Effect.fail(this.settledError)
    if (this.isWhole) return Cause.done()
    return Effect.flatMap(
      Effect.callback<void>((resume) => {
        // Others may have had their turn since it was looked: nobody tells of what came then.
        if (this.items.length > 0 || this.isWhole || this.isSkipped || this.error !== undefined) {
          return resume(Effect.void)
        }
        this.wake = () => {
          this.events.buffer.permits.raise({ _tag: "HungryReaders", change: -1 })
          // Not at once: whoever reads may close everything, in the middle of what was about to be done with the chunk.
          queueMicrotask(() => resume(Effect.void))
        }
        this.events.buffer.permits.raise({ _tag: "HungryReaders", change: 1 })
        return Effect.sync(() => {
          this.wake = undefined
          this.events.buffer.permits.raise({ _tag: "HungryReaders", change: -1 })
        })
      }),
      () => this.pull
    )
  })

  /**
   * The bytes, to be read once. Whoever leaves them early on purpose has seen enough: the rest is dropped, and the message
   * is still his to settle. Whoever breaks off, by a failure or an interruption, gets the message again.
   */
  readonly stream: Stream.Stream<Uint8Array, PulsarError.PulsarError> = Stream.unwrap(Effect.suspend(() => {
    if (this.isRead) {
      return Effect.fail(PulsarError.make(
        "receive",
        new PulsarError.NotAllowedError({ message: "the bytes of a message that comes as a stream can be read once" }),
        this.topic
      ))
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
      Stream.fromPull(Effect.succeed(this.pull))
    )
  }))
}
