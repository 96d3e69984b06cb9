/** When a consumer grants permits: with a receiver queue of zero, while paused, and under a byte limit. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../../src/Codec.ts"
import {
  assertAllAcked,
  assertPermits,
  commandsOf,
  flowsOf,
  receive,
  rest,
  settle,
  stage,
  valuesOf
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))
const sum = (numbers: ReadonlyArray<number>) => numbers.reduce((sum, n) => sum + n, 0)

describe("receiverQueueSize 0", () => {
  it.effect("receiverQueueSize 0 grants one permit per waiting receive, and none ahead", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      for (const value of numbers(10)) plain(value)
      const consumer = yield* consume({ receiverQueueSize: 0 })
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [])
      for (let i = 0; i < 10; i++) {
        const message = yield* consumer.receive
        assert.strictEqual(message.value, String(i))
        yield* settle
        assert.deepStrictEqual(flowsOf(broker), Array.from({ length: i + 1 }, () => 1))
        assert.strictEqual(yield* consumer.queuedBytes, 0)
        yield* consumer.ack(message)
      }
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("with receiverQueueSize 0, messages and run take one message at a time, also a chunked one", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 0 })
      for (const id of [0, 1, 2]) chunk("u", id, ["a", "b", "c"])
      for (const value of numbers(3)) plain(value)
      const streamed = yield* consumer.messages.pipe(Stream.take(2), Stream.runCollect)
      assert.deepStrictEqual(valuesOf(streamed), ["abc", "0"])
      yield* consumer.ackAll(streamed)
      yield* settle
      // Three chunks and one plain message. The Stream granted no further permit.
      assert.strictEqual(sum(flowsOf(broker)), 4)
      const handled: Array<string> = []
      const running = yield* Effect.forkChild(
        consumer.run((message) => Effect.andThen(Effect.sync(() => handled.push(message.value)), Effect.never), {
          drainTimeout: 0
        })
      )
      yield* settle
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(handled, ["1"])
      assert.strictEqual(sum(flowsOf(broker)), 5)
      yield* Fiber.interrupt(running)
    }))

  it.effect("with receiverQueueSize 0, a reconnect grants a permit only if a receive waits", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 0, type: "shared" })
      plain("a")
      const a = yield* consumer.receive
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      // No receive waits, so the reconnect grants no permit.
      assert.deepStrictEqual(flowsOf(broker), [1])
      yield* consumer.ack(a)
      yield* consumer.flushAcks
      const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(flowsOf(broker), [1, 1])
      broker.dropConnections()
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(flowsOf(broker), [1, 1, 1])
      plain("b")
      plain("c")
      assert.strictEqual((yield* Fiber.join(waiting)).value, "b")
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [1, 1, 1])
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("with receiverQueueSize 0, an interrupted receive leaves its permit for the next one", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 0 })
      const first = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
      yield* settle
      yield* Fiber.interrupt(first)
      for (const value of numbers(3)) plain(value)
      yield* settle
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 3)), numbers(3))
      assert.deepStrictEqual(flowsOf(broker), [1, 1, 1])
    }))

  it.effect("with receiverQueueSize 0, a batch fails the consumer with NotAllowedError and stays in the backlog", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 0 })
      batch(["one"])
      batch(["a", "b"])
      const one = yield* consumer.receive
      yield* consumer.ack(one)
      const error = yield* Effect.flip(consumer.receive)
      assert.strictEqual(error.reason._tag, "NotAllowedError")
      assert.match(error.message, /batch of 2/)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(broker.stats(topicName).subscriptions["s"].consumers, [])
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
      const other = yield* consume()
      assert.deepStrictEqual(yield* rest(other), ["a", "b"])
    }))

  it.effect("receiverQueueSize 0 on a partitioned topic fails with InvalidConfigError", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 2)
      const error = yield* Effect.flip(consume({ receiverQueueSize: 0 }))
      assert.strictEqual(error.reason._tag, "InvalidConfigError")
      assert.match(error.message, /receiverQueueSize is 0/)
    }))
})

describe("pausing", () => {
  it.effect("pause lets granted permits be used, and grants no more until resume", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 20 })
      yield* consumer.pause
      for (const value of numbers(40)) plain(value)
      assert.deepStrictEqual(yield* rest(consumer), numbers(20))
      assert.deepStrictEqual(flowsOf(broker), [20])
      yield* consumer.resume
      assert.deepStrictEqual(yield* rest(consumer), numbers(20, 20))
      assertPermits(broker, 20)
    }))

  it.effect("resume grants the freed permits at once, even below half the window", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 5 })
      yield* consumer.pause
      plain("a")
      yield* consumer.receive
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [5])
      yield* consumer.resume
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [5, 1])
    }))

  it.effect("startPaused grants no permits, also after reconnects", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 20, startPaused: true })
      for (const value of numbers(3)) plain(value)
      broker.unload(topicName)
      yield* TestClock.adjust("1 second")
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 3)
      assert.deepStrictEqual(flowsOf(broker), [])
      yield* consumer.resume
      assert.deepStrictEqual(yield* rest(consumer), numbers(3))
      assert.deepStrictEqual(flowsOf(broker), [20])
    }))

  it.effect("resume while disconnected grants the permits after the reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 20, startPaused: true })
      broker.dropConnections()
      yield* consumer.resume
      yield* TestClock.adjust("1 second")
      plain("a")
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      assertPermits(broker, 20)
    }))

  it.effect("100 cycles of pause and resume with receiverQueueSize 0 deliver every message", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 0 })
      for (const value of numbers(100)) plain(value)
      for (let i = 0; i < 100; i++) {
        yield* consumer.pause
        const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
        yield* settle
        assert.isUndefined(waiting.pollUnsafe())
        yield* consumer.resume
        assert.strictEqual((yield* Fiber.join(waiting)).value, String(i))
      }
      assert.deepStrictEqual(flowsOf(broker), Array.from({ length: 100 }, () => 1))
    }))

  it.effect("a chunked message doesn't expire while the consumer is paused", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const parts = ["a", "b", "c", "d"]
      const consumer = yield* consume({ receiverQueueSize: 1, startPaused: true })
      for (let id = 0; id < 4; id++) chunk("u", id, parts)
      // Grant one permit, so that exactly one chunk arrives before the pause.
      yield* consumer.resume
      yield* consumer.pause
      yield* settle
      yield* TestClock.adjust("3 hours")
      assert.deepStrictEqual(flowsOf(broker), [1])
      yield* consumer.resume
      assert.strictEqual((yield* consumer.receive).value, "abcd")
      assert.deepStrictEqual(commandsOf(broker, "REDELIVER_UNACKNOWLEDGED_MESSAGES"), [])
    }))
})

describe("maxReceiveBytes", () => {
  const kibi = 1024
  const body = (size: number) => "x".repeat(size)

  it.effect("maxReceiveBytes bounds the queue of large messages, and all of them arrive", () =>
    Effect.gen(function*() {
      const { broker, consumeAs, plain } = yield* stage({ maxMessageSize: 100 * kibi })
      for (let i = 0; i < 100; i++) plain(body(100 * kibi))
      const consumer = yield* consumeAs(Codec.bytes, { maxReceiveBytes: 1000 * kibi })
      yield* settle
      const held = yield* consumer.queuedBytes
      assert.isAbove(held, 800 * kibi)
      assert.isAtMost(held, 1100 * kibi)
      for (let i = 0; i < 100; i++) {
        yield* consumer.ack(yield* consumer.receive)
        yield* settle
        assert.isAtMost(yield* consumer.queuedBytes, 1100 * kibi)
      }
      assert.strictEqual(yield* consumer.queuedBytes, 0)
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("queuedBytes stays correct across a reconnect and a redelivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ maxReceiveBytes: undefined, nackDelay: "1 second" })
      for (const value of numbers(10)) plain(value)
      yield* settle
      // Each message counts one byte of payload, plus its metadata.
      const all = yield* consumer.queuedBytes
      assert.isAbove(all, 100)
      assert.isBelow(all, 1000)
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual(yield* consumer.queuedBytes, all)
      const first = yield* consumer.receive
      assert.strictEqual(yield* consumer.queuedBytes, all * 0.9)
      yield* consumer.nack(first)
      yield* TestClock.adjust("2 seconds")
      assert.strictEqual(yield* consumer.queuedBytes, all)
      yield* receive(consumer, 10)
      assert.strictEqual(yield* consumer.queuedBytes, 0)
    }))

  it.effect("messages larger than maxReceiveBytes arrive one at a time", () =>
    Effect.gen(function*() {
      const { consumeAs, plain } = yield* stage({ maxMessageSize: 100 * kibi })
      for (let i = 0; i < 5; i++) plain(body(50 * kibi))
      const consumer = yield* consumeAs(Codec.bytes, { maxReceiveBytes: kibi })
      for (let i = 0; i < 5; i++) {
        yield* settle
        assert.strictEqual(Math.floor((yield* consumer.queuedBytes) / kibi), 50)
        yield* consumer.receive
      }
    }))

  it.effect("queuedBytes counts keys and properties of plain, batched and chunked messages", () =>
    Effect.gen(function*() {
      const { batch, broker, chunk, consume, plain } = yield* stage()
      const properties = Array.from({ length: 100 }, (_, i) => ({ key: `${i}`, value: body(100) }))
      const [large, most] = [20_000, 30_000]
      const consumer = yield* consume()
      const puts: ReadonlyArray<() => void> = [
        () => plain("x", { properties }),
        () => plain("x", { partitionKey: body(large) }),
        () => batch(["x"], {}, () => ({ properties })),
        () => batch(["x"], { properties }),
        () =>
          [0, 1].forEach((id) => chunk("u", id, ["x", "y"], { properties: properties.slice(id * 50, id * 50 + 50) }))
      ]
      for (const put of puts) {
        put()
        yield* settle
        const bytes = yield* consumer.queuedBytes
        assert.isTrue(bytes > 15_000 && bytes < most, `${bytes}`)
        yield* consumer.ack(yield* consumer.receive)
        assert.strictEqual(yield* consumer.queuedBytes, 0)
      }
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("chunked messages larger than maxReceiveBytes are assembled and delivered", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage({ maxMessageSize: 10 * kibi })
      const parts = Array.from({ length: 300 }, () => body(100))
      for (const uuid of ["u", "v", "w"]) for (let id = 0; id < 300; id++) chunk(uuid, id, parts)
      const consumer = yield* consume({ receiverQueueSize: 10, maxReceiveBytes: kibi })
      for (const message of yield* receive(consumer, 3)) assert.strictEqual(message.value.length, 30_000)
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("the first FLOW is small, and small messages soon open the whole window", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 1000, maxReceiveBytes: undefined })
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [12])
      for (let i = 0; i < 100; i++) plain("small")
      yield* receive(consumer, 100)
      yield* settle
      assertPermits(broker, 1000)
    }))

  it.effect("an invalid maxReceiveBytes or receiverQueueSize fails with InvalidConfigError", () =>
    Effect.gen(function*() {
      const { consume } = yield* stage()
      for (const options of [{ maxReceiveBytes: -1 }, { maxReceiveBytes: 0.5 }, { receiverQueueSize: -1 }]) {
        const error = yield* Effect.flip(consume(options))
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
        assert.match(error.message, new RegExp(Object.keys(options)[0]))
      }
    }))
})
