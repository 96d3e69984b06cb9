/** `Codec.standard` leaves no default to its consumers. */
import { assert, beforeEach, describe, it, vi } from "@effect/vitest"
import { type } from "arktype"
import { randomUUID } from "node:crypto"
import * as v from "valibot"
import { z } from "zod"
import { z as z3 } from "zod/v3"
import {
  type AnySchema,
  camelCase,
  clean,
  item,
  passwordHash,
  price,
  priced,
  randomId,
  row,
  seal,
  send,
  shown,
  snakeClean,
  user,
  valibotItem,
  withoutIds
} from "./sending.ts"

describe("a default of a Standard Schema that varies", () => {
  const id = z.uuid().default(randomUUID)
  const rename = ({ event_id, ...rest }: any) => ({ eventId: event_id, ...rest })
  class Id {
    readonly #text: string
    constructor(text: string = randomUUID()) {
      this.#text = text
    }
    toJSON() {
      return this.#text
    }
  }
  const instance = z.string().transform((it) => new Id(it)).default(() => new Id())
  const valibotId = v.nullish(v.string(), () => randomUUID())

  it.each<[string, AnySchema, unknown?]>([
    ["as an instance", z.object({ event_id: instance })],
    ["as an instance after a preprocessor", z.preprocess((it) => it, z.object({ event_id: instance }))],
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
