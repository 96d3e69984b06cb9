/** Consumers of several topics or of a pattern, over an in-memory broker, and the parsing of the `topic` option. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Result, Schema, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Parts from "../../src/Client/parts.ts"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import * as Topics from "../../src/Consumer/topics.ts"
import type * as MessageId from "../../src/MessageId.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as Reader from "../../src/Reader.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { commandsOf, flowsOf, receive, rest, settle, valuesOf } from "../support/consuming.ts"
import { start } from "../support/memoryClient.ts"

const nameOf = (topic: string) => `persistent://public/default/${topic}`
const text = (topic: string) => Topic.make(nameOf(topic), { codec: Codec.string })

/** Starts a broker, with helpers to publish, consume and read. */
const stage = Effect.fnUntraced(function*(options: TestBroker.Options = {}) {
  const { broker, client } = yield* start(options)
  const consume = <A>(options: Partial<Consumer.Options<A>> & Pick<Consumer.Options<A>, "topic">) =>
    Consumer.make<A>({ subscription: "s", initialPosition: "earliest", maxReceiveBytes: 0, ...options }).pipe(
      Effect.provideService(PulsarClient.PulsarClient, client)
    )
  const put = (topic: string, ...values: ReadonlyArray<string>) =>
    values.map((value) => broker.publishRaw(nameOf(topic), {}, value))
  const read = <A>(options: Reader.Options<A>) =>
    Reader.make(options).pipe(Effect.provideService(PulsarClient.PulsarClient, client))
  return { broker, consume, read, put }
})

describe("names and patterns", () => {
  const text = { codec: Codec.string }
  const resolve = (pattern: string) => Topics.resolve(Topic.matching(pattern, text))

  for (
    const [pattern, topics] of [
      ["orders-.*", { "orders-": true, "orders-1": true, "orders-1-partition-3": true, "my-orders-1": false }],
      ["persistent://public/default/a|b", { a: true, b: true, "b-partition-0": true, ab: false }],
      ["^public/default/[a-c]\\d+$", { a1: true, "a12-partition-7": true, d1: false, a: false }],
      [".*-partition-.*", { "a-partition-1": false, "a-partition-x": true }]
    ] as const
  ) {
    it(`the pattern ${pattern} matches whole topic names of its namespace`, () => {
      const selection = Result.getOrThrow(resolve(pattern))
      assert.strictEqual(selection.name, pattern)
      for (const [topic, expected] of Object.entries(topics)) {
        assert.strictEqual(selection.pattern!.matches(nameOf(topic)), expected, topic)
        assert.isFalse(selection.pattern!.matches(`non-persistent://public/default/${topic}`))
        assert.isFalse(selection.pattern!.matches(`persistent://public/other/${topic}`))
      }
    })
  }

  for (
    const [topics, why] of [
      [[], "empty list"],
      [[{ name: "a/b", ...text }], "is not a topic name"],
      [/orders-.*/ as never, "Topic.matching("],
      [{ pattern: /orders-.*/, ...text } as never, "with the pattern as text"],
      [[{ name: "a-partition-1", ...text }, { name: "a", ...text }], "is consumed as a whole"],
      [{ pattern: "", ...text }, "write persistent://tenant/namespace/pattern"],
      [{ pattern: "public/def.*/x", ...text }, "must be plain names"],
      [{ pattern: "x(", ...text }, "Invalid regular expression"],
      [{ pattern: "\\Qx\\E", ...text }, "Invalid regular expression"]
    ] as const
  ) {
    it(`the topic option refuses ${JSON.stringify(topics)}: ${why}`, () => {
      const resolved = Topics.resolve<string>(topics)
      assert(resolved._tag === "Failure")
      assert.include(resolved.failure, why)
    })
  }

  it("Parts.changes lists the added and removed topics that match", () => {
    const { pattern } = Result.getOrThrow(resolve("a.*"))
    const names = (...topics: ReadonlyArray<string>) => topics.map(nameOf)
    const matching = (...topics: ReadonlyArray<string>) => new Set(names(...topics).filter(pattern!.matches))
    assert.deepStrictEqual(Parts.changes(matching("a1", "a2"), matching("a2", "a3", "b", "a4-partition-0")), {
      added: names("a3", "a4-partition-0"),
      removed: names("a1")
    })
  })
})

