/**
 * What the workers of a loop share with their handlers: the event loop, and their fibers.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Effect, type Fiber } from "effect"
import { TestClock } from "effect/testing"
import { assertAllAcked, settle, stage } from "../../support/consuming.ts"

const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

describe("a loop whose handlers compute for 4 ms", () => {
  for (const concurrency of [1, 50]) {
    for (const loop of ["run", "run with a promise", "runBatches"] as const) {
      it.effect(`${loop} with concurrency ${concurrency} yields to the event loop after 10 ms of handler time`, () =>
        Effect.gen(function*() {
          const { batch, consume } = yield* stage()
          const inner = yield* Clock.Clock
          let computed = 0n
          const clock = Object.assign(Object.create(inner), { monotonicTimeNanosUnsafe: () => computed })
          const consumer = yield* Effect.provideService(consume(), Clock.Clock, clock)
          batch(numbers(200))
          yield* settle
          const done = yield* Deferred.make<void>()
          let [calls, inTurn, most] = [0, 0, 0]
          const handler = () => {
            computed += 4_000_000n
            if (inTurn++ === 0) setImmediate(() => inTurn = 0)
            most = Math.max(most, inTurn)
            if (++calls === 200) return Deferred.succeed(done, undefined)
            return loop === "run with a promise" ? Effect.promise(async () => true) : Effect.succeed(true)
          }
          yield* Effect.forkScoped(
            loop === "runBatches"
              ? consumer.runBatches(handler, { concurrency, maxMessages: 1 })
              : consumer.run(handler, { concurrency })
          )
          yield* Deferred.await(done)
          assert.isAtMost(most, 8)
        }))
    }
  }
})

describe("a fiber that a handler forks", () => {
  it.effect("a handler's forkChild fiber outlives the handler, and a scoped one ends with it", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of ["child", "scoped"]) plain(value)
      const fibers: Array<Fiber.Fiber<never>> = []
      yield* Effect.forkScoped(consumer.run(({ value }) =>
        Effect.map(
          value === "child" ? Effect.forkChild(Effect.never) : Effect.scoped(Effect.forkScoped(Effect.never)),
          (fiber) => fibers.push(fiber)
        )
      ))
      yield* Effect.all([settle, TestClock.adjust(100), settle])
      assertAllAcked(broker)
      assert.deepStrictEqual(fibers.map((fiber) => fiber.pollUnsafe()?._tag), [undefined, "Failure"])
    }))
})

describe("a handler that the shutdown interrupts", () => {
  it.effect("a handler interrupted at shutdown doesn't dead-letter its last delivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: 100, deadLetter: { maxRedeliverCount: 1 } })
      plain("a")
      const running = consumer.run(
        ({ redeliveryCount }) => redeliveryCount === 0 ? Effect.fail("once") : Effect.never,
        {
          drainTimeout: 0
        }
      )
      const tick = Effect.andThen(settle, TestClock.adjust(100))
      yield* Effect.raceFirst(running, Effect.repeat(tick, { times: 3 }))
      yield* Effect.repeat(tick, { times: 3 })
      assert.strictEqual((yield* consumer.receive).redeliveryCount, 2)
      assert.isEmpty(broker.entries("t-s-DLQ"))
    }))
})
