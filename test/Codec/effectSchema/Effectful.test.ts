/**
 * `Codec.effectful` is `Codec.json` or `Codec.avro` for a schema that waits or has services, and those two name it.
 */
import { assert, describe, it } from "@effect/vitest"
import { BigDecimal, Clock, Context, Effect, Result, Schema } from "effect"
import { TestClock } from "effect/testing"
import { inspect } from "node:util"
import { expectTypeOf } from "vitest"
import { callsBeforeCompiling, compileParser } from "../../../src/Codec/effectSchema/schemaParser.ts"
import { isAsyncStep } from "../../../src/Codec/mismatch.ts"
import { Codec, type PulsarError } from "../../../src/index.ts"
import { logs } from "../../support/logs.ts"
import { damaged } from "../damaged.ts"
import { type AnySchema, makeSampler } from "../everySchema.ts"
import { Instants, instants, Int32, recordOf } from "../golden.ts"
import { seeded } from "../randomDefinitions.ts"
import { formats, Pause, pausing, wait, withStep } from "./steps.ts"

type Format = typeof formats[number]
const synchronous = (format: Format, schema: AnySchema, options = {}) =>
  format === "json" ? Codec.json(schema, options) : Codec.avro(schema, options)

const decode = <A>(codec: Codec.Codec<A>, bytes: Uint8Array | null) => codec.decode(bytes, { schema: codec.schemaInfo })
const roundTrip = <A>(codec: Codec.Codec<A>, value: A) =>
  Effect.flatMap(codec.encode(value), (bytes) => decode(codec, bytes))

/** All that a codec shows of some values: its definition, bytes, decoded values with their classes, errors and warnings. */
const behaviourOf = Effect.fnUntraced(function*(codec: Codec.Codec<any>, values: ReadonlyArray<unknown>) {
  const log = logs()
  const seen: Array<unknown> = [
    codec.schemaInfo,
    codec.contentType,
    codec.needsSchema,
    codec.canDecode("application/a+json")
  ]
  const note = <A>(call: Effect.Effect<A, Error>) =>
    Effect.match(log.within(call), {
      onSuccess: (it) => (seen.push(it), it),
      onFailure: ({ message }) => void seen.push(message)
    })
  let decoded = 0
  for (const value of values) {
    const bytes = yield* note(codec.encode(value))
    if (!bytes) continue
    yield* note(decode(codec, bytes.subarray(0, -1)))
    const read = yield* note(decode(codec, bytes))
    // A decoded value remembers its members of unions.
    if (yield* note(codec.encode(read))) decoded++
  }
  const text = inspect([seen, log.lines], { depth: null, maxArrayLength: null })
  return { decoded, text: text.replaceAll(/Codec\.(json|avro|effectful)/g, "") }
})

const compare = Effect.fnUntraced(
  function*(format: Format, schema: AnySchema, values: ReadonlyArray<unknown>, options = {}) {
    let pauses = 0
    const pause = Effect.map(wait, () => void pauses++)
    const codec = yield* Effect.provideService(Codec.effectful(format, schema, options), Pause, pause)
    const { decoded, text } = yield* behaviourOf(codec, values)
    assert.strictEqual(text, (yield* behaviourOf(synchronous(format, schema, options), values)).text)
    return pauses > 0 ? decoded : 0
  }
)

class Tenant extends Context.Service<Tenant, string>()("test/Tenant") {}
class Keys extends Context.Service<Keys, number>()("test/Keys") {}

/** Only the second member keeps `secret`, and the first takes the value without a step. */
const unionWith = <R>(secret: Schema.Codec<string, string, R, R>) =>
  Schema.Struct({
    it: Schema.Union([
      Schema.Struct({ inner: Schema.Struct({ id: Schema.Int }) }),
      Schema.Struct({ inner: Schema.Struct({ id: Schema.Int, secret }) })
    ])
  })
const inUnion = (secret: string) => ({ it: { inner: { id: 1, secret } } })

