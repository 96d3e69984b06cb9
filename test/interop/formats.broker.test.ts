/**
 * Avro, Protobuf and pairs on topics that the Java client shares. `ROLLING_MESSAGES=100000` is the full rolling change.
 */
import { create } from "@bufbuild/protobuf"
import { afterAll, assert, beforeAll, describe } from "@effect/vitest"
import { Effect, Schema, Stream } from "effect"
import { readFileSync } from "node:fs"
import protobufjs from "protobufjs"
import { Codec, Producer, Reader, Topic } from "../../src/index.ts"
import {
  caseOf,
  Color,
  definitionText,
  encode,
  fixtures,
  fromHex,
  Instants,
  instants,
  Int32,
  Key,
  namespace,
  Order,
  Point,
  toHex
} from "../Codec/golden.ts"
import {
  changePolicy,
  outcomeOf,
  produce,
  read,
  readDeliveries,
  subscribe,
  topicUnder,
  versionOf,
  write
} from "../Codec/topics.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { testOn, topicName } from "../conformance/support.ts"
import { AllSchema } from "../fixtures/schemas/all_pb.js"
import { EventSchema } from "../fixtures/schemas/event_pb.js"
import { OrderSchema } from "../fixtures/schemas/shop_pb.js"
import { admin } from "../pulsar/admin.ts"
import { adminUrl, missing, serviceUrl } from "./interop.ts"
import { startJavaGolden } from "./javaGolden.ts"

