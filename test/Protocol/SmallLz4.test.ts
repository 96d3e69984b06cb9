/**
 * The native LZ4 package reads what `packSmallLz4` writes, and judges what `unpackSmallLz4` reads.
 */
import { assert, describe, it } from "@effect/vitest"
import { compressSync, uncompressSync } from "lz4-napi"
import { maxSmallLz4, packSmallLz4, unpackSmallLz4 } from "../../src/Protocol/smallLz4.ts"
import { seeded } from "../Codec/randomDefinitions.ts"

const unpack = (block: Uint8Array, size: number) => {
  const prefix = Buffer.alloc(4)
  prefix.writeUInt32LE(size)
  return uncompressSync(Buffer.concat([prefix, block]))
}

/** Random bytes, with copies of earlier parts. */
const payloadOf = (length: number, random: (below: number) => number): Buffer => {
  const bytes = Buffer.alloc(length)
  const [alphabet, longest, literals] = [1 + random(256), 1 + random(400), random(400)]
  for (let at = 0; at < length;) {
    for (let left = 1 + random(literals + 1); left > 0 && at < length; left--) bytes[at++] = random(alphabet)
    const distance = 1 + random(at)
    for (let left = random(longest); left > 0 && at < length; left--, at++) bytes[at] = bytes[at - distance]
  }
  return bytes
}

/** Where a block's last match starts and ends in the payload. */
const lastMatchOf = (block: Uint8Array): readonly [start: number, end: number] | undefined => {
  let [at, size] = [0, 0]
  let match: readonly [number, number] | undefined
  const lengthFrom = (length: number) => {
    for (let byte = length === 15 ? 255 : 0; byte === 255;) length += byte = block[at++]
    return length
  }
  while (true) {
    const token = block[at++]
    const literals = lengthFrom(token >> 4)
    size += literals
    if ((at += literals + 2) > block.length) return match
    match = [size, size += 4 + lengthFrom(token & 15)]
  }
}

describe("a small LZ4 block", () => {
  it("holds its payload, and keeps the margins that other decoders require, for every length", () => {
    const random = seeded(1)
    for (let i = 0; i < 10 * maxSmallLz4; i++) {
      const payload = payloadOf(1 + i % maxSmallLz4, random)
      const block = packSmallLz4(payload)
      assert.isTrue(unpack(block, payload.length).equals(payload), `payload ${i}`)
      const match = lastMatchOf(block)
      assert.isTrue(match === undefined || (match[0] <= payload.length - 12 && match[1] <= payload.length - 5))
    }
  })

  it("of the native package is read, and a damaged one only as that package reads it", () => {
    const random = seeded(2)
    let accepted = 0
    for (let i = 0; i < 5 * maxSmallLz4; i++) {
      const payload = payloadOf(1 + i % maxSmallLz4, random)
      const block = compressSync(payload).subarray(4)
      assert.isTrue(payload.equals(unpackSmallLz4(block, payload.length)!), `payload ${i}`)
      for (const size of [payload.length - 1, payload.length + 1]) assert.isUndefined(unpackSmallLz4(block, size))
      assert.isUndefined(unpackSmallLz4(block.subarray(0, random(block.length)), payload.length))
      block[random(block.length)] = [0, 255, random(256)][random(3)]
      const read = unpackSmallLz4(block, payload.length)
      if (read === undefined) continue
      assert.isTrue(unpack(block, payload.length).equals(read), `damaged payload ${i}`)
      accepted++
    }
    assert.isAbove(accepted, maxSmallLz4)
  })

  it("is about as small as the native package's", () => {
    const json = Buffer.from(
      JSON.stringify(Array.from({ length: 20 }, (_, i) => ({ sku: `sku-${i * 7919}`, count: i })))
    )
    assert.isAtMost(packSmallLz4(json).length, 1.05 * compressSync(json).length)
  })
})
