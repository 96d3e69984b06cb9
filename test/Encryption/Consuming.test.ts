/**
 * Consumers that decrypt, against a broker in memory: what is handed over, in which order, and what becomes of messages
 * whose key is not available, or whose bytes were changed.
 */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Fiber, Redacted, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import type * as Encryption from "../../src/Encryption.ts"
import * as Cipher from "../../src/Encryption/cipher.ts"
import * as DataKey from "../../src/Encryption/dataKey.ts"
import type { Delivery } from "../../src/Message.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as Compression from "../../src/Protocol/compression.ts"
import type { MessageMetadataInput } from "../../src/Protocol/PulsarApiGenerated.js"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import { PulsarClient } from "../../src/PulsarClient.ts"
import * as Reader from "../../src/Reader.ts"
import { type Event, Telemetry } from "../../src/Telemetry.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import {
  acksOf,
  anewOf,
  assertAllAcked,
  assertPermits,
  batchBody,
  complaintsOf,
  pass,
  receive,
  redeliveriesOf,
  rest,
  settle,
  stageOf,
  valuesOf
} from "../support/consuming.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { clientOf, topicName } from "../support/memoryClient.ts"

const pairs = { a: makePair("rsa"), b: makePair("P-256") }
const keys = sourceOf(pairs)
const makeKey = (...names: ReadonlyArray<keyof typeof pairs>): DataKey.DataKey =>
  Effect.runSync(DataKey.make(names, keys, Duration.seconds(1)))
const one = makeKey("a", "b")
const other = makeKey("b")
const deadTopic = `${topicName}-s-DLQ`
const abc = ["aaaa", "bbbb", "cccc"]

/** A source of private keys that does what `state` says, and counts how often it was asked. */
const moody = (mood: "good" | "bad" | "hangs" | "dies" = "good") => {
  const state = { mood, asked: 0 }
  const source: Encryption.PrivateKeys = {
    privateKey: (name, metadata) =>
      Effect.suspend(() => {
        state.asked++
        switch (state.mood) {
          case "good":
            return keys.privateKey(name, metadata)
          case "bad":
            return Effect.fail(new Error("the vault is sealed"))
          case "hangs":
            return Effect.uninterruptible(Effect.never)
          case "dies":
            throw new Error("boom")
        }
      })
  }
  return { state, source }
}

const begin = Effect.fnUntraced(function*() {
  const broker = yield* TestBroker.make({ transport: "memory" })
  const client = yield* clientOf([broker])
  const events: Array<Event> = []
  const put = (
    payload: Uint8Array | string,
    metadata: Partial<MessageMetadataInput> = {},
    dataKey = one,
    change: (payload: Uint8Array) => Uint8Array = (payload) => payload
  ) => {
    const sealed = Cipher.seal(dataKey.key, Buffer.from(payload))
    return broker.publishRaw(
      topicName,
      { ...metadata, encryptionKeys: dataKey.recipients, encryptionParam: sealed.iv },
      change(sealed.payload)
    )
  }
  const chunk = (
    uuid: string,
    chunkId: number,
    parts: ReadonlyArray<string> = abc,
    ...how: [dataKey?: DataKey.DataKey, change?: (payload: Uint8Array) => Uint8Array]
  ) =>
    put(
      parts[chunkId],
      {
        producerName: "p",
        sequenceId: 0,
        uuid,
        chunkId,
        numChunksFromMsg: parts.length,
        totalChunkMsgSize: parts.join("").length
      },
      ...how
    )
  const stage = stageOf(broker, client)
  return {
    broker,
    client,
    events,
    sealed: { put, chunk, chunks: (uuid: string) => abc.forEach((_, i) => chunk(uuid, i)) },
    plain: stage.plain,
    consume: (options: Partial<Consumer.Options<string>> = {}) =>
      Effect.provideService(
        stage.consume({ nackDelay: "1 second", receiverQueueSize: 10, ...options }),
        Telemetry,
        (event) => void (event._tag === "ConsumerDecryptionFailed" && events.push(event))
      )
  }
})

const flipped = (payload: Uint8Array): Uint8Array => {
  const changed = Buffer.from(payload)
  changed[0] ^= 1
  return changed
}

