/**
 * Consumers and readers of several topics, and of all that match a pattern, on both brokers.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Schema, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { Codec, Consumer, Producer, Reader, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { bytesTopic, isBefore, noise, nothingFor, receiveN, testOn, textTopic, topicName } from "./support.ts"

const Order = Schema.Struct({ id: Schema.Number })

export const topics = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("a multi-topic consumer decodes by each topic's codec, and acks and seeks by id", (broker) =>
      Effect.gen(function*() {
        const notes = textTopic()
        const files = bytesTopic()
        const orders = Topic.make(topicName(), { codec: Codec.json(Order) })
        yield* Effect.promise(() => broker.createPartitionedTopic(notes.name, 3))
        const consumer = yield* Consumer.make<string | Uint8Array | typeof Order.Type>({
          topic: [notes, files, orders],
          subscription: "s"
        })
        const texts = Array.from({ length: 30 }, (_, i) => `note ${i}`)
        yield* (yield* Producer.make({ topic: notes, batching: false })).sendAll(texts)
        const file = noise(12 * 1024 * 1024)
        yield* (yield* Producer.make({ topic: files, sending: "chunk" })).send(file)
        yield* (yield* Producer.make({ topic: orders })).sendAll([{ id: 1 }, { id: 2 }])

        const messages = yield* receiveN(consumer, 33)
        const of = (topic: string) => messages.filter((message) => message.topic.startsWith(topic))
        assert.deepStrictEqual(of(notes.name).map(({ value }) => value).toSorted(), texts.toSorted())
        assert.isTrue(file.equals(of(files.name)[0].value as Uint8Array))
        assert.deepStrictEqual(of(orders.name).map(({ value }) => value), [{ id: 1 }, { id: 2 }])

        const lasts = yield* consumer.lastMessageIds
        assert.strictEqual(lasts.length, 5)
        for (const { messageId, topic } of lasts) {
          const last = messages.findLast((message) => message.topic === topic)!
          assert.strictEqual(last.messageId.entryId, messageId.entryId)
          yield* consumer.ackCumulative({ topic, messageId: last.messageId })
        }
        yield* consumer.flushAcks
        for (const topic of [notes, files, orders]) {
          yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
        }
        const { messageId, topic } = of(files.name)[0]
        yield* consumer.seek({ topic, messageId }, { inclusive: true })
        assert.isTrue(file.equals((yield* consumer.receive).value as Uint8Array))
        yield* nothingFor(consumer, 300)
      }))

    test("a reader reads several topics to their ends, and goes on", (broker) =>
      Effect.gen(function*() {
        const both = [textTopic(), textTopic()]
        yield* Effect.promise(() => broker.createPartitionedTopic(both[0].name, 2))
        const producers = yield* Effect.forEach(both, (topic) => Producer.make({ topic }))
        const values = Array.from({ length: 20 }, (_, i) => String(i))
        yield* Effect.forEach(producers, (producer) => producer.sendAll(values))
        const reader = yield* Reader.make({ topic: both, start: "earliest" })
        const all = yield* Stream.runCollect(reader.messagesToEnd)
        assert.deepStrictEqual(all.map(({ value }) => value).toSorted(), [...values, ...values].toSorted())
        assert.isFalse(yield* reader.hasNext)
        yield* producers[1].send("more")
        assert.strictEqual((yield* reader.readNext).value, "more")
      }))

    test("a pattern consumer follows existing and new topics, and drops deleted ones", (broker) =>
      Effect.gen(function*() {
        // Short enough for a broker to look for it.
        const prefix = `persistent://public/default/t${randomUUID().slice(0, 8)}`
        const text = (name: string) => Topic.make(`${prefix}-${name}`, { codec: Codec.string })
        const send = (name: string, value: string) =>
          Effect.scoped(Effect.flatMap(Producer.make({ topic: text(name), batching: false }), (it) => it.send(value)))
        yield* Effect.promise(() => broker.createPartitionedTopic(text("parts").name, 2))
        yield* send("old", "before")
        yield* send("other", "not this one")
        const consumer = yield* Consumer.make({
          topic: Topic.matching(`${prefix}-(old|parts|new.*)`, { codec: Codec.string }),
          // An older broker announces no topics, and neither does a web server.
          partitionUpdateInterval: broker.clientUrl.startsWith("http") || (yield* isBefore("2.11"))
            ? "200 millis"
            : undefined,
          subscription: "s",
          type: "shared",
          initialPosition: "latest"
        })
        yield* send("old", "1")
        yield* send("parts", "2")
        // Nobody looks for a minute: the broker has to tell.
        yield* send("new", "3")
        yield* Effect.promise(() => broker.createPartitionedTopic(text("new-parts").name, 2))
        yield* send("new-parts", "4")
        const messages = yield* receiveN(consumer, 4)
        assert.deepStrictEqual(messages.map(({ value }) => value).toSorted(), ["1", "2", "3", "4"])
        yield* consumer.ackAll(messages)

        yield* Effect.promise(() => broker.deleteTopic(text("new").name))
        const names = Effect.map(consumer.lastMessageIds, (ids) => ids.map(({ topic }) => topic))
        yield* eventually("topics", () => Effect.runPromise(names), (topics) => topics.length === 5)
        yield* send("old", "5")
        assert.strictEqual((yield* consumer.receive).value, "5")
        // For having been consumed it hasn't come back.
        yield* Effect.promise(() => broker.clients(text("new").name).then(() => assert.fail("it is there"), () => {}))
        yield* nothingFor(consumer, 300)
      }))
  })
