/** A frame is not taken for a value, and an Avro value not for a frame. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Topic } from "../../src/index.ts"
import { test } from "../guarantees/support.ts"
import { topicName } from "../support/memoryClient.ts"

const file = new Uint8Array(100_000).fill(7)

const claimed = Effect.gen(function*() {
  const store = yield* ClaimCheckStore.makeMemory
  const codec = ClaimCheck.wrap(Codec.bytes, { store })
  return { codec, claim: (yield* codec.encode(file))! }
})

describe("a consumer without the claim check", () => {
  const refusing: Record<string, Codec.Codec<any>> = {
    "Codec.bytes": Codec.bytes,
    "a nullable": Codec.nullable(Codec.bytes),
    "Codec.auto": Codec.auto,
    "Codec.string": Codec.string
  }
  for (const [name, codec] of Object.entries(refusing)) {
    test(`finds a claim undecodable with ${name}`, function*({ broker, consumeAs }) {
      broker.publishRaw(topicName, {}, (yield* claimed).claim)
      const [delivery] = yield* Stream.runCollect(Stream.take((yield* consumeAs(codec)).deliveries, 1))
      assert.include(delivery._tag === "Undecodable" ? delivery.error.message : "decoded", "ClaimCheck.wrap")
    })
  }

  test(`finds a claim undecodable with assembly "stream"`, function*({ broker }) {
    broker.publishRaw(topicName, {}, (yield* claimed).claim)
    const topic = Topic.make(topicName, { codec: Codec.bytes })
    const consumer = yield* Consumer.make({ topic, subscription: "s", initialPosition: "earliest", assembly: "stream" })
    assert.strictEqual((yield* Stream.runCollect(Stream.take(consumer.deliveries, 1)))[0]._tag, "Undecodable")
  })

  test("the test broker gives the frame for a topic's name", function*({ broker }) {
    const { claim } = yield* claimed
    broker.publishRaw(topicName, {}, claim)
    assert.deepStrictEqual((yield* broker.messages(topicName)).map(({ value }) => value), [new Uint8Array(claim)])
  })

  it.effect("gets the frame from the codecs that pass payloads on, and a value that only resembles a claim", () =>
    Effect.gen(function*() {
      const { claim, codec } = yield* claimed
      for (const raw of [ClaimCheck.frames, Codec.encoded(Codec.string), Codec.encodedAs("topic")]) {
        assert.strictEqual(yield* raw.decode(claim), claim)
      }
      const short = Uint8Array.of(0xac, 1, 1, 0x41)
      assert.strictEqual(yield* Codec.bytes.decode(short), short)
      assert.deepStrictEqual(yield* Effect.flatMap(codec.encode(claim), codec.decode), claim)
    }))
})

describe("Avro from before the claim check", () => {
  const Row = Schema.Struct({ id: Schema.Int, more: Schema.Int, name: Schema.String })
  const avro = Codec.avro(Row)
  const context = { schema: avro.schemaInfo }

  it.effect("is decoded whole if it is no frame, or if the inside doesn't parse", () =>
    Effect.gen(function*() {
      for (
        const row of [{ id: 86, more: 5, name: "a" }, { id: 86, more: 0, name: "abc" }, { id: 86, more: -1, name: "" }]
      ) {
        const payload = (yield* avro.encode(row))!
        assert.deepStrictEqual([...payload.subarray(0, 2)], [0xac, 1])
        assert.deepStrictEqual(yield* ClaimCheck.wrap(avro).decode(payload, context), row)
      }
    }))

  it.effect("is not assumed after a refused value, a failed fetch or a damaged frame", () =>
    Effect.gen(function*() {
      const Numbers = Schema.Struct({ id: Schema.Int.check(Schema.isGreaterThan(50)), rest: Schema.Array(Schema.Int) })
      const numbers = Codec.avro(Numbers)
      const store = yield* ClaimCheckStore.makeMemory
      const causeOf = (...bytes: Array<number>) =>
        Effect.flip(
          ClaimCheck.wrap(numbers, { store }).decode(Uint8Array.of(0xac, 1, ...bytes), { schema: numbers.schemaInfo })
        )
      assert.include((yield* causeOf(0, 14, 0)).message, "greater than 50")
      assert.include((yield* causeOf(1, 0x41)).message, "not in the store")
      assert.include((yield* causeOf(9, 9)).message, "not a claim check")
    }))
})
