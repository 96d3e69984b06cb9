/**
 * The JSON of other clients. The texts that are said to be Java's are those of its client 4.2.4.
 */
import { assert, describe, it } from "@effect/vitest"
import { BigDecimal, DateTime, Effect, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { JsonNumber, parseExactly } from "../../../src/Codec/json/text.ts"
import { Budget } from "../../../src/Codec/memory/decodeLimit.ts"
import {
  decode as decodeHex,
  definitionText,
  encode,
  hexOf,
  Int32,
  recordOf,
  warningsOf,
  whyNotDecoded,
  whyNotEncoded,
  writerOf
} from "../golden.ts"

const x = <S extends Schema.Codec<any, any>>(x: S) => Schema.Struct({ x })
const decode = <A>(codec: Codec.Codec<A>, text: string, schema?: Codec.SchemaInfo) =>
  decodeHex(codec, hexOf(text), schema)
const textOf = <A>(codec: Codec.Codec<A>, value: A) => Buffer.from(encode(codec, value), "hex").toString()
const auto = (type: unknown, json: string) =>
  (decode(Codec.auto, `{"x":${json}}`, writerOf(recordOf({ x: type }), "JSON")).value as { x: unknown }).x

const instant = { type: "long", logicalType: "timestamp-micros" }
const javaDecimal = { type: "string", "java-class": "java.math.BigDecimal" }
const decimal = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 }

describe("numbers", () => {
  it("JSON numbers keep all digits in a BigInt and a BigDecimal", () => {
    assert.deepStrictEqual(decode(Codec.json(x(Schema.Array(Schema.BigInt))), `{"x":[9007199254740993,-1,"2"]}`), {
      x: [9007199254740993n, -1n, 2n]
    })
    for (const schema of [Schema.BigDecimal, Schema.BigDecimalFromString]) {
      const value = decode(Codec.json(x(schema)), `{"x":12345678901234567.89}`)
      assert.strictEqual(BigDecimal.format(value.x), "12345678901234567.89")
    }
    assert.strictEqual(auto(javaDecimal, "12345678901234567.890"), "12345678901234567.890")
  })

  it("JSON numbers are never rounded silently", () => {
    const text = hexOf(`{"x":9007199254740993}`)
    for (const options of [{}, { javaForms: true }, { definition: recordOf({ x: "long" }) }]) {
      assert.match(whyNotDecoded(Codec.json(x(Schema.Number), options), text), /x: .*use Schema.BigInt/)
    }
    assert.include(whyNotDecoded(Codec.json(Schema.Number), hexOf("1234567890123456789")), "use Schema.BigInt")
    const untagged = Schema.Union([x(Schema.Number), Schema.Struct({ x: Schema.Number, y: Schema.Int })])
    assert.include(whyNotDecoded(Codec.json(untagged), text), "Expected number")
    assert.include(
      whyNotDecoded(Codec.json(Schema.Tuple([Schema.Number])), hexOf("[9007199254740993]")),
      "Expected number"
    )
  })

  it("a large JSON integer passes if it keeps its digits, if its field is a double, or if nobody reads it", () => {
    const read = (json: string, options?: Codec.JsonOptions) =>
      Effect.runSync(Codec.json(x(Schema.Number), options).decode(Buffer.from(json))).x
    assert.strictEqual(read(`{"x":18446744073709551616}`), 2 ** 64)
    assert.strictEqual(read(`{"x":18446744073709552000}`), 2 ** 64)
    assert.strictEqual(read(`{"x":9007199254740993}`, { definition: recordOf({ x: "double" }) }), 2 ** 53)
    assert.strictEqual(read(`{"x":1,"y":9007199254740993}`), 1)
  })

  it("decimals are read from Kafka Connect's base64, even when it looks like digits", () => {
    const ofConnect = { ...decimal, "connect.name": "org.apache.kafka.connect.data.Decimal" }
    assert.deepStrictEqual([auto(decimal, `"BNI="`), auto(decimal, `"1234"`)], ["12.34", "1234"])
    assert.strictEqual(auto(ofConnect, `"1234"`), "-26588.24")
    const codec = Codec.json(x(Schema.BigDecimal), { definition: recordOf({ x: ofConnect }) })
    assert.strictEqual(BigDecimal.format(decode(codec, `{"x":"1234"}`).x), "-26588.24")
  })

  it("with javaForms, numbers are defined and written as Java does", () => {
    const codec = Codec.json(Schema.Struct({ id: Schema.BigInt, sum: Schema.BigDecimal, at: Schema.Date }), {
      javaForms: true
    })
    assert.deepStrictEqual(JSON.parse(definitionText(codec.schemaInfo)).fields.map((it: any) => it.type), [
      ["null", instant],
      "long",
      ["null", javaDecimal]
    ])
    const value = { id: 2n ** 63n - 1n, sum: BigDecimal.make(125n, 1), at: new Date(1500) }
    assert.strictEqual(textOf(codec, value), `{"id":9223372036854775807,"sum":12.5,"at":1.500000000}`)
    assert.include(whyNotEncoded(codec, { ...value, id: 2n ** 63n }), "id: 9223372036854775808 doesn't fit")
  })
})

