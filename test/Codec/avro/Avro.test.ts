import { assert, describe, it } from "@effect/vitest"
import { DateTime, Effect, Option, Schema } from "effect"
import { readFileSync } from "node:fs"
import * as Codec from "../../../src/Codec.ts"
import { branchesOf, nameOf, parseType, type Type } from "../../../src/Codec/avro/type.ts"
import { parseJson } from "../../../src/Codec/plainData.ts"
import { PulsarError } from "../../../src/PulsarError.ts"
import {
  caseOf,
  cases,
  Color,
  decode,
  definitionText,
  encode,
  fixtures,
  fromHex,
  Instants,
  instants,
  Int32,
  namespace,
  Order,
  orderOf,
  Point,
  recordOf,
  whyNotDecoded,
  whyNotEncoded
} from "../golden.ts"

const Tree: Schema.Codec<any> = Schema.Struct({
  name: Schema.String,
  children: Schema.NullOr(Schema.Array(Schema.suspend(() => Tree))),
  left: Schema.NullOr(Schema.suspend(() => Tree))
}).annotate({ identifier: "Tree" })
const Two = Schema.Struct({ a: Point, b: Schema.NullOr(Point), c: Schema.NullOr(Color), d: Schema.NullOr(Color) })

const roundTrip = <A>(codec: Codec.Codec<A>, value: A) =>
  assert.deepStrictEqual(decode(codec, encode(codec, value)), value)

describe("Avro compared with Java", () => {
  it.each<[string, Codec.Codec<any>]>([
    ["avro-order", Codec.avro(Order, { namespace })],
    ["avro-order-jsr310", Codec.avro(Order, { namespace, jsr310: true })],
    ["avro-order-notnull", Codec.avro(orderOf((it) => it), { namespace, alwaysAllowNull: false })],
    ["avro-tree", Codec.avro(Tree, { namespace })],
    ["avro-two", Codec.avro(Two, { namespace, name: "Two" })],
    ["avro-string", Codec.avro(Schema.String)],
    ["avro-long", Codec.avro(Schema.Int)]
  ])("Codec.avro matches Java's definition, bytes and values for %s", (name, codec) => {
    const { messages, schema } = caseOf(name)
    assert.strictEqual(definitionText(codec.schemaInfo), definitionText(schema))
    assert.deepStrictEqual(codec.schemaInfo, schema)
    for (const { hex, value } of messages) {
      assert.strictEqual(encode(codec, value), hex)
      assert.deepStrictEqual(decode(codec, hex, schema), value)
    }
  })

  it.each(cases.filter(({ schema }) => schema.type === "AVRO"))(
    "Codec.avro re-encodes Java's $name to the same bytes",
    ({ messages, schema }) => {
      const codec = Codec.avro(definitionText(schema))
      assert.deepStrictEqual(codec.schemaInfo!.data, schema.data)
      // A Date has no microseconds.
      const [exact, cut] = [1700000000123456, 1700000000123000].map((micros) => encode(Codec.avro(Schema.Int), micros))
      for (const { hex } of messages) assert.strictEqual(encode(codec, decode(codec, hex)), hex.replace(exact, cut))
    }
  )

  it.each([false, true])("Codec.avro reads both millisecond and microsecond times with jsr310: %s", (jsr310) => {
    const codec = Codec.avro(Instants, { namespace, jsr310 })
    const both = [caseOf("avro-instants"), caseOf("avro-instants-jsr310")]
    assert.deepStrictEqual(codec.schemaInfo, both[Number(jsr310)].schema)
    for (const { messages, schema } of both) assert.deepStrictEqual(decode(codec, messages[0].hex, schema), instants)
  })

  /** A value in Avro's JSON form, as a generic value. */
  const generic = (type: Type, json: any): unknown => {
    const entries = Object.entries(json ?? {})
    switch (type.kind) {
      case "union": {
        if (json === null) return null
        const branch = branchesOf(type).find((it) => nameOf(it) === entries[0][0])!
        const value = generic(branch, entries[0][1])
        return branch.kind === "record" ? Codec.asBranch(nameOf(branch), value as object) : value
      }
      case "record":
        return Object.fromEntries(type.fields.map(({ name, type }) => [name, generic(type, json[name])]))
      case "map":
        return Object.fromEntries(entries.map(([key, value]) => [key, generic(type.values, value)]))
      case "array":
        return entries.map(([, item]) => generic(type.items, item))
      case "bytes":
      case "fixed":
        return new Uint8Array(Buffer.from(json, "latin1"))
      default:
        return type.kind === "long" ? BigInt(json) : json
    }
  }
  /** Java keeps the number here, and so changes its meaning. */
  const byWriter: Record<string, unknown> = {
    "timestamp-micros as timestamp-millis": { t: instants.at },
    "decimal of another scale": { d: "0.04" }
  }
  it.each(parseJson(readFileSync(`${fixtures}/avro-resolution.json`, "utf8")) as Array<any>)(
    "Avro schema resolution: $case",
    (given) => {
      const [writer, reader] = [given.writer, given.reader].map((it: Codec.AvroDefinition) => Codec.avro(it))
      assert.strictEqual(encode(writer, generic(parseType(writer.schemaInfo!.data), given.written)), given.hex)
      if (given.fails) {
        return assert.match(
          whyNotDecoded(reader, given.hex, writer.schemaInfo),
          /AVRO: \w+: the (writer|reader)/
        )
      }
      const expected = byWriter[given.case] ?? generic(parseType(reader.schemaInfo!.data), given.read)
      assert.deepStrictEqual(decode(reader, given.hex, writer.schemaInfo), expected)
    }
  )
})

