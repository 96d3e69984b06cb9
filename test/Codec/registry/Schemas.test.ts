/**
 * Schemas: the bytes of the Java client, what they refuse, and the definitions of JSON.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Schema, Stream } from "effect"
import { TestClock } from "effect/testing"
import type { SchemaInfo } from "../../../src/Codec.ts"
import * as Codec from "../../../src/Codec.ts"
import * as Consumer from "../../../src/Consumer.ts"
import { PulsarClient } from "../../../src/PulsarClient.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as Topic from "../../../src/Topic.ts"
import { start } from "../../support/producing.ts"
import { golden, kinds, Order, orders, sameText } from "../order.ts"

const definitionOf = (info: SchemaInfo | undefined) =>
  info === undefined ? undefined : JSON.parse(new TextDecoder().decode(info.data))
const definition = <A, I>(schema: Schema.Codec<A, I>, options?: Codec.JsonOptions) =>
  definitionOf(Codec.json(schema, options).schemaInfo)
const fieldsOf = (schema: Schema.Codec<any, any>) =>
  Object.fromEntries(definition(schema).fields.map(({ name, ...rest }: { readonly name: string }) => [name, rest]))

describe("schemas", () => {
  it.effect.each(Object.keys(kinds).filter((type) => type !== "BYTES"))(
    "golden: %s is what Java writes",
    (type) =>
      Effect.gen(function*() {
        const { codec, textOf, valueOf } = kinds[type]
        const lines = golden.filter((line) => line.type === type)
        assert.isAtLeast(lines.length, 1)
        assert.strictEqual(codec.schemaInfo!.type, type)
        for (const { bytes, text } of lines) {
          const value = yield* codec.decode(bytes)
          assert.isTrue(sameText(type, textOf(value), text), `${text}: ${textOf(value)}`)
          const encoded = (yield* codec.encode(valueOf(text)))!
          // The order of JSON's fields is nobody's business.
          if (type === "JSON") assert.deepStrictEqual(yield* codec.decode(encoded), value)
          else assert.strictEqual(Buffer.from(encoded).toString("hex"), bytes.toString("hex"), text)
        }
      })
  )

  it.effect.prop("property: any local date and time round-trips", [
    Schema.Int.check(Schema.isBetween({ minimum: -365_243_219_162, maximum: 365_241_780_471 })),
    Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 86_399_999_999_999 }))
  ], ([day, nanos]) =>
    Effect.gen(function*() {
      const bytes = Buffer.alloc(16)
      bytes.writeBigInt64BE(BigInt(day), 0)
      bytes.writeBigInt64BE(BigInt(nanos), 8)
      const text = yield* Codec.localDateTime.decode(bytes)
      assert.strictEqual(Buffer.from((yield* Codec.localDateTime.encode(text))!).toString("hex"), bytes.toString("hex"))
      const date = yield* Codec.localDate.decode(bytes.subarray(0, 8))
      // Where a Date can say what day it is, it says the same.
      const same = new Date(day * 86_400_000)
      if (!Number.isNaN(same.getTime()) && same.getUTCFullYear() >= 0 && same.getUTCFullYear() <= 9999) {
        assert.strictEqual(date, same.toISOString().slice(0, 10))
      }
    }))

  it.effect.prop(
    "property: a primitive codec decodes any bytes to a value or a typed error",
    [Schema.Uint8Array],
    ([bytes]) =>
      Effect.gen(function*() {
        for (const { codec } of Object.values(kinds)) {
          const result = yield* Effect.result(codec.decode(bytes))
          if (result._tag === "Failure") assert.strictEqual(result.failure._tag, "DecodeError")
        }
      })
  )

  it.effect("a value that doesn't fit a primitive codec is an EncodeError", () =>
    Effect.gen(function*() {
      const wrong: ReadonlyArray<readonly [Codec.Codec<never>, unknown]> = [
        [Codec.int8, 128],
        [Codec.int8, 1.5],
        [Codec.int16, -32_769],
        [Codec.int32, 2 ** 31],
        [Codec.int32, "1"],
        [Codec.int64, 2n ** 63n],
        [Codec.int64, 1],
        [Codec.float, "x"],
        [Codec.float, 1e300],
        [Codec.boolean, 1],
        [Codec.date, new Date(NaN)],
        [Codec.timestamp, 5],
        [Codec.instant, 2n ** 90n],
        [Codec.localDate, "2023-02-29"],
        [Codec.localDate, "24-02-01"],
        [Codec.localDate, "2024-13-01"],
        [Codec.localTime, "24:00:00"],
        [Codec.localTime, "10:00:00.1234567891"],
        [Codec.localDateTime, "2024-02-29"],
        [Codec.localDateTime, "2024-02-29T10:00:00Z"]
      ] as never
      for (const [codec, value] of wrong) {
        const error = yield* Effect.flip(codec.encode(value as never))
        assert.strictEqual(error._tag, "EncodeError")
        assert.match(error.message, /expected|out of the range/)
      }
      const size = yield* Effect.flip(Codec.int64.decode(new Uint8Array(4)))
      assert.strictEqual(size.message, "INT64 has 8 bytes, the message has 4")
    }))
})

describe("the definitions of JSON schemas", () => {
  it("golden: a class has the definition that Java makes of the same class", () => {
    assert.deepStrictEqual(definitionOf(orders.schemaInfo), {
      type: "record",
      name: "Order",
      namespace: "Schemas",
      fields: [
        {
          name: "at",
          type: ["null", {
            type: "record",
            name: "Point",
            namespace: "Schemas",
            fields: [{ name: "x", type: "int" }, { name: "y", type: "int" }]
          }],
          default: null
        },
        { name: "count", type: "long" },
        { name: "id", type: ["null", "string"], default: null },
        { name: "maybe", type: ["null", "int"], default: null },
        { name: "paid", type: "boolean" },
        { name: "prices", type: ["null", { type: "map", values: "double" }], default: null },
        { name: "small", type: "int" },
        {
          name: "tags",
          type: ["null", { type: "array", items: "string", "java-class": "java.util.List" }],
          default: null
        },
        { name: "total", type: "double" }
      ]
    })
  })

  it("a JSON definition describes the encoded side: dates as text, renamed and nullable fields", () => {
    const fields = fieldsOf(Schema.Struct({
      at: Schema.DateFromString,
      day: Schema.Date,
      big: Schema.BigInt,
      size: Schema.NumberFromString,
      maybe: Schema.optional(Schema.NullOr(Schema.Boolean)),
      nothing: Schema.NullOr(Schema.Finite),
      kind: Schema.Literals(["a", "b"]),
      level: Schema.Literals([1, 2]),
      exact: Schema.String.annotate({ avro: "string" })
    }))
    assert.deepStrictEqual(fields, {
      at: { type: ["null", "string"], default: null },
      day: { type: ["null", "string"], default: null },
      big: { type: ["null", "string"], default: null },
      size: { type: ["null", "string"], default: null },
      maybe: { type: ["null", "boolean"], default: null },
      nothing: { type: ["null", "double"], default: null },
      kind: { type: ["null", "string"], default: null },
      level: { type: "long" },
      exact: { type: "string" }
    })
  })

  it("a definition declares each record once, also a recursive one", () => {
    interface Tree {
      readonly children: ReadonlyArray<Tree>
    }
    const Tree = Schema.Struct({ children: Schema.Array(Schema.suspend((): Schema.Codec<Tree> => Tree)) })
      .annotate({ identifier: "Tree" })
    assert.deepStrictEqual(definition(Tree), {
      type: "record",
      name: "Tree",
      fields: [{
        name: "children",
        type: ["null", { type: "array", items: "Tree", "java-class": "java.util.List" }],
        default: null
      }]
    })
    const inner = Schema.Struct({ x: Schema.Int })
    const twice = definition(Schema.Struct({ a: inner, b: inner, c: Schema.Struct({ y: Schema.Int }) }))
    assert.strictEqual(twice.name, "Record")
    assert.strictEqual(twice.fields[0].type[1].name, "Record_a")
    assert.deepStrictEqual(twice.fields[1].type, ["null", "Record_a"])
    assert.strictEqual(twice.fields[2].type[1].name, "Record_c")
  })

  it("a hand-written enum is defined once, and a class is one record, optional or not", () => {
    const Color = Schema.Literals(["RED", "GREEN"]).annotate({
      avro: { type: "enum", name: "Color", symbols: ["RED", "GREEN"] }
    })
    class Home extends Schema.Class<Home>("Home")({ door: Color }) {}
    const fields = fieldsOf(Schema.Struct({
      a: Color,
      b: Schema.optionalKey(Color),
      c: Schema.Array(Color),
      d: Schema.optionalKey(Home),
      e: Home,
      f: Schema.NullOr(Home)
    }))
    assert.deepStrictEqual(fields, {
      a: { type: { type: "enum", name: "Color", symbols: ["RED", "GREEN"] } },
      b: { type: ["null", "Color"], default: null },
      c: { type: ["null", { type: "array", items: "Color", "java-class": "java.util.List" }], default: null },
      d: {
        type: ["null", { type: "record", name: "Home", fields: [{ name: "door", type: "Color" }] }],
        default: null
      },
      e: { type: ["null", "Home"], default: null },
      f: { type: ["null", "Home"], default: null }
    })
  })

  it("a schema without an Avro form registers nothing, and a given definition is used as is", () => {
    for (
      const schema of [
        Schema.String,
        Schema.Array(Schema.String),
        Schema.Record(Schema.String, Schema.String),
        Schema.Struct({ a: Schema.Union([Schema.Struct({ b: Schema.String }), Schema.Struct({ c: Schema.Int })]) }),
        Schema.Struct({ a: Schema.Tuple([Schema.String]) }),
        Schema.Struct({ a: Schema.Unknown }),
        Schema.Struct({ a: Schema.Option(Schema.String) }),
        Schema.Struct({ "a-b": Schema.String })
      ] as ReadonlyArray<Schema.Codec<unknown>>
    ) {
      assert.isUndefined(Codec.json(schema).schemaInfo)
    }
    assert.isUndefined(Codec.json(Order, { definition: false }).schemaInfo)
    const own = { type: "record", name: "Other", fields: [] }
    assert.deepStrictEqual(definition(Order, { definition: own }), own)
    assert.strictEqual(definition(Order, { name: "Renamed" }).name, "Renamed")
  })
})

describe("codecs and the client", () => {
  it("canDecode is true without a content type", () => {
    const own = Codec.make({ ...Codec.bytes, canDecode: (type) => type.startsWith("image/") })
    for (const codec of [Codec.string, orders, Codec.int8, Codec.auto, own]) {
      assert.deepStrictEqual([codec.canDecode(null), codec.canDecode(undefined)], [true, true])
    }
  })

  it("canDecode compares the media type", () => {
    assert.isTrue(Codec.string.canDecode("TEXT/plain"))
    assert.isTrue(orders.canDecode("application/json;charset=utf-8"))
    assert.isFalse(orders.canDecode("application/jsonl"))
    assert.isTrue(Codec.bytes.canDecode("image/png"))
    assert.isTrue(
      Codec.make({ ...Codec.bytes, contentType: "text/csv", canDecode: undefined }).canDecode("text/csv; x=y")
    )
    assert.isFalse(Codec.int8.canDecode("text/csv"))
  })

  it("Codec.encoded passes bytes through under another codec's schema", () => {
    const codec = Codec.encoded(orders)
    assert.strictEqual(codec.schemaInfo, orders.schemaInfo)
    assert.strictEqual(codec.contentType, "application/json")
    assert.isUndefined(Codec.withoutSchema(orders).schemaInfo)
  })

  it.effect("PRODUCER and SUBSCRIBE carry the schema, and each message its version", () =>
    Effect.gen(function*() {
      const { broker, client, producer: producerOf } = yield* start()
      const consumerOf = <A>(options: Consumer.Options<A>) =>
        Effect.provideService(Consumer.make(options), PulsarClient, client)
      const topic = Topic.make("t", { codec: orders })
      const producer = yield* producerOf({ topic })
      const consumer = yield* consumerOf({ topic, subscription: "s" })
      for (const [type, command] of [["PRODUCER", "producer"], ["SUBSCRIBE", "subscribe"]] as const) {
        const sent = broker.commands.find((received) => received.type === type)!
        assert.strictEqual(sent.command[command]!.schema!.type, 2)
        assert.deepStrictEqual(
          new Uint8Array(sent.command[command]!.schema!.schemaData),
          new Uint8Array(orders.schemaInfo!.data)
        )
      }
      const value = kinds.JSON.valueOf(golden.find(({ type }) => type === "JSON")!.text) as Order
      const sending = yield* Effect.forkChild(Effect.all([producer.sendAll([value, value]), producer.send(value)]))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(sending)
      for (const message of yield* Stream.runCollect(Stream.take(consumer.messages, 3))) {
        assert.strictEqual(Buffer.from(message.schemaVersion!).toString("hex"), "0000000000000000")
        assert.deepStrictEqual(message.value, value)
      }
      const plain = yield* producerOf({ topic: Topic.make("u", { codec: Codec.bytes }) })
      const reader = yield* consumerOf({ topic: Topic.make("u", { codec: Codec.bytes }), subscription: "s" })
      const one = yield* Effect.forkChild(plain.send(new Uint8Array(1)))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(one)
      assert.isUndefined((yield* reader.receive).schemaVersion)
      assert.isTrue(
        broker.commands.some(({ command, type }) => type === "SUBSCRIBE" && command.subscribe!.schema == null)
      )
    }))

  it.effect("an encoder that throws, dies or fails gives a typed error and leaks no queue slot", () =>
    Effect.gen(function*() {
      const wild = Codec.make<string>({
        contentType: "text/plain",
        encode: (value) => {
          if (value === "throws") throw new Error("a bug")
          if (value === "dies") return Effect.die(new Error("a bug"))
          if (value === "dies later") return Effect.andThen(Effect.yieldNow, Effect.die(new Error("a bug")))
          if (value === "interrupts") return Effect.andThen(Effect.yieldNow, Effect.interrupt)
          if (value === "fails") return Effect.fail(new PulsarError.EncodeError({ message: "no" }))
          return Codec.string.encode(value)
        },
        decode: Codec.string.decode
      })
      const { producer: producerOf } = yield* start()
      for (const batching of [undefined, false] as const) {
        const producer = yield* producerOf({
          topic: Topic.make("t", { codec: wild }),
          batching,
          maxPendingMessages: 5
        })
        for (let round = 0; round < 3; round++) {
          for (const value of ["throws", "dies", "dies later", "interrupts", "fails"]) {
            const one = yield* Effect.flip(producer.send(value))
            assert.strictEqual(one.reason._tag, "EncodeError", value)
            const many = yield* Effect.flip(producer.sendAll(["a", value, "b"]))
            assert.strictEqual(many.reason._tag, "EncodeError", value)
          }
        }
        assert.strictEqual(yield* producer.pendingMessages, 0)
        const sent = yield* Effect.forkChild(producer.send("fine"))
        yield* TestClock.adjust("1 second")
        assert.strictEqual((yield* Fiber.join(sent))._tag, "MessageId")
      }
    }))
})