describe("a pattern consumer", () => {
  const matching = Topic.matching("orders-.*", { codec: Codec.string })

  it.effect("a pattern consumer reads all matching partitions, and new topics from their start", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      put("orders-a", "a1")
      put("others", "no")
      broker.createPartitionedTopic(nameOf("orders-b"), 2)
      const consumer = yield* consume({ topic: matching, initialPosition: "latest" })
      assert.strictEqual(consumer.topic, "orders-.*")
      put("orders-a", "a2")
      put("orders-b-partition-1", "b1")
      put("orders-c", "c1")
      yield* settle
      broker.createPartitionedTopic(nameOf("orders-b"), 3)
      put("orders-b-partition-2", "b2")
      yield* settle
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 4)).toSorted(), ["a2", "b1", "b2", "c1"])
      assert.deepStrictEqual(yield* rest(consumer), [])
      assert.deepStrictEqual(broker.violations, [])
    }))

  for (const how of ["a topic watcher", "polling", "a refused watcher", "an unanswered watcher"] as const) {
    it.effect(`a pattern consumer follows created and deleted topics with ${how}`, () =>
      Effect.gen(function*() {
        const { broker, consume, put } = yield* stage({ topicWatchers: how !== "polling" })
        if (how === "a refused watcher") {
          broker.on("WATCH_TOPIC_LIST", "always", TestBroker.replyError("AuthorizationError"))
        }
        if (how === "an unanswered watcher") {
          broker.on("WATCH_TOPIC_LIST", "always", TestBroker.drop)
        }
        const consumer = yield* consume({ topic: matching, partitionUpdateInterval: "1 minute" })
        const pass = Effect.andThen(how === "a topic watcher" ? Effect.void : TestClock.adjust("2 minutes"), settle)
        const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
        assert.strictEqual((yield* consumer.connection.state)._tag, "Idle")
        put("orders-a", "a1", "a2")
        put("orders-b", "b1")
        yield* pass
        const first = yield* Fiber.join(waiting)
        assert.strictEqual(first.topic, nameOf("orders-a"))
        broker.deleteTopic(nameOf("orders-a"))
        yield* pass
        // The topic is not recreated. Its queued messages are gone, and its received one can still be settled.
        assert.deepStrictEqual(broker.topics(), [nameOf("orders-b")])
        yield* consumer.ack(first)
        yield* consumer.nack(first)
        assert.deepStrictEqual(yield* rest(consumer), ["b1"])
        assert.strictEqual((yield* consumer.connection.state)._tag, "Connected")
        put("orders-a", "a3")
        yield* pass
        assert.deepStrictEqual(yield* rest(consumer), ["a3"])
        broker.deleteTopic(nameOf("orders-a"))
        broker.deleteTopic(nameOf("orders-b"))
        yield* pass
        assert.strictEqual((yield* consumer.connection.state)._tag, "Idle")
      }))
  }

  it.effect("a pattern matches non-persistent topics, and an id then needs its topic", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      const name = "non-persistent://public/default/n1"
      broker.createTopic(name)
      broker.createTopic("n2")
      const consumer = yield* consume({
        topic: Topic.matching("non-persistent://public/default/n.*", { codec: Codec.string })
      })
      yield* broker.received("FLOW")
      broker.publishRaw(name, {}, "1")
      const message = yield* consumer.receive
      assert.deepStrictEqual([message.topic, message.value], [name, "1"])
      for (const settle of [consumer.ack, consumer.seek]) {
        assert.include(String(yield* Effect.flip(settle(message.messageId))), "{ topic, messageId }")
      }
    }))

  it.effect("a pattern consumer restores its topic watcher after an outage, and misses no topic", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const consumer = yield* consume({ topic: matching })
      yield* settle
      yield* broker.stop
      put("orders-a", "a1")
      yield* TestClock.adjust("30 seconds")
      yield* broker.start
      yield* TestClock.adjust("2 minutes")
      assert.deepStrictEqual(yield* rest(consumer), ["a1"])
      put("orders-b", "b1")
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), ["b1"])
      const lists = commandsOf(broker, "GET_TOPICS_OF_NAMESPACE").map(({ getTopicsOfNamespace }) =>
        getTopicsOfNamespace!
      )
      // Only the first request asks for the full list. The others send its hash.
      assert.strictEqual(lists.filter(({ topicsHash }) => topicsHash === "").length, 1)
    }))

  it.effect("a refused topic of a pattern is reported and retried, while the others continue", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const consumer = yield* consume({ topic: matching })
      const stop = broker.on("SUBSCRIBE", "always", TestBroker.replyError("AuthorizationError", "not yours"), {
        where: ({ command }) => command.subscribe!.topic === nameOf("orders-b")
      })
      put("orders-a", "a1")
      put("orders-b", "b1")
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), ["a1"])
      const state = yield* consumer.connection.state
      assert(state._tag === "Reconnecting")
      assert.deepStrictEqual(state.topics, [nameOf("orders-b")])
      assert.include(String(state.lastError), "not yours")
      stop()
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(yield* rest(consumer), ["b1"])
    }))

  it.effect("a topic deleted between listing and subscribing doesn't fail a pattern consumer", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      put("orders-a", "a1")
      put("orders-b", "b1")
      broker.on(
        "GET_TOPICS_OF_NAMESPACE",
        1,
        TestBroker.run(({ handle }) => {
          handle()
          broker.deleteTopic(nameOf("orders-b"))
        })
      )
      const consumer = yield* consume({ topic: matching })
      yield* settle
      assert.deepStrictEqual(broker.topics(), [nameOf("orders-a")])
      assert.deepStrictEqual(yield* rest(consumer), ["a1"])
      assert.strictEqual((yield* consumer.connection.state)._tag, "Connected")
    }))

  it.effect("a pattern consumer needs an explicit dead letter topic outside its pattern", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const refused = (deadLetter: Consumer.Options<string>["deadLetter"]) =>
        Effect.map(Effect.flip(consume({ topic: matching, type: "shared", deadLetter })), String)
      assert.include(yield* refused({}), "deadLetter.topic has no default with a pattern")
      assert.include(yield* refused({ topic: "orders-dead" }), "is consumed itself")
      put("orders-a", "a1")
      const consumer = yield* consume({ topic: matching, type: "shared", deadLetter: { topic: "dead-orders" } })
      yield* consumer.deadLetter(yield* consumer.receive)
      assert.strictEqual(broker.entries(nameOf("dead-orders")).length, 1)
    }))
})

