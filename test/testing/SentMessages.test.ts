/**
 * `TestBroker.messages`. The judge is a reader, which gets the same topic through the protocol.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Latch, Schema, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, Reader, Topic, Transaction } from "../../src/index.ts"
import { topic, topicName } from "../support/memoryClient.ts"
import { program } from "../Warnings/support.ts"

const valuesOf = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map(({ value }) => value)

describe("TestBroker.messages", () => {
  it.effect(
    "and the other calls take a topic or its name",
    program(function*(_, broker) {
      broker.createSubscription(topic, "s", "earliest")
      yield* (yield* Producer.make({ topic })).send("a")
      assert.deepStrictEqual([broker.backlog(topic, "s"), broker.backlog(topicName, "s")], [1, 1])
      assert.deepStrictEqual(valuesOf(yield* broker.messages(topic)), ["a"])
      assert.deepStrictEqual(valuesOf(yield* broker.messages(topicName)), [Uint8Array.of(97)])
      assert.strictEqual(broker.closeProducer({ topic }), 1)
    })
  )

  for (const compression of ["none", "lz4", "zstd"] as const) {
    it.effect(
      `gives what a reader gets of batches, chunks and tombstones, with ${compression}`,
      program(function*(_, broker) {
        const texts = Topic.make("texts", { codec: Codec.nullable(Codec.string) })
        broker.createPartitionedTopic("texts", 3)
        const producer = yield* Producer.make({ topic: texts, sending: "auto", maxMessageSize: 500, compression })
        const long = Array.from({ length: 1000 }, (_, i) => (i * i * 7919).toString(36)).join()
        const ids = yield* producer.sendAll(["a", "", null, long, "b", "c", "d"], (_, i) =>
          i === 4
            ? { key: Uint8Array.of(1, 2), deliverAt: 5 }
            : i % 2 === 0
            ? { key: `k${i}`, properties: { i: `${i}` }, eventTime: i + 1 }
            : {})
        broker.clearLog()
        const sent = yield* broker.messages(texts)
        assert.deepStrictEqual(broker.commands, [])

        const read = yield* Stream.runCollect((yield* Reader.make({ topic: texts, start: "earliest" })).messagesToEnd)
        const shown = (
          { eventTime, key, messageId, properties, topic, value }: Omit<typeof sent[number], "deliverAt">
        ) => ({ eventTime, key, id: String(messageId), properties: { ...properties }, topic, value })
        assert.deepStrictEqual(
          sent.map(shown),
          read.toSorted((a, b) => a.topic.localeCompare(b.topic)).map(shown)
        )
        assert.sameMembers(sent.map(({ messageId }) => String(messageId)), ids.map(String))
        assert.deepStrictEqual(sent.flatMap(({ deliverAt }) => deliverAt ?? []), [5])
      })
    )
  }

  it.effect(
    "reads old messages by their writer's schema, and separated keys",
    program(function*(_, broker) {
      const orders = <A>(schema: Schema.Codec<A>) =>
        Topic.make("orders", {
          codec: Codec.keyValue(Codec.int32, Codec.avro(schema, { name: "Order" }), { encoding: "separated" })
        })
      const sent = { key: 7, value: { net: 100, gross: 119 } }
      yield* (yield* Producer.make({ topic: orders(Schema.Struct({ net: Schema.Int, gross: Schema.Int })) })).send(sent)
      const now = orders(Schema.Struct({ gross: Schema.Int, net: Schema.Int }))
      assert.deepStrictEqual(valuesOf(yield* broker.messages(now)), [sent])
    })
  )

  it.effect(
    "fetches a claim check with the caller's store",
    program(function*(_, broker) {
      const documents = Topic.make("documents", { codec: ClaimCheck.wrap(Codec.bytes, { threshold: 0 }) })
      const values = yield* Effect.gen(function*() {
        yield* (yield* Producer.make({ topic: documents })).send(Uint8Array.of(1))
        return valuesOf(yield* broker.messages(documents))
      }).pipe(Effect.provide(ClaimCheckStore.layerMemory))
      assert.deepStrictEqual(values.map((value) => [...value]), [[1]])
    })
  )

  it.effect(
    "leaves out open and aborted transactions, and a message that lacks chunks",
    program(function*(_, broker) {
      const producer = yield* Producer.make({ topic })
      yield* Effect.ignore(Transaction.withTransaction(Effect.andThen(producer.send("aborted"), Effect.fail("no"))))
      const [isSent, mayCommit] = [yield* Latch.make(), yield* Latch.make()]
      const open = yield* Effect.forkChild(
        Transaction.withTransaction(Effect.all([producer.send("late"), isSent.open, mayCommit.await]))
      )
      yield* isSent.await
      broker.publishRaw(topicName, { uuid: "u", chunkId: 0, numChunksFromMsg: 2, totalChunkMsgSize: 8 }, "half")
      yield* producer.send("plain")
      assert.deepStrictEqual(valuesOf(yield* broker.messages(topic)), ["plain"])
      yield* Effect.andThen(mayCommit.open, Fiber.join(open))
      assert.deepStrictEqual(valuesOf(yield* broker.messages(topic)), ["late", "plain"])
    })
  )

  it.effect(
    "a missing topic has none, and an undecodable message is an error",
    program(function*(_, broker) {
      const numbers = Topic.make("numbers", { codec: Codec.json(Schema.Int) })
      assert.deepStrictEqual(yield* broker.messages(numbers), [])
      assert.deepStrictEqual(broker.topics(), [])
      broker.publishRaw("numbers", {}, "no number")
      assert.strictEqual((yield* Effect.flip(broker.messages(numbers))).reason._tag, "DecodeError")
    })
  )
})
