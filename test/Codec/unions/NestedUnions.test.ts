/**
 * Unions without tags that are nested in each other take work in proportion to the value, and give a short error.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, Schema } from "effect"
import { inspect } from "node:util"
import * as Codec from "../../../src/Codec.ts"
import type { AnySchema } from "../everySchema.ts"
import { decode, encode, hexOf, whyNotDecoded, whyNotEncoded } from "../golden.ts"

let leafChecks = 0
let maxLeafChecks = Infinity

/** The innermost value. Every repeated parse of a level reaches it, so its checks count the work, and end a runaway. */
const Leaf = Schema.Int.check(Schema.makeFilter((leaf) => {
  if (++leafChecks > maxLeafChecks) throw new Error(`the leaf was checked more than ${maxLeafChecks} times`)
  return leaf > 0 || "the leaf is wrong"
}))

const within = <A>(checks: number, run: () => A): A => {
  leafChecks = 0
  maxLeafChecks = checks
  const result = run()
  assert.isAtMost(leafChecks, checks)
  return result
}

const nested = (depth: number, wrap: (inner: any) => unknown, leaf: unknown): any =>
  Array.from({ length: depth }).reduce(wrap, leaf)

const recursive = (
  membersOf: (self: AnySchema) => ReadonlyArray<AnySchema>,
  mode?: "oneOf",
  leaf = Leaf
): AnySchema => {
  const whole: AnySchema = Schema.Union([...membersOf(Schema.suspend(() => whole)), leaf], { mode })
  return whole
}

const { Int, String, Struct } = Schema
const otherKeys = (l: AnySchema) => [Struct({ l, a: Int }), Struct({ l, b: Int })]
const sameKeys = (l: AnySchema) => [Struct({ l, b: String }), Struct({ l, b: Int })]
const classes = (l: AnySchema): Array<AnySchema> =>
  sameKeys(l).map(({ fields }, i) => class extends (Schema.Class<any>(`C${i}`)(fields) as any) {} as never)
const inStruct = (l: unknown) => ({ l, b: 1 })

/** Each level of these values belongs to the last member that nests. */
const cases: Record<string, readonly [(depth: number) => AnySchema, (inner: unknown) => unknown]> = {
  "structs with other keys": [() => recursive(otherKeys), inStruct],
  "structs with the same keys": [() => recursive(sameKeys), inStruct],
  "classes": [() => recursive(classes), inStruct],
  "oneOf": [() => recursive(sameKeys, "oneOf"), inStruct],
  "tuples": [() => recursive((l) => [Schema.Tuple([l, String]), Schema.Tuple([l, Int])]), (l) => [l, 1]],
  "suspended structs with the tag last": [
    () => recursive((l) => [0, 1].map((b) => Schema.suspend(() => Struct({ l, b: Schema.Literal(b) })))),
    inStruct
  ],
  "a schema without recursion": [(depth) => nested(depth, (l) => Schema.Union(sameKeys(l)), Leaf), inStruct]
}

const jsonOf = (schema: AnySchema) => Codec.json(schema, { definition: false })
const textOf = (value: unknown) => hexOf(JSON.stringify(value))

const assertShort = (failing: Effect.Effect<unknown, { readonly message: string; readonly cause?: unknown }>) => {
  const { cause, message } = Effect.runSync(Effect.flip(failing))
  assert.include(message, "the leaf is wrong")
  assert.isBelow(message.length, 3000)
  assert.isBelow(inspect(cause).length, 6000)
}

describe.each(Object.entries(cases))("nested unions of %s", (_, [schemaOf, wrap]) => {
  it.each([20, 200])("JSON with a wrong leaf at depth %i gives a short error after few checks", (depth) => {
    const bytes = Buffer.from(JSON.stringify(nested(depth, wrap, 0)))
    within(8, () => assertShort(jsonOf(schemaOf(depth)).decode(bytes)))
  })

  it.each([20, 200])("a value with a wrong leaf at depth %i gives a short error after few checks", (depth) => {
    within(200, () => assertShort(jsonOf(schemaOf(depth)).encode(nested(depth, wrap, 0))))
  })

  it("a deep value of the later member is written and read", () => {
    const [codec, value] = [jsonOf(schemaOf(100)), nested(100, wrap, 1)]
    // Each plain object that stands for a class is checked with everything in it.
    assert.strictEqual(within(20 * 100, () => encode(codec, value)), textOf(value))
    assert.strictEqual(textOf(within(8, () => decode(codec, textOf(value)))), textOf(value))
  })
})

describe("nested unions in Avro", () => {
  it.each([sameKeys, classes])("take few checks, and give a short error: %#", (membersOf) => {
    const codec = Codec.avro(recursive(membersOf), { envelope: "root" })
    const hex = within(20 * 100, () => encode(codec, nested(100, inStruct, 1)))
    assert.strictEqual(textOf(within(8, () => decode(codec, hex))), textOf(nested(100, inStruct, 1)))
    within(200, () => assertShort(codec.encode(nested(200, inStruct, 0))))
    const writer = Codec.avro(recursive(membersOf, undefined, Int), { envelope: "root" })
    const bytes = Effect.runSync(writer.encode(nested(200, inStruct, 0)))
    within(8, () => assertShort(codec.decode(bytes, { schema: codec.schemaInfo })))
  })
})

