/**
 * `Codec.standard` stores no key that the schema drops, and leaves no default to its consumers.
 */
import { assert, beforeEach, describe, it, vi } from "@effect/vitest"
import { type } from "arktype"
import { Effect, Exit } from "effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { randomUUID } from "node:crypto"
import { inspect } from "node:util"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"
import { memoize } from "../../../src/Codec/effectSchema/members.ts"
import { pick, type Random, seeded } from "../randomDefinitions.ts"

type AnySchema = StandardSchemaV1<any, any>

class Decimal {
  readonly digits: unknown
  constructor(digits: unknown) {
    this.digits = digits
  }
}

/** Has neither fields nor `toJSON`. */
class Sealed {
  readonly #content: unknown
  constructor(content: unknown) {
    this.#content = content
  }
  [inspect.custom]() {
    return { sealed: this.#content }
  }
}

/** Shows only a part of its content. */
class Money {
  readonly currency = "EUR"
  readonly #amount: unknown
  constructor(amount: unknown) {
    this.#amount = amount
  }
  [inspect.custom]() {
    return { amount: this.#amount }
  }
}

const camelCase = (it: any): any =>
  Object.fromEntries(Object.entries(it).map(([key, part]) => [key.replace(/_(.)/g, (_, c) => c.toUpperCase()), part]))

const seal = (it: any) => new Sealed(it)
const shown = (value: unknown) => inspect(value, { depth: null, sorted: true, breakLength: Infinity, compact: true })

/** All values of a schema go through one codec, so that a send would show what an earlier one has left behind. */
const senderOf = memoize((schema: AnySchema) => Codec.standard(schema))

/** Gives the stored text and what two consumers read, or the error's message. */
const send = (schema: AnySchema, value: unknown) =>
  Effect.runPromise(Effect.gen(function*() {
    const sent = yield* Effect.exit(senderOf(schema).encode(value))
    if (Exit.isFailure(sent)) return { error: (yield* Effect.flip(sent)).message }
    const read = () => Effect.map(Codec.standard(schema).decode(sent.value), shown)
    return { text: Buffer.from(sent.value!).toString(), first: yield* read(), second: yield* read() }
  }))

const passwordHash = "secret"
const price = z.string().transform(seal)
const item = z.object({ price })
const valibotItem = v.object({ price: v.pipe(v.string(), v.transform(seal)) })
const [row, clean] = [{ price: "1", passwordHash }, { price: "1" }]

const user = z.object({ userId: z.string() })
const [snakeRow, snakeClean] = [{ user_id: "1", password_hash: passwordHash }, { user_id: "1" }]
const priced = z.object({ price: z.string() })

const tree: z.ZodType = z.object({
  price,
  get next() {
    return tree.optional()
  }
})

describe("a key that a Standard Schema drops", () => {
  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["beside a class with fields", z.object({ price: z.string().transform((it) => new Decimal(it)) })],
    ["beside a class without", item],
    ["zod/mini", mini.object({ price: mini.pipe(mini.string(), mini.transform(seal)) })],
    ["zod 3", z3.object({ price: z3.string().transform(seal) }).refine(() => true)],
    ["valibot", valibotItem],
    ["ArkType", type({ "+": "delete", price: type("string").pipe(seal) })],
    ["ArkType, before a morph", type({ price: "string" }).pipe((it) => new Decimal(it.price))],
    ["an async schema", item.refine(async () => true)],
    ["an async schema of valibot", v.pipeAsync(valibotItem, v.transformAsync(async (it) => seal(it)))],
    ["an object that becomes a class", item.transform(seal)],
    ["a transform that adds that key", item.transform((it) => ({ ...it, passwordHash: "hidden" }))],
    ["a renamed object", z.object({ a: item }).transform(({ a }) => ({ b: a })), { a: row }, { a: clean }],
    ["a name of another object", z.object({ price, b: z.object({ passwordHash: price }).optional() })],
    ["a list", z.array(item).transform((it) => new Set(it)), [row], [clean]],
    ["a record", z.record(z.string(), item), { a: row }, { a: clean }],
    ["a Map", z.array(z.tuple([z.string(), item])).transform((it) => new Map(it)), [["a", row]], [["a", clean]]],
    ["a tuple's further item", v.tuple([valibotItem]), [row, passwordHash], [clean]],
    ["a recursion", tree, { ...row, next: row }, { ...clean, next: clean }],
    ["a key of a later member", z.union([item, z.object({ passwordHash: z.string() })])],
    ["a key of an earlier member", z.union([z.object({ n: z.number(), passwordHash: z.string() }), item])],
    [
      "a key of another tag",
      z.discriminatedUnion("t", [
        item.extend({ t: z.literal(1), passwordHash: price }),
        item.extend({ t: z.literal(2) })
      ]),
      { ...row, t: 2 },
      { ...clean, t: 2 }
    ],
    ["an intersection", item.and(z.object({ n: z.number().optional() }))],
    [
      "a loose object before a transform",
      z.looseObject({ price: z.string() }).transform((it) => new Decimal(it.price))
    ],
    [
      "a union within an intersection",
      z.object({ price: z.string() }).and(z.union([z.object({}), z.object({ passwordHash: z.string() })]))
    ],
    ["any value before a transform", z.any().nullable().transform((it) => new Decimal(it.price))],
    [
      "a part that a fallback replaces",
      z.preprocess((it) => it, z.object({ price: z.number().optional() })).catch({ price: 0 })
    ],
    ["a second schema", z.record(z.string(), z.unknown()).pipe(z.object({ price: z.string() }))],
    [
      "a preprocessor that reads another key",
      z.preprocess((it: any) => it.user.id, z.string()),
      { user: { id: "1", passwordHash }, passwordHash },
      { user: { id: "1" } }
    ],
    ["an object that a fallback replaces", z.object({ a: z.string().catch("") }), { a: row }, { a: {} }],
    ["an object for a coerced text", z.object({ a: z.coerce.string() }), { a: row }, { a: {} }],
    ["one item for a list", z.preprocess((it) => [it].flat(), z.array(priced))],
    ["a list's wrapper", z.preprocess((it: any) => it.a, z.array(priced)), { a: [row], passwordHash }, { a: [clean] }],
    ["one entry for a record", z.preprocess((it: any) => ({ [it.price]: it }), z.record(z.string(), priced))],
    [
      "a record between two transforms",
      z.preprocess((it) => it, z.record(z.string(), z.string()).transform(({ price }) => ({ price })))
    ],
    [
      "any value between two transforms",
      z.preprocess((it) => it, z.object({ a: z.any() }).transform(({ a }) => ({ a: { price: a.price } }))),
      { a: row },
      { a: clean }
    ],
    [
      "any value after a preprocessor",
      z.preprocess((it) => it, z.object({ a: z.any().transform((it) => it.price) })),
      { a: row },
      { a: clean }
    ],
    ["renamed before a second schema", z.looseObject({}).transform(camelCase).pipe(user), snakeRow, snakeClean],
    ["a renamed record", z.record(z.string(), z.string()).transform(camelCase).pipe(user), snakeRow, snakeClean],
    ["renamed twice", z.looseObject({}).transform(camelCase).transform((it) => it.userId), snakeRow, snakeClean],
    ["moved before a second schema", z.looseObject({}).transform((it) => [it]).pipe(z.array(priced))],
    [
      "a typed record before an object with a default",
      z.record(z.string(), z.record(z.string(), z.string())).pipe(
        z.object({ a: priced.default(clean), passwordHash: price.optional() }) as z.ZodType<unknown, any>
      ),
      { a: row },
      { a: clean }
    ],
    [
      "a typed loose object with a default",
      z.preprocess(
        (it: any) => ({ a: camelCase(it.a) }),
        z.object({ a: priced.catchall(z.string()).default(clean) }).transform((it) => it.a.price)
      ),
      { a: { ...clean, password_hash: passwordHash } },
      { a: clean }
    ],
    ["a schema of another library", {
      "~standard": { version: 1, vendor: "other", validate: (it: any) => ({ value: new Decimal(it.price) }) }
    }]
  ])("is not stored: %s", async (_, schema, value = row, stored = clean) => {
    assert.deepInclude(await send(schema, value), { text: JSON.stringify(stored) })
  })

