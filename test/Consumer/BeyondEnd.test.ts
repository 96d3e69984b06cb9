/** Ids where the broker's last id is missing or too early. conformance/beyondEnd.ts has the common cases. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer, MessageId, Producer, Reader, Transaction } from "../../src/index.ts"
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

test(
  "ackAll leaves out only the ids beyond the end, and goes on if the broker doesn't answer",
  function*({ broker, cleared, log }) {
    const consumer = yield* Consumer.make({ topic, subscription: "s", startPaused: true })
    const producer = yield* Producer.make({ topic, batching: false })
    const stored = idOf(yield* producer.send("old"))
    yield* consumer.ackAll([new MessageId.MessageId(stored.ledgerId, 1n), stored])
    const later = idOf(yield* producer.send("new"))
    yield* Effect.sleep("1 second")
    assert.strictEqual(broker.backlog(topic.name, "s"), 1)
    broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.replyError("MetadataError", "no bookie"))
    yield* Effect.andThen(consumer.ack(later), cleared)
    assert.deepStrictEqual(log.codes(), ["id_beyond_end", "position_unconfirmed"])
  }
)

test("an inclusive start at the first entry of a later ledger warns before any message", function*({ broker, log }) {
  broker.publishRaw(topic.name, {}, "old")
  yield* Reader.make({ topic, start: new MessageId.MessageId(1000n, 0n), inclusive: true })
  assert.deepStrictEqual(log.codes(), ["id_beyond_end"])
})
