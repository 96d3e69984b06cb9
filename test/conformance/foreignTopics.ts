/**
 * Topics whose schema somebody else has registered: codecs that register nothing, refusals, and the check of a codec.
 */
import { assert, describe } from "@effect/vitest"
import { BigDecimal, Effect, Schema } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, Topic, TopicSchema } from "../../src/index.ts"
import { encode, fromHex, Int32, recordOf, writerOf } from "../Codec/golden.ts"
import { programs, refused, stored, upgraded } from "../Codec/released.ts"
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
import type { Broker } from "./broker.ts"
import { isBefore, testOn, topicName } from "./support.ts"

const x = <S extends Schema.Codec<any, any>>(x: S) => Schema.Struct({ x })
const under = (schemaInfo: Codec.SchemaInfo | undefined): Codec.Codec<Uint8Array> => ({ ...Codec.bytes, schemaInfo })
const register = (name: string, definition: unknown, type?: Codec.SchemaType) =>
  write(name, under(writerOf(definition, type)))
const refusalOf = <A>(name: string, codec: Codec.Codec<A>) =>
  Effect.map(Effect.flip(produce(name, codec)), ({ reason }) => {
    assert.strictEqual(reason._tag, "IncompatibleSchemaError")
    return reason.message
  })
const countVersions = (name: string) => Effect.map(TopicSchema.versions(name), ({ length }) => length)

const color = { type: "enum", name: "Color", symbols: ["RED", "GREEN"] }
const optional = (name: string, type: unknown) => ({ name, type: ["null", type], default: null })
const withFields = (...fields: ReadonlyArray<unknown>) => ({ ...recordOf({}), fields })

