/**
 * `Codec.standard` with the real zod, valibot and ArkType: what is stored, what is refused, and what an error shows.
 */
import { assert, describe, it } from "@effect/vitest"
import { scope, type } from "arktype"
import { Effect, Exit, Schema } from "effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { randomUUID } from "node:crypto"
import { inspect } from "node:util"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import * as Codec from "../../../src/Codec.ts"

type AnySchema = StandardSchemaV1<any, any>

const bytesOf = (text: string) => new TextEncoder().encode(text)
const stored = (schema: AnySchema, value: unknown) =>
  Effect.map(Codec.standard(schema).encode(value), (bytes) => new TextDecoder().decode(bytes!))
const read = (schema: AnySchema, text: string) => Codec.standard(schema).decode(bytesOf(text))
const everything = (error: unknown) => inspect(error, { depth: null, showHidden: true })

const secret = "alice@example.com"

/** The message of a failure, which shows the secret nowhere. */
const refusal = (effect: Effect.Effect<unknown, Error>) =>
  Effect.map(Effect.flip(effect), (error) => {
    assert.notInclude(everything(error), secret.slice(0, 5))
    return error.message
  })

const orders: Record<string, AnySchema> = {
  zod: z.object({
    total: z.string().transform(Number),
    currency: z.string().default("EUR"),
    lines: z.array(z.object({ kind: z.enum(["book", "pen"]) })),
    owed: z.record(z.string(), z.object({ cents: z.number() })).optional()
  }),
  "zod/mini": mini.object({
    total: mini.pipe(mini.string(), mini.transform(Number)),
    currency: mini._default(mini.string(), "EUR"),
    lines: mini.array(mini.object({ kind: mini.enum(["book", "pen"]) })),
    owed: mini.optional(mini.record(mini.string(), mini.object({ cents: mini.number() })))
  }),
  "zod 3": z3.object({
    total: z3.string().transform(Number),
    currency: z3.string().default("EUR"),
    lines: z3.array(z3.object({ kind: z3.enum(["book", "pen"]) })),
    owed: z3.record(z3.object({ cents: z3.number() })).optional()
  }),
  valibot: v.object({
    total: v.pipe(v.string(), v.transform(Number)),
    currency: v.optional(v.string(), "EUR"),
    lines: v.array(v.object({ kind: v.picklist(["book", "pen"]) })),
    owed: v.optional(v.record(v.string(), v.object({ cents: v.number() })))
  }),
  ArkType: type({
    "+": "delete",
    total: "string.numeric.parse",
    currency: "string = 'EUR'",
    lines: type({ "+": "delete", kind: "'book' | 'pen'" }).array(),
    "owed?": { "[string]": { cents: "number" } }
  })
}

describe.each(Object.entries(orders))("Codec.standard with %s", (_, schema) => {
  it.effect("stores the input with its defaults and without unknown keys, and reads the output", () =>
    Effect.gen(function*() {
      const text = yield* stored(schema, { total: "9.5", lines: [{ kind: "pen", buyer: secret }], owed: undefined })
      assert.deepStrictEqual(JSON.parse(text), { total: "9.5", currency: "EUR", lines: [{ kind: "pen" }] })
      assert.deepStrictEqual(yield* read(schema, text), { total: 9.5, currency: "EUR", lines: [{ kind: "pen" }] })
    }))

  it.effect("names the field of an error, and neither a value nor a record's key", () =>
    Effect.gen(function*() {
      const value = { lines: [{ kind: "pen" }, { kind: secret }], owed: { [secret]: { cents: secret }, 4711: {} } }
      for (const effect of [stored(schema, value), read(schema, JSON.stringify(value))]) {
        const message = yield* refusal(effect)
        assert.include(message, "total: is missing")
        assert.match(message, /lines\.1\.kind: this string is refused \(\w+\)/)
        assert.include(message, "owed.*.cents: this string is refused")
        assert.notInclude(message, "4711")
      }
    }))

  it("answers without a fiber", () => {
    assert.isTrue(Exit.isExit(read(schema, `{"total":"1","lines":[]}`)))
    assert.isTrue(Exit.isExit(Codec.standard(schema).encode({ total: "1", lines: [] })))
  })
})

