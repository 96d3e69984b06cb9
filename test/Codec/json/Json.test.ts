/**
 * JSON: whatever a schema takes comes back as it was, or isn't sent.
 */
import { assert, describe, it } from "@effect/vitest"
import { Arbitrary, Effect, Option, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { schemas } from "../randomSchemas.ts"

const textOf = (bytes: Uint8Array | null) => new TextDecoder().decode(bytes!)

const cases = schemas.pipe(
  Arbitrary.flatMap((schema) =>
    Arbitrary.map(Arbitrary.schema(schema), (value) => ({ value, codecOf: () => Codec.json(schema) }))
  )
)

/** What JSON has one word for: 0 and -0, an optional field that is undefined and one that isn't there. */
const plain = (value: unknown): unknown => {
  if (value === 0) return 0
  if (Array.isArray(value)) return value.map(plain)
  if (value instanceof Map) return ["Map", ...[...value].map(plain)]
  if (Option.isOption(value)) return [value._tag, plain(Option.getOrUndefined(value))]
  if (typeof value !== "object" || value === null || value instanceof Date || value instanceof Uint8Array) return value
  return Object.fromEntries(
    Object.entries(value).filter(([key, inner]) => inner !== undefined || !["b", "c", "d"].includes(key))
      .map(([key, inner]) => [key, plain(inner)])
  )
}

describe("Codec.json", () => {
  it.effect.prop(
    "property: any value of a schema round-trips through Codec.json",
    [cases],
    ([{ codecOf, value }]) =>
      Effect.gen(function*() {
        const codec = codecOf()
        const bytes = yield* codec.encode(value)
        assert.deepStrictEqual(plain(yield* codec.decode(bytes)), plain(value), textOf(bytes))
      }),
    { arbitrary: { runs: 300 } }
  )

  it.effect("golden: the JSON text of absent values, and of types that JSON lacks", () =>
    Effect.gen(function*() {
      const maybe = Schema.optional(Schema.NullOr(Schema.String))
      const golden: ReadonlyArray<readonly [Schema.Codec<any, any>, unknown, string]> = [
        [Schema.Array(Schema.Number), [NaN, Infinity, -Infinity, 1.5], `["NaN","Infinity","-Infinity",1.5]`],
        [Schema.Date, new Date(0), `"1970-01-01T00:00:00.000Z"`],
        [Schema.Uint8Array, new Uint8Array([1, 2]), `"AQI="`],
        [Schema.ReadonlyMap(Schema.String, Schema.Int), new Map([["a", 1]]), `[["a",1]]`],
        [Schema.Struct({ a: Schema.UndefinedOr(Schema.String) }), { a: undefined }, `{"a":null}`],
        [Schema.Struct({ a: maybe, b: maybe, c: maybe }), { a: undefined, b: null }, `{"b":null}`],
        [Schema.Array(Schema.Struct({ a: Schema.optional(Schema.Date) })), [{ a: undefined }], `[{}]`]
      ]
      for (const [schema, value, text] of golden) {
        assert.strictEqual(textOf(yield* Codec.json(schema).encode(value)), text)
      }
    }))

  it.effect("a value without a JSON form is not encoded", () =>
    Effect.gen(function*() {
      const refused: ReadonlyArray<readonly [Schema.Codec<any, any>, unknown]> = [
        [Schema.Struct({ a: Schema.Unknown }), { a: new Date(0) }],
        [Schema.Struct({ a: Schema.Unknown }), { a: { b: NaN } }],
        [Schema.Struct({ a: Schema.instanceOf(URL) }), { a: new URL("http://x") }],
        [Schema.Finite, NaN],
        [Schema.Any, undefined]
      ]
      for (const [schema, value] of refused) {
        assert.strictEqual((yield* Effect.flip(Codec.json(schema).encode(value)))._tag, "EncodeError")
      }
    }))
})
