/** Ack receipts, batch index acknowledgements, and acknowledging by id. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Result, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as MessageId from "../../../../src/MessageId.ts"
import { CommandType as type } from "../../../../src/Protocol/frame.ts"
import type { PulsarError } from "../../../../src/PulsarError.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import {
  acksOf,
  anewOf,
  assertAllAcked,
  assertPermits,
  commandsOf,
  receive,
  redeliveriesOf,
  rest,
  settle,
  stage,
  valuesOf
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"
import { uncaughtOf } from "../../../support/uncaught.ts"

const letters = ["a", "b", "c"]
const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

const start = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

describe("ackReceipt", () => {
  it.effect("with ackReceipt, a group of acks waits for one ACK command's confirmation", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackReceipt: true })
      for (const value of letters) plain(value)
      for (const id of [0, 1, 2]) chunk("u", id, letters)
      const messages = yield* receive(consumer, 4)
      const fibers = yield* Effect.forEach(messages, (message) => start(consumer.ack(message)))
      yield* TestClock.adjust("99 millis")
      assert.deepStrictEqual(fibers.map((fiber) => fiber.pollUnsafe()), [undefined, undefined, undefined, undefined])
      yield* TestClock.adjust("1 millis")
      yield* Effect.forEach(fibers, (fiber) => Fiber.join(fiber))
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2, 3, 4, 5] }])
      assert.isTrue(Object.hasOwn(commandsOf(broker, "ACK")[0].ack!, "requestId"))
      assertAllAcked(broker)
      yield* TestClock.adjust("1 hour")
      assert.strictEqual(acksOf(broker).length, 1)
    }))

  it.effect("a throwing observer of one ack doesn't keep the group's other acks from completing", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackReceipt: true })
      for (const value of letters) plain(value)
      const [first, ...others] = yield* receive(consumer, 3)
      const fault = new Error("a caller's fault")
      const seen = yield* uncaughtOf(Effect.gen(function*() {
        Effect.runCallbackWith(yield* Effect.context<never>())(consumer.ack(first), {
          onExit: () => {
            throw fault
          }
        })
        const fibers = yield* Effect.forEach(others, (message) => start(consumer.ack(message)))
        yield* TestClock.adjust("100 millis")
        yield* Effect.forEach(fibers, (fiber) => Fiber.join(fiber))
      }))
      assert.deepStrictEqual(seen, [fault])
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("with ackReceipt, a repeated ack or ackCumulative is confirmed again", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      yield* consumer.ackCumulative(messages[1])
      yield* consumer.ackCumulative(messages[1])
      yield* consumer.ack(messages[2])
      yield* consumer.ack(messages[2])
      assert.deepStrictEqual(acksOf(broker), [{ upTo: 1 }, { upTo: 1 }, { ids: [2] }, { ids: [2] }])
      assertAllAcked(broker)
    }))

  it.effect("a refused ack fails with the broker's error, and can be repeated", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      plain("a")
      const message = yield* consumer.receive
      broker.on("ACK", 1, TestBroker.replyError("NotAllowedError", "not today"))
      const error = yield* Effect.flip(consumer.ack(message))
      assert.deepStrictEqual([error.operation, error.reason._tag], ["ack", "NotAllowedError"])
      assert.strictEqual(error.topic, topicName)
      yield* consumer.ack(message)
      assertAllAcked(broker)
    }))

  it.effect("an unanswered ack fails with TimeoutError, and is resent automatically", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      plain("a")
      const message = yield* consumer.receive
      broker.on("ACK", 1, TestBroker.drop)
      const fiber = yield* start(Effect.flip(consumer.ack(message)))
      yield* TestClock.adjust("29999 millis")
      assert.isUndefined(fiber.pollUnsafe())
      yield* TestClock.adjust("1 millis")
      const error = yield* Fiber.join(fiber)
      assert.deepStrictEqual([error.operation, error.reason._tag, error.isRetryable], ["ack", "TimeoutError", true])
      assert.include(error.message, "sent again")
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("an ack lost with its connection is resent before the first FLOW, and then completes", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      for (const value of letters) plain(value)
      const [a, b, c] = yield* receive(consumer, 3)
      broker.on("ACK", 1, TestBroker.closeSocket)
      const first = yield* start(consumer.ack(b))
      yield* settle
      const second = yield* start(consumer.ack(c))
      yield* settle
      assert.deepStrictEqual([first.pollUnsafe(), second.pollUnsafe()], [undefined, undefined])
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(first)
      yield* Fiber.join(second)
      const types = broker.commands.filter(({ connection }) => connection === 2).map(({ type }) => type)
      assert.isBelow(types.indexOf("ACK"), types.indexOf("FLOW"))
      // The acknowledged messages are not redelivered.
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      yield* consumer.ack(a)
      assertAllAcked(broker)
    }))

  it.effect("an ack during a long outage fails with TimeoutError, and is still sent after the reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackReceipt: true })
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      yield* broker.stop
      yield* settle
      const fiber = yield* start(Effect.flip(consumer.ackAll(messages)))
      yield* TestClock.adjust("31 seconds")
      const error = yield* Fiber.join(fiber)
      assert.strictEqual(error.reason._tag, "TimeoutError")
      assert.include(error.message, "not connected")
      yield* broker.start
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertAllAcked(broker)
    }))

  it.effect("closing waits for ack receipts, and fails them with AlreadyClosedError when disconnected", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      for (const connected of [true, false]) {
        plain("a")
        const scope = yield* Scope.make()
        const consumer = yield* Scope.provide(consume({ ackReceipt: true, ackGrouping: { maxDelay: "1 hour" } }), scope)
        const message = yield* consumer.receive
        const fiber = yield* start(Effect.exit(consumer.ack(message)))
        if (!connected) {
          yield* broker.stop
          yield* settle
        }
        yield* Scope.close(scope, Exit.void)
        const exit = yield* Fiber.join(fiber)
        assert.strictEqual(Exit.isSuccess(exit), connected)
        if (!connected) {
          const error = yield* Effect.flip(exit)
          assert.strictEqual(error.reason._tag, "AlreadyClosedError")
        } else {
          assertAllAcked(broker)
        }
      }
    }))

  it.effect("without ackReceipt, an ack lost in a topic unload is still resent", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      broker.on("ACK", 1, TestBroker.drop)
      yield* consumer.ackAll(messages)
      yield* TestClock.adjust("100 millis")
      broker.unload(topicName)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }, { ids: [0, 1, 2] }])
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertAllAcked(broker)
    }))

  it.effect("on a broker without ack receipts, ack completes when the command is sent", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      broker.on(
        "CONNECT",
        1,
        TestBroker.reply({ type: type.CONNECTED, connected: { serverVersion: "old", protocolVersion: 16 } })
      )
      const consumer = yield* consume({ type: "shared", ackReceipt: true })
      plain("a")
      const fiber = yield* start(consumer.ack(yield* consumer.receive))
      yield* TestClock.adjust("99 millis")
      assert.isUndefined(fiber.pollUnsafe())
      yield* TestClock.adjust("1 millis")
      yield* Fiber.join(fiber)
      assert.isFalse(Object.hasOwn(commandsOf(broker, "ACK")[0].ack!, "requestId"))
      assertAllAcked(broker)
    }))

  it.effect("without batchIndexAck, only the last ack of a batch waits for a receipt", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      batch(letters)
      const [a, b, c] = yield* receive(consumer, 3)
      yield* consumer.ackAll([a, b])
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(c)
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
    }))
})

/** The ack sets that each ACK carried, in binary, the highest message first. */
const setsOf = (broker: TestBroker.TestBroker) =>
  commandsOf(broker, "ACK").map(({ ack }) =>
    ack!.messageId.map(({ ackSet }) =>
      ackSet.map(({ high, low }) => ((BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)).toString(2)).join(",")
    )
  )

