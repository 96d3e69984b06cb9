/** An Avro definition as people have it in their files, for every call that takes one. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { z } from "zod"
import * as Codec from "../../../src/Codec.ts"
import { jsonNumber } from "../../../src/Codec/plainData.ts"
import { rulesOf } from "../../../src/Codec/registry/topicRules.ts"
import * as TopicSchema from "../../../src/TopicSchema.ts"
import { decode, definitionText, encode, recordOf } from "../golden.ts"

const { String: Text, Struct } = Schema
const Order = Struct({ to: Struct({ city: Text }), from: Struct({ city: Text }) })
const order = { to: { city: "a" }, from: { city: "b" } }
const ofZod = z.object({ to: z.object({ city: z.string() }), from: z.object({ city: z.string() }) })

type Make = (definition: any, name?: string) => Codec.Codec<any>

const makers: ReadonlyArray<readonly [string, Make]> = [
  ["Codec.avro", (definition, name) => Codec.avro(definition, { name })],
  ["Codec.avro with a schema", (definition, name) => Codec.avro(Order, { definition, name })],
  ["Codec.json", (definition, name) => Codec.json(Order, { definition, name })],
  ["Codec.effectful", (definition, name) => Effect.runSync(Codec.effectful("avro", Order, { definition, name }))],
  ["Codec.standard", (definition, name) => Codec.standard(ofZod, { definition, name })]
]

const address = recordOf({ city: "string" }, "geo.Address")
const orderOf = (to: unknown, from: unknown = "geo.Address") => ({
  ...recordOf({ to, from }, "Order"),
  namespace: "shop"
})
const unused = { type: "enum", name: "Color", symbols: ["RED"] }
const list = [unused, address, orderOf("geo.Address")]

describe.each(makers)("%s", (_, make) => {
  it.each<[string, unknown, string]>([
    ["a list", list, "Order"],
    ["its text, with a byte order mark and a comment", `\uFEFF// types\n${JSON.stringify(list)}`, "shop.Order"],
    ["a list that defines a type after its use", list.toReversed(), "Order"]
  ])("takes the named record of %s, with the types that it needs", (_, definition, name) => {
    const codec = make(definition, name)
    assert.deepStrictEqual(JSON.parse(definitionText(codec.schemaInfo)), orderOf(address))
    assert.deepStrictEqual(decode(codec, encode(codec, order)), order)
  })

  it("lists the records of a list, unless one of them is named", () => {
    for (const name of [undefined, "Color", "Other"]) {
      assert.throws(() => make(list, name), /list of types.*the option name.*geo\.Address, shop\.Order$/)
    }
  })

  it("keeps the spelling of the numbers in a list, because a broker takes 0.0 and 0 for different defaults", () => {
    const fields = ["0.0", "1e3", "-0.0", "0.10000000000000000001"]
      .map((number, i) => `,{"name":"n${i}","type":"double","default":${number}}`).join("")
    const record = JSON.stringify(orderOf(address)).replace(`"geo.Address"}]`, `"geo.Address"}${fields}]`)
    assert.include(record, fields)
    assert.strictEqual(definitionText(make(`[${record}]`, "Order").schemaInfo), record)
  })

  const schema = JSON.stringify(orderOf(address))

  it.each<[string, object, string]>([
    ["an upload file", { type: "AVRO", schema, properties: {} }, "schema"],
    ["one for JSON", { type: "JSON", schema }, "schema"],
    ["the admin API's answer", { version: 0, type: "AVRO", data: schema }, "data"],
    [
      "the output of pulsar-admin",
      { version: 0, schemaInfo: { type: "AVRO", schema: JSON.parse(schema) } },
      "schemaInfo.schema"
    ]
  ])("names the field that holds the definition in %s", (_, file, field) => {
    for (const given of [file, JSON.stringify(file)]) {
      assert.throws(() => make(given), `the definition is its field ${field}`)
    }
    assert.isDefined(make(field.split(".").reduce((it: any, key) => it[key], file)).schemaInfo)
  })

  it("asks for the text of a file that is given as bytes", () => {
    assert.throws(() => make(Buffer.from(schema)), `readFileSync(path, "utf8")`)
  })
})

describe("a record of a list", () => {
  const definitionOf = (list: ReadonlyArray<object>, name: string) =>
    JSON.parse(definitionText(Codec.avro(list, { name }).schemaInfo))

  it("keeps the namespace of each type, wherever that is defined", () => {
    const inner = recordOf({ n: "int" }, "Inner")
    const other = { ...recordOf({ inner }, "Other"), namespace: "a" }
    const root = {
      ...recordOf({ x: ["null", "a.Inner"], y: "a.Other", z: { type: "array", items: "Color" } }),
      namespace: "b"
    }
    assert.deepStrictEqual(definitionOf([other, unused, root], "R"), {
      ...recordOf({
        x: ["null", { ...inner, namespace: "a" }],
        y: { ...recordOf({ inner: "a.Inner" }, "Other"), namespace: "a" },
        z: { type: "array", items: { ...unused, namespace: "" } }
      }),
      namespace: "b"
    })
  })

  it("may contain itself", () => {
    const node = recordOf({ next: ["null", "Node"] }, "Node")
    assert.deepStrictEqual(definitionOf([unused, node], "Node"), node)
  })

  it("needs its full name if two have its simple one", () => {
    const twins = ["a", "b"].map((namespace) => ({ ...recordOf({}), namespace }))
    assert.throws(() => definitionOf(twins, "R"), "a.R, b.R")
    assert.deepStrictEqual(definitionOf(twins, "b.R"), twins[1])
  })

  it("is refused if a type is missing or defined twice", () => {
    assert.throws(() => definitionOf([orderOf("geo.Address")], "Order"), "the type geo.Address is not defined")
    assert.throws(() => definitionOf([address, ...list], "Order"), "the name geo.Address is defined twice")
  })

  it("is checked by the codec's name, or else by the given one", () => {
    assert.isTrue(TopicSchema.checkDefinitions(Codec.avro(orderOf(address)), [list]).canWrite)
    const guest = Codec.avro(Order, { register: false })
    assert.throws(() => TopicSchema.checkDefinitions(guest, [list]), "shop.Order")
    assert.isTrue(TopicSchema.checkDefinitions(guest, [list], { name: "Order" }).canWrite)
    assert.throws(() => TopicSchema.checkDefinitions(guest, [{ type: "AVRO", schema: "{}" }]), "its field schema")
  })
})

describe("a definition's text", () => {
  it("keeps the spelling of its numbers when a time takes the topic's unit", () => {
    const ratio = { type: "record", name: "Ratio", fields: [{ name: "n", type: "double", default: jsonNumber("0.0") }] }
    const Timed = Struct({ at: Schema.Date, ratio: Struct({ n: Schema.Number }).annotate({ avro: ratio }) })
    const [own, stored] = [Codec.avro(Timed), Codec.avro(Timed, { jsr310: true }).schemaInfo!]
    assert.include(definitionText(stored), `"default":0.0`)
    assert.strictEqual(definitionText(rulesOf(own)!.inUnitsOf!(stored).schemaInfo), definitionText(stored))
  })

  it.each<[string, object]>([
    ["enum", { symbols: ["A"] }],
    ["array", { items: "int" }],
    ["map", { values: "int" }],
    ["fixed", { size: 2 }],
    ["record", { fields: [] }]
  ])("is told to nest the type %s", (kind, parts) => {
    const example = new RegExp(`x: the type ${kind} must be nested.*"type": "${kind}".*"${Object.keys(parts)[0]}"`)
    for (const type of [kind, ["null", kind]]) {
      assert.throws(() => Codec.avro({ ...recordOf({}), fields: [{ name: "x", type, ...parts }] }), example)
    }
  })
})

describe("the option envelope", () => {
  const optional = { ...recordOf({}), fields: [{ name: "note", type: ["null", "string"], default: null }] }
  const Noted = Struct({ note: Schema.optionalKey(Text) })

  it("is refused beside a definition without its field", () => {
    for (const definition of [optional, { type: "map", values: optional }]) {
      assert.throws(() => Codec.avro(definition, { envelope: "event" } as object), "has no field event")
    }
    assert.throws(() => Codec.avro(Noted, { definition: optional, envelope: "event" }), "has no field event")
  })

  it("works beside a definition with its field", () => {
    const codec = Codec.avro(recordOf({ event: optional }, "Envelope"), { envelope: "event" } as object)
    assert.deepStrictEqual(decode(codec, encode(codec, { note: "a" })), { note: "a" })
  })

  it("is advised only for a union that it can wrap", () => {
    assert.throws(() => Codec.avro(Schema.Union([Text, Noted])), `the option envelope: "event"`)
    const why = /a union at the top; make it the type of a field of a record$/
    assert.throws(() => Codec.avro(`["null", "string"]`), why)
    assert.throws(() => Codec.avro(Text, { definition: `["null", "string"]`, envelope: "event" }), why)
  })
})
