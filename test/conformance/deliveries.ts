/**
 * Deliveries that aren't plain sailing, on both brokers: consumers that come and go, chunks that lie on the topic twice
 * or apart, acknowledgements in the middle of something, subscriptions without a cursor.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope, Stream } from "effect"
import { Consumer, type MessageId, Producer } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import {
  allAcked,
  bytesTopic,
  idOf,
  needs,
  noise,
  nothingFor,
  rawProducer,
  receiveN,
  testOn,
  textTopic,
  topicName
} from "./support.ts"

const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))

/** At rest the broker has the window, but for what is too little to be given back. */
const permitsBack = (broker: Broker, topic: string, window: number, subscription = "s") =>
  eventually(
    "permits",
    () => broker.permits(topic, subscription),
    (n) => n > window - Math.max(1, window >> 1) && n <= window
  )

export const deliveries = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    // ---- consumers that come and go --------------------------------------------------------------------------------

    test("failover: the standby gets the unacknowledged and new messages when the active one leaves", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "failover" } as const
        const scopes = [yield* Scope.make(), yield* Scope.make()]
        const consumers = yield* Effect.forEach(
          ["a", "b"],
          (consumerName, i) => Consumer.make({ ...options, consumerName }).pipe(Scope.provide(scopes[i]))
        )
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(4))
        // Which one is active is the broker's choice.
        const winner = yield* Effect.raceFirst(
          Effect.as(consumers[0].receive, 0),
          Effect.as(consumers[1].receive, 1)
        ).pipe(Effect.timeout("20 seconds"))
        yield* nothingFor(consumers[1 - winner], 200)
        yield* consumers[winner].ack(yield* consumers[winner].receive)
        yield* Scope.close(scopes[winner], Exit.void)
        yield* producer.send("4")
        assert.deepStrictEqual(values(yield* receiveN(consumers[1 - winner], 4)), ["0", "2", "3", "4"])
        yield* Scope.close(scopes[1 - winner], Exit.void)
      }))

    test("shared: two consumers get each chunked message whole and once", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0", "a Shared subscription spreads the chunks of a message")
        const topic = bytesTopic()
        // With permits this short, the broker loses its way in about one run of eight, and has to be helped.
        const options = {
          topic,
          subscription: "s",
          type: "shared",
          receiverQueueSize: 5,
          chunks: { stallTimeout: 300 }
        } as const
        const consumers = [yield* Consumer.make(options), yield* Consumer.make(options)]
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
        const sent = Array.from({ length: 10 }, () => noise(400))
        const got: Array<string> = []
        yield* Effect.forEach(
          consumers,
          (consumer) =>
            Effect.forkScoped(
              consumer.run((message) => Effect.sync(() => got.push(Buffer.from(message.value).toString("hex"))))
            )
        )
        yield* Effect.forEach(sent, (value) => producer.send(value))
        yield* eventually("messages", async () => got.length, (n) => n >= 10)
        assert.deepStrictEqual([...got].sort(), sent.map((value) => value.toString("hex")).sort())
        yield* Effect.forEach(consumers, (consumer) => consumer.flushAcks)
        yield* allAcked(broker, topic.name)
      }))

    test("keyShared: chunked messages arrive whole, and a key or ordering key stays on one consumer", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const options = { topic, subscription: "s", type: "keyShared", receiverQueueSize: 100 } as const
        const consumers = [
          yield* Consumer.make(options),
          yield* Consumer.make(options),
          yield* Consumer.make(options)
        ]
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
        const got: Array<readonly [consumer: number, key: string | undefined, size: number]> = []
        yield* Effect.forEach(
          consumers,
          (consumer, i) =>
            Effect.forkScoped(consumer.run((message) =>
              Effect.sync(() => {
                const key = message.orderingKey === undefined ? message.key : String(message.orderingKey)
                got.push([i, key, message.value.length])
              })
            ))
        )
        for (let i = 0; i < 30; i++) {
          yield* producer.send(noise(399), {
            ...(i % 3 === 1 ? { key: `k${i % 10}` } : undefined),
            ...(i % 3 === 2 ? { key: `x${i}`, orderingKey: Buffer.from(`o${i % 5}`) } : undefined)
          })
        }
        yield* eventually("messages", async () => got.length, (n) => n >= 30)
        assert.strictEqual(got.length, 30)
        const owners = new Map<string, number>()
        for (const [consumer, key, size] of got) {
          assert.strictEqual(size, 399)
          if (key === undefined) continue
          assert.strictEqual(owners.get(key) ?? consumer, consumer, key)
          owners.set(key, consumer)
        }
        assert.isAbove(new Set(got.map(([consumer]) => consumer)).size, 1)
      }))

    test("chunked messages that were sent with no consumer connected arrive later", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const options = { topic, subscription: "s", type: "shared" } as const
        yield* Effect.scoped(Consumer.make(options))
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
        const sent = Array.from({ length: 10 }, () => noise(350))
        yield* Effect.forEach(sent, (value) => producer.send(value))
        const consumer = yield* Consumer.make({ ...options, receiverQueueSize: 4 })
        const messages = yield* receiveN(consumer, 10)
        messages.forEach((message, i) => assert.isTrue(sent[i].equals(message.value)))
        yield* consumer.ackAll(messages)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("unsubscribing deletes the subscription, and closes the consumer", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const other = yield* Consumer.make({ topic, subscription: "other" })
        assert.deepStrictEqual([...(yield* Effect.promise(() => broker.subscriptions(topic.name)))].sort(), [
          "other",
          "s"
        ])
        yield* consumer.unsubscribe
        assert.deepStrictEqual(yield* Effect.promise(() => broker.subscriptions(topic.name)), ["other"])
        assert.strictEqual((yield* Effect.flip(consumer.receive)).reason._tag, "AlreadyClosedError")
        const producer = yield* Producer.make({ topic })
        yield* producer.send("a")
        assert.strictEqual((yield* other.receive).value, "a")
      }))

    // ---- chunks that lie on the topic twice, or apart ----------------------------------------------------------------

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: resent chunks leave no ack hole`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type, receiverQueueSize: 10 })
          const raw = yield* rawProducer(broker, topic.name)
          for (const id of [0, 1, 0, 1, 1, 2]) yield* raw.chunk("u", id, ["a", "b", "c"])
          const [message] = yield* receiveN(consumer, 1)
          assert.strictEqual(message.value, "abc")
          yield* consumer.ack(message)
          yield* consumer.flushAcks
          yield* allAcked(broker, topic.name)
          yield* permitsBack(broker, topic.name, 10)
        }))
    }

    test("duplicate chunks that arrive after the acknowledgement leave no ack hole", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        // Until they expire, the copies may be the equal beginning of another message.
        const chunks = { expireIncompleteAfter: "2 seconds", cleanupInterval: "200 millis" } as const
        const consumer = yield* Consumer.make({ topic, subscription: "s", chunks })
        const raw = yield* rawProducer(broker, topic.name)
        for (const id of [0, 1, 2]) yield* raw.chunk("u", id, ["a", "b", "c"])
        yield* consumer.ack((yield* receiveN(consumer, 1))[0])
        for (const id of [0, 1]) yield* raw.chunk("u", id, ["a", "b", "c"])
        yield* raw.plain("next")
        yield* consumer.ack((yield* receiveN(consumer, 1))[0])
        yield* allAcked(broker, topic.name)
      }))

    test("orphan chunks don't block later messages, and their permits are returned", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 10 })
        const raw = yield* rawProducer(broker, topic.name)
        for (let n = 0; n < 30; n++) yield* raw.chunk(`orphan${n}`, 1, ["a", "b"])
        yield* raw.plain("good")
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), ["good"])
        yield* permitsBack(broker, topic.name, 10)
      }))

    test("a chunked message split over two ledgers by an unload arrives whole, and is fully acknowledged", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const parts = ["a", "b", "c", "d"]
        yield* Effect.scoped(Effect.gen(function*() {
          const raw = yield* rawProducer(broker, topic.name)
          for (const id of [0, 1]) yield* raw.chunk("u", id, parts)
        }))
        yield* Effect.promise(() => broker.unload(topic.name))
        // It takes a moment until the broker has the topic again; the consumer's return shows that it has.
        yield* eventually(
          "clients",
          () => broker.clients(topic.name).catch(() => ({ consumers: 0 })),
          ({ consumers }) => consumers === 1
        )
        const raw = yield* rawProducer(broker, topic.name)
        for (const id of [2, 3]) {
          yield* raw.chunk("u", id, parts)
        }
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.value, "abcd")
        const [first, , , last] = message.messageId.chunks!
        assert.notStrictEqual(first.ledgerId, last.ledgerId)
        yield* consumer.ack(message)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("ackCumulative past an incomplete chunked message doesn't lose it", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const raw = yield* Effect.andThen(
          Effect.scoped(Consumer.make({ topic, subscription: "s" })),
          rawProducer(broker, topic.name)
        )
        const held = ["h0", "h1"]
        const consume = Consumer.make({ topic, subscription: "s" })
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* consume
          yield* raw.plain("before")
          yield* raw.chunk("held", 0, held)
          yield* raw.plain("between")
          for (const id of [0, 1]) {
            yield* raw.chunk("whole", id, ["w0", "w1"])
          }
          const messages = yield* receiveN(consumer, 3)
          assert.deepStrictEqual(values(messages), ["before", "between", "w0w1"])
          yield* consumer.ackCumulative(messages[2])
          yield* consumer.flushAcks
          yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 1)
        }))
        yield* raw.chunk("held", 1, held)
        const consumer = yield* consume
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.value, "h0h1")
        yield* consumer.ackCumulative(message)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("ackCumulative between the chunks of a complete, unacknowledged message doesn't lose it", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consume = Consumer.make({ topic, subscription: "s" })
        const raw = yield* Effect.andThen(Effect.scoped(consume), rawProducer(broker, topic.name))
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* consume
          yield* raw.chunk("whole", 0, ["w0", "w1"])
          yield* raw.plain("between")
          yield* raw.chunk("whole", 1, ["w0", "w1"])
          yield* raw.plain("behind")
          const messages = yield* receiveN(consumer, 3)
          assert.deepStrictEqual(values(messages), ["between", "w0w1", "behind"])
          yield* consumer.ackCumulative(messages[0])
        }))
        const consumer = yield* consume
        const left = yield* receiveN(consumer, 2)
        assert.deepStrictEqual(values(left), ["w0w1", "behind"])
        yield* consumer.ackCumulative(left[1])
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("a message of twenty chunks passes a receiver queue of one", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", receiverQueueSize: 1 })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
        yield* producer.send(noise(2000))
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.numBrokerMessages, 20)
        yield* permitsBack(broker, topic.name, 1)
      }))

    // ---- acknowledgements in the middle of something -----------------------------------------------------------------

    test("a batch is acknowledged once cumulative and individual acks cover all its messages", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic })
        for (let n = 0; n < 4; n++) yield* producer.sendAll(numbers(10, n * 10))
        const messages = yield* receiveN(consumer, 40)
        assert.deepStrictEqual(messages.map((message) => message.messageId.batchIndex), [
          ...[...numbers(10), ...numbers(10), ...numbers(10), ...numbers(10)].map(Number)
        ])
        const backlogAfter = (settled: Effect.Effect<void, unknown>, expected: number) =>
          Effect.andThen(
            Effect.andThen(settled, consumer.flushAcks),
            eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === expected)
          )
        yield* backlogAfter(consumer.ackCumulative(messages[8]), 4)
        yield* backlogAfter(consumer.ackCumulative(messages[14]), 3)
        yield* backlogAfter(consumer.ackAll(messages.slice(15, 20)), 2)
        yield* backlogAfter(consumer.ackCumulative(messages[39]), 0)
        assert.strictEqual(yield* Effect.promise(() => broker.ackHoles(topic.name, "s")), 0)
      }))

    test("exclusive: a nack of a chunked message redelivers everything once, with correct permits", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: 10,
          nackDelay: "100 millis"
        })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        const sent = [noise(5000), noise(10), noise(4000)]
        yield* Effect.forEach(sent, (value) => producer.send(value))
        const [first] = yield* receiveN(consumer, 1)
        yield* consumer.nack(first)
        yield* Effect.sleep("300 millis")
        const messages = yield* receiveN(consumer, 3)
        messages.forEach((message, i) => assert.isTrue(sent[i].equals(message.value), `message ${i}`))
        yield* nothingFor(consumer, 200)
        yield* consumer.ackAll(messages)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
        yield* permitsBack(broker, topic.name, 10)
      }))

    test("what is acknowledged while a topic is unloaded stays acknowledged", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", ackGrouping: { maxDelay: "1 hour" } })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(6))
        const messages = yield* receiveN(consumer, 4)
        const unloading = yield* Effect.forkScoped(Effect.promise(() => broker.unload(topic.name)))
        yield* consumer.ackAll(messages)
        yield* Fiber.join(unloading)
        // What is written to a broker that has let the topic go is lost: the consumer has to have heard of it.
        yield* eventually(
          "clients",
          () => broker.clients(topic.name).catch(() => ({ consumers: 0 })),
          ({ consumers }) => consumers === 1
        )
        // Some of 4 and 5 may have been queued before; in the end only they are left.
        const left = new Set<string>()
        while (left.size < 2) {
          const [message] = yield* receiveN(consumer, 1)
          left.add(message.value)
          yield* consumer.ack(message)
        }
        assert.deepStrictEqual([...left].sort(), ["4", "5"])
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    // ---- subscriptions without a cursor ------------------------------------------------------------------------------

    test("a non-durable consumer resumes after its last message on an unload, also within a batch", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        // Without a durable subscription the broker may trim the messages at the unload.
        const producer = yield* Producer.make({ topic, initialSubscription: "keeper" })
        yield* producer.sendAll(["a", "b", "c"])
        yield* producer.sendAll(["d", "e"])
        const options = { topic, durable: false, initialPosition: "earliest", receiverQueueSize: 10 } as const
        const fresh = yield* Consumer.make({ ...options, subscription: "fresh" })
        const taking = yield* Consumer.make({ ...options, subscription: "taking" })
        assert.deepStrictEqual(values(yield* receiveN(taking, 2)), ["a", "b"])
        // The queues are full of what comes again.
        yield* Effect.sleep("200 millis")
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* eventually(
          "clients",
          () => broker.clients(topic.name).catch(() => ({ consumers: 0 })),
          ({ consumers }) => consumers === 2
        )
        yield* producer.send("f")
        assert.deepStrictEqual(values(yield* receiveN(taking, 4)), ["c", "d", "e", "f"])
        assert.deepStrictEqual(values(yield* receiveN(fresh, 6)), ["a", "b", "c", "d", "e", "f"])
        yield* nothingFor(taking, 200)
        yield* permitsBack(broker, topic.name, 10, "taking")
      }))

    test("startAfter works with a batched message, a chunked message and the last message", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const producer = yield* Producer.make({ topic, sending: "auto" })
        const batch = yield* producer.sendAll(["a", "b", "c"].map((value) => Buffer.from(value)))
        const chunked = yield* producer.send(noise(6 * 1024 * 1024))
        const last = yield* producer.send(Buffer.from("last"))
        const after = (startAfter: MessageId.MessageId, subscription: string) =>
          Consumer.make({ topic, subscription, durable: false, startAfter })
        const behindB = yield* after(idOf(batch[1]), "behind-b")
        const [c, large] = yield* receiveN(behindB, 2)
        assert.deepStrictEqual([String(Buffer.from(c.value)), large.isChunked], ["c", true])
        const behindChunks = yield* after(idOf(chunked), "behind-chunks")
        assert.strictEqual(String(Buffer.from((yield* receiveN(behindChunks, 1))[0].value)), "last")
        const behindAll = yield* after(idOf(last), "behind-all")
        yield* producer.send(Buffer.from("new"))
        assert.strictEqual(String(Buffer.from((yield* receiveN(behindAll, 1))[0].value)), "new")
      }))

    test("a non-durable consumer gets a nacked message again", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(["a", "b"])
        const consumer = yield* Consumer.make({
          topic,
          subscription: "r",
          durable: false,
          initialPosition: "earliest",
          nackDelay: "100 millis"
        })
        const [a, b] = yield* receiveN(consumer, 2)
        yield* consumer.ack(a)
        yield* consumer.nack(b)
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), ["b"])
        yield* nothingFor(consumer, 200)
      }))

    // ---- sizes -------------------------------------------------------------------------------------------------------

    test("a message with twenty thousand properties arrives", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic })
        const properties = Object.fromEntries(Array.from({ length: 20_000 }, (_, i) => [`key_${i}`, `value-${i}`]))
        yield* producer.send("many", { properties })
        assert.deepStrictEqual((yield* receiveN(consumer, 1))[0].properties, properties)
      }))

    test("a partitioned topic's messages come from all partitions through one stream, and each partition ends", (broker) =>
      Effect.gen(function*() {
        const name = topicName()
        const topic = { ...textTopic(), name }
        yield* Effect.promise(() => broker.createPartitionedTopic(name, 3))
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(30))
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          initialPosition: "earliest",
          ackGrouping: { maxDelay: 0 }
        })
        for (let i = 0; i < 3; i++) yield* Effect.promise(() => broker.terminate(`${name}-partition-${i}`))
        const seen: Array<string> = []
        yield* consumer.messages.pipe(
          Stream.runForEach((message) => {
            seen.push(message.value)
            return consumer.ack(message)
          }),
          Effect.timeout("20 seconds")
        )
        assert.deepStrictEqual([...seen].sort(), [...numbers(30)].sort())
      }))
  })
