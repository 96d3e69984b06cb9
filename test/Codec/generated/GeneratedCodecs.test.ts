/**
 * The code that a JSON or Avro codec generates gives the bytes, values, errors and warnings of Effect's parser.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Logger, Schema, SchemaAST } from "effect"
import { inspect } from "node:util"
import { vi } from "vitest"
import * as Codec from "../../../src/Codec.ts"
import { Doubts } from "../../../src/Codec/doubts.ts"
import { callsBeforeCompiling } from "../../../src/Codec/effectSchema/schemaParser.ts"
import { onceUsedOften } from "../../../src/Codec/generated/onceUsedOften.ts"
import { gaveUp } from "../../../src/Codec/generated/source.ts"
import { Budget } from "../../../src/Codec/memory/decodeLimit.ts"
import { pooledFormOf } from "../../../src/Codec/memory/pooledEncoding.ts"
import { rewritten, withOneByteChanged } from "../alteredMessages.ts"
import { damaged } from "../damaged.ts"
import { type AnySchema, makeSampler, type Sampled } from "../everySchema.ts"
import { recordOf } from "../golden.ts"
import { type Random, seeded, shuffled } from "../randomDefinitions.ts"

/** The result in words, which show classes, the order of keys and -0, and the warnings. */
const outcomeOf = (effect: Effect.Effect<unknown, { readonly message: string }>) => {
  const lines: Array<unknown> = []
  const result = Effect.runSync(effect.pipe(
    Effect.catch(({ message }) => Effect.succeed(`failed: ${message}`)),
    Effect.provide(Logger.layer([Logger.make(({ message }) => lines.push(message))]))
  ))
  return inspect([result, lines], { depth: null, maxArrayLength: null, maxStringLength: null })
}

const attempt = <A>(effect: Effect.Effect<A, unknown>) =>
  Effect.runSync(Effect.provide(Effect.orElseSucceed(effect, () => null), Logger.layer([])))

const decodeWith = (codec: Codec.Codec<any>, bytes: Uint8Array, schema = codec.schemaInfo) =>
  codec.decode(bytes, { schema })

/** Takes a codec past the calls after which it generates code, without a value that could cause a warning. */
const warmedUp = (codec: Codec.Codec<any>, writer = codec.schemaInfo): Codec.Codec<any> => {
  for (let i = 0; i <= callsBeforeCompiling; i++) {
    outcomeOf(Effect.andThen(Effect.ignore(codec.encode(undefined)), decodeWith(codec, Uint8Array.of(0xff), writer)))
  }
  return codec
}

const makers = { json: (schema: AnySchema) => Codec.json(schema), avro: (schema: AnySchema) => Codec.avro(schema) }

const seeds = Number(process.env.GENERATED_SCHEMAS ?? 75)

/** A random schema that the format can use. Avro has no definition for many. */
const sampleFor = (format: keyof typeof makers, random: Random): Sampled => {
  const sampler = makeSampler(random)
  const sample = format === "json" && random(4) === 0 ? sampler.kinds.Union(0) : sampler.record()
  try {
    makers[format](sample.schema)
    return sample
  } catch {
    return sampleFor(format, random)
  }
}

describe("the random schemas", () => {
  it("have every kind of node that Effect has", () => {
    const kinds = Object.entries(SchemaAST).filter(([, it]) => (it as any).prototype?.getParser).map(([name]) => name)
    const sampler = makeSampler(seeded(1))
    assert.sameMembers(Object.keys(sampler.kinds), kinds)
    const made = new Set(Array.from({ length: 2000 }, () => sampler.any(2).schema.ast._tag))
    assert.sameMembers([...made], kinds)
  })
})

