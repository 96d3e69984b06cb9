import { create, type DescMessage, toBinary } from "@bufbuild/protobuf"
import { assert, describe, expectTypeOf, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import protobufjs from "protobufjs"
import * as Codec from "../../../src/Codec.ts"
import { AllSchema } from "../../fixtures/schemas/all_pb.js"
import { MoneySchema } from "../../fixtures/schemas/common_pb.js"
import { type Order, Order_LineSchema, OrderSchema } from "../../fixtures/schemas/shop_pb.js"
import {
  caseOf,
  decode,
  definitionText,
  encode,
  fixtures,
  fromHex,
  toHex,
  warningsOf,
  whyNotDecoded,
  whyNotEncoded
} from "../golden.ts"

const root = protobufjs.loadSync([`${fixtures}/shop.proto`, `${fixtures}/all.proto`])

describe.each<[string, DescMessage]>([
  ["protobuf", OrderSchema],
  ["protobuf-money", MoneySchema],
  ["protobuf-all", AllSchema],
  ["protobuf-native", OrderSchema],
  ["protobuf-native-nested", Order_LineSchema],
  ["protobuf-native-money", MoneySchema]
])("the Protobuf case %s", (name, type) => {
  it.each([["@bufbuild/protobuf", type], ["protobufjs", root.lookupType(type.typeName)]] as const)(
    "the Protobuf codec matches Java's schema and bytes with %s",
    async (_, type) => {
      const { messages: [{ hex }], schema } = caseOf(name)
      const codec = (name.includes("native") ? Codec.protobufNative : Codec.protobuf)(type)
      assert.strictEqual(definitionText(codec.schemaInfo), definitionText(schema))
      assert.deepStrictEqual(codec.schemaInfo, schema)
      assert.strictEqual(encode(codec, await Effect.runPromise(codec.decode(fromHex(hex)))), hex)
      assert.include(whyNotDecoded(codec, hex.slice(0, -2)), "can't be read as")
      assert.include(whyNotEncoded(codec, 5), "doesn't fit")
    }
  )
})

describe("Protobuf", () => {
  it("the value type comes from the generated schema, and a type without descriptors is refused", () => {
    expectTypeOf(Codec.protobufNative(OrderSchema)).toEqualTypeOf<Codec.Codec<Order>>()
    assert.throws(() => Codec.protobuf(Date as never), "no descriptors")
  })

  it("Codec.auto reads Protobuf without generated code", () => {
    const { messages: [{ hex, value }], schema } = caseOf("protobuf-native")
    assert.deepStrictEqual(decode(Codec.auto, hex, schema).value, {
      ...value,
      count: 2n ** 40n,
      price: { units: -1n, currency: "EUR" }
    })
    // An unknown symbol, both members of a oneof, an unknown field.
    assert.deepStrictEqual(decode(Codec.auto, "2807" + "420161" + "4801" + "7801", schema).value, {
      id: "",
      count: 0n,
      total: 0,
      tags: [],
      color: 7,
      stock: {},
      cash: true,
      lines: []
    })
  })

  const schema = Codec.protobufNative(AllSchema).schemaInfo
  it.prop(
    "Codec.auto reads the scalars that @bufbuild/protobuf wrote",
    [Schema.BigInt, Schema.Uint8Array],
    ([seed, raw]) => {
      const n = seed * 0x9e3779b97f4a7c15n
      const [i, u, sl, ul] = [
        Number(BigInt.asIntN(32, n)),
        Number(BigInt.asUintN(32, n)),
        BigInt.asIntN(64, n),
        BigInt.asUintN(64, n)
      ]
      const leaf = { f: Math.fround(i), i, u, s: i, x: u, sx: i, ul, sl, xl: ul, sxl: sl, b: i > 0, raw, more: [] }
      const value = { ...leaf, next: leaf, more: [leaf, leaf] }
      assert.deepStrictEqual(
        decode(Codec.auto, toHex(toBinary(AllSchema, create(AllSchema, value))), schema).value,
        value
      )
    }
  )
})

describe("a protobufjs type", () => {
  const typeOf = (fields: string, head = `syntax = "proto3";`) =>
    protobufjs.parse(`${head} message M { ${fields} }`).root.lookupType("M")
  const type = typeOf("string order_id = 1; int32 n = 2; int64 big = 3; M next = 4; map<uint32, uint64> counts = 5;")
  const codec = Codec.protobufNative(type)

  it.each<[unknown, string]>([
    [{ order_id: "a" }, "M has no field order_id; protobufjs calls it orderId"],
    [[], "expected an object"],
    [{ next: new Date(0) }, "next: expected an object"],
    [{ next: { n: 2 ** 32 + 5 } }, "next.n: 4294967301 is out of the range of int32"],
    [{ big: 1e19 }, "big: 10000000000000000000 is out of the range"],
    [{ counts: { "-1": 1 } }, "counts: -1 is out of the range"],
    [{ counts: new Map([[1, 1]]) }, "counts: expected a plain object"]
  ])("a protobufjs codec refuses to encode %o", (value, words) => assert.include(whyNotEncoded(codec, value), words))

  it("a protobufjs codec warns of an unknown key, and refuses a misspelt one", () => {
    assert.include(warningsOf(() => codec.encode({ n: 1, note: "a" }))[0], "M has no field note")
    const payment = protobufjs.parse(`syntax = "proto3"; message P { int32 amount = 1; }`).root.lookupType("P")
    assert.include(
      whyNotEncoded(Codec.protobufNative(payment), { ammount: 500 }),
      "P has no field ammount; write amount"
    )
  })

  it("a protobufjs codec refuses a number that a float would make infinite", () => {
    const codec = Codec.protobufNative(typeOf("float x = 1;"))
    assert.include(whyNotEncoded(codec, { x: 1e300 }), "x: 1e+300 is out of the range of float")
    assert.strictEqual(encode(codec, { x: Infinity }), "0d0000807f")
  })

  it("a protobufjs codec accepts a bigint", () => {
    const value = { big: -(2n ** 63n), counts: { 1: 2n ** 64n - 1n } }
    assert.deepInclude(decode(Codec.auto, encode(codec, value), codec.schemaInfo).value, value)
  })

  it("a protobufjs codec keeps unknown fields when it re-encodes a message", () => {
    assert.strictEqual(encode(codec, decode(codec, "1001f80105")), "1001f80105")
  })

  it("a protobufjs codec writes the zero value of an edition's implicit field", () => {
    const implicit = Codec.protobufNative(
      typeOf("int32 n = 1; double d = 2; string s = 3;", `edition = "2023"; option features.field_presence = IMPLICIT;`)
    )
    assert.deepStrictEqual(decode(Codec.auto, encode(implicit, { n: 0, s: "a" }), implicit.schemaInfo).value, {
      n: 0,
      d: 0,
      s: "a"
    })
  })

  it("a protobufjs codec writes a cut emoji as U+FFFD", () => {
    const cut = "a😀".slice(0, 2)
    const texts = Codec.protobufNative(typeOf("string s = 1; map<string, bool> m = 2;"))
    assert.strictEqual(encode(texts, { s: cut, m: { [cut]: true } }), "0a0461efbfbd12080a0461efbfbd1001")
  })

  it("a protobufjs descriptor keeps the largest 64-bit default", () => {
    const { schemaInfo } = Codec.protobufNative(
      typeOf("optional int64 n = 1 [default = 9223372036854775807];", `syntax = "proto2";`)
    )
    assert.include(atob(JSON.parse(definitionText(schemaInfo)).fileDescriptorSet), "9223372036854775807")
  })
})
