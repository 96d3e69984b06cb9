/** `Codec.standard` leaves no default to its consumers that they would each make in another way. */
import { assert, describe, it, vi } from "@effect/vitest"
import { type } from "arktype"
import { Effect } from "effect"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"
import { type Change, eachLibrary } from "./libraries.ts"
import {
  type AnySchema,
  assertRefused,
  assertStored,
  passwordHash,
  randomId,
  row,
  same,
  seal,
  whyNotStarted
} from "./sending.ts"

const withId = { id: "random" }
const epoch = new Date(0)
const orId = (it: any): string => it ?? randomId()

describe.each(eachLibrary)("a default of %s", (_, library) => {
  const { list, literal, nullable, object, optional, pipe, preprocess, text, transform, withDefault } = library
  const id = withDefault(text, randomId)
  const event = object({ id })

  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["a function", event],
    ["a constant", object({ id: withDefault(text, "a") }), {}, { id: "a" }],
    ["for an undefined field", event, { id: undefined }],
    ["before a transform of its field", object({ id: withDefault(transform(text, seal), randomId) })],
    ["before a transform that renames it", transform(event, ({ id }) => ({ renamed: id }))],
    ["before a further schema", pipe(event, same, object({ id: text }))],
    ["in each item", list(event), [{}, { id: "a" }], [withId, { id: "a" }]],
    [
      "in a member",
      library.tagged(object({ tag: literal("a") }), object({ tag: literal("b"), id })),
      { tag: "b" },
      { tag: "b", ...withId }
    ],
    ["in another default", object({ meta: withDefault(event, () => ({})) }), {}, { meta: withId }],
    ["as a Date", object({ at: withDefault(library.coercedDate, () => new Date(0)) }), {}, { at: epoch }],
    ["where only a Date is accepted", object({ at: withDefault(library.date, () => new Date(0)) }), {}, { at: epoch }],
    ["as what a transform makes of null", object({ id: transform(nullable(text), orId) }), { id: null }],
    ["as what a preprocessor makes of null", object({ id: preprocess(orId, text) }), { id: null }],
    ["the same of undefined", object({ id: preprocess(orId, text) }), { id: undefined }],
    ["the same in a list", list(transform(nullable(text), orId)), [null, "a"], ["random", "a"]],
    ["the same before its object's transform", transform(object({ id: preprocess(orId, text) }), seal), { id: null }],
    [
      "the same as a Date",
      object({ at: transform(nullable(library.date), (it) => it ?? new Date(0)) }),
      { at: null },
      { at: epoch }
    ]
  ])("is stored: %s", (_, schema, value = {}, stored = withId) => assertStored(schema, value, stored))

  it("fails the send if it is a function that the field doesn't read back", async () => {
    const at = withDefault(library.unknown, () => new Date())
    await assertRefused(list(object({ id, at })), [{}], "the default of *.at can't be stored")
  })

  it.each<[string, Change]>([
    ["a value of another type", (it) => it === "yes"],
    ["a text that it would change again", (it) => `#${it}`],
    ["an instance", seal],
    ["undefined", (it) => it ?? undefined]
  ])(
    "is left to the consumers if a transform makes %s of null",
    (_, change) => assertStored(object({ a: transform(nullable(text), change) }), { a: null })
  )

  it("is left to the consumers if it is a constant after a function", () =>
    assertStored(preprocess(same, object({ plan: withDefault(text, "free") })), {}))

  it.each<[string, AnySchema, unknown, string]>([
    ["a preprocessor", preprocess(same, event), { id: "given" }, "id"],
    ["a transform", object({ a: pipe(text, JSON.parse, object({ b: event })) }), { a: `{"b":{}}` }, "a.b.id"],
    [
      "a preprocessor, where a transform renames it and another object has its name",
      preprocess(same, object({ id: text, line: transform(event, ({ id }) => ({ lineId: id })) })),
      { id: "a", line: {} },
      "line.id"
    ]
  ])("refuses the producer and the send if it is a function after %s", async (_, schema, value, path) => {
    const problem = `${path}: its default or fallback is a function and comes after`
    assert.include(whyNotStarted(schema), problem)
    await assertRefused(schema, value, problem)
  })

  it("refuses the producer for such a default in an optional field too", () => {
    assert.include(whyNotStarted(object({ a: optional(preprocess(same, event)) })), "a.id: its default")
  })

  it("is made once for each send, and the transform runs once", async () => {
    const [make, change] = [vi.fn(randomId), vi.fn(same)]
    const codec = Codec.standard(transform(object({ id: withDefault(text, make) }), change))
    make.mockClear()
    await Effect.runPromise(codec.encode(row))
    assert.deepStrictEqual([make.mock.calls.length, change.mock.calls.length], [1, 1])
  })
})

