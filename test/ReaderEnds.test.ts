import { assert, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Producer, PulsarAdmin, Reader, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { commandsOf, pass } from "./support/consuming.ts"

it.effect(
  "a reader still gets the messages that the broker skips right after a resubscribe",
  () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const topic = Topic.make("skipped", { codec: Codec.string })
      yield* (yield* Producer.make({ topic, batching: false })).sendAll(["a", "b", "c"])
      const reader = yield* Reader.make({ topic, start: "earliest" })
      assert.strictEqual((yield* reader.readNext).value, "a")
      broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.delay("2 seconds"))
      broker.unload(topic.name)
      yield* TestClock.adjust("1 second")
      yield* (yield* PulsarAdmin.PulsarAdmin).subscriptions.skipAll(topic.name, reader.subscription)
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual((yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value), ["b", "c"])
    }).pipe(Effect.provide(TestBroker.layer())),
  10_000
)

it.effect("messagesToEnd waits for a slow codec on the last message, and decodes it once", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    broker.publishRaw("slow", {}, "last")
    let calls = 0
    const decode = (bytes: Uint8Array | null) => Effect.delay(Codec.string.decode(bytes), ++calls < 3 ? "1 minute" : 0)
    const topic = Topic.make("slow", { codec: { ...Codec.string, decode } })
    const reader = yield* Reader.make({ topic, start: "earliest" })
    const reading = yield* Effect.forkChild(Stream.runCollect(reader.messagesToEnd))
    yield* TestClock.adjust("5 minutes")
    assert.deepStrictEqual([(yield* Fiber.join(reading)).map(({ value }) => value), calls], [["last"], 1])
  }).pipe(Effect.provide(TestBroker.layer())))

it.effect("messagesToEnd ends at an unfinished message that follows an asynchronous decoding", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    broker.publishRaw("t", {}, "whole")
    const upload = { producerName: "p", sequenceId: 0, uuid: "u", numChunksFromMsg: 9, totalChunkMsgSize: 9 }
    for (let chunkId = 0; chunkId < 5; chunkId++) broker.publishRaw("t", { ...upload, chunkId }, "c")
    broker.on("FLOW", "always", TestBroker.delay("100 millis"))
    const decode = (bytes: Uint8Array | null) => Effect.andThen(Effect.yieldNow, Codec.string.decode(bytes))
    const topic = Topic.make("t", { codec: { ...Codec.string, decode } })
    const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 1 })
    const reading = yield* Effect.forkChild(Stream.runCollect(reader.messagesToEnd))
    yield* pass(10)
    assert.isDefined(reading.pollUnsafe())
    assert.deepStrictEqual((yield* Fiber.join(reading)).map(({ value }) => value), ["whole"])
  }).pipe(Effect.provide(TestBroker.layer())))

// Pulsar 5.0.2 moves the mark-delete position to the next ledger's start, whether the reader has got the whole ledger or not.
for (const [when, age, subscribes] of [["promptly", 0, 1], ["late", 5000, 2]] as const) {
  it.effect(`a reader whose messages arrive ${when} subscribes ${subscribes} times across a ledger's end`, () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const topic = Topic.make("ledgers", { codec: Codec.string })
      const producer = yield* Producer.make({ topic, batching: false })
      yield* (yield* PulsarAdmin.PulsarAdmin).subscriptions.create(topic.name, "keeper")
      yield* producer.send("old")
      broker.unload(topic.name)
      yield* TestClock.adjust(age)
      const reader = yield* Reader.make({ topic, start: "earliest" })
      assert.strictEqual((yield* reader.readNext).value, "old")
      yield* pass(1)
      yield* producer.send("new")
      assert.strictEqual((yield* reader.readNext).value, "new")
      assert.lengthOf(commandsOf(broker, "SUBSCRIBE"), subscribes)
    }).pipe(Effect.provide(TestBroker.layer({ quirks: { marksNextLedger: true } }))))
}

/** Closes the ledgers and deletes them, while the readers stay connected. */
const trimAll = ({ broker }: TestBroker.TestBroker) => {
  for (const topic of broker.cluster.topics.values()) {
    topic.log.roll(1000)
    topic.trim()
  }
}

it.effect("messagesToEnd of a wholly trimmed topic ends after its queue, although a producer stays ahead", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    const topic = Topic.make("trimmed", { codec: Codec.string })
    const producer = yield* Producer.make({ topic })
    const reader = yield* Reader.make({ topic, start: "earliest" })
    yield* Effect.raceFirst(producer.sendAll(["a", "b", "c"]), Effect.forever(pass(1)))
    yield* pass(1)
    trimAll(broker)
    const publish = Effect.andThen(Effect.sync(() => broker.publishRaw(topic.name, {}, "later")), pass(1))
    const read = yield* Stream.runCollect(Stream.take(Stream.tap(reader.messagesToEnd, () => publish), 10))
    assert.deepStrictEqual(read.map(({ value }) => value), ["a", "b", "c"])
  }).pipe(Effect.provide(TestBroker.layer())))

for (const [version, goesBack] of [["5.0.2", false], ["4.0.8", true]] as const) {
  it.effect(`a prompt reader with unread messages ${goesBack ? "goes back" : "reads on"} after a trim on Pulsar ${version}`, () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const topic = Topic.make("unread", { codec: Codec.string })
      const reader = yield* Reader.make({ topic, start: "earliest" })
      broker.publishRaw(topic.name, {}, "old")
      yield* pass(1)
      trimAll(broker)
      broker.publishRaw(topic.name, {}, "new")
      yield* pass(1)
      const read = yield* Stream.runCollect(Stream.take(reader.messages, 2))
      assert.deepStrictEqual(read.map(({ value }) => value), ["old", "new"])
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length > 1, goesBack)
    }).pipe(
      Effect.provide(TestBroker.layer({ serverVersion: `Pulsar Server${version}`, quirks: { marksNextLedger: true } }))
    ))
}
