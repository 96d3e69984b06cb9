/** Each refusal of `Codec.standard` gives advice that works, and only producers are refused. */
import { assert, describe, it } from "@effect/vitest"
import { type } from "arktype"
import { Effect, Schema } from "effect"
import * as v from "valibot"
import { z } from "zod"
import { Codec, Producer } from "../../../src/index.ts"
import { makeFitting } from "../../../src/SqlOutbox/fitting.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { produce, read, subscribe, write } from "../topics.ts"
import { eachLibrary } from "./libraries.ts"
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
  send,
  whyNotStarted
} from "./sending.ts"

const epoch = new Date(0)

/** How each library spells `object`, `withRest`, `pipe` and `coercedDate` of `libraries.ts`. */
const spellings: Record<string, readonly [string, string, string, string]> = {
  zod: ["z.object", ".catchall(", "z.object({ ... }).transform(f).pipe(schema)", "z.coerce.date()"],
  valibot: ["v.object", "v.objectWithRest(", "v.pipe(v.object({ ... }), v.transform(f), schema)", "v.toDate()"],
  arktype: [`"+": "delete"`, `"[string]": "unknown"`, ".pipe(f, schema)", "Date | string.date.parse"]
}

describe.each(eachLibrary)("the advice for %s", (_, library) => {
  const { literal, object, optional, pipe, preprocess, text, transform, withDefault } = library
  const [dropping, keeping, declaring, coercing] = spellings[text["~standard"].vendor]
  const fields = { price: text }

  it("cures a loose object before a transform", async () => {
    // ArkType drops such a key, unless a later schema has a field of its name.
    const schema = pipe(library.loose(fields), same, object({ ...fields, passwordHash: optional(text) }))
    await assertRefused(schema, row, "passwordHash", "Leave it out of the value", dropping, keeping)
    await assertStored(schema, clean)
    await assertStored(transform(object(fields), seal), row, clean)
    await assertStored(transform(library.withRest(fields), seal), row)
  })

  it("cures a row with a respelled key for a preprocessor", async () => {
    const [user, value] = [object({ userId: text }), { user_id: "1", passwordHash }]
    await assertRefused(preprocess(camelCase, user), value, "user_id", declaring)
    await assertStored(pipe(object({ user_id: text }), camelCase, user), value, { user_id: "1" })
  })

  it("cures a key that a preprocessor removes", async () => {
    const [account, remove] = [object({ ...fields, passwordHash: optional(text) }), ({ price }: any) => ({ price })]
    await assertRefused(preprocess(remove, account), row, "passwordHash", "Leave it out of the value", declaring)
    await assertStored(preprocess(remove, account), clean)
    await assertStored(pipe(object(fields), remove, account), row, clean)
  })

  it("cures a default after a function", async () => {
    const eventOf = (id: unknown) => object({ id: withDefault(text, id) })
    assert.match(
      whyNotStarted(preprocess(same, eventOf(randomId))),
      /^id: .*a constant, move it in front.*or remove it and send/
    )
    await assertStored(preprocess(same, eventOf("none")), {})
    await assertStored(preprocess(same, object({ id: text })), { id: "a" })
    await assertStored(pipe(eventOf(randomId), same, object({ id: text })), {}, { id: "random" })
  })

  it("cures a default that can't be stored", async () => {
    const eventOf = (at: unknown) => object({ at: withDefault(at, () => new Date(0)) })
    await assertRefused(eventOf(library.unknown), {}, "the default of at", "send the field", "reads back from JSON")
    await assertStored(eventOf(library.unknown), { at: null })
    await assertStored(eventOf(library.coercedDate), {}, { at: epoch })
  })

  it("cures a Date behind a preprocessor", async () => {
    await assertRefused(preprocess(same, object({ at: library.date })), { at: epoch }, "at: ", "accept text", coercing)
    await assertStored(preprocess(same, object({ at: library.coercedDate })), { at: epoch })
  })

  it("cures a key that a strict object refuses, and an object for a text", async () => {
    await assertRefused(library.strict(fields), row, "passwordHash", "leave it out")
    await assertRefused(library.strict(fields), { price: row }, "price: this object", "Convert it")
    await assertStored(library.strict(fields), clean)
  })

  it("cures a value that fits another member as JSON", async () => {
    const [first, second] = [library.strict(fields), object(fields)]
    await assertRefused(library.union(first, second), row, "give each member a tag")
    const schema = library.tagged(
      library.strict({ ...fields, tag: literal("a") }),
      object({ ...fields, tag: literal("b") })
    )
    await assertStored(schema, { ...row, tag: "b" }, { ...clean, tag: "b" })
  })
})

