/**
 * Every discarded entry returns its permits exactly once, and the next good message arrives. Each case runs 40 times
 * with a receiver queue of 10.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Schema } from "effect"
import { TestClock } from "effect/testing"
import { syncBuiltinESMExports } from "node:module"
import nodeZlib from "node:zlib"
import { vi } from "vitest"
import * as Codec from "../../../../src/Codec.ts"
import type * as Consumer from "../../../../src/Consumer.ts"
import * as Compression from "../../../../src/Protocol/compression.ts"
import * as Frame from "../../../../src/Protocol/frame.ts"
import { pulsar } from "../../../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import {
  assertAllAcked,
  assertPermits,
  batchBody,
  complaintsOf,
  flowsOf,
  receive,
  rest,
  settle,
  type Stage,
  stage,
  valuesOf
} from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

const compression = pulsar.proto.CompressionType
const rounds = 40
const window = 10

/** Puts one round of bad entries on the topic. `n` counts the rounds. */
type Round = (stage: Stage, n: number) => void

const lz4 = (text: string): Uint8Array => Compression.compress("lz4", new TextEncoder().encode(text))

const discards: ReadonlyArray<{
  readonly name: string
  readonly round: Round
  /** Whether each round's entries are undecodable, and so must stay in the backlog. */
  readonly isDamaged?: true
}> = [
  {
    name: "a plain message with a wrong checksum",
    round: ({ broker }) => void broker.publishRaw(topicName, {}, "x", { corrupt: true }),
    isDamaged: true
  },
  {
    name: "a batch of three with a wrong checksum",
    round: ({ broker }) =>
      void broker.publishRaw(topicName, { numMessagesInBatch: 3 }, batchBody(["a", "b", "c"]), { corrupt: true }),
    isDamaged: true
  },
  {
    name: "a compressed message that can't be decompressed",
    round: ({ plain }) => void plain("not lz4 at all", { compression: compression.LZ4, uncompressedSize: 100 }),
    isDamaged: true
  },
  {
    name: "an unknown compression type",
    round: ({ plain }) => void plain("x", { compression: 99, uncompressedSize: 1 }),
    isDamaged: true
  },
  {
    name: "a message with a wrong uncompressed size",
    round: ({ broker }) =>
      void broker.publishRaw(topicName, { compression: compression.ZLIB, uncompressedSize: 5 }, zlib("hello world")),
    isDamaged: true
  },
  {
    name: "a compressed batch of four that can't be decompressed",
    round: ({ broker }) =>
      void broker.publishRaw(
        topicName,
        { numMessagesInBatch: 4, compression: compression.ZSTD, uncompressedSize: 100 },
        "no zstd"
      ),
    isDamaged: true
  },
  {
    name: "a batch with an oversized payload size",
    round: ({ batch }) => void batch(["a", "b"], {}, () => ({ payloadSize: 1_000_000 })),
    isDamaged: true
  },
  {
    name: "a batch that announces three messages and holds two",
    round: ({ batch }) => void batch(["a", "b"], { numMessagesInBatch: 3 }),
    isDamaged: true
  },
  {
    name: "messages that were compacted away",
    round: ({ batch }) => void batch(["a", "b", "c"], {}, () => ({ compactedOut: true }))
  },
  {
    name: "a whole chunked message that can't be decompressed",
    round: ({ chunk }, n) => {
      for (const id of [0, 1, 2]) {
        chunk(`u${n}`, id, ["not ", "lz4 ", "either"], { compression: compression.LZ4, uncompressedSize: 1000 })
      }
    },
    isDamaged: true
  },
  {
    name: "a duplicate chunk",
    round: ({ chunk }, n) => {
      for (const id of [0, 1, 1]) chunk(`u${n}`, id, ["a", "b", "c"])
    }
  },
  {
    name: "a message without its middle chunk",
    round: ({ chunk }, n) => {
      for (const id of [0, 2]) chunk(`u${n}`, id, ["a", "b", "c"])
    }
  },
  { name: "a last chunk without its first", round: ({ chunk }, n) => void chunk(`u${n}`, 1, ["a", "b"]) },
  {
    name: "a chunk that claims to be a batch",
    round: ({ chunk }, n) => void chunk(`u${n}`, 0, ["a", "b"], { numMessagesInBatch: 3 })
  },
  { name: "a chunk without a uuid", round: ({ chunk }) => void chunk("", 0, ["a", "b"]) }
]

const zlib = (text: string): Uint8Array => Compression.compress("zlib", new TextEncoder().encode(text))

