/** A producer is refused at its start if its schema allows an absence or a member that can never be written. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Option, Schema, SchemaGetter, type Scope } from "effect"
import { hiddenClassesOf } from "../../../src/Codec/json/hiddenClasses.ts"
import { checkVersions } from "../../../src/Codec/registry/topicCheck.ts"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, type PulsarClient } from "../../../src/index.ts"
import { makeFitting } from "../../../src/SqlOutbox/fitting.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { logs } from "../../support/logs.ts"
import type { AnySchema } from "../everySchema.ts"
import { recordOf, whyNotEncoded } from "../golden.ts"
import { produce, read, storeVersions, subscribe, write } from "../topics.ts"

const { Boolean: Flag, Int, Literals, NullOr, optional, optionalKey, String: Text, Struct, Union } = Schema
const name = "persistent://public/default/t"
type Services = PulsarClient.PulsarClient | ClaimCheckStore.ClaimCheckStore | TestBroker.TestBroker | Scope.Scope

const test = (title: string, body: () => Effect.gen.Return<void, unknown, Services>) =>
  it.live(title, () =>
    Effect.gen(body).pipe(
      Effect.scoped,
      logs().within,
      Effect.provide(Layer.merge(TestBroker.layer(), ClaimCheckStore.layerMemory))
    ))

type Make = Effect.Effect<Codec.Codec<any>, never, Services>

const definitionOf = (type: unknown, more?: object) => ({ ...recordOf({}), fields: [{ name: "x", type, ...more }] })
const derived = (x: AnySchema): Make => Effect.sync(() => Codec.avro(Struct({ x })))
const avro = (x: AnySchema, type: unknown, more?: object): Make =>
  Effect.sync(() => Codec.avro(Struct({ x }), { definition: definitionOf(type, more) }))
const json = (x: AnySchema, type: unknown, more?: object, javaForms = false): Make =>
  Effect.sync(() => Codec.json(Struct({ x }), { definition: definitionOf(type, more), javaForms }))
const store = (type: "AVRO" | "JSON", definition: object) =>
  TestBroker.TestBroker.useSync((broker) =>
    storeVersions(broker, name, [{ type, name: "", data: Buffer.from(JSON.stringify(definition)), properties: {} }])
  )
const ofTopic = (format: "AVRO" | "JSON", x: AnySchema, type: unknown): Make =>
  Effect.map(
    store(format, definitionOf(type)),
    () =>
      format === "AVRO"
        ? Codec.avro(Struct({ x }), { register: false })
        : Codec.json(Struct({ x }), { register: false })
  )
const wrapped = (wrap: (codec: Codec.Codec<any>) => Codec.Codec<any>) => Effect.map(derived(Both), wrap)

const Both = optional(NullOr(Text))
const bothCures = /x: .*Schema\.optional\(X\) without NullOr, or as Schema\.NullOr\(X\)/
const absent = /x: the schema allows an absent field, .*make the field required/
const color = { type: "enum", name: "Color", symbols: ["RED"] }
const inner = (x: AnySchema) => Struct({ x }).annotate({ identifier: "Inner" })
class Cat extends Schema.Class<Cat>("Cat")({ name: Text, age: optional(Int) }) {}
class Dog extends Schema.Class<Dog>("Dog")({ name: Text, age: optional(Int) }) {}
class Bird extends Schema.Class<Bird>("Bird")({ name: Text, wings: Int }) {}
class Kitten extends Schema.Class<Kitten>("Kitten")({ name: Text.check(Schema.isMaxLength(3)) }) {}
const pets = (...members: ReadonlyArray<AnySchema>): Make =>
  Effect.sync(() => Codec.json(Struct({ x: Union(members) })))
const orZero = NullOr(Int).pipe(
  Schema.decodeTo(Int, { decode: SchemaGetter.transform((n) => n ?? 0), encode: SchemaGetter.passthroughSubtype() })
)

describe("a producer is refused for", () => {
  const cases: Record<string, readonly [Make, RegExp]> = {
    "optional and NullOr": [derived(Both), bothCures],
    "optionalKey and NullOr": [derived(optionalKey(NullOr(Int))), bothCures],
    "NullishOr": [derived(Schema.NullishOr(Text)), bothCures],
    "an optional Option": [derived(optional(Schema.Option(Text))), bothCures],
    "such a field in a list": [derived(Schema.Array(inner(Both))), /x\.x: /],
    "such a field in a map": [derived(Schema.Record(Text, inner(Both))), /x\.x: /],
    "such a field in an Option": [derived(Schema.Option(inner(Both))), /x\.x: /],
    "such a field in a union": [derived(Union([Bird, inner(Both)])), /x\.x: /],
    "such a field with another key": [
      Effect.sync(() => Codec.avro(Struct({ y: Both }).pipe(Schema.encodeKeys({ y: "x" })))),
      bothCures
    ],
    "such a field of an effectful codec": [Effect.orDie(Codec.effectful("avro", Struct({ x: Both }))), bothCures],
    "such a field in a claim check": [wrapped(ClaimCheck.wrap), bothCures],
    "such a field in a nullable codec": [wrapped(Codec.nullable), bothCures],
    "such a field in a pair": [wrapped((codec) => Codec.keyValue(Codec.string, codec)), /value\.x: /],
    "such a field with the topic's definition": [ofTopic("AVRO", Both, ["null", "string"]), bothCures],
    "an optional boolean in Avro": [avro(optional(Flag), "boolean"), absent],
    "an optional number of the topic's Avro": [ofTopic("AVRO", optionalKey(Int), "int"), absent],
    "an Option that is written as an absent key": [avro(Schema.OptionFromOptionalKey(Int), "int"), /x: .*None/],
    "an optional boolean in JSON": [json(optional(Flag), "boolean"), absent],
    "an optional number of the topic's JSON": [ofTopic("JSON", optionalKey(Int), "long"), absent],
    "an optional text in Java's forms": [json(optional(Text), "string", {}, true), absent],
    "a null that the topic's Avro lacks": [ofTopic("AVRO", NullOr(Int), "int"), /x: the schema allows null/],
    "a null for a number in JSON": [json(NullOr(Int), "long"), /x: the schema allows null/],
    "a None that the definition lacks": [avro(Schema.Option(Int), "int"), /x: the schema allows None/],
    "undefined in a list": [derived(Schema.Array(Schema.UndefinedOr(Text))), /x: the schema allows undefined/],
    "a symbol that the enum lacks": [avro(Literals(["RED", "BLUE"]), color), /x: .*BLUE is no symbol of Color/],
    "the same in the topic's JSON": [ofTopic("JSON", Literals(["RED", "BLUE"]), color), /BLUE is no symbol/],
    "a literal beyond an int": [avro(Literals([1, 2 ** 40]), "int"), /x: the schema allows 1099511627776/],
    "a decimal beside the text of its branch": [avro(Union([Text, Schema.BigDecimal]), "string"), /a BigDecimal/],
    "a needed field that its Avro schema lacks": [
      Effect.sync(() => Codec.avro(Struct({ y: Int }), { definition: recordOf({ x: "int", y: "int" }) })),
      /x: the schema lacks this field/
    ],
    "a needed field that its JSON schema lacks": [
      Effect.sync(() => Codec.json(Struct({ y: Int }), { definition: recordOf({ x: "int", y: "int" }) })),
      /x: the schema lacks this field/
    ],
    "a class that always arrives as an earlier one": [pets(Cat, Dog), /x: every Dog would arrive as Cat/]
  }
  for (const [title, [make, why]] of Object.entries(cases)) {
    test(title, function*() {
      const codec = yield* make
      for (const attempt of ["first", "second"]) {
        const { message, reason } = yield* Effect.flip(produce(name, codec))
        assert.strictEqual(reason._tag, "IncompatibleSchemaError", attempt)
        assert.match(message, why)
      }
    })
  }
})

it.each<[AnySchema, AnySchema, unknown]>([
  [Cat, Dog, new Dog({ name: "a" })],
  [Cat, Struct({ name: Text }), { name: "a" }],
  [Struct(Cat.fields), Dog, new Dog({ name: "a" })]
])("the send of a member that hiddenClassesOf finds would fail (%#)", (first, second, value) => {
  const schema = Union([first, second])
  assert.lengthOf(hiddenClassesOf(schema.ast), 1)
  assert.include(whyNotEncoded(Codec.json(schema), value), "a value fits both")
})

describe("a producer opens with", () => {
  const cases: Record<string, readonly [Make, unknown]> = {
    "an optional field": [derived(optional(Text)), "a"],
    "a nullable field": [derived(NullOr(Text)), null],
    "an Option": [derived(Schema.Option(Int)), Option.none()],
    "one value for null and absence": [derived(Schema.OptionFromNullishOr(Text)), Option.none()],
    "a default other than null": [avro(Both, ["string", "null"], { default: "none" }), null],
    "an optional number with a default": [avro(optional(Int), "int", { default: 1 }), 2],
    "the same in JSON": [json(optional(Int), "int", { default: 1 }), 2],
    "a decoding default, which is always written": [
      avro(Int.pipe(Schema.withDecodingDefault(Effect.succeed(1))), "int"),
      2
    ],
    "a null that is only read": [ofTopic("AVRO", orZero, "int"), 2],
    "the same null in JSON": [ofTopic("JSON", orZero, "int"), 2],
    "an optional and nullable field in JSON": [Effect.sync(() => Codec.json(Struct({ x: Both }))), null],
    "an optional text in JSON, which Java reads as null": [json(optional(Text), "string"), "a"],
    "any text for an enum": [avro(Text, color), "RED"],
    "Unknown for a number": [avro(Schema.Unknown, "int"), 2],
    "classes that differ in a field": [pets(Cat, Bird), new Bird({ name: "a", wings: 2 })],
    "classes that differ in a check": [pets(Kitten, Cat), new Cat({ name: "long" })],
    "a malformed logical type of the topic": [
      Effect.andThen(
        store("AVRO", definitionOf({ type: "string", logicalType: "date" })),
        avro(Text, { type: "string", logicalType: "date" })
      ),
      "2024-01-01"
    ],
    "the same type in JSON": [json(Text, { type: "string", logicalType: "date" }), "2024-01-01"]
  }
  for (const [title, [make, x]] of Object.entries(cases)) {
    test(title, function*() {
      const codec = yield* make
      yield* write(name, codec, { x })
      assert.deepStrictEqual(yield* read(name, codec, 1), [{ x }])
    })
  }
})

describe("a codec whose producer is refused", () => {
  const codec = Codec.avro(Struct({ x: Both }))

  test("is refused by a producer of several topics too, before it knows any topic", function*() {
    assert.match((yield* Effect.flip(Producer.makeMulti({ codec }))).message, bothCures)
  })

  test("still consumes, and writes dead letters and retry messages", function*() {
    yield* write(name, Codec.avro(Struct({ x: NullOr(Text) })), { x: "a" }, { x: null })
    const deadLetter = { topic: "dead", retryTopic: "retry" }
    const consumer = yield* subscribe(name, codec, { type: "shared", deadLetter })
    yield* consumer.deadLetter(yield* consumer.receive)
    yield* consumer.reconsumeLater(yield* consumer.receive, 0)
    assert.deepStrictEqual(
      [yield* read("dead", codec, 1), (yield* consumer.receive).value],
      [[{ x: "a" }], {
        x: null
      }]
    )
  })

  test("still encodes the rows of an outbox, and its relay passes them on", function*() {
    const rows = yield* (yield* Producer.makeEncoder({ topic: { name, codec } })).encodeAll([{ x: "a" }])
    const [sent] = yield* (yield* makeFitting(name, codec))(rows)
    assert.deepStrictEqual(sent.payload, rows[0].payload)
  })

  it("can read and can't write, by the check in CI", () => {
    const { canRead, canWrite } = checkVersions(codec, [{ version: 0, schema: codec.schemaInfo! }], {})
    assert.deepStrictEqual({ canRead, canWrite }, { canRead: true, canWrite: false })
  })
})
