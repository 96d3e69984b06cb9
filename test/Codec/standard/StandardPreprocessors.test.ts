/** What `Codec.standard` stores if a function gets the value before an object does. */
import { assert, describe, it } from "@effect/vitest"
import { type } from "arktype"
import * as v from "valibot"
import { z } from "zod"
import { z as z3 } from "zod/v3"
import { type Change, eachLibrary } from "./libraries.ts"
import {
  type AnySchema,
  assertRefused,
  assertStored,
  camelCase,
  clean,
  passwordHash,
  randomId,
  row,
  same,
  seal,
  send
} from "./sending.ts"

const remove: Change = ({ passwordHash: _hash, ...others }) => others
const doubled: Change = (it) => ({ ...it, price: it.price.repeat(2) })
const removeInPlace: Change = (it) => (delete it.passwordHash, it)

class Row {
  readonly price = "1"
  readonly passwordHash = passwordHash
}

class Account {
  readonly passwordHash = passwordHash
  readonly #price = "1"
  get price() {
    return this.#price
  }
}

describe.each(eachLibrary)("a preprocessor of %s", (_, library) => {
  const { list, literal, loose, object, optional, pipe, preprocess, record, text, transform, unknown } = library
  const priced = object({ price: text })
  const account = object({ price: text, passwordHash: optional(library.nullable(text)) })

  it.each<[string, AnySchema, unknown?]>([
    ["an object", preprocess(same, priced)],
    ["a loose object", preprocess(same, loose({ price: text }))],
    ["another preprocessor", preprocess(same, preprocess(same, priced))],
    ["a union", preprocess(same, library.union(text, priced))],
    ["a record", preprocess(same, record(text))],
    ["a field of any type", preprocess(same, object({ data: unknown })), { data: row }],
    ["a field of another type", preprocess((it) => ({ price: `${it.price}` }), priced), { price: 1 }],
    ["a list, for one item", preprocess((it) => [it].flat(), list(text)), "a"],
    ["a text, for a list", preprocess((it) => it.join(), text), ["a", "b"]],
    ["an object, for its text", preprocess(JSON.parse, priced), JSON.stringify(clean)]
  ])("gets the value as it is, before %s", (_, schema, value = clean) => assertStored(schema, value))

  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["a row", preprocess(same, priced)],
    ["a copy of an instance", preprocess((it) => ({ ...it }), priced), new Row()],
    ["the items of a list", preprocess((it) => it ?? [], list(priced)), [clean, row], [clean, clean]],
    ["columns that JSON lacks", preprocess(same, priced), {
      ...row,
      photo: Buffer.alloc(1),
      ratio: NaN,
      at: new Date()
    }],
    ["before another preprocessor", preprocess(same, preprocess(same, priced))],
    ["before a transform", transform(preprocess(same, priced), seal)],
    ["before a union", preprocess(same, library.union(text, priced))],
    ["after a record", pipe(record(text), same, priced)]
  ])(
    "leaves the keys to the schema after it, if it changes nothing: %s",
    (_, schema, value = row, stored = clean) => assertStored(schema, value, stored)
  )

  it("leaves them to a loose object, but not to a transform after that", async () => {
    const schema = preprocess(same, loose({ price: text }))
    await assertStored(schema, row, library.isLooseByDefault ? clean : row)
    if (library.isLooseByDefault) await assertStored(transform(schema, seal), row, clean)
    else await assertRefused(transform(schema, seal), row, "would get the key passwordHash")
  })

  it.each<[string, AnySchema, unknown?, string?]>([
    ["a row", preprocess(doubled, priced)],
    ["that it reads", preprocess((it) => it.passwordHash ? { price: "0" } : it, priced)],
    ["whose absence it notices", preprocess((it) => it.passwordHash ? it : { price: "0" }, priced)],
    ["a respelled key", preprocess(camelCase, object({ userId: text })), { user_id: "1" }, "user_id"],
    [
      "in an item",
      preprocess(({ a }) => ({ a: a.map(doubled) }), object({ a: list(priced) })),
      { a: [clean, row] },
      "a.1.passwordHash"
    ],
    ["before a loose object", preprocess(doubled, loose({ price: text }))],
    ["before any value", preprocess(remove, unknown), row, "price"],
    ["before a text", preprocess((it) => it.price, text), row, "price"],
    ["without a schema after it", transform(unknown, seal), row, "price"],
    ["of a record before an object", pipe(record(unknown), doubled, priced)],
    ["of a record with a type", pipe(record(text), doubled, priced)],
    ["that makes a record's entry", preprocess((it) => ({ a: it }), record(priced)), row, "price"],
    [
      "of another tag",
      preprocess(
        remove,
        library.tagged(object({ tag: literal("a"), passwordHash: text }), object({ tag: literal("b") }))
      ),
      { tag: "b", passwordHash }
    ]
  ])(
    "gets no undeclared key: %s",
    (_, schema, value = row, path = "passwordHash") =>
      assertRefused(schema, value, `would get the key ${path}, which the schema doesn't declare`)
  )

  it.each<[string, AnySchema, unknown?, string?]>([
    ["an optional one", preprocess(remove, account)],
    ["in place", preprocess(removeInPlace, account)],
    ["by undefined", preprocess((it) => JSON.parse(JSON.stringify({ ...it, passwordHash: undefined })), account)],
    ["with a default", preprocess(remove, object({ price: text, passwordHash: library.withDefault(text, "") }))],
    ["before another preprocessor", preprocess(remove, preprocess(same, account))],
    ["after another preprocessor", preprocess(same, preprocess(remove, account))],
    ["after a record", pipe(record(unknown), remove, account)],
    ["in a field", object({ a: preprocess(remove, account) }), { a: row }, "a.passwordHash"],
    ["below a field", preprocess((it) => ({ a: remove(it.a) }), object({ a: account })), { a: row }, "a.passwordHash"],
    ["of a record", preprocess(remove, record(text))],
    [
      "of a field of any type",
      preprocess((it) => ({ a: remove(it.a) }), object({ a: unknown })),
      { a: row },
      "a.passwordHash"
    ],
    ["of one item", preprocess(([a, b]) => [a, remove(b)], list(account)), [row, row], "*.passwordHash"],
    ["of an entry", preprocess((it) => ({ a: remove(it.a) }), record(account)), { a: row }, "*.passwordHash"]
  ])(
    "may remove no declared key: %s",
    (_, schema, value = row, path = "passwordHash") =>
      assertRefused(schema, value, `a preprocessor removes the key ${path},`)
  )

  it.each([null, "", undefined])(
    "may remove a key whose value is %j",
    (empty) => assertStored(preprocess(remove, account), { ...clean, passwordHash: empty })
  )

  it.each<[string, AnySchema, unknown?]>([
    ["masks it", preprocess((it) => ({ ...it, passwordHash: "***" }), account)],
    ["makes it null", preprocess((it) => ({ ...it, passwordHash: null }), account)],
    ["sorts the items", preprocess((it) => it.toReversed(), list(account)), [row, clean]],
    ["filters the items", preprocess((it) => it.slice(1), list(account)), [row, clean]]
  ])("stores a key as it was sent if it %s", (_, schema, value = row) => assertStored(schema, value))

  it("leaves the sender's value unchanged, also within a union or a fallback", async () => {
    const changing = preprocess(removeInPlace, priced)
    const others = library.withFallback ? [library.union(changing, priced), library.withFallback(changing, clean)] : []
    for (const schema of [changing, ...others]) {
      for (const value of [{ ...row }, new Account()]) {
        await assertRefused(schema, value, "would get the key passwordHash")
        assert.strictEqual(value.passwordHash, passwordHash)
      }
    }
  })
})

