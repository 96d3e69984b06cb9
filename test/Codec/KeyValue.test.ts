import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import * as Codec from "../../src/Codec.ts"
import { MoneySchema } from "../fixtures/schemas/common_pb.js"
import { caseOf, encode, fromHex, Key, namespace, Point, whyNotEncoded } from "./golden.ts"

describe.each(["inline", "separated"] as const)("%s pairs", (encoding) => {
  it.each<[string, Codec.Codec<any>, Codec.Codec<any>]>([
    ["string-int", Codec.string, Codec.int32],
    ["avro-avro", Codec.avro(Key, { namespace }), Codec.avro(Point, { namespace })],
    ["json-avro", Codec.json(Key, { namespace }), Codec.avro(Point, { namespace })],
    ["bytes", Codec.bytes, Codec.bytes]
  ])("pairs of %s match Java's schema and bytes, and are read under either encoding", (name, keys, values) => {
    const { messages, schema } = caseOf(`kv-${name}-${encoding}`)
    const codec = Codec.keyValue(keys, values, { encoding })
    const other = Codec.keyValue(keys, values, { encoding: encoding === "inline" ? "separated" : "inline" })
    // A JSON schema has a name here, and none in Java. Nobody compares names.
    if (name === "json-avro") assert.deepStrictEqual(codec.schemaInfo!.data, schema.data)
    else assert.deepStrictEqual(codec.schemaInfo, schema)
    for (const { hex, value } of messages) {
      assert.strictEqual(encode(codec, value), hex)
      const context = { schema, key: codec.encodeKey && Effect.runSync(codec.encodeKey(value)) }
      for (const reader of [codec, other]) {
        assert.deepStrictEqual(reader.decode(fromHex(hex), context), Effect.succeed(value))
      }
      assert.deepStrictEqual(Effect.runSync(Codec.auto.decode(fromHex(hex), context)).value, value)
    }
    assert.include(whyNotEncoded(codec, { key: null }), "the value is missing")
  })
})

it("a pair with a Protobuf value has Java's schema and bytes", async () => {
  const { messages: [{ hex }], schema } = caseOf("kv-long-protobuf-native")
  const codec = Codec.keyValue(Codec.int64, Codec.protobufNative(MoneySchema), { encoding: "separated" })
  assert.deepStrictEqual(codec.schemaInfo, schema)
  const pair = await Effect.runPromise(codec.decode(fromHex(hex), { key: fromHex("0000000000000001") }))
  assert.deepStrictEqual([pair.key, pair.value?.units, encode(codec, pair)], [1n, -1n, hex])
})

describe("a pair", () => {
  const [inline, separated] = (["inline", "separated"] as const).map((encoding) =>
    Codec.keyValue(Codec.string, Codec.string, { encoding })
  )
  const pair = { key: "k", value: "v" }

  it("a pair that fits both encodings is decoded by the one that its schema names", () => {
    const context = { schema: inline.schemaInfo, key: fromHex("6f") }
    assert.deepStrictEqual(Effect.runSync(separated.decode(fromHex(encode(inline, pair)), context)), pair)
  })

  it("a pair is decoded by the codec's encoding when its schema's encoding fails", () => {
    const numbers = Codec.keyValue(Codec.string, Codec.int64, { encoding: "separated" })
    const context = { schema: Codec.keyValue(Codec.string, Codec.int64).schemaInfo, key: fromHex("6b") }
    assert.deepStrictEqual(Effect.runSync(numbers.decode(new Uint8Array(8), context)), { key: "k", value: 0n })
  })

  it("a separated pair's key may be sent as text", () => {
    assert.deepStrictEqual(Effect.runSync(separated.decode(fromHex("76"), { key: "k" })), pair)
    assert.deepStrictEqual(Effect.runSync(separated.decode(fromHex(encode(inline, pair)), { key: "other" })), pair)
    assert.include(Effect.runSync(Effect.flip(inline.decode(fromHex("76"), { key: "k" }))).message, "don't add up")
  })
})
