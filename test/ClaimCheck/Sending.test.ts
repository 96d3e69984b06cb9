/** How a producer goes about values that are stored first, whole ones and streams. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Logger, Stream } from "effect"
import { TestClock } from "effect/testing"
import { createHash } from "node:crypto"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  type Producer,
  PulsarClient,
  PulsarError,
  Topic
} from "../../src/index.ts"
import { start } from "../support/producing.ts"

const filled = (size: number, byte = 7) => new Uint8Array(size).fill(byte)
const keyFor = (bytes: Uint8Array) => `sha256-${createHash("sha256").update(bytes).digest("hex")}-${bytes.length}`

const causeOf = ({ reason }: PulsarError.PulsarError) =>
  reason._tag === "EncodeError" ? reason.cause as ClaimCheck.ClaimCheckError : undefined

const stage = Effect.fnUntraced(function*(
  change: Partial<ClaimCheckStore.Store> = {},
  options: { readonly threshold?: number } = {}
) {
  const { broker, client, producer } = yield* start({ broker: { maxMessageSize: 20_000 } })
  const memory = yield* ClaimCheckStore.makeMemory
  const codec = ClaimCheck.wrap(Codec.bytes, { threshold: 1000, ...options, store: { ...memory, ...change } })
  const topic = Topic.make("t", { codec })
  return {
    broker,
    memory,
    topic,
    producer: (options: Producer.SendingOptions = {}) => producer({ topic, ...options }),
    consumer: <A, R>(make: Effect.Effect<A, PulsarError.PulsarError, PulsarClient.PulsarClient | R>) =>
      Effect.provideService(make, PulsarClient.PulsarClient, client)
  }
})

/** Runs while the clock goes on. */
const inTime = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.gen(function*() {
    const fiber = yield* Effect.forkChild(effect)
    yield* Effect.repeat(TestClock.adjust("5 seconds"), { times: 20 })
    return yield* Fiber.join(fiber)
  })

const streamOf = (bytes: Uint8Array) => Stream.make(bytes.subarray(0, 10), bytes.subarray(10))

