/** Each message leaves the delay queue once, with all its entries, never early and at most a tenth late. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { DelayQueue } from "../../../../src/Consumer/session/redelivering/delayQueue.ts"
import type { EntryId } from "../../../../src/MessageId.ts"

const entry = (entryId: number, ledgerId = 1): EntryId => ({ ledgerId: BigInt(ledgerId), entryId: BigInt(entryId) })
const numbers = (entries: ReadonlyArray<EntryId>) => entries.map(({ entryId }) => Number(entryId))

describe("DelayQueue", () => {
  it("a message with a short delay overtakes one with a long delay", () => {
    const table = new DelayQueue<string>(1)
    table.add([entry(1)], 0, 100, "slow")
    table.add([entry(2)], 10, 20, "fast")
    assert.strictEqual(table.nextDue, 30)
    assert.deepStrictEqual(table.takeDue(30).map(({ value }) => value), ["fast"])
    assert.strictEqual(table.nextDue, 100)
    assert.deepStrictEqual(table.takeDue(99), [])
    assert.deepStrictEqual(table.takeDue(100).map(({ value }) => value), ["slow"])
    assert.strictEqual(table.nextDue, undefined)
  })

  it("due times are rounded up, so that close ones are due together", () => {
    const table = new DelayQueue<undefined>(100)
    for (let i = 0; i < 100; i++) table.add([entry(i)], i, 1000, undefined)
    const first = table.nextDue!
    assert.strictEqual(first, 1000)
    assert.deepStrictEqual(numbers(table.takeDue(first).flatMap(({ entries }) => entries)), [0])
    assert.strictEqual(table.nextDue, 1100)
    assert.strictEqual(table.takeDue(1100).length, 99)
  })

  it("handles 100,000 messages with removals in between", () => {
    const table = new DelayQueue<undefined>(100)
    const count = 100_000
    for (let i = 0; i < count; i++) table.add([entry(i)], i, 3_600_000, undefined)
    for (let i = count - 1; i >= 0; i -= 2) assert.isTrue(table.remove(entry(i)))
    assert.strictEqual(table.size, count / 2)
    assert.strictEqual(table.takeDue(Infinity).length, count / 2)
    assert.strictEqual(table.size, 0)
  })

  const step = Schema.Union([
    Schema.Struct({
      what: Schema.Literal("add"),
      at: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 30 })),
      chunks: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 3 })),
      delay: Schema.Literals([0, 7, 100, 5000])
    }),
    Schema.Struct({
      what: Schema.Literals(["remove", "removeUpTo"]),
      at: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 30 }))
    }),
    Schema.Struct({
      what: Schema.Literal("wait"),
      at: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 3000 }))
    }),
    Schema.Struct({ what: Schema.Literal("clear") })
  ])

  it.prop(
    "each message becomes due once, with all its entries, at most a tenth late",
    { steps: Schema.Array(step) },
    ({ steps }) => {
      const table = new DelayQueue<number>(50)
      const model = new Map<
        number,
        { readonly entries: ReadonlyArray<EntryId>; readonly from: number; readonly delay: number }
      >()
      let now = 0
      let label = 0
      const check = () => {
        assert.strictEqual(table.size, model.size)
        const next = table.nextDue
        assert.strictEqual(next === undefined, model.size === 0)
        if (next === undefined) return
        const earliest = Math.min(...Array.from(model.values(), ({ delay, from }) => from + delay))
        assert.isAtLeast(next, earliest)
      }
      for (const one of steps) {
        switch (one.what) {
          case "add": {
            // List the last entry first, because chunks may be stored out of order.
            const entries = Array.from({ length: one.chunks }, (_, i) => entry(one.at * 3 + 2 - i))
            table.add(entries, now, one.delay, label++)
            model.set(one.at * 3 + 2, { entries, from: now, delay: one.delay })
            break
          }
          case "remove":
            assert.strictEqual(table.remove(entry(one.at * 3 + 2)), model.delete(one.at * 3 + 2))
            break
          case "removeUpTo":
            table.removeUpTo(entry(one.at * 3 + 2))
            for (const key of [...model.keys()]) if (key <= one.at * 3 + 2) model.delete(key)
            break
          case "clear":
            table.clear()
            model.clear()
            break
          case "wait":
            now += one.at
            for (const { due, entries } of table.takeDue(now)) {
              const key = Math.max(...numbers(entries))
              const known = model.get(key)
              assert.isDefined(known)
              assert.deepStrictEqual(entries, known!.entries)
              assert.isAtLeast(due, known!.from + known!.delay)
              assert.isAtMost(due, known!.from + known!.delay * 1.1)
              model.delete(key)
            }
            for (const { delay, from } of model.values()) assert.isAbove(from + delay * 1.1, now - 1)
            break
        }
        check()
      }
    }
  )
})
