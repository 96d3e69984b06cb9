import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Schema, type Scope } from "effect"
import { z } from "zod"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Producer,
  PulsarAdmin,
  type PulsarClient,
  TopicSchema
} from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { commandsOf } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { Int32, writerOf } from "../golden.ts"
import { read, storeVersions, subscribe, write } from "../topics.ts"
import {
  avro,
  cents,
  checkWriting,
  defined,
  inPair,
  instant,
  jsr310,
  messageOf,
  millis,
  type Owner,
  price,
  rows,
  sendRow,
  short,
  under,
  uuid,
  warningsOfWriting
} from "./javaReaders.ts"

const name = "persistent://public/default/t"

type Services =
  | PulsarAdmin.PulsarAdmin
  | PulsarClient.PulsarClient
  | ClaimCheckStore.ClaimCheckStore
  | TestBroker.TestBroker
  | Scope.Scope

const test = (
  title: string,
  owner: Owner,
  body: () => Generator<Effect.Effect<unknown, unknown, Services>, void, never>
) =>
  it.effect(title, () =>
    Effect.andThen(write(name, under(owner.schema)), Effect.gen(body)).pipe(
      Effect.scoped,
      Effect.provide(Layer.merge(TestBroker.layer(), ClaimCheckStore.layerMemory))
    ))

const latestSetting = Effect.map(
  TopicSchema.versions(name),
  (all) => all.at(-1)!.schema.properties.__jsr310ConversionEnabled
)
/** Stores a version past the producer's judgement, as an earlier release has done. */
const store = ({ schemaInfo }: Codec.Codec<any>) =>
  TestBroker.TestBroker.useSync((broker) => storeVersions(broker, name, [schemaInfo!]))
const whyRefused = (...args: Parameters<typeof write<any>>) =>
  Effect.map(Effect.flip(write(...args)), (it) => it.message)
const [asText, asCents] = [avro(Schema.String), avro(Schema.String, defined(cents))]

