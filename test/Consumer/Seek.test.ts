/** `seek` and `lastMessageIds`: the SEEK command, the messages that are dropped, and failures. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import type * as Consumer from "../../src/Consumer.ts"
import * as MessageId from "../../src/MessageId.ts"
import * as Frame from "../../src/Protocol/frame.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as TopicName from "../../src/TopicName.ts"
import {
  assertAllAcked,
  assertPermits,
  commandsOf,
  receive,
  rest,
  settle,
  type Stage,
  stage,
  valuesOf
} from "../support/consuming.ts"
import { topicName } from "../support/memoryClient.ts"

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))

/** Runs a seek, and advances the test clock until it completes. */
const seeking = Effect.fnUntraced(function*<A>(
  consumer: Consumer.Consumer<A>,
  to: Consumer.Destination,
  options?: { readonly inclusive?: boolean }
) {
  const fiber = yield* Effect.forkChild(consumer.seek(to, options), { startImmediately: true })
  yield* settle
  yield* TestClock.adjust("2 seconds")
  assert.isDefined(fiber.pollUnsafe(), "the seek has not resolved")
  return yield* Fiber.join(fiber)
})

const seeksOf = (broker: TestBroker.TestBroker) =>
  commandsOf(broker, "SEEK").map(({ seek }) => {
    const id = seek!.messageId
    return id == null
      ? { time: Uint64.toNumber(seek!.messagePublishTime) }
      : { entry: Uint64.toNumber(id.entryId), left: id.ackSet.map(Uint64.toBigInt) }
  })

const ids = (messages: ReadonlyArray<{ readonly messageId: MessageId.MessageId }>) =>
  messages.map(({ messageId }) => messageId)

const chunked = ({ chunk }: Stage, uuid: string, parts: ReadonlyArray<string>) =>
  parts.forEach((_, id) => chunk(uuid, id, parts))

