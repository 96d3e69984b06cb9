/** A consumer across reconnects: its permits, the messages that it holds, and duplicates. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import type * as Consumer from "../../../src/Consumer.ts"
import type * as Message from "../../../src/Message.ts"
import * as MessageId from "../../../src/MessageId.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import {
  assertAllAcked,
  assertPermits,
  commandsOf,
  flowsOf,
  receive,
  rest,
  settle,
  type Stage,
  stage,
  valuesOf
} from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"

const letters = ["a", "b", "c"]

describe("reconnecting", () => {
  it.effect("the first FLOW grants the whole window, and later ones half of it", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 100 })
      for (let i = 0; i < 100; i++) plain(String(i))
      yield* receive(consumer, 49)
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [100])
      yield* receive(consumer, 51)
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [100, 50, 50])
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("a reconnect grants the whole window again, and serves the waiting receivers", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 100, type: "shared" })
      for (let i = 0; i < 10; i++) plain(String(i))
      yield* consumer.ackAll(yield* receive(consumer, 10))
      const waiters = yield* Effect.forEach(
        Array.from({ length: 10 }),
        () => Effect.forkChild(consumer.receive, { startImmediately: true })
      )
      broker.dropConnections()
      yield* settle
      for (let i = 10; i < 30; i++) plain(String(i))
      yield* TestClock.adjust("1 second")
      const values = valuesOf(yield* Effect.forEach(waiters, (fiber) => Fiber.join(fiber)))
      assert.deepStrictEqual([...values].sort(), Array.from({ length: 10 }, (_, i) => String(i + 10)).sort())
      assert.deepStrictEqual(flowsOf(broker), [100, 100])
      assert.deepStrictEqual(yield* rest(consumer), Array.from({ length: 10 }, (_, i) => String(i + 20)))
      assertPermits(broker, 100)
    }))

  it.effect("messages whose acks were lost are not delivered again after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      const values = Array.from({ length: 20 }, (_, i) => String(i))
      for (const value of values.slice(0, 10)) plain(value)
      const hear = broker.on("ACK", "always", TestBroker.drop)
      yield* consumer.ackAll(yield* receive(consumer, 10))
      yield* consumer.flushAcks
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      hear()
      for (const value of values.slice(10)) plain(value)
      assert.deepStrictEqual(yield* rest(consumer), values.slice(10))
      yield* TestClock.adjust("31 seconds")
      assert.strictEqual(broker.backlog("t", "s"), 10)
      assertPermits(broker, 10)
    }))

  it.effect("queued messages can be received and acknowledged while disconnected", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      for (const value of letters) plain(value)
      yield* settle
      broker.dropConnections()
      yield* settle
      const [a, b] = yield* receive(consumer, 2)
      yield* consumer.ackAll([a, b])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* rest(consumer), ["c"])
    }))

  it.effect("all 100 messages arrive although the connection drops twice during delivery", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 1 })
      const values = Array.from({ length: 100 }, (_, i) => String(i))
      for (const value of values) plain(value)
      const seen = new Set<string>()
      for (let i = 0; seen.size < 100; i++) {
        if (i === 1 || i === 50) broker.dropConnections()
        const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
        yield* TestClock.adjust("2 seconds")
        const message = yield* Fiber.join(waiting)
        seen.add(message.value)
        yield* consumer.ack(message)
      }
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("a message received before a reconnect can be acknowledged after it", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of letters) plain(value)
      const [a, b] = yield* receive(consumer, 2)
      broker.unload(topicName)
      yield* TestClock.adjust("1 second")
      yield* consumer.ack(a)
      const again = yield* receive(consumer, 2)
      assert.deepStrictEqual(valuesOf(again), ["b", "c"])
      // Acknowledging both deliveries of a message is harmless.
      yield* consumer.ackAll([b, ...again])
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  // The application holds all messages when the broker redelivers them, and acknowledges after the copies have arrived.
  const kinds = {
    plain: ({ plain }: Stage) => letters.forEach((value) => plain(value)),
    batched: ({ batch }: Stage) => void batch(letters),
    chunked: ({ chunk }: Stage) => letters.forEach((value) => [0, 1].forEach((id) => chunk(value, id, [value, ""])))
  }
  const reasons = {
    "a reconnect": { options: {}, act: ({ broker }: Stage) => Effect.sync(() => broker.dropConnections()) },
    "the ack timeout": { options: { type: "shared", ackTimeout: "1 second" }, act: () => Effect.void },
    "another message's nack": {
      options: { nackDelay: "500 millis" },
      act: (_: Stage, consumer: Consumer.Consumer<string>, message: Message.Message<string>) => consumer.nack(message)
    }
  } as const
  const ways = {
    message: (consumer: Consumer.Consumer<string>, messages: ReadonlyArray<Message.Message<string>>) =>
      consumer.ackAll(messages),
    id: (consumer: Consumer.Consumer<string>, messages: ReadonlyArray<Message.Message<string>>) =>
      consumer.ackAll(messages.map(({ messageId }) => messageId))
  }
  for (const [kind, send] of Object.entries(kinds)) {
    for (const [reason, { act, options }] of Object.entries(reasons)) {
      it.effect(`${kind}: an ack drops the queued copy that ${reason} has redelivered`, () =>
        Effect.gen(function*() {
          for (const [way, ack] of Object.entries(ways)) {
            const on = yield* stage()
            // Acknowledging a batched message by id needs batchIndexAck.
            const consumer = yield* on.consume({ ...options, batchIndexAck: way === "id" })
            send(on)
            const [a, b, c] = yield* receive(consumer, 3)
            yield* act(on, consumer, a)
            yield* TestClock.adjust("1200 millis")
            const sent = on.broker.stats(topicName).subscriptions["s"].consumers[0].permits.spent
            assert.isAtLeast(sent, 3)
            yield* ack(consumer, [b, c])
            assert.deepStrictEqual(yield* rest(consumer), ["a"], way)
            yield* ack(consumer, [a])
            yield* TestClock.adjust("1 second")
            assertAllAcked(on.broker)
            assertPermits(on.broker, 1000)
          }
        }))
    }
  }

  it.effect("an ack drops a chunked message that is half redelivered", () =>
    Effect.gen(function*() {
      for (const way of ["ack", "ackCumulative", "byId"] as const) {
        const { broker, chunk, consume, plain } = yield* stage()
        const consumer = yield* consume({
          receiverQueueSize: 1,
          chunks: { expireIncompleteAfter: "5 seconds", cleanupInterval: "1 second" }
        })
        for (const id of [0, 1, 2]) chunk("u", id, letters)
        plain("behind")
        const [message, behind] = yield* receive(consumer, 2)
        yield* settle
        // Redeliver only the first chunk now. The others follow before the broker has processed the ack.
        broker.on("FLOW", 2, TestBroker.delay("10 seconds"))
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        assert.strictEqual(broker.stats(topicName).subscriptions["s"].consumers[0].permits.spent, 1)
        broker.on("ACK", 1, TestBroker.delay("15 seconds"))
        if (way === "ack") yield* consumer.ackAll([message, behind])
        else yield* consumer.ackCumulative(way === "byId" ? behind.messageId : behind)
        yield* TestClock.adjust("20 seconds")
        assert.deepStrictEqual(yield* rest(consumer), [], way)
        yield* TestClock.adjust("5 minutes")
        plain("new")
        assert.deepStrictEqual(yield* rest(consumer), ["new"], way)
        // No further subscribe: the leftover chunks never expired into a redelivery.
        assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 2, way)
      }
    }))

  it.effect("a copy that the broker sends before it has processed the ack is dropped", () =>
    Effect.gen(function*() {
      for (const [kind, send] of Object.entries(kinds)) {
        for (const type of ["exclusive", "shared"] as const) {
          const on = yield* stage()
          const consumer = yield* on.consume({ type })
          send(on)
          const messages = yield* receive(consumer, 3)
          on.broker.on("FLOW", 1, TestBroker.delay("2 seconds"))
          on.broker.dropConnections()
          yield* TestClock.adjust("1 second")
          on.broker.on("ACK", 1, TestBroker.delay("3 seconds"))
          yield* consumer.ackAll(messages)
          yield* TestClock.adjust("2 seconds")
          assert.isAtLeast(on.broker.stats(topicName).subscriptions["s"].consumers[0].permits.spent, 3)
          assert.deepStrictEqual(yield* rest(consumer), [], `${kind} ${type}`)
          yield* TestClock.adjust("5 seconds")
          assertAllAcked(on.broker)
          assertPermits(on.broker, 1000)
        }
      }
    }))

  it.effect("acknowledged messages are delivered again after another consumer's seek", () =>
    Effect.gen(function*() {
      const { batch, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      for (const value of letters) plain(value)
      batch(letters)
      yield* consumer.ackAll(yield* receive(consumer, 6))
      yield* consumer.flushAcks
      const other = yield* consume({ type: "shared" })
      const seeking = yield* Effect.forkChild(other.seek("earliest"), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(seeking)
      const again = [...yield* rest(consumer), ...yield* rest(other)]
      assert.deepStrictEqual(again.sort(), [...letters, ...letters].sort())
    }))

  it.effect("a consumer that the broker closes right after SUCCESS subscribes again", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      broker.on(
        "SUBSCRIBE",
        1,
        TestBroker.run(({ handle }) => {
          handle()
          broker.closeConsumer({ subscription: "s" })
        })
      )
      const making = yield* Effect.forkChild(consume(), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      const consumer = yield* Fiber.join(making)
      plain("a")
      assert.strictEqual((yield* consumer.receive).value, "a")
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 2)
      assertPermits(broker, 1000)
    }))

  it.effect("a consumer that is closed while it reconnects doesn't subscribe again", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      const scope = yield* Scope.make()
      yield* Scope.provide(consume(), scope)
      broker.on("SUBSCRIBE", 1, TestBroker.delay("5 seconds"))
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 2)
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 2)
      assert.deepStrictEqual(broker.stats(topicName).subscriptions["s"].consumers, [])
    }))

  it.effect("a fatal error on resubscribing fails every receive", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      plain("a")
      yield* settle
      const stop = broker.on("SUBSCRIBE", "always", TestBroker.replyError("TopicNotFound", "gone"))
      broker.dropConnections()
      yield* TestClock.adjust("1 minute")
      stop()
      const error = yield* Effect.flip(consumer.receive)
      assert.strictEqual(error.reason._tag, "TopicNotFoundError")
      assert.strictEqual((yield* Effect.flip(consumer.receive)).reason._tag, "TopicNotFoundError")
    }))
})

describe("reconnecting a non-durable subscription", () => {
  const options = { durable: false, subscription: "r", receiverQueueSize: 10, nackDelay: "1 second" } as const

  it.effect("a non-durable consumer resumes after its last received message, also inside a batch", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage()
      plain("a")
      batch(["b", "c", "d"])
      plain("e")
      const consumer = yield* consume(options)
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["a", "b"])
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* rest(consumer), ["c", "d", "e"])
      assertPermits(broker, 10, "r")
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      plain("f")
      assert.deepStrictEqual(yield* rest(consumer), ["f"])
    }))

  it.effect("a non-durable consumer returns the permits of repeated messages that it skips", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage()
      const consumer = yield* consume(options)
      for (let round = 0; round < 5; round++) {
        batch(["1", "2", "3", "4", "5", "6", "7", "8", "9"])
        yield* receive(consumer, 8)
        broker.dropConnections()
        yield* TestClock.adjust("5 seconds")
        const more = Array.from({ length: 20 }, (_, i) => `${round} ${i}`)
        for (const value of more) plain(value)
        assert.deepStrictEqual(yield* rest(consumer), ["9", ...more])
        assertPermits(broker, 10, "r")
      }
    }))

  it.effect("a non-durable consumer that starts at latest loses no queued message in a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      plain("before")
      const consumer = yield* consume({ ...options, initialPosition: "latest" })
      plain("a")
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      plain("b")
      assert.deepStrictEqual(yield* rest(consumer), ["a", "b"])
    }))

  it.effect("a non-durable consumer resumes at the first chunk of an unfinished message, without repeating later ones", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume(options)
      chunk("u", 0, letters)
      plain("between")
      for (const id of [0, 1]) chunk("v", id, ["x", "y"])
      chunk("u", 1, letters)
      assert.deepStrictEqual(yield* rest(consumer), ["between", "xy"])
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      chunk("u", 2, letters)
      plain("behind")
      assert.deepStrictEqual(yield* rest(consumer), ["abc", "behind"])
      assertPermits(broker, 10, "r")
    }))

  it.effect("a nack redelivers a message on a non-durable subscription", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      for (const value of letters) plain(value)
      const consumer = yield* consume(options)
      const messages = yield* receive(consumer, 3)
      yield* consumer.ack(messages[0])
      yield* consumer.nack(messages[1])
      yield* TestClock.adjust("1 second")
      // The consumer resubscribes before the nacked message, and drops the other delivered messages.
      assert.deepStrictEqual(yield* rest(consumer), ["b"])
      assertPermits(broker, 10, "r")
    }))

  it.effect("non-durable: messages requested by redeliverUnacknowledged survive a connection loss", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ ...options, type: "shared" })
      chunk("u", 0, letters)
      plain("d")
      plain("e")
      yield* settle
      yield* consumer.redeliverUnacknowledged
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      for (const id of [1, 2]) chunk("u", id, letters)
      assert.deepStrictEqual(yield* rest(consumer), ["d", "e", "abc"])
    }))

  it.effect("non-durable: redeliverUnacknowledged keeps a nack of a message from before the reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ...options, type: "shared" })
      plain("a")
      const message = yield* consumer.receive
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      yield* consumer.nack(message)
      yield* consumer.redeliverUnacknowledged
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }))

  for (const way of ["ack", "ackCumulative"] as const) {
    it.effect(`non-durable: ${way} by id cancels a nack, also across a reconnect`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* stage()
        for (const value of letters) plain(value)
        const consumer = yield* consume(options)
        const [a] = yield* receive(consumer, 3)
        yield* consumer.nack(a)
        yield* consumer[way](a.messageId)
        yield* TestClock.adjust("1 second")
        broker.dropConnections()
        yield* TestClock.adjust("2 seconds")
        assert.deepStrictEqual(yield* rest(consumer), [])
      }))
  }

  it.effect("non-durable: messages that a Stream put back are delivered after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      for (const value of [...letters, "d"]) plain(value)
      const consumer = yield* consume(options)
      yield* settle
      const [a] = yield* consumer.messages.pipe(Stream.take(1), Stream.runCollect)
      assert.strictEqual(a.value, "a")
      yield* consumer.ack(a)
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      const again = yield* rest(consumer)
      assert.deepStrictEqual(again.filter((value) => value !== "a"), ["b", "c", "d"])
    }))

  it.effect("startAfter works with earliest, latest and the id of a chunked message", () =>
    Effect.gen(function*() {
      const { chunk, consume, plain } = yield* stage()
      plain("a")
      for (const id of [0, 1, 2]) chunk("u", id, letters)
      plain("b")
      const all = yield* consume({ ...options, startAfter: MessageId.earliest })
      const [, chunked] = yield* receive(all, 3)
      assert.strictEqual(chunked.value, "abc")
      const behind = yield* consume({ ...options, subscription: "behind", startAfter: chunked.messageId })
      assert.deepStrictEqual(yield* rest(behind), ["b"])
      const latest = yield* consume({ ...options, subscription: "latest", startAfter: MessageId.latest })
      plain("new")
      assert.deepStrictEqual(yield* rest(latest), ["new"])
    }))

  for (const type of ["shared", "keyShared"] as const) {
    const shared = { ...options, type, nackDelay: "1 second", ackTimeout: "10 seconds" } as const

    it.effect(`non-durable ${type}: a nack or ack timeout redelivers only its own message from before a reconnect`, () =>
      Effect.gen(function*() {
        for (const how of ["nack", "ackTimeout"] as const) {
          const { batch, broker, chunk, consume, plain } = yield* stage()
          const consumer = yield* consume(shared)
          plain("a")
          for (const id of [0, 1]) chunk("u", id, ["x", "y"])
          batch(letters)
          const messages = yield* receive(consumer, 5)
          broker.dropConnections()
          yield* TestClock.adjust("2 seconds")
          plain("new")
          yield* consumer.ackAll([...messages.slice(how === "nack" ? 2 : 1), yield* consumer.receive])
          if (how === "nack") yield* consumer.nack(messages[1])
          else yield* consumer.ack(messages[1])
          yield* TestClock.adjust(how === "nack" ? "2 seconds" : "10 seconds")
          const again = yield* rest(consumer)
          assert.deepStrictEqual(again, how === "nack" ? ["xy"] : ["a"])
          assertPermits(broker, 10, "r")
        }
      }))

    it.effect(`non-durable ${type}: a reconnect restarts the assembly of a chunked message`, () =>
      Effect.gen(function*() {
        const { broker, chunk, consume, plain } = yield* stage()
        const consumer = yield* consume(shared)
        chunk("u", 0, ["x", "y"], { partitionKey: "k" })
        plain("a")
        assert.deepStrictEqual(yield* rest(consumer), ["a"])
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        chunk("u", 1, ["x", "y"], { partitionKey: "k" })
        assert.deepStrictEqual(yield* rest(consumer), ["xy"])
      }))
  }

  it.effect("non-durable: a nack by id or an ack timeout while disconnected is served after the reconnect", () =>
    Effect.gen(function*() {
      for (const type of ["exclusive", "shared"] as const) {
        for (const how of ["id", "late"] as const) {
          const { broker, consume, plain } = yield* stage()
          const consumer = yield* consume({
            ...options,
            type,
            ...(how === "id" ? undefined : { ackTimeout: "2 seconds" })
          })
          for (const value of letters) plain(value)
          const [a, b, c] = yield* receive(consumer, 3)
          yield* broker.stop
          yield* consumer.ackAll([a, c])
          if (how === "id") yield* consumer.nack(b.messageId)
          yield* TestClock.adjust("5 seconds")
          yield* broker.start
          yield* TestClock.adjust("30 seconds")
          assert.deepStrictEqual(yield* rest(consumer), ["b"], `${type} ${how}`)
        }
      }
    }))

  it.effect("non-durable Shared: a reconnected consumer gets the earlier messages of a consumer that has left", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const shared = { ...options, type: "shared", receiverQueueSize: 3 } as const
      const scope = yield* Scope.make()
      const other = yield* Scope.provide(on.consume({ ...shared, consumerName: "other" }), scope)
      const consumer = yield* on.consume({ ...shared, consumerName: "this" })
      for (let i = 0; i < 6; i++) on.plain(String(i))
      yield* settle
      const theirs = valuesOf(yield* receive(other, 3))
      const mine = valuesOf(yield* receive(consumer, 3))
      on.broker.closeConsumer({ name: "this" })
      yield* TestClock.adjust("1 second")
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 second")
      // The consumer doesn't get its own messages again, even if the other consumer had them meanwhile.
      assert.deepStrictEqual([...yield* rest(consumer)].sort(), [...theirs].sort(), `beside ${mine}`)
    }))
})
