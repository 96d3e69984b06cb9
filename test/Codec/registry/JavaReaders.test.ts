import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Layer, Schema, type Scope } from "effect"
import { TestClock } from "effect/testing"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, type PulsarClient, TopicSchema } from "../../../src/index.ts"
import { warnOfOutboxCodec } from "../../../src/Producer/topicDefinition.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { commandsOf } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { Int32 } from "../golden.ts"
import { write } from "../topics.ts"
import {
  avro,
  cents,
  checkWriting,
  defined,
  inline,
  inPair,
  instant,
  jsr310,
  messageOf,
  millis,
  type Owner,
  price,
  rows,
  sendRow,
  short,
  under,
  uuid,
  warningsOfWriting
} from "./javaReaders.ts"

const name = "persistent://public/default/t"

type Services = PulsarClient.PulsarClient | ClaimCheckStore.ClaimCheckStore | TestBroker.TestBroker | Scope.Scope

const test = (
  title: string,
  owner: Owner,
  body: () => Generator<Effect.Effect<unknown, unknown, Services>, void, never>
) =>
  it.effect(title, () =>
    Effect.andThen(write(name, under(owner.schema)), Effect.gen(body)).pipe(
      Effect.scoped,
      Effect.provide(Layer.merge(TestBroker.layer(), ClaimCheckStore.layerMemory))
    ))

const latestSetting = Effect.map(
  TopicSchema.versions(name),
  (all) => all.at(-1)!.schema.properties.__jsr310ConversionEnabled
)
const [asText, asCents] = [avro(Schema.String), avro(Schema.String, defined(cents))]

