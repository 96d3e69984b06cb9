/** What a send makes of a received message, of a property without a value, and of a delay in place of a time. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Stream } from "effect"
import { Codec, Consumer, Producer, Reader, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { clockAt } from "../Warnings/support.ts"

const text = (name: string) => Topic.make(name, { codec: Codec.string })
const [input, output] = [text("in"), text("out")]
const layer = TestBroker.layer({ deduplication: true })
const stored = (topic: Topic.Topic<string>) => Effect.flatMap(TestBroker.TestBroker, (it) => it.messages(topic))
const refusalOf = <A, R>(call: Effect.Effect<A, Error, R>) => Effect.map(Effect.flip(call), ({ message }) => message)

/** Two producers each send the sequence ids 0 to 2. */
const received = Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic: input, subscription: "s" })
  for (const name of ["a", "b"]) {
    const options = { key: Uint8Array.of(255), eventTime: 5, properties: { from: name, REAL_TOPIC: "earlier" } }
    yield* (yield* Producer.make({ topic: input, name })).sendAll([0, 1, 2].map((n) => name + n), options)
  }
  return yield* Effect.replicateEffect(consumer.receive, 6)
})
type Messages = Effect.Success<typeof received>

describe("a received message as the options of a send", () => {
  const ways = {
    send: (messages: Messages, tracing: boolean) =>
      Effect.flatMap(
        Producer.make({ topic: output, tracing }),
        (producer) => Effect.forEach(messages, (it) => producer.send(it.value, it), { discard: true })
      ),
    sendAll: (messages: Messages, tracing: boolean) =>
      Effect.flatMap(
        Producer.make({ topic: output, tracing }),
        (producer) => Effect.forEach(messages, (it) => producer.sendAll([it.value], it), { discard: true })
      ),
    "sendAll with a function": (messages: Messages, tracing: boolean) =>
      Effect.flatMap(
        Producer.make({ topic: output, tracing }),
        (producer) => Effect.asVoid(producer.sendAll(messages.map(({ value }) => value), (_, i) => messages[i]))
      ),
    "a producer for many topics": (messages: Messages, tracing: boolean) =>
      Effect.flatMap(
        Producer.makeMulti({ codec: Codec.string, tracing }),
        (producer) => Effect.forEach(messages, (it) => producer.send("out", it.value, it), { discard: true })
      ),
    "an encoder": Effect.fnUntraced(function*(messages: Messages, tracing: boolean) {
      const encoder = yield* Producer.makeEncoder({ topic: output })
      const encoded = yield* encoder.encodeAll(messages.map(({ value }) => value), (_, i) => messages[i])
      const producer = yield* Producer.make({
        topic: Topic.make("out", { codec: Codec.encodedAs("message") }),
        tracing
      })
      for (const message of encoded) yield* producer.send(message, message.options)
    })
  }

  for (const [way, forward] of Object.entries(ways)) {
    it.live.each([false, true])(`means sentWith for ${way}, with tracing %s`, (tracing) =>
      Effect.gen(function*() {
        const messages = yield* received
        yield* forward(messages, tracing)
        const copies = yield* Stream.runCollect(
          (yield* Reader.make({ topic: output, start: "earliest" })).messagesToEnd
        )
        assert.deepStrictEqual(copies.map(({ value }) => value), messages.map(({ value }) => value))
        const { eventTime, keyBytes, properties: { traceparent: _, ...properties } } = copies[5]
        assert.deepStrictEqual([eventTime, [...keyBytes!], properties], [5, [255], { from: "b" }])
      }).pipe(Effect.provide(layer)))
  }

  it("means sentWith with promises", async () => {
    const broker = Effect.flatMap(
      TestBroker.make({ deduplication: true }),
      ({ serviceUrl }) =>
        Effect.promise(async () => {
          await using client = new Promises.Client({ serviceUrl })
          const consumer = await client.subscribe({ topic: input, subscription: "s" })
          const forwarder = await client.createProducer({ topic: output })
          for (const name of ["a", "b"]) {
            await (await client.createProducer({ topic: input, name })).send(name)
            const message = await consumer.receive()
            assert.strictEqual((await forwarder.send(message.value, message))._tag, "MessageId")
          }
        })
    )
    await Effect.runPromise(Effect.scoped(broker))
  })

  it.live("can't pass one OUTBOX_ID on twice, and is refused when it is spread", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic: input, subscription: "s" })
      yield* (yield* Producer.make({ topic: input })).send("order", { properties: { OUTBOX_ID: "17" } })
      const [message, producer] = [yield* consumer.receive, yield* Producer.make({ topic: output })]
      yield* producer.send("invoice", message)
      assert.include(yield* refusalOf(producer.send("parcel", message)), "OUTBOX_ID 17")
      const spread = Object.assign({}, message, { length: 1 })
      assert.include(yield* refusalOf(producer.send("a", spread)), "...Consumer.sentWith(message)")
      const bytes = Stream.make(Uint8Array.of(97))
      assert.include(yield* refusalOf(producer.sendStream(bytes, spread)), "...Consumer.sentWith(message)")
    }).pipe(Effect.provide(layer)))
})