describe.each(["json", "avro"] as const)("the generated code of Codec.%s", (format) => {
  it("gives the plain codec's bytes, values, errors and warnings for random schemas and damaged input", () => {
    let compared = 0
    for (let seed = 1; seed <= seeds; seed++) {
      const random = seeded(seed)
      const { schema, value: makeValue } = sampleFor(format, random)
      const plain = makers[format](schema)
      // The plain codec stays below the number of calls that would make it generate code.
      outcomeOf(Effect.andThen(Effect.ignore(plain.encode(undefined)), decodeWith(plain, Uint8Array.of(0xff))))
      const generated = warmedUp(makers[format](schema))
      const compare = (run: (codec: Codec.Codec<any>) => Parameters<typeof outcomeOf>[0], input: unknown) => {
        assert.strictEqual(outcomeOf(run(generated)), outcomeOf(run(plain)), `seed ${seed}: ${inspect(input)}`)
        compared++
      }
      for (const value of Array.from({ length: 8 }, makeValue)) {
        for (const it of [value, { ...value as object }, ...Array.from({ length: 3 }, () => damaged(value, random))]) {
          compare((codec) => codec.encode(it), it)
        }
        // Both codecs make the call, because it logs the warnings that failed calls have left.
        const [bytes] = [plain, generated].map((codec) => attempt(codec.encode(value)))
        for (let i = 0; bytes !== null && i < 10; i++) {
          const change = format === "json" && i < 8 ? rewritten : withOneByteChanged
          const changed = i === 0 ? bytes : change(bytes, random)
          compare((codec) => decodeWith(codec, changed), Buffer.from(changed).toString())
        }
      }
    }
    assert.isAbove(compared, 80 * seeds)
  }, 4000 * seeds)

  it("takes no member of a union for a value that a later member owns", () => {
    class Rule extends Schema.Class<Rule>("Rule")({ days: Schema.optionalKey(Schema.Int) }) {}
    const codec = warmedUp(makers[format](Schema.Struct({ due: Schema.Union([Rule, Schema.Date]) })))
    for (const value of [{ due: new Date(5) }, { due: new Rule({ days: 1 }) }]) {
      assert.deepStrictEqual(Effect.runSync(decodeWith(codec, Effect.runSync(codec.encode(value))!)), value)
    }
  })

  it("is used for an ordinary schema: a field is checked once, and JSON.parse gets no message", () => {
    const check = vi.fn(() => true)
    const Line = Schema.Struct({ sku: Schema.String.check(Schema.makeFilter(check)), price: Schema.Number })
    class Order extends Schema.Class<Order>("Order")({
      lines: Schema.Array(Line),
      state: Schema.Literals(["open", "paid"]),
      note: Schema.optional(Schema.String),
      parent: Schema.NullOr(Schema.Int),
      at: Schema.Date
    }) {}
    const fields = { lines: [{ sku: "é", price: 0.1 }], state: "paid", parent: null, at: new Date(1) } as const
    const order = new Order(fields)
    const codec = warmedUp(makers[format](Order))
    const parse = vi.spyOn(JSON, "parse")
    check.mockClear()
    // Effect's parser checks a plain object in place of a class more than once.
    const bytes = Effect.runSync(codec.encode(fields))!
    assert.strictEqual(check.mock.calls.length, 1)
    assert.deepStrictEqual(Effect.runSync(decodeWith(codec, bytes)), order)
    assert.strictEqual(check.mock.calls.length, 2)
    assert.isFalse(parse.mock.calls.some(([text]) => text.startsWith("{")))
    parse.mockRestore()
  })

  it("keeps the instances inside a plain object that stands for a class, as the plain codec does", () => {
    class Money extends Schema.Class<Money>("Money")({ cents: Schema.Int }) {
      get euros() {
        return this.cents / 100
      }
    }
    const prices = Schema.Array(Money).check(Schema.makeFilter((list) => list.every(({ euros }) => euros > 0)))
    class Offer extends Schema.Class<Offer>("Offer")({ prices }) {}
    const offer = new Offer({ prices: [new Money({ cents: 150 })] })
    for (const codec of [makers[format](Offer), warmedUp(makers[format](Offer))]) {
      assert.deepStrictEqual(Effect.runSync(codec.encode({ ...offer })), Effect.runSync(codec.encode(offer)))
    }
  })

  it("does not grow with the symbols of a large enum", () => {
    const symbols = Array.from({ length: 1000 }, (_, i) => `S${i}`)
    const zone = Schema.Literals(symbols).annotate({ avro: { type: "enum", name: "Zone", symbols } })
    const generate = vi.fn(Function)
    vi.stubGlobal("Function", generate)
    const codec = warmedUp(makers[format](Schema.Struct({ zone })))
    vi.unstubAllGlobals()
    assert.isBelow(Math.max(...generate.mock.calls.map((texts) => texts.join().length)), 10_000)
    for (const value of [{ zone: "S0" }, { zone: "S999" }]) {
      assert.deepStrictEqual(Effect.runSync(decodeWith(codec, Effect.runSync(codec.encode(value))!)), value)
    }
  })

  it("gives a producer a large payload without much spare memory", () => {
    const { encode } = warmedUp(makers[format](Schema.Struct({ texts: Schema.Array(Schema.String) })))
    const bytes = Effect.runSync(pooledFormOf(encode)!({ texts: ["x".repeat(2e6), "y".repeat(1e5)] }))!
    assert.isBelow(bytes.buffer.byteLength, 1.2 * bytes.length)
  })
})

