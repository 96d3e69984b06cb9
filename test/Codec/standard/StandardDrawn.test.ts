/** For drawn schemas, `Codec.standard` stores no unread key, and two consumers read equal values. */
import { assert, describe, it } from "@effect/vitest"
import { z } from "zod"
import { memoize } from "../../../src/Codec/effectSchema/members.ts"
import { pick, type Random, seeded } from "../randomDefinitions.ts"
import {
  camelCase,
  camelCaseInPlace,
  clean,
  Decimal,
  passwordHash,
  price,
  priced,
  randomId,
  row,
  seal,
  send,
  shown,
  snakeClean,
  snakeRow,
  user,
  withoutBlanks,
  withoutIds
} from "./sending.ts"

interface Sample {
  readonly schema: z.ZodType
  /** The value, with undeclared keys or without. Those that a transform reads are in both. */
  readonly value: (isDirty: boolean) => unknown
  /** Whether the output has a `Sealed`. */
  readonly isSealed?: boolean | undefined
  /** Whether a transform gets undeclared keys, and makes an output that can't be compared. */
  readonly mayFail?: boolean | undefined
}

const leaves: ReadonlyArray<Sample> = [
  { schema: z.string(), value: () => "a" },
  { schema: z.coerce.date(), value: () => new Date(5) },
  { schema: z.number().optional(), value: () => undefined },
  { schema: z.number().default(1), value: () => undefined },
  { schema: z.string().default(randomId), value: () => undefined },
  { schema: z.string().default(randomId), value: () => "given" },
  {
    schema: z.preprocess(
      (it: any) => ({ slug: it.title ?? it.slug }),
      z.object({ title: z.string().default("untitled"), slug: z.string().default(randomId) })
    ),
    value: () => ({})
  },
  {
    schema: z.preprocess((it) => it, z.object({ id: z.string() })),
    value: (isDirty) => ({ id: "a", ...isDirty ? { _id: "a" } : {} })
  },
  { schema: z.string().transform((it) => `#${it}`).prefault(randomId), value: () => undefined },
  { schema: z.string().default(randomId).transform((it) => new Decimal(it)), value: () => undefined },
  { schema: z.string().default(randomId).transform(seal), value: () => undefined, isSealed: true },
  { schema: z.string().transform((it) => new Decimal(it)), value: () => "1.5" },
  { schema: price, value: () => "1.5", isSealed: true }
]

const sampleOf = (random: Random, depth: number): Sample => {
  const fieldOf = () => depth === 0 || random(3) === 0 ? pick(random, leaves) : sampleOf(random, depth - 1)
  const [a, b] = [fieldOf(), fieldOf()]
  // The names are also those of declared fields elsewhere, and those that a transform gives.
  const extra = { [pick(random, ["passwordHash", "renamed", "other"])]: pick(random, [passwordHash, row]) }
  const fields = { a: a.schema, b: b.schema }
  const object = z.object(fields)
  const value = (isDirty: boolean) =>
    Object.fromEntries(
      Object.entries({ ...isDirty ? extra : {}, a: a.value(isDirty), b: b.value(isDirty) }).filter(([, it]) =>
        it !== undefined
      )
    )
  const base = { value, isSealed: a.isSealed || b.isSealed, mayFail: a.mayFail || b.mayFail }
  const open = { ...base, mayFail: base.mayFail || base.isSealed }
  const rename = (it: any) => ({ renamed: it.a, b: it.b })
  return pick<() => Sample>(random, [
    () => ({ ...base, schema: object }),
    () => ({ ...base, schema: object.transform(rename) }),
    () => ({ ...base, schema: object.transform((it) => new Decimal(it)) }),
    () => ({ ...base, schema: object.transform(seal), isSealed: true }),
    () => ({ ...base, schema: z.lazy(() => object).nullable().refine(() => true) }),
    () => ({ ...base, schema: z.array(object), value: (isDirty) => [value(isDirty), value(false)] }),
    () => ({
      ...base,
      schema: z.record(z.string(), object).transform((it) => new Map(Object.entries(it))),
      value: (isDirty) => ({ x: value(isDirty) })
    }),
    () => ({ ...base, schema: z.union([z.object({ n: z.number(), other: z.unknown() }), object]) }),
    () => ({
      ...base,
      schema: z.discriminatedUnion("tag", [
        z.object({ tag: z.literal("x"), other: z.unknown() }),
        object.extend({ tag: z.literal("y") })
      ]),
      value: (isDirty) => ({ ...value(isDirty), tag: "y" })
    }),
    () => ({ ...open, schema: z.looseObject(fields).transform(rename) }),
    () => ({
      ...open,
      schema: z.looseObject(fields).transform((it) => ({ ...it, b: undefined, moved: it })).transform((it) =>
        rename(it.moved)
      )
    }),
    () => ({
      ...open,
      schema: z.looseObject(fields).transform((it) => ({ ...rename(it), unit: it.legacy })),
      value: (isDirty) => ({ ...value(isDirty), legacy: "read" })
    })
  ])()
}

