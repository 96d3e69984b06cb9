/** Writing dead letters and retry messages against an in-memory broker, including failed writes. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Metric, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../src/Codec.ts"
import * as Producer from "../../../src/Producer.ts"
import { pulsar } from "../../../src/Protocol/PulsarApiGenerated.js"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import type { PulsarError } from "../../../src/PulsarError.ts"
import { type Event, Telemetry } from "../../../src/Telemetry.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import {
  acksOf,
  assertAllAcked,
  assertPermits,
  batchBody,
  commandsOf,
  complaintsOf,
  receive,
  redeliveriesOf,
  rest,
  settle,
  stage,
  valuesOf
} from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { clientOf, topicName } from "../../support/memoryClient.ts"

const deadTopic = `${topicName}-s-DLQ`
const retryTopic = `${topicName}-s-RETRY`
const abc = ["aaaa", "bbbb", "cccc"]
const shared = { type: "shared", nackDelay: "1 second", deadLetter: { maxRedeliverCount: 1 } } as const

/** The payload text and properties of a topic's messages. Empty if the topic doesn't exist. */
const lettersOn = (broker: TestBroker.TestBroker, topic = deadTopic) =>
  broker.topics().includes(topic)
    ? broker.entries(topic).map(({ metadata, payload }) => ({
      text: new TextDecoder().decode(payload),
      properties: Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value]))
    }))
    : []

const textsOn = (broker: TestBroker.TestBroker, topic = deadTopic) => lettersOn(broker, topic).map(({ text }) => text)

/** Creates a consumer, and collects its dead letter and retry events. */
const listening = <A, E, R>(effect: Effect.Effect<A, E, R>) => {
  const events: Array<Event> = []
  return Effect.map(
    Effect.provideService(effect, Telemetry, (event) => {
      if (event._tag.includes("Letter") || event._tag.includes("Later")) events.push(event)
    }),
    (consumer) => ({ consumer, events })
  )
}

/** Receives and nacks one message, and lets the nack delay pass. */
const nackOnce = Effect.fnUntraced(function*(consumer: {
  readonly receive: Effect.Effect<any, PulsarError>
  readonly nack: (message: any) => Effect.Effect<void, PulsarError>
}) {
  yield* consumer.nack(yield* consumer.receive)
  yield* TestClock.adjust("1 second")
})

