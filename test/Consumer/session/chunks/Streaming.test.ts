/** Chunked messages that are read as streams, with `assembly: "stream"`. */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Scheduler, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import type { ChunkEvent } from "../../../../src/Chunking/chunkTelemetry.ts"
import * as Codec from "../../../../src/Codec.ts"
import * as Consumer from "../../../../src/Consumer.ts"
import type { Message } from "../../../../src/Message.ts"
import * as Compression from "../../../../src/Protocol/compression.ts"
import { pulsar } from "../../../../src/Protocol/PulsarApiGenerated.js"
import { PulsarClient } from "../../../../src/PulsarClient.ts"
import type { PulsarError } from "../../../../src/PulsarError.ts"
import { Telemetry } from "../../../../src/Telemetry.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import * as Topic from "../../../../src/Topic.ts"
import {
  acksOf,
  anewOf,
  assertAllAcked,
  assertPermits,
  complaintsOf,
  redeliveriesOf,
  settle,
  stageOf
} from "../../../support/consuming.ts"
import { clientOf, topicName } from "../../../support/memoryClient.ts"

const abc = ["a", "b", "c"]

const streamStage = Effect.fnUntraced(function*() {
  const broker = yield* TestBroker.make({ transport: "memory" })
  const client = yield* clientOf([broker])
  const consume = (options: Partial<Consumer.StreamOptions> = {}) =>
    Consumer.make({
      topic: Topic.make(topicName, { codec: Codec.bytes }),
      subscription: "s",
      type: "shared",
      initialPosition: "earliest",
      nackDelay: "1 second",
      receiverQueueSize: 10,
      // The tests count permits, not bytes.
      maxReceiveBytes: 0,
      ...options,
      assembly: "stream"
    }).pipe(Effect.provideService(PulsarClient, client))
  return { ...stageOf(broker, client), consume }
})

type Streamed = Message<Consumer.ByteStream>

const decoder = new TextDecoder()

/** Reads a message's whole payload as text. */
const read = (message: Streamed): Effect.Effect<string, PulsarError> =>
  Effect.map(Stream.runCollect(message.value), (parts) => decoder.decode(Buffer.concat(parts)))

/** Reads a payload in the background, and exposes the parts read so far. */
const reading = Effect.fnUntraced(function*(message: Streamed) {
  const parts: Array<string> = []
  const fiber = yield* Effect.forkChild(
    Stream.runForEach(message.value, (bytes) => Effect.sync(() => parts.push(decoder.decode(bytes)))),
    { startImmediately: true }
  )
  return { parts, fiber }
})

const reasonOf = (error: PulsarError): string =>
  error.reason._tag === "IncompleteError" ? error.reason.reason : error.reason._tag

