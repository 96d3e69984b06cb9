/**
 * The memory that received entries hold, over real sockets. There many messages share one read buffer, large frames get
 * their own, and both kinds are reused.
 */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Layer, type Scope, Stream } from "effect"
import { randomBytes } from "node:crypto"
import { vi } from "vitest"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import type { Message } from "../../src/Message.ts"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as TableView from "../../src/TableView.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { logs } from "../support/logs.ts"
import { heldMemory } from "../support/memory.ts"

const topic = Topic.make("persistent://public/default/t", { codec: Codec.bytes })
const keys = sourceOf({ a: makePair("P-256") })
const from = { topic, subscription: "s", initialPosition: "earliest" } as const
const mebi = 2 ** 20

/** Runs `body` with a test broker and a client that are connected by sockets. */
const onSockets = <A, E>(
  body: (broker: TestBroker.TestBroker) => Effect.Effect<A, E, PulsarClient.PulsarClient | Scope.Scope>
) =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.make()
    const client = PulsarClient.layer({ serviceUrl: broker.serviceUrl }).pipe(Layer.provide(NodeTransport.layer))
    return yield* Effect.provide(body(broker), client)
  })

/** Measures the buffer bytes that an effect's result keeps alive. */
const heldAfter = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.gen(function*() {
    const before = heldMemory().buffers
    const value = yield* effect
    // Wait one turn of the event loop, so that no stack frame still references a buffer.
    yield* Effect.promise(() => new Promise((resolve) => setImmediate(resolve)))
    return { held: heldMemory().buffers - before, value }
  })

describe("memory of received entries", () => {
  it.live("small pending chunks don't keep their socket read buffers alive", () =>
    onSockets((broker) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({
          ...from,
          maxReceiveBytes: 0,
          startPaused: true,
          chunks: { maxPendingChunkedMessages: 0, expireIncompleteAfter: 0 }
        })
        // The broker runs in this process. A second subscription keeps its own memory constant.
        broker.createSubscription(topic.name, "other", "earliest")
        const [chunk, other] = [new Uint8Array(1000), new Uint8Array(2000)]
        for (let i = 0; i < 40; i++) {
          const metadata = {
            producerName: "p",
            uuid: `u${i}`,
            chunkId: 1,
            numChunksFromMsg: 3,
            totalChunkMsgSize: 3000
          }
          broker.publishRaw(topic.name, metadata, chunk)
          for (let n = 0; n < 130; n++) broker.publishRaw(topic.name, {}, other)
        }
        const { held } = yield* heldAfter(Effect.gen(function*() {
          yield* consumer.resume
          yield* Stream.runForEach(Stream.take(consumer.messages, 40 * 130), consumer.ack)
        }))
        assert.isBelow(held, mebi)
      })
    ))

  it.live("a large message with an ordering key and a schema version is in memory once", () =>
    onSockets((broker) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ ...from, startPaused: true })
        for (let chunkId = 0; chunkId < 10; chunkId++) {
          broker.publishRaw(topic.name, {
            producerName: "p",
            uuid: "u",
            chunkId,
            numChunksFromMsg: 10,
            totalChunkMsgSize: 40 * mebi,
            orderingKey: new Uint8Array(3),
            schemaVersion: new Uint8Array(8)
          }, new Uint8Array(4 * mebi))
        }
        const { held, value } = yield* heldAfter(Effect.andThen(consumer.resume, consumer.receive))
        assert.strictEqual(value.value.length, 40 * mebi)
        // The limit allows for the frame buffers that are kept for reuse.
        assert.isBelow(held, 60 * mebi)
      })
    ))

  it.live("a streamed message keeps no chunk in memory after it is read", () =>
    onSockets((broker) =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ ...from, assembly: "stream", startPaused: true })
        for (let chunkId = 0; chunkId < 20; chunkId++) {
          broker.publishRaw(topic.name, {
            producerName: "p",
            uuid: "u",
            chunkId,
            numChunksFromMsg: 20,
            totalChunkMsgSize: 60 * mebi,
            orderingKey: new Uint8Array(3)
          }, new Uint8Array(3 * mebi))
        }
        const { held, value } = yield* heldAfter(Effect.gen(function*() {
          yield* consumer.resume
          const message = yield* consumer.receive
          yield* Stream.runDrain(message.value)
          return message
        }))
        assert.strictEqual(value.numBrokerMessages, 20)
        assert.isBelow(held, 20 * mebi)
      })
    ))

  it.live("a message's encryption IVs stay intact when frame buffers are reused", () =>
    onSockets(() =>
      Effect.gen(function*() {
        const consumer = yield* Consumer.make({ ...from, encryption: { keys } })
        const producer = yield* Producer.make({
          topic,
          sending: "chunk",
          maxMessageSize: 300_000,
          encryption: { keyNames: ["a"], keys }
        })
        const ivsOf = ({ encryption }: Message<Uint8Array>) =>
          encryption!.parts.map(({ iv }) => Buffer.from(iv).toString("hex"))
        const received: Array<readonly [Message<Uint8Array>, ReadonlyArray<string>]> = []
        for (let i = 0; i < 5; i++) {
          yield* producer.send(randomBytes(1_000_000))
          const message = yield* consumer.receive
          received.push([message, ivsOf(message)])
        }
        for (const [message, ivs] of received) assert.deepStrictEqual(ivsOf(message), ivs)
      })
    ))

  it.live("payloads and ordering keys are plain Uint8Arrays, never Buffers", () =>
    onSockets(() =>
      Effect.gen(function*() {
        const isPlain = (bytes: Uint8Array | undefined) => Object.getPrototypeOf(bytes) === Uint8Array.prototype
        const ways: ReadonlyArray<readonly [string, Partial<Producer.Options<Uint8Array>>, number]> = [
          ["alone", { batching: false }, 1000],
          ["in a batch", {}, 1000],
          ["in a compressed batch", { compression: "zstd" }, 1000],
          ["compressed", { batching: false, compression: "lz4" }, 1000],
          ["in chunks", { sending: "chunk", maxMessageSize: 100_000 }, 1_000_000],
          ["in a few small chunks", { sending: "chunk", maxMessageSize: 1000 }, 2500],
          ["encrypted", { encryption: { keyNames: ["a"], keys } }, 1000]
        ]
        for (const [name, options, size] of ways) {
          const consumer = yield* Consumer.make({ topic, subscription: name, encryption: { keys } })
          const producer = yield* Producer.make({ topic, ...options } as Producer.Options<Uint8Array>)
          const orderingKey = new Uint8Array(3)
          yield* producer.send(randomBytes(size), { orderingKey })
          const message = yield* consumer.receive
          assert.isTrue(isPlain(message.value) && isPlain(message.payload!), name)
          assert.isTrue(isPlain(message.orderingKey), name)
        }
        for (const reuseBuffers of [false, true]) {
          const consumer = yield* Consumer.make({
            topic,
            subscription: `${reuseBuffers}`,
            assembly: "stream",
            reuseBuffers
          })
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100_000 })
          yield* producer.send(randomBytes(250_000))
          const message = yield* consumer.receive
          yield* Stream.runForEach(message.value, (bytes) => Effect.sync(() => assert.isTrue(isPlain(bytes))))
        }
      })
    ))
})

