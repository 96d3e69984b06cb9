import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { randomUUID } from "node:crypto"
import type { EndWatch } from "../../src/Consumer/session/end/endWatch.ts"
import { Checkpoint, Codec, MessageId, Producer, Reader, TableView, Topic } from "../../src/index.ts"
import { idOf, rawProducer, textTopic } from "../conformance/support.ts"
import { eventually } from "../support/eventually.ts"
import { logged } from "../Warnings/support.ts"
import {
  assertWhole,
  byKey,
  keyed,
  scalableTopic,
  sendAcrossChanges,
  type Suite,
  testsOn,
  untilPruned
} from "./support.ts"

const valuesOf = <E>(messages: Stream.Stream<{ readonly value: string }, E>) =>
  Stream.runCollect(Stream.map(messages, ({ value }) => value))

const readFrom = (topic: Topic.Topic<string>, start: Reader.Options<string>["start"]) =>
  Effect.scoped(Effect.flatMap(Reader.make({ topic, start }), (reader) => valuesOf(reader.messagesToEnd)))

const stored = (checkpoint: Checkpoint.Checkpoint) =>
  Effect.fromResult(Checkpoint.fromBytes(Checkpoint.toBytes(checkpoint)))

export const reading: Suite = (title, getBroker) =>
  describe(title, () => {
    const { slow, test } = testsOn(getBroker)

    test("a reader gets everything in order across changes, while they happen and afterwards", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* scalableTopic(broker)
        const reader = yield* Reader.make({ topic, start: "latest" })
        assert.isFalse(yield* reader.hasNext)
        const live = yield* Effect.forkChild(valuesOf(Stream.take(reader.messages, 2000)))
        const sent = yield* sendAcrossChanges(broker, topic, 2000)
        assertWhole(yield* Fiber.join(live), sent)
        assert.isFalse(yield* reader.hasNext)
        yield* reader.seek("earliest")
        assert.isTrue(yield* reader.hasNext)
        assertWhole(yield* valuesOf(reader.messagesToEnd), sent)
        assert.deepStrictEqual(yield* readFrom(topic, "latest"), [])
        assert.deepStrictEqual(log.codes(), [])
      })))

    test("no message of the old position follows the call of a seek", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker, 1)
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll([..."abcd"])
        const reader = yield* Reader.make({ topic, start: "earliest" })
        yield* reader.readNext
        const seeking = yield* Effect.forkChild(reader.seek("latest"), { startImmediately: true })
        const next = yield* Effect.forkChild(reader.readNext, { startImmediately: true })
        yield* Effect.andThen(Fiber.join(seeking), producer.send("new"))
        assert.strictEqual((yield* Fiber.join(next)).value, "new")
      }))

    test("a checkpoint beyond a segment's end hides no message", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* scalableTopic(broker, 1)
        const producer = yield* Producer.make({ topic })
        const beyond = new MessageId.MessageId(idOf(yield* producer.send("old")).ledgerId, 9n)
        const reader = yield* Reader.make({ topic, start: Checkpoint.make(new Map([[0, beyond]])) })
        const checkpoint = yield* reader.checkpoint
        yield* producer.send("new")
        assert.deepStrictEqual(yield* valuesOf(reader.messagesToEnd), ["old", "new"])
        assert.deepStrictEqual(yield* readFrom(topic, checkpoint), ["old", "new"])
        assert.deepStrictEqual(log.codes(), ["topic_replaced"])
      })))

    // A real broker does this at about one seal in 200 that meets a write.
    test("a reader gets the messages that a segment stores after the announcement of its end", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const { reader, sessions: [session] } = yield* Reader.makeWithInternals({ topic, start: "earliest" })
        const end = session.end as EndWatch
        end.onAnnounced()
        const sent = yield* sendAcrossChanges(broker, topic, 80)
        assertWhole(yield* Effect.timeout(valuesOf(Stream.take(reader.messages, 80)), "30 seconds"), sent)
      }))

    test("each checkpoint resumes with exactly the rest, also from inside a batch", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const atStart = yield* Effect.flatMap(Reader.make({ topic, start: "latest" }), ({ checkpoint }) => checkpoint)
        const sent = yield* sendAcrossChanges(broker, topic, 400)
        assertWhole(yield* readFrom(topic, yield* stored(atStart)), sent)
        const read: Array<string> = []
        let start: Checkpoint.Checkpoint | "earliest" = "earliest"
        for (const count of [7, 0, 131, 1, 150]) {
          start = yield* Effect.scoped(Effect.gen(function*() {
            const reader = yield* Reader.make({ topic, start })
            read.push(...yield* valuesOf(Stream.take(reader.messages, count)))
            return yield* stored(yield* reader.checkpoint)
          }))
        }
        assertWhole([...read, ...yield* readFrom(topic, start)], sent)
      }))

    test("a reader starts at a time on each segment, and its checkpoint keeps that", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(keyed(20), byKey)
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* producer.sendAll(keyed(20, 20, 20), byKey)
        const time = Date.now() + 1
        yield* eventually("a later time", async () => Date.now(), (now) => now >= time)
        yield* producer.sendAll(keyed(20, 20, 40), byKey)
        yield* Effect.promise(() => broker.merge(topic.name, 1, 2))
        yield* producer.sendAll(keyed(20, 20, 60), byKey)
        assertWhole(yield* readFrom(topic, time), keyed(40, 20, 40))
        const checkpoint = yield* Effect.flatMap(Reader.make({ topic, start: time }), ({ checkpoint }) => checkpoint)
        assertWhole(yield* readFrom(topic, yield* stored(checkpoint)), keyed(40, 20, 40))
      }))

    for (const unloadsAt of [[], [3], [3, 6]]) {
      test(`a reader starts at a time on a sealed segment that was loaded again, with ${unloadsAt.length + 1} ledgers`, (broker) =>
        Effect.gen(function*() {
          const namespace = `public/unloaded-${randomUUID()}`
          yield* Effect.promise(() => broker.createKeeping(namespace))
          const topic = yield* scalableTopic(broker, 1, namespace)
          const unload = Effect.promise(() => broker.unloadScalable(topic.name))
          const sent = keyed(6, 1)
          const times: Array<number> = []
          for (let i = 0; i <= sent.length; i++) {
            if (unloadsAt.includes(i)) yield* unload
            const time = Date.now() + 1
            yield* eventually("a later time", async () => Date.now(), (now) => now >= time)
            times.push(time)
            if (i < sent.length) {
              yield* Effect.scoped(Effect.flatMap(Producer.make({ topic }), (it) => it.send(sent[i])))
            }
          }
          yield* Effect.andThen(Effect.promise(() => broker.split(topic.name, 0)), unload)
          for (const [i, time] of times.entries()) assert.deepStrictEqual(yield* readFrom(topic, time), sent.slice(i))
        }))
    }

    test("a reader passes the chunks that a seal has cut", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const raw = yield* rawProducer(broker, `${topic.name.replace("topic:", "segment:")}/0000-ffff-0`)
        yield* raw.chunk("cut", 0, ["a", "b"])
        yield* raw.plain("key0:0")
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* Effect.flatMap(Producer.make({ topic }), (producer) => producer.send("key0:1", { key: "key0" }))
        assert.deepStrictEqual(yield* Effect.timeout(readFrom(topic, "earliest"), "15 seconds"), ["key0:0", "key0:1"])
      }))

    test("a table view has each key's latest value across changes", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* scalableTopic(broker)
        const view = yield* TableView.make({ topic })
        const sent = yield* sendAcrossChanges(broker, topic, 400)
        yield* Effect.flatMap(Producer.make({ topic }), (producer) => producer.send("", { key: "key0" }))
        const latest = new Map(sent.map((value) => [byKey(value).key, value]))
        latest.delete("key0")
        yield* view.refresh
        assert.deepStrictEqual(yield* view.entries, latest)
        assert.deepStrictEqual(yield* Effect.flatMap(TableView.make({ topic }), ({ entries }) => entries), latest)
        assert.deepStrictEqual(log.codes(), [])
      })))

    slow(
      "a view keeps the keys of a pruned segment, and a reader that had not finished it warns",
      (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* scalableTopic(broker, 1, "public/default")
          const view = yield* TableView.make({ topic })
          const reader = yield* Reader.make({ topic, start: "earliest" })
          const producer = yield* Producer.make({ topic })
          yield* producer.sendAll(keyed(20), byKey)
          yield* reader.readNext
          const checkpoint = yield* reader.checkpoint
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* producer.send("new:1", { key: "new" })
          yield* view.refresh
          yield* untilPruned(broker, topic.name, 2)
          yield* view.refresh
          assert.strictEqual(yield* view.size, 21)
          assert.strictEqual((yield* valuesOf(reader.messagesToEnd)).at(-1), "new:1")
          assert.deepStrictEqual(yield* readFrom(topic, checkpoint), ["new:1"])
          assert.deepStrictEqual(log.codes(), ["reader_missed_messages", "reader_missed_messages"])
        }))
    )

    test("a position of the other kind of topic is refused with the reason", (broker) =>
      Effect.gen(function*() {
        const [topic, classic] = [yield* scalableTopic(broker), textTopic()]
        const why = (options: Reader.Options<string>) =>
          Effect.map(Effect.flip(Reader.make(options)), ({ message }) => message)
        const foreign = Checkpoint.make(new Map([[7, new MessageId.MessageId(1n, 1n)]]))
        assert.include(yield* why({ topic, start: new MessageId.MessageId(1n, 1n) }), "use a checkpoint or a time")
        assert.include(yield* why({ topic, start: "latest", inclusive: true }), "use a checkpoint or a time")
        assert.include(yield* why({ topic, start: foreign }), "segments that this topic never had")
        assert.include(yield* why({ topic: classic, start: foreign }), "one of a scalable topic")
        assert.include(yield* why({ topic: [topic, classic], start: "earliest" }), "make one for each kind")
        const missing = Topic.make(`${topic.name}-missing`, { codec: Codec.string })
        const error = yield* Effect.flip(Reader.make({ topic: missing, start: "earliest", createTopic: false }))
        assert.strictEqual(error.reason._tag, "TopicNotFoundError")
      }))
  })
