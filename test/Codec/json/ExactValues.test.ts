/** A value that would arrive equal is sent, and one that would arrive as another kind of value is not. */
import { assert, describe, it } from "@effect/vitest"
import { BigDecimal, Effect, Option, Schema } from "effect"
import protobuf from "protobufjs"
import * as Codec from "../../../src/Codec.ts"
import type { AnySchema } from "../everySchema.ts"
import { decode, encode, recordOf, toHex, warningsOf, whyNotDecoded, whyNotEncoded } from "../golden.ts"

const { Array: List, Date: Time, Json, String: Text, Struct, Union, Unknown } = Schema
const hexOf = (text: string) => toHex(Buffer.from(text))

// A number holds the second one exactly, but prints it with other digits.
describe.each(["1741000000456789123", "1741000000456788992"])("the long integer %s", (digits) => {
  const message = hexOf(`{"x":{"ts_ns":${digits},"n":[1,-${digits}]}}`)
  const valueWith = (of: (digits: string) => unknown) => ({ ts_ns: of(digits), n: [1, of(`-${digits}`)] })
  class Holder extends Schema.Class<Holder>("Holder")({ ts_ns: Json, n: Json }) {}

  it.each<[string, AnySchema, (digits: string) => unknown]>([
    ["Unknown", Unknown, BigInt],
    ["Any", Schema.Any, BigInt],
    ["an optional Unknown", Schema.optional(Unknown), BigInt],
    ["a Record of Unknown", Schema.Record(Text, Unknown), BigInt],
    ["an open struct", Schema.StructWithRest(Struct({ n: Unknown }), [Schema.Record(Text, Unknown)]), BigInt],
    ["Unknown in a tuple", Struct({ ts_ns: Unknown, n: Schema.Tuple([Schema.Int, Unknown]) }), BigInt],
    ["Json", Json, String],
    ["MutableJson", Schema.MutableJson, String],
    ["a Record of Json", Schema.Record(Text, Json), String],
    ["Json in a class", Holder, String],
    ["Json in a tuple", Struct({ ts_ns: Json, n: Schema.Tuple([Schema.Int, Json]) }), String],
    ["Json in a union", Union([Struct({ ts_ns: Text, n: Text }), Struct({ ts_ns: Json, n: Json })]), String]
  ])("arrives with all digits in %s, and can be sent on", (_, x, of) => {
    const codec = Codec.json(Struct({ x }), { definition: false })
    // The later rounds use generated code.
    for (let i = 0; i < 110; i++) {
      const value = decode<any>(codec, message)
      assert.deepStrictEqual({ ...value.x }, valueWith(of))
      assert.deepStrictEqual({ ...decode<any>(codec, encode(codec, value)).x }, valueWith(of))
    }
  })

  it("is sent on in Java's forms too", () => {
    const definition = recordOf({ x: { type: "map", values: "long" } })
    const codec = Codec.json(Struct({ x: Unknown }), { definition, javaForms: true })
    assert.strictEqual(encode(codec, { x: { a: BigInt(digits) } }), hexOf(`{"x":{"a":${digits}}}`))
  })

  it("is the only bigint that Unknown sends, because any other would arrive as a number", () => {
    for (const x of [Unknown, Schema.Any]) whyNotEncoded(Codec.json(Struct({ x })), { x: [5n] })
    whyNotEncoded(Codec.json(Holder), { ts_ns: BigInt(digits), n: 1 })
    const loop: Array<unknown> = [BigInt(digits)]
    loop.push(loop)
    assert.include(whyNotEncoded(Codec.json(Unknown), loop), "JSON value")
  })
})

