/** A JSON codec refuses a value for which Java would read another number. */
import { assert, it } from "@effect/vitest"
import { BigDecimal, Effect, Schema } from "effect"
import { Codec } from "../../src/index.ts"
import { logged } from "../Warnings/support.ts"

const definitionOf = (type: unknown) => ({ definition: { type: "record", name: "R", fields: [{ name: "n", type }] } })
const plain = Schema.Struct({ n: Schema.Finite })
const standard = (type: unknown) =>
  Codec.standard(Schema.toStandardSchemaV1(Schema.Struct({ n: Schema.Unknown })), definitionOf(type))
const renamed = Schema.Struct({ m: Schema.Finite }).pipe(Schema.encodeKeys({ m: "n" }))

const jsonOf = (n: Schema.Codec<any, any>, type: unknown) => () => Codec.json(Schema.Struct({ n }), definitionOf(type))
const lacking = /n: the definition needs a value here/

const cases: ReadonlyArray<readonly [string, () => Codec.Codec<any>, fits: unknown, unfit: unknown, why?: RegExp]> = [
  [
    "a decimal's text",
    jsonOf(Schema.BigDecimal, "long"),
    { n: BigDecimal.make(19n, 0) },
    { n: BigDecimal.make(1999n, 2) }
  ],
  ["a bigint's text", jsonOf(Schema.BigInt, "long"), { n: 2n ** 63n - 1n }, { n: 2n ** 63n }],
  ["an absent number", jsonOf(Schema.optionalKey(Schema.Finite), "double"), { n: 0 }, {}, lacking],
  ["null for a boolean", jsonOf(Schema.NullOr(Schema.Boolean), "boolean"), { n: false }, { n: null }, lacking],
  ["a Standard Schema's null", () => standard("long"), { n: 0 }, { n: null }, lacking],
  ["an absent Int", jsonOf(Schema.optionalKey(Schema.Int), "long"), { n: 0 }, {}, lacking],
  ["an Int for an int", jsonOf(Schema.Int, "int"), { n: 0 }, { n: 2 ** 31 }],
  [
    "a fraction in a list of structs",
    jsonOf(Schema.Array(plain), { type: "array", items: { ...definitionOf("long").definition, name: "Item" } }),
    { n: [{ n: 1 }] },
    { n: [{ n: 1.5 }] }
  ],
  ["a fraction", () => Codec.json(plain, definitionOf("int")), { n: 1 }, { n: 1.5 }],
  ["a large int", () => Codec.json(plain, definitionOf("int")), { n: -(2 ** 31) }, { n: 2 ** 31 }],
  ["a long", () => Codec.json(plain, definitionOf("long")), { n: 3e9 }, { n: 1e19 }],
  ["a price for a long", () => Codec.json(plain, definitionOf("long")), { n: 19 }, { n: 19.99 }],
  [
    "an annotated long",
    () => Codec.json(Schema.Struct({ n: Schema.Finite.annotate({ avro: "long" }) })),
    { n: 19 },
    { n: 19.99 }
  ],
  ["NaN", () => Codec.json(Schema.Struct({ n: Schema.Number }), definitionOf("long")), { n: 1 }, { n: NaN }],
  ["a renamed field", () => Codec.json(renamed, definitionOf("int")), { m: 1 }, { m: 1.5 }],
  [
    "an annotated int",
    () => Codec.json(Schema.Struct({ n: Schema.Int.annotate({ avro: "int" }) }), { name: "R" }),
    { n: 1 },
    { n: 3e9 }
  ],
  ["a Standard Schema's int", () => standard(["null", "int"]), { n: null }, { n: 3e9 }],
  [
    "lists in a map",
    () => standard({ type: "map", values: { type: "array", items: "int" } }),
    { n: { a: [1] } },
    { n: { a: [1, 1.5] } }
  ]
]

// A codec that is used often writes with generated code.
for (const uses of [1, 2000]) {
  for (const [name, make, fits, unfit, why = /n: a number doesn't fit the definition's (int|long)/] of cases) {
    it.effect(`${name} is refused, after ${uses} fitting values`, () =>
      logged(Effect.fnUntraced(function*({ lines }) {
        const codec = make()
        for (let i = 0; i < uses; i++) yield* codec.encode(fits)
        assert.isEmpty(lines)
        const { message } = yield* Effect.flip(codec.encode(unfit))
        assert.match(message, why)
      })))
  }
}

it.effect("a field may be absent if Java reads null or has a default for it", () => {
  const fields = [{ name: "n", type: "long" }, { name: "note", type: "string" }, { name: "m", type: "int", default: 3 }]
  return Effect.map(
    Codec.json(plain, { definition: { type: "record", name: "R", fields } }).encode({ n: 1 }),
    (bytes) => assert.strictEqual(Buffer.from(bytes!).toString(), `{"n":1}`)
  )
})

it.effect("a required field may have a name that Java's JSON gives it, and its value is still checked", () =>
  Effect.gen(function*() {
    const fields = [{ name: "totalCents", type: "long" }, { name: "isActive", type: "boolean" }]
    const codecOf = (...more: ReadonlyArray<unknown>) =>
      Codec.standard(Schema.toStandardSchemaV1(Schema.Unknown), {
        definition: { type: "record", name: "R", fields: [...fields, ...more] }
      })
    const whyRefused = (value: unknown, codec = codecOf()) => Effect.map(Effect.flip(codec.encode(value)), String)
    for (const name of ["total_cents", "TOTAL_CENTS", "total-cents", "totalcents", "TotalCents"]) {
      for (const flag of ["active", "Active", "is_active"]) yield* codecOf().encode({ [name]: 5, [flag]: false })
    }
    assert.include(yield* whyRefused({ total_cents: 19.99, active: true }), "totalCents: a number doesn't fit")
    assert.include(yield* whyRefused({ total_cent: 5, active: true }), "totalCents: the definition needs a value")
    assert.include(
      yield* whyRefused({ totalCents: 5, active: true }, codecOf({ name: "active", type: "boolean" })),
      "isActive: the definition needs a value"
    )
  }))
