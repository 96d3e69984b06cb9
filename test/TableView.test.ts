import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Latch, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../src/Codec.ts"
import * as Producer from "../src/Producer.ts"
import * as PulsarAdmin from "../src/PulsarAdmin.ts"
import type { PulsarError } from "../src/PulsarError.ts"
import * as TableView from "../src/TableView.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import * as Topic from "../src/Topic.ts"

const prices = Topic.make("prices", { codec: Codec.json(Schema.Number) })
const anything = Topic.make("prices", { codec: Codec.withoutSchema(Codec.nullable(Codec.string)) })

/** Puts texts on the topic under their keys, each an entry of its own. */
const put = (
  producer: Producer.Producer<string | null>,
  ...messages: ReadonlyArray<readonly [string | undefined, string | null]>
) => producer.sendAll(messages.map(([, value]) => value), (_, i) => ({ key: messages[i][0] }))

const entriesOf = <A>(view: TableView.TableView<A>) =>
  Effect.map(view.entries, (entries) => Object.fromEntries(entries))

/** Lets what was sent arrive: time stands still, and nothing here waits for it. */
const settled = TestClock.adjust(1)

describe("TableView", () => {
  it.effect("a view misses no tombstone on an added partition that is compacted while the view is cut off", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.createPartitionedTopic("prices", 1)
      broker.publishRaw("prices-partition-0", { partitionKey: "a" }, "1")
      const view = yield* TableView.make({ topic: prices, partitionUpdateInterval: "1 second" })
      broker.createPartitionedTopic("prices", 2)
      yield* TestClock.adjust("2 seconds")
      broker.dropConnections()
      broker.publishRaw("prices-partition-1", { partitionKey: "a" }, "")
      broker.publishRaw("prices-partition-1", { partitionKey: "b" }, "2")
      yield* (yield* PulsarAdmin.PulsarAdmin).topics.compact("prices-partition-1")
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* entriesOf(view), { b: 2 })
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a view gets the keys of an added partition that is compacted and trimmed before the view finds it", () =>
    Effect.gen(function*() {
      const [broker, admin] = [yield* TestBroker.TestBroker, yield* PulsarAdmin.PulsarAdmin]
      broker.createPartitionedTopic("prices", 1)
      const view = yield* TableView.make({ topic: prices, partitionUpdateInterval: "1 second" })
      broker.createPartitionedTopic("prices", 2)
      broker.publishRaw("prices-partition-1", { partitionKey: "b" }, "2")
      yield* admin.topics.compact("prices-partition-1")
      broker.unload("prices-partition-1")
      yield* admin.request("POST", "persistent/public/default/prices-partition-1/trim")
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* entriesOf(view), { b: 2 })
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect.each([0, 3])(
    "a view has each key's last value, and follows later updates; partitions: %i",
    (partitions) =>
      Effect.gen(function*() {
        const broker = yield* TestBroker.TestBroker
        if (partitions > 0) broker.createPartitionedTopic("prices", partitions)
        const producer = yield* Producer.make({ topic: anything })
        yield* put(
          producer,
          ["a", "1"],
          ["b", "2"],
          ["a", "3"],
          ["c", "4"],
          ["c", null],
          ["d", "5"],
          ["d", ""],
          [undefined, "6"]
        )
        const view = yield* TableView.make({ topic: prices })
        assert.deepStrictEqual(yield* entriesOf(view), { a: 3, b: 2 })
        assert.strictEqual(yield* view.get("a"), 3)
        assert.isUndefined(yield* view.get("c"))

        const before = yield* view.entries
        yield* put(producer, ["c", "7"], ["a", null])
        yield* settled
        assert.deepStrictEqual(yield* entriesOf(view), { b: 2, c: 7 })
        assert.strictEqual(yield* view.size, 2)
        assert.strictEqual(before.get("a"), 3)
      }).pipe(Effect.provide(TestBroker.layer()))
  )

  it.effect("after a reconnect a view has the messages that were sent meanwhile", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const producer = yield* Producer.make({ topic: anything })
      yield* put(producer, ["a", "1"])
      const view = yield* TableView.make({ topic: prices })
      broker.dropConnections()
      assert.strictEqual(yield* view.get("a"), 1)
      const sending = yield* Effect.forkChild(put(producer, ["a", "2"]))
      yield* TestClock.adjust("1 minute")
      yield* Fiber.join(sending)
      yield* settled
      assert.strictEqual(yield* view.get("a"), 2)
      assert.strictEqual((yield* view.connection.state)._tag, "Connected")
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a view rereads the topic when GET_LAST_MESSAGE_ID fails after a resubscribe", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.publishRaw("prices", { partitionKey: "a" }, "1")
      const view = yield* TableView.make({ topic: prices })
      broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.replyError("MetadataError", "no"))
      broker.deleteTopic("prices")
      broker.publishRaw("prices", { partitionKey: "b" }, "2")
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* entriesOf(view), { a: 1, b: 2 })
      assert.lengthOf(broker.commands.filter(({ type }) => type === "SEEK"), 1)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("never has keys of a topic that it found deleted beside those of the new one", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.publishRaw("prices", { partitionKey: "a" }, "1")
      const view = yield* TableView.make({ topic: prices })
      const changes = yield* Effect.forkChild(Stream.runCollect(Stream.take(view.changes, 3)))
      yield* settled
      broker.deleteTopic("prices")
      yield* TestClock.adjust("1 second")
      broker.publishRaw("prices", { partitionKey: "b" }, "2")
      assert.deepStrictEqual(yield* Fiber.join(changes), [
        { _tag: "Snapshot", entries: new Map([["a", 1]]) },
        { _tag: "Delete", key: "a" },
        { _tag: "Set", key: "b", value: 2 }
      ])
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("gets the keys that are sent, compacted and trimmed during its first read", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const admin = yield* PulsarAdmin.PulsarAdmin
      broker.publishRaw("prices", { partitionKey: "a" }, "1")
      const [hasBegun, gate] = [yield* Latch.make(), yield* Latch.make()]
      const decode = (bytes: Uint8Array | null) =>
        Effect.andThen(hasBegun.open, gate.whenOpen(prices.codec.decode(bytes)))
      const topic = Topic.make("prices", { codec: { ...prices.codec, decode } })
      const making = yield* Effect.forkChild(TableView.make({ topic, receiverQueueSize: 1 }))
      yield* Effect.andThen(hasBegun.await, settled)
      for (const key of ["b", "c", "d"]) broker.publishRaw("prices", { partitionKey: key }, "2")
      yield* admin.topics.compact("prices")
      yield* admin.request("POST", "persistent/public/default/prices/trim")
      yield* gate.open
      assert.deepStrictEqual(yield* entriesOf(yield* Fiber.join(making)), { a: 1, b: 2, c: 2, d: 2 })
    }).pipe(Effect.provide(TestBroker.layer({ maxEntriesPerLedger: 2 }))), 10_000)

  it.effect("gives a slow Stream the newest change of each key, and none for a key that came and went", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const put = (partitionKey: string, value: string) => broker.publishRaw("prices", { partitionKey }, value)
      put("old", "1")
      const view = yield* TableView.make({ topic: prices })
      const pull = yield* Stream.toPull(view.changes)
      yield* pull
      for (const value of ["1", "2", "3"]) put("a", value)
      for (const key of ["brief", "old"]) for (const value of ["4", ""]) put(key, value)
      yield* view.refresh
      assert.deepStrictEqual(yield* pull, [{ _tag: "Set", key: "a", value: 3 }, { _tag: "Delete", key: "old" }])
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("lets a Stream of changes call refresh, and ends that Stream when it closes", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const scope = yield* Scope.make()
      const view = yield* Scope.provide(TableView.make({ topic: prices }), scope)
      const refreshed = Stream.mapEffect(view.changes, ({ _tag }) => Effect.as(view.refresh, _tag))
      const tags = yield* Effect.forkChild(Stream.runCollect(refreshed))
      yield* settled
      broker.publishRaw("prices", { partitionKey: "a" }, "1")
      yield* TestClock.adjust("1 second")
      yield* Scope.close(scope, Exit.void)
      assert.deepStrictEqual(yield* Fiber.join(tags), ["Snapshot", "Set"])
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a view has only the new keys when its topic is recreated during the first read", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      for (const key of ["a", "b", "c", "d"]) broker.publishRaw("prices", { partitionKey: key }, "1")
      broker.on("FLOW", 2, TestBroker.drop)
      const making = yield* Effect.forkChild(TableView.make({ topic: prices, receiverQueueSize: 2 }))
      yield* broker.received("FLOW", { count: 2 })
      broker.deleteTopic("prices")
      broker.publishRaw("prices", { partitionKey: "e" }, "2")
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(yield* entriesOf(yield* Fiber.join(making)), { e: 2 })
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a view skips an undecodable message or fails, depending on onUndecodable", () =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic: anything })
      yield* put(producer, ["a", "1"])
      const patient = yield* TableView.make({ topic: prices, onUndecodable: "skip" })
      const strict = yield* TableView.make({ topic: prices, onUndecodable: "fail" })
      yield* put(producer, ["a", "one"], ["b", "2"])
      yield* settled
      assert.deepStrictEqual(yield* entriesOf(patient), { a: 1, b: 2 })
      for (const asked of [strict.get("b"), strict.entries, strict.size]) {
        assert.strictEqual((yield* Effect.flip<unknown, PulsarError, never>(asked)).reason._tag, "DecodeError")
      }
      const made = yield* Effect.flip(TableView.make({ topic: prices, onUndecodable: "fail" }))
      assert.strictEqual(made.reason._tag, "DecodeError")
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("fails once its scope is closed, and leaves nothing on the broker", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const scope = yield* Scope.make()
      const view = yield* Scope.provide(TableView.make({ topic: prices }), scope)
      assert.strictEqual(yield* view.size, 0)
      yield* Scope.close(scope, Exit.void)
      assert.strictEqual((yield* Effect.flip(view.size)).reason._tag, "AlreadyClosedError")
      assert.deepStrictEqual(Object.keys(broker.stats("prices").subscriptions), [])
    }).pipe(Effect.provide(TestBroker.layer())))
})
