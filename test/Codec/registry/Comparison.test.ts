/**
 * A producer's comparison with its topic's schema: failed reads, the number of reads, its cost, and the units of new times.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Redacted, Schema, type Scope } from "effect"
import { TestClock } from "effect/testing"
import { decideWriting } from "../../../src/Codec/registry/topicWriting.ts"
import {
  Auth,
  Codec,
  Producer,
  PulsarAdmin,
  PulsarClient,
  PulsarError,
  TopicSchema,
  Transport
} from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { commandsOf } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { definitionText, Int32, writerOf } from "../golden.ts"
import { outcomeOf, produce, storeVersions, subscribe, take, write } from "../topics.ts"
import { avro, cents, inPair, jsr310, messageOf, millis, price, uuid, warningsOfWriting } from "./javaReaders.ts"

const name = "persistent://public/default/t"

type Services = PulsarClient.PulsarClient | PulsarAdmin.PulsarAdmin | TestBroker.TestBroker | Scope.Scope

const test = (title: string, body: (broker: TestBroker.TestBroker) => Effect.gen.Return<void, unknown, Services>) =>
  it.effect(
    title,
    () => TestBroker.TestBroker.use(Effect.fnUntraced(body)).pipe(Effect.scoped, Effect.provide(TestBroker.layer()))
  )

const inTime = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.raceFirst(effect, Effect.forever(TestClock.adjust("1 second")))

const register = (...versions: ReadonlyArray<Codec.SchemaInfo>) =>
  TestBroker.TestBroker.useSync((broker) => storeVersions(broker, name, versions))

const recordOf = (fields: Record<string, unknown>, jsr310 = false): Codec.SchemaInfo => ({
  ...writerOf({
    type: "record",
    name: "Payment",
    fields: Object.entries(fields).map(([name, type]) => ({ name, type: ["null", type], default: null }))
  }),
  properties: { __jsr310ConversionEnabled: String(jsr310) }
})

const micros = { type: "long", logicalType: "timestamp-micros" }
const date = Schema.NullOr(Schema.Date)

describe("JSON without a schema is checked by the topic's definition", () => {
  const loose = Schema.Struct({ x: Schema.Finite })
  const codecs: Record<string, Codec.Codec<any>> = {
    "a Standard Schema": Codec.standard(Schema.toStandardSchemaV1(loose)),
    "a schema without a definition": Codec.nullable(Codec.json(loose, { definition: false })),
    "Codec.withoutSchema": Codec.withoutSchema(Codec.json(loose))
  }
  for (const [title, codec] of Object.entries(codecs)) {
    test(title, function*(broker) {
      // Java's JSON may have another name for y, so its absence proves nothing.
      yield* register(Codec.json(Schema.Struct({ x: Schema.Int, y: Schema.Int })).schemaInfo!)
      const producer = yield* Producer.make({ topic: { name, codec }, batching: false })
      yield* producer.send({ x: 19 })
      const { message } = yield* Effect.flip(producer.send({ x: 19.99 }))
      assert.include(message, "x: a number doesn't fit the definition's long")
      assert.lengthOf(commandsOf(broker, "GET_SCHEMA"), 1)
    })
  }
})

describe("a failed read of the topic's schema", () => {
  /** A client whose token function throws at its first call. */
  const withBadToken = <A, E>(broker: TestBroker.TestBroker, body: Effect.Effect<A, E, Services>) => {
    let calls = 0
    const auth = Auth.token(Effect.sync(() => calls++ === 0 ? assert.fail("no token") : Redacted.make("t")))
    return body.pipe(
      Effect.provideServiceEffect(
        PulsarClient.PulsarClient,
        PulsarClient.make({ serviceUrl: broker.serviceUrl, auth })
      ),
      Effect.provideService(Transport.Transport, TestBroker.memoryTransport(broker))
    )
  }

  for (const options of [{}, { register: false }]) {
    test(`a token that fails once stops a codec with a time and ${JSON.stringify(options)}`, function*(broker) {
      yield* register(jsr310.schema)
      const error = yield* Effect.flip(withBadToken(broker, write(name, avro(Schema.Date, options)())))
      assert.strictEqual(error.reason._tag, "AuthenticationError")
      assert.lengthOf(yield* TopicSchema.versions(name), 1)
    })
  }

  test("a token that fails once fails one send of makeMulti", function*(broker) {
    yield* register(jsr310.schema)
    yield* withBadToken(
      broker,
      Effect.gen(function*() {
        const producer = yield* Producer.makeMulti({ codec: avro(Schema.Date)(), batching: false })
        const error = yield* Effect.flip(producer.send(name, { x: new Date(1) }))
        assert.strictEqual(error.reason._tag, "AuthenticationError")
      })
    )
  })

  const timedJson = Codec.json(Schema.Struct({ x: date }), { javaForms: true })
  const codecs: Record<string, Codec.Codec<any>> = {
    "Avro with times": avro(Schema.Date)(),
    "Avro without times": avro(Schema.String)(),
    "a pair whose only times are in JSON": Codec.keyValue(avro(Schema.String)(), timedJson),
    "JSON with times": timedJson,
    Protobuf: Codec.protobufNative(messageOf("shop", "Order", "int64 n = 1;"))
  }
  for (const [title, codec] of Object.entries(codecs)) {
    test(`${title} starts and warns, and its PRODUCER repairs a lost ledger`, function*(broker) {
      broker.on("GET_SCHEMA", "always", TestBroker.replyError("UnknownError", "No such ledger"), {
        where: () => commandsOf(broker, "PRODUCER").length === 0
      })
      assert.match(yield* inTime(warningsOfWriting(name, codec)), /^[^\n]*can't compare its codec.*No such ledger$/)
    })
  }

  const all: typeof codecs = { ...codecs, text: Codec.string, "JSON without a schema": Codec.withoutSchema(timedJson) }
  for (const [title, codec] of Object.entries(all)) {
    test(`${title} fails at the operation timeout if no read is answered`, function*(broker) {
      broker.on("GET_SCHEMA", "always", TestBroker.drop)
      assert.strictEqual((yield* Effect.flip(logs().within(inTime(write(name, codec))))).reason._tag, "TimeoutError")
      assert.closeTo(yield* Clock.currentTimeMillis, 30_000, 5000)
    })
  }

  for (
    const [title, fault] of Object.entries({
      failed: TestBroker.replyError("UnknownError"),
      unanswered: TestBroker.drop
    })
  ) {
    test(`a search among earlier versions is repeated if it is ${title}`, function*(broker) {
      yield* register(price.schema, recordOf({ a: "int" }), recordOf({ b: "int" }))
      broker.on("GET_SCHEMA", 3, fault)
      assert.include((yield* Effect.flip(logs().within(inTime(write(name, avro(Schema.String)()))))).message, "scale 2")
    })
  }

  test("a codec without times still adopts the JSR-310 setting if a second read succeeds", function*(broker) {
    yield* register(jsr310.schema)
    broker.on("GET_SCHEMA", 1, TestBroker.replyError("UnknownError"))
    yield* inTime(warningsOfWriting(name, avro(Schema.Int)()))
    assert.strictEqual((yield* TopicSchema.versions(name))[1].schema.properties.__jsr310ConversionEnabled, "true")
  })

  test("a codec doesn't start without the check of the header", function*(broker) {
    broker.on("GET_SCHEMA", "always", TestBroker.replyError("AuthenticationError"), {
      where: () => commandsOf(broker, "PRODUCER").length > 0
    })
    const error = yield* Effect.flip(write(name, avro(Schema.String)()))
    assert.strictEqual(error.reason._tag, "AuthenticationError")
  })

  test("is not reported as the refusal that an equivalent version would have overcome", function*(broker) {
    const codec = Codec.avro(Schema.Struct({ n: Int32 }))
    broker.on("PRODUCER", 1, TestBroker.replyError("IncompatibleSchema"))
    broker.on("GET_SCHEMA", 2, TestBroker.replyError("AuthenticationError"))
    assert.strictEqual((yield* Effect.flip(write(name, codec))).reason._tag, "AuthenticationError")
  })

  test("doesn't make a consumer guess the encoding of a pair", function*(broker) {
    const pairOf = (encoding: "inline" | "separated") => Codec.keyValue(Codec.string, Codec.bytes, { encoding })
    const value = (yield* pairOf("inline").encode({ key: "inner", value: Uint8Array.of(1) }))!
    yield* write(name, pairOf("separated"), { key: "outer", value })
    const consumer = yield* logs().within(subscribe(name, pairOf("inline")))
    const until = (yield* Clock.currentTimeMillis) + 45_000
    broker.on("GET_SCHEMA", "always", TestBroker.replyError("UnknownError"), { where: ({ at }) => at < until })
    assert.strictEqual((yield* logs().within(inTime(consumer.receive))).value.key, "outer")
  })

  test("TopicSchema.policy doesn't take a failed read for a topic without a strategy", function*() {
    const admin = yield* PulsarAdmin.PulsarAdmin
    const error = PulsarError.make("request", new PulsarError.AuthenticationError({ message: "no token" }))
    const request: typeof admin.request = (_, path) =>
      path.includes("Strategy") ? Effect.fail(error) : Effect.succeed({})
    const asked = Effect.provideService(TopicSchema.policy(name), PulsarAdmin.PulsarAdmin, { ...admin, request })
    assert.strictEqual(yield* Effect.flip(asked), error)
  })

  test("with the code IncompatibleSchema is no missing schema, for any caller", function*(broker) {
    const codec = Codec.avro(Schema.Struct({ n: Int32 }))
    yield* write(name, codec, { n: 1 })
    const failOnce = () => broker.on("GET_SCHEMA", 1, TestBroker.replyError("IncompatibleSchema"))
    failOnce()
    assert.lengthOf(yield* inTime(TopicSchema.versions(name)), 1)
    failOnce()
    const delivered = yield* logs().within(inTime(Effect.flatMap(subscribe(name, codec), (it) => take(it, 1))))
    assert.deepStrictEqual(delivered.map(outcomeOf), [{ n: 1 }])
    failOnce()
    yield* inTime(produce(name, Codec.encodedAs("topic")))
    assert.isNotNull(commandsOf(broker, "PRODUCER").at(-1)!.producer!.schema)
  })
})