describe.each(formats)("Codec.effectful with %s", (format) => {
  it.effect("behaves as the synchronous codec for random schemas and damaged values", () =>
    Effect.gen(function*() {
      const seeds = Number(process.env.GENERATED_SCHEMAS ?? 60)
      let decoded = 0
      for (let seed = 1; seed <= seeds; seed++) {
        const random = seeded(seed)
        const { kinds, record } = makeSampler(random)
        for (const kind of ["String", "Number", "Boolean", "Declaration", "Objects"] as const) {
          const make = kinds[kind]
          kinds[kind] = (depth: number = 0) => {
            const sample = make(depth)
            return random(3) === 0 ? sample : { ...sample, schema: pausing(sample.schema) }
          }
        }
        const { schema, value } = format === "json" && seed % 3 === 0 ? kinds.Union(0) : record()
        if (Result.isFailure(Result.try(() => synchronous(format, schema)))) {
          assert.strictEqual((yield* Effect.flip(Codec.effectful(format, schema))).reason._tag, "InvalidConfigError")
        } else decoded += yield* compare(format, schema, [value(), value(), value(), damaged(value(), random)])
      }
      assert.isAbove(decoded, seeds)
    }))

  it.effect("follows annotations and options as the synchronous codec does", () =>
    Effect.gen(function*() {
      class Payment extends Schema.Class<Payment>("Payment")({
        note: pausing(Schema.String),
        size: Int32,
        amount: Schema.BigDecimal,
        id: Schema.BigInt,
        at: Instants.fields.at
      }) {}
      const plain = { note: "a", size: 1, amount: BigDecimal.make(15n, 1), id: 2n ** 62n + 1n, at: instants.at }
      const values = [new Payment(plain), plain, { ...plain, size: 2 ** 40 }]
      const own = format === "json"
        ? [{ javaForms: true }, { definition: false }]
        : [{ jsr310: true, alwaysAllowNull: false }, { envelope: "event" }]
      for (const options of [{ name: "Paid", namespace: "shop" }, ...own]) {
        assert.isAtLeast(yield* compare(format, Payment, values, options), 2)
      }
      assert.strictEqual(yield* compare(format, Payment, values, { maxDecodedSize: 10 }), 0)
      const Counted = Schema.Struct({ n: pausing(Schema.Int) })
      assert.isAtLeast(
        yield* compare(format, Counted, [{ n: 1 }, { n: 2 ** 40 }], { definition: recordOf({ n: "int" }) }),
        1
      )
    }))

  it.effect("keeps its own services, and takes the caller's span and other References", () =>
    Effect.gen(function*() {
      const seen: Array<unknown> = []
      const look = Effect.all([
        Tenant,
        Clock.currentTimeMillis,
        Effect.map(Effect.orDie(Effect.currentSpan), (it) => it.name)
      ])
      const schema = Schema.Struct({ id: withStep(Schema.Int, () => Effect.map(look, (it) => seen.push(it))) })
      const codec = Codec.effectful(format, schema).pipe(
        Effect.provideService(Tenant, "own"),
        Effect.withSpan("start"),
        Effect.runSync
      )
      yield* TestClock.setTime(7)
      yield* roundTrip(codec, { id: 1 }).pipe(Effect.provideService(Tenant, "caller's"), Effect.withSpan("call"))
      assert.deepStrictEqual(seen, [["own", 7, "call"], ["own", 7, "call"]])
    }))

  it.effect("waits for the member that keeps more keys, and doesn't pass it over for a defect", () =>
    logs().within(Effect.gen(function*() {
      const secret = withStep(
        Schema.String,
        (text) => Effect.andThen(wait, text === "down" ? Effect.die("outage") : Tenant)
      )
      const codec = yield* Effect.provideService(Codec.effectful(format, unionWith(secret)), Tenant, "")
      assert.deepStrictEqual(yield* roundTrip(codec, inUnion("a")), inUnion("a"))
      assert.propertyVal(yield* Effect.catchDefect(codec.encode(inUnion("down")), Effect.succeed), "message", "outage")
    })))
})

