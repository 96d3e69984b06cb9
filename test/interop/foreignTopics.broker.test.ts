/**
 * Topics that a Java service owns. `DEFINITIONS=500 DEFINITION_SEED=1000` tries more random definitions, and others.
 */
import { afterAll, assert, beforeAll, describe } from "@effect/vitest"
import { BigDecimal, Effect, Exit, Layer, Schema, type SchemaAST } from "effect"
import { moduleOf } from "../../src/cli/schemas/schemaModule.ts"
import { mapChildren, oncePerNode } from "../../src/Codec/effectSchema/schemaNodes.ts"
import { formatJson, parseJson } from "../../src/Codec/plainData.ts"
import { Codec, PulsarAdmin, type Topic, TopicSchema } from "../../src/index.ts"
import { copy } from "../../src/internal/effectInternals.ts"
import { runOk } from "../cli/runCli.ts"
import { compileAndLoad } from "../Codec/generatedModules.ts"
import * as Random from "../Codec/randomDefinitions.ts"
import {
  changePolicy,
  outcomeOf,
  produce,
  read,
  readDeliveries,
  subscribe,
  topicUnder,
  write
} from "../Codec/topics.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { testOn, topicName } from "../conformance/support.ts"
import { adminUrl, missing, serviceUrl } from "./interop.ts"
import { startJavaGolden } from "./javaGolden.ts"

const count = Number(process.env["DEFINITIONS"] ?? 8)
const firstSeed = Number(process.env["DEFINITION_SEED"] ?? 1)

/** The same schema with its members and fields in another order. */
const shuffledSchema = (random: Random.Random, schema: Schema.Top): Schema.Codec<any> => {
  const shuffle = oncePerNode((given): SchemaAST.AST => {
    const node = mapChildren(given, shuffle)
    return node._tag === "Union"
      ? copy(node, { types: Random.shuffled(random, node.types) })
      : node._tag === "Objects"
      ? copy(node, { propertySignatures: Random.shuffled(random, node.propertySignatures) })
      : node
  })
  return Schema.make(shuffle(schema.ast))
}

/** A derived definition has one `long` for `Int` and `BigInt`, so 5 may come as 5n. */
const asData = (value: unknown): unknown => parseJson(formatJson(value))

/** An expression with the type of a value. */
const sampleOf = (value: unknown): string => {
  if (value instanceof Date || value instanceof Uint8Array) return `new ${value.constructor.name}(0)`
  if (Array.isArray(value)) return `[${value.map(sampleOf)}]`
  if (typeof value === "string") return JSON.stringify(value)
  if (typeof value !== "object" || value === null) return typeof value === "bigint" ? "0n" : String(value)
  return `{ ${Object.entries(value).map(([key, part]) => `${JSON.stringify(key)}: ${sampleOf(part)}`)} }`
}

