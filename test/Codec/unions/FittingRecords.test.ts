/**
 * A value that fits two Avro records is sent as neither, unless it says which is meant.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { rulesOf } from "../../../src/Codec/registry/topicRules.ts"
import type { AnySchema } from "../everySchema.ts"
import { decode, definitionText, encode, recordOf, warningsOf, whyNotEncoded } from "../golden.ts"

const { String: Text, Struct, Union } = Schema
const reason = Schema.optionalKey(Text)
const [Short, Long] = [Struct({ id: Text }), Struct({ id: Text, reason })]
const [Approved, Rejected] = [Short.annotate({ identifier: "Approved" }), Long.annotate({ identifier: "Rejected" })]

const eventOf = (...members: ReadonlyArray<AnySchema>) => Struct({ v: Union(members) })
const codecOf = (...members: ReadonlyArray<AnySchema>): Codec.Codec<any> => Codec.avro(eventOf(...members))
const definition = definitionText(codecOf(Approved, Rejected).schemaInfo)

/** The codec with which a producer of `register: false` writes to the topic of `owner`. */
const guestOf = (owner: Codec.Codec<any>, schema: AnySchema): Codec.Codec<any> => {
  const codec = Codec.avro(schema, { register: false })
  return { ...codec, ...rulesOf(codec)!.writeBy!(owner.schemaInfo!) }
}

/** The one outcome of so many calls that the later ones use generated code. */
const always = <A>(call: () => A): A => {
  const [first, ...others] = Array.from({ length: 110 }, call)
  for (const other of others) assert.deepStrictEqual(other, first)
  return first
}

/** The record that a reader without an Effect Schema sees. */
const recordIn = (hex: string): string | undefined => Codec.branchOf(decode(Codec.avro<any>(definition), hex).v)

/** `{ id: "7" }` in each record. Null is the first branch of each field. */
const stored = { Approved: "02020237", Rejected: "0402023700" }

describe.each<[string, () => Codec.Codec<any>]>([
  ["named structs", () => codecOf(Approved, Rejected)],
  ["named structs under a definition, in another order", () => Codec.avro(eventOf(Rejected, Approved), { definition })],
  ["structs that only a definition names", () => Codec.avro(eventOf(Short, Long), { definition })],
  ["structs that only the topic names", () => guestOf(codecOf(Approved, Rejected), eventOf(Short, Long))],
  ["an effectful codec", () => Effect.runSync(Codec.effectful("avro", eventOf(Approved, Rejected)))]
])("two records, of which one only adds an optional field: %s", (_, make) => {
  it("refuses a value that fits both, and advises a _tag", () => {
    const [codec, value] = [make(), { v: Rejected.make({ id: "7" }) }]
    assert.match(always(() => whyNotEncoded(codec, value)), /fits both.*_tag/)
    assert.isEmpty(warningsOf(() => Effect.ignore(make().encode(value))))
  })

  it("sends a value that fits one", () => {
    const codec = make()
    assert.strictEqual(recordIn(always(() => encode(codec, { v: { id: "7", reason: "late" } }))), "Rejected")
  })

  it.each(Object.entries(stored))("reads a stored %s, and sends it on as that record", (name, hex) => {
    const codec = make()
    assert.deepStrictEqual(always(() => decode(codec, hex)), { v: { id: "7" } })
    assert.strictEqual(recordIn(always(() => encode(codec, decode(codec, hex)))), name)
  })
})

describe("a value that fits two Avro records", () => {
  const value = { v: { id: "7" } }

  it("is refused if they differ further in", () => {
    const around = (identifier: string, item: AnySchema) => Struct({ all: Schema.Array(item) }).annotate({ identifier })
    const codec = codecOf(around("Old", Approved), around("New", Rejected))
    assert.include(whyNotEncoded(codec, { v: { all: [value.v] } }), "fits both Old and New")
  })

  it("is refused if structs without a name stand before the named one", () => {
    assert.match(whyNotEncoded(codecOf(Short, Struct({ id: Text, note: reason }), Rejected), value), /and Rejected/)
  })

  it("is refused without an Effect Schema", () => {
    assert.include(whyNotEncoded(Codec.avro(definition), value), "Codec.asBranch")
  })

  it("is sent if both have only the names of their place, since either gives the same value", () => {
    const [schema, owner] = [eventOf(Short, Long), codecOf(Short, Long)]
    const pinned = Codec.avro(schema, { definition: definitionText(owner.schemaInfo) })
    for (const codec of [owner, pinned, guestOf(owner, schema)]) {
      assert.deepStrictEqual(decode(codec, encode(codec, value)), value)
    }
  })

  it("is sent with a _tag, which the definition needn't have", () => {
    const Tagged = eventOf(Schema.TaggedStruct("Approved", Short.fields), Schema.TaggedStruct("Rejected", Long.fields))
    const codec: Codec.Codec<any> = Codec.avro(Tagged, { definition })
    for (const [_tag, hex] of Object.entries(stored)) {
      assert.strictEqual(always(() => encode(codec, { v: { _tag, id: "7" } })), hex)
      assert.deepStrictEqual(decode(codec, hex), { v: { _tag, id: "7" } })
    }
  })

  it("is sent as an instance of a class, which leaves the definition as it is", () => {
    class Yes extends Schema.Class<Yes>("Approved")(Short.fields) {}
    class No extends Schema.Class<No>("Rejected")(Long.fields) {}
    const codec = codecOf(Yes, No)
    assert.strictEqual(definitionText(codec.schemaInfo), definition)
    assert.strictEqual(always(() => encode(codec, { v: No.make({ id: "7" }) })), stored.Rejected)
  })

  it("is refused if the other is a map", () => {
    const schema = eventOf(Short, Schema.Record(Text, Text))
    const given = recordOf({ v: [recordOf({ id: "string" }, "Approved"), { type: "map", values: "string" }] })
    assert.match(whyNotEncoded(Codec.avro(schema, { definition: given }), value), /fits both/)
  })
})
