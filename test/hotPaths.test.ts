/**
 * A guard for the cost of a message. It counts fibers and steps of the Effect runtime, which a busy machine can't change.
 * Plain code is compared with a yardstick of the same run, by CPU time and with a wide margin.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Latch, Metric, Scheduler, type Scope, Stream } from "effect"
import { Codec, Consumer, Producer, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { collect, heldMemory } from "./support/memory.ts"

const count = 20_000
const values = Array.from({ length: count }, () => new Uint8Array(100))
const topic = Topic.make("t", { codec: Codec.bytes })

const cpuMicros = () => Object.values(process.cpuUsage()).reduce((a, b) => a + b)

/** A fiber for each message, which does nothing. */
const yardstick = Effect.forEach(values, () => Effect.yieldNow, { concurrency: 100, discard: true })

const costOf = Effect.fnUntraced(function*(work: Effect.Effect<unknown, unknown, Scope.Scope>) {
  let steps = 0
  let fibers = 0
  const scheduler = new (class extends Scheduler.MixedScheduler {
    override shouldYield(...fiber: Parameters<Scheduler.Scheduler["shouldYield"]>) {
      steps++
      return super.shouldYield(...fiber)
    }
  })()
  const start = cpuMicros()
  yield* Effect.scoped(work).pipe(
    Effect.provideService(Scheduler.Scheduler, scheduler),
    Effect.provideService(Metric.FiberRuntimeMetrics, {
      recordFiberStart: () => void fibers++,
      recordFiberEnd: () => {}
    })
  )
  return { steps: steps / count, fibers: fibers / count, cpu: cpuMicros() - start }
})

type Path = (
  producer: Producer.Producer<Uint8Array>,
  consumer: Consumer.Consumer<Uint8Array>
) => Effect.Effect<unknown, unknown>

const paths: ReadonlyArray<readonly [name: string, maxSteps: number, path: Path]> = [
  ["sendAll", 0.1, (producer) => producer.sendAll(values)],
  [
    "send",
    3,
    (producer) =>
      Effect.forEach(
        values.slice(0, 200),
        (value) => Effect.forEach(values.slice(0, count / 200), () => producer.send(value), { discard: true }),
        { concurrency: "unbounded" }
      )
  ],
  ["messages", 0.5, (_, consumer) => Stream.runForEachArray(Stream.take(consumer.messages, count), consumer.ackAll)],
  ["run", 4, (_, consumer) => {
    const done = Latch.makeUnsafe()
    let left = count
    return Effect.raceFirst(consumer.run(() => --left === 0 ? done.open : Effect.void, { concurrency: 16 }), done.await)
  }]
]

describe("the cost of a message", () => {
  for (const [name, maxSteps, path] of paths) {
    it.live(`${name}: forks no fiber, and takes at most ${maxSteps} Effect steps`, () =>
      Effect.gen(function*() {
        const producer = yield* Producer.make({ topic })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const ratios: Array<number> = []
        for (let round = 0; round < 3; round++) {
          yield* producer.sendAll(values)
          const { cpu, fibers, steps } = yield* costOf(path(producer, consumer))
          assert.isBelow(fibers, 0.05)
          assert.isAtMost(steps, maxSteps)
          ratios.push(cpu / (yield* costOf(yardstick)).cpu)
        }
        assert.isBelow(Math.min(...ratios), 20)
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
