/**
 * Chooses a message's partition. The hash functions match other clients' bit for bit, so that they all send a key to
 * the same partition. The caller supplies the time and the random start.
 */
import { asBuffer } from "../internal/bytes.ts"
import { boostHash, utf8StringHash } from "./addonHashes.ts"

export const hashingSchemes = ["javaStringHash", "murmur3", "boostHash", "utf8StringHash"] as const

/**
 * The hash function that maps a message key to a partition. `"javaStringHash"` and `"murmur3"` are those of the Java client.
 * `"boostHash"` and `"utf8StringHash"` are the `BoostHash` and the `JavaStringHash` of the Node addon `pulsar-client`.
 */
export type HashingScheme = typeof hashingSchemes[number]

const positive = 0x7fffffff

/** Java's `String.hashCode` over UTF-16 code units, with the sign bit cleared. */
const javaStringHash = (key: string): number => {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = (Math.imul(hash, 31) + key.charCodeAt(i)) | 0
  return hash & positive
}

const rotate = (value: number, by: number): number => (value << by) | (value >>> (32 - by))

const mix = (k: number): number => Math.imul(rotate(Math.imul(k, 0xcc9e2d51), 15), 0x1b873593)

/** MurmurHash3 (32 bits, x86, seed 0) of the first `length` bytes, as a signed number. */
export const murmur3Bits = (bytes: Uint8Array, length = bytes.length): number => {
  let hash = 0
  const whole = length - (length % 4)
  for (let i = 0; i < whole; i += 4) {
    hash ^= mix(bytes[i] | (bytes[i + 1] << 8) | (bytes[i + 2] << 16) | (bytes[i + 3] << 24))
    hash = (Math.imul(rotate(hash, 13), 5) + 0xe6546b64) | 0
  }
  let tail = 0
  for (let i = length - 1; i >= whole; i--) tail = (tail << 8) | bytes[i]
  if (whole < length) hash ^= mix(tail)
  hash ^= length
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/** MurmurHash3 with the sign bit cleared. */
export const murmur3 = (bytes: Uint8Array): number => murmur3Bits(bytes) & positive

const encoder = new TextEncoder()

/** Encodes a key as Java does: a lone surrogate becomes a question mark, where JavaScript would write U+FFFD. */
const utf8 = (key: string): Uint8Array => encoder.encode(key.isWellFormed() ? key : key.replace(/\p{Surrogate}/gu, "?"))

const scratch = new Uint8Array(256)

/** A short ASCII key needs no encoder, which costs more than the hash. */
export const murmur3BitsOfText = (key: string): number => {
  if (key.length > scratch.length) return murmur3Bits(utf8(key))
  for (let i = 0; i < key.length; i++) {
    const code = key.charCodeAt(i)
    if (code > 0x7f) return murmur3Bits(utf8(key))
    scratch[i] = code
  }
  return murmur3Bits(scratch, key.length)
}

const hashes = {
  javaStringHash,
  murmur3: (key: string) => murmur3BitsOfText(key) & positive,
  boostHash,
  utf8StringHash
}

/** Hashes a text key with the given scheme. */
export const hash = (scheme: HashingScheme, key: string): number => hashes[scheme](key)

/**
 * How a producer chooses partitions. `"roundRobin"` spreads keyless messages evenly. `"single"` sends them all to one
 * randomly chosen partition. With both, a message goes to the partition of its key's hash, or else of its ordering key's. A
 * function chooses the partition of every message.
 */
export type Routing =
  | "roundRobin"
  | "single"
  | ((message: { readonly key: string | undefined }, partitions: number) => number)

export interface Options {
  readonly routing: Routing
  readonly hashingScheme: HashingScheme
  /**
   * How long keyless messages stay on one partition, so that they share batches. With 0, each goes to the next
   * partition.
   */
  readonly switchMillis: number
  /** A random number that selects the first partition. */
  readonly start: number
}

/**
 * Creates a router over a list of parts, which may grow. It takes the keys in their wire form, and gives the message's part, or the
 * error text for a routing function that throws or names no partition. `now` is the time in milliseconds.
 */
export const make = <Part extends object>(
  { hashingScheme, routing, start, switchMillis }: Options,
  parts: ReadonlyArray<Part>,
  now: () => number
): (key: string | undefined, orderingKey?: Uint8Array) => Part | string => {
  if (typeof routing === "function") {
    return (key) => {
      let index: number
      try {
        index = routing({ key }, parts.length)
      } catch (cause) {
        return `the routing function threw: ${cause}`
      }
      return parts[index] ?? `the routing function named partition ${index} of ${parts.length}`
    }
  }
  let counter = start
  return (given, orderingKey) => {
    if (parts.length === 1) return parts[0]
    // Latin-1 loses no byte, and leaves an ASCII text as it is.
    const key = given ?? (orderingKey && asBuffer(orderingKey).toString("latin1"))
    if (key !== undefined) return parts[hash(hashingScheme, key) % parts.length]
    // Read the clock only where it decides, because that is slow.
    const turn = routing === "single" ? start : switchMillis > 0 ? Math.floor(now() / switchMillis) + start : counter++
    return parts[turn % parts.length]
  }
}
