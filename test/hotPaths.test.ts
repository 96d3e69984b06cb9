/**
 * A guard for the cost of a message. It counts fibers and steps of the Effect runtime, which a busy machine can't change.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Metric, Scheduler, type Scope } from "effect"
import { Consumer, Producer } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { count, paths, topic, values } from "./support/hotPaths.ts"
import { collect, heldMemory } from "./support/memory.ts"

const costOf = Effect.fnUntraced(function*(work: Effect.Effect<unknown, unknown, Scope.Scope>) {
  let steps = 0
  let fibers = 0
  const scheduler = new (class extends Scheduler.MixedScheduler {
    override shouldYield(...fiber: Parameters<Scheduler.Scheduler["shouldYield"]>) {
      steps++
      return super.shouldYield(...fiber)
    }
  })()
  yield* Effect.scoped(work).pipe(
    Effect.provideService(Scheduler.Scheduler, scheduler),
    Effect.provideService(Metric.FiberRuntimeMetrics, {
      recordFiberStart: () => void fibers++,
      recordFiberEnd: () => {}
    })
  )
  return { steps: steps / count, fibers: fibers / count }
})

describe("the cost of a message", () => {
  for (const [name, maxSteps, path] of paths) {
    it.live(`${name}: forks no fiber, and takes at most ${maxSteps} Effect steps`, () =>
      Effect.gen(function*() {
        const producer = yield* Producer.make({ topic })
        const consumer = yield* Consumer.make({ topic, subscription: "s", maxMessagesPerPull: 500 })
        for (let round = 0; round < 3; round++) {
          yield* producer.sendAll(values)
          const { fibers, steps } = yield* costOf(path(producer, consumer))
          assert.isBelow(fibers, 0.05)
          assert.isAtMost(steps, maxSteps)
        }
      }).pipe(Effect.provide(TestBroker.layer())), 60_000)
  }
})

describe("the heap that a message takes", () => {
  /**
   * The bytes a message that `work` leaves after a collection. It is the second lowest of seven rounds, because compiled code
   * comes and goes, and on a busy machine it comes late.
   */
  const bytesLeftBy = Effect.fnUntraced(
    function*<R>(work: Effect.Effect<unknown, unknown, R>, type: "minor" | "major") {
      const rounds: Array<number> = []
      for (let round = 0; round < 7; round++) {
        const before = heldMemory().heap
        yield* work
        collect({ type })
        rounds.push((process.memoryUsage().heapUsed - before) / count)
      }
      return rounds.sort((a, b) => a - b)[1]
    }
  )

  it.live("a sent message leaves no garbage that needs a full collection", () =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic })
      const send = Effect.replicateEffect(producer.sendAll(values.slice(0, 1000)), count / 1000, { discard: true })
      assert.isBelow(yield* bytesLeftBy(send, "minor"), 50)
    }).pipe(Effect.provide(TestBroker.layer())), 60_000)

  it.live("a queued message of a batch has no object of its own", () =>
    Effect.gen(function*() {
      yield* (yield* Producer.make({ topic })).sendAll(values)
      let subscriptions = 0
      const fillQueue = Effect.gen(function*() {
        const { queuedBytes } = yield* Consumer.make({
          topic,
          subscription: `s${subscriptions++}`,
          initialPosition: "earliest",
          receiverQueueSize: 2 * count,
          maxReceiveBytes: 0
        })
        while ((yield* queuedBytes) < count * 108) yield* Effect.yieldNow
      })
      assert.isBelow(yield* bytesLeftBy(fillQueue, "major"), 100)
    }).pipe(Effect.provide(TestBroker.layer())), 60_000)
})
