/**
 * The option `messageProperties` of clients and producers.
 */
import { assert, describe, it } from "@effect/vitest"
import { Context, Deferred, Effect, Fiber, Stream } from "effect"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { receiveN } from "../conformance/support.ts"
import { bytesTopic, filled, start, stored, textTopic as topic } from "../support/producing.ts"
import { everyWayOfSending } from "./everyWayOfSending.ts"

const fork = Effect.forkChild({ startImmediately: true })
const withClient = (messageProperties?: Producer.MessageProperties) =>
  Effect.provide(TestBroker.layer({ client: { messageProperties } }))
const Tenant = Context.Reference("test/Tenant", { defaultValue: () => "nobody" })

describe("messageProperties", () => {
  const acme = { tenant: "acme" }
  const forms = {
    record: acme,
    function: () => Effect.succeed(acme),
    "slow function": () => Effect.as(Effect.sleep(1), acme)
  }
  for (const [form, option] of Object.entries(forms)) {
    it.live(`messageProperties as a ${form} are added by every way of sending`, () =>
      everyWayOfSending.pipe(withClient(option)))
  }

  it.live("the client's messageProperties are added to dead letters and retry messages that lack them", () =>
    Effect.gen(function*() {
      const deadLetter = { maxRedeliverCount: 3, topic: "dead", retryTopic: "retry" }
      const observe = (name: string) =>
        Consumer.make({ topic: Topic.make(name, { codec: Codec.string }), subscription: "o", delays: "ignore" })
      const observers = [yield* observe("dead"), yield* observe("retry")]
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", deadLetter })
      yield* (yield* Producer.make({ topic })).sendAll(["a", "b"])
      yield* consumer.deadLetter(yield* consumer.receive)
      yield* consumer.reconsumeLater(yield* consumer.receive, "1 hour")
      for (const { receive } of observers) assert.strictEqual((yield* receive).properties["letter"], "yes")
    }).pipe(withClient((name) => Effect.succeed(name === topic.name ? {} : { letter: "yes" }))))

  it.live("a message's own property wins over the producer's messageProperties, and those over the client's", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, messageProperties: { a: "producer", b: "producer" } })
      yield* producer.send("x", { properties: { a: "message" } })
      assert.deepStrictEqual((yield* consumer.receive).properties, { a: "message", b: "producer", c: "client" })
    }).pipe(withClient({ a: "client", b: "client", c: "client" })))

  it.live("a messageProperties function runs once per call with the caller's services, and not for a resend", () =>
    Effect.gen(function*() {
      const calls: Array<string> = []
      const { broker, client, producer } = yield* start()
      const { sendAll } = yield* producer({
        topic,
        messageProperties: (name) => Effect.map(Tenant, (tenant) => (calls.push(name), { tenant }))
      })
      yield* broker.stop
      const sending = yield* fork(Effect.provideService(sendAll(["a", "b"]), Tenant, "acme"))
      yield* Effect.andThen(broker.start, Fiber.join(sending))
      const consumer = yield* Consumer.make({ topic, subscription: "s", initialPosition: "earliest" }).pipe(
        Effect.provideService(PulsarClient.PulsarClient, client)
      )
      assert.deepStrictEqual((yield* receiveN(consumer, 2)).map(({ properties }) => properties), [acme, acme])
      assert.deepStrictEqual(calls, [topic.name])
    }))

  it.live("a slow messageProperties function keeps the sends' order and bytes, and flush waits for it", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const gate = yield* Deferred.make<void>()
      let calls = 0
      const { flush, send } = yield* producer({
        topic: bytesTopic,
        batching: false,
        messageProperties: () => Effect.as(calls++ === 0 ? Deferred.await(gate) : Effect.void, acme)
      })
      const buffer = filled(10)
      for (const n of [1, 2]) yield* fork(send(buffer.fill(n)))
      const flushing = yield* fork(flush)
      yield* Effect.andThen(Deferred.succeed(gate, undefined), Fiber.join(flushing))
      assert.deepStrictEqual(stored(broker), [1, 2].map((n) => Buffer.alloc(10, n)))
    }))

  it.live("messageProperties count towards the message size limit", () =>
    Effect.gen(function*() {
      const { producer } = yield* start({ broker: { maxMessageSize: 1000 } })
      const { send } = yield* producer({ topic, messageProperties: { large: "x".repeat(20_000) } })
      assert.strictEqual((yield* Effect.flip(send("x"))).reason._tag, "MessageTooLargeError")
    }))

  const faults: Record<string, () => unknown> = {
    fails: () => Effect.fail("no tenant"),
    "fails late": () => Effect.andThen(Effect.sleep(1), Effect.fail("no tenant")),
    throws: () => assert.fail("no tenant"),
    "returns no Effect": () => acme,
    "gives no text": () => Effect.succeed({ tenant: {} })
  }
  for (const [fault, run] of Object.entries(faults)) {
    it.live(`a messageProperties function that ${fault} fails only that send`, () =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start()
        let isBroken = true
        const messageProperties = (() => isBroken ? run() : Effect.succeed(acme)) as Producer.MessageProperties
        const { send, sendAll, sendStream } = yield* producer({ topic, sending: "chunk", messageProperties })
        for (const call of [send("a"), sendAll(["a", "b"]), sendStream(Stream.make(filled(1)), { length: 1 })]) {
          const error = yield* Effect.flip(Effect.asVoid<unknown, Effect.Error<typeof call>, never>(call))
          assert.strictEqual(error.reason._tag, "EncodeError")
          assert.match(error.message, /messageProperties.*(no tenant|no Effect|text)/)
        }
        isBroken = false
        yield* send("c")
        assert.deepStrictEqual(stored(broker).map(String), ["c"])
      }))
  }

  for (const hasOwnTimeout of [false, true]) {
    it.live(`a hanging messageProperties function is interrupted after sendTimeout (hasOwnTimeout: ${hasOwnTimeout})`, () =>
      Effect.gen(function*() {
        const { producer } = yield* start()
        const interrupted = yield* Deferred.make<void>()
        const { send } = yield* producer({
          topic: Topic.make("t", { codec: { ...Codec.string, hasOwnTimeout } }),
          sendTimeout: 20,
          messageProperties: () => Effect.onInterrupt(Effect.never, () => Deferred.succeed(interrupted, undefined))
        })
        yield* Effect.flip(send("a"))
        yield* Deferred.await(interrupted)
      }))
  }
})