describe("dead letters", () => {
  it.effect("a chunked message is acknowledged only after its dead letter's send receipt", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume(shared)
      for (const id of [0, 1, 2]) chunk("u", id, abc, { partitionKey: "k", orderingKey: Uint8Array.of(1) })
      yield* nackOnce(consumer)
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1, 2]])
      broker.withholdReceipts(deadTopic)
      const last = yield* consumer.receive
      assert.strictEqual(last.redeliveryCount, 1)
      yield* consumer.nack(last)
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(textsOn(broker), ["aaaabbbbcccc"])
      assert.deepStrictEqual(acksOf(broker), [])
      broker.releaseReceipts()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 1, 2] }])
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1, 2]])
      const [{ metadata }] = broker.entries(deadTopic)
      assert.strictEqual(metadata.partitionKey, "k")
      assert.deepStrictEqual([...metadata.orderingKey], [1])
      assertAllAcked(broker)
      assertPermits(broker, 1000)
    }))

  it.effect("a dead letter without a send receipt leaves its message unacknowledged and redelivered", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const { consumer, events } = yield* listening(consume(shared))
      plain("bad")
      plain("good")
      yield* nackOnce(consumer)
      broker.on("SEND", "always", TestBroker.drop)
      const good = yield* receive(consumer, 2)
      for (const message of good) if (message.value === "bad") yield* consumer.nack(message)
      yield* TestClock.adjust("29 seconds")
      assert.deepStrictEqual([acksOf(broker), redeliveriesOf(broker), events], [[], [[0]], []])
      // Other messages are delivered meanwhile.
      plain("more")
      assert.strictEqual((yield* consumer.receive).value, "more")
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual([acksOf(broker), redeliveriesOf(broker)], [[], [[0], [0]]])
      assert.deepStrictEqual(events.map(({ _tag }) => _tag), ["ConsumerLetterFailed"])
      broker.clearScript()
      const again = yield* consumer.receive
      assert.deepStrictEqual([again.value, again.redeliveryCount], ["bad", 2])
      yield* consumer.nack(again)
      yield* TestClock.adjust("1 second")
      assert.isTrue(textsOn(broker).every((text) => text === "bad"))
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
    }))

  it.effect("a refused dead letter producer is retried with backoff, and reported by event and metric", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const { consumer, events } = yield* listening(consume({ ...shared, nackDelay: 0 }))
      broker.clearLog()
      const producers = () =>
        commandsOf(broker, "PRODUCER").filter(({ producer }) => producer!.topic === deadTopic).length
      plain("bad")
      broker.on("PRODUCER", "always", TestBroker.replyError("AuthorizationError", "not yours"))
      const fiber = yield* Effect.forkScoped(
        Effect.forever(Effect.flatMap(consumer.receive, (message) => consumer.nack(message)))
      )
      yield* TestClock.adjust("20 seconds")
      // The backoff grows to 5 seconds. Without it there would be thousands of attempts.
      assert.isAtLeast(producers(), 4)
      assert.isAtMost(producers(), 20)
      assert.strictEqual(events.length, producers())
      for (const event of events) {
        assert.strictEqual(event._tag, "ConsumerLetterFailed")
        if (event._tag !== "ConsumerLetterFailed") continue
        assert.include(event.attributes, {
          topic: topicName,
          subscription_name: "s",
          letter_topic: deadTopic,
          reason: "redelivered"
        })
        assert.include(event.attributes.error, "not yours")
      }
      const counter = Metric.withAttributes(
        Metric.counter("pulsar_consumer_letters", {
          description: "Messages written to a dead letter or retry topic, and those that could not be",
          incremental: true
        }),
        { topic: topicName, subscription: "s", outcome: "failed" }
      )
      assert.isAtLeast((yield* Metric.value(counter)).count, producers())
      assert.deepStrictEqual(acksOf(broker), [])
      broker.clearScript()
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(textsOn(broker), ["bad"])
      assertAllAcked(broker)
      yield* Fiber.interrupt(fiber)
    }))

  it.effect.each([[undefined, ["s"]], ["support", ["support"]], [false, []]] as const)(
    "with initialSubscription %s, the dead letter topic gets the subscriptions %j",
    ([initialSubscription, names]) =>
      Effect.gen(function*() {
        const { lines, within } = logs()
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* within(consume({ ...shared, deadLetter: { initialSubscription } }))
        plain("a")
        yield* within(consumer.deadLetter(yield* consumer.receive))
        assert.deepStrictEqual([Object.keys(broker.stats(deadTopic).subscriptions), lines], [names, []])
        for (const name of names) assert.strictEqual(broker.backlog(deadTopic, name), 1)
      })
  )

  it.effect("an ack timeout that dead-letters its messages redelivers only the others", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ...shared, ackTimeout: "2 seconds" })
      for (const value of ["a", "b"]) plain(value)
      yield* receive(consumer, 2)
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1]])
      plain("c")
      yield* receive(consumer, 3)
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual(textsOn(broker).sort(), ["a", "b"])
      assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1], [2]])
    }))

  it.effect("a nack by id dead-letters a message on its last delivery", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ ...shared, ackTimeout: "5 seconds" })
      batch(["a", "b"])
      const first = yield* receive(consumer, 2)
      yield* consumer.nack(first[1].messageId)
      yield* TestClock.adjust("1 second")
      const [a, b] = yield* receive(consumer, 2)
      yield* consumer.ack(a)
      yield* consumer.nack(b.messageId)
      yield* consumer.nack(b)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(textsOn(broker), ["b"])
      assert.strictEqual(lettersOn(broker)[0].properties["ORIGIN_MESSAGE_ID"], b.messageId.toString())
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assertAllAcked(broker)
    }))

  it.effect("a copy that arrives while the dead letter is in flight is not delivered, and gets no second letter", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume(shared)
      plain("bad")
      yield* nackOnce(consumer)
      broker.withholdReceipts(deadTopic)
      yield* consumer.nack(yield* consumer.receive)
      yield* settle
      // Only the consumer is closed. The dead letter producer on the same connection stays open.
      broker.closeConsumer({ topic: topicName })
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* rest(consumer), [])
      assert.strictEqual(broker.stats(topicName).subscriptions["s"].consumers[0].permits.spent, 1)
      yield* TestClock.adjust("5 seconds")
      broker.releaseReceipts()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(textsOn(broker), ["bad"])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertAllAcked(broker)
    }))

  it.effect("redeliverUnacknowledged dead-letters a received message on its last attempt, and redelivers queued ones", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume(shared)
      for (const value of ["a", "b", "c"]) plain(value)
      yield* receive(consumer, 1)
      yield* consumer.redeliverUnacknowledged
      yield* settle
      const [seen] = yield* receive(consumer, 1)
      yield* consumer.redeliverUnacknowledged
      yield* settle
      assert.deepStrictEqual(textsOn(broker), [seen.value])
      const left = yield* receive(consumer, 2)
      assert.deepStrictEqual([seen.value, ...valuesOf(left)].sort(), ["a", "b", "c"])
    }))

  it.effect("redeliverUnacknowledged under a Stream dead-letters only the messages that the Stream has emitted", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume(shared)
      for (const value of ["a", "b", "c"]) plain(value)
      yield* receive(consumer, 3)
      yield* consumer.redeliverUnacknowledged
      plain("new")
      yield* settle
      const seen: Array<string> = []
      const [value] = yield* consumer.messages.pipe(
        Stream.tap((message) => {
          seen.push(message.value)
          return seen.length === 2 ? consumer.redeliverUnacknowledged : Effect.void
        }),
        Stream.take(2),
        Stream.runCollect
      )
      yield* settle
      const old = seen.filter((one) => one !== "new")
      assert.strictEqual(value.value, seen[0])
      assert.deepStrictEqual(textsOn(broker).sort(), old.sort())
    }))

  it.effect("closing finishes the dead letters in flight, and acknowledges their messages", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* consume(shared).pipe(Scope.provide(scope))
      plain("bad")
      yield* nackOnce(consumer)
      yield* consumer.nack(yield* consumer.receive)
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
      yield* settle
      assert.isDefined(closing.pollUnsafe())
      assert.deepStrictEqual(textsOn(broker), ["bad"])
      assertAllAcked(broker)
      assert.strictEqual(broker.stats(deadTopic).publishers.length, 0)
    }))

  it.effect("closing waits five seconds for an unanswered dead letter, and leaves its message in the backlog", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* consume(shared).pipe(Scope.provide(scope))
      plain("bad")
      yield* nackOnce(consumer)
      broker.on("PRODUCER", "always", TestBroker.drop)
      yield* consumer.nack(yield* consumer.receive)
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
      yield* TestClock.adjust("4900 millis")
      assert.isUndefined(closing.pollUnsafe())
      yield* TestClock.adjust("1 second")
      assert.isDefined(closing.pollUnsafe())
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))

  it.effect("a damaged entry becomes a dead letter with its raw bytes, which is marked", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const { consumer, events } = yield* listening(
        consume({ ...shared, receiverQueueSize: 10, onUndecodable: "deadLetter" })
      )
      const lz4 = { compression: pulsar.proto.CompressionType.LZ4, uncompressedSize: 100 }
      for (let round = 0; round < 10; round++) {
        plain("no lz4", lz4)
        broker.publishRaw(topicName, { numMessagesInBatch: 1, ...lz4 }, "no lz4")
        broker.publishRaw(topicName, {}, "flipped", { corrupt: true })
        for (const id of [0, 1]) chunk(`u${round}`, id, ["no ", "lz4"], lz4)
        assert.deepStrictEqual(yield* rest(consumer), [])
      }
      assertPermits(broker, 10)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
      const letters = lettersOn(broker)
      assert.deepStrictEqual([letters.length, events.length], [40, 40])
      for (const { properties, text } of letters) {
        assert.match(text, /^no lz4$|flippee$/)
        assert.strictEqual(properties["INCOMPLETE_REASON"], "damaged")
      }
    }))

  it.effect("a message that can't be decrypted is redelivered, and never dead-lettered", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const { consumer, events } = yield* listening(consume({ ...shared, onUndecodable: "deadLetter" }))
      plain("secret", { encryptionKeys: [{ key: "k", value: Uint8Array.of(1) }] })
      assert.deepStrictEqual(yield* rest(consumer), [])
      assert.deepStrictEqual(events.map(({ _tag }) => _tag), ["ConsumerLetterFailed"])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual([textsOn(broker), redeliveriesOf(broker)], [[], [[0]]])
    }))

  it.effect("a dead letter has its writer's schema, or none if the broker has lost that version", () =>
    Effect.gen(function*() {
      const { broker, consumeAs, plain } = yield* stage()
      const codec = Codec.json(Schema.Struct({ id: Schema.String }))
      const consumer = yield* consumeAs(codec, { deadLetter: {} })
      broker.clearLog()
      const client = yield* clientOf([broker])
      const evolved = Codec.json(Schema.Struct({ id: Schema.String, note: Schema.optionalKey(Schema.String) }))
      const producer = yield* Producer.make({ topic: Topic.make(topicName, { codec: evolved }), batching: false }).pipe(
        Effect.provideService(PulsarClient.PulsarClient, client)
      )
      yield* producer.send({ id: "a" })
      plain(`{"id":"b"}`, { schemaVersion: new Uint8Array(8).fill(7) })
      plain(`{"id":"c"}`)
      for (const message of yield* receive(consumer, 3)) yield* consumer.deadLetter(message)
      const schemas = commandsOf(broker, "PRODUCER")
        .filter(({ producer }) => producer!.topic === deadTopic)
        .map(({ producer }) => producer!.schema && Buffer.from(producer!.schema!.schemaData).toString())
      const [own, its] = [codec, evolved].map(({ schemaInfo }) => Buffer.from(schemaInfo!.data).toString())
      assert.deepStrictEqual(schemas, [its, null, own])
    }))

  it.effect("dead letters of 20 schema versions are all written, with at most 8 producers", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ deadLetter: {} })
      const versions = Array.from({ length: 20 }, (_, i) => i)
      for (const i of versions) plain(String(i), { schemaVersion: new Uint8Array(8).fill(i + 1) })
      const messages = yield* receive(consumer, 20)
      yield* Effect.forEach(messages, (message) => consumer.deadLetter(message), { concurrency: 5 })
      yield* settle
      assert.deepStrictEqual(textsOn(broker).map(Number).sort((a, b) => a - b), versions)
      assert.isAtMost(broker.stats(deadTopic).publishers.length, 8)
    }))

  it.effect("a dead letter keeps a null value and a binary key", () =>
    Effect.gen(function*() {
      const { broker, consumeAs } = yield* stage()
      const consumer = yield* consumeAs(Codec.nullable(Codec.string), { deadLetter: {} })
      const key = { partitionKey: "AP8Q", partitionKeyB64Encoded: true }
      broker.publishRaw(topicName, { numMessagesInBatch: 2 }, batchBody([undefined, ""], () => key))
      for (const message of yield* receive(consumer, 2)) yield* consumer.deadLetter(message)
      const entries = broker.entries(deadTopic)
      assert.deepStrictEqual(entries.map(({ metadata }) => metadata.nullValue), [true, false])
      for (const { metadata } of entries) assert.include(metadata, key)
    }))

  it.effect("a failed or interrupted deadLetter call leaves the message unacknowledged", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ...shared, ackTimeout: "2 seconds" })
      plain("bad")
      const message = yield* consumer.receive
      broker.on("PRODUCER", 1, TestBroker.replyError("AuthorizationError", "not yours"))
      const error = yield* Effect.flip(consumer.deadLetter(message))
      assert.strictEqual(error.reason._tag, "AuthorizationError")
      // Next, the caller interrupts a write in flight.
      yield* TestClock.adjust("1 second")
      broker.withholdReceipts(deadTopic)
      const waiting = yield* Effect.forkChild(consumer.deadLetter(message), { startImmediately: true })
      yield* settle
      const second = yield* Effect.flip(consumer.deadLetter(message))
      assert.strictEqual(second.reason._tag, "NotAllowedError")
      yield* Fiber.interrupt(waiting)
      assert.deepStrictEqual(acksOf(broker), [])
      // The ack timeout restarts when the write is interrupted.
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assert.strictEqual((yield* consumer.receive).value, "bad")
      broker.releaseReceipts()
    }))
})

