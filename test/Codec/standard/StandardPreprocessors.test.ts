/** What `Codec.standard` stores if a function gets the value before an object does. */
import { assert, describe, it, vi } from "@effect/vitest"
import { Effect } from "effect"
import { randomUUID } from "node:crypto"
import * as v from "valibot"
import { z } from "zod"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"
import { seeded } from "../randomDefinitions.ts"
import {
  type AnySchema,
  camelCase,
  camelCaseInPlace,
  clean,
  Decimal,
  Money,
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
  withoutBlanks
} from "./sending.ts"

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

  it.each(["123-45-6789", "4111111111111111", "DE02ABC", "c2VjcmV0cw=="])(
    "keeps a text with a format out of the message: %s",
    async (text) => {
      const format = new RegExp(
        `^${text.replace(/\d/g, "\0").replace(/[a-z]/g, "[a-z]").replace(/[A-Z]/g, "[A-Z]").replaceAll("\0", "\\d")}$`
      )
      const schema = z.preprocess(
        camelCase,
        user.extend({ passwordHash: z.string().regex(format).nullable().default(null) })
      ).transform(drop)
      assert.notInclude((await send(schema, { ...snakeClean, password_hash: text })).text, text)
    }
  )

  it("keeps a key out of the message, whichever runs of the schema the clock ticks before", async ({ onTestFinished }) => {
    vi.useFakeTimers({ toFake: ["Date"] })
    onTestFinished(() => void vi.useRealTimers())
    let ticks = 0
    const ticking = (it: unknown) => {
      vi.advanceTimersByTime(ticks & 1)
      ticks >>= 1
      return camelCase(it)
    }
    const object = user.extend({ passwordHash: z.string().optional() })
    for (
      const schema of [
        z.preprocess(ticking, object.extend({ at: z.coerce.date().default(() => new Date()) })).transform(drop),
        z.preprocess(ticking, object).transform((it) => ({ ...drop(it), at: new Date() })),
        z.preprocess(ticking, user.loose()).transform(({ userId }) => ({ userId, at: Date.now() }))
      ]
    ) {
      for (let pattern = 0; pattern < 512; pattern++) {
        ticks = pattern
        const { error, text } = await send(schema, snakeRow)
        assert.isUndefined(error, `ticks ${pattern}`)
        assert.notInclude(text, passwordHash, `ticks ${pattern}`)
      }
    }
  })

  it.for<[string, (millis: number) => unknown]>([
    ["a number", (it) => it],
    ["a Date", (it) => new Date(it)],
    ["a text", (it) => new Date(it).toISOString()]
  ])("gets a key that moves the current time, although the clock ticks: %s", async ([, timeOf], { onTestFinished }) => {
    vi.useFakeTimers({ toFake: ["Date"] })
    onTestFinished(() => void vi.useRealTimers())
    const random = seeded(1)
    const expiring = ({ ttlMs = 1000 }: any) => {
      vi.advanceTimersByTime(random(2))
      return { expiresAt: timeOf(Date.now() + ttlMs) }
    }
    for (const object of [
      z.object({ ttlMs: z.number().optional() }),
      z.object({ ttlMs: z.number().default(1000) }),
      z.looseObject({})
    ]) {
      const schema = z.preprocess(camelCase, object).transform(expiring)
      for (let i = 0; i < 30; i++) {
        const value = { ttl_ms: i % 2 === 0 ? 60_000 : 100 }
        assert.deepInclude(await send(schema, { ...value, passwordHash }), { text: JSON.stringify(value) })
      }
    }
  })

  it("keeps a key out of the message beside a random number", async () => {
    const random = seeded(1)
    const schema = z.preprocess(camelCase, user.loose()).transform(({ userId }) => ({ userId, n: random(1e6) }))
    for (let i = 0; i < 200; i++) assert.notInclude((await send(schema, snakeRow)).text, passwordHash)
  })

  it("keeps a key out of the message beside a random flag", async () => {
    const random = seeded(1)
    const isSampled = z.boolean().default(() => random(2) === 0)
    const schema = z.preprocess(camelCase, user.extend({ passwordHash: z.string().optional(), isSampled })).transform(
      drop
    )
    for (let i = 0; i < 200; i++) assert.notInclude((await send(schema, snakeRow)).text, passwordHash)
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

  it("gets such an expiry as the text of a number too", async () => {
    const schema = z.preprocess(camelCase, z.object({ expiry: z.coerce.number().optional() }))
      .transform(({ expiry }) => ({ isExpired: expiry !== undefined && expiry * 1000 < Date.now() }))
    assert.deepInclude(await send(schema, { expiry: 32_000_000_000n }), { text: `{"expiry":"32000000000"}` })
  })
})

describe("a preprocessor that removes a declared key", () => {
  const remove = ({ passwordHash: _hash, ...it }: any) => it
  const optional = priced.extend({ passwordHash: z.string().optional() })

  it.each<[string, AnySchema, ((it: object) => unknown)?]>([
    ["optional", z.preprocess(remove, optional)],
    ["with a default", z.preprocess(remove, priced.extend({ passwordHash: z.string().default("") }))],
    ["zod 3", z3.preprocess(remove, z3.object({ price: z3.string(), passwordHash: z3.string().optional() }))],
    ["z.codec", z.codec(z.any(), optional, { decode: remove, encode: remove })],
    [
      "valibot",
      v.pipe(v.any(), v.transform(remove), v.object({ price: v.string(), passwordHash: v.optional(v.string()) }))
    ],
    ["in a field", z.object({ a: z.preprocess(remove, optional) }), (a) => ({ a })],
    ["in a list", z.preprocess((all: any) => all.map(remove), z.array(optional)), (it) => [it, it]]
  ])("keeps it out of the message: %s", async (_, schema, wrap = (it) => it) => {
    assert.deepStrictEqual(await send(schema, wrap(row)), await send(schema, wrap(clean)))
  })

  it("fails the send if each consumer would then make its own default", async () => {
    const schema = z.preprocess(remove, priced.extend({ passwordHash: z.string().default(() => randomId()) }))
    for (const it of [schema, schema.transform((all) => ({ ...all, n: 1 }))]) {
      assert.include((await send(it, row)).error, "the default of passwordHash can't be stored")
    }
  })

  it("stores it if it has read it", async () => {
    const schema = z.preprocess((it: any) => ({ price: it.passwordHash ?? it.price }), optional)
    assert.deepInclude(await send(schema, row), { text: JSON.stringify(row) })
  })
})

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