describe("Codec.avro", () => {
  const Text = Schema.String.check(Schema.makeFilter((text) => text.isWellFormed()))
  const fields = {
    text: Text,
    real: Schema.Number,
    flag: Schema.optionalKey(Schema.Boolean),
    long: Schema.BigInt.check(Schema.isBetweenBigInt({ minimum: -(2n ** 63n), maximum: 2n ** 63n - 1n })),
    at: Schema.Date,
    raw: Schema.Uint8Array,
    lists: Schema.Array(Schema.Array(Schema.NullOr(Text))),
    map: Schema.ReadonlyMap(Text, Schema.ReadonlySet(Color)),
    either: Schema.Union([
      Text,
      Schema.Boolean,
      Schema.TaggedStruct("A", { n: Schema.Number }),
      Schema.TaggedStruct("B", { n: Schema.Number })
    ])
  }
  const wide = Codec.avro(Schema.Struct(fields))

  it.prop(
    "any value round-trips, and a reader with fewer fields gets its subset",
    [Schema.Struct(fields), Schema.Int],
    ([value, mask]) => {
      roundTrip(wide, value)
      const kept = Object.keys(fields).filter((_, i) => mask >> i & 1)
      const pick = (all: object) => Object.fromEntries(Object.entries(all).filter(([name]) => kept.includes(name)))
      const narrow = Codec.avro(Schema.Struct(pick(fields) as typeof fields))
      assert.deepStrictEqual<unknown>(decode(narrow, encode(wide, value), wide.schemaInfo), pick(value))
    }
  )

  it("an Avro long is never rounded", () => {
    const [big, small] = [Codec.avro(Schema.BigInt), Codec.avro(Schema.Int)]
    for (let bits = 0n; bits < 64n; bits++) {
      for (const value of [2n ** bits - 1n, -(2n ** bits), 2n ** bits / 2n + 1n]) {
        roundTrip(big, value)
        if (Number.isSafeInteger(Number(value))) assert.strictEqual(decode(small, encode(big, value)), Number(value))
        else assert.include(whyNotDecoded(small, encode(big, value)), "Schema.BigInt")
      }
    }
    assert.include(whyNotEncoded(big, 2n ** 63n), "64 bits")
  })

  it("encoding doesn't overwrite the bytes of earlier messages", () => {
    const codec = Codec.avro(Schema.String)
    const texts = Array.from({ length: 300 }, (_, i) => (i % 2 ? "ü" : "x").repeat(i * i % 9001))
    const all = texts.map((text) => Effect.runSync(codec.encode(text)))
    assert.deepStrictEqual(all.map((bytes) => Effect.runSync(codec.decode(bytes, { schema: codec.schemaInfo }))), texts)
  })

  it("Codec.avro applies the schema's classes, transformations and defaults", () => {
    class User extends Schema.Class<User>("User")({
      seen: Schema.DateTimeUtcFromDate,
      age: Schema.OptionFromNullOr(Int32.check(Schema.isGreaterThan(0))),
      rank: Schema.UndefinedOr(Schema.Int),
      names: Schema.NonEmptyArray(Schema.String)
    }) {}
    const codec = Codec.avro(User)
    const user = new User({ seen: DateTime.makeUnsafe(-1), age: Option.some(3), rank: undefined, names: ["a"] })
    roundTrip(codec, user)
    assert.include(definitionText(codec.schemaInfo), `"age","type":["null","int"]`)
    const next = Codec.avro(Schema.Struct({ score: Schema.Int.pipe(Schema.withDecodingDefaultKey(Effect.succeed(7))) }))
    assert.deepStrictEqual(decode(next, encode(codec, user), codec.schemaInfo), { score: 7 })
  })

  const hundred = Effect.succeed(100)
  it.each<[string, Schema.Codec<any, any>, unknown, unknown]>([
    ["a key's", Schema.NullOr(Schema.Int).pipe(Schema.withDecodingDefaultKey(hundred)), 100, null],
    ["a value's", Schema.NullOr(Schema.Int).pipe(Schema.withDecodingDefault(hundred)), 100, null],
    ["a type's", Schema.NullOr(Schema.Int).pipe(Schema.withDecodingDefaultType(hundred)), 100, null],
    [
      "an Option's",
      Schema.OptionFromNullOr(Schema.Int).pipe(Schema.withDecodingDefault(hundred)),
      Option.some(100),
      Option.none()
    ]
  ])("%s decoding default fills a field that the writer lacks, and a written null stays", (_, limit, filled, none) => {
    const old = Codec.avro(Schema.Struct({ id: Schema.Int }))
    const codec = Codec.avro(Schema.Struct({ id: Schema.Int, limit }))
    assert.include(definitionText(codec.schemaInfo), `"limit","type":["null","long"],"default":null`)
    // The later rounds use generated code.
    for (let id = 0; id < 250; id++) {
      assert.deepStrictEqual(decode(codec, encode(old, { id }), old.schemaInfo), { id, limit: filled })
      roundTrip(codec, { id, limit: none })
    }
  })

  it("union records decode to their tagged classes, and an unknown record is refused", () => {
    class Card extends Schema.TaggedClass<Card>()("Card", { n: Int32 }) {}
    class Cash extends Schema.TaggedClass<Cash>()("Cash", { n: Int32 }) {}
    const definitionOf = (...names: Array<string>) =>
      recordOf({ pay: names.map((name) => recordOf({ n: "int" }, name)) })
    const codec = Codec.avro(Schema.Struct({ pay: Schema.Union([Card, Cash]) }), {
      definition: definitionOf("Cash", "Card")
    })
    assert.strictEqual(encode(codec, { pay: new Card({ n: 2 }) }), "0204")
    assert.instanceOf(decode(codec, "0004").pay, Cash)
    assert.include(
      whyNotDecoded(codec, "0404", Codec.avro(definitionOf("Cash", "Card", "Gift")).schemaInfo),
      "Gift can't be read"
    )
  })

  it("Codec.avro keeps decimals exact", () => {
    for (const type of [{ type: "bytes" }, { type: "fixed", name: "F", size: 4 }]) {
      const codec = Codec.avro({ ...type, logicalType: "decimal", precision: 6, scale: 2 })
      for (const text of ["0.00", "-0.01", "1.27", "1.28", "-1.28", "-1.29", "9999.99"]) roundTrip(codec, text)
      assert.include(whyNotEncoded(codec, "0.001"), "decimal places")
      assert.include(whyNotEncoded(codec, "10000"), "too many digits")
    }
  })

  it("Codec.avro reads blocks that have a byte size, and skips a Kafka Connect header", () => {
    const codec = Codec.avro(Schema.Array(Int32))
    assert.deepStrictEqual(decode(codec, "03040204020600"), [1, 2, 3])
    assert.deepStrictEqual(
      decode(codec, "ffff020200", { ...codec.schemaInfo!, properties: { __AVRO_READ_OFFSET__: "2" } }),
      [1]
    )
  })

  it("Codec.avro doesn't guess the writer's schema without assumeOwnSchema", () => {
    const bytes = fromHex("0204")
    assert.include(Effect.runSync(Effect.flip(Codec.avro(Point).decode(bytes, {}))).message, "no schema version")
    assert.include(Effect.runSync(Effect.flip(Codec.avro(Point).decode(bytes))).message, "decode(bytes, { schema })")
    const trusting = Codec.avro(Point, { assumeOwnSchema: true })
    assert.deepStrictEqual(Effect.runSync(trusting.decode(bytes)), { x: 1, y: 2 })
    assert.include(whyNotDecoded(trusting, "0204", Codec.json(Point).schemaInfo), "writer's schema is JSON")
  })

  it.each<[unknown, unknown, string]>([
    ["int", 2 ** 31, "32 bits"],
    ["long", 1.5, "64 bits"],
    ["float", 1e39, "range of a float"],
    ["string", undefined, "got undefined"],
    ["string", "\ud800", "lone surrogate"],
    [{ type: "enum", name: "E", symbols: ["A"] }, "B", "B is no symbol"],
    [{ type: "fixed", name: "F", size: 2 }, new Uint8Array(3), "2 bytes"],
    [{ type: "long", logicalType: "timestamp-millis" }, new Date(NaN), "valid Date"],
    [["int", "string"], true, "one of"]
  ])("Codec.avro refuses to encode an invalid %j", (type, value, words) => {
    const codec = Codec.avro(recordOf({ a: recordOf({ b: type }, "Inner") }))
    assert.match(whyNotEncoded(codec, { a: { b: value } }), new RegExp(`a\\.b: .*${words}`))
  })

  it.each<[string, () => unknown]>([
    [
      "a.b: Avro has no type for a tuple",
      () => Codec.avro(Schema.Struct({ a: Schema.Struct({ b: Schema.Tuple([Int32]) }) }))
    ],
    ["a: Avro has no type for Unknown", () => Codec.avro(Schema.Struct({ a: Schema.Unknown }))],
    [
      "a: Avro has no type for Duration; use Schema.DurationFromMillis",
      () => Codec.avro(Schema.Struct({ a: Schema.Duration }))
    ],
    ["use Schema.URLFromString", () => Codec.avro(Schema.Struct({ a: Schema.URL }))],
    ["use Schema.RedactedFromValue", () => Codec.avro(Schema.Struct({ a: Schema.Redacted(Schema.String) }))],
    [
      "a: Avro has no type for an Option of",
      () => Codec.avro(Schema.Struct({ a: Schema.Option(Schema.NullOr(Int32)) }))
    ],
    ["a-b: an Avro name", () => Codec.avro(Schema.Struct({ "a-b": Int32 }))],
    ["JSON", () => Codec.avro("order.avsc")],
    ["union at the top", () => Codec.avro(Schema.NullOr(Point))],
    ["a: the type Missing is not defined", () => Codec.avro(recordOf({ a: "Missing" }))],
    ["a: the name R is defined twice", () => Codec.avro(recordOf({ a: recordOf({}) }))],
    [
      "a: the default 1 doesn't fit",
      () => Codec.avro({ ...recordOf({}), fields: [{ name: "a", type: ["null", "string"], default: 1 }] })
    ],
    ["the definition lacks y", () => Codec.avro(Point, { definition: recordOf({ x: "int" }) })],
    ["y: the schema has number", () => Codec.avro(Point, { definition: recordOf({ x: "int", y: "string" }) })]
  ])("Codec.avro throws an InvalidConfigError: %s", (words, make) => {
    const error = assert.throws(make, PulsarError, words) as unknown as PulsarError
    assert.strictEqual(error.reason._tag, "InvalidConfigError")
  })
})
