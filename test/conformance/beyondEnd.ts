/** Each way to give an id that lies beyond the topic's end. None may hide a message that is published afterwards. */
import { assert, describe } from "@effect/vitest"
import { Effect, type Scope } from "effect"
import { Consumer, Producer, type PulsarClient, Reader, type Topic } from "../../src/index.ts"
import { latest, MessageId } from "../../src/MessageId.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { laterTime } from "./publishTimes.ts"
import { idOf, testOn, textTopic } from "./support.ts"

type Next = Effect.Effect<{ readonly value: string }, unknown>
type Way = (
  topic: Topic.Topic<string>,
  id: MessageId
) => Effect.Effect<Next, unknown, PulsarClient.PulsarClient | Scope.Scope>

const durableWays: Record<string, Way> = {
  "ack": (topic, id) =>
    Effect.flatMap(
      Consumer.make({ topic, subscription: "s", batchIndexAck: true }),
      (it) => Effect.as(it.ack(id), it.receive)
    ),
  "ackCumulative": (topic, id) =>
    Effect.flatMap(Consumer.make({ topic, subscription: "s" }), (it) => Effect.as(it.ackCumulative(id), it.receive))
}

const ways: Record<string, Way> = {
  ...durableWays,
  "startAfter": (topic, startAfter) =>
    Effect.map(Consumer.make({ topic, subscription: "s", durable: false, startAfter }), (it) => it.receive),
  "a reader's start": (topic, start) => Effect.map(Reader.make({ topic, start }), (it) => it.readNext)
}

const consumerOf = (options: Pick<Consumer.Options<string>, "durable" | "type">) => (topic: Topic.Topic<string>) =>
  Effect.map(
    Consumer.make({ ...options, topic, subscription: "s", initialPosition: "earliest" }),
    (it) => ({ next: it.receive, seek: it.seek })
  )

const seekers = {
  "a consumer": consumerOf({}),
  "a Shared consumer": consumerOf({ type: "shared" }),
  "a non-durable consumer": consumerOf({ durable: false }),
  "a reader": (topic: Topic.Topic<string>) =>
    Effect.map(Reader.make({ topic, start: "earliest" }), (it) => ({ next: it.readNext, seek: it.seek }))
}

/** The topic has entry 0. In a later ledger, a non-durable subscription takes the id for another cluster's (continuity.ts). */
const ids: ReadonlyArray<readonly [string, (ledgerId: bigint) => MessageId, Record<string, Way>]> = [
  ["a later entry", (ledgerId) => new MessageId(ledgerId, 9n), ways],
  ["the next batch", (ledgerId) => new MessageId(ledgerId, 1n, -1, 1, 3), ways],
  ["a later ledger", (ledgerId) => new MessageId(ledgerId + 1000n, 0n), durableWays],
  ["MessageId.latest", () => latest, { ackCumulative: ways["ackCumulative"] }]
]

const take = (next: Next, count: number) =>
  Effect.timeout(Effect.replicateEffect(Effect.map(next, ({ value }) => value), count), "20 seconds")

export const beyondEnd = (title: string, getBroker: () => Broker) =>
  describe.concurrent(title, () => {
    const test = testOn(getBroker)

    for (const [place, idIn, fitting] of ids) {
      for (const [name, open] of Object.entries(fitting)) {
        test(`${name} at ${place} warns, and hides no message`, () =>
          logged(Effect.fnUntraced(function*(log) {
            const topic = textTopic()
            const producer = yield* Producer.make({ topic, batching: {} })
            const next = yield* open(topic, idIn(idOf(yield* producer.send("old")).ledgerId))
            yield* producer.sendAll(["a", "b", "c"])
            yield* (yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 600 })).send("d".repeat(1000))
            const isStart = !(name in durableWays)
            const all = [...isStart ? ["old"] : [], "a", "b", "c", "d".repeat(1000)]
            assert.deepStrictEqual(yield* take(next, all.length), all)
            assert.include(log.codes(), isStart ? "topic_replaced" : "id_beyond_end")
          })))
      }
    }

    for (const [name, open] of Object.entries(seekers)) {
      test(`${name} refuses a seek to a later id, keeps its backlog, and seeks as advised`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const producer = yield* Producer.make({ topic })
          const { ledgerId } = idOf(yield* producer.send("old"))
          const { next, seek } = yield* open(topic)
          const ofOther = idOf(yield* (yield* Producer.make({ topic: textTopic() })).send("other"))
          for (const id of [ofOther, new MessageId(ledgerId, 9n), new MessageId(ledgerId, 1n, -1, 1, 3)]) {
            const { message, reason } = yield* Effect.flip(seek(id, { inclusive: id === ofOther }))
            assert.deepStrictEqual([reason._tag, message.includes(`or to "latest"`)], ["InvalidConfigError", true])
          }
          assert.deepStrictEqual(yield* take(next, 1), ["old"])
          const ownLast = Effect.map(producer.send("last"), idOf)
          for (const place of [ownLast, Effect.succeed("latest" as const), laterTime]) {
            const to = yield* place
            yield* Effect.andThen(seek(to), producer.send(String(to)))
            assert.deepStrictEqual(yield* take(next, 1), [String(to)])
          }
        }))
    }

    test("a partition that is added to a reader is read from its beginning", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 1))
        let stored: MessageId | undefined = undefined
        const reader = yield* Reader.make({ topic, start: () => stored ?? "earliest", partitionUpdateInterval: 1500 })
        yield* Effect.promise(() => broker.setPartitions(topic.name, 2))
        const producer = yield* Producer.make({ topic: { ...topic, name: `${topic.name}-partition-1` } })
        stored = new MessageId(idOf(yield* producer.send("a")).ledgerId, 9n)
        assert.deepStrictEqual(yield* take(reader.readNext, 1), ["a"])
      }))
  })