describe("memory that a view keeps", () => {
  const filler = new Uint8Array(120_000)

  it.live("a Stream's small unsettled messages don't keep their batches", () =>
    onSockets((broker) =>
      Effect.gen(function*() {
        broker.createSubscription(topic.name, "other", "earliest")
        const producer = yield* Producer.make({ topic })
        for (let i = 0; i < 900; i++) yield* producer.sendAll([new Uint8Array(5), filler])
        const consumer = yield* Consumer.make(from)
        const seen = yield* Deferred.make<void>()
        let count = 0
        const stream = Stream.runForEach(consumer.messages, (message) =>
          message.value.length === 5
            ? Effect.void
            : Effect.andThen(consumer.ack(message), ++count === 900 ? Deferred.succeed(seen, undefined) : Effect.void))
        const { held } = yield* heldAfter(Effect.andThen(Effect.forkScoped(stream), Deferred.await(seen)))
        assert.isBelow(held, 64 * mebi)
        assert.lengthOf(broker.commands.filter(({ type }) => type === "SUBSCRIBE"), 1)
      })
    ))

  it.live("a Stream keeps at most 64 MiB of large unsettled messages", () =>
    onSockets((broker) =>
      Effect.gen(function*() {
        const producer = yield* Producer.make({ topic })
        broker.createSubscription(topic.name, "other", "earliest")
        // Enough small messages that the count alone triggers no further sweep.
        yield* producer.sendAll(Array.from({ length: 1000 }, () => new Uint8Array(1)))
        yield* Effect.repeat(producer.send(new Uint8Array(4 * mebi)), { times: 39 })
        const consumer = yield* Consumer.make(from)
        const pull = yield* Stream.toPull(consumer.messages)
        let most = 0
        const before = heldMemory().buffers
        for (let count = 0; count < 1040;) {
          count += (yield* pull).length
          if (count > 1028) most = Math.max(most, heldMemory().buffers - before - (yield* consumer.queuedBytes))
        }
        assert.isBelow(most, 90 * mebi)
      })
    ))

  it.live("maxReceiveBytes counts compressed batches at their decompressed size", () =>
    onSockets(() =>
      Effect.gen(function*() {
        const producer = yield* Producer.make({ topic, compression: "zstd" })
        const consumer = yield* Consumer.make({ ...from, maxReceiveBytes: 4 * mebi, startPaused: true })
        yield* producer.sendAll(Array.from({ length: 1500 }, () => new Uint8Array(60_000)))
        yield* consumer.resume
        let most = 0
        for (let i = 0; i < 1500; i++) {
          yield* Effect.andThen(consumer.receive, Effect.yieldNow)
          most = Math.max(most, yield* consumer.queuedBytes)
        }
        assert.isBelow(most, 8 * mebi)
      })
    ))

  it.live("a table view keeps its values, and not their batches", () =>
    onSockets((broker) =>
      Effect.gen(function*() {
        broker.createSubscription(topic.name, "other", "earliest")
        const producer = yield* Producer.make({ topic, batching: { mixKeys: true } })
        for (let i = 0; i < 200; i++) {
          yield* producer.sendAll(
            [new Uint8Array(1000), filler],
            ({ length }) => ({ key: length === 1000 ? `${i}` : "x" })
          )
        }
        const { held, value } = yield* heldAfter(TableView.make({ topic }))
        assert.strictEqual(yield* value.size, 201)
        assert.isBelow(held, 3 * mebi)
      })
    ))

  for (const compression of ["none", "zlib", "zstd", "lz4", "snappy"] as const) {
    it.live(`a small payload is not a view into Node's buffer pool, with compression ${compression}`, () =>
      onSockets(() =>
        Effect.gen(function*() {
          yield* (yield* Producer.make({ topic, compression, batching: false })).send(new Uint8Array(6))
          const { value } = yield* (yield* Consumer.make(from)).receive
          assert.isBelow(value.buffer.byteLength, 1000)
        })
      ))
  }

  it.live("a message of many chunks is whole although their frames' buffers are reused", () =>
    onSockets(() =>
      Effect.gen(function*() {
        const sent = randomBytes(12_000_000)
        yield* (yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 300_000 })).send(sent)
        assert.isTrue(sent.equals((yield* (yield* Consumer.make(from)).receive).value))
      })
    ))
})