describe("a start whose codec equals the latest of 20 versions, which has added a field", () => {
  const codecOf = (added: Schema.Codec<any, any>, options?: Codec.AvroOptions) =>
    Codec.avro(Schema.Struct({ at: date, added: Schema.NullOr(added) }), options)
  const { schemaInfo } = codecOf(Schema.String)
  const cases = [
    ["by default", 0, Schema.String, {}],
    ["with a time", 0, Schema.Date, {}],
    ["on 8 partitions", 8, Schema.String, {}],
    ["with register: false on 8 partitions", 8, Schema.String, {
      register: false,
      definition: definitionText(schemaInfo)
    }],
    ["by the topic's definition on 8 partitions", 8, Schema.String, { register: false }]
  ] as const
  for (const [title, partitions, added, options] of cases) {
    test(`sends at most five GET_SCHEMA requests ${title}`, function*(broker) {
      if (partitions > 0) broker.createPartitionedTopic(name, partitions)
      const earlier = Array.from({ length: 19 }, (_, i) => recordOf({ at: micros, [`flag${i}`]: "boolean" }))
      yield* register(...earlier, codecOf(added).schemaInfo!)
      assert.strictEqual(yield* warningsOfWriting(name, codecOf(added, options)), "")
      assert.isAtMost(commandsOf(broker, "GET_SCHEMA").length, 5)
    })
  }

  test("still refuses a value that doesn't fit the Java class of the fifth latest version", function*() {
    const codec = avro(Schema.String)()
    const others = Array.from({ length: 3 }, (_, i) => recordOf({ [`flag${i}`]: "boolean" }))
    yield* register(uuid.schema, ...others, codec.schemaInfo!)
    assert.include((yield* Effect.flip(write(name, codec, { x: "order-1" }))).message, "the topic's UUID")
  })

  test("shares no read with a reconnect, at which the topic may have other versions", function*(broker) {
    const codec = avro(Schema.String)()
    yield* register(codec.schemaInfo!)
    const producer = yield* Producer.make({ topic: { name, codec }, batching: false })
    broker.clearLog()
    broker.unload(name)
    yield* inTime(producer.send({ x: "a" }))
    assert.lengthOf(commandsOf(broker, "GET_SCHEMA"), 1)
  })
})