describe("nested unions whose members differ further in", () => {
  const inList = (l: unknown) => [{ l, b: 1 }]
  const lists = (few: AnySchema, many: AnySchema) => [Struct({ l: few }), Struct({ l: many, b: Int })].map(Schema.Array)
  const twins = (): AnySchema => {
    const [one, other]: ReadonlyArray<AnySchema> = [0, 1].map(() =>
      recursive(() => lists(Schema.suspend((): AnySchema => one), Schema.suspend((): AnySchema => other)))
    )
    return one
  }

  it.each<[string, () => AnySchema]>([
    ["one union", () => recursive((l) => lists(l, l))],
    ["two unions that refer to each other", twins]
  ])("keep all keys, and read each level a bounded number of times: %s", (_, schemaOf) => {
    const readsAt = (depth: number) => {
      let reads = 0
      const counted = (l: unknown) => [Object.defineProperty({ l, b: 1 }, "l", { get: () => (reads++, l) })]
      const [codec, text] = [jsonOf(schemaOf()), textOf(nested(depth, inList, 1))]
      assert.strictEqual(within(50, () => encode(codec, nested(depth, counted, 1))), text)
      assert.strictEqual(textOf(within(50, () => decode(codec, text))), text)
      return reads
    }
    assert.isBelow(readsAt(200), 12 * readsAt(20))
  })
})

describe("a function that makes a new union for each level", () => {
  const made = (membersOf: (self: () => AnySchema) => ReadonlyArray<AnySchema>): AnySchema =>
    Schema.Union([...membersOf(() => Schema.suspend(() => made(membersOf))), Leaf])
  const maybe = Schema.optionalKey(Int)

  describe.each<[string, Parameters<typeof made>[0]]>([
    ["other keys", (l) => [Struct({ l: l(), a: Int }), Struct({ l: l(), b: Int })]],
    ["the same keys", (l) => [Struct({ l: l(), b: Int }), Struct({ l: l(), b: String })]],
    ["optional keys", (l) => [Struct({ l: l(), b: maybe }), Struct({ l: l(), a: maybe })]],
    ["a Record", (l) => [Struct({ l: l(), b: Int }), Schema.Record(String, l())]]
  ])("with %s", (title, membersOf) => {
    const value = nested(30, inStruct, 1)

    it("writes and reads 30 levels in one pass", () => {
      const codec = jsonOf(made(membersOf))
      assert.strictEqual(within(2, () => encode(codec, value)), textOf(value))
      assert.deepStrictEqual(within(2, () => decode(codec, textOf(value))), value)
    })

    it("refuses 30 levels whose keys it would drop without comparing the members", () => {
      const [codec, wider] = [jsonOf(made(membersOf)), nested(30, (l) => ({ l, b: 1, x: 1 }), 1)]
      if (title === "a Record") assert.strictEqual(within(1000, () => encode(codec, wider)), textOf(wider))
      else assert.include(within(1000, () => whyNotEncoded(codec, wider)), "too many members")
      assert.include(within(1000, () => whyNotDecoded(codec, textOf(wider))), "too many members")
    })
  })

  it("still gives each level to the member that keeps more", () => {
    const codec = jsonOf(made((l) => [Struct({ l: l() }), Struct({ l: l(), b: Int })].map(Schema.Array)))
    const value = nested(8, (l) => [inStruct(l)], 1)
    assert.strictEqual(within(5000, () => encode(codec, value)), textOf(value))
    assert.deepStrictEqual(within(5000, () => decode(codec, textOf(value))), value)
  })
})

describe("the limits of nested unions", () => {
  it("a value is read at a depth that the stack could not hold", () => {
    const codec = jsonOf(recursive((l) => [Schema.Array(l), Schema.Tuple([l, String])]))
    assert.isArray(within(8, () => decode(codec, hexOf(`${"[".repeat(7000)}1${"]".repeat(7000)}`))))
  })

  it("a value that contains itself is refused", () => {
    const value = { l: {}, b: 1 }
    value.l = value
    assert.include(whyNotEncoded(jsonOf(recursive(sameKeys)), value), "has no end")
  })

  it("a changed value is not written as it was before", () => {
    const [codec, value] = [jsonOf(recursive(sameKeys)), nested(3, inStruct, 1)]
    within(100, () => encode(codec, value))
    value.l.l.b = "changed"
    assert.strictEqual(encode(codec, value), textOf(value))
  })

  it("a schema that parses each level twice takes work in proportion to the depth", () => {
    const codec = jsonOf(recursive((l) => sameKeys(Schema.Option(l))))
    const value = nested(50, (l) => inStruct(Option.some(l)), 1)
    assert.deepStrictEqual(within(20 * 50, () => decode(codec, encode(codec, value))), value)
  })

  it("classes in unions with a check don't double the work with each level", () => {
    const checked = (member: AnySchema) => Schema.Union([member, Schema.Date]).check(Schema.makeFilter(() => true))
    const [codec, value] = [jsonOf(recursive((l) => classes(l).map(checked))), nested(16, inStruct, 1)]
    assert.strictEqual(within(10 * 16 ** 2, () => encode(codec, value)), textOf(value))
  })

  it("a function that makes a new schema for each level is stopped, and the error asks for tags", () => {
    const make = (): AnySchema =>
      Schema.Union([Struct({ l: Schema.suspend(make), b: String }), Struct({ l: Schema.suspend(make), b: Int }), Leaf])
    const codec = jsonOf(make())
    assert.isObject(within(50_000, () => decode(codec, textOf(nested(6, inStruct, 1)))))
    assert.include(within(50_000, () => whyNotDecoded(codec, textOf(nested(40, inStruct, 0)))), "_tag")
  })

  it("the error shortens a long key", () => {
    const codec = jsonOf(Schema.Record(String, Leaf))
    within(8, () => assertShort(codec.decode(Buffer.from(JSON.stringify({ ["k".repeat(100_000)]: 0 })))))
  })
})
