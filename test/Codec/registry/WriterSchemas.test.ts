/**
 * Asking for schemas while a broker is slow, refuses, or goes away.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Schema, type Scope } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import { CommandType } from "../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { logs } from "../../support/logs.ts"
import { start } from "../../support/memoryClient.ts"
import { encode, fromHex, Int32 } from "../golden.ts"
import { outcomeOf, produce, read, readDeliveries, subscribe, take, versionOf, write } from "../topics.ts"

const v1 = Codec.avro(Schema.Struct({ n: Int32 }))
const v2 = Codec.avro(Schema.Struct({ a: Schema.optionalKey(Int32), n: Int32 }))

const test = (
  title: string,
  body: (broker: TestBroker.TestBroker) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>
) =>
  it.effect(
    title,
    () =>
      Effect.flatMap(
        start(),
        ({ broker, client }) => Effect.provideService(body(broker), PulsarClient.PulsarClient, client)
      )
  )

/** The questions since the first consumer has come. Producers ask too, before that. */
const questions = ({ commands }: TestBroker.TestBroker) =>
  commands.slice(commands.findIndex(({ type }) => type === "SUBSCRIBE")).filter(({ type }) => type === "GET_SCHEMA")
    .length

/** Lets time pass until the effect is done. */
const inTime = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.raceFirst(effect, Effect.forever(TestClock.adjust(50)))

describe("the writer's schema", () => {
  test(
    "a schema version is fetched once for all partitions, and only when a codec needs it",
    Effect.fnUntraced(function*(broker) {
      broker.createPartitionedTopic("t", 4)
      for (let n = 0; n < 8; n++) yield* write(`t-partition-${n >> 1}`, n % 2 ? v2 : v1, { n })
      const [raw] = yield* readDeliveries("t-partition-0", Codec.bytes, 1)
      assert.strictEqual(questions(broker), 0)
      for (const message of yield* readDeliveries("t", v1, 8)) assert.strictEqual((yield* message.schema)?.type, "AVRO")
      assert.strictEqual(questions(broker), 2)
      assert.deepStrictEqual([...(yield* raw.schema)!.data], [...v1.schemaInfo!.data])
    })
  )

  for (
    const [what, action] of [
      ["closed connections", TestBroker.closeSocket],
      ["refusals that pass", TestBroker.replyError("ServiceNotReady")],
      ["silence", TestBroker.drop]
    ] as const
  ) {
    test(
      `messages wait in order for their schema through ${what}`,
      Effect.fnUntraced(function*(broker) {
        const values = Array.from({ length: 20 }, (_, n) => ({ n }))
        for (const value of values) yield* write("t", value.n % 2 ? v2 : v1, value)
        for (const nth of [1, 2]) broker.on("GET_SCHEMA", nth, action)
        const consumer = yield* subscribe("t", v1, { receiverQueueSize: 4 })
        assert.deepStrictEqual((yield* inTime(take(consumer, 20))).map(outcomeOf), values)
        assert.deepStrictEqual([questions(broker), broker.violations], [4, []])
      })
    )
  }

  test(
    "waiting for a schema blocks no other topic, and is logged",
    Effect.fnUntraced(function*(broker) {
      yield* write("slow", v1, { n: 1 })
      broker.clearLog()
      const relent = broker.on("GET_SCHEMA", "always", TestBroker.replyError("TooManyRequests"), {
        where: ({ command }) => command.getSchema!.topic.endsWith("slow")
      })
      const log = logs()
      const consumer = yield* log.within(
        subscribe("", v1, { topic: [Topic.make("slow", { codec: v1 }), Topic.make("fast", { codec: v1 })] })
      )
      yield* broker.received("GET_SCHEMA")
      yield* write("fast", v1, { n: 2 })
      assert.deepStrictEqual((yield* consumer.receive).value, { n: 2 })
      assert.include(log.lines[0], "slow: messages wait for schema version 0")
      relent()
      assert.deepStrictEqual((yield* inTime(consumer.receive)).value, { n: 1 })
    })
  )

  test(
    "a seek drops the messages that wait for their schema, and later ones arrive",
    Effect.fnUntraced(function*(broker) {
      yield* write("t", v1, { n: 1 })
      broker.clearLog()
      broker.on("GET_SCHEMA", 1, TestBroker.delay("5 seconds"))
      const consumer = yield* subscribe("t", v1)
      yield* broker.received("GET_SCHEMA")
      yield* inTime(consumer.seek("latest"))
      yield* write("t", v2, { n: 2 })
      assert.deepStrictEqual((yield* inTime(consumer.receive)).value, { n: 2 })
    })
  )

  const answerWith = (type: number | undefined) =>
    TestBroker.reply(({ command }) => ({
      type: CommandType.GET_SCHEMA_RESPONSE,
      getSchemaResponse: {
        requestId: command.getSchema!.requestId,
        schema: type === undefined ? undefined : { name: "t", schemaData: fromHex(""), type }
      }
    }))
  for (
    const [words, action] of [
      ["has type 22", answerWith(22)],
      ["has type 99", answerWith(99)],
      ["was deleted", answerWith(undefined)],
      ["is withheld", TestBroker.replyError("AuthorizationError")]
    ] as const
  ) {
    test(
      `a schema that ${words} makes messages undecodable for 30 s, and keeps the connection`,
      Effect.fnUntraced(function*(broker) {
        const [producer, consumer] = [yield* produce("t", v1), yield* subscribe("t", v1)]
        broker.on("GET_SCHEMA", 1, action)
        for (const n of [1, 2]) yield* producer.send({ n })
        for (const message of yield* take(consumer, 2)) {
          assert.include(outcomeOf(message), words)
          yield* consumer.ack(message)
        }
        yield* TestClock.adjust("30 seconds")
        yield* producer.send({ n: 3 })
        assert.deepStrictEqual(
          [(yield* consumer.receive).value, questions(broker), broker.connectionCount],
          [{ n: 3 }, 2, 1]
        )
      })
    )
  }

  test(
    "many damaged messages cause only one refetch of their schema",
    Effect.fnUntraced(function*(broker) {
      yield* write("t", Codec.encoded(v1), ...Array.from({ length: 10 }, () => fromHex("ff")))
      for (const outcome of yield* read("t", v1, 10)) assert.include(outcome, "end too early")
      assert.strictEqual(questions(broker), 2)
    })
  )

  test(
    "cached schemas are dropped on resubscribing, because a version may have changed",
    Effect.fnUntraced(function*(broker) {
      const consumer = yield* subscribe("t", Codec.auto, { ackReceipt: true })
      yield* write("t", v1, { n: 1 })
      yield* inTime(consumer.ack(yield* consumer.receive))
      broker.deleteSchema("t", { force: true })
      broker.unload("t")
      yield* write("t", Codec.avro(Schema.Struct({ other: Int32 })), { other: 1 })
      assert.deepStrictEqual((yield* inTime(consumer.receive)).value.value, { other: 1 })
    })
  )

  test(
    "no schema is fetched for an external registry's version or an incomplete message",
    Effect.fnUntraced(function*(broker) {
      const consumer = yield* subscribe("t", Codec.auto, {
        deliverIncomplete: true,
        chunks: { expireIncompleteAfter: "1 second" }
      })
      broker.publishRaw("t", { schemaId: fromHex("01") }, "x")
      broker.publishRaw("t", {
        schemaVersion: new Uint8Array(8),
        uuid: "u",
        chunkId: 0,
        numChunksFromMsg: 2,
        totalChunkMsgSize: 2
      }, "x")
      assert.match((yield* inTime(take(consumer, 2))).map(outcomeOf).join(), /outside Pulsar,Incomplete$/)
      assert.strictEqual(questions(broker), 0)
    })
  )
})

