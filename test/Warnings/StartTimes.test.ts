/** The check of a start at a time doesn't fail that start, and warns if it gets no result. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { Producer, Reader, Transaction } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic } from "../support/memoryClient.ts"
import { program } from "./support.ts"

const startLater = Reader.make({ topic, start: new Date("2020-01-01") })

it.effect(
  "a start at a time warns if its check is refused",
  program(function*(log, broker) {
    yield* (yield* Producer.make({ topic, batching: false })).send("a")
    broker.on("SUBSCRIBE", 3, TestBroker.replyError("ConsumerBusy"))
    yield* startLater
    assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
  })
)

it.effect(
  "a start that has little time left gives up its check before the deadline",
  program(function*(log, broker) {
    yield* (yield* Producer.make({ topic, batching: false })).send("a")
    broker.on("SEEK", 1, TestBroker.delay("27 seconds"))
    broker.on("SUBSCRIBE", 3, TestBroker.drop)
    const starting = yield* Effect.forkChild(startLater)
    yield* Effect.repeat(TestClock.adjust(100), { until: () => starting.pollUnsafe() !== undefined })
    yield* Fiber.join(starting)
    assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
  })
)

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
