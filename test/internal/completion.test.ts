import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit } from "effect"
import { Completion } from "../../src/internal/completion.ts"

describe("Completion", () => {
  it("gives the first result to earlier and later waiters, in their order, but not to an interrupted one", () => {
    const completion = new Completion<number>()
    const seen: Array<string> = []
    const wait = (name: string) => Effect.runFork(Effect.map(completion.await, (n) => seen.push(`${name} ${n}`)))
    const [, interrupted] = ["first", "second", "third"].map(wait)
    interrupted.interruptUnsafe()
    assert.isFalse(completion.isDone)
    completion.resolve(Exit.succeed(1))
    completion.resolve(Exit.succeed(2))
    wait("late")
    assert.deepStrictEqual(seen, ["first 1", "third 1", "late 1"])
  })
})
