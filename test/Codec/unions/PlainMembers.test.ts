/**
 * Plain objects that stand for classes lose no declared field in a union.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type { AnySchema } from "../everySchema.ts"
import { decode, definitionText, encode, whyNotEncoded } from "../golden.ts"

const { Class, String, Struct, Union } = Schema

class Short extends Class<Short>("Short")({ id: String }) {}
class Long extends Class<Long>("Long")({ id: String, note: String }) {}
class Empty extends Class<Empty>("Empty")({}) {}
const ShortStruct = Struct(Short.fields).annotate({ identifier: "ShortStruct" })
const LongStruct = Struct(Long.fields).annotate({ identifier: "LongStruct" })
const Optional = Struct({ count: Schema.optionalKey(Schema.Int) })

const fields = { id: "1", note: "x" }
const withExcess = { ...fields, other: 1 }
const long = new Long(fields)

describe.each(["json", "avro"])("Codec.%s", (format) => {
  const roundTripOf = (v: AnySchema, around = "class") => {
    const schema: AnySchema = around === "class" ? Class<object>("Outer")({ v }) : Struct({ v })
    const codec: Codec.Codec<any> = format === "json" ? Codec.json(schema, { definition: false }) : Codec.avro(schema)
    return (v: unknown) =>
      Effect.runSync(codec.decode(Effect.runSync(codec.encode({ v }))!, { schema: codec.schemaInfo })).v
  }

  describe.each(["class", "struct"])("a union in a %s", (around) => {
    it.each<[string, ReadonlyArray<AnySchema>, unknown, unknown]>([
      ["a Set", [Schema.ReadonlySet(Long), Optional], new Set([withExcess]), new Set([long])],
      ["a Map", [Schema.ReadonlyMap(String, Long), Optional], new Map([["k", withExcess]]), new Map([["k", long]])],
      ["an Option", [Schema.OptionFromNullOr(Long), Optional], Option.some(withExcess), Option.some(long)],
      ["the fields of a class beside a shorter struct", [Long, ShortStruct], withExcess, long],
      [
        "the fields of a class further in",
        [Struct({ inner: Long }), Struct({ inner: ShortStruct })],
        { inner: fields },
        { inner: long }
      ],
      ["a class without fields", [Short, Empty], new Empty(), new Empty()]
    ])("keeps %s", (_, members, value, expected) => {
      for (const order of [members, members.toReversed()]) {
        assert.deepStrictEqual(roundTripOf(Union(order), around)(value), expected)
      }
    })

    it("keeps the fields of a Set's items in JSON text", () => {
      const sets = Union([Schema.ReadonlySet(ShortStruct), Schema.ReadonlySet(LongStruct)])
      const roundTrip = roundTripOf(Schema.fromJsonString(Schema.toCodecJson(sets)), around)
      assert.deepStrictEqual(roundTrip(new Set([withExcess])), new Set([fields]))
    })

    it("chooses anew for a decoded object that is changed further in", () => {
      const roundTrip = roundTripOf(Union([Struct({ inner: ShortStruct }), Struct({ inner: LongStruct })]), around)
      assert.deepStrictEqual(roundTrip(Object.assign(roundTrip({ inner: { id: "1" } }), { inner: fields })), {
        inner: fields
      })
    })

    it("refuses a Set with an invalid item, which a struct of optional keys would take", () => {
      const roundTrip = roundTripOf(Union([Schema.ReadonlySet(Long), Optional]), around)
      assert.throws(() => roundTrip(new Set([{ id: 1 }])), /Expected string/)
    })

    it("chooses anew for an object that is changed and sent again", () => {
      const roundTrip = roundTripOf(Union([Empty, Short, Long]), around)
      const value = {}
      assert.instanceOf(roundTrip(value), Empty)
      assert.instanceOf(roundTrip(Object.assign(value, { id: "1" })), Short)
      assert.deepStrictEqual(roundTrip(Object.assign(value, fields)), long)
    })

    it("chooses anew for an object that is decoded, changed and forwarded", () => {
      const roundTrip = roundTripOf(Union([ShortStruct, LongStruct]), around)
      assert.deepStrictEqual(roundTrip(Object.assign(roundTrip({ id: "1" }), fields)), fields)
    })
  })

  it("shows the checks in a class only the declared keys", () => {
    const roundTrip = roundTripOf(Schema.Array(Short).check(Schema.isUnique()))
    assert.throws(() => roundTrip([fields, { id: "1" }]), /the value doesn't fit.*unique/)
  })
})

describe("two Avro records with the same fields", () => {
  const Twin = Struct(Short.fields).annotate({ identifier: "Twin" })
  class Outer
    extends Class<Outer>("Outer")({ v: Union([ShortStruct, Twin, Struct({ count: Schema.Int, note: String })]) })
  {}
  const codec = Codec.avro(Outer)
  // Both fields have null as their first branch.
  const bytesOf = (member: number) => [2 * (member + 1), 2, 2, "1".charCodeAt(0)]

  it.effect("a decoded object keeps its branch if no member can take its new key", () =>
    Effect.gen(function*() {
      const decoded = yield* codec.decode(Uint8Array.from(bytesOf(1)), { schema: codec.schemaInfo })
      Object.assign(decoded.v, { note: "x" })
      assert.deepStrictEqual([...(yield* codec.encode(decoded))!], bytesOf(1))
    }))

  it.effect("a plain object for the class around them is refused", () =>
    Effect.gen(function*() {
      assert.include((yield* Effect.flip(codec.encode({ v: { id: "1" } }))).message, "fits both ShortStruct and Twin")
    }))
})

describe("Avro records of which one only adds optional fields", () => {
  const named = (identifier: string, fields: Record<string, AnySchema>) => Struct(fields).annotate({ identifier })
  const note = Schema.optionalKey(String)
  const [V1, V2] = [named("V1", { id: String }), named("V2", { id: String, note })]
  const [V3, Other] = [named("V3", { id: String, note, tag: note }), named("Other", { id: String, tag: note })]
  const codecOf = (...members: ReadonlyArray<AnySchema>): Codec.Codec<any> => Codec.avro(Struct({ v: Union(members) }))

  /** The record that a reader without an Effect Schema sees. The later rounds use generated code. */
  const recordOf = (codec: Codec.Codec<any>, v: object): string | undefined => {
    const [hex, ...others] = new Set(Array.from({ length: 110 }, () => encode(codec, { v })))
    assert.isEmpty(others)
    assert.deepStrictEqual(decode(codec, hex), { v })
    return Codec.branchOf(decode(Codec.avro<any>(definitionText(codec.schemaInfo)), hex).v)
  }

  it.each([[V2, V1], [V1, V2], [V3, V1, V2], [V3, V2, V1], [V2, Other, V1]])(
    "send a value as the record with the fewest fields, in any order: %#",
    (...members) => {
      assert.strictEqual(recordOf(codecOf(...members), { id: "1" }), "V1")
      assert.strictEqual(recordOf(codecOf(...members), { id: "1", note: "a" }), "V2")
    }
  )

  it("may add the field further in", () => {
    const [Old, New] = [named("Old", { lines: Schema.Array(V1) }), named("New", { lines: Schema.Array(V2) })]
    assert.strictEqual(recordOf(codecOf(New, Old), { lines: [{ id: "1" }] }), "Old")
    assert.strictEqual(recordOf(codecOf(Old, New), { lines: [{ id: "1", note: "a" }] }), "New")
  })

  it.each<[string, AnySchema, unknown, unknown]>([
    ["float", Schema.Number, "float", 0.1],
    ["date", Schema.Date, { type: "int", logicalType: "date" }, new Date(1_700_000_000_123)]
  ])("refuse a value that the record with fewer fields would round to a %s", (_, field, avro, x) => {
    const [Old, New] = [named("Old", { x: field.annotate({ avro }) }), named("New", { x: field, note })]
    assert.include(whyNotEncoded(codecOf(New, Old), { v: { x } }), "fits both New and Old")
  })

  it("keep the record of a decoded value", () => {
    const [codec, hex] = [codecOf(V2, V1), encode(codecOf(V2, named("Unused", { n: String })), { v: { id: "1" } })]
    assert.strictEqual(encode(codec, decode(codec, hex)), hex)
  })

  it("refuse a value that fits two records, neither of which has fewer fields", () => {
    assert.include(whyNotEncoded(codecOf(V2, Other), { v: { id: "1" } }), "fits both V2 and Other")
    assert.include(
      whyNotEncoded(codecOf(V2, V1, named("Twin", V1.fields)), { v: { id: "1" } }),
      "fits both V1 and Twin"
    )
  })
})