describe("sending with a claim check", () => {
  it.effect("sendStream inlines or stores a stream by its length, and it is received as one value", () =>
    Effect.gen(function*() {
      const { consumer: make, memory, producer: producerOf, topic } = yield* stage()
      const consumer = yield* make(Consumer.make({ topic, subscription: "s" }))
      const producer = yield* producerOf()
      const values = [0, 10, 999, 1000, 50_000].map((size) => filled(size))
      for (const value of values) yield* inTime(producer.sendStream(streamOf(value), { length: value.length }))
      for (const value of values) {
        const message = yield* consumer.receive
        assert.deepStrictEqual(message.value, value)
        assert.strictEqual(ClaimCheck.keyOf(message.payload), value.length < 1000 ? undefined : keyFor(value))
      }
      assert.strictEqual((yield* Stream.runCollect(memory.list)).length, 2)
    }))

  it.effect("with assembly: stream, getStream reads both chunked and claimed values", () =>
    Effect.gen(function*() {
      const { broker, consumer: make, memory, producer: producerOf } = yield* stage({}, { threshold: 100_000 })
      const bytes = Topic.make("t", { codec: ClaimCheck.frames })
      const consumer = yield* make(Consumer.make({ topic: bytes, subscription: "s", assembly: "stream" }))
      const producer = yield* producerOf({ sending: "auto" })
      const values = [filled(90_000, 1), filled(200_000, 2)]
      for (const value of values) {
        yield* inTime(producer.sendStream(streamOf(value), { length: value.length }))
        const message = yield* consumer.receive
        const pieces = yield* Stream.runCollect(ClaimCheck.getStream(message.value)).pipe(
          Effect.provideService(ClaimCheckStore.ClaimCheckStore, memory)
        )
        assert.isTrue(Buffer.concat(pieces).equals(value))
        yield* consumer.ack(message)
      }
      assert.isAbove(broker.entries("t").length, 5)
    }))

  it.effect("a stream that fails or has the wrong length is neither stored nor sent", () =>
    Effect.gen(function*() {
      const { broker, memory, producer: producerOf } = yield* stage()
      const producer = yield* producerOf()
      for (const length of [500, 5000]) {
        const broken = Stream.concat(streamOf(filled(length)), Stream.fail("no more" as const))
        assert.strictEqual(yield* inTime(Effect.flip(producer.sendStream(broken, { length }))), "no more")
        for (const other of [length - 1, length + 1]) {
          const error = yield* inTime(Effect.flip(producer.sendStream(streamOf(filled(other)), { length })))
          assert.strictEqual(error.reason._tag, "StreamError")
          assert.match(error.message, new RegExp(`declared length of ${length} bytes`))
        }
      }
      // Known before anything is stored.
      for (const options of [{ length: -1 }, { length: 5000, sequenceId: -1 }]) {
        const wrong = yield* Effect.flip(producer.sendStream(streamOf(filled(5000)), options))
        assert.strictEqual(wrong.reason._tag, "InvalidConfigError")
      }
      assert.deepStrictEqual(yield* Stream.runCollect(memory.list), [])
      assert.deepStrictEqual(broker.entries("t"), [])
    }))

  it.effect("a stream that is stored but not sent keeps its object, and a warning names the key", () =>
    Effect.gen(function*() {
      const { producer: producerOf } = yield* stage()
      const producer = yield* producerOf()
      const logged: Array<string> = []
      const value = filled(5000)
      const error = yield* producer.sendStream(streamOf(value), {
        length: value.length,
        properties: { huge: "x".repeat(30_000) }
      }).pipe(
        Effect.flip,
        inTime,
        Effect.provide(Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))]))
      )
      assert.strictEqual(error.reason._tag, "MessageTooLargeError")
      assert.strictEqual(logged.length, 1)
      assert.include(logged[0], keyFor(value))
    }))

  it.effect("a store that hangs fails only the send that needs it, and the error names the key", () =>
    Effect.gen(function*() {
      const { broker, producer: producerOf } = yield* stage({ put: () => Effect.uninterruptible(Effect.never) })
      const producer = yield* producerOf()
      const value = filled(5000)
      const sending = yield* Effect.forkChild(Effect.flip(producer.send(value)), { startImmediately: true })
      const behind = yield* Effect.forkChild(Effect.exit(producer.send(filled(1))), { startImmediately: true })
      yield* inTime(Effect.void)
      const error = yield* Fiber.join(sending)
      assert.include(causeOf(error), { _tag: "ClaimStoreError", operation: "put", key: keyFor(value) })
      yield* Fiber.join(behind)
      yield* producer.send(filled(2)).pipe(inTime)
      assert.deepStrictEqual([...broker.entries("t").at(-1)!.payload], [0xac, 1, 0, 7, 7])
    }))

  it.effect("the store's timeout also limits the wrapped codec, unless that has hasOwnTimeout", () =>
    Effect.gen(function*() {
      const never = { ...Codec.bytes, encode: () => Effect.uninterruptible(Effect.never) }
      const limited = {
        ...never,
        hasOwnTimeout: true,
        encode: () => Effect.delay(Codec.bytes.encode(filled(1)), "5 minutes")
      }
      const failing = yield* Effect.forkChild(Effect.flip(ClaimCheck.wrap(never).encode(filled(1))))
      const late = yield* Effect.forkChild(ClaimCheck.wrap(limited).encode(filled(1)))
      yield* TestClock.adjust("5 minutes")
      assert.match((yield* Fiber.join(failing)).message, /took more than 1m/)
      assert.strictEqual((yield* Fiber.join(late))!.length, 4)
    }))

  it.effect("a store that doesn't accept a stream gives an EncodeError, and other sends continue", () =>
    Effect.gen(function*() {
      const { broker, producer: producerOf } = yield* stage({ putStream: () => Effect.uninterruptible(Effect.never) })
      const producer = yield* producerOf()
      const sending = yield* Effect.forkChild(
        Effect.flip(producer.sendStream(streamOf(filled(5000)), { length: 5000 }))
      )
      yield* TestClock.adjust("1 second")
      yield* inTime(producer.send(filled(1)))
      assert.strictEqual(broker.entries("t").length, 1)
      const error = yield* Fiber.join(sending)
      assert.strictEqual(error.reason._tag, "EncodeError")
      assert.strictEqual(causeOf(error)?._tag, "ClaimStoreError")
    }))
})
