/** An inbox takes two messages with one OUTBOX_ID for duplicates, and `sentWith` copies that property. */
import { assert, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Codec, Consumer, Producer, Topic, Transaction } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"

const text = (name: string) => Topic.make(name, { codec: Codec.string })
const withId = { properties: { OUTBOX_ID: "17" } }

const prepare = Effect.fnUntraced(function*(options: Producer.SendOptions) {
  const consumer = yield* Consumer.make({ topic: text("in"), subscription: "s", type: "shared", nackDelay: 1 })
  yield* (yield* Producer.make({ topic: text("in") })).send("order", options)
  return { consumer, producer: yield* Producer.make({ topic: text("out") }) }
})

it.live("a second value with one message's id is refused on the same topic", () =>
  Effect.gen(function*() {
    const { consumer, producer } = yield* prepare(withId)
    const message = yield* consumer.receive
    const options = Consumer.sentWith(message)
    const refused = <A>(send: Effect.Effect<A, Error>) =>
      Effect.map(Effect.flip(send), (error) => assert.match(error.message, /OUTBOX_ID 17.*through an outbox/))
    yield* refused(producer.sendAll(["invoice", "parcel"], options))
    yield* producer.send("invoice", options)
    yield* refused(producer.send("parcel", options))
    yield* refused(producer.send("parcel", Consumer.sentWith(message)))
    yield* refused(producer.send("parcel", { key: "k", properties: { ...options.properties, kind: "parcel" } }))
    yield* refused(producer.sendAll(["parcel"], () => options))
    yield* refused((yield* Producer.make({ topic: text("out") })).send("parcel", options))

    yield* producer.send("invoice", options)
    yield* producer.send("parcel", { ...options, properties: { ...options.properties, OUTBOX_ID: "17-parcel" } })
    yield* (yield* Producer.make({ topic: text("other") })).send("parcel", options)
    const out = yield* Consumer.make({ topic: text("out"), subscription: "s", initialPosition: "earliest" })
    const sent = yield* Effect.replicateEffect(out.receive, 3)
    const expected = [
      ["invoice", withId.properties],
      ["invoice", withId.properties],
      ["parcel", {
        OUTBOX_ID: "17-parcel"
      }]
    ]
    assert.deepStrictEqual(sent.map(({ properties, value }) => [value, properties]), expected)
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("a copy for the message's own topic gets one new id from every call, and another for each subscription", () =>
  Effect.gen(function*() {
    const topic = Topic.make("own", { codec: Codec.bytes })
    const [consumer, other] = yield* Effect.forEach(
      ["s", "t"],
      (subscription) => Consumer.make({ topic, subscription })
    )
    const [producer, multi] = [yield* Producer.make({ topic }), yield* Producer.makeMulti({ codec: topic.codec })]
    const value = Uint8Array.of(1)
    yield* producer.send(value, withId)
    const message = yield* consumer.receive
    const options = Consumer.sentWith(message)
    yield* producer.send(value, message)
    yield* producer.sendAll([value], () => options)
    yield* multi.send(topic.name, value, options)
    yield* (yield* Producer.make({ topic, sending: "chunk" })).sendStream(Stream.make(value), { ...options, length: 1 })
    const [encoded] = yield* (yield* Producer.makeEncoder({ topic })).encodeAll([value], options)
    yield* producer.send(value, encoded.options)
    assert.include((yield* Effect.flip(producer.send(Uint8Array.of(2), options))).message, "two different messages")
    yield* producer.send(value, Consumer.sentWith(yield* other.receive))
    yield* producer.send(value, { properties: { ...options.properties, OUTBOX_ID: "mine" } })
    const ids = (yield* Effect.replicateEffect(consumer.receive, 7)).map(({ properties }) => properties["OUTBOX_ID"])
    // The derivation must not change, or a repeat after an upgrade would be a second message. Python's uuid5 gives the same.
    assert.deepStrictEqual(ids, [
      ...Array(5).fill("c7c22bae-920a-545b-bcac-4d716bbce2e2"),
      "0f0827a9-a9bf-50b3-819b-7a664ff724ec",
      "mine"
    ])
    assert.strictEqual(encoded.options.properties?.["OUTBOX_ID"], ids[0])
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("a message without an id may become two, and a failed send takes no id", () =>
  Effect.gen(function*() {
    const { consumer, producer } = yield* prepare({ key: "k" })
    yield* producer.sendAll(["invoice", "parcel"], Consumer.sentWith(yield* consumer.receive))
    yield* (yield* Producer.make({ topic: text("in") })).send("order", withId)
    const options = Consumer.sentWith(yield* consumer.receive)
    yield* Effect.flip(producer.send("x".repeat(6_000_000), options))
    yield* producer.send("too large", options)
  }).pipe(Effect.provide(TestBroker.layer())))

it.live.each(["shared", "exclusive"] as const)(
  "each attempt of run may send another value: %s",
  (type) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic: text("in"), subscription: "s", type, nackDelay: 1 })
      yield* (yield* Producer.make({ topic: text("in") })).send("order", { ...withId, key: "k" })
      const producer = yield* Producer.make({ topic: text("out") })
      const outcomes: Array<string> = []
      const done = Promise.withResolvers<void>()
      yield* Effect.forkScoped(consumer.run((message) =>
        Effect.flatMap(
          Effect.exit(producer.send(`attempt ${outcomes.length}`, Consumer.sentWith(message))),
          ({ _tag }) => outcomes.push(_tag) < 3 ? Effect.fail("later") : Effect.sync(done.resolve)
        )
      ))
      yield* Effect.promise(() => done.promise)
      assert.deepStrictEqual(outcomes, ["Success", "Success", "Success"])
    }).pipe(Effect.provide(TestBroker.layer()))
)

it.live("each call of runBatches may send another value, also for a half of a failed group", () =>
  Effect.gen(function*() {
    const consumer = yield* Consumer.make({ topic: text("in"), subscription: "s" })
    yield* (yield* Producer.make({ topic: text("in") })).sendAll(
      ["a", "b"],
      (id) => ({ properties: { OUTBOX_ID: id } })
    )
    const producer = yield* Producer.make({ topic: text("out") })
    const outcomes: Array<string> = []
    const done = Promise.withResolvers<void>()
    yield* Effect.forkScoped(consumer.runBatches((messages) =>
      Effect.flatMap(
        Effect.exit(producer.send(`call ${outcomes.length}`, Consumer.sentWith(messages[0]))),
        ({ _tag }) => outcomes.push(`${messages.length} ${_tag}`) < 2 ? Effect.fail("no") : Effect.sync(done.resolve)
      )
    ))
    yield* Effect.promise(() => done.promise)
    assert.deepStrictEqual(outcomes.slice(0, 2), ["2 Success", "1 Success"])
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("an aborted transaction takes no id, and a committed one does", () =>
  Effect.gen(function*() {
    const { consumer, producer } = yield* prepare(withId)
    const options = Consumer.sentWith(yield* consumer.receive)
    yield* Effect.flip(Transaction.withTransaction(Effect.andThen(producer.send("first", options), Effect.fail("no"))))
    yield* Transaction.withTransaction(producer.send("second", options))
    assert.include((yield* Effect.flip(producer.send("third", options))).message, "OUTBOX_ID 17")
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("sendAll reads each result of its function before it asks for the next", () =>
  Effect.gen(function*() {
    const consumer = yield* Consumer.make({ topic: text("out"), subscription: "s" })
    const [producer, refilled] = [yield* Producer.make({ topic: text("out") }), { key: "" }]
    yield* producer.sendAll(["a", "b"], (key) => Object.assign(refilled, { key }))
    assert.deepStrictEqual((yield* Effect.replicateEffect(consumer.receive, 2)).map(({ key }) => key), ["a", "b"])
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("with promises a second value is refused, but not that of a retry", () =>
  Effect.flatMap(TestBroker.make(), ({ serviceUrl }) =>
    Effect.promise(async () => {
      await using client = new Promises.Client({ serviceUrl, logger: () => {} })
      const consumer = await client.subscribe({ topic: text("in"), subscription: "s", type: "shared" })
      await (await client.createProducer({ topic: text("in") })).send("order", withId)
      const producer = await client.createProducer({ topic: text("out") })
      const outcomes: Array<string> = []
      const done = Promise.withResolvers<void>()
      void consumer.run(async (message, { attempt }) => {
        for (const value of ["invoice", "parcel"]) {
          const sent = producer.send(`${value} ${attempt}`, Promises.sentWith(message))
          outcomes.push(await sent.then(() => "sent", () => "refused"))
        }
        if (outcomes.length < 4) throw new Error("later")
        done.resolve()
      }, { retry: { times: 1, min: 1 } })
      await done.promise
      assert.deepStrictEqual(outcomes, ["sent", "refused", "sent", "refused"])
    })))