describe("streamed messages", () => {
  it.effect("a streamed message starts at its first chunk, ends at its last, and is acknowledged whole", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      // Exclusive, because a Shared subscription would not deliver a middle chunk after the last one.
      const consumer = yield* consume({ type: "exclusive" })
      chunk("u", 0, abc, { partitionKey: "k", uncompressedSize: 3 })
      const message = yield* consumer.receive
      assert.deepStrictEqual([message.key, message.isComplete, message.payload], ["k", false, null])
      const { fiber, parts } = yield* reading(message)
      yield* settle
      assert.deepStrictEqual(parts, ["a"])
      // The last chunk arrives early, and must wait for the middle one.
      chunk("u", 2, abc)
      yield* settle
      assert.deepStrictEqual(parts, ["a"])
      chunk("u", 1, abc)
      yield* settle
      assert.deepStrictEqual(parts, abc)
      yield* Fiber.join(fiber)
      assert.deepStrictEqual(message.chunk, { uuid: "u", numChunks: 3, receivedChunks: 3, complete: true })
      assert.strictEqual(message.messageId.chunks?.length, 3)
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 2, 1] }])
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("a stream's reader gets the last chunk, at whatever step it arrives", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (let turns = 0; turns < 40; turns++) {
        chunk(`u${turns}`, 0, ["a", "b"])
        const message = yield* consumer.receive
        // Yield every few operations, and send the chunk a little later in each round.
        const reading = yield* Effect.forkChild(
          Effect.provideService(read(message), Scheduler.MaxOpsBeforeYield, 3 + turns % 2),
          { startImmediately: true }
        )
        for (let i = 0; i < turns >> 1; i++) yield* Effect.yieldNow
        chunk(`u${turns}`, 1, ["a", "b"])
        yield* settle
        assert.isDefined(reading.pollUnsafe(), `after ${turns >> 1} turns the reader waits for ever`)
        assert.strictEqual(yield* Fiber.join(reading), "ab")
        yield* consumer.ack(message)
      }
    }))

  it.effect("a message with a contradictory uncompressedSize is not streamed", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const uuid of ["lie", "good"]) {
        for (const id of [0, 1, 2]) chunk(uuid, id, abc, uuid === "lie" ? { uncompressedSize: 999 } : {})
      }
      assert.strictEqual((yield* consumer.receive).chunk?.uuid, "good")
    }))

  it.effect("an ack right after a stream's last byte is sent once", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      const fiber = yield* Effect.forkChild(Effect.gen(function*() {
        const message = yield* consumer.receive
        yield* Stream.runDrain(message.value)
        yield* consumer.ack(message)
      }))
      for (const id of [0, 1, 2]) {
        chunk("u", id, abc)
        yield* settle
      }
      yield* Fiber.join(fiber)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }])
      assertAllAcked(broker)
    }))

  it.effect("a slow reader gets 300 chunks with receiverQueueSize 10, and the broker stays at most 20 ahead", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      const parts = Array.from({ length: 300 }, (_, i) => `<${i}>`)
      parts.forEach((_, i) => chunk("u", i, parts))
      const message = yield* consumer.receive
      let seen = 0
      yield* Effect.forkChild(
        Stream.runForEach(message.value, () => Effect.andThen(Effect.sync(() => seen++), Effect.sleep(100))),
        { startImmediately: true }
      )
      yield* TestClock.adjust("1 second")
      const { granted, spent } = broker.stats(topicName).subscriptions["s"].consumers[0].permits
      assert.isAtLeast(seen, 10)
      assert.isAtMost(spent - seen, 20)
      assert.isAtMost(granted - seen, 20)
      yield* TestClock.adjust("30 seconds")
      assert.strictEqual(seen, 300)
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("a streamed message doesn't expire while it has unread chunks", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* streamStage()
      const consumer = yield* consume({ chunks: { expireIncompleteAfter: 100, cleanupInterval: 20 } })
      chunk("u", 0, abc)
      chunk("u", 1, abc)
      const message = yield* consumer.receive
      yield* TestClock.adjust("10 seconds")
      const { fiber, parts } = yield* reading(message)
      yield* settle
      assert.deepStrictEqual(parts, ["a", "b"])
      yield* TestClock.adjust(150)
      const error = yield* Effect.flip(Fiber.join(fiber))
      assert.strictEqual(reasonOf(error), "expired")
      assert.isTrue(error.isRetryable)
      assert.include(error.message, "ends after 2 of 3 chunks")
    }))

  it.effect("an ack in mid-stream drops the rest, and is sent when the last chunk has arrived", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      chunk("u", 0, abc)
      const message = yield* consumer.receive
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [])
      chunk("u", 1, abc)
      chunk("u", 2, abc)
      yield* settle
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }])
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  for (const type of ["shared", "exclusive"] as const) {
    for (const loop of ["run", "receive"] as const) {
      it.effect(`a close in mid-stream fails the reader, and the error names it: ${loop} on ${type}`, () =>
        Effect.gen(function*() {
          const { chunk, consume } = yield* streamStage()
          const scope = yield* Scope.make()
          const consumer = yield* Scope.provide(consume({ type }), scope)
          chunk("u", 0, abc)
          const given = yield* Deferred.make<Streamed>()
          const handle = (message: Streamed) => Effect.andThen(Deferred.succeed(given, message), Effect.never)
          yield* Effect.forkChild(loop === "run" ? consumer.run(handle) : Effect.flatMap(consumer.receive, handle))
          const { fiber } = yield* reading(yield* Deferred.await(given))
          yield* settle
          yield* Effect.forkChild(Scope.close(scope, Exit.void))
          yield* TestClock.adjust("2 minutes")
          assert.isDefined(fiber.pollUnsafe())
          assert.match((yield* Effect.flip(Fiber.join(fiber))).message, /the consumer was closed/)
        }))
    }
  }

  it.effect("an ack timeout in mid-stream fails the reader, and the error names it", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* streamStage()
      const consumer = yield* consume({ ackTimeout: "10 seconds" })
      for (const index of [0, 1, 2]) chunk("u", index, abc)
      const message = yield* consumer.receive
      yield* TestClock.adjust("11 seconds")
      assert.match((yield* Effect.flip(read(message))).message, /ack timeout/)
    }))

  it.effect("a nack in mid-stream fails the reader, and redelivers the whole message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      chunk("u", 0, abc)
      chunk("u", 1, abc)
      const message = yield* consumer.receive
      const { fiber, parts } = yield* reading(message)
      yield* settle
      assert.deepStrictEqual(parts, ["a", "b"])
      yield* consumer.nack(message)
      assert.strictEqual(reasonOf(yield* Effect.flip(Fiber.join(fiber))), "settled")
      chunk("u", 2, abc)
      yield* settle
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* TestClock.adjust("1 second")
      const again = yield* consumer.receive
      assert.strictEqual(yield* read(again), "abc")
      assert.strictEqual(again.redeliveryCount, 1)
      yield* consumer.ack(again)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("a nack in mid-stream starts its backoff at the last chunk", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume({
        nackDelay: undefined,
        nackBackoff: { min: "1 second", max: "1 minute", multiplier: 10 }
      })
      chunk("u", 0, abc)
      yield* consumer.nack(yield* consumer.receive)
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      for (const id of [1, 2]) chunk("u", id, abc)
      yield* settle
      for (const seconds of [1, 10, 60]) {
        if (seconds > 1) yield* consumer.nack(yield* consumer.receive)
        const before = redeliveriesOf(broker).length
        yield* TestClock.adjust(seconds * 1000 - 1)
        assert.strictEqual(redeliveriesOf(broker).length, before)
        yield* TestClock.adjust(101)
        assert.strictEqual(redeliveriesOf(broker).length, before + 1)
      }
    }))

  it.effect("a stream that is left early on purpose can still be acknowledged", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      const message = yield* consumer.receive
      assert.lengthOf(yield* Stream.runCollect(Stream.take(message.value, 1)), 1)
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("a failed or interrupted read redelivers the streamed message", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const uuid of ["u", "v"]) chunk(uuid, 0, abc)
      const [u, v] = [yield* consumer.receive, yield* consumer.receive]
      assert.isTrue(Exit.isFailure(yield* Effect.exit(Stream.runForEach(u.value, () => Effect.fail("disk full")))))
      const { fiber } = yield* reading(v)
      yield* settle
      yield* Fiber.interrupt(fiber)
      for (const uuid of ["u", "v"]) for (const id of [1, 2]) chunk(uuid, id, abc)
      yield* TestClock.adjust("1 second")
      const again = [yield* consumer.receive, yield* consumer.receive]
      assert.deepStrictEqual(yield* Effect.forEach(again, read), ["abc", "abc"])
      yield* consumer.ackAll(again)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("run acknowledges read and unread streams, and redelivers one whose handler fails", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const uuid of ["read", "skipped", "failed"]) for (const id of [0, 1, 2]) chunk(uuid, id, abc)
      const seen: Array<string> = []
      yield* Effect.forkChild(
        consumer.run((message): Effect.Effect<unknown, string | PulsarError> => {
          const { uuid } = message.chunk!
          if (uuid === "skipped") return Effect.void
          if (uuid === "failed" && message.redeliveryCount === 0) return Effect.fail("no")
          return Effect.map(read(message), (text) => seen.push(`${uuid} ${text}`))
        }, { concurrency: 3 }),
        { startImmediately: true }
      )
      yield* settle
      yield* TestClock.adjust("2 seconds")
      yield* settle
      assert.deepStrictEqual(seen.sort(), ["failed abc", "read abc"])
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("a reconnect fails the stream's reader, and redelivers the message from its start", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume({ type: "exclusive" })
      chunk("u", 0, abc)
      const message = yield* consumer.receive
      const { fiber } = yield* reading(message)
      yield* settle
      broker.unload(topicName)
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(reasonOf(yield* Effect.flip(Fiber.join(fiber))), "epoch")
      for (const id of [1, 2]) chunk("u", id, abc)
      const again = yield* consumer.receive
      assert.strictEqual(yield* read(again), "abc")
      // A nack of the lost delivery sends nothing to the broker.
      yield* consumer.nack(message)
      yield* consumer.ack(again)
      yield* consumer.flushAcks
      yield* TestClock.adjust("5 seconds")
      assertAllAcked(broker)
      assert.deepStrictEqual([redeliveriesOf(broker), broker.violations], [[], []])
    }))

  for (const way of ["message", "id"] as const) {
    it.effect(`acknowledging a streamed message by ${way} after a reconnect frees its redelivered copy`, () =>
      Effect.gen(function*() {
        const { broker, chunk, consume, plain } = yield* streamStage()
        const consumer = yield* consume({ receiverQueueSize: 3 })
        for (const id of [0, 1, 2]) chunk("u", id, abc)
        const message = yield* consumer.receive
        yield* TestClock.adjust("1 second")
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        assert.isAbove(yield* consumer.queuedBytes, 0)
        assert.strictEqual(yield* read(message), "abc")
        yield* consumer.ack(way === "message" ? message : message.messageId)
        assert.strictEqual(yield* consumer.queuedBytes, 0)
        plain("next")
        assert.strictEqual(yield* read(yield* consumer.receive), "next")
        yield* settle
        assertPermits(broker, 3)
      }))
  }

  it.effect("acknowledging a streamed message that is half redelivered causes no further redelivery", () =>
    Effect.gen(function*() {
      for (const type of ["exclusive", "shared"] as const) {
        const { broker, chunk, consume, plain } = yield* streamStage()
        const consumer = yield* consume({ type, receiverQueueSize: 1 })
        for (const id of [0, 1, 2]) chunk("u", id, abc)
        const message = yield* consumer.receive
        assert.strictEqual(yield* read(message), "abc")
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        yield* consumer.ack(message)
        plain("next")
        const next = yield* consumer.receive
        yield* TestClock.adjust("3 minutes")
        assert.deepStrictEqual([...anewOf(broker), ...redeliveriesOf(broker)], [])
        yield* consumer.ack(next)
        yield* TestClock.adjust("1 second")
        assertAllAcked(broker)
      }
    }))

  it.effect("a producer's resend fails the stream as restarted, and delivers a new one", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      chunk("u", 0, abc)
      const message = yield* consumer.receive
      const { fiber } = yield* reading(message)
      yield* settle
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      assert.strictEqual(reasonOf(yield* Effect.flip(Fiber.join(fiber))), "restarted")
      const again = yield* consumer.receive
      assert.strictEqual(yield* read(again), "abc")
      yield* consumer.ack(again)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("interleaved streamed messages can be read one after the other", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const id of [0, 1, 2]) for (const uuid of ["u", "v", "w"]) chunk(uuid, id, [...abc])
      const seen: Array<string> = []
      for (let i = 0; i < 3; i++) {
        const message = yield* consumer.receive
        seen.push(`${message.chunk!.uuid} ${yield* read(message)}`)
        yield* consumer.ack(message)
      }
      assert.deepStrictEqual(seen, ["u abc", "v abc", "w abc"])
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("a stream's reader gets its chunks past a full queue, with maxPendingChunkBytes 0", () =>
    Effect.gen(function*() {
      const { chunk, consume, plain } = yield* streamStage()
      const consumer = yield* consume({ maxReceiveBytes: 10, chunks: { maxPendingChunkBytes: 0 } })
      chunk("u", 0, abc)
      const { fiber, parts } = yield* reading(yield* consumer.receive)
      for (let i = 0; i < 5; i++) plain("x".repeat(10))
      chunk("u", 1, abc)
      chunk("u", 2, abc)
      yield* settle
      assert.deepStrictEqual(parts, abc)
      yield* Fiber.join(fiber)
    }))

  it.effect("with onIncomplete ack, eviction spares a message that is being read", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume({ chunks: { maxPendingChunkedMessages: 2, onIncomplete: "ack" } })
      chunk("u", 0, abc)
      const message = yield* consumer.receive
      const { fiber, parts } = yield* reading(message)
      yield* settle
      for (const uuid of ["v", "w", "x"]) chunk(uuid, 0, abc)
      for (const id of [1, 2]) chunk("u", id, abc)
      yield* Fiber.join(fiber)
      assert.deepStrictEqual(parts, abc)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [1, 2] }])
    }))

  it.effect("plain, batched, compressed and null messages are streams too", () =>
    Effect.gen(function*() {
      const { batch, broker, chunk, consume, plain } = yield* streamStage()
      const consumer = yield* consume()
      plain("p")
      batch(["x", undefined])
      const whole = Buffer.from("compressed, and in chunks; ".repeat(20))
      const packed = Buffer.from(Compression.compress("zlib", whole))
      const cut = packed.length >> 1
      for (const [chunkId, payload] of [packed.subarray(0, cut), packed.subarray(cut)].entries()) {
        broker.publishRaw(topicName, {
          producerName: "p",
          sequenceId: 0,
          uuid: "z",
          chunkId,
          numChunksFromMsg: 2,
          totalChunkMsgSize: packed.length,
          compression: pulsar.proto.CompressionType.ZLIB,
          uncompressedSize: whole.length
        }, payload)
      }
      chunk("u", 0, ["ab"])
      const messages = yield* Effect.forEach([1, 2, 3, 4], () => consumer.receive)
      assert.deepStrictEqual(yield* Effect.forEach(messages, read), ["p", "x", "", whole.toString()])
      assert.deepStrictEqual(complaintsOf(broker), [])
    }))

  it.effect("with reuseBuffers, a stream yields the right bytes and returns its permits", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* streamStage()
      const consumer = yield* consume({ reuseBuffers: true })
      for (const uuid of ["u", "v"]) for (const id of [0, 1, 2]) chunk(uuid, id, abc)
      const [u, v] = [yield* consumer.receive, yield* consumer.receive]
      const text = yield* Stream.runFold(u.value, () => "", (text, bytes) => text + decoder.decode(bytes))
      assert.strictEqual(text, "abc")
      yield* Stream.runDrain(Stream.take(v.value, 3))
      yield* consumer.ackAll([u, v])
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("with reuseBuffers, a transferred array loses nothing, and a later message can be transferred too", () =>
    Effect.gen(function*() {
      const { chunk, consume, plain } = yield* streamStage()
      const consumer = yield* consume({ reuseBuffers: true })
      const parts = ["a".repeat(300_000), "b".repeat(300_000)]
      const transfer = (bytes: Uint8Array) =>
        decoder.decode(structuredClone(bytes, { transfer: [bytes.buffer as ArrayBuffer] }))
      for (const id of [0, 1]) chunk("u", id, parts)
      const { value } = yield* consumer.receive
      assert.strictEqual(
        yield* Stream.runFold(value, () => "", (text, bytes) => text + transfer(bytes)),
        parts.join("")
      )
      plain(parts[0])
      assert.strictEqual(transfer((yield* consumer.receive).payload!), parts[0])
    }))

  it.effect("a second read of a streamed payload fails with NotAllowedError", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      const message = yield* consumer.receive
      assert.strictEqual(yield* read(message), "abc")
      assert.strictEqual(reasonOf(yield* Effect.flip(read(message))), "NotAllowedError")
    }))

  it.effect("a streamed message emits the usual chunk events", () => {
    const events: Array<ChunkEvent> = []
    return Effect.gen(function*() {
      const { chunk, consume } = yield* streamStage()
      const consumer = yield* consume()
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      yield* Effect.flatMap(consumer.receive, read)
      assert.deepStrictEqual(events.map(({ _tag }) => _tag), [
        "ConsumerChunkReceived",
        "ConsumerChunkReceived",
        "ConsumerChunkReceived",
        "ConsumerChunkComplete"
      ])
      assert.deepInclude(events[3].measurements, { num_chunks: 3, total_size: 3 })
    }).pipe(Effect.provideService(Telemetry, (event) => {
      if (event._tag.startsWith("ConsumerChunk")) events.push(event as ChunkEvent)
    }))
  })

  it.effect("assembly stream refuses other codecs, durable false, deliverIncomplete and ackCumulative", () =>
    Effect.gen(function*() {
      const { consume } = yield* streamStage()
      const text = Topic.make(topicName, { codec: Codec.string }) as unknown as Topic.Topic<Uint8Array>
      const refused = yield* Effect.flip(consume({ topic: text }))
      assert.include(refused.message, "Codec.bytes")
      const loose = { durable: false } as unknown as Partial<Consumer.StreamOptions>
      assert.include((yield* Effect.flip(consume(loose))).message, "durable")
      const incomplete = { deliverIncomplete: true } as unknown as Partial<Consumer.StreamOptions>
      assert.include((yield* Effect.flip(consume(incomplete))).message, "deliverIncomplete")
      const consumer = yield* consume({ type: "exclusive" })
      const id = yield* Effect.flip(consumer.ackCumulative(null as never))
      assert.strictEqual(reasonOf(id), "NotAllowedError")
    }))
})