describe("what Codec.standard stores", () => {
  it.effect("drops an unknown key beside a transform that never gives the same, and a default that is no input", () =>
    Effect.gen(function*() {
      const id = z.string()
      let calls = 0
      for (
        const schema of [
          z.object({ id }).transform((it) => ({ ...it, seenAt: new Date(calls++), trace: randomUUID() })),
          z.object({ id, tags: z.set(id).default(new Set()) }),
          z.object({ id, count: id.transform(Number).default(0) }),
          v.pipe(v.object({ id: v.string() }), v.transform((it) => ({ ...it, trace: randomUUID() })))
        ]
      ) assert.strictEqual(yield* stored(schema, { id: "1", password: secret }), `{"id":"1"}`)
    }))

  it.effect("stores no key that a transform adds, and every key that is declared", () =>
    Effect.gen(function*() {
      const fields = z.object({ id: z.string(), note: z.string().optional() })
      for (
        const schema of [
          fields.transform(({ id }) => ({ id, apiKey: secret })),
          z.record(z.string(), z.string()).transform((it) => ({ size: Object.keys(it).length, trace: randomUUID() })),
          z3.object({ id: z3.string(), note: z3.string().optional() }).transform(({ id }) => ({ id, apiKey: secret })),
          type({ id: "string", "note?": "string" }).pipe(({ id }) => ({ id, apiKey: secret }))
        ]
      ) assert.strictEqual(yield* stored(schema, { id: "1", note: "n" }), `{"id":"1","note":"n"}`)
    }))

  it.effect("gives every consumer the same random default", () =>
    Effect.gen(function*() {
      const schema = z.object({ id: z.string().default(randomUUID), at: z.coerce.date().default(() => new Date()) })
      const text = yield* stored(schema, {})
      assert.hasAllKeys(JSON.parse(text), ["id", "at"])
      assert.deepStrictEqual(yield* read(schema, text), yield* read(schema, text))
    }))

  it.effect("applies a transform once, and stores its input", () =>
    Effect.gen(function*() {
      class Money {
        readonly #currency: string | undefined
        constructor(currency: string | undefined) {
          this.#currency = currency
        }
        get currency() {
          return this.#currency
        }
      }
      const cases: ReadonlyArray<readonly [AnySchema, unknown]> = [
        [z.object({ price: z.number().transform((it) => it * 100) }), { price: 2 }],
        [z.object({ first_name: z.string() }).transform((it) => ({ name: it.first_name })), { first_name: "a" }],
        [z.object({ a: z.number().optional() }).transform(({ a = 0 }) => ({ b: a })), { a: 1 }],
        [z.strictObject({ a: z.number() }).transform(({ a }) => ({ a, twice: 2 * a })), { a: 1 }],
        [z.object({ a: z.number() }).transform(({ a }) => ({ a, set: new Set([a]) })), { a: 1 }],
        [
          z.object({ sum: z.number(), in: z.string().optional() }).transform((it) => ({ sum: new Money(it.in) })),
          { sum: 1, in: "EUR" }
        ]
      ]
      for (const [schema, value] of cases) assert.strictEqual(yield* stored(schema, value), JSON.stringify(value))
    }))

  it.effect("writes a Date and a bigint as text, for a schema that reads it", () =>
    Effect.gen(function*() {
      const schema = z.object({ at: z.coerce.date(), n: z.coerce.bigint() })
      const value = { at: new Date(0), n: 2n ** 63n - 1n }
      const text = yield* stored(schema, value)
      assert.strictEqual(text, `{"at":"1970-01-01T00:00:00.000Z","n":"9223372036854775807"}`)
      assert.deepStrictEqual(yield* read(schema, text), value)
    }))

  it.effect("refuses what JSON would change, though the schema accepts anything", () =>
    Effect.gen(function*() {
      const circle: Array<unknown> = []
      circle.push(circle)
      const throwing = {
        toJSON() {
          throw new Error(secret)
        }
      }
      const schema = z.object({ data: z.record(z.string(), z.unknown()) })
      const values = [NaN, -Infinity, new Date(NaN), new Map(), new Set(), Buffer.from("a"), [undefined], Array(1)]
      for (const value of [...values, Symbol(secret), () => 1, Promise.resolve(), circle, throwing]) {
        const message = yield* refusal(stored(schema, { data: { [secret]: value } }))
        assert.include(message, "the value can't be written as JSON: data.*")
      }
      assert.include(yield* refusal(stored(z.undefined(), undefined)), "JSON has no undefined; use null")
    }))

  it.effect("keeps a key named __proto__ as data", () =>
    Effect.gen(function*() {
      const text = `{"__proto__":{"isAdmin":true}}`
      assert.strictEqual(yield* stored(z.unknown(), JSON.parse(text)), text)
    }))
})

