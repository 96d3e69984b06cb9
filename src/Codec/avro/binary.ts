/**
 * The bytes of Avro's primitive types: `Input` reads them, `Output` writes them.
 *
 * `Input` checks every length against the bytes that are left. It allocates nothing by an announced size.
 */
import { Buffer } from "node:buffer"
import { keepShape } from "../../internal/keepShape.ts"
import { maxShortLength, readShortText, writeShortText } from "../../internal/shortText.ts"
import { Budget } from "../memory/decodeLimit.ts"
import { SharedOutput } from "../memory/sharedOutput.ts"
import { maxDepth, mismatch, tooDeep } from "../mismatch.ts"
import { utf8 } from "../plainData.ts"

const floatBytes = new Uint8Array(8)
const floats = new DataView(floatBytes.buffer)

const endsEarly = (): never => mismatch("the bytes end too early")

export class Input {
  readonly budget: Budget
  private readonly bytes: Uint8Array
  private at = 0
  private depth = 0
  /**
   * How much more memory the decoded values may take, in machine words. Records and nulls take no bytes in a message, so
   * the message's size alone doesn't limit their memory.
   */
  private wordsLeft: number
  private emptyItemsLeft = 1_000_000

  constructor(bytes: Uint8Array, budget: Budget) {
    this.budget = budget
    this.bytes = bytes
    this.wordsLeft = 250_000 + 64 * bytes.length
  }

  get remaining(): number {
    return this.bytes.length - this.at
  }

  /** Calls `read`, and then restores the position, so that the same bytes can be read again. */
  peek<A>(read: (input: Input) => A): A {
    const { at } = this
    const value = read(this)
    this.at = at
    return value
  }

  /** Begins reading a record, an array or a map, and checks the limits on nesting and memory. */
  enter(fields: number): void {
    if (++this.depth > maxDepth) tooDeep()
    if ((this.wordsLeft -= 8 + fields) < 0) mismatch(`${this.bytes.length} bytes announce too many values`)
  }

  leave(): void {
    this.depth--
  }

  countEmptyItems(count: number): void {
    if ((this.emptyItemsLeft -= count) < 0) mismatch("the arrays announce more than a million empty items")
  }

  /** Skips `length` bytes, and returns their start offset. */
  skip(length: number): number {
    if (length < 0) mismatch("a length is negative")
    if (length > this.remaining) endsEarly()
    return (this.at += length) - length
  }

  readBoolean(): boolean {
    const byte = this.bytes[this.skip(1)]
    return byte > 1 ? mismatch(`${byte} is no boolean`) : byte === 1
  }

  /** Reads an Avro long: as a `number` where that is exact, and otherwise as a `bigint`. */
  readLong(): number | bigint {
    const { at: start, bytes } = this
    if (start >= bytes.length) endsEarly()
    const first = bytes[start]
    this.at = start + 1
    if (first < 0x80) return (first >>> 1) ^ -(first & 1)
    let half = (first & 0x7f) >>> 1
    for (let weight = 64, byte = first; byte >= 0x80; weight *= 128) {
      if (this.at >= bytes.length) endsEarly()
      byte = bytes[this.at++]
      if (this.at - start === 10 && byte > 1) mismatch("a number has more than 64 bits")
      half += (byte & 0x7f) * weight
    }
    const value = (first & 1) === 0 ? half : -half - 1
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value
    let zigzag = 0n
    for (let i = this.at - 1; i >= start; i--) zigzag = (zigzag << 7n) | BigInt(bytes[i] & 0x7f)
    return (zigzag >> 1n) ^ -(zigzag & 1n)
  }

  readInt(): number {
    const value = this.readLong()
    return typeof value === "number" && (value | 0) === value ? value | 0 : mismatch(`${value} has more than 32 bits`)
  }

  /** The number of items in the next block of an array or a map; 0 at the end. */
  readBlockCount(): number {
    const count = this.readInt()
    // In Avro, a negative block count is followed by the block's size in bytes.
    if (count < 0) this.readLong()
    return Math.abs(count)
  }

  readFloat(size: 4 | 8): number {
    const start = this.skip(size)
    for (let i = 0; i < size; i++) floatBytes[i] = this.bytes[start + i]
    return size === 4 ? floats.getFloat32(0, true) : floats.getFloat64(0, true)
  }

  /** Reads `length` bytes as a view into the message, without copying. */
  readFixed(length: number): Uint8Array {
    return this.bytes.subarray(this.skip(length), this.at)
  }

  readString(): string {
    const length = this.readInt()
    const start = this.skip(length)
    const short = readShortText(this.bytes, start, length)
    if (short !== undefined) return short
    try {
      return utf8.decode(this.bytes.subarray(start, this.at))
    } catch {
      return mismatch("the text is not UTF-8")
    }
  }
}

keepShape(new Input(new Uint8Array(0), new Budget([], 0)))

export class Output extends SharedOutput {
  private depth = 0

  enter(): void {
    if (++this.depth > maxDepth) tooDeep()
  }

  leave(): void {
    this.depth--
  }

  writeBoolean(value: boolean): void {
    this.reserve(1)[this.at++] = value ? 1 : 0
  }

  /** Writes a safe integer, or a `bigint` of 64 bits. */
  writeLong(value: number | bigint): void {
    const buffer = this.reserve(10)
    // Most numbers are lengths and indexes, which take one byte.
    if (typeof value === "number" && value >= 0 && value < 64) return void (buffer[this.at++] = 2 * value)
    const small = Number(value)
    if (Math.abs(small) < 2 ** 52) {
      let zigzag = small < 0 ? -2 * small - 1 : 2 * small
      for (; zigzag > 0x7f; zigzag = Math.floor(zigzag / 128)) buffer[this.at++] = (zigzag & 0x7f) | 0x80
      buffer[this.at++] = zigzag
    } else {
      let zigzag = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
      for (; zigzag > 0x7fn; zigzag >>= 7n) buffer[this.at++] = Number(zigzag & 0x7fn) | 0x80
      buffer[this.at++] = Number(zigzag)
    }
  }

  writeFloat(value: number, size: 4 | 8): void {
    const buffer = this.reserve(size)
    if (size === 4) floats.setFloat32(0, value, true)
    else floats.setFloat64(0, value, true)
    for (let i = 0; i < size; i++) buffer[this.at + i] = floatBytes[i]
    this.at += size
  }

  writeFixed(bytes: Uint8Array): void {
    this.reserve(bytes.length).set(bytes, this.at)
    this.at += bytes.length
  }

  writeString(text: string): void {
    if (writeShortText(this.reserve(1 + maxShortLength), this.at + 1, text)) {
      this.buffer[this.at] = 2 * text.length
      this.at += 1 + text.length
      return
    }
    if (!text.isWellFormed()) mismatch("the text has a lone surrogate, which UTF-8 can't hold")
    const length = Buffer.byteLength(text)
    this.writeLong(length)
    this.reserve(length).write(text, this.at)
    this.at += length
  }
}
