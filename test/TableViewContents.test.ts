/**
 * A table view's contents while a load replaces them.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Table } from "../src/TableView/table.ts"

const keys = Array.from({ length: 50_000 }, (_, i) => `k${i}`)
const mapOf = (names: ReadonlyArray<string>, value: string) => new Map(names.map((key) => [key, value]))

describe("a reload of many keys", () => {
  it.effect("lets other fibers run, which see the old contents or the new", () =>
    Effect.gen(function*() {
      const table = new Table<string>()
      yield* table.replace(mapOf(keys, "old"), new Set(), true)
      const reload = yield* Effect.forkChild(table.replace(mapOf(keys.slice(2), "new"), new Set(["k0"]), false), {
        startImmediately: true
      })
      const look = table.read((values) => [values.size, ...["k0", "k1", "k2", "k49999"].map((key) => values.get(key))])
      assert.isUndefined(reload.pollUnsafe())
      while (reload.pollUnsafe() === undefined) {
        assert.deepStrictEqual(yield* look, [50_000, "old", "old", "old", "old"])
        yield* Effect.yieldNow
      }
      assert.strictEqual(yield* Fiber.join(reload), 1)
      assert.deepStrictEqual(yield* look, [49_999, undefined, "old", "new", "new"])
    }))
})
