/**
 * A consumer of `Codec.standard` reads what the library itself makes of the value. Otherwise the send warns or fails.
 */
import { assert, describe, it } from "@effect/vitest"
import { type } from "arktype"
import { Effect } from "effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { randomUUID } from "node:crypto"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"
import { decode, encode, warningsOf, whyNotEncoded } from "../golden.ts"
import { pick, type Random, seeded } from "../randomDefinitions.ts"

type AnySchema = StandardSchemaV1<any, any>

/** Sends the value three times. */
const send = (schema: AnySchema, value: unknown) => {
  const codec = Codec.standard(schema)
  const warnings = warningsOf(() => codec.encode(value), () => codec.encode(value))
  const hex = encode(codec, value)
  return { warnings, json: JSON.parse(Buffer.from(hex, "hex").toString()), back: decode(codec, hex) }
}

const [date, epoch] = [new Date("2024-02-29"), new Date(0)]

/** A schema, a valid value, and what becomes of the value if it doesn't arrive. */
type Leaf = readonly [schema: any, value: unknown, fate?: "text" | "refused"]

interface Library {
  readonly leaves: ReadonlyArray<Leaf>
  /** Has the fields `a` and `b`, and a default. It drops other keys. */
  readonly object: (a: any, b: any) => any
  readonly array: (item: any) => any
  readonly record: (item: any) => any
  readonly map: (schema: any, change: (value: any) => unknown) => any
}

const libraries: Record<string, Library> = {
  zod: {
    leaves: [
      [z.string().trim(), " x "],
      [z.number().catch(0), 2 ** 60],
      [z.coerce.date().catch(epoch), date],
      [z.coerce.bigint(), 2n ** 63n],
      [z.coerce.date().transform(Number), date],
      [z.union([z.date(), z.string()]), date, "text"],
      [z.unknown(), 5n, "text"],
      [z.object({ u: z.number().default(5), n: z.number() }).catch({ u: 0, n: 0 }), { u: undefined, n: 7 }],
      [z.date().catch(epoch), date, "refused"],
      [z.date().optional().catch(undefined), date, "refused"]
    ],
    object: (a, b) => z.object({ a, b, c: z.number().default(1) }),
    array: z.array,
    record: (item) => z.record(z.string(), item),
    map: (schema, change) => schema.transform(change)
  },
  valibot: {
    leaves: [
      [v.pipe(v.string(), v.trim()), " x "],
      [v.nullable(v.number(), 3), null],
      [v.pipe(v.unknown(), v.transform((it: any) => new Date(it))), date],
      [v.union([v.date(), v.string()]), date, "text"],
      [v.fallback(v.bigint(), 0n), 5n, "refused"]
    ],
    object: (a, b) => v.object({ a, b, c: v.optional(v.number(), 1) }),
    array: v.array,
    record: (item) => v.record(v.string(), item),
    map: (schema, change) => v.pipe(schema, v.transform(change))
  },
  ArkType: {
    leaves: [
      [type("string.numeric.parse"), "1.5"],
      [type("boolean"), true],
      [type("Date | string").pipe((it) => new Date(it)), date],
      [type("bigint | string"), 5n, "text"]
    ],
    object: (a, b) => type.raw({ "+": "delete", a, b, c: "number = 1" }),
    array: (item) => item.array(),
    record: (item) => type.raw({ "[string]": item }),
    map: (schema, change) => schema.pipe(change)
  }
}

interface Sample {
  readonly schema: AnySchema
  readonly value: unknown
  /** The value with the text of each part that arrives as text. */
  readonly arriving: unknown
  readonly fates: ReadonlyArray<Leaf[2]>
}

const sampleOf = (library: Library, random: Random, depth: number): Sample => {
  if (depth === 0) {
    const [schema, value, fate] = pick(random, library.leaves)
    const text = value instanceof Date ? value.toJSON() : String(value)
    return { schema, value, arriving: fate === "text" ? text : value, fates: [fate] }
  }
  const around = (count: number, schemaOf: (...parts: Array<any>) => any, valueOf: (...parts: Array<any>) => any) => {
    const parts = Array.from({ length: count }, () => sampleOf(library, random, random(depth)))
    return {
      schema: schemaOf(...parts.map((it) => it.schema)),
      value: valueOf(...parts.map((it) => it.value)),
      arriving: valueOf(...parts.map((it) => it.arriving)),
      fates: parts.flatMap((it) => it.fates)
    }
  }
  return pick(random, [
    () => around(2, library.object, (a, b) => ({ a, b })),
    () => around(2, library.object, (a, b) => ({ a, b, unknown: epoch })),
    () => around(1, library.array, (it) => [it, it]),
    () => around(1, library.record, (it) => ({ x: it, y: it })),
    () => around(1, (it) => library.map(it, (moved) => ({ moved })), (it) => it),
    () => around(1, (it) => library.map(it, (item) => new Map([[1, item]])), (it) => it)
  ])()
}