  const circle: Record<string, unknown> = {}
  circle.self = circle

  it.each([NaN, new Map(), Buffer.alloc(1), () => 1, [undefined], circle])("may hold anything: %#", async (extra) => {
    for (const schema of [item, valibotItem, z.union([z.string(), item]).transform(seal)]) {
      assert.deepInclude(await send(schema, { ...clean, extra }), { text: JSON.stringify(clean) })
    }
  })

  it("is stored in neither part of a pair", async () => {
    const codec = Codec.keyValue(Codec.standard(item), Codec.nullable(Codec.standard(item)))
    const bytes = await Effect.runPromise(codec.encode({ key: row, value: row }))
    assert.notInclude(Buffer.from(bytes!).toString(), passwordHash)
  })

  it("is not read", async () => {
    const value = Object.defineProperty({ ...clean }, "lazy", { enumerable: true, get: () => assert.fail() })
    assert.deepInclude(await send(item, value), { text: JSON.stringify(clean) })
  })

  it.each<[string, AnySchema, unknown?]>([
    ["a preprocessor", z.preprocess((it: any) => ({ ...it }), item)],
    ["a loose object", z.looseObject({ price: z.string() }).transform(seal)],
    ["ArkType", type({ price: "string" }).pipe(seal)],
    ["a class with a public and a private field", priced.loose().transform((it) => new Money(it.passwordHash))],
    ["a strict object with a fallback", z.strictObject({ price: z.string() }).catch({ price: "0" })],
    ["bytes that a transform reads", z.looseObject({}).transform((it) => it.passwordHash), {
      passwordHash: Buffer.alloc(1)
    }]
  ])("fails the send by its name if it may matter: %s", async (_, schema, value = row) => {
    const { error } = await send(schema, value)
    assert.include(error, "passwordHash")
    assert.notInclude(error, passwordHash)
  })

  it("is not named if it looks like data", async () => {
    assert.include((await send(z.looseObject({}).transform(seal), { "a@example.com": 1 })).error, "the key *,")
  })

  it("fails the send if its removal would choose another member", async () => {
    const schema = z.union([z.strictObject({ price: z.string() }).transform(() => 1), item])
    assert.include((await send(schema, row)).error, "fits an earlier member")
  })

