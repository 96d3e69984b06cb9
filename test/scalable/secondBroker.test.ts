/**
 * TestBroker with the answers that a cluster of Pulsar 5.0.1 gives. The folder `cluster` has the real one.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, PulsarClient, Topic, Transaction } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { clientOf, urlOf } from "../support/memoryClient.ts"
import { logged, program } from "../Warnings/support.ts"

const topic = Topic.make("topic://public/default/orders", { codec: Codec.string })

const layoutAnswer = (fields: object) =>
  TestBroker.reply(({ command }) => ({
    type: CommandType.SCALABLE_TOPIC_UPDATE,
    scalableTopicUpdate: { sessionId: command.scalableTopicLookup!.sessionId, ...fields }
  }))

const notLeader = TestBroker.replyError("UnknownError", "This broker is not the leader for topic")

/** The second broker is the controller, and the layout names it by an address that leads nowhere. */
const hiddenController = Effect.fnUntraced(function*(isInServiceUrl: boolean) {
  const first = yield* TestBroker.make({ transport: "memory" })
  const second = yield* TestBroker.make({ transport: "memory", cluster: first })
  const serviceUrl = isInServiceUrl ? urlOf(first, second) : first.serviceUrl
  const on = Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([first, second], { serviceUrl }))
  yield* on(Effect.scoped(Effect.flatMap(Producer.make({ topic, batching: false }), (producer) => producer.send("a"))))
  const dag = {
    epoch: 0,
    segments: [{ segmentId: 0, hashStart: 0, hashEnd: 0xffff }],
    controllerBrokerUrl: "pulsar://inner:6650"
  }
  first.on("SCALABLE_TOPIC_LOOKUP", "always", layoutAnswer({ dag }))
  first.on("SCALABLE_TOPIC_SUBSCRIBE", "always", notLeader)
  const receive = (type: "shared" | "keyShared") =>
    Consumer.make({ topic, subscription: "s", type, initialPosition: "earliest" }).pipe(
      Effect.flatMap((consumer) => Effect.tap(consumer.receive, (message) => consumer.ack(message))),
      Effect.match({ onSuccess: ({ value }) => value, onFailure: ({ message }) => message }),
      on,
      Effect.forkChild,
      Effect.tap(TestClock.adjust("40 seconds")),
      Effect.flatMap(Fiber.join)
    )
  return { receive, second }
})

describe("a controller with an inner address", () => {
  it.effect(
    "is found among the brokers that the client can reach",
    Effect.fnUntraced(function*() {
      assert.strictEqual(yield* (yield* hiddenController(true)).receive("keyShared"), "a")
    })
  )

  it.effect(
    "has its refusal of the role passed on",
    Effect.fnUntraced(function*() {
      const { receive, second } = yield* hiddenController(true)
      second.on("SCALABLE_TOPIC_SUBSCRIBE", "always", TestBroker.replyError("AuthorizationError", "no permission"))
      assert.strictEqual(yield* receive("keyShared"), `subscribe ${topic.name}: no permission`)
    })
  )

  it.effect(
    "fails a Key_Shared make with the cure, if it can't be reached",
    Effect.fnUntraced(function*() {
      assert.match(
        yield* (yield* hiddenController(false)).receive("keyShared"),
        /pulsar:..inner:6650.*add its address to serviceUrl/
      )
    })
  )

  it.effect("is not needed by a Shared consumer, which warns once", () =>
    logged(Effect.fnUntraced(function*(log) {
      assert.strictEqual(yield* (yield* hiddenController(false)).receive("shared"), "a")
      assert.lengthOf(log.lines.filter(({ text }) => text.includes("even while this consumer runs")), 1)
      assert.notInclude(log.codes(), "not_connected")
    })))
})

describe("a broker of a cluster", () => {
  it.effect(
    "that can't make the layout for a moment has not deleted the topic",
    program(function*(_, broker) {
      const producer = yield* Producer.make({ topic, batching: false, partitionUpdateInterval: "1 second" })
      broker.on(
        "SCALABLE_TOPIC_LOOKUP",
        "always",
        layoutAnswer({ error: 11, message: "Namespace bundle is being unloaded" })
      )
      yield* TestClock.adjust("2 seconds")
      yield* producer.send("a")
      assert.lengthOf(yield* broker.messages(topic), 1)
    })
  )

  it.effect(
    "names the coordinators to a role without permissions in pulsar/system",
    program(function*(_, broker) {
      broker.on("LOOKUP", "always", TestBroker.replyError("AuthorizationError"))
      assert.strictEqual(yield* Transaction.withTransaction(Effect.succeed(1), { scalable: true }), 1)
    })
  )

  it.effect(
    "that stores a transaction's entry late gets no entry that could overtake it",
    program(function*(_, broker) {
      const producer = yield* Producer.make({ topic, batching: false })
      broker.on(
        "SEND",
        1,
        TestBroker.run(({ handle }) => Effect.forkDetach(Effect.delay(Effect.sync(handle), "1 second")))
      )
      const sending = yield* Effect.forkChild(
        Transaction.withTransaction(producer.sendAll(["a", "b"]), { scalable: true })
      )
      yield* broker.received("SEND")
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(sending)
      assert.deepStrictEqual((yield* broker.messages(topic)).map(({ value }) => value), ["a", "b"])
    })
  )
})

it.effect(
  "a consumer takes its name when a namesake of many minutes has closed",
  program(function*(_, broker) {
    const make = Consumer.make({ topic, subscription: "s", type: "keyShared", name: "pod" })
    const scope = yield* Effect.scope
    yield* Effect.scoped(Effect.all([make, Scope.provide(make, scope), TestClock.adjust("5 minutes")]))
    yield* TestClock.adjust("21 seconds")
    const registrations = yield* broker.received("SCALABLE_TOPIC_SUBSCRIBE")
    assert.strictEqual(registrations.at(-1)!.command.scalableTopicSubscribe!.consumerName, "pod")
  })
)

it.effect(
  "a send that times out behind a transaction's entries says so",
  program(function*(_, broker) {
    const producer = yield* Producer.make({ topic, batching: false, sendTimeout: "2 seconds" })
    broker.on("SEND", "always", TestBroker.delay("1 second"))
    const sends = Effect.forEach("abcdef", (value) => producer.send(value), { concurrency: "unbounded" })
    const sending = yield* Effect.forkChild(Effect.flip(Transaction.withTransaction(sends, { scalable: true })))
    yield* broker.received("SEND")
    yield* TestClock.adjust("10 seconds")
    assert.match((yield* Fiber.join(sending)).message, /the broker is slow.*one at a time/)
  })
)