describe("Schema.Any", () => {
  const { Any } = Schema
  class Holder extends Schema.Class<Holder>("Holder")({ a: Any }) {}
  const changed = [
    new Date(0),
    new Date(NaN),
    new Map(),
    new Set(),
    NaN,
    Infinity,
    [undefined],
    () => 1,
    new URL("a:b")
  ]

  describe.each<[string, (schema: AnySchema) => Codec.Codec<any>]>([
    ["Codec.json", (schema) => Codec.json(schema, { definition: false })],
    ["Java's forms", (schema) => Codec.json(schema, { definition: false, javaForms: true })],
    ["Codec.effectful", (schema) => Effect.runSync(Codec.effectful("json", schema, { definition: false }))]
  ])("with %s", (_, make) => {
    it.each<[string, AnySchema, (part: unknown) => unknown]>([
      ["a field", Any, (it) => ({ deep: [it] })],
      ["an optional field", Schema.optional(Any), (it) => ({ deep: it })],
      ["a list", List(Any), (it) => [it]],
      ["a Record", Schema.Record(Text, Any), (it) => ({ key: it })],
      ["a class", Holder, (a) => new Holder({ a })],
      ["an Option", Schema.Option(Any), Option.some],
      ["a union", Union([Text, Any]), (it) => [it]],
      ["a struct without fields, which keeps any value", Struct({}), (it) => ({ deep: it })],
      ["the encoded side", Any.pipe(Schema.decodeTo(Unknown)), (it) => [it]]
    ])("refuses what JSON would change, and names the field: %s", (_, x, around) => {
      const codec = make(Struct({ x }))
      // The later rounds use generated code.
      for (let i = 0; i < 110; i++) {
        assert.deepStrictEqual(decode(codec, encode(codec, { x: around({ n: [null] }) })), { x: around({ n: [null] }) })
      }
      for (const part of changed) assert.match(whyNotEncoded(codec, { x: around(part) }), /JSON value[^]*\["x"\]/)
    })

    it.each<[string, AnySchema]>([
      ["within it", Any],
      ["of a Record", Schema.Record(Text, Any)],
      ["that is optional", Struct({ a: Any, b: Schema.optionalKey(Any) })],
      ["among further keys", Schema.StructWithRest(Struct({ a: Any }), [Schema.Record(Text, Any)])],
      ["of a struct without fields", Struct({})],
      ["within a union", Union([Text, Any])]
    ])("leaves out an undefined field %s", (_, x) => {
      const codec = make(Struct({ x }))
      for (let i = 0; i < 110; i++) {
        assert.strictEqual(encode(codec, { x: { a: [{ c: undefined }], b: undefined } }), hexOf(`{"x":{"a":[{}]}}`))
      }
    })

    it("refuses undefined in a required field, which no consumer could read", () =>
      assert.match(whyNotEncoded(make(Struct({ x: Any })), { x: undefined }), /JSON value[^]*\["x"\]/))

    it.each([["Any", Any], ["Unknown", Unknown]])(
      "leaves the declared fields to their schemas, beside a rest of %s",
      (_, rest) => {
        const fields = Struct({ at: Schema.Date, note: Schema.optional(Text) })
        const [codec, at] = [make(Schema.StructWithRest(fields, [Schema.Record(Text, rest)])), new Date(0)]
        assert.deepStrictEqual(decode(codec, encode(codec, { at, note: undefined, n: 1 })), { at, n: 1 })
        assert.include(whyNotEncoded(codec, { at, n: at }), "JSON value")
      }
    )
  })

  it("may still be absent or undefined in an optional field, and reads any JSON", () => {
    const codec = Codec.json(Struct({ x: Schema.optional(Any), y: Schema.optionalKey(Any) }), { definition: false })
    assert.strictEqual(encode(codec, { x: undefined }), hexOf("{}"))
    assert.deepStrictEqual(decode(codec, hexOf(`{"x":1e999}`)), { x: Infinity })
  })
})

it("Schema.Number refuses an integer that it would round, and takes one that it holds", () => {
  const { Number: Num, Tuple } = Schema
  const read = (x: AnySchema, json: string) => decode(Codec.json(x, { definition: false }), hexOf(json))
  assert.include(whyNotDecoded(Codec.json(Struct({ n: Num })), hexOf(`{"n":1741000000456789123}`)), "n: a number loses")
  const long = 2n ** 62n
  assert.strictEqual(read(Union([Num, Unknown]), `${long}`), 2 ** 62)
  assert.deepStrictEqual(read(Tuple([Num, Unknown]), `[${long},${long}]`), [2 ** 62, long])
  const untagged = Union([Struct({ n: List(Num) }), Struct({ n: Unknown })])
  assert.deepStrictEqual(read(untagged, `{"n":[${long}]}`), { n: [2 ** 62] })
})

it("a large number that was sent inside Unknown or Json arrives as that number", () => {
  const codec = Codec.json(Struct({ u: Unknown, j: Json }), { definition: false })
  for (const n of [1741000000456789000, 2 ** 53, -(2 ** 62), 1e20, 1e21]) {
    assert.deepStrictEqual(decode(codec, encode(codec, { u: n, j: n })), { u: n, j: n })
  }
})

