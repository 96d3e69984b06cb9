/** A consumer that the broker has left on a closed topic. `conformance/closedTopic.broker.test.ts` provokes the same on a real broker. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import { Codec, type Consumer, PulsarClient, Reader, TableView, Topic } from "../../../../src/index.ts"
import { CommandType } from "../../../../src/Protocol/frame.ts"
import { pulsar as api } from "../../../../src/Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../../src/Protocol/uint64.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { commandsOf, pass, rest, settle, stage, valuesOf } from "../../../support/consuming.ts"
import { logs } from "../../../support/logs.ts"
import { clientOf } from "../../../support/memoryClient.ts"

const pulsar = stage({ serverVersion: "Pulsar Server4.0.8" })

const types = ["exclusive", "failover", "shared", "keyShared"] as const

/** Keeps a receive waiting, as a service does. */
const receiving = (consumer: Consumer.Consumer<string>) => Effect.forkScoped(consumer.receive)

/** Like `pass`, in longer steps. */
const passLong = (seconds: number) =>
  Effect.replicateEffect(Effect.andThen(TestClock.adjust(5000), settle), seconds / 5)

const isVoid = ({ command }: TestBroker.ReceivedCommand) => command.ack?.messageId[0]?.entryId.low === -1
const isOwn = ({ command }: TestBroker.ReceivedCommand) => command.subscribe?.subscription === "s"
const isCheck = ({ command }: TestBroker.ReceivedCommand) =>
  command.subscribe?.subscription.startsWith("s-idle-") === true

const endsAt = (ledgerId: number, entryId: number) =>
  TestBroker.reply(({ command }) => ({
    type: CommandType.GET_LAST_MESSAGE_ID_RESPONSE,
    getLastMessageIdResponse: {
      requestId: command.getLastMessageId!.requestId,
      lastMessageId: { ledgerId, entryId },
      consumerMarkDeletePosition: { ledgerId: 0, entryId: -1 }
    }
  }))

/** The first subscribe succeeds without reaching the topic, and its requests get the answers of a closed one. */
const leaveFirstBehind = (broker: TestBroker.TestBroker, lastId = endsAt(-1, -1), topic = "t", messageAckRate = 0) => {
  const isOfTopic = (it: TestBroker.ReceivedCommand) => isOwn(it) && it.command.subscribe!.topic.endsWith(topic)
  const where = ({ command }: TestBroker.ReceivedCommand) => {
    const [first, ...later] = broker.commands.filter(isOfTopic)
    const { consumerId } = (command.getLastMessageId ?? command.consumerStats)!
    return first !== undefined && later.length === 0 &&
      Uint64.toNumber(consumerId) === Uint64.toNumber(first.command.subscribe!.consumerId)
  }
  const success = TestBroker.reply(({ command }) => ({
    type: CommandType.SUCCESS,
    success: { requestId: command.subscribe!.requestId }
  }))
  const noBacklog = TestBroker.reply(({ command }) => ({
    type: CommandType.CONSUMER_STATS_RESPONSE,
    consumerStatsResponse: { requestId: command.consumerStats!.requestId, availablePermits: 1000, messageAckRate }
  }))
  broker.on("SUBSCRIBE", 1, success, { where: isOfTopic })
  broker.on("GET_LAST_MESSAGE_ID", "always", lastId, { where })
  broker.on("CONSUMER_STATS", "always", noBacklog, { where })
}

