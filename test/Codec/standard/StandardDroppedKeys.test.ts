/** A send fails if a function merely drops a key, because the message holds that function's input. */
import { assert, describe, it, vi } from "@effect/vitest"
import { Effect } from "effect"
import { z } from "zod"
import * as Codec from "../../../src/Codec.ts"
import { type Change, eachLibrary } from "./libraries.ts"
import { type AnySchema, assertRefused, assertStored, clean, passwordHash, row, same, seal } from "./sending.ts"

const drop = ({ passwordHash: _hash, ...others }: any): any => others

class Priced {
  readonly price: string
  constructor({ price }: any) {
    this.price = price
  }
}

class Login extends Priced {
  readonly #hash: string
  constructor(it: any) {
    super(it)
    this.#hash = it.passwordHash
  }
  matches(hash: string) {
    return hash === this.#hash
  }
}

describe.each(eachLibrary)("a transform of %s", (_, library) => {
  const { list, literal, nullable, object, optional, record, text, transform } = library
  const account = object({ price: text, passwordHash: optional(nullable(text)) })
  const user = transform(account, drop)
  const pick = ({ nick, price }: any) => ({ price, nick })
  const withNick = object({ price: text, nick: optional(text), passwordHash: text })

  it.each<[string, AnySchema, unknown?, string?]>([
    ["of an object", user],
    ["of a record", transform(record(text), drop)],
    ["of a rest with a type", transform(library.withRest({ price: text }), drop)],
    ["by picking the others", transform(account, ({ price }) => ({ price }))],
    ["by picking an absent field too", transform(withNick, pick)],
    ["by picking an absent entry too", transform(record(text), pick)],
    [
      "by picking an absent field of a field",
      transform(object({ a: object({ nick: optional(text) }), passwordHash: text }), ({ a }) => ({
        a: { nick: a.nick }
      })),
      { a: {}, passwordHash }
    ],
    ["by an instance without methods", transform(account, (it) => new Priced(it))],
    ["in place", transform(record(text), (it) => (delete it.passwordHash, it))],
    ["by undefined", transform(account, (it) => ({ ...it, passwordHash: undefined }))],
    ["by the schema after it", library.pipe(account, same, object({ price: text }))],
    ["before a schema", library.pipe(account, drop, object({ price: text }))],
    ["beside a field's transform", transform(object({ price: transform(text, seal), passwordHash: text }), drop)],
    ["beside a Date", transform(object({ at: library.date, passwordHash: text }), drop), {
      at: new Date(),
      passwordHash
    }],
    ["in a field", object({ a: nullable(user) }), { a: row }, "a.passwordHash"],
    ["in an item", list(user), [clean, row], "1.passwordHash"],
    ["in a member", library.union(text, user)],
    ["below a field", transform(object({ a: account }), ({ a }) => ({ a: drop(a) })), { a: row }, "a.passwordHash"],
    ["of each item", transform(list(account), (it) => it.map(drop)), [row], "0.passwordHash"],
    [
      "of a field of any type",
      transform(object({ a: library.unknown }), ({ a }) => ({ a: drop(a) })),
      { a: row },
      "a.passwordHash"
    ],
    [
      "within a transform that adds a field",
      transform(object({ a: user }), (it) => ({ ...it, b: 1 })),
      { a: row },
      "a.passwordHash"
    ],
    ["behind a preprocessor", library.preprocess(same, user)]
  ])(
    "may not merely drop a key: %s",
    (_, schema, value = row, path = "passwordHash") => assertRefused(schema, value, `drops the key ${path},`, ".omit()")
  )

  describe("on one side of an intersection", () => {
    const value = { ...row, note: "n" }
    const side = library.isLooseByDefault ? library.loose : object
    const user = transform(side({ price: text, passwordHash: text }), drop)

    it("may not merely drop a key", async () => {
      const other = side({ note: text })
      await assertRefused(library.both(user, other), value, "drops the key passwordHash")
      await assertRefused(library.both(other, user), value, "drops the key passwordHash")
      const nested = library.both(side({ a: user }), side({ a: other }))
      await assertRefused(nested, { a: value }, "drops the key a.passwordHash")
    })

    // ArkType has no sides at run time: it merges them in front of the morph.
    if (library.isLooseByDefault) return
    it("may drop a key that the other side keeps or renames", async () => {
      const other = object({ passwordHash: text, note: text })
      await assertStored(library.both(user, other), value)
      await assertStored(library.both(user, transform(other, (it) => ({ hash: it.passwordHash }))), value)
    })
  })

  it.each([null, "", undefined, [], {}])(
    "may drop a key whose value is %j",
    (empty) =>
      assertStored(transform(object({ price: text, passwordHash: optional(library.unknown) }), drop), {
        ...clean,
        passwordHash: empty
      })
  )

  it.each<[string, AnySchema, unknown?]>([
    ["drops a literal", transform(object({ price: text, passwordHash: literal(passwordHash) }), drop)],
    [
      "drops a literal that is declared behind a preprocessor",
      transform(library.preprocess(same, object({ price: text, passwordHash: literal(passwordHash) })), drop)
    ],
    [
      "empties its own field behind a preprocessor",
      library.preprocess(same, object({ price: text, passwordHash: transform(text, () => undefined) }))
    ],
    ["renames the key", transform(account, (it) => ({ ...drop(it), hash: it.passwordHash }))],
    ["uses the key for another field", transform(account, (it) => ({ price: it.price + it.passwordHash }))],
    [
      "moves the key out of a field",
      transform(object({ a: account }), ({ a }) => ({ a: drop(a), b: a.passwordHash })),
      { a: row }
    ],
    [
      "moves the key out of a field that has a transform",
      transform(object({ a: transform(account, same) }), ({ a }) => ({ a: drop(a), b: a.passwordHash })),
      { a: row }
    ],
    ["unwraps a payload", transform(object({ price: text, a: object({ price: text }) }), ({ a }) => a), {
      ...clean,
      a: clean
    }],
    ["makes an instance whose methods may use the key", transform(account, (it) => new Login(it))],
    ["takes out one field", transform(account, (it) => it.price)],
    ["filters a list", transform(list(account), (it) => it.slice(1)), [row, clean]],
    ["sorts a list", transform(list(account), (it) => it.toReversed()), [row, clean]]
  ])("gets its input as it was sent if it %s", (_, schema, value = row) => assertStored(schema, value))

  it.each<[string, Change]>([
    ["keeps the key", same],
    ["drops the key and changes a field", () => ({ price: "2" })]
  ])("runs once if it %s", async (_, change) => {
    const spy = vi.fn(change)
    await Effect.runPromise(Codec.standard(list(transform(account, spy))).encode([row]))
    assert.lengthOf(spy.mock.calls, 1)
  })
})