describe("a preprocessor", () => {
  const priced = z.object({ price: z.string() })
  const account = priced.extend({ passwordHash: z.string().optional() })
  const marked: Change = (it) => ({ ...it, isMarked: true })

  it.each<[string, AnySchema]>([
    ["z.codec", z.codec(z.any(), account, { decode: remove as never, encode: same })],
    ["one that waits", z.preprocess(async (it) => remove(it), account)],
    ["several transforms", z.any().transform(remove).transform(same).pipe(account)],
    ["one that removes the whole object", z.preprocess(() => undefined, account.partial().optional())]
  ])(
    "may remove no declared key: %s",
    (_, schema) => assertRefused(schema, { passwordHash, ...clean }, "removes the key")
  )

  it("may empty the text of its own field", () => {
    const note = z.preprocess((it) => it === "N/A" ? undefined : it, z.string().optional())
    return assertStored(z.object({ note }), { note: "N/A" })
  })

  it("gets the keys that either side of an intersection declares", async () => {
    const sides = z.object({ a: priced }).and(z.union([z.object({ a: z.object({ n: z.number() }) }), z.null()]))
    await assertStored(z.preprocess(same, sides), { a: { ...clean, n: 1 } })
    await assertRefused(z.preprocess(marked, sides), { a: { ...row, n: 1 } }, "would get the key a.passwordHash")
  })

  it("gets no key that only another member declares than the one that accepts the value", () =>
    assertRefused(z.preprocess(marked, z.union([priced, account])), row, "would get the key passwordHash"))

  it("gets the entries of a record with their defaults, and without their undeclared keys", () => {
    const entry = priced.extend({ id: z.string().default(randomId) })
    const schema = z.record(z.string(), entry).transform(same).pipe(z.object({ a: account.extend({ id: z.string() }) }))
    return assertStored(schema, { a: row }, { a: { ...clean, id: "random" } })
  })

  it("leaves no key to a loose object if a transform of the same pipe follows", () => {
    const schema = v.pipe(v.any(), v.transform(same), v.looseObject({ price: v.string() }), v.transform(seal))
    return assertRefused(schema, row, "would get the key passwordHash")
  })

  it("fails the send if it reports an issue", async () => {
    const schema = z.preprocess((it, context) => (context.addIssue({ code: "custom" }), it), priced)
    assert.include((await send(schema, clean)).error, "doesn't fit its schema")
  })
})

