/**
 * The growing buffer into which a codec writes one message.
 */
import { Buffer } from "node:buffer"

const slabSize = 8192
/** A message is copied out of a buffer with more unused room, because the client's `memoryLimit` counts only the message. */
const maxUnusedBytes = 64 * 1024
/**
 * The buffer that the next message is written into, and the offset of its free space. Small messages share one buffer,
 * because allocating a buffer costs more than encoding such a message.
 */
let spare: Buffer | undefined
let spareStart = 0

export class SharedOutput {
  protected buffer: Buffer
  private start: number
  protected at: number

  constructor() {
    this.buffer = spare ?? Buffer.alloc(slabSize)
    this.start = this.at = spare === undefined ? 0 : spareStart
    spare = undefined
  }

  /** The bytes that were written, as a view of a shared buffer. The output can't be used afterwards. */
  finish(): Uint8Array {
    const { at, buffer, start } = this
    // Offer the rest of the buffer to the next message, unless this message has filled or outgrown it.
    if (buffer.length === slabSize && at < slabSize) {
      spare = buffer
      spareStart = at
    }
    const bytes = new Uint8Array(buffer.buffer, buffer.byteOffset + start, at - start)
    return buffer.length - at > maxUnusedBytes ? new Uint8Array(bytes) : bytes
  }

  protected reserve(length: number): Buffer {
    if (this.at + length > this.buffer.length) {
      const larger = Buffer.alloc(Math.max(slabSize, 2 * (this.at - this.start) + length + 1024))
      this.at = this.buffer.copy(larger, 0, this.start, this.at)
      this.start = 0
      this.buffer = larger
    }
    return this.buffer
  }
}