describe("the values of Codec.standard", () => {
  it.each(Object.entries(libraries))("property: are read back as %s parses them", (_, library) => {
    for (let seed = 1; seed <= Number(process.env.GENERATED_SCHEMAS ?? 200); seed++) {
      const { arriving, fates, schema, value } = sampleOf(library, seeded(seed), seed % 6)
      if (fates.includes("refused")) {
        assert.include(whyNotEncoded(Codec.standard(schema), value), "would read another value", `seed ${seed}`)
        continue
      }
      const { back, warnings } = send(schema, value)
      assert.deepStrictEqual(back, (schema["~standard"].validate(arriving) as any).value, `seed ${seed}`)
      assert.lengthOf(warnings, fates.filter((it) => it === "text").length, `seed ${seed}`)
    }
  }, 600_000)

  class Point {
    x = 1
  }

  it.each<[string, z.ZodType, unknown]>([
    ["a fallback that varies", z.date().catch(() => new Date()), date],
    ["a fallback of a whole list", z.array(z.date()).catch([]), [date]],
    ["beside an undefined field", z.object({ u: z.undefined(), n: z.number() }).catch({ u: undefined, n: 0 }), {
      u: undefined,
      n: 7
    }],
    ["beside a refused undefined field", z.strictObject({ d: z.date().catch(epoch) }), { u: undefined, d: date }],
    ["a URL", z.instanceof(URL).nullable().catch(null), new URL("https://example.com")]
  ])("are refused with the field's name if they would change: %s", (_, at, value) => {
    const codec = Codec.standard(z.object({ id: z.string().default(randomUUID), at }) as AnySchema)
    assert.include(whyNotEncoded(codec, { at: value }), "would read another value at at")
  })

  it.each<[string, AnySchema]>([
    ["zod 3", z3.lazy(() => z3.object({ at: z3.date().catch(epoch) }))],
    ["zod/mini", mini.object({ at: mini.catch(mini.date(), epoch) })],
    ["a field after a preprocessor", z.preprocess((it) => it, z.object({ at: z.date().catch(epoch) }))],
    ["a field's preprocessor", z.object({ at: z.preprocess((it) => it, z.date().transform(Number).catch(0)) })],
    ["a member", z.object({ at: z.union([z.null(), z.date().transform(Number).catch(0)]) })]
  ])("are refused for the fallback of %s", (_, schema) => {
    assert.include(whyNotEncoded(Codec.standard(schema), { at: date }), "would read another value")
  })

  const bigOrNumber = z.union([z.bigint(), z.coerce.number()])

  it.each<[string, AnySchema, unknown]>([
    ["a bigint that becomes a number", bigOrNumber, 5n],
    ["a changed text", z.union([z.date(), z.string().toLowerCase()]), date],
    ["a morph", type("unknown").pipe((it) => it instanceof Date ? it : null), date],
    [
      "another member of a union",
      z.union([z.object({ d: z.date(), n: z.number() }), z.object({ d: z.coerce.date() })]),
      { d: date, n: 1 }
    ],
    [
      "beside a catch in another object's field of that name",
      z.object({ n: bigOrNumber, a: z.object({ n: z.number().catch(0) }) }),
      { n: 5n, a: { n: 1 } }
    ],
    ["beside a catch", z.object({ n: bigOrNumber, d: z.coerce.date().catch(epoch) }), { n: 5n, d: date }]
  ])("are refused if JSON changes a Date or a bigint: %s", (_, schema, value) => {
    assert.include(whyNotEncoded(Codec.standard(schema), value), "would read another value")
  })

  it("are refused if a fallback would replace an instance", () => {
    const codec = Codec.standard(z.object({ at: z.instanceof(Point).nullable().catch(null) }))
    assert.include(whyNotEncoded(codec, { at: new Point() }), "at: the schema takes an instance")
  })

  it("are refused if another member would read them without an undefined field", () => {
    const codec = Codec.standard(z.union([z.object({ u: z.unknown(), n: z.number() }), z.object({})]))
    assert.include(whyNotEncoded(codec, { u: undefined, n: 3 }), "would read another value")
  })

  it.each<[string, AnySchema, unknown]>([
    ["a label", z.union([z.date(), z.string()]).transform((it) => `at ${it}`), date],
    ["a flag", z.coerce.boolean(), 0n],
    [
      "beside a fallback",
      v.object({ d: v.pipe(v.unknown(), v.transform((it) => `at ${it}`)), n: v.fallback(v.number(), 0) }),
      { d: date, n: 1 }
    ]
  ])("are sent with one warning if the schema makes something else of their text: %s", (_, schema, value) => {
    assert.match(send(schema, value).warnings.join("\n"), /^.* is read differently from JSON.*$/)
  })

  it.each<[string, AnySchema]>([
    ["a second schema", z.union([z.date(), z.iso.datetime()]).pipe(z.coerce.date())],
    ["a member", z3.union([z3.instanceof(Date), z3.string().transform((it) => new Date(it))])],
    ["a preprocessor before a fallback", z.preprocess((it) => new Date(it as string), z.date().catch(epoch))]
  ])("are sent without a warning if the text of a Date is converted by %s", (_, schema) => {
    assert.deepInclude(send(schema, date), { back: date, warnings: [] })
  })

  it("are refused with all their problems beside many flat unions", () => {
    const flat = Array.from({ length: 20 }, (_, i) => [`f${i}`, z.union([z.string(), z.number()]).optional()])
    const codec = Codec.standard(z.object({ a: z.string(), b: z.string(), ...Object.fromEntries(flat) }) as AnySchema)
    assert.match(whyNotEncoded(codec, {}), /a: is missing; b: is missing$/)
  })

  const numbers = v.fallback(v.array(v.number()), (it: any) => it.value.filter(Number.isFinite))

  it.each<[string, AnySchema]>([
    ["valibot", numbers],
    ["valibot, before a check", v.pipe(numbers, v.minLength(100))],
    ["valibot, chosen by the input", v.lazy((input) => Array.isArray(input) ? numbers : v.null())],
    ["zod", z.array(z.number()).catch((it) => [it.issues.length])],
    ["zod, with a rest parameter", z.array(z.number()).catch((...all) => [all[0].issues.length])],
    ["zod 3", z3.array(z3.number()).catch((it) => [it.error.issues.length])]
  ])("reach a fallback's callback whole in a large message: %s", (_, schema) => {
    const input = Array.from({ length: 10_000 }, (_, i) => i % 500 === 3 ? null : i)
    const read = decode(Codec.standard(schema), Buffer.from(JSON.stringify(input)).toString("hex"))
    assert.deepStrictEqual(read, (schema["~standard"].validate(input) as any).value)
  })

  it.effect("are compared for an async schema too", () =>
    Effect.gen(function*() {
      const codec = Codec.standard(z.date().catch(epoch).refine(async () => true))
      assert.include((yield* Effect.flip(codec.encode(date))).message, "would read another value")
    }))

  it("are sent beside parts that vary", () => {
    const random = seeded(1)
    const schema = z.object({
      at: z.coerce.date().transform(Number),
      id: z.string().default(randomUUID),
      coin: z.number().default(() => random(2)),
      list: z.array(z.number()).default(() => Array.from({ length: random(3) }, () => random(2)))
    })
    for (let i = 0; i < 100; i++) assert.isEmpty(send(schema, { at: date }).warnings)
  })

  it("are sent if the schema takes only their JSON", () => {
    assert.deepInclude(send(z.iso.datetime(), date), { back: date.toJSON(), warnings: [] })
  })

  it("are sent without the fields that their class keeps out of JSON", () => {
    class User {
      name = "a"
      password = "s"
      toJSON() {
        return { name: this.name, more: 1 }
      }
    }
    const schema = z.object({ name: z.string(), password: z.string() }).partial()
    assert.deepInclude(send(schema, new User()), { json: { name: "a" }, warnings: [] })
  })

  class Invoice {
    net = 10
    currency = "CHF"
    get gross() {
      return this.net * 1.2
    }
    get note(): string | undefined {
      return undefined
    }
    toJSON() {
      return { net: this.net }
    }
  }

  it.each<[string, AnySchema, string?]>([
    ["a required getter", z.object({ gross: z.number() })],
    ["an optional one", z3.object({ gross: z3.number().optional() })],
    ["one with a default", v.object({ gross: v.optional(v.number(), 0) })],
    ["the same in ArkType", type({ gross: "number = 0" })],
    ["one with a fallback", z.object({ gross: z.number().catch(0) })],
    [
      "one that a preprocessor gets",
      z.preprocess((it) => it, z.object({ net: z.number(), gross: z.number().optional() }))
    ],
    ["a field that a default would replace", z.object({ currency: z.string().default("EUR") }), "currency"]
  ])("are refused if their toJSON leaves out %s", (_, schema, field = "gross") => {
    assert.match(whyNotEncoded(Codec.standard(schema), new Invoice()), RegExp(`${field}: .*its toJSON leaves it out`))
  })

  it("are sent if their toJSON leaves out only an undeclared getter, or one without a value", () => {
    const schema = z.object({ net: z.number(), note: z.string().default("none") })
    assert.deepStrictEqual(send(schema, new Invoice()).json, { net: 10, note: "none" })
  })

  class Counter extends Point {
    readonly #n = 5
    get n() {
      return this.#n
    }
    get next() {
      return new Counter()
    }
    get at() {
      return date
    }
  }

  it.each<[string, AnySchema, unknown]>([
    ["zod", z.object({ n: z.number().default(0) }), { n: 5 }],
    ["zod 3", z3.object({ n: z3.number() }), { n: 5 }],
    ["valibot", v.object({ n: v.optional(v.number(), 0) }), { n: 5 }],
    ["ArkType", type({ n: "number = 0" }), { n: 5 }],
    ["within a getter", z.object({ next: z.object({ at: z.coerce.date() }) }), { next: { at: date } }],
    ["not by another object's field", z.looseObject({ other: z.object({ n: z.number() }).optional() }), { x: 1 }]
  ])("keep the getters that the schema reads: %s", (_, schema, back) => {
    assert.deepInclude(send(schema, new Counter()), { back, warnings: [] })
  })

  const endless: z.ZodType = z.object({ x: z.number(), next: z.lazy(() => endless).optional() })

  it.each([
    ["at: this string is refused", z.object({ x: z.number(), at: z.number().optional() })],
    ["has no end", endless]
  ])(
    "are refused if a getter can't be stored: %s",
    (words, schema) => assert.include(whyNotEncoded(Codec.standard(schema as AnySchema), new Counter()), words)
  )

  it("are sent if a fallback replaces only the original value, and not its JSON", () => {
    const items = [{ at: date, version: 3 }]
    const listOf = (fields: z.ZodRawShape): AnySchema => z.object({ items: z.array(z.object(fields)).catch([]) })
    const ofValibot = v.object({ items: v.fallback(v.array(v.object({ at: v.string() })), []) })
    for (const schema of [listOf({ at: z.string() }), ofValibot]) {
      assert.deepInclude(send(schema, { items }), { back: { items: [{ at: date.toJSON() }] }, warnings: [] })
    }
    assert.deepStrictEqual(send(listOf({ at: z.string().transform(Date.parse) }), { items }).back, {
      items: [{ at: +date }]
    })
    const mixed = Codec.standard(listOf({ at: z.string(), to: z.date().catch(epoch) }))
    assert.include(whyNotEncoded(mixed, { items: [{ at: date, to: date }] }), "another value at items.0.to")
  })

  it("are stored as they were given, although the schema changes its argument", () => {
    const schema = z.preprocess((it: any) => (it.n++, it), z.object({ n: z.number() }))
    assert.deepInclude(send(schema, Object.freeze({ n: 1 })), { json: { n: 1 }, back: { n: 2 } })
  })

  it("get one warning if the codec could not decode them", () => {
    const codec = Codec.standard(z.array(z.number()), { maxDecodedSize: 1000 })
    const sending = (length: number) => () => codec.encode(Array.from({ length }, () => 1))
    assert.isEmpty(warningsOf(sending(100)))
    const warnings = warningsOf(sending(10_000), sending(200))
    assert.lengthOf(warnings, 1)
    assert.include(warnings[0], "raise maxDecodedSize")
  })
})