  it.each<[string, AnySchema, unknown]>([
    ["a loose object", z.looseObject({ price }), row],
    ["a record that becomes a class", z.record(z.string(), z.string()).transform(seal), row],
    ["a key that becomes a symbol", z.looseObject({}).transform((it) => ({ [Symbol.for("a")]: it.price })), clean],
    ["an Error's cause", z.looseObject({}).transform((it) => new Error("", { cause: it.price })), clean],
    ["a field of any type", z.object({ data: z.unknown() }).transform(seal), { data: row }]
  ])("is told from one that the schema keeps: %s", async (_, schema, value) => {
    assert.deepInclude(await send(schema, value), { text: JSON.stringify(value) })
  })
})

describe("a key that a preprocessor renames", () => {
  it.each<[string, z.ZodType]>([
    ["a text", z.string()],
    ["a number", z.string().transform(Number)],
    ["the value of its default", z.string().default("5")],
    ["an optional class", price.optional()],
    ["a class with a default", z.string().default("0").transform((it) => new Money(it))],
    ["a default that varies", z.string().default(randomUUID).transform(seal)]
  ])("is stored as it was given: %s", async (_, netPrice) => {
    const schema = z.preprocess(camelCase, z.object({ userId: z.string().optional(), netPrice }))
    const value = { user_id: "1", net_price: "5" }
    assert.deepInclude(await send(schema, value), { text: JSON.stringify(value), first: shown(schema.parse(value)) })
  })

  const wrap = (it: unknown) => ({ wrapped: it })
  const fromVat = ({ vat }: any) => ({ taxRate: vat })

  it.each<[string, (it: any) => unknown, z.ZodType, object]>([
    ["a number", camelCase, z.number().default(19).transform((it) => it / 100), { tax_rate: 19 }],
    ["a coerced flag", camelCase, z.coerce.boolean().default(false), { tax_rate: 0 }],
    ["a fallback", camelCase, z.number().catch(19), { tax_rate: 19 }],
    ["null", camelCase, z.string().nullable().default(null), { tax_rate: null }],
    ["an empty list", camelCase, z.array(z.object({})).default([]), { tax_rate: [] }],
    ["an object", camelCase, z.object({ n: z.number() }).default({ n: 1 }), { tax_rate: { n: 1 } }],
    ["in a transform", camelCase, z.number().optional().transform((it) => it ?? 19), { tax_rate: 19 }],
    ["null in a transform", camelCase, z.number().nullish().transform((it) => it ?? 19), { tax_rate: null }],
    ["a wrapped key", (it) => it.data ?? it, z.number().default(19), { data: { taxRate: 19 } }]
  ])("is stored although it equals its default: %s", async (_, rename, taxRate, value) => {
    const schema = z.preprocess(rename, z.object({ taxRate }).transform(wrap))
    assert.deepInclude(await send(schema, { ...value, passwordHash }), { text: JSON.stringify(value) })
  })

  it("is stored with its field if it has another name and equals the default", async () => {
    const later = z.object({ taxRate: z.enum(["low", "high"]).default("low") })
    for (const schema of [z.preprocess(fromVat, later), z.preprocess(fromVat, later.transform(wrap))]) {
      assert.deepInclude(await send(schema, { vat: "low", passwordHash }), { text: `{"vat":"low","taxRate":"low"}` })
    }
  })

  it.each<[string, (it: any) => unknown]>([
    ["ignores it", (it) => it],
    ["trims every text", (it) => Object.fromEntries(Object.entries<string>(it).map(([key, it]) => [key, it.trim()]))]
  ])("is told from a key that only looks like a field with a default, if the preprocessor %s", async (_, prepare) => {
    const schema = z.preprocess(prepare, z.object({ token: z.string().default("") }))
    assert.deepInclude(await send(schema, { _token: passwordHash }), { text: `{"token":""}` })
  })

  it("doesn't stand in for a default if it is given in two spellings", async () => {
    const schema = z.preprocess(camelCase, user.extend({ eventId: z.uuid().default(randomUUID) }))
    assert.include((await send(schema, { user_id: "1", userId: "1" })).text, `"eventId":`)
  })

  it.each<[string, z.ZodType, object, number]>([
    ["beside a fallback and an unread key", user.extend({ n: z.number().catch(0) }), { n: 1, passwordHash }, 2],
    ["nested", user.extend({ homeAddress: z.preprocess(camelCase, user) }), { home_address: { user_id: "2" } }, 1],
    ["beside a random default", user.extend({ eventId: z.uuid().default(randomUUID) }), {}, 2],
    ["beside a time and an unread key", user.extend({ at: z.number().default(() => Date.now()) }), { passwordHash }, 2]
  ])("costs no needless run of the schema: %s", async (_, later, fields, runs) => {
    const rename = vi.fn(camelCase)
    await Effect.runPromise(Codec.standard(z.preprocess(rename, later)).encode({ user_id: "1", ...fields }))
    assert.lengthOf(rename.mock.calls, runs)
  })

  it("is stored once if it is null", async () => {
    const schema = z.preprocess(camelCase, z.object({ deletedAt: z.string().nullable() }))
    assert.deepInclude(await send(schema, { deleted_at: null }), { text: `{"deleted_at":null}` })
  })

  it.each<[string, (it: any) => unknown, object, object]>([
    ["unwrapped", (it) => it.data ?? it, { data: { a: "1" } }, { data: { a: "1", n: 1 } }],
    ["beside a moved key", (it) => ({ ...it, a: it.data.a }), { data: { a: "1" } }, { data: { a: "1" }, a: "1", n: 1 }]
  ])("gets a default where the schema reads it: %s", async (_, prepare, value, stored) => {
    const schema = z.preprocess(prepare, z.object({ a: z.string(), n: z.number().default(1) }))
    assert.deepInclude(await send(schema, value), { text: JSON.stringify(stored) })
  })
})