describe("times", () => {
  const legacy = { type: "record", name: "Date", namespace: "java.util", fields: [] }

  it.each<[unknown, string, string]>([
    [instant, "1700000000.123000000", "2023-11-14T22:13:20.123Z"],
    [instant, "-2.000000000", "1969-12-31T23:59:58.000Z"],
    [instant, `"1965-03-04T23:59:59.999Z"`, "1965-03-04T23:59:59.999Z"],
    [{ type: "int", logicalType: "date" }, "[2024,2,29]", "2024-02-29T00:00:00.000Z"],
    [
      { type: "long", logicalType: "local-timestamp-millis" },
      "[2024,2,29,10,15,30,500000000]",
      "2024-02-29T10:15:30.500Z"
    ],
    [legacy, "1700000000123", "2023-11-14T22:13:20.123Z"],
    [
      { type: "long", "connect.name": "io.debezium.time.MicroTimestamp" },
      "1700000000123000",
      "2023-11-14T22:13:20.123Z"
    ]
  ])("a JSON time of type %j is read and written as %s", (type, json, iso) => {
    const definition = recordOf({ x: type })
    const value = { x: new Date(iso) }
    assert.deepStrictEqual(decode(Codec.json(x(Schema.Date), { definition }), `{"x":${json}}`), value)
    for (const schema of [Schema.Date, Schema.DateFromMillis]) {
      const codec = Codec.json(x(schema), { definition, javaForms: true })
      assert.deepStrictEqual([decode(codec, `{"x":${json}}`), textOf(codec, value)], [value, `{"x":${json}}`])
    }
  })

  it.each<[string, Schema.Codec<any, any>, unknown, string]>([
    ["timestamp-millis", Schema.DateTimeUtcFromMillis, DateTime.makeUnsafe(-1), "1969-12-31T23:59:59.999Z"],
    ["timestamp-millis", Schema.Int, -1750, "1969-12-31T23:59:58.250Z"],
    ["timestamp-micros", Schema.BigInt, -1_000_001n, "1969-12-31T23:59:58.999999Z"],
    ["timestamp-nanos", Schema.BigInt, -1n, "1969-12-31T23:59:59.999999999Z"]
  ])("a count of %s before 1970 keeps all its digits as text", (logicalType, schema, count, iso) => {
    const definition = recordOf({ x: ["null", { type: "long", logicalType }] })
    const text = textOf(Codec.json(x(schema), { definition, javaForms: true }), { x: count })
    assert.strictEqual(text, `{"x":"${iso}"}`)
    for (const options of [{ definition }, { definition, javaForms: true }, { register: false }]) {
      const read = decode(Codec.json(x(schema), options), text, writerOf(definition, "JSON"))
      assert.strictEqual(String(read.x), String(count))
    }
  })

  it("a stored number before 1970 is read as its whole second and the time since then", () => {
    const codec = Codec.json(x(Schema.Date), { definition: recordOf({ x: instant }), javaForms: true })
    assert.deepStrictEqual(decode(codec, `{"x":-2.250000000}`), { x: new Date("1969-12-31T23:59:58.250Z") })
  })

  it("Java 5's number for the last second of 1969 is read, since no other writer has a whole second of -0", () => {
    assert.deepStrictEqual(auto(instant, "-0.250000000"), new Date("1969-12-31T23:59:59.750Z"))
  })

  it("Codec.auto reads Java's JSON times before 1970", () => {
    assert.deepStrictEqual([auto(instant, "-2.250000000"), auto(instant, "1E-9")], [new Date(-1750), new Date(0)])
  })

  it("a JSON time without a known unit, or an impossible date, is refused", () => {
    assert.match(whyNotDecoded(Codec.json(x(Schema.Date)), hexOf(`{"x":1700000000123}`)), /x: .*no known unit/)
    assert.match(
      whyNotDecoded(Codec.json(x(Schema.DateFromMillis)), hexOf(`{"x":1700000000.000000000}`)),
      /x: .*no known unit/
    )
    const days = Codec.json(x(Schema.Date), { definition: recordOf({ x: { type: "int", logicalType: "date" } }) })
    assert.include(whyNotDecoded(days, hexOf(`{"x":[2023,2,29]}`)), "x: the list is no date")
  })
})