describe.each(formats)("an asynchronous step in Codec.%s", (format) => {
  const Cached = withStep(Schema.String, (text) => text === "cached" ? Effect.void : wait)
  class Item extends Schema.Class<Item>("Item")({ text: Cached }) {}
  const Caught = Cached.pipe(Schema.catchDecoding(() => Effect.succeedSome("caught")))

  it.effect.each<[string, AnySchema, (text: string) => unknown]>([
    ["a class", Item, (text) => new Item({ text })],
    ["a plain object for a class", Item, (text) => ({ text })],
    ["a list with a fallback", Schema.Struct({ all: Schema.Array(Caught) }), (text) => ({ all: ["cached", text] })],
    ["a union's later member", unionWith(Cached), inUnion]
  ])(
    "names Codec.effectful, also with generated code: %s",
    ([, schema, valueOf]) =>
      logs().within(Effect.gen(function*() {
        const codec = synchronous(format, schema)
        const bytes = yield* (yield* Codec.effectful(format, schema)).encode(valueOf("new"))
        for (let round = 0; round < 3; round++) {
          for (
            const error of [yield* Effect.flip(codec.encode(valueOf("new"))), yield* Effect.flip(decode(codec, bytes))]
          ) {
            assert.match(error.message, /can't be .*asynchronous step; make the codec with Codec\.effectful$/)
            assert.isTrue(isAsyncStep(error))
          }
          for (let i = 0; round < 2 && i <= callsBeforeCompiling; i++) yield* roundTrip(codec, valueOf("cached"))
          // The codec has asked for the compiler first, so it has it after this.
          yield* Effect.promise(() => compileParser(Schema.Null.ast))
        }
      }))
  )

  it.effect("isn't hidden by a pair's attempt at its other encoding", () =>
    Effect.gen(function*() {
      const inline = Codec.keyValue(Codec.string, yield* Codec.effectful(format, Item))
      const bytes = yield* inline.encode({ key: "k", value: { text: "new" } })
      const separated = Codec.keyValue(Codec.string, synchronous(format, Item), { encoding: "separated" })
      assert.isTrue(isAsyncStep(yield* Effect.flip(separated.decode(bytes, { schema: inline.schemaInfo, key: "k" }))))
    }))
})

describe("the arguments of Codec.effectful", () => {
  it("its type names the services of both directions, and the synchronous codecs keep their types", () => {
    const schema: Schema.Codec<number, string, Tenant, Keys> = Schema.FiniteFromString
    expectTypeOf(Codec.effectful("json", schema)).toEqualTypeOf<
      Effect.Effect<Codec.Codec<number>, PulsarError.PulsarError, Tenant | Keys>
    >()
    expectTypeOf(Codec.effectful("avro", Schema.Int)).toEqualTypeOf<
      Effect.Effect<Codec.Codec<number>, PulsarError.PulsarError>
    >()
    expectTypeOf(Schema.FiniteFromString.pipe(Codec.json)).toEqualTypeOf<Codec.Codec<number>>()
    expectTypeOf(Codec.json<number, string>(Schema.FiniteFromString)).toEqualTypeOf<Codec.Codec<number>>()
    expectTypeOf(Codec.avro(recordOf({}))).toEqualTypeOf<Codec.Codec<unknown>>()
    const generic = <S extends Schema.Codec<unknown, unknown>>(
      it: S
    ): Array<Codec.Codec<S["Type"]>> => [Codec.json<S["Type"], S["Encoded"]>(it), Codec.avro(it)]
    expectTypeOf(generic(Schema.Int)).items.toEqualTypeOf<Codec.Codec<number>>()
  })

  it.each([
    [`"json" or "avro"`, Codec.effectful("xml" as never, Schema.Int)],
    ["an Effect Schema", Codec.effectful("avro", recordOf({}) as unknown as AnySchema)],
    ["maxDecodedSize", Codec.effectful("json", Schema.Int, { maxDecodedSize: -1 })]
  ])("a wrong argument fails, and the error has %s", (words, making) => {
    const error = Effect.runSync(Effect.flip(making))
    assert.strictEqual(error.reason._tag, "InvalidConfigError")
    assert.include(error.message, words)
  })
})
