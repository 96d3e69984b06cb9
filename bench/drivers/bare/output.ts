import { bytesTag, numberTag } from "./commands.js"

const slabSize = 1 << 20

/** Writes the frames of one turn of the event loop into one buffer, and hands them over together. */
export class Output {
  bytes = Buffer.allocUnsafeSlow(slabSize)
  at = 0
  private flushed = 0
  private isFlushDue = false
  private readonly write: (bytes: Uint8Array) => void

  constructor(write: (bytes: Uint8Array) => void) {
    this.write = write
  }

  /** Makes room for a frame of at most `size` bytes, and returns its start. The frame leaves at the end of this turn. */
  reserve(size: number): number {
    if (this.at + size > this.bytes.length) {
      this.flush()
      this.bytes = Buffer.allocUnsafeSlow(slabSize)
      this.at = this.flushed = 0
    }
    if (!this.isFlushDue) setImmediate(this.flush)
    this.isFlushDue = true
    return this.at
  }

  /** Begins a frame and its command. `endCommand` and `endFrame` take the result. */
  beginFrame(type: number, size: number): number {
    const start = this.reserve(size)
    this.at += 8
    this.number(1, type)
    this.byte(bytesTag(type))
    this.at += 3
    return start
  }

  /** The length of the command's fields is a varint that is padded to three bytes, so that they needn't move. */
  endCommand(start: number): void {
    const length = this.at - start - 14
    this.bytes[start + 11] = length & 127 | 128
    this.bytes[start + 12] = length >> 7 & 127 | 128
    this.bytes[start + 13] = length >> 14
    this.sizeAt(start + 4)
  }

  endFrame(start: number): void {
    this.sizeAt(start)
  }

  /** Writes at `place` how many bytes follow those four. */
  sizeAt(place: number): void {
    this.bytes.writeUInt32BE(this.at - place - 4, place)
  }

  /** Begins a nested message of less than 128 bytes. `endNested` takes the result. */
  beginNested(field: number): number {
    this.byte(bytesTag(field))
    return this.at++
  }

  endNested(place: number): void {
    this.bytes[place] = this.at - place - 1
  }

  number(field: number, value: number): void {
    this.byte(numberTag(field))
    for (; value > 0x7fffffff; value = Math.floor(value / 128)) this.byte(value % 128 | 128)
    for (; value > 127; value >>>= 7) this.byte(value & 127 | 128)
    this.byte(value)
  }

  /** Only for ASCII of less than 128 characters. */
  text(field: number, text: string): void {
    this.byte(bytesTag(field))
    this.byte(text.length)
    const { at, bytes } = this
    for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i)
    this.at += text.length
  }

  raw(bytes: Uint8Array): void {
    this.bytes.set(bytes, this.at)
    this.at += bytes.length
  }

  private byte(value: number): void {
    this.bytes[this.at++] = value
  }

  private readonly flush = (): void => {
    this.isFlushDue = false
    if (this.at > this.flushed) this.write(this.bytes.subarray(this.flushed, this.at))
    this.flushed = this.at
  }
}
