/**
 * Producers that encrypt, against a broker in memory: what stands on the topic, how large it gets, and what happens
 * when keys are not available.
 */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Exit, Fiber, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import type * as Encryption from "../../src/Encryption.ts"
import * as Cipher from "../../src/Encryption/cipher.ts"
import * as DataKey from "../../src/Encryption/dataKey.ts"
import type { MessageId } from "../../src/MessageId.ts"
import type * as Producer from "../../src/Producer.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as Compression from "../../src/Protocol/compression.ts"
import type { MessageMetadata } from "../../src/Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../src/PulsarError.ts"
import { type Event, Telemetry } from "../../src/Telemetry.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { settle } from "../support/consuming.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { assertSame, bytesTopic, noise, sends, start, takeover } from "../support/producing.ts"

const topic = bytesTopic.name
const pairs = { rsa: makePair("rsa"), ec: makePair("P-256"), ec521: makePair("P-521") }
const keys = sourceOf(pairs)
const names = ["rsa", "ec", "ec521"] as const
const both = { keyNames: ["rsa", "ec"], keys } as const

const reasonOf = <E extends PulsarError>(error: E) => {
  assert(error.reason._tag === "EncryptionError")
  return error.reason
}

/** What a recipient finds in an entry, still compressed, batched and cut. */
const opened = (metadata: MessageMetadata, payload: Uint8Array, name: keyof typeof pairs = "ec"): Uint8Array => {
  const { key, metadata: of, value } = metadata.encryptionKeys.find(({ key }) => key === name)!
  const wrapped = { name: key, value, metadata: Object.fromEntries(of.map(({ key, value }) => [key, value])) }
  const dataKey = Effect.runSync(DataKey.recover([wrapped], keys, Duration.seconds(1)))
  const plain = Cipher.open(dataKey, metadata.encryptionParam, payload)
  assert(plain._tag === "Success")
  return plain.success
}

/** The messages on the topic, decrypted, chunks put together, decompressed, batches taken apart. */
const decrypted = (broker: TestBroker.TestBroker, name?: keyof typeof pairs): Array<Uint8Array> => {
  const out: Array<Uint8Array> = []
  let parts: Array<Uint8Array> = []
  for (const { metadata, payload } of broker.entries(topic)) {
    parts.push(opened(metadata, payload, name))
    if (metadata.numChunksFromMsg > 1 && metadata.chunkId < metadata.numChunksFromMsg - 1) continue
    const body = Compression.decompress(
      metadata.compression,
      Buffer.concat(parts),
      metadata.uncompressedSize,
      0x7fff_ffff
    )
    parts = []
    assert(body._tag === "Success")
    if (!Object.hasOwn(metadata, "numMessagesInBatch")) {
      out.push(body.success)
      continue
    }
    const batch = readBatch(body.success, metadata.numMessagesInBatch)
    assert(batch._tag === "Success")
    out.push(...batch.success.map((single) => single.payload))
  }
  return out
}

const ivsOf = (entries: ReadonlyArray<{ readonly metadata: MessageMetadata | undefined }>): Array<string> =>
  entries.map(({ metadata }) => Buffer.from(metadata!.encryptionParam).toString("hex"))

/** A source that does what `state` says, and counts how often it was asked. */
const moody = () => {
  const state = { mood: "good" as "good" | "bad" | "hangs", asked: 0 }
  const source: Encryption.PublicKeys = {
    publicKey: (name) =>
      Effect.suspend(() => {
        state.asked++
        return state.mood === "hangs"
          ? Effect.never
          : state.mood === "bad"
          ? Effect.fail(new Error("the vault is sealed"))
          : keys.publicKey(name)
      })
  }
  return { state, source }
}

