/** A `Date` or a `bigint` arrives where a schema accepts nothing else, and a text that the schema accepts stays a text. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { z } from "zod"
import * as mini from "zod/mini"
import * as Codec from "../../../src/Codec.ts"
import { warningsOf } from "../golden.ts"
import { eachLibrary } from "./libraries.ts"
import { type AnySchema, assertRefused, same, send, shown, whyNotStarted } from "./sending.ts"

const [at, epoch] = [new Date("2024-02-29T10:15:30.123Z"), new Date(0)]
const iso = at.toJSON()

const assertArrives = async (schema: AnySchema, value: unknown) => {
  const { error, first } = await send(schema, value)
  assert.strictEqual(whyNotStarted(schema), "")
  assert.strictEqual(first ?? error, shown((await schema["~standard"].validate(value) as { value: unknown }).value))
}

const reading = (schema: AnySchema, json: unknown) => Codec.standard(schema).decode(Buffer.from(JSON.stringify(json)))
const read = (schema: AnySchema, json: unknown) => Effect.runSync(reading(schema, json))
const whyNotRead = (schema: AnySchema, json: unknown) => Effect.runSync(Effect.flip(reading(schema, json))).message

describe.each(eachLibrary)("with %s", (_, library) => {
  const { list, literal, nullable, number, object, optional, text, transform, union } = library

  describe.each([["a Date", library.date, at], ["a bigint", library.bigint, -(2n ** 63n)]])("%s", (_, leaf, a) => {
    const tagged = library.tagged(object({ tag: literal("x"), a: leaf }), object({ tag: literal("y"), a: text }))

    it.each<[string, AnySchema, unknown?]>([
      ["alone", leaf, a],
      ["as a required field", object({ a: leaf })],
      ["as a nullable field", object({ a: nullable(leaf) })],
      ["as an optional field", object({ a: optional(leaf) })],
      ["in a list", list(leaf), [a, a]],
      ["in a tuple", library.tuple(text, leaf), [iso, a]],
      ["in a record", library.record(leaf)],
      ["as a member", object({ a: union(number, leaf) })],
      ["beside a literal", object({ a: union(literal("never"), leaf) })],
      ["in a member with a tag", list(tagged), [{ tag: "x", a }, { tag: "y", a: iso }, { tag: "y", a: "1" }]],
      ["in a member without a tag", union(library.loose({ b: leaf }), library.loose({ a: leaf }))],
      [
        "in each of two members that may fit",
        union(library.loose({ a: leaf, b: list(text) }), library.loose({ a: leaf, b: list(number) })),
        { a, b: [1] }
      ],
      ["in a side of an intersection", library.both(library.loose({ b: text }), library.loose({ a: leaf })), {
        a,
        b: iso
      }],
      ["before a transform", object({ a: transform(nullable(leaf), (it) => typeof it) })],
      ["before its object's transform", transform(object({ a: leaf }), (it) => typeof it.a)]
    ])("arrives %s, without a warning", async (_, schema, value = { a }) => {
      await assertArrives(schema, value)
      assert.isEmpty(warningsOf(() => Codec.standard(schema).encode(value)))
    })
  })

  it.each(["2024-02-29", "2024-02-30T00:00:00.000Z", "2024-02-29T10:15:30Z", "1", ""])(
    "%j is not the text of a Date",
    (json) => assert.include(whyNotRead(library.date, json), "this string is refused")
  )

  it.each(["", "007", "-0", "0x10", " 1", "1.0"])(
    "%j is not the text of a bigint",
    (json) => assert.include(whyNotRead(library.bigint, json), "this string is refused")
  )

  it.each<[string, AnySchema, unknown]>([
    ["another member", object({ a: union(library.date, text) }), { a: iso }],
    ["another member's field", union(library.loose({ a: library.date }), library.loose({ a: text })), { a: iso }],
    [
      "a preprocessor",
      object({ a: library.preprocess((it) => new Date(typeof it === "string" ? 0 : 1), library.date) }),
      { a: epoch }
    ],
    ...library.withFallback === undefined ? [] : [
      ["a fallback", object({ a: library.withFallback(library.date, epoch) }), { a: epoch }],
      ["a member without that field", union(object({ a: library.date }), object({})), {}]
    ] as Array<[string, AnySchema, unknown]>
  ])("a stored text keeps its meaning if %s accepts it", (_, schema, value) => {
    assert.deepStrictEqual(read(schema, { a: iso }), value)
  })
})

describe("a Date", () => {
  const comment: z.ZodType = z.object({ at: z.date(), replies: z.lazy(() => z.array(comment)) })
  const next = z.lazy((): z.ZodType => node).optional()
  const node = z.union([
    z.object({ a: z.string().min(2), at: z.date(), next }),
    z.object({ a: z.string(), at: z.date(), next })
  ])

  it.each<[string, AnySchema, unknown]>([
    ["zod/mini", mini.object({ at: mini.nullable(mini.date()) }), { at }],
    ["instanceof", z.instanceof(Date), at],
    ["a year of six digits", z.date(), new Date(8.64e15)],
    ["a check that waits", z.date().refine(async (it) => it.getTime() > 0), at],
    ["a schema that contains itself", comment, { at, replies: [{ at, replies: [] }] }],
    ["a default that stays unused", z.object({ at: z.date().default(epoch) }), { at }],
    ["a transform before a default", z.object({ at: z.date().transform(Number).default(0) }), { at }]
  ])("arrives with %s", (_, schema, value) => assertArrives(schema, value))

  it("takes no doubled work at each level of a recursive union", () => {
    const nest = (depth: number): object => depth === 0 ? { a: "ab", at } : { a: "ab", at, next: nest(depth - 1) }
    assert.deepStrictEqual(read(node, nest(60)), nest(60))
  })

  it("is checked as a Date", () =>
    assertRefused(z.object({ at: z.date().max(epoch) }), { at }, "at: this Date is refused"))

  it("is refused, and not replaced, within a fallback or beside a member without it", async () => {
    const dated = z.object({ at: z.date().nullable() })
    for (const schema of [
      dated.catch({ at: null }),
      z.union([dated, z.object({})]),
      z.preprocess(same, dated.catch({ at: null }))
    ]) {
      await assertRefused(schema, { at }, "would read another value")
    }
  })

  it("arrives from the generated reader of a codec that is used often", () => {
    const codec = Codec.standard(z.object({ at: z.date().nullable() }))
    const bytes = Buffer.from(JSON.stringify({ at }))
    for (let i = 0; i < 2000; i++) assert.strictEqual(+Effect.runSync(codec.decode(bytes)).at!, +at)
  })
})
