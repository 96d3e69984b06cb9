import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { Consumer, Producer, PulsarAdmin, Reader, TableView } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { across, behindAddress, readN } from "../conformance/continuity.ts"
import { topic } from "../support/memoryClient.ts"
import { committed } from "../Transaction/support.ts"
import { fork, pass, test } from "./support.ts"

test("messagesToEnd fails once when the last message is deleted before it is read", function*({ broker, plain }) {
  plain("a")
  broker.on("FLOW", "always", TestBroker.drop)
  const reader = yield* Reader.make({ topic, start: "earliest" })
  const reading = yield* fork(Stream.runCollect(reader.messagesToEnd))
  yield* pass(1)
  assert.isUndefined(reading.pollUnsafe())
  broker.deleteTopic("t")
  yield* pass(61)
  const error = yield* Effect.flip(Fiber.join(reading))
  assert.strictEqual(error.reason._tag, "MessagesMissedError")
  assert.isEmpty(yield* Stream.runCollect(reader.messagesToEnd))
})

describe("a table view", () => {
  test("refresh doesn't wait for the messages behind an open transaction", function*({ plain }) {
    const [view, producer] = [yield* TableView.make({ topic }), yield* Producer.make({ topic })]
    plain("before", { partitionKey: "a" })
    yield* committed(Effect.gen(function*() {
      yield* Effect.andThen(producer.send("inside", { key: "b" }), producer.flush)
      plain("behind", { partitionKey: "c" })
      yield* view.refresh
      assert.deepStrictEqual([...(yield* view.entries).keys()], ["a"])
    }))
    yield* view.refresh
    assert.deepStrictEqual([...(yield* view.entries).keys()], ["a", "b", "c"])
  })

  test("keeps its keys when the topic is trimmed, and recreated unseen", function*(on) {
    const { request, subscriptions } = yield* PulsarAdmin.PulsarAdmin
    const view = yield* TableView.make({ topic })
    yield* subscriptions.create("t", "keeper")
    on.plain("1", { partitionKey: "trimmed" })
    yield* pass(1)
    on.broker.unload("t")
    yield* pass(2)
    yield* subscriptions.delete("t", "keeper")
    yield* request("POST", "persistent/public/default/t/trim")
    assert.isEmpty(on.broker.entries("t"))
    yield* pass(61)
    on.broker.deleteTopic("t")
    on.plain("2", { partitionKey: "new" })
    yield* pass(2)
    assert.deepStrictEqual(Object.fromEntries(yield* view.entries), { trimmed: "1", new: "2" })
  })

  test("fails its Stream of changes when it fails", function*({ broker }) {
    const view = yield* TableView.make({ topic })
    const following = yield* fork(Effect.flip(Stream.runDrain(view.changes)))
    broker.on("SUBSCRIBE", "always", TestBroker.replyError("TopicNotFound"))
    broker.dropConnections()
    yield* pass(3)
    assert.strictEqual((yield* Fiber.join(following)).reason._tag, "TopicNotFoundError")
  })
})

describe("an address that leads to another cluster with the same ledger ids", () => {
  const twins = Effect.gen(function*() {
    const [first, second] = [yield* TestBroker.make(), yield* TestBroker.make()]
    first.publishRaw("t", {}, "old")
    for (const value of ["unseen", "next"]) second.publishRaw("t", {}, value)
    const { pointTo, use } = yield* behindAddress(first.serviceUrl)
    return { second, use, moveAddress: pointTo(second.serviceUrl) }
  })

  it.live("makes a reader skip a message", () =>
    Effect.gen(function*() {
      const { moveAddress, use } = yield* twins
      const reader = yield* use(Reader.make({ topic, start: "earliest" }))
      assert.deepStrictEqual(yield* readN(reader, 1), ["old"])
      yield* across(reader, moveAddress)
      assert.deepStrictEqual(yield* readN(reader, 1), ["next"])
    }))

  it.live("makes a consumer acknowledge a message unseen", () =>
    Effect.gen(function*() {
      const { moveAddress, second, use } = yield* twins
      const options = { topic, subscription: "s", initialPosition: "earliest", ackReceipt: true } as const
      const consumer = yield* use(Consumer.make(options))
      const old = yield* consumer.receive
      yield* across(consumer, moveAddress)
      yield* consumer.ack(old)
      assert.deepStrictEqual([(yield* consumer.receive).value, second.backlog("t", "s")], ["next", 1])
    }))
})
