/** Which keys a message of `Codec.standard` holds. */
import { assert, describe, it } from "@effect/vitest"
import { scope, type } from "arktype"
import { Effect, Schema } from "effect"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import * as Codec from "../../../src/Codec.ts"
import { eachLibrary } from "./libraries.ts"
import {
  type AnySchema,
  assertRefused,
  assertStored,
  clean,
  passwordHash,
  randomId,
  row,
  same,
  seal,
  send
} from "./sending.ts"

class Entity {
  readonly price = "1"
  readonly passwordHash = passwordHash
}

describe.each(eachLibrary)("a message of %s", (_, library) => {
  const { both, list, literal, loose, number, object, optional, record, strict, tagged, text, transform } = library
  const priced = object({ price: text })

  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["an object", priced],
    ["an instance", priced, new Entity()],
    ["an object before a transform", transform(priced, seal)],
    ["a transform that drops a declared field", transform(priced, () => 1)],
    ["a transform that adds the undeclared key", transform(priced, (it) => ({ ...it, passwordHash: "hidden" }))],
    ["a list", transform(list(priced), seal), [row], [clean]],
    ["a tuple", library.tuple(text, priced), ["a", row], ["a", clean]],
    ["a record", record(priced), { a: row }, { a: clean }],
    ["the name of another object's field", object({ price: text, b: optional(object({ passwordHash: text })) })],
    ["a union's other member", library.union(object({ n: number, passwordHash: text }), priced)],
    [
      "another tag",
      tagged(object({ tag: literal("a"), passwordHash: text }), object({ tag: literal("b"), price: text })),
      { ...row, tag: "b" },
      { ...clean, tag: "b" }
    ]
  ])(
    "holds only the declared fields: %s",
    (_, schema, value = row, stored = clean) => assertStored(schema, value, stored)
  )

  it.each<[string, AnySchema, unknown?]>([
    ["a record", transform(record(text), seal)],
    ["a field of any type", transform(object({ data: library.unknown }), seal), { data: row }],
    ["a rest with a type", transform(library.withRest({ price: text }), seal)]
  ])("holds all the content of %s", (_, schema, value = row) => assertStored(schema, value))

  it("holds the fields of both sides of an intersection", () =>
    assertStored(both(loose({ price: text }), loose({ n: number })), { n: 1, ...clean }))

  it("holds the undeclared keys of a loose object, unless that is the library's default", async () => {
    for (const price of [text, transform(text, seal)]) {
      await assertStored(loose({ price }), row, library.isLooseByDefault ? clean : row)
    }
  })

  const looseCases: ReadonlyArray<[string, AnySchema, unknown, string]> = [
    ["directly", transform(loose({ price: text }), seal), row, "passwordHash"],
    [
      "in a field",
      transform(object({ a: list(loose({ price: text })) }), seal),
      { a: [clean, row] },
      "a.1.passwordHash"
    ],
    ["as bytes", transform(loose({ price: text }), seal), { ...clean, photo: Buffer.alloc(1) }, "photo"],
    ["that looks like data", transform(loose({ price: text }), seal), { ...clean, "a@example.com": 1 }, "*"]
  ]

  it.each(library.isLooseByDefault ? [] : looseCases)(
    "is refused if a transform would get an undeclared key of a loose object: %s",
    (_, schema, value, path) =>
      assertRefused(schema, value, `would get the key ${path}, which the schema doesn't declare`)
  )

  it("is sent if that key is undefined", () =>
    assertStored(transform(loose({ price: text }), seal), { ...clean, extra: undefined }, clean))

  it("is refused by the key that a strict object lacks", () =>
    assertRefused(strict({ price: text }), row, "passwordHash: the schema refuses this further key"))

  it("never reads a key that it drops", async () => {
    const circle: Record<string, unknown> = {}
    const value = { ...clean, circle, bytes: Buffer.alloc(1), map: new Map(), n: NaN }
    circle.self = Object.defineProperty(value, "lazy", { enumerable: true, get: () => assert.fail() })
    await assertStored(priced, value, clean)
  })

  it("shows the problems of the member with the value's tag, or else names the tag", async () => {
    const schema = object({ event: tagged(object({ tag: literal("a") }), object({ tag: literal("b"), n: number })) })
    await assertRefused(schema, { event: { tag: "b" } }, "event.n: is missing")
    await assertRefused(
      schema,
      { event: { tag: passwordHash } },
      "event: it fits no member of its union; check its tag"
    )
  })
})

