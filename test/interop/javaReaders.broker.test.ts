/**
 * Java reads the value that was sent, or this client says that it won't. Java registers each topic's schema, and then reads with
 * its own class.
 */
import { afterAll, assert, beforeAll, describe } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { FetchHttpClient } from "effect/http"
import { z } from "zod"
import { Codec, Producer, PulsarAdmin } from "../../src/index.ts"
import { makeFitting } from "../../src/SqlOutbox/fitting.ts"
import { runOk } from "../cli/runCli.ts"
import { recordOf } from "../Codec/golden.ts"
import { avro, defined, rows, rowsOfRealBroker, sendRow, under } from "../Codec/registry/javaReaders.ts"
import { write } from "../Codec/topics.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { testOn, topicName } from "../conformance/support.ts"
import { adminUrl, missing, serviceUrl } from "./interop.ts"
import { startJavaGolden } from "./javaGolden.ts"

describe.skipIf(missing)("a Java reader", () => {
  let java: Awaited<ReturnType<typeof startJavaGolden>>
  beforeAll(async () => void (java = await startJavaGolden(serviceUrl)), 600_000)
  afterAll(() => java.stop())
  const test = testOn(() => ofPulsar(serviceUrl, adminUrl))

  // Java 5.0.2 skips the header in a pair, but its `getValue` doesn't for a plain Avro message.
  test(
    "skips the header that the topic's schema names, so a codec without one is refused",
    Effect.fnUntraced(function*() {
      const [name, codec] = [topicName(), Codec.avro(recordOf({ x: "int" }))]
      const withHeader = under({ ...codec.schemaInfo!, properties: { __AVRO_READ_OFFSET__: "1" } })
      yield* Effect.promise(() => java.call("read", "auto", name, 0))
      const value = (yield* codec.encode({ x: 320 }))!
      yield* write(name, Codec.keyValue(Codec.string, withHeader), { key: "k", value })
      assert.deepStrictEqual(yield* Effect.promise(() => java.call("show", "auto", name, 1)), [`k {"x": -3}`])
      assert.include((yield* Effect.flip(write(name, Codec.keyValue(Codec.string, codec)))).message, "skip 1 bytes")
    })
  )

  /** A topic with the schema of a Java class, and a subscription that keeps its messages. */
  const topicOf = Effect.fnUntraced(function*(kind: string) {
    const name = topicName()
    const show = (count: number) => Effect.promise(() => java.call("show", kind, name, count))
    yield* show(0)
    return { name, show }
  })
  const [iso, at] = ["2023-11-14T22:13:20.123Z", { x: new Date(1_700_000_000_123) }]

  const refusals: ReadonlyArray<
    readonly [string, kind: string, Codec.Codec<any>, unknown, json: string, inJava: string]
  > = [
    [
      "JSON on an Avro topic",
      "avro:Sum",
      Codec.standard(z.object({ a: z.number(), b: z.number() })),
      { a: 1, b: 2 },
      `{"a":1,"b":2}`,
      "a=-62 b=17"
    ],
    [
      "a fraction for a long",
      "json:Counter",
      Codec.json(Schema.Struct({ x: Schema.Finite }), defined("long")),
      { x: 19.99 },
      `{"x":19.99}`,
      "x=19"
    ],
    [
      "a fraction of a codec without a definition",
      "json:Counter",
      Codec.standard(z.object({ x: z.number() })),
      { x: 19.99 },
      `{"x":19.99}`,
      "x=19"
    ],
    [
      "a Standard Schema's misspelt field",
      "json:Sum",
      Codec.standard(z.object({ a: z.number(), bb: z.number() }), { register: false }),
      { a: 1, bb: 2 },
      `{"a":1,"bb":2}`,
      "a=1 b=0"
    ],
    ["a misspelt key", "json:Sum", Codec.encodedAs("topic"), Buffer.from(`{"a":1,"bb":2}`), `{"a":1,"bb":2}`, "a=1 b=0"]
  ]
  for (const [title, kind, codec, value, json, inJava] of refusals) {
    test(
      `misreads ${title}, which is refused`,
      Effect.fnUntraced(function*() {
        const { name, show } = yield* topicOf(kind)
        assert.match((yield* Effect.flip(write(name, codec, value))).reason._tag, /IncompatibleSchemaError|EncodeError/)
        yield* write(name, Codec.bytes, Buffer.from(json))
        assert.deepStrictEqual(yield* show(1), [inJava])
      })
    )
  }

  test(
    "reads fields by other names than its definition has, so those are not refused",
    Effect.fnUntraced(function*() {
      const [{ name, show }, value] = [yield* topicOf("json:Account"), { total_cents: 5, active: true }]
      const Account = z.object({ total_cents: z.number(), active: z.boolean() })
      yield* write(name, Codec.standard(Account, { register: false }), value)
      yield* write(name, Codec.encodedAs("topic"), Buffer.from(JSON.stringify(value)))
      assert.deepStrictEqual(yield* show(2), ["totalCents=5 state=open", "totalCents=5 state=open"])
    })
  )

  test(
    "reads the time of an outbox's row",
    Effect.fnUntraced(function*() {
      const [{ name, show }, codec] = [yield* topicOf("jsr310:Moment"), avro(Schema.Date)()]
      const encoder = yield* Producer.makeEncoder({ topic: { name, codec } })
      const fit = yield* makeFitting(encoder.topic, codec)
      yield* write(name, Codec.encodedAs("message"), ...yield* fit(yield* encoder.encodeAll([at])))
      assert.deepStrictEqual(yield* show(1), [`x=${iso}`])
    })
  )

  test(
    "reads the times that the changelog's repair has sent again",
    Effect.fnUntraced(function*() {
      const { name, show } = yield* topicOf("pair:jsr310:Moment")
      const env = { PULSAR_URL: serviceUrl, PULSAR_ADMIN_URL: adminUrl }
      const pairOf = (right: Schema.Codec<any, any>, options?: Codec.AvroOptions) =>
        Codec.keyValue(
          Codec.string,
          Codec.avro(Schema.Struct({ x: Schema.NullOr(Schema.Date), z: Schema.NullOr(right) }), options)
        )
      const [wrong, value] = [pairOf(Schema.Date), { key: "k", value: { ...at, z: at.x } }]
      yield* write(name, Codec.encodedAs("message"), { payload: yield* wrong.encode(value), schema: wrong.schemaInfo })
      assert.match(
        (yield* runOk(["schema", name, "--json"], { env })).toString().split("\n")[1],
        /^{"version":1,.*timestamp-micros/
      )

      const micros = { type: "long", logicalType: "timestamp-micros" }
      const mended = pairOf(Schema.Date.annotate({ avro: micros }), { jsr310: true, name: "Mended" })
      yield* (yield* PulsarAdmin.make({ adminUrl })).schemas.create(name, mended.schemaInfo!)
      yield* write(name, mended, value)
      const lines = (yield* runOk(["read", name, "--json", "--quiet"], { env })).toString().split("\n")
      const saved = lines.filter((line) => line.includes(`"schemaVersion":1,"schema":`))
      assert.lengthOf(saved, 1)
      yield* runOk([
        "skip",
        name,
        "-s",
        "java-pair-jsr310-Moment",
        "--id",
        JSON.parse(saved[0]).messageId.split(":").slice(0, 3).join(":"),
        "--yes",
        "--quiet"
      ], { env })
      yield* runOk(["produce", name, "--json", "--encode", "--quiet"], { env, stdin: saved[0] })
      assert.deepStrictEqual(yield* show(2), [`k x=${iso}`, `k x=${iso}`])
    }, Effect.provide(FetchHttpClient.layer))
  )

  for (const row of [...rows, ...rowsOfRealBroker]) {
    const [title, { kind, reader = kind }, , [, expected], finding] = row
    test(
      `${finding === undefined ? "reads" : "misreads"} ${title}`,
      Effect.fnUntraced(function*() {
        const name = topicName()
        // The subscription registers the schema, and keeps the messages.
        yield* Effect.promise(() => java.call("show", kind, name, 0))
        yield* sendRow(name, row)
        const read = yield* Effect.promise(() => java.call("show", reader, name, 1).then(String, String))
        assert.notMatch(read, /no message|Java ended|PulsarClientException/)
        assert.strictEqual(read === expected, finding === undefined, read)
      })
    )
  }
})
