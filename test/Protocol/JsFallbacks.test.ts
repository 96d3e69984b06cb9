/**
 * What plain JavaScript does instead of the native packages, compared with them.
 */
import { assert, describe, it } from "@effect/vitest"
import { crc32c as nativeCrc32c } from "@node-rs/crc32"
import { Schema } from "effect"
import * as Compression from "../../src/Protocol/compression.ts"
import * as JsFallbacks from "../../src/Protocol/jsFallbacks.ts"

const codecs = { lz4: JsFallbacks.unpackLz4, snappy: JsFallbacks.unpackSnappy } as const

/** Texts of few words, with long runs: what there is to compress. */
const Repetitive = Schema.Array(
  Schema.Tuple([
    Schema.Literals(["a", "pulsar ", "0123456789abcdef"]),
    Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 400 }))
  ])
)
const bytesOf = (runs: typeof Repetitive.Type) =>
  new TextEncoder().encode(runs.map(([text, times]) => text.repeat(times)).join(""))

describe("JavaScript fallbacks for the native packages", () => {
  it.prop(
    "the CRC32C fallback agrees with the native package",
    { bytes: Schema.Uint8Array, seed: Schema.Int },
    ({ bytes, seed }) => {
      const long = new Uint8Array(bytes.length * 9 + 3).map((_, i) => bytes[i % bytes.length] ?? 0)
      for (const some of [bytes, long]) {
        assert.strictEqual(JsFallbacks.crc32c(some, seed >>> 0), nativeCrc32c(some, seed >>> 0) >>> 0)
      }
    }
  )

  for (const type of ["lz4", "snappy"] as const) {
    it.prop(
      `the fallback decompresses what native ${type} writes`,
      { noise: Schema.Uint8Array, runs: Repetitive },
      ({ noise, runs }) => {
        for (const plain of [noise, bytesOf(runs)]) {
          const read = codecs[type](Compression.compress(type, plain), plain.length)
          assert.isTrue(Buffer.compare(read, plain) === 0)
        }
      }
    )

    it.prop(
      `the fallback throws for damaged ${type}, or stays within the declared size`,
      { runs: Repetitive, at: Schema.Int, by: Schema.Int, cut: Schema.Int },
      ({ at, by, cut, runs }) => {
        const plain = bytesOf(runs)
        const packed = new Uint8Array(Compression.compress(type, plain))
        packed[Math.abs(at) % packed.length] ^= by
        const damaged = packed.subarray(0, packed.length - Math.abs(cut) % 3)
        try {
          assert.isAtMost(codecs[type](damaged, plain.length).length, plain.length)
        } catch (error) {
          assert.match(
            (error as Error).message,
            /^(it ends in the middle|it refers to what isn't there|output is too small)$/
          )
        }
      }
    )
  }

  it("the fallbacks decompress a megabyte of noise and one of zeros", () => {
    const size = 1024 * 1024
    const noise = new Uint8Array(size).map((_, i) => Math.imul(i, 0x9e3779b1) >>> 13)
    for (const type of ["lz4", "snappy"] as const) {
      for (const plain of [noise, new Uint8Array(size)]) {
        assert.isTrue(Buffer.compare(codecs[type](Compression.compress(type, plain), size), plain) === 0)
      }
    }
  })
})
