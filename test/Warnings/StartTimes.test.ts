/** The check of a start at a time takes a small part of that start's time, and warns if it gets no result. */
import { assert, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { Producer, Reader, Topic, Transaction } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic } from "../support/memoryClient.ts"
import { program } from "./support.ts"

const start = new Date("2020-01-01")
const startLater = Reader.make({ topic, start })

const faults = { "is refused": TestBroker.replyError("ConsumerBusy"), "loses the connection": TestBroker.closeSocket }

for (const [fault, action] of Object.entries(faults)) {
  it.effect(
    `a start at a time warns if its check ${fault}`,
    program(function*(log, broker) {
      yield* (yield* Producer.make({ topic, batching: false })).send("a")
      broker.on("SUBSCRIBE", 3, action)
      yield* startLater
      assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
    })
  )
}

for (const name of [topic.name, "topic://public/default/scalable"]) {
  it.effect(
    `a start that has little time left gives up its check before the deadline: ${name}`,
    program(function*(log, broker) {
      if (name !== topic.name) broker.createScalableTopic(name)
      yield* (yield* Producer.make({ topic: Topic.make(name, { codec: topic.codec }), batching: false })).send("a")
      broker.on("SEEK", 1, TestBroker.delay("27 seconds"))
      broker.on("SUBSCRIBE", name === topic.name ? 3 : 4, TestBroker.drop)
      const starting = yield* Effect.forkChild(Reader.make({ topic: Topic.make(name, { codec: topic.codec }), start }))
      yield* Effect.repeat(TestClock.adjust(100), { until: () => starting.pollUnsafe() !== undefined })
      yield* Fiber.join(starting)
      assert.isBelow(yield* Clock.currentTimeMillis, 30_000)
      assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
    })
  )
}

it.effect(
  "a start at a time warns if the broker doesn't say where the search has ended",
  program(function*(log, broker) {
    yield* (yield* Producer.make({ topic, batching: false })).send("a")
    const withoutMark = TestBroker.reply(({ command }) => ({
      type: CommandType.GET_LAST_MESSAGE_ID_RESPONSE,
      getLastMessageIdResponse: {
        requestId: command.getLastMessageId!.requestId,
        lastMessageId: { ledgerId: 1, entryId: 0 }
      }
    }))
    broker.on("GET_LAST_MESSAGE_ID", "always", withoutMark)
    yield* startLater
    assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
  })
)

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