describe.each<[string, AnySchema]>([
  ["zod 4", z.looseObject({ type: z.literal("a") }).pipe(z.object({ price: z.string() }) as never)],
  ["zod 3", z3.object({ type: z3.literal("a") }).passthrough().pipe(z3.object({ price: z3.string() }))],
  ["valibot", v.pipe(v.looseObject({ type: v.literal("a") }), v.object({ price: v.string() }) as never)],
  ["ArkType", type({ type: "'a'" }).to({ "+": "delete", price: "string" })]
])("a loose object of %s that is piped straight into another schema", (name, schema) => {
  it("stores the keys that either declares", () => assertStored(schema, { type: "a", ...clean }))

  it("stores no other key", () =>
    name === "ArkType"
      ? assertStored(schema, { type: "a", ...row }, { type: "a", ...clean })
      : assertRefused(schema, { type: "a", ...row }, "the key passwordHash"))
})

it("counts only the member that reads a loose object, and no schema after a transform", async () => {
  const envelope = z.looseObject({ type: z.string(), id: z.string().default(randomId) })
  const Event = z.discriminatedUnion("type", [
    z.object({ type: z.literal("a"), id: z.string(), price: z.string() }),
    z.object({ type: z.literal("b"), passwordHash: z.string() })
  ]) as never
  await assertStored(envelope.pipe(Event), { type: "a", ...clean }, { type: "a", ...clean, id: "random" })
  await assertRefused(envelope.pipe(Event), { type: "a", ...row }, "the key passwordHash")
  await assertRefused(envelope.transform(same).pipe(Event), { type: "a", ...clean }, "the key price")
  await assertRefused(
    envelope.pipe(z.record(z.string(), z.string()) as never),
    { type: "a", ...clean },
    "the key price"
  )
})
