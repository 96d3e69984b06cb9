/** Ids where the broker's last id is missing or too early. conformance/beyondEnd.ts has the common cases. */
import { assert } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { Consumer, MessageId, Producer, Reader, Transaction } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { idOf } from "../../../conformance/support.ts"
import { topic } from "../../../support/memoryClient.ts"
import { temporary, test } from "../../overlapWorld.ts"

test("an id beyond the end hides nothing if the broker doesn't name the last message", function*({ broker }) {
  const producer = yield* Producer.make({ topic })
  const start = new MessageId.MessageId(idOf(yield* producer.send("old")).ledgerId, 9n)
  broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.replyError("MetadataError", "no bookie"))
  const reader = yield* Reader.make({ topic, start })
  yield* producer.send("new")
  assert.strictEqual((yield* reader.readNext).value, "new")
})

/** What can happen to the temporary subscription that checks an id. None of it says anything about the id. */
const mishaps: Record<string, (broker: TestBroker.TestBroker) => unknown> = {
  "an answered check": () => {},
  "a cut during the check": (broker) => broker.on("SUBSCRIBE", 1, TestBroker.closeSocket, temporary),
  "checks that fail for a while": (broker) =>
    [1, 2, 3].map((nth) => broker.on("SUBSCRIBE", nth, TestBroker.replyError("ServiceNotReady"), temporary))
}

for (const [name, befall] of Object.entries(mishaps)) {
  test(`an id in a batch behind an open transaction is not beyond the end, after ${name}`, function*({ broker, log }) {
    const producer = yield* Producer.make({ topic, batching: {} })
    befall(broker)
    const reader = yield* Transaction.withTransaction(Effect.gen(function*() {
      yield* producer.send("open")
      const [first] = yield* Transaction.outside(producer.sendAll(["a", "b"]))
      return yield* Reader.make({ topic, start: idOf(first) })
    }))
    assert.strictEqual((yield* reader.readNext).value, "b")
    assert.notInclude(log.codes(), "id_beyond_end")
  })

  test(`a start beyond the end skips no stored message, after ${name}`, function*({ broker }) {
    const producer = yield* Producer.make({ topic })
    const start = new MessageId.MessageId(idOf(yield* producer.send("old")).ledgerId, 9n)
    befall(broker)
    const reader = yield* Reader.make({ topic, start })
    yield* producer.send("new")
    assert.strictEqual((yield* reader.readNext).value, "old")
  })

  test(`a seek beyond the end fails and keeps the backlog, after ${name}`, function*({ broker }) {
    const consumer = yield* Consumer.make({ topic, subscription: "s", startPaused: true })
    const producer = yield* Producer.make({ topic })
    const id = new MessageId.MessageId(idOf(yield* producer.send("old")).ledgerId, 9n)
    befall(broker)
    const { _tag } = yield* Effect.exit(consumer.seek(id))
    assert.deepStrictEqual([_tag, broker.backlog(topic.name, "s")], ["Failure", 1])
  })
}

for (
  const [error, text] of [
    ["NotAllowedError", "not allowed"],
    ["ConsumerBusy", "Topic reached max consumers limit"]
  ] as const
) {
  test(`a start whose check is refused for good with ${error} warns, and hides nothing`, function*({ broker, log }) {
    const producer = yield* Producer.make({ topic })
    const start = new MessageId.MessageId(idOf(yield* producer.send("old")).ledgerId, 9n)
    broker.on("SUBSCRIBE", "always", TestBroker.replyError(error, text), temporary)
    const reader = yield* Reader.make({ topic, start })
    yield* producer.send("new")
    assert.deepStrictEqual([log.codes(), (yield* reader.readNext).value], [["id_beyond_end"], "new"])
  })
}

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

test("an inclusive start at the first entry of a later ledger skips no stored message", function*({ broker, log }) {
  broker.publishRaw(topic.name, {}, "old")
  const reader = yield* Reader.make({ topic, start: new MessageId.MessageId(1000n, 0n), inclusive: true })
  assert.deepStrictEqual([log.codes(), (yield* reader.readNext).value], [["topic_replaced"], "old"])
})

/** A paused consumer, and the id of a stored message that it knows nothing of. */
const unreceived = Effect.fnUntraced(function*(options?: { readonly ackReceipt: boolean }) {
  const consumer = yield* Consumer.make({ topic, subscription: "s", startPaused: true, ...options })
  const producer = yield* Producer.make({ topic, batching: false })
  const send = (value: string) => Effect.map(Transaction.outside(producer.send(value)), idOf)
  const id = yield* send("old")
  const next = Effect.map(Effect.andThen(consumer.resume, consumer.receive), ({ value }) => value)
  return { beyond: new MessageId.MessageId(id.ledgerId, 1n), consumer, id, next, producer, send }
})
const begin = Effect.forkDetach({ startImmediately: true })
const slowly = TestBroker.delay("200 millis")

test("a transaction commits with an ack by id that it has not awaited", function*({ broker, cleared }) {
  const { consumer, id } = yield* unreceived()
  broker.on("GET_LAST_MESSAGE_ID", 1, slowly)
  yield* Fiber.join(yield* Transaction.withTransaction(begin(consumer.ack(id))))
  yield* cleared
})

