import { assert, describe, it } from "@effect/vitest"
import { Cause, Exit } from "effect"
import * as Codec from "../../src/Codec.ts"
import { nativeDefinitionOf } from "../../src/Codec/protobuf/nativeSchema.ts"
import type { DecodeError } from "../../src/PulsarError.ts"
import { OrderSchema } from "../fixtures/schemas/shop_pb.js"
import { caseOf, cases, decode, fromHex, instants, recordOf, toHex, whyNotDecoded, whyNotEncoded } from "./golden.ts"

const valueOf = (name: string): any => decode(Codec.auto, caseOf(name).messages[0].hex, caseOf(name).schema).value
const schemaOf = (definition: unknown, type: Codec.SchemaType = "AVRO"): Codec.SchemaInfo => ({
  type,
  name: "",
  data: Buffer.from(JSON.stringify(definition)),
  properties: {}
})

describe("Codec.auto", () => {
  it("Codec.auto decodes Avro and JSON to the same values", () => {
    for (const format of ["avro", "json"]) {
      assert.deepStrictEqual(valueOf(`${format}-order`), {
        ...caseOf("avro-order").messages[0].value,
        count: 2n ** 40n
      })
      assert.deepStrictEqual(valueOf(`${format}-instants`).at, instants.at)
    }
    assert.deepInclude(valueOf("avro-logical"), { date: 19782, tus: 36930123456n, us: instants.at, dec: "-12.34" })
  })

  it("Codec.auto reads text in the writer's charset", () => {
    const schema = { ...Codec.string.schemaInfo!, properties: { __charset: "UTF-16" } }
    assert.strictEqual(decode(Codec.auto, "feff00fc", schema).value, "ü")
  })

  it("Codec.auto can't encode, and its error suggests Codec.encodedAs", () =>
    assert.include(whyNotEncoded(Codec.auto, 1), "Codec.encodedAs"))
})

describe("damaged input", () => {
  const nested = (levels: number, wrap: (inner: unknown, level: number) => unknown, core: unknown) =>
    Array.from({ length: levels }).reduce((inner, _, level) => wrap(inner, level), core)

  it.each<[string, unknown, string]>([
    ["end too early", "double", "0000"],
    ["left behind", "int", "0000"],
    ["end too early", "bytes", "feffffff0f"],
    ["negative", "string", "01"],
    ["more than 64 bits", "long", "ff".repeat(11)],
    ["more than 32 bits", "int", "8080808010"],
    ["no branch number 2", ["null", "int"], "04"],
    ["no symbol number -1", { type: "enum", name: "E", symbols: ["A"] }, "01"],
    ["not UTF-8", "string", "02ff"],
    ["items are announced", { type: "array", items: "int" }, "808080800100"],
    ["items are announced", { type: "map", values: "null" }, "808080800100"],
    ["a million", { type: "array", items: "null" }, "808080800100"],
    ["too many values", { type: "array", items: recordOf({}) }, "80897a00"],
    ["too many values", nested(60, (a, n) => recordOf({ a, b: `R${n}` }, `R${n + 1}`), recordOf({}, "R0")), ""],
    ["deeper than 1000", recordOf({ self: "R" }), ""],
    ["deeper than 1000", recordOf({ next: ["null", "R"] }), "02".repeat(100_000)],
    ["deeper than 1000", nested(1001, (items) => ({ type: "array", items }), "int"), "00"]
  ])("damaged Avro is refused: %s", (words, definition, hex) => {
    assert.include(whyNotDecoded(Codec.auto, hex, schemaOf(definition)), words)
  })

  it("decoding never changes an object's prototype", () => {
    const definition = recordOf({ ["__proto__"]: { type: "map", values: recordOf({ x: "int" }) } }, "__proto__")
    const json = `{"__proto__":{"__proto__":{"x":1}}}`
    assert.strictEqual(
      JSON.stringify(decode(Codec.auto, `0212${toHex(Buffer.from("__proto__"))}0200`, schemaOf(definition)).value),
      json
    )
    assert.strictEqual(
      JSON.stringify(decode(Codec.auto, toHex(Buffer.from(json)), schemaOf(definition, "JSON")).value),
      json
    )
  })

  it.each(["", "00000000", "7fffffff00000000", "fffffffe00000000", "000000000000000000"])(
    "Codec.keyValue refuses bytes whose lengths don't add up: %j",
    (hex) => {
      assert.include(whyNotDecoded(Codec.keyValue(Codec.bytes, Codec.bytes), hex), "don't add up")
    }
  )

  it.each([
    ["not base64", { fileDescriptorSet: "?" }],
    ["lacks the type shop.Order", { fileDescriptorSet: "", rootMessageTypeName: "shop.Order" }],
    ["lacks the type .common.Money", nativeDefinitionOf([OrderSchema.file.proto as never], "shop.Order")]
  ])("an invalid Protobuf descriptor set is refused: %s", (words, definition) => {
    assert.include(whyNotDecoded(Codec.auto, "", schemaOf(definition, "PROTOBUF_NATIVE")), words)
  })

  it("any mutation of a message or its schema gives a value or a DecodeError", { timeout: 120_000 }, () => {
    let state = 1
    const below = (limit: number) => (state = state * 48271 % 0x7fffffff) % limit
    const mutate = (original: Uint8Array) => {
      const bytes = [...original]
      for (let n = below(3); n >= 0; n--) {
        bytes.splice(below(bytes.length + 1), below(3), ...Array(below(3)).fill(below(256)))
      }
      return Uint8Array.from(bytes)
    }
    const samples = cases.flatMap(({ messages, schema }) =>
      messages.map(({ hex }) => ({ schema, bytes: fromHex(hex) }))
    )
    for (let i = 0; i < Number(process.env["MUTATIONS"] ?? 10_000); i++) {
      const { bytes, schema } = samples[below(samples.length)]
      const context = { schema: i % 20 === 0 ? { ...schema, data: mutate(schema.data) } : schema }
      const exit = Codec.auto.decode(mutate(bytes), context)
      assert(Exit.isExit(exit))
      if (Exit.isFailure(exit)) assert.strictEqual((Cause.squash(exit.cause) as DecodeError)._tag, "DecodeError")
    }
  })
})
