/**
 * Plain objects that stand for classes lose no declared field in a union.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type { AnySchema } from "../everySchema.ts"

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