describe("incomplete chunked messages", () => {
  const chunks = { expireIncompleteAfter: 200, cleanupInterval: 50, onIncomplete: "deadLetter" } as const

  it.effect("onIncomplete deadLetter writes the received chunks with their description, without any receive", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const { consumer, events } = yield* listening(consume({ chunks, deadLetter: {} }))
      const metadata = {
        properties: [{ key: "a", value: "b" }],
        partitionKey: "k",
        compression: pulsar.proto.CompressionType.LZ4,
        uncompressedSize: 100
      }
      for (const id of [2, 0]) chunk("u", id, abc, metadata)
      yield* TestClock.adjust("1 second")
      const id = `${broker.entries(topicName)[0].ledgerId}`
      assert.deepStrictEqual(lettersOn(broker), [{
        text: "aaaacccc",
        properties: {
          a: "b",
          REAL_TOPIC: topicName,
          REAL_SUBSCRIPTION: "s",
          ORIGIN_MESSAGE_ID: `${id}:1:-1;${id}:0:-1`,
          ORIGIN_MESSAGE_IDY_TIME: `${id}:1:-1;${id}:0:-1`,
          DEAD_LETTER_REASON: "incomplete",
          INCOMPLETE_REASON: "expired",
          INCOMPLETE_UUID: "u",
          INCOMPLETE_RECEIVED_CHUNKS: "2",
          INCOMPLETE_NUM_CHUNKS: "3",
          INCOMPLETE_CHUNK_IDS: "0,2",
          INCOMPLETE_COMPRESSION: "lz4"
        }
      }])
      assert.deepStrictEqual(events.map((event) => "reason" in event.attributes && event.attributes.reason), [
        "incomplete"
      ])
      assert.deepStrictEqual(complaintsOf(broker), [])
      // A late chunk becomes a dead letter of its own.
      chunk("u", 1, abc)
      plain("whole")
      assert.strictEqual((yield* consumer.receive).value, "whole")
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(
        lettersOn(broker).map(({ properties, text }) => [text, properties["INCOMPLETE_CHUNK_IDS"]]),
        [["aaaacccc", "0,2"], ["bbbb", "1"]]
      )
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))

  it.effect("a failed dead letter of an incomplete message is retried after redelivery", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      yield* consume({ type: "shared", nackDelay: "1 second", chunks, deadLetter: {} })
      broker.on("PRODUCER", 1, TestBroker.replyError("AuthorizationError", "not yours"))
      chunk("u", 0, abc)
      yield* TestClock.adjust("500 millis")
      assert.deepStrictEqual([textsOn(broker), acksOf(broker)], [[], []])
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual(textsOn(broker), ["aaaa"])
      assertAllAcked(broker)
    }))
})

