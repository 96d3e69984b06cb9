/** Zstandard frames of a streaming encoder, which declare a window far above their size. */
import { assert, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Consumer } from "../../../../src/index.ts"
import { toWire } from "../../../../src/Protocol/compression.ts"
import type { TestBroker } from "../../../../src/testing/TestBroker.ts"
import { batchBody } from "../../../support/consuming.ts"
import { program } from "../../../Warnings/support.ts"
import { bytes, from, textOf } from "../../overlapWorld.ts"

const asStream = { ...from, topic: bytes, assembly: "stream", deadLetter: {} } as const
const text = "z".repeat(900)

/** Stores the text in a frame of one raw block (RFC 8878). */
const store = (broker: TestBroker, shape: string, windowLog: number) => {
  const plain = shape === "batch" ? batchBody([text]) : Buffer.from(text)
  const frame = Buffer.concat([Buffer.of(0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, 0, 0, 0), plain])
  frame.writeUIntLE(plain.length << 3 | 1, 6, 3)
  const publish = (metadata: object, payload: Uint8Array) =>
    broker.publishRaw(
      from.topic.name,
      { compression: toWire("zstd"), uncompressedSize: plain.length, ...metadata },
      payload
    )
  if (shape !== "chunks") return publish(shape === "batch" ? { numMessagesInBatch: 1 } : {}, frame)
  const chunk = { uuid: "u", numChunksFromMsg: 2, totalChunkMsgSize: frame.length }
  publish({ ...chunk, chunkId: 0 }, frame.subarray(0, 500))
  return publish({ ...chunk, chunkId: 1 }, frame.subarray(500))
}

for (const shape of ["single", "batch", "chunks"]) {
  it.effect(
    `a window of 128 MiB is read, also as a stream: ${shape}`,
    program(function*(_, broker) {
      store(broker, shape, 27)
      const streaming = yield* Consumer.make({ ...asStream, subscription: "stream" })
      assert.strictEqual((yield* (yield* Consumer.make(from)).receive).value, text)
      assert.strictEqual(yield* textOf((yield* streaming.receive).value), text)
    })
  )

  it.effect(
    `a larger window is undecodable, and stays in the backlog: ${shape}`,
    program(function*(_, broker) {
      store(broker, shape, 28)
      const consumer = yield* Consumer.make(from)
      const [delivery] = yield* Stream.runCollect(Stream.take(consumer.deliveries, 1))
      assert(delivery._tag === "Undecodable")
      assert.match(delivery.error.message, /window above 128 MiB/)
      yield* consumer.lastMessageIds
      assert.isAbove(broker.backlog(from.topic.name, "s"), 0)
    })
  )
}

it.effect(
  "a larger window fails a stream, and stays in the backlog",
  program(function*(_, broker) {
    store(broker, "chunks", 28)
    const consumer = yield* Consumer.make(asStream)
    const { value } = yield* consumer.receive
    assert.match(String(yield* Effect.flip(textOf(value))), /window above 128 MiB/)
    yield* consumer.lastMessageIds
    assert.strictEqual(broker.backlog(from.topic.name, "s"), 2)
  })
)
