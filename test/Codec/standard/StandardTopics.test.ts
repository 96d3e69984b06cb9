/**
 * A codec whose input and output differ, through the rest of the client: its types, and its values.
 */
import { assert, describe, it } from "@effect/vitest"
import { type } from "arktype"
import { Context, Effect, Layer } from "effect"
import { setImmediate } from "node:timers/promises"
import * as v from "valibot"
import { expectTypeOf } from "vitest"
import { z } from "zod"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  Producer,
  Reader,
  TableView,
  Topic,
  TopicSchema
} from "../../../src/index.ts"
import * as SqlOutbox from "../../../src/SqlOutbox.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"

type Sent = { total: string }
type Read = { total: number }

const Order = z.object({ total: z.string().transform((it) => Number(it) * 100) })
const definition = { type: "record", name: "shop.Order", fields: [{ name: "total", type: "string" }] }
const codec = Codec.standard(Order)
const topic = Topic.make("orders", { codec })

const onBroker = Effect.provide(Layer.mergeAll(TestBroker.layer(), ClaimCheckStore.layerMemory))

const through = Effect.fnUntraced(function*<A, I>(topic: Topic.Topic<A, I>, value: NoInfer<I>) {
  const consumer = yield* Consumer.make({ topic, subscription: "s" })
  yield* (yield* Producer.make({ topic })).send(value)
  const message = yield* consumer.receive
  yield* consumer.ack(message)
  return message.value
}, Effect.scoped)