describe("a message", () => {
  const priced = z.object({ price: z.string() })
  const tree: z.ZodType = priced.extend({
    get next() {
      return tree.optional()
    }
  })
  const makeTree = (): z.ZodType => priced.extend({ next: z.lazy(makeTree).optional() })
  const nest = (depth: number): object => depth === 0 ? { a: "a" } : { next: nest(depth - 1), a: "a" }
  const nested = [{ ...row, next: row }, { ...clean, next: clean }] as const

  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["zod/mini", mini.object({ price: mini.pipe(mini.string(), mini.transform((it) => seal(it))) })],
    ["an async schema", z.union([z.object({ price: z.string().min(9) }), priced]).refine(async () => true)],
    [
      "an async schema of valibot",
      v.pipeAsync(v.objectAsync({ price: v.string() }), v.transformAsync(async (it) => seal(it)))
    ],
    ["a recursion", tree, ...nested],
    ["a recursion that makes new schemas", makeTree(), ...nested],
    ["a recursion of ArkType", scope({ a: { "+": "delete", price: "string", "next?": "a" } }).export().a, ...nested],
    ["a tuple's further item", v.tuple([v.object({ price: v.string() })]), [row, passwordHash], [clean]],
    ["a later member", z.union([priced, z.object({ passwordHash: z.string() })])],
    ["an intersection", priced.and(z.union([z.object({}), z.object({ passwordHash: z.string() })]))],
    ["an object after any value", z.unknown().pipe(priced)],
    ["the same in ArkType", type("object").to({ "+": "delete", price: "string" })],
    ["a member that is chosen by the input", v.lazy((input) => input ? v.object({ price: v.string() }) : v.null())],
    ["an Error", z.object({ message: z.string() }), new RangeError("far"), { message: "far" }]
  ])(
    "holds only the declared fields: %s",
    (_, schema, value = row, stored = clean) => assertStored(schema, value, stored)
  )

  it("holds the fields of all members of ArkType's union that accept the value", () => {
    const schema = type({ "+": "delete", price: "string" }).or({ "+": "delete", n: "number" })
    return assertStored(schema, { ...row, n: 1 }, { ...clean, n: 1 })
  })

  it("holds the undeclared key in neither part of a pair", async () => {
    const codec = Codec.keyValue(Codec.standard(priced), Codec.nullable(Codec.standard(priced)))
    const bytes = await Effect.runPromise(codec.encode({ key: row, value: row }))
    assert.notInclude(Buffer.from(bytes!).toString(), passwordHash)
  })

  it.each([z.coerce.boolean(), z.coerce.string(), z.union([z.coerce.boolean(), priced.loose()])])(
    "doesn't hold an entity that is given for a coerced field: %#",
    async (hasOwner) => {
      for (const owner of [new Entity(), row, [row]]) {
        await assertRefused(
          z.object({ hasOwner }),
          { hasOwner: owner },
          "hasOwner: this ",
          "Convert it before the send"
        )
      }
    }
  )

  it("is refused if overwrite would get an undeclared key", () =>
    assertRefused(priced.loose().overwrite(same), row, "would get the key passwordHash"))

  it("is refused if an undeclared key would cause the fallback of its object", () =>
    assertRefused(priced.strict().catch(clean), row, "passwordHash"))

  it.each<[string, AnySchema, unknown]>([
    ["without its undeclared key", z.union([priced.strict().transform(() => 1), priced]), row],
    [
      "with its default",
      z.union([z.object({ id: z.string() }), priced.extend({ id: z.string().default(randomId) })]),
      clean
    ],
    [
      "with the default of an intersection's other side",
      z.object({ id: z.string().default(randomId) }).and(z.union([z.object({ id: z.string() }), priced])),
      clean
    ]
  ])(
    "is refused if it would fit another member %s",
    (_, schema, value) => assertRefused(schema, value, "member of its union", "give each member a tag")
  )

  it("is refused if the text of a Date chooses another member than the Date", async () => {
    const [value, ofText] = [{ at: new Date(0), n: 1 }, z.object({ at: z.string() })]
    await assertRefused(z.union([ofText, z.object({ at: z.date(), n: z.number() })]), value, "would read another value")
    await assertRefused(z.union([ofText, z.object({ n: z.number() })]), value, "fits another member")
  })

  it("is written by the member that accepts only its JSON, if no other accepts the value", () => {
    const id = { toJSON: () => "a" }
    const schema = z.union([z.object({ id: z.string().min(2), n: z.number() }), z.object({ id: z.string() })])
    return assertStored(schema, { id, n: 1, lazy: { toJSON: () => assert.fail() } }, { id })
  })

  it("takes no doubled work at each level of a recursive union whose first member refuses late", () => {
    const next = z.lazy((): z.ZodType => node).optional()
    const node = z.union([z.object({ next, a: z.string().min(2) }), z.object({ next, a: z.string() })])
    return assertStored(node, nest(40))
  })

  it("may be nested deeply", () => assertStored(z.json(), nest(600)))

  it("holds the lists within ArkType's JSON, whose records take those too", () =>
    assertStored(type({ data: "object.json" }), { data: { a: [1, [{ b: [null] }]], ...nest(40) } }))

  it("is refused soon if the value contains itself, although each member of a union follows it", async () => {
    const next = z.lazy((): z.ZodType => node)
    const node = z.union([z.object({ a: z.string().min(2), next }), z.object({ a: z.string(), next })])
    const circle = { a: "a", next: {} }
    circle.next = circle
    const { error } = await send(node, circle)
    // If the stack ends inside a member's run, that member looks unfit.
    assert.match(
      error!,
      /^the value (can't be written as JSON: (next\.){3}.*has no end$|doesn't fit its schema: (next\.){3})/
    )
    assert.notInclude(error, passwordHash)
  })
})