describe("seek", () => {
  it.effect("seek moves after or to a message id, or to either end of the topic", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (const value of numbers(10)) plain(value)
      const messages = yield* receive(consumer, 10)
      const [, , , , , five] = messages
      yield* seeking(consumer, five.messageId)
      assert.strictEqual(broker.backlog(topicName, "s"), 4)
      assert.deepStrictEqual(yield* rest(consumer), numbers(4, 6))
      yield* seeking(consumer, five.messageId, { inclusive: true })
      assert.strictEqual(broker.backlog(topicName, "s"), 5)
      assert.deepStrictEqual(yield* rest(consumer), numbers(5, 5))
      yield* seeking(consumer, "earliest")
      assert.strictEqual(broker.backlog(topicName, "s"), 10)
      assert.deepStrictEqual(yield* rest(consumer), numbers(10))
      yield* seeking(consumer, MessageId.latest)
      assert.strictEqual(broker.backlog(topicName, "s"), 0)
      plain("new")
      assert.deepStrictEqual(yield* rest(consumer), ["new"])
      assertPermits(broker, 10)
      assert.deepStrictEqual(seeksOf(broker).slice(0, 2), [{ entry: 6, left: [] }, { entry: 5, left: [] }])
    }))

  it.effect("seek refuses a time in the future, which would drop the backlog", () =>
    Effect.gen(function*() {
      yield* TestClock.setTime(Date.UTC(2026, 0, 1))
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      plain("a")
      const refusal = yield* Effect.flip(seeking(consumer, new Date("2026-01-01T02:00Z")))
      assert.match(refusal.message, /is in the future.*"latest"/)
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
      for (const to of [new Date("2026-01-01T00:00:30Z"), "latest"] as const) yield* seeking(consumer, to)
      assert.strictEqual(broker.backlog(topicName, "s"), 0)
    }))

  it.effect("seek accepts a Date, milliseconds or { ago }", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      yield* TestClock.setTime(1_000_000)
      const consumer = yield* consume()
      for (const value of numbers(10)) {
        plain(value)
        yield* TestClock.adjust(1000)
      }
      yield* receive(consumer, 10)
      yield* seeking(consumer, new Date(1_004_000))
      assert.deepStrictEqual(yield* rest(consumer), numbers(6, 4))
      yield* seeking(consumer, 1_006_500)
      assert.deepStrictEqual(yield* rest(consumer), numbers(3, 7))
      yield* seeking(consumer, { ago: 1_014_000 - 1_009_000 })
      assert.deepStrictEqual(yield* rest(consumer), numbers(1, 9))
      yield* seeking(consumer, 0)
      assert.deepStrictEqual(yield* rest(consumer), numbers(10))
      assert.deepStrictEqual(seeksOf(broker).map((seek) => "time" in seek && seek.time), [
        1_004_000,
        1_006_500,
        1_009_000,
        0
      ])
    }))

  for (const batchIndexAcks of [true, false]) {
    it.effect(`seek reaches each message of a batch, ${batchIndexAcks ? "with" : "without"} batch index acks`, () =>
      Effect.gen(function*() {
        const { batch, broker, consume } = yield* stage({ batchIndexAcks })
        const consumer = yield* consume({ receiverQueueSize: 20 })
        for (const at of [0, 3, 6]) batch(numbers(3, at))
        const messages = yield* receive(consumer, 9)
        for (let i = 0; i < 9; i++) {
          yield* seeking(consumer, messages[i].messageId, { inclusive: true })
          assert.deepStrictEqual(yield* rest(consumer), numbers(9 - i, i), `to ${i}`)
          yield* seeking(consumer, messages[i].messageId)
          const behind = yield* receive(consumer, 8 - i)
          assert.deepStrictEqual(valuesOf(behind), numbers(8 - i, i + 1), `behind ${i}`)
          assertPermits(broker, 20)
        }
        yield* seeking(consumer, messages[3].messageId)
        // The batch's messages before the position count as acknowledged, so acknowledging the rest completes it.
        yield* consumer.ackAll(yield* receive(consumer, 5))
        yield* TestClock.adjust("1 second")
        assertAllAcked(broker)
      }))
  }

  it.effect("seek to a chunked message starts at its first chunk, or after its last", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const { broker, chunk, consume, plain } = on
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (const uuid of ["m0", "m1"]) chunked(on, uuid, [uuid, "/", uuid])
      chunk("m2", 0, ["x", "y", "z"])
      const [m0, m1] = yield* receive(consumer, 2)
      yield* settle
      yield* seeking(consumer, m0.messageId)
      chunk("m2", 1, ["x", "y", "z"])
      chunk("m2", 2, ["x", "y", "z"])
      assert.deepStrictEqual(yield* rest(consumer), ["m1/m1", "xyz"])
      yield* seeking(consumer, m0.messageId, { inclusive: true })
      const all = yield* receive(consumer, 3)
      assert.deepStrictEqual(valuesOf(all), ["m0/m0", "m1/m1", "xyz"])
      assert.deepStrictEqual(seeksOf(broker), [{ entry: 3, left: [] }, { entry: 0, left: [] }])
      // A deserialized id names only two chunks, so the seek starts at the first and drops the message.
      const fromBytes = MessageId.fromBytes(MessageId.toBytes(m1.messageId))
      assert(fromBytes._tag === "Success")
      yield* seeking(consumer, fromBytes.success)
      assert.deepStrictEqual(yield* rest(consumer), ["xyz"])
      assert.deepStrictEqual(seeksOf(broker)[2], { entry: 3, left: [] })
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog(topicName, "s"), 3)
      assertPermits(broker, 10)
      plain("end")
      assert.deepStrictEqual(yield* rest(consumer), ["end"])
    }))

  it.effect("seek after a chunked message keeps an interleaved message whole", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      const [a, b] = [["a", "a", "a"], ["b", "b"]]
      chunk("a", 0, a)
      chunk("b", 0, b)
      plain("p")
      chunk("a", 1, a)
      chunk("a", 2, a)
      chunk("b", 1, b)
      const messages = yield* receive(consumer, 3)
      assert.deepStrictEqual(valuesOf(messages), ["p", "aaa", "bb"])
      yield* seeking(consumer, messages[1].messageId)
      const again = yield* receive(consumer, 1)
      assert.deepStrictEqual(valuesOf(again), ["bb"])
      yield* consumer.ackAll(again)
      yield* TestClock.adjust("1 second")
      // The entries that were dropped before the position are acknowledged.
      assertAllAcked(broker)
      assertPermits(broker, 10)
    }))

  it.effect("seek to a middle chunk still delivers the later messages", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const { broker, consume, plain } = on
      const consumer = yield* consume({ receiverQueueSize: 10 })
      chunked(on, "u", ["a", "b", "c"])
      plain("good")
      const [whole] = yield* receive(consumer, 2)
      const { entryId, ledgerId } = whole.messageId.chunks![1]
      yield* seeking(consumer, new MessageId.MessageId(ledgerId, entryId), { inclusive: true })
      assert.deepStrictEqual(yield* rest(consumer), ["good"])
      assertPermits(broker, 10)
    }))

  it.effect("no old message is delivered once seek is called, even to a waiting receive", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 50 })
      for (const value of numbers(1000)) plain(value)
      const messages = yield* receive(consumer, 30)
      broker.on("SEEK", 1, TestBroker.delay("500 millis"))
      const seek = yield* Effect.forkChild(consumer.seek(messages[5].messageId), { startImmediately: true })
      const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
      yield* TestClock.adjust("400 millis")
      assert.isUndefined(waiting.pollUnsafe())
      yield* TestClock.adjust("2 seconds")
      yield* Fiber.join(seek)
      assert.strictEqual((yield* Fiber.join(waiting)).value, "6")
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 993)), numbers(993, 7))
      yield* settle
      assertPermits(broker, 50)
    }))

  it.effect("ack and nack of a message from before a seek do nothing", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ nackDelay: "1 second" })
      for (const value of numbers(6)) plain(value)
      const messages = yield* receive(consumer, 6)
      yield* consumer.ack(messages[0])
      yield* seeking(consumer, "earliest")
      yield* consumer.ack(messages[1])
      yield* consumer.ackCumulative(messages[4])
      yield* consumer.nack(messages[5])
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(broker.backlog(topicName, "s"), 6)
      const again = yield* receive(consumer, 6)
      assert.deepStrictEqual(valuesOf(again), numbers(6))
      yield* consumer.ackAll(again)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("acks made during a seek are dropped if it succeeds, and sent if it fails", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      for (const value of numbers(4)) plain(value)
      const messages = yield* receive(consumer, 4)
      for (const outcome of ["fails", "works"]) {
        broker.on("SEEK", 1, outcome === "fails" ? TestBroker.replyError("UnknownError") : TestBroker.delay("1 second"))
        const seek = yield* Effect.forkChild(Effect.result(consumer.seek("earliest")), { startImmediately: true })
        yield* consumer.ackAll(outcome === "fails" ? messages.slice(0, 2) : messages.slice(2))
        yield* TestClock.adjust("4 seconds")
        assert.strictEqual((yield* Fiber.join(seek))._tag, outcome === "fails" ? "Failure" : "Success")
        assert.strictEqual(broker.backlog(topicName, "s"), outcome === "fails" ? 2 : 4)
      }
    }))

  it.effect("a refused or unanswered seek fails, and the consumer continues at its old position", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (const value of numbers(6)) plain(value)
      const [first] = yield* receive(consumer, 1)
      broker.on("SEEK", 1, TestBroker.replyError("MetadataError", "no"))
      const refusing = yield* Effect.forkChild(Effect.flip(consumer.seek(first.messageId)), { startImmediately: true })
      // The client waits briefly, in case the error is part of a topic unload.
      yield* TestClock.adjust("1 second")
      const refused = yield* Fiber.join(refusing)
      assert.strictEqual(refused.operation, "seek")
      assert.match(refused.message, /no/)
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["1", "2"])
      broker.on("SEEK", 1, TestBroker.drop)
      const seek = yield* Effect.forkChild(Effect.flip(consumer.seek(first.messageId)), { startImmediately: true })
      yield* TestClock.adjust("31 seconds")
      assert.strictEqual((yield* Fiber.join(seek)).reason._tag, "TimeoutError")
      plain("6")
      assert.deepStrictEqual(yield* rest(consumer), ["3", "4", "5", "6"])
      assertPermits(broker, 10)
    }))

  for (const order of ["CLOSE_CONSUMER first", "SUCCESS first", "stale messages in between"] as const) {
    it.effect(`seek succeeds when the broker answers with ${order}`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ receiverQueueSize: 10 })
        for (const value of numbers(20)) plain(value)
        const messages = yield* receive(consumer, 8)
        if (order !== "CLOSE_CONSUMER first") {
          broker.on(
            "SEEK",
            1,
            TestBroker.run(({ connection, handle, received }) => {
              const { requestId } = received.command.seek!
              connection.send({ type: Frame.CommandType.SUCCESS, success: { requestId } })
              if (order === "stale messages in between") broker.redeliver(topicName, "s")
              handle()
            })
          )
        }
        yield* seeking(consumer, messages[2].messageId)
        assert.deepStrictEqual(yield* rest(consumer), numbers(17, 3))
        assertPermits(broker, 10)
      }))
  }

  it.effect("a non-durable consumer repeats a seek to a time whose result is lost with the connection", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      plain("before", { publishTime: 1000 })
      plain("after", { publishTime: 3000 })
      const consumer = yield* consume({ durable: false, type: "exclusive", initialPosition: "latest" })
      yield* settle
      // The first request asks for the position before the seek.
      broker.on("GET_LAST_MESSAGE_ID", 2, TestBroker.closeSocket)
      yield* seeking(consumer, 2000)
      assert.deepStrictEqual(yield* rest(consumer), ["after"])
    }))

  it.effect("a half-received message from before a seek doesn't set a non-durable subscription's start", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumer = yield* consume({ durable: false, type: "exclusive" })
      chunk("broken", 0, ["a", "b"])
      for (const value of numbers(3)) plain(value)
      const { messageId } = (yield* receive(consumer, 3))[2]
      yield* seeking(consumer, messageId, { inclusive: true })
      const starts = commandsOf(broker, "SUBSCRIBE").slice(1).map(({ subscribe }) => subscribe!.startMessageId!.entryId)
      assert.deepStrictEqual(starts.map(Uint64.toBigInt), [messageId.entryId])
      assert.deepStrictEqual(yield* rest(consumer), ["2"])
    }))

  it.effect("seek completes only when the consumer has resubscribed", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of numbers(6)) plain(value)
      const messages = yield* receive(consumer, 6)
      broker.on("SEEK", 1, TestBroker.delay("500 millis"))
      broker.on("SUBSCRIBE", 1, TestBroker.delay("1 second"))
      const seek = yield* Effect.forkChild(consumer.seek(messages[1].messageId), { startImmediately: true })
      yield* TestClock.adjust("1300 millis")
      assert.isUndefined(seek.pollUnsafe())
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(seek)
      assert.deepStrictEqual(yield* rest(consumer), numbers(4, 2))
    }))

  it.effect("seek waits for a reconnect, and is resent after a connection loss", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of numbers(6)) plain(value)
      const messages = yield* receive(consumer, 6)
      broker.on("LOOKUP", 1, TestBroker.delay("2 seconds"))
      broker.dropConnections()
      yield* settle
      const reconnecting = yield* Effect.forkChild(consumer.seek(messages[3].messageId), { startImmediately: true })
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(reconnecting)
      assert.deepStrictEqual(yield* rest(consumer), numbers(2, 4))
      broker.on("SEEK", 1, TestBroker.drop)
      const lost = yield* Effect.forkChild(consumer.seek(messages[1].messageId), { startImmediately: true })
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(lost)
      assert.deepStrictEqual(yield* rest(consumer), numbers(4, 2))
      assert.strictEqual(commandsOf(broker, "SEEK").length, 3)
    }))

  it.effect("concurrent seeks run one at a time, and the second position wins", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of numbers(6)) plain(value)
      const messages = yield* receive(consumer, 6)
      const seeks = yield* Effect.forEach(
        [1, 3],
        (i) => Effect.forkChild(consumer.seek(messages[i].messageId), { startImmediately: true })
      )
      yield* TestClock.adjust("5 seconds")
      for (const seek of seeks) yield* Fiber.join(seek)
      assert.deepStrictEqual(yield* rest(consumer), numbers(2, 4))
      assert.deepStrictEqual(seeksOf(broker).map((seek) => "entry" in seek && seek.entry), [2, 4])
    }))

  it.effect("an interrupted seek delivers the messages that it had set aside", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of numbers(3)) plain(value)
      yield* settle
      broker.on("SEEK", 1, TestBroker.drop)
      const seek = yield* Effect.forkChild(consumer.seek("latest"), { startImmediately: true })
      yield* settle
      plain("3")
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), [])
      yield* Fiber.interrupt(seek)
      assert.deepStrictEqual(yield* rest(consumer), numbers(4))
    }))

  it.effect("seek moves all consumers of a Shared subscription, and works from an inactive Failover consumer", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      for (const value of numbers(9)) plain(value)
      const shared = [
        yield* consume({ type: "shared" }),
        yield* consume({ type: "shared" }),
        yield* consume({ type: "shared" })
      ]
      yield* settle
      yield* Effect.forEach(shared, (consumer) => rest(consumer))
      broker.clearLog()
      yield* seeking(shared[0], "earliest")
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 3)
      const got = (yield* Effect.forEach(shared, (consumer) => rest(consumer))).flat()
      assert.deepStrictEqual([...new Set(got)].sort(), numbers(9))

      const options = { type: "failover", subscription: "f" } as const
      const failover = [
        yield* consume({ ...options, consumerName: "a" }),
        yield* consume({ ...options, consumerName: "b" }),
        yield* consume({ ...options, consumerName: "c" })
      ]
      // The broker delays delivery to a newly active consumer by a second.
      yield* TestClock.adjust("2 seconds")
      const first = yield* Effect.forEach(failover, (consumer) => rest(consumer))
      const active = first.findIndex((values) => values.length > 0)
      assert.deepStrictEqual(first[active], numbers(9))
      broker.clearLog()
      yield* seeking(failover[active], "earliest")
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 1)
      yield* Effect.forEach(failover, (consumer) => rest(consumer))
      yield* seeking(failover[(active + 1) % 3], "earliest")
      const again = (yield* Effect.forEach(failover, (consumer) => rest(consumer))).flat()
      assert.deepStrictEqual([...new Set(again)].sort(), numbers(9))
      assert.strictEqual(broker.stats(topicName).subscriptions["f"].consumers.length, 3)
    }))

  it.effect("seek moves all partitions to an end, one by its id, or each by a function", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 3)
      const put = (partition: number, value: string) =>
        broker.publishRaw(TopicName.partitionOf(topicName, partition), {}, value)
      const consumer = yield* consume({ receiverQueueSize: 10 })
      for (const n of [0, 1, 2]) for (const p of [0, 1, 2]) put(p, `${p}.${n}`)
      yield* settle
      const messages = yield* receive(consumer, 9)
      const all = valuesOf(messages).toSorted()
      const find = (value: string) => messages.find((message) => message.value === value)!.messageId
      yield* seeking(consumer, "earliest")
      assert.deepStrictEqual((yield* rest(consumer)).toSorted(), all)
      yield* seeking(consumer, find("1.0"))
      assert.deepStrictEqual(yield* rest(consumer), ["1.1", "1.2"])
      yield* seeking(consumer, ({ partition }) => partition === 1 ? undefined : find(`${partition}.1`))
      assert.deepStrictEqual((yield* rest(consumer)).toSorted(), ["0.2", "2.2"])
      const refused = (to: Consumer.Destination) => Effect.map(Effect.flip(consumer.seek(to)), ({ reason }) => reason)
      for (
        const to of [
          () => {
            throw new Error("no position")
          },
          () => find("0.0"),
          new MessageId.MessageId(1n, 1n),
          new MessageId.MessageId(1n, 1n, 7),
          Number.NaN,
          new Date("x"),
          "nonsense" as "earliest"
        ] as ReadonlyArray<Consumer.Destination>
      ) {
        assert.strictEqual((yield* refused(to))._tag, "InvalidConfigError")
      }
      put(2, "end")
      assert.deepStrictEqual(yield* rest(consumer), ["end"])
    }))

  it.effect("a seek that fails on one partition loses no message", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 2)
      const consumer = yield* consume()
      for (const p of [0, 1]) broker.publishRaw(TopicName.partitionOf(topicName, p), {}, String(p))
      yield* settle
      broker.on("SEEK", 1, TestBroker.replyError("MetadataError"))
      const seek = yield* Effect.forkChild(Effect.flip(consumer.seek("earliest")), { startImmediately: true })
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(seek)
      assert.deepStrictEqual((yield* rest(consumer)).toSorted(), ["0", "1"])
    }))

  it.effect("seek fails with TopicTerminatedError after the end of a terminated topic", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      plain("a")
      yield* consumer.ack(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      broker.terminate(topicName)
      yield* settle
      const error = yield* Effect.flip(consumer.seek("earliest"))
      assert.strictEqual(error.reason._tag, "TopicTerminatedError")
    }))

  it.effect("a non-durable consumer resumes at its seek position after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      yield* TestClock.setTime(1_000_000)
      const consumer = yield* consume({ durable: false, subscription: "r" })
      for (const value of numbers(6)) {
        plain(value)
        yield* TestClock.adjust(1000)
      }
      const messages = yield* receive(consumer, 6)
      const drop = Effect.andThen(Effect.sync(() => broker.dropConnections()), TestClock.adjust("10 seconds"))
      yield* seeking(consumer, messages[1].messageId)
      yield* drop
      assert.deepStrictEqual(yield* rest(consumer), numbers(4, 2))
      yield* seeking(consumer, 1_003_000)
      yield* drop
      assert.deepStrictEqual(yield* rest(consumer), numbers(3, 3))
      yield* seeking(consumer, "latest")
      broker.stopReading()
      plain("while away")
      broker.resumeReading()
      yield* drop
      assert.deepStrictEqual(yield* rest(consumer), ["while away"])
    }))
})

