/**
 * The process's one pool of large buffers: for batches, frames, the chunks of a stream, and assembled messages.
 *
 * A fresh buffer costs page faults, and V8 runs a full garbage collection for about every 64 MB of them. Both cost more than sending or
 * receiving the bytes. The pool's references are weak, so an idle process frees the memory.
 */
import { Buffer } from "node:buffer"

/** The pool keeps at most this much. It equals the default limits of a client's pending sends, and of a consumer's queue. */
const maxBytes = 64 * 1024 * 1024
/** So many buffers are kept even beyond `maxBytes`, because larger messages gain the most. */
const minBuffers = 4
/** It bounds the search for a buffer. */
const maxBuffers = 1024

interface Spare {
  readonly size: number
  readonly buffer: WeakRef<ArrayBufferLike>
}

/** The buffers that nobody reads any more, the oldest first. Code reaches them only through {@link Loans}. */
export class BufferPool {
  private readonly spare: Array<Spare> = []
  private bytes = 0

  /** Removes the latest buffer that has at least `size` bytes, and at most twice as many. */
  take(size: number): ArrayBufferLike | undefined {
    const fits = (spare: Spare) => spare.size >= size && spare.size <= 2 * size
    for (let at; (at = this.spare.findLastIndex(fits)) >= 0;) {
      const buffer = this.remove(at)
      // It may have been collected, or transferred to another thread.
      if (buffer !== undefined && buffer.byteLength >= size) return buffer
    }
    return undefined
  }

  add(buffer: ArrayBufferLike): void {
    this.spare.push({ size: buffer.byteLength, buffer: new WeakRef(buffer) })
    this.bytes += buffer.byteLength
    while (this.spare.length > (this.bytes > maxBytes ? minBuffers : maxBuffers)) this.remove(0)
  }

  private remove(at: number): ArrayBufferLike | undefined {
    const [{ buffer, size }] = this.spare.splice(at, 1)
    this.bytes -= size
    return buffer.deref()
  }
}

const sharedPool = new BufferPool()

/**
 * The buffers that one user of the pool has taken. It can give back only those, and each only once. So it may pass any view to `giveBack`,
 * and never frees a buffer that another user still reads.
 */
export class Loans {
  private readonly pool: BufferPool
  /** Each buffer, with the size that was asked for. */
  private readonly sizes = new WeakMap<ArrayBufferLike, number>()

  constructor(pool = sharedPool) {
    this.pool = pool
  }

  /**
   * A view of `size` bytes, which the caller must fill. The rest of its buffer is cleared, because an application can see it, and it may
   * have held another client's message.
   */
  take(size: number, headroom?: number): Buffer {
    const buffer = this.takeUncleared(size, headroom)
    new Uint8Array(buffer, size).fill(0)
    return Buffer.from(buffer, 0, size)
  }

  /**
   * A buffer of at least `size` bytes, which no application may see. A new one has `headroom` more bytes, so that it later fits similar
   * sizes too.
   */
  takeUncleared(size: number, headroom = size >>> 3): ArrayBufferLike {
    const buffer = this.pool.take(size) ?? Buffer.allocUnsafeSlow(size + headroom).buffer
    this.sizes.set(buffer, size)
    return buffer
  }

  /** Whether the view is all that a `take` has returned, so that no other view uses a part of it. */
  isWhole(view: Uint8Array): boolean {
    return this.sizes.get(view.buffer) === view.length
  }

  /** Call it only when nothing reads the buffer any more. */
  giveBack(buffer: ArrayBufferLike): void {
    if (this.sizes.delete(buffer)) this.pool.add(buffer)
  }
}
