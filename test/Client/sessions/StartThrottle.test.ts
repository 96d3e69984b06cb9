import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Layer, Scheduler, Scope } from "effect"
import { TestClock } from "effect/testing"
import { StartThrottle } from "../../../src/Client/sessions/startThrottle.ts"
import { Codec, Consumer, Producer, PulsarClient, type PulsarError, Reader, Topic } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"

const makePace = Effect.map(Scheduler.Scheduler, (scheduler) => new StartThrottle(scheduler.makeDispatcher(), () => 0))
const all = { concurrency: "unbounded" } as const

describe("the throttle of a client", () => {
  it.effect("keeps few of 500 sessions half open, and starts them in the order of their calls", () =>
    Effect.gen(function*() {
      const throttle = yield* makePace
      const started: Array<number> = []
      let [finished, mostHalfOpen] = [0, 0]
      const open = Effect.fnUntraced(function*(i: number) {
        yield* throttle.start
        mostHalfOpen = Math.max(mostHalfOpen, started.push(i) - finished)
        yield* Effect.replicateEffect(throttle.step, 3)
        finished++
      })
      const numbers = Array.from({ length: 500 }, (_, i) => i)
      yield* Effect.forEach(numbers, open, all)
      assert.deepStrictEqual(started, numbers)
      assert.isBelow(mostHalfOpen, 50)
    }))

  it.effect("lets only a few slow starts go on in their turn", () =>
    Effect.gen(function*() {
      let started = 0
      // Each start takes a millisecond.
      const throttle = new StartThrottle((yield* Scheduler.Scheduler).makeDispatcher(), () => started)
      const starts = Effect.replicateEffect(Effect.map(throttle.start, () => started++), 30, all)
      const starting = yield* Effect.forkChild(starts, { startImmediately: true })
      assert.isAtMost(started, 8)
      assert.lengthOf(yield* Fiber.join(starting), 30)
    }))

  it.effect("lets sessions start while other steps never end", () =>
    Effect.gen(function*() {
      const throttle = yield* makePace
      const busy = yield* Effect.forkChild(Effect.replicateEffect(Effect.forever(throttle.step), 50, all), {
        startImmediately: true
      })
      assert.lengthOf(yield* Effect.replicateEffect(throttle.start, 20, all), 20)
      yield* Fiber.interrupt(busy)
    }))

  /** Counts the turns until `work` is done, on an event loop whose turns take the given times. */
  const turnsOf = Effect.fnUntraced(
    function*(millisOf: (turn: number) => number, work: (throttle: StartThrottle) => Effect.Effect<unknown>) {
      const inner = (yield* Scheduler.Scheduler).makeDispatcher()
      let [turns, now] = [0, 0]
      const scheduleTask = (task: () => void, priority: number) =>
        inner.scheduleTask(() => {
          now += millisOf(turns++)
          task()
        }, priority)
      yield* work(new StartThrottle({ scheduleTask, flush: () => inner.flush() }, () => now, () => now))
      return turns
    }
  )
  const openMany = (throttle: StartThrottle) =>
    Effect.replicateEffect(Effect.andThen(throttle.start, Effect.replicateEffect(throttle.step, 3)), 500, all)

  it.effect("needs few turns on a busy event loop, and doesn't hurry after single pauses", () =>
    Effect.gen(function*() {
      assert.isBelow(yield* turnsOf(() => 50, openMany), 100)
      assert.isAbove(yield* turnsOf((turn) => turn % 5 === 0 ? 50 : 1, openMany), 400)
    }))

  it.effect("spends no turn on a start that was interrupted", () =>
    Effect.gen(function*() {
      const turns = yield* turnsOf(() => 1, (throttle) =>
        Effect.gen(function*() {
          const starts = Effect.replicateEffect(throttle.start, 500, all)
          yield* Fiber.interrupt(yield* Effect.forkChild(starts, { startImmediately: true }))
          yield* throttle.start
        }))
      assert.isBelow(turns, 20)
    }))

  const topic = Topic.make("t", { codec: Codec.string })
  const openAfterAdjust = Effect.fnUntraced(
    function*<E, R>(count: number, make: (i: number) => Effect.Effect<unknown, E, R>) {
      let open = 0
      for (let i = 0; i < count; i++) yield* Effect.forkScoped(Effect.map(make(i), () => open++))
      yield* TestClock.adjust("1 second")
      return open
    }
  )

  it.effect("20 forked workers of a test have subscribed after one adjust of the TestClock", () =>
    Effect.gen(function*() {
      assert.strictEqual(yield* openAfterAdjust(20, (i) => Consumer.make({ topic, subscription: `s${i}` })), 20)
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer())))

  it.effect("so have the forked producers of a test's own client", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory" })
      const client = Layer.provide(
        PulsarClient.layer({ serviceUrl: broker.serviceUrl }),
        TestBroker.layerTransport(broker)
      )
      const opening = Effect.scoped(openAfterAdjust(20, () => Producer.make({ topic })))
      assert.strictEqual(yield* Effect.provide(opening, client), 20)
    }).pipe(Effect.scoped))

  it.effect("make fails when its scope closes before its turn", () =>
    Effect.gen(function*() {
      const makes: ReadonlyArray<
        Effect.Effect<unknown, PulsarError.PulsarError, PulsarClient.PulsarClient | Scope.Scope>
      > = [
        Producer.make({ topic }),
        Consumer.make({ topic, subscription: "s" }),
        Reader.make({ topic, start: "earliest" })
      ]
      const scope = yield* Scope.make()
      yield* Scope.close(scope, Exit.void)
      for (const make of makes) {
        assert.strictEqual((yield* Effect.flip(Scope.provide(make, scope))).reason._tag, "AlreadyClosedError")
      }
    }).pipe(Effect.provide(TestBroker.layer())))
})
