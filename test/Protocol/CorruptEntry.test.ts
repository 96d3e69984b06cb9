/**
 * A damaged entry between good ones: it is undecodable and its permit given back; everything else goes on.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Option, Result, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Compression from "../../src/Protocol/compression.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { consumer, producer, start, topicName } from "../support/memoryClient.ts"

const metadata = (sequenceId: number) => ({ producerName: "p", sequenceId, publishTime: 1 })

/** Permits that were granted and are not used up. */
const permits = (broker: TestBroker.TestBroker) => broker.stats("t").subscriptions["s"]?.consumers[0]?.availablePermits

describe("a damaged entry", () => {
  it.effect("an entry with a lasting wrong checksum stays in the backlog, returns its permit and keeps the connection", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const receiver = yield* consumer(client, { receiverQueueSize: 10 })
      broker.publishRaw(topicName, metadata(0), "zero")
      broker.publishRaw(topicName, metadata(1), "one", { corrupt: true })
      broker.publishRaw(topicName, metadata(2), "two")
      const first = yield* receiver.receive
      const second = yield* receiver.receive
      assert.deepStrictEqual([first.value, second.value], ["zero", "two"])
      yield* TestClock.adjust("500 millis")
      assert.strictEqual(broker.connectionCount, 1)
      assert.deepStrictEqual(broker.violations, [])
      yield* receiver.ackAll([first, second])
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog("t", "s"), 1)
    }))

  it.effect("100 corrupt entries through a receiver queue of 10 leak no permit", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const receiver = yield* consumer(client, { receiverQueueSize: 10 })
      for (let i = 0; i < 100; i++) broker.publishRaw(topicName, metadata(i), `${i}`, { corrupt: true })
      broker.publishRaw(topicName, metadata(100), "good")
      assert.strictEqual((yield* receiver.receive).value, "good")
      assert.lengthOf(yield* broker.received("SUBSCRIBE"), 11)
      for (let i = 0; i < 20; i++) broker.publishRaw(topicName, metadata(101 + i), `${i}`)
      for (let i = 0; i < 20; i++) assert.strictEqual((yield* receiver.receive).value, `${i}`)
      yield* TestClock.adjust("1 second")
      assert.isAbove(permits(broker) ?? 0, 5, "less than half a window is owed")
    }))

  it.effect("a receive keeps waiting after a corrupt entry", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const receiver = yield* consumer(client)
      broker.publishRaw(topicName, metadata(0), "x", { corrupt: true })
      const receiving = yield* Effect.forkChild(Effect.timeoutOption(receiver.receive, "1 second"), {
        startImmediately: true
      })
      yield* TestClock.adjust("1 second")
      assert.isTrue(Option.isNone(yield* Fiber.join(receiving)))
      const sender = yield* producer(client)
      yield* sender.send("later")
      assert.strictEqual((yield* receiver.receive).value, "later")
    }))

  it.effect("64-bit ids beyond the precision of a double are sent back exactly", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const receiver = yield* consumer(client)
      const ledgerId = Uint64.fromBigInt(2n ** 53n + 1n)
      const entryId = Uint64.fromBigInt(2n ** 63n - 1n)
      yield* broker.received("FLOW")
      broker.connections[0].sendEntry(
        { type: pulsar.proto.BaseCommand.Type.MESSAGE, message: { consumerId: 0, messageId: { ledgerId, entryId } } },
        TestBroker.encodeEntry(metadata(0), "far away")
      )
      const message = yield* receiver.receive
      yield* receiver.ack(message)
      yield* receiver.flushAcks
      const [{ command }] = yield* broker.received("ACK")
      const [id] = command.ack!.messageId
      assert.strictEqual(Uint64.toBigInt(id.ledgerId), 2n ** 53n + 1n)
      assert.strictEqual(Uint64.toBigInt(id.entryId), 2n ** 63n - 1n)
    }))
})

describe.each(["zlib", "zstd", "lz4", "snappy"] as const)("bytes after a stream of %s", (type) => {
  const compression = Compression.toWire(type)

  // The larger size is decompressed on another thread.
  it.effect.each([11, 2 ** 20])(
    "chunks of %i bytes that were compressed one by one are undecodable, and stay",
    (size) =>
      Effect.gen(function*() {
        const { broker, client } = yield* start()
        const receiver = yield* consumer(client)
        const chunk = Compression.compress(type, new Uint8Array(size))
        const sizes = { uncompressedSize: size, numChunksFromMsg: 2, totalChunkMsgSize: 2 * chunk.length }
        for (const chunkId of [0, 1]) {
          broker.publishRaw(topicName, { ...metadata(0), ...sizes, uuid: "u", chunkId, compression }, chunk)
        }
        assert.strictEqual(Option.getOrThrow(yield* Stream.runHead(receiver.deliveries))._tag, "Undecodable")
        yield* TestClock.adjust("1 second")
        assert.strictEqual(broker.backlog("t", "s"), 2)
      })
  )

  if (type === "lz4" || type === "snappy") return

  it("padding, an empty stream and a skippable frame are ignored", () => {
    for (
      const rest of [
        new Uint8Array(9),
        Compression.compress(type, new Uint8Array(0)),
        Buffer.from("502a4d180100000007", "hex")
      ]
    ) {
      const bytes = Buffer.concat([Compression.compress(type, new Uint8Array(11)), rest])
      assert.lengthOf(Result.getOrThrow(Compression.decompress(compression, bytes, 11, 11)), 11)
    }
  })
})