const done = Effect.fnUntraced(function*<A>(consumer: Consumer.Consumer<A>, broker: TestBroker.TestBroker) {
  yield* consumer.flushAcks
  yield* settle
  assertAllAcked(broker)
  assertPermits(broker, 10)
})

/** A compressed batch of three, as a producer makes it. */
const putBatch = (put: (payload: Uint8Array, metadata: Partial<MessageMetadataInput>) => unknown) => {
  const body = batchBody(["x", "y", "z"])
  return put(Compression.compress("lz4", body), {
    numMessagesInBatch: 3,
    uncompressedSize: body.length,
    compression: Compression.toWire("lz4")
  })
}

describe("decryption in a consumer", () => {
  for (const type of ["exclusive", "shared"] as const) {
    it.effect(`decrypts messages, batches and chunks in order with plain ones, ${type} subscription`, () =>
      Effect.gen(function*() {
        const { broker, consume, events, plain, sealed } = yield* begin()
        const { source, state } = moody()
        const consumer = yield* consume({ type, encryption: { keys: source } })
        sealed.put("1", { partitionKey: "k" })
        plain("2")
        putBatch(sealed.put)
        sealed.put("3", {}, other)
        sealed.chunks("u")
        plain("4")
        const messages = yield* receive(consumer, 8)
        assert.deepStrictEqual(valuesOf(messages), ["1", "2", "x", "y", "z", "3", "aaaabbbbcccc", "4"])
        assert.strictEqual(messages[0].key, "k")
        // Once for each data key.
        assert.deepStrictEqual([state.asked, events.length], [2, 0])
        assert.deepStrictEqual(
          messages.map(({ encryption }) => encryption?.keys.map(({ name }) => name)),
          [["a", "b"], undefined, ...[1, 2, 3].map(() => ["a", "b"]), ["b"], ["a", "b"], undefined]
        )
        const { encryption } = messages[6]
        assert.strictEqual(encryption!.isEncrypted, false)
        assert.deepStrictEqual(encryption!.parts.map(({ size }) => size), [20, 20, 20])
        assert.strictEqual(new Set(encryption!.parts.map(({ iv }) => Buffer.from(iv).toString("hex"))).size, 3)
        for (const message of messages) yield* consumer.ack(message)
        yield* done(consumer, broker)
      }))
  }

  it.effect("a handler that wipes a wrapped key changes it for no other consumer", () =>
    Effect.gen(function*() {
      const { consume, sealed } = yield* begin()
      sealed.put("1")
      for (const subscription of ["first", "second"]) {
        const consumer = yield* consume({ subscription, initialPosition: "earliest", encryption: { keys } })
        const { value } = (yield* consumer.receive).encryption!.keys[0]
        assert.isTrue(value.some((byte) => byte !== 0))
        value.fill(0)
      }
    }))

  it.effect("entries that arrive during a key fetch wait for it, keeping order and flow control", () =>
    Effect.gen(function*() {
      const { broker, consume, plain, sealed } = yield* begin()
      const source: Encryption.PrivateKeys = {
        privateKey: (name, metadata) => Effect.delay(keys.privateKey(name, metadata), name === "b" ? "1 second" : 0)
      }
      const consumer = yield* consume({ encryption: { keys: source } })
      sealed.put("1", {}, other)
      plain("2")
      sealed.put("3")
      for (let i = 4; i < 30; i++) plain(`${i}`)
      yield* settle
      assert.deepStrictEqual(yield* rest(consumer), [])
      assert.isAtMost(broker.stats(topicName).subscriptions["s"].consumers[0].permits.spent, 10)
      yield* TestClock.adjust("1 second")
      const messages = yield* receive(consumer, 29)
      assert.deepStrictEqual(valuesOf(messages), Array.from({ length: 29 }, (_, i) => `${i + 1}`))
      yield* consumer.ackAll(messages)
      yield* done(consumer, broker)
    }))

  it.effect("each message arrives once when the connection is lost during a key fetch", () =>
    Effect.gen(function*() {
      const { broker, consume, plain, sealed } = yield* begin()
      const { source, state } = moody("hangs")
      const consumer = yield* consume({ encryption: { keys: source, timeout: "1 minute" } })
      sealed.put("1")
      plain("2")
      yield* settle
      broker.dropConnections()
      state.mood = "good"
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(yield* rest(consumer), [])
      // The one question that hangs is over, and the next one is answered.
      yield* TestClock.adjust("1 minute")
      yield* TestClock.adjust("2 seconds")
      const messages = yield* receive(consumer, 2)
      assert.deepStrictEqual([...valuesOf(messages)].sort(), ["1", "2"])
      yield* consumer.ackAll(messages)
      yield* done(consumer, broker)
    }))

  it.effect("encrypted messages arrive one at a time with a receiver queue of zero", () =>
    Effect.gen(function*() {
      const { broker, consume, sealed } = yield* begin()
      const { source, state } = moody("bad")
      const consumer = yield* consume({ receiverQueueSize: 0, type: "shared", encryption: { keys: source } })
      sealed.put("1")
      sealed.put("2")
      const receiving = yield* Effect.forkChild(receive(consumer, 2))
      yield* settle
      state.mood = "good"
      yield* TestClock.adjust("3 seconds")
      const messages = yield* Fiber.join(receiving)
      assert.deepStrictEqual([...valuesOf(messages)].sort(), ["1", "2"])
      yield* consumer.ackAll(messages)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("bytes that wait for a key are counted and released, so a small limit never stalls", () =>
    Effect.gen(function*() {
      const { broker, consume, sealed } = yield* begin()
      const source: Encryption.PrivateKeys = {
        privateKey: (name, metadata) => Effect.delay(keys.privateKey(name, metadata), "100 millis")
      }
      const dataKeys = Array.from({ length: 40 }, () => makeKey("b"))
      const texts = dataKeys.map((_, i) => `${i}`.padStart(200, "."))
      const consumer = yield* consume({ maxReceiveBytes: 1000, encryption: { keys: source } })
      texts.forEach((text, i) => sealed.put(text, {}, dataKeys[i]))
      const seen: Array<string> = []
      yield* Effect.forkScoped(consumer.run((message) => Effect.sync(() => void seen.push(message.value))))
      yield* settle
      // What nobody decrypted is forgotten with its bytes.
      broker.dropConnections()
      yield* TestClock.adjust("10 seconds")
      yield* settle
      assert.deepStrictEqual(seen, texts)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("a reader that reconnects during a key fetch resumes at the right position", () =>
    Effect.gen(function*() {
      const { broker, client, plain, sealed } = yield* begin()
      const { source, state } = moody("hangs")
      plain("1")
      sealed.put("2")
      plain("3")
      const reader = yield* Reader.make({
        topic: Topic.make(topicName, { codec: Codec.string }),
        start: "earliest",
        encryption: { keys: source, timeout: "5 seconds" }
      }).pipe(Effect.provideService(PulsarClient, client))
      assert.strictEqual((yield* reader.readNext).value, "1")
      yield* settle
      assert.strictEqual(state.asked, 1)
      broker.dropConnections()
      state.mood = "good"
      const reading = yield* Effect.forkChild(Stream.runCollect(reader.messagesToEnd), { startImmediately: true })
      // The question that hangs ends, what failed with it is asked for again after a minute.
      for (let i = 0; i < 8; i++) yield* TestClock.adjust("10 seconds")
      const values = valuesOf(yield* Fiber.join(reading))
      assert.sameMembers([...new Set(values)], ["2", "3"])
    }))

  it.effect("encrypted chunks are decrypted as they arrive", () =>
    Effect.gen(function*() {
      const { broker, client, sealed } = yield* begin()
      const consumer = yield* Consumer.make({
        topic: Topic.make(topicName, { codec: Codec.bytes }),
        subscription: "s",
        initialPosition: "earliest",
        receiverQueueSize: 10,
        encryption: { keys },
        assembly: "stream"
      }).pipe(Effect.provideService(PulsarClient, client))
      sealed.chunk("u", 0)
      const message = yield* consumer.receive
      assert.isFalse(message.isComplete)
      assert.deepStrictEqual(message.encryption!.keys.map(({ name }) => name), ["a", "b"])
      const reading = yield* Effect.forkChild(Stream.runCollect(message.value))
      sealed.chunk("u", 1)
      sealed.chunk("u", 2)
      const parts = yield* Fiber.join(reading)
      assert.deepStrictEqual(parts.map((part) => new TextDecoder().decode(part)), abc)
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(broker)
    }))

  it.effect("a reader reads to the end, and waits there for a key that is being fetched", () =>
    Effect.gen(function*() {
      const { client, plain, sealed } = yield* begin()
      const source: Encryption.PrivateKeys = {
        privateKey: (name, metadata) => Effect.delay(keys.privateKey(name, metadata), "1 second")
      }
      plain("1")
      sealed.put("2")
      sealed.chunks("u")
      sealed.put("3", {}, other)
      const reader = yield* Reader.make({
        topic: Topic.make(topicName, { codec: Codec.string }),
        start: "earliest",
        encryption: { keys: source }
      }).pipe(Effect.provideService(PulsarClient, client))
      const reading = yield* Effect.forkChild(Stream.runCollect(reader.messagesToEnd), { startImmediately: true })
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual(valuesOf(yield* Fiber.join(reading)), ["1", "2", "aaaabbbbcccc", "3"])
    }))
})

describe("messages that can't be decrypted", () => {
  for (const type of ["exclusive", "shared"] as const) {
    it.effect(`"fail", ${type}: reported, not delivered or acknowledged, and all arrives with the key`, () =>
      Effect.gen(function*() {
        const { broker, consume, events, plain, sealed } = yield* begin()
        const { source, state } = moody("bad")
        const consumer = yield* consume({ type, encryption: { keys: source } })
        sealed.put("1")
        putBatch(sealed.put)
        sealed.chunks("u")
        plain("4")
        yield* settle
        const four = yield* consumer.receive
        assert.strictEqual(four.value, "4")
        yield* consumer.ack(four)
        yield* consumer.flushAcks
        // One question a recipient for all that waits.
        assert.strictEqual(state.asked, 2)
        assert.deepStrictEqual(
          events.map((event) =>
            event._tag === "ConsumerDecryptionFailed" ? [event.attributes.action, event.attributes.key_names] : []
          ),
          Array.from({ length: 5 }, () => ["fail", "a,b"])
        )
        assert(events[0]._tag === "ConsumerDecryptionFailed")
        assert.include(events[0].attributes.error, "the vault is sealed")
        for (let i = 0; i < 5; i++) yield* TestClock.adjust("1 second")
        assert.isAbove(redeliveriesOf(broker).length + anewOf(broker).length, 3)
        assert.deepStrictEqual(acksOf(broker), [{ ids: [5] }])
        assert.deepStrictEqual(yield* rest(consumer), [])
        state.mood = "good"
        yield* TestClock.adjust("3 seconds")
        const messages = yield* receive(consumer, 5)
        assert.sameMembers([...valuesOf(messages)], ["1", "x", "y", "z", "aaaabbbbcccc"])
        for (const message of messages) yield* consumer.ack(message)
        yield* done(consumer, broker)
      }))
  }

  it.effect("\"discard\": acknowledged as undecryptable, permits are returned, later messages arrive", () =>
    Effect.gen(function*() {
      const { broker, consume, events, plain, sealed } = yield* begin()
      const consumer = yield* consume({ encryption: { keys: sourceOf({}), onFailure: "discard" } })
      for (let i = 0; i < 20; i++) sealed.put(`${i}`)
      putBatch(sealed.put)
      sealed.chunks("u")
      plain("1")
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "1")
      yield* consumer.ack(message)
      yield* done(consumer, broker)
      assert.strictEqual(events.length, 24)
      assert.strictEqual(complaintsOf(broker).length, 24)
      const { DecryptionError } = pulsar.proto.CommandAck.ValidationError
      assert.isTrue(complaintsOf(broker).every(([, error]) => error === DecryptionError))
    }))

  it.effect("\"consume\": delivered encrypted, with the context needed to decrypt it elsewhere", () =>
    Effect.gen(function*() {
      const { broker, consume, sealed } = yield* begin()
      const consumer = yield* consume({ encryption: { keys: sourceOf({}), onFailure: "consume" } })
      sealed.put("1")
      putBatch(sealed.put)
      sealed.chunks("u")
      const deliveries = yield* Stream.runCollect(Stream.take(consumer.deliveries, 3))
      const plain = yield* Effect.forEach(deliveries, (delivery: Delivery<string>) =>
        Effect.gen(function*() {
          assert(delivery._tag === "Undecodable")
          const { encryption } = delivery
          assert(encryption?.isEncrypted === true)
          assert.strictEqual(encryption.error?.kind, "source")
          assert.include(delivery.error.message, "no private key of this name")
          const key = yield* DataKey.recover(encryption.keys, keys, Duration.seconds(1))
          let at = 0
          const parts = encryption.parts.map(({ iv, size }) => {
            const opened = Cipher.open(key, iv, delivery.payload!.subarray(at, at += size))
            assert(opened._tag === "Success")
            return opened.success
          })
          const body = encryption.compression === "none"
            ? Buffer.concat(parts)
            : yield* Effect.fromResult(
              Compression.decompress(
                Compression.toWire("lz4"),
                Buffer.concat(parts),
                encryption.uncompressedSize,
                0xffff
              )
            )
          yield* consumer.ack(delivery)
          if (encryption.batchSize === 0) return [new TextDecoder().decode(body)]
          const batch = yield* Effect.fromResult(readBatch(body, encryption.batchSize))
          return batch.map(({ payload }) => new TextDecoder().decode(payload))
        }))
      assert.deepStrictEqual(plain, [["1"], ["x", "y", "z"], ["aaaabbbbcccc"]])
      yield* done(consumer, broker)
    }))

  it.effect("without the encryption option a message is undecodable, and the error names the option", () =>
    Effect.gen(function*() {
      const { broker, consume, events, sealed } = yield* begin()
      const consumer = yield* consume({ onUndecodable: "ack" })
      sealed.put("1")
      sealed.chunks("u")
      const deliveries = yield* Stream.runCollect(Stream.take(consumer.deliveries, 2))
      for (const delivery of deliveries) {
        assert(delivery._tag === "Undecodable")
        assert.include(delivery.error.message, "the consumer needs the option encryption")
        assert.deepStrictEqual([delivery.encryption?.isEncrypted, delivery.encryption?.error], [true, undefined])
        yield* consumer.ack(delivery)
      }
      assert.deepStrictEqual(events, [])
      yield* done(consumer, broker)
    }))

  it.effect("a key source that hangs or dies blocks no message beyond its timeout", () =>
    Effect.gen(function*() {
      for (const mood of ["hangs", "dies"] as const) {
        const { consume, events, plain, sealed } = yield* begin()
        const { source } = moody(mood)
        const consumer = yield* consume({ type: "shared", encryption: { keys: source, timeout: "3 seconds" } })
        sealed.put("1")
        plain("2")
        const receiving = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
        yield* settle
        if (mood === "hangs") {
          yield* TestClock.adjust("2999 millis")
          assert.isUndefined(receiving.pollUnsafe())
          yield* TestClock.adjust("1 millis")
        }
        assert.strictEqual((yield* Fiber.join(receiving)).value, "2")
        assert(events[0]._tag === "ConsumerDecryptionFailed")
        assert.include(events[0].attributes.error, mood === "hangs" ? "no answer in time" : "boom")
      }
    }))

  it.effect("one usable key decrypts a message, even if the other key fails", () =>
    Effect.gen(function*() {
      const { broker, consume, sealed } = yield* begin()
      const nonsense = { privateKey: () => Effect.succeed(Redacted.make("nonsense")) }
      for (const first of [sourceOf({}), nonsense, sourceOf({ a: pairs.b })]) {
        const source: Encryption.PrivateKeys = {
          privateKey: (name, metadata) => (name === "a" ? first : keys).privateKey(name, metadata)
        }
        const consumer = yield* consume({ subscription: `s${Math.random()}`, encryption: { keys: source } })
        sealed.put("1")
        assert.strictEqual((yield* consumer.receive).value, "1")
      }
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("a tampered message is reported and nacked, never delivered, and others arrive", () =>
    Effect.gen(function*() {
      const { consume, events, sealed } = yield* begin()
      const consumer = yield* consume({ type: "shared", encryption: { keys } })
      sealed.put("1", {}, one, flipped)
      sealed.put("2")
      sealed.chunk("u", 0)
      sealed.chunk("u", 1, abc, one, flipped)
      sealed.chunk("u", 2)
      sealed.put("3")
      assert.deepStrictEqual(yield* rest(consumer), ["2", "3"])
      assert.deepStrictEqual(
        events.map((event) => event._tag === "ConsumerDecryptionFailed" && event.attributes.message_id.split(":")[1]),
        ["0", "3"]
      )
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(yield* rest(consumer), [])
    }))

  it.effect("if the key appears between chunks, the message is wholly decrypted or wholly encrypted", () =>
    Effect.gen(function*() {
      for (const onFailure of ["fail", "consume"] as const) {
        const { broker, consume, sealed } = yield* begin()
        const { source, state } = moody("bad")
        const consumer = yield* consume({ type: "shared", encryption: { keys: source, onFailure } })
        const deliveries: Array<Delivery<string>> = []
        yield* Effect.forkScoped(Stream.runForEach(consumer.deliveries, (delivery) => {
          deliveries.push(delivery)
          return consumer.ack(delivery)
        }))
        yield* settle
        sealed.chunk("u", 0)
        yield* settle
        state.mood = "good"
        // A failure is forgotten by now; the first chunk has just been asked for again.
        yield* TestClock.adjust("999 millis")
        sealed.chunk("u", 1)
        yield* TestClock.adjust("1 millis")
        sealed.chunk("u", 2)
        // Brokers of a Shared subscription keep a chunk back that comes again behind the last one, until the first one does.
        for (let i = 0; i < 40; i++) yield* TestClock.adjust("5 seconds")
        assert.strictEqual(deliveries.length, 1)
        const [delivery] = deliveries
        if (onFailure === "fail") {
          assert(delivery._tag === "Message")
          assert.strictEqual(delivery.value, "aaaabbbbcccc")
        } else {
          assert(delivery._tag === "Undecodable")
          assert.deepStrictEqual(delivery.encryption?.parts.map(({ size }) => size), [20, 20, 20])
          assert.strictEqual(delivery.payload?.length, 60)
        }
        yield* done(consumer, broker)
      }
    }))

  it.effect("\"consume\" and \"discard\" never give a half-decrypted message for a tampered chunk", () =>
    Effect.gen(function*() {
      for (const onFailure of ["discard", "consume"] as const) {
        for (const changed of [0, 1]) {
          const { consume, sealed } = yield* begin()
          const consumer = yield* consume({ type: "shared", encryption: { keys, onFailure } })
          const deliveries: Array<Delivery<string>> = []
          yield* Effect.forkScoped(Stream.runForEach(consumer.deliveries, (delivery) => {
            deliveries.push(delivery)
            return consumer.ack(delivery)
          }))
          abc.forEach((_, i) => sealed.chunk("u", i, abc, one, i === changed ? flipped : undefined))
          sealed.put("1")
          yield* TestClock.adjust("3 seconds")
          assert.deepStrictEqual(
            deliveries.map((delivery) =>
              delivery._tag === "Message" ? delivery.value : delivery.encryption?.parts.length
            ),
            onFailure === "consume" && changed === 0 ? [3, "1"] : ["1"]
          )
        }
      }
    }))

  it.effect("with a nackDelay of 0 the broker isn't hammered for a message whose key is missing", () =>
    Effect.gen(function*() {
      for (const type of ["shared", "exclusive"] as const) {
        const { broker, consume, sealed } = yield* begin()
        const { source, state } = moody("bad")
        yield* consume({ type, nackDelay: 0, encryption: { keys: source } })
        sealed.put("1")
        for (let i = 0; i < 100; i++) yield* TestClock.adjust("100 millis")
        const times = redeliveriesOf(broker).length + anewOf(broker).length
        assert.isTrue(times >= 5 && times <= 10, `${times} times in 10 seconds`)
        assert.isAtMost(state.asked, 2 * times + 2)
      }
    }))

  it.effect("an invalid key source result and a message with 1000 recipients are ordinary failures", () =>
    Effect.gen(function*() {
      const { consume, events, plain, sealed } = yield* begin()
      let asked = 0
      const nonsense: Encryption.PrivateKeys = {
        privateKey: () => {
          asked++
          return Effect.succeed("not redacted" as never)
        }
      }
      const consumer = yield* consume({ type: "shared", encryption: { keys: nonsense } })
      const [recipient] = one.recipients
      sealed.put(
        "1",
        {},
        { ...one, recipients: Array.from({ length: 1000 }, (_, i) => ({ ...recipient, key: `${i}` })) }
      )
      sealed.put("2")
      plain("3")
      assert.strictEqual((yield* consumer.receive).value, "3")
      assert.strictEqual(asked, DataKey.maxTried + 2)
      assert.strictEqual(events.length, 2)
    }))

  it.effect("a consumer refuses invalid encryption options", () =>
    Effect.gen(function*() {
      const { consume } = yield* begin()
      for (
        const [options, text] of [
          [{ encryption: {} }, "encryption.keys is missing"],
          [{ encryption: { keys, onFailure: "ignore" } }, "encryption.onFailure is \"ignore\""],
          [{ encryption: { keys, timeout: 0 } }, "encryption.timeout"],
          [{ type: "shared", deadLetter: { encryption: { keyNames: [], keys } } }, "deadLetter.encryption.keyNames"]
        ] as ReadonlyArray<readonly [Partial<Consumer.Options<string>>, string]>
      ) {
        const error = yield* Effect.flip(consume(options))
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
        assert.include(error.message, text)
      }
    }))
})

describe("dead letters of encrypted messages", () => {
  it.effect("dead letters with their own keys are encrypted, also chunked ones", () =>
    Effect.gen(function*() {
      const { broker, consume, sealed } = yield* begin()
      const consumer = yield* consume({
        type: "shared",
        encryption: { keys },
        deadLetter: { maxRedeliverCount: 1, encryption: { keyNames: ["b"], keys } }
      })
      sealed.put("secret")
      sealed.chunks("u")
      for (let i = 0; i < 2; i++) {
        for (const message of yield* receive(consumer, 2)) yield* consumer.nack(message)
        yield* TestClock.adjust("1 second")
      }
      const texts = yield* Effect.forEach(broker.entries(deadTopic), ({ metadata, payload }) =>
        Effect.gen(function*() {
          const [{ key, value }] = metadata.encryptionKeys
          const dataKey = yield* DataKey.recover([{ name: key, value, metadata: {} }], keys, Duration.seconds(1))
          const opened = Cipher.open(dataKey, metadata.encryptionParam, payload)
          assert(opened._tag === "Success")
          return new TextDecoder().decode(opened.success)
        }))
      assert.sameMembers([...texts], ["secret", "aaaabbbbcccc"])
      yield* TestClock.adjust("1 second")
      yield* done(consumer, broker)
    }))
})

describe.each(["exclusive", "failover", "keyShared"] as const)("in an ordered loop on %s", (type) => {
  const a = { partitionKey: "a" }
  const start = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>> = {}, onFailure?: "consume") {
    const staged = yield* begin()
    const { source, state } = moody("bad")
    const consumer = yield* staged.consume({ type, encryption: { keys: source, onFailure }, ...options })
    const handled: Array<string> = []
    const run = Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => handled.push(value))))
    return { ...staged, consumer, handled, run, state }
  })
  const shapes: Record<string, (sealed: Effect.Success<ReturnType<typeof begin>>["sealed"]) => unknown> = {
    "a1": ({ put }) => put("a1", a),
    "a1 a1b": ({ put }) => put(batchBody(["a1", "a1b"], () => a), { ...a, numMessagesInBatch: 2 }),
    "aaaabbbb": ({ put }) =>
      ["aaaa", "bbbb"].forEach((part, chunkId) =>
        put(part, {
          ...a,
          producerName: "p",
          sequenceId: 0,
          uuid: "u",
          chunkId,
          numChunksFromMsg: 2,
          totalChunkMsgSize: 8
        })
      )
  }

  for (const onFailure of [undefined, "consume"] as const) {
    for (const [values, send] of Object.entries(shapes)) {
      it.effect(`${values} holds its key until it can be decrypted, with onFailure ${onFailure}`, () =>
        Effect.gen(function*() {
          const { broker, consumer, handled, plain, run, sealed, state } = yield* start({}, onFailure)
          send(sealed)
          plain("a2", a)
          plain("b1", { partitionKey: "b" })
          // The loop begins only after the failure.
          yield* Effect.all([settle, run, pass(5)])
          assert.deepStrictEqual([handled, (yield* consumer.heldKeys).map(({ key }) => key)], [["b1"], ["a"]])
          state.mood = "good"
          yield* pass(6)
          assert.deepStrictEqual(handled.join(" "), `b1 ${values} a2`)
          assertAllAcked(broker)
        }))
    }
  }

  it.effect("the waiting messages of a key follow at once, and share one request for the data key", () =>
    Effect.gen(function*() {
      const { handled, run, sealed, state } = yield* start({ nackDelay: 0, receiverQueueSize: 1000 })
      for (let i = 0; i < 200; i++) sealed.put(`${i}`, { partitionKey: `${i % 20}` })
      yield* Effect.andThen(run, pass(10))
      assert.isAtMost(state.asked, 2 * 11)
      state.mood = "good"
      yield* pass(3)
      assert.strictEqual(handled.length, 200)
    }))

  it.effect("the waiting messages of a key ask for their other data keys at once", () =>
    Effect.gen(function*() {
      const { handled, run, sealed, state } = yield* start({ nackDelay: "10 seconds" })
      for (const value of ["1", "2", "3"]) sealed.put(value, a, makeKey("b"))
      yield* Effect.andThen(run, pass(5))
      state.mood = "good"
      yield* pass(7)
      assert.deepStrictEqual(handled, ["1", "2", "3"])
    }))

  for (const ordering of type === "keyShared" ? ["key"] as const : ["key", "none"] as const) {
    it.effect(`an outage of the key source uses no attempt, with the ordering ${ordering}`, () =>
      Effect.gen(function*() {
        const { consumer, sealed, state } = yield* start()
        const counts: Array<number> = []
        sealed.put("a1", a)
        yield* Effect.forkScoped(consumer.run((it) => Effect.sync(() => counts.push(it.redeliveryCount)), { ordering }))
        yield* pass(6)
        state.mood = "good"
        yield* pass(6)
        assert.deepStrictEqual(counts, [0])
      }))
  }

  it.effect("messages without a key take no room in the consumer", () =>
    Effect.gen(function*() {
      const { handled, plain, run, sealed } = yield* start({ maxReceiveBytes: 10_000, nackDelay: "1 minute" })
      for (let i = 0; i < 20; i++) sealed.put(`${i}`)
      plain("b1")
      yield* Effect.andThen(run, pass(3))
      assert.deepStrictEqual(handled, ["b1"])
    }))

  it.effect("a streamed message holds its key with only its first chunk in memory", () =>
    Effect.gen(function*() {
      const { broker, client, plain, sealed } = yield* begin()
      const { source, state } = moody("bad")
      const options = { type, assembly: "stream", nackDelay: 1000, encryption: { keys: source } }
      const consumer =
        (yield* stageOf(broker, client).consumeAs(Codec.bytes, options as never)) as unknown as Consumer.Consumer<
          Consumer.ByteStream
        >
      const metadata = {
        ...a,
        producerName: "p",
        sequenceId: 0,
        uuid: "u",
        numChunksFromMsg: 50,
        totalChunkMsgSize: 500_000
      }
      for (let chunkId = 0; chunkId < 50; chunkId++) sealed.put("x".repeat(10_000), { ...metadata, chunkId })
      plain("a2", a)
      yield* settle
      assert.isBelow(yield* consumer.queuedBytes, 20_000)
      const sizes: Array<number> = []
      yield* Effect.forkScoped(
        consumer.run(({ value }) =>
          Effect.map(Stream.runCollect(value), (all) => sizes.push(Buffer.concat(all).length))
        )
      )
      yield* pass(5)
      assert.deepStrictEqual([sizes, redeliveriesOf(broker), anewOf(broker)], [[], [], []])
      state.mood = "good"
      yield* pass(6)
      assert.deepStrictEqual(sizes, [500_000, 2])
      assertAllAcked(broker)
    }))

  it.effect("a changed message never becomes a dead letter, and an operator can skip it", () =>
    Effect.gen(function*() {
      const deadLetter = { maxRedeliverCount: 1, encryption: { keyNames: ["a"], keys } } as const
      const { broker, consumer, handled, run, sealed, state } = yield* start({ deadLetter })
      state.mood = "good"
      sealed.put("a1", a, one, flipped)
      sealed.put("a2", a)
      yield* Effect.andThen(run, pass(10))
      assert.deepStrictEqual([handled, broker.backlog(deadTopic, "s")], [[], 0])
      yield* Effect.andThen(consumer.ack((yield* consumer.heldKeys)[0]), pass(1))
      assert.deepStrictEqual(handled, ["a2"])
      assertAllAcked(broker)
    }))
})
