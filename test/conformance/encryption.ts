/**
 * End-to-end encryption, on both brokers: what producers encrypt arrives decrypted, whatever it travels as; what can't be
 * decrypted comes when its key is there, is discarded, or is handed over as it is; and nothing is ever in plain text that
 * should not be.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { Codec, Consumer, type Encryption, type Message, Producer, Reader, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import type { Broker } from "./broker.ts"
import {
  allAcked,
  bytesTopic,
  generated,
  idOf,
  noise,
  nothingFor,
  receiveN,
  sha256,
  testOn,
  textTopic
} from "./support.ts"

const pairs = { rsa: makePair("rsa"), ec: makePair("P-256") }
const keys = sourceOf(pairs)
const encryption = { keyNames: ["rsa", "ec"], keys } as const

/** Has its keys only after `give`. */
const later = () => {
  let source: Encryption.PrivateKeys = sourceOf({})
  return {
    keys: { privateKey: (name, metadata) => source.privateKey(name, metadata) } satisfies Encryption.PrivateKeys,
    give: Effect.sync(() => {
      source = keys
    })
  }
}

const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

const namesOf = ({ encryption }: Message.Envelope) => encryption?.parts.map(({ keys }) => keys.map(({ name }) => name))

export const encrypted = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    const ways: ReadonlyArray<readonly [string, number, Producer.SendingOptions & { compression?: "lz4" | "zstd" }]> = [
      ["in batches", 100, {}],
      ["in compressed batches", 3000, { compression: "lz4" }],
      ["alone", 100, { batching: false }],
      ["in chunks", 50_000, { sending: "chunk", maxMessageSize: 20_000 }],
      ["in compressed chunks", 50_000, { sending: "chunk", maxMessageSize: 20_000, compression: "zstd" }]
    ]
    for (const [title, size, options] of ways) {
      test(`${title}: each recipient can decrypt, and every entry lists each recipient once`, (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const [one, other] = yield* Effect.forEach(["rsa", "ec"] as const, (name) =>
            Consumer.make({
              topic,
              subscription: name,
              type: "shared",
              encryption: { keys: sourceOf({ [name]: pairs[name] }) }
            }))
          const blind = yield* Consumer.make({ topic, subscription: "none", onUndecodable: "ack" })
          const producer = yield* Producer.make({ topic, encryption, ...options })
          const sent = Array.from({ length: 20 }, () => noise(size))
          yield* producer.sendAll(sent, { properties: { p: "v" } })
          for (const consumer of [one, other]) {
            const messages = yield* receiveN(consumer, 20)
            assert.deepStrictEqual(values(messages).map(sha256), sent.map(sha256))
            for (const message of messages) {
              assert.isFalse(message.encryption!.isEncrypted)
              assert.deepStrictEqual(
                namesOf(message),
                Array.from({ length: message.chunk?.numChunks ?? 1 }, () => ["rsa", "ec"])
              )
              assert.strictEqual(message.properties["p"], "v")
            }
            yield* consumer.ackAll(messages)
          }
          yield* allAcked(broker, topic.name, "rsa")
          yield* allAcked(broker, topic.name, "ec")
          // Who has no key gets the bytes as they travelled: an entry or a chunked message in one piece.
          const opaque = yield* Stream.runCollect(Stream.take(blind.deliveries, 1))
          assert.strictEqual(opaque[0]._tag, "Undecodable")
          assert.isFalse(Buffer.from(opaque[0].payload!).includes(Buffer.from(sent[0]).subarray(0, 64)))
        }))
    }

    test("encrypted chunks and entries of the broker's maximum size arrive", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", encryption: { keys } })
        const producer = yield* Producer.make({ topic, encryption, sending: "auto" })
        const sent = [noise(12_000_000), noise(5 * 1024 * 1024 - 900), noise(10)]
        for (const value of sent) yield* producer.send(value)
        const messages = yield* receiveN(consumer, 3)
        assert.deepStrictEqual(values(messages).map(sha256), sent.map(sha256))
        assert.deepStrictEqual(messages.map((message) => message.chunk?.numChunks), [3, undefined, undefined])
        yield* consumer.ackAll(messages)
        yield* allAcked(broker, topic.name)
      }))

    test("an encrypted message is sent as a stream and received as a stream", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          encryption: { keys },
          assembly: "stream"
        })
        const producer = yield* Producer.make({ topic, encryption, sending: "chunk", maxMessageSize: 300_000 })
        const { digest, stream } = generated(5_000_000, 70_000, () => Effect.void)
        yield* producer.sendStream(stream, { length: 5_000_000 })
        const message = yield* consumer.receive
        const parts = yield* Stream.runCollect(message.value)
        assert.isAbove(parts.length, 10)
        assert.strictEqual(sha256(Buffer.concat(parts)), digest())
        yield* consumer.ack(message)
        yield* allAcked(broker, topic.name)
      }))

    test("encrypted messages all arrive in order while the topic is unloaded", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", encryption: { keys } })
        const producer = yield* Producer.make({ topic, encryption: { ...encryption, renewAfter: "1 second" } })
        const seen: Array<string> = []
        yield* Effect.forkScoped(consumer.run((message) => Effect.sync(() => void seen.push(message.value))))
        for (let from = 0; from < 300; from += 100) {
          const send = producer.sendAll(Array.from({ length: 100 }, (_, i) => `${from + i}`))
          yield* Effect.all([send, Effect.promise(() => broker.unload(topic.name))], { concurrency: "unbounded" })
        }
        yield* eventually("messages", async () => new Set(seen).size, (size) => size === 300)
        assert.deepStrictEqual([...new Set(seen)], Array.from({ length: 300 }, (_, i) => `${i}`))
        yield* allAcked(broker, topic.name)
      }))

    for (const type of ["exclusive", "shared"] as const) {
      test(`"fail", ${type}: nothing is delivered or acknowledged until the key is available`, (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const source = later()
          const consumer = yield* Consumer.make({
            topic,
            subscription: "s",
            type,
            nackDelay: "300 millis",
            encryption: { keys: source.keys }
          })
          const producer = yield* Producer.make({ topic, encryption, sending: "auto", maxMessageSize: 10_000 })
          const sent = [noise(10), noise(25_000), noise(20), noise(35_000)]
          for (const value of sent) yield* producer.send(value)
          yield* nothingFor(consumer, 1000)
          assert.isAbove(yield* Effect.promise(() => broker.backlog(topic.name, "s")), 0)
          yield* source.give
          const messages = yield* receiveN(consumer, 4)
          assert.sameMembers(values(messages).map(sha256), sent.map(sha256))
          yield* consumer.ackAll(messages)
          yield* allAcked(broker, topic.name)
          yield* nothingFor(consumer, 500)
        }))
    }

    test("\"fail\": another consumer that has the key gets the message", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "shared", nackDelay: "100 millis" } as const
        const without = yield* Consumer.make({ ...options, encryption: { keys: sourceOf({}) } })
        const producer = yield* Producer.make({ topic, encryption, batching: false })
        const sent = Array.from({ length: 20 }, (_, i) => `${i}`)
        yield* producer.sendAll(sent)
        const keyed = yield* Consumer.make({ ...options, encryption: { keys } })
        const messages = yield* receiveN(keyed, 20)
        assert.sameMembers(values(messages), sent)
        yield* keyed.ackAll(messages)
        yield* allAcked(broker, topic.name)
        yield* nothingFor(without, 100)
      }))

    test("\"discard\": undecryptable messages are acknowledged, and others pass a small queue", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: 4,
          encryption: { keys: sourceOf({}), onFailure: "discard" }
        })
        const producer = yield* Producer.make({ topic, encryption, batching: false })
        yield* producer.sendAll(Array.from({ length: 30 }, (_, i) => `${i}`))
        yield* (yield* Producer.make({ topic })).send("plain")
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.value, "plain")
        yield* consumer.ack(message)
        yield* allAcked(broker, topic.name)
      }))

    test("\"consume\": an undecryptable message is delivered encrypted, with its context", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          encryption: { keys: sourceOf({}), onFailure: "consume" }
        })
        const producer = yield* Producer.make({ topic, encryption, compression: "lz4" })
        yield* producer.sendAll(["a", "b", "c"])
        const [delivery] = yield* Stream.runCollect(Stream.take(consumer.deliveries, 1))
        assert(delivery._tag === "Undecodable")
        const { encryption: context } = delivery
        assert.deepStrictEqual(
          [context?.isEncrypted, context?.batchSize, context?.compression, context?.error?.kind],
          [true, 3, "lz4", "source"]
        )
        yield* consumer.ack(delivery)
        yield* allAcked(broker, topic.name)
      }))

    test("sends fail while keys are unavailable at renewal, and later sends arrive", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", encryption: { keys } })
        let isDown = false
        const moody: Encryption.PublicKeys = {
          publicKey: (name) => isDown ? Effect.fail(new Error("down")) : keys.publicKey(name)
        }
        const producer = yield* Producer.make({
          topic,
          encryption: { keyNames: ["ec"], keys: moody, renewAfter: "1 second" }
        })
        const first = yield* producer.sendAll(["a", "b"])
        isDown = true
        yield* Effect.sleep("1100 millis")
        const error = yield* Effect.flip(producer.sendAll(["x", "y"]))
        assert(error.reason._tag === "EncryptionError")
        assert.deepStrictEqual([error.reason.kind, error.reason.keyName], ["source", "ec"])
        isDown = false
        const second = yield* producer.sendAll(["c", "d"])
        assert.strictEqual(new Set([...first, ...second].map((receipt) => idOf(receipt).toString())).size, 4)
        const messages = yield* receiveN(consumer, 4)
        assert.deepStrictEqual(values(messages), ["a", "b", "c", "d"])
        assert.deepStrictEqual(messages.map((message) => message.sequenceId), [0, 1, 2, 3])
        yield* consumer.ackAll(messages)
        yield* allAcked(broker, topic.name)
      }))

    test("a reader reads a mix of encrypted and plain messages to the end", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, encryption, sending: "auto", maxMessageSize: 1000 })
        const plain = yield* Producer.make({ topic })
        const long = "l".repeat(5000)
        yield* producer.sendAll(["a", "b"])
        yield* plain.send("c")
        yield* producer.send(long)
        const reader = yield* Reader.make({ topic, start: "earliest", encryption: { keys } })
        const reading = yield* Effect.forkScoped(Stream.runCollect(reader.messagesToEnd))
        assert.deepStrictEqual(values(yield* Fiber.join(reading)), ["a", "b", "c", long])
      }))

    test("dead letters of encrypted messages are encrypted, and not written without keys", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, encryption, batching: false })
        const dead = yield* Consumer.make({
          topic: Topic.make(`${topic.name}-dead`, { codec: Codec.string }),
          subscription: "dead",
          encryption: { keys }
        })
        const options = {
          topic,
          type: "shared",
          initialPosition: "earliest",
          nackDelay: 0,
          encryption: { keys }
        } as const
        const deadLetter = { topic: `${topic.name}-dead`, maxRedeliverCount: 1 }
        const consumer = yield* Consumer.make({
          ...options,
          subscription: "s",
          deadLetter: { ...deadLetter, encryption }
        })
        yield* producer.send("secret")
        for (let i = 0; i < 2; i++) yield* Effect.flatMap(consumer.receive, consumer.nack)
        const [letter] = yield* receiveN(dead, 1)
        assert.strictEqual(letter.value, "secret")
        assert.deepStrictEqual(namesOf(letter), [["rsa", "ec"]])
        yield* allAcked(broker, topic.name)
        const error = yield* Effect.flip(Consumer.make({ ...options, subscription: "t", deadLetter }))
        assert.include(error.message, "deadLetter.encryption")
        yield* nothingFor(dead, 300)
      }))
  })
