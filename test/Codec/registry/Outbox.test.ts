/**
 * An outbox's rows are encoded without the topic's schema, and its relay fits them. `test/Sql` has the database between the two.
 */
import { assert, describe, it } from "@effect/vitest"
import { BigDecimal, Effect, Layer, Result, Schema, type Scope } from "effect"
import { z } from "zod"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, type PulsarClient } from "../../../src/index.ts"
import { makeFitting } from "../../../src/SqlOutbox/fitting.ts"
import { messagesOf, rowOf } from "../../../src/SqlOutbox/row.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { logs } from "../../support/logs.ts"
import { definitionText, encode, Int32, toHex } from "../golden.ts"
import { storeVersions } from "../topics.ts"
import { avro, defined, inPair, instant, jsr310, millis, price, short, under } from "./javaReaders.ts"
import { definitionWith } from "./unloadableDefaults.ts"

const name = "persistent://public/default/t"
type Services = PulsarClient.PulsarClient | ClaimCheckStore.ClaimCheckStore | TestBroker.TestBroker | Scope.Scope

const register = (...versions: ReadonlyArray<Codec.SchemaInfo>) =>
  TestBroker.TestBroker.useSync((broker) => storeVersions(broker, name, versions))

const test = (
  title: string,
  versions: ReadonlyArray<Codec.SchemaInfo>,
  body: () => Effect.gen.Return<void, unknown, Services>
) =>
  it.effect(title, () =>
    Effect.andThen(register(...versions), Effect.gen(body)).pipe(
      Effect.scoped,
      logs().within,
      Effect.provide(Layer.merge(TestBroker.layer(), ClaimCheckStore.layerMemory))
    ))

const rowsOf = Effect.fnUntraced(function*(codec: Codec.Codec<any>, ...values: ReadonlyArray<unknown>) {
  const messages = yield* (yield* Producer.makeEncoder({ topic: { name, codec } })).encodeAll(values)
  return Result.getOrThrow(messagesOf(messages.map((it) => rowOf(it))))
})

/** The message that a relay with `relays` makes of a row that `codec` has encoded. */
const relayed = Effect.fnUntraced(function*(codec: Codec.Codec<any>, value: unknown, relays = codec) {
  return (yield* (yield* makeFitting(name, relays))(yield* rowsOf(codec, value)))[0]
})
const whyHeld = (...args: Parameters<typeof relayed>) => Effect.map(Effect.flip(relayed(...args)), String)

const at = { x: new Date(1_700_000_000_123) }
const [dated, inMillis] = [avro(Schema.Date)(), encode(avro(Schema.Date, defined(millis))(), at)]
const wider = Codec.avro(Schema.Struct({ x: Schema.NullOr(Schema.Date), y: Schema.optionalKey(Schema.String) }))
const counted = Codec.json(Schema.Struct({ x: Schema.Int }))
const doubling = Codec.standard(z.number().transform((it) => 2 * it))