describe("a preprocessor in any form", () => {
  type Change = (it: any) => any
  const order = user.extend({ note: z.string().optional(), n: z.number().default(1) })
  const order3 = z3.object({ userId: z3.string(), note: z3.string().optional(), n: z3.number().default(1) })

  describe.each<[string, (prepare: Change, end: Change) => AnySchema]>([
    ["a transform after it", (prepare, end) => z.preprocess(prepare, order).transform(end)],
    ["a transform within it", (prepare, end) => z.preprocess(prepare, order.transform(end))],
    ["a pipe", (prepare, end) => z.any().transform(prepare).pipe(order).transform(end)],
    ["a union without a tag", (prepare, end) => z.preprocess(prepare, z.union([priced, order])).transform(end)],
    ["zod 3", (prepare, end) => z3.preprocess(prepare, order3).transform(end)],
    ["zod 3, async", (prepare, end) => z3.preprocess(prepare, order3.transform(async (it) => end(it)))]
  ])("with %s", (_, schemaOf) => {
    const text = `{"user_id":"1","n":1}`

    it("runs twice for a default and an unread key", async () => {
      const rename = vi.fn(camelCase)
      const bytes = await Effect.runPromise(Codec.standard(schemaOf(rename, seal)).encode(snakeRow))
      assert.strictEqual(Buffer.from(bytes!).toString(), text)
      assert.lengthOf(rename.mock.calls, 2)
    })

    it("stores the default that the last function got, although it changes its argument", async () => {
      const schema = schemaOf(camelCase, (it) => Object.assign(it, { n: it.n * 2 }))
      assert.deepInclude(await send(schema, snakeRow), { text, first: shown({ userId: "1", n: 2 }) })
    })

    it("stores what the last function puts into an absent field", async () => {
      const schema = schemaOf(camelCase, (it) => ({ ...it, note: it.note ?? randomId() }))
      const { first, second, text } = await send(schema, snakeRow)
      assert.include(text, `"note":"random-`)
      assert.strictEqual(first, second)
    })

    it.each(["note", "n"])("stores no key whose field the last function drops: %s", async (name) => {
      const schema = schemaOf(camelCase, ({ userId }) => ({ userId }))
      const value = { ...snakeRow, [name]: name === "n" ? 7 : passwordHash }
      assert.deepInclude(await send(schema, value), { text })
    })

    it("refuses a value for which a function reports an issue", async () => {
      const refuse = (it: unknown, context?: z.RefinementCtx) => (context!.addIssue({ code: "custom" }), it)
      assert.include((await send(schemaOf(refuse, seal), { userId: "1" })).error, "doesn't fit its schema")
    })
  })

  const hide: Change = (it) => ({ ...it, note: "hidden" })

  it.each<[string, AnySchema]>([
    ["a union without a tag", z.preprocess(hide, z.union([priced, order]))],
    ["a pipe", z.any().transform(hide).pipe(order)]
  ])("stores no key whose value it replaces, before %s", async (_, schema) => {
    assert.notInclude((await send(schema, { userId: "1", note: passwordHash })).text, passwordHash)
  })

  it.each<[string, Change, object]>([
    ["respelled", (it) => ({ ...camelCase(it), note: it._note }), { user_id: "1", _note: passwordHash }],
    ["moved", (it) => ({ ...it, note: it.passwordHash }), { userId: "1", passwordHash }]
  ])("stores no %s key whose optional field a transform within it drops", async (_, prepare, value) => {
    const schema = z.preprocess(prepare, order.transform(({ userId }) => ({ userId })))
    assert.notInclude((await send(schema, value)).text, passwordHash)
  })
})

