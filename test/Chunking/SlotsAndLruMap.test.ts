/** The reducer's data structures, each compared with a simple model. */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import * as Memory from "../../src/Chunking/internal/lruMap.ts"
import * as Slots from "../../src/Chunking/internal/slots.ts"

const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))
const options = { arbitrary: { runs: 300, size: 60 } }

describe("slots", () => {
  it.prop(
    "Slots behaves like a sparse array, and earlier versions stay unchanged",
    { length: int(1, 200_000), writes: Schema.Array(Schema.Tuple([int(0, 199_999), int(0, 9)])) },
    ({ length, writes }) => {
      const expected = new Map<number, number>()
      let slots = Slots.make<number>(length)
      const snapshots: Array<[Slots.Slots<number>, string]> = []
      const show = (self: Slots.Slots<number>): string => {
        const all: Array<string> = []
        Slots.forEach(self, (value, index) => all.push(`${index}=${value}`))
        return all.join()
      }
      for (const [at, value] of writes) {
        const index = at % length
        snapshots.push([slots, show(slots)])
        slots = Slots.set(slots, index, value)
        expected.set(index, value)
        assert.strictEqual(Slots.get(slots, index), value)
      }
      assert.strictEqual(slots.count, expected.size)
      assert.strictEqual(show(slots), [...expected].sort(([a], [b]) => a - b).map(([i, v]) => `${i}=${v}`).join())
      for (const [before, shown] of snapshots) assert.strictEqual(show(before), shown)
    },
    options
  )

  it("Slots handles a declared length of 2^31 - 1 without allocating it", () => {
    const slots = Slots.set(Slots.make<string>(2 ** 31 - 1), 2 ** 31 - 2, "last")
    assert.strictEqual(Slots.get(slots, 2 ** 31 - 2), "last")
    assert.strictEqual(Slots.get(slots, 5), undefined)
  })
})

describe("lruMap", () => {
  it.prop(
    "lruMap evicts the least recently used keys to stay within its size and weight",
    {
      size: int(0, 4),
      weight: int(1, 12),
      puts: Schema.Array(
        Schema.Struct({ key: int(0, 6), weight: int(0, 6), op: Schema.Literals(["put", "put", "remove"]) })
      )
    },
    ({ puts, size, weight }) => {
      let memory = Memory.empty<number>()
      let expected: Array<{ key: string; weight: number; value: number }> = []
      puts.forEach(({ key, op, weight: own }, value) => {
        const name = String(key)
        if (op === "remove") {
          memory = Memory.remove(memory, name)
          expected = expected.filter((slot) => slot.key !== name)
          return
        }
        memory = Memory.put(memory, { size, weight }, name, value, own)
        if (size > 0) expected = [...expected.filter((slot) => slot.key !== name), { key: name, weight: own, value }]
        const total = () => expected.reduce((sum, slot) => sum + slot.weight, 0)
        while (expected.length > size || (expected.length > 1 && total() > weight)) expected.shift()
        assert.deepStrictEqual(
          new Map(Memory.entries(memory)),
          new Map(expected.map((slot) => [slot.key, slot.value] as const))
        )
        assert.strictEqual(memory.weight, total())
        for (const slot of expected) assert.strictEqual(Memory.get(memory, slot.key), slot.value)
      })
    },
    options
  )
})