describe.each(eachLibrary.filter(([, it]) => it.withFallback))("the advice for %s", (_, library) => {
  const { object, preprocess, text, union } = library

  it("cures a preprocessor that upgrades old messages", async () => {
    const current = object({ name: text, id: library.withDefault(text, randomId) })
    const upgrading = preprocess(({ title, ...it }) => ({ name: title, ...it }), current)
    assert.match(whyNotStarted(upgrading), /upgrades old messages, write .\.union\(\[Current, /)
    const schema = union(current, upgrading)
    await assertStored(schema, { name: "a", passwordHash }, { name: "a", id: "random" })
    const old = await Effect.runPromise(Codec.standard(schema).decode(Buffer.from(`{"title":"a","id":"1"}`)))
    assert.deepStrictEqual(old, { name: "a", id: "1" })
    await assertRefused(schema, { title: "a" }, "id: its default")
  })

  it("cures a Date that a fallback would replace", async () => {
    const eventOf = (at: unknown) => object({ at: library.withFallback!(at, null) })
    await assertRefused(eventOf(library.date), { at: epoch }, "another value at at", "let the schema accept it")
    assert.include((await send(eventOf(library.coercedDate), { at: epoch })).first, "1970")
  })
})

describe("the advice", () => {
  it("to keep other keys with z.json() works for any JSON", () =>
    assertStored(z.object({}).catchall(z.json()).transform(seal), { a: [{ b: null }], ...row }))

  it("cures a default that makes an instance", async () => {
    const price = z.string().transform(seal)
    await assertRefused(z.object({ price: price.default(() => seal("0")) }), {}, "price", ".prefault()", "a constant")
    await assertStored(z.object({ price: price.prefault(() => "0") }), {}, { price: "0" })
    await assertStored(z.object({ price: price.default(seal("0")) }), {})
  })

  it("cures an instance that only an earlier member accepts", async () => {
    class Money {
      readonly cents = 1
    }
    const schema = z.union([z.instanceof(Money), z.object({ cents: z.number() })])
    await assertRefused(z.object({ a: schema }), { a: new Money() }, "a: ", "send a plain object")
    await assertStored(z.object({ a: schema }), { a: { ...new Money() } })
  })

  it("cures a type that JSON lacks", async () => {
    assert.match(whyNotStarted(z.object({ tags: z.set(z.string()) })), /^tags: .*declare its JSON form/)
    await assertStored(z.object({ tags: z.array(z.string()).transform((it) => new Set(it)) }), { tags: ["a"] })
    assert.match(whyNotStarted(z.object({ n: z.bigint().catch(() => 0n) })), /^n: .*accept text for it/)
    await assertStored(z.object({ n: z.coerce.bigint().catch(() => 0n) }), { n: 1n }, { n: "1" })
  })

  it("cures a key that another library drops", async () => {
    const schemaOf = (price: Schema.Codec<any>) => Schema.toStandardSchemaV1(Schema.Struct({ price }))
    const converting = schemaOf(Schema.FiniteFromString)
    await assertRefused(
      converting,
      row,
      "passwordHash",
      "exactly the keys of its output",
      "into your handler",
      "of zod"
    )
    await assertStored(converting, clean)
    await assertStored(schemaOf(Schema.String), row, clean)
    await assertStored(z.object({ price: z.string().transform(Number) }), row, clean)
  })
})

describe("a producer", () => {
  const [now, noTags] = [() => new Date(), () => new Set<string>()]

  it.each<[string, AnySchema]>([
    ["a Set before a transform", z.object({ a: z.set(z.string()).transform((it) => [...it]) })],
    ["a Set with a function as its default", z.object({ a: z.set(z.string()).default(noTags) })],
    ["the same in valibot", v.object({ a: v.optional(v.set(v.string()), noTags) })],
    ["the same in ArkType", type({ a: ["Set", "=", noTags] })],
    ["a Date with a function as its fallback", z.object({ a: z.date().catch(now) })],
    ["a symbol in each member", z.union([z.object({ a: z.symbol() }), z.object({ b: z.symbol() })])],
    ["bytes", z.object({ a: z.instanceof(Uint8Array) })],
    ["an instance of valibot", v.object({ a: v.instance(URL) })],
    ["a Map of ArkType", type({ a: "Map" })]
  ])("is refused if each value needs a part that accepts no JSON: %s", (_, schema) => {
    assert.match(whyNotStarted(schema), /^a: JSON has (only the text|no such)/)
  })

  const tree: z.ZodType = z.object({ next: z.lazy(() => tree).nullable() })

  it.each<[string, AnySchema, unknown]>([
    ["an optional Date", z.object({ a: z.date().optional() }), {}],
    ["a list of Dates", z.array(z.date()), []],
    ["a Date in one member", z.union([z.date(), z.number()]), 1],
    ["a Date after a preprocessor", z.preprocess((it) => new Date(it as string), z.date()), epoch],
    ["any object", z.instanceof(Object), []],
    ["a schema that contains itself", tree, { next: null }]
  ])("starts with %s", (_, schema, value) => assertStored(schema, value))
})

describe("a codec whose producer is refused", () => {
  const name = "persistent://public/default/t"
  const codec = Codec.standard(
    z.preprocess(camelCase, z.object({ userId: z.string(), id: z.string().default(randomId) }))
  )
  const [earlier, sent] = [Codec.standard(z.unknown()), { user_id: "1", id: "a" }]
  const onBroker = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
    Effect.provide(Effect.scoped(effect), TestBroker.layer())

  it.live("is refused within a wrapper, and by a producer of several topics", () =>
    Effect.gen(function*() {
      const codecs: ReadonlyArray<Codec.Codec<any>> = [
        codec,
        Codec.nullable(codec),
        Codec.keyValue(Codec.string, codec)
      ]
      const starts = codecs.map((it) => Effect.asVoid(produce(name, it)))
      for (const start of [...starts, Effect.asVoid(Producer.makeMulti({ codec }))]) {
        const { message, reason } = yield* Effect.flip(start)
        assert.strictEqual(reason._tag, "IncompatibleSchemaError")
        assert.include(message, "id: its default or fallback is a function")
      }
    }).pipe(onBroker))

  it.live("still consumes, and writes dead letters and retry messages", () =>
    Effect.gen(function*() {
      yield* write(name, earlier, sent, sent)
      const consumer = yield* subscribe(name, codec, {
        type: "shared",
        deadLetter: { topic: "dead", retryTopic: "retry" }
      })
      yield* consumer.deadLetter(yield* consumer.receive)
      yield* consumer.reconsumeLater(yield* consumer.receive, 0)
      assert.deepStrictEqual(yield* read("dead", codec, 1), [camelCase(sent)])
      assert.deepStrictEqual((yield* consumer.receive).value, camelCase(sent))
    }).pipe(onBroker))

  it.live("still relays the stored rows of an outbox", () =>
    Effect.gen(function*() {
      const rows = yield* (yield* Producer.makeEncoder({ topic: { name, codec: earlier } })).encodeAll([sent])
      const [relayed] = yield* (yield* makeFitting(name, codec))(rows)
      assert.deepStrictEqual(relayed.payload, rows[0].payload)
    }).pipe(onBroker))
})
