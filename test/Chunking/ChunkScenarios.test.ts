/**
 * Chunked messages through a consumer on the embedded broker: scenarios that need its script or the test clock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../src/Codec.ts"
import type * as Producer from "../../src/Producer.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import {
  acksOf,
  assertAllAcked,
  assertPermits,
  flowsOf,
  redeliveriesOf,
  rest,
  settle,
  stage
} from "../support/consuming.ts"
import { topicName } from "../support/memoryClient.ts"
import { noise, start } from "../support/producing.ts"

const [two, three, four] = [2, 3, 4].map((n) => Array.from({ length: n }, (_, i) => String.fromCharCode(97 + i)))

describe("sending", () => {
  const topic = Topic.make(topicName, { codec: Codec.bytes })
  const bytes = (size: number) => new Uint8Array(size)

  it.effect("sending chunk fails with InvalidConfigError with batching options or on a non-persistent topic", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const options = { topic, sending: "chunk", batching: { maxMessages: 10 } } as unknown as Producer.Options<
        Uint8Array
      >
      const both = yield* Effect.flip(producer(options))
      assert.strictEqual(both.reason._tag, "InvalidConfigError")
      assert.include(both.message, `"auto"`)
      const volatile = yield* Effect.flip(producer({
        topic: Topic.make("non-persistent://public/default/v", { codec: Codec.bytes }),
        sending: "chunk",
        maxMessageSize: 10
      }))
      assert.strictEqual(volatile.reason._tag, "InvalidConfigError")
      // sending "auto" allows both, and chunks only the large message.
      const auto = yield* producer({ topic, sending: "auto", maxMessageSize: 10 })
      const sending = yield* Effect.forkChild(auto.sendAll([bytes(1), bytes(1), bytes(100), bytes(1)]), {
        startImmediately: true
      })
      yield* TestClock.adjust("10 millis")
      const receipts = yield* Fiber.join(sending)
      const isChunked = receipts.map((receipt) => receipt._tag === "MessageId" && receipt.chunks !== undefined)
      assert.deepStrictEqual(isChunked, [false, false, true, false])
    }))

  it.effect("a chunked message counts once against maxPendingMessages, and frees its slot and memory", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 10_000 } })
      const it = yield* producer({
        topic,
        sending: "chunk",
        maxMessageSize: 18,
        maxPendingMessages: 10,
        onQueueFull: "fail"
      })
      yield* it.send(bytes(1))
      yield* it.send(bytes(1000))
      assert.lengthOf(broker.entries(topicName), 1 + 56)
      // Ten messages without receipts fill the queue. The next is refused before any chunk is written.
      broker.withholdReceipts()
      broker.clearLog()
      const ten = yield* Effect.forkChild(
        Effect.forEach(Array.from({ length: 10 }), () => it.send(bytes(36)), { concurrency: "unbounded" })
      )
      yield* broker.received("SEND", { count: 20 })
      const refused = yield* Effect.flip(it.send(bytes(900)))
      assert(refused.reason._tag === "QueueFullError")
      assert.strictEqual(refused.reason.bound, "maxPendingMessages")
      assert.strictEqual(yield* it.pendingMessages, 10)
      assert.strictEqual(yield* client.memoryUsed, 360)
      broker.releaseReceipts()
      assert.lengthOf(yield* Fiber.join(ten), 10)
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
      yield* it.send(bytes(900))
      assert.lengthOf(broker.entries(topicName), 1 + 56 + 20 + 50)
    }))

  for (const maxMessageSize of [1024, 10_240, 5_242_880]) {
    it.effect(`sends 100 KiB within memoryLimit to a slow broker with maxMessageSize ${maxMessageSize}`, () =>
      Effect.gen(function*() {
        const { broker, client, producer } = yield* start({
          broker: { maxMessageSize },
          client: { memoryLimit: 2 * maxMessageSize }
        })
        const it = yield* producer({ topic, sending: "chunk" })
        const value = noise(100 * 1024)
        broker.on("SEND", "always", TestBroker.delay("10 millis"))
        const sending = yield* Effect.forkChild(it.send(value), { startImmediately: true })
        let most = 0
        for (let i = 0; i < 3000 && sending.pollUnsafe() === undefined; i++) {
          yield* TestClock.adjust("10 millis")
          most = Math.max(most, yield* client.memoryUsed)
        }
        yield* Fiber.join(sending)
        const entries = broker.entries(topicName)
        assert.isTrue(Buffer.concat(entries.map(({ payload }) => payload)).equals(value))
        for (const { metadata, payload } of entries) {
          assert.isAtMost(payload.length, maxMessageSize)
          assert.strictEqual(metadata.numChunksFromMsg, maxMessageSize > value.length ? 0 : entries.length)
        }
        assert.isAtMost(most, 2 * maxMessageSize)
        assert.strictEqual(yield* client.memoryUsed, 0)
      }))
  }

  it.effect("memory is released after plain and chunked sends succeed, are refused, time out or are closed", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 64 * 1024 } })
      const scope = yield* Scope.make()
      const options = { topic, maxMessageSize: 1000, sendTimeout: "1 second" } as const
      const it = yield* Scope.provide(producer({ ...options, sending: "auto" }), scope)
      const sizes = Array.from({ length: 40 }, (_, i) => [10, 5000, 900, 30_000][i % 4])
      /** Sends all messages concurrently, and returns how many were stored. */
      const all = (properties: string) =>
        Effect.forEach(
          sizes,
          (size, i) => Effect.exit(it.send(bytes(size), i % 5 === 0 ? { properties: { p: properties } } : {})),
          {
            concurrency: "unbounded"
          }
        ).pipe(Effect.map((exits) => exits.filter(Exit.isSuccess).length))
      const storing = yield* Effect.forkChild(all("x".repeat(6 * 1024 * 1024)), { startImmediately: true })
      yield* TestClock.adjust("500 millis")
      // Every fifth message has properties too large for an entry.
      assert.strictEqual(yield* Fiber.join(storing), 32)
      assert.strictEqual(yield* client.memoryUsed, 0)
      broker.on("SEND", "always", TestBroker.drop)
      const timing = yield* Effect.forkChild(all(""), { startImmediately: true })
      yield* TestClock.adjust("500 millis")
      assert.isAbove(yield* client.memoryUsed, 0)
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(yield* Fiber.join(timing), 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
      const closing = yield* Effect.forkChild(all(""), { startImmediately: true })
      yield* TestClock.adjust("10 millis")
      const closed = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(yield* Fiber.join(closing), 0)
      yield* Fiber.join(closed)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))
})

