/**
 * The source of `sendStream`: a buffer for the stream's bytes, and the fiber that fills it. The pipeline requests the
 * bytes of its next chunk, and the fiber reads that many from the stream and then waits. Each side wakes the other by a
 * callback.
 *
 * Reading starts only when it is the message's turn, and is never more than one chunk ahead.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { Loans } from "../Protocol/bufferPool.ts"
import * as PulsarError from "../PulsarError.ts"

const isLonger = (length: number) => `the stream has more than the declared length of ${length} bytes`
const isShorter = (length: number, received: number) =>
  `the stream ended after ${received} bytes, before the declared length of ${length} bytes`

/** Wraps a stream so that it fails with a `StreamError` if its length differs from the declared one. */
export const exactly = <E, R>(
  stream: Stream.Stream<Uint8Array, E, R>,
  length: number,
  topic: string
): Stream.Stream<Uint8Array, E | PulsarError.PulsarError, R> =>
  Stream.suspend(() => {
    let received = 0
    const wrong = (message: string) =>
      Effect.fail(PulsarError.make("send", new PulsarError.StreamError({ message, length, received }), topic))
    return Stream.concat(
      Stream.mapEffect(stream, (bytes) => {
        received += bytes.length
        return received > length ? wrong(isLonger(length)) : Effect.succeed(bytes)
      }),
      Stream.suspend(() => received < length ? Stream.fromEffect(wrong(isShorter(length, received))) : Stream.empty)
    )
  })

/**
 * Runs a send together with the fiber that reads `stream` into `source`. If the stream fails, the send fails with that
 * error. If its length differs from the declared one, the send fails with a `StreamError`.
 */
export const whileReading = <A, E, R>(
  send: Effect.Effect<A, PulsarError.PulsarError>,
  stream: Stream.Stream<Uint8Array, E, R>,
  source: ByteStreamSource,
  topic: string
): Effect.Effect<A, PulsarError.PulsarError | E, R> =>
  Effect.suspend(() => {
    let own: Cause.Cause<E> | undefined
    const giveUp = (message: string, cause?: unknown) => {
      source.error = PulsarError.make(
        "send",
        new PulsarError.StreamError({
          message,
          length: source.length,
          received: source.received,
          ...(cause === undefined ? undefined : { cause })
        }),
        topic
      )
      source.onProgress?.()
    }
    const reading = Effect.matchCause(read(stream, source), {
      onFailure: (cause) => {
        own = cause
        giveUp(`the stream failed after ${source.received} of ${source.length} bytes`, Cause.squash(cause))
      },
      onSuccess: (outcome) => {
        if (outcome === "longer") return giveUp(isLonger(source.length))
        if (source.received < source.length) return giveUp(isShorter(source.length, source.received))
        source.ended = true
        source.onProgress?.()
      }
    })
    return Effect.raceFirst(
      Effect.catchCause(
        send,
        (cause) => Effect.failCause<PulsarError.PulsarError | E>(own ?? cause)
      ),
      Effect.andThen(reading, Effect.never)
    )
  })

/** Reads the stream on demand, until it ends or exceeds its declared length. */
const read = <E, R>(
  stream: Stream.Stream<Uint8Array, E, R>,
  source: ByteStreamSource
): Effect.Effect<"ended" | "longer", E, R> => {
  const wanted = Effect.callback<void>((resume) => {
    if (source.isWanted) return resume(Effect.void)
    source.onRoom = () => {
      if (!source.isWanted) return
      source.onRoom = undefined
      resume(Effect.void)
    }
    return Effect.sync(() => {
      source.onRoom = undefined
    })
  })
  let longer = false
  const give = (bytes: Uint8Array): Effect.Effect<boolean> => {
    let at = 0
    const step: Effect.Effect<boolean> = Effect.suspend(() => {
      while (at < bytes.length) {
        if (source.received === source.length) {
          longer = true
          return Effect.succeed(false)
        }
        const count = source.push(bytes.subarray(at))
        if (count === 0) return Effect.andThen(wanted, step)
        at += count
        source.onProgress?.()
      }
      return Effect.as(source.isWanted ? Effect.void : wanted, true)
    })
    return step
  }
  return wanted.pipe(
    Effect.andThen(Stream.runForEachWhile(stream, give)),
    Effect.map(() => longer ? "longer" : "ended")
  )
}

/** Tells the caller of `sendStream` the source that the send hands to the pipeline. */
export const OnSource = Context.Reference<((source: ByteStreamSource) => void) | undefined>(
  "effect-pulsar/Producer/OnSource",
  { defaultValue: () => undefined }
)

