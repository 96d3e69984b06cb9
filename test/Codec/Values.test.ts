/**
 * Each value is refused, or arrives as it was sent. The schemas are drawn from parts whose values are easy to confuse.
 * `--silent=false` shows how many values are refused, and why.
 */
import { assert, it } from "@effect/vitest"
import { BigDecimal, Effect, Exit, Option, Schema } from "effect"
import { inspect, isDeepStrictEqual } from "node:util"
import { z } from "zod"
import * as Codec from "../../src/Codec.ts"
import { logs } from "../support/logs.ts"
import { pick, type Random, seeded } from "./randomDefinitions.ts"

/** A schema, and a source of its valid values. */
interface Drawn<S> {
  readonly schema: S
  readonly value: () => unknown
}

type Any = Schema.Codec<any, any>

const oneOf = <S>(random: Random, schema: S, ...values: ReadonlyArray<unknown>): Drawn<S> => ({
  schema,
  value: () => pick(random, values)
})

const dates = [new Date(0), new Date(-1), new Date("2024-02-29T10:15:30.123Z")]
const whole = [0, -1, 40_000, 2 ** 24 + 1, 2 ** 31, Number.MAX_SAFE_INTEGER]

const effectSchemaOf = (random: Random, depth: number, names: { count: number }): Drawn<Any> => {
  const inner = () => effectSchemaOf(random, depth + 1, names)
  const leaf = (schema: Any, ...values: ReadonlyArray<unknown>) => () => oneOf(random, schema, ...values)
  const leaves = [
    leaf(Schema.String, "", "007", "19.99", "é😀"),
    leaf(Schema.Boolean, true, false),
    leaf(Schema.Number, 0.1, 19.99, 2 ** 64, 1e21, NaN, -Infinity),
    leaf(Schema.Int, ...whole),
    leaf(Schema.Int.annotate({ avro: "int" }), ...whole),
    leaf(Schema.Int.annotate({ avro: "float" }), ...whole),
    leaf(Schema.Finite.annotate({ avro: "long" }), 19, 19.99, 1e19),
    leaf(Schema.BigInt, 5n, 1234567890123456789n, 2n ** 63n),
    leaf(Schema.BigDecimalFromString, BigDecimal.make(1999n, 2), BigDecimal.make(-7n, 0)),
    leaf(Schema.Date, ...dates),
    leaf(Schema.DateFromMillis, ...dates),
    leaf(Schema.Uint8Array, Uint8Array.of(), Uint8Array.of(0, 255))
  ]
  const struct = (): Drawn<Schema.Struct<any>> => {
    const [a, b] = [inner(), inner()]
    const [field, forms] = pick<[Schema.Top, Array<string>]>(random, [
      [b.schema, ["value"]],
      [Schema.optionalKey(b.schema), ["value", "absent"]],
      [Schema.NullOr(b.schema), ["value", "null"]],
      [Schema.optionalKey(Schema.NullOr(b.schema)), ["value", "null", "absent"]]
    ])
    return {
      schema: Schema.Struct({ a: a.schema, b: field }),
      value: () => {
        const form = pick(random, forms)
        return { a: a.value(), ...form !== "absent" && { b: form === "null" ? null : b.value() } }
      }
    }
  }
  /** Two members with the same fields, or of which one has a further field. */
  const union = (): Drawn<Any> => {
    const { schema: { fields }, value } = struct()
    const members = [0, 1].map((): Drawn<Any> => {
      const name = `Case${names.count++}`
      const [own, more] = random(3) > 0 ? [fields, {}] : [{ ...fields, c: Schema.Int }, { c: 1 }]
      const plain = () => ({ ...value() as object, ...more })
      const Case: any = Schema.Class<any>(name)(own)
      return pick<Drawn<any>>(random, [
        { schema: Case, value: () => new Case(plain()) },
        { schema: Schema.Struct(own), value: plain },
        { schema: Schema.TaggedStruct(name, own), value: () => ({ _tag: name, ...plain() }) }
      ])
    })
    return { schema: Schema.Union(members.map((it) => it.schema)), value: () => pick(random, members).value() }
  }
  const around = (schemaOf: (item: Any) => Any, valueOf: (item: () => unknown) => unknown) => (): Drawn<Any> => {
    const { schema, value } = inner()
    return { schema: schemaOf(schema), value: () => valueOf(value) }
  }
  const containers = [
    struct as () => Drawn<any>,
    union,
    around(Schema.Array, (item) => Array.from({ length: random(3) }, item)),
    around((item) => Schema.Record(Schema.String, item), (item) => ({ k: item() })),
    around(
      (it) => Schema.Struct({ it: Schema.OptionFromNullOr(it) }),
      (item) => ({ it: random(2) ? Option.some(item()) : Option.none() })
    )
  ]
  return depth === 0 ? containers[0]() : pick(random, depth > 2 || random(2) === 0 ? leaves : containers)()
}

