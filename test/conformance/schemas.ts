/**
 * Schemas on a broker: which ones it takes, and messages that are read by their writer's schema.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Schema, type Scope, Stream } from "effect"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  Producer,
  type PulsarClient,
  type PulsarError,
  Reader,
  TableView,
  Topic
} from "../../src/index.ts"
import { encode, fromHex, Int32, recordOf } from "../Codec/golden.ts"
import {
  changePolicy,
  outcomeOf,
  produce,
  read,
  readDeliveries,
  subscribe,
  take,
  topicUnder,
  versionOf,
  write
} from "../Codec/topics.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import type { Broker } from "./broker.ts"
import { foreignTopics } from "./foreignTopics.ts"
import { allAcked, isBefore, needs, noise, rawProducer, sha256, testOn, topicName } from "./support.ts"

const fields = { net: Int32, gross: Int32 }
const v1 = Codec.avro(Schema.Struct(fields))
const v2 = Codec.avro(Schema.Struct({ ...fields, discount: Schema.optionalKey(Int32) }))
const old = { net: 1, gross: 2 }
const newer = { ...old, discount: 50 }

const isAccepted = (open: Effect.Effect<unknown, PulsarError.PulsarError, PulsarClient.PulsarClient | Scope.Scope>) =>
  Effect.scoped(open).pipe(
    Effect.as(true),
    Effect.catchReason("PulsarError", "IncompatibleSchemaError", () => Effect.succeed(false))
  )

export const schemas = (title: string, getBroker: () => Broker) =>
  describe(title, () => {
    const test = testOn(getBroker)

    foreignTopics("topics of other teams", getBroker)

    const enumOf = (...symbols: Array<string>) => ({ type: "enum", name: "E", symbols })
    const base = { a: "int", e: enumOf("A") }
    const changes = [
      recordOf(base),
      recordOf({ e: enumOf("A", "B"), a: "int" }, "Renamed"),
      recordOf({ ...base, required: "int" }),
      recordOf({ ...base, a: "long" })
    ]
    for (
      const [compatibility, expected] of [
        ["FULL", ["CP", "CP", "", "C"]],
        ["BACKWARD", ["CP", "CP", "", "CP"]],
        ["FORWARD", ["CP", "CP", "P", "C"]],
        ["FULL_TRANSITIVE", ["CP", "CP", "", ""]],
        ["ALWAYS_INCOMPATIBLE", ["P", "", "", ""]]
      ] as const
    ) {
      test(
        `${compatibility} decides which consumers and producers are accepted`,
        Effect.fnUntraced(function*(broker) {
          const prefix = yield* topicUnder(broker, { compatibility })
          const taken = yield* Effect.forEach(
            changes,
            Effect.fnUntraced(function*(definition, i) {
              yield* write(prefix + i, Codec.avro(recordOf(base)))
              const codec = Codec.avro(definition)
              return ((yield* isAccepted(subscribe(prefix + i, codec))) ? "C" : "") +
                ((yield* isAccepted(produce(prefix + i, codec))) ? "P" : "")
            })
          )
          assert.deepStrictEqual(taken, [...expected])
        })
      )
    }

    test(
      "a nullable enum may change its namespace or its symbols, but not both",
      Effect.fnUntraced(function*() {
        const codecOf = (type: object) => Codec.avro(recordOf({ e: ["null", type] }))
        const name = topicName()
        yield* write(name, codecOf(enumOf("A")))
        const enums = [{ ...enumOf("A"), namespace: "x" }, enumOf("A", "B"), { ...enumOf("A", "B"), namespace: "x" }]
        assert.deepStrictEqual(yield* Effect.forEach(enums, (it) => isAccepted(subscribe(name, codecOf(it)))), [
          true,
          true,
          false
        ])
      })
    )

    test(
      "without auto-update a producer uses an equivalent earlier version",
      Effect.fnUntraced(function*(broker) {
        const name = yield* topicUnder(broker, {})
        yield* write(
          name,
          Codec.avro(recordOf({ gross: "int", net: { type: "int", "java-class": "java.lang.Short" } }, "Record"))
        )
        yield* write(name, v2)
        yield* changePolicy(broker, name, { autoUpdate: false, validationEnforced: true })
        yield* write(name, v1, old)
        assert.deepStrictEqual((yield* readDeliveries(name, v1, 1)).map(versionOf), [0])
        assert.isFalse(yield* isAccepted(produce(name, Codec.avro(recordOf({ net: "int", gross: "int" }, "Record")))))
        assert.isFalse(yield* isAccepted(produce(name, Codec.bytes)))
      })
    )

    test(
      "without auto-update the refusal names the differences, and its advice works",
      Effect.fnUntraced(function*(broker) {
        const name = yield* topicUnder(broker, {})
        const [id, note] = [{ name: "id", type: "int" }, { name: "note", type: ["null", "string"] }]
        const theirs = { type: "record", name: "Order", namespace: "shop", fields: [id, note] }
        yield* write(name, Codec.avro(theirs))
        yield* changePolicy(broker, name, { autoUpdate: false })
        const cases: ReadonlyArray<readonly [object, string]> = [
          [
            { fields: [id, { ...note, default: null }] },
            "note: the topic has no default, the codec has the default null"
          ],
          [{ fields: [note, id] }, "the topic has the order id, note, the codec has the order note, id"],
          [{ namespace: "other" }, "the topic has the record shop.Order, the codec has the record other.Order"],
          [{ fields: [id, note, { name: "more", type: "int" }] }, "more: the topic lacks this field"]
        ]
        for (const [change, difference] of cases) {
          for (const register of [true, false]) {
            const { message } = yield* Effect.flip(produce(name, Codec.avro({ ...theirs, ...change }, { register })))
            assert.include(message, difference)
            assert.match(message, /give the codec the topic's definition.*leave out the option definition/)
          }
        }
        const Order = Schema.Struct({ id: Int32, note: Schema.optionalKey(Schema.String) })
        yield* write(name, Codec.avro(theirs), { id: 1, note: null })
        yield* write(name, Codec.avro(Order, { definition: theirs }), { id: 2 })
        yield* write(name, Codec.avro(Order, { register: false }), { id: 3 })
      })
    )

    test(
      "a codec of another type is refused in one line that names both types",
      Effect.fnUntraced(function*() {
        const name = topicName()
        yield* write(name, v1)
        assert.match((yield* Effect.flip(produce(name, Codec.json(Schema.Struct(fields))))).message, /^.*AVRO.*JSON.*$/)
      })
    )

    test(
      "mixed versions are read in order by old and new consumers",
      Effect.fnUntraced(function*(broker) {
        const name = topicName()
        yield* Effect.promise(() => broker.createPartitionedTopic(name, 4))
        const writers = [yield* produce(name, v1), yield* produce(name, v2)]
        const values = Array.from(
          { length: 1000 },
          (_, n) => ({ net: n, gross: n + 1, ...(n % 100 >= 50 && { discount: 50 }) })
        )
        for (let n = 0; n < 1000; n += 50) {
          yield* writers[n / 50 % 2].sendAll(
            values.slice(n, n + 50),
            ({ net }: typeof old) => ({ key: String(net % 4) })
          )
        }
        const byKey = (all: ReadonlyArray<typeof old | string>) =>
          Object.groupBy(all, (it) => (it as typeof old).net % 4)
        assert.deepStrictEqual(byKey(yield* read(name, v2, 1000)), byKey(values))
        assert.deepStrictEqual(
          byKey(yield* read(name, v1, 1000)),
          byKey(values.map(({ gross, net }) => ({ gross, net })))
        )
      })
    )

    test(
      "messages of a deleted schema are undecodable, and their dead letters have no schema",
      Effect.fnUntraced(function*(broker) {
        const name = topicName()
        yield* write(name, v2, newer)
        yield* Effect.promise(() => broker.deleteSchema(name, false))
        yield* write(name, Codec.encodedAs("topic"), fromHex("ff"))
        yield* write(name, v1, old)
        const consumer = yield* subscribe(name, v1, {
          deadLetter: { topic: `${name}-dead`, initialSubscription: false }
        })
        const [gone, bare, good] = yield* take(consumer, 3)
        assert.include(outcomeOf(gone), `version 0 of ${name}, was deleted`)
        assert.include(outcomeOf(bare), "no schema version")
        assert.deepStrictEqual([outcomeOf(good), versionOf(good)], [old, 2])
        assert.strictEqual((yield* Effect.flip(gone.schema)).reason._tag, "DecodeError")
        for (const message of [gone, bare]) yield* consumer.deadLetter(message)
        assert.deepStrictEqual(
          yield* read(`${name}-dead`, Codec.encodedAs("message"), 2),
          [encode(v2, newer), "ff"].map((hex) => ({ payload: fromHex(hex), schema: undefined }))
        )
      })
    )

    test(
      "a schema version that was deleted and reused is fetched again",
      Effect.fnUntraced(function*(broker) {
        yield* needs("2.11", "a forced deletion doesn't restart the versions")
        const name = topicName()
        yield* write(name, v1, old)
        const consumer = yield* subscribe(name, v2)
        yield* consumer.receive
        yield* Effect.promise(() => broker.deleteSchema(name, true))
        yield* write(name, v2, newer, newer)
        // Pulsar 2.10 counts on after a deletion by force.
        const expected = [(yield* isBefore("2.11")) ? 2 : 0, newer]
        const got = (yield* take(consumer, 2)).map((it) => [versionOf(it), outcomeOf(it)])
        assert.deepStrictEqual(got, [expected, expected])
      })
    )

    test(
      "a message with a malformed schema version is dead-lettered without a disconnect",
      Effect.fnUntraced(function*(broker) {
        const name = topicName()
        const consumer = yield* subscribe(name, Codec.string, {
          subscription: "s",
          deadLetter: { topic: `${name}-dead`, initialSubscription: false }
        })
        const raw = yield* rawProducer(broker, name)
        yield* raw.plain("odd", { schemaVersion: new Uint8Array(4) })
        const message = yield* consumer.receive
        yield* consumer.deadLetter(message)
        assert.deepStrictEqual(yield* read(`${name}-dead`, Codec.string, 1), ["odd"])
        assert.include((yield* read(name, Codec.auto, 1))[0], "4 bytes")
        assert.strictEqual(message.received.session.position.epoch, message.received.epoch)
        yield* allAcked(broker, name)
      })
    )

    test(
      "a topic of several types is copied with its schemas, and read by Codec.auto",
      Effect.fnUntraced(function*(broker) {
        const name = yield* topicUnder(broker, { compatibility: "ALWAYS_COMPATIBLE" })
        const sent: ReadonlyArray<[Codec.Codec<any>, unknown]> = [
          [v1, old],
          [v2, newer],
          [Codec.json(Schema.Struct(fields)), old],
          [Codec.string, "s"],
          [Codec.int64, 5n],
          [Codec.bytes, fromHex("ff")],
          [v1, old]
        ]
        for (const [codec, value] of sent) yield* write(name, codec, value)
        const copying = Codec.encodedAs("message")
        yield* write(`${name}-copy`, copying, ...(yield* read(name, copying, sent.length)) as Array<Codec.Encoded>)
        const got = (yield* read(`${name}-copy`, Codec.auto, sent.length)) as Array<Codec.Auto>
        assert.deepStrictEqual(
          got.map(({ type, value }) => [type, value]),
          sent.map(([codec, value]) => [codec.schemaInfo?.type ?? "BYTES", value])
        )
      })
    )

    test(
      "a Codec.auto consumer lets a later consumer register the first schema",
      Effect.fnUntraced(function*() {
        yield* needs("3.0", "a consumer can't say that it reads any schema")
        const name = topicName()
        const auto = yield* subscribe(name, Codec.auto)
        yield* subscribe(name, v1)
        yield* write(name, v2, newer)
        const message = yield* auto.receive
        // Pulsar 2.10 takes the first consumer for one without a schema, so the producer brings the first schema.
        const version = (yield* isBefore("3.0")) ? 0 : 1
        assert.deepStrictEqual([message.value.value, versionOf(message)], [newer, version])
      })
    )

    test(
      "encoded bytes are validated against the topic's schema, and follow its changes",
      Effect.fnUntraced(function*() {
        const name = topicName()
        yield* write(name, v1)
        const producer = yield* produce(name, Codec.encodedAs("topic"))
        const [first, second] = [encode(v1, old), encode(v2, newer)].map(fromHex)
        yield* producer.send(first)
        for (const bytes of [fromHex(""), second]) {
          assert.strictEqual((yield* Effect.flip(producer.send(bytes))).reason._tag, "EncodeError")
        }
        yield* write(name, v2)
        yield* producer.sendAll([first, second, second])
        const got = yield* readDeliveries(name, v2, 4)
        assert.deepStrictEqual(got.map((it) => [versionOf(it), outcomeOf(it)]), [
          [0, old],
          [0, old],
          [1, newer],
          [1, newer]
        ])
      })
    )

    test(
      "a pattern consumer decodes each message by its own topic's schema",
      Effect.fnUntraced(function*(broker) {
        const prefix = yield* topicUnder(broker, {})
        const values = [{ net: 1, gross: 2 }, { gross: 2, net: 1 }, { tax: 3, net: 1, gross: 2 }]
        for (const [i, value] of values.entries()) {
          yield* write(
            prefix + i,
            Codec.avro(recordOf(Object.fromEntries(Object.keys(value).map((key) => [key, "int"])))),
            value
          )
        }
        const readAll = <A>(codec: Codec.Codec<A>) =>
          Effect.flatMap(subscribe("", codec, { topic: Topic.matching(`${prefix}.*`, { codec }) }), (it) => take(it, 3))
        assert.deepStrictEqual((yield* readAll(v1)).map(outcomeOf), [old, old, old])
        assert.sameDeepMembers((yield* readAll(Codec.auto)).map((it) => (outcomeOf(it) as Codec.Auto).value), values)
      })
    )

    test(
      "retry messages and dead letters stay readable, even if their topic refuses the schema",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const [retryTopic, topic] = [`${name}-retry`, `${name}-dead`]
        yield* write(retryTopic, Codec.string)
        yield* write(name, v2, newer)
        const consumer = yield* subscribe(name, v1, {
          type: "shared",
          deadLetter: { maxRedeliverCount: 2, retryTopic, topic, initialSubscription: false }
        })
        for (let round = 0; round < 3; round++) {
          const message = yield* consumer.receive
          assert.deepStrictEqual([message.value, Consumer.sentWith(message).properties], [old, {}])
          yield* consumer.reconsumeLater(message, 0)
        }
        const [letter] = yield* readDeliveries(topic, v2, 1)
        assert.deepStrictEqual([versionOf(letter), outcomeOf(letter)], [0, newer])
      })
    )

    test(
      "the dead letter of a separated pair keeps a null key",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const codec = Codec.keyValue(Codec.string, v1, { encoding: "separated" })
        yield* write(name, codec, { key: null, value: old })
        const consumer = yield* subscribe(name, codec, {
          deadLetter: { topic: `${name}-dead`, initialSubscription: false }
        })
        yield* consumer.deadLetter(yield* consumer.receive)
        assert.deepStrictEqual(yield* read(`${name}-dead`, codec, 1), [{ key: null, value: old }])
      })
    )

    test(
      "readers and table views decode pairs inside a claim check",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const pairsOf = <A>(codec: Codec.Codec<A>) =>
          ClaimCheck.wrap(Codec.keyValue(Codec.string, codec, { encoding: "separated" }), { threshold: 4 })
        yield* write(name, pairsOf(v2), { key: "a", value: old }, { key: "b", value: newer }, { key: "a", value: null })
        const topic = Topic.make(name, { codec: pairsOf(v1) })
        const reader = yield* Reader.make({ topic, start: "earliest" })
        assert.deepStrictEqual((yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value.value), [
          old,
          old,
          null
        ])
        assert.deepStrictEqual(
          [...yield* (yield* TableView.make({ topic })).entries],
          [[btoa("b"), {
            key: "b",
            value: old
          }]]
        )
      }, Effect.provide(ClaimCheckStore.layerMemory))
    )

    test(
      "a compressed, encrypted, chunked message is decoded by its schema once assembled",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const keys = sourceOf({ k: makePair("P-256") })
        const data = noise(12 * 1024 * 1024)
        const topic = Topic.make(name, { codec: Codec.avro(Schema.Struct({ data: Schema.Uint8Array })) })
        yield* (yield* Producer.make({
          topic,
          sending: "auto",
          compression: "lz4",
          encryption: { keyNames: ["k"], keys }
        })).send({ data })
        const codec = Codec.avro(Schema.Struct({ author: Schema.NullOr(Schema.String), data: Schema.Uint8Array }))
        const { raw, value } = yield* (yield* subscribe(name, codec, { encryption: { keys } })).receive
        assert.deepStrictEqual([value.author, sha256(value.data)], [null, sha256(data)])
        assert.deepStrictEqual(raw.map(({ schemaVersion }) => schemaVersion.length), [8, 8, 8])
      })
    )
  })
