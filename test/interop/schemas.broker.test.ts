/**
 * Schemas on a real Pulsar: with the Java client both ways, the broker's word on what fits, versions, and chunks.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { golden, kinds, sameText } from "../Codec/order.ts"
import { missing, serviceUrl, withClient } from "./interop.ts"
import { javaSchemas } from "./peers.ts"

const topicName = () => `persistent://public/default/schemas-${randomUUID()}`
const receiveAll = <A>(consumer: Consumer.Consumer<A>, n: number) =>
  Effect.forEach(Array.from({ length: n }), () => consumer.receive).pipe(Effect.timeout("30 seconds"))

const v1 = Codec.json(Schema.Struct({ id: Schema.Int, name: Schema.String }), { name: "Person" })
const v2 = Codec.json(
  Schema.Struct({ id: Schema.Int, name: Schema.String, age: Schema.optionalKey(Schema.Int) }),
  { name: "Person" }
)

describe.skipIf(missing)("schemas", () => {
  it.live("Java reads what we write, of every type, by its own schema", () =>
    withClient(Effect.gen(function*() {
      const prefix = topicName()
      const sent: Array<readonly [type: string, text: string]> = []
      for (const [type, { codec, valueOf }] of Object.entries(kinds)) {
        const producer = yield* Producer.make({ topic: Topic.make(`${prefix}-${type}`, { codec }) })
        const texts = golden.filter((line) => line.type === type).slice(0, 2).map(({ text }) => text)
        // Two of each: the Java program is told one count for all.
        for (const text of type === "BYTES" ? ["00ff", ""] : [texts[0], texts[1] ?? texts[0]]) {
          yield* producer.send(valueOf(text))
          sent.push([type, text])
        }
      }
      const lines = yield* Effect.promise(() => javaSchemas("consume", serviceUrl, prefix, "2"))
      assert.strictEqual(lines.length, sent.length)
      for (const [i, [type, , text]] of lines.entries()) {
        assert.strictEqual(type, sent[i][0])
        assert.isTrue(sameText(type, text, sent[i][1]), `${type}: sent ${sent[i][1]}, Java got ${text}`)
      }
    })), 60_000)

  it.live("we read what Java writes, of every type, by our schema", () =>
    withClient(Effect.gen(function*() {
      const prefix = topicName()
      // There before Java is: each registers its schema, and Java's producer has to fit it.
      const consumers = yield* Effect.forEach(Object.entries(kinds), ([type, { codec }]) =>
        Effect.map(
          Consumer.make({ topic: Topic.make(`${prefix}-${type}`, { codec }), subscription: "ours" }),
          (consumer) => ({ type, consumer })
        ))
      const lines = yield* Effect.promise(() => javaSchemas("produce", serviceUrl, prefix))
      for (const { consumer, type } of consumers) {
        const own = lines.filter(([name]) => name === type)
        assert.isAtLeast(own.length, 1)
        for (const [i, message] of (yield* receiveAll(consumer, own.length)).entries()) {
          const text = kinds[type].textOf(message.value)
          assert.isTrue(sameText(type, text, own[i][2]), `${type}: Java sent ${own[i][2]}, got ${text}`)
          assert.strictEqual(message.schemaVersion !== undefined, type !== "BYTES")
        }
      }
    })), 60_000)

  it.live(
    "an evolved schema is a new version that each message carries, and old readers keep working",
    () =>
      withClient(Effect.gen(function*() {
        const name = topicName()
        const reader = yield* Consumer.make({ topic: Topic.make(name, { codec: v1 }), subscription: "old" })
        const old = yield* Producer.make({ topic: Topic.make(name, { codec: v1 }) })
        const next = yield* Producer.make({ topic: Topic.make(name, { codec: v2 }) })
        for (let id = 0; id < 5; id++) {
          yield* old.send({ id, name: "old" })
          yield* next.send({ id, name: "new", age: id })
        }
        const messages = yield* receiveAll(reader, 10)
        const versions = messages.map(({ schemaVersion }) => Number(Buffer.from(schemaVersion!).readBigInt64BE()))
        assert.deepStrictEqual(versions, [0, 1, 0, 1, 0, 1, 0, 1, 0, 1])
        assert.deepStrictEqual(messages.map(({ value }) => value.name), messages.map((_, i) => i % 2 ? "new" : "old"))
        const both = yield* Consumer.make({
          topic: Topic.make(name, { codec: v2 }),
          subscription: "new",
          initialPosition: "earliest"
        })
        assert.deepStrictEqual((yield* receiveAll(both, 2)).map(({ value }) => value.age), [undefined, 0])
      })),
    60_000
  )

  it.live(
    "bytes are read from any topic; a schema that does not fit is refused, and the error says what to change",
    () =>
      withClient(Effect.gen(function*() {
        const name = topicName()
        const producer = yield* Producer.make({ topic: Topic.make(name, { codec: v1 }) })
        const raw = yield* Consumer.make({ topic: Topic.make(name, { codec: Codec.bytes }), subscription: "raw" })
        yield* producer.send({ id: 1, name: "x" })
        assert.strictEqual(Buffer.from((yield* raw.receive).value).toString(), `{"id":1,"name":"x"}`)
        const text = Topic.make(name, { codec: Codec.string })
        for (
          const refused of [
            Producer.make({ topic: text }),
            Consumer.make({ topic: text, subscription: "text" }),
            Consumer.make({ topic: Topic.make(name, { codec: Codec.int64 }), subscription: "number" })
          ]
        ) {
          const error = yield* Effect.flip<unknown, import("../../src/PulsarError.ts").PulsarError, any>(refused)
          assert.strictEqual(error.reason._tag, "IncompatibleSchemaError")
          assert.include(error.message, "Codec.withoutSchema")
        }
        // Without its schema the text codec reads the same messages.
        const free = yield* Consumer.make({
          topic: Topic.make(name, { codec: Codec.withoutSchema(Codec.string) }),
          subscription: "free",
          initialPosition: "earliest"
        })
        assert.strictEqual((yield* free.receive).value, `{"id":1,"name":"x"}`)
      })),
    60_000
  )

  it.live(
    "a consumer with a schema can read an active topic that has none, and registers none",
    () =>
      withClient(Effect.gen(function*() {
        const name = topicName()
        const producer = yield* Producer.make({ topic: Topic.make(name, { codec: Codec.bytes }) })
        const early = yield* Consumer.make({ topic: Topic.make(name, { codec: v1 }), subscription: "early" })
        yield* producer.sendAll([`{"id":1,"name":"x"}`, "text"].map((text) => Buffer.from(text)))
        const late = yield* Consumer.make({
          topic: Topic.make(name, { codec: v1 }),
          subscription: "late",
          initialPosition: "earliest"
        })
        for (const consumer of [early, late]) {
          const [good, bad] = yield* Stream.runCollect(Stream.take(consumer.deliveries, 2))
          assert.deepStrictEqual(good._tag === "Message" ? good.value : undefined, { id: 1, name: "x" })
          // Nobody promised anything about the messages; each one's bytes decide.
          assert.strictEqual(bad._tag, "Undecodable")
          assert.isUndefined(good.schemaVersion)
        }
      })),
    60_000
  )

  it.live(
    "the broker takes definitions in which an enum and a class occur more than once",
    () =>
      withClient(Effect.gen(function*() {
        const Color = Schema.Literals(["RED", "GREEN"]).annotate({
          avro: { type: "enum", name: "Color", symbols: ["RED", "GREEN"] }
        })
        const Door = Schema.Struct({ color: Color }).annotate({ identifier: "Door" })
        const House = Schema.Struct({
          front: Door,
          back: Schema.optionalKey(Door),
          roof: Color,
          walls: Schema.Array(Color)
        })
        const value = { front: { color: "RED" }, roof: "GREEN", walls: ["RED"] } as const
        for (const namespace of [undefined, "com.example"]) {
          const topic = Topic.make(topicName(), { codec: Codec.json(House, { name: "House", namespace }) })
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          const producer = yield* Producer.make({ topic })
          yield* producer.send(value)
          assert.deepStrictEqual((yield* consumer.receive).value, value)
        }
      })),
    60_000
  )

  it.live(
    "a value that doesn't fit its schema is not sent, and valid ones are, batched or not",
    () =>
      withClient(Effect.gen(function*() {
        const topic = Topic.make(topicName(), { codec: v1 })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        for (const batching of [undefined, false] as const) {
          const producer = yield* Producer.make({ topic, batching, maxPendingMessages: 5 })
          for (let i = 0; i < 10; i++) {
            const error = yield* Effect.flip(producer.send({ id: "x" } as never))
            assert.strictEqual(error.reason._tag, "EncodeError")
            assert.strictEqual(yield* producer.pendingMessages, 0)
          }
          yield* producer.send({ id: 1, name: "fits" })
          assert.strictEqual((yield* consumer.receive).value.name, "fits")
        }
      })),
    60_000
  )

  it.live(
    "an undecodable third message arrives with its bytes and id, and the next two follow",
    () =>
      withClient(Effect.gen(function*() {
        const name = topicName()
        const producer = yield* Producer.make({ topic: Topic.make(name, { codec: Codec.bytes }) })
        const strict = Codec.withoutSchema(Codec.json(Schema.Struct({ id: Schema.Int })))
        const consumer = yield* Consumer.make({
          topic: Topic.make(name, { codec: strict }),
          subscription: "s",
          receiverQueueSize: 1
        })
        yield* producer.sendAll([1, 2, "three", 4, 5].map((id) => Buffer.from(JSON.stringify({ id }))))
        const deliveries = yield* Stream.runCollect(Stream.take(consumer.deliveries, 5)).pipe(
          Effect.timeout("20 seconds")
        )
        assert.deepStrictEqual(deliveries.map(({ _tag }) => _tag), [
          ...["Message", "Message", "Undecodable", "Message", "Message"]
        ])
        const third = deliveries[2]
        assert.strictEqual(Buffer.from(third.payload!).toString(), `{"id":"three"}`)
        if (third._tag === "Undecodable") assert.match(third.error.message, /doesn't fit its schema/)
        yield* consumer.ack(third)
        yield* consumer.nack(third)
      })),
    60_000
  )

  it.live(
    "a compressed, chunked JSON value of 12 MiB has its schema version on every chunk",
    () =>
      withClient(Effect.gen(function*() {
        const codec = Codec.json(Schema.Struct({ id: Schema.Int, text: Schema.String }), { name: "Large" })
        const topic = Topic.make(topicName(), { codec })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({
          topic,
          sending: "chunk",
          compression: "lz4",
          maxMessageSize: 1_000_000
        })
        // Random, so that it stays large when it is compressed.
        const text = Array.from({ length: 340_000 }, () => randomUUID()).join("").slice(0, 12 * 1024 * 1024)
        yield* producer.send({ id: 7, text })
        const message = yield* consumer.receive
        assert.isTrue(message.value.text === text)
        assert.isAtLeast(message.raw.length, 5)
        for (const metadata of message.raw) {
          assert.strictEqual(Buffer.from(metadata.schemaVersion).toString("hex"), "0000000000000000")
        }
      })),
    60_000
  )
})
