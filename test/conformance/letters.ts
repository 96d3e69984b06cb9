/**
 * Dead letters and retry letters, on both brokers: what has been delivered too often, or is put off, arrives on the
 * other topic whole, with where it came from, and is acknowledged on its own; whatever it travelled as.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Schema, Scope } from "effect"
import { Codec, Consumer, type Message, Producer, Telemetry, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { allAcked, bytesTopic, idOf, noise, nothingFor, rawProducer, receiveN, testOn, textTopic } from "./support.ts"

const bytesOf = (topic: string) => Topic.make(topic, { codec: Codec.bytes })
const textOf = (topic: string) => Topic.make(topic, { codec: Codec.string })

const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

const sorted = (texts: ReadonlyArray<string>) => [...texts].sort()

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`.padStart(4, "0"))

/** Asks again for each of so many messages; gives what came, in order. */
const nackN = Effect.fnUntraced(function*<A>(consumer: Consumer.Consumer<A>, count: number) {
  const seen: Array<Message.Message<A>> = []
  for (let i = 0; i < count; i++) {
    const message = yield* consumer.receive.pipe(Effect.timeout("30 seconds"))
    seen.push(message)
    yield* consumer.nack(message)
  }
  return seen
})

const size = 5 * 1024 * 1024
const shared = { subscription: "s", type: "shared", initialPosition: "earliest", nackDelay: "100 millis" } as const
const sent = { key: "chunk-key", properties: { a: "b", "ü": "ß" }, eventTime: 1_700_000_000_000 }

