/**
 * Batches, sequence ids, names, deduplication and partitions.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import { syncBuiltinESMExports } from "node:module"
import zlib from "node:zlib"
import { vi } from "vitest"
import type { MessageId } from "../../src/MessageId.ts"
import type { SendReceipt } from "../../src/Producer.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import type * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { settle } from "../support/consuming.ts"
import { bytesTopic, filled, noise, sends, start, textTopic } from "../support/producing.ts"

const reasonOf = (error: PulsarError) => error.reason._tag
const topic = textTopic.name
const all = { concurrency: "unbounded" } as const
const texts = (count: number) => Array.from({ length: count }, (_, i) => `my-message-${i}`)

describe("Producer: one send after another", () => {
  /** Sends three messages in turn, and lets one batch delay pass. Gives the number of those that were stored. */
  const sendInTurn = Effect.fnUntraced(function*(partitions: number, batching?: { readonly maxDelay: number }) {
    const { broker, producer } = yield* start()
    broker.createPartitionedTopic(topic, partitions)
    const it = yield* producer({ topic: textTopic, batching })
    let stored = 0
    yield* Effect.forkChild(Effect.forEach(texts(3), (key) => Effect.map(it.send("", { key }), () => stored++)))
    yield* Effect.all([settle, TestClock.adjust(1), settle])
    return stored
  })

  it.effect.each([1, 8])(
    "waits for a batch only once, with %i partitions",
    (partitions) => Effect.map(sendInTurn(partitions), (stored) => assert.strictEqual(stored, 3))
  )

  it.effect("keeps a maxDelay that the application has set", () =>
    Effect.map(sendInTurn(1, { maxDelay: 1 }), (stored) => assert.strictEqual(stored, 1)))

  it.effect("doesn't keep a burst after it, or a later trickle, from being batched", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic })
      yield* Effect.forkChild(
        Effect.all([it.send("a"), Effect.forEach(texts(5), (text) => it.send(text), all), it.send("b")])
      )
      yield* Effect.replicateEffect(Effect.all([settle, TestClock.adjust(1), settle]), 2)
      for (const text of texts(4)) yield* Effect.andThen(Effect.forkChild(it.send(text)), settle)
      yield* Effect.andThen(TestClock.adjust(1), settle)
      assert.deepStrictEqual(broker.entries(topic).map(({ messages }) => messages), [1, 5, 1, 4])
    }))
})

describe("Producer: batches", () => {
  it.effect("batching.maxBytes of 600 splits 50 messages into two entries", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxBytes: 600, maxDelay: "5 seconds" } })
      const sending = yield* Effect.forkChild(Effect.forEach(texts(50), (text) => it.send(text), all))
      yield* TestClock.adjust("5 seconds")
      const ids = (yield* Fiber.join(sending)) as ReadonlyArray<MessageId>
      assert.deepStrictEqual(broker.entries(topic).map(({ messages }) => messages), [46, 4])
      assert.deepStrictEqual(
        ids.slice(0, 46).map(({ batchIndex }) => batchIndex),
        Array.from({ length: 46 }, (_, i) => i)
      )
    }))

  it.effect("a message above batching.maxBytes gets its own entry, in send order", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, batching: { maxMessages: 25, maxDelay: "5 seconds" } })
      const sizes = Array.from({ length: 51 }, (_, i) => i === 25 ? 131_076 : i)
      const sending = yield* Effect.forkChild(Effect.forEach(sizes, (size) => it.send(filled(size)), all))
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(sending)
      assert.deepStrictEqual(broker.entries(topic).map(({ messages }) => messages), [25, 1, 25])
    }))

  it.effect("a batch has rising sequence ids, and a message with a lower id gets its own entry", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxDelay: 0 } })
      yield* it.sendAll(texts(10))
      yield* it.sendAll(texts(10), (_, i) => ({ sequenceId: 100 + i }))
      yield* it.sendAll(texts(3))
      yield* it.sendAll(texts(4), (_, i) => ({ sequenceId: [200, 202, 201, 203][i] }))
      assert.deepStrictEqual(
        sends(broker).map(({ command: { send } }) => [send!.sequenceId.low, send!.highestSequenceId.low]),
        [[0, 9], [100, 109], [110, 112], [200, 202], [201, 0], [203, 0]]
      )
      assert.strictEqual(yield* it.lastSequenceId, 203)
    }))

  it.effect("a batch of one message is sent as an unbatched message", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxDelay: 0 } })
      const id = (yield* it.send("x")) as MessageId
      assert.strictEqual(id.batchIndex, -1)
      assert.isFalse(Object.hasOwn(sends(broker)[0].metadata!, "numMessagesInBatch"))
    }))

  it.effect("a message with deliverAfter isn't batched, and flushes the batch before it", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxDelay: "10 seconds" }, compression: "zlib" })
      const sending = yield* Effect.forkChild(
        Effect.all([it.send("a"), it.send("b", { deliverAfter: "3 seconds" }), it.send("c")], all)
      )
      yield* broker.received("SEND", { count: 2 })
      yield* TestClock.adjust("10 seconds")
      yield* Fiber.join(sending)
      assert.deepStrictEqual(sends(broker).map(({ metadata }) => Object.hasOwn(metadata!, "deliverAtTime")), [
        false,
        true,
        false
      ])
    }))

  it.effect("compressed single messages, batches and chunks all carry their uncompressed size", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const options = { topic: bytesTopic, compression: "zlib", maxMessageSize: 2000 } as const
      const alone = yield* producer({ ...options, sending: "chunk" })
      const batched = yield* producer({ ...options, sending: "auto", batching: { maxDelay: 0 } })
      yield* alone.send(filled(100))
      yield* batched.send(filled(200))
      yield* batched.sendAll([filled(300), filled(300)])
      yield* alone.send(noise(5000))
      const sizes = sends(broker).map(({ metadata }) => metadata!.uncompressedSize)
      assert.deepStrictEqual([...new Set(sizes)].map((size) => size >= 600 && size < 700 ? "the batch" : size), [
        100,
        200,
        "the batch",
        5000
      ])
    }))
})

