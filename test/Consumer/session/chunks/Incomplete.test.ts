/** Incomplete chunked messages as the application sees them, and the telemetry of assembly. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Logger, References, Stream } from "effect"
import { TestClock } from "effect/testing"
import type * as Consumer from "../../../../src/Consumer.ts"
import * as Compression from "../../../../src/Protocol/compression.ts"
import { pulsar } from "../../../../src/Protocol/PulsarApiGenerated.js"
import { type Event, Telemetry } from "../../../../src/Telemetry.ts"
import {
  acksOf,
  anewOf,
  assertAllAcked,
  assertPermits,
  complaintsOf,
  redeliveriesOf,
  rest,
  settle,
  stage
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

const abc = ["a", "b", "c"]

describe("deliverIncomplete", () => {
  const options = {
    type: "shared",
    deliverIncomplete: true,
    receiverQueueSize: 10,
    nackDelay: "1 second",
    chunks: { maxPendingChunkedMessages: 2, expireIncompleteAfter: 200, cleanupInterval: 50 }
  } as const

  const nextDelivery = <A>(consumer: Consumer.Consumer<A>) =>
    Effect.map(
      consumer.deliveries.pipe(Stream.take(1), Stream.runCollect),
      ([delivery]) => delivery
    )

  it.effect("deliverIncomplete emits the received chunks in order, and ack settles their entries", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume(options)
      const lz4 = { compression: pulsar.proto.CompressionType.LZ4, uncompressedSize: 100, partitionKey: "k" }
      for (const id of [2, 0]) chunk("u", id, abc, lz4)
      const waiting = yield* Effect.forkChild(nextDelivery(consumer), { startImmediately: true })
      yield* TestClock.adjust("300 millis")
      const incomplete = yield* waiting.pollUnsafe()!
      assert.strictEqual(incomplete._tag, "Incomplete")
      if (incomplete._tag !== "Incomplete") return
      assert.strictEqual(incomplete.reason, "expired")
      assert.strictEqual(new TextDecoder().decode(incomplete.payload!), "ac")
      assert.deepStrictEqual(incomplete.chunk, {
        uuid: "u",
        numChunks: 3,
        receivedChunks: 2,
        complete: false,
        reason: "expired"
      })
      assert.isTrue(incomplete.isChunked)
      assert.isFalse(incomplete.isComplete)
      assert.strictEqual(incomplete.numBrokerMessages, 2)
      assert.strictEqual(incomplete.key, "k")
      assert.deepStrictEqual(complaintsOf(broker), [])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual([acksOf(broker), redeliveriesOf(broker)], [[], []])
      yield* consumer.ack(incomplete)
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [1, 0] }])
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("an evicted message is emitted with reason queue_full, and nack redelivers its chunks", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume(options)
      for (const uuid of ["x", "y", "z"]) chunk(uuid, 0, abc)
      const incomplete = yield* nextDelivery(consumer)
      assert.strictEqual(incomplete._tag, "Incomplete")
      assert.deepStrictEqual([incomplete.chunk?.uuid, incomplete.chunk?.reason], ["x", "queue_full"])
      for (const id of [1, 2]) chunk("y", id, abc)
      assert.deepStrictEqual(yield* rest(consumer), ["abc"])
      yield* consumer.nack(incomplete)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker)[0], [0])
    }))

  it.effect("reconsumeLater refuses an incomplete message, which can still be dead-lettered", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ ...options, deadLetter: { maxRedeliverCount: 1, retryTopic: true } })
      // The second message has already used up its retries.
      chunk("x", 0, abc)
      chunk("y", 0, abc, { properties: [{ key: "RECONSUMETIMES", value: "1" }] })
      yield* TestClock.adjust("300 millis")
      for (const uuid of ["x", "y"]) {
        const incomplete = yield* nextDelivery(consumer)
        assert.strictEqual(incomplete.chunk?.uuid, uuid)
        const error = yield* Effect.flip(consumer.reconsumeLater(incomplete, 0))
        assert.strictEqual(error.reason._tag, "NotAllowedError")
        for (const way of ["nack", "deadLetter", "ack"]) assert.include(error.message, way)
        yield* consumer.deadLetter(incomplete)
      }
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(
        broker.topics().filter((topic) => topic.endsWith("-DLQ")).map(broker.entries).flat().length,
        2
      )
      assert.strictEqual(broker.backlog(`${topicName}-s-RETRY`, "s"), 0)
      assertAllAcked(broker)
    }))

  it.effect("with deliverIncomplete, receive skips incomplete messages and applies onIncomplete", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ ...options, chunks: { ...options.chunks, onIncomplete: "ack" } })
      for (const uuid of ["x", "y", "z"]) chunk(uuid, 0, abc)
      plain("whole")
      assert.strictEqual((yield* consumer.receive).value, "whole")
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
    }))
})

describe("a message larger than maxChunkedMessageSize", () => {
  const parts = ["aaaa", "bbbb", "cccc"]

  it.effect("a message above maxChunkedMessageSize is given up, with a warning that names the option", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* stage()
      const warnings: Array<string> = []
      const events: Array<Event> = []
      const logger = Logger.make(({ message }) => void warnings.push(String(message)))
      const watched = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
        effect.pipe(
          Effect.provideService(References.CurrentLoggers, new Set([logger])),
          Effect.provideService(Telemetry, (event) => void events.push(event))
        )
      yield* watched(consume({ type: "shared", chunks: { maxChunkedMessageSize: 11 } }))
      const other = yield* consume({ subscription: "other", chunks: { maxChunkedMessageSize: 12 } })
      for (const id of [0, 1, 2]) chunk("u", id, parts)
      yield* settle
      assert.strictEqual((yield* other.receive).value, parts.join(""))
      const reasons = events.flatMap((event) => event._tag === "ConsumerChunkDiscarded" ? event.attributes.reason : [])
      assert.deepStrictEqual(reasons, ["memory_limit", "late", "late"])
      assert.lengthOf(warnings, 1)
      assert.include(warnings[0], "it has 12 bytes, and chunks.maxChunkedMessageSize is 11")
    }))

  it.effect("the dead letter of a message above maxChunkedMessageSize has reason memory_limit", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      yield* consume({
        type: "shared",
        deadLetter: {},
        chunks: { maxChunkedMessageSize: 11, onIncomplete: "deadLetter", cleanupInterval: 1000 }
      })
      for (const id of [0, 1, 2]) chunk("u", id, parts)
      yield* TestClock.adjust("2 minutes")
      const letters = broker.topics().filter((topic) => topic.endsWith("-DLQ")).flatMap(broker.entries)
      const reasons = letters.map(({ metadata }) =>
        metadata.properties.find(({ key }) => key === "INCOMPLETE_REASON")?.value
      )
      assert.deepStrictEqual(reasons, ["memory_limit", "expired"])
      assertAllAcked(broker)
    }))
})

describe("chunks whose message never becomes whole", () => {
  /** Advances the test clock in steps of one second. */
  const seconds = (count: number) => Effect.repeat(TestClock.adjust("1 second"), { times: count - 1 })

  for (
    const nack of [{ nackBackoff: { min: "100 millis", max: "10 minutes" } }, { nackDelay: "100 millis" }] as const
  ) {
    it.effect(`on Key_Shared with ${JSON.stringify(nack)}, incomplete chunks are redelivered with backoff and complete later`, () =>
      Effect.gen(function*() {
        const { broker, chunk, consume } = yield* stage()
        const consumer = yield* consume({ type: "keyShared", ...nack })
        // The first chunk arrives only much later.
        const published = { publishTime: 1000 }
        for (const id of [1, 2]) chunk("u", id, abc, published)
        yield* seconds(300)
        const before = redeliveriesOf(broker).length
        yield* seconds(600)
        // At most one redelivery of each of the two chunks per minute.
        assert.isAtMost(redeliveriesOf(broker).length - before, 20)
        chunk("u", 0, abc, published)
        yield* seconds(60)
        assert.deepStrictEqual(yield* rest(consumer), ["abc"])
      }))
  }

  it.effect(
    "on Exclusive, onIncomplete redeliver causes only a few full redeliveries per hour",
    () =>
      Effect.gen(function*() {
        const { broker, chunk, consume, plain } = yield* stage()
        const consumer = yield* consume({ chunks: { onIncomplete: "redeliver" } })
        chunk("u", 0, abc)
        plain("a long job")
        const job = yield* consumer.receive
        yield* seconds(3600)
        const hour = anewOf(broker).length
        assert.isAtLeast(hour, 2)
        assert.isAtMost(hour, 6)
        yield* seconds(2 * 3600)
        assert.isAtMost(anewOf(broker).length - hour, 3)
        yield* consumer.ack(job)
        // When the missing chunks arrive, the message completes without waiting for the backoff.
        for (const id of [1, 2]) chunk("u", id, abc)
        yield* seconds(100)
        assert.include(yield* rest(consumer), "abc")
      }),
    60_000
  )

  it.effect("deliverIncomplete emits the timely chunks and the late chunks as two deliveries", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({
        deliverIncomplete: true,
        chunks: { expireIncompleteAfter: "1 second", cleanupInterval: "1 second" }
      })
      const parts = Array.from({ length: 50 }, () => "x")
      chunk("u", 0, parts)
      yield* seconds(3)
      for (let id = 1; id < 50; id++) chunk("u", id, parts)
      const sizes: Array<number> = []
      yield* Effect.forkScoped(Stream.runForEach(consumer.deliveries, (delivery) => {
        sizes.push(delivery.numBrokerMessages)
        return consumer.ack(delivery)
      }))
      yield* seconds(5)
      assert.deepStrictEqual(sizes, [1, 49])
      assertAllAcked(broker)
    }))
})

