/** `Codec.standard` stores no key that the schema drops. */
import { assert, describe, it } from "@effect/vitest"
import { type } from "arktype"
import { Effect, Redacted } from "effect"
import { randomUUID } from "node:crypto"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"
import {
  type AnySchema,
  camelCase,
  clean,
  Decimal,
  item,
  Money,
  passwordHash,
  price,
  priced,
  row,
  seal,
  send,
  shown,
  snakeClean,
  snakeRow,
  tree,
  user,
  valibotItem
} from "./sending.ts"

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

describe("a class whose toJSON hides its content", () => {
  class Private {
    readonly #text: unknown
    constructor(text: unknown) {
      this.#text = text
    }
    reveal() {
      return this.#text
    }
    toJSON() {
      return "[hidden]"
    }
  }
  class Public {
    readonly text: unknown
    constructor(text: unknown) {
      this.text = text
    }
    reveal() {
      return this.text
    }
    toString() {
      return "[hidden]"
    }
    toJSON() {
      return this.toString()
    }
  }
  const texts = new WeakMap<object, unknown>()
  class Weak {
    readonly kind = "key"
    constructor(text: unknown) {
      texts.set(this, text)
    }
    reveal() {
      return texts.get(this)
    }
    toJSON() {
      return "[hidden]"
    }
  }
  class Account {
    readonly #id = 1
    readonly #token: unknown
    constructor(token: unknown) {
      this.#token = token
    }
    reveal() {
      return this.#token
    }
    toJSON() {
      return { id: this.#id }
    }
  }

  describe.each<[string, (text: unknown) => unknown]>([
    ["a private field", (it) => new Private(it)],
    ["a public field", (it) => new Public(it)],
    ["a WeakMap", (it) => new Weak(it)],
    ["one of two private fields", (it) => new Account(it)],
    ["a Redacted", (it) => Redacted.make(it, { label: "key" })]
  ])("%s", (_, hide) => {
    const optional = z.object({ apiKey: z.any().optional() })
    const hidden = (it: any) => ({ apiKey: hide(it.apiKey ?? "") })
    const loose = z.looseObject({}).transform((it) => hidden(camelCase(it)))

    it.each<[string, AnySchema, object, string]>([
      ["after a preprocessor", z.preprocess(camelCase, optional).transform(hidden), { api_key: "a" }, "a"],
      ["within a preprocessor", z.preprocess(camelCase, optional.transform(hidden)), { apiKey: "a" }, "a"],
      ["of an absent field", z.object({ apiKey: z.any().optional().transform((it) => hide(it ?? "")) }), {}, ""],
      ["of null", optional.transform(hidden), { apiKey: null }, ""],
      ["of an undeclared key", loose, { api_key: "a" }, "a"]
    ])("gives consumers that content, or fails the send: %s", async (_, schema, value, content) => {
      const { error, text } = await send(schema, value)
      if (error !== undefined) return assert.include(error, "api_key, and the codec can't tell")
      const { apiKey } = await Effect.runPromise(Codec.standard(schema).decode(Buffer.from(text)))
      assert.strictEqual(Redacted.isRedacted(apiKey) ? Redacted.value(apiKey) : apiKey.reveal(), content)
    })
  })

  it("is not stored in place of a default, although its mask shows a part", async () => {
    class Card {
      readonly #digits: string
      constructor(digits: string) {
        this.#digits = digits
      }
      reveal() {
        return this.#digits
      }
      toJSON() {
        return `****${this.#digits.slice(-4)}`
      }
    }
    const [digits, card] = ["4242424242424242", z.string().transform((it) => new Card(it))]
    const fields = [card.prefault(digits), card.default(() => new Card(digits)), card.catch(() => new Card(digits))]
    for (const object of fields.map((card) => z.object({ card }))) {
      for (const schema of [object, z.preprocess(camelCase, object)]) {
        const { error, text } = await send(schema, {})
        assert.isUndefined(error)
        assert.strictEqual(schema.parse(JSON.parse(text!)).card.reveal(), digits)
      }
    }
  })

  it("is told from one whose toJSON and getters show each private field", async () => {
    class Amount {
      readonly #digits: unknown
      static readonly #euro = "EUR"
      readonly #code = Amount.#euro
      constructor(digits: unknown) {
        this.#digits = digits
      }
      get currency() {
        return this.#code
      }
      toString() {
        return `${this.#digits}`
      }
      toJSON() {
        return `${this}`
      }
    }
    const schema = priced.loose().transform((it) => [new Amount(it.price), new URL("https://example.com")])
    assert.deepInclude(await send(schema, row), { text: JSON.stringify(clean) })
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