describe.skipIf(missing)("topics shared with Java", () => {
  let peer: Awaited<ReturnType<typeof startJavaGolden>>
  beforeAll(async () => void (peer = await startJavaGolden(serviceUrl)), 300_000)
  afterAll(() => peer.stop())
  const java = (...fields: Array<string | number | boolean>) => Effect.promise(() => peer.call(...fields))
  const test = testOn(() => ofPulsar(serviceUrl, adminUrl), 240_000)

  const records = Codec.keyValue(Codec.avro(Key, { namespace }), Codec.avro(Point, { namespace }))
  const kinds: ReadonlyArray<[kind: string, golden: string, codec: Codec.Codec<any>, inJavaText?: string]> = [
    ["order", "avro-order", Codec.avro(Order, { namespace }), `"big": -9223372036854775808, "color": "GREEN"`],
    ["native-order", "protobuf-native", Codec.protobufNative(OrderSchema), `price { units: -1 currency: "EUR" }`],
    ["protobuf-all", "protobuf-all", Codec.protobuf(AllSchema)],
    ["records-inline", "kv-avro-avro-inline", records]
  ]
  for (const [kind, golden, codec, inJavaText] of kinds) {
    test(
      `${kind} works in both directions as one schema version, whichever client is first`,
      Effect.fnUntraced(function*() {
        const { messages, schema } = caseOf(golden)
        const hexes = messages.map(({ hex }) => hex)
        const values = yield* Effect.forEach(hexes, (hex) => codec.decode(fromHex(hex), { schema }))
        for (const isJavaFirst of [true, false]) {
          const name = topicName()
          const sends = [
            Effect.asVoid(java("send", kind, name, isJavaFirst, ...hexes)),
            Effect.asVoid(write(name, codec, ...values))
          ]
          for (const send of isJavaFirst ? sends : sends.reverse()) yield* send
          const got = yield* readDeliveries(name, codec, 2 * values.length)
          assert.deepStrictEqual(
            got.map((it) => [versionOf(it), outcomeOf(it)]),
            [...values, ...values].map((it) => [0, it])
          )
          assert.deepStrictEqual(yield* java("read", kind, name, got.length), [...hexes, ...hexes])
          if (inJavaText) assert.include((yield* java("read", "auto", name, 1))[0], inJavaText)
        }
      })
    )
  }

  test(
    "a proto2 message of four files has Java's schemas, and Java loads the descriptors of a protobufjs type",
    Effect.fnUntraced(function*(broker) {
      const codec = Codec.protobufNative(EventSchema)
      assert.deepStrictEqual([definitionText(codec.schemaInfo)], yield* java("definition", "native-event"))
      // Java 5.0.2 also gives each enum a default. 4.2.4 and this client don't, and the broker takes both for one version.
      const plain = Codec.protobuf(EventSchema)
      const [ofJava] = yield* java("definition", "protobuf-event")
      assert.strictEqual(
        definitionText(plain.schemaInfo),
        ofJava.replace(/("symbols":\[[^\]]*\]),"default":"\w+"/g, "$1")
      )
      const [shared, value] = [topicName(), create(EventSchema, { eventId: "e" })]
      yield* java("send", "protobuf-event", shared, false, toHex(yield* plain.encode(value)))
      yield* write(shared, plain, value)
      assert.deepStrictEqual((yield* readDeliveries(shared, plain, 2)).map(versionOf), [0, 0])
      const reflected = Codec.protobufNative(protobufjs.loadSync(`${fixtures}/event.proto`).lookupType("Event"))
      const name = yield* topicUnder(broker, {})
      yield* write(`${name}-own`, reflected, { eventId: "e", seenAt: { seconds: 5 }, ordersById: { 7: { id: "o" } } })
      assert.deepStrictEqual(yield* java("read", "auto", `${name}-own`, 1), [
        `event_id: "e" seen_at { seconds: 5 } orders_by_id { key: 7 value { id: "o" } }`
      ])
      const event = { eventId: "e", deltas: [-1, 2] }
      yield* java("send", "native-event", name, false, toHex(yield* codec.encode(create(EventSchema, event))))
      yield* changePolicy(broker, name, { autoUpdate: false })
      yield* write(name, reflected, event)
      for (const got of yield* read(name, Codec.auto, 2)) {
        assert.deepStrictEqual((got as Codec.Auto).value, { event_id: "e", deltas: [-1, 2], orders_by_id: {} })
      }
    })
  )

  test(
    "a class with a list is accepted without auto-update, and one with a further field is not",
    Effect.fnUntraced(function*(broker) {
      const tags = Schema.Array(Schema.String)
      for (const format of ["avro", "json"] as const) {
        const make: (schema: Schema.Codec<any>, options: { name: string; namespace: string }) => Codec.Codec<any> =
          Codec[format]
        const name = yield* topicUnder(broker, {})
        yield* java("send", `tagged-${format}`, name, false)
        yield* changePolicy(broker, name, { autoUpdate: false })
        const codec = make(Schema.Struct({ tags }), { name: "Tagged", namespace })
        yield* write(name, codec, { tags: ["a"] })
        assert.deepStrictEqual(yield* java("read", `tagged-${format}`, name, 1), [encode(codec, { tags: ["a"] })])
        const refused = yield* Effect.flip(
          produce(name, make(Schema.Struct({ tags, more: tags }), { name: "Tagged", namespace }))
        )
        assert.match(refused.message, /^.*auto updating is disabled.*$/)
      }
    })
  )

  test(
    "a Date is the same time for Java with and without JSR-310",
    Effect.fnUntraced(function*() {
      const codecs = [false, true].map((jsr310) => Codec.avro(Instants, { namespace, jsr310 }))
      for (const [i, kind] of ["instants", "instants-jsr310"].entries()) {
        const name = topicName()
        yield* write(name, codecs[i], instants)
        yield* java("send", kind, name, false, caseOf(`avro-${kind}`).messages[0].hex)
        assert.deepStrictEqual(yield* java("read", kind, name, 1), [instants.at.toISOString()])
        for (const codec of codecs) assert.deepStrictEqual(yield* read(name, codec, 2), [instants, instants])
      }
    })
  )

  test(
    "a new enum symbol makes one message undecodable, or none if the enum has a default",
    Effect.fnUntraced(function*() {
      const name = topicName()
      const codec = Codec.avro(Schema.Struct({ color: Schema.NullOr(Color) }), { namespace: "Golden.Paint" })
      yield* write(name, codec)
      yield* java("send", "paint", name, true, "0200", "0202", "0204")
      const [red, blue, green] = yield* read(name, codec, 3)
      assert.deepStrictEqual([red, green], [{ color: "RED" }, { color: "GREEN" }])
      assert.include(blue, "lacks the symbol BLUE")
      const lenient = Codec.avro(definitionText(codec.schemaInfo).replace(`"symbols"`, `"default":"RED","symbols"`))
      assert.deepStrictEqual(yield* read(name, lenient, 3), [red, red, green])
    })
  )

  const pairsOf = (encoding: "inline" | "separated") =>
    Codec.nullable(Codec.keyValue(Codec.string, Codec.int32, { encoding }))
  const forJava = (pair: Codec.KeyValue<string, number> | null) =>
    pair === null ? "null" : encode(pairsOf("inline"), pair)

  for (const encoding of ["inline", "separated"] as const) {
    test(
      `${encoding} pairs keep null and empty parts apart`,
      Effect.fnUntraced(function*() {
        const wire: Array<any> =
          JSON.parse(readFileSync(`${fixtures}/key-value-wire.json`, "utf8"))[encoding.toUpperCase()]
        const pairs = wire.map(({ value }) => value)
        const topic = Topic.make(topicName(), { codec: pairsOf(encoding) })
        for (const batching of [false, { mixKeys: true }] as const) {
          yield* (yield* Producer.make({ topic, batching })).sendAll(pairs)
        }
        for (const batched of [false, true]) {
          yield* java("send", `pair-${encoding}`, topic.name, batched, ...pairs.map(forJava))
        }
        const got = yield* readDeliveries(topic.name, topic.codec, 4 * pairs.length)
        assert.deepStrictEqual(got.map(outcomeOf), [...pairs, ...pairs, ...pairs, ...pairs])
        assert.deepStrictEqual(
          got.slice(0, pairs.length).map((
            { key, payload, raw: [it] }
          ) => [key, it.partitionKeyB64Encoded, it.nullValue, it.nullPartitionKey, toHex(payload)]),
          wire.map((it) => [it.key, it.b64, it.nullValue, it.nullPartitionKey, it.payload])
        )
        const inJava = yield* java("read", `pair-${encoding}`, topic.name, got.length)
        assert.deepStrictEqual(inJava.slice(0, 5), pairs.slice(0, 5).map(forJava))
        assert.deepStrictEqual(inJava.slice(0, got.length / 2), inJava.slice(got.length / 2))
      })
    )
  }

  test(
    "separated pairs are read on a topic whose schema says inline",
    Effect.fnUntraced(function*() {
      const name = topicName()
      const [{ hex, value }] = caseOf("kv-avro-avro-inline").messages
      yield* write(name, records)
      yield* java("send", "records-separated", name, false, hex)
      assert.deepStrictEqual(yield* read(name, records, 1), [value])
      assert.deepInclude((yield* read(name, Codec.auto, 1))[0], { type: "KEY_VALUE", value })
    })
  )

  test(
    "a separated key decides partition, consumer and compaction, whoever sends it",
    Effect.fnUntraced(function*(broker) {
      const topic = Topic.make(topicName(), { codec: pairsOf("separated") })
      yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 4))
      const consumers = yield* Effect.forEach(
        [0, 1, 2],
        () => subscribe(topic.name, topic.codec, { subscription: "s", type: "keyShared" })
      )
      const pairs = Array.from({ length: 100 }, (_, value) => ({ key: `key ${value % 10}`, value }))
      yield* java("send", "pair-separated", topic.name, false, ...pairs.slice(0, 50).map(forJava))
      yield* (yield* Producer.make({ topic, batching: { byKey: true } })).sendAll(pairs.slice(50))
      const places = consumers.map(({ messages }, i) =>
        Stream.map(messages, (it) => `${it.value!.key} ${it.topic} ${i}`)
      )
      assert.strictEqual(
        new Set(yield* Stream.runCollect(Stream.take(Stream.mergeAll(places, { concurrency: 3 }), 100))).size,
        10
      )
      yield* Effect.promise(() => admin(adminUrl).compact(topic.name))
      const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true })
      assert.sameDeepMembers((yield* Stream.runCollect(reader.messagesToEnd)).map(outcomeOf), pairs.slice(90))
    })
  )

  test(
    "three versions are written and read by both clients at the same time",
    Effect.fnUntraced(function*() {
      const each = Math.ceil(Number(process.env["ROLLING_MESSAGES"] ?? 3000) / 6)
      const common = { gross: Int32, net: Schema.BigInt, writer: Schema.String }
      const [note, discount, at] = [Schema.NullOr(Schema.String), Schema.NullOr(Int32), Schema.NullOr(Schema.Date)]
      const versions = Object.entries({
        v1: { ...common, note },
        v2: { ...common, note, discount },
        v3: { ...common, discount, at }
      })
        .map(([kind, fields]) => ({
          kind,
          names: Object.keys(fields).sort(),
          codec: Codec.avro(Schema.Struct(fields)) as Codec.Codec<any>
        }))
      const salesOf = (client: string, { kind, names }: typeof versions[number]) =>
        Array.from({ length: each }, (_, n) => {
          const all = {
            gross: n,
            net: -1_000_003n * BigInt(n),
            note: `n${n}`,
            writer: `${client}-${kind}`,
            discount: n % 50,
            at: new Date(1_700_000_000_000 + n)
          }
          return Object.fromEntries(Object.entries(all).filter(([name]) => names.includes(name)))
        })
      const sent = versions.flatMap((version) => [...salesOf("java", version), ...salesOf("ts", version)])
      const name = topicName()
      yield* subscribe(name, versions[0].codec)
      yield* Effect.forEach(
        versions,
        Effect.fnUntraced(function*(version) {
          const { codec, kind, names } = version
          const [here, inJava] = yield* Effect.all([
            read(name, codec, sent.length),
            java("sales", kind, name, sent.length),
            java("roll", kind, name, each),
            Effect.flatMap(produce(name, codec), (producer) => producer.sendAll(salesOf("ts", version)))
          ], { concurrency: "unbounded" })
          const textOf = (sale: any) => names.map((name) => String(sale[name]?.valueOf() ?? null)).join(" ")
          const byWriter = (lines: Array<string>) => Object.groupBy(lines, (line) => line.split(" ").at(-1)!)
          for (const lines of [here.map(textOf), inJava]) {
            assert.deepStrictEqual(byWriter(lines), byWriter(sent.map(textOf)))
          }
        }),
        { concurrency: "unbounded" }
      )
    })
  )
})
