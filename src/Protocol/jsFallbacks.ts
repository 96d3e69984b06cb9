/**
 * JavaScript replacements for the native packages: CRC32C, and LZ4 and Snappy decompression. They run where the
 * binaries are not installed, so that every installation can read every message.
 *
 * There is no fallback for compression, because a producer can choose another codec.
 */

/** The slicing-by-8 tables of CRC32C: one table for each of the eight bytes of a step. */
const tables = new Int32Array(8 * 256)
for (let i = 0; i < 256; i++) {
  let crc = i
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) * 0x82f63b78)
  tables[i] = crc
}
for (let i = 256; i < tables.length; i++) tables[i] = (tables[i - 256] >>> 8) ^ tables[tables[i - 256] & 0xff]

/** CRC32C, continuing from `seed`. */
export const crc32c = (bytes: Uint8Array, seed: number): number => {
  let crc = ~seed
  let at = 0
  for (; at + 8 <= bytes.length; at += 8) {
    crc ^= bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24)
    crc = tables[0x700 + (crc & 0xff)] ^ tables[0x600 + ((crc >>> 8) & 0xff)] ^
      tables[0x500 + ((crc >>> 16) & 0xff)] ^ tables[0x400 + (crc >>> 24)] ^
      tables[0x300 + bytes[at + 4]] ^ tables[0x200 + bytes[at + 5]] ^ tables[0x100 + bytes[at + 6]] ^
      tables[bytes[at + 7]]
  }
  for (; at < bytes.length; at++) crc = (crc >>> 8) ^ tables[(crc ^ bytes[at]) & 0xff]
  return ~crc >>> 0
}

/** The compressed input and the growing output of one decompression. Its methods throw on inconsistent input. */
class Unpacking {
  private readonly from: Uint8Array
  private readonly to: Uint8Array
  private at = 0
  private length = 0

  constructor(from: Uint8Array, size: number) {
    this.from = from
    this.to = new Uint8Array(size)
  }

  get isAtEnd(): boolean {
    return this.at === this.from.length
  }

  get output(): Uint8Array {
    return this.to.subarray(0, this.length)
  }

  /** Reads a little-endian number of `bytes` bytes. */
  number(bytes: number): number {
    if (this.at + bytes > this.from.length) throw new Error("it ends in the middle")
    let value = 0
    for (let i = 0; i < bytes; i++) value += this.from[this.at++] * 2 ** (8 * i)
    return value
  }

  /** Copies literal bytes from the input to the output. */
  literals(count: number): void {
    if (this.at + count > this.from.length) throw new Error("it ends in the middle")
    this.makeRoom(count)
    this.to.set(this.from.subarray(this.at, this.at + count), this.length)
    this.at += count
    this.length += count
  }

  /** Copies `count` bytes from `back` bytes earlier in the output. Source and destination may overlap. */
  repeat(back: number, count: number): void {
    if (back === 0 || back > this.length) throw new Error("it refers to what isn't there")
    this.makeRoom(count)
    const start = this.length - back
    for (let left = count; left > 0;) {
      const some = Math.min(left, this.length - start)
      this.to.copyWithin(this.length, start, start + some)
      this.length += some
      left -= some
    }
  }

  private makeRoom(count: number): void {
    if (this.length + count > this.to.length) throw new Error("output is too small")
  }
}

/** Decompresses an LZ4 block to at most `size` bytes. */
export const unpackLz4 = (bytes: Uint8Array, size: number): Uint8Array => {
  const unpacking = new Unpacking(bytes, size)
  const lengthOf = (nibble: number): number => {
    let length = nibble
    for (let more = nibble === 15 ? 255 : 0; more === 255; length += more) more = unpacking.number(1)
    return length
  }
  while (true) {
    const token = unpacking.number(1)
    unpacking.literals(lengthOf(token >> 4))
    // The last sequence of an LZ4 block has only literals.
    if (unpacking.isAtEnd) return unpacking.output
    const back = unpacking.number(2)
    unpacking.repeat(back, lengthOf(token & 15) + 4)
  }
}

/** Decompresses raw Snappy to at most `size` bytes. */
export const unpackSnappy = (bytes: Uint8Array, size: number): Uint8Array => {
  const unpacking = new Unpacking(bytes, size)
  // Skip the leading size, which the caller has already checked.
  while (unpacking.number(1) >= 0x80);
  while (!unpacking.isAtEnd) {
    const tag = unpacking.number(1)
    const upper = tag >> 2
    switch (tag & 3) {
      case 0:
        unpacking.literals(1 + (upper < 60 ? upper : unpacking.number(upper - 59)))
        break
      case 1:
        unpacking.repeat(((tag >> 5) << 8) + unpacking.number(1), 4 + (upper & 7))
        break
      case 2:
        unpacking.repeat(unpacking.number(2), 1 + upper)
        break
      case 3:
        unpacking.repeat(unpacking.number(4), 1 + upper)
    }
  }
  return unpacking.output
}
