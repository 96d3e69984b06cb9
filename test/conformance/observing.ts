/**
 * Telemetry, the permit account, other clients' spellings and a late claim check, on the TestBroker and on a real Pulsar.
 */
import { assert, describe } from "@effect/vitest"
import { Context, Effect, Layer, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Producer, Reader, Telemetry, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { acksStored, allAcked, bytesTopic, noise, receiveN, testOn, textTopic, topicName } from "./support.ts"

class Journal extends Context.Service<Journal, Array<Telemetry.Event>>()("test/Journal") {}

/** Sends and receives a message of three chunks under a handler that needs a service, and checks the order of all its events. */
export const recordsChunkEvents = Effect.gen(function*() {
  const events: Array<Telemetry.Event> = []
  const telemetry = Telemetry.layer((event) =>
    Effect.flatMap(Journal, (journal) => Effect.map(Effect.yieldNow, () => journal.push(event)))
  )
  yield* Effect.gen(function*() {
    const topic = bytesTopic()
    const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
    const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 1, startPaused: true })
    yield* producer.send(noise(3000))
    yield* consumer.resume
    yield* consumer.ack(yield* consumer.receive)
  }).pipe(Effect.scoped, Effect.provide(Layer.provide(telemetry, Layer.succeed(Journal, events))))
  const names = events.filter(({ _tag }) => _tag !== "ConnectionStateChanged" && _tag !== "EventLoopBlocked").map(
    ({ _tag, measurements }) => "chunk_id" in measurements ? `${_tag} ${measurements.chunk_id}` : _tag
  )
  assert.deepStrictEqual(names.filter((name) => name !== "ConsumerPermitsGranted"), [
    "ProducerChunkStart",
    "ProducerChunkSent 0",
    "ProducerChunkSent 1",
    "ProducerChunkSent 2",
    "ProducerChunkComplete",
    "ConsumerChunkReceived 0",
    "ConsumerChunkReceived 1",
    "ConsumerChunkReceived 2",
    "ConsumerChunkComplete"
  ])
  assert.strictEqual(names[5], "ConsumerPermitsGranted")
  assert.strictEqual(names.length, 13, "a grant for each chunk, and one for the next message")
})

export const observing = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("a telemetry handler that needs a service records a chunked message in order", () => recordsChunkEvents)

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: consumer.permits is the broker's availablePermits after chunks, batches, expiry and a reconnect`, (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const events: Array<Telemetry.Event> = []
          const consumer = yield* Consumer.make({
            topic,
            subscription: "s",
            type,
            receiverQueueSize: 20,
            chunks: { expireIncompleteAfter: 300, cleanupInterval: 100, onIncomplete: "ack" }
          }).pipe(Effect.provideContext(
            yield* Layer.build(Telemetry.layer((event) => Effect.sync(() => events.push(event))))
          ))
          const agrees = (what: string, queued: number) =>
            eventually(
              what,
              async () => ({
                ...Effect.runSync(consumer.permits)[0],
                atBroker: await broker.permits(topic.name, "s").catch(() => NaN)
              }),
              (account) => account.available === account.atBroker && account.queued === queued
            )
          const take = (count: number) => Effect.flatMap(receiveN(consumer, count), consumer.ackAll)
          const producer = yield* Producer.make({ topic, sending: "auto", maxMessageSize: 1000 })

          yield* producer.send(noise(33_000))
          yield* agrees("a chunked message is queued", 1)
          yield* take(1)
          yield* producer.sendAll(Array(37).fill(noise(1)))
          yield* agrees("a batch has overdrawn the account", 37)
          assert.isBelow((yield* consumer.permits)[0].available, 0)
          yield* take(30)
          yield* agrees("a part of the batch is taken", 7)
          yield* take(7)
          const broken = Stream.concat(Stream.make(noise(2500)), Stream.fail("no more"))
          yield* Effect.flip(producer.sendStream(broken, { length: 5000 }))
          yield* eventually(
            "expiry",
            async () => events.map(({ _tag }) => _tag),
            (tags) => tags.includes("ConsumerChunkExpired")
          )
          yield* agrees("a message has expired", 0)
          const granted = events.reduce(
            (sum, it) => sum + (it._tag === "ConsumerPermitsGranted" ? it.measurements.permits : 0),
            0
          )
          assert.strictEqual(granted - (33 + 37 + 2), (yield* consumer.permits)[0].available)
          yield* allAcked(broker, topic.name)

          yield* acksStored(broker, topic.name)
          yield* Effect.promise(() => broker.unload(topic.name))
          yield* producer.sendAll([noise(1), noise(1), noise(2500)])
          yield* agrees("after a reconnect", 3)
        }))
    }

    test("consumer.permits reports each partition separately", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 4 })
        yield* consumer.pause
        assert.deepStrictEqual(
          (yield* consumer.permits).toSorted((a, b) => a.partition - b.partition),
          [0, 1].map((partition) => ({
            topic: `${topic.name}-partition-${partition}`,
            partition,
            available: 4,
            queued: 0,
            queuedBytes: 0,
            receiverQueueSize: 4,
            isPaused: true
          }))
        )
      }))

    test("options accept the Java client's spellings, such as Key_Shared and Earliest", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Consumer.make({ topic, subscription: "keeps" })
        const producer = yield* Producer.make({
          topic,
          compression: "LZ4" as never,
          hashingScheme: "Murmur3_32Hash" as never
        })
        yield* producer.send("stored ".repeat(1000))
        const options = { topic, subscription: "s", initialPosition: "Earliest" as never, type: "Key_Shared" as never }
        const [message] = yield* receiveN(yield* Consumer.make(options), 1)
        assert.strictEqual(message.raw[0].compression, 1)
        yield* Consumer.make(options)
        const reader = yield* Reader.make({ topic, start: "Earliest" as never })
        assert.strictEqual((yield* reader.readNext).value, message.value)
      }))

    test("one consumer reads unframed, inline and claimed messages, also as streams", () =>
      Effect.gen(function*() {
        const plain = Topic.make(topicName(), { codec: Codec.string })
        const claimed = Topic.make(plain.name, { codec: ClaimCheck.wrap(Codec.string, { threshold: "1 KiB" }) })
        const consumer = yield* Consumer.make({ topic: claimed, subscription: "s" })
        const streaming = yield* Consumer.make({
          topic: Topic.make(plain.name, { codec: ClaimCheck.frames }),
          subscription: "t",
          assembly: "stream"
        })
        const values = ["", "before", "c".repeat(3000), "inline", "x".repeat(5000)]
        yield* (yield* Producer.make({ topic: plain, sending: "auto", maxMessageSize: 1000 })).sendAll(
          values.slice(0, 3)
        )
        yield* (yield* Producer.make({ topic: claimed })).sendAll(values.slice(3))
        const messages = yield* receiveN(consumer, 5)
        assert.deepStrictEqual(messages.map(({ value }) => value), values)
        assert.deepStrictEqual(
          messages.map(({ payload }) => ClaimCheck.parse(payload!)._tag),
          ["Foreign", "Foreign", "Foreign", "Inline", "Claim"]
        )
        for (const value of values) {
          const pieces = yield* Stream.runCollect(ClaimCheck.getStream((yield* streaming.receive).value))
          assert.strictEqual(Buffer.concat(pieces).toString(), value)
        }
      }).pipe(Effect.provide(ClaimCheckStore.layerMemory)))
  })
