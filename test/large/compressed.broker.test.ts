/** The memory of a streaming consumer that reads a compressed file, on a real broker. */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { randomBytes } from "node:crypto"
import { crc32 } from "node:zlib"
import { Consumer, Producer } from "../../src/index.ts"
import { heldMemory } from "../support/memory.ts"
import { isFull, mebibyte, megabytes, newTopic, onPulsar, scaled } from "./support.ts"

const { chunkSize, size } = megabytes(500)
/** The receiver queue, a few chunks that arrive or are read, and the output of the decompressor. */
const bound = scaled(60e6) + 2e6

describe.each(["zstd", "zlib"] as const)("a file of 500 MB with %s", (compression) => {
  onPulsar(
    "streams to a consumer without deadLetter in constant memory",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const sent = { size, checksum: 0 }
      // Random bytes keep their size, so the compressed file is far above the bound too.
      const pieces = Stream.map(Stream.rechunk(Stream.range(1, 500), 1), () => {
        const piece = randomBytes(size / 500)
        sent.checksum = crc32(piece, sent.checksum)
        return piece
      })
      yield* Effect.scoped(Effect.flatMap(
        Producer.make({ topic, compression, sending: "chunk", maxMessageSize: chunkSize }),
        ({ sendStream }) => sendStream(pieces, { spool: true })
      ))

      const before = heldMemory().buffers
      const consumer = yield* Consumer.make({
        topic,
        subscription: "s",
        initialPosition: "earliest",
        assembly: "stream",
        ...!isFull && { maxReceiveBytes: scaled(8 * mebibyte) }
      })
      const read = { size: 0, checksum: 0 }
      let [peak, nextCount] = [0, 0]
      yield* Stream.runForEach((yield* consumer.receive).value, (piece) =>
        Effect.sync(() => {
          read.size += piece.length
          read.checksum = crc32(piece, read.checksum)
          if (read.size < nextCount) return
          nextCount += size / 10
          peak = Math.max(peak, heldMemory().buffers - before)
        }))
      if (isFull) console.log(`peak buffers: ${Math.round(peak / 1e6)} MB`)
      assert.deepStrictEqual(read, sent)
      assert.isBelow(peak, bound)
    })
  )
})
