/** Negative acknowledgements: their timing, the entries that they request, and their cancellation. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../../src/Codec.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import * as Topic from "../../../../src/Topic.ts"
import {
  acksOf,
  anewOf,
  assertAllAcked,
  assertPermits,
  commandsOf,
  flowsOf,
  receive,
  redeliveriesOf,
  rest,
  settle,
  stage,
  valuesOf
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

const letters = ["a", "b", "c"]

describe("negative acknowledgement", () => {
  it.effect("nack redelivers after one minute by default, with redeliveryCount 1", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      for (const value of letters) plain(value)
      const [, second] = yield* receive(consumer, 3)
      yield* consumer.nack(second)
      yield* TestClock.adjust("59999 millis")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* TestClock.adjust("1 millis")
      assert.deepStrictEqual(redeliveriesOf(broker), [[1]])
      const again = yield* consumer.receive
      assert.strictEqual(again.value, "b")
      assert.strictEqual(again.redeliveryCount, 1)
    }))

  for (const type of ["shared", "keyShared", "exclusive", "failover"] as const) {
    for (const batched of [false, true]) {
      for (const nackDelay of [0, 100]) {
        it.effect(`${type}, ${batched ? "batched" : "plain"}, nackDelay ${nackDelay}: 20 nacked messages are redelivered once`, () =>
          Effect.gen(function*() {
            const { batch, broker, consume, plain } = yield* stage()
            const consumer = yield* consume({ type, nackDelay })
            const values = Array.from({ length: 20 }, (_, i) => String(i))
            if (batched) { for (const at of [0, 10]) batch(values.slice(at, at + 10)) }
            else for (const value of values) plain(value)
            yield* TestClock.adjust("1 second")
            for (const message of yield* receive(consumer, 20)) yield* consumer.nack(message)
            yield* TestClock.adjust(nackDelay)
            // A Failover subscription delays delivery to a newly active consumer.
            if (type === "failover") yield* TestClock.adjust("1 second")
            const again = yield* receive(consumer, 20)
            assert.deepStrictEqual([...valuesOf(again)].sort(), [...values].sort())
            yield* consumer.ackAll(again)
            yield* TestClock.adjust("1 minute")
            assert.deepStrictEqual(yield* rest(consumer), [])
            assertAllAcked(broker)
            assertPermits(broker, 1000)
          }))
      }
    }
  }

  it.effect("nacks that are due together share one REDELIVER command", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "10 seconds" })
      for (let i = 0; i < 5; i++) plain(String(i))
      const messages = yield* receive(consumer, 5)
      yield* consumer.nack(messages[0])
      yield* consumer.nack(messages[3])
      yield* TestClock.adjust("4 seconds")
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("6 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 3]])
      yield* TestClock.adjust("4 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 3], [1]])
    }))

  it.effect("nacks of a batch's messages request its entry once", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      batch(letters)
      const messages = yield* receive(consumer, 3)
      for (const message of messages) yield* consumer.nack(message)
      yield* consumer.nack(messages[0])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 3)), letters)
      // A nack of the old delivery does nothing, because the batch was already redelivered.
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
    }))

  it.effect("a nack redelivers the whole batch, whose acknowledged messages only another consumer sees again", () =>
    Effect.gen(function*() {
      for (const type of ["shared", "exclusive"] as const) {
        const { batch, broker, consume } = yield* stage()
        const scope = yield* Scope.make()
        const consumer = yield* Scope.provide(consume({ type, nackDelay: "1 second" }), scope)
        batch(letters)
        const [a, b, c] = yield* receive(consumer, 3)
        yield* consumer.ackAll([a, c])
        yield* consumer.nack(b)
        yield* TestClock.adjust("1 second")
        assert.deepStrictEqual(yield* rest(consumer), ["b"])
        assertPermits(broker, 1000)
        yield* Scope.close(scope, Exit.void)
        const next = yield* consume({ type })
        const again = yield* receive(next, 3)
        assert.deepStrictEqual(valuesOf(again), letters)
        yield* next.ackAll(again)
        yield* TestClock.adjust("1 second")
        assertAllAcked(broker)
      }
    }))

  it.effect("a nack requests every chunk, and the message is redelivered whole", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      for (const id of [0, 1, 2]) chunk("u", id, letters)
      const first = yield* consumer.receive
      yield* consumer.nack(first)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1, 2]])
      const again = yield* consumer.receive
      assert.strictEqual(again.value, "abc")
      assert.strictEqual(again.redeliveryCount, 1)
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(again)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("a nack also requests the duplicate chunks of a message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      for (const id of [0, 1, 0, 1, 2]) chunk("u", id, letters)
      const first = yield* consumer.receive
      assert.strictEqual(first.value, "abc")
      yield* consumer.nack(first)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker).map((ids) => [...ids].sort()), [[0, 1, 2, 3, 4]])
      const again = yield* consumer.receive
      assert.strictEqual(again.value, "abc")
      yield* consumer.ack(again)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("an ack before nackDelay cancels the redelivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      for (const value of letters) plain(value)
      const [a, b] = yield* receive(consumer, 2)
      yield* consumer.nack(a)
      yield* consumer.nack(b)
      yield* consumer.ackAll([a, b])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))

  it.effect("closing cancels a pending nack", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume({ type: "shared", nackDelay: "500 millis" }), scope)
      plain("a")
      yield* consumer.nack(yield* consumer.receive)
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      const next = yield* consume({ type: "shared" })
      assert.strictEqual((yield* next.receive).value, "a")
    }))

  it.effect("a reconnect cancels pending nacks, because it redelivers the messages", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "10 seconds" })
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      yield* consumer.nack(messages[0])
      broker.dropConnections()
      yield* settle
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("1 second")
      yield* consumer.nack(messages[2])
      assert.deepStrictEqual(yield* rest(consumer), letters)
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))

  it.effect("a nack that is due while disconnected is served by the reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      plain("a")
      yield* consumer.nack(yield* consumer.receive)
      yield* broker.stop
      yield* TestClock.adjust("2 seconds")
      yield* broker.start
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))
})

describe("redelivery on Exclusive and Failover", () => {
  it.effect("a nack on Exclusive flushes acks, and redelivers the queued messages once and in order", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "50 millis", receiverQueueSize: 10 })
      for (let i = 0; i < 6; i++) plain(String(i))
      const [zero, one, two] = yield* receive(consumer, 3)
      yield* consumer.ackAll([zero, two])
      yield* consumer.nack(one)
      yield* TestClock.adjust("50 millis")
      yield* settle
      // The acks are sent before the close, and again after the resubscribe because they were unconfirmed.
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 2] }, { ids: [0, 2] }])
      assert.deepStrictEqual(anewOf(broker), [1])
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 4)), ["1", "3", "4", "5"])
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertPermits(broker, 10)
    }))

  it.effect("a nack on Exclusive drops the messages in flight of the old epoch, and returns their permits", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "1 second", receiverQueueSize: 10 })
      plain("a")
      yield* consumer.nack(yield* consumer.receive)
      // The broker sends these before it sees the redelivery request, and they arrive after it.
      const letGo = broker.glue()
      plain("b")
      batch(["c", "d", "e", "f"])
      yield* TestClock.adjust("1 second")
      letGo()
      yield* settle
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 6)), ["a", "b", "c", "d", "e", "f"])
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertPermits(broker, 10)
      assert.deepStrictEqual(flowsOf(broker).reduce((sum, permits) => sum + permits, 0) >= 20, true)
    }))

  it.effect("a nack on Exclusive restarts the assembly of a chunked message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "1 second", receiverQueueSize: 10 })
      plain("a")
      chunk("u", 0, letters)
      chunk("u", 1, letters)
      yield* consumer.nack(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      chunk("u", 2, letters)
      const again = yield* receive(consumer, 2)
      assert.deepStrictEqual(valuesOf(again), ["a", "abc"])
      assertPermits(broker, 10)
      yield* consumer.ackAll(again)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("one redelivery on Exclusive also serves the nacks that were due later", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "10 seconds" })
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      yield* consumer.nack(messages[0])
      yield* TestClock.adjust("5 seconds")
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("5 seconds")
      const again = yield* receive(consumer, 3)
      // A nack of an old delivery whose message was already redelivered does nothing.
      yield* consumer.nack(messages[2])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(anewOf(broker), [1])
      // An ack of that old delivery still acknowledges the message.
      yield* consumer.ack(messages[2])
      yield* consumer.ackAll(again.slice(0, 2))
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("a nack on Exclusive resubscribes with a new epoch, without reporting a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "1 second" })
      const states: Array<string> = []
      const watching = yield* Effect.forkChild(
        Stream.runForEach(consumer.connection.changes, ({ _tag }) => Effect.sync(() => void states.push(_tag)))
      )
      yield* settle
      states.length = 0
      broker.clearLog()
      for (const value of letters) plain(value)
      for (let round = 1; round <= 3; round++) {
        const messages = yield* receive(consumer, 3)
        assert.deepStrictEqual(valuesOf(messages), letters)
        yield* consumer.nack(messages[1])
        yield* TestClock.adjust("1 second")
        yield* settle
        assert.deepStrictEqual(anewOf(broker), [1, 2, 3].slice(0, round))
      }
      assert.strictEqual(commandsOf(broker, "CLOSE_CONSUMER").length, 3)
      assert.strictEqual(commandsOf(broker, "LOOKUP").length, 0)
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assert.deepStrictEqual(states, [])
      assert.strictEqual((yield* consumer.connection.state)._tag, "Connected")
      // A real connection loss is still reported.
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(states, ["Reconnecting", "Connected"])
      yield* Fiber.interrupt(watching)
    }))

  it.effect("on Failover, the consumer that nacks stays active, and the other gets nothing", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const options = { type: "failover", nackDelay: "2 seconds", receiverQueueSize: 10 } as const
      const both = [
        yield* consume({ ...options, consumerName: "x" }),
        yield* consume({ ...options, consumerName: "y" })
      ]
      yield* TestClock.adjust("1 second")
      for (const value of letters) plain(value)
      yield* settle
      const first = yield* Effect.raceFirst(both[0].receive, both[1].receive)
      const active = (yield* rest(both[0])).length > 0 ? 0 : 1
      yield* both[active].nack(first)
      yield* TestClock.adjust("2 seconds")
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(anewOf(broker), [1])
      assert.deepStrictEqual(yield* rest(both[1 - active]), [])
      assert.deepStrictEqual(yield* rest(both[active]), letters)
    }))

  it.effect("on Failover, redeliverUnacknowledged resubscribes only once the consumer is active", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const options = { type: "failover", receiverQueueSize: 10 } as const
      const scope = yield* Scope.make()
      const first = yield* Scope.provide(consume({ ...options, priorityLevel: 0 }), scope)
      const second = yield* consume({ ...options, priorityLevel: 1 })
      yield* TestClock.adjust("1 second")
      for (const value of letters) plain(value)
      assert.deepStrictEqual(valuesOf(yield* receive(first, 3)), letters)
      yield* second.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(anewOf(broker), [])
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(valuesOf(yield* receive(second, 3)), letters)
      yield* second.redeliverUnacknowledged
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(anewOf(broker), [1])
      assert.deepStrictEqual(yield* rest(second), letters)
    }))

  it.effect("a nack that is due during a seek waits, and is sent only if the seek fails", () =>
    Effect.gen(function*() {
      for (const fails of [true, false]) {
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ nackDelay: "1 second" })
        for (const value of letters) plain(value)
        const messages = yield* receive(consumer, 3)
        yield* consumer.nack(messages[0])
        broker.on("SEEK", 1, fails ? TestBroker.drop : TestBroker.delay("2 seconds"))
        const seeking = yield* Effect.forkChild(Effect.exit(consumer.seek(messages[1].messageId, { inclusive: true })))
        yield* TestClock.adjust("1 second")
        assert.deepStrictEqual(anewOf(broker), [])
        yield* TestClock.adjust("1 minute")
        const exit = yield* Fiber.join(seeking)
        assert.strictEqual(Exit.isFailure(exit), fails)
        assert.deepStrictEqual(yield* rest(consumer), fails ? letters : letters.slice(1))
      }
    }))

  it.effect("non-durable: redeliverUnacknowledged resumes at the mark-delete position", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      for (const value of [...letters, "d"]) plain(value)
      const consumer = yield* consume({ durable: false, receiverQueueSize: 10 })
      const messages = yield* receive(consumer, 3)
      yield* consumer.ack(messages[0])
      yield* consumer.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), ["b", "c", "d"])
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assertPermits(broker, 10)
    }))

  it.effect("non-durable: redeliverUnacknowledged skips the messages of a batch that precede startAfter", () =>
    Effect.gen(function*() {
      const { batch, consume, plain } = yield* stage()
      batch(letters)
      plain("d")
      const [a] = yield* receive(yield* consume({ subscription: "other" }), 1)
      const consumer = yield* consume({ durable: false, startAfter: a.messageId })
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["b", "c"])
      yield* consumer.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), ["b", "c", "d"])
    }))

  it.effect("non-durable: nacks and ack timeouts still work after another nack has resubscribed", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      for (const value of letters) plain(value)
      const consumer = yield* consume({ durable: false, nackDelay: "1 second", ackTimeout: "10 seconds" })
      const messages = yield* receive(consumer, 3)
      yield* consumer.nack(messages[0])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("1 second")
      assert.include(yield* rest(consumer), "b")
      // The third message's ack timeout has kept running.
      yield* TestClock.adjust("10 seconds")
      assert.include(yield* rest(consumer), "c")
    }))

  it.effect("on a non-persistent topic, nack and redeliverUnacknowledged keep the queued messages", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      const name = "non-persistent://public/default/passing"
      const consumer = yield* consume({ topic: Topic.make(name, { codec: Codec.string }), nackDelay: "1 second" })
      yield* broker.received("FLOW")
      for (const value of letters) broker.publishRaw(name, {}, value)
      yield* consumer.nack(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      yield* consumer.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), ["b", "c"])
      assert.deepStrictEqual([...anewOf(broker), ...redeliveriesOf(broker)], [])
    }))
})