describe("discarded entries give their permits back", () => {
  for (const { isDamaged, name, round } of discards) {
    it.effect(`permits are returned for ${name}`, () =>
      Effect.gen(function*() {
        const on = yield* stage()
        const consumer = yield* on.consume({
          receiverQueueSize: window,
          chunks: { maxPendingChunkedMessages: 2 },
          nackDelay: "1 day"
        })
        // Keep a receive waiting, so that no message stays in the queue.
        const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
        for (let n = 0; n < rounds; n++) {
          round(on, n)
          yield* settle
        }
        on.plain("good")
        yield* settle
        assert.strictEqual((yield* waiting.pollUnsafe()!).value, "good")
        assertPermits(on.broker, window)
        if (isDamaged) assert.isAbove(on.broker.backlog(topicName, "s"), rounds)
      }))
  }

  it.effect("a message that can't be decompressed for lack of memory is redelivered, not discarded", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const consumer = yield* on.consume({ type: "shared", receiverQueueSize: window, nackDelay: "1 second" })
      const inflate = vi.spyOn(nodeZlib, "inflateSync").mockImplementation(() => {
        throw new RangeError("Array buffer allocation failed")
      })
      syncBuiltinESMExports()
      const options = { compression: compression.ZLIB, uncompressedSize: 1 }
      on.broker.publishRaw(topicName, options, zlib("a"))
      const body = batchBody(["b", "c"])
      on.broker.publishRaw(
        topicName,
        { numMessagesInBatch: 2, compression: compression.ZLIB, uncompressedSize: body.length },
        Compression.compress("zlib", body)
      )
      const waiting = yield* Effect.forkChild(receive(consumer, 3), { startImmediately: true })
      yield* settle
      inflate.mockRestore()
      syncBuiltinESMExports()
      yield* TestClock.adjust("3 seconds")
      assert.sameMembers([...valuesOf(yield* Fiber.join(waiting))], ["a", "b", "c"])
      assert.lengthOf(complaintsOf(on.broker), 0)
    }))

  it.effect("evicted and expired messages and their late chunks return their permits", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const consumer = yield* on.consume({
        receiverQueueSize: window,
        chunks: { maxPendingChunkedMessages: 1, expireIncompleteAfter: 1000, cleanupInterval: 500, onIncomplete: "ack" }
      })
      for (let n = 0; n < rounds; n++) {
        on.chunk(`evicted${n}`, 0, ["a", "b", "c"])
        on.chunk(`expired${n}`, 0, ["a", "b", "c"])
        yield* TestClock.adjust("2 seconds")
        on.chunk(`evicted${n}`, 1, ["a", "b", "c"])
        on.chunk(`expired${n}`, 2, ["a", "b", "c"])
        yield* settle
      }
      on.plain("good")
      assert.strictEqual((yield* consumer.receive).value, "good")
      assertPermits(on.broker, window)
    }))

  it.effect("redelivered chunks of a message under assembly return their permits", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const consumer = yield* on.consume({ type: "shared", receiverQueueSize: window })
      const ids = [0, 1].map((id) => on.chunk("u", id, ["a", "b", "c"]))
      yield* settle
      for (let n = 0; n < rounds; n++) {
        on.broker.redeliver(topicName, "s", ids)
        yield* settle
      }
      assertPermits(on.broker, window)
      on.chunk("u", 2, ["a", "b", "c"])
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "abc")
      assertPermits(on.broker, window)
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(on.broker)
    }))

  it.effect("a partly acknowledged batch uses only the permits of its remaining messages", () =>
    Effect.gen(function*() {
      const on = yield* stage({ batchIndexAcks: true })
      const left = (words: ReadonlyArray<number>) => words.map((low) => ({ low, high: 0, unsigned: true }))
      const consumer = yield* on.consume({ receiverQueueSize: window })
      const connection = on.broker.connections[0]
      const body = TestBroker.encodeEntry(
        { producerName: "p", sequenceId: 0, publishTime: 1, numMessagesInBatch: 4 },
        batchBody(["a", "b", "c", "d"])
      )
      // The set bits mark the remaining messages: the second and the fourth.
      connection.sendEntry({
        type: Frame.CommandType.MESSAGE,
        message: {
          consumerId: on.broker.connections[0].consumers[0],
          messageId: { ledgerId: 1, entryId: 7 },
          ackSet: left([0b1010])
        }
      }, body)
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["b", "d"])
      assert.deepStrictEqual(yield* rest(consumer), [])
      for (let n = 0; n < 2; n++) {
        connection.sendEntry({
          type: Frame.CommandType.MESSAGE,
          message: {
            consumerId: on.broker.connections[0].consumers[0],
            messageId: { ledgerId: 1, entryId: 8 + n },
            ackSet: left([0b1000])
          }
        }, body)
        assert.deepStrictEqual(valuesOf(yield* receive(consumer, 1)), ["d"])
      }
      // Four messages were received, one less than half the window, so no FLOW is due.
      assert.deepStrictEqual(flowsOf(on.broker), [window])
      connection.sendEntry({
        type: Frame.CommandType.MESSAGE,
        message: {
          consumerId: on.broker.connections[0].consumers[0],
          messageId: { ledgerId: 1, entryId: 10 },
          ackSet: left([0b0001])
        }
      }, body)
      yield* consumer.receive
      yield* settle
      assert.deepStrictEqual(flowsOf(on.broker), [window, 5])
    }))

  it.effect("the messages of a batch before startAfter return their permits", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      on.batch(["a", "b", "c"])
      const first = yield* on.consume({ durable: false, subscription: "r" })
      const [, second] = yield* receive(first, 2)
      const late = yield* on.consume({
        durable: false,
        subscription: "late",
        startAfter: second.messageId,
        receiverQueueSize: window
      })
      assert.strictEqual((yield* late.receive).value, "c")
      assert.deepStrictEqual(yield* rest(late), [])
      assertPermits(on.broker, window, "late")
    }))

  it.effect("valid compressed messages arrive between corrupt ones", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const consumer = yield* on.consume({ receiverQueueSize: window })
      for (let n = 0; n < 20; n++) {
        const text = `text ${n} `.repeat(50)
        on.broker.publishRaw(topicName, { compression: compression.LZ4, uncompressedSize: text.length }, lz4(text))
        on.plain("junk", { compression: compression.SNAPPY, uncompressedSize: 3 })
        assert.strictEqual((yield* consumer.receive).value, text)
      }
      assert.deepStrictEqual(yield* rest(consumer), [])
      assertPermits(on.broker, window)
    }))
})