describe("reconsumeLater", () => {
  it.effect("an interrupted reconsumeLater leaves the message to be acknowledged", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ deadLetter: { maxRedeliverCount: 1, retryTopic: true } })
      plain("a")
      const message = yield* consumer.receive
      broker.withholdReceipts(retryTopic)
      const waiting = yield* Effect.forkChild(consumer.reconsumeLater(message, "1 minute"), { startImmediately: true })
      yield* settle
      yield* Fiber.interrupt(waiting)
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
      broker.releaseReceipts()
    }))

  it.effect("reconsumeLater retries batched messages individually, and acknowledges the entry after the last", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const { consumer, events } = yield* listening(
        consume({ type: "keyShared", deadLetter: { maxRedeliverCount: 1, retryTopic: true } })
      )
      batch(["a", "b", "c"])
      const [a, b, c] = yield* receive(consumer, 3)
      yield* consumer.reconsumeLater(b, "1 minute")
      yield* consumer.ack(a)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [])
      yield* consumer.reconsumeLater(c, 0)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      assert.deepStrictEqual(textsOn(broker, retryTopic), ["b", "c"])
      assert.deepStrictEqual(yield* rest(consumer), ["c"])
      yield* TestClock.adjust("1 minute")
      const [again] = yield* receive(consumer, 1)
      assert.strictEqual(again.value, "b")
      assert.deepStrictEqual(events.map((event) => ({ ...event.measurements })), [
        { size: 1, times: 1, delay_ms: 60_000 },
        { size: 1, times: 1, delay_ms: 0 }
      ])
    }))
})