/** An Avro definition as another version may have it: fields and branches are moved, fields are added, dropped or nullable. */
const evolved = (type: any, random: Random): any => {
  if (Array.isArray(type)) return shuffled(random, type.map((branch) => evolved(branch, random)))
  if (type.type === "array") return { ...type, items: evolved(type.items, random) }
  if (type.type !== "record") return type === "long" && random(4) === 0 ? "int" : type
  const fields = type.fields.filter(() => random(8) > 0).map(({ name, type }: any) => ({
    name,
    type: evolved(Array.isArray(type) || type === "null" || random(4) > 0 ? type : ["null", type], random)
  }))
  const added = { name: "added", type: { type: "array", items: "string" }, default: ["x"] }
  return { ...type, fields: shuffled(random, random(2) === 0 ? fields : [...fields, added]) }
}

describe("the generated Avro reader", () => {
  it("gives the plain codec's values, errors and warnings for other versions of the definition", () => {
    let read = 0
    for (let seed = 1; seed <= seeds; seed++) {
      const random = seeded(seed)
      const { schema, value: makeValue } = sampleFor("avro", random)
      let plain: Codec.Codec<any>, generic: Codec.Codec<any>, writer: Codec.Codec<any>
      try {
        plain = Codec.avro(schema)
        const definition = JSON.parse(Buffer.from(plain.schemaInfo!.data).toString())
        generic = Codec.avro(definition)
        writer = Codec.avro(evolved(definition, random))
      } catch {
        // A moved field may use a name before its definition.
        continue
      }
      const generated = warmedUp(Codec.avro(schema), writer.schemaInfo)
      for (const value of Array.from({ length: 4 }, makeValue)) {
        const bytes = attempt(
          plain.encode(value).pipe(
            Effect.flatMap((own) => decodeWith(generic, own!)),
            Effect.flatMap(writer.encode)
          )
        )
        for (let i = 0; bytes !== null && i < 10; i++) {
          const changed = i === 0 ? bytes : withOneByteChanged(bytes, random)
          const [actual, expected] = [generated, plain].map((it) =>
            outcomeOf(decodeWith(it, changed, writer.schemaInfo))
          )
          assert.strictEqual(actual, expected, `seed ${seed}: ${Buffer.from(changed).toString("hex")}`)
          if (!expected.includes("failed: ")) read++
        }
      }
    }
    assert.isAbove(read, 2 * seeds)
  }, 4000 * seeds)

  it("reads a list in several blocks, also with their sizes", () => {
    const check = vi.fn(() => true)
    const items = Schema.Array(Schema.Int.check(Schema.makeFilter(check)))
    const codec = warmedUp(Codec.avro(Schema.Struct({ items }), { alwaysAllowNull: false }))
    // The blocks are [1, 2], [3] with a negative count and its size, and the end.
    const bytes = Uint8Array.of(4, 2, 4, 1, 2, 6, 0)
    assert.deepStrictEqual(Effect.runSync(decodeWith(codec, bytes)), { items: [1, 2, 3] })
    assert.strictEqual(check.mock.calls.length, 3)
  })

  it.each([3, 32])("reads a union of %i structs by a field that names the case, with little code", (length) => {
    const members = Array.from({ length }, (_, i) => Schema.Struct({ kind: Schema.Literal(`k${i}`), n: Schema.Int }))
    const generate = vi.fn(Function)
    vi.stubGlobal("Function", generate)
    const codec = warmedUp(Codec.avro(Schema.Struct({ event: Schema.Union(members) })))
    vi.unstubAllGlobals()
    const reader = generate.mock.calls.map((texts) => texts.join()).find((text) => text.includes("switch"))!
    assert.isBelow(reader.length, 20_000)
    assert.strictEqual(reader.includes(`"kind": v`), length === 3)
    for (const event of [{ kind: "k0", n: 1 }, { kind: "k2", n: 2 }]) {
      assert.deepStrictEqual(Effect.runSync(decodeWith(codec, Effect.runSync(codec.encode({ event }))!)), { event })
    }
  })

  it("does not warn again of a record that also has a place which no message uses", () => {
    const writer = Codec.avro(recordOf({
      refund: ["null", recordOf({ made: recordOf({ at: "long" }, "Stamp") }, "Refund")],
      payment: recordOf({ booked: "Stamp" }, "Payment")
    }, "Order"))
    const Stamp = Schema.Struct({ at: Schema.Date }).annotate({ identifier: "Stamp" })
    const codec = Codec.avro(Schema.Struct({
      refund: Schema.NullOr(Schema.Struct({ made: Stamp })),
      payment: Schema.Struct({ booked: Stamp })
    }))
    const bytes = Effect.runSync(writer.encode({ refund: null, payment: { booked: { at: 1_700_000_000_000_000n } } }))!
    const outcomes = Array.from({ length: 200 }, () => outcomeOf(decodeWith(codec, bytes, writer.schemaInfo)))
    assert.include(outcomes[0], "payment.booked.at")
    assert.deepStrictEqual([...new Set(outcomes.slice(1))].map((it) => it.includes("no unit of time")), [false])
  })

  it("keeps the default limit on memory", () => {
    const schema = Schema.Struct({ rows: Schema.Array(Schema.Struct({ n: Schema.Int })) })
    const [plain, generated] = [Codec.avro(schema), warmedUp(Codec.avro(schema))]
    const bytes = Effect.runSync(plain.encode({ rows: Array.from({ length: 1000 }, () => ({ n: 1 })) }))!
    const spend = vi.spyOn(Budget.prototype, "spend")
    const spentBy = (codec: Codec.Codec<any>) => {
      spend.mockClear()
      Effect.runSync(decodeWith(codec, bytes))
      return spend.mock.calls.reduce((sum, [size]) => sum + size, 0)
    }
    assert.isAtLeast(spentBy(generated), spentBy(plain))
    spend.mockRestore()
  })

  it("keeps the limit on items that take no bytes", () => {
    const schema = Schema.Struct({ rows: Schema.Array(Schema.Array(Schema.Null)), text: Schema.String })
    const codec = warmedUp(Codec.avro(schema, { alwaysAllowNull: false }))
    const rows = Array.from({ length: 200 }, () => Array.from({ length: 6000 }, () => null))
    const bytes = Effect.runSync(codec.encode({ rows, text: "x".repeat(6000) }))!
    assert.include(outcomeOf(Effect.asVoid(decodeWith(codec, bytes))), "more than a million empty items")
  })

  it("treats a number that is not finite like the plain codec, in the JSON form of a schema", () => {
    const schema = Schema.toCodecJson(Schema.Struct({ number: Schema.Number })) as AnySchema
    const [plain, generated] = [Codec.avro(schema), warmedUp(Codec.avro(schema))]
    assert.strictEqual(outcomeOf(generated.encode({ number: NaN })), outcomeOf(plain.encode({ number: NaN })))
    const bytes = Buffer.from(Effect.runSync(plain.encode({ number: 1 }))!)
    bytes.writeDoubleLE(NaN, bytes.length - 8)
    assert.strictEqual(outcomeOf(decodeWith(generated, bytes)), outcomeOf(decodeWith(plain, bytes)))
  })
})