describe("a consumer on a closed topic", () => {
  for (const type of types) {
    it.effect(`${type}: subscribes again with a warning, and gets what was sent meanwhile`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* pulsar
        const log = logs()
        leaveFirstBehind(broker)
        const consumer = yield* log.within(consume({ type, initialPosition: "latest" }))
        plain("a")
        yield* pass(72)
        assert.deepStrictEqual(yield* rest(consumer), ["a"])
        assert.lengthOf(log.lines, 1)
        assert.include(log.lines[0], "subscription s was silent: the broker had unloaded or deleted the topic")
      }))

    it.effect(`${type}: subscribes again after six minutes, on an idle topic that forbids temporary subscriptions`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* pulsar
        leaveFirstBehind(broker)
        broker.on("SUBSCRIBE", "always", TestBroker.replyError("AuthorizationError", "no"), { where: isCheck })
        const received = yield* Effect.flatMap(consume({ type }), receiving)
        yield* passLong(370)
        plain("a")
        assert.strictEqual((yield* Fiber.join(received)).value, "a")
      }))
  }

  it.effect("doesn't trust a rate that the broker has computed while the topic was closing", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      leaveFirstBehind(broker, endsAt(-1, -1), "t", 0.5)
      const received = yield* Effect.flatMap(consume(), receiving)
      plain("a")
      yield* pass(132)
      assert.strictEqual((yield* Fiber.join(received)).value, "a")
    }))

  it.effect("is found within seconds on Shared before Pulsar 4, which gets no void acknowledgement", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage({ serverVersion: "Pulsar Server3.0.7" })
      leaveFirstBehind(broker)
      const received = yield* Effect.flatMap(consume({ type: "shared" }), receiving)
      plain("a")
      yield* pass(12)
      assert.strictEqual((yield* Fiber.join(received)).value, "a")
      yield* passLong(130)
      assert.isEmpty(broker.commands.filter(isVoid))
    }))

  it.effect("gets a message that is sent much later, before the subscribe is four times as old", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      broker.createTopic("t")
      leaveFirstBehind(broker)
      const consumer = yield* consume()
      yield* passLong(130)
      assert.lengthOf(broker.commands.filter(isOwn), 1)
      plain("a")
      yield* passLong(390)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }))

  it.effect("subscribes again if only its own topic can't read the last entry", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      leaveFirstBehind(broker, TestBroker.replyError("MetadataError", "No such ledger exists"))
      const consumer = yield* consume()
      plain("a")
      yield* pass(72)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }))

  it.effect("warns of no other cause, although it has prompted the broker for a backlog", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      const log = logs()
      leaveFirstBehind(broker, endsAt(Number(plain("a").ledgerId), 0))
      const consumer = yield* log.within(consume())
      plain("b")
      yield* pass(72)
      assert.deepStrictEqual(yield* rest(consumer), ["a", "b"])
      assert.lengthOf(log.lines, 1)
    }))

  for (const partitions of [1, 2]) {
    it.effect(`a reader of ${partitions} partitions reads beyond the end that a closed one has named`, () =>
      Effect.gen(function*() {
        const { broker } = yield* pulsar
        broker.createPartitionedTopic("parts", partitions)
        const closed = `parts-partition-${partitions - 1}`
        broker.publishRaw("parts-partition-0", {}, "a")
        const { entryId, ledgerId } = broker.publishRaw(closed, {}, "b")
        leaveFirstBehind(broker, endsAt(Number(ledgerId), Number(entryId)), closed)
        const reader = yield* Effect.provideService(
          Reader.make({ topic: Topic.make("parts", { codec: Codec.string }), subscription: "s", start: "earliest" }),
          PulsarClient.PulsarClient,
          yield* clientOf([broker])
        )
        broker.publishRaw(closed, {}, "c")
        const reading = yield* Effect.forkChild(Stream.runCollect(reader.messagesToEnd))
        yield* pass(72)
        assert.deepStrictEqual(valuesOf(yield* Fiber.join(reading)), ["a", "b", "c"])
      }))
  }

  const absences = {
    "is deleted": TestBroker.replyError("TopicNotFound", "Topic t does not exist"),
    "has moved": TestBroker.replyError("ServiceNotReady", "Namespace bundle for topic (t) not served by this instance")
  }
  for (const [absence, answer] of Object.entries(absences)) {
    it.effect(`looks up a topic that ${absence}`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* pulsar
        leaveFirstBehind(broker)
        broker.on("SUBSCRIBE", "always", answer, { where: isCheck })
        const consumer = yield* consume()
        yield* pass(72)
        assert.lengthOf(commandsOf(broker, "LOOKUP"), 2)
        plain("a")
        assert.deepStrictEqual(yield* rest(consumer), ["a"])
      }))
  }
})

