/**
 * Brokers that reject, never respond or respond late, and contention for the memory limit. Each caller gets one typed
 * result, nothing leaks, and the broker isn't flooded with retries.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Exit, Fiber, Random, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as Consumer from "../../src/Consumer.ts"
import type { MessageId } from "../../src/MessageId.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import { Telemetry } from "../../src/Telemetry.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { bytesTopic, filled, noise, start, textTopic } from "../support/producing.ts"
import { uncaughtOf } from "../support/uncaught.ts"

const topic = textTopic.name
const all = { concurrency: "unbounded" } as const
const texts = (count: number) => Array.from({ length: count }, (_, i) => `m${i}`)
const reasonOf = (error: PulsarError) => error.reason._tag
const creates = (broker: TestBroker.TestBroker) => broker.commands.filter(({ type }) => type === "PRODUCER").length
const payloads = (broker: TestBroker.TestBroker) =>
  broker.entries(topic).map(({ payload }) => new TextDecoder().decode(payload))

describe("Producer: rejected on a reconnect", () => {
  const terminal = [
    ["and is fenced", "ProducerFenced", "ProducerFencedError"],
    ["to a terminated topic", "TopicTerminatedError", "TopicTerminatedError"],
    ["with an incompatible schema", "IncompatibleSchema", "IncompatibleSchemaError"],
    ["to a deleted topic", "TopicNotFound", "TopicNotFoundError"]
  ] as const
  for (const [title, code, tag] of terminal) {
    it.effect(`a producer that reconnects ${title} fails all its sends with that error, and stops reconnecting`, () =>
      Effect.gen(function*() {
        const { broker, client, producer } = yield* start()
        const it = yield* producer({ topic: textTopic, batching: false, maxPendingMessages: 5 })
        broker.withholdReceipts()
        // Five sends are written, and five wait for a queue slot.
        const sending = yield* Effect.forkChild(Effect.forEach(texts(10), (text) => Effect.flip(it.send(text)), all))
        const flush = yield* Effect.forkChild(Effect.flip(it.flush))
        yield* broker.received("SEND", { count: 5 })
        broker.on("PRODUCER", "always", TestBroker.replyError(code, "no more"))
        broker.unload(topic)
        yield* TestClock.adjust("20 seconds")
        const errors = yield* Fiber.join(sending)
        assert.deepStrictEqual(errors.map(reasonOf), new Array(10).fill(tag))
        assert.strictEqual(new Set(errors).size, 1)
        assert.strictEqual(reasonOf(yield* Fiber.join(flush)), tag)
        assert.strictEqual(reasonOf(yield* Effect.flip(it.send("later"))), tag)
        assert.strictEqual(reasonOf(yield* Effect.flip(it.flush)), tag)
        assert.strictEqual(yield* client.memoryUsed, 0)
        assert.strictEqual(yield* it.pendingMessages, 0)
        const before = creates(broker)
        yield* TestClock.adjust("1 hour")
        assert.strictEqual(creates(broker), before)
      }))
  }

  it.effect("a producer that is rejected on every reconnect backs off, and recovers afterwards", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false, sendTimeout: "30 seconds" })
      broker.on("PRODUCER", "always", TestBroker.replyError("ServiceNotReady", "not now"))
      broker.unload(topic)
      const sending = yield* Effect.forkChild(Effect.flip(it.send("x")))
      yield* TestClock.adjust("10 minutes")
      assert.strictEqual(reasonOf(yield* Fiber.join(sending)), "TimeoutError")
      assert.isAtMost(creates(broker), 200)
      broker.clearScript()
      const later = yield* Effect.forkChild(it.send("y"))
      yield* TestClock.adjust("2 minutes")
      yield* Fiber.join(later)
      assert.deepStrictEqual(payloads(broker), ["y"])
    }))
})

describe("Producer: the cause of a timeout", () => {
  const lateText = Effect.fnUntraced(function*(send: Effect.Effect<unknown, PulsarError>) {
    const sending = yield* Effect.forkChild(Effect.flip(send))
    yield* TestClock.adjust("7 seconds")
    const error = yield* Fiber.join(sending)
    assert.strictEqual(reasonOf(error), "TimeoutError")
    return error.message
  })
  const options = { topic: textTopic, batching: false, sendTimeout: "5 seconds" } as const

  it.effect("a send's TimeoutError names the rejection that prevents reconnecting, but not after it has passed", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { backoff: { initial: "100 millis", max: "1 second" } } })
      const it = yield* producer(options)
      broker.on("PRODUCER", "always", TestBroker.replyError("AuthorizationError", "no permission"))
      broker.unload(topic)
      assert.include(yield* lateText(it.send("a")), "not connected (createProducer: no permission)")
      broker.clearScript()
      yield* TestClock.adjust("10 seconds")
      broker.withholdReceipts()
      assert.include(yield* lateText(it.send("b")), "publish rate limit")
    }))

  it.effect("a send's TimeoutError names the broker error that caused repeated resends", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer(options)
      broker.on("SEND", "always", TestBroker.replyError("PersistenceError", "not enough bookies"))
      assert.include(yield* lateText(it.send("a")), "not enough bookies")
    }))

  it.effect("a send's TimeoutError names the memory that another producer holds", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { memoryLimit: 1000 } })
      const [stuck, other] = [yield* producer({ ...options, sendTimeout: 0 }), yield* producer(options)]
      broker.withholdReceipts()
      yield* Effect.forkChild(stuck.send("x".repeat(900)))
      yield* broker.received("SEND")
      assert.match(yield* lateText(other.send("x".repeat(900))), /for memory: .* hold 900 bytes.*memoryLimit is 1000/)
      broker.releaseReceipts()
    }))
})

describe("Producer: the backlog quota", () => {
  const exception = TestBroker.replyError("ProducerBlockedQuotaExceededException", "quota")
  const hold = TestBroker.replyError("ProducerBlockedQuotaExceededError", "quota")
  const policyOf = (error: PulsarError) =>
    error.reason._tag === "QuotaExceededError" ? error.reason.policy : error.reason._tag

  it.effect("producer_exception fails Producer.make at once, and fails pending and new sends until the backlog shrinks", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({
        client: { backoff: { initial: "1 second", max: "1 second" } }
      })
      broker.on("PRODUCER", 1, exception)
      assert.strictEqual(policyOf(yield* Effect.flip(producer({ topic: textTopic }))), "producer_exception")
      assert.strictEqual(creates(broker), 1)

      const it = yield* producer({ topic: textTopic, batching: false })
      broker.withholdReceipts()
      const pending = yield* Effect.forkChild(Effect.forEach(texts(3), (text) => Effect.flip(it.send(text)), all))
      yield* broker.received("SEND", { count: 3 })
      broker.on("PRODUCER", "always", exception)
      broker.unload(topic)
      yield* TestClock.adjust("1500 millis")
      assert.deepStrictEqual((yield* Fiber.join(pending)).map(policyOf), new Array(3).fill("producer_exception"))
      assert.strictEqual(yield* client.memoryUsed, 0)
      const next = yield* Effect.forkChild(Effect.flip(it.send("next")))
      yield* TestClock.adjust("1500 millis")
      assert.strictEqual(policyOf(yield* Fiber.join(next)), "producer_exception")
      // The backlog has been consumed.
      broker.clearScript()
      broker.releaseReceipts()
      const later = yield* Effect.forkChild(it.send("later"))
      yield* TestClock.adjust("3 seconds")
      yield* Fiber.join(later)
      assert.strictEqual(payloads(broker).at(-1), "later")
    }))

  it.effect("with producer_exception a send triggers a reconnect early, while an idle producer keeps its backoff", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false })
      broker.on("PRODUCER", "always", exception)
      broker.unload(topic)
      yield* TestClock.adjust("3 minutes")
      assert.isBelow(creates(broker), 40)
      const outcome = Effect.gen(function*() {
        const sending = yield* Effect.forkChild(
          Effect.match(it.send("x"), { onFailure: policyOf, onSuccess: () => "sent" })
        )
        yield* TestClock.adjust("600 millis")
        return sending.pollUnsafe()
      })
      assert.deepStrictEqual(yield* outcome, Exit.succeed("producer_exception"))
      broker.clearScript()
      assert.deepStrictEqual(yield* outcome, Exit.succeed("sent"))
    }))

  it.effect("with producer_request_hold, Producer.make retries, and sends wait for the quota or time out", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { backoff: { initial: "1 second", max: "1 second" } } })
      for (const nth of [1, 2, 3]) broker.on("PRODUCER", nth, hold)
      const making = yield* Effect.forkChild(producer({ topic: textTopic, batching: false, sendTimeout: "20 seconds" }))
      yield* TestClock.adjust("5 seconds")
      const it = yield* Fiber.join(making)
      assert.strictEqual(creates(broker), 4)

      broker.on("PRODUCER", "always", hold)
      broker.unload(topic)
      const waits = yield* Effect.forkChild(it.send("waits"))
      yield* TestClock.adjust("10 seconds")
      assert.isUndefined(waits.pollUnsafe())
      broker.clearScript()
      yield* TestClock.adjust("3 seconds")
      yield* Fiber.join(waits)
      assert.deepStrictEqual(payloads(broker), ["waits"])

      broker.on("PRODUCER", "always", hold)
      broker.unload(topic)
      const late = yield* Effect.forkChild(Effect.flip(it.send("late")))
      yield* TestClock.adjust("25 seconds")
      assert.strictEqual(reasonOf(yield* Fiber.join(late)), "TimeoutError")
    }))

  it.effect("100 rejected Producer.make calls leave no producer on the broker", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const first = yield* Scope.make()
      yield* Scope.provide(producer({ topic: textTopic, name: "p" }), first)
      for (let i = 0; i < 100; i++) {
        if (i % 2 === 0) broker.on("PRODUCER", 1, exception)
        const error = yield* Effect.flip(Effect.scoped(producer({ topic: textTopic, name: "p" })))
        assert.include(["BusyError", "QuotaExceededError"], reasonOf(error))
      }
      assert.strictEqual(broker.stats(topic).publishers.length, 1)
      assert.deepStrictEqual(broker.connections.map(({ producers }) => producers.length), [1])
      yield* Scope.close(first, Exit.void)
      assert.strictEqual(broker.stats(topic).publishers.length, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))
})

describe("Producer: no receipts", () => {
  it.effect("each unconfirmed send fails within a second of its sendTimeout, and late receipts don't complete other sends", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false, sendTimeout: "10 seconds" })
      broker.withholdReceipts()
      const clock = yield* Clock.Clock
      const failing: Array<Fiber.Fiber<readonly [number, PulsarError], unknown>> = []
      for (let i = 0; i < 40; i++) {
        const begin = clock.currentTimeMillisUnsafe()
        failing.push(
          yield* Effect.forkChild(Effect.map(
            Effect.flip(it.send(`lost ${i}`)),
            (error) => [clock.currentTimeMillisUnsafe() - begin, error] as const
          ))
        )
        yield* TestClock.adjust("700 millis")
      }
      yield* TestClock.adjust("12 seconds")
      for (const fiber of failing) {
        const [took, error] = yield* Fiber.join(fiber)
        assert.isTrue(error.reason._tag === "TimeoutError" && error.reason.afterMillis === 10_000)
        assert.isTrue(took >= 10_000 && took <= 11_000, `${took}`)
      }
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(broker.connectionCount, 1)
      const later = yield* Effect.forkChild(Effect.forEach(texts(5), (text) => it.send(text), all))
      yield* broker.received("SEND", { count: 45 })
      broker.releaseReceipts()
      const ids = (yield* Fiber.join(later)) as ReadonlyArray<MessageId>
      const stored = broker.entries(topic)
      ids.forEach(({ entryId }, i) => {
        const entry = stored.find((one) => one.entryId === entryId)
        assert.strictEqual(new TextDecoder().decode(entry!.payload), `m${i}`)
      })
      assert.strictEqual(broker.connectionCount, 1)
    }))
})

describe("Producer: the memory limit", () => {
  it.effect("200 concurrent 64 KiB sends complete within a memoryLimit of 1 MiB", () =>
    Effect.gen(function*() {
      const limit = 1024 * 1024
      const { broker, client, producer } = yield* start({ client: { memoryLimit: limit } })
      const options = {
        topic: bytesTopic,
        sending: "auto",
        batching: { maxDelay: 0 },
        maxMessageSize: 100_000
      } as const
      const producers = [yield* producer(options), yield* producer(options)]
      let peak = 0
      let done = 0
      const watch = Effect.map(client.memoryUsed, (used) => {
        peak = Math.max(peak, used)
      })
      const sending = yield* Effect.forkChild(Effect.forEach(
        Array.from({ length: 200 }, (_, i) => i),
        (i) =>
          producers[i % 2].send(filled(65_536)).pipe(
            Effect.tap(watch),
            Effect.tap(() => Effect.sync(() => done++))
          ),
        all
      ))
      // Also send one chunked message that is larger than the whole memory limit.
      const large = yield* Effect.forkChild(producers[0].send(noise(3 * limit)))
      // Each turn is a millisecond and completes some entries, so 1000 turns are enough unless the sends stall.
      for (let turn = 0; turn < 1000 && (done < 200 || large.pollUnsafe() === undefined); turn++) {
        yield* watch
        yield* TestClock.adjust("1 millis")
      }
      assert.strictEqual(done, 200)
      yield* Fiber.join(sending)
      yield* Fiber.join(large)
      assert.isTrue(peak > limit / 2 && peak <= limit, `${peak}`)
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(broker.entries(bytesTopic.name).reduce((sum, { messages }) => sum + messages, 0), 200 + 32)
    }))

  it.effect(
    "10,000 sends that are interrupted at random release all their memory and queue slots",
    () =>
      Effect.gen(function*() {
        const { broker, client, producer } = yield* start({ client: { memoryLimit: 20_000 } })
        const plain = yield* producer({ topic: bytesTopic, batching: { maxDelay: 0 }, maxPendingMessages: 50 })
        const chunked = yield* producer({
          topic: bytesTopic,
          sending: "chunk",
          maxMessageSize: 400,
          maxPendingMessages: 50
        })
        const keyed = yield* producer({
          topic: bytesTopic,
          batching: { byKey: true, maxDelay: 0 },
          maxPendingMessages: 50
        })
        let count = 0
        while (count < 10_000) {
          broker.withholdReceipts()
          const fibers: Array<Fiber.Fiber<unknown, PulsarError>> = []
          for (let i = 0; i < 500; i++, count++) {
            const it = [plain, chunked, keyed][count % 3]
            const size = yield* Random.nextIntBetween(0, 1500)
            fibers.push(yield* Effect.forkChild(it.send(filled(size), { key: `${size % 7}` })))
            if (i % 10 === 0) fibers[yield* Random.nextIntBetween(0, fibers.length - 1)].interruptUnsafe()
            if (i % 50 === 0) broker.releaseReceipts(5)
            if (i % 50 === 25) broker.withholdReceipts()
          }
          for (const fiber of fibers) if ((yield* Random.next) < 0.5) fiber.interruptUnsafe()
          assert.isAtMost(yield* client.memoryUsed, 20_000)
          broker.releaseReceipts()
          yield* TestClock.adjust("100 millis")
          for (const fiber of fibers) yield* Fiber.await(fiber)
        }
        for (const it of [plain, chunked, keyed]) {
          yield* it.flush
          assert.strictEqual(yield* it.pendingMessages, 0)
        }
        assert.strictEqual(yield* client.memoryUsed, 0)
        assert.deepStrictEqual(broker.violations, [])
      }),
    30_000
  )
})

describe("Producer: user callbacks that throw", () => {
  it.effect("a telemetry listener that throws doesn't affect sends, deliveries or acks", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      let heard = 0
      const throwing = Effect.provideService(Telemetry, () => {
        heard++
        throw new Error("a listener's fault")
      })
      const consumer = yield* Consumer.make({ topic: bytesTopic, subscription: "s" }).pipe(
        Effect.provideService(PulsarClient.PulsarClient, client),
        throwing
      )
      const it = yield* throwing(producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 100 }))
      const message = noise(350)
      yield* it.send(message)
      const received = yield* consumer.receive
      assert.strictEqual(Buffer.compare(received.value, message), 0)
      yield* consumer.ack(received)
      yield* consumer.flushAcks
      yield* broker.received("ACK")
      assert.isAbove(heard, 8)
      assert.strictEqual(yield* it.pendingMessages, 0)
    }))

  it.effect("a send's completion callback that throws doesn't affect other sends, their timeouts or the connection", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false, sendTimeout: "1 second" })
      const run = Effect.runCallbackWith(yield* Effect.context<never>())
      const fault = new Error("a caller's fault")
      const onExit = () => {
        throw fault
      }
      const seen = yield* uncaughtOf(Effect.gen(function*() {
        broker.withholdReceipts()
        run(it.send("a"), { onExit })
        const next = yield* Effect.forkChild(it.send("b"))
        yield* broker.received("SEND", { count: 2 })
        broker.releaseReceipts()
        yield* Fiber.join(next)
        broker.withholdReceipts()
        run(it.send("late"), { onExit })
        const late = yield* Effect.forkChild(Effect.flip(it.send("late, too")))
        yield* broker.received("SEND", { count: 4 })
        yield* TestClock.adjust("2 seconds")
        assert.strictEqual(reasonOf(yield* Fiber.join(late)), "TimeoutError")
        broker.releaseReceipts()
        yield* it.send("c")
      }))
      assert.deepStrictEqual(seen, [fault, fault])
      assert.deepStrictEqual(payloads(broker), ["a", "b", "late", "late, too", "c"])
      assert.strictEqual(broker.connectionCount, 1)
    }))
})