describe("the cost of a comparison", () => {
  test("a start that has read down to the first version reads no further", function*(broker) {
    yield* register(...Array.from({ length: 10 }, (_, i) => recordOf({ [`flag${i}`]: "boolean" }, true)))
    yield* produce(name, avro(Schema.Date)())
    // The search among all ten, and the check of the new version's header.
    assert.lengthOf(commandsOf(broker, "GET_SCHEMA"), 10 + 1)
  })

  /** How often the comparison looks at a version. Each look may walk all fields. */
  const looksFor = (conflicts: number, count: number, fieldsOf: (version: number) => Array<number>) => {
    const schemaOf = (indexes: Array<number>, type: unknown, version = 0) =>
      recordOf({ ...Object.fromEntries(indexes.map((i) => [`f${i}`, type])), [`v${version}`]: "boolean" })
    let looks = 0
    const versions = Array.from({ length: count }, (_, version): Codec.SchemaInfo => ({
      ...schemaOf(fieldsOf(version), cents, version),
      get type() {
        looks++
        return "AVRO" as const
      }
    }))
    const codec = Codec.avro(definitionText(schemaOf(range(conflicts), { ...cents, scale: 4 })))
    assert.lengthOf(decideWriting(codec, versions).misreadings, conflicts)
    return looks
  }
  const range = (length: number) => Array.from({ length }, (_, i) => i)

  it("doesn't look at a version once for each conflict", () => {
    assert.strictEqual(looksFor(20, 6, () => range(20)), looksFor(2, 6, () => range(2)))
  })

  it("grows with the versions, and not with their pairs", () => {
    assert.isAtMost(looksFor(2, 30, () => range(2)), 12 * looksFor(2, 3, () => range(2)))
    assert.isAtMost(looksFor(30, 30, (version) => [version]), 12 * looksFor(3, 3, (version) => [version]))
  })
})