describe("undecodable messages", () => {
  const Person = Codec.json(Schema.Struct({ name: Schema.String }))

  it.effect("onUndecodable ack acknowledges undecodable messages, and returns their permits", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const consumer: Consumer.Consumer<{ readonly name: string }> = yield* on.consumeAs(Person, {
        receiverQueueSize: window,
        onUndecodable: "ack"
      })
      for (let n = 0; n < rounds; n++) on.plain("no json")
      on.plain(`{"name":"Ada"}`)
      assert.strictEqual((yield* consumer.receive).value.name, "Ada")
      assertPermits(on.broker, window)
      yield* consumer.flushAcks
      yield* settle
      // Only the decodable message is still unacknowledged.
      assert.strictEqual(on.broker.backlog(topicName, "s"), 1)
    }))

  it.effect("a codec that throws or dies makes its message undecodable, and the consumer continues", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const wild: Codec.Codec<string> = {
        contentType: "text/plain",
        schemaInfo: undefined,
        canDecode: () => true,
        encode: () => Effect.die("unused"),
        decode: (bytes) => {
          const text = new TextDecoder().decode(bytes!)
          if (text === "throws") throw new Error("a bug")
          if (text === "dies") return Effect.die(new Error("a bug"))
          if (text === "no effect") return text as never
          if (text === "dies later") return Effect.andThen(Effect.yieldNow, Effect.die(new Error("a bug")))
          return Effect.as(Effect.yieldNow, text)
        }
      }
      const consumer = yield* on.consumeAs(wild, { onUndecodable: "ack" })
      for (const text of ["throws", "dies", "no effect", "dies later", "good"]) on.plain(text)
      const message = yield* consumer.receive
      assert.strictEqual(message.value, "good")
      yield* consumer.ack(message)
      yield* consumer.flushAcks
      yield* settle
      assertAllAcked(on.broker)
    }))

  it.effect("encrypted messages and batches without a key are undecodable, not corrupt", () =>
    Effect.gen(function*() {
      const on = yield* stage()
      const consumer = yield* on.consume({ receiverQueueSize: window, type: "shared", onUndecodable: "ack" })
      const keys = { encryptionKeys: [{ key: "k", value: new Uint8Array([1]) }], encryptionAlgo: "AES" }
      on.plain("cipher", { ...keys, compression: compression.LZ4, uncompressedSize: 100 })
      on.broker.publishRaw(topicName, { ...keys, numMessagesInBatch: 6 }, "a batch in one piece")
      on.plain("good")
      assert.strictEqual((yield* consumer.receive).value, "good")
      yield* settle
      assert.deepStrictEqual(complaintsOf(on.broker), [])
      assertPermits(on.broker, window)
      yield* consumer.flushAcks
      yield* settle
      assert.strictEqual(on.broker.backlog(topicName, "s"), 1)
    }))
})
