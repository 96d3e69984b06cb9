import { assert, it } from "@effect/vitest"
import { BoundedMap } from "../../src/internal/boundedMap.ts"

it("BoundedMap forgets the key that was least recently set or used, and get doesn't count as a use", () => {
  const evicted: Array<string> = []
  const map = new BoundedMap<string, number>(3, (key) => evicted.push(key))
  map.set("a", 1).set("b", 2).set("c", 3).set("a", 4)
  assert.deepStrictEqual([map.use("b"), map.get("c"), map.use("absent")], [2, 3, undefined])
  map.set("d", 5).set("e", 6)
  assert.deepStrictEqual([evicted, [...map.keys()]], [["c", "a"], ["b", "d", "e"]])
})
