/**
 * A Protobuf value arrives as it was sent, or the send fails. Both libraries would convert what doesn't fit.
 */
import { create, type DescMessage } from "@bufbuild/protobuf"
import { BytesValueSchema, StructSchema } from "@bufbuild/protobuf/wkt"
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { runInNewContext } from "node:vm"
import protobufjs from "protobufjs"
import * as Codec from "../../../src/Codec.ts"
import { AllSchema } from "../../fixtures/schemas/all_pb.js"
import { OrderSchema } from "../../fixtures/schemas/shop_pb.js"
import { decode, encode, whyNotEncoded } from "../golden.ts"

describe.each([Codec.protobuf, Codec.protobufNative])("a protobufjs type, with codec %#", (make) => {
  const { root } = protobufjs.parse(`syntax = "proto3"; message M {
    bytes raw = 1; repeated bytes list = 2; map<string, bytes> named = 3; M next = 4; int64 signed = 5; uint64 count = 6; string id = 7;
  }`)
  const codec = make(root.lookupType("M"))
  const Long = protobufjs.util.Long as any

  it.each<[string, unknown]>([
    ["JSON text", `{"total":95}`],
    ["text that only begins like base64", "hello"],
    ["text of base64's other alphabet", "order-17"],
    ["a Float32Array", Float32Array.of(1.5)],
    ["a Uint16Array", Uint16Array.of(300)],
    ["a list with a larger number", [1, 300]],
    ["a list with a fraction", [1.5]],
    ["a list with a hole", Object.assign([], { 1: 1 })],
    ["an object with a length", { length: 2 }]
  ])("refuses %s as bytes, in every place", (_, raw) => {
    assert.match(whyNotEncoded(codec, { raw }), /raw: expected a Uint8Array/)
    assert.match(whyNotEncoded(codec, { list: [raw] }), /list: expected a Uint8Array/)
    assert.match(whyNotEncoded(codec, { next: { named: { a: raw } } }), /next\.named: expected a Uint8Array/)
  })

  it("sends bytes, a list of bytes and exact base64", () => {
    const ofOtherRealm = runInNewContext("Uint8Array.of(0, 255)")
    for (const raw of [Uint8Array.of(0, 255), Buffer.of(0, 255), ofOtherRealm, [0, 255], "AP8="]) {
      assert.strictEqual(encode(codec, { raw }), "0a0200ff")
    }
    for (const raw of ["", []]) assert.strictEqual(encode(codec, { list: [raw] }), "1200")
  })

  it.each(["\n", "\r\n"])("sends base64 whose lines end with %j", (end) => {
    const bytes = Buffer.alloc(100, "\xfb\xff", "latin1")
    const raw = bytes.toString("base64").replace(/.{1,76}/g, `$&${end}`)
    assert.strictEqual(encode(codec, { raw }), encode(codec, { raw: bytes }))
  })

  it.each(["+/8", "-_8", "-_8=", "+/ 8="])("gives advice that keeps the bytes of the base64 %j", (raw) => {
    assert.include(whyNotEncoded(codec, { raw }), `Buffer.from(text, "base64") for any other base64`)
    assert.strictEqual(encode(codec, { raw: Buffer.from(raw, "base64") }), "0a02fbff")
  })

  it("refuses a Long that its field would give another value", () => {
    assert.include(
      whyNotEncoded(codec, { signed: Long.MAX_UNSIGNED_VALUE }),
      "18446744073709551615 is out of the range"
    )
    assert.include(whyNotEncoded(codec, { count: Long.NEG_ONE }), "count: -1 is out of the range")
    assert.include(whyNotEncoded(codec, { signed: { low: 2 ** 40, high: 0 } }), "signed: ")
  })

  it("sends a decoded message on, with the ends of each range", () => {
    const hex = encode(codec, { raw: [1], signed: -(2n ** 63n), count: 2n ** 64n - 1n })
    assert.strictEqual(encode(codec, decode(codec, hex)), hex)
  })

  it("sends a field that is a getter of the value's class", () => {
    class Row {
      get id() {
        return "7"
      }
    }
    assert.strictEqual(encode(codec, new Row()), encode(codec, { id: "7" }))
  })
})

describe("a message of @bufbuild/protobuf", () => {
  const sent = (type: DescMessage, fields: object) =>
    Codec.protobufNative(type).encode(create(type, fields as never) as never)

  it.effect.each<[DescMessage, object, string]>([
    [AllSchema, { raw: Float32Array.of(1.5) }, "raw: expected a Uint8Array"],
    [AllSchema, { raw: new ArrayBuffer(2) }, "raw: expected a Uint8Array"],
    [AllSchema, { more: [{ next: { raw: Uint16Array.of(300) } }] }, "more.next.raw: expected a Uint8Array"],
    [BytesValueSchema, { value: Float32Array.of(1.5) }, "value: expected a Uint8Array"],
    [AllSchema, { b: "false" }, "b: expected a boolean"],
    [OrderSchema, { id: { a: 1 } }, "id: expected a string"],
    [OrderSchema, { total: "9,50" }, "total: expected a number"],
    [OrderSchema, { tags: "abc" }, "tags: expected an array"],
    [OrderSchema, { tags: [null] }, "tags: expected a string"],
    [OrderSchema, { stock: new Map([["a", 1]]) }, "stock: expected a plain object"],
    [OrderSchema, { pay: { case: "cash", value: "no" } }, "cash: expected a boolean"]
  ])(
    "is refused if the library would send another value: %#",
    ([type, fields, words]) =>
      Effect.map(Effect.flip(sent(type, fields)), ({ message }) => assert.include(message, words))
  )

  it.effect.each<[DescMessage, object, object]>([
    [OrderSchema, { id: 7, total: "9.50" }, { id: "7", total: 9.5 }],
    [AllSchema, { b: 1, raw: [1] }, { b: true, raw: Uint8Array.of(1) }],
    [StructSchema, { fields: { a: { kind: { case: "numberValue", value: NaN } } } }, {}]
  ])("is sent if the library's conversion loses nothing: %#", ([type, fields, same]) =>
    Effect.map(
      Effect.all([sent(type, fields), sent(type, { ...fields, ...same })]),
      ([bytes, wanted]) => assert.deepStrictEqual(bytes, wanted)
    ))
})
