/** A topic that takes no new schema needs an equal definition, so its check names every kind of difference. */
import { assert, it } from "@effect/vitest"
import { Schema } from "effect"
import protobuf from "protobufjs"
import * as Codec from "../../../src/Codec.ts"
import { checkVersions } from "../../../src/Codec/registry/topicCheck.ts"
import { textOfFinding } from "../../../src/Codec/registry/topicRules.ts"
import { recordOf } from "../golden.ts"

type AnyCodec = Codec.Codec<any>

const avro = (x: unknown, more?: object): AnyCodec =>
  Codec.avro({ ...recordOf({}), fields: [{ name: "x", type: x, ...more }] })
const json = (x: unknown): AnyCodec => Codec.json(Schema.Struct({ x: Schema.Int }), { definition: recordOf({ x }) })
const native = (fields: string): AnyCodec =>
  Codec.protobufNative(protobuf.parse(`syntax = "proto3"; message M { ${fields} }`).root.lookupType("M"))
const color = (symbols: ReadonlyArray<string>, more?: object) => ({ type: "enum", name: "Color", symbols, ...more })
const money = (precision: number) => ({ type: "bytes", logicalType: "decimal", precision, scale: 2 })
const tree = (value: string) => Codec.avro(recordOf({ next: ["null", "R"], value }))

it.each<[AnyCodec, AnyCodec, string]>([
  [
    avro("int", { default: 1 }),
    avro("int", { default: 2 }),
    "x: the topic has the default 1, the codec has the default 2"
  ],
  [avro("long"), avro("int"), "x: the topic has long, the codec has int"],
  [avro(["null", "int"]), avro(["int", "null"]), "x: the topic has null or int, the codec has int or null"],
  [
    avro(color(["A", "B"])),
    avro(color(["B", "A"])),
    "x: the topic has the symbols A, B, the codec has the symbols B, A"
  ],
  [
    avro(color(["A"])),
    avro(color(["A"], { default: "A" })),
    `x: the topic has no default, the codec has the default "A"`
  ],
  [avro(money(9)), avro(money(8)), "x: the topic has decimal(9, 2), the codec has decimal(8, 2)"],
  [
    avro({ type: "array", items: recordOf({}, "a.Line") }),
    avro({ type: "array", items: recordOf({}, "b.Line") }),
    "x: the topic has the record a.Line, the codec has the record b.Line"
  ],
  [Codec.avro(recordOf({ x: "int", y: ["null", "int"] })), avro("int"), "y: the codec lacks this field"],
  [tree("long"), tree("int"), "value: the topic has long, the codec has int"],
  [json(["null", "long"]), json("long"), "x: the topic has null or long, the codec has long"],
  [
    Codec.keyValue(Codec.string, avro("int")),
    Codec.keyValue(Codec.string, avro("int", { default: 0 })),
    "value.x: the topic has no default, the codec has the default 0"
  ],
  [native("int32 a = 1;"), native("int32 a = 1; string b = 2;"), "b: the topic lacks this field"],
  [
    native("int32 a = 1;"),
    native("optional int32 a = 1;"),
    "a: the topic has int32 a = 1, the codec has optional int32 a = 1"
  ]
])("the check of a topic without auto-update names a difference: %#", (stored, codec, difference) => {
  const { findings } = checkVersions(codec, [{ version: 0, schema: stored.schemaInfo! }], { autoUpdate: false })
  const [missing, ...differences] = findings.filter(({ severity, use }) => use === "write" && severity === "error")
  assert.include(missing.message, "no version of the topic")
  assert.deepStrictEqual(differences.map(textOfFinding), [difference])
})