describe("telemetry", () => {
  it.effect("a consumer emits received, complete, discarded and expired chunk events with their measurements", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const events: Array<Event> = []
      const consumer = yield* consume({
        chunks: { maxPendingChunkedMessages: 1, expireIncompleteAfter: 1000, cleanupInterval: 500 }
      }).pipe(
        Effect.provideService(Telemetry, (event) => {
          if (event._tag !== "ConnectionStateChanged") events.push(event)
          throw new Error("a listener's fault is not the message's")
        })
      )
      const value = "the quick brown fox ".repeat(100)
      const bytes = Compression.compress("zlib", new TextEncoder().encode(value))
      const parts = [bytes.subarray(0, 20), bytes.subarray(20)]
      for (const [id, part] of parts.entries()) {
        broker.publishRaw(topicName, {
          producerName: "p",
          uuid: "whole",
          chunkId: id,
          numChunksFromMsg: 2,
          totalChunkMsgSize: bytes.length,
          compression: pulsar.proto.CompressionType.ZLIB,
          uncompressedSize: value.length
        }, part)
        yield* TestClock.adjust("100 millis")
      }
      chunk("evicted", 0, abc)
      chunk("expired", 0, abc)
      for (const id of [0, 1]) {
        chunk("bad", id, ["a", "b"], { compression: pulsar.proto.CompressionType.LZ4, uncompressedSize: 9 })
      }
      assert.strictEqual((yield* consumer.receive).value, value)
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(yield* rest(consumer), [])
      const of = (uuid: string) =>
        events.filter(({ attributes }) => "uuid" in attributes && attributes.uuid === uuid).map((
          { _tag, attributes, measurements }
        ) => [
          _tag,
          { ...measurements },
          ...("reason" in attributes ? [attributes.reason] : [])
        ])
      assert.deepStrictEqual(of("whole"), [
        ["ConsumerChunkReceived", { chunk_id: 0, num_chunks: 2 }],
        ["ConsumerChunkReceived", { chunk_id: 1, num_chunks: 2 }],
        ["ConsumerChunkComplete", { num_chunks: 2, total_size: value.length, age_ms: 200 }]
      ])
      assert.deepStrictEqual(of("evicted").slice(1), [
        ["ConsumerChunkDiscarded", { received_chunks: 1, num_chunks: 3 }, "queue_full"]
      ])
      assert.deepStrictEqual(of("expired").at(-1), [
        "ConsumerChunkDiscarded",
        { received_chunks: 1, num_chunks: 3 },
        "queue_full"
      ])
      // A message that can't be decompressed stays in the backlog.
      assert.deepStrictEqual(of("bad").map(([tag]) => tag), ["ConsumerChunkReceived", "ConsumerChunkReceived"])
      chunk("late", 0, abc)
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(of("late").at(-1), [
        "ConsumerChunkExpired",
        { age_ms: 1300, received_chunks: 1, num_chunks: 3 },
        "expired"
      ])
      for (const { attributes } of events.filter(({ _tag }) => _tag !== "ConsumerPermitsGranted")) {
        assert.deepInclude(attributes, { topic: topicName, base_topic: topicName, subscription_name: "s" })
      }
    }))

  it.effect("a message that is put back emits ConsumerChunkComplete only once", () =>
    Effect.gen(function*() {
      const { chunk, consume } = yield* stage()
      const events: Array<Event> = []
      const consumer = yield* consume().pipe(
        Effect.provideService(Telemetry, (event) => {
          if (event._tag !== "ConnectionStateChanged") events.push(event)
        })
      )
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      for (let i = 0; i < 2; i++) yield* consumer.messages.pipe(Stream.take(1), Stream.runDrain)
      assert.strictEqual(events.filter(({ _tag }) => _tag === "ConsumerChunkComplete").length, 1)
    }))
})
