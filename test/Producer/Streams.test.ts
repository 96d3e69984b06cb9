/**
 * `sendStream`, against a broker whose responses the test controls.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Deferred, Effect, Exit, Fiber, Queue, Stream } from "effect"
import { HttpServerRequest } from "effect/http"
import { TestClock } from "effect/testing"
import { PassThrough } from "node:stream"
import type { MessageId } from "../../src/MessageId.ts"
import type * as Producer from "../../src/Producer.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import { type Event, Telemetry } from "../../src/Telemetry.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import {
  assertSame,
  bytesTopic,
  entrySizeOf,
  filled,
  noise,
  sends,
  start,
  stored,
  takeover
} from "../support/producing.ts"

const topic = bytesTopic.name
const all = { concurrency: "unbounded" } as const
const reasonOf = (error: PulsarError) => error.reason._tag

/** A stream of the given bytes in pieces, with a count of the bytes read from it. */
const counted = (bytes: Uint8Array, piece: number) => {
  const read = { bytes: 0 }
  const stream = Stream.fromPull(Effect.sync(() => {
    let at = 0
    return Effect.suspend(() => {
      if (at === bytes.length) return Cause.done()
      const part = new Uint8Array(bytes.subarray(at, at + piece))
      at += part.length
      read.bytes += part.length
      return Effect.succeed([part] as const)
    })
  }))
  return { read, stream }
}
const pieces = (bytes: Uint8Array, piece = 37) => counted(bytes, piece).stream