describe("a transform after a preprocessor", () => {
  const drop = ({ auth: _auth, passwordHash: _hash, ...it }: any) => it

  describe.each<[string, (object: z.ZodType) => AnySchema, ((it: object) => unknown)?]>([
    ["outside", (it) => z.preprocess(camelCase, it).transform(drop)],
    ["within", (it) => z.preprocess(camelCase, it.transform(drop))],
    ["in a field", (it) => z.object({ a: z.preprocess(camelCase, it).transform(drop) }), (a) => ({ a })],
    ["around a list", (it) => z.array(z.preprocess(camelCase, it)).transform((all) => all.map(drop)), (it) => [it, it]]
  ])("%s", (_, schemaOf, wrap = (it) => it) => {
    it.each<[string, z.ZodType]>([
      ["optional", z.string().optional()],
      ["nullish", z.string().nullish()],
      ["with a default", z.string().default("")],
      ["with a check and a default", z.string().length(6).default("------")],
      ["an enum", z.enum([passwordHash]).optional()]
    ])("keeps a respelled key out of the message by dropping its field: %s", async (_, field) => {
      const { error, text } = await send(schemaOf(user.extend({ passwordHash: field })), wrap(snakeRow))
      assert.isUndefined(error)
      assert.notInclude(text, passwordHash)
    })

    it("keeps an object out of the message by dropping its field", async () => {
      const [token, value] = [z.object({ token: z.string().optional() }), {
        ...snakeClean,
        auth: { token: passwordHash }
      }]
      for (const auth of [token, token.optional(), token.default({})]) {
        const { error, text } = await send(schemaOf(user.extend({ auth })), wrap(value))
        assert.isUndefined(error)
        assert.notInclude(text, passwordHash)
      }
    })
  })

  const noted = user.extend({ note: z.string().optional() })

  it.each<[string, (it: any) => unknown]>([
    ["renames", ({ note, ...it }) => ({ ...it, text: note })],
    ["wraps", (data) => ({ data })]
  ])("costs no further run if it %s an optional field", async (_, end) => {
    const rename = vi.fn(camelCase)
    await Effect.runPromise(
      Codec.standard(z.preprocess(rename, noted).transform(end)).encode({ ...snakeRow, note: "a" })
    )
    assert.lengthOf(rename.mock.calls, 2)
  })

  it("keeps a key out of the message by overwriting its field in place", async () => {
    const schema = z.preprocess(camelCase, noted).transform((it) => ({ ...Object.assign(it, { note: "hidden" }) }))
    assert.notInclude((await send(schema, { ...snakeClean, note: passwordHash })).text, passwordHash)
  })

  it("may drop a field whose default varies and can't be stored", async () => {
    const object = z.object({ passwordHash: z.string().default(() => randomId()) })
    const schema = z.preprocess((it: any) => ({ passwordHash: it.password_hash }), object).transform(drop)
    assert.deepInclude(await send(schema, snakeRow), { text: "{}" })
  })

  it("gets a declared expiry that makes no difference yet", async () => {
    const schema = z.preprocess(camelCase, z.object({ expiry: z.coerce.date().optional() }))
      .transform(({ expiry }) => ({ isExpired: expiry !== undefined && expiry < new Date() }))
    const value = { expiry: "2999-01-01T00:00:00.000Z" }
    assert.deepInclude(await send(schema, value), { text: JSON.stringify(value) })
  })
})

const camelCaseInPlace = (it: any): unknown => {
  for (const key of Object.keys(it).filter((key) => key.includes("_"))) {
    Object.assign(it, camelCase({ [key]: it[key] }))
    delete it[key]
  }
  return it
}

const withoutBlanks = (it: any): unknown =>
  camelCase(Object.fromEntries(Object.entries(it).map(([key, part]) => [key, part === "" ? undefined : part])))

describe("an id that takes the place of null or an empty text", () => {
  const fill = (it: any) => ({ ...it, eventId: it.eventId || randomId() })
  const nullable = z.object({ eventId: z.string().nullish().transform((it) => it ?? randomId()) })
  const defaulted = z.object({ plan: z.string().default("free"), eventId: z.string().default(() => randomId()) })

  it.each<[string, AnySchema, object]>([
    ["a transform", z.preprocess(camelCase, z.object({ eventId: z.string() })).transform(fill), { event_id: "" }],
    ["a function that changes its argument", z.preprocess(camelCaseInPlace, nullable), { event_id: null }],
    ["a function that reads only the given key", z.preprocess((it: any) => ({ eventId: it.event_id }), nullable), {
      event_id: null
    }],
    ["a default", z.preprocess(withoutBlanks, defaulted).transform((it) => ({ ...it, n: 1 })), { eventId: "" }],
    [
      "two defaults",
      z.preprocess(withoutBlanks, defaulted).transform((it) => ({ ...it, n: 1 })),
      { plan: "", event_id: "" }
    ]
  ])("is stored: %s", async (_, schema, value) => {
    const { error, first, second, text } = await send(schema, value)
    assert.include(text ?? error, "random-")
    assert.strictEqual(first, second)
  })

  it("is stored behind a transform although the value has no key", async () => {
    const { text } = await send(z.preprocess(camelCase, nullable.loose()).transform((it) => new Decimal(it)), {})
    assert.include(text, "random-")
  })

  it("is named by its place in the input if it can't be stored", async () => {
    const part = z.preprocess(camelCase, defaulted.transform((data) => ({ data })))
    const { error } = await send(z.object({ part }).transform((it) => ({ ...it, n: 1 })), { part: {} })
    assert.include(error, "the default of part.eventId can't be stored")
  })
})