describe("batchIndexAck", () => {
  it.effect("batchIndexAck sends an ack set of the remaining messages, and a plain id for the last", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage({ batchIndexAcks: true })
      const consumer = yield* consume({ type: "shared", batchIndexAck: true })
      batch(numbers(10))
      const messages = yield* receive(consumer, 10)
      yield* consumer.ack(messages[0])
      yield* TestClock.adjust("100 millis")
      yield* consumer.ackAll(messages.slice(1, 9))
      yield* TestClock.adjust("100 millis")
      yield* consumer.ack(messages[9])
      yield* TestClock.adjust("100 millis")
      assert.deepStrictEqual(setsOf(broker), [["1111111110"], ["1000000000"], [""]])
      assertAllAcked(broker)
    }))

  it.effect("with batchIndexAck, a nack or reconnect redelivers only the unacknowledged messages of a batch", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage({ batchIndexAcks: true })
      const consumer = yield* consume({
        type: "shared",
        batchIndexAck: true,
        receiverQueueSize: 20,
        nackDelay: "1 second"
      })
      batch(numbers(70))
      const messages = yield* receive(consumer, 70)
      yield* consumer.ackAll(messages.slice(0, 65))
      yield* consumer.nack(messages[65])
      yield* TestClock.adjust("1 second")
      const again = yield* receive(consumer, 5)
      assert.deepStrictEqual(valuesOf(again), numbers(70).slice(65))
      assert.deepStrictEqual(yield* rest(consumer), [])
      // The next ack set builds on the ack set that the broker sent.
      yield* consumer.ack(again[0])
      yield* consumer.flushAcks
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      const third = yield* receive(consumer, 4)
      assert.deepStrictEqual(valuesOf(third), numbers(70).slice(66))
      yield* consumer.ackAll(third)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
      assertPermits(broker, 20)
    }))

  it.effect("batch index acks are sent after a reconnect, whether made offline or lost in flight", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage({ batchIndexAcks: true })
      const consumer = yield* consume({ batchIndexAck: true, ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      batch(numbers(5))
      const messages = yield* receive(consumer, 5)
      broker.on("ACK", 1, TestBroker.closeSocket)
      const lost = yield* start(consumer.ack(messages[0]))
      yield* settle
      const offline = yield* start(consumer.ack(messages[3]))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(lost)
      yield* Fiber.join(offline)
      assert.deepStrictEqual(yield* rest(consumer), ["1", "2", "4"])
    }))

  it.effect("with batchIndexAck, a second consumer gets and completes the rest of a batch", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage({ batchIndexAcks: true })
      const options = { type: "shared", batchIndexAck: true, ackGrouping: { maxDelay: 0 } } as const
      batch(numbers(4))
      const scope = yield* Scope.make()
      const first = yield* Scope.provide(consume(options), scope)
      yield* first.ackAll((yield* receive(first, 4)).slice(0, 2))
      yield* Scope.close(scope, Exit.void)
      const second = yield* consume(options)
      const left = yield* receive(second, 2)
      assert.deepStrictEqual(valuesOf(left), ["2", "3"])
      yield* second.ackAll(left)
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("with batchIndexAck, ackCumulative inside a batch covers earlier entries and the batch's first messages", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage({ batchIndexAcks: true })
      const consumer = yield* consume({ type: "failover", batchIndexAck: true, ackGrouping: { maxDelay: 0 } })
      plain("before")
      batch(numbers(10))
      yield* TestClock.adjust("1 second")
      const messages = yield* receive(consumer, 11)
      yield* consumer.ackCumulative(messages[1])
      yield* consumer.redeliverUnacknowledged
      yield* TestClock.adjust("1 second")
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), numbers(10).slice(1))
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))

  it.effect("without batchIndexAck, a partly acknowledged batch sends no ACK", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage({ batchIndexAcks: true })
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      batch(letters)
      yield* consumer.ackAll((yield* receive(consumer, 3)).slice(1))
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
    }))
})

