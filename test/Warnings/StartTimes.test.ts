/** The check of a start at a time never holds up or fails that start. The clock stands still in these tests. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { Producer, Reader, Transaction } from "../../src/index.ts"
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
