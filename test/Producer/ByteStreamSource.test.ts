/**
 * The buffer between a stream and its chunks. For any piece and chunk sizes, the bytes come out unchanged, and no more
 * are buffered than were requested.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import { ByteStreamSource } from "../../src/Producer/byteStream.ts"
import { noise } from "../support/producing.ts"

const size = Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 60 }))

describe("ByteStreamSource", () => {
  it.prop("ByteStreamSource preserves the bytes for any piece and chunk sizes, also after putBack", {
    length: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 300 })),
    pieces: Schema.Array(size).check(Schema.isMinLength(1)),
    cuts: Schema.Array(size).check(Schema.isMinLength(1)),
    /** After this many chunks, all bytes are put back and split into other sizes. */
    restartAfter: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 6 }))
  }, ({ cuts, length, pieces, restartAfter }) => {
    const bytes = noise(length)
    const source = new ByteStreamSource(length)
    let given = 0
    const give = () => {
      while (source.isWanted && given < length) {
        // Overwrite each piece after the push, as a stream that reuses its buffer does.
        const piece = new Uint8Array(bytes.subarray(given, given + pieces[given % pieces.length]))
        const count = source.push(piece)
        piece.fill(0)
        if (count === 0) break
        given += count
      }
      if (given === length && source.isWanted) source.ended = true
    }
    let taken: Array<Uint8Array> = []
    let out = 0
    let restarted = false
    for (let i = 0; out < length || taken.length === 0; i++) {
      const chunk = Math.min(cuts[i % cuts.length], length - out)
      if (!source.has(chunk)) {
        source.want(chunk)
        const held = source.size
        give()
        assert.isAtMost(source.size, Math.max(held, chunk))
      }
      assert.isTrue(source.has(chunk))
      taken.push(source.take(chunk))
      out += chunk
      if (!restarted && taken.length === restartAfter) {
        restarted = true
        source.putBack(taken)
        assert.strictEqual(source.size, out)
        taken = []
        out = 0
      }
      if (length === 0) break
    }
    assert.strictEqual(Buffer.compare(Buffer.concat(taken), bytes), 0)
    assert.strictEqual(source.size, 0)
  }, { arbitrary: { runs: 500 } })

  it("ByteStreamSource withholds the last chunk until the stream has ended", () => {
    const source = new ByteStreamSource(10)
    assert.isFalse(source.isWanted)
    source.want(6)
    assert.strictEqual(source.push(noise(10)), 6)
    assert.isFalse(source.isWanted)
    assert.isTrue(source.has(6))
    source.take(6)
    source.want(4)
    assert.strictEqual(source.push(noise(4)), 4)
    assert.isTrue(source.isWanted)
    assert.isFalse(source.has(4))
    source.ended = true
    assert.isTrue(source.has(4))
  })

  it("ByteStreamSource yields an empty message once an empty stream has ended", () => {
    const source = new ByteStreamSource(0)
    source.want(0)
    assert.isTrue(source.isWanted)
    assert.isFalse(source.has(0))
    source.ended = true
    assert.isTrue(source.has(0))
    assert.strictEqual(source.take(0).length, 0)
  })
})