describe("the generated Avro writer", () => {
  it("warns of a field only once a value is written", () => {
    const schema = Schema.Struct({ amount: Schema.Int.annotate({ avro: "float" }), count: Schema.Int })
    const [plain, generated] = [Codec.avro(schema), warmedUp(Codec.avro(schema))]
    for (const value of [1.5, 1].map((count) => ({ amount: 2 ** 24 + 1, count }))) {
      const outcome = outcomeOf(generated.encode(value))
      assert.strictEqual(outcome, outcomeOf(plain.encode(value)))
      assert.strictEqual(outcome.includes("loses digits"), value.count === 1)
    }
  })
})

describe("a union of lists in JSON", () => {
  class Cat extends Schema.Class<Cat>("Cat")({ name: Schema.String }) {}
  class Dog extends Schema.Class<Dog>("Dog")({ name: Schema.String, breed: Schema.String }) {}

  it("keeps the fields of the later member's class", () => {
    const codec = warmedUp(Codec.json(Schema.Union([Schema.Array(Cat), Schema.Array(Dog)])))
    const bytes = Effect.runSync(codec.encode([new Dog({ name: "Rex", breed: "pug" })]))!
    assert.strictEqual(Buffer.from(bytes).toString(), `[{"name":"Rex","breed":"pug"}]`)
  })
})