describe("encryption in a producer", () => {
  const ways: ReadonlyArray<readonly [string, Producer.SendingOptions & { compression?: "lz4" }]> = [
    ["in a batch", { batching: { maxDelay: 0 } }],
    ["in a compressed batch", { batching: { maxDelay: 0 }, compression: "lz4" }],
    ["alone", { batching: false }],
    ["alone and compressed", { batching: false, compression: "lz4" }],
    ["in chunks", { sending: "chunk", maxMessageSize: 700 }],
    ["in compressed chunks", { sending: "chunk", maxMessageSize: 700, compression: "lz4" }]
  ]
  for (const [title, options] of ways) {
    it.effect(`${title}: every entry has all recipients once, an IV of its own, and no plain text`, () =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start()
        const it = yield* producer<Uint8Array>({ topic: bytesTopic, encryption: both, ...options })
        const values = [noise(2000, 1), noise(1, 2), Buffer.alloc(2000, "plain text "), new Uint8Array(0)]
        yield* it.sendAll(values, { key: "k", properties: { p: "v" } })
        const got = decrypted(broker)
        assert.deepStrictEqual(got.map((bytes) => Buffer.from(bytes)), values.map((bytes) => Buffer.from(bytes)))
        assert.deepStrictEqual(
          decrypted(broker, "rsa").map((bytes) => Buffer.from(bytes)),
          got.map((bytes) => Buffer.from(bytes))
        )
        for (const { metadata, payload } of broker.entries(topic)) {
          assert.deepStrictEqual(metadata.encryptionKeys.map(({ key }) => key), ["rsa", "ec"])
          assert.strictEqual(metadata.encryptionParam.length, 12)
          assert.isFalse(Buffer.from(payload).includes("plain text"))
        }
        const ivs = ivsOf(broker.entries(topic))
        assert.strictEqual(new Set(ivs).size, ivs.length)
        assert.isTrue(broker.commands.find(({ type }) => type === "PRODUCER")!.command.producer!.encrypted)
        assert.deepStrictEqual(broker.violations, [])
      }))
  }

  it.effect("a message with a key counts its compressed size against the memory limit", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { memoryLimit: 1_000_000 } })
      const it = yield* producer({ topic: bytesTopic, encryption: both, compression: "lz4", onQueueFull: "fail" })
      const send = it.send(new Uint8Array(300_000), { key: "k" })
      yield* Effect.replicateEffect(send, 20, { concurrency: "unbounded" })
      assert.lengthOf(decrypted(broker), 20)
    }))

  it.effect("an encrypted tombstone is still a tombstone", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const codec = { ...bytesTopic.codec, encode: () => Effect.succeed(null) }
      const it = yield* producer({ topic: { ...bytesTopic, codec }, encryption: both, batching: false })
      yield* it.send(new Uint8Array(0), { key: "k" })
      const [{ metadata, payload }] = broker.entries(topic)
      assert.isTrue(metadata.nullValue)
      assert.strictEqual(opened(metadata, payload).length, 0)
    }))

  it.effect("with three recipients no entry exceeds the broker's maximum message size", () =>
    Effect.gen(function*() {
      const limit = 10_000
      // More than what is left free for metadata anyway.
      const about = "x".repeat(1000)
      const source: Encryption.PublicKeys = {
        publicKey: (name) => Effect.map(keys.publicKey(name), (key) => ({ ...key, metadata: { about } }))
      }
      const { broker, producer } = yield* start({ broker: { maxMessageSize: limit, recordBodies: true } })
      const encryption = { keyNames: ["rsa", "ec", "ec521"], keys: source } as const
      const largest = () => Math.max(...sends(broker).map(({ body }) => body!.length - 10))
      const alone = yield* producer({ topic: bytesTopic, encryption, batching: false })
      let fitted = 0
      for (let size = limit - 4500; size < limit; size += 3) {
        const exit = yield* Effect.exit(alone.send(noise(size)))
        if (Exit.isSuccess(exit)) fitted = size
      }
      assert.isAtMost(largest(), limit)
      // The room that is left is what nobody can know before: numbers that grow, in their longest form, and what a chunk has.
      assert.isAbove(largest(), limit - 200)
      const error = yield* Effect.flip(alone.send(noise(fitted + 3)))
      assert.strictEqual(error.reason._tag, "MessageTooLargeError")
      const chunks = yield* producer({ topic: bytesTopic, encryption, sending: "chunk" })
      for (const size of [limit - 3900, limit, limit * 3]) yield* chunks.send(noise(size))
      const batches = yield* producer({ topic: bytesTopic, encryption, batching: { maxDelay: 0 } })
      yield* batches.sendAll(Array.from({ length: 200 }, (_, i) => noise(i * 7)))
      assert.isAtMost(largest(), limit)
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect.each([{}, { mixKeys: true }])(
    "a message with a key has an entry of its own, with batching %j",
    (batching) =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start()
        const it = yield* producer({ topic: bytesTopic, encryption: both, batching: { ...batching, maxDelay: 0 } })
        const sent = [undefined, undefined, "a", "a", "b", undefined, undefined]
        yield* it.sendAll(sent.map((_, i) => noise(10 + i)), (_, i) => ({ key: sent[i] }))
        yield* Effect.forEach(["a", "a"], (key) => it.send(noise(5), { key }), { concurrency: 2 })
        const shapeOf = ({ numMessagesInBatch, partitionKey }: MessageMetadata) => partitionKey || numMessagesInBatch
        const entries = broker.entries(topic).map(({ metadata }) => metadata)
        assert.deepStrictEqual(entries.map(shapeOf), [2, "a", "a", "b", 2, "a", "a"])
        assert.lengthOf(entries.filter((metadata) => Object.hasOwn(metadata, "numMessagesInBatch")), 2)
        assert.deepStrictEqual(decrypted(broker).map(({ length }) => length), [10, 11, 12, 13, 14, 15, 16, 5, 5])
      })
  )

  it.effect("a broker with a smaller limit gets re-split, re-encrypted chunks, and no IV repeats", () =>
    Effect.gen(function*() {
      const { big, move, next, producer } = yield* takeover(100_000, 3000)
      const it = yield* producer({ topic: bytesTopic, encryption: both, sending: "auto", batching: { maxDelay: 0 } })
      big.on("SEND", "always", TestBroker.drop)
      const values = [noise(20_000, 1), noise(500, 2), noise(7000, 3)]
      const sending = yield* Effect.forkChild(it.sendAll(values), { startImmediately: true })
      yield* big.received("SEND")
      yield* move
      yield* TestClock.adjust("10 seconds")
      const receipts = yield* Fiber.join(sending)
      assert.strictEqual(receipts.length, 3)
      assert.deepStrictEqual(
        decrypted(next).map((bytes) => Buffer.from(bytes)),
        values.map((bytes) => Buffer.from(bytes))
      )
      for (const { body } of sends(next)) assert.isAtMost(body!.length - 10, 3000)
      const ivs = ivsOf([...sends(big), ...sends(next)])
      assert.strictEqual(new Set(ivs).size, ivs.length)
    }))
})

