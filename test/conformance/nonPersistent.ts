/**
 * Non-persistent topics: the broker hands a message to the consumers that have room for it now, and keeps nothing.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Codec, Consumer, MessageId, Producer, Reader, TableView, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { tappedTestOn } from "../Transaction/tap.ts"
import type { Broker } from "./broker.ts"
import { idOf, receiveN, testOn, topicName } from "./support.ts"

const start = Effect.gen(function*() {
  const topic = Topic.make(`non-${topicName()}`, { codec: Codec.string })
  return { topic, producer: yield* Producer.make({ topic, batching: false }) }
})

const valuesOf = (consumer: Consumer.Consumer<string>, count: number) =>
  Effect.map(receiveN(consumer, count), (messages) => messages.map(({ value }) => value))

export const nonPersistent = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    for (const type of ["exclusive", "shared", "keyShared"] as const) {
      test(`${type}: a non-persistent topic stores no message`, () =>
        Effect.gen(function*() {
          const { producer, topic } = yield* start
          const consume = Consumer.make({ topic, subscription: "s", type, initialPosition: "earliest" })
          yield* producer.send("before anybody")
          yield* Effect.scoped(Effect.gen(function*() {
            const first = yield* consume
            yield* producer.send("never acknowledged")
            assert.deepStrictEqual(yield* valuesOf(first, 1), ["never acknowledged"])
          }))
          yield* producer.send("between two")
          const second = yield* consume
          const receipt = yield* producer.send("at once")
          const { messageId, value } = yield* second.receive
          assert.deepStrictEqual([value, String(messageId), String(idOf(receipt))], ["at once", "0:0:-1", "0:0:-1"])
        }))
    }

    test("a non-persistent burst fills a new consumer's receiver queue, and the rest is dropped", (broker) =>
      Effect.gen(function*() {
        const { producer, topic } = yield* start
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 100 })
        const values = Array.from({ length: 120 }, (_, i) => String(i))
        yield* producer.sendAll(values)
        assert.deepStrictEqual(yield* valuesOf(consumer, 100), values.slice(0, 100))
        yield* eventually("permits", () => broker.permits(topic.name, "s"), (n) => n > 0)
        yield* producer.send("next")
        assert.deepStrictEqual(yield* valuesOf(consumer, 1), ["next"])
      }))

    tappedTestOn(getBroker)(
      "of a burst on a non-persistent topic, exactly the successful sends arrive",
      function*(_, wire) {
        const topic = Topic.make(`non-${topicName()}`, { codec: Codec.string })
        const values = Array.from({ length: 2000 }, (_, i) => String(i))
        // The broker also drops what it can't write at once, as behind the receipts on a shared connection.
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: 2 * values.length,
          dedicatedConnection: true
        })
        const producer = yield* Producer.make({ topic, batching: false, maxPendingMessages: values.length })
        // A real broker drops what exceeds its limit of messages in flight, so they must reach it together.
        const held: Array<() => void> = []
        wire.onEach("SEND", (forward) => {
          if (held.push(forward) === values.length) { for (const release of held) release() }
        })
        const [sent, errors] = yield* Effect.partition(
          values,
          (value) => Effect.map(producer.send(value), ({ _tag }) => _tag === "MessageId" ? value : _tag),
          { concurrency: "unbounded" }
        )
        assert.isFalse(sent.includes("Deduplicated"))
        assert.isTrue(errors.every(({ reason }) => reason._tag === "ServiceNotReadyError"))
        assert.sameMembers(yield* valuesOf(consumer, sent.length), sent)
      }
    )

    test("readers, table views and non-durable consumers get messages, also after an unload", (broker) =>
      Effect.gen(function*() {
        const { producer, topic } = yield* start
        const reader = yield* Reader.make({ topic, start: "earliest", subscription: "r" })
        const consumer = yield* Consumer.make({ topic, subscription: "s", durable: false })
        const table = yield* TableView.make({ topic })
        assert.isFalse(yield* reader.hasNext)
        assert.isEmpty(yield* Stream.runCollect(reader.messagesToEnd))
        assert.deepStrictEqual(yield* consumer.lastMessageIds, [{ topic: topic.name, messageId: MessageId.earliest }])
        const pass = Effect.fnUntraced(function*(value: string) {
          yield* producer.send(value, { key: "k" })
          assert.deepStrictEqual([(yield* reader.readNext).value, (yield* consumer.receive).value], [value, value])
          yield* eventually("the table", () => Effect.runPromise(table.get("k")), (found) => found === value)
        })
        yield* Effect.forEach(["a", "b"], pass)
        yield* Effect.promise(() => broker.unload(topic.name))
        const permits = async () =>
          Promise.all((await broker.subscriptions(topic.name)).map((name) => broker.permits(topic.name, name)))
        yield* eventually("permits", () => permits().catch(() => []), (all) => all.filter((n) => n > 0).length === 3)
        yield* Effect.forEach(["c", "d"], pass)
      }))

    test("a seek on a non-persistent topic drops the queued messages, and the next one arrives", (broker) =>
      Effect.gen(function*() {
        const { producer, topic } = yield* start
        const reader = yield* Reader.make({ topic, start: "latest", subscription: "r", receiverQueueSize: 4 })
        const hasPermits = eventually("permits", () => broker.permits(topic.name, "r"), (n) => n > 0)
        for (let round = 0; round < 20; round++) {
          yield* hasPermits
          yield* producer.send("old")
          yield* eventually("a queued message", () => Effect.runPromise(reader.queuedBytes), (bytes) => bytes > 0)
          yield* reader.seek(round % 2 === 0 ? "earliest" : new Date())
          yield* hasPermits
          yield* producer.send(`new ${round}`)
          assert.strictEqual((yield* reader.readNext).value, `new ${round}`)
        }
      }))

    test("a non-persistent topic refuses a message id as a position", () =>
      Effect.gen(function*() {
        const { producer, topic } = yield* start
        const id = idOf(yield* producer.send("a"))
        const reader = yield* Reader.make({ topic, start: { ago: "1 hour" } })
        const errors = [
          yield* Effect.flip(reader.seek(id)),
          yield* Effect.flip(Reader.make({ topic, start: id })),
          yield* Effect.flip(Consumer.make({ topic, subscription: "s", durable: false, startAfter: id }))
        ]
        for (const { message } of errors) assert.include(message, "stores no messages")
        // The broker drops a message that overtakes the reader's first permits.
        yield* Effect.forkChild(Effect.forever(Effect.delay(producer.send("b"), 20)))
        assert.strictEqual((yield* reader.readNext).value, "b")
      }))
  })
