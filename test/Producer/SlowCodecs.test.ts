/**
 * Slow or hanging codecs: sends keep the order of their calls, and no send stalls forever.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Effect, Exit, Fiber, Scheduler, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../src/Codec.ts"
import { EncodeError } from "../../src/PulsarError.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { start, textTopic } from "../support/producing.ts"

const all = { concurrency: "unbounded" } as const
const payloads = (broker: TestBroker.TestBroker) =>
  broker.entries(textTopic.name).map(({ payload }) => new TextDecoder().decode(payload))

/**
 * A codec for which `300 x` takes 300 ms, `bad` fails after 10 ms, and `never` hangs uninterruptibly. Other values
 * encode at once.
 */
const slow: Codec.Codec<string> = {
  ...Codec.string,
  encode: (value) => {
    const millis = /^\d+/.exec(value)?.[0]
    if (value === "never") return Effect.uninterruptible(Effect.never)
    if (value === "bad") return Effect.andThen(Effect.sleep(10), Effect.fail(new EncodeError({ message: "bad" })))
    return millis === undefined
      ? Codec.string.encode(value)
      : Effect.andThen(Effect.sleep(Number(millis)), Codec.string.encode(value))
  }
}
const topic = Topic.make(textTopic.name, { codec: slow })

describe("Producer: slow codecs", () => {
  it.effect("sends keep their call order, however long each value takes to encode", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic, batching: false })
      const values = ["a", "300 b", "c", "bad", "100 d", "e", "200 f"]
      const sending = yield* Effect.forkChild(
        Effect.forEach(values, (value) => Effect.exit(it.send(value)), all)
      )
      const together = yield* Effect.forkChild(it.sendAll(["g", "50 h", "i"]))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(sending)
      yield* Fiber.join(together)
      assert.deepStrictEqual(payloads(broker), ["a", "300 b", "c", "100 d", "e", "200 f", "g", "50 h", "i"])
    }))

  it.effect("a hanging encode blocks later sends only until it is interrupted or times out", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic, batching: false, sendTimeout: "5 seconds" })
      const first = yield* Effect.forkChild(it.send("never"))
      yield* Effect.yieldNow
      const others = yield* Effect.forkChild(
        Effect.forEach(["never", "too late"], (value) => Effect.flip(it.send(value)), all)
      )
      yield* TestClock.adjust("1 second")
      const last = yield* Effect.forkChild(it.send("x"))
      yield* Effect.yieldNow
      yield* Fiber.interrupt(first)
      yield* TestClock.adjust("3 seconds")
      assert.isUndefined(last.pollUnsafe())
      yield* TestClock.adjust("1800 millis")
      const errors = yield* Fiber.join(others)
      assert.deepStrictEqual(errors.map(({ reason }) => reason.message.split(". ")[0]), [
        "encoding the value took more than 5000 ms",
        "waited 5000 ms behind a value that is being encoded"
      ])
      yield* Fiber.join(last)
      assert.deepStrictEqual(payloads(broker), ["x"])
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("values that encode slowly are still batched", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic })
      const values = Array.from({ length: 100 }, (_, i) => `${i % 7} ${i}`)
      const sending = yield* Effect.forkChild(Effect.forEach(values, (value) => it.send(value), all))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(sending)
      assert.isAtMost(broker.entries(textTopic.name).length, 10)
    }))

  it.effect("flush and closing the producer wait for a value that is being encoded", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const scope = yield* Scope.make()
      const it = yield* Scope.provide(producer({ topic, batching: { maxDelay: "20 seconds" } }), scope)
      const first = yield* Effect.forkChild(it.send("300 a"), { startImmediately: true })
      const flush = yield* Effect.forkChild(it.flush, { startImmediately: true })
      yield* TestClock.adjust("200 millis")
      assert.isUndefined(flush.pollUnsafe())
      yield* TestClock.adjust("100 millis")
      yield* Fiber.join(flush)
      yield* Fiber.join(first)
      const second = yield* Effect.forkChild(it.send("300 b"), { startImmediately: true })
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
      assert.strictEqual((yield* Effect.flip(it.send("c"))).reason._tag, "AlreadyClosedError")
      yield* TestClock.adjust("300 millis")
      yield* Fiber.join(second)
      yield* Fiber.join(closing)
      assert.deepStrictEqual(payloads(broker), ["300 a", "300 b"])
    }))

  it.effect("flush fails with the EncodeError of a send that it waits for", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const it = yield* producer({ topic })
      const sending = yield* Effect.forkChild(Effect.flip(it.send("bad")), { startImmediately: true })
      const flush = yield* Effect.forkChild(Effect.flip(it.flush), { startImmediately: true })
      yield* TestClock.adjust("10 millis")
      assert.strictEqual((yield* Fiber.join(sending)).reason._tag, "EncodeError")
      assert.strictEqual((yield* Fiber.join(flush)).reason._tag, "EncodeError")
    }))

  it.live("interrupting a send at any step of its encoding doesn't block the next send", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const it = yield* producer({ topic, batching: false, sendTimeout: 0 })
      for (let steps = 0; steps < 60; steps++) {
        // Yield after every few operations, so that the send can be interrupted at any step.
        const gone = yield* Effect.forkChild(
          Effect.provideService(it.send("5 gone"), Scheduler.MaxOpsBeforeYield, 3),
          { startImmediately: true }
        )
        for (let i = 0; i < steps; i++) yield* Effect.yieldNow
        yield* Fiber.interrupt(gone)
        yield* it.send("next")
      }
    }))

  it.effect("sendTimeout starts at the call, or after encoding for a codec with hasOwnTimeout", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const clock = yield* Clock.Clock
      broker.withholdReceipts()
      const took = Effect.fnUntraced(function*(hasOwnTimeout: boolean) {
        const own = Topic.make(textTopic.name, { codec: { ...slow, hasOwnTimeout } })
        const it = yield* producer({ topic: own, batching: false, sendTimeout: "8 seconds" })
        const begin = clock.currentTimeMillisUnsafe()
        const error = yield* Effect.flip(it.send("7000 x"))
        assert.match(error.reason.message, /^no receipt within 8000 ms/)
        return (clock.currentTimeMillisUnsafe() - begin) / 1000
      })
      const both = yield* Effect.forkChild(Effect.all([took(false), took(true)], all))
      yield* TestClock.adjust("20 seconds")
      assert.deepStrictEqual((yield* Fiber.join(both)).map(Math.floor), [8, 15])
    }))

  it.effect("sendAll encodes its values concurrently, and times out when none of them makes progress", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic, sendTimeout: "5 seconds" })
      const values = Array.from({ length: 100 }, (_, i) => `2000 ${i}`)
      const sending = yield* Effect.forkChild(it.sendAll(values))
      yield* TestClock.adjust("15 seconds")
      yield* Fiber.join(sending)
      assert.strictEqual(broker.entries(textTopic.name)[0].messages, 100)
      const stuck = yield* Effect.forkChild(Effect.flip(it.sendAll(["1000 a", "never", "b"])))
      yield* TestClock.adjust("7 seconds")
      assert.include((yield* Fiber.join(stuck)).message, "encoding the value")
    }))

  it.effect("if one message of a sendAll is rejected, onUnsent doesn't claim that the others are certainly unsent", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic("partitioned", 2)
      const told: Array<boolean> = []
      const codec: Codec.Codec<string | null> = {
        ...Codec.nullable(Codec.string),
        onUnsent: (_, { isCertain }) => Effect.sync(() => void told.push(isCertain))
      }
      let partition = 1
      const it = yield* producer({
        topic: Topic.make("partitioned", { codec }),
        maxPendingMessages: 1,
        onQueueFull: "fail",
        batching: false,
        routing: () => partition++ % 2
      })
      broker.on("SEND", 1, TestBroker.drop)
      const stuck = yield* Effect.forkChild(Effect.exit(it.send(null)))
      yield* TestClock.adjust(1)
      // Partition 0 accepts the first message, and partition 1 rejects the tombstone.
      const error = yield* Effect.flip(it.sendAll(["stored", null]))
      yield* TestClock.adjust("31 seconds")
      yield* Fiber.join(stuck)
      assert.strictEqual(error.reason._tag, "QueueFullError")
      assert.deepStrictEqual(told, [false])
      assert.strictEqual(broker.entries("partitioned-partition-0").length, 1)
    }))

  it.effect("an asynchronous codec encodes each message once", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const ready = yield* Deferred.make<void>()
      let calls = 0
      const asking = Topic.make(textTopic.name, {
        codec: {
          ...Codec.string,
          encode: (value: string) =>
            Effect.suspend(() => {
              calls++
              return Effect.andThen(Deferred.await(ready), Codec.string.encode(value))
            })
        }
      })
      const it = yield* producer({ topic: asking, batching: false })
      const sending = yield* Effect.forkChild(it.sendAll(["a", "b"]))
      yield* Effect.yieldNow
      yield* Deferred.succeed(ready, undefined)
      yield* Fiber.join(sending)
      assert.strictEqual(calls, 2)
      assert.deepStrictEqual(payloads(broker), ["a", "b"])
    }))
})
