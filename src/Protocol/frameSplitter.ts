/**
 * Splits a byte stream into frames, wherever the reads end. Each byte is copied once at most.
 *
 * Small frames that arrived in one read share a buffer, which can't be transferred. Every other frame has its own
 * buffer. No buffer comes from Node's own pool, because the application sees them. A frame's bytes don't change, unless its
 * holder recycles it.
 */
import { Buffer } from "node:buffer"
import { forbidTransfer } from "../internal/bytes.ts"
import { Loans } from "./bufferPool.ts"
import { defaultMaxMessageSize, FrameError, frameOverhead } from "./frame.ts"
import { readU32 } from "./uint32.ts"

/**
 * Frames of at least this size get their own buffer. For a smaller frame, the allocation would cost more than the rest
 * of its processing.
 */
const minOwnSize = 4 * 1024
/**
 * The size of a buffer that small frames share. It bounds the memory that one small message can keep from being freed.
 */
const maxSharedSize = 16 * 1024
/** The buffers of frames of at least this size come from the pool. */
export const minRecycledSize = 64 * 1024
/** From this size on, the socket reads directly into a frame's buffer. Such a frame takes several reads anyway. */
const largeFrameSize = 512 * 1024
/**
 * Extra bytes allocated for a reusable frame buffer. The frames of equally large chunks differ by a few bytes as their
 * ids grow, and should all fit the same buffer.
 */
const marginBytes = 256

/**
 * `limit` is the largest frame that is accepted, without its own size field. It is checked on the size field alone,
 * before a byte is allocated for the frame.
 */
export class FrameSplitter {
  limit: number
  private readonly prefix = new Uint8Array(4)
  private prefixLength = 0
  private partial: Uint8Array | undefined
  private filled = 0
  private readonly loans = new Loans()
  private failed: FrameError | undefined

  constructor(limit: number = defaultMaxMessageSize + frameOverhead) {
    this.limit = limit
  }

  /**
   * The unfilled rest of the buffer of a large frame that is being received. A socket can read directly into it, and
   * `push` then needs no copy.
   */
  get room(): Uint8Array | undefined {
    return this.partial === undefined || this.partial.length < largeFrameSize
      ? undefined
      : this.partial.subarray(this.filled)
  }

  /**
   * Consumes the next bytes and calls `onFrame` for each frame that they complete, in order. The caller may reuse the
   * buffer of `chunk` afterwards. After an error every call returns that error, because the frame boundaries are lost.
   */
  push(chunk: Uint8Array, onFrame: (frame: Uint8Array) => void): FrameError | undefined {
    if (this.failed !== undefined) return this.failed
    let at = 0
    let shared: Uint8Array | undefined
    let sharedFrom = 0
    while (at < chunk.length) {
      if (this.partial !== undefined) {
        const n = Math.min(this.partial.length - this.filled, chunk.length - at)
        if (chunk.buffer !== this.partial.buffer) this.partial.set(chunk.subarray(at, at + n), this.filled)
        this.filled += n
        at += n
        if (this.filled === this.partial.length) {
          const frame = this.partial
          this.partial = undefined
          onFrame(frame)
        }
        continue
      }
      let size: number
      if (this.prefixLength === 0 && chunk.length - at >= 4) {
        size = readU32(chunk, at)
        at += 4
      } else {
        this.prefix[this.prefixLength++] = chunk[at++]
        if (this.prefixLength < 4) continue
        this.prefixLength = 0
        size = readU32(this.prefix, 0)
      }
      if (size > this.limit) {
        return this.failed = new FrameError({
          kind: "TooLarge",
          size,
          message: `a frame of ${size} bytes was announced; the limit is ${this.limit}`
        })
      }
      if (size < 4) {
        return this.failed = new FrameError({ kind: "Malformed", message: `a frame of ${size} bytes holds no command` })
      }
      if (size < minOwnSize && chunk.length - at >= size) {
        if (shared === undefined || at >= sharedFrom + shared.length) {
          shared = sharedCopy(chunk.subarray(at, endOfSmallFrames(chunk, at + size, at + maxSharedSize)))
          sharedFrom = at
        }
        onFrame(shared.subarray(at - sharedFrom, at - sharedFrom + size))
        at += size
      } else {
        this.partial = this.allocate(size)
        this.filled = 0
      }
    }
    return undefined
  }

  /**
   * Returns the buffer of a large frame for reuse. Call it only when nothing reads that buffer any more. A view of any
   * other buffer is ignored. Fresh pages from the operating system cost more than copying a chunk into them.
   */
  recycle({ buffer }: Pick<Uint8Array, "buffer">): void {
    this.loans.giveBack(buffer)
  }

  private allocate(size: number): Uint8Array {
    return size < minRecycledSize ? Buffer.allocUnsafeSlow(size) : this.loans.take(size, marginBytes)
  }
}

/** Finds the offset at which the consecutive small, complete frames from `at` end, without going beyond `limit`. */
const endOfSmallFrames = (bytes: Uint8Array, at: number, limit: number): number => {
  while (at + 4 <= bytes.length) {
    const size = readU32(bytes, at)
    const end = at + 4 + size
    if (size >= minOwnSize || end > bytes.length || end > limit) break
    at = end
  }
  return at
}

const sharedCopy = (bytes: Uint8Array): Uint8Array => {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  forbidTransfer(copy.buffer)
  return copy
}