describe("a message of ArkType's default objects", () => {
  const [Row, Priced] = [type({ price: "string", passwordHash: "string" }), type({ price: "string" })]
  const id = "0193e0a4-7c1e-7000-8000-000000000001"

  it.each<[string, AnySchema, unknown?, unknown?]>([
    ["an object", Priced],
    ["omit", Row.omit("passwordHash")],
    ["pick", Row.pick("price")],
    ["an instance", Priced, new Entity()],
    ["before a morph", Priced.pipe(seal)],
    ["within a field before a morph", type({ a: Priced.array() }).pipe(seal), { a: [row] }, { a: [clean] }],
    ["within an object that deletes", type({ "+": "delete", a: Priced }), { a: row }, { a: clean }],
    ["a member", Priced.or({ n: "number" })],
    ["a record", type({ "[string]": Priced }), { a: row }, { a: clean }],
    ["a record of some keys", type({ "[string.uuid]": Priced }), { [id]: row, passwordHash }, { [id]: clean }],
    [
      "several signatures",
      type({ price: "string", "[/^x-/]": "string", "[/^y-/]": "string" }),
      { ...row, "y-a": "a" },
      { ...clean, "y-a": "a" }
    ],
    [
      "several signatures for one key",
      type({ "[/^x/]": Priced, "[/y$/]": { "at?": "Date" } }),
      { xy: { ...row, at: new Date(0) }, x: row, passwordHash },
      { xy: { ...clean, at: new Date(0) }, x: clean }
    ],
    [
      "a recursion",
      scope({ a: { price: "string", "next?": "a" } }).export().a,
      { ...row, next: row },
      { ...clean, next: clean }
    ]
  ])(
    "holds only the declared fields: %s",
    (_, schema, value = row, stored = clean) => assertStored(schema, value, stored)
  )

  it("holds the further keys that it declares", () =>
    assertStored(type({ price: "string", "[string]": "unknown" }), row))

  it("loses the fields of a member that another one covers, unless that declares further keys or excludes the tag", async () => {
    const [paid, value] = [type({ tag: "'paid'", cents: "number" }), { tag: "paid", cents: 5 }]
    await assertStored(paid.or({ tag: "string" }), value, { tag: "paid" })
    await assertStored(paid.or({ tag: "string", "[string]": "unknown" }), value)
    const excluding = paid.or({ tag: type("string").narrow((it) => it !== "paid") })
    await assertStored(excluding, { ...value, passwordHash }, value)
    await assertStored(excluding, { tag: "new", passwordHash }, { tag: "new" })
  })

  it("is refused for bytes in place of an object", () =>
    assertRefused(type({ "a?": "string" }), new ArrayBuffer(1), "JSON has no ArrayBuffer"))

  it("is refused, and doesn't lose a key, if only a schema after a morph declares it", async () => {
    const schema = type({ a: Priced }).pipe(same, type({ a: { price: "string", "note?": "string" } }))
    await assertRefused(schema, { a: { ...clean, note: "n" } }, "would get the key a.note")
    await assertStored(schema, { a: row }, { a: clean })
  })
})