describe("lastMessageIds", () => {
  it.effect("lastMessageIds equals the id of the last plain, batched or chunked message, and is -1 on an empty topic", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const { batch, consume, plain } = on
      const consumer = yield* consume()
      const last = Effect.map(consumer.lastMessageIds, ([{ messageId }]) => messageId)
      assert.strictEqual(BigInt.asIntN(64, (yield* last).entryId), -1n)
      plain("a")
      assert.deepStrictEqual(yield* last, (yield* consumer.receive).messageId)
      batch(["b", "c", "d"])
      const [, , d] = yield* receive(consumer, 3)
      assert.strictEqual((yield* last).toString(), d.messageId.toString())
      chunked(on, "u", ["x", "y", "z"])
      const whole = yield* consumer.receive
      assert.strictEqual(MessageId.Order(yield* last, whole.messageId), 0)
    }))

  it.effect("lastMessageIds reports each partition, waits for a reconnect, and times out without an answer", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 3)
      const consumer = yield* consume()
      broker.publishRaw(TopicName.partitionOf(topicName, 1), {}, "a")
      broker.on("LOOKUP", 3, TestBroker.delay("2 seconds"))
      broker.dropConnections()
      yield* settle
      const asking = yield* Effect.forkChild(consumer.lastMessageIds, { startImmediately: true })
      yield* TestClock.adjust("5 seconds")
      const last = yield* Fiber.join(asking)
      assert.deepStrictEqual(last.map(({ topic }) => topic), [0, 1, 2].map((p) => TopicName.partitionOf(topicName, p)))
      assert.deepStrictEqual(last.map(({ messageId }) => messageId.partition), [0, 1, 2])
      assert.deepStrictEqual(ids([last[1]])[0].entryId, 0n)
      broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.drop)
      const failing = yield* Effect.forkChild(Effect.flip(consumer.lastMessageIds), { startImmediately: true })
      yield* TestClock.adjust("31 seconds")
      const error = yield* Fiber.join(failing)
      assert.strictEqual(error.reason._tag, "TimeoutError")
      assert.strictEqual(error.operation, "lastMessageIds")
    }))
})
