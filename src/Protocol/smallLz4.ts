/**
 * Compresses and decompresses small LZ4 blocks. For those, calling the native package and freeing its buffer cost several
 * times more than the work. A producer with many keys makes one for each message.
 */
import { Buffer } from "node:buffer"

/** The largest payload for {@link packSmallLz4}. Near this size the native package becomes faster. */
export const maxSmallLz4 = 1024

// The limits of the block format: a match has at least 4 bytes, none starts in the last 12, and the last 5 are literals.
const minMatch = 4
const lastMatchMargin = 12
const lastLiterals = 5
/** A length from this value on continues in further bytes. */
const longLength = 15

const hashBits = 9
/** For each hash of four bytes, the position where they were last seen. */
const positions = new Uint16Array(1 << hashBits)

const wordAt = (bytes: Uint8Array, at: number): number =>
  bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24)

const writeLongLength = (out: Uint8Array, at: number, length: number): number => {
  if (length < longLength) return at
  for (length -= longLength; length >= 255; length -= 255) out[at++] = 255
  out[at] = length
  return at + 1
}

/** Writes a sequence up to its match: the token with both lengths, and the literals from `start` to `end`. */
const writeLiterals = (out: Uint8Array, at: number, bytes: Uint8Array, start: number, end: number, match: number) => {
  out[at] = (Math.min(end - start, longLength) << 4) | Math.min(match, longLength)
  at = writeLongLength(out, at + 1, end - start)
  for (let i = start; i < end; i++) out[at++] = bytes[i]
  return at
}

export const packSmallLz4 = (bytes: Uint8Array): Uint8Array => {
  const { length } = bytes
  const out = Buffer.allocUnsafe(length + (length >> 7) + 2)
  let written = 0
  let literalsFrom = 0
  positions.fill(0)
  for (let at = 1; at <= length - lastMatchMargin; at++) {
    const word = wordAt(bytes, at)
    const hash = Math.imul(word, 0x9e3779b1) >>> (32 - hashBits)
    const distance = at - positions[hash]
    positions[hash] = at
    if (wordAt(bytes, at - distance) !== word) continue
    let end = at + minMatch
    while (end < length - lastLiterals && bytes[end] === bytes[end - distance]) end++
    written = writeLiterals(out, written, bytes, literalsFrom, at, end - at - minMatch)
    out[written] = distance
    out[written + 1] = distance >> 8
    written = writeLongLength(out, written + 2, end - at - minMatch)
    literalsFrom = end
    at = end - 1
  }
  return out.subarray(0, writeLiterals(out, written, bytes, literalsFrom, length, 0))
}

/** Undefined unless the block is valid and gives exactly `size` bytes. A full decoder then has to say what is wrong. */
export const unpackSmallLz4 = (bytes: Uint8Array, size: number): Uint8Array | undefined => {
  const out = new Uint8Array(size)
  let at = 0
  let written = 0
  while (at < bytes.length) {
    const token = bytes[at++]
    let count = token >> 4
    for (let more = count === longLength ? 255 : 0; more === 255; count += more) more = bytes[at++]
    // A read beyond the block gives NaN, which fails these checks too.
    if (!(at + count <= bytes.length && written + count <= size)) return undefined
    while (count-- > 0) out[written++] = bytes[at++]
    if (at === bytes.length) return written === size ? out : undefined
    const distance = bytes[at++] + 256 * bytes[at++]
    count = token & longLength
    for (let more = count === longLength ? 255 : 0; more === 255; count += more) more = bytes[at++]
    count += minMatch
    if (!(distance > 0 && distance <= written && written + count <= size)) return undefined
    for (; count > 0; count--, written++) out[written] = out[written - distance]
  }
  return undefined
}