describe("a topic of a Standard Schema", () => {
  it("has the schema's types", () => {
    type Both = Codec.Codec<Read, Sent>
    expectTypeOf(codec).toEqualTypeOf<Both>()
    expectTypeOf(Codec.standard(v.object({ total: v.pipe(v.string(), v.transform(Number)) }))).toEqualTypeOf<Both>()
    expectTypeOf(Codec.standard(type({ total: "string.numeric.parse" }))).toEqualTypeOf<Both>()
    expectTypeOf(Codec.withoutSchema(codec)).toEqualTypeOf<Both>()
    expectTypeOf(ClaimCheck.wrap(codec)).toEqualTypeOf<ClaimCheck.ClaimCheck<Read, Sent>>()
    expectTypeOf(Codec.nullable(codec)).toEqualTypeOf<Codec.Codec<Read | null, Sent | null>>()
    expectTypeOf(Codec.keyValue(Codec.string, codec))
      .toEqualTypeOf<Codec.Codec<Codec.KeyValue<string, Read>, Codec.KeyValue<string, Sent>>>()
    expectTypeOf(Topic.matching("o.*", { codec })).toEqualTypeOf<Topic.Pattern<Read>>()
    const [producer, outbox] = [Producer.make({ topic }), SqlOutbox.make({ topic })]
    expectTypeOf<Effect.Success<typeof producer>>().toEqualTypeOf<Producer.Producer<Sent>>()
    expectTypeOf<Effect.Success<typeof outbox>>().toEqualTypeOf<SqlOutbox.SqlOutbox<Sent>>()
    class Orders extends Context.Service<Orders, Producer.Producer<Sent>>()("test/Orders") {}
    assert.isTrue(Layer.isLayer(Producer.layer(Orders, { topic })))
  })

  it("leaves the types with one parameter as they were", () => {
    expectTypeOf<Producer.Options<Read>["topic"]>().toEqualTypeOf<Topic.Topic<Read>>()
    expectTypeOf<SqlOutbox.Options<Read>["topic"]>().toEqualTypeOf<Topic.Topic<Read>>()
    const plain = Topic.make<Read>("t", { codec: Codec.avro(definition) })
    expectTypeOf<typeof plain extends Topic.Topic<infer A> ? A : never>().toEqualTypeOf<Read>()
    const inferred: Topic.Topic<Read> = Topic.make("t", { codec: Codec.withoutSchema(Codec.avro(definition)) })
    expectTypeOf(Codec.keyValue<string, Read>(Codec.string, inferred.codec))
      .toEqualTypeOf<Codec.Codec<Codec.KeyValue<string, Read>>>()
    class Orders extends Context.Service<Orders, Producer.Producer<Read>>()("test/Orders") {}
    assert.isTrue(Layer.isLayer(Producer.layer(Orders, { topic: Topic.make("t", { codec: Codec.avro(definition) }) })))
  })

  it.effect("gives the output to a reader, a table view and TestBroker, and registers nothing", () =>
    Effect.gen(function*() {
      yield* (yield* Producer.make({ topic })).send({ total: "2" }, { key: "k" })
      const reader = yield* Reader.make({ topic, start: "earliest" })
      const view = yield* TableView.make({ topic })
      const [sent] = yield* (yield* TestBroker.TestBroker).messages(topic)
      const values = [(yield* reader.readNext).value, (yield* view.get("k"))!, sent.value]
      expectTypeOf(values).toEqualTypeOf<Array<Read>>()
      assert.deepStrictEqual(values, [{ total: 200 }, { total: 200 }, { total: 200 }])
      assert.deepStrictEqual(yield* TopicSchema.versions("orders"), [])
    }).pipe(onBroker))

  it.effect("goes through the wrappers", () =>
    Effect.gen(function*() {
      const claimed = Topic.make("claimed", { codec: ClaimCheck.wrap(codec, { threshold: 1 }) })
      assert.deepStrictEqual(yield* through(claimed, { total: "2" }), { total: 200 })
      const pairs = Topic.make("pairs", { codec: Codec.keyValue(codec, codec, { encoding: "separated" }) })
      assert.deepStrictEqual(
        yield* through(pairs, { key: { total: "1" }, value: { total: "2" } }),
        { key: { total: 100 }, value: { total: 200 } }
      )
      assert.isNull(yield* through(Topic.make("empty", { codec: Codec.nullable(codec) }), null))
    }).pipe(onBroker))

  it.effect("transforms a dead letter only once", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s", deadLetter: { topic: "letters" } })
      yield* (yield* Producer.make({ topic })).send({ total: "2" })
      yield* consumer.deadLetter(yield* consumer.receive)
      const letters = yield* (yield* TestBroker.TestBroker).messages(Topic.make("letters", { codec }))
      assert.deepStrictEqual(letters.map(({ value }) => value), [{ total: 200 }])
    }).pipe(onBroker))

  it.effect("transforms a retried message only once", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({
        topic,
        subscription: "s",
        type: "shared",
        deadLetter: { retryTopic: "again", maxRedeliverCount: 1 }
      })
      yield* (yield* Producer.make({ topic })).send({ total: "2" })
      yield* consumer.reconsumeLater(yield* consumer.receive, 0)
      const again = yield* Effect.tap(consumer.receive, (it) => consumer.ack(it))
      assert.include(again.topic, "again")
      assert.deepStrictEqual(again.value, { total: 200 })
    }).pipe(onBroker))

  it.live("keeps the order of messages whose checks end in another order", () =>
    Effect.gen(function*() {
      const slow = z.number().refine(async (turns) => {
        for (let i = 0; i < turns; i++) await setImmediate()
        return true
      })
      const topic = Topic.make("slow", { codec: Codec.standard(slow) })
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic })
      yield* producer.sendAll([30, 0, 10])
      yield* Effect.forEach([31, 1, 11], (it) => producer.send(it), { concurrency: "unbounded" })
      const messages = yield* Effect.replicateEffect(Effect.tap(consumer.receive, (it) => consumer.ack(it)), 6)
      assert.deepStrictEqual(messages.map(({ value }) => value), [30, 0, 10, 31, 1, 11])
    }).pipe(onBroker))

  it.effect("registers a definition, and writes by the topic's with register: false", () =>
    Effect.gen(function*() {
      const guest = Topic.make("owned", { codec: Codec.standard(Order, { register: false }) })
      assert.include((yield* Effect.flip(Producer.make({ topic: guest }))).message, "the topic has no schema yet")
      const owner = Topic.make("owned", { codec: Codec.standard(Order, { definition: JSON.stringify(definition) }) })
      assert.deepStrictEqual(yield* through(owner, { total: "1" }), { total: 100 })
      assert.deepStrictEqual(yield* through(guest, { total: "2" }), { total: 200 })
      const versions = yield* TopicSchema.versions("owned")
      assert.deepStrictEqual(versions.map(({ schema }) => schema.type), ["JSON"])
      assert.include(yield* TopicSchema.check(owner), { canRead: true, canWrite: true })
    }).pipe(onBroker))
})