describe("a tagged union in JSON", () => {
  it.each(["first", "last", "transformed"])("is checked only as the member that its tag names: tag %s", (place) => {
    const check = vi.fn(() => true)
    const [version, data] = [Schema.Literal(1), Schema.String.check(Schema.makeFilter(check))]
    const members = ["a", "b", "c"].map((it) => Schema.Literal(it)).map((type): AnySchema =>
      place === "transformed"
        ? Schema.Struct({ data, type: type.transform(type.literal), version: Schema.Int })
        : Schema.Struct(place === "first" ? { type, version, data } : { version, data, type })
    )
    const codec = warmedUp(Codec.json(Schema.Struct({ event: Schema.Union(members) }), { definition: false }))
    const value = { event: { version: 1, data: "x", type: "c" } }
    const bytes = Effect.runSync(codec.encode(value))!
    check.mockClear()
    assert.deepStrictEqual(Effect.runSync(decodeWith(codec, bytes)), value)
    assert.strictEqual(check.mock.calls.length, 1)
  })
})

describe("generated code that mostly gives up", () => {
  it("is no longer tried", () => {
    const run = vi.fn((value: number) => value === 0 ? value : gaveUp)
    const often = onceUsedOften<number, number>(new Doubts("Codec.json"), () => run)
    for (let i = 0; i < 10_000; i++) often(i % 2)
    assert.strictEqual(often(0), 0)
    for (let i = 0; i < 10_000; i++) often(1)
    assert.strictEqual(often(0), gaveUp)
  })

  it.each([[3, gaveUp], [4, 0]])("needs as many successes for a failure as it names: %i of 4", (successes, result) => {
    const often = onceUsedOften<number, number>(new Doubts("Codec.json"), () => (it) => it === 0 ? it : gaveUp, 4)
    for (let i = 0; i < 20_000; i++) often(Number(i % (successes + 1) === 0))
    assert.strictEqual(often(0), result)
  })
})