describe("streams", () => {
  it.effect("a stream is encrypted chunk by chunk, and re-split for a broker with a smaller limit", () =>
    Effect.gen(function*() {
      const { big, move, next, producer } = yield* takeover(10_000, 4000)
      const it = yield* producer({ topic: bytesTopic, encryption: both, sending: "chunk" })
      const bytes = noise(50_000)
      const pieces = Stream.fromIterable(Array.from({ length: 500 }, (_, i) => bytes.subarray(i * 100, i * 100 + 100)))
      big.on("SEND", "always", TestBroker.drop)
      const sending = yield* Effect.forkChild(it.sendStream(pieces, { length: bytes.length }), {
        startImmediately: true
      })
      yield* big.received("SEND", { count: 2 })
      yield* move
      yield* TestClock.adjust("10 seconds")
      const id = (yield* Fiber.join(sending)) as MessageId
      const entries = next.entries(topic).slice(-id.chunks!.length)
      assertSame(Buffer.concat(entries.map(({ metadata, payload }) => opened(metadata, payload))), bytes)
      const ivs = ivsOf([...sends(big), ...sends(next)])
      assert.strictEqual(new Set(ivs).size, ivs.length)
    }))
})

describe("unavailable public keys", () => {
  it.effect("creating a producer fails if a public key is missing, and the error names the key", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      for (
        const [source, kind, text] of [
          [keys, "source", "no public key of this name"],
          [{ publicKey: () => Effect.succeed({ pem: "x" }) }, "key", "not a public key"],
          [{ publicKey: () => Effect.succeed(undefined as never) }, "source", "is not available"],
          [{ publicKey: () => Effect.die(new Error("boom")) }, "source", "boom"],
          [
            {
              publicKey: () => {
                throw new Error("thrown")
              }
            },
            "source",
            "thrown"
          ]
        ] as ReadonlyArray<readonly [Encryption.PublicKeys, string, string]>
      ) {
        for (const onFailure of ["fail", "send"] as const) {
          const encryption = { keyNames: ["missing"], keys: source, onFailure } as const
          const error = yield* Effect.flip(producer({ topic: bytesTopic, encryption }))
          assert.strictEqual(error.operation, "createProducer")
          const reason = reasonOf(error)
          assert.deepStrictEqual([reason.kind, reason.keyName], [kind, "missing"])
          assert.include(error.message, text)
          assert.include(error.message, "missing")
        }
      }
      assert.deepStrictEqual(broker.topics(), [])
    }))

  it.effect("a key source that hangs fails with a timeout", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const encryption = {
        keyNames: ["rsa"],
        keys: { publicKey: () => Effect.uninterruptible(Effect.never) },
        timeout: "3 seconds"
      } as const
      const made = yield* Effect.forkChild(Effect.flip(producer({ topic: bytesTopic, encryption })), {
        startImmediately: true
      })
      yield* TestClock.adjust("2999 millis")
      assert.isUndefined(made.pollUnsafe())
      yield* TestClock.adjust("1 millis")
      const reason = reasonOf(yield* Fiber.join(made))
      assert.deepStrictEqual([reason.kind, reason.keyName], ["source", "rsa"])
      assert.isTrue(reason.isRetryable)
    }))

  it.effect("a producer refuses invalid encryption options", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      for (
        const [encryption, text] of [
          [{ keyNames: [], keys }, "encryption.keyNames is []"],
          [{ keyNames: [""], keys }, "none of them empty"],
          [{ keyNames: ["a", "a"], keys }, "there twice"],
          [{ keyNames: ["a"] }, "encryption.keys is missing"],
          [{ ...both, onFailure: "ignore" }, "encryption.onFailure is \"ignore\""],
          [{ ...both, renewAfter: 999 }, "encryption.renewAfter"],
          [{ ...both, renewAfter: "soon" }, "encryption.renewAfter"],
          [{ ...both, timeout: 0 }, "encryption.timeout"]
        ] as ReadonlyArray<readonly [Encryption.ProducerOptions, string]>
      ) {
        const error = yield* Effect.flip(producer({ topic: bytesTopic, encryption }))
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
        assert.include(error.message, text)
      }
    }))
})

