/** Start ids where the broker's last id is missing or too early. conformance/beyondEnd.ts has the common cases. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { MessageId, Producer, Reader, Transaction } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { idOf } from "../conformance/support.ts"
import { topic } from "../support/memoryClient.ts"
import { test } from "./overlapWorld.ts"

test("an id beyond the end hides nothing if the broker doesn't name the last message", function*({ broker }) {
  const producer = yield* Producer.make({ topic })
  const start = new MessageId.MessageId(idOf(yield* producer.send("old")).ledgerId, 9n)
  broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.replyError("MetadataError", "no bookie"))
  const reader = yield* Reader.make({ topic, start })
  yield* producer.send("new")
  assert.strictEqual((yield* reader.readNext).value, "new")
})

test("an id in a batch behind an open transaction is not beyond the end", function*({ log }) {
  const producer = yield* Producer.make({ topic, batching: {} })
  const reader = yield* Transaction.withTransaction(Effect.gen(function*() {
    yield* producer.send("open")
    const [first] = yield* Transaction.outside(producer.sendAll(["a", "b"]))
    return yield* Reader.make({ topic, start: idOf(first) })
  }))
  assert.strictEqual((yield* reader.readNext).value, "b")
  assert.deepStrictEqual(log.codes(), [])
})