export const foreignTopics = (title: string, getBroker: () => Broker) =>
  describe(title, () => {
    const test = testOn(getBroker)

    test(
      "an old consumer names the record that was added to an Avro union",
      Effect.fnUntraced(function*(broker) {
        const name = yield* topicUnder(broker, { compatibility: "BACKWARD" })
        const [A, B, C] = ["A", "B", "C"].map((tag) => Schema.TaggedStruct(tag, { n: Schema.Int }))
        const consumer = yield* subscribe(name, Codec.avro(Schema.Union([A, B]), { envelope: "event" }))
        yield* write(name, Codec.avro(Schema.Union([A, B, C]), { envelope: "event" }), { _tag: "C", n: 1 })
        const [delivery] = yield* take(consumer, 1)
        assert.strictEqual(delivery._tag === "Undecodable" && delivery.error.unknownCase, "C")
      })
    )

    test(
      "a consumer that lacks a member of the topic's Avro union is told how to subscribe",
      Effect.fnUntraced(function*(broker) {
        const name = yield* topicUnder(broker, { compatibility: "BACKWARD" })
        const [A, B, C] = ["A", "B", "C"].map((tag) => Schema.TaggedStruct(tag, { [`n${tag}`]: Schema.Int }))
        const codecOf = (members: ReadonlyArray<Schema.Codec<any, any>>, options?: { register: false }) =>
          Codec.avro(Schema.Union(members), { envelope: "event", ...options })
        yield* produce(name, codecOf([A, B]))
        yield* write(name, codecOf([A, B, C]), { _tag: "C", nC: 1 }, { _tag: "B", nB: 2 })
        for (const members of [[A, B], [B]]) {
          const { reason } = yield* Effect.flip(subscribe(name, codecOf(members)))
          assert.strictEqual(reason._tag, "IncompatibleSchemaError")
          assert.match(reason.message, /event: the codec's union lacks the member C.*register: false/)
          const [unknown, known] = yield* take(yield* subscribe(name, codecOf(members, { register: false })), 2)
          assert.strictEqual(unknown._tag === "Undecodable" && unknown.error.unknownCase, "C")
          assert.deepStrictEqual(outcomeOf(known), { _tag: "B", nB: 2 })
        }
      })
    )

    for (const [format, type] of [["avro", "AVRO"], ["json", "JSON"]] as const) {
      const make: (
        schema: Schema.Codec<any, any>,
        options: { register?: false; definition?: any }
      ) => Codec.Codec<any> = Codec[format]

      test(
        `${type}: a producer opens despite a malformed logical type, but not with an optional field over a boolean`,
        Effect.fnUntraced(function*() {
          const name = topicName()
          const definition = recordOf({ day: { type: "string", logicalType: "date" }, x: "boolean" })
          const rowOf = (x: Schema.Codec<any, any>) => Schema.Struct({ day: Schema.String, x })
          const row = { day: "2024-02-29", x: true }
          yield* register(name, definition, type)
          for (const options of [{ definition }, { register: false }] as const) {
            const lax = make(rowOf(Schema.optional(Schema.Boolean)), options)
            const consumer = yield* subscribe(name, lax, { initialPosition: "latest" })
            yield* write(name, make(rowOf(Schema.Boolean), options), row)
            assert.deepStrictEqual((yield* consumer.receive).value, row)
            assert.include(yield* refusalOf(name, lax), "x: the schema allows an absent field")
          }
          assert.strictEqual(yield* countVersions(name), 1)
        })
      )

      test(
        `${type}: a consumer with register: false leaves a new topic without a schema`,
        Effect.fnUntraced(function*() {
          const name = topicName()
          const own = recordOf({ x: "long" })
          const codecs = [
            make(x(Schema.Int), { register: false }),
            make(x(Schema.Int), { register: false, definition: own })
          ]
          const consumers = yield* Effect.forEach(codecs, (codec) => subscribe(name, codec))
          assert.include(yield* refusalOf(name, codecs[0]), "no schema yet")
          assert.include(yield* refusalOf(name, codecs[1]), "no version with the codec's definition")
          assert.strictEqual(yield* countVersions(name), 0)
          const owner = under(writerOf(recordOf({ x: "int", y: "boolean" }), type))
          yield* write(name, owner, format === "avro" ? fromHex("0201") : Buffer.from(`{"x":1,"y":true}`))
          for (const consumer of consumers) {
            assert.deepStrictEqual((yield* take(consumer, 1)).map(outcomeOf), [{ x: 1 }])
          }
          assert.match(yield* refusalOf(name, codecs[0]), /y: the schema lacks this field.*Schema.Boolean/)
        })
      )

      test(
        `${type}: a producer with register: false uses the newest version that it can write`,
        Effect.fnUntraced(function*() {
          const name = topicName()
          const [first, second] = [optional("x", "float"), optional("y", color)]
          for (const fields of [[first], [first, second], [second]]) yield* register(name, withFields(...fields), type)
          const codec = make(x(Schema.Finite), { register: false })
          yield* write(name, Codec.nullable(codec), { x: 2.5 })
          yield* write(name, make(x(Schema.Finite), { register: false, definition: withFields(first) }), { x: 1.5 })
          const got = yield* readDeliveries(name, codec, 2)
          assert.deepStrictEqual(got.map((it) => [versionOf(it), outcomeOf(it)]), [[1, { x: 2.5 }], [0, { x: 1.5 }]])
          assert.strictEqual(yield* countVersions(name), 3)
        })
      )
    }

    test(
      "keyValue and ClaimCheck use the topic's definition; a custom wrapper gets advice",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const pairOf = (value: Codec.Codec<any>) => Codec.keyValue(Codec.string, value, { encoding: "separated" })
        yield* write(name, pairOf(Codec.avro(recordOf({ x: "float" }))))
        const taking = Codec.avro(x(Schema.Finite), { register: false })
        const codec = ClaimCheck.wrap(pairOf(taking), { threshold: 0 })
        yield* write(name, codec, { key: "k", value: { x: 2.5 } })
        assert.deepStrictEqual(yield* read(name, codec, 1), [{ key: "k", value: { x: 2.5 } }])
        const own: typeof taking = { ...taking, encode: (value) => taking.encode(value) }
        const other = topicName()
        yield* write(other, Codec.avro(recordOf({ x: "float" })))
        assert.include((yield* Effect.flip(write(other, own, { x: 1 }))).message, "give it the option definition")
        const defined = Codec.avro(x(Schema.Finite), { register: false, definition: recordOf({ x: "float" }) })
        yield* write(other, { ...defined, encode: (value) => defined.encode(value) } as typeof defined, { x: 1.5 })
        assert.deepStrictEqual(yield* read(other, taking, 1), [{ x: 1.5 }])
      }, Effect.provide(ClaimCheckStore.layerMemory))
    )

    test(
      "a Debezium change event is read by a schema with only the needed fields",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const total = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 }
        const created = { type: "long", "connect.name": "io.debezium.time.MicroTimestamp" }
        const row = recordOf({ id: "int", total, created_at: created }, "Value")
        const envelope = withFields(optional("before", row), optional("after", "Value"), optional("ts_ms", "long"))
        const separated = { encoding: "separated" } as const
        yield* write(
          name,
          Codec.keyValue(Codec.avro(recordOf({ id: "int" })), Codec.avro(envelope), separated),
          { key: { id: 1 }, value: { after: { id: 1, total: "12.30", created_at: 5000n }, ts_ms: 7n } },
          { key: { id: 1 }, value: null }
        )
        const Row = Schema.Struct({ total: Schema.BigDecimal, created_at: Schema.Date })
        const Change = Schema.Struct({ after: Schema.NullOr(Row), ts_ms: Schema.NullOr(Schema.DateFromMillis) })
        const options = { register: false }
        const codec = Codec.keyValue(
          Codec.avro(Schema.Struct({ id: Schema.Int }), options),
          Codec.avro(Change, options),
          separated
        )
        assert.deepStrictEqual(yield* read(name, codec, 2), [
          {
            key: { id: 1 },
            value: { after: { total: BigDecimal.make(1230n, 2), created_at: new Date(5) }, ts_ms: new Date(7) }
          },
          { key: { id: 1 }, value: null }
        ])
      })
    )

    test(
      "a schema refusal names the fields, and never advises an Avro producer to drop its schema",
      Effect.fnUntraced(function*() {
        const name = topicName()
        yield* register(name, withFields(optional("color", color), { name: "x", type: "float" }))
        const codec = Codec.avro(Schema.Struct({ color: Schema.String, x: Schema.Finite }))
        const message = yield* refusalOf(name, codec)
        assert.include(
          message,
          "color: the topic has the enum Color, the codec has string; x: the topic has float, the codec has double"
        )
        assert.include(message, "definition")
        assert.isBelow(message.length, 300)
        assert.include((yield* Effect.flip(subscribe(name, codec))).message, "color: the topic has the enum Color")
        for (const text of [message, yield* refusalOf(name, Codec.json(x(Schema.Finite)))]) {
          assert.notInclude(text, "withoutSchema")
        }
      })
    )

    test(
      "a time is written in the topic's unit, unless the codec has chosen its own",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const local = withFields(optional("x", { type: "long", logicalType: "local-timestamp-millis" }))
        yield* register(name, local)
        for (const time of [Schema.Date, Schema.NullOr(Schema.DateFromMillis)]) {
          yield* write(name, Codec.avro(x(time)), { x: new Date(5) })
        }
        assert.deepStrictEqual(
          (yield* read(name, Codec.auto, 2)).map((it) => (it as Codec.Auto).value),
          [{ x: 5n }, { x: 5n }]
        )
        const wider = Schema.Struct({ x: Schema.Date, note: Schema.String })
        const value = { x: new Date(5), note: "n" }
        // The second producer finds the version of the first.
        const before = yield* countVersions(name)
        for (const _ of [1, 2]) yield* write(name, Codec.avro(wider), value)
        assert.strictEqual(yield* countVersions(name), before + 1)
        assert.deepStrictEqual(((yield* read(name, Codec.auto, 4))[3] as Codec.Auto).value, { x: 5n, note: "n" })
        assert.deepStrictEqual((yield* read(name, Codec.avro(wider), 4)).slice(2), [value, value])
        const other = topicName()
        yield* register(other, local)
        assert.include(
          yield* refusalOf(other, Codec.avro(wider, { jsr310: false })),
          "x: the topic has local-timestamp-millis"
        )
      })
    )

    test(
      "a producer adopts only time units from the topic, also in a pair, a list and a claim check",
      Effect.fnUntraced(function*(broker) {
        const name = yield* topicUnder(broker, { compatibility: "FORWARD" })
        const items = { type: "long", logicalType: "timestamp-millis" }
        const theirs = withFields(optional("n", "float"), optional("x", { type: "array", items: ["null", items] }))
        yield* write(name, Codec.keyValue(Codec.string, Codec.avro(theirs)))
        const own = Codec.avro(Schema.Struct({ n: Schema.Int, x: Schema.Array(Schema.Date) }))
        const codec = ClaimCheck.wrap(Codec.keyValue(Codec.string, own))
        const pair = { key: "k", value: { n: 2 ** 24 + 1, x: [new Date(5)] } }
        yield* write(name, codec, pair)
        assert.deepStrictEqual(yield* read(name, codec, 1), [pair])
        const [, { schema }] = yield* TopicSchema.versions(name)
        assert.include(Buffer.from(schema.data).toString(), "timestamp-millis")
      }, Effect.provide(ClaimCheckStore.layerMemory))
    )

    test(
      "a JSON producer is refused if Java would take its milliseconds for seconds",
      Effect.fnUntraced(function*() {
        const name = topicName()
        yield* register(name, withFields(optional("x", { type: "long", logicalType: "timestamp-micros" })), "JSON")
        const schema = x(Schema.NullOr(Schema.DateFromMillis))
        assert.match(yield* refusalOf(name, Codec.json(schema)), /x: the schema has a plain number.*register: false/)
        yield* write(name, Codec.json(schema, { register: false }), { x: new Date(5) })
      })
    )

    test(
      "a producer is refused if the topic's schema has a payload header that it lacks",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const codec = Codec.avro(x(Schema.Array(Int32)))
        yield* write(name, under({ ...codec.schemaInfo!, properties: { __AVRO_READ_OFFSET__: "5" } }))
        assert.include(yield* refusalOf(name, codec), "skip 5 bytes")
        const copy = { payload: fromHex("00"), schema: codec.schemaInfo }
        assert.include((yield* Effect.flip(write(name, Codec.encodedAs("message"), copy))).message, "skip 5 bytes")
      })
    )

    test(
      "an inline pair with a binary message key is read by a separated codec",
      Effect.fnUntraced(function*() {
        const topic = Topic.make(topicName(), { codec: Codec.keyValue(Codec.string, Codec.string) })
        yield* (yield* Producer.make({ topic })).send({ key: "k", value: "v" }, { key: fromHex("6f") })
        const separated = Codec.keyValue(Codec.string, Codec.string, { encoding: "separated" })
        assert.deepStrictEqual(yield* read(topic.name, separated, 1), [{ key: "k", value: "v" }])
      })
    )

    test(
      "a program of an earlier release is accepted on its topic without auto-update",
      Effect.fnUntraced(function*(broker) {
        const prefix = yield* topicUnder(broker, {})
        const all = stored().filter(({ name, schema }) => schema !== undefined && !(name in refused)).map((it, i) => ({
          ...it,
          topic: `${prefix}${i}`
        }))
        yield* Effect.forEach(
          all,
          ({ messages, schema, topic }) => write(topic, under(schema), ...messages.map(fromHex)),
          {
            concurrency: 4
          }
        )
        for (const { topic } of all) yield* changePolicy(broker, topic, { autoUpdate: false })
        yield* Effect.forEach(
          all,
          Effect.fnUntraced(function*({ messages, name, topic }) {
            if (name in upgraded) {
              const refusal = yield* Effect.flip(write(topic, programs[name].make(Codec)))
              assert.include(refusal.message, "gaps: the schema allows undefined")
            }
            const { make, values } = upgraded[name] ?? programs[name]
            const codec = make(Codec)
            yield* write(topic, codec, ...values)
            const got = yield* readDeliveries(topic, codec, 2 * messages.length)
            assert.deepStrictEqual(
              got.map((it) => [versionOf(it), encode(codec, outcomeOf(it))]),
              [...messages, ...messages].map((hex) => [0, hex]),
              name
            )
          }),
          { concurrency: 4 }
        )
      })
    )

    test(
      "the schema check separates reads from writes, names fields and versions, and fails a missing topic",
      Effect.fnUntraced(function*() {
        const name = topicName()
        const check = <A>(codec: Codec.Codec<A>, policy?: TopicSchema.Policy) =>
          Effect.map(TopicSchema.check(Topic.make(name, { codec }), policy), ({ canRead, canWrite, findings }) => [
            canRead,
            canWrite,
            ...findings.map(({ path, severity, use, versions }) => `${use} ${severity} ${versions} ${path}`)
          ])
        const ofMissing = check(Codec.avro(x(Int32)))
        // An old broker can't say that a topic is missing, so it counts as one without a schema.
        if (yield* isBefore("3.0")) assert.deepStrictEqual((yield* ofMissing).slice(0, 2), [false, false])
        else assert.strictEqual((yield* Effect.flip(ofMissing)).reason._tag, "TopicNotFoundError")
        yield* write(name, Codec.bytes)
        assert.deepStrictEqual(yield* check(Codec.avro(x(Int32))), [false, false, "read error  ", "write error  "])
        const first = { name: "x", type: "int" }
        for (const fields of [[first], [first, optional("note", "string")]]) {
          yield* register(name, withFields(...fields))
        }
        assert.deepStrictEqual(yield* check(Codec.avro(x(Schema.Int))), [true, false, "write error 1 x"])
        assert.deepStrictEqual(yield* check(Codec.avro(x(Schema.Int), { register: false })), [true, true])
        const noted = Codec.avro(Schema.Struct({ x: Int32, note: Schema.String }), { name: "Noted" })
        const reading = ["read warning 1 note", "read error 0 note"]
        assert.deepStrictEqual(yield* check(noted), [false, true, ...reading, "write warning  "])
        // The definition is no version of the topic: its record has another name, and its fields another order.
        const writing = Array.from({ length: 3 }, () => "write error 1 ")
        assert.deepStrictEqual(yield* check(noted, { autoUpdate: false }), [false, false, ...reading, ...writing])
        assert.deepStrictEqual((yield* check(Codec.json(x(Int32)))).slice(0, 2), [false, false])
        assert.strictEqual(yield* countVersions(name), 2)
      })
    )
  })