describe("what Codec.standard reads", () => {
  it.effect("never rounds a long, and leaves JavaScript's own large numbers alone", () =>
    Effect.gen(function*() {
      const long = `{"n":9007199254740993}`
      assert.deepStrictEqual(yield* read(z.object({ n: z.coerce.bigint() }), long), { n: 9007199254740993n })
      const schema = z.object({ n: z.number() })
      assert.include(yield* refusal(read(schema, long)), "n: ")
      assert.deepStrictEqual(yield* read(schema, yield* stored(schema, { n: 2 ** 60 })), { n: 2 ** 60 })
    }))

  it.effect("refuses other bytes, a tombstone and a value above the limit", () =>
    Effect.gen(function*() {
      const codec = Codec.standard(z.unknown(), { maxDecodedSize: 1000 })
      assert.include(yield* refusal(codec.decode(bytesOf(secret))), "not JSON")
      assert.include(yield* refusal(codec.decode(new Uint8Array([34, 255, 34]))), "not JSON")
      assert.include(yield* refusal(codec.decode(null)), "Codec.nullable")
      assert.include(yield* refusal(codec.decode(bytesOf(`[${"{},".repeat(100)}1]`))), "maxDecodedSize")
    }))
})

describe("the errors of Codec.standard", () => {
  const fail = (text: string): boolean => {
    throw new RangeError(text)
  }

  it.effect("show nothing of an unknown key, a custom message or a thrown error", () =>
    Effect.gen(function*() {
      const schemas: ReadonlyArray<AnySchema> = [
        z.strictObject({}),
        v.strictObject({}),
        type({ "+": "reject" }),
        z.record(z.uuid(), z.string()),
        z.any().refine(() => false, { error: secret, path: [secret] }),
        z.record(z.string(), z.string().transform(BigInt)),
        v.record(v.string(), v.pipe(v.string(), v.check(fail))),
        type({ "[string]": type("string").narrow(fail) })
      ]
      for (const schema of schemas) {
        assert.include(yield* refusal(stored(schema, { [secret]: secret })), "the value doesn't fit its schema: ")
      }
    }))

  it.effect("name the fields of lazy and recursive schemas", () =>
    Effect.gen(function*() {
      const schemas: ReadonlyArray<AnySchema> = [
        z.object({ team: z.lazy(() => z.object({ size: z.number() })) }),
        v.object({ team: v.lazy(() => v.object({ size: v.number() })) }),
        scope({ user: { team: "team" }, team: { size: "number", "lead?": "user" } }).export().user
      ]
      for (const schema of schemas) {
        assert.include(yield* refusal(stored(schema, { team: {} })), "team.size: is missing")
      }
    }))

  it.effect("stay short for many problems", () =>
    Effect.gen(function*() {
      const message = yield* refusal(stored(z.array(z.number()), Array(5000).fill(secret)))
      assert.isBelow(message.length, 1000)
      assert.include(message, "and further problems")
    }))

  // zod's own `validate` would also leave an unhandled rejection here, which fails the run.
  it.effect("come from an async check too, which runs once", () =>
    Effect.gen(function*() {
      let calls = 0
      const isKnown = async (name: string) => (calls++, name === secret ? fail(name) : name === "bob")
      const schemas = [
        z.object({ name: z.string().refine(isKnown) }),
        v.objectAsync({ name: v.pipeAsync(v.string(), v.checkAsync(isKnown)) })
      ]
      for (const schema of schemas) {
        calls = 0
        assert.include(yield* refusal(stored(schema, { name: secret })), "threw (RangeError)")
        assert.include(yield* refusal(read(schema, `{"name":"eve"}`)), "name: this string is refused")
        assert.deepStrictEqual(yield* read(schema, yield* stored(schema, { name: "bob" })), { name: "bob" })
        assert.strictEqual(calls, 4)
      }
    }))

  it("point from each kind of schema to its codec", () => {
    assert.throws(() => Codec.json(z.string() as never), "Use Codec.standard(schema)")
    assert.throws(() => Codec.standard(Schema.String as never), "Use Codec.json(schema)")
    assert.throws(() => Codec.standard(undefined as never), "the schema is missing")
    assert.throws(() => Codec.standard(z.string(), { definition: { type: "string" } }), "must be an Avro record")
    assert.throws(() => Codec.standard(z.string(), { definition: "{" }), "Codec.standard")
  })
})
