/**
 * The timer that sessions share.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, type Fiber } from "effect"
import { TestClock } from "effect/testing"
import { SharedTimer } from "../../../src/Client/sessions/sharedTimer.ts"

const start = Effect.map(Effect.context<never>(), (context) => {
  const fibers: Array<Fiber.Fiber<void>> = []
  const timer = new SharedTimer(
    Effect.sleep(100),
    (effect) => fibers[fibers.push(Effect.runForkWith(context)(effect)) - 1]
  )
  return { timer, running: () => fibers.filter((fiber) => fiber.pollUnsafe() === undefined).length }
})

describe("SharedTimer", () => {
  const [first, second] = [{}, {}]

  it.effect("goes on for the other partitions when the one that started it fails", () =>
    Effect.gen(function*() {
      const { timer } = yield* start
      const called: Array<string> = []
      timer.start(first, () => called.push("first"))
      timer.start(second, () => called.push("second"))
      timer.cancel(first)
      yield* TestClock.adjust(100)
      assert.deepStrictEqual(called, ["second"])
    }))

  it.effect("leaves no fiber when no partition waits", () =>
    Effect.gen(function*() {
      const { running, timer } = yield* start
      for (const partition of [first, second]) timer.start(partition, assert.fail)
      assert.strictEqual(running(), 1)
      for (const partition of [first, second]) timer.cancel(partition)
      assert.strictEqual(running(), 0)
    }))

  it.effect("starts again for a batch that begins while the due ones leave", () =>
    Effect.gen(function*() {
      const { timer } = yield* start
      let calls = 0
      timer.start(first, () => timer.start(first, () => calls++))
      yield* TestClock.adjust(199)
      assert.strictEqual(calls, 0)
      yield* TestClock.adjust(1)
      assert.strictEqual(calls, 1)
    }))
})