describe("a producer's schema", () => {
  const Text = Codec.avro(Schema.Struct({ text: Schema.String }))
  const values = ["a", "b", "c".repeat(5000)].map((text) => ({ text }))
  const asEncoded = values.map((value) => ({ payload: fromHex(encode(Text, value)), schema: Text.schemaInfo }))
  for (
    const [what, codec, sent] of [
      ["its own", Text, values],
      ["a message's", Codec.encodedAs("message"), asEncoded]
    ] as const
  ) {
    test(
      `${what}: resent entries carry the new connection's schema version`,
      Effect.fnUntraced(function*(broker) {
        const producer = yield* Producer.make({
          topic: Topic.make<any>("t", { codec }),
          sending: "auto",
          maxMessageSize: 3000
        })
        const relent = broker.on("SEND", "always", TestBroker.drop)
        const sending = yield* Effect.forkChild(producer.sendAll(sent))
        yield* broker.received("SEND", { count: 3 })
        relent()
        broker.deleteSchema("t")
        broker.unload("t")
        yield* inTime(Fiber.join(sending))
        assert.deepStrictEqual(
          (yield* readDeliveries("t", Text, 3)).map((it) => [versionOf(it), outcomeOf(it)]),
          values.map((it) => [2, it])
        )
      })
    )
  }

  test(
    "a per-message schema that the topic refuses fails only that send",
    Effect.fnUntraced(function*() {
      const producer = yield* produce("t", Codec.encodedAs("message"))
      yield* producer.send(asEncoded[0])
      const error = yield* Effect.flip(producer.send({ payload: fromHex("61"), schema: Codec.string.schemaInfo }))
      assert.strictEqual(error.reason._tag, "IncompatibleSchemaError")
      yield* producer.send(asEncoded[1])
      assert.deepStrictEqual(yield* read("t", Text, 2), values.slice(0, 2))
    })
  )

  test(
    "a producer's schema is validated first, and a separated pair refuses a second key",
    Effect.fnUntraced(function*() {
      for (const type of ["KEY_VALUE", "PROTOBUF_NATIVE"] as const) {
        const broken = { ...Codec.bytes, schemaInfo: { type, name: "", data: fromHex("01"), properties: {} } }
        assert.strictEqual((yield* Effect.flip(produce("t", broken))).reason._tag, "InvalidConfigError")
        assert.strictEqual((yield* Effect.flip(subscribe("t", broken))).reason._tag, "InvalidConfigError")
      }
      const producer = yield* produce("t", Codec.keyValue(Codec.string, v1, { encoding: "separated" }))
      assert.strictEqual(
        (yield* Effect.flip(producer.send({ key: "a", value: null }, { key: "b" }))).reason._tag,
        "InvalidConfigError"
      )
      assert.strictEqual(
        (yield* Effect.flip(producer.send({ key: 1 as never, value: null }))).reason._tag,
        "EncodeError"
      )
    })
  )
})
