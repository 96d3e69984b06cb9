import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Scheduler } from "effect"
import { Pace } from "../../src/Client/pace.ts"

const makePace = Effect.map(Scheduler.Scheduler, (scheduler) => new Pace(scheduler.makeDispatcher()))
const all = { concurrency: "unbounded" } as const

describe("the pace of a client", () => {
  it.effect("keeps few of 500 sessions half open, and starts them in the order of their calls", () =>
    Effect.gen(function*() {
      const pace = yield* makePace
      const started: Array<number> = []
      let [finished, mostHalfOpen] = [0, 0]
      const open = Effect.fnUntraced(function*(i: number) {
        yield* pace.start
        mostHalfOpen = Math.max(mostHalfOpen, started.push(i) - finished)
        yield* Effect.replicateEffect(pace.step, 3)
        finished++
      })
      const numbers = Array.from({ length: 500 }, (_, i) => i)
      yield* Effect.forEach(numbers, open, all)
      assert.deepStrictEqual(started, numbers)
      assert.isBelow(mostHalfOpen, 50)
    }))

  it.effect("lets sessions start while other steps never end", () =>
    Effect.gen(function*() {
      const pace = yield* makePace
      const busy = yield* Effect.forkChild(Effect.replicateEffect(Effect.forever(pace.step), 50, all), {
        startImmediately: true
      })
      assert.lengthOf(yield* Effect.replicateEffect(pace.start, 20, all), 20)
      yield* Fiber.interrupt(busy)
    }))
})