describe("Producer: order", () => {
  it.effect("a batch is sent uncompressed if the compressor throws", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxDelay: 0 }, compression: "zlib" })
      const deflate = vi.spyOn(zlib, "deflateSync").mockImplementation(() => {
        throw new RangeError("Array buffer allocation failed")
      })
      syncBuiltinESMExports()
      yield* it.sendAll(["a", "b"]).pipe(Effect.ensuring(Effect.sync(() => {
        deflate.mockRestore()
        syncBuiltinESMExports()
      })))
      yield* it.sendAll(["c", "d"])
      assert.deepStrictEqual(broker.entries(topic).map(({ metadata }) => metadata.compression), [0, 2])
    }))

  it.live("sends stay in order around a slow compression, also when one is interrupted", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, sending: "chunk", compression: "zlib" })
      const gone = yield* Effect.forkChild(it.send(noise(2 * 1024 * 1024)), { startImmediately: true })
      const sending = yield* Effect.forkChild(
        Effect.all([
          it.send(filled(1)),
          it.send(noise(2 * 1024 * 1024)),
          it.send(filled(3)),
          it.sendAll([filled(4), filled(5)])
        ], all),
        { startImmediately: true }
      )
      yield* Fiber.interrupt(gone)
      yield* Fiber.join(sending)
      assert.deepStrictEqual(
        broker.entries(topic).map(({ metadata }) => metadata.uncompressedSize),
        [1, 2 * 1024 * 1024, 3, 4, 5]
      )
    }))
})