describe("a relay", () => {
  test("encodes a time again in the topic's unit", [jsr310.schema], function*() {
    const { payload, schema } = yield* relayed(dated, at)
    assert.deepStrictEqual([toHex(payload), schema!.properties.__jsr310ConversionEnabled], [inMillis, "true"])
    assert.isNull((yield* relayed(Codec.nullable(dated), null)).payload)
  })

  test("sends a row whose default would lock the topic under the corrected definition", [], function*() {
    const Row = Schema.Struct({ x: Schema.NullOr(Schema.String) })
    const definitions = [`""`, "null"].map((fallback) => definitionWith(`["null","string"]`, fallback))
    for (
      const [faulty, corrected] of [
        definitions.map((definition): Codec.Codec<any> => Codec.avro(definition)),
        definitions.map((definition): Codec.Codec<any> => Codec.json(Row, { definition })),
        definitions.map((definition): Codec.Codec<any> => Codec.standard(z.object({ x: z.string() }), { definition }))
      ]
    ) {
      const { payload, schema } = yield* relayed(faulty, { x: "a" }, corrected)
      assert.deepStrictEqual([toHex(payload), definitionText(schema)], [encode(corrected, { x: "a" }), definitions[1]])
    }
  })

  test("converts a plain count", [instant.schema], function*() {
    assert.strictEqual(toHex((yield* relayed(avro(Schema.DateFromMillis)(), at)).payload), encode(dated, at))
  })

  test("sends a row as it is if the topic has its schema", [jsr310.schema, dated.schemaInfo!], function*() {
    assert.strictEqual(toHex((yield* relayed(dated, at)).payload), encode(dated, at))
    assert.strictEqual(toHex((yield* relayed(dated, at, wider)).payload), encode(dated, at))
  })

  test(
    "converts the row of an earlier codec, and holds one with a field that it would drop",
    [jsr310.schema],
    function*() {
      assert.strictEqual(toHex((yield* relayed(dated, at, wider)).payload), `${inMillis}00`)
      assert.include(yield* whyHeld(wider, { ...at, y: "a" }, dated), "lacks some of its fields")
    }
  )

  test("converts a value behind a claim check", [jsr310.schema], function*() {
    const codec = ClaimCheck.wrap(dated)
    const { payload, schema } = yield* relayed(codec, at)
    assert.include(toHex(payload), inMillis)
    assert.deepStrictEqual(yield* codec.decode(payload, { schema }), at)
  })

  test("converts the value of a pair", [inPair(jsr310).schema], function*() {
    assert.include(
      toHex((yield* relayed(Codec.keyValue(Codec.string, dated), { key: "k", value: at })).payload),
      inMillis
    )
  })

  const separated = (key: Codec.Codec<any>, value: Codec.Codec<any>) =>
    Codec.keyValue(key, value, { encoding: "separated" })
  test("converts a separated key, and runs no transform twice within a codec of the application", [
    separated(under(jsr310.schema), Codec.bytes).schemaInfo!
  ], function*() {
    const { options } = yield* relayed(separated(dated, Codec.bytes), { key: at, value: null })
    assert.strictEqual(toHex(options.key as Uint8Array), inMillis)
    assert.include(
      yield* whyHeld(separated(dated, Codec.make({ ...doubling, encode: (it: number) => doubling.encode(it) })), {
        key: at,
        value: 1
      }),
      "changes when it is encoded again"
    )
  })

  describe.each<[string, Codec.Codec<any>, string]>([
    ["a transform", doubling, "1"],
    ["a long integer", Codec.standard(z.unknown()), "1741000000456789123"],
    [
      "a key that a new send would be refused for",
      Codec.nullable(Codec.standard(z.looseObject({ id: z.string() }).transform((it) => it))),
      `{"id":"1","note":"a"}`
    ],
    [
      "a schema that a new producer would be refused for",
      Codec.standard(z.preprocess((it) => it, z.object({ id: z.string().default(() => "a") }))),
      `{"id":"1"}`
    ]
  ])("keeps the JSON of a Standard Schema with %s", (_, codec, json) => {
    test("beside a key that it converts", [separated(under(jsr310.schema), Codec.bytes).schemaInfo!], function*() {
      const row = { key: at, value: Buffer.from(json) }
      const { options, payload } = yield* relayed(separated(dated, Codec.bytes), row, separated(dated, codec))
      assert.deepStrictEqual([toHex(options.key as Uint8Array), Buffer.from(payload!).toString()], [inMillis, json])
    })
  })

  const counting = Codec.standard(z.unknown(), {
    definition: JSON.parse(Buffer.from(counted.schemaInfo!.data).toString())
  })
  test(
    "still checks such JSON by its definition",
    [separated(under(jsr310.schema), counting).schemaInfo!],
    function*() {
      const [writes, relays] = [separated(dated, under(counting.schemaInfo!)), separated(dated, counting)]
      const rowOf = (json: string) => ({ key: at, value: Buffer.from(json) })
      assert.strictEqual(String(Buffer.from((yield* relayed(writes, rowOf(`{"x":1}`), relays)).payload!)), `{"x":1}`)
      assert.include(yield* whyHeld(writes, rowOf(`{"x":0.5}`), relays), "x: a number doesn't fit")
    }
  )

  test("holds a decimal of another form, until the topic has its schema", [price.schema], function*() {
    const codec = avro(Schema.BigDecimal)()
    const [fit, rows] = [yield* makeFitting(name, codec), yield* rowsOf(codec, { x: BigDecimal.make(1999n, 2) })]
    assert.include(String(yield* Effect.flip(fit(rows))), "the topic has a decimal of scale 2")
    yield* register(codec.schemaInfo!)
    assert.deepStrictEqual(yield* fit(rows), rows)
  })

  test("holds a value that doesn't fit Java's class", [short.schema], function*() {
    const codec = Codec.avro(Schema.Struct({ x: Int32 }))
    assert.strictEqual(toHex((yield* relayed(codec, { x: 5 })).payload), "0a")
    assert.include(yield* whyHeld(codec, { x: 40_000 }), "the topic's short")
  })

  test("holds JSON without a schema that doesn't fit the topic's", [counted.schemaInfo!], function*() {
    const codec = Codec.standard(z.object({ x: z.number() }))
    assert.isUndefined((yield* relayed(codec, { x: 19 })).schema)
    assert.include(yield* whyHeld(codec, { x: 19.99 }), "x: a number doesn't fit the definition's long")
  })

  test("sends a held value once the topic's definition allows it", [
    Codec.json(Schema.Struct({ x: Schema.optionalKey(Schema.Int) })).schemaInfo!
  ], function*() {
    const codec = Codec.standard(z.object({ x: z.number() }))
    const [fit, rows] = [yield* makeFitting(name, codec), yield* rowsOf(codec, { x: 19.99 })]
    assert.include(String(yield* Effect.flip(fit(rows))), "widen the definition")
    yield* register(Codec.json(Schema.Struct({ y: Schema.optionalKey(Schema.Int) })).schemaInfo!)
    assert.deepStrictEqual(yield* fit(rows), rows)
  })

  test("holds such JSON where it is the value of a separated pair", [
    separated(Codec.string, counted).schemaInfo!
  ], function*() {
    const codec = Codec.standard(z.object({ x: z.number() }))
    assert.isUndefined((yield* relayed(codec, { x: 19 })).schema)
    assert.include(yield* whyHeld(codec, { x: 19.99 }), "x: a number doesn't fit the definition's long")
  })

  test("holds JSON for an Avro topic", [price.schema], function*() {
    assert.include(yield* whyHeld(Codec.standard(z.number()), 1), "sends JSON without a schema")
  })
})

describe("an encoder gives each of 5,000 values its own payload", () => {
  const buffer = Buffer.alloc(4)
  const fill = (value: number) => (buffer.writeInt32BE(value), buffer)
  const encoders: Record<string, (value: number) => Effect.Effect<Uint8Array>> = {
    "in its effect": (value) => Effect.sync(() => fill(value)),
    "at its call": (value) => Effect.map(Effect.succeed(fill(value)), (it) => it),
    "in a generator": Effect.fnUntraced(function*(value) {
      return yield* Effect.sync(() => fill(value))
    })
  }
  for (const [title, encode] of Object.entries(encoders)) {
    it.effect(`if its codec refills one buffer ${title}`, () =>
      Effect.gen(function*() {
        const rows = yield* rowsOf(Codec.make({ encode, decode: Codec.int32.decode }), ...Array(5000).keys())
        assert.isEmpty(rows.filter(({ payload }, index) => Buffer.from(payload!).readInt32BE() !== index))
      }))
  }
})