describe("a producer on a Java service's topic", () => {
  for (const row of rows) {
    test(row[0], row[1], function*() {
      yield* sendRow(name, row)
    })
  }

  const wrappers: Record<string, (codec: Codec.Codec<any>) => Codec.Codec<any>> = {
    "no wrapper": (codec) => codec,
    "Codec.nullable": Codec.nullable,
    "a claim check": ClaimCheck.wrap
  }
  for (const [title, wrap] of Object.entries(wrappers)) {
    test(`with ${title}, a codec that Java would misread is refused`, price, function*() {
      assert.include((yield* Effect.flip(write(name, wrap(asText())))).message, "scale 2")
    })

    test(`with ${title}, a new version has the topic's JSR-310 setting`, jsr310, function*() {
      yield* write(name, wrap(avro(Schema.Int)()), { x: 1 })
      assert.strictEqual(yield* latestSetting, "true")
    })
  }

  test("makeMulti fails only the sends to the topic that differs", price, function*() {
    const producer = yield* Producer.makeMulti({ codec: asText(), batching: false })
    assert.include((yield* Effect.flip(producer.send(name, { x: "1" }))).message, "x: the topic has a decimal")
    yield* producer.send("other", { x: "1" })
  })

  test("the values of a record of only small numbers are checked, unless it names a wider class", short, function*() {
    assert.include(yield* whyRefused(name, Codec.avro(Schema.Struct({ x: Int32 })), { x: 70_000 }), "the topic's short")
    const x = Schema.Int.annotate({ avro: { type: "int", "java-class": "java.lang.Integer" } })
    assert.lengthOf(yield* write(name, Codec.avro(Schema.Struct({ x })), { x: 70_000 }), 1)
  })

  test("a generated writer checks values too", uuid, function*() {
    const values = Array.from({ length: 2000 }, () => ({ x: "1-1-1-1-1" }))
    assert.include(yield* whyRefused(name, asText(), ...values, { x: "1" }), "the topic's UUID")
  })

  test("a UUID is refused for a wrong character in any place", uuid, function*() {
    const valid = "123E4567-e89b-12d3-a456-426614174000"
    assert.lengthOf(yield* write(name, asText(), { x: valid }), 1)
    for (let i = 0; i < valid.length; i++) {
      for (const wrong of ["g", "ü", valid[i] === "-" ? "0" : "-"]) {
        const x = valid.slice(0, i) + wrong + valid.slice(i + 1)
        assert.include(yield* whyRefused(name, asText(), { x }), "the topic's UUID")
      }
    }
  })

  test("a dead letter keeps a schema for which a producer is refused", price, function*() {
    assert.include(yield* whyRefused(name, asText()), "the topic has a decimal")
    const consumer = yield* subscribe("source", asText(), { deadLetter: { topic: name } })
    yield* write("source", asText(), { x: "19.99" })
    yield* consumer.deadLetter(yield* consumer.receive)
    assert.deepStrictEqual(yield* read(name, asText(), 1), [{ x: "19.99" }])
    assert.lengthOf(yield* TopicSchema.versions(name), 2)
  })

  const narrow = Codec.protobufNative(messageOf("shop", "M", "int32 n = 1;"))
  test(
    "after one admin.schemas.create, old and new producers open",
    { kind: "", schema: narrow.schemaInfo! },
    function*() {
      const wide = Codec.protobufNative(messageOf("shop", "M", "int64 n = 1;"))
      assert.match(yield* whyRefused(name, wide), /range of int32.*admin\.schemas\.create$/)
      yield* (yield* PulsarAdmin.PulsarAdmin).schemas.create(name, wide.schemaInfo!)
      for (const codec of [wide, narrow]) yield* warningsOfWriting(name, codec, { n: 1 })
      const swapped = Codec.protobufNative(messageOf("shop", "M", "int64 n = 2;"))
      assert.include(yield* whyRefused(name, swapped), "the topic has the number 1")
    }
  )

  const counted = (unit: string) => avro(Schema.DateFromMillis, defined({ type: "long", logicalType: unit }))()
  test("the advice for unconverted times keeps the stored ones", {
    kind: "",
    schema: counted("timestamp-micros").schemaInfo!
  }, function*() {
    const [stored, advised, value] = [counted("timestamp-micros"), counted("timestamp-millis"), { x: new Date(1e12) }]
    yield* write(name, under(stored.schemaInfo!), (yield* advised.encode(value))!)
    assert.include(yield* whyRefused(name, stored), "timestamp-millis, after you have registered that")
    yield* (yield* PulsarAdmin.PulsarAdmin).schemas.create(name, advised.schemaInfo!)
    yield* warningsOfWriting(name, advised, value)
    assert.deepStrictEqual(yield* logs().within(read(name, stored, 2)), [value, value])
  })

  const schemaless: Record<string, Codec.Codec<any>> = {
    JSON: Codec.standard(z.object({ a: z.number(), b: z.number() })),
    Avro: Codec.withoutSchema(asCents()),
    text: Codec.withoutSchema(Codec.string),
    Protobuf: Codec.withoutSchema(narrow)
  }
  for (const [format, codec] of Object.entries(schemaless)) {
    test(`${format} without a schema is refused on an Avro topic, and not on a topic without one`, price, function*() {
      assert.include(yield* whyRefused(name, codec), `sends ${format} without a schema, and the topic has AVRO`)
      assert.strictEqual(yield* warningsOfWriting("other", codec), "")
    })
  }

  const total = { type: "record", name: "Order", fields: [{ name: "total", type: "long" }] }
  test(
    "encoded JSON needs an object with the required fields",
    { kind: "", schema: writerOf(total, "JSON") },
    function*() {
      const codec = Codec.encodedAs("topic")
      const refusals = {
        "{\"totl\":5}": "total: this field needs a value",
        "{\"total\":null}": "needs a value",
        "[5]": "expected an object",
        "{\"total\":19.99}": "the definition's long"
      }
      for (const [json, words] of Object.entries(refusals)) {
        assert.include(
          yield* whyRefused(name, codec, Buffer.from(json)),
          words
        )
      }
      assert.lengthOf(yield* write(name, codec, Buffer.from(`{"total":5,"note":1}`), Buffer.from(`{"Total":5}`)), 2)
    }
  )

  test("a corrected codec is not refused for the wrong version that it left", price, function*() {
    yield* store(asText())
    assert.match(yield* checkWriting(name, asCents()), /^warning x: .*an earlier one agrees/)
    yield* warningsOfWriting(name, asCents())
    assert.strictEqual(yield* warningsOfWriting(name, asCents()), "")
  })

  test("a stored version with the wrong JSR-310 setting is reported, and the advice helps", jsr310, function*() {
    const codec = avro(Schema.Date, defined(millis))()
    yield* store(codec)
    assert.include(yield* warningsOfWriting(name, codec), "set jsr310: true, and give the record another name")
    const renamed = avro(Schema.Date, { ...defined(millis, "Renamed"), jsr310: true })()
    assert.deepStrictEqual([yield* warningsOfWriting(name, renamed), yield* latestSetting], ["", "true"])
  })

  test("a pair with register: false and another encoding is refused", inPair(price), function*() {
    const value = Codec.avro(defined(cents, "Price").definition, { register: false })
    const pair = Codec.keyValue(Codec.string, value, { encoding: "separated" })
    assert.include(yield* whyRefused(name, pair), `the topic has encoding: "inline"`)
  })

  const timed = (logicalType: string) =>
    Codec.json(Schema.Struct({ x: Schema.NullOr(Schema.Date) }), {
      ...defined({ type: "long", logicalType }),
      javaForms: true
    })
  const keyOf = (register?: false) => Codec.avro(defined("string", "Key").definition, { register })
  const local = timed("local-timestamp-millis")
  const ownPair = { kind: "", schema: Codec.keyValue(keyOf(), local).schemaInfo! }

  test("a pair that equals an earlier version is only warned of the times of its JSON value", ownPair, function*() {
    yield* store(Codec.keyValue(keyOf(), timed("timestamp-micros")))
    assert.include(yield* warningsOfWriting(name, Codec.keyValue(keyOf(false), local)), "Java has other JSON")
  })

  test("a producer reads at most 20 versions in search of a new field", price, function*() {
    const broker = yield* TestBroker.TestBroker
    for (let i = 0; i < 30; i++) yield* write(name, Codec.avro(defined(cents, `Version${i}`).definition))
    broker.clearLog()
    yield* write(name, Codec.avro(Schema.Struct({ y: Schema.NullOr(Schema.String) })))
    // At last it reads its own version for the header.
    assert.lengthOf(commandsOf(broker, "GET_SCHEMA"), 20 + 1)
  })

  const wrongVersions = [
    ["scale 2", price, Schema.String, "string"],
    ["jsr310: true", jsr310, Schema.Date, millis],
    ["timestamp-micros", instant, Schema.Date, millis]
  ] as const
  for (const [finding, owner, field, type] of wrongVersions) {
    test(`another producer's wrong version doesn't hide ${finding}`, owner, function*() {
      yield* store(Codec.avro(defined(type).definition))
      for (const options of [{ register: false }, defined(type, "Next")]) {
        const codec = avro(field, options)()
        assert.include(yield* checkWriting(name, codec), finding)
        assert.include(yield* warningsOfWriting(name, codec), finding)
      }
    })
  }

  test("a producer that may not read schemas still sends", price, function*() {
    const broker = yield* TestBroker.TestBroker
    broker.on("GET_SCHEMA", "always", TestBroker.replyError("AuthorizationError"))
    assert.lengthOf(yield* write(name, asCents(), { x: "1" }), 1)
  })
})

describe("a native Protobuf codec gets no report", () => {
  const codecOf = (syntax: string, body: string) =>
    Codec.protobufNative(messageOf("shop", "M", body, syntax).root.resolveAll().lookupType("M"), { strict: true })
  const harmless = [
    ["for a required message", "message I {} required I i = 1;", "message I {} I i = 1;"],
    ["for a list of enums", "enum E { A = 1; } repeated E e = 1;", "enum E { Z = 0; A = 1; } repeated E e = 1;"],
    ["for a default of zero", "optional double a = 1 [default = 0.0];", "double a = 1;"],
    ["for one of two similar names", "optional int32 ab = 1; optional int32 AB = 2;", "int32 ab = 1;"]
  ]
  for (const [title, proto2, proto3] of harmless) {
    test(title, { kind: "", schema: codecOf("proto2", proto2).schemaInfo! }, function*() {
      assert.strictEqual(yield* warningsOfWriting(name, codecOf("proto3", proto3)), "")
    })
  }
})