describe("a default or a fallback", () => {
  const id = z.string().default(randomId)
  const blankToAbsent = (it: string) => it || undefined

  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["as an output of zod 4", z.object({ id })],
    ["of zod/mini", mini.object({ id: mini._default(mini.string(), randomId) })],
    ["within optional", z.object({ id }).partial()],
    ["within optional, in an async schema", z.object({ id: id.refine(async () => true) }).partial()],
    ["within a union", z.object({ id: z.union([z.number(), id]) })],
    ["within an intersection", z.object({ id }).and(z.object({}))],
    ["for a listed key of a record", z.record(z.enum(["id"]), id)],
    ["for what a transform has emptied", z.object({ id: z.string().transform(blankToAbsent).default(randomId) }), {
      id: ""
    }],
    ["for null", v.object({ id: v.nullish(v.string(), randomId) }), { id: null }],
    ["that waits", v.objectAsync({ id: v.optionalAsync(v.string(), async () => randomId()) })],
    ["of a tuple's last item", type(["number", ["string", "=", randomId]]), [1], [1, "random"]],
    ["in place of a refused value", z.object({ id: z.string().catch(randomId) }), { id: 1 }],
    ["the same in zod 3", z3.object({ id: z3.string().catch(randomId) }), { id: 1 }],
    ["the same in valibot", v.object({ id: v.fallback(v.string(), randomId) }), { id: 1 }],
    ["in place of an absent field", v.object({ id: v.fallback(v.optional(v.string()), randomId) })],
    ["in place of an entity", z.object({ id: z.string().catch("none") }), { id: row }, { id: "none" }],
    ["in place of NaN", z.object({ n: z.number().catch(0) }), { n: NaN }, { n: 0 }],
    ["as what a transform makes of an absent field", z.object({ id: z.string().optional().transform(orId) })],
    ["the same in zod 3", z3.object({ id: z3.string().optional().transform(orId) })],
    ["the same of a preprocessor", z.object({ id: z.preprocess(orId, z.string()) })],
    ["the same before a further transform", z.object({ id: z.string().optional().transform(orId).transform(seal) })],
    ["the same of a member", z.object({ id: z.union([z.string(), z.undefined().transform(orId)]) })],
    ["the same if it waits", z.object({ id: z.string().optional().transform(async (it) => orId(it)) })],
    ["of an undefined field in valibot", v.object({ id: v.pipe(v.optional(v.string()), v.transform(orId)) }), {
      id: undefined
    }],
    ["as an absence", z.object({ n: z.number().optional().catch(() => undefined) }), { n: "a" }, {}]
  ])("is stored: %s", (_, schema, value = {}, stored = withId) => assertStored(schema, value, stored))

  it.each<[string, AnySchema, unknown?]>([
    ["a constant that the field refuses", z.object({ a: z.email().default("") })],
    ["a constant that a transform would change", z.object({ a: z.string().transform((it) => `#${it}`).default("a") })],
    ["a constant instance", z.object({ a: z.string().transform(seal).default(seal("a")) })],
    ["a constant Date", z.object({ a: z.date().default(epoch) })],
    ["the same in zod 3", z3.object({ a: z3.date().default(epoch) })],
    ["the same in valibot", v.object({ a: v.optional(v.date(), epoch) })],
    ["a constant fallback for an absent field", z.object({ a: z.date().catch(epoch) })],
    ["a constant fallback, since a later schema may know the value", z.object({ a: z.enum(["x"]).catch("x") }), {
      a: "y"
    }],
    ["a constant fallback after a preprocessor", z3.preprocess(same, z3.object({ a: z3.number().catch(0) }))],
    ["what valibot doesn't make of an absent key", v.object({ a: v.pipe(v.optional(v.string()), v.transform(orId)) })],
    ["what zod ignores for an absent key", z.object({ a: z.preprocess(orId, z.string().optional()) })],
    ["the same within a wrapper", z.object({ a: z.preprocess(orId, z.string().optional()).nullable() })],
    [
      "what an earlier member would read",
      z.object({ a: z.union([z.string().transform(seal), z.preprocess((it) => it ?? "none", z.string())]) }),
      { a: null }
    ],
    ["null in place of an absent field", z.object({ a: z.string().nullish().transform((it) => it ?? null) })],
    ["a fallback that optional skips", z.object({ a: z.string().catch(randomId).optional() })],
    ["a default that optional skips in zod 3", z3.object({ a: z3.string().default(randomId).optional() })],
    [
      "a fallback of valibot for what a transform has emptied",
      v.object({ a: v.fallback(v.pipe(v.string(), v.transform(blankToAbsent)), "x") }),
      { a: "" }
    ]
  ])("is not stored: %s", (_, schema, value = {}) => assertStored(schema, value))

  it.each<[string, z.ZodType]>([
    ["a text that the field refuses", z.email().default(() => "")],
    ["a text that a transform would change", z.string().transform((it) => `#${it}`).default(randomId)],
    ["an instance", z.string().transform(seal).default(() => seal("a"))],
    ["a Date that would become text", z.union([z.date(), z.string()]).default(() => new Date())],
    ["a Date that a fallback would replace", z.date().catch(epoch).default(() => new Date())],
    ["a fallback", z.date().nullable().catch(() => new Date())],
    ["within a constant", z.object({ b: z.unknown().default(() => new Date()) }).prefault({})]
  ])(
    "fails the send if it is a function that can't be stored: %s",
    (_, a) => assertRefused(z.object({ id, a }), {}, "the default of a can't be stored")
  )

  it("fails the send by its field if it throws or rejects", async () => {
    const fail = (): never => assert.fail(passwordHash)
    await assertRefused(z.object({ a: z.string().default(fail) }), {}, "a: a getter, a toJSON or a default threw")
    const waiting = v.optionalAsync(v.string(), async () => fail())
    await assertRefused(v.objectAsync({ a: waiting, b: waiting }), {}, "a: a getter, a toJSON or a default threw")
  })

  it("refuses the producer if it is a fallback with a function after a preprocessor", () => {
    assert.include(whyNotStarted(z.preprocess(same, z.object({ a: z.string().catch(randomId) }))), "a: its default")
  })
})

