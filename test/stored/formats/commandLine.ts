/**
 * What the command line writes for users to keep: JSON lines, and generated modules.
 */
import { Effect, Schema, Stream } from "effect"
import assert from "node:assert/strict"
import { createHash } from "node:crypto"
import { Codec, Consumer, Reader, Topic } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { runOk } from "../../cli/runCli.ts"
import { writeModules } from "../../Codec/generatedModules.ts"
import type { Release } from "../../released/history.ts"
import { pulsar } from "../../Sql/support.ts"
import { format, stringify } from "../sample.ts"
import { entriesOf, name, reading, register, subscribeTo, writing } from "../topics.ts"

const Order = Schema.Struct({ id: Schema.String, cents: Schema.Int.annotate({ avro: "int" }) })
const order = { id: "é", cents: -950 }

const sent = [
  { key: "k", properties: { a: "1", é: "" }, eventTime: 1_700_000_000_123 },
  { key: Uint8Array.of(0, 255), orderingKey: Uint8Array.of(1, 0) }
]

const plain = (it: unknown): unknown => JSON.parse(stringify(it))

const lines = <A>(make: (from: typeof Codec) => Codec.Codec<A>, values: readonly [A, A]) =>
  format({
    since: "0fbd6d1",
    write: (build) =>
      writing(build, function*(broker) {
        const topic = build.Topic.make(name, { codec: make(build.Codec) })
        const producer = yield* build.Producer.make({ topic, name: "p" })
        for (const [i, value] of values.entries()) yield* producer.send(value, sent[i])
        return yield* build.command("read", name, "--json", "--url", broker.serviceUrl)
      }),
    open: Effect.fnUntraced(function*(stdin) {
      const broker = yield* TestBroker.make()
      broker.createSubscription(name, "s", "earliest")
      yield* runOk(["produce", name, "--json", "--quiet", "--url", broker.serviceUrl], { stdin })
      const topic = Topic.make(name, { codec: make(Codec) })
      const messages = yield* Effect.provide(
        Effect.flatMap(Reader.make({ topic, start: "earliest" }), (reader) => Stream.runCollect(reader.messagesToEnd)),
        pulsar(broker.serviceUrl)
      )
      assert.deepEqual(plain(messages.map(({ value }) => value)), plain(values))
      assert.partialDeepStrictEqual(
        plain(messages.map((it) => ({ ...Consumer.sentWith(it), properties: it.properties }))),
        plain(sent)
      )
    })
  })

const definition = {
  type: "record",
  name: "Payment",
  namespace: "shop",
  fields: [
    { name: "id", type: "string" },
    { name: "note", type: ["null", "string"], default: null },
    { name: "state", type: { type: "enum", name: "State", symbols: ["OPEN", "PAID"] } },
    { name: "parts", type: { type: "array", items: "int" } },
    { name: "at", type: { type: "long", logicalType: "timestamp-millis" } }
  ]
}
const payment = { id: "é", note: null, state: "PAID", parts: [1, -2], at: new Date(1_700_000_000_123) }

/** `test/released/docs.test.ts` checks the types of these modules. */
const generated = (since: Release, ...flags: ReadonlyArray<string>) =>
  format({
    since,
    write: (build) =>
      writing(build, function*(broker) {
        const codec = build.Codec.avro(definition)
        yield* (yield* build.Producer.make({ topic: build.Topic.make(name, { codec }), name: "p" })).send(payment)
        const module = yield* build.command("schema", name, "--typescript", ...flags, "--url", broker.serviceUrl)
        return { module, schema: codec.schemaInfo, entries: entriesOf(broker) }
      }),
    open: ({ entries, module, schema }) =>
      reading(function*(broker) {
        const [file] = writeModules(`stored-${createHash("sha256").update(module).digest("hex").slice(0, 8)}`, [module])
        const { topic } = yield* Effect.promise(() => import(file))
        assert.equal(topic.name, name)
        yield* register(schema)
        const { value } = yield* (yield* subscribeTo<object>(broker, entries, topic.codec)).receive
        assert.deepEqual({ ...value }, payment)
      })
  })

export const commandLine = {
  "JSON lines of bytes": lines((Codec) => Codec.nullable(Codec.bytes), [Buffer.of(0, 255), null]),
  "JSON lines of text": lines((Codec) => Codec.string, ["é\n\"", ""]),
  "JSON lines of Avro": lines((Codec) => Codec.avro(Order), [order, order]),
  "a generated module": generated("ae51ba5"),
  "a plain generated module": generated("203e16d", "--plain")
}