describe("run", () => {
  it.effect("onFailure routes messages to the retry or dead letter topic, and exhausted retries become dead letters", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({
        type: "shared",
        nackDelay: "1 second",
        deadLetter: { maxRedeliverCount: 2, retryTopic: true }
      })
      for (const value of ["later", "dead", "fine"]) plain(value)
      const seen: Array<string> = []
      yield* Effect.forkScoped(consumer.run((message) => {
        seen.push(message.value)
        return message.value === "fine" ? Effect.void : Effect.fail(message.value)
      }, { onFailure: (error) => error === "dead" ? "deadLetter" : { reconsumeLater: "10 seconds" } }))
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(textsOn(broker), ["dead"])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(seen, ["later", "dead", "fine", "later", "later"])
      assert.deepStrictEqual(textsOn(broker), ["dead", "later"])
      assert.strictEqual(lettersOn(broker)[1].properties["RECONSUMETIMES"], "3")
      assertAllAcked(broker)
    }))

  it.effect.each([
    { action: "deadLetter" as const, option: "option deadLetter" },
    { action: { reconsumeLater: "1 minute" } as const, option: "deadLetter.retryTopic" }
  ])(
    "without $option, the call fails and run nacks, both naming the option",
    ({ action, option }) =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
        plain("a")
        const message = yield* consumer.receive
        const error = yield* Effect.flip(
          action === "deadLetter" ? consumer.deadLetter(message) : consumer.reconsumeLater(message, 0)
        )
        assert.include(error.message, option)
        yield* consumer.nack(message)
        const { lines, within } = logs()
        yield* Effect.forkScoped(within(consumer.run(() => Effect.fail("no"), { onFailure: () => action })))
        yield* TestClock.adjust("2500 millis")
        assert.deepStrictEqual(redeliveriesOf(broker), [[0], [0]])
        assert.include(lines[0], option)
      })
  )

  it.effect("a redelivered copy is handled only if the dead letter of the first delivery fails", () =>
    Effect.gen(function*() {
      for (const isWritten of [true, false]) {
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ ...shared, deadLetter: {} })
        plain("bad")
        let handled = 0
        yield* Effect.forkChild(consumer.run(
          () => Effect.andThen(Effect.sleep("2 seconds"), Effect.suspend(() => Effect.fail(++handled))),
          { concurrency: 2, onFailure: () => "deadLetter" }
        ))
        yield* settle
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        broker.on("SEND", 1, isWritten ? TestBroker.delay("10 seconds") : TestBroker.replyError("TopicTerminatedError"))
        yield* TestClock.adjust("8 seconds")
        assert.strictEqual(handled, isWritten ? 1 : 2)
        yield* TestClock.adjust("20 seconds")
        assert.deepStrictEqual(textsOn(broker), ["bad"])
        assertAllAcked(broker)
      }
    }))

  for (const action of ["deadLetter", { reconsumeLater: 0 }] as const) {
    it.effect(`onFailure ${JSON.stringify(action)} writes a batched message once, however often its batch is redelivered`, () =>
      Effect.gen(function*() {
        const { batch, broker, consume } = yield* stage()
        const consumer = yield* consume({ ...shared, deadLetter: { maxRedeliverCount: 100, retryTopic: true } })
        batch(["letter", "busy"])
        let busy = 0
        let later = 0
        yield* Effect.forkChild(consumer.run(
          ({ topic, value }) => {
            if (topic !== topicName) return Effect.sync(() => later++)
            return value === "busy" && ++busy === 6 ? Effect.void : Effect.fail(value)
          },
          { onFailure: (value) => value === "busy" ? "nack" : action }
        ))
        for (let i = 0; i < 20; i++) yield* TestClock.adjust("2 seconds")
        const isDead = action === "deadLetter"
        assert.deepStrictEqual([busy, later], [6, isDead ? 0 : 1])
        assert.deepStrictEqual(textsOn(broker, isDead ? deadTopic : retryTopic), ["letter"])
        assertAllAcked(broker)
      }))
  }

  it.effect("each message of a batch gets all its attempts, although the batch has one redelivery count", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume({ ...shared, deadLetter: { maxRedeliverCount: 3 } })
      const slow = Array.from({ length: 10 }, (_, i) => `slow ${i}`)
      batch(["bad", ...slow])
      const tries = new Map<string, number>()
      // The first message always fails. The others succeed on their fourth attempt.
      yield* Effect.forkChild(consumer.run(({ value }) =>
        Effect.gen(function*() {
          const count = (tries.get(value) ?? 0) + 1
          tries.set(value, count)
          if (value === "bad") return yield* Effect.fail("bad")
          yield* Effect.sleep("700 millis")
          if (count <= 3) return yield* Effect.fail("down")
        })
      ))
      for (let i = 0; i < 200; i++) yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(textsOn(broker), ["bad"])
      assert.strictEqual(tries.get("bad"), 4)
      for (const value of slow) assert.strictEqual(tries.get(value), 4)
      assertAllAcked(broker)
    }))

  it.effect("an always failing handler runs maxRedeliverCount + 1 times before the dead letter", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ...shared, deadLetter: { maxRedeliverCount: 2 } })
      for (const value of ["a", "b"]) plain(value)
      let calls = 0
      yield* Effect.forkScoped(consumer.run(() => Effect.sync(() => calls++).pipe(Effect.andThen(Effect.die("bug")))))
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(calls, 6)
      assert.deepStrictEqual(textsOn(broker).sort(), ["a", "b"])
      assertAllAcked(broker)
    }))
})
