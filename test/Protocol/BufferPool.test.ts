/** The pool of large buffers: no buffer is lent twice, none shows old bytes, and the pool has a bound. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { BufferPool, Loans } from "../../src/Protocol/bufferPool.ts"

const MiB = 1024 * 1024

describe("the buffer pool", () => {
  it("lends a returned buffer to another user for a similar size, without its old bytes behind that size", () => {
    const pool = new BufferPool()
    const [first, second] = [new Loans(pool), new Loans(pool)]
    const { buffer } = first.take(1000).fill(7)
    first.giveBack(buffer)
    assert.notStrictEqual(second.take(500).buffer, buffer)
    assert.notStrictEqual(second.take(1200).buffer, buffer)
    assert.strictEqual(second.take(600).buffer, buffer)
    assert.isTrue(new Uint8Array(buffer, 600).every((byte) => byte === 0))
  })

  it("passes over a buffer that was transferred", () => {
    const loans = new Loans(new BufferPool())
    const buffer = loans.take(1000).buffer as ArrayBuffer
    loans.giveBack(buffer)
    buffer.transfer()
    assert.strictEqual(loans.take(1000).length, 1000)
  })

  it.each([[MiB, 64], [20 * MiB, 4], [1000, 1024]])(
    "keeps the latest buffers of %i bytes, at most %i",
    (size, most) => {
      const loans = new Loans(new BufferPool())
      const takeMany = () => Array.from({ length: most + 2 }, () => loans.take(size, 0).buffer)
      const returned = takeMany()
      for (const buffer of returned) loans.giveBack(buffer)
      const reused = takeMany().map((buffer) => returned.indexOf(buffer)).filter((at) => at >= 0)
      assert.deepStrictEqual([reused.length, Math.min(...reused)], [most, 2])
    }
  )

  const between = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))

  it.prop(
    "never lends a buffer that is in use, whatever its users give back",
    { steps: Schema.Array(Schema.Struct({ user: between(0, 1), size: between(50, 120), returns: between(0, 30) })) },
    ({ steps }) => {
      const pool = new BufferPool()
      const users = [new Loans(pool), new Loans(pool)]
      const seen: Array<ArrayBufferLike> = []
      const owners = new Map<ArrayBufferLike, number>()
      for (const { returns, size, user } of steps) {
        const { buffer } = users[user].take(size)
        assert.isFalse(owners.has(buffer))
        owners.set(buffer, user)
        const returned = seen[returns % seen.push(buffer)]
        users[user].giveBack(returned)
        if (owners.get(returned) === user) owners.delete(returned)
      }
    }
  )
})