it.live("a property with the value undefined counts as left out", () =>
  Effect.gen(function*() {
    const options = { properties: { a: "1", b: undefined, tenant: undefined } }
    const expected = { a: "1", tenant: "acme" }
    const given = { tenant: "acme", c: undefined }
    for (const messageProperties of [given, () => Effect.succeed(given)]) {
      const producer = yield* Producer.make({ topic: output, messageProperties })
      yield* producer.send("a", options)
      yield* producer.sendStream(Stream.make(Uint8Array.of(97)), { ...options, length: 1 })
      const [encoded] = yield* (yield* Producer.makeEncoder({ topic: output, messageProperties })).encodeAll(
        ["a"],
        options
      )
      assert.deepStrictEqual(encoded.options.properties, expected)
    }
    assert.deepStrictEqual((yield* stored(output)).map(({ properties }) => properties), [
      expected,
      expected,
      expected,
      expected
    ])
  }).pipe(Effect.provide(layer)))

describe("a delay in place of a time", () => {
  it.live("is refused as deliverAt and as a position, but 0 passes", () =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic: output })
      const encoder = yield* Producer.makeEncoder({ topic: output })
      for (const deliverAt of [60_000, new Date(60_000)]) {
        assert.include(yield* refusalOf(producer.send("a", { deliverAt })), "use deliverAfter")
        assert.include(yield* refusalOf(encoder.encodeAll(["a"], { deliverAt })), "use deliverAfter")
      }
      yield* producer.send("now", { deliverAt: 0 })
      assert.include(yield* refusalOf(Reader.make({ topic: output, start: 60_000 })), "ago")
      const consumer = yield* Consumer.make({ topic: output, subscription: "s" })
      assert.include(yield* refusalOf(consumer.seek(60_000)), "ago")
      yield* consumer.seek(0)
      assert.strictEqual((yield* consumer.receive).value, "now")
    }).pipe(Effect.provide(layer)))

  it.live("passes on a clock that is still in 1970", () =>
    Effect.gen(function*() {
      const make = Effect.provideService(Producer.makeEncoder({ topic: output }), Clock.Clock, yield* clockAt(0))
      const [{ options }] = yield* (yield* make).encodeAll(["a"], { deliverAt: 60_000 })
      assert.strictEqual(options.deliverAt, 60_000)
    }))
})

it.live("the error for a large value on a non-persistent topic advises no chunks there", () =>
  Effect.gen(function*() {
    const producer = yield* Producer.make({ topic: text("non-persistent://public/default/t") })
    assert.match(yield* refusalOf(producer.send("x".repeat(2000))), /smaller, or use a persistent topic with sending/)
    yield* (yield* Producer.make({ topic: output, sending: "auto" })).send("x".repeat(2000))
  }).pipe(Effect.provide(TestBroker.layer({ maxMessageSize: 1000 }))))