describe.each(eachLibrary)("an object of %s whose fields are optional", (_, { loose, object, optional, text }) => {
  const fields = { trace: optional(text), message: optional(text) }

  it.each([
    ["Map", new Map([["trace", "1"]])],
    ["Set", new Set(["trace"])],
    ["Headers", new Headers({ trace: "1" })],
    ["URLSearchParams", new URLSearchParams({ trace: "1" })],
    ["Promise", Promise.resolve({ trace: "1" })]
  ])("refuses a %s, whose content is not in its fields", async (name, a) => {
    for (const it of [object, loose]) await assertRefused(object({ a: it(fields) }), { a }, `JSON has no ${name};`)
  })

  it("takes the fields of an Error", () => assertStored(object(fields), new Error("far"), { message: "far" }))
})

describe("a message of another library", () => {
  const foreign = (validate: (input: any) => unknown): AnySchema => ({
    "~standard": { version: 1, vendor: "other", validate: (input) => ({ value: validate(input) }) }
  })
  class Priced extends Schema.Class<Priced>("Priced")({ price: Schema.FiniteFromString }) {}

  it("is the value if the output has its keys", async () => {
    await assertStored(foreign((it) => ({ price: seal(it.price) })), clean)
    await assertStored(foreign((it) => ({ tags: new Set(it.tags) })), { tags: ["a"] })
    await assertStored(Schema.toStandardSchemaV1(Priced), clean)
  })

  it("is the output if that has other keys", async () => {
    await assertStored(Schema.toStandardSchemaV1(Schema.Array(Schema.Struct({ price: Schema.String }))), [row], [clean])
    await assertStored(foreign(({ id = randomId(), price }) => ({ price, id })), row, { ...clean, id: "random" })
  })

  it("is refused by such a key if the schema doesn't read its output back", async () => {
    await assertRefused(Schema.toStandardSchemaV1(Priced), row, "drops or adds the key passwordHash")
    await assertRefused(foreign(({ price }) => ({ price: `${price}0` })), row, "drops or adds the key passwordHash")
  })

  it("is refused with the library's problems", async () => {
    assert.include((await send(Schema.toStandardSchemaV1(Priced), { price: 1 })).error, "this number is refused")
  })
})