describe("a consumer on an open topic", () => {
  for (const type of types) {
    it.effect.each([0, 25, 58])(
      `${type}: opens no subscription, if it subscribes in second %i of the broker's period`,
      (second) =>
        Effect.gen(function*() {
          const { broker, consume } = yield* Effect.andThen(TestClock.adjust(1000 * second), pulsar)
          yield* Effect.andThen(Effect.flatMap(consume({ type }), receiving), passLong(400))
          assert.lengthOf(commandsOf(broker, "SUBSCRIBE"), 1)
          assert.lengthOf(broker.commands.filter(isVoid), 2)
        })
    )
  }

  it.effect("sends no void acknowledgement on Shared through a proxy, which hides the broker's version", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* pulsar
      const throughProxy = TestBroker.reply(({ command }) => ({
        type: CommandType.LOOKUP_RESPONSE,
        lookupTopicResponse: {
          requestId: command.lookupTopic!.requestId,
          response: api.proto.CommandLookupTopicResponse.LookupType.Connect,
          brokerServiceUrl: "pulsar://behind.invalid:6650",
          proxyThroughServiceUrl: true
        }
      }))
      broker.on("LOOKUP", "always", throughProxy)
      yield* Effect.andThen(Effect.flatMap(consume({ type: "shared" }), receiving), passLong(40))
      assert.isEmpty(broker.commands.filter(isVoid))
      assert.isNotEmpty(broker.commands.filter(isCheck))
    }))

  it.effect.each([["has not begun to receive", false], ["waits while it is paused", true]] as const)(
    "can still seek on a terminated topic, if it %s",
    ([, startPaused]) =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* stage({
          serverVersion: "Pulsar Server4.0.8",
          quirks: { announcesEndOnce: true }
        })
        plain("a")
        broker.terminate("t")
        yield* Effect.scoped(Effect.andThen(consume({ initialPosition: "latest" }), pass(1)))
        const consumer = yield* consume({ initialPosition: "latest", startPaused })
        const early = startPaused ? yield* receiving(consumer) : undefined
        yield* passLong(130)
        assert.isEmpty(broker.commands.filter(isVoid))
        yield* Effect.andThen(consumer.seek("earliest"), consumer.resume)
        assert.strictEqual((yield* early === undefined ? consumer.receive : Fiber.join(early)).value, "a")
      })
  )
})

