/**
 * Decodes messages of 5 MB that are made to build much, and some that people send. `Memory.test.ts` runs this program with
 * a small heap. Each line of its output is a case and its outcome.
 */
import { Effect, Exit, Schema } from "effect"
import protobufjs from "protobufjs"
import * as Codec from "../../../src/Codec.ts"
import { AllSchema } from "../../fixtures/schemas/all_pb.js"
import { encode, fromHex, recordOf, writerOf } from "../golden.ts"

const size = 5_000_000
/** Also sizes at which a message just passes the limit. */
const shares = (process.env["MEMORY_SHARES"] ?? "1").split(",").map(Number)

const repeated = (item: Uint8Array, share: number) =>
  Buffer.alloc(Math.floor(size * share / item.length) * item.length, item)
const jsonList = (item: string, share: number) =>
  Buffer.concat([Buffer.from(`{"x":[${item}`), repeated(Buffer.from(`,${item}`), share), Buffer.from("]}")])
const avroList = (hex: string, share: number) => {
  const items = repeated(fromHex(hex), share)
  return Buffer.concat([fromHex(encode(Codec.avro(Schema.Int), items.length / (hex.length / 2))), items, fromHex("00")])
}

const run = async (name: string, codec: Codec.Codec<any>, schema: Codec.SchemaInfo | undefined, bytes: Uint8Array) => {
  const exit = await Effect.runPromiseExit(codec.decode(bytes, { schema }))
  console.log(
    `${name}: ${Exit.isSuccess(exit) ? "read" : /maxDecodedSize/.test(String(exit.cause)) ? "refused" : exit.cause}`
  )
}

class Item extends Schema.Class<Item>("Item")({ a: Schema.optionalKey(Schema.Int) }) {}
const manyDefaults = Schema.Struct(Object.fromEntries(
  Array.from({ length: 30 }, (_, i) => [`f${i}`, Schema.Int.pipe(Schema.withDecodingDefaultKey(Effect.succeed(0)))])
))
const instant = { type: "long", logicalType: "timestamp-millis" }
const maybe = recordOf({ a: ["null", "long"] }, "Item")
const row = recordOf({ id: "long", name: "string", price: "double" }, "Row")
const Row = Schema.Struct({ id: Schema.BigInt, name: Schema.String, price: Schema.Finite })

const lists: ReadonlyArray<[name: string, type: unknown, schema: Schema.Codec<any, any>, avro: string, json: string]> =
  [
    ["empty bytes", "bytes", Schema.Uint8Array, "00", `""`],
    ["times", instant, Schema.DateTimeUtc, "00", "0"],
    ["longs", "long", Schema.BigInt, "02", "1"],
    ["decimals", { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 }, Schema.BigDecimal, "00", "1.0"],
    ["empty lists", { type: "array", items: "int" }, Schema.Array(Schema.Int), "00", "[]"],
    ["short lists", { type: "array", items: "int" }, Schema.ReadonlySet(Schema.Int), "020000", "[0]"],
    [
      "short maps",
      { type: "map", values: "int" },
      Schema.Record(Schema.String, Schema.Int),
      "02063939390000",
      `{"999":0}`
    ],
    ["classes", maybe, Item, "00", "{}"],
    ["defaults", maybe, manyDefaults, "00", "{}"],
    ["cases", [recordOf({}, "A"), recordOf({}, "B")], Schema.Unknown, "00", "{}"],
    ["usual numbers", "double", Schema.Finite, "1f85eb51b81e0940", "3.14"],
    [
      "usual rows",
      row,
      Row,
      `a00f18${"61".repeat(12)}1f85eb51b81e0940`,
      `{"id":976,"name":"aaaaaaaaaaaa","price":3.14}`
    ]
  ]

const message = (fields: string) => protobufjs.parse(`syntax = "proto3"; message M { ${fields} }`).root.lookupType("M")
const wide = Codec.protobufNative(message(
  `repeated M more = 1; repeated int64 longs = 2; map<int32, bool> flags = 13; ${
    [3, 4, 5, 6, 7].map((n) => `bytes b${n} = ${n}; repeated string l${n} = ${n + 5};`).join(" ")
  }`
))
const generated = Codec.protobufNative(AllSchema)
const moreTag = (AllSchema.field.more.number * 8 + 2).toString(16)

for (const share of shares) {
  for (const [name, items, item, avro, json] of lists) {
    const definition = recordOf({ x: { type: "array", items } })
    const schema = Schema.Struct({ x: Schema.Array(item) })
    const [ofAvro, ofJson] = [writerOf(definition), writerOf(definition, "JSON")]
    await run(`Avro, auto, ${name}`, Codec.auto, ofAvro, avroList(avro, share))
    await run(`Avro, typed, ${name}`, Codec.avro(schema, { register: false }), ofAvro, avroList(avro, share))
    await run(`JSON, auto, ${name}`, Codec.auto, ofJson, jsonList(json, share))
    await run(`JSON, typed, ${name}`, Codec.json(schema, { definition }), ofJson, jsonList(json, share))
  }
  for (
    const [name, hex] of [
      ["messages", "0a00"],
      ["longs", "1001"],
      ["unknown fields", "7801"],
      ["lists", "0a024200"],
      ["maps", "0a056a0308e707"]
    ]
  ) {
    await run(`Protobuf, auto, ${name}`, Codec.auto, wide.schemaInfo, repeated(fromHex(hex), share))
    await run(`Protobuf, protobufjs, ${name}`, wide, undefined, repeated(fromHex(hex), share))
  }
  for (const [name, hex] of [["messages", `${moreTag}00`], ["unknown fields", "f80101"]]) {
    await run(`Protobuf, bufbuild, ${name}`, generated, undefined, repeated(fromHex(hex), share))
  }
}