describe("a class with a public and a private field", () => {
  it("is not stored as a default that reads back as another", async () => {
    const money = z.object({ amount: z.number().optional() }).transform((it) => new Money(it.amount))
    assert.deepInclude(await send(z.object({ a: money.default(new Money(5)) }), {}), { text: "{}" })
  })

  it("shows by a getter that a transform reads a key", async () => {
    class Noted {
      readonly #note: unknown
      constructor(note: unknown) {
        this.#note = note
      }
      get note() {
        return this.#note
      }
    }
    const schema = type({}).pipe((it: any) => new Noted(it.note))
    assert.deepInclude(await send(schema, { note: "a" }), { text: `{"note":"a"}` })
  })

  it("fails the send as a default that is made anew, with advice that works", async () => {
    const money = z.number().transform((it) => new Money(it))
    const { error } = await send(z.object({ a: money.default(() => new Money(0)) }), {})
    assert.match(error!, /can't tell whether it is always the same.*prefault/)
    assert.deepInclude(await send(z.object({ a: money.prefault(0) }), {}), { text: `{"a":0}` })
  })

  it("doesn't hide that JSON lacks a part", async () => {
    const { error } = await send(z.object({ a: z.any().transform((it) => new Money(it)) }), { a: NaN })
    assert.include(error, "only finite numbers")
  })
})

describe("a class whose toJSON leaves out a field", () => {
  class User {
    readonly id: unknown
    readonly email: unknown
    readonly requestId = randomUUID()
    constructor({ emailAddress, id }: any) {
      this.id = id
      this.email = emailAddress
    }
    toJSON() {
      return { id: this.id }
    }
  }
  const toUser = (it: unknown) => new User(it)
  const fields = z.object({ id: z.string(), emailAddress: z.string().optional() })

  it.each<[string, AnySchema, object]>([
    ["respelled", z.preprocess(camelCase, fields.transform(toUser)), { email_address: "a" }],
    ["renamed", z.preprocess((it: any) => ({ ...it, emailAddress: it.mail }), fields.transform(toUser)), { mail: "a" }],
    ["undeclared", z.looseObject({ id: z.string() }).transform(toUser), { emailAddress: "a" }]
  ])("keeps the key for that field, and no other: %s", async (_, schema, email) => {
    const value = { id: "1", ...email }
    assert.deepInclude(await send(schema, { ...value, passwordHash }), { text: JSON.stringify(value) })
  })
})

describe("a default of a Standard Schema that varies", () => {
  const id = z.uuid().default(randomUUID)
  const rename = ({ event_id, ...rest }: any) => ({ eventId: event_id, ...rest })
  const valibotId = v.nullish(v.string(), () => randomUUID())

  it.each<[string, AnySchema, unknown?]>([
    ["beside a class", z.object({ event_id: id, price }), clean],
    ["before a transform", z.object({ event_id: z.number().default(Date.now).transform((ms) => new Date(ms)) })],
    ["renamed", z.object({ event_id: id }).transform(rename)],
    ["renamed, zod 3", z3.object({ event_id: z3.string().default(randomUUID) }).transform(rename)],
    ["renamed, valibot", v.pipe(v.object({ event_id: valibotId }), v.transform(rename))],
    ["renamed, ArkType", type({ event_id: type("string").default(() => randomUUID()) }).pipe(rename)],
    ["for null", v.object({ event_id: valibotId }), { event_id: null }],
    ["within a class", z.array(z.object({ event_id: id.optional() }).transform(seal)), [{}]],
    ["within a member", z.union([item, z.object({ event_id: id })]).transform(seal)],
    ["within an intersection", z.object({ event_id: id }).and(z.object({})).transform(rename)],
    ["for a listed key of a record", z.record(z.enum(["event_id"]), id).transform(rename)],
    ["after a preprocessor", z.preprocess((it) => it, z.object({ event_id: id }))],
    ["between two transforms", z.preprocess((it) => it, z.object({ event_id: id }).transform(rename))],
    ["below a renamed key", z.preprocess(camelCase, z.object({ allLines: z.array(z.object({ event_id: id })) })), {
      all_lines: [{}]
    }],
    ["below an unwrapped key", z.preprocess((it: any) => it.data ?? it, priced.extend({ event_id: id })), {
      data: row
    }],
    [
      "beside an unwrapped key",
      z.preprocess(
        (it: any) => ({ ...it.data, event_id: it.event_id }),
        priced.extend({ event_id: id, n: z.number().default(1) })
      ),
      { data: row }
    ],
    ["async", v.objectAsync({ event_id: v.optionalAsync(v.string(), async () => randomUUID()) })],
    ["as a fallback", z.object({ event_id: z.uuid().catch(() => randomUUID()) }), { event_id: "x" }],
    ["as a fallback of valibot", v.object({ event_id: v.fallback(v.string(), () => randomUUID()) }), { event_id: 1 }],
    [
      "as a transform",
      z.object({ event_id: z.string().optional().transform((it) => it ?? randomUUID()) }).transform(rename)
    ]
  ])("is stored: %s", async (_, schema, value = {}) => {
    const { error, first, second, text } = await send(schema, value)
    assert.match(text ?? error, /"event_id":("[\da-f-]{36}"|\d{13})/)
    assert.strictEqual(first, second)
  })

  it.each<[string, AnySchema, unknown?]>([
    ["renamed", z.object({ id, event_id: z.date().default(() => new Date()) }).transform(rename)],
    ["a class", z.object({ id, event_id: price.default(() => seal(randomUUID())) })],
    ["a fallback", z.object({ id, event_id: z.date().catch(() => new Date()) })],
    ["between two transforms", z.preprocess((it) => it, z.looseObject({ event_id: id }).transform(rename))],
    [
      "the second field of one schema",
      z.preprocess((it: any) => ({ id: it.id }), z.object({ id, event_id: id }))
    ],
    ["a class after a preprocessor", z.preprocess((it) => it, z.object({ event_id: price.default(() => seal(1)) }))],
    [
      "before a last transform of valibot",
      v.pipe(v.unknown(), v.transform(camelCase), v.object({ event_id: valibotId }), v.transform(seal))
    ],
    ["within a text", z.string().transform((it) => JSON.parse(it)).pipe(z.object({ event_id: id })), "{}"]
  ])("fails the send by its name if it can't be stored: %s", async (_, schema, value = {}) => {
    assert.include((await send(schema, value)).error, "the default of event_id can't be stored")
  })

  describe("and is the time, behind a preprocessor", () => {
    // All runs of a send usually fall into one millisecond.
    beforeEach(() => {
      vi.useFakeTimers({ toFake: ["Date"] })
      return () => void vi.useRealTimers()
    })

    const times: Array<[string, z.ZodType]> = [
      ["a Date", z.coerce.date().default(() => new Date())],
      ["a number", z.number().default(() => Date.now())],
      ["a fallback", z.iso.datetime().catch(() => new Date().toISOString())],
      ["within an object", z.object({ ms: z.number().default(() => Date.now()) }).prefault({})]
    ]

    it.each(times)("is stored: %s", async (_, sentAt) => {
      const schema = z.preprocess(camelCase, z.object({ sentAt }))
      assert.deepInclude(await send(schema, {}), { text: JSON.stringify(schema.parse({})) })
    })

    it("is told from the current time that is given under another name", async () => {
      const sentAt = z.number().default(() => Date.now())
      const schema = z.preprocess((it: any) => ({ sentAt: it.ts }), z.object({ sentAt }))
      assert.include((await send(schema, { ts: Date.now() })).text, `"ts":${Date.now()}`)
    })

    it.each(times)("fails the send if the preprocessor ignores its name: %s", async (_, sentAt) => {
      const pick = (it: any) => ({ at: it.at, sentAt: it.sent_at })
      const { error } = await send(z.preprocess(pick, z.object({ at: sentAt, sentAt })), {})
      assert.match(error ?? "", /the default of sentAt\S* can't be stored/)
    })
  })

  const line = z.object({ event_id: id })

  it.each<[string, AnySchema, object]>([
    ["in another member", z.preprocess(camelCase, z.union([item, line])), clean],
    ["in an absent object", z.preprocess(camelCase, item.extend({ line: line.optional() })), clean],
    ["in an empty list", z.preprocess(camelCase, item.extend({ lines: z.array(line) })), { ...clean, lines: [] }],
    [
      "valibot",
      v.pipe(v.unknown(), v.transform(camelCase), v.union([valibotItem, v.object({ event_id: valibotId })])),
      clean
    ]
  ])("doesn't fail a send that has no place for it: %s", async (_, schema, value) => {
    assert.deepInclude(await send(schema, value), { text: JSON.stringify(value) })
  })
})

describe("a key that has the value of a default, and its name in another spelling", () => {
  const theRest = z.number().default(19)
  const ignore = (it: any) => ({ theRest: it.theRest })
  const readOnly = (it: any) => ({ theRest: it.the_rest })
  const later = z.object({ theRest })

  it.each<[string, AnySchema]>([
    ["a pipe", z.unknown().transform<any>(ignore).pipe(later)],
    ["a fallback", z.preprocess(ignore, z.object({ theRest: z.number().catch(19) }))],
    [
      "a field's transform",
      z.preprocess(ignore, z.object({ theRest: z.number().optional().transform((it) => it ?? 19) }))
    ],
    ["an equal default of the function", z.preprocess((it: any) => ({ theRest: 19, ...it }), later)],
    ["a later transform", z.preprocess(ignore, later.transform((it) => it))],
    ["a loose object", later.loose().transform(ignore)],
    ["zod 3", z3.preprocess(ignore, z3.object({ theRest: z3.number().default(19) }))],
    ["valibot", v.pipe(v.unknown(), v.transform(ignore), v.object({ theRest: v.optional(v.number(), 19) }))]
  ])("gives way to the default if it is unread: %s", async (_, schema) => {
    for (const value of [{ the_rest: 19 }, { the_rest: 19, passwordHash }]) {
      assert.deepInclude(await send(schema, value), { text: `{"theRest":19}` })
    }
  })

  it("gives way to the default if a transform gives that default the key's very name", async () => {
    const part = later.loose().transform((it) => ({ rate: it.theRest }))
    assert.deepInclude(await send(part, { rate: 19 }), { text: `{"theRest":19}` })
    assert.deepInclude(await send(z.object({ part }), { part: { rate: 19 } }), { text: `{"part":{"theRest":19}}` })
    const passing = later.loose().transform((it) => ({ ...it, sealed: seal(1) }))
    assert.deepInclude(await send(passing, { rate: 19 }), { text: `{"rate":19,"theRest":19}` })
  })

  it("gives way to the default within a field and a list", async () => {
    const schema = z.object({ part: z.preprocess((it) => it, z.object({ lines: z.array(later) })) })
    assert.deepInclude(await send(schema, { part: { lines: [{ the_rest: 19 }] } }), {
      text: `{"part":{"lines":[{"theRest":19}]}}`
    })
  })

  it.each<[string, z.ZodType, unknown]>([
    ["a default", theRest, 19],
    ["a fallback", z.number().catch(19), 19],
    ["an enum's default", z.enum(["a", "b"]).default("a"), "a"],
    ["an enum's fallback", z.enum(["a", "b"]).catch("a"), "a"],
    ["an enum's transform", z.enum(["a", "b"]).optional().transform((it) => it ?? "a"), "a"],
    ["an empty list", z.array(z.string()).default([]), []],
    ["null", z.string().nullable().default(null), null]
  ])("is stored if it is read: %s", async (_, theRest, the_rest) => {
    const schema = z.preprocess(readOnly, z.object({ theRest }).transform((it) => it))
    assert.deepInclude(await send(schema, { the_rest, passwordHash }), { text: JSON.stringify({ the_rest }) })
  })
})

describe("a default that varies, and that a change of the JSON would replace with a constant", () => {
  const slug = z.string().default(() => randomId())
  const titled = z.object({ title: z.string().default("untitled"), slug })

  it.each<[string, (it: any) => unknown, object]>([
    ["a stored default", (it) => ({ ...it, slug: it.title ?? it.slug }), {}],
    ["a removed key", (it) => ({ ...it, slug: it.isNew ? it.slug : "old" }), { isNew: true }]
  ])("arrives as the schema gave it: %s", async (_, prepare, value) => {
    const { error, first, second } = await send(z.preprocess(prepare, titled), value)
    assert.strictEqual(withoutIds(first ?? error), shown({ title: "untitled", slug: "random" }))
    assert.strictEqual(first, second)
  })

  it("fails the send by its name if it can't be stored", async () => {
    const { error } = await send(z.preprocess((it: any) => ({ title: it.slug, slug: it.title }), titled), {})
    assert.include(error, "the default of slug can't be stored")
  })
})

describe("a key that repeats another one in a second spelling", () => {
  const same = (it: any) => it
  const account = z.object({ id: z.string(), isAdmin: z.boolean().default(false) })
  const stored = { id: "a", isAdmin: true }

  it.each<[string, AnySchema]>([
    ["a preprocessor", z.preprocess(same, account)],
    ["a later transform", z.preprocess(same, account.transform(same))],
    ["a later loose object", z.preprocess(({ id, isAdmin }: any) => ({ id, isAdmin }), z.looseObject({}))],
    ["a loose object", account.loose().transform(({ id, isAdmin }) => ({ id, isAdmin }))],
    ["zod 3", z3.preprocess(same, z3.object({ id: z3.string(), isAdmin: z3.boolean() }))]
  ])("is not stored if it is unread: %s", async (_, schema) => {
    assert.deepInclude(await send(schema, { _id: "a", ...stored, is_admin: true }), { text: JSON.stringify(stored) })
  })

  it("is stored only in the spelling that is read", async () => {
    const value = { USER_ID: "1", user_id: "1" }
    assert.deepInclude(await send(z.preprocess(camelCase, user), value), { text: JSON.stringify(snakeClean) })
  })
})

describe("a default that varies, for a value that a preprocessor replaces", () => {
  const id = z.string().default(() => randomId())
  const blankToAbsent = (it: unknown) => it === "" ? undefined : it
  const oneOrMany = z.preprocess((it) => Array.isArray(it) ? it : [it], z.array(priced.extend({ id })))

  it.each<[string, AnySchema, unknown, unknown]>([
    ["an empty text", z.object({ id: z.preprocess(blankToAbsent, id) }), { id: "" }, { id: "random" }],
    ["one in place of many", oneOrMany, row, [{ ...clean, id: "random" }]]
  ])("is stored with the whole output: %s", async (_, schema, value, stored) => {
    const { error, first, second, text } = await send(schema, value)
    assert.strictEqual(withoutIds(text ?? error), JSON.stringify(stored))
    assert.strictEqual(first, second)
  })

  it("fails the send if the schema can't read it, and doesn't ask for the field that was sent", async () => {
    const at = z.preprocess(blankToAbsent, z.date().default(() => new Date()))
    const { error } = await send(z.object({ at }), { at: "" })
    assert.match(error ?? "", /the default of at can't be stored.*send a value that takes the default's place/)
  })
})

describe("a value that JSON can't carry is sent if it arrives equal", () => {
  it.each<[string, z.ZodType, unknown]>([
    ["a NaN that falls back anyway", z.object({ n: z.number().catch(0) }), { n: NaN }],
    ["an undefined item", z.array(z.string().nullish().transform((it) => it ?? "")), [undefined]],
    ["an Error", z.object({ name: z.string(), message: z.string() }), new RangeError("far")],
    ["bytes that no transform reads", z.preprocess((it: any) => ({ a: it.b }), z.object({ a: z.number() })), {
      b: 1,
      photo: Buffer.alloc(1)
    }],
    ["an empty query", z.object({ a: z.instanceof(URLSearchParams).default(() => new URLSearchParams()) }), {}],
    ["a constant default of this moment", z.object({ at: z.date().default(new Date()) }), {}]
  ])("%s", async (_, schema, value) => {
    assert.deepInclude(await send(schema, value), { first: shown(schema.parse(value)) })
  })
})

interface Sample {
  readonly schema: z.ZodType
  /** The value, with undeclared keys or without. Those that a transform reads are in both. */
  readonly value: (isDirty: boolean) => unknown
  /** Whether the output has a `Sealed`. */
  readonly isSealed?: boolean | undefined
  /** Whether a transform gets undeclared keys, and makes an output that can't be compared. */
  readonly mayFail?: boolean | undefined
}

const randomId = () => `random-${randomUUID()}`
const withoutIds = (text: string) => text.replaceAll(/random-[\da-f-]{36}/g, "random")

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
        const expected = await Promise.all(references.map((it) => outcomeOf(it, value)))
        assert.includeDeepMembers(expected, [await outcomeOf(schema, value)], `seed ${seed}: ${shown(value)}`)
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