describe("a consumer on an open topic whose broker shows no rate", () => {
  const pulsar = Effect.tap(
    stage({ serverVersion: "Pulsar Server4.0.8" }),
    ({ broker }) => Effect.sync(() => broker.on("ACK", "always", TestBroker.drop, { where: isVoid }))
  )
  const withoutRate = TestBroker.reply(({ command }) => ({
    type: CommandType.CONSUMER_STATS_RESPONSE,
    consumerStatsResponse: { requestId: command.consumerStats!.requestId, availablePermits: 1000 }
  }))
  const refusal = TestBroker.replyError("AuthorizationError", "no")

  it.effect.each([["names none", withoutRate], ["refuses the question", refusal]] as const)(
    "subscribes again once and without a warning if the broker %s, and so do a reader and a view",
    ([, answer]) =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* pulsar
        const log = logs()
        const topic = Topic.make("t", { codec: Codec.withoutSchema(Codec.string) })
        yield* log.within(Effect.gen(function*() {
          yield* Effect.forkScoped((yield* consume()).run(() => Effect.void))
          const reader = yield* Reader.make({ topic, subscription: "r", start: "earliest" })
          yield* Effect.forkScoped(Stream.runDrain(reader.messages))
          yield* TableView.make({ topic })
        })).pipe(Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([broker])))
        broker.on("CONSUMER_STATS", "always", answer)
        plain("a", { partitionKey: "k" })
        yield* passLong(800)
        assert.lengthOf(broker.commands.filter(isOwn), 2)
        assert.lengthOf(broker.commands.filter(({ command }) => command.subscribe?.subscription === "r"), 2)
        assert.deepStrictEqual(log.lines, [])
      })
  )

  for (const type of types) {
    it.effect(`${type}: doesn't subscribe again while it holds a message`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* pulsar
        broker.on("CONSUMER_STATS", "always", refusal)
        const consumer = yield* consume({ type })
        plain("a")
        const message = yield* Effect.andThen(pass(2), consumer.receive)
        yield* passLong(500)
        assert.lengthOf(broker.commands.filter(isOwn), 1)
        yield* Effect.andThen(consumer.ack(message), pass(62))
        assert.lengthOf(broker.commands.filter(isOwn), 2)
        assert.isEmpty(yield* rest(consumer))
      }))
  }

  it.effect("causes no warning of an outage if several consumers subscribe again one after the other", () =>
    Effect.gen(function*() {
      const log = logs()
      const { broker, consume } = yield* log.within(pulsar)
      for (let i = 0; i < 4; i++) {
        yield* Effect.flatMap(log.within(consume({ type: "shared" })), receiving)
        yield* Effect.andThen(TestClock.adjust(700), settle)
      }
      yield* Effect.andThen(passLong(355), pass(20))
      assert.lengthOf(broker.commands.filter(isOwn), 8)
      assert.deepStrictEqual(log.lines, [])
    }))

  it.effect("stays on Pulsar 4.2, which counts no void acknowledgement", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage({ serverVersion: "Pulsar Server4.2.4" })
      broker.on("CONSUMER_STATS", "always", withoutRate)
      yield* Effect.andThen(Effect.flatMap(consume(), receiving), passLong(400))
      assert.lengthOf(broker.commands.filter(isOwn), 1)
      assert.lengthOf(broker.commands.filter(isCheck), 2)
    }))

  it.effect("keeps a non-durable Shared subscription that has a delayed message", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      const received = yield* Effect.flatMap(consume({ type: "shared", durable: false }), receiving)
      plain("delayed", { deliverAtTime: 500_000 })
      yield* passLong(505)
      assert.lengthOf(broker.commands.filter(isOwn), 1)
      assert.strictEqual((yield* Fiber.join(received)).value, "delayed")
    }))

  it.effect("checks ever more rarely, and stops once the topic has grown", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      yield* Effect.flatMap(consume(), receiving)
      yield* passLong(300)
      assert.lengthOf(broker.commands.filter(isCheck), 2)
      plain("a")
      yield* passLong(900)
      assert.lengthOf(broker.commands.filter(isCheck), 2)
      assert.lengthOf(broker.commands.filter(isOwn), 1)
      assert.deepStrictEqual(Object.keys(broker.stats("t").subscriptions), ["s"])
    }))

  it.effect("stays when a message is stored between the two answers", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      const consumer = yield* consume()
      broker.on("SUBSCRIBE", 1, TestBroker.delay("2 seconds"), { where: isCheck })
      yield* pass(69)
      assert.lengthOf(broker.commands.filter(isCheck), 1)
      plain("a")
      yield* pass(30)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      assert.lengthOf(broker.commands.filter(isOwn), 1)
    }))

  it.effect("checks under one name on Pulsar 2, which keeps each refused subscription", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage({ serverVersion: "Pulsar Server2.10.5" })
      yield* Effect.replicateEffect(consume({ type: "shared" }), 2)
      yield* pass(40)
      const names = broker.commands.filter(isCheck).map(({ command }) => command.subscribe!.subscription)
      assert.deepStrictEqual(names, Array(4).fill(names[0]))
    }))

  for (const refusal of ["AuthorizationError", "NotAllowedError"] as const) {
    it.effect(`stops checking after the refusal ${refusal}`, () =>
      Effect.gen(function*() {
        const { broker, consume } = yield* pulsar
        broker.on("SUBSCRIBE", "always", TestBroker.replyError(refusal, "no"), { where: isCheck })
        yield* Effect.andThen(consume(), passLong(300))
        assert.lengthOf(broker.commands.filter(isCheck), 1)
      }))
  }

  it.effect("checks anew after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* pulsar
      yield* Effect.andThen(consume(), passLong(300))
      const before = broker.commands.filter(isCheck).length
      broker.dropConnections()
      yield* pass(75)
      assert.isAbove(broker.commands.filter(isCheck).length, before)
    }))

  const noEvidence = {
    "is full": TestBroker.replyError("ConsumerBusy", "Topic reached max consumers limit"),
    "has too many subscriptions": TestBroker.replyError(
      "NotAllowedError",
      "Exceed the maximum number of subscriptions"
    ),
    "is not ready": TestBroker.replyError("ServiceNotReady", "Topic is temporarily unavailable"),
    "doesn't answer": TestBroker.drop
  }
  for (const [state, answer] of Object.entries(noEvidence)) {
    it.effect(`stays, without a warning, if the topic ${state}`, () =>
      Effect.gen(function*() {
        const { broker, consume } = yield* pulsar
        const log = logs()
        broker.on("SUBSCRIBE", "always", answer, { where: isCheck })
        yield* log.within(consume())
        yield* passLong(330)
        assert.lengthOf(broker.commands.filter(isCheck), 2)
        assert.lengthOf(broker.commands.filter(isOwn), 1)
        assert.deepStrictEqual(log.lines, [])
      }))
  }
})