describe("a dropped key", () => {
  const account = z.object({ price: z.string(), passwordHash: z.string() })

  it.each<[string, AnySchema]>([
    ["a pipe", account.pipe(z.object({ price: z.string() }) as never)],
    ["a transform that waits", account.transform(async (it) => drop(it))],
    [
      "a transform after a preprocessor and a constant",
      z.preprocess(same, account.extend({ a: z.string().default("a") })).transform(drop)
    ],
    ["overwrite", account.overwrite(drop)],
    ["z.codec", z.codec(account, z.any(), { decode: drop, encode: same })],
    ["a transform within a fallback", account.transform(drop).catch(clean)],
    [
      "a transform of an enum's value",
      account.extend({ passwordHash: z.enum([passwordHash, "none"]) }).transform(drop)
    ],
    ["a transform beside a default that is not stored", account.extend({ a: z.email().default("") }).transform(drop)]
  ])("fails the send with %s", (_, schema) => assertRefused(schema, row, "drops the key passwordHash"))

  it("is not stored once the object omits it", () =>
    assertStored(account.omit({ passwordHash: true }).transform(drop), row, clean))

  it("may be the tag of a union", () => {
    const members = [account.extend({ tag: z.literal("a") }), z.object({ tag: z.literal("b") })] as const
    const schema = z.discriminatedUnion("tag", members).transform(({ tag: _tag, ...others }) => others)
    return assertStored(schema, { ...row, tag: "a" })
  })
})