const fromBytes = (id: MessageId.MessageId) => Result.getOrThrow(MessageId.fromBytes(MessageId.toBytes(id)))
const failure = (effect: Effect.Effect<unknown, PulsarError>) =>
  Effect.map(Effect.flip(effect), ({ message, operation, reason }) => ({ operation, tag: reason._tag, message }))

describe("settling by id", () => {
  it.effect("ack, nack and ackCumulative accept a deserialized id", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "1 second", ackGrouping: { maxDelay: 0 } })
      for (const value of numbers(5)) plain(value)
      const ids = (yield* receive(consumer, 5)).map(({ messageId }) => fromBytes(messageId))
      yield* consumer.ackCumulative(ids[1])
      yield* consumer.ackAll([ids[3]])
      yield* consumer.nack(ids[2])
      yield* consumer.nack(ids[4])
      yield* consumer.ack(ids[4])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ upTo: 1 }, { ids: [3] }, { ids: [4] }])
      assert.deepStrictEqual(anewOf(broker), [1])
      assert.deepStrictEqual(yield* rest(consumer), ["2"])
    }))

  it.effect("nacks by message and by id redeliver a batch once, also with an ack timeout", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second", ackTimeout: "2 seconds" })
      batch(letters)
      const [a, b, c] = yield* receive(consumer, 3)
      yield* consumer.nack(a)
      yield* consumer.nack(b.messageId)
      yield* consumer.nack(fromBytes(c.messageId))
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      yield* consumer.ackAll(yield* receive(consumer, 3))
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assertAllAcked(broker)
    }))

  it.effect("a chunked message's id acknowledges all chunks, but ack and nack refuse it after deserialization", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      for (const name of ["u", "v"]) for (const id of [0, 1, 2]) chunk(name, id, letters)
      const [u, v] = yield* receive(consumer, 2)
      const stored = fromBytes(v.messageId)
      for (const [operation, effect] of [["ack", consumer.ack(stored)], ["nack", consumer.nack(stored)]] as const) {
        const error = yield* failure(effect)
        assert.deepStrictEqual([error.operation, error.tag], [operation, "NotAllowedError"])
        assert.include(error.message, "the first and the last chunk")
      }
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(u.messageId)
      // A cumulative acknowledgement needs only the last chunk's id.
      yield* consumer.ackCumulative(stored)
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }, { upTo: 5 }])
      assertAllAcked(broker)
    }))

  it.effect("ack of a batched message's id needs batchIndexAck, and ackCumulative doesn't", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage({ batchIndexAcks: true })
      plain("before")
      batch(letters)
      const whole = yield* consume({ ackGrouping: { maxDelay: 0 } })
      const messages = yield* receive(whole, 4)
      const error = yield* failure(whole.ack(messages[1].messageId))
      assert.strictEqual(error.tag, "NotAllowedError")
      assert.include(error.message, "batchIndexAck")
      yield* whole.ackCumulative(fromBytes(messages[2].messageId))
      yield* settle
      assert.strictEqual(broker.backlog(topicName, "s"), 1)

      const single = yield* consume({ subscription: "single", batchIndexAck: true, ackGrouping: { maxDelay: 0 } })
      const ids = (yield* receive(single, 4)).map(({ messageId }) => fromBytes(messageId))
      yield* single.ackCumulative(ids[1])
      yield* single.ack(ids[3])
      yield* settle
      yield* single.redeliverUnacknowledged
      assert.deepStrictEqual(yield* rest(single), ["b"])
    }))

  it.effect("ackAll with a foreign message or an invalid id fails, and acknowledges nothing", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const options = { type: "shared", ackGrouping: { maxDelay: 0 } } as const
      const consumer = yield* consume(options)
      const other = yield* consume({ ...options, subscription: "other" })
      plain("a")
      const mine = yield* consumer.receive
      const theirs = yield* other.receive
      const { entryId, ledgerId } = mine.messageId
      for (
        const wrong of [
          theirs,
          new MessageId.MessageId(ledgerId, entryId, 3),
          undefined as never,
          null as never,
          "1:0:-1" as never
        ]
      ) {
        for (const effect of [consumer.ackAll([mine, wrong]), consumer.nack(wrong)]) {
          assert.strictEqual((yield* failure(effect)).tag, "NotAllowedError")
        }
      }
      yield* consumer.ackAll([])
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(mine)
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
    }))
})
