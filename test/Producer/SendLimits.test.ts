/**
 * Queue slots and memory: which sends wait, which fail at once, and that all capacity is released whatever the outcome.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber } from "effect"
import { TestClock } from "effect/testing"
import * as Frame from "../../src/Protocol/frame.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { bytesTopic, filled, sends, start, textTopic } from "../support/producing.ts"

const reasonOf = (error: PulsarError) => error.reason._tag
const topic = bytesTopic.name
const texts = (count: number) => Array.from({ length: count }, (_, i) => `m${i}`)
const now = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

describe("Producer: onQueueFull \"fail\"", () => {
  it.effect("onQueueFull \"fail\" rejects a send that would wait after another producer's wait for memory", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { memoryLimit: 1000 } })
      const waits = yield* producer({ topic: bytesTopic, batching: false })
      const fails = yield* producer({ topic: bytesTopic, batching: false, onQueueFull: "fail" })
      broker.withholdReceipts()
      const first = yield* now(waits.send(filled(900)))
      const second = yield* now(waits.send(filled(500)))
      const error = yield* Effect.flip(fails.send(filled(50)))
      assert.isTrue(error.reason._tag === "QueueFullError" && error.reason.bound === "memoryLimit")
      broker.releaseReceipts()
      yield* Fiber.join(first)
      yield* Fiber.join(second)
      yield* fails.send(filled(50))
    }))

  it.effect("onQueueFull \"fail\" accepts a sendAll above a limit only when no other send is ahead of it", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 2000 } })
      const options = { batching: { maxDelay: 0 }, onQueueFull: "fail" } as const
      const places = yield* producer({ ...options, topic: textTopic, maxPendingMessages: 10 })
      const memory = yield* producer({ ...options, topic: bytesTopic })
      yield* places.sendAll(texts(25))
      yield* memory.sendAll(Array.from({ length: 25 }, () => filled(200)))

      broker.withholdReceipts()
      const large = yield* now(places.sendAll(texts(25)))
      const one = yield* Effect.flip(places.send("behind it"))
      assert.isTrue(one.reason._tag === "QueueFullError" && one.reason.bound === "maxPendingMessages")
      broker.releaseReceipts()
      assert.strictEqual((yield* Fiber.join(large)).length, 25)
      broker.withholdReceipts()
      const small = yield* now(places.send("in front"))
      assert.strictEqual(reasonOf(yield* Effect.flip(places.sendAll(texts(10)))), "QueueFullError")
      const rest = yield* now(places.sendAll(texts(9)))
      yield* broker.received("SEND", { where: ({ command }) => command.send!.numMessages === 9 })
      broker.releaseReceipts()
      yield* Fiber.join(small)
      yield* Fiber.join(rest)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))
})

describe("Producer: releasing capacity", () => {
  it.effect("after a sendAll fails in part, flush waits for its other messages, which release their capacity", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, batching: false, sendTimeout: "5 seconds" })
      for (const answered of [true, false]) {
        broker.clearScript()
        broker.on("SEND", 1, TestBroker.replyError("NotAllowedError", "no"))
        broker.on("SEND", 2, answered ? TestBroker.delay("2 seconds") : TestBroker.drop)
        const sending = yield* now(Effect.flip(it.sendAll([filled(10), filled(1000)])))
        assert.strictEqual(reasonOf(yield* Fiber.join(sending)), "NotAllowedError")
        const flush = yield* now(Effect.exit(it.flush))
        yield* TestClock.adjust("1 second")
        assert.deepStrictEqual([yield* it.pendingMessages, yield* client.memoryUsed], [1, 1000])
        assert.isUndefined(flush.pollUnsafe())
        yield* TestClock.adjust("5 seconds")
        assert.strictEqual(Exit.isSuccess(yield* Fiber.join(flush)), answered)
        assert.deepStrictEqual([yield* it.pendingMessages, yield* client.memoryUsed], [0, 0])
      }
    }))

  it.effect("an unfilled batch is flushed as soon as another producer waits for memory", () =>
    Effect.gen(function*() {
      const { producer } = yield* start({ client: { memoryLimit: 1000 } })
      const slow = yield* producer({ topic: bytesTopic, batching: { maxDelay: "20 seconds" } })
      const other = yield* producer({ topic: bytesTopic, batching: false })
      for (let i = 0; i < 3; i++) {
        const batched = yield* now(slow.send(filled(900)))
        yield* other.send(filled(200))
        yield* Fiber.join(batched)
      }
    }))

  it.effect("when the broker stops reading, timed-out sends beyond the 1 MiB write queue are never written", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 1_000_000 } })
      const it = yield* producer({ topic: bytesTopic, batching: false, sendTimeout: "30 seconds" })
      broker.stopReading()
      for (let i = 0; i < 30; i++) {
        for (let k = 0; k < 10; k++) yield* now(Effect.exit(it.send(filled(100_000))))
        broker.connections[0].send({ type: Frame.CommandType.PING, ping: {} })
        yield* TestClock.adjust("10 seconds")
      }
      assert.isAtMost(yield* client.memoryUsed, 1_000_000)
      broker.resumeReading()
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(yield* client.memoryUsed, 0)
      yield* it.send(filled(1))
      // Of 300 sends, only those queued when reading stopped and those not yet timed out when it resumed are stored.
      assert.isAtMost(broker.entries(topic).length, 40)
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("messages that wait for a blocked connection keep their order, and are written once", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const options = { topic: bytesTopic, batching: false } as const
      const producers = [yield* producer(options), yield* producer(options)]
      broker.stopReading()
      const sending = yield* Effect.forEach(
        Array.from({ length: 100 }, (_, i) => i),
        (i) => now(producers[i % 2].send(filled(100_000, i)))
      )
      yield* TestClock.adjust("1 second")
      broker.resumeReading()
      for (const fiber of sending) yield* Fiber.join(fiber)
      for (const producerId of [0, 1]) {
        const own = sends(broker).filter(({ command }) => command.send!.producerId.low === producerId)
        assert.deepStrictEqual(own.map(({ command }) => command.send!.sequenceId.low), texts(50).map((_, i) => i))
      }
    }))
})
