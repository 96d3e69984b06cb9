/** JSON values encoded by a topic's schema, for `produce --encode`. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { formatValue } from "../../../src/cli/messages/printer.ts"
import { jsonCodecOf } from "../../../src/cli/schemas/jsonValue.ts"
import * as Codec from "../../../src/Codec.ts"
import { parseJsonKeepingNumbers } from "../../../src/Codec/plainData.ts"
import { caseOf, cases, fromHex, recordOf, whyNotEncoded, writerOf } from "../../Codec/golden.ts"
import { AllSchema } from "../../fixtures/schemas/all_pb.js"

const shown = (bytes: Uint8Array | null, schema: Codec.SchemaInfo, key?: Uint8Array | null) =>
  formatValue(Effect.runSync(Codec.auto.decode(bytes, { schema, key })).value)

const throughSchema = (text: string, schema: Codec.SchemaInfo) => {
  const [codec, value] = [jsonCodecOf(schema), parseJsonKeepingNumbers(text)]
  return shown(Effect.runSync(codec.encode(value)), schema, codec.encodeKey && Effect.runSync(codec.encodeKey(value)))
}

const avro = (type: unknown) => Codec.avro(recordOf({ a: type })).schemaInfo!

describe("a JSON value", () => {
  const writable = cases.filter(({ schema: { properties, type } }) =>
    !["PROTOBUF", "BYTES"].includes(type) && (properties.__charset ?? "UTF-8") === "UTF-8"
  )
  it.each(writable)("from read --json of Java's $name is encoded back to the same value", ({ messages, schema }) => {
    const key = jsonCodecOf(schema).encodeKey && null
    for (const { hex } of messages) {
      const text = shown(fromHex(hex), schema, key)
      assert.strictEqual(throughSchema(text, schema), text)
    }
  })

  const micros = { type: "long", logicalType: "timestamp-micros" }
  const [card, cash] = [recordOf({ number: "bytes" }, "Card"), recordOf({ at: micros }, "Cash")]

  it.each([
    [["null", "int", "bytes"], `"/w=="`],
    [["bytes", "string"], `"abcd"`],
    [["int", "long", "double"], "9223372036854775807"],
    [["long", "double"], "1.5"],
    [["boolean", "double"], `"NaN"`],
    [[card, cash], `{"number":"/w=="}`],
    [[card, cash], `{"at":"1969-01-31T09:00:00.001Z"}`],
    [["int", { type: "map", values: "bytes" }], `{"__proto__":"/w=="}`]
  ])("finds its branch in %j: %s", (type, value) => {
    assert.strictEqual(throughSchema(`{"a":${value}}`, avro(type)), `{"a":${value}}`)
  })

  const native = caseOf("protobuf-native").schema
  it("with half of an emoji is written as valid UTF-8", () => {
    const encode = (key: string) => Effect.runSync(jsonCodecOf(native).encode({ stock: { [key]: 1 } }))
    assert.deepStrictEqual(encode("\ud83d"), encode("\ufffd"))
  })

  it.each([
    [avro("int"), `{"a":1,"b":2}`, /R has no field b/],
    [avro("int"), "{}", /a: expected a whole number/],
    [avro("int"), `{"a":"1"}`, /a: expected a whole number/],
    [avro("bytes"), `{"a":"ü"}`, /a: expected bytes in Base64/],
    [avro(micros), `{"a":"2026-02-30"}`, /a: expected a time/],
    [avro([card, recordOf({ number: "bytes" }, "Iban")]), `{"a":{"number":""}}`, /a: the object fits Card and Iban/],
    [native, `{"colour":1}`, /colour: .* has no such field/],
    [native, `{"color":"PINK"}`, /color: expected a symbol/],
    [native, `{"stock":{"x":1.5}}`, /stock.value: expected a whole number/]
  ])("that doesn't fit is refused with its place: %#", (schema, text, why) => {
    assert.match(whyNotEncoded(jsonCodecOf(schema), parseJsonKeepingNumbers(text)), why)
  })
})

describe("the numbers of a JSON value", () => {
  const json = writerOf(recordOf({ sum: "double", at: { type: "long", logicalType: "timestamp-micros" } }), "JSON")
  const text = `{"sum":12345678901234567.89,"at":1700000000.000000000}`
  const sent = (schema: Codec.SchemaInfo, text: string) =>
    Buffer.from(Effect.runSync(jsonCodecOf(schema).encode(parseJsonKeepingNumbers(text)))!).toString()

  it("keep their digits in JSON, also in a pair", () => {
    assert.strictEqual(sent(json, text), text)
    const pair = Codec.keyValue(Codec.int32, { ...Codec.bytes, schemaInfo: json }).schemaInfo!
    assert.include(sent(pair, `{"key":1.0,"value":${text}}`), text)
  })

  it("are refused if a Protobuf float would make them infinite", () => {
    const codec = jsonCodecOf(Codec.protobufNative(AllSchema).schemaInfo)
    assert.match(whyNotEncoded(codec, { f: 1e300 }), /f: 1e\+300 is out of the range of float/)
  })
})