describe.skipIf(missing)("a topic of a Java service", () => {
  let peer: Awaited<ReturnType<typeof startJavaGolden>>
  beforeAll(async () => void (peer = await startJavaGolden(serviceUrl)), 300_000)
  afterAll(() => peer.stop())
  const java = (...fields: Array<string | number>) => Effect.promise(() => peer.call(...fields))
  const test = testOn(() => ofPulsar(serviceUrl, adminUrl), 120_000 + 3000 * count)

  test(
    "a random Avro definition generates a module that compiles and interoperates with Java",
    Effect.fnUntraced(function*(broker) {
      const cases = yield* Effect.forEach(
        Array.from({ length: count }, (_, i) => firstSeed + i),
        Effect.fnUntraced(function*(seed) {
          const random = Random.seeded(seed)
          const model = Random.randomModel(random)
          const values = Array.from({ length: 12 }, () => Random.randomValue(random, model))
          const [definition, topic] = [JSON.stringify(Random.definitionOf(model)), topicName()]
          // In a long run the broker would delete a topic without a subscription.
          yield* Effect.scoped(subscribe(topic, Codec.auto))
          yield* Effect.addFinalizer(() => Effect.promise(() => broker.deleteTopic(topic)))
          yield* java("put", definition, topic, ...values.map(formatJson))
          const [{ schema }] = yield* TopicSchema.versions(topic)
          return {
            seed,
            random,
            model,
            values,
            definition,
            topic,
            schema,
            text: moduleOf(schema, { comment: `${seed}`, topic })
          }
        }),
        { concurrency: 4 }
      )
      const modules = yield* Effect.promise(() => compileAndLoad("random-modules", cases.map(({ text }) => text)))
      // The compiler checks what Java has written against the plain types.
      const plainTexts = yield* Effect.forEach(
        cases,
        ({ definition, schema, topic, values }) =>
          Effect.map(
            Effect.scoped(read(topic, Codec.avro(definition, { register: false }), values.length)),
            (got) =>
              `${moduleOf(schema, { comment: "", topic, isPlain: true })}\n${
                got.map((it) => `void (() => codec.encode(${sampleOf(it)}))`).join("\n")
              }`
          )
      )
      const plainModules = yield* Effect.promise(() => compileAndLoad("plain-modules", plainTexts))
      yield* Effect.forEach(
        cases,
        Effect.fnUntraced(function*({ definition, model, random, schema, seed, text, topic, values }, i) {
          const { codec }: Topic.Topic<unknown> = modules[i].topic
          const messages = yield* Effect.scoped(readDeliveries(topic, codec, values.length))
          assert.isEmpty(messages.filter(({ _tag }) => _tag !== "Message").map(outcomeOf), `seed ${seed}`)
          const got = messages.map(outcomeOf)
          assert.deepStrictEqual(got.map((value) => Random.toAvroJson(model, value)), values, `seed ${seed}`)
          yield* write(topic, codec, ...got)
          const inJava = yield* java("get", definition, topic, 2 * values.length)
          assert.deepStrictEqual(inJava.map(parseJson), [...values, ...values], `seed ${seed}`)

          const plain: Codec.Codec<unknown> = plainModules[i].codec
          for (const [k, value] of (yield* Effect.scoped(read(topic, plain, values.length))).entries()) {
            const back = yield* plain.decode(yield* plain.encode(value), { schema })
            assert.deepStrictEqual(back, Random.writtenAgain(model, values[k], value), `seed ${seed}`)
          }

          const root = shuffledSchema(random, modules[i][/Codec\.avro\((.*?), \{ definition/.exec(text)![1]])
          const reordered = Random.definitionOf(model, (items) => Random.shuffled(random, items))
          const given = Codec.avro(root, { definition: reordered })
          const derived = Effect.runSyncExit(Effect.sync(() => Codec.avro(root)))
          for (const [k, { payload }] of messages.entries()) {
            for (const reader of [given, Codec.avro(root, { register: false })]) {
              assert.deepStrictEqual(yield* reader.decode(payload, { schema }), got[k], `seed ${seed}`)
            }
            const back = yield* codec.decode(yield* given.encode(got[k]), { schema: given.schemaInfo })
            assert.deepStrictEqual(back, got[k], `seed ${seed}`)
            // A derived definition has other types, so it may fail.
            const exit = yield* Effect.exit(Effect.flatMap(derived, (reader) => reader.decode(payload, { schema })))
            if (Exit.isSuccess(exit)) assert.deepStrictEqual(asData(exit.value), asData(got[k]), `seed ${seed}`)
          }
        }),
        { concurrency: 4 }
      )
    })
  )

  const full = "id=9007199254740993 amount=12345678901234567.89 at=2023-11-14T22:13:20.123Z day=2024-02-29 " +
    "local=2024-02-29T10:15:30.500 time=10:15 ref=123e4567-e89b-12d3-a456-426614174000 color=RED note=ü tries=1"
  const payments = [full, "id=-1", "id=0 amount=-0.5 at=1969-12-31T23:59:58Z"]
  const nothing = {
    amount: null,
    at: null,
    day: null,
    local: null,
    time: null,
    ref: null,
    color: null,
    note: null,
    tries: null
  }
  const values = [
    {
      id: 2n ** 53n + 1n,
      amount: BigDecimal.make(1234567890123456789n, 2),
      at: new Date("2023-11-14T22:13:20.123Z"),
      day: new Date("2024-02-29"),
      local: new Date("2024-02-29T10:15:30.500Z"),
      time: 36_900_000,
      ref: "123e4567-e89b-12d3-a456-426614174000",
      color: "RED",
      note: "ü",
      tries: 1
    },
    { ...nothing, id: -1n },
    { ...nothing, id: 0n, amount: BigDecimal.make(-5n, 1), at: new Date(-2000) }
  ]
  const Payment = Schema.Struct({
    id: Schema.BigInt,
    amount: Schema.NullOr(Schema.BigDecimal),
    at: Schema.NullOr(Schema.Date),
    day: Schema.NullOr(Schema.Date),
    local: Schema.NullOr(Schema.Date),
    time: Schema.NullOr(Schema.Int),
    ref: Schema.NullOr(Schema.String),
    color: Schema.NullOr(Schema.Literals(["RED", "GREEN"])),
    note: Schema.NullOr(Schema.String),
    tries: Schema.NullOr(Schema.Int)
  })

  test(
    "long, BigDecimal, times, UUID, enums and nulls work both ways, generated or by hand",
    Effect.fnUntraced(function*(broker) {
      const prefix = yield* topicUnder(broker, {})
      const formats = ["avro", "json"] as const
      const texts = yield* Effect.forEach(formats, (format) =>
        Effect.andThen(
          java("make", `payment-${format}`, prefix + format, ...payments),
          runOk(["schema", prefix + format, "--typescript", "--url", serviceUrl])
        ))
      const modules = yield* Effect.promise(() => compileAndLoad("payment-modules", texts.map(String)))
      for (const [i, format] of formats.entries()) {
        const name = prefix + format
        yield* changePolicy(broker, name, { autoUpdate: false, compatibility: "BACKWARD" })
        const byHand = format === "avro"
          ? Codec.avro(Payment, { register: false })
          : Codec.json(Payment, { register: false })
        for (const codec of [modules[i].topic.codec, byHand]) {
          const got = yield* read(name, codec, 3)
          assert.deepStrictEqual(got, values)
          yield* write(name, codec, ...got)
          assert.deepStrictEqual(yield* TopicSchema.check({ name, codec }), {
            canRead: true,
            canWrite: true,
            findings: []
          })
        }
        assert.deepStrictEqual(yield* java("show", `payment-${format}`, name, 9), [
          ...payments,
          ...payments,
          ...payments
        ])
        assert.deepStrictEqual(
          yield* Effect.provide(
            TopicSchema.policy(name),
            Layer.provide(PulsarAdmin.layer({ adminUrl }), PulsarAdmin.layerHttpClient({}))
          ),
          { compatibility: "BACKWARD", autoUpdate: false }
        )
      }
    })
  )

  test(
    "Java reads a time before 1970 with a fraction of a second",
    Effect.fnUntraced(function*(broker) {
      const prefix = yield* topicUnder(broker, {})
      const times = ["1965-03-04T23:59:59.999Z", "1969-12-31T23:59:59.750Z", "-000044-03-15T12:00:00.001Z"]
      const Counted = Schema.Struct({ ...Payment.fields, at: Schema.NullOr(Schema.DateFromMillis) })
      for (const format of ["avro", "json"] as const) {
        const [kind, name] = [`payment-${format}`, prefix + format]
        yield* java("make", kind, name, `id=0 at=${times[1]}`)
        const sent = times.map((time) => ({ ...nothing, id: 0n, at: new Date(time) }))
        const codecs = [Payment, Counted].map((schema: Schema.Codec<any, any>): Codec.Codec<any> =>
          format === "avro" ? Codec.avro(schema, { register: false }) : Codec.json(schema, { register: false })
        )
        for (const codec of codecs) yield* write(name, codec, ...sent)
        const inJava = [times[1], ...times, ...times].map((time) => `id=0 at=${time.replace(/^-00/, "-")}`)
        assert.deepStrictEqual(yield* java("show", kind, name, 7), inJava)
        for (const codec of codecs) assert.deepStrictEqual(yield* read(name, codec, 7), [sent[1], ...sent, ...sent])
      }
    })
  )

  // Java 5.0.2 writes this time as -1.75. Java 4.2.4 means 23:59:59.750 by that, and the JSON doesn't say which of them wrote it.
  test(
    "an earlier time with a fraction is misread in the JSON of Java 5",
    Effect.fnUntraced(function*() {
      const name = topicName()
      yield* java("make", "payment-json", name, "id=0 at=1969-12-31T23:59:58.250Z")
      assert.deepStrictEqual(yield* read(name, Codec.json(Payment, { register: false }), 1), [
        { ...nothing, id: 0n, at: new Date("1969-12-31T23:59:59.750Z") }
      ])
    })
  )

  test(
    "Java reads our values correctly when the topic has another type or unit than the codec",
    Effect.fnUntraced(function*() {
      const x = <S extends Schema.Codec<any, any>>(x: S) => Schema.Struct({ x })
      const at = new Date("2023-11-14T22:13:20.123Z")
      const cases: ReadonlyArray<[kind: string, text: string, codec: Codec.Codec<any>, value: unknown]> = [
        ["ratio", "x=2.5", Codec.avro(x(Schema.Finite), { register: false }), 2.5],
        ["local", "x=2023-11-14T22:13:20.123", Codec.avro(x(Schema.Date)), at],
        ["stamp", "x=1700000000123", Codec.avro(x(Schema.DateFromMillis)), at],
        ["legacy-json", "x=2023-11-14T22:13:20.123Z", Codec.json(x(Schema.Date), { register: false }), at]
      ]
      for (const [kind, text, codec, value] of cases) {
        const name = topicName()
        yield* java("make", kind, name, text)
        yield* write(name, codec, { x: value })
        assert.deepStrictEqual(yield* java("show", kind, name, 2), [text, text])
        assert.deepStrictEqual(yield* read(name, codec, 2), [{ x: value }, { x: value }])
        if (kind === "stamp") assert.include((yield* read(name, Codec.avro(x(Schema.Date)), 1))[0], "DateFromMillis")
        if (kind === "ratio") {
          assert.include(
            (yield* Effect.flip(produce(name, Codec.avro(x(Schema.Finite))))).message,
            "x: the topic has float"
          )
        }
      }
    })
  )
})
