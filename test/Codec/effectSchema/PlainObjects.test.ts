/**
 * A plain object compiles where a `Schema.Class` is expected, so the codecs take it.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, Schema } from "effect"
import * as Codec from "../../../src/Codec.ts"

class Line extends Schema.Class<Line>("Line")({ count: Schema.Int.check(Schema.isGreaterThan(0)) }) {}
class Order extends Schema.Class<Order>("Order")({
  id: Schema.FiniteFromString,
  at: Schema.Date,
  lines: Schema.Array(Line),
  gift: Schema.OptionFromNullOr(Line),
  byName: Schema.ReadonlyMap(Schema.String, Line)
}) {}

const line = new Line({ count: 2 })
const fields = (line: Line) => ({
  id: 7,
  at: new Date(1000),
  lines: [line],
  gift: Option.some(line),
  byName: new Map([["book", line]])
})
const order = new Order(fields(line))
const jsonOf = <A, I>(schema: Schema.Codec<A, I>, value: A) =>
  Effect.map(Codec.json(schema).encode(value), (bytes): unknown => JSON.parse(new TextDecoder().decode(bytes!)))

describe.each([["json", Codec.json(Order)], ["avro", Codec.avro(Order)]])("Codec.%s of a class", (_, codec) => {
  it.effect("a plain object encodes to the same bytes as a class instance, at every depth", () =>
    Effect.gen(function*() {
      const withMore = { ...order, secret: "not in the schema" }
      for (const plain of [{ ...order }, fields({ ...line }), withMore]) {
        assert.deepStrictEqual(yield* codec.encode(plain), yield* codec.encode(order))
      }
    }))

  it.effect("the error names the invalid field of a plain object", () =>
    Effect.gen(function*() {
      const error = yield* Effect.flip(codec.encode({ ...order, lines: [{ count: 0 }] }))
      assert.match(error.message, /greater than 0.*lines.*count/s)
      assert.strictEqual((yield* Effect.flip(codec.encode(null as never)))._tag, "EncodeError")
    }))
})

describe("a plain object", () => {
  it.effect("a plain object keeps its fields in a union of classes", () =>
    Effect.gen(function*() {
      class Noted extends Schema.Class<Noted>("Noted")({ count: Schema.Int, note: Schema.String }) {}
      class Gone extends Schema.TaggedClass<Gone>()("Gone", {}) {}
      for (const value of [{ count: 1 }, { count: 1, note: "fragile" }, { _tag: "Gone" as const }]) {
        assert.deepStrictEqual(yield* jsonOf(Schema.Union([Line, Noted, Gone]), value), value)
      }
    }))

  it.effect("a union inside a plain object keeps the member of each value", () =>
    Effect.gen(function*() {
      class Rule extends Schema.Class<Rule>("Rule")({ days: Schema.optionalKey(Schema.Int) }) {}
      class Noted extends Schema.Class<Noted>("Noted")({ count: Schema.Int, note: Schema.String }) {}
      class Plan extends Schema.Class<Plan>("Plan")({
        due: Schema.Union([Rule, Schema.Date]),
        lines: Schema.Union([Schema.Array(Line), Schema.Array(Noted)])
      }) {}
      const noted = { count: 1, note: "fragile" }
      for (const line of [noted, new Noted(noted)]) {
        const plan = { due: new Date(0), lines: [line], secret: "not in the schema" }
        assert.deepStrictEqual(yield* jsonOf(Plan, plan), { due: "1970-01-01T00:00:00.000Z", lines: [noted] })
      }
    }))

  it.effect("a class without fields takes no number", () =>
    Effect.gen(function*() {
      class Free extends Schema.Class<Free>("Free")({}) {}
      class Offer extends Schema.Class<Offer>("Offer")({ price: Schema.Union([Free, Schema.FiniteFromString]) }) {}
      assert.deepStrictEqual(yield* jsonOf(Offer, { price: 5 }), { price: "5" })
    }))

  it.effect("a plain object encodes as a recursive class", () =>
    Effect.gen(function*() {
      class Tree extends Schema.Class<Tree>("Tree")({
        children: Schema.Array(Schema.suspend((): Schema.Codec<Tree> => Tree))
      }) {}
      const tree = { children: [{ children: [{ children: [] }] }] }
      assert.deepStrictEqual(yield* jsonOf(Tree, tree), tree)
    }))

  it.effect("encoding a plain object applies the checks of its Schema.Class", () =>
    Effect.gen(function*() {
      const Small = Line.check(Schema.makeFilter(({ count }) => count < 10 || "too many"))
      assert.include((yield* Effect.flip(jsonOf(Small, { count: 10 }))).message, "too many")
    }))
})