test("a transaction leaves out an id beyond the end", function*({ log }) {
  const { beyond, consumer, id, next, send } = yield* unreceived()
  yield* Transaction.withTransaction(Effect.andThen(consumer.ackAll([id, beyond]), send("new")))
  assert.strictEqual(yield* next, "new")
  assert.deepStrictEqual(log.codes(), ["id_beyond_end"])
})

test("acks behind an open transaction share one temporary subscription", function*({ log, readings }) {
  const { consumer, producer, send } = yield* unreceived()
  yield* Transaction.withTransaction(Effect.gen(function*() {
    yield* producer.send("open")
    const ids = yield* Effect.forEach([..."abcdef"], send)
    yield* Transaction.outside(Effect.forEach(ids, (id) => consumer.ack(id), { concurrency: 3 }))
  }))
  assert.deepStrictEqual([readings(), log.codes()], [1, []])
})

test("a transaction takes an id that the broker can't confirm", function*({ log, refuse }) {
  const { consumer, next, producer, send } = yield* unreceived()
  refuse()
  yield* Transaction.withTransaction(Effect.flatMap(Effect.andThen(producer.send("open"), send("a")), consumer.ack))
  yield* send("new")
  assert.deepStrictEqual(yield* Effect.all([next, next, next]), ["old", "open", "new"])
  assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
})

for (const call of ["ack", "ackCumulative"] as const) {
  test(`${call} by id waits once, and briefly, for a silent broker`, function*({ broker, cleared, log }) {
    const { consumer, id, send } = yield* unreceived()
    const ids = [id, yield* send("a"), yield* send("b")]
    broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.drop)
    const began = yield* Clock.currentTimeMillis
    for (const one of ids) yield* consumer[call](one)
    assert.strictEqual((yield* Clock.currentTimeMillis) - began, 2000)
    yield* Effect.andThen(Effect.sleep("1 minute"), cleared)
    assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
  })

  test(`${call} warns of an id that the broker can't confirm`, function*({ log, refuse }) {
    const { consumer, next, producer, send } = yield* unreceived()
    refuse()
    yield* Transaction.withTransaction(Effect.gen(function*() {
      yield* producer.send("open")
      yield* Transaction.outside(consumer[call](yield* send("a")))
    }))
    yield* send("new")
    // A wrong cumulative id would hide all new messages, so it is left out.
    for (const value of ["old", "open", call === "ack" ? "new" : "a"]) assert.strictEqual(yield* next, value)
    assert.deepStrictEqual(log.codes(), ["position_unconfirmed"])
  })

  test(`${call} checks an id during the consumer's own resubscribe`, function*({ broker, log }) {
    const { beyond, consumer, next, send } = yield* unreceived()
    yield* next
    broker.on("SUBSCRIBE", 1, slowly)
    yield* Effect.all([consumer.redeliverUnacknowledged, Effect.sleep(10), consumer[call](beyond), send("new")])
    assert.deepStrictEqual([log.codes(), yield* next, yield* next], [["id_beyond_end"], "old", "new"])
  })

  test(`an unsubscribe completes a running ${call} by id`, function*({ broker }) {
    const { consumer, id } = yield* unreceived({ ackReceipt: true })
    broker.on("GET_LAST_MESSAGE_ID", 1, slowly)
    const running = yield* begin(consumer[call](id))
    yield* consumer.unsubscribe
    assert.strictEqual((yield* Fiber.await(running))._tag, "Success")
  })

  for (const [kind, action] of [["slow", slowly], ["silent", TestBroker.drop]] as const) {
    test(`a close completes a running ${call} by id on a ${kind} broker`, function*({ broker, cleared }) {
      const running = yield* Effect.scoped(Effect.flatMap(unreceived({ ackReceipt: true }), ({ consumer, id }) => {
        broker.on("GET_LAST_MESSAGE_ID", 1, action)
        return begin(consumer[call](id))
      }))
      yield* Effect.andThen(Fiber.join(running), cleared)
    })
  }

  test(`a seek cancels a running ${call} by id`, function*({ broker }) {
    const { consumer, id, next, send } = yield* unreceived()
    broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.drop)
    yield* Effect.all([consumer[call](id), consumer.seek("earliest")], { concurrency: 2 })
    yield* Effect.andThen(Effect.sleep("1 minute"), send("new"))
    assert.strictEqual(yield* next, "old")
  })
}

test("ackCumulative returns during an outage, and its id is checked afterwards", function*({ broker, log }) {
  const { beyond, consumer, id, next, send } = yield* unreceived()
  yield* Effect.andThen(broker.stop, Effect.sleep("1 second"))
  const began = yield* Clock.currentTimeMillis
  yield* Effect.andThen(consumer.ackCumulative(id), consumer.ackCumulative(beyond))
  assert.strictEqual(yield* Clock.currentTimeMillis, began)
  yield* Effect.all([consumer.resume, broker.start, Effect.sleep("20 seconds"), send("new")])
  assert.strictEqual(yield* next, "new")
  assert.includeMembers([...log.codes()], ["position_unconfirmed", "id_beyond_end"])
})