describe("Producer: names and deduplication", () => {
  it.effect("a producer name is unique per topic, and is free again after its producer closes", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const scope = yield* Scope.make()
      const other = Topic.make("persistent://public/default/other", { codec: textTopic.codec })
      const first = yield* Scope.provide(producer({ topic: textTopic, name: "n" }), scope)
      assert.strictEqual(first.name, "n")
      assert.strictEqual(reasonOf(yield* Effect.flip(producer({ topic: textTopic, name: "n" }))), "BusyError")
      yield* producer({ topic: other, name: "n" })
      yield* Scope.close(scope, Exit.void)
      yield* producer({ topic: textTopic, name: "n" })
    }))

  it.effect("a new producer with the same name continues after the broker's last sequence id", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { deduplication: true } })
      for (const round of [0, 1]) {
        const scope = yield* Scope.make()
        const it = yield* Scope.provide(producer({ topic: textTopic, name: "n", batching: false }), scope)
        assert.strictEqual(yield* it.lastSequenceId, round * 10 - 1)
        for (let i = 0; i < 10; i++) {
          yield* it.send("x")
          assert.strictEqual(yield* it.lastSequenceId, round * 10 + i)
        }
        yield* Scope.close(scope, Exit.void)
      }
      assert.strictEqual(broker.entries(topic).length, 20)
    }))

  it.effect("Producer.make fails if the name's last sequence id exceeds Number.MAX_SAFE_INTEGER", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { deduplication: true } })
      // Programs on other clients may use nanosecond timestamps as sequence ids.
      broker.publishRaw(topic, { producerName: "n", sequenceId: Uint64.fromBigInt(1_700_000_000_000_000_000n) }, "x")
      broker.unload(topic)
      const error = yield* Effect.flip(producer({ topic: textTopic, name: "n" }))
      assert.strictEqual(reasonOf(error), "InvalidConfigError")
      assert.match(error.message, /1700000000000000000.*another name/)
      yield* (yield* producer({ topic: textTopic, name: "other", batching: false })).send("y")
      assert.strictEqual(broker.entries(topic).length, 2)
      assert.deepStrictEqual(broker.stats(topic).publishers.map(({ producerName }) => producerName), ["other"])
    }))

  it.effect("a send with an already stored sequence id returns Deduplicated, also when it is chunked", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start({ broker: { deduplication: true } })
      const it = yield* producer({ topic: bytesTopic, name: "n", sending: "chunk", maxMessageSize: 100 })
      const tags: Array<string> = []
      for (const sequenceId of [0, 1, 2, 1, 2]) {
        const receipt = yield* it.send(filled(1), { sequenceId })
        tags.push("_tag" in receipt && receipt._tag === "Deduplicated" ? `again ${receipt.sequenceId}` : "stored")
      }
      assert.deepStrictEqual(tags, ["stored", "stored", "stored", "again 1", "again 2"])
      assert.strictEqual(broker.entries(topic).length, 3)
      yield* it.send(noise(350), { sequenceId: 10 })
      const again = yield* it.send(noise(350), { sequenceId: 10 })
      assert.deepStrictEqual(again, { _tag: "Deduplicated", sequenceId: 10 })
      assert.strictEqual(yield* client.memoryUsed, 0)
      assert.strictEqual(yield* it.pendingMessages, 0)
    }))

  it.effect("a chunked message that is resent after lost receipts returns Deduplicated, although some chunks are stored again", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { deduplication: true } })
      const last = Effect.scoped(Effect.gen(function*() {
        const it = yield* producer({ topic: bytesTopic, name: "n", sending: "chunk", maxMessageSize: 100 })
        return yield* it.lastSequenceId
      }))
      yield* Effect.scoped(Effect.gen(function*() {
        const it = yield* producer({ topic: bytesTopic, name: "n", sending: "chunk", maxMessageSize: 100 })
        yield* it.send(noise(350))
        broker.withholdReceipts()
        const sending = yield* Effect.forkChild(it.sendAll([noise(350), noise(10)]))
        yield* broker.received("SEND", { count: 9 })
        broker.dropConnections()
        yield* TestClock.adjust("5 seconds")
        broker.releaseReceipts()
        assert.deepStrictEqual((yield* Fiber.join(sending)).map(({ _tag }) => _tag), ["Deduplicated", "Deduplicated"])
      }))
      assert.strictEqual(broker.entries(topic).length, 12)
      broker.unload(topic)
      assert.strictEqual(yield* last, 2)
    }))

  const own = (sequenceIds: ReadonlyArray<number>) =>
    [sequenceIds.map(String), (id: string) => ({ sequenceId: +id })] as const
  const outcomes = (receipts: ReadonlyArray<SendReceipt>) => receipts.map(({ _tag }) => _tag === "MessageId")
  const idsOf = (broker: TestBroker.TestBroker) =>
    broker.entries(topic).flatMap(({ messages, metadata, payload }) => {
      if (messages === 1) return [metadata.sequenceId.low]
      const inside = readBatch(payload, messages)
      return inside._tag === "Success" ? inside.success.map(({ sequenceId }) => sequenceId) : []
    })

  for (const byKey of [false, true]) {
    it.effect(`duplicate sequence ids in a sendAll don't cause new messages to be dropped, with batching.byKey ${byKey}`, () =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start({ broker: { deduplication: true } })
        // Batches by key take no own ids.
        const make = (initialSequenceId?: number) =>
          producer({
            topic: textTopic,
            name: "n",
            batching: { byKey: byKey && initialSequenceId !== undefined, maxDelay: 0 },
            initialSequenceId
          })
        yield* Effect.scoped(Effect.gen(function*() {
          const it = yield* make()
          yield* it.sendAll(...own([2, 3, 5]))
          assert.deepStrictEqual(outcomes(yield* it.sendAll(...own([2, 4, 6, 7]))), [false, false, true, true])
        }))
        // Replay a source from shortly before its last stored message.
        yield* Effect.scoped(Effect.gen(function*() {
          const it = yield* make()
          assert.deepStrictEqual(outcomes(yield* it.sendAll(...own([6, 7, 8, 9]))), [false, false, true, true])
        }))
        // Replay with sequence ids that the producer assigns.
        const it = yield* make(7)
        assert.deepStrictEqual(outcomes(yield* it.sendAll(texts(4))), [false, false, true, true])
        assert.deepStrictEqual(idsOf(broker), [2, 3, 5, 6, 7, 8, 9, 10, 11])
      }))
  }

  it.effect("concurrent sends get rising sequence ids, so deduplication drops none", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { deduplication: true } })
      const it = yield* producer({ topic: textTopic, name: "n", batching: { maxDelay: 0, maxMessages: 7 } })
      yield* Effect.forEach(texts(5), () => Effect.forEach(texts(200), (text) => it.send(text), all), all)
      assert.strictEqual(broker.entries(topic).reduce((sum, { messages }) => sum + messages, 0), 1000)
    }))
})