export class ByteStreamSource {
  /** The stream's declared length, in bytes. */
  readonly length: number
  /** Whether the stream comes from the spool, where all its bytes are at hand. */
  readonly isSpooled: boolean
  /** Set if the stream has the producer's compression. */
  readonly uncompressedSize: number | undefined
  /** Whether the pipeline has taken a chunk. */
  private hasBegun = false
  /** The number of bytes read from the stream so far. */
  received = 0
  /** Whether the stream has ended with exactly its declared length. */
  ended = false
  /** Set if the stream failed or had the wrong length. */
  error: PulsarError.PulsarError | undefined
  /** Called whenever the stream delivers bytes, ends or fails. */
  onProgress: (() => void) | undefined
  /** Wakes the fiber that reads the stream, when the pipeline needs more bytes or waits for the stream to end. */
  onRoom: (() => void) | undefined
  private readonly parts: Array<Uint8Array> = []
  private tail: Uint8Array | undefined
  private readonly loans = new Loans()
  private filled = 0
  private held = 0
  private wanted = -1

  constructor(length: number, spooled?: Pick<ByteStreamSource, "isSpooled" | "uncompressedSize">) {
    this.isSpooled = spooled?.isSpooled === true
    this.uncompressedSize = spooled?.uncompressedSize
    this.length = length
  }

  /** Whether the message is finished despite an interruption: a spooled one from its first chunk on, and another from its last. */
  get isUnstoppable(): boolean {
    return this.hasBegun && (this.isSpooled || (this.ended && this.held === 0))
  }

  /** The number of buffered bytes. */
  get size(): number {
    return this.held
  }

  /** Whether the pipeline is waiting for more bytes, or for the end of the stream. */
  get isWanted(): boolean {
    return this.wanted >= 0 && (this.room > 0 || this.received === this.length)
  }

  /** How many more bytes the pipeline wants now. */
  get room(): number {
    return Math.min(this.wanted - this.held, this.length - this.received)
  }

  /** Requests the next `bytes` bytes from the stream. */
  want(bytes: number): void {
    this.wanted = bytes
  }

  /** Whether the next `bytes` can be taken. The final bytes are released only after the stream has ended correctly. */
  has(bytes: number): boolean {
    const isLast = this.received - this.held + bytes === this.length
    return this.held >= bytes && (this.ended || !isLast)
  }

  /**
   * Copies as many bytes as are wanted, and returns their number. It copies because the stream may reuse its buffer.
   */
  push(bytes: Uint8Array): number {
    const count = Math.min(bytes.length, Math.max(0, this.room))
    if (count === 0) return 0
    // Allocate a buffer of the chunk's size, so that taking the chunk needs no second copy.
    this.tail ??= this.loans.take(this.room, 0)
    const fits = Math.min(count, this.tail.length - this.filled)
    this.tail.set(bytes.subarray(0, fits), this.filled)
    this.filled += fits
    this.received += fits
    this.held += fits
    if (this.filled === this.tail.length) this.seal()
    return fits
  }

  /**
   * Returns the buffer of a finished chunk to the pool. Otherwise a long stream creates garbage faster than it is
   * collected.
   */
  recycle(chunk: Uint8Array): void {
    // Reuse a chunk's buffer only if the chunk fills all of it. Otherwise its other bytes may still be in use.
    if (this.loans.isWhole(chunk)) this.loans.giveBack(chunk.buffer)
  }

  private seal(): void {
    if (this.tail === undefined) return
    if (this.filled > 0) this.parts.push(this.tail.subarray(0, this.filled))
    this.tail = undefined
    this.filled = 0
  }

  /** Removes and returns the next `bytes` bytes, which must already be buffered. */
  take(bytes: number): Uint8Array {
    this.seal()
    this.hasBegun = true
    this.wanted = -1
    this.held -= bytes
    const [first] = this.parts
    if (bytes === 0) return new Uint8Array(0)
    if (first.length === bytes) return this.parts.shift()!
    if (first.length > bytes) {
      this.parts[0] = first.subarray(bytes)
      return first.subarray(0, bytes)
    }
    const out = new Uint8Array(bytes)
    for (let at = 0; at < bytes;) {
      const part = this.parts[0]
      const count = Math.min(part.length, bytes - at)
      out.set(part.subarray(0, count), at)
      at += count
      if (count === part.length) this.parts.shift()
      else this.parts[0] = part.subarray(count)
    }
    return out
  }

  /**
   * Puts the bytes of unconfirmed chunks back at the front of the buffer, so that they can be split into chunks again.
   */
  putBack(taken: ReadonlyArray<Uint8Array>): void {
    this.seal()
    const parts = taken.filter((part) => part.length > 0)
    this.parts.unshift(...parts)
    for (const part of parts) this.held += part.length
  }
}