describe("a producer on a Java service's topic", () => {
  for (const row of rows) {
    test(row[0], row[1], function*() {
      yield* sendRow(name, row)
    })
  }

  const wrappers: Record<string, (codec: Codec.Codec<any>) => Codec.Codec<any>> = {
    "no wrapper": (codec) => codec,
    "Codec.nullable": Codec.nullable,
    "a claim check": ClaimCheck.wrap
  }
  for (const [title, wrap] of Object.entries(wrappers)) {
    test(`with ${title}, a strict codec is refused`, price, function*() {
      assert.include((yield* Effect.flip(write(name, wrap(asText({ strict: true }))))).message, "scale 2")
    })

    test(`with ${title}, a new version has the topic's JSR-310 setting`, jsr310, function*() {
      yield* write(name, wrap(avro(Schema.Int)({})), { x: 1 })
      assert.strictEqual(yield* latestSetting, "true")
    })
  }

  test("makeMulti warns only of the topic that differs", price, function*() {
    const log = logs()
    const producer = yield* log.within(Producer.makeMulti({ codec: asText({}), batching: false }))
    for (const topic of ["other", name]) yield* log.within(producer.send(topic, { x: "1" }))
    assert.match(log.lines.join("\n"), /^Warn: \S+\/t: x: the topic has a decimal.*$/)
  })

  test("an outbox, which can't adopt the JSR-310 setting, is warned", jsr310, function*() {
    const log = logs()
    for (const options of [{}, { jsr310: true }]) {
      yield* log.within(warnOfOutboxCodec(name, avro(Schema.Int, options)({})))
    }
    assert.match(log.lines.join("\n"), /^Warn: .*the outbox.*set jsr310: true$/)
  })

  test("a strict codec checks the values of a record of only small numbers", short, function*() {
    const codec = Codec.avro(Schema.Struct({ x: Int32 }), { strict: true })
    assert.include((yield* Effect.flip(write(name, codec, { x: 70_000 }))).message, "the topic's short")
  })

  test("a generated writer checks values too", uuid, function*() {
    const values = Array.from({ length: 2000 }, () => ({ x: "1-1-1-1-1" }))
    assert.include(yield* warningsOfWriting(name, asText({}), ...values, { x: "1" }), "the topic's UUID")
  })

  test("a corrected codec is not refused for the wrong version that it left", price, function*() {
    yield* warningsOfWriting(name, asText({}))
    assert.match(yield* checkWriting(name, asCents({})), /^warning x: .*an earlier one agrees/)
    yield* warningsOfWriting(name, asCents({ strict: true }))
    assert.strictEqual(yield* warningsOfWriting(name, asCents({ strict: true })), "")
  })

  test("a stored version with the wrong JSR-310 setting is reported, and the advice helps", jsr310, function*() {
    const codec = avro(Schema.Date, defined(millis))({})
    yield* warningsOfWriting(name, under(codec.schemaInfo!))
    assert.include(yield* warningsOfWriting(name, codec), "set jsr310: true, and give the record another name")
    const renamed = avro(Schema.Date, { ...defined(millis, "Renamed"), jsr310: true })({ strict: true })
    assert.deepStrictEqual([yield* warningsOfWriting(name, renamed), yield* latestSetting], ["", "true"])
  })

  test("register: false alone refuses no difference but a time's unit", inPair(price), function*() {
    const pair = (strict?: true) =>
      Codec.keyValue(
        Codec.string,
        Codec.avro(defined(cents, "Price").definition, { register: false, strict }),
        { encoding: "separated" }
      )
    assert.include(yield* warningsOfWriting(name, pair()), `the topic has encoding: "inline"`)
    assert.include((yield* Effect.flip(write(name, pair(true)))).message, `the topic has encoding: "inline"`)
  })

  const timed = (logicalType: string) =>
    Codec.json(Schema.Struct({ x: Schema.NullOr(Schema.Date) }), {
      ...defined({ type: "long", logicalType }),
      javaForms: true
    })
  const keyOf = (register?: false) => Codec.avro(defined("string", "Key").definition, { register })
  const local = timed("local-timestamp-millis")
  const ownPair = { kind: "", schema: Codec.keyValue(keyOf(), local).schemaInfo! }

  test("a key with register: false doesn't refuse the times of a JSON value", ownPair, function*() {
    yield* warningsOfWriting(name, Codec.keyValue(keyOf(), timed("timestamp-micros")))
    assert.include(yield* warningsOfWriting(name, Codec.keyValue(keyOf(false), local)), "Java has other JSON")
  })

  test("a producer reads at most 20 versions in search of a new field", price, function*() {
    const broker = yield* TestBroker.TestBroker
    for (let i = 0; i < 30; i++) yield* write(name, Codec.avro(defined(cents, `Version${i}`).definition))
    broker.clearLog()
    yield* write(name, Codec.avro(Schema.Struct({ y: Schema.NullOr(Schema.String) })))
    // It reads the latest two first, and at last its own version for the header.
    assert.lengthOf(commandsOf(broker, "GET_SCHEMA"), 2 + 20 + 1)
  })

  const wrongVersions = [
    ["scale 2", price, Schema.String, "string"],
    ["jsr310: true", jsr310, Schema.Date, millis],
    ["timestamp-micros", instant, Schema.Date, millis]
  ] as const
  for (const [finding, owner, field, type] of wrongVersions) {
    test(`another producer's wrong version doesn't hide ${finding}`, owner, function*() {
      yield* warningsOfWriting(name, under(Codec.avro(defined(type).definition).schemaInfo!))
      for (const options of [{ register: false }, defined(type, "Next")]) {
        const codec = avro(field, options)({ strict: true })
        assert.include(yield* checkWriting(name, codec), finding)
        assert.include(yield* warningsOfWriting(name, codec), finding)
      }
    })
  }

  const numbered = Codec.keyValue(Codec.string, Codec.int32)

  test("a producer that only compares warns if the broker fails to give the schema", inline, function*() {
    const broker = yield* TestBroker.TestBroker
    broker.on("GET_SCHEMA", "always", TestBroker.replyError("UnknownError"))
    assert.include(yield* warningsOfWriting(name, numbered), "can't compare")
  })

  test("a producer that only compares doesn't wait long for the schema", inline, function*() {
    const broker = yield* TestBroker.TestBroker
    broker.clearLog()
    broker.on("GET_SCHEMA", "always", TestBroker.delay("1 hour"))
    const writing = yield* Effect.forkChild(warningsOfWriting(name, numbered))
    yield* broker.received("GET_SCHEMA")
    yield* TestClock.adjust("5 seconds")
    assert.include(yield* Fiber.join(writing), "can't compare")
  })

  test("an unreadable earlier version doesn't stop an Avro producer", price, function*() {
    const broker = yield* TestBroker.TestBroker
    yield* write(name, asCents({}))
    broker.on("GET_SCHEMA", 2, TestBroker.replyError("UnknownError"))
    assert.include(yield* warningsOfWriting(name, asText({})), "scale 2")
  })

  test("a producer that may not read schemas still sends", price, function*() {
    const broker = yield* TestBroker.TestBroker
    broker.on("GET_SCHEMA", "always", TestBroker.replyError("AuthorizationError"))
    assert.lengthOf(yield* write(name, asCents({ strict: true }), { x: "1" }), 1)
  })
})

describe("a native Protobuf codec gets no report", () => {
  const codecOf = (syntax: string, body: string) =>
    Codec.protobufNative(messageOf("shop", "M", body, syntax).root.resolveAll().lookupType("M"), { strict: true })
  const harmless = [
    ["for a required message", "message I {} required I i = 1;", "message I {} I i = 1;"],
    ["for a list of enums", "enum E { A = 1; } repeated E e = 1;", "enum E { Z = 0; A = 1; } repeated E e = 1;"],
    ["for a default of zero", "optional double a = 1 [default = 0.0];", "double a = 1;"],
    ["for one of two similar names", "optional int32 ab = 1; optional int32 AB = 2;", "int32 ab = 1;"]
  ]
  for (const [title, proto2, proto3] of harmless) {
    test(title, { kind: "", schema: codecOf("proto2", proto2).schemaInfo! }, function*() {
      assert.strictEqual(yield* warningsOfWriting(name, codecOf("proto3", proto3)), "")
    })
  }
})