const zodSchemaOf = (random: Random, depth: number): Drawn<z.ZodType> => {
  if (depth > 0 && (depth > 2 || random(3) > 0)) {
    return pick(random, [
      oneOf<z.ZodType>(random, z.string(), "", "007", "é😀"),
      oneOf(random, z.number(), 0.1, 2 ** 64, 1e21, ...whole),
      oneOf(random, z.number().default(7), 1, undefined),
      oneOf(random, z.string().nullish(), "a", null, undefined),
      oneOf(random, z.string().transform((it) => it.length), "abc"),
      oneOf(random, z.coerce.date(), ...dates),
      oneOf(random, z.coerce.bigint(), 5n, 2n ** 63n),
      ...random(3) > 0 ? [] : [
        oneOf(random, z.date(), ...dates),
        oneOf(random, z.date().catch(dates[0]), dates[2]),
        oneOf(random, z.date().default(() => new Date(5)), undefined),
        oneOf(random, z.union([z.bigint(), z.coerce.number()]), 5n, 5),
        oneOf(random, z.union([z.date(), z.string().toLowerCase()]), dates[2], "a")
      ]
    ])
  }
  const [a, b] = [zodSchemaOf(random, depth + 1), zodSchemaOf(random, depth + 1)]
  const withoutUndefined = (it: object) =>
    Object.fromEntries(Object.entries(it).filter(([, part]) => part !== undefined))
  const object = {
    schema: z.object({ a: a.schema, b: b.schema }),
    value: () => withoutUndefined({ a: a.value(), b: b.value() })
  }
  return random(2) === 0
    ? object
    : { schema: z.array(object.schema), value: () => Array.from({ length: random(3) }, object.value) }
}

/** Unlike a deep comparison, this leaves out the caches of Effect's values. It shows each class. */
const shown = (value: unknown): unknown =>
  BigDecimal.isBigDecimal(value)
    ? [value.value, value.scale]
    : Option.isOption(value)
    ? ["Option", Option.toArray(value).map(shown)]
    : typeof value !== "object" || value === null || value instanceof Date || value instanceof Uint8Array
    ? value
    : [
      (value.constructor as { identifier?: string }).identifier,
      Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1).map(([key, it]) => [key, shown(it)])
    ]

const reasons = [
  "fits both|fits two",
  "the field is absent",
  "loses digits in a float",
  "doesn't fit the definition's|a whole number of",
  "sent as text",
  "would read another value",
  "can't be stored"
]

type Trial = readonly [codec: Codec.Codec<any>, value: () => unknown, expected: (value: unknown) => unknown]

const ofEffect = (make: (schema: Any) => Codec.Codec<any>) => (random: Random): Trial => {
  const { schema, value } = effectSchemaOf(random, 0, { count: 0 })
  return [make(schema), value, (it) => it]
}

const formats: Record<string, (random: Random) => Trial> = {
  JSON: ofEffect((schema) => Codec.json(schema)),
  Avro: ofEffect((schema) => Codec.avro(schema)),
  "Standard Schemas": (random) => {
    const { schema, value } = zodSchemaOf(random, 0)
    return [Codec.standard(schema), value, (it) => schema.parse(it)]
  }
}

const schemas = Number(process.env.VALUE_SCHEMAS ?? 150)

it.each(Object.keys(formats))("property: each value is refused, or arrives equal: %s", (format) => {
  const counts: Record<string, number> = { equal: 0 }
  const run = <A, E>(effect: Effect.Effect<A, E>) => Effect.runSyncExit(logs().within(effect))
  for (let seed = 1; seed <= schemas; seed++) {
    const [codec, makeValue, expected] = formats[format](seeded(seed))
    for (const value of Array.from({ length: 8 }, makeValue)) {
      const encoded = run(codec.encode(value))
      const reason = Exit.isSuccess(encoded)
        ? "equal"
        : reasons.find((it) => new RegExp(it).test(String(encoded.cause)))
      if (reason === undefined) assert.fail(`seed ${seed}: a valid value is refused: ${encoded}`)
      counts[reason] = (counts[reason] ?? 0) + 1
      if (!Exit.isSuccess(encoded)) continue
      const decoded = run(codec.decode(encoded.value, { schema: codec.schemaInfo }))
      if (Exit.isSuccess(decoded) && isDeepStrictEqual(shown(decoded.value), shown(expected(value)))) continue
      assert.fail(
        `seed ${seed}: ${inspect(value, { depth: 9 })} arrives as ${
          inspect(Exit.isSuccess(decoded) ? decoded.value : decoded, { depth: 9 })
        }`
      )
    }
  }
  console.log(format, counts)
  assert.isAbove(counts.equal, schemas * 4)
}, 600_000)