describe("the unit of a time that the latest version lacks", () => {
  const unitsOf = (schema: Codec.SchemaInfo) => definitionText(schema).match(/(?<=timestamp-)\w+/g)?.join(" ") ?? ""
  const payment = (paidAt: Schema.Codec<any, any>, options?: Codec.AvroOptions) =>
    Codec.avro(Schema.Struct({ at: date, paidAt: Schema.NullOr(paidAt) }), options)
  const java = recordOf({ at: millis }, true)
  const both = recordOf({ at: millis, paidAt: micros }, true)
  const fillers = Array.from({ length: 21 }, (_, i) => recordOf({ at: millis, [`flag${i}`]: "boolean" }, true))

  // dprint-ignore
  const cases: ReadonlyArray<readonly [string, Array<Codec.SchemaInfo>, Codec.Codec<any>, units: string]> = [
    ["a new Date follows JSR-310", [java], payment(Schema.Date), "millis millis"],
    ["a new DateTimeUtc follows JSR-310", [java], payment(Schema.DateTimeUtc), "millis millis"],
    ["a new Date follows JSR-310 where no other time changes", [recordOf({ at: micros }, true)], payment(Schema.Date), "micros millis"],
    ["a new Date follows the latest setting", [java, recordOf({ at: millis, b: "int" })], payment(Schema.Date), "millis micros"],
    ["a new Date follows an earlier setting if the latest version has no times", [java, recordOf({ b: "int" })], payment(Schema.Date), "millis millis"],
    ["a new Date in a pair follows JSR-310", [inPair({ kind: "", schema: java }).schema], Codec.keyValue(Codec.string, Codec.nullable(payment(Schema.Date))), "millis millis"],
    ["a Date of an earlier version keeps microseconds", [both, java], payment(Schema.Date), "millis micros"],
    ["a Date of a far earlier version keeps microseconds", [both, ...fillers], payment(Schema.Date), "millis micros"],
    ["a Date of an earlier version keeps milliseconds", [recordOf({ at: millis, paidAt: millis }), recordOf({ at: millis })], payment(Schema.Date), "millis millis"],
    ["an annotation stays", [java], payment(Schema.Date.annotate({ avro: micros })), "millis micros"],
    ["a definition stays", [java], payment(Schema.Date, { definition: definitionText(both) }), "millis micros"],
    ["jsr310: false stays", [java, payment(Schema.Date, { jsr310: false }).schemaInfo!], payment(Schema.Date, { jsr310: false }), "micros micros"],
    ["a DateFromMillis stays a plain number", [java], payment(Schema.DateFromMillis), "millis"],
    ["a finer type stays", [java], payment(Schema.BigInt.annotate({ avro: micros })), "millis micros"]
  ]
  for (const [title, versions, codec, units] of cases) {
    test(`${title}, also after a restart`, function*(broker) {
      yield* register(...versions)
      for (let start = 0; start < 2; start++) {
        yield* warningsOfWriting(name, codec)
        const { schemaData } = commandsOf(broker, "PRODUCER").at(-1)!.producer!.schema!
        assert.strictEqual(unitsOf({ ...java, data: schemaData }), units)
      }
    })
  }

  test("a time in microseconds that a release has added is reported once Java has the field", function*() {
    yield* register(recordOf({ at: millis, paidAt: millis }, true), both)
    assert.match(yield* warningsOfWriting(name, payment(Schema.Date)), /paidAt: the topic has timestamp-millis/)
  })
})