describe("a default behind a preprocessor, in a zod that doesn't show whether it is a function", () => {
  /** Before 4.7, one getter serves both kinds of default. */
  const schemaOf = (given: unknown) => {
    const field = z.unknown().default(0)
    Object.defineProperty(field._zod.def, "defaultValue", { get: () => typeof given === "function" ? given() : given })
    const schema = z.preprocess(same, z.object({ a: field }))
    Object.defineProperty(schema._zod, "version", { value: { major: 4, minor: 6, patch: 0 } })
    return schema
  }

  it.each([104857600, "00000000-0000-0000-0000-000000000000", "2024-06-20", Number.MAX_SAFE_INTEGER, "4915112345678"])(
    "is a constant: %s",
    (given) => assertStored(schemaOf(given), {})
  )

  const now = new Date()

  it.each([
    ["milliseconds", +now],
    ["seconds", Math.floor(+now / 1000)],
    ["nanoseconds", `${+now}000000`],
    ["a deadline in a year", +now + 365 * 86_400_000],
    ["a day", now.toJSON().slice(0, 10)],
    ["digits", now.toJSON().replaceAll(/\D/g, "")]
  ])("may be the time, and the error names the release that tells: %s", (_, time) => {
    assert.match(whyNotStarted(schemaOf(() => time)), /^a: its default .* zod 4\.7 ends that doubt/)
  })

  it("names no release in a zod that shows it", () => {
    assert.notInclude(whyNotStarted(z.preprocess(same, z.object({ a: z.number().default(Date.now) }))), "4.7")
  })
})
