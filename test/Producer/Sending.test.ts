/**
 * Queue limits, memory, timeouts, resends, receipts, flush and close, against a broker whose responses the test
 * controls.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Exit, Fiber, Random, Scheduler, Scope } from "effect"
import { TestClock } from "effect/testing"
import type { MessageId } from "../../src/MessageId.ts"
import * as Frame from "../../src/Protocol/frame.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { bytesTopic, filled, sends, start, textTopic } from "../support/producing.ts"

const reasonOf = (error: PulsarError) => error.reason._tag
const topic = textTopic.name
const all = { concurrency: "unbounded" } as const
const texts = (count: number, from = 0) => Array.from({ length: count }, (_, i) => `m${i + from}`)
const payloads = (broker: TestBroker.TestBroker) =>
  broker.entries(topic).map(({ payload }) => new TextDecoder().decode(payload))
const sequenceIds = (broker: TestBroker.TestBroker) => sends(broker).map(({ command }) => command.send!.sequenceId.low)

describe("Producer: queue and memory", () => {
  it.effect("at maxPendingMessages a send fails or waits, according to onQueueFull", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const fails = yield* producer({ topic: textTopic, batching: false, maxPendingMessages: 10, onQueueFull: "fail" })
      broker.withholdReceipts()
      const ten = yield* Effect.forkChild(Effect.forEach(texts(10), (text) => fails.send(text), all))
      yield* broker.received("SEND", { count: 10 })
      const error = yield* Effect.flip(fails.send("eleven"))
      assert.isTrue(error.reason._tag === "QueueFullError" && error.reason.bound === "maxPendingMessages")
      broker.releaseReceipts()
      assert.strictEqual((yield* Fiber.join(ten)).length, 10)
      assert.strictEqual(yield* fails.pendingMessages, 0)
      yield* fails.send("twelve")

      const waits = yield* producer({ topic: textTopic, batching: false, maxPendingMessages: 1 })
      broker.withholdReceipts()
      broker.clearLog()
      const three = yield* Effect.forkChild(Effect.forEach(texts(3), (text) => waits.send(text), all))
      yield* broker.received("SEND", { count: 1 })
      yield* Effect.yieldNow
      assert.strictEqual(sends(broker).length, 1)
      broker.releaseReceipts()
      const ids = (yield* Fiber.join(three)) as ReadonlyArray<MessageId>
      assert.isTrue(ids[0].entryId < ids[1].entryId && ids[1].entryId < ids[2].entryId)
    }))

  it.effect("maxPendingMessages of 0 means no limit", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false, maxPendingMessages: 0, onQueueFull: "fail" })
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.forEach(texts(1000), (text) => it.send(text), all))
      yield* broker.received("SEND", { count: 1000 })
      assert.strictEqual(yield* it.pendingMessages, 1000)
      broker.releaseReceipts()
      assert.strictEqual((yield* Fiber.join(sending)).length, 1000)
    }))

  it.effect("all producers of a client share its memoryLimit", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 100 * 1024 } })
      const options = { topic: bytesTopic, batching: false, maxPendingMessages: 0, onQueueFull: "fail" } as const
      const one = yield* producer(options)
      const two = yield* producer(options)
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.forEach(
        Array.from({ length: 100 }, (_, i) => i % 2 === 0 ? one : two),
        (it) => it.send(filled(1024)),
        all
      ))
      yield* broker.received("SEND", { count: 100 })
      assert.strictEqual(yield* client.memoryUsed, 102_400)
      for (const it of [one, two]) {
        const error = yield* Effect.flip(it.send(filled(1)))
        assert.isTrue(error.reason._tag === "QueueFullError" && error.reason.bound === "memoryLimit")
      }
      broker.releaseReceipts()
      yield* Fiber.join(sending)
      assert.strictEqual(yield* client.memoryUsed, 0)
      yield* one.send(filled(1))
    }))

  it.effect("a send waits for memory that another producer holds, and an interrupted one uses no sequence id", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 1024 } })
      const one = yield* producer({ topic: bytesTopic, batching: false })
      const two = yield* producer({ topic: bytesTopic, batching: false })
      broker.withholdReceipts()
      const first = yield* Effect.forkChild(one.send(filled(1100)))
      yield* broker.received("SEND")
      const gone = yield* Effect.forkChild(two.send(filled(5)))
      const second = yield* Effect.forkChild(two.send(filled(6)))
      yield* Effect.yieldNow
      yield* Fiber.interrupt(gone)
      assert.strictEqual(sends(broker).length, 1)
      assert.strictEqual(yield* client.memoryUsed, 1100)
      broker.releaseReceipts()
      yield* Fiber.join(first)
      yield* Fiber.join(second)
      assert.deepStrictEqual(sends(broker).map(({ payloadSize }) => payloadSize), [1100, 6])
      assert.strictEqual(sends(broker)[1].command.send!.sequenceId.low, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("3000 sends that are interrupted at random leave no pending message and no reserved memory", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 5000 } })
      const it = yield* producer({ topic: bytesTopic, sending: "auto", maxMessageSize: 300, maxPendingMessages: 20 })
      for (let round = 0; round < 20; round++) {
        broker.withholdReceipts()
        const fibers: Array<Fiber.Fiber<unknown, PulsarError>> = []
        for (let i = 0; i < 150; i++) {
          fibers.push(yield* Effect.forkChild(it.send(filled(yield* Random.nextIntBetween(0, 1000)))))
        }
        yield* Effect.yieldNow
        for (const fiber of fibers) {
          if (yield* Random.nextBoolean) fiber.interruptUnsafe()
          if ((yield* Random.next) < 0.1) broker.releaseReceipts(3)
        }
        broker.releaseReceipts()
        yield* TestClock.adjust("1 second")
        for (const fiber of fibers) yield* Fiber.await(fiber)
      }
      yield* it.flush
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.deepStrictEqual(broker.violations, [])
    }))
})

describe("Producer: timeouts", () => {
  it.effect("sendTimeout fails only the overdue sends, and their late receipts are ignored", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false, sendTimeout: "1 second" })
      broker.withholdReceipts()
      const one = yield* Effect.forkChild(Effect.flip(it.send("0 ms")))
      yield* TestClock.adjust("500 millis")
      const two = yield* Effect.forkChild(Effect.flip(it.send("500 ms")))
      yield* TestClock.adjust("400 millis")
      const three = yield* Effect.forkChild(it.send("900 ms"))
      yield* TestClock.adjust("250 millis")
      assert.strictEqual(reasonOf(yield* Fiber.join(one)), "TimeoutError")
      assert.isUndefined(two.pollUnsafe())
      yield* TestClock.adjust("500 millis")
      assert.strictEqual(reasonOf(yield* Fiber.join(two)), "TimeoutError")
      assert.isUndefined(three.pollUnsafe())
      broker.releaseReceipts()
      const id = (yield* Fiber.join(three)) as MessageId
      assert.strictEqual(id.entryId, broker.entries(topic)[2].entryId)
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("a batch that times out fails each of its sends with a TimeoutError", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxMessages: 10 }, sendTimeout: "1 second" })
      broker.on("SEND", 1, TestBroker.drop)
      const errors = yield* Effect.forkChild(Effect.forEach(texts(10), (text) => Effect.flip(it.send(text)), all))
      yield* broker.received("SEND")
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual((yield* Fiber.join(errors)).map(reasonOf), new Array(10).fill("TimeoutError"))
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("sendTimeout of 0 or infinity never times out, and closing without a broker still completes", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      for (const sendTimeout of [0, Infinity] as const) {
        const scope = yield* Scope.make()
        const it = yield* Scope.provide(producer({ topic: textTopic, batching: false, sendTimeout }), scope)
        broker.withholdReceipts()
        const sending = yield* Effect.forkChild(Effect.flip(it.send("x")))
        yield* TestClock.adjust("1 hour")
        assert.isUndefined(sending.pollUnsafe())
        yield* broker.stop
        const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void))
        yield* TestClock.adjust("31 seconds")
        yield* Fiber.join(closing)
        assert.strictEqual(reasonOf(yield* Fiber.join(sending)), "AlreadyClosedError")
        broker.releaseReceipts()
        yield* broker.start
      }
    }))

  it.effect("sendTimeout isn't affected by jumps of the wall clock", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const clock = yield* Clock.Clock
      let offset = 0
      const jumping: Clock.Clock = {
        ...clock,
        sleep: (duration) => clock.sleep(duration),
        currentTimeMillisUnsafe: () => clock.currentTimeMillisUnsafe() + offset
      }
      const it = yield* Effect.provideService(
        producer({ topic: textTopic, batching: false, sendTimeout: "10 seconds" }),
        Clock.Clock,
        jumping
      )
      broker.withholdReceipts()
      for (const jump of [-3_600_000, 3_600_000]) {
        const sending = yield* Effect.forkChild(Effect.flip(it.send("x")))
        yield* TestClock.adjust("1 second")
        offset += jump
        yield* TestClock.adjust("8 seconds")
        assert.isUndefined(sending.pollUnsafe())
        yield* TestClock.adjust("2 seconds")
        assert.strictEqual(reasonOf(yield* Fiber.join(sending)), "TimeoutError")
      }
      offset = 7_200_000
      yield* Effect.forkChild(it.send("y"))
      yield* broker.received("SEND", { count: 3 })
      // The message's publish time does follow the wall clock.
      assert.strictEqual(
        Uint64.toNumber(sends(broker)[2].metadata!.publishTime),
        clock.currentTimeMillisUnsafe() + offset
      )
      broker.releaseReceipts()
    }))

  it.effect("sendAll times out only after none of its messages has made progress for sendTimeout", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({
        topic: textTopic,
        batching: { maxMessages: 1 },
        maxPendingMessages: 2,
        sendTimeout: "10 seconds"
      })
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.flip(it.sendAll(texts(10))))
      for (let i = 0; i < 5; i++) {
        yield* TestClock.adjust("8 seconds")
        broker.releaseReceipts(1)
      }
      yield* TestClock.adjust("9 seconds")
      assert.isUndefined(sending.pollUnsafe())
      yield* TestClock.adjust("2 seconds")
      assert.strictEqual(reasonOf(yield* Fiber.join(sending)), "TimeoutError")
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("send and flush time out during an outage, and a send from the error handler succeeds", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      for (const batching of [false, undefined] as const) {
        const it = yield* producer({ topic: textTopic, batching, sendTimeout: "1 second" })
        yield* broker.stop
        const retried = yield* Effect.forkChild(
          it.send("lost").pipe(Effect.catch((error) =>
            Effect.andThen(
              broker.start,
              Effect.map(it.send(`again after ${reasonOf(error)}`), () => "sent")
            )
          ))
        )
        const flush = yield* Effect.forkChild(Effect.flip(it.flush))
        yield* TestClock.adjust("1100 millis")
        assert.strictEqual(reasonOf(yield* Fiber.join(flush)), "TimeoutError")
        yield* TestClock.adjust("900 millis")
        assert.strictEqual(yield* Fiber.join(retried), "sent")
      }
      assert.deepStrictEqual(payloads(broker), new Array(2).fill("again after TimeoutError"))
    }))
})

describe("Producer: resends and receipts", () => {
  it.effect("unconfirmed messages are resent with identical bytes after a reconnect, before later sends", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { recordBodies: true } })
      const it = yield* producer({ topic: textTopic, batching: false })
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.forEach(texts(20), (text) => it.send(text), all))
      const before = yield* broker.received("SEND", { count: 20 })
      broker.releaseReceipts(5)
      while ((yield* it.pendingMessages) > 15) yield* Effect.yieldNow
      broker.clearLog()
      yield* broker.stop
      const later = yield* Effect.forkChild(it.send("later"))
      yield* broker.start
      broker.releaseReceipts()
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(sending)
      yield* Fiber.join(later)
      const again = sends(broker)
      assert.deepStrictEqual(sequenceIds(broker), Array.from({ length: 16 }, (_, i) => i + 5))
      again.slice(0, 15).forEach(({ body }, i) => assert.strictEqual(Buffer.compare(body!, before[i + 5].body!), 0))
      const opened = broker.commands.findIndex(({ type }) => type === "PRODUCER")
      assert.isTrue(opened >= 0 && opened < broker.commands.findIndex(({ type }) => type === "SEND"))
      const { producer: command } = broker.commands[opened].command
      assert.deepStrictEqual(
        [command!.producerName, command!.userProvidedProducerName, command!.epoch.low],
        [it.name, false, 1]
      )
    }))

  it.effect("a send succeeds despite a PersistenceError and ServiceNotReady on the reconnect", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false })
      broker.on("SEND", 1, TestBroker.replyError("PersistenceError", "disk"))
      for (const nth of [1, 2, 3]) broker.on("PRODUCER", nth, TestBroker.replyError("ServiceNotReady", "loading"))
      const sending = yield* Effect.forkChild(it.send("x"))
      yield* TestClock.adjust("10 seconds")
      yield* Fiber.join(sending)
      assert.deepStrictEqual(payloads(broker), ["x"])
      assert.strictEqual(broker.commands.filter(({ type }) => type === "PRODUCER").length, 5)
    }))

  const receipt = (broker: TestBroker.TestBroker, sequenceId: number, producerId = 0) =>
    broker.connections[0].send({
      type: Frame.CommandType.SEND_RECEIPT,
      sendReceipt: { producerId, sequenceId, messageId: { ledgerId: 9, entryId: sequenceId } }
    })

  it.effect("late receipts and errors are ignored, and a receipt that skips a message causes a reconnect and resend", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false, initialSequenceId: 4 })
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.forEach(texts(3), (text) => it.send(text), all))
      yield* broker.received("SEND", { count: 3 })
      receipt(broker, 4)
      receipt(broker, 5, 77)
      broker.connections[0].send({
        type: Frame.CommandType.SEND_ERROR,
        sendError: { producerId: 0, sequenceId: 4, error: 22, message: "late" }
      })
      yield* Effect.yieldNow
      assert.strictEqual(yield* it.pendingMessages, 3)
      receipt(broker, 5)
      while ((yield* it.pendingMessages) > 2) yield* Effect.yieldNow
      assert.strictEqual(yield* it.lastSequenceId, 5)
      broker.clearLog()
      receipt(broker, 7)
      yield* TestClock.adjust("5 seconds")
      yield* broker.received("SEND", { count: 2 })
      assert.deepStrictEqual(sequenceIds(broker), [6, 7])
      assert.strictEqual(broker.connectionCount, 2)
      broker.releaseReceipts()
      assert.strictEqual((yield* Fiber.join(sending)).length, 3)
    }))
})

describe("Producer: flush and close", () => {
  it.effect("a sender can flush at its receipt, although an earlier sender of its batch closes the producer at its own", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const scope = yield* Scope.make()
      const it = yield* Scope.provide(producer({ topic: textTopic, batching: { maxMessages: 2 } }), scope)
      yield* Effect.all([
        Effect.andThen(it.send("a"), Scope.close(scope, Exit.void)),
        Effect.andThen(it.send("b"), it.flush)
      ], all)
    }).pipe(Effect.exit, Effect.map((exit) => assert.deepStrictEqual(exit, Exit.void))))

  it.effect("flush waits for all earlier sends, whether in flight or queued, and not for later ones", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const now = { startImmediately: true } as const
      for (const batching of [false, { maxMessages: 1, maxDelay: "20 seconds" }] as const) {
        const it = yield* producer({ topic: textTopic, batching, maxPendingMessages: 4 })
        const before = broker.entries(topic).length
        yield* it.flush
        broker.withholdReceipts()
        const sending = yield* Effect.forkChild(Effect.forEach(texts(10), (text) => it.send(text), all), now)
        const flushes = yield* Effect.forkChild(Effect.all([it.flush, it.flush], all), now)
        const later = yield* Effect.forkChild(Effect.forEach(texts(5), (text) => it.send(text), all), now)
        // The queue has four slots: some sends are in flight, and the others are in the wait queue.
        for (const count of [4, 8, 12]) {
          while (broker.entries(topic).length < before + count) yield* Effect.yieldNow
          assert.isUndefined(flushes.pollUnsafe())
          broker.releaseReceipts(count === 12 ? 2 : 4)
        }
        yield* Fiber.join(flushes)
        yield* Fiber.join(sending)
        assert.isUndefined(later.pollUnsafe())
        broker.releaseReceipts()
        yield* it.flush
        yield* Fiber.join(later)
      }
    }))

  it.effect("closing a producer flushes its batch, waits for receipts, and rejects later sends and flushes", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const scope = yield* Scope.make()
      const it = yield* Scope.provide(
        producer({ topic: textTopic, batching: { maxMessages: 5, maxDelay: "9 seconds" }, sendTimeout: "10 seconds" }),
        scope
      )
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.forEach(texts(8), (text) => it.send(text), all))
      yield* broker.received("SEND")
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void))
      yield* broker.received("SEND", { count: 2 })
      assert.strictEqual(reasonOf(yield* Effect.flip(it.send("late"))), "AlreadyClosedError")
      broker.releaseReceipts()
      yield* Fiber.join(closing)
      assert.strictEqual((yield* Fiber.join(sending)).length, 8)
      assert.strictEqual(broker.stats(topic).publishers.length, 0)
      assert.strictEqual(reasonOf(yield* Effect.flip(it.send("late"))), "AlreadyClosedError")
      assert.strictEqual(reasonOf(yield* Effect.flip(it.flush)), "AlreadyClosedError")
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("closing a producer without receipts or without a broker fails the pending sends and completes", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      for (const reachable of [true, false]) {
        const scope = yield* Scope.make()
        const it = yield* Scope.provide(
          producer({ topic: textTopic, batching: false, sendTimeout: "10 seconds" }),
          scope
        )
        broker.withholdReceipts()
        const sending = yield* Effect.forkChild(Effect.forEach(texts(3), (text) => Effect.flip(it.send(text)), all))
        yield* Effect.yieldNow
        if (!reachable) yield* broker.stop
        const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void))
        yield* TestClock.adjust("11 seconds")
        yield* Fiber.join(closing)
        for (const error of yield* Fiber.join(sending)) {
          assert.include(["TimeoutError", "AlreadyClosedError"], reasonOf(error))
        }
        assert.strictEqual(yield* client.memoryUsed, 0)
        broker.releaseReceipts()
      }
    }))

  it.effect("closing a producer during an outage waits for a reconnect only if it has pending sends", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({
        client: { backoff: { initial: "2 seconds", max: "2 seconds" } }
      })
      const idle = yield* Scope.make()
      yield* Scope.provide(producer({ topic: textTopic }), idle)
      const busy = yield* Scope.make()
      const it = yield* Scope.provide(producer({ topic: textTopic, sendTimeout: "30 seconds" }), busy)
      yield* broker.stop
      const sending = yield* Effect.forkChild(Effect.forEach(texts(3), (text) => it.send(text), all))
      yield* Effect.yieldNow
      yield* Scope.close(idle, Exit.void)
      const closing = yield* Effect.forkChild(Scope.close(busy, Exit.void))
      yield* TestClock.adjust("5 seconds")
      assert.isUndefined(closing.pollUnsafe())
      assert.strictEqual(reasonOf(yield* Effect.flip(it.send("late"))), "AlreadyClosedError")
      yield* broker.start
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual((yield* Fiber.join(sending)).length, 3)
      yield* Fiber.join(closing)
      assert.strictEqual(broker.stats(topic).publishers.length, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("flush waits for all partitions even if one fails, and all partitions close concurrently", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic(topic, 5)
      const scope = yield* Scope.make()
      let turn = 0
      const options = {
        topic: textTopic,
        batching: false,
        sendTimeout: "10 seconds",
        routing: () => turn++ % 5
      } as const
      const it = yield* Scope.provide(producer(options), scope)
      broker.on("SEND", 1, TestBroker.replyError("NotAllowedError", "no"))
      broker.on("SEND", 2, TestBroker.delay("5 seconds"))
      const now = { startImmediately: true } as const
      const two = yield* Effect.forkChild(Effect.forEach(texts(2), (text) => Effect.exit(it.send(text)), all), now)
      const flush = yield* Effect.forkChild(Effect.flip(it.flush), now)
      yield* TestClock.adjust("4 seconds")
      assert.isUndefined(flush.pollUnsafe())
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(two)
      yield* Fiber.join(flush)

      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.forEach(texts(5), (text) => Effect.flip(it.send(text)), all))
      yield* broker.received("SEND", { count: 7 })
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void))
      yield* Effect.yieldNow
      const late = yield* Effect.forEach(texts(5), (text) => Effect.flip(it.send(text)), all)
      assert.deepStrictEqual(late.map(reasonOf), new Array(5).fill("AlreadyClosedError"))
      yield* TestClock.adjust("11 seconds")
      yield* Fiber.join(closing)
      yield* Fiber.join(sending)
    }))

  it.live("interrupting Producer.make at any step leaves no producer on the broker", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const scope = yield* Scope.make()
      for (let steps = 0; steps < 120; steps++) {
        // Yield after every few operations, so that the creation can be interrupted at any step.
        const making = yield* Effect.forkChild(
          producer({ topic: textTopic }).pipe(
            Scope.provide(scope),
            Effect.provideService(Scheduler.MaxOpsBeforeYield, 3)
          ),
          { startImmediately: true }
        )
        yield* broker.received("PRODUCER", { count: steps + 1 })
        for (let i = 0; i < steps; i++) yield* Effect.yieldNow
        yield* Fiber.interrupt(making)
        if (making.pollUnsafe()?._tag === "Success") break
      }
      yield* Scope.close(scope, Exit.void)
      assert.strictEqual(broker.stats(topic).publishers.length, 0)
    }))

  it.effect("a send made during the reconnect backoff is written on the new connection", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { backoff: { initial: "5 seconds", max: "5 seconds" } } })
      for (const batching of [false, undefined] as const) {
        const it = yield* producer({ topic: textTopic, batching })
        yield* Effect.yieldNow
        broker.unload(topic)
        const sending = yield* Effect.forkChild(it.send("x"))
        yield* TestClock.adjust("7 seconds")
        yield* Fiber.join(sending)
      }
      assert.deepStrictEqual(payloads(broker), ["x", "x"])
    }))
})
