/**
 * Chunked messages through a whole consumer: permits, acknowledgements, reconnects and expiry. test/Chunking tests the
 * assembly itself.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as Compression from "../../../../src/Protocol/compression.ts"
import { pulsar } from "../../../../src/Protocol/PulsarApiGenerated.js"
import {
  acksOf,
  assertAllAcked,
  assertPermits,
  flowsOf,
  receive,
  redeliveriesOf,
  rest,
  settle,
  stage
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

const abc = ["a", "b", "c"]

describe("receiving chunked messages", () => {
  it.effect("middle chunks return their permits on arrival, and the last one when the message is received", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 2 })
      const permits = () => flowsOf(broker).slice(1).reduce((sum, n) => sum + n, 0)
      const fields = { partitionKey: "k", properties: [{ key: "p", value: "1" }], eventTime: 5, publishTime: 77 }
      for (const id of [0, 1]) {
        chunk("u", id, abc, fields)
        yield* settle
        assert.strictEqual(permits(), id + 1)
      }
      assert.deepStrictEqual(yield* rest(consumer), [])
      chunk("u", 2, abc, fields)
      yield* settle
      assert.strictEqual(permits(), 2)
      const message = yield* consumer.receive
      yield* settle
      assert.strictEqual(permits(), 3)
      assert.strictEqual(message.value, "abc")
      assert.deepStrictEqual(message.chunk, { uuid: "u", numChunks: 3, receivedChunks: 3, complete: true })
      assert.isTrue(message.isChunked && message.isComplete)
      assert.strictEqual(message.numBrokerMessages, 3)
      assert.deepStrictEqual(message.messageId.chunks!.map((entry) => Number(entry.entryId)), [0, 1, 2])
      assert.strictEqual(message.messageId.entryId, 2n)
      assert.deepStrictEqual(
        [message.key, message.properties, message.eventTime, message.publishTime, message.redeliveryCount],
        ["k", { p: "1" }, 5, 77, 0]
      )
      assert.strictEqual(message.raw.length, 3)
    }))

  it.effect("chunk 0 of 1 is delivered as an ordinary message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 1 })
      chunk("u", 0, ["whole"])
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "whole")
      assert.isFalse(message.isChunked)
      assert.strictEqual(message.numBrokerMessages, 1)
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
      assertPermits(broker, 1)
    }))

  for (const window of [1, 2, 10]) {
    it.effect(`a message of 300 chunks arrives with receiverQueueSize ${window}`, () =>
      Effect.gen(function*() {
        const { broker, chunk, consume } = yield* stage()
        const parts = Array.from({ length: 300 }, (_, i) => `${i},`)
        const consumer = yield* consume({ receiverQueueSize: window })
        for (let id = 0; id < parts.length; id++) chunk("u", id, parts)
        assert.strictEqual((yield* consumer.receive).value, parts.join(""))
        yield* settle
        assertPermits(broker, window)
        if (window === 1) assert.strictEqual(flowsOf(broker).length, 301)
      }))
  }

  it.effect("a chunked message with a contradictory uncompressedSize is not delivered", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* stage()
      const consumer = yield* consume()
      // Valid values are the message's size, the chunk's size (from an older client), and 0.
      for (const uncompressedSize of [999, 3, 1, 0]) {
        for (const id of [0, 1, 2]) chunk(`${uncompressedSize}`, id, abc, { uncompressedSize })
      }
      const uuids = (yield* receive(consumer, 3)).map((message) => message.chunk?.uuid)
      assert.deepStrictEqual(uuids, ["3", "1", "0"])
    }))

  it.effect("1,000 messages with a lost middle chunk don't stop the next good one", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10, nackDelay: "1 day" })
      for (let n = 0; n < 1000; n++) for (const id of [0, 2]) chunk(`lost${n}`, id, abc)
      for (const id of [0, 1, 2]) chunk("good", id, abc)
      assert.strictEqual((yield* consumer.receive).chunk!.uuid, "good")
      yield* settle
      assertPermits(broker, 10)
      assert.deepStrictEqual(acksOf(broker), [])
    }))

  it.effect("small messages and another producer's chunked message overtake an unfinished one", () =>
    Effect.gen(function*() {
      const { chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      plain("A0")
      chunk("A", 0, ["A1", "A2", "A3"])
      chunk("A", 1, ["A1", "A2", "A3"])
      plain("B0")
      chunk("B", 0, ["B1", "B2"], { producerName: "other" })
      assert.deepStrictEqual(yield* rest(consumer), ["A0", "B0"])
      chunk("B", 1, ["B1", "B2"], { producerName: "other" })
      assert.deepStrictEqual(yield* rest(consumer), ["B1B2"])
      chunk("A", 2, ["A1", "A2", "A3"])
      assert.deepStrictEqual(yield* rest(consumer), ["A1A2A3"])
    }))

  it.effect("a compressed message is decompressed as a whole, after its last chunk", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      const consumer = yield* consume()
      const value = "the quick brown fox ".repeat(1000)
      const bytes = Compression.compress("zstd", new TextEncoder().encode(value))
      const cut = bytes.length >> 1
      for (const [id, part] of [bytes.subarray(0, cut), bytes.subarray(cut)].entries()) {
        broker.publishRaw(topicName, {
          producerName: "p",
          uuid: "u",
          chunkId: id,
          numChunksFromMsg: 2,
          totalChunkMsgSize: bytes.length,
          compression: pulsar.proto.CompressionType.ZSTD,
          uncompressedSize: value.length
        }, part)
      }
      assert.strictEqual((yield* consumer.receive).value, value)
    }))
})

describe("acknowledging chunked messages", () => {
  it.effect("a nacked message is redelivered although a later message with its uuid was acknowledged", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 minute" })
      for (const id of [0, 1]) chunk("p-0", id, ["a", "b"], { publishTime: 1000 })
      const first = yield* consumer.receive
      yield* consumer.nack(first)
      // The producer has restarted its sequence ids.
      for (const id of [0, 1]) chunk("p-0", id, ["c", "d"], { publishTime: 2000 })
      const second = yield* consumer.receive
      assert.strictEqual(second.value, "cd")
      yield* consumer.ack(second)
      yield* TestClock.adjust("1 minute")
      const again = yield* consumer.receive
      assert.strictEqual(again.value, "ab")
      yield* consumer.ack(again)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("duplicate chunks are acknowledged with their message, in one command", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      for (const id of [0, 1, 0, 1, 1, 2]) chunk("u", id, abc)
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "abc")
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.ack(message)
      yield* settle
      assert.strictEqual(acksOf(broker).length, 1)
      assert.deepStrictEqual([...acksOf(broker)[0].ids!].sort(), [0, 1, 2, 3, 4, 5])
      assertAllAcked(broker)
    }))

  it.effect("duplicate chunks that arrive after the ack are acknowledged on expiry", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", receiverQueueSize: 10 })
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      yield* consumer.ack(yield* consumer.receive)
      // Deduplication drops only the last chunk of the resent message.
      for (const id of [0, 1]) chunk("u", id, abc)
      plain("next")
      yield* consumer.ack(yield* consumer.receive)
      // The duplicates stay unacknowledged while their last chunk may still arrive.
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog(topicName, "s"), 2)
      yield* TestClock.adjust("90 seconds")
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("duplicate chunks that arrive after ackCumulative are acknowledged on expiry", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume()
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      yield* consumer.ackCumulative(yield* consumer.receive)
      for (const id of [0, 1]) chunk("u", id, abc)
      // Until they expire, the duplicates may be the identical start of another message.
      yield* TestClock.adjust("2 minutes")
      assertAllAcked(broker)
    }))

  it.effect("on Shared, a partial duplicate is not acknowledged alone, so the next consumer doesn't stall", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const parts = ["a", "b"]
      const scope = yield* Scope.make()
      const first = yield* Scope.provide(consume({ type: "shared" }), scope)
      for (const id of [0, 1]) chunk("u", id, parts)
      yield* first.ack(yield* first.receive)
      // The producer has lost its receipts, and resends the message.
      chunk("u", 0, parts)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1] }])
      yield* Scope.close(scope, Exit.void)
      const second = yield* consume({ type: "shared" })
      chunk("u", 1, parts)
      plain("behind")
      // The new consumer doesn't know that this message was already delivered.
      assert.deepStrictEqual(yield* rest(second), ["ab", "behind"])
    }))

  it.effect("closing during assembly acknowledges no chunk, and the next consumer gets the whole message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const scope = yield* Scope.make()
      yield* Scope.provide(consume({ type: "shared" }), scope)
      chunk("u", 0, abc)
      chunk("v", 1, abc)
      yield* settle
      yield* Scope.close(scope, Exit.void)
      assert.deepStrictEqual(acksOf(broker), [])
      const consumer = yield* consume({ type: "shared" })
      for (const id of [1, 2]) chunk("u", id, abc)
      assert.strictEqual((yield* consumer.receive).value, "abc")
    }))

  it.effect("a chunked message that fails to decompress follows onUndecodable with all its chunks", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ onUndecodable: "ack" })
      for (const id of [0, 1, 2]) {
        chunk("u", id, abc, { compression: pulsar.proto.CompressionType.LZ4, uncompressedSize: 100 })
      }
      plain("good")
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "good")
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))
})

describe("reconnecting during assembly", () => {
  it.effect("a reconnect restarts the assembly, acknowledges nothing, and grants permits for the whole receiver queue", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      chunk("u", 0, abc)
      chunk("u", 1, abc)
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(flowsOf(broker), [10, 10])
      chunk("u", 2, abc)
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "abc")
      assert.deepStrictEqual(acksOf(broker), [])
      yield* settle
      assertPermits(broker, 10)
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("a message split by a topic unload is assembled and acknowledged across two ledgers", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume()
      const parts = [...abc, "d"]
      for (const id of [0, 1]) chunk("u", id, parts)
      yield* settle
      broker.unload(topicName)
      for (const id of [2, 3]) chunk("u", id, parts)
      yield* TestClock.adjust("1 second")
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "abcd")
      const [first, , , last] = message.messageId.chunks!
      assert.isTrue(first.ledgerId < last.ledgerId)
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))
})

describe("expiry and eviction", () => {
  it.effect("with onIncomplete redeliver an expired message's chunks are redelivered after nackDelay", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({
        type: "shared",
        nackDelay: "10 seconds",
        chunks: { onIncomplete: "redeliver" }
      })
      for (const id of [0, 1]) chunk("u", id, abc)
      yield* TestClock.adjust("89 seconds")
      // Sweeps run every 30 seconds. The one at 60 seconds finds the message expired.
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1]])
      yield* settle
      chunk("u", 2, abc)
      yield* settle
      assert.strictEqual((yield* consumer.receive).value, "abc")
      assert.deepStrictEqual(acksOf(broker), [])
    }))

  it.effect("onIncomplete ack acknowledges an expired message and its late chunks", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ chunks: { onIncomplete: "ack" } })
      for (const id of [0, 2]) chunk("u", id, abc)
      plain("good")
      yield* consumer.ack(yield* consumer.receive)
      yield* TestClock.adjust("61 seconds")
      assertAllAcked(broker)
      // A late chunk of the given-up message is acknowledged too.
      chunk("u", 1, abc)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("expireIncompleteAfter counts from the latest chunk", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* stage()
      const consumer = yield* consume({ chunks: { expireIncompleteAfter: 1000, cleanupInterval: 100 } })
      const parts = Array.from({ length: 20 }, (_, i) => String(i % 10))
      for (let id = 0; id < 20; id++) {
        chunk("u", id, parts)
        yield* TestClock.adjust("900 millis")
      }
      assert.deepStrictEqual(yield* rest(consumer), [parts.join("")])
    }))

  it.effect("no message expires with cleanupInterval false", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ chunks: { cleanupInterval: false } })
      for (const id of [0, 1]) chunk("u", id, abc)
      yield* TestClock.adjust("3 hours")
      chunk("u", 2, abc)
      assert.deepStrictEqual(yield* rest(consumer), ["abc"])
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))

  it.effect("maxPendingChunkedMessages evicts the message that has waited longest", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({
        chunks: { maxPendingChunkedMessages: 2, onIncomplete: "ack" },
        ackGrouping: { maxDelay: 0 }
      })
      chunk("a", 0, ["a0", "a1"])
      for (const id of [0, 1]) chunk("b", id, ["b0", "b1"])
      chunk("c", 0, ["c0", "c1"])
      chunk("d", 0, ["d0", "d1"])
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      for (const uuid of ["c", "d"]) chunk(uuid, 1, [`${uuid}0`, `${uuid}1`])
      assert.deepStrictEqual(yield* rest(consumer), ["b0b1", "c0c1", "d0d1"])
    }))
})