describe("a failed allocation", () => {
  for (
    const [shape, options] of [
      ["decompression", { compression: "zstd" }],
      ["chunk assembly", { sending: "chunk", maxMessageSize: 300_000 }]
    ] as const
  ) {
    it.live(`a failed allocation in ${shape} is logged as a typed error, and the message is redelivered`, () =>
      onSockets(() =>
        Effect.gen(function*() {
          const size = 3_000_000
          yield* (yield* Producer.make({ topic, ...options })).send(new Uint8Array(size))
          const log = logs()
          const refuse = (bytes: number) => {
            if (bytes >= size && log.lines.length === 0) throw new RangeError("Failed to allocate memory")
          }
          const { allocUnsafe, allocUnsafeSlow, concat } = Buffer
          vi.spyOn(Buffer, "allocUnsafe").mockImplementation((bytes) => (refuse(bytes), allocUnsafe(bytes)))
          vi.spyOn(Buffer, "allocUnsafeSlow").mockImplementation((bytes) => (refuse(bytes), allocUnsafeSlow(bytes)))
          vi.spyOn(Buffer, "concat").mockImplementation((parts) => {
            if (parts.every((part) => part.every((byte) => byte === 0))) {
              refuse(parts.reduce((sum, { length }) => sum + length, 0))
            }
            return concat(parts)
          })
          yield* Effect.addFinalizer(() => Effect.sync(() => vi.restoreAllMocks()))
          const consumer = yield* log.within(Consumer.make({ ...from, nackDelay: 10 }))
          assert.lengthOf((yield* consumer.receive).value, size)
          assert.match(log.lines.join(), /will be redelivered: there is no memory for it.*PulsarError/)
        })
      ))
  }
})
