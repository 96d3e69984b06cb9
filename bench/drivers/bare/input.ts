const slabSize = 1 << 20

/** A list of each length, which turns short ASCII into a string without a call into C++. */
const codes = Array.from({ length: 128 }, (_, length) => Array.from({ length }, () => 0))

/** Reads frames where the socket has put them. No byte is overwritten, so a payload needs no copy. */
export class Input {
  bytes = Buffer.allocUnsafeSlow(slabSize)
  at = 0
  private buffer = this.bytes.buffer
  private parsed = 0
  private filled = 0

  /** Where the socket reads to. */
  readonly free = (): Buffer => this.bytes.subarray(this.filled)

  /** Takes `size` new bytes, and calls `onFrame` for each whole frame, with `at` on the first field of its command. */
  add(size: number, onFrame: (type: number, commandEnd: number, end: number) => void): void {
    this.filled += size
    while (this.parsed + 4 <= this.filled) {
      const start = this.parsed
      const end = start + 4 + this.bytes.readUInt32BE(start)
      if (end > this.filled) break
      this.parsed = end
      this.at = start + 8
      const type = this.field()
      this.field()
      onFrame(type, start + 8 + this.bytes.readUInt32BE(start + 4), end)
    }
    if (slabSize - this.filled >= 65_536) return
    const next = Buffer.allocUnsafeSlow(slabSize)
    this.filled = this.bytes.copy(next, 0, this.parsed, this.filled)
    this.bytes = next
    this.buffer = next.buffer
    this.parsed = 0
  }

  varint(): number {
    let byte = this.bytes[this.at++]
    let value = byte & 127
    for (let scale = 128; byte > 127; scale *= 128) {
      byte = this.bytes[this.at++]
      value += (byte & 127) * scale
    }
    return value
  }

  /** Passes a tag that the order of the fields implies. Returns the field's number, or the length of its bytes. */
  field(): number {
    this.varint()
    return this.varint()
  }

  /** Passes the value that follows `tag`. */
  skip(tag: number): void {
    const value = this.varint()
    if ((tag & 7) === 2) this.at += value
  }

  /** Only for ASCII of less than 128 characters. Returns `likely` if it is that text. */
  text(likely = ""): string {
    const length = this.varint()
    const { at, bytes } = this
    this.at += length
    let same = 0
    while (same < likely.length && bytes[at + same] === likely.charCodeAt(same)) same++
    if (same === likely.length && same === length) return likely
    const list = codes[length]
    for (let i = 0; i < length; i++) list[i] = bytes[at + i]
    return String.fromCharCode.apply(null, list)
  }

  view(start: number, end: number): Uint8Array {
    return new Uint8Array(this.buffer, start, end - start)
  }
}
