/** Ack timeouts, nack backoff and `redeliverUnacknowledged`. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import {
  acksOf,
  anewOf,
  assertAllAcked,
  assertPermits,
  receive,
  redeliveriesOf,
  rest,
  settle,
  stage,
  valuesOf
} from "../../../support/consuming.ts"
import { logs } from "../../../support/logs.ts"
import { collect } from "../../../support/memory.ts"
import { topicName } from "../../../support/memoryClient.ts"

const letters = ["a", "b", "c"]
const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

describe("ack timeout", () => {
  for (const type of ["shared", "keyShared", "exclusive", "failover"] as const) {
    it.effect(`${type}: ackTimeout redelivers only the unacknowledged messages`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ type, ackTimeout: "2 seconds", receiverQueueSize: 7 })
        for (const value of numbers(5)) plain(value)
        yield* TestClock.adjust("1 second")
        const first = yield* receive(consumer, 5)
        yield* consumer.ackAll([first[1], first[3]])
        yield* TestClock.adjust("1999 millis")
        assert.deepStrictEqual(redeliveriesOf(broker), [])
        yield* TestClock.adjust("201 millis")
        if (type === "failover") yield* TestClock.adjust("1 second")
        const again = yield* receive(consumer, 3)
        assert.deepStrictEqual([...valuesOf(again)].sort(), ["0", "2", "4"])
        yield* consumer.ackAll(again)
        yield* TestClock.adjust("1 hour")
        assert.strictEqual(redeliveriesOf(broker).length + anewOf(broker).length, 1)
        assert.deepStrictEqual(yield* rest(consumer), [])
        assertAllAcked(broker)
        assertPermits(broker, 7)
      }))
  }

  it.effect("an ack timeout logs one warning with the number of late messages", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const { lines, within } = logs()
      const consumer = yield* within(consume({ type: "shared", ackTimeout: "2 seconds" }))
      yield* Effect.forkChild(consumer.run(() => Effect.never, { concurrency: 3, drainTimeout: 0 }))
      for (const value of numbers(3)) plain(value)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(lines.length, 1)
      assert.match(lines[0], /^Warn: .*t: messages not acknowledged within the ack timeout, .*: 3$/)
    }))

  it.effect("ackCumulative cancels the ack timeouts of earlier messages", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackTimeout: "2 seconds" })
      for (const value of numbers(10)) plain(value)
      const messages = yield* receive(consumer, 10)
      yield* consumer.ackCumulative(messages[9])
      yield* TestClock.adjust("1 hour")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))

  it.effect("ackTimeoutBackoff lengthens the timeout with each redelivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({
        type: "shared",
        ackTimeout: "1 second",
        ackTimeoutBackoff: { min: "1 second", max: "5 seconds", multiplier: 3 }
      })
      plain("a")
      for (const [round, seconds] of [2, 4, 6, 6].entries()) {
        const message = yield* consumer.receive
        assert.strictEqual(message.redeliveryCount, round)
        yield* TestClock.adjust(seconds * 1000 - 1)
        assert.strictEqual(redeliveriesOf(broker).length, round)
        yield* TestClock.adjust(seconds * 100 + 1)
        assert.strictEqual(redeliveriesOf(broker).length, round + 1)
      }
    }))

  it.effect("ackTimeout redelivers all chunks of a message with one request", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      for (const type of ["shared", "exclusive"] as const) {
        broker.clearLog()
        const consumer = yield* consume({ type, subscription: type, ackTimeout: "1 second" })
        if (type === "shared") { for (const id of [0, 1, 0, 1, 2]) chunk("u", id, letters) }
        assert.strictEqual((yield* consumer.receive).value, "abc")
        yield* TestClock.adjust("1100 millis")
        const commands = redeliveriesOf(broker).map((ids) => [...ids].sort())
        assert.deepStrictEqual(commands, type === "shared" ? [[0, 1, 2, 3, 4]] : [])
        const again = yield* consumer.receive
        assert.strictEqual(again.value, "abc")
        assert.strictEqual(again.redeliveryCount, 1)
        yield* consumer.ack(again)
        yield* TestClock.adjust("1 minute")
        assertAllAcked(broker, type)
        assert.strictEqual(redeliveriesOf(broker).length + anewOf(broker).length, 1)
      }
    }))

  it.effect("the ack timeout doesn't run while a chunked message is incomplete", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "1 second" })
      chunk("u", 0, ["a", "b"])
      yield* TestClock.adjust("9 seconds")
      chunk("u", 1, ["a", "b"])
      const message = yield* consumer.receive
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))

  it.effect("the ack timeout doesn't run for queued messages, also under a Stream", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "1 second" })
      for (const value of numbers(20)) plain(value)
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      const counts: Array<number> = []
      yield* Effect.forkChild(consumer.messages.pipe(Stream.runForEach((message) => {
        counts.push(message.redeliveryCount)
        return Effect.andThen(Effect.sleep("900 millis"), consumer.ack(message))
      })))
      for (let i = 0; i < 20; i++) yield* TestClock.adjust("900 millis")
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(counts, numbers(20).map(() => 0))
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assertAllAcked(broker)
    }))

  it.effect("a nack after the ack timeout causes no second redelivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "1001 millis", nackDelay: "100 millis" })
      plain("a")
      for (let round = 0; round < 5; round++) {
        const message = yield* consumer.receive
        assert.strictEqual(message.redeliveryCount, round)
        yield* TestClock.adjust("1200 millis")
        yield* consumer.nack(message)
        yield* TestClock.adjust("200 millis")
        assert.strictEqual(redeliveriesOf(broker).length, round + 1)
      }
    }))

  it.effect("a nack replaces the ack timeout of its whole batch", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "2 seconds", nackDelay: "5 seconds" })
      batch(letters)
      const messages = yield* receive(consumer, 3)
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      yield* consumer.ackAll(yield* receive(consumer, 3))
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assertAllAcked(broker)
    }))

  it.effect("a batch's ack timeout doesn't deliver its queued messages twice", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "1 second", receiverQueueSize: 8 })
      batch(numbers(4))
      const [zero] = yield* receive(consumer, 2)
      yield* consumer.ack(zero)
      yield* TestClock.adjust("1100 millis")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      // Two messages of the first delivery were still queued. They arrive only with the redelivery.
      const again = yield* receive(consumer, 3)
      assert.deepStrictEqual(valuesOf(again), ["1", "2", "3"])
      assert.deepStrictEqual(again.map(({ redeliveryCount }) => redeliveryCount), [1, 1, 1])
      yield* consumer.ackAll(again)
      yield* TestClock.adjust("1 minute")
      assertAllAcked(broker)
      assertPermits(broker, 8)
    }))

  it.effect("ackTimeout sends no REDELIVER before it is due, nor after closing", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume({ type: "shared", ackTimeout: "1 second" }), scope)
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      yield* TestClock.adjust("999 millis")
      yield* consumer.ackAll(messages.slice(0, 2))
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 hour")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))

  it.effect("a reconnect restarts the ack timeout with the redelivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "5 seconds" })
      plain("a")
      yield* consumer.receive
      yield* TestClock.adjust("4 seconds")
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      const again = yield* consumer.receive
      yield* TestClock.adjust("4 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* consumer.ack(again)
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))

  it.effect("an ackTimeout below a second and invalid backoffs fail with InvalidConfigError", () =>
    Effect.gen(function*() {
      const { consume } = yield* stage()
      for (
        const options of [
          { ackTimeout: "999 millis" },
          { ackTimeout: "soon" as never },
          { ackTimeoutBackoff: { min: 1, max: 2 } },
          { ackTimeout: "1 second", ackTimeoutBackoff: { min: 2, max: 1 } },
          { nackDelay: "1 second", nackBackoff: { min: 1, max: 2 } },
          { nackBackoff: { min: 1, max: 2, multiplier: 0 } }
        ] as const
      ) {
        const error = yield* Effect.flip(consume(options))
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
      }
    }))

  it.effect("without ackTimeout, unacknowledged messages can be garbage collected", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", receiverQueueSize: 1000 })
      const weak: Array<WeakRef<object>> = []
      for (let round = 0; round < 20; round++) {
        batch(numbers(100))
        yield* settle
        for (const message of yield* receive(consumer, 100)) weak.push(new WeakRef(message.received))
      }
      yield* TestClock.adjust("1 hour")
      // Wait one turn of the event loop, so that no stack frame still references a message.
      yield* Effect.promise(() => new Promise((resolve) => setImmediate(resolve)))
      collect()
      const alive = weak.filter((ref) => ref.deref() !== undefined).length
      assert.isAtMost(alive, 200)
      assert.strictEqual(broker.backlog(topicName, "s"), 20)
    }))
})

describe("nack backoff", () => {
  it.effect("nackBackoff grows with the redelivery count, up to its maximum", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackBackoff: { min: 100, max: 1000 } })
      for (const value of numbers(10)) plain(value)
      for (const [round, delay] of [100, 200, 400, 800, 1000, 1000].entries()) {
        const messages = yield* receive(consumer, 10)
        assert.deepStrictEqual(messages.map(({ redeliveryCount }) => redeliveryCount), numbers(10).map(() => round))
        for (const message of messages) yield* consumer.nack(message)
        yield* TestClock.adjust(delay - 1)
        assert.strictEqual(redeliveriesOf(broker).length, round)
        yield* TestClock.adjust(Math.ceil(delay / 10) + 1)
        assert.strictEqual(redeliveriesOf(broker).length, round + 1)
      }
    }))

  it.effect("nackBackoff redelivers all chunks of a message, and short delays overtake long ones", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({
        type: "shared",
        nackBackoff: { min: "1 second", max: "1 minute", multiplier: 10 }
      })
      for (const id of [0, 1, 2]) chunk("u", id, letters)
      yield* consumer.nack(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      const again = yield* consumer.receive
      assert.strictEqual(again.redeliveryCount, 1)
      yield* consumer.nack(again)
      plain("later")
      yield* consumer.nack(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1, 2], [3]])
      yield* TestClock.adjust("9 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1, 2], [3], [0, 1, 2]])
    }))
})

describe("redeliverUnacknowledged", () => {
  it.effect("redeliverUnacknowledged delivers queued and received messages once each", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 2)
      for (let i = 0; i < 10; i++) broker.publishRaw(`${topicName}-partition-${i % 2}`, {}, String(i))
      for (const type of ["shared", "failover"] as const) {
        const consumer = yield* consume({ type, subscription: type, receiverQueueSize: 10, ackTimeout: "1 minute" })
        yield* TestClock.adjust("1 second")
        const [first, second] = yield* receive(consumer, 2)
        yield* consumer.ack(first)
        yield* consumer.redeliverUnacknowledged
        yield* TestClock.adjust("1 second")
        yield* settle
        const values = yield* rest(consumer)
        assert.deepStrictEqual([...values].sort(), numbers(10).filter((value) => value !== first.value))
        assert.include(values, second.value)
      }
    }))

  it.effect("redeliverUnacknowledged drops messages in flight by their epoch, and returns their permits", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 4 })
      for (const value of numbers(4)) plain(value)
      yield* settle
      const letGo = broker.glue()
      plain("late")
      yield* receive(consumer, 2)
      yield* consumer.redeliverUnacknowledged
      letGo()
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), [...numbers(4), "late"])
      assertPermits(broker, 4)
      assert.deepStrictEqual(anewOf(broker), [1])
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(anewOf(broker), [1, 1])
    }))

  it.effect("redeliverUnacknowledged flushes acks first, and cancels pending nacks", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "5 seconds" })
      for (const value of letters) plain(value)
      const [a, b] = yield* receive(consumer, 3)
      yield* consumer.ack(a)
      yield* consumer.nack(b)
      yield* consumer.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      const again = yield* receive(consumer, 2)
      assert.deepStrictEqual(valuesOf(again), ["b", "c"])
      yield* consumer.ackAll(again)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(redeliveriesOf(broker).length, 1)
      assertAllAcked(broker)
    }))

  it.effect("ackTimeout doesn't redeliver a message that another consumer has acknowledged", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "1 second" })
      plain("a")
      yield* consumer.receive
      yield* TestClock.adjust("1100 millis")
      const { messageId } = yield* consumer.receive
      // Another consumer acknowledges the message, so this one doesn't know.
      const other = yield* consume({ type: "shared" })
      yield* other.ack(messageId)
      yield* TestClock.adjust("500 millis")
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertAllAcked(broker)
    }))
})
