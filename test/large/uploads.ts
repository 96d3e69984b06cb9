/**
 * Writes chunked messages one chunk at a time, so that the caller decides what lies between their chunks.
 */
import { type Cause, Deferred, Effect, Fiber, Queue, Stream } from "effect"
import assert from "node:assert/strict"
import { randomBytes } from "node:crypto"
import { crc32 } from "node:zlib"
import { Codec, MessageId, Producer, Telemetry, Topic } from "../../src/index.ts"
import type { Digest } from "./digest.ts"

export interface Shape {
  readonly size: number
  /** By default the broker's limit. */
  readonly chunkSize?: number | undefined
}

/** Begins a `sendStream` with a producer of its own, and writes no chunk yet. */
const beginUpload = Effect.fnUntraced(function*(topic: string, key: string, { chunkSize, size }: Shape) {
  const started = yield* Deferred.make<{ readonly chunk_size: number; readonly num_chunks: number }>()
  const written = yield* Queue.unbounded<void>()
  const pieces = yield* Queue.unbounded<Uint8Array, Cause.Done>()
  const producer = yield* Producer.make({
    topic: Topic.make(topic, { codec: Codec.bytes }),
    sending: "chunk",
    maxMessageSize: chunkSize,
    // The upload waits for the chunks of all other writers.
    sendTimeout: "5 minutes"
  }).pipe(Effect.provideService(Telemetry.Telemetry, (event) => {
    if (event._tag === "ProducerChunkStart") Deferred.doneUnsafe(started, Effect.succeed(event.measurements))
    if (event._tag === "ProducerChunkSent") Queue.offerUnsafe(written, undefined)
  }))
  const receipt = Fiber.join(
    yield* Effect.forkScoped(producer.sendStream(Stream.fromQueue(pieces), { key, length: size }))
  )
  const unlessFailed = Effect.raceFirst(Effect.andThen(receipt, Effect.never))
  const { chunk_size, num_chunks } = yield* unlessFailed(Deferred.await(started))
  let [left, checksum] = [size, 0]
  const writeChunk = Effect.suspend(() => {
    const piece = randomBytes(Math.min(left, chunk_size))
    left -= piece.length
    checksum = crc32(piece, checksum)
    Queue.offerUnsafe(pieces, piece)
    if (left === 0) Queue.endUnsafe(pieces)
    return unlessFailed(Queue.take(written))
  })
  const writeLastChunk = Effect.map(Effect.andThen(writeChunk, receipt), (id) => {
    assert.ok(id._tag === "MessageId")
    return { id, digest: { key, size, checksum } }
  })
  return { chunks: num_chunks, writeChunk, writeLastChunk }
})

export interface Overlap<E, R> extends Shape {
  /** Writer i sends one message with the key `key-i`. */
  readonly writers: number
  /** Runs when every writer has written its first chunk. It returns the messages that it has sent. */
  readonly afterFirstChunks?: Effect.Effect<ReadonlyArray<Digest>, E, R>
  /** Sends a message directly after the last chunk of each writer. */
  readonly followUp?: (key: string) => Effect.Effect<Digest, E, R>
}

/** The writers take turns, a chunk each. Returns all sent messages, in the order of their last entries on the topic. */
export const writeOverlapping = Effect.fnUntraced(
  function*<E = never, R = never>(topic: string, overlap: Overlap<E, R>) {
    const keys = Array.from({ length: overlap.writers }, (_, i) => `key-${i}`)
    const uploads = yield* Effect.forEach(keys, (key) => beginUpload(topic, key, overlap), { concurrency: 8 })
    const sent: Array<Digest> = []
    for (let chunk = 0; chunk < uploads[0].chunks - 1; chunk++) {
      for (const upload of uploads) yield* upload.writeChunk
      if (chunk === 0 && overlap.afterFirstChunks) sent.push(...yield* overlap.afterFirstChunks)
    }
    let firstEnd: MessageId.MessageId | undefined
    for (const upload of uploads) {
      const { digest, id } = yield* upload.writeLastChunk
      firstEnd ??= id
      assert.ok(
        MessageId.compareEntries(id.firstChunk!, firstEnd) < 0,
        "the broker has stored the messages without an overlap"
      )
      sent.push(digest)
      if (overlap.followUp) sent.push(yield* overlap.followUp(digest.key))
    }
    return sent
  },
  Effect.scoped
)
