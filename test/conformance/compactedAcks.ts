/**
 * Durable subscriptions with `readCompacted`, whose backlog has entries that the broker never delivers.
 */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import type { Admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { values } from "./continuity.ts"
import { acksStored, isBefore, needs, receiveN, testOn, topicName } from "./support.ts"

export const compactedAcks = (name: string, getBroker: () => Broker, getAdmin: () => Admin) =>
  describe(name, () => {
    const test = testOn(getBroker)

    const needsPosition = needs("3.0", "each subscribe reads the compacted topic from its start")

    /** A value's letter is its key. Compaction removes `a1` and `b1` before the subscription has read anything. */
    const stage = Effect.gen(function*() {
      const topic = Topic.make(topicName(), { codec: Codec.string })
      const subscribe = Consumer.make({ topic, subscription: "s", readCompacted: true, ackReceipt: true })
      yield* Effect.scoped(subscribe)
      const producer = yield* Producer.make({ topic, batching: false })
      const put = (...all: ReadonlyArray<string>) => producer.sendAll(all, ([key]) => ({ key }))
      yield* put("a1", "a2", "b1", "c1", "b2")
      yield* Effect.promise(() => getAdmin().compact(topic.name))
      const backlog = () => getAdmin().stats(topic.name).then(({ subscriptions }) => subscriptions["s"].msgBacklog)
      const backlogBecomes = (count: number) => eventually(`a backlog of ${count}`, backlog, (it) => it === count, 10)
      return { backlogBecomes, put, subscribe, topic }
    })

    test("acknowledgements empty the backlog, and a reconnect repeats nothing", (broker) =>
      Effect.gen(function*() {
        const { backlogBecomes, put, subscribe, topic } = yield* stage
        const consumer = yield* subscribe
        const messages = yield* receiveN(consumer, 3)
        assert.deepStrictEqual(values(messages), ["a2", "c1", "b2"])
        for (const message of messages) yield* consumer.ack(message)
        yield* backlogBecomes(0)
        yield* needsPosition
        yield* acksStored(broker, topic.name)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* put("b3")
        // Pulsar 4.2 and 5 move the mark into the new ledger, and then take the subscription for a new one (docs/broker-issues.md).
        const [first] = values(yield* receiveN(consumer, 1))
        if (first === "b3" || (yield* isBefore("4.2"))) return assert.strictEqual(first, "b3")
        assert.deepStrictEqual([first, ...values(yield* receiveN(consumer, 3))], ["a2", "c1", "b2", "b3"])
      }))

    test("an acknowledgement by id doesn't undo a seek", () =>
      Effect.gen(function*() {
        const consumer = yield* (yield* stage).subscribe
        const [a2, c1, b2] = yield* receiveN(consumer, 3)
        yield* consumer.ackAll([a2, c1])
        yield* consumer.seek("earliest")
        yield* consumer.ack(b2.messageId)
        assert.deepStrictEqual(values(yield* receiveN(consumer, 2)), ["a2", "c1"])
      }))

    test("no acknowledgement passes an unsettled message", () =>
      Effect.gen(function*() {
        const { backlogBecomes, subscribe } = yield* stage
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* subscribe
          const [a2, , b2] = yield* receiveN(consumer, 3)
          yield* consumer.ackAll([b2, a2])
        }))
        yield* backlogBecomes(1)
        yield* needsPosition
        const consumer = yield* subscribe
        const [c1] = yield* receiveN(consumer, 1)
        assert.strictEqual(c1.value, "c1")
        yield* consumer.ack(c1)
        yield* backlogBecomes(0)
      }))
  })
