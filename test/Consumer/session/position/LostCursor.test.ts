import { assert, it } from "@effect/vitest"
import { LostCursor } from "../../../../src/Consumer/session/position/lostCursor.ts"

const at = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) })

/** The verdict and the next pause for subscribes that ask for entry 2, and find these mark-delete positions. */
const judge = (...marks: ReadonlyArray<number>) => {
  const cursor = new LostCursor({ subscribe: { subscription: "s" } } as never, { isNamed: false })
  return marks.map((mark) => `${cursor.judge(at(2), at(mark))} ${cursor.pauseMillis}`)
}

it("a cursor past the requested start is old, also if it moves between two subscribes", () => {
  assert.deepStrictEqual(judge(5, 6, 4, 1), ["old 100", "old 200", "old 400", "placed 0"])
})

it("a cursor that stays past the start is accepted after pauses of 2.5 seconds in all", () => {
  assert.deepStrictEqual(judge(5, 5, 5, 5, 5, 5), ["old 100", "old 200", "old 400", "old 800", "old 1000", "ahead 0"])
})