describe("the schemas of zod", () => {
  it("property: store no undeclared key that no transform reads, and give two readers zod's own output", async () => {
    const count = Number(process.env.GENERATED_SCHEMAS ?? 300)
    let refusals = 0
    for (let seed = 1; seed <= count; seed++) {
      const { mayFail, schema, value } = sampleOf(seeded(seed), seed % 3)
      const { error, first, second, text } = await send(schema, value(true))
      const about = `seed ${seed}: ${text ?? error}`
      if (error !== undefined) {
        assert.isTrue(mayFail, about)
        assert.match(error, /the key \S*(passwordHash|renamed|other|legacy), and the codec can't tell/, about)
        refusals++
        continue
      }
      assert.notInclude(text, passwordHash, about)
      assert.strictEqual(first, second, about)
      assert.strictEqual(withoutIds(first), withoutIds(shown(schema.parse(value(true)))), about)
      for (const isDirty of [false, true]) {
        assert.strictEqual(withoutIds(text), withoutIds((await send(schema, value(isDirty))).text!), about)
      }
    }
    assert.isBelow(refusals, count / 4)
  }, 600_000)
})

/** A schema behind a renaming, for the constant that its defaults have in one release of a service. */
const renamedSampleOf = (random: Random, depth: number): { schemaOf: (n: number) => z.ZodType; value: unknown } => {
  const leafOf = () => ({
    schemaOf: pick<(n: number) => z.ZodType>(random, [
      (n) => z.number().default(n),
      (n) => z.number().default(() => n),
      (n) => z.number().prefault(n),
      (n) => z.coerce.number().default(n)
    ]),
    value: pick(random, [undefined, 1, 7])
  })
  const [a, b] = [leafOf(), depth === 0 ? leafOf() : renamedSampleOf(random, depth - 1)]
  // The default of an absent field can't be stored if a transform behind the renaming hides it.
  const isGiven = a.value !== undefined
  const change = pick<(it: any) => unknown>(
    random,
    isGiven ? [(it) => it, String, (it) => new Decimal(it)] : [(it) => it]
  )
  const objectOf = (n: number) =>
    z.object({
      taxRate: a.schemaOf(n).transform(change),
      theRest: b.schemaOf(n),
      eventId: z.string().default(randomId)
    })
  const value = { tax_rate: a.value, the_rest: b.value, password_hash: passwordHash }
  return random(2) === 0
    ? { schemaOf: objectOf, value }
    : { schemaOf: (n) => z.array(objectOf(n)), value: [value, value] }
}

const deepCamelCase = (it: any): unknown =>
  Array.isArray(it)
    ? it.map(deepCamelCase)
    : typeof it === "object"
    ? camelCase(Object.fromEntries(Object.entries(it).map(([key, part]) => [key, deepCamelCase(part)])))
    : it

describe("the schemas of zod behind a renaming", () => {
  it("property: give the sender's output to a reader whose defaults have changed", async () => {
    for (let seed = 1; seed <= Number(process.env.GENERATED_SCHEMAS ?? 100); seed++) {
      const { schemaOf, value } = renamedSampleOf(seeded(seed), seed % 3)
      const [sender, reader] = [1, 2].map((n) => z.preprocess(deepCamelCase, schemaOf(n)))
      // An earlier value has the same keys, and none that equals a default.
      await send(sender, JSON.parse(JSON.stringify(value), (_, it) => it === 1 ? 7 : it))
      const { error, first, text } = await send(sender, value)
      const about = `seed ${seed}: ${text ?? error}`
      assert.isUndefined(error, about)
      assert.notInclude(text, passwordHash, about)
      assert.strictEqual(shown(reader.parse(JSON.parse(text!))), first, about)
      assert.strictEqual(withoutIds(first!), withoutIds(shown(sender.parse(value))), about)
    }
  }, 600_000)
})

const preferVat = (it: any) => ({ ...it, taxRate: it.vat ?? it.taxRate })
const moveVat = ({ vat, ...it }: any) => ({ taxRate: vat, ...it })

const preprocessors: ReadonlyArray<(it: any) => unknown> = [
  (it) => it,
  camelCase,
  deepCamelCase,
  async (it) => camelCase(it),
  preferVat,
  (it) => ({ taxRate: it.tax_rate, theRest: it.theRest }),
  (it) => ({ taxRate: 19, ...it }),
  moveVat
]

/** A field's schema, and the values that it may be given. */
const preprocessedFields: ReadonlyArray<readonly [z.ZodType, ...Array<unknown>]> = [
  [z.number(), 7],
  [z.number().optional(), undefined, 7],
  [z.number().default(19), undefined, 7, 19],
  [z.number().catch(19), undefined, 7, 19, "7"],
  [z.number().transform((it) => new Decimal(it)), 7],
  [z.number().optional().transform(() => 0), undefined, 7, 0],
  [z.string().default(randomId), undefined, "given"],
  [z.string().nullish().transform((it) => it ?? randomId()), undefined, null, "given"],
  [z.string().transform((it) => it || undefined).default(randomId), undefined, "", "given"],
  [z.array(priced.extend({ id: z.string().default(randomId) })), [], [row, clean]],
  [priced.default({ price: "0" }), undefined, row, { price: "0" }],
  [priced.loose(), row],
  [z.unknown(), 7, row],
  [z.record(z.string(), z.string()), row],
  [z.discriminatedUnion("t", [priced.extend({ t: z.literal(1) }), z.object({ t: z.literal(2) })]), { ...row, t: 2 }]
]

describe("the schemas of zod behind a function that replaces a value", () => {
  it("property: give two readers zod's own output", async () => {
    for (let seed = 1; seed <= Number(process.env.GENERATED_SCHEMAS ?? 100); seed++) {
      const random = seeded(seed)
      const [title, slug] = [0, 1].map(() => z.string().default(pick(random, [() => "constant", randomId])))
      const fields = z.object({ title, slug })
      const [schema, value] = pick<readonly [z.ZodType, unknown]>(random, [
        [z.preprocess((it) => it || undefined, slug), ""],
        [z.preprocess((it) => [it].flat(), z.array(fields)), { passwordHash }],
        [z.preprocess((it: any) => ({ ...it, slug: it.slug || undefined }), fields), { slug: "", passwordHash }],
        [z.preprocess((it: any) => ({ ...it, slug: it.isNew ? it.slug : "old" }), fields), { isNew: 1, passwordHash }]
      ])
      const { error, first, second, text } = await send(z.object({ part: schema }), { part: value })
      const about = `seed ${seed}: ${text ?? error}`
      assert.isUndefined(error, about)
      assert.notInclude(text, passwordHash, about)
      assert.strictEqual(first, second, about)
      assert.strictEqual(withoutIds(first!), withoutIds(shown({ part: schema.parse(value) })), about)
    }
  }, 600_000)
})

describe("the schemas of zod between a preprocessor and a transform", () => {
  it("property: store no key that the transform drops, and give two readers zod's own output", async () => {
    for (let seed = 1; seed <= Number(process.env.GENERATED_SCHEMAS ?? 200); seed++) {
      const random = seeded(seed)
      const prepare = pick(random, [camelCase, camelCaseInPlace, withoutBlanks])
      const [secret, hidden] = pick<readonly [z.ZodType, unknown]>(random, [
        [z.string(), passwordHash],
        [z.object({ token: z.string() }), { token: passwordHash }],
        [z.array(z.string()), [passwordHash]]
      ])
      const [eventId, ...ids] = pick<readonly [z.ZodType, ...Array<unknown>]>(random, [
        [z.string().optional(), undefined, "", "given"],
        [z.string().default(randomId), undefined, "", "given"],
        [z.string().nullish().transform((it) => it ?? randomId()), undefined, null, "given"]
      ])
      const object = user.extend({
        theSecret: pick(random, [secret.optional(), secret.nullish(), secret.default("")]),
        plan: z.string().default("free"),
        eventId
      })
      const end = ({ theSecret: _secret, ...it }: any) => ({ ...it, eventId: it.eventId || randomId(), n: 1 })
      const part = pick(random, [
        z.preprocess(prepare, object).transform(end),
        z.preprocess(prepare, object.transform(end)),
        z.any().transform(prepare).pipe(object).transform(end)
      ])
      const fields = {
        ...pick(random, [snakeRow, snakeClean]),
        [pick(random, ["theSecret", "the_secret"])]: hidden,
        plan: pick(random, [undefined, "", "pro"]),
        [pick(random, ["eventId", "event_id"])]: pick(random, ids)
      }
      const [schema, value] = random(2) === 0 ? [part, fields] : [z.object({ part }), { part: fields }]
      const { error, first, second, text } = await send(schema, value)
      const about = `seed ${seed}: ${shown(value)}: ${text ?? error}`
      assert.isUndefined(error, about)
      assert.notInclude(text, passwordHash, about)
      assert.strictEqual(first, second, about)
      assert.strictEqual(withoutIds(first!), withoutIds(shown(schema.parse(structuredClone(value)))), about)
    }
  }, 600_000)
})

/** A function, the schema after it, and a few values, which often have the same keys. */
const preprocessedSampleOf = (random: Random) => {
  const [[taxRate, ...rates], [theRest, ...rests]] = [0, 1].map(() => pick(random, preprocessedFields))
  const prepare = pick(random, preprocessors)
  const later: z.ZodType<any, any> = pick(random, [z.object, z.object, z.looseObject])({ taxRate, theRest })
  const valueOf = () => ({
    [pick(random, ["taxRate", "tax_rate"])]: pick(random, rates),
    vat: pick(random, [undefined, 7, 19]),
    [pick(random, ["theRest", "the_rest"])]: pick(random, rests),
    password_hash: pick(random, [undefined, passwordHash])
  })
  const isNested = random(2) === 0
  const outerOf = memoize((part: z.ZodType) => z.object({ part }))
  const outcomeOf = async (part: z.ZodType, fields: ReturnType<typeof valueOf>) => {
    // A key that is read and changes nothing may be stored or not. The output shows whether it was needed.
    const isVatSpare = [preferVat, moveVat].includes(prepare) &&
      (fields.taxRate !== undefined || taxRate instanceof z.ZodCatch)
    const { error, first, second, text } = await (isNested ? send(outerOf(part), { part: fields }) : send(part, fields))
    const json = text && JSON.parse(withoutIds(text), (key, it) => key === "vat" && isVatSpare ? undefined : it)
    const output = text && (await part.parseAsync(isNested ? JSON.parse(text).part : JSON.parse(text)))
    return { error, isEqual: first === second, json, output: output && withoutIds(shown(output)) }
  }
  // A z.codec leaves every value to the separate trials.
  const same = (it: any) => it
  const byTrials = (schema: z.ZodType<any, any>, first: z.ZodType = z.transform(prepare)) =>
    z.codec(first, schema, { decode: same, encode: same })
  return { byTrials, isNested, later, outcomeOf, prepare, values: Array.from({ length: 4 }, valueOf) }
}

describe("the one trial for a preprocessor", () => {
  const seeds = Number(process.env.GENERATED_SCHEMAS ?? 150)

  it("property: stores what the separate trials store", async () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const { byTrials, later, outcomeOf, prepare, values } = preprocessedSampleOf(seeded(seed))
      const union = z.union([z.object({ other: z.string() }), later])
      const [schema, ...references] = [
        [z.preprocess(prepare, later), byTrials(later)],
        [z.preprocess(prepare, later).refine(() => true), byTrials(later)],
        // The one trial treats these two as a plain preprocessor, and the separate trials may store a field in place of its key.
        [z.any().transform(prepare).pipe(later), byTrials(later, z.any().transform(prepare)), byTrials(later)],
        [z.preprocess(prepare, union), byTrials(union), byTrials(later)]
      ][seed % 4]
      for (const value of values) {
        // Behind a z.codec, a default hides that the function has discarded a declared key. So it gets the value without that key.
        const isDiscarded = value.taxRate != null && value.taxRate !== "" &&
          (await prepare({ taxRate: 1 }) as typeof value).taxRate === undefined
        const outcome = await outcomeOf(schema, value)
        const given = isDiscarded && !outcome.error?.includes("doesn't fit") ? { ...value, taxRate: undefined } : value
        const expected = await Promise.all(references.map((it) => outcomeOf(it, given)))
        assert.includeDeepMembers(expected, [outcome], `seed ${seed}: ${shown(value)}`)
      }
    }
  }, 600_000)

  const ends: ReadonlyArray<(it: any) => unknown> = [
    (it) => ({ ...it, sum: 1 }),
    (it) => new Decimal(it),
    ({ theRest }) => ({ theRest }),
    (it) => (delete it.theRest, it),
    (it) => ({ ...it, theRest: it.theRest ?? randomId() })
  ]

  it("property: before a transform, stores no further undeclared key, and gives the same output", async () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const random = seeded(seed)
      const { byTrials, isNested, later, outcomeOf, prepare, values } = preprocessedSampleOf(random)
      const end = pick(random, ends)
      const [schema, reference] = seed % 2 === 0
        ? [z.preprocess(prepare, later).transform(end), byTrials(later).transform(end)]
        : [z.preprocess(prepare, later.transform(end)), byTrials(later.transform(end))]
      const undeclaredIn = (json: any) => Object.keys(isNested ? json.part : json).filter((it) => !/[A-Z]/.test(it))
      for (const value of values) {
        const [got, expected] = [await outcomeOf(schema, value), await outcomeOf(reference, value)]
        const about = `seed ${seed}: ${shown({ value, got, expected })}`
        if (expected.error !== undefined) continue
        assert.isUndefined(got.error, about)
        assert.strictEqual(got.output, expected.output, about)
        assert.isTrue(got.isEqual || !expected.isEqual, about)
        assert.includeMembers(undeclaredIn(expected.json), undeclaredIn(got.json), about)
      }
    }
  }, 600_000)
})
