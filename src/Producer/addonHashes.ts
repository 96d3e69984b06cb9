/**
 * The key hashes of Pulsar's C++ client, which is inside the Node addon and the Python client. Both run over a key's UTF-8 bytes.
 */
import { Buffer } from "node:buffer"

const step = 0x9e3779b97f4a7c15n
const factor = 0xdf442d22ce4859b9n

const fold = (value: bigint): bigint => {
  const product = BigInt.asUintN(64, value) * factor
  return BigInt.asUintN(64, product) ^ (product >> 64n)
}

const firstCounter = fold(step)

/** The low 31 bits of the string hash of Boost 1.82 and later, in a 64-bit build. */
export const boostHash = (key: string): number => {
  const length = Buffer.byteLength(key)
  const words = Buffer.allocUnsafe(length + 8 - length % 8).fill(0, length)
  words.write(key)
  let counter = firstCounter
  let state = counter ^ BigInt(length)
  for (let at = 0; at < words.length; at += 8) {
    counter += step
    state ^= fold(words.readBigUInt64LE(at) + counter)
  }
  return Number(BigInt.asUintN(31, fold(state + counter)))
}

/** Java's `String.hashCode` over signed bytes. It equals Java's only for ASCII. */
export const utf8StringHash = (key: string): number => {
  let hash = 0
  for (const byte of Buffer.from(key)) hash = (Math.imul(hash, 31) + (byte << 24 >> 24)) | 0
  return hash & 0x7fffffff
}