describe("Producer: partitions", () => {
  it.effect("the open batches of all partitions leave together, at the oldest one's maxDelay", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic(topic, 2)
      const it = yield* producer({ topic: textTopic, batching: { maxDelay: 100 }, routing: ({ key }) => Number(key) })
      const sendTo = (key: string) => Effect.forkChild(it.send("x", { key }), { startImmediately: true })
      for (const order of [["0", "1"], ["1", "0"]]) {
        const first = yield* sendTo(order[0])
        yield* TestClock.adjust(99)
        const second = yield* sendTo(order[1])
        assert.strictEqual(yield* it.pendingMessages, 2)
        yield* TestClock.adjust(1)
        yield* Fiber.joinAll([first, second])
      }
      assert.deepStrictEqual([0, 1].map((i) => broker.entries(`${topic}-partition-${i}`).length), [2, 2])
    }))

  it.effect("a routing function that throws or returns an invalid partition fails only that send", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic(topic, 3)
      let answer: () => number = () => {
        throw new Error("no idea")
      }
      const it = yield* producer({ topic: textTopic, batching: false, routing: () => answer() })
      assert.strictEqual(reasonOf(yield* Effect.flip(it.send("x"))), "InvalidConfigError")
      for (const index of [-1, 3, 0.5, Number.NaN]) {
        answer = () => index
        assert.strictEqual(reasonOf(yield* Effect.flip(it.send("x"))), "InvalidConfigError")
      }
      answer = () => 0
      yield* it.sendAll(texts(5))
      assert.strictEqual(broker.entries(`${topic}-partition-0`).length, 5)
    }))

  it.effect("all chunks of a message and all messages of a key go to one partition, and flush waits for all partitions", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic(topic, 4)
      const it = yield* producer({ topic: bytesTopic, sending: "chunk", maxMessageSize: 100 })
      const sending = yield* Effect.forkChild(
        Effect.all([
          it.sendAll(Array.from({ length: 20 }, () => noise(450))),
          it.sendAll(Array.from({ length: 20 }, () => noise(450)), (_, i) => ({ key: `k${i % 5}` }))
        ], all),
        { startImmediately: true }
      )
      yield* it.flush
      assert.isDefined(sending.pollUnsafe())
      const homes = new Map<string, Set<number>>()
      for (let i = 0; i < 4; i++) {
        const entries = broker.entries(`${topic}-partition-${i}`)
        assert.isAtLeast(entries.length, 25)
        for (const { metadata: { partitionKey, uuid } } of entries) {
          for (const home of [uuid, partitionKey]) {
            if (home !== "") homes.set(home, (homes.get(home) ?? new Set()).add(i))
          }
        }
      }
      assert.strictEqual(homes.size, 45)
      for (const [home, partitions] of homes) assert.strictEqual(partitions.size, 1, home)
    }))
})