describe("several topics", () => {
  it.effect("a consumer of several topics reads all their partitions, and a repeated topic once", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      broker.createPartitionedTopic(nameOf("b"), 2)
      const consumer = yield* consume({ topic: [text("a"), text("b"), Topic.make("a", { codec: Codec.string })] })
      assert.strictEqual(consumer.topic, `${nameOf("a")}, ${nameOf("b")}`)
      put("a", "1")
      put("b-partition-0", "2")
      put("b-partition-1", "3")
      const messages = yield* receive(consumer, 3)
      assert.deepStrictEqual(
        new Map(messages.map(({ topic, value }) => [topic, value])),
        new Map([[nameOf("a"), "1"], [nameOf("b-partition-0"), "2"], [nameOf("b-partition-1"), "3"]])
      )
      assert.deepStrictEqual(yield* rest(consumer), [])
      yield* consumer.ackAll(messages)
      yield* consumer.flushAcks
      yield* settle
      for (const topic of ["a", "b"]) assert.strictEqual(broker.backlog(nameOf(topic), "s"), 0)
    }))

  it.effect("each topic's messages use its own codec, also on the retry topic", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const Order = Schema.Struct({ id: Schema.Number })
      const orders = Topic.make(nameOf("orders"), { codec: Codec.json(Order) })
      const consumer = yield* consume<typeof Order.Type | string>({
        topic: [text("notes"), orders],
        type: "shared",
        deadLetter: { maxRedeliverCount: 1, retryTopic: true }
      })
      put("orders", `{"id":7}`)
      put("notes", "seven")
      for (const message of yield* receive(consumer, 2)) yield* consumer.reconsumeLater(message, 0)
      const again = yield* receive(consumer, 2)
      assert.deepStrictEqual(again.map(({ value }) => value).sort(), [{ id: 7 }, "seven"])
      // The shared retry and dead letter topics are named after the first topic, as in the Java client.
      assert.strictEqual(again[0].topic, nameOf("notes-s-RETRY"))
      for (const message of again) yield* consumer.reconsumeLater(message, 0)
      assert.strictEqual(broker.entries(nameOf("notes-s-DLQ")).length, 2)
      // A retry message without a known origin has no codec, and is not delivered.
      put("notes-s-RETRY", "whose?")
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), [])
    }))

  it.effect("without a retry topic each topic has a dead letter topic of its own", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const consumer = yield* consume({ topic: [text("a"), text("b")], type: "shared", deadLetter: {} })
      put("a", "1")
      put("b", "2")
      for (const message of yield* receive(consumer, 2)) yield* consumer.deadLetter(message)
      for (const topic of ["a", "b"]) assert.strictEqual(broker.entries(nameOf(`${topic}-s-DLQ`)).length, 1)
    }))

  it.effect("with several topics, ack, nack and seek need an id's topic", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      broker.createPartitionedTopic(nameOf("b"), 2)
      const consumer = yield* consume({ topic: [text("a"), text("b")], nackDelay: "1 second" })
      put("a", "a1", "a2", "a3")
      put("b-partition-1", "b1", "b2")
      const messages = yield* receive(consumer, 5)
      const [a1, a2] = messages.filter(({ topic }) => topic === nameOf("a"))
      const settles: ReadonlyArray<(id: MessageId.MessageId) => Effect.Effect<void, unknown>> = [
        consumer.ack,
        consumer.nack,
        consumer.ackCumulative,
        consumer.seek
      ]
      for (const settle of settles) {
        assert.include(String(yield* Effect.flip(settle(a1.messageId))), "{ topic, messageId }")
      }
      const wrong = [{ topic: nameOf("c"), messageId: a1.messageId }, { topic: a1.topic } as Consumer.TopicMessageId]
      for (const id of wrong) {
        assert.strictEqual((yield* Effect.flip(consumer.ack(id))).reason._tag, "NotAllowedError")
      }

      const lasts = yield* consumer.lastMessageIds
      assert.deepStrictEqual(lasts.map(({ topic }) => topic), ["a", "b-partition-0", "b-partition-1"].map(nameOf))
      yield* consumer.ackCumulative({ topic: a2.topic, messageId: a2.messageId })
      yield* consumer.ack(lasts[2])
      yield* consumer.flushAcks
      yield* settle
      assert.deepStrictEqual([broker.backlog(nameOf("a"), "s"), broker.backlog(nameOf("b"), "s")], [1, 1])
      yield* consumer.nack(lasts[0])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* rest(consumer), ["a3"])
      yield* consumer.seek(lasts[2], { inclusive: true })
      assert.deepStrictEqual(yield* rest(consumer), ["b2"])
      yield* consumer.seek("earliest")
      assert.deepStrictEqual([...yield* rest(consumer)].sort(), ["a1", "a2", "a3", "b1", "b2"])
      yield* consumer.seek(({ topic }) => topic === nameOf("a") ? a2.messageId : undefined)
      assert.deepStrictEqual(yield* rest(consumer), ["a3"])
    }))

  it.effect("a reader of several topics reads each to its end, and seeks within one", () =>
    Effect.gen(function*() {
      const { broker, put, read } = yield* stage()
      broker.createPartitionedTopic(nameOf("b"), 2)
      const [, a2] = put("a", "a1", "a2", "a3")
      put("b-partition-0", "b1")
      put("b-partition-1", "b2")
      const reader = yield* read({ topic: [text("a"), text("b")], start: "earliest" })
      const all = yield* Stream.runCollect(reader.messagesToEnd)
      assert.deepStrictEqual(valuesOf(all).toSorted(), ["a1", "a2", "a3", "b1", "b2"])
      assert.isFalse(yield* reader.hasNext)
      const id = all.find(({ value }) => value === "a2")!.messageId
      assert.strictEqual(id.entryId, a2.entryId)
      yield* reader.seek({ topic: nameOf("a"), messageId: id })
      assert.strictEqual((yield* reader.readNext).value, "a3")
      assert.isFalse(yield* reader.hasNext)

      const start = ({ topic }: { readonly topic: string }) => topic === nameOf("a") ? id : "latest"
      const other = yield* read({ topic: [text("a"), text("b")], start })
      assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(other.messagesToEnd)), ["a3"])
      const error = yield* Effect.flip(read({ topic: [text("a"), text("b")], start: id }))
      assert.include(String(error), "{ topic, messageId }")
    }))

  it.effect("a refused topic fails the creation, but later only shows in connection while the others continue", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const topic = [text("a"), text("b"), text("c")]
      const isB = { where: ({ command }: TestBroker.ReceivedCommand) => command.subscribe!.topic === nameOf("b") }
      const refuse = () => broker.on("SUBSCRIBE", "always", TestBroker.replyError("TopicNotFound", "gone"), isB)
      const stop = refuse()
      assert.include(String(yield* Effect.flip(consume({ topic }))), "gone")
      yield* settle
      assert.lengthOf(commandsOf(broker, "CLOSE_CONSUMER"), 2)
      stop()

      const consumer = yield* consume({ topic })
      const again = refuse()
      broker.closeConsumer({ topic: nameOf("b") })
      yield* TestClock.adjust("10 minutes")
      put("a", "1")
      put("b", "2")
      put("c", "3")
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["1", "3"])
      const state = yield* consumer.connection.state
      assert(state._tag === "Reconnecting")
      assert.deepStrictEqual([state.topics, state.lastError?.reason._tag], [[nameOf("b")], "TopicNotFoundError"])
      again()
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(yield* rest(consumer), ["2"])
    }))

  it.effect("messages ends only when all topics are terminated and read", () =>
    Effect.gen(function*() {
      const { broker, consume, put } = yield* stage()
      const consumer = yield* consume({ topic: [text("a"), text("b")] })
      const seen: Array<string> = []
      const reading = yield* Effect.forkChild(Stream.runForEach(consumer.messages, (message) => {
        seen.push(message.value)
        return Effect.andThen(consumer.ack(message), consumer.flushAcks)
      }))
      put("a", "a1")
      broker.terminate(nameOf("a"))
      yield* settle
      put("b", "b1")
      yield* settle
      assert.deepStrictEqual([seen, reading.pollUnsafe()], [["a1", "b1"], undefined])
      broker.terminate(nameOf("b"))
      yield* Fiber.join(reading)
    }))

  it.effect("the limit of 50,000 queued messages is shared among partitions, including added ones", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(nameOf("b"), 1)
      yield* consume({
        topic: [text("a"), text("b")],
        receiverQueueSize: 30_000,
        partitionUpdateInterval: "1 minute"
      })
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [25_000, 25_000])
      broker.createPartitionedTopic(nameOf("b"), 5)
      yield* TestClock.adjust("1 minute")
      yield* settle
      assert.deepStrictEqual(flowsOf(broker).slice(2), [8_333, 8_333, 8_333, 8_333])
    }))
})