export const letters = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker, 180_000)

    // ---- dead letters ----------------------------------------------------------------------------------------------

    for (
      const { bytes, kind, title } of [
        { kind: "plain", bytes: [200 * 1024], title: "plain" },
        { kind: "chunked", bytes: [3 * size, 3 * size, 3 * size], title: "chunked" }
      ] as const
    ) {
      test(`${title}: messages redelivered too often are dead-lettered intact, with their origin`, (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, ...shared, deadLetter: { maxRedeliverCount: 2 } })
          const dead = yield* Consumer.make({ topic: bytesOf(`${topic.name}-s-DLQ`), subscription: "dead" })
          const producer = yield* Producer.make({ topic, sending: "auto" })
          const payloads = bytes.map((length) => noise(length))
          const ids: Array<string> = []
          for (const payload of payloads) {
            ids.push(idOf(yield* producer.send(payload, { ...sent, orderingKey: Uint8Array.of(1, 255) })).toString())
          }
          const seen = yield* nackN(consumer, 3 * payloads.length)
          for (const id of ids) {
            const counts = seen.filter(({ messageId }) => messageId.toString() === id)
            assert.deepStrictEqual(counts.map(({ redeliveryCount }) => redeliveryCount), [0, 1, 2])
          }
          const letters = yield* receiveN(dead, payloads.length)
          for (const letter of letters) {
            const from = ids.indexOf(letter.properties.ORIGIN_MESSAGE_ID)
            assert.isTrue(Buffer.from(payloads[from]).equals(letter.value))
            assert.strictEqual(letter.isChunked, kind === "chunked")
            assert.strictEqual(letter.key, "chunk-key")
            assert.deepStrictEqual([...letter.orderingKey!], [1, 255])
            assert.strictEqual(letter.eventTime, sent.eventTime)
            assert.deepStrictEqual(letter.properties, {
              ...sent.properties,
              REAL_TOPIC: topic.name,
              REAL_SUBSCRIPTION: "s",
              DEAD_LETTER_REASON: "redelivered",
              ORIGIN_MESSAGE_ID: ids[from],
              ORIGIN_MESSAGE_IDY_TIME: ids[from]
            })
          }
          assert.strictEqual(new Set(letters.map((letter) => letter.properties.ORIGIN_MESSAGE_ID)).size, ids.length)
          yield* allAcked(broker, topic.name)
          yield* nothingFor(dead, 500)
          yield* nothingFor(consumer, 100)
        }))
    }

    for (const batchIndexAck of [false, true]) {
      test(
        `one message of a batch goes to the dead letter topic, the others don't, ${
          batchIndexAck ? "acknowledged one by one" : "acknowledged together"
        }`,
        (broker) =>
          Effect.gen(function*() {
            const topic = textTopic()
            const consumer = yield* Consumer.make({
              topic,
              ...shared,
              batchIndexAck,
              deadLetter: { maxRedeliverCount: 2 }
            })
            const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
            const producer = yield* Producer.make({ topic, batching: { mixKeys: true } })
            const receipts = yield* producer.sendAll(["a", "b", "c"], (value) => ({ key: value }))
            const seen: Array<string> = []
            while (seen.filter((value) => value === "b").length < 3) {
              const message = yield* consumer.receive.pipe(Effect.timeout("30 seconds"))
              seen.push(message.value)
              yield* message.value === "b" ? consumer.nack(message) : consumer.ack(message)
            }
            const letter = yield* dead.receive
            assert.deepStrictEqual([letter.value, letter.key], ["b", "b"])
            assert.strictEqual(letter.properties.ORIGIN_MESSAGE_ID, idOf(receipts[1]).toString())
            assert.strictEqual(letter.messageId.batchIndex, -1)
            // A batch that isn't acknowledged bit by bit comes again as a whole.
            const rest = yield* Effect.forever(Effect.flatMap(consumer.receive, (message) => {
              seen.push(message.value)
              return consumer.ack(message)
            })).pipe(Effect.timeoutOption("500 millis"))
            assert.strictEqual(rest._tag, "None")
            if (batchIndexAck) assert.deepStrictEqual(sorted(seen), ["a", "b", "b", "b", "c"])
            yield* allAcked(broker, topic.name)
            yield* nothingFor(dead, 300)
          })
      )
    }

    test("100 messages are each delivered maxRedeliverCount + 1 times, then dead-lettered once", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, ...shared, deadLetter: { maxRedeliverCount: 3 } })
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(100))
        const seen = yield* nackN(consumer, 400)
        assert.deepStrictEqual(sorted(values(seen)), numbers(100).flatMap((value) => [value, value, value, value]))
        assert.deepStrictEqual(sorted(values(yield* receiveN(dead, 100))), numbers(100))
        yield* allAcked(broker, topic.name)
        yield* nothingFor(dead, 500)
        yield* nothingFor(consumer, 100)
      }))

    test("redeliverUnacknowledged delivers maxRedeliverCount + 1 times, then dead-letters once", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, ...shared, deadLetter: { maxRedeliverCount: 2 } })
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(100))
        for (let round = 0; round < 3; round++) {
          const seen = yield* receiveN(consumer, 100)
          assert.deepStrictEqual(sorted(values(seen)), numbers(100))
          yield* consumer.redeliverUnacknowledged
        }
        assert.deepStrictEqual(sorted(values(yield* receiveN(dead, 100))), numbers(100))
        yield* allAcked(broker, topic.name)
        yield* nothingFor(dead, 500)
        yield* nothingFor(consumer, 100)
      }))

    test("the ack timeout dead-letters plain and chunked messages once, after the last redelivery", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          nackDelay: "1 minute",
          ackTimeout: "1 second",
          deadLetter: { maxRedeliverCount: 1 }
        })
        const dead = yield* Consumer.make({ topic: bytesOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 4096 })
        const payloads = Array.from({ length: 20 }, (_, i) => noise(i % 2 === 0 ? 100 : 10_240))
        yield* Effect.forEach(payloads, (payload, i) => producer.send(payload, { key: String(i) }))
        const seen = yield* receiveN(consumer, 40)
        // Too late: these are asked for already, or on their way.
        yield* Effect.sleep("1200 millis")
        for (const message of seen.slice(20)) yield* consumer.nack(message)
        const letters = yield* receiveN(dead, 20)
        assert.strictEqual(new Set(letters.map((letter) => letter.key)).size, 20)
        for (const letter of letters) assert.isTrue(Buffer.from(payloads[Number(letter.key)]).equals(letter.value))
        yield* allAcked(broker, topic.name)
        yield* nothingFor(dead, 300)
        yield* nothingFor(consumer, 100)
      }))

    test("with three consumers on one subscription each message is dead-lettered once", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = {
          topic,
          ...shared,
          consumerName: "same",
          deadLetter: { maxRedeliverCount: 1, topic: `${topic.name}-D` }
        }
        const consumers = [
          yield* Consumer.make(options),
          yield* Consumer.make(options),
          yield* Consumer.make(options)
        ]
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-D`), subscription: "dead" })
        let received = 0
        for (const consumer of consumers) {
          yield* Effect.forkScoped(Effect.forever(Effect.flatMap(consumer.receive, (message) => {
            received++
            return consumer.nack(message)
          })))
        }
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(10))
        assert.deepStrictEqual(sorted(values(yield* receiveN(dead, 10))), numbers(10))
        yield* nothingFor(dead, 1000)
        assert.strictEqual(received, 20)
        yield* allAcked(broker, topic.name)
      }))

    test("a message that was only prefetched is not dead-lettered, however often consumers left", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(["a", "b"])
        const options = { topic, ...shared, ackTimeout: "1 second", deadLetter: { maxRedeliverCount: 1 } } as const
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        // Brokers count what a consumer that went away had not taken.
        for (let i = 0; i < 4; i++) {
          yield* Effect.scoped(Effect.andThen(
            Consumer.make(options),
            eventually("delivered", () => broker.permits(topic.name, "s"), (permits) => permits < 1000)
          ))
        }
        const consumer = yield* Consumer.make(options)
        yield* Effect.sleep("2500 millis")
        yield* nothingFor(dead, 100)
        const messages = yield* receiveN(consumer, 2)
        assert.deepStrictEqual(sorted(values(messages)), ["a", "b"])
        yield* consumer.ackAll(messages)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
        yield* nothingFor(dead, 300)
      }))

    test("the acknowledged messages of a batch are not dead-lettered", (broker) =>
      Effect.gen(function*() {
        if (!(yield* Effect.promise(() => broker.takesBatchIndexAcks()))) return
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          batchIndexAck: true,
          ackTimeout: "1 second",
          deadLetter: { maxRedeliverCount: 3 }
        })
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(numbers(5))
        let deliveries = 0
        while (deliveries < 11) {
          const message = yield* consumer.receive.pipe(Effect.timeout("20 seconds"))
          deliveries++
          const isKept = message.messageId.batchIndex === 1 || message.messageId.batchIndex === 2
          if (!isKept || message.redeliveryCount === 3) yield* consumer.ack(message)
        }
        yield* consumer.flushAcks
        yield* nothingFor(consumer, 1500)
        yield* nothingFor(dead, 100)
        yield* allAcked(broker, topic.name)
      }))

    test("a terminated dead letter topic loses nothing, and dead-lettering resumes once it is back", (broker) =>
      Effect.gen(function*() {
        const events: Array<Telemetry.Event> = []
        const topic = textTopic()
        const deadTopic = `${topic.name}-s-DLQ`
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          deadLetter: { maxRedeliverCount: 1, initialSubscription: "dead" }
        }).pipe(Effect.provideService(Telemetry.Telemetry, (event) => void events.push(event)))
        const ofKind = (tag: Telemetry.Event["_tag"]) => events.filter((event) => event._tag === tag).length
        const producer = yield* Producer.make({ topic, batching: false })
        const good: Array<string> = []
        yield* Effect.forkScoped(Effect.forever(Effect.flatMap(consumer.receive, (message) => {
          if (message.value.startsWith("bad")) return consumer.nack(message)
          good.push(message.value)
          return consumer.ack(message)
        })))
        yield* producer.send("bad 0")
        yield* eventually("first letter", async () => ofKind("ConsumerDeadLettered"), (n) => n === 1)
        yield* Effect.promise(() => broker.terminate(deadTopic))
        yield* producer.sendAll(["bad 1", "good 1", "bad 2", "good 2"])
        yield* eventually("failures", async () => ofKind("ConsumerLetterFailed"), (n) => n >= 4)
        assert.deepStrictEqual(good, ["good 1", "good 2"])
        assert.strictEqual(ofKind("ConsumerDeadLettered"), 1)
        assert.isAbove(yield* Effect.promise(() => broker.backlog(topic.name, "s")), 0)
        assert.isAtMost((yield* Effect.promise(() => broker.clients(deadTopic))).producers, 1)
        yield* Effect.promise(() => broker.deleteTopic(deadTopic))
        yield* eventually("letters", async () => ofKind("ConsumerDeadLettered"), (n) => n === 3)
        const dead = yield* Consumer.make({ topic: textOf(deadTopic), subscription: "dead" })
        assert.deepStrictEqual(sorted(values(yield* receiveN(dead, 2))), ["bad 1", "bad 2"])
        yield* allAcked(broker, topic.name)
        assert.strictEqual((yield* Effect.promise(() => broker.clients(deadTopic))).producers, 1)
      }))

    test("a dead letter keeps its schema, or has none if the dead letter topic has another", () =>
      Effect.gen(function*() {
        const Order = Schema.Struct({ id: Schema.String })
        const topic = Topic.make(textTopic().name, { codec: Codec.json(Order) })
        const producer = yield* Producer.make({ topic })
        for (const isOther of [false, true]) {
          const deadTopic = `${topic.name}-D-${isOther}`
          if (isOther) yield* Producer.make({ topic: Topic.make(deadTopic, { codec: Codec.int64 }) })
          const subscription = `s-${isOther}`
          const consumer = yield* Consumer.make({
            topic,
            ...shared,
            subscription,
            deadLetter: { maxRedeliverCount: 1, topic: deadTopic, initialSubscription: "dead" }
          })
          yield* producer.send({ id: "a" })
          const [message] = yield* receiveN(consumer, 1)
          yield* consumer.deadLetter(message)
          const dead = yield* Consumer.make({ topic: bytesOf(deadTopic), subscription: "dead" })
          const letter = yield* dead.receive
          assert.deepStrictEqual(Buffer.from(letter.value).toString(), `{"id":"a"}`)
          assert.strictEqual(letter.schemaVersion === undefined, isOther)
        }
      }))

    test("a dead letter has its message's schema whatever the consumer's codec, also after a retry", (broker) =>
      Effect.gen(function*() {
        const { name } = textTopic()
        const consumer = yield* Consumer.make({
          topic: bytesOf(name),
          ...shared,
          deadLetter: { maxRedeliverCount: 1, topic: `${name}-D`, retryTopic: true, initialSubscription: "dead" }
        })
        const old = { id: Schema.String }
        for (const [i, fields] of [old, { ...old, note: Schema.optionalKey(Schema.String) }].entries()) {
          const codec = Codec.json(Schema.Struct(fields), { name: "Order" })
          const producer = yield* Producer.make({ topic: Topic.make(name, { codec }) })
          for (const way of ["now", "later"]) yield* producer.send({ id: `${i} ${way}` })
        }
        for (const message of yield* receiveN(consumer, 4)) {
          const isLater = Buffer.from(message.value).includes("later")
          yield* isLater ? consumer.reconsumeLater(message, 0) : consumer.deadLetter(message)
        }
        for (const message of yield* receiveN(consumer, 2)) yield* consumer.deadLetter(message)
        const dead = yield* Consumer.make({ topic: bytesOf(`${name}-D`), subscription: "dead" })
        const versions = new Map<string, Set<string>>()
        for (const { schemaVersion, value } of yield* receiveN(dead, 4)) {
          const version = Buffer.from(schemaVersion!).toString("hex")
          const { id } = JSON.parse(Buffer.from(value).toString())
          versions.set(version, new Set([...versions.get(version) ?? [], id[0]]))
        }
        assert.deepStrictEqual([...versions.values()].map((ids) => [...ids]).sort(), [["0"], ["1"]])
        yield* allAcked(broker, name)
      }))

    test("1000 messages are dead-lettered without a stall under a limit of 100 unacknowledged", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        if (!(yield* Effect.promise(() => broker.limitUnacked(topic.name, 100)))) return
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          nackDelay: 50,
          deadLetter: { maxRedeliverCount: 3 }
        })
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(1000))
        yield* nackN(consumer, 4000)
        assert.deepStrictEqual(sorted(values(yield* receiveN(dead, 1000))), numbers(1000))
        yield* allAcked(broker, topic.name)
        yield* nothingFor(dead, 300)
        yield* nothingFor(consumer, 100)
      }))

    test("no plain or chunked dead letter is lost while both topics are repeatedly unloaded", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const deadTopic = `${topic.name}-s-DLQ`
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          receiverQueueSize: 50,
          chunks: { stallTimeout: 300 },
          deadLetter: { maxRedeliverCount: 1 }
        })
        const dead = yield* Consumer.make({ topic: bytesOf(deadTopic), subscription: "dead" })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 20_000 })
        const payloads = Array.from({ length: 60 }, (_, i) => noise(i % 3 === 0 ? 100_000 : 100))
        yield* Effect.forEach(payloads, (payload, i) => producer.send(payload, { key: String(i) }), {
          concurrency: "unbounded"
        })
        yield* Effect.forkScoped(Effect.forever(Effect.flatMap(consumer.receive, (message) => consumer.nack(message))))
        const moving = yield* Effect.forkScoped(Effect.forEach(
          [topic.name, deadTopic, topic.name, deadTopic, topic.name, deadTopic],
          (name) => Effect.delay(Effect.promise(() => broker.unload(name)), "400 millis")
        ))
        const keys = new Set<string>()
        while (keys.size < payloads.length) {
          const letter = yield* dead.receive.pipe(Effect.timeout("30 seconds"))
          assert.isTrue(Buffer.from(payloads[Number(letter.key)]).equals(letter.value))
          keys.add(letter.key!)
          yield* dead.ack(letter)
        }
        yield* Fiber.join(moving)
        yield* allAcked(broker, topic.name)
      }))

    test("initialSubscription retains dead letters, and their producer closes with the consumer", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const deadTopic = `${topic.name}-s-DLQ`
        const scope = yield* Scope.make()
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          deadLetter: { maxRedeliverCount: 1, initialSubscription: "init-sub" }
        }).pipe(Scope.provide(scope))
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(20))
        yield* nackN(consumer, 40)
        yield* eventually("letters", () => broker.backlog(deadTopic, "init-sub").catch(() => 0), (n) => n === 20)
        assert.deepStrictEqual(yield* Effect.promise(() => broker.subscriptions(deadTopic)), ["init-sub"])
        yield* Scope.close(scope, Exit.void)
        yield* eventually("producers", () => broker.clients(deadTopic), ({ producers }) => producers === 0)
        const dead = yield* Consumer.make({ topic: textOf(deadTopic), subscription: "init-sub" })
        assert.deepStrictEqual(sorted(values(yield* receiveN(dead, 20))), numbers(20))
      }))

    test("a partitioned topic has one dead letter topic, named without the partition", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
        const consumer = yield* Consumer.make({ topic, ...shared, deadLetter: { maxRedeliverCount: 1 } })
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(10), (value) => ({ key: value }))
        yield* nackN(consumer, 20)
        const letters = yield* receiveN(dead, 10)
        assert.deepStrictEqual(sorted(values(letters)), numbers(10))
        for (const letter of letters) assert.strictEqual(letter.properties.REAL_TOPIC, topic.name)
        yield* allAcked(broker, `${topic.name}-partition-0`)
        yield* allAcked(broker, `${topic.name}-partition-1`)
      }))

    test("undecodable messages and those that a handler gives up on are dead-lettered at once", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic: Topic.make(topic.name, { codec: Codec.nullable(Codec.string) }),
          subscription: "s",
          onUndecodable: "deadLetter",
          deadLetter: { topic: `${topic.name}-D` }
        })
        const dead = yield* Consumer.make({
          topic: Topic.make(`${topic.name}-D`, { codec: Codec.nullable(Codec.bytes) }),
          subscription: "dead"
        })
        const producer = yield* Producer.make({ topic: Topic.make(topic.name, { codec: Codec.nullable(Codec.bytes) }) })
        yield* producer.sendAll([Uint8Array.of(0xff), Buffer.from("fine"), null])
        const message = yield* consumer.receive
        assert.strictEqual(message.value, "fine")
        yield* consumer.deadLetter(message, { why: "no such customer" })
        const tombstone = yield* consumer.receive
        assert.strictEqual(tombstone.value, null)
        yield* consumer.deadLetter(tombstone)
        const [undecodable, requested, none] = yield* receiveN(dead, 3)
        assert.deepStrictEqual([...undecodable.value!], [0xff])
        assert.strictEqual(Buffer.from(requested.value!).toString(), "fine")
        assert.strictEqual(requested.properties.why, "no such customer")
        assert.strictEqual(none.value, null)
        yield* allAcked(broker, topic.name)
        const again = yield* Effect.flip(consumer.deadLetter(message))
        assert.strictEqual(again.reason._tag, "NotAllowedError")
      }))

    test("a chunked message that never completes is dead-lettered as it was received", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          chunks: { expireIncompleteAfter: 300, cleanupInterval: 100, onIncomplete: "deadLetter" },
          deadLetter: {},
          // On a busy machine the first chunk would expire before the second is sent.
          startPaused: true
        })
        const dead = yield* Consumer.make({ topic: textOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const raw = yield* rawProducer(broker, topic.name)
        yield* raw.chunk("u", 0, ["aaaa", "bbbb", "cccc"])
        yield* raw.plain("whole")
        yield* raw.chunk("u", 1, ["aaaa", "bbbb", "cccc"])
        yield* consumer.resume
        const whole = yield* consumer.receive
        assert.strictEqual(whole.value, "whole")
        yield* consumer.ack(whole)
        const letter = yield* dead.receive
        assert.strictEqual(letter.value, "aaaabbbb")
        assert.deepInclude(letter.properties, {
          REAL_TOPIC: topic.name,
          INCOMPLETE_REASON: "expired",
          INCOMPLETE_UUID: "u",
          INCOMPLETE_RECEIVED_CHUNKS: "2",
          INCOMPLETE_NUM_CHUNKS: "3",
          INCOMPLETE_CHUNK_IDS: "0-1"
        })
        yield* allAcked(broker, topic.name)
      }))

    // ---- retry letters ---------------------------------------------------------------------------------------------

    test("a chunked message is retried whole twice by reconsumeLater, and then dead-lettered", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          deadLetter: { maxRedeliverCount: 2, retryTopic: true }
        })
        const dead = yield* Consumer.make({ topic: bytesOf(`${topic.name}-s-DLQ`), subscription: "dead" })
        const producer = yield* Producer.make({ topic, sending: "auto" })
        yield* producer.send(noise(200 * 1024))
        yield* Effect.flatMap(consumer.receive, (message) => consumer.reconsumeLater(message, 0))
        const small = yield* consumer.receive.pipe(Effect.timeout("20 seconds"))
        assert.deepStrictEqual([small.value.length, small.isChunked], [200 * 1024, false])
        yield* consumer.ack(small)
        const payload = noise(size + 1_000_000)
        const id = idOf(yield* producer.send(payload, sent)).toString()
        for (const times of [0, 1, 2]) {
          const message = yield* consumer.receive.pipe(Effect.timeout("20 seconds"))
          assert.isTrue(Buffer.from(payload).equals(message.value))
          assert.isTrue(message.isChunked)
          assert.strictEqual(message.topic, times === 0 ? topic.name : `${topic.name}-s-RETRY`)
          assert.strictEqual(message.properties.RECONSUMETIMES, times === 0 ? undefined : String(times))
          assert.strictEqual(message.properties.DELAY_TIME, times === 0 ? undefined : "300")
          assert.strictEqual(message.key, "chunk-key")
          yield* consumer.reconsumeLater(message, "300 millis", { attempt: String(times) })
        }
        const letter = yield* dead.receive
        assert.isTrue(Buffer.from(payload).equals(letter.value))
        assert.strictEqual(letter.key, "chunk-key")
        assert.deepStrictEqual(letter.properties, {
          ...sent.properties,
          REAL_TOPIC: topic.name,
          REAL_SUBSCRIPTION: "s",
          ORIGIN_MESSAGE_ID: id,
          ORIGIN_MESSAGE_IDY_TIME: id,
          DEAD_LETTER_REASON: "reconsumed",
          RECONSUMETIMES: "3",
          DELAY_TIME: "300",
          attempt: "2"
        })
        yield* allAcked(broker, topic.name)
        yield* allAcked(broker, `${topic.name}-s-RETRY`)
        yield* nothingFor(dead, 300)
        yield* nothingFor(consumer, 100)
      }))

    test("reconsumeLater on Exclusive keeps the delay, and retries one message of a batch alone", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          deadLetter: { maxRedeliverCount: 2, retryTopic: true }
        })
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(["a", "b", "c"])
        const [a, b, c] = yield* receiveN(consumer, 3)
        yield* consumer.ackAll([a, c])
        const since = performance.now()
        yield* consumer.reconsumeLater(b, "3 seconds")
        yield* allAcked(broker, topic.name)
        const again = yield* consumer.receive.pipe(Effect.timeout("20 seconds"))
        assert.isAbove(performance.now() - since, 2000)
        assert.strictEqual(again.value, "b")
        const refused = yield* Effect.flip(consumer.ackCumulative(again))
        assert.strictEqual(refused.reason._tag, "NotAllowedError")
        yield* consumer.ack(again)
        yield* consumer.flushAcks
        yield* allAcked(broker, `${topic.name}-s-RETRY`)
      }))

    test("with a terminated retry topic each reconsumeLater fails, and the consumer stays usable", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const retryTopic = `${topic.name}-later`
        const scope = yield* Scope.make()
        const consumer = yield* Consumer.make({
          topic,
          ...shared,
          deadLetter: { maxRedeliverCount: 2, retryTopic }
        }).pipe(Scope.provide(scope))
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(12))
        const messages = yield* receiveN(consumer, 12)
        yield* consumer.reconsumeLater(messages[0], 0)
        const again = yield* consumer.receive.pipe(Effect.timeout("20 seconds"))
        assert.strictEqual(again.topic, retryTopic)
        yield* consumer.ack(again)
        yield* Effect.promise(() => broker.terminate(retryTopic))
        const one = yield* Effect.flip(consumer.reconsumeLater(messages[1], "1 second"))
        assert.strictEqual(one.reason._tag, "TopicTerminatedError")
        const ten = yield* Effect.forEach(
          messages.slice(2),
          (message) => Effect.flip(consumer.reconsumeLater(message, "1 second")),
          { concurrency: "unbounded" }
        )
        for (const error of ten) assert.strictEqual(error.reason._tag, "TopicTerminatedError")
        assert.isAtMost((yield* Effect.promise(() => broker.clients(retryTopic))).producers, 1)
        yield* producer.send("more")
        assert.strictEqual((yield* consumer.receive).value, "more")
        yield* consumer.ackAll(messages)
        yield* Scope.close(scope, Exit.void)
        assert.strictEqual(yield* Effect.promise(() => broker.backlog(topic.name, "s")), 1)
        yield* eventually(
          "clients",
          () => broker.clients(retryTopic),
          ({ consumers, producers }) => consumers === 0 && producers === 0
        )
      }))

    test("reconsumeLater without a retry topic is refused, and the error names the option", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const none = yield* Consumer.make({ topic, subscription: "none" })
        const only = yield* Consumer.make({ topic, ...shared, deadLetter: { maxRedeliverCount: 1 } })
        const producer = yield* Producer.make({ topic })
        yield* producer.send("a")
        const first = yield* Effect.flip(none.reconsumeLater(yield* none.receive, 0))
        const second = yield* Effect.flip(only.reconsumeLater(yield* only.receive, 0))
        for (const error of [first, second]) {
          assert.include(error.message, "set deadLetter.retryTopic")
          assert.strictEqual(error.reason._tag, "NotAllowedError")
        }
      }))

    test("a partitioned topic retries and then dead-letters under custom topic names", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
        const own = { topic: `${topic.name}-dead`, retryTopic: `${topic.name}-later` }
        const consumer = yield* Consumer.make({ topic, ...shared, deadLetter: { maxRedeliverCount: 2, ...own } })
        const dead = yield* Consumer.make({ topic: textOf(own.topic), subscription: "dead" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(50), (value) => ({ key: value }))
        for (let i = 0; i < 150; i++) {
          const message = yield* consumer.receive.pipe(Effect.timeout("20 seconds"))
          yield* consumer.reconsumeLater(message, 0)
        }
        const letters = yield* receiveN(dead, 50)
        assert.deepStrictEqual(sorted(values(letters)), numbers(50))
        for (const { properties } of letters) assert.strictEqual(properties.REAL_TOPIC, topic.name)
        yield* nothingFor(consumer, 300)
        yield* allAcked(broker, `${topic.name}-partition-0`)
        yield* allAcked(broker, `${topic.name}-partition-1`)
        yield* allAcked(broker, own.retryTopic)
      }))
  })
