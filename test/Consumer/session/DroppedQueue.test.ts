/** Which consumers drop their queue at a lost connection and emit singly, and what that does to the rest of a session. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import * as Codec from "../../../src/Codec.ts"
import * as Consumer from "../../../src/Consumer.ts"
import { PulsarClient } from "../../../src/PulsarClient.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import {
  assertAllAcked,
  assertPermits,
  pass,
  receive,
  rest,
  settle,
  stage,
  stageOf,
  valuesOf
} from "../../support/consuming.ts"
import { until } from "../../support/eventually.ts"
import * as Memory from "../../support/memoryClient.ts"

const { topic, topicName } = Memory
const type = "keyShared"
const key = { partitionKey: "k" }

const consumers: ReadonlyArray<[string, Partial<Consumer.Options<string>>, thirdPull: number, drops: boolean]> = [
  ["Key_Shared", { type }, 1, true],
  ["Key_Shared with ranges", { type, keyShared: { ranges: [[0, 65_535]] } }, 1, true],
  ["Key_Shared with maxMessagesPerPull", { type, maxMessagesPerPull: 3 }, 3, true],
  ["Key_Shared out of order", { type, keyShared: { allowOutOfOrder: true } }, 4, false],
  ["non-durable Key_Shared", { type, durable: false }, 4, false],
  ["non-persistent Key_Shared", { type, topic: { ...topic, name: `non-${topicName}` } }, 4, false],
  ["Failover with maxMessagesPerPull", { type: "failover", maxMessagesPerPull: 3 }, 3, true],
  ["Shared with maxMessagesPerPull", { type: "shared", maxMessagesPerPull: 1 }, 1, false],
  ["Exclusive", {}, 1, true],
  ["Exclusive with ackTimeout and maxMessagesPerPull", { ackTimeout: 5000, maxMessagesPerPull: 3 }, 3, true],
  ["non-durable Exclusive", { durable: false }, 4, false],
  ["non-persistent Exclusive", { topic: { ...topic, name: `non-${topicName}` } }, 4, false]
]

describe("a lost connection", () => {
  for (const [name, options, thirdPull, drops] of consumers) {
    it.effect(`${name} emits ${thirdPull} at its third pull, and ${drops ? "drops" : "keeps"} its queue`, () =>
      Effect.gen(function*() {
        const { broker, consume } = yield* stage()
        const consumer = yield* consume(options)
        yield* settle
        for (let i = 0; i < 10; i++) broker.publishRaw(consumer.topic, key, `${i}`)
        yield* pass(1)
        const pulls = yield* consumer.messages.pipe(Stream.chunks, Stream.take(3), Stream.runCollect)
        assert.lengthOf(pulls[2], thirdPull)
        yield* Effect.andThen(broker.stop, settle)
        assert.lengthOf(yield* rest(consumer), drops ? 0 : 10)
      }))
  }

  it.effect("Key_Shared gets half-done batches and chunked messages again, with all permits and no dead letter", () =>
    Effect.gen(function*() {
      const { batch, broker, chunk, consume } = yield* stage()
      const consumer = yield* consume({ type, receiverQueueSize: 10, deadLetter: { maxRedeliverCount: 1 } })
      batch(["a", "b"], key)
      for (const i of [0, 1]) chunk("whole", i, ["c", "d"], key)
      chunk("half", 0, ["e", "f"], key)
      const begun = yield* consumer.receive
      for (let outage = 0; outage < 3; outage++) {
        yield* Effect.all([settle, broker.stop, settle])
        assert.strictEqual(yield* consumer.queuedBytes, 0)
        yield* Effect.all([consumer.ack(begun), broker.start, pass(2)])
      }
      chunk("half", 1, ["e", "f"], key)
      const messages = yield* receive(consumer, 3)
      assert.deepStrictEqual(valuesOf(messages), ["b", "cd", "ef"])
      yield* Effect.andThen(consumer.ackAll(messages), pass(1))
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("Key_Shared fails an unfinished streamed message at once, and gets it again", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* Memory.start()
      const { chunk } = stageOf(broker, client)
      const consumer = yield* Consumer.make({
        topic: { ...topic, codec: Codec.bytes },
        subscription: "s",
        type,
        assembly: "stream"
      })
        .pipe(Effect.provideService(PulsarClient, client))
      const read = Effect.flatMap(consumer.receive, ({ value }) => Stream.mkString(Stream.decodeText(value)))
      chunk("u", 0, ["a", "b"], key)
      const reading = yield* Effect.forkScoped(Effect.flip(read))
      yield* Effect.andThen(settle, broker.stop)
      assert.strictEqual((yield* Fiber.join(reading)).reason._tag, "IncompleteError")
      yield* Effect.andThen(broker.start, pass(2))
      chunk("u", 1, ["a", "b"], key)
      assert.strictEqual(yield* read, "ab")
    }))

  it.live("a Stream that computes lets the event loop turn, so that it can learn of the loss", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      for (let i = 0; i < 3; i++) plain(`${i}`, key)
      const consumer = yield* consume({ type })
      yield* until(consumer.permits, ([{ queued }]) => queued === 3)
      let turns = 0
      const compute = () => {
        setImmediate(() => turns++)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 12)
        return turns
      }
      const seen = yield* consumer.messages.pipe(Stream.take(3), Stream.map(compute), Stream.runCollect)
      assert.isAbove(seen[2], 0)
    }))

  it.effect("Key_Shared keeps the queue of its other partitions", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 2)
      const consumer = yield* consume({ type })
      for (const i of [0, 1]) broker.publishRaw(`${topicName}-partition-${i}`, key, `${i}`)
      yield* settle
      broker.on("LOOKUP", "always", TestBroker.reply([]))
      broker.unload(`${topicName}-partition-0`)
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), ["1"])
    }))
})
