/** The check of a start at a time takes a small part of that start's time, and without a result the session goes back or fails. */
import { assert, it } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { TestClock } from "effect/testing"
import { Consumer, Producer, Reader, Topic, Transaction } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic } from "../support/memoryClient.ts"
import { program } from "./support.ts"

const start = new Date("2020-01-01")
const startLater = Reader.make({ topic, start })

const isCheck = ({ command }: TestBroker.ReceivedCommand) => command.subscribe!.subscription.includes("-time-")
const withoutMark = TestBroker.reply(({ command }) => ({
  type: CommandType.GET_LAST_MESSAGE_ID_RESPONSE,
  getLastMessageIdResponse: {
    requestId: command.getLastMessageId!.requestId,
    lastMessageId: { ledgerId: 1, entryId: 3 }
  }
}))
const onCheck = (action: TestBroker.Action) => (broker: TestBroker.TestBroker) =>
  broker.on("SUBSCRIBE", "always", action, { where: isCheck })

const faults = {
  "is refused for now": onCheck(TestBroker.replyError("ServiceNotReady")),
  "finds the topic full": onCheck(
    TestBroker.replyError("NotAllowedError", "Exceed the maximum number of subscriptions")
  ),
  "loses the connection": onCheck(TestBroker.closeSocket),
  "is answered six seconds late": onCheck(TestBroker.delay("6 seconds")),
  "lacks the position": (broker: TestBroker.TestBroker) => broker.on("GET_LAST_MESSAGE_ID", "always", withoutMark)
}

/** The broker's search for the time 5 ends behind the upload, and so skips "during". */
const publishUpload = (broker: TestBroker.TestBroker) => {
  const upload = { publishTime: 1, uuid: "u", numChunksFromMsg: 2, totalChunkMsgSize: 2 }
  broker.publishRaw(topic, { ...upload, chunkId: 0 }, "u")
  broker.publishRaw(topic, { publishTime: 6 }, "during")
  broker.publishRaw(topic, { ...upload, chunkId: 1 }, "u")
  broker.publishRaw(topic, { publishTime: 7 }, "after")
}

const inTime = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.raceFirst(effect, Effect.forever(Effect.andThen(Effect.yieldNow, TestClock.adjust(100))))

for (const [fault, begin] of Object.entries(faults)) {
  it.effect(
    `a reader goes back to the earliest message if the check of its start ${fault}`,
    program(function*(log, broker) {
      publishUpload(broker)
      begin(broker)
      const reader = yield* inTime(Reader.make({ topic, start: new Date(5) }))
      assert.strictEqual((yield* inTime(reader.readNext)).value, "during")
      assert.notInclude(log.codes(), "position_unconfirmed")
    })
  )

  it.effect(
    `a durable seek fails, and can be repeated, if its check ${fault}`,
    program(function*(_, broker) {
      publishUpload(broker)
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
      const end = begin(broker)
      const { isRetryable, message } = yield* inTime(Effect.flip(consumer.seek(new Date(5))))
      assert.isTrue(isRetryable)
      assert.match(message, /may have skipped messages.*try again/)
      end()
      yield* inTime(consumer.seek(new Date(5)))
      assert.strictEqual((yield* inTime(consumer.receive)).value, "during")
    })
  )
}

it.effect(
  "a reader that goes back asks nothing about the gaps between the ledgers before its time",
  program(function*(_, broker) {
    for (let i = 0; i < 40; i++) broker.publishRaw(topic, { publishTime: 1 }, "old")
    publishUpload(broker)
    faults["is refused for now"](broker)
    const reader = yield* inTime(Reader.make({ topic, start: new Date(5) }))
    assert.strictEqual((yield* inTime(reader.readNext)).value, "during")
    assert.isBelow(broker.commands.filter(({ type }) => type === "GET_LAST_MESSAGE_ID").length, 10)
  }, { maxEntriesPerLedger: 2 })
)

it.effect(
  "a start and a durable seek warn if the role may not make the check",
  program(function*(log, broker) {
    publishUpload(broker)
    onCheck(TestBroker.replyError("AuthorizationError"))(broker)
    yield* startLater
    assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
    yield* (yield* Consumer.make({ topic, subscription: "s" })).seek(new Date(5))
  })
)

it.effect(
  "behind more overlapping uploads than the check follows, a reader goes back, and a durable seek fails for good",
  program(function*(_, broker) {
    const chunk = (n: number, chunkId: number) =>
      broker.publishRaw(topic, {
        publishTime: 10 * n,
        uuid: `u${n}`,
        chunkId,
        numChunksFromMsg: 40,
        totalChunkMsgSize: 40
      }, "u")
    chunk(1, 0)
    for (let n = 2; n <= 8; n++) {
      chunk(n, 0)
      for (let id = 1; id < 40; id++) chunk(n - 1, id)
    }
    broker.publishRaw(topic, { publishTime: 100 }, "after")
    const reader = yield* inTime(Reader.make({ topic, start: new Date(75) }))
    assert.strictEqual((yield* inTime(reader.readNext)).value, "after")
    const consumer = yield* Consumer.make({ topic, subscription: "s" })
    assert.strictEqual((yield* inTime(Effect.flip(consumer.seek(new Date(75))))).reason._tag, "NotAllowedError")
  })
)

for (const name of [topic.name, "topic://public/default/scalable"]) {
  it.effect(
    `a start that has little time left gives up its check before the deadline: ${name}`,
    program(function*(_, broker) {
      if (name !== topic.name) broker.createScalableTopic(name)
      yield* (yield* Producer.make({ topic: Topic.make(name, { codec: topic.codec }), batching: false })).send("a")
      broker.on("SEEK", 1, TestBroker.delay("27 seconds"))
      broker.on("SUBSCRIBE", name === topic.name ? 3 : 4, TestBroker.drop)
      const started = yield* inTime(
        Effect.result(Reader.make({ topic: Topic.make(name, { codec: topic.codec }), start }))
      )
      assert.isBelow(yield* Clock.currentTimeMillis, 30_000)
      assert.strictEqual(
        started._tag === "Failure" && started.failure.reason._tag,
        name !== topic.name && "ServiceNotReadyError"
      )
    })
  )
}

for (const ending of ["open", "committed", "aborted"] as const) {
  it.effect(
    `a start at a time doesn't wait for the last entry of a transaction that is ${ending}`,
    program(function*(log) {
      const producer = yield* Producer.make({ topic, batching: false })
      yield* producer.send("a")
      const end = { open: startLater, committed: Effect.void, aborted: Effect.fail("abort") }[ending]
      yield* Effect.ignore(Transaction.withTransaction(Effect.all([producer.send("b"), end])))
      yield* startLater
      assert.deepStrictEqual(log.codes(), [])
    })
  )
}
