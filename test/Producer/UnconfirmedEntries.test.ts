import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import { type Pending, UnconfirmedEntries } from "../../src/Producer/unconfirmedEntries.ts"

const entry = (sequenceId: number, highestSequenceId = sequenceId, progressedAt = 0): Pending => ({
  sequenceId,
  highestSequenceId,
  progressedAt: () => progressedAt
})

describe("UnconfirmedEntries", () => {
  it("the pending queue matches an ordinary receipt only with its oldest entry", () => {
    const queue = new UnconfirmedEntries<Pending>(() => true)
    assert.strictEqual(queue.receipt(0)._tag, "Late")
    for (const one of [entry(5), entry(6), entry(7), entry(8, 10), entry(11, 13)]) queue.push(one)
    assert.strictEqual(queue.receipt(4)._tag, "Late")
    assert.strictEqual(queue.receipt(5)._tag, "Completed")
    assert.strictEqual(queue.receipt(5)._tag, "Late")
    assert.strictEqual(queue.receipt(7)._tag, "LostOrder")
    assert.strictEqual(queue.length, 4)
    for (const id of [6, 7, 8]) assert.strictEqual(queue.receipt(id)._tag, "Completed")
    assert.strictEqual(queue.receipt(13)._tag, "Completed", "the C++ proxy names a batch by its last id")
    assert.strictEqual(queue.length, 0)
  })

  it("a duplicate's receipt may arrive out of order, and confirms its own entry, or a message's last chunk", () => {
    const queue = new UnconfirmedEntries<Pending>(() => true)
    const chunks = [entry(6), entry(6), entry(6)]
    const five = entry(5)
    for (const one of [entry(4), five, ...chunks, entry(7)]) queue.push(one)
    assert.deepStrictEqual(queue.receipt(5, true), { _tag: "Completed", entry: five })
    const last = queue.receipt(6, true)
    assert.strictEqual(last._tag === "Completed" ? last.entry : undefined, chunks[2])
    assert.deepStrictEqual([...queue].map((one) => one.sequenceId), [4, 6, 6, 7])
    assert.strictEqual(queue.receipt(9, true)._tag, "Late")
    assert.strictEqual(queue.receipt(3, true)._tag, "Late")
    for (const id of [4, 6, 6, 7]) assert.strictEqual(queue.receipt(id)._tag, "Completed")
  })

  it("chunks that share a sequence id are confirmed one per receipt, in order", () => {
    const queue = new UnconfirmedEntries<Pending>(() => true)
    const chunks = [entry(0), entry(0), entry(0)]
    for (const one of [...chunks, entry(1)]) queue.push(one)
    for (const chunk of chunks) assert.deepStrictEqual(queue.receipt(0), { _tag: "Completed", entry: chunk })
    assert.strictEqual(queue.receipt(0)._tag, "Late")
  })

  it("the pending queue expires entries by age, not by position", () => {
    const queue = new UnconfirmedEntries<Pending>(() => true)
    for (const since of [5, 1, 3, 9]) queue.push(entry(since, since, since))
    assert.deepStrictEqual(queue.expire(0), [])
    assert.deepStrictEqual(queue.expire(3).map(({ progressedAt }) => progressedAt()), [1, 3])
    assert.deepStrictEqual([...queue].map(({ progressedAt }) => progressedAt()), [5, 9])
  })

  it("an entry that the connection refuses is written later, in order, and once per connection", () => {
    let room = 2
    const written: Array<number> = []
    const queue = new UnconfirmedEntries<Pending>(({ sequenceId }) => {
      if (room === 0) return false
      room--
      written.push(sequenceId)
      return true
    })
    for (const id of [0, 1, 2, 3]) queue.push(entry(id))
    assert.deepStrictEqual(written, [0, 1])
    room = 3
    assert.strictEqual(queue.write(), 0)
    queue.push(entry(4))
    queue.push(entry(5))
    assert.deepStrictEqual(written, [0, 1, 2, 3, 4])
    queue.receipt(0)
    written.length = 0
    room = 2
    assert.strictEqual(queue.rewrite(), 2)
    room = 10
    assert.strictEqual(queue.write(), 2)
    assert.deepStrictEqual(written, [1, 2, 3, 4, 5])
  })

  const step = Schema.Union([
    Schema.Struct({
      push: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 3 })),
      age: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 20 }))
    }),
    Schema.Struct({ receipt: Schema.Int.check(Schema.isBetween({ minimum: -2, maximum: 4 })) }),
    Schema.Struct({ expire: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 20 })) }),
    Schema.Struct({ remove: Schema.Int.check(Schema.isBetween({ minimum: 2, maximum: 4 })) })
  ])

  it.prop("the pending queue matches a list model for any pushes, receipts, expiries and removals", {
    steps: Schema.Array(step).check(Schema.isMinLength(10))
  }, ({ steps }) => {
    const queue = new UnconfirmedEntries<Pending>(() => true)
    let model: Array<Pending> = []
    let next = 0
    for (const one of steps) {
      if ("push" in one) {
        const added = entry(next, next + one.push - 1, one.age)
        next += one.push
        queue.push(added)
        model.push(added)
      } else if ("receipt" in one) {
        const id = (model[0]?.sequenceId ?? 0) + one.receipt
        const outcome = queue.receipt(id)
        const head = model[0]
        if (head !== undefined && (id === head.sequenceId || id === head.highestSequenceId)) {
          assert.deepStrictEqual(outcome, { _tag: "Completed", entry: head })
          model.shift()
        } else assert.strictEqual(outcome._tag, head === undefined || id < head.sequenceId ? "Late" : "LostOrder")
      } else if ("expire" in one) {
        assert.deepStrictEqual(
          queue.expire(one.expire),
          model.filter(({ progressedAt }) => progressedAt() <= one.expire)
        )
        model = model.filter(({ progressedAt }) => progressedAt() > one.expire)
      } else {
        const drop = ({ sequenceId }: Pending) => sequenceId % one.remove === 0
        assert.deepStrictEqual(queue.remove(drop), model.filter(drop))
        model = model.filter((it) => !drop(it))
      }
      assert.deepStrictEqual([...queue], model)
      assert.strictEqual(queue.length, model.length)
      assert.strictEqual(queue.peek(), model[0])
    }
    assert.deepStrictEqual(queue.clear(), model)
  }, { arbitrary: { runs: 300 } })
})
