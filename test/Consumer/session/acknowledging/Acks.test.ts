/** How acknowledgements are grouped and sent, and what a cumulative acknowledgement covers. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../../src/Codec.ts"
import type * as Message from "../../../../src/Message.ts"
import { DecodeError } from "../../../../src/PulsarError.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import {
  acksOf,
  assertAllAcked,
  commandsOf,
  receive,
  redeliveriesOf,
  rest,
  settle,
  type Stage,
  stage,
  valuesOf
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

const letters = ["a", "b", "c"]

describe("ackGrouping", () => {
  it.effect("five acknowledgements go in one command after 100 ms, not before", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (let i = 0; i < 5; i++) plain(String(i))
      for (const message of yield* receive(consumer, 5)) yield* consumer.ack(message)
      yield* TestClock.adjust("99 millis")
      assert.deepStrictEqual(acksOf(broker), [])
      yield* TestClock.adjust("1 millis")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2, 3, 4] }])
      yield* TestClock.adjust("10 minutes")
      assert.strictEqual(acksOf(broker).length, 1)
      assertAllAcked(broker)
    }))

  it.effect("ackGrouping.maxDelay counts from the first ack of a group", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (let i = 0; i < 3; i++) plain(String(i))
      for (const message of yield* receive(consumer, 3)) {
        yield* consumer.ack(message)
        yield* TestClock.adjust("40 millis")
      }
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }])
    }))

  it.effect("flushes at 1000 acks, or after each ack with maxDelay 0", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 2000 })
      for (let i = 0; i < 1001; i++) plain(String(i))
      yield* consumer.ackAll(yield* receive(consumer, 1001))
      yield* settle
      assert.deepStrictEqual(acksOf(broker).map((ack) => ack.ids?.length), [1000])
      yield* TestClock.adjust("100 millis")
      assert.deepStrictEqual(acksOf(broker).map((ack) => ack.ids?.length), [1000, 1])

      const direct = yield* consume({ subscription: "direct", ackGrouping: { maxDelay: 0 } })
      broker.clearLog()
      for (const message of yield* receive(direct, 2)) yield* direct.ack(message)
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }, { ids: [1] }])
    }))

  it.effect("ackGrouping.maxMessages counts plain entries, batches and chunks", () =>
    Effect.gen(function*() {
      const { batch, broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackGrouping: { maxMessages: 3, maxDelay: "1 hour" } })
      plain("plain")
      batch(["b0", "b1"])
      for (const id of [0, 1, 2]) chunk("u", id, letters)
      const [one, b0, b1, chunked] = yield* receive(consumer, 4)
      yield* consumer.ackAll([one, b0])
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(b1)
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(chunked)
      yield* settle
      // All chunks of a message go in one command, even beyond maxMessages.
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2, 3, 4] }])
    }))

  it.effect("a batch is acknowledged with its last message, without an ack set", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume()
      batch(Array.from({ length: 10 }, (_, i) => String(i)))
      const messages = yield* receive(consumer, 10)
      yield* consumer.ackAll(messages.slice(1))
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(messages[0])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      assert.deepStrictEqual(commandsOf(broker, "ACK")[0].ack!.messageId[0].ackSet, [])
    }))

  it.effect("closing flushes pending acks before CLOSE_CONSUMER, and acknowledges nothing else", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume(), scope)
      for (const value of letters) plain(value)
      const [, second] = yield* receive(consumer, 2)
      yield* consumer.ack(second)
      yield* Scope.close(scope, Exit.void)
      const names = broker.commands.map(({ type }) => type)
      assert.deepStrictEqual(acksOf(broker), [{ ids: [1] }])
      assert.isBelow(names.indexOf("ACK"), names.indexOf("CLOSE_CONSUMER"))
      assert.strictEqual(broker.backlog(topicName, "s"), 2)
      yield* TestClock.adjust("10 minutes")
      assert.strictEqual(commandsOf(broker, "ACK").length, 1)
    }))

  it.effect("acks made while disconnected are sent once after the reconnect, before the first FLOW", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      broker.dropConnections()
      yield* settle
      yield* consumer.ackAll(messages.slice(0, 2))
      yield* TestClock.adjust("1 second")
      const second = broker.commands.filter(({ connection }) => connection === 2).map(({ type }) => type)
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1] }])
      assert.isBelow(second.indexOf("ACK"), second.indexOf("FLOW"))
      // The acknowledged messages are not redelivered.
      assert.deepStrictEqual(yield* rest(consumer), ["c"])
    }))

  it.effect("an ack made while disconnected covers all chunks of its message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", ackGrouping: { maxDelay: "1 hour" } })
      for (const id of [0, 1, 2]) chunk("u", id, letters)
      yield* consumer.ack(yield* consumer.receive)
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }])
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertAllAcked(broker)
    }))

  it.effect("ack and nack by id also cover the duplicate chunks of a message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      for (const id of [0, 0, 1]) chunk("u", id, ["a", "b"])
      yield* consumer.nack((yield* consumer.receive).messageId)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker).map((ids) => [...ids].sort()), [[0, 1, 2]])
      yield* consumer.ack((yield* consumer.receive).messageId)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("ack, nack, receive and unsubscribe fail with AlreadyClosedError after closing", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume(), scope)
      plain("a")
      const message = yield* consumer.receive
      yield* Scope.close(scope, Exit.void)
      for (
        const effect of [
          consumer.ack(message),
          consumer.nack(message),
          consumer.ackAll([message]),
          consumer.ackCumulative(message),
          consumer.receive,
          consumer.unsubscribe
        ]
      ) {
        const error = yield* Effect.flip(
          effect as Effect.Effect<unknown, import("../../../../src/PulsarError.ts").PulsarError>
        )
        assert.strictEqual(error.reason._tag, "AlreadyClosedError")
      }
    }))

  it.effect("acks and nacks of thousands of chunks are split into commands that fit the frame size", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage({ maxMessageSize: 1000 })
      const consumer = yield* consume({ type: "shared", receiverQueueSize: 100, nackDelay: "1 second" })
      const parts = Array.from({ length: 2000 }, () => "x")
      for (let id = 0; id < parts.length; id++) chunk("u", id, parts)
      const message = yield* consumer.receive
      yield* consumer.nack(message)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker).flat(), parts.map((_, id) => id))
      const again = yield* consumer.receive
      assert.strictEqual(again.redeliveryCount, 1)
      yield* consumer.ack(again)
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker).flatMap((ack) => ack.ids ?? []), parts.map((_, id) => id))
      assertAllAcked(broker)
      assert.deepStrictEqual(broker.violations, [])
      assert.strictEqual(broker.connectionCount, 1)
    }))
})

describe("ackCumulative", () => {
  it.effect("ackCumulative sends only the furthest position, which is a message's last chunk", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume()
      for (let n = 0; n < 5; n++) for (const id of [0, 1, 2]) chunk(`u${n}`, id, letters)
      const messages = yield* receive(consumer, 5)
      yield* consumer.ackCumulative(messages[2])
      yield* consumer.ackCumulative(messages[1])
      yield* TestClock.adjust("100 millis")
      assert.deepStrictEqual(acksOf(broker), [{ upTo: 8 }])
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual((yield* rest(consumer)).length, 2)
    }))

  it.effect("ackCumulative spares the earlier chunks of an unfinished message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume()
      plain("before")
      chunk("a", 0, ["a0", "a1"])
      plain("between")
      for (const id of [0, 1]) chunk("b", id, ["b0", "b1"])
      const messages = yield* receive(consumer, 3)
      assert.deepStrictEqual(valuesOf(messages), ["before", "between", "b0b1"])
      yield* consumer.ackCumulative(messages[2])
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ upTo: 0 }, { ids: [2, 3, 4] }])
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      chunk("a", 1, ["a0", "a1"])
      const whole = yield* consumer.receive
      assert.strictEqual(whole.value, "a0a1")
      yield* consumer.ackCumulative(whole)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("ackCumulative spares expired chunks that await redelivery", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({
        nackDelay: "10 seconds",
        chunks: { expireIncompleteAfter: "1 second", cleanupInterval: "1 second" }
      })
      chunk("a", 0, ["a0", "a1"])
      yield* TestClock.adjust("2 seconds")
      plain("behind")
      yield* consumer.ackCumulative(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
      yield* TestClock.adjust("8 seconds")
      chunk("a", 1, ["a0", "a1"])
      assert.deepStrictEqual(yield* rest(consumer), ["a0a1"])
    }))

  // Publishes a chunked message with one plain message between its chunks, and one after them.
  const interleaved = ({ chunk, plain }: Stage) => {
    chunk("c", 0, ["c0", "c1"])
    plain("between")
    chunk("c", 1, ["c0", "c1"])
    plain("behind")
  }

  it.effect("ackCumulative spares a chunked message that ends after the acknowledged one", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(on.consume({ nackDelay: "1 second" }), scope)
      interleaved(on)
      const [between, whole] = yield* receive(consumer, 2)
      yield* consumer.ackCumulative(between)
      yield* consumer.nack(whole)
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["c0c1", "behind"])
      yield* Scope.close(scope, Exit.void)
      const next = yield* on.consume()
      const [again, behind] = yield* receive(next, 2)
      assert.strictEqual(again.value, "c0c1")
      yield* next.ackCumulative(behind)
      yield* next.flushAcks
      yield* settle
      assertAllAcked(on.broker)
    }))

  it.effect("ackCumulative after a reconnect spares a chunked message that ends later, by message or by id", () =>
    Effect.gen(function*() {
      for (const named of ["message", "id"] as const) {
        const on = yield* stage()
        const consumer = yield* on.consume()
        interleaved(on)
        const [between] = yield* receive(consumer, 3)
        on.broker.dropConnections()
        yield* consumer.ackCumulative(named === "id" ? between.messageId : between)
        yield* TestClock.adjust("1 second")
        assert.deepStrictEqual(yield* rest(consumer), ["c0c1", "behind"])
      }
    }))

  it.effect("ackCumulative spares skipped undecodable messages, also within a batch", () =>
    Effect.gen(function*() {
      const { batch, broker, consumeAs, plain } = yield* stage()
      let isDown = true
      const down = new DecodeError({ message: "the store is down" })
      const stored: Codec.Codec<string> = {
        ...Codec.string,
        decode: (bytes) =>
          Effect.flatMap(
            Codec.string.decode(bytes),
            (value) => isDown && value.startsWith("claim") ? Effect.fail(down) : Effect.succeed(value)
          )
      }
      const consumer = yield* consumeAs(stored, { nackDelay: "1 second" })
      plain("a")
      plain("claim 1")
      plain("b")
      batch(["claim 2", "c"])
      plain("d")
      const messages = yield* receive(consumer, 4)
      assert.deepStrictEqual(valuesOf(messages), ["a", "b", "c", "d"])
      yield* consumer.ackCumulative(messages[2])
      yield* consumer.ackCumulative(messages[3])
      yield* consumer.flushAcks
      yield* settle
      assert.strictEqual(broker.backlog(topicName, "s"), 2)
      isDown = false
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* rest(consumer), ["claim 1", "claim 2"])
    }))

  it.effect("ackCumulative spares an incomplete message that is still queued", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({
        deliverIncomplete: true,
        chunks: { expireIncompleteAfter: "1 second", cleanupInterval: "1 second" }
      })
      chunk("u", 0, ["a", "b"])
      plain("x")
      const x = yield* consumer.receive
      yield* TestClock.adjust("3 seconds")
      yield* consumer.ackCumulative(x)
      yield* consumer.flushAcks
      yield* settle
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
      const [incomplete] = yield* Stream.runCollect(Stream.take(consumer.deliveries, 1))
      assert.strictEqual(incomplete._tag, "Incomplete")
      plain("y")
      yield* consumer.ackCumulative(yield* consumer.receive)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
    }))

  // Randomly interleaved messages are received, acknowledged and nacked across reconnects. The next consumer must then
  // get exactly the unacknowledged ones.
  it.effect.prop(
    "ack and ackCumulative cover exactly the intended messages, for any interleaving of chunks",
    {
      entries: Schema.NonEmptyArray(Schema.Struct({
        message: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 9 })),
        act: Schema.Literals(["nothing", "receive", "receive", "ack", "ackCumulative", "byId", "nack", "reconnect"]),
        which: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 100 }))
      }))
    },
    ({ entries }) =>
      Effect.gen(function*() {
        const { broker, chunk, consume, plain } = yield* stage()
        const scope = yield* Scope.make()
        const consumer = yield* Scope.provide(consume({ nackDelay: "1 second" }), scope)
        const places = new Map(entries.map(({ message }, i) => [message, i]))
        const received: Array<Message.Message<string>> = []
        const acked = new Set<number>()
        const written = new Map<number, number>()
        for (const { act, message, which } of entries) {
          const count = entries.filter((one) => one.message === message).length
          const id = written.get(message) ?? 0
          written.set(message, id + 1)
          if (count === 1) plain(String(message))
          else chunk(`u${message}`, id, Array.from({ length: count }, (_, id) => id === 0 ? String(message) : ""))
          if (act === "receive") {
            yield* settle
            const fiber = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
            yield* settle
            if (fiber.pollUnsafe() === undefined) yield* Fiber.interrupt(fiber)
            else {
              const next = yield* Fiber.join(fiber)
              assert.isFalse(acked.has(Number(next.value)), `${next.value} comes again`)
              received.push(next)
            }
          }
          if (act === "reconnect") {
            yield* Effect.andThen(Effect.sync(() => broker.dropConnections()), TestClock.adjust(which * 50))
          }
          const one = received[which % received.length]
          if (one === undefined) {
            continue
          }
          const value = Number(one.value)
          if (act === "nack" && !acked.has(value)) {
            yield* Effect.andThen(consumer.nack(one), TestClock.adjust(which * 20))
          }
          if (act === "ack") {
            yield* consumer.ack(one)
            acked.add(value)
          }
          if (act === "ackCumulative" || act === "byId") {
            yield* consumer.ackCumulative(act === "byId" ? one.messageId : one)
            for (const other of received) {
              if (places.get(Number(other.value))! <= places.get(value)!) acked.add(Number(other.value))
            }
          }
        }
        // Acks made while disconnected need time for the reconnect.
        yield* TestClock.adjust("10 seconds")
        yield* Scope.close(scope, Exit.void)
        const left = yield* rest(yield* consume())
        assert.deepStrictEqual([...left].map(Number).sort(), [...places.keys()].filter((one) => !acked.has(one)).sort())
      }),
    { arbitrary: { runs: 60 }, timeout: 60_000 }
  )

  it.effect("ackCumulative in the middle of a batch stops before the batch", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (let n = 0; n < 4; n++) batch(Array.from({ length: 10 }, (_, i) => `${n}${i}`))
      plain("last")
      const messages = yield* receive(consumer, 41)
      const backlogAfter = Effect.fnUntraced(function*(settled: Effect.Effect<void, unknown>) {
        yield* settled
        yield* TestClock.adjust("100 millis")
        return broker.backlog(topicName, "s")
      })
      assert.strictEqual(yield* backlogAfter(consumer.ackCumulative(messages[8])), 5)
      assert.strictEqual(yield* backlogAfter(consumer.ackCumulative(messages[14])), 4)
      assert.strictEqual(yield* backlogAfter(consumer.ackAll(messages.slice(15, 20))), 3)
      assert.strictEqual(yield* backlogAfter(consumer.ackCumulative(messages[39])), 1)
      assert.strictEqual(yield* backlogAfter(consumer.ackCumulative(messages[40])), 0)
    }))

  it.effect("ackCumulative covers a nacked message, and cancels its redelivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "failover", nackDelay: "1 second" })
      for (let i = 1; i <= 5; i++) plain(String(i))
      yield* TestClock.adjust("1 second")
      const messages = yield* receive(consumer, 5)
      yield* consumer.nack(messages[2])
      yield* consumer.ackCumulative(messages[4])
      yield* TestClock.adjust("1 minute")
      assertAllAcked(broker)
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assert.deepStrictEqual(yield* rest(consumer), [])
    }))

  it.effect("a cumulative ack lost with its connection is resent, and nothing is redelivered", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      for (const value of letters) plain(value)
      const messages = yield* receive(consumer, 3)
      broker.on("ACK", 1, TestBroker.closeSocket)
      yield* consumer.ackCumulative(messages[2])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* rest(consumer), [])
      assert.deepStrictEqual(acksOf(broker), [{ upTo: 2 }, { upTo: 2 }])
      assertAllAcked(broker)
    }))

  it.effect("ackCumulative fails with NotAllowedError on Shared and Key_Shared", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      plain("a")
      for (const type of ["shared", "keyShared"] as const) {
        const consumer = yield* consume({ type, subscription: type })
        const error = yield* Effect.flip(consumer.ackCumulative(yield* consumer.receive))
        assert.strictEqual(error.reason._tag, "NotAllowedError")
        assert.include(error.message, type)
      }
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [])
    }))
})