describe("a key with a leading sign is no typo", () => {
  const fields = ["id", "count", "type"].map((name) => ({ name, type: ["null", "string"], default: null }))
  const proto = `syntax = "proto3"; message R { string id = 1; string count = 2; string type = 3; string Id = 4; }`
  const codecs = (): ReadonlyArray<Codec.Codec<any>> => [
    Codec.avro({ type: "record", name: "R", fields }),
    Codec.protobufNative(protobuf.parse(proto).root.lookupType("R"))
  ]

  it.each(["_id", "_count", "__count", "$type", "@type"])("%s", (key) => {
    for (const codec of codecs()) {
      assert.include(warningsOf(() => codec.encode({ [key]: "x" })).join(), `no field ${key}, so that key is not sent`)
    }
  })

  it("but a misspelt key still is", () => {
    for (const codec of codecs()) assert.include(whyNotEncoded(codec, { cuont: "x" }), "write count")
  })
})

describe("a value that an earlier member of its union would read", () => {
  const at = new Date(1e12)
  class Booking extends Schema.Class<Booking>("Booking")({ x: Union([Time, Text]) }) {}
  const json = (x: AnySchema) => Codec.json(Struct({ x }), { definition: false })
  const avro = (x: AnySchema) => Codec.avro(Struct({ x }))

  it.each<[string, () => Codec.Codec<any>, refused: unknown, sent: ReadonlyArray<unknown>]>([
    ["a Date", () => json(Union([Time, Text])), "Room 1", ["Lobby", at]],
    ["a Date", () => json(Schema.optional(Schema.NullOr(Union([Time, Text])))), at.toISOString(), ["Lobby", null, at]],
    ["a Date", () => json(Union([Schema.NullOr(Time), Text])), "Room 1", ["Lobby", null]],
    ["a Date", () => json(Union([Time, Unknown])), "Room 1", ["Lobby", 1, at]],
    ["a Date", () => json(Union([Time, Schema.Literal("Room 1")])), "Room 1", [at]],
    ["a Date", () => json(Union([Time, Struct({ a: Text }), Struct({ b: Text }), Text])), "Room 1", ["Lobby", at]],
    ["a Date", () => json(List(Union([Time, Text]))), ["Lobby", "Room 1"], [["Lobby", at]]],
    ["a Date", () => json(Union([List(Time), List(Text)])), ["Room 1"], [["Lobby"], [at], []]],
    ["a Date", () => json(Union([Struct({ a: Time }), Struct({ a: Text })])), { a: "Room 1" }, [{ a: "b" }, { a: at }]],
    ["a Date", () => json(Union([Struct({ a: Time }), Unknown])), { a: "Room 1" }, [{ a: "b" }, { a: at }]],
    ["a Date", () => json(Booking), { x: "Room 1" }, [new Booking({ x: "Lobby" })]],
    ["a Date", () => json(Union([Time, Schema.BigDecimal])), BigDecimal.make(125n, 1), [at]],
    ["a Date", () => json(Union([Schema.DateFromMillis, Schema.Finite])), 5, [1.5, at]],
    ["a Date", () => avro(Union([Schema.DateFromString, Text])), "Room 1", ["Lobby", at]],
    [
      "a Date",
      () => Effect.runSync(Codec.effectful("json", Struct({ x: Union([Time, Text]) }))),
      "Room 1",
      ["Lobby", at]
    ],
    ["a DateTime", () => json(Union([Schema.DateTimeUtc, Text])), "2024-01-01", ["Lobby"]],
    ["a bigint", () => json(Union([Text, Schema.BigInt])), "123", ["a", 123n]],
    ["a number", () => json(Union([Schema.Number, Text])), "NaN", ["1", 1, NaN]],
    ["a Uint8Array", () => json(Union([Schema.Uint8Array, Text])), "abcd", ["a b", Uint8Array.of(1)]]
  ])("as %s is not sent (%#)", (kind, make, refused, sent) => {
    const codec = make()
    for (let i = 0; i < 110; i++) {
      assert.include(whyNotEncoded(codec, { x: refused }), `would arrive as ${kind}`)
      for (const x of sent) assert.deepStrictEqual(decode(codec, encode(codec, { x })), { x })
    }
  })

  it("doesn't go to a member of an outer union that would drop it", () => {
    const members = [Struct({ a: Union([Time, Text]), b: Text }), Struct({ b: Text })]
    for (const codec of [json(Union(members)), json(Union(members.toReversed()))]) {
      assert.match(whyNotEncoded(codec, { x: { a: "Room 1", b: "b" } }), /give each of them a _tag/)
    }
  })

  it("is read as before, and a Date still arrives as text", () => {
    assert.instanceOf(decode<any>(json(Union([Time, Text])), hexOf(`{"x":"Room 1"}`)).x, Date)
    const codec = json(Union([Text, Time]))
    assert.deepStrictEqual(decode(codec, encode(codec, { x: at })), { x: at.toISOString() })
    assert.deepStrictEqual(decode(codec, encode(codec, { x: "Room 1" })), { x: "Room 1" })
  })
})