describe("renewing the data key", () => {
  const wrappedOf = (broker: TestBroker.TestBroker) =>
    broker.entries(topic).map(({ metadata }) => Buffer.from(metadata.encryptionKeys[0]?.value ?? []).toString("hex"))

  it.effect("a data key is used until it expires, and is then replaced", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const { source, state } = moody()
      const it = yield* producer({
        topic: bytesTopic,
        batching: false,
        encryption: { keyNames: ["ec"], keys: source }
      })
      for (let i = 0; i < 3; i++) yield* it.send(noise(10))
      yield* TestClock.adjust("239 minutes")
      yield* it.send(noise(10))
      assert.strictEqual(state.asked, 1)
      yield* TestClock.adjust("1 minute")
      const both = yield* Effect.forkChild(it.sendAll([noise(10), noise(10)]), { startImmediately: true })
      yield* settle
      yield* Fiber.join(both)
      assert.strictEqual(state.asked, 2)
      const wrapped = wrappedOf(broker)
      assert.strictEqual(new Set(wrapped.slice(0, 4)).size, 1)
      assert.strictEqual(new Set(wrapped.slice(4)).size, 1)
      assert.notStrictEqual(wrapped[0], wrapped[5])
      assert.strictEqual(decrypted(broker).length, 6)
    }))

  it.effect("a failed key renewal fails the whole batch once, and the next batch succeeds", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const { source, state } = moody()
      const events: Array<Event> = []
      const it = yield* Effect.provideService(
        producer({
          topic: bytesTopic,
          batching: { maxDelay: 10 },
          encryption: { keyNames: ["ec"], keys: source, renewAfter: "1 minute" }
        }),
        Telemetry,
        (event) => void (event._tag === "ProducerEncryptionFailed" && events.push(event))
      )
      const send = (count: number) =>
        Effect.forEach(
          Array.from({ length: count }, (_, i) => noise(10, i + 1)),
          (value) => Effect.forkChild(Effect.exit(it.send(value)), { startImmediately: true })
        )
      const outcomes = (fibers: ReadonlyArray<Fiber.Fiber<Exit.Exit<unknown, PulsarError>>>) =>
        Effect.andThen(Effect.andThen(settle, TestClock.adjust(10)), Effect.forEach(fibers, Fiber.join))
      assert.isTrue((yield* outcomes(yield* send(3))).every(Exit.isSuccess))
      yield* TestClock.adjust("1 minute")
      state.mood = "bad"
      const failed = yield* outcomes(yield* send(3))
      for (const exit of failed) {
        assert(Exit.isFailure(exit))
        const error = yield* Effect.flip(exit)
        assert.strictEqual(reasonOf(error).keyName, "ec")
        assert.strictEqual(error.operation, "send")
        assert.include(error.message, "the vault is sealed")
        assert.isTrue(error.isRetryable)
      }
      // Once for all of them.
      assert.deepStrictEqual([state.asked, events.length], [2, 1])
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
      state.mood = "good"
      assert.isTrue((yield* outcomes(yield* send(3))).every(Exit.isSuccess))
      assert.deepStrictEqual(
        broker.entries(topic).map(({ metadata }) => [metadata.sequenceId.low, metadata.numMessagesInBatch]),
        [[0, 3], [3, 3]]
      )
      assert.strictEqual(yield* it.lastSequenceId, 5)
      assert.strictEqual(decrypted(broker).length, 6)
      yield* it.flush
    }))

  it.effect("a hung key renewal times out the waiting sends, and an interrupted send is dropped", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const { source, state } = moody()
      const it = yield* producer({
        topic: bytesTopic,
        batching: false,
        encryption: { keyNames: ["ec"], keys: source, renewAfter: "1 minute", timeout: "2 seconds" }
      })
      yield* TestClock.adjust("1 minute")
      state.mood = "hangs"
      const one = yield* Effect.forkChild(Effect.flip(it.send(noise(1))), { startImmediately: true })
      const two = yield* Effect.forkChild(it.send(noise(2)), { startImmediately: true })
      yield* settle
      yield* Fiber.interrupt(two)
      yield* TestClock.adjust("2 seconds")
      yield* settle
      assert.strictEqual(reasonOf(yield* Fiber.join(one)).kind, "source")
      assert.strictEqual(broker.entries(topic).length, 0)
      assert.strictEqual(yield* client.memoryUsed, 0)
      state.mood = "good"
      const again = yield* Effect.forkChild(it.send(noise(3)), { startImmediately: true })
      yield* settle
      yield* Fiber.join(again)
      assert.strictEqual(broker.entries(topic)[0].metadata.sequenceId.low, 0)
    }))

  it.effect("sendTimeout runs during a key fetch, and closing the producer doesn't wait forever", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const { source, state } = moody()
      const scope = yield* Scope.make()
      const it = yield* Scope.provide(
        producer({
          topic: bytesTopic,
          batching: false,
          sendTimeout: "2 seconds",
          encryption: { keyNames: ["ec"], keys: source, renewAfter: "1 minute", timeout: "1 hour" }
        }),
        scope
      )
      yield* TestClock.adjust("1 minute")
      state.mood = "hangs"
      const late = yield* Effect.forkChild(Effect.flip(it.send(noise(1))), { startImmediately: true })
      yield* TestClock.adjust("4 seconds")
      assert.strictEqual((yield* Fiber.join(late)).reason._tag, "TimeoutError")
      const last = yield* Effect.forkChild(Effect.flip(it.send(noise(1))), { startImmediately: true })
      yield* settle
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
      yield* TestClock.adjust("4 seconds")
      yield* Fiber.join(closing)
      yield* Fiber.join(last)
      assert.deepStrictEqual(broker.entries(topic), [])
    }))

  it.effect("onFailure \"send\" sends plain text and reports it each time, until a key is available", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const { source, state } = moody()
      const events: Array<Event> = []
      const it = yield* Effect.provideService(
        producer({
          topic: bytesTopic,
          sending: "auto",
          batching: { maxDelay: 0 },
          maxMessageSize: 100,
          encryption: { keyNames: ["ec"], keys: source, renewAfter: "1 minute", onFailure: "send" }
        }),
        Telemetry,
        (event) => void (event._tag === "ProducerEncryptionFailed" && events.push(event))
      )
      const sendAll = Effect.gen(function*() {
        const sending = yield* Effect.forkChild(it.sendAll([noise(10, 7), noise(150, 8)]), { startImmediately: true })
        yield* settle
        yield* Fiber.join(sending)
        return broker.entries(topic).slice(-3).map(({ metadata }) => metadata.encryptionKeys.length)
      })
      assert.deepStrictEqual(yield* sendAll, [1, 1, 1])
      state.mood = "bad"
      assert.deepStrictEqual(yield* sendAll, [1, 1, 1])
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(yield* sendAll, [0, 0, 0])
      assert.deepStrictEqual(yield* sendAll, [0, 0, 0])
      assert.strictEqual(events.length, 1)
      assertSame(Buffer.from(broker.entries(topic)[9].payload), noise(10, 7))
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* sendAll, [0, 0, 0])
      assert.strictEqual(events.length, 2)
      assert(events[1]._tag === "ProducerEncryptionFailed")
      assert.strictEqual(events[1].attributes.action, "send")
      state.mood = "good"
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* sendAll, [1, 1, 1])
      // Brokers refuse plain text of a producer that says it sends none.
      assert.isFalse(broker.commands.find(({ type }) => type === "PRODUCER")!.command.producer!.encrypted)
    }))

  it.effect("a message is encrypted or plain as decided when it was queued, whatever happens later", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic(topic, 2)
      const { source, state } = moody()
      // The partitions share a data key: one of them has it renewed while the other one gathers a batch.
      const it = yield* producer({
        topic: bytesTopic,
        batching: { maxDelay: "20 seconds" },
        routing: ({ key }) => Number(key),
        sendTimeout: 0,
        encryption: { keyNames: ["ec"], keys: source, renewAfter: "1 minute", onFailure: "send" }
      })
      const sending: Array<Fiber.Fiber<unknown, unknown>> = []
      const send = (seed: number, key: string) =>
        Effect.andThen(
          Effect.map(
            Effect.forkChild(it.send(noise(10, seed), { key }), { startImmediately: true }),
            (fiber) => sending.push(fiber)
          ),
          settle
        )
      yield* send(1, "0")
      yield* TestClock.adjust("1 minute")
      state.mood = "bad"
      yield* send(2, "1")
      yield* send(3, "0")
      yield* TestClock.adjust("1 second")
      state.mood = "good"
      yield* send(4, "1")
      yield* send(5, "0")
      yield* it.flush
      yield* Effect.forEach(sending, Fiber.join)
      const found = [0, 1].map((partition) =>
        broker.entries(`${topic}-partition-${partition}`).map(({ metadata, payload }) => {
          const isEncrypted = metadata.encryptionKeys.length > 0
          assert.strictEqual(metadata.encryptionParam.length, isEncrypted ? 12 : 0)
          return [isEncrypted, Buffer.from(isEncrypted ? opened(metadata, payload) : payload)]
        })
      )
      const expected = (seed: number, isEncrypted: boolean) => [isEncrypted, Buffer.from(noise(10, seed))]
      assert.deepStrictEqual(found, [
        [expected(1, true), expected(3, false), expected(5, true)],
        [expected(2, false), expected(4, true)]
      ])
    }))

  it.effect("the metadata of each recipient's key is sent with the message", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const source: Encryption.PublicKeys = {
        publicKey: (name) => Effect.map(keys.publicKey(name), (key) => ({ ...key, metadata: { version: "7" } }))
      }
      const it = yield* producer({
        topic: bytesTopic,
        batching: false,
        encryption: { keyNames: names, keys: source } as Encryption.ProducerOptions
      })
      yield* it.send(noise(10))
      for (const { metadata } of broker.entries(topic)[0].metadata.encryptionKeys) {
        assert.deepStrictEqual(metadata.map(({ key, value }) => [key, value]), [["version", "7"]])
      }
    }))
})
