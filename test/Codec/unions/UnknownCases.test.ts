/** A message of a type that the codec's union lacks can be told from a corrupt one. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Schema } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, type PulsarError, Reader, TableView, Topic } from "../../../src/index.ts"
import * as Promises from "../../../src/promises.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { logs } from "../../support/logs.ts"
import type { AnySchema } from "../everySchema.ts"
import { recordOf } from "../golden.ts"
import { produce, readDeliveries, subscribe, write } from "../topics.ts"

type Any = Codec.Codec<any>

const errorOf = (reader: Any, writer: Any, value: unknown, damage = (bytes: Uint8Array) => bytes) =>
  Effect.runSync(
    Effect.flatMap(
      writer.encode(value),
      (bytes) => Effect.flip(reader.decode(damage(bytes!), { schema: writer.schemaInfo }))
    )
  )

const [Placed, Paid, Shipped] = ["Placed", "Paid", "Shipped"].map((tag, i) =>
  Schema.TaggedStruct(tag, { [`n${i}`]: Schema.Int })
) as Array<AnySchema>
const [Old, New] = [Schema.Union([Placed, Paid]), Schema.Union([Placed, Paid, Shipped])]
const shipped = { _tag: "Shipped", n2: 1 }
const typed = (...types: ReadonlyArray<string | number>) =>
  Schema.Union(types.map((type) => Schema.Struct({ v: Schema.Literal(1), kind: Schema.Literal(type), n: Schema.Int })))
class Opened extends Schema.TaggedClass<Opened>()("Opened", { n: Schema.Int }) {}
class Closed extends Schema.TaggedClass<Closed>()("Closed", { n: Schema.Int }) {}
const inEnvelope = (event: AnySchema) => Schema.Struct({ id: Schema.Int, body: Schema.Struct({ event }) })
const inKnown = (part: AnySchema) => Schema.Union([Opened, Schema.TaggedStruct("Billed", { part })])
const Row = (...types: [string, ...Array<string>]) => Schema.Struct({ type: Schema.Literals(types), n: Schema.Int })
const beside = (actor: AnySchema, event: AnySchema) => Schema.Struct({ actor, event })
const [paid, bot] = [{ _tag: "Paid", n1: 1 }, { type: "bot", n: 1 }]
const [Person, Anyone] = [Row("user", "admin"), Row("user", "admin", "bot")]
const Named = Schema.Struct({ type: Schema.String, n: Schema.Int })

const formats: Record<string, (schema: AnySchema) => Any> = {
  json: (schema) => Codec.json(schema),
  avro: (schema) => Codec.avro(schema, { envelope: "event" }),
  "effectful json": (schema) => Effect.runSync(Codec.effectful("json", schema)),
  "effectful avro": (schema) => Effect.runSync(Codec.effectful("avro", schema, { envelope: "event" }))
}

describe.each(Object.entries(formats))("%s", (_, make) => {
  it.each<[string, string | undefined, AnySchema, AnySchema, unknown]>([
    ["a new _tag", "Shipped", Old, New, shipped],
    ["a new class", "Closed", Schema.Union([Opened, Placed]), Schema.Union([Opened, Closed]), new Closed({ n: 1 })],
    ["another tag field", "c.d", typed("a", "b"), typed("a", "b", "c.d"), { v: 1, kind: "c.d", n: 1 }],
    ["a number as tag", "3", typed(1, 2), typed(1, 2, 3), { v: 1, kind: 3, n: 1 }],
    ["a consumer of one type", "Shipped", Placed, New, shipped],
    ["a union of one member", "b", typed("a"), typed("a", "b"), { v: 1, kind: "b", n: 1 }],
    ["one struct for several types", "c", Row("a", "b"), Row("a", "b", "c"), { type: "c", n: 1 }],
    ["an envelope", "Shipped", inEnvelope(Old), inEnvelope(New), { id: 1, body: { event: shipped } }],
    ["a new actor of a known event", undefined, beside(Person, Old), beside(Anyone, Old), { actor: bot, event: paid }],
    [
      "a new member of another union than the event's",
      undefined,
      beside(typed("a", "b"), Old),
      beside(typed("a", "b", "c"), Old),
      { actor: { v: 1, kind: "c", n: 1 }, event: paid }
    ],
    [
      "a new member of a union beside the only event",
      undefined,
      beside(typed("a", "b"), Paid),
      beside(typed("a", "b", "c"), Paid),
      { actor: { v: 1, kind: "c", n: 1 }, event: paid }
    ],
    [
      "a new actor in a plain struct",
      undefined,
      beside(Person, Schema.Int),
      beside(Anyone, Schema.Int),
      { actor: bot, event: 1 }
    ],
    ["an actor of any type", "Shipped", beside(Named, Old), beside(Named, New), { actor: bot, event: shipped }],
    ["a nullable union", "Shipped", Schema.NullOr(Old), Schema.NullOr(New), shipped],
    ["a union in a known type", undefined, inKnown(Old), inKnown(New), { _tag: "Billed", part: shipped }],
    ["a list", undefined, Schema.Array(Old), Schema.Array(New), [{ _tag: "Paid", n1: 1 }, shipped]],
    [
      "a known type with a wrong field",
      undefined,
      Old,
      Schema.Union([Placed, Schema.TaggedStruct("Paid", { n1: Schema.String })]),
      { _tag: "Paid", n1: "x" }
    ],
    [
      "a literal that is no tag",
      undefined,
      Schema.Struct({ currency: Schema.Literal("EUR") }),
      Schema.Struct({ currency: Schema.String }),
      { currency: "USD" }
    ]
  ])("%s gives the unknownCase %s", (_, expected, older, newer, value) => {
    const { message, unknownCase } = errorOf(make(older), make(newer), value)
    assert.strictEqual(unknownCase, expected)
    assert.strictEqual(message.includes(`has no case "${expected}"`), expected !== undefined, message)
  })

  it("so does a codec that is used often, and so has generated code", () => {
    const [reader, writer] = [make(Old), make(New)]
    for (let i = 0; i < 110; i++) assert.strictEqual(errorOf(reader, writer, shipped).unknownCase, "Shipped")
  })

  it("a message of an unknown type that is cut off counts as corrupt", () => {
    assert.isUndefined(errorOf(make(Old), make(New), shipped, (bytes) => bytes.subarray(0, -1)).unknownCase)
  })
})

it.each([`{"n":1}`, `{"_tag":null}`, `{"_tag":7}`, `{"_tag":""}`, `{"_tag":{}}`, `[]`, `"Shipped"`])(
  "the JSON %s names no case",
  (text) => assert.isUndefined(errorOf(Codec.json(Old), Codec.string, text).unknownCase)
)

it("a long tag is cut in the text, and its line feeds are escaped", () => {
  const _tag = "x\n".repeat(5000)
  const { message, unknownCase } = errorOf(Codec.json(Old), Codec.string, JSON.stringify({ _tag }))
  assert.strictEqual(unknownCase, _tag)
  assert.notInclude(message, "x\n")
  assert.isBelow(message.length, 1000)
})

describe("an Avro record without a tag field is known by its name", () => {
  const [a, b, c] = ["A", "B", "C"].map((name) => ({ ...recordOf({ [name]: "int" }, name), namespace: "com.shop" }))
  const writer = Codec.avro(recordOf({ event: [a, b, c] }))
  const Event = Schema.Union([Schema.TaggedStruct("A", { A: Schema.Int }), Schema.TaggedStruct("B", { B: Schema.Int })])

  it.each<[string, Any]>([
    ["without an Effect Schema", Codec.avro(recordOf({ event: [a, b] }))],
    ["with one member", Codec.avro(recordOf({ event: ["null", a] }))],
    ["with a definition", Codec.avro(Event, { envelope: "event", definition: recordOf({ event: [a, b] }) })],
    ["with a wider definition", Codec.avro(Event, { envelope: "event", definition: recordOf({ event: [a, b, c] }) })],
    ["with the writer's definition", Codec.avro(Event, { envelope: "event", register: false })]
  ])("%s", (_, reader) => assert.strictEqual(errorOf(reader, writer, { event: { C: 1 } }).unknownCase, "C"))
})

describe("the unknown case is kept", () => {
  const services = Layer.merge(TestBroker.layer(), ClaimCheckStore.layerMemory)
  const caseOf = ({ reason }: PulsarError.PulsarError) => reason._tag === "DecodeError" ? reason.unknownCase : reason
  const wrappers: Record<string, readonly [(codec: Any) => Any, unknown]> = {
    "a claim check": [(codec) => ClaimCheck.wrap(codec, { threshold: 1 }), shipped],
    "nullable": [Codec.nullable, shipped],
    "a pair": [(codec) => Codec.keyValue(Codec.string, codec), { key: "k", value: shipped }],
    "a separated pair": [
      (codec) => Codec.keyValue(Codec.string, codec, { encoding: "separated" }),
      { key: "k", value: shipped }
    ],
    "a codec with promises": [
      ({ decode, encode }) =>
        Promises.Codec.make({
          encode: (value) => Effect.runSync(encode(value)),
          decode: (bytes) => Effect.runPromise(decode(bytes))
        }),
      shipped
    ]
  }
  for (const [name, [wrap, value]] of Object.entries(wrappers)) {
    it.live(`by ${name}`, () =>
      Effect.gen(function*() {
        yield* write("t", wrap(Codec.json(New)), value)
        const [delivery] = yield* readDeliveries("t", wrap(Codec.json(Old)), 1)
        assert.strictEqual(delivery._tag === "Undecodable" && delivery.error.unknownCase, "Shipped")
      }).pipe(Effect.scoped, logs().within, Effect.provide(services)))
  }

  it.live("by a reader and a table view, and a consumer's warning names it", () => {
    const log = logs()
    return Effect.gen(function*() {
      const producer = yield* produce<any>("t", Codec.json(New))
      yield* producer.send(shipped, { key: "k" })
      yield* producer.send({ _tag: "Paid", n1: 1 }, { key: "l" })
      const topic = Topic.make("t", { codec: Codec.json(Old) })
      const reader = yield* Reader.make({ topic, start: "earliest" })
      assert.strictEqual(caseOf(yield* Effect.flip(reader.readNext)), "Shipped")
      assert.strictEqual(caseOf(yield* Effect.flip((yield* TableView.make({ topic })).get("k"))), "Shipped")
      log.lines.length = 0
      yield* (yield* subscribe("t", topic.codec, { type: "shared" })).receive
      assert.match(log.lines.join(), /is skipped: .*has no case "Shipped"/)
    }).pipe(Effect.scoped, log.within, Effect.provide(services))
  })
})

describe("Codec.json of a union at the top", () => {
  const linesOf = <E>(work: Effect.Effect<unknown, E, any>) => {
    const log = logs()
    return Effect.map(work, () => log.lines.filter((line) => line.includes("Codec.json"))).pipe(
      Effect.scoped,
      log.within,
      Effect.provide(TestBroker.layer())
    ) as Effect.Effect<
      Array<string>,
      E
    >
  }

  it.live("says once for each topic that it registers no schema, and names the codec that does", () =>
    Effect.gen(function*() {
      const codec = Codec.json(New)
      const pair = Codec.keyValue(Codec.string, codec)
      const lines = yield* linesOf(Effect.all([
        write<any>("t", codec, shipped, shipped),
        readDeliveries("t", codec, 2),
        write<any>("u", Codec.nullable(codec), shipped),
        subscribe("v", codec),
        produce("w", pair)
      ]))
      assert.isUndefined(codec.schemaInfo)
      assert.deepStrictEqual(lines.map((line) => /default\/(\w): Codec.json: no schema is/.exec(line)?.[1]), [
        ..."tuvw"
      ])
      assert.include(lines[0], `Codec.avro(schema, { envelope: "event" })`)
    }))

  it.live("is silent with definition: false, and so is a union without a struct", () =>
    Effect.map(
      linesOf(Effect.all([
        write<any>("t", Codec.json(New, { definition: false }), shipped),
        write("u", Codec.json(Schema.Literals(["a", "b"])), "a")
      ])),
      (lines) => assert.isEmpty(lines)
    ))
})
