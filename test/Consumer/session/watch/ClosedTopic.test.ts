/** A consumer that the broker has left on a closed topic. `conformance/closedTopic.broker.test.ts` provokes the same on a real broker. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { Codec, PulsarClient, Reader, Topic } from "../../../../src/index.ts"
import { CommandType } from "../../../../src/Protocol/frame.ts"
import * as Uint64 from "../../../../src/Protocol/uint64.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { commandsOf, pass, rest, settle, stage, valuesOf } from "../../../support/consuming.ts"
import { logs } from "../../../support/logs.ts"
import { clientOf } from "../../../support/memoryClient.ts"

const pulsar = stage({ serverVersion: "Pulsar Server4.0.8" })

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
const leaveFirstBehind = (broker: TestBroker.TestBroker, lastId = endsAt(-1, -1), topic = "t") => {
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
    consumerStatsResponse: { requestId: command.consumerStats!.requestId, availablePermits: 1000 }
  }))
  broker.on("SUBSCRIBE", 1, success, { where: isOfTopic })
  broker.on("GET_LAST_MESSAGE_ID", "always", lastId, { where })
  broker.on("CONSUMER_STATS", "always", noBacklog, { where })
}

describe("a consumer on a closed topic", () => {
  for (const type of ["exclusive", "failover", "shared", "keyShared"] as const) {
    it.effect(`${type}: subscribes again with a warning, and gets what was sent meanwhile`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* pulsar
        const log = logs()
        leaveFirstBehind(broker)
        const consumer = yield* log.within(consume({ type, initialPosition: "latest" }))
        plain("a")
        yield* pass(12)
        assert.deepStrictEqual(yield* rest(consumer), ["a"])
        assert.lengthOf(log.lines, 1)
        assert.include(log.lines[0], "subscription s was silent: the broker had unloaded or deleted the topic")
      }))
  }

  it.effect("gets a message that is sent much later, before the subscribe is four times as old", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      broker.createTopic("t")
      leaveFirstBehind(broker)
      const consumer = yield* consume()
      yield* pass(130)
      assert.lengthOf(broker.commands.filter(isOwn), 1)
      plain("a")
      yield* pass(390)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }))

  it.effect("subscribes again if only its own topic can't read the last entry", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      leaveFirstBehind(broker, TestBroker.replyError("MetadataError", "No such ledger exists"))
      const consumer = yield* consume()
      plain("a")
      yield* pass(12)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }))

  it.effect("warns of no other cause, although it has prompted the broker for a backlog", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      const log = logs()
      leaveFirstBehind(broker, endsAt(Number(plain("a").ledgerId), 0))
      const consumer = yield* log.within(consume())
      plain("b")
      yield* pass(12)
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
        yield* pass(12)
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
        yield* pass(12)
        assert.lengthOf(commandsOf(broker, "LOOKUP"), 2)
        plain("a")
        assert.deepStrictEqual(yield* rest(consumer), ["a"])
      }))
  }
})

describe("a consumer on an open topic", () => {
  it.effect("checks ever more rarely, and stops once the topic has grown", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      yield* consume()
      yield* pass(120)
      assert.lengthOf(broker.commands.filter(isCheck), 2)
      plain("a")
      yield* pass(400)
      assert.lengthOf(broker.commands.filter(isCheck), 2)
      assert.lengthOf(broker.commands.filter(isOwn), 1)
      assert.deepStrictEqual(Object.keys(broker.stats("t").subscriptions), ["s"])
    }))

  it.effect("asks twice for the last id and opens no subscription, if it is busy", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      yield* consume()
      const atStart = commandsOf(broker, "GET_LAST_MESSAGE_ID").length
      for (let second = 0; second < 140; second++) {
        plain("a")
        yield* Effect.andThen(settle, pass(1))
      }
      assert.lengthOf(commandsOf(broker, "GET_LAST_MESSAGE_ID"), atStart + 2)
      assert.isEmpty(broker.commands.filter(isCheck))
    }))

  it.effect("stays when a message is stored between the two answers", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar
      const consumer = yield* consume()
      broker.on("SUBSCRIBE", 1, TestBroker.delay("2 seconds"), { where: isCheck })
      yield* pass(9)
      assert.lengthOf(broker.commands.filter(isCheck), 1)
      plain("a")
      yield* pass(30)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      assert.lengthOf(broker.commands.filter(isOwn), 1)
    }))

  it.effect("checks under one name on Pulsar 2, which keeps each refused subscription", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage({ serverVersion: "Pulsar Server2.10.5" })
      yield* Effect.replicateEffect(consume({ type: "failover" }), 2)
      yield* pass(40)
      const names = broker.commands.filter(isCheck).map(({ command }) => command.subscribe!.subscription)
      assert.deepStrictEqual(names, Array(4).fill(names[0]))
    }))

  for (const refusal of ["AuthorizationError", "NotAllowedError"] as const) {
    it.effect(`stops checking after the refusal ${refusal}`, () =>
      Effect.gen(function*() {
        const { broker, consume } = yield* pulsar
        broker.on("SUBSCRIBE", "always", TestBroker.replyError(refusal, "no"), { where: isCheck })
        yield* Effect.andThen(consume(), pass(40))
        assert.lengthOf(broker.commands.filter(isCheck), 1)
      }))
  }

  it.effect("checks soon again after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* pulsar
      yield* Effect.andThen(consume(), pass(40))
      const before = broker.commands.filter(isCheck).length
      broker.dropConnections()
      yield* pass(15)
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
        yield* pass(100)
        assert.lengthOf(broker.commands.filter(isCheck), 2)
        assert.lengthOf(broker.commands.filter(isOwn), 1)
        assert.deepStrictEqual(log.lines, [])
      }))
  }
})
