/**
 * Keeps the buffers of acknowledged chunked messages for reuse, for the option `poolMessages`.
 *
 * V8 runs a full garbage collection for about every 64 MB of new buffers, which costs more than receiving them. The
 * references are weak, so an idle consumer frees the memory.
 */
import { Buffer } from "node:buffer"

const maxSpare = 4
/** A new buffer is larger than its message by this factor, so that it fits messages of a similar size. */
const headroom = 1.125

export class SpareBuffers {
  private readonly spare: Array<WeakRef<ArrayBufferLike>> = []

  /** A buffer of at least `size` bytes, and at most twice as many. */
  take(size: number): ArrayBufferLike {
    const at = this.spare.findLastIndex((reference) => {
      const length = reference.deref()?.byteLength ?? -1
      return length >= size && length <= 2 * size
    })
    return at < 0 ? Buffer.allocUnsafeSlow(Math.floor(size * headroom)).buffer : this.spare.splice(at, 1)[0].deref()!
  }

  /** Returns a function that puts the buffer back into the pool. The function holds the buffer only weakly. */
  lend(buffer: ArrayBufferLike): () => void {
    const reference = new WeakRef(buffer)
    return () => {
      if (this.spare.push(reference) > maxSpare) this.spare.shift()
    }
  }
}
