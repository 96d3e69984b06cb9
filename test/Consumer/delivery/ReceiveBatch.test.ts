/** `receiveBatch`: its limits of messages, bytes and time. No message is lost, however it ends. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import {
  assertAllAcked,
  assertPermits,
  redeliveriesOf,
  rest,
  settle,
  stage,
  valuesOf
} from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"

const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))
const start = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

describe("receiveBatch", () => {
  it.effect("receiveBatch returns as soon as it has maxMessages", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (const value of numbers(7)) plain(value)
      yield* settle
      assert.deepStrictEqual(valuesOf(yield* consumer.receiveBatch({ maxMessages: 5 })), numbers(5))
      const waiting = yield* start(consumer.receiveBatch({ maxMessages: 3, maxWait: "1 hour" }))
      yield* settle
      assert.isUndefined(waiting.pollUnsafe())
      plain("7")
      yield* settle
      const batch = yield* Fiber.join(waiting)
      assert.deepStrictEqual(valuesOf(batch), ["5", "6", "7"])
      yield* consumer.ackCumulative(batch[2])
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("receiveBatch returns after maxWait, with what has arrived or empty", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const expected of [["a", "b"], []]) {
        const waiting = yield* start(consumer.receiveBatch({ maxWait: "1 second" }))
        if (expected.length > 0) {
          plain("a")
          yield* TestClock.adjust("600 millis")
          plain("b")
          yield* TestClock.adjust("399 millis")
        } else {
          yield* TestClock.adjust("999 millis")
        }
        assert.isUndefined(waiting.pollUnsafe())
        yield* TestClock.adjust("1 millis")
        assert.deepStrictEqual(valuesOf(yield* Fiber.join(waiting)), expected)
      }
    }))

  it.effect("receiveBatch stops at maxBytes, and returns a larger message alone", () =>
    Effect.gen(function*() {
      const { chunk, consume, plain } = yield* stage()
      const consumer = yield* consume()
      const large = "x".repeat(15)
      for (const value of ["1234", "5678", "90"]) plain(value)
      for (const id of [0, 1]) chunk("u", id, [large, large])
      plain("end")
      yield* settle
      const options = { maxBytes: 10, maxWait: "1 second" } as const
      assert.deepStrictEqual(valuesOf(yield* consumer.receiveBatch(options)), ["1234", "5678", "90"])
      assert.deepStrictEqual(valuesOf(yield* consumer.receiveBatch(options)), [large + large])
      assert.deepStrictEqual(yield* rest(consumer), ["end"])
    }))

  it.effect("an interrupted receiveBatch puts its messages back in order", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (const value of numbers(3)) plain(value)
      const waiting = yield* start(consumer.receiveBatch({ maxMessages: 5, maxWait: "1 hour" }))
      yield* settle
      plain("3")
      yield* settle
      yield* Fiber.interrupt(waiting)
      assert.deepStrictEqual(yield* rest(consumer), numbers(4))
      assertPermits(broker, 10)
    }))

  it.effect("interrupting receiveBatch at any moment delivers every message once", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 20 })
      const seen: Array<string> = []
      for (let round = 0; round < 200; round++) {
        const waiting = yield* start(consumer.receiveBatch({ maxMessages: 1 + (round % 4), maxWait: "1 hour" }))
        for (let i = 0; i < round % 3; i++) yield* Effect.yieldNow
        plain(String(round))
        for (let i = 0; i < round % 5; i++) yield* Effect.yieldNow
        const interrupting = yield* start(Fiber.interrupt(waiting))
        yield* settle
        yield* Fiber.join(interrupting)
        const exit = waiting.pollUnsafe()!
        if (Exit.isSuccess(exit)) seen.push(...valuesOf(exit.value))
      }
      seen.push(...yield* rest(consumer))
      assert.deepStrictEqual(seen, numbers(200))
    }), 60_000)

  it.effect("closing fails a waiting and a later receiveBatch with AlreadyClosedError", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume({ type: "shared" }), scope)
      plain("a")
      const waiting = yield* start(Effect.flip(consumer.receiveBatch({ maxWait: "1 hour" })))
      yield* settle
      yield* Scope.close(scope, Exit.void)
      for (const error of [yield* Fiber.join(waiting), yield* Effect.flip(consumer.receiveBatch())]) {
        assert.strictEqual(error.reason._tag, "AlreadyClosedError")
      }
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))

  it.effect("on a terminated topic, receiveBatch returns the last messages and then fails", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      plain("a")
      const waiting = yield* start(consumer.receiveBatch({ maxWait: "1 hour" }))
      yield* settle
      broker.terminate(topicName)
      const other = yield* consume({ subscription: "other", ackGrouping: { maxDelay: 0 } })
      yield* other.ack(yield* other.receive)
      yield* settle
      // The broker reports the end only when all is acknowledged, so this call waits for maxWait.
      yield* TestClock.adjust("1 hour")
      const batch = yield* Fiber.join(waiting)
      yield* consumer.ackAll(batch)
      yield* settle
      assert.strictEqual((yield* Effect.flip(consumer.receiveBatch())).reason._tag, "TopicTerminatedError")
      assert.strictEqual((yield* Effect.flip(other.receiveBatch())).reason._tag, "TopicTerminatedError")
    }))

  it.effect("the ack timeout starts only when receiveBatch returns its messages", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackTimeout: "1 second" })
      plain("a")
      const waiting = yield* start(consumer.receiveBatch({ maxWait: "5 seconds" }))
      for (let i = 0; i < 10; i++) yield* TestClock.adjust("500 millis")
      const batch = yield* Fiber.join(waiting)
      yield* TestClock.adjust("900 millis")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* consumer.ackAll(batch)
      plain("b")
      const interrupted = yield* start(consumer.receiveBatch({ maxWait: "1 hour" }))
      yield* settle
      yield* Fiber.interrupt(interrupted)
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assert.deepStrictEqual(yield* rest(consumer), ["b"])
    }))

  it.effect("invalid receiveBatch limits fail with InvalidConfigError", () =>
    Effect.gen(function*() {
      const { consume } = yield* stage()
      const consumer = yield* consume()
      for (const options of [{ maxMessages: 0 }, { maxBytes: -1 }, { maxWait: "soon" as never }]) {
        assert.strictEqual((yield* Effect.flip(consumer.receiveBatch(options))).reason._tag, "InvalidConfigError")
      }
    }))
})