describe("Producer: sendStream", () => {
  it.effect("sendStream delivers all lengths around the chunk size, chunks only where needed, and never compresses", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "auto", maxMessageSize: 100, compression: "lz4" })
      const messages = [0, 1, 99, 100, 101, 200, 201, 1000].map((size) => size < 300 ? filled(size) : noise(size))
      for (const message of messages) {
        for (const piece of [7, 100, 5000]) {
          const id = (yield* it.sendStream(pieces(message, piece), {
            length: message.length,
            properties: { length: `${message.length}` }
          })) as MessageId
          assert.strictEqual(id.chunks?.length, message.length <= 100 ? undefined : Math.ceil(message.length / 100))
        }
      }
      const whole = stored(broker)
      assert.strictEqual(whole.length, messages.length * 3)
      whole.forEach((message, i) => assertSame(message, messages[Math.floor(i / 3)]))
      for (const { metadata } of broker.entries(topic)) {
        const length = Number(metadata.properties[0].value)
        assert.strictEqual(metadata.compression, 0)
        assert.strictEqual(metadata.uncompressedSize, length)
        assert.strictEqual(metadata.numChunksFromMsg > 1, length > 100)
      }
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("sendStream reads as receipts arrive, and holds at most memoryLimit plus one chunk", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ client: { memoryLimit: 4000 } })
      const it = yield* producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 1000, maxPendingMessages: 1 })
      const message = noise(100_000)
      const { read, stream } = counted(message, 300)
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(it.sendStream(stream, { length: message.length }))
      yield* broker.received("SEND", { count: 4 })
      for (let settled = 0; settled < 100; settled++) {
        while ((yield* client.memoryUsed) < Math.min(4000, (100 - settled) * 1000)) yield* Effect.yieldNow
        for (let i = 0; i < 20; i++) yield* Effect.yieldNow
        assert.isAtMost(yield* client.memoryUsed, 4000)
        assert.isAtMost(read.bytes, settled * 1000 + 4000 + 1000 + 300)
        assert.strictEqual(yield* it.pendingMessages, 1)
        broker.releaseReceipts(1)
        broker.withholdReceipts()
        while ((yield* client.memoryUsed) === Math.min(4000, (100 - settled) * 1000) && settled + 4 >= 100) {
          yield* Effect.yieldNow
        }
        if (settled + 5 <= 100) yield* broker.received("SEND", { count: settled + 5 })
      }
      yield* Fiber.join(sending)
      assertSame(stored(broker)[0], message)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("sendStream writes chunks while the stream continues, and later sends follow its last chunk", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "auto", batching: { maxDelay: 0 }, maxMessageSize: 100 })
      const source = yield* Queue.unbounded<Uint8Array, Cause.Done>()
      const message = noise(250)
      const sending = yield* Effect.forkChild(it.sendStream(Stream.fromQueue(source), { length: 250 }))
      yield* Queue.offer(source, message.subarray(0, 120))
      yield* broker.received("SEND", { count: 1 })
      const later = yield* Effect.forkChild(Effect.all([it.send(filled(3)), it.send(filled(150))], all))
      yield* Queue.offer(source, message.subarray(120, 220))
      yield* broker.received("SEND", { count: 2 })
      yield* Queue.offer(source, message.subarray(220))
      yield* TestClock.adjust("1 second")
      // All bytes have arrived, but the last chunk waits until the stream's end proves its length.
      assert.strictEqual(sends(broker).length, 2)
      yield* Queue.end(source)
      yield* Fiber.join(sending)
      yield* Fiber.join(later)
      assert.deepStrictEqual(broker.entries(topic).map(({ metadata }) => metadata.sequenceId.low), [0, 0, 0, 1, 2, 2])
      assertSame(stored(broker)[0], message)
    }))

  it.effect("a stream that fails or has the wrong length fails its sendStream, and the producer keeps working", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      for (const sending of ["chunk", "batch"] as const) {
        // With chunking, some chunks are sent before the failure. An unchunked message leaves nothing on the topic.
        const size = sending === "chunk" ? 450 : 90
        const it = yield* sending === "chunk"
          ? producer({ topic: bytesTopic, sending, maxMessageSize: 100 })
          : producer({ topic: bytesTopic, batching: { maxDelay: 0 } })
        broker.clearLog()
        const failing = Stream.concat(pieces(noise(size - 60)), Stream.fail("the disk" as const))
        const own: "the disk" | PulsarError = yield* Effect.flip(it.sendStream(failing, { length: size }))
        assert.strictEqual(own, "the disk")
        const short = yield* Effect.flip(it.sendStream(pieces(noise(size - 1)), { length: size }))
        assert.isTrue(short.reason._tag === "StreamError" && short.reason.received === size - 1)
        assert.include(short.message, `${size - 1} bytes, before the declared length of ${size} bytes`)
        const long = yield* Effect.flip(it.sendStream(pieces(noise(size + 1)), { length: size }))
        assert.isTrue(long.reason._tag === "StreamError" && long.reason.length === size)
        const died = yield* Effect.exit(it.sendStream(Stream.die("a bug"), { length: size }))
        assert.isTrue(Exit.isFailure(died) && Cause.hasDies(died.cause))
        const interrupted = yield* Effect.exit(it.sendStream(Stream.fromEffect(Effect.interrupt), { length: size }))
        assert.isTrue(Exit.isFailure(interrupted) && Cause.hasInterrupts(interrupted.cause))
        yield* it.send(filled(10))
        const [last, ...before] = sends(broker).toReversed()
        assert.strictEqual(last.payloadSize, 10)
        for (const { metadata } of before) assert.isBelow(metadata!.chunkId, metadata!.numChunksFromMsg - 1)
        assert.strictEqual(before.length, sending === "chunk" ? 3 + 4 + 4 : 0)
        assert.strictEqual(yield* it.pendingMessages, 0)
        assert.strictEqual(yield* client.memoryUsed, 0)
      }
    }))

  it.effect("flush fails with a StreamError if the stream of a sendStream fails", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 100 })
      const go = yield* Deferred.make<void>()
      const stream = Stream.concat(
        pieces(noise(150)),
        Stream.fromEffect(Effect.andThen(Deferred.await(go), Effect.fail("x")))
      )
      const sending = yield* Effect.forkChild(Effect.flip(it.sendStream(stream, { length: 300 })))
      yield* Effect.yieldNow
      const flush = yield* Effect.forkChild(Effect.flip(it.flush))
      yield* Effect.yieldNow
      yield* Deferred.succeed(go, undefined)
      assert.strictEqual(yield* Fiber.join(sending), "x")
      assert.strictEqual(reasonOf(yield* Fiber.join(flush)), "StreamError")
    }))

  it.effect("interrupting sendStream drops a waiting or partly read message, and still sends a fully read one", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 100 })
      broker.withholdReceipts()
      const endless = Stream.concat(pieces(noise(250)), Stream.never)
      const middle = yield* Effect.forkChild(it.sendStream(endless, { length: 1000 }))
      yield* broker.received("SEND", { count: 2 })
      const { read, stream } = counted(noise(500), 10)
      const waiting = yield* Effect.forkChild(it.sendStream(stream, { length: 500 }))
      yield* Effect.yieldNow
      yield* Fiber.interrupt(waiting)
      assert.strictEqual(read.bytes, 0)
      yield* Fiber.interrupt(middle)
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(yield* it.pendingMessages, 0)
      // Once its stream is fully read, the message no longer needs its caller.
      const done = yield* Effect.forkChild(it.sendStream(pieces(noise(250)), { length: 250 }))
      yield* broker.received("SEND", { count: 5 })
      yield* Fiber.interrupt(done)
      assert.strictEqual(yield* it.pendingMessages, 1)
      broker.releaseReceipts()
      yield* it.flush
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(yield* it.pendingMessages, 0)
      assert.strictEqual(broker.connectionCount, 1)
      assert.deepStrictEqual(
        broker.entries(topic).map(({ metadata }) => [metadata.sequenceId.low, metadata.chunkId]),
        [[0, 0], [0, 1], [1, 0], [1, 1], [1, 2]]
      )
    }))

  it.effect("a stalled stream times out with its own message, and a send that times out after a stream names the stream", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "auto", maxMessageSize: 100, sendTimeout: "10 seconds" })
      const source = yield* Queue.unbounded<Uint8Array, Cause.Done>()
      const sending = yield* Effect.forkChild(Effect.flip(it.sendStream(Stream.fromQueue(source), { length: 1000 })))
      // A slow stream that keeps making progress may take longer than the send timeout.
      for (let i = 0; i < 4; i++) {
        yield* Queue.offer(source, noise(100))
        yield* broker.received("SEND", { count: i + 1 })
        yield* TestClock.adjust("8 seconds")
      }
      assert.isUndefined(sending.pollUnsafe())
      const behind = yield* Effect.forkChild(Effect.flip(it.send(filled(1))))
      yield* TestClock.adjust("4 seconds")
      const error = yield* Fiber.join(sending)
      assert.strictEqual(reasonOf(error), "TimeoutError")
      assert.include(error.message, "the stream gave nothing for 10000 ms")
      // The stream timed out early enough for the next send to get its turn.
      yield* TestClock.adjust("1 second")
      assert.isDefined(behind.pollUnsafe())
      assert.strictEqual(yield* client.memoryUsed, 0)

      const long = yield* Effect.forkChild(it.sendStream(Stream.fromQueue(source), { length: 1000 }))
      const late = yield* Effect.forkChild(Effect.flip(it.send(filled(1))))
      for (let i = 0; i < 4; i++) {
        yield* Queue.offer(source, noise(250))
        yield* TestClock.adjust("4 seconds")
      }
      const lateError = yield* Fiber.join(late)
      assert.strictEqual(reasonOf(lateError), "TimeoutError")
      assert.include(lateError.message, "behind a message that comes from a stream")
      yield* Queue.end(source)
      yield* Fiber.join(long)
    }))

  it.effect("after an unload midway through sendStream, the unconfirmed chunks are resent", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 100 })
      const message = noise(1000)
      for (const chunk of [0, 5, 9]) {
        broker.clearScript()
        broker.on("SEND", 1, TestBroker.run(() => broker.unload(topic)), {
          where: ({ metadata }) => metadata!.chunkId === chunk
        })
        const sending = yield* Effect.forkChild(it.sendStream(pieces(message, 64), { length: 1000 }))
        yield* TestClock.adjust("10 seconds")
        assert.strictEqual(((yield* Fiber.join(sending)) as MessageId).chunks!.length, 10)
      }
      assert.strictEqual(broker.entries(topic).length, 30)
      for (const whole of stored(broker)) assertSame(whole, message)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("a streamed message is split again for a smaller broker limit if none of its chunks is confirmed", () =>
    Effect.gen(function*() {
      const small = 16 * 1024
      const { big, client, move, next, producer } = yield* takeover(64 * 1024, small)
      const it = yield* producer({ topic: bytesTopic, sending: "chunk" })
      big.on("SEND", "always", TestBroker.drop)
      const message = noise(300_000)
      for (const ended of [true, false]) {
        const source = yield* Queue.unbounded<Uint8Array, Cause.Done>()
        const give = (from: number, to?: number) => Queue.offer(source, message.subarray(from, to))
        const sending = yield* Effect.forkChild(it.sendStream(Stream.fromQueue(source), { length: message.length }))
        if (ended) {
          yield* give(0)
          yield* Queue.end(source)
          yield* big.received("SEND", { count: 5 })
          yield* move
        } else {
          yield* give(0, 100_000)
          next.dropConnections()
          yield* TestClock.adjust("10 seconds")
          yield* give(100_000)
          yield* Queue.end(source)
        }
        yield* TestClock.adjust("10 seconds")
        yield* Fiber.join(sending)
      }
      for (const one of sends(next)) assert.isAtMost(entrySizeOf(one), small)
      for (const whole of stored(next)) assertSame(whole, message)
      assert.strictEqual(stored(next).length, 2)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("a streamed message fails under a smaller broker limit if one of its chunks is already confirmed", () =>
    Effect.gen(function*() {
      const { big, client, move, next, producer } = yield* takeover(64 * 1024, 16 * 1024)
      const it = yield* producer({ topic: bytesTopic, sending: "chunk" })
      big.on("SEND", "always", TestBroker.drop, { where: ({ metadata }) => metadata!.chunkId > 0 })
      const sending = yield* Effect.forkChild(
        Effect.flip(it.sendStream(Stream.concat(pieces(noise(150_000)), Stream.never), { length: 300_000 }))
      )
      yield* big.received("SEND", { count: 2 })
      while ((yield* client.memoryUsed) > 66_000) yield* Effect.yieldNow
      yield* move
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(reasonOf(yield* Fiber.join(sending)), "MessageTooLargeError")
      assert.strictEqual(yield* client.memoryUsed, 0)
      yield* it.sendStream(pieces(noise(50_000)), { length: 50_000 })
      for (const one of sends(next)) assert.isAtMost(entrySizeOf(one), 16 * 1024)
    }))

  it.effect("sendStream rejects invalid lengths, non-persistent topics and missing chunking before reading the stream", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "chunk" })
      const untouched = Stream.fromEffect(Effect.die("read"))
      const refused = (options: Producer.SendStreamOptions, by = it) => Effect.flip(by.sendStream(untouched, options))
      for (const length of [-1, 1.5, Number.NaN, Infinity]) {
        assert.strictEqual(reasonOf(yield* refused({ length })), "InvalidConfigError")
      }
      assert.strictEqual(reasonOf(yield* refused({ length: 1, sequenceId: -1 })), "InvalidConfigError")
      const long = yield* refused({ length: 2 ** 31 })
      assert.isTrue(long.reason._tag === "MessageTooLargeError" && long.reason.limit === 2 ** 31 - 1)
      assert.include(long.message, "claim check")
      const batch = yield* producer({ topic: bytesTopic, sending: "batch" })
      const large = yield* refused({ length: 6_000_000 }, batch)
      assert.strictEqual(reasonOf(large), "MessageTooLargeError")
      assert.include(large.message, `"chunk" or "auto"`)
      const loose = yield* producer({
        topic: Topic.make("non-persistent://public/default/t", { codec: bytesTopic.codec })
      })
      assert.strictEqual(reasonOf(yield* refused({ length: 1 }, loose)), "NotAllowedError")
    }))

  it.effect("sendStream emits chunk telemetry events only for a chunked message", () =>
    Effect.gen(function*() {
      const events: Array<Event> = []
      const { producer } = yield* start()
      const it = yield* Effect.provideService(
        producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 100 }),
        Telemetry,
        (event) => void (event._tag === "ConnectionStateChanged" || events.push(event))
      )
      yield* it.sendStream(pieces(noise(350)), { length: 350 })
      assert.deepStrictEqual(events.map(({ _tag }) => _tag), [
        "ProducerChunkStart",
        ...Array.from({ length: 4 }, () => "ProducerChunkSent" as const),
        "ProducerChunkComplete"
      ])
      yield* it.sendStream(pieces(noise(50)), { length: 50 })
      assert.strictEqual(events.length, 6)
    }))
})

it.effect("concurrent sends in a request share one listener, and each fails for a short file of its form", () =>
  Effect.gen(function*() {
    const producer = yield* (yield* start()).producer({ topic: bytesTopic, sending: "chunk" })
    const source = Object.assign(new PassThrough(), { headers: { "content-type": "multipart/form-data" } })
    source.write("--")
    source.read()
    const count = () => source.listenerCount("newListener")
    const piece = yield* Deferred.make<Uint8Array>()
    const send = producer.sendStream(Stream.fromEffect(Deferred.await(piece)), { length: 2 })
    const sending = yield* Effect.replicateEffect(Effect.flip(send), 11, all).pipe(
      Effect.provideService(HttpServerRequest.HttpServerRequest, { source } as never),
      Effect.forkChild
    )
    yield* TestClock.adjust(1)
    const during = count()
    yield* Deferred.succeed(piece, filled(1))
    for (const { reason } of yield* Fiber.join(sending)) assert.strictEqual(reason._tag, "StreamError")
    assert.deepStrictEqual([during, count()], [1, 0])
  }))
