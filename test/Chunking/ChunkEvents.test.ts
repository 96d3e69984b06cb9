/**
 * The telemetry events of chunked messages, through a real producer and consumer: for a delivered message, with and
 * without partitions, and for each way in which a message is given up.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import type { ChunkEvent } from "../../src/Chunking/chunkTelemetry.ts"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import * as Producer from "../../src/Producer.ts"
import * as Compression from "../../src/Protocol/compression.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import { Telemetry } from "../../src/Telemetry.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { settle, stage } from "../support/consuming.ts"
import { clientOf, topicName } from "../support/memoryClient.ts"

/** Runs `body` with the list of the chunk events emitted so far. */
const listening = <A, E, R>(body: (events: Array<ChunkEvent>) => Effect.Effect<A, E, R>) =>
  Effect.suspend(() => {
    const events: Array<ChunkEvent> = []
    return Effect.provideService(body(events), Telemetry, (event) => {
      if (/^(Consumer|Producer)Chunk/.test(event._tag)) events.push(event as ChunkEvent)
    })
  })

const measured = ({ _tag, measurements }: ChunkEvent): ReadonlyArray<unknown> => [_tag, measurements]

describe("chunk events", () => {
  for (const partitions of [0, 3]) {
    it.effect(`a compressed message emits all chunk events with their measurements and attributes, with ${partitions} partitions`, () =>
      listening((events) =>
        Effect.gen(function*() {
          const broker = yield* TestBroker.make({ transport: "memory" })
          if (partitions > 0) broker.createPartitionedTopic(topicName, partitions)
          const client = yield* clientOf([broker])
          const value = `${"the quick brown fox ".repeat(50)}${Array.from({ length: 200 }, (_, i) => i * i).join()}`
          const sent = Compression.compress("zlib", new TextEncoder().encode(value)).length
          yield* Effect.gen(function*() {
            const topic = Topic.make(topicName, { codec: Codec.string })
            const consumer = yield* Consumer.make({ topic, subscription: "sub" })
            const producer = yield* Producer.make({
              topic,
              name: "me",
              sending: "chunk",
              maxMessageSize: 100,
              compression: "zlib",
              routing: () => Math.max(0, partitions - 1)
            })
            yield* producer.send(value)
            yield* consumer.ack(yield* consumer.receive)
          }).pipe(Effect.provideService(PulsarClient.PulsarClient, client))
          const numChunks = Math.ceil(sent / 100)
          assert.isAbove(numChunks, 3)
          const { uuid } = events[0].attributes
          const place = {
            uuid,
            topic: partitions > 0 ? `${topicName}-partition-2` : topicName,
            base_topic: topicName,
            ...(partitions > 0 ? { partition: 2 } : undefined)
          }
          const [produced, consumed] = [/^Producer/, /^Consumer/].map((kind) =>
            events.filter(({ _tag }) => kind.test(_tag))
          )
          const ids = Array.from({ length: numChunks }, (_, i) => i)
          assert.deepStrictEqual(produced.map(measured), [
            ["ProducerChunkStart", { total_size: sent, num_chunks: numChunks, chunk_size: 100 }],
            ...ids.map((id) => [
              "ProducerChunkSent",
              { chunk_id: id, chunk_size: id < numChunks - 1 ? 100 : sent - 100 * id }
            ]),
            ["ProducerChunkComplete", { total_size: sent, num_chunks: numChunks, duration_ms: 0 }]
          ])
          const producerId = (produced[0].attributes as { producer_id: number }).producer_id
          for (const { attributes } of produced) {
            assert.deepStrictEqual(attributes, { ...place, producer_id: producerId, producer_name: "me" })
          }
          assert.deepStrictEqual(consumed.map(measured), [
            ...ids.map((id) => ["ConsumerChunkReceived", { chunk_id: id, num_chunks: numChunks }]),
            ["ConsumerChunkComplete", { num_chunks: numChunks, total_size: value.length, age_ms: 0 }]
          ])
          const consumerId = (consumed[0].attributes as { consumer_id: number }).consumer_id
          for (const { attributes } of consumed) {
            assert.deepStrictEqual(attributes, { ...place, subscription_name: "sub", consumer_id: consumerId })
          }
          assert.isNumber(producerId)
          assert.isNumber(consumerId)
        })
      ))
  }

  it.effect("each discarded or expired message emits its reason and its chunk counts", () =>
    listening((events) =>
      Effect.gen(function*() {
        const { broker, chunk, consume } = yield* stage()
        const parts = ["aaaa", "bbbb", "cccc"]
        yield* consume({
          type: "shared",
          nackDelay: "1 day",
          chunks: {
            maxPendingChunkedMessages: 2,
            maxPendingChunkBytes: 1000,
            expireIncompleteAfter: 1000,
            cleanupInterval: 500
          }
        })
        const ends = () =>
          events.splice(0).flatMap((event) =>
            event._tag === "ConsumerChunkDiscarded" || event._tag === "ConsumerChunkExpired"
              ? [[event.attributes.uuid, event.attributes.reason, event.measurements] as const]
              : []
          )
        const discarded = (uuid: string, reason: string, received_chunks: number, num_chunks = 3) =>
          [uuid, reason, { received_chunks, num_chunks }] as const
        for (const uuid of ["full", "x", "y"]) chunk(uuid, 0, parts)
        yield* settle
        assert.deepStrictEqual(ends(), [discarded("full", "queue_full", 1)])
        chunk("full", 1, parts)
        yield* settle
        assert.deepStrictEqual(ends(), [discarded("full", "late", 1)])
        yield* TestClock.adjust("700 millis")
        chunk("x", 0, parts)
        yield* settle
        assert.deepStrictEqual(ends(), [discarded("x", "restarted", 1)])
        yield* TestClock.adjust("300 millis")
        assert.deepStrictEqual(ends(), [["y", "expired", { age_ms: 1000, received_chunks: 1, num_chunks: 3 }]])
        chunk("x", 5, parts)
        yield* settle
        assert.deepStrictEqual(ends(), [discarded("x", "invalid", 1)])
        // Each message takes more than half of maxPendingChunkBytes.
        const large = ["a".repeat(600), "b", "c"]
        chunk("m1", 0, large)
        chunk("m2", 0, large)
        yield* settle
        assert.deepStrictEqual(ends(), [discarded("m1", "memory_limit", 1)])
        broker.dropConnections()
        yield* TestClock.adjust("300 millis")
        assert.deepInclude(ends(), discarded("m2", "epoch", 1))
      })
    ))
})
