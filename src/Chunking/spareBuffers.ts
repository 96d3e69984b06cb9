/**
 * The buffers of acknowledged chunked messages, for the next ones (the option `poolMessages`).
 *
 * V8 collects its whole heap for about every 64 MB of new buffers, which costs more than receiving them. The references here
 * are weak, so a consumer that falls quiet gives the memory back.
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

  /** Returns the call that gives the buffer back. It doesn't keep the buffer in memory. */
  lend(buffer: ArrayBufferLike): () => void {
    const reference = new WeakRef(buffer)
    return () => {
      if (this.spare.push(reference) > maxSpare) this.spare.shift()
    }
  }
}
