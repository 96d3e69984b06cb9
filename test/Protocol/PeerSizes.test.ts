/**
 * Every size and count that a peer names is bounded before anything is made of it. What is too large costs that entry,
 * or that connection; never memory, and never the messages behind it.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { zstdCompressSync } from "node:zlib"
import * as Frame from "../../src/Protocol/frame.ts"
import type { MessageMetadataInput } from "../../src/Protocol/PulsarApiGenerated.js"
import { assertPermits, batchBody } from "../support/consuming.ts"
import { heldMemory } from "../support/memory.ts"
import { connectionTo, consumer, start, topicName } from "../support/memoryClient.ts"

const metadata = { producerName: "p", sequenceId: 1, publishTime: 1 }
const window = 10

/** An effect during which no buffers are made to speak of, kept or not: garbage is collected before it, and not after. */
const growth = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.gen(function*() {
    const { buffers } = heldMemory()
    const value = yield* effect
    assert.isBelow((process.memoryUsage().arrayBuffers - buffers) / 2 ** 20, 8)
    return value
  })

const propertiesOf = (count: number) => Array.from({ length: count }, () => ({ key: "k", value: "v" }))

describe("sizes that the broker declares", () => {
  it.effect("after an oversized frame, 100 valid ones are not handled and nothing is written", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const connection = yield* connectionTo(client, broker)
      const ping = Frame.encodeCommand({ type: Frame.CommandType.PING, ping: {} })
      const peer = broker.connections[0]
      broker.clearLog()
      const oversized = new Uint8Array(4)
      new DataView(oversized.buffer).setUint32(0, 0x7fff_ffff)
      yield* growth(Effect.gen(function*() {
        peer.sendBytes(Buffer.concat([oversized, ...Array.from({ length: 100 }, () => ping)]))
        for (let i = 0; i < 100; i++) peer.sendBytes(ping)
        yield* TestClock.adjust("1 second")
      }))
      assert.strictEqual(connection.state, "Lost")
      assert.strictEqual(connection.lost?.reason._tag, "ProtocolError")
      assert.deepStrictEqual(broker.commands.map(({ type }) => type), [])
    }))

  const lies: ReadonlyArray<readonly [what: string, metadata: MessageMetadataInput, payload: Uint8Array | string]> = [
    ["a batch of 2^31 - 1 messages", { ...metadata, numMessagesInBatch: 0x7fff_ffff }, new Uint8Array(100)],
    ["a batch of -1 messages", { ...metadata, numMessagesInBatch: -1 }, new Uint8Array(100)],
    [
      "100 bytes of zstd that claim 2 GiB",
      { ...metadata, compression: 3, uncompressedSize: 0x7fff_ffff },
      new Uint8Array(100)
    ],
    [
      "a zstd bomb of 256 MiB that claims 100 bytes",
      { ...metadata, compression: 3, uncompressedSize: 100 },
      zstdCompressSync(new Uint8Array(256 * 2 ** 20))
    ],
    [
      "a chunk of 2^31 - 1 that claims 2 GiB",
      { ...metadata, uuid: "u", chunkId: 0, numChunksFromMsg: 0x7fff_ffff, totalChunkMsgSize: 0x7fff_ffff },
      "x"
    ],
    [
      "a chunk beyond its count",
      { ...metadata, uuid: "v", chunkId: 5, numChunksFromMsg: 2, totalChunkMsgSize: 9 },
      "x"
    ],
    [
      "a first chunk of 1 KiB that claims 64 MiB",
      { ...metadata, uuid: "y", chunkId: 0, numChunksFromMsg: 65_536, totalChunkMsgSize: 64 * 2 ** 20 },
      new Uint8Array(1024)
    ],
    ["a chunk of no chunks", { ...metadata, uuid: "w", chunkId: 0, numChunksFromMsg: 0, totalChunkMsgSize: 0 }, "x"],
    ["a chunk below 0", { ...metadata, uuid: "x", chunkId: -1, numChunksFromMsg: 2, totalChunkMsgSize: 9 }, "x"]
  ]

  it.effect.each(lies)("%s: allocates little, returns the permits, and the next message arrives", ([
    ,
    lie,
    payload
  ]) =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const receiver = yield* consumer(client, { receiverQueueSize: window })
      const receiving = yield* Effect.forkChild(receiver.receive, { startImmediately: true })
      yield* growth(Effect.gen(function*() {
        broker.publishRaw(topicName, lie, payload)
        yield* TestClock.adjust("1 second")
      }))
      broker.publishRaw(topicName, metadata, "good")
      yield* TestClock.adjust("5 seconds")
      // Not by the clock alone: large payloads are decompressed on another thread. What isn't a batch by its own word is a message, and a codec's matter.
      let message = yield* Fiber.join(receiving)
      if (message.value !== "good") message = yield* receiver.receive
      assert.strictEqual(message.value, "good")
      assert.strictEqual(broker.connectionCount, 1)
      // A broker counts what the metadata says, too: it has to get back what it took.
      assertPermits(broker, window)
    }))

  it.effect("a message with half a million properties is refused, alone and in a batch", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const receiver = yield* consumer(client, { receiverQueueSize: window })
      const properties = propertiesOf(500_000)
      broker.publishRaw(topicName, { ...metadata, properties }, "x")
      broker.publishRaw(
        topicName,
        { ...metadata, numMessagesInBatch: 2 },
        batchBody(["x", "x"], (i) => i === 1 ? { properties } : {})
      )
      broker.publishRaw(topicName, metadata, "good")
      assert.strictEqual((yield* receiver.receive).value, "good")
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog(topicName, "s"), 3)
      assertPermits(broker, window)
    }))

  it.effect("properties count toward maxReceiveBytes, and all such messages still arrive", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const count = 90_000
      const messages = 10
      for (let i = 0; i < messages; i++) {
        broker.publishRaw(topicName, { ...metadata, properties: propertiesOf(count) }, "x")
      }
      const { heap } = heldMemory()
      const limit = 15 * 2 ** 20
      const receiver = yield* consumer(client, { initialPosition: "earliest", maxReceiveBytes: limit })
      yield* TestClock.adjust("1 second")
      assert.isBelow(yield* receiver.queuedBytes, 1.5 * limit)
      assert.isBelow(heldMemory().heap - heap, 1.5 * limit)
      for (let i = 0; i < messages; i++) {
        const message = yield* receiver.receive
        assert.strictEqual(message.raw[0].properties.length, count)
        yield* receiver.ack(message)
      }
      assert.strictEqual(yield* receiver.queuedBytes, 0)
    }))
})