describe("Codec.json", () => {
  it("Codec.json reads null as an absent field, and an absent field as null", () => {
    const codec = Codec.json(Schema.Struct({ a: Schema.NullOr(Schema.String), b: Schema.optionalKey(Schema.String) }))
    for (const text of [`{}`, `{"a":null,"b":null}`]) assert.deepStrictEqual(decode(codec, text), { a: null })
    assert.include(whyNotDecoded(Codec.json(x(Schema.String)), hexOf("{}")), "Missing key")
  })

  it("Codec.json fills an older version's messages with its definition's defaults", () => {
    const definition = { ...recordOf({}), fields: [{ name: "x", type: "long", default: 7 }] }
    const codec = Codec.json(x(Schema.BigInt), { definition, register: false })
    assert.deepStrictEqual(decode(codec, "{}", writerOf(recordOf({}), "JSON")), { x: 7n })
  })

  it("Codec.json skips a byte order mark", () => {
    assert.deepStrictEqual(decode(Codec.json(x(Int32)), `\ufeff{"x":1}`), { x: 1 })
    assert.deepStrictEqual(decode(Codec.auto, `\ufeff{"x":1}`, writerOf(recordOf({ x: "int" }), "JSON")).value, {
      x: 1
    })
  })

  const Nested: Schema.Codec<any> = Schema.Union([Schema.String, Schema.Array(Schema.suspend(() => Nested))])

  it.each<[string, Schema.Codec<any, any>, Codec.JsonOptions, unknown]>([
    [
      "x: the schema has Date, and the definition has long",
      Schema.Date,
      { definition: recordOf({ x: "long" }) },
      new Date(0)
    ],
    ["x: the definition lacks this field", Int32, { definition: recordOf({ y: "int" }) }, 1],
    ["x: the annotation avro is ignored", Int32.check(Schema.isGreaterThan(0)), {}, 1]
  ])(
    "a JSON schema that its definition misdescribes is refused, but still reads: %s",
    (words, schema, options, value) => {
      const codec = Codec.json(x(schema), options)
      assert.include(whyNotEncoded(codec, { x: value }), words)
      assert.deepStrictEqual(Effect.runSync(codec.decode(Buffer.from(JSON.stringify({ x: value })))), { x: value })
    }
  )

  it.each<[string, Schema.Codec<any, any>, Codec.JsonOptions, unknown]>([
    ["no schema is registered: x: Avro has no type for a tuple", Schema.NonEmptyArray(Int32), {}, [1]],
    ["no schema is registered: x: Avro has no type for a schema that holds itself", Nested, {}, ["a"]]
  ])("a JSON schema without a definition gives one warning: %s", (words, schema, options, value) => {
    const codec = Codec.json(x(schema), options)
    const send = () => codec.encode({ x: value })
    const warnings = warningsOf(send, send)
    assert.lengthOf(warnings, 1)
    assert.include(warnings[0], words)
  })

  it("Codec.json evaluates a suspended schema only on first use", () => {
    const codec = Codec.json(Schema.Union([x(Int32), Schema.suspend((): Schema.Codec<any> => Later)]), {
      definition: false
    })
    const Later = Schema.Struct({ y: Int32 })
    assert.deepStrictEqual(decode(codec, `{"y":1}`), { y: 1 })
  })

  it("Codec.json reports a message that is nested too deeply", () => {
    const text = `${"[".repeat(100_000)}${"]".repeat(100_000)}`
    assert.include(whyNotDecoded(Codec.json(Nested), hexOf(text)), "the nesting is too deep")
    assert.include(whyNotDecoded(Codec.auto, hexOf(text), writerOf(recordOf({}), "JSON")), "nesting is deeper")
  })
})

describe("the exact parser", () => {
  const outcomeOf = (parse: () => unknown) => {
    try {
      return JSON.stringify(parse(), (_, it) => it instanceof JsonNumber ? Number(it.digits) : it)
    } catch {
      return "refused"
    }
  }

  it.prop(
    "parseExactly agrees with JSON.parse on any text, valid or damaged",
    [Schema.Json, Schema.Natural, Schema.Natural],
    ([json, at, pick]) => {
      const whole = JSON.stringify(json, undefined, pick % 2)
      const place = at % whole.length
      for (
        const text of [
          whole,
          whole.slice(0, place) + ["", ...`"\\,:[]{}0-.eE+ \n\0t`][pick % 20] + whole.slice(place + pick % 2)
        ]
      ) {
        assert.strictEqual(
          outcomeOf(() => parseExactly(text, new Budget(text))),
          outcomeOf(() => JSON.parse(text)),
          text
        )
      }
    },
    { arbitrary: { runs: 1000 } }
  )
})