describe("permits", () => {
  it.effect("the consumer returns one permit per chunk, per plain message and per message of a batch", () =>
    Effect.gen(function*() {
      const { batch, broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({
        receiverQueueSize: 2,
        deliverIncomplete: true,
        chunks: { maxPendingChunkedMessages: 1 }
      })
      /** The permits returned since the last call. */
      let seen = 0
      const givenBack = () => {
        const all = flowsOf(broker).slice(1).reduce((sum, n) => sum + n, 0)
        const since = all - seen
        seen = all
        return since
      }
      const take = (count: number) =>
        Effect.andThen(consumer.deliveries.pipe(Stream.take(count), Stream.runForEach(consumer.ack)), settle)
      for (const id of [0, 1, 2, 3]) chunk("whole", id, four)
      yield* take(1)
      assert.strictEqual(givenBack(), 4)
      for (const id of [0, 1]) chunk("half", id, four)
      // This chunk evicts the half message, and uses one permit itself.
      chunk("next", 0, two)
      yield* take(1)
      assert.strictEqual(givenBack(), 2 + 1)
      chunk("next", 1, two)
      yield* take(1)
      assert.strictEqual(givenBack(), 1)
      plain("plain")
      yield* take(1)
      assert.strictEqual(givenBack(), 1)
      batch(["a", "b", "c"])
      yield* take(3)
      assert.strictEqual(givenBack(), 3)
      assertPermits(broker, 2)
    }))

  it.effect("40 chunked messages pass through a receiver queue of 10", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (let n = 0; n < 40; n++) for (const id of [0, 1, 2]) chunk(`u${n}`, id, three)
      plain("good")
      const values = yield* rest(consumer)
      assert.lengthOf(values, 41)
      assert.strictEqual(values[40], "good")
      assertPermits(broker, 10)
    }))
})

