/** Messages of one lane (a key or a partition) are handled one at a time, in order. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { HandlerOrder } from "../../../src/Consumer/run/handlerOrder.ts"

interface Item {
  readonly lane: string | undefined
  readonly number: number
}

describe("HandlerOrder", () => {
  it("a message waits only for earlier messages of its own key", () => {
    const lanes = new HandlerOrder<string>((item) => item === "-" ? undefined : item[0], 10)
    for (const item of ["a1", "a2", "b1", "-"]) lanes.add(item)
    assert.deepStrictEqual([lanes.start(), lanes.start(), lanes.start(), lanes.start()], ["a1", "b1", "-", undefined])
    lanes.done("b1")
    assert.isUndefined(lanes.start())
    lanes.done("a1")
    assert.strictEqual(lanes.start(), "a2")
    assert.isFalse(lanes.isIdle)
    lanes.done("a2")
    lanes.done("-")
    assert.isTrue(lanes.isIdle)
  })

  it.prop(
    "each key's messages start one at a time and in order, within the waiting limit, and none is lost",
    {
      steps: Schema.Array(Schema.Struct({
        what: Schema.Literals(["take", "take", "start", "finish"]),
        lane: Schema.Literals(["", "a", "b", "c"]),
        at: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 20 }))
      })),
      limit: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 4 }))
    },
    ({ limit, steps }) => {
      const lanes = new HandlerOrder<Item>(({ lane }) => lane, limit)
      const open: Array<Item> = []
      const atWork: Array<Item> = []
      let number = 0
      const start = () => {
        const item = lanes.start()
        if (item === undefined) return
        if (item.lane !== undefined) {
          assert.isFalse(atWork.some(({ lane }) => lane === item.lane))
          assert.strictEqual(open.find(({ lane }) => lane === item.lane), item)
        }
        open.splice(open.indexOf(item), 1)
        atWork.push(item)
      }
      const finish = (at: number) => {
        const [item] = atWork.splice(at % Math.max(1, atWork.length), 1)
        if (item !== undefined) lanes.done(item)
      }
      for (const { at, lane: name, what } of steps) {
        const lane = name === "" ? undefined : name
        if (what === "start") start()
        else if (what === "finish") finish(at)
        else if (lanes.wantsMore) {
          const item = { lane, number: number++ }
          open.push(item)
          lanes.add(item)
        }
        const free = open.filter(({ lane }) => lane === undefined || !atWork.some((item) => item.lane === lane))
        assert.strictEqual(lanes.hasReady, free.length > 0)
        assert.isAtMost(open.length, limit + 1)
      }
      while (!lanes.isIdle) {
        start()
        finish(0)
      }
      assert.deepStrictEqual([open, atWork], [[], []])
    }
  )

  it("clear returns the messages that have not started", () => {
    const lanes = new HandlerOrder<string>((item) => item[0], 10)
    for (const item of ["a1", "a2", "b1", "b2"]) lanes.add(item)
    assert.strictEqual(lanes.start(), "a1")
    assert.deepStrictEqual([...lanes.clear()].sort(), ["a2", "b1", "b2"])
    lanes.done("a1")
    assert.isUndefined(lanes.start())
    assert.isTrue(lanes.isIdle)
  })
})