describe("limits", () => {
  it.effect("onIncomplete ack acknowledges an evicted message and its late chunk, and the other message arrives", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({
        chunks: { maxPendingChunkedMessages: 1, onIncomplete: "ack" },
        ackGrouping: { maxDelay: 0 }
      })
      chunk("u0", 0, two)
      chunk("u1", 0, two)
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      chunk("u0", 1, two)
      chunk("u1", 1, two)
      assert.deepStrictEqual(yield* rest(consumer), ["ab"])
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }, { ids: [2] }])
      assert.strictEqual(broker.backlog(topicName, "s"), 2)
    }))

  it.effect("a message without room arrives in its place, without a redelivery", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({
        type: "shared",
        nackDelay: "1 second",
        chunks: { maxPendingChunkedMessages: 1 }
      })
      for (const id of [0, 1]) for (const uuid of ["u0", "u1"]) chunk(uuid, id, [`${uuid}/`, "end"])
      assert.deepStrictEqual(yield* rest(consumer), ["u0/end", "u1/end"])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual([acksOf(broker), redeliveriesOf(broker)], [[], []])
      assertPermits(broker, 1000)
    }))

  it.effect("the sweep still expires a message after 1,000 completed ones", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({
        chunks: { expireIncompleteAfter: 200, cleanupInterval: 100, onIncomplete: "ack" },
        ackGrouping: { maxDelay: 0 }
      })
      for (let n = 0; n < 1000; n++) for (const id of [0, 1]) chunk(`u${n}`, id, two)
      yield* consumer.messages.pipe(Stream.take(1000), Stream.runForEach(consumer.ack))
      chunk("late", 0, two)
      yield* TestClock.adjust("300 millis")
      assertAllAcked(broker)
    }))
})

describe("redelivered chunks", () => {
  it.effect("redelivered chunks of a half-assembled message are not acknowledged early, and the message completes", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", receiverQueueSize: 10, nackDelay: "1 second" })
      // redeliverUnacknowledged brings these two chunks a second time.
      for (const id of [0, 1]) chunk("u", id, three)
      yield* settle
      yield* consumer.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
      chunk("u", 2, three)
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "abc")
      assert.deepStrictEqual(message.messageId.chunks!.map(({ entryId }) => Number(entryId)), [0, 1, 2])
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
      assertPermits(broker, 10)
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }])
    }))
})

describe("encrypted", () => {
  const tag = "t".repeat(16)
  const sealed = { encryptionKeys: [{ key: "k", value: new Uint8Array(8) }] }

  it.effect("chunks that can't be decrypted arrive as one undecodable message with all its bytes", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10, type: "shared", nackDelay: "1 day" })
      for (let n = 0; n < 40; n++) {
        for (const id of [0, 1, 2]) {
          chunk(`u${n}`, id, three.map((part) => `${part}${tag}`), {
            ...sealed,
            totalChunkMsgSize: 3,
            compression: pulsar.proto.CompressionType.LZ4,
            uncompressedSize: 100
          })
        }
      }
      plain("good")
      const deliveries = yield* consumer.deliveries.pipe(Stream.take(41), Stream.runCollect)
      yield* settle
      for (const delivery of deliveries.slice(0, 40)) {
        assert(delivery._tag === "Undecodable")
        assert.include(delivery.error.message, "encrypted")
        assert.strictEqual(Buffer.from(delivery.payload!).toString(), `a${tag}b${tag}c${tag}`)
        assert.strictEqual(delivery.numBrokerMessages, 3)
      }
      assert.deepInclude(deliveries[40], { _tag: "Message", value: "good" })
      assertPermits(broker, 10)
      yield* consumer.ackAll(deliveries)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))
})
