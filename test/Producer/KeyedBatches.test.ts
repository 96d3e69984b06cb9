/**
 * Key-based batching: which messages share an entry, the order of the entries, and that deduplication drops none of
 * them.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Result, Scope } from "effect"
import * as Schema from "effect/Schema"
import { TestClock } from "effect/testing"
import type { MessageId } from "../../src/MessageId.ts"
import { KeyedBatches } from "../../src/Producer/batch.ts"
import { CallGroup } from "../../src/Producer/pipeline/pendingSend.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { stepUntil } from "../support/eventually.ts"
import { bytesTopic, entrySizeOf, filled, sends, start, takeover, textTopic } from "../support/producing.ts"

const topic = textTopic.name
const texts = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

describe("KeyedBatches", () => {
  it.prop(
    "key-based batches hold one key each, keep each key's order, go out by rising last sequence id, and keep to the limits",
    {
      messages: Schema.Array(Schema.Struct({
        key: Schema.Literals(["a", "b", "c", "none"]),
        ordering: Schema.Boolean,
        size: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 300 }))
      })).check(Schema.isMinLength(5)),
      maxMessages: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 8 })),
      maxBytes: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 900 }))
    },
    ({ maxBytes, maxMessages, messages }) => {
      const items = messages.map(({ key, ordering, size }) => ({
        payload: filled(size),
        alone: undefined,
        fields: key === "none" ? undefined : {
          partitionKey: ordering ? "same" : key,
          partitionKeyB64Encoded: false,
          orderingKey: ordering ? Buffer.from(key) : undefined,
          properties: undefined,
          eventTime: undefined,
          deliverAtTime: undefined,
          sequenceId: undefined,
          replicateTo: undefined
        }
      }))
      const nameOf = (index: number) =>
        `${messages[index].key}${messages[index].ordering && messages[index].key !== "none"}`
      const group = new CallGroup(items.length, 0, () => {})
      group.items = items
      const batches = new KeyedBatches({ maxMessages, maxBytes })
      const seen = new Map<string, number>()
      let taken = 0
      let last = -1
      const take = () => {
        const all = batches.takeAll()
        assert.isAtMost(all.reduce((sum, { count }) => sum + count, 0), maxMessages)
        for (const batch of all) {
          assert.isAbove(batch.lastSequenceId, last)
          last = batch.lastSequenceId
          const indices = batch.ranges.flatMap(({ count, start }) => Array.from({ length: count }, (_, i) => start + i))
          assert.strictEqual(new Set(indices.map(nameOf)).size, 1)
          for (const index of indices) {
            assert.isAbove(index, seen.get(nameOf(index)) ?? -1)
            seen.set(nameOf(index), index)
          }
          if (batch.count === 1) assert.lengthOf(batch.body, messages[indices[0]].size)
          else assert.lengthOf(Result.getOrThrow(readBatch(batch.body, batch.count)), batch.count)
          taken += batch.count
        }
        assert.strictEqual(batches.count, 0)
        assert.strictEqual(batches.bytes, 0)
      }
      items.forEach(({ fields, payload }, index) => {
        if (!batches.hasRoomFor(payload.length, 0, 10_000, fields)) take()
        batches.add(group, index, index)
        assert.isTrue(batches.count === 1 || batches.bytes <= maxBytes)
        if (batches.isFull) take()
      })
      take()
      assert.strictEqual(taken, items.length)
    },
    { arbitrary: { runs: 300 } }
  )
})

describe("Producer: batches by key", () => {
  const byKey = { maxMessages: 30, maxDelay: "5 seconds", byKey: true } as const
  /** Lists each stored entry as its key followed by its messages. */
  const entriesOf = (broker: TestBroker.TestBroker) =>
    broker.entries(topic).map(({ messages, metadata, payload }) => {
      const inside = metadata.numMessagesInBatch > 1 ? readBatch(payload, messages) : undefined
      return [
        metadata.orderingKey?.length > 0 ? Buffer.from(metadata.orderingKey).toString() : metadata.partitionKey,
        ...(inside?._tag === "Success"
          ? inside.success.map(({ payload }) => Buffer.from(payload).toString())
          : [Buffer.from(payload).toString()])
      ]
    })

  it.effect("batching.byKey makes one ordered entry per key, and orderingKey takes precedence over key", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: byKey })
      const ids = (yield* it.sendAll(texts(30), (_, i) => ({ key: `key-${i % 3}` }))) as ReadonlyArray<MessageId>
      const every = (from: number) => Array.from({ length: 10 }, (_, i) => `${from + 3 * i}`)
      assert.deepStrictEqual(entriesOf(broker), [0, 1, 2].map((n) => [`key-${n}`, ...every(n)]))
      assert.deepStrictEqual(
        ids.map(({ batchIndex, entryId }) => [entryId, batchIndex]),
        texts(30).map((_, i) => [
          BigInt(i % 3),
          Math.floor(i / 3)
        ]) as never
      )
      const ordered = yield* it.sendAll(
        texts(30),
        (_, i) => ({ key: `k${i}`, orderingKey: Buffer.from(i % 2 === 0 ? "even" : "odd") })
      )
      assert.strictEqual(ordered.length, 30)
      assert.deepStrictEqual(entriesOf(broker).slice(3).map(([key, ...messages]) => [key, messages.length]), [
        ["even", 15],
        ["odd", 15]
      ])
      // A batch of a single message keeps its key too.
      const one = yield* Effect.forkChild(it.send("one", { key: "alone" }))
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(one)
      assert.deepStrictEqual(entriesOf(broker).at(-1), ["alone", "one"])
    }))

  it.effect.each(["maxPendingMessages", "memoryLimit"] as const)(
    "the entries keep their size while senders wait at %s",
    (limit) =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start({ client: { memoryLimit: limit === "memoryLimit" ? 10_000 : 0 } })
        const maxPendingMessages = limit === "maxPendingMessages" ? 1000 : 0
        const it = yield* producer({ topic: bytesTopic, batching: { byKey: true }, maxPendingMessages })
        const send = it.sendAll(Array(1000).fill(filled(10)), (_, i) => ({ key: `${i % 10}` }))
        yield* Effect.replicateEffect(Effect.forkChild(send, { startImmediately: true }), 4)
        yield* it.flush
        assert.deepStrictEqual(broker.entries(topic).map(({ messages }) => messages), Array(40).fill(100))
      })
  )

  it.effect("a sender that waits for capacity needs no batch delay once the earlier entries have their receipts", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: byKey, maxPendingMessages: 7 })
      const sending = yield* Effect.forkChild(it.sendAll(texts(70), (_, i) => ({ key: `${i % 3}` })))
      yield* stepUntil(Effect.yieldNow, () => Effect.runSync(it.lastSequenceId) === 62)
      yield* it.flush
      assert.lengthOf(yield* Fiber.join(sending), 70)
    }))

  it.effect("deduplication stores all key-based batches the first time, and drops all of a repeated send", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createTopic(topic)
      broker.setDeduplication(topic, true)
      const keys = ["A", "B", "B", "A", "A"]
      const send = Effect.scoped(Effect.gen(function*() {
        const it = yield* producer({ topic: textTopic, name: "p", batching: byKey, initialSequenceId: -1 })
        const sending = yield* Effect.forkChild(it.sendAll(texts(5), (_, i) => ({ key: keys[i] })))
        yield* Effect.yieldNow
        yield* it.flush
        assert.strictEqual(yield* it.lastSequenceId, 4)
        return yield* Fiber.join(sending)
      }))
      for (const { _tag } of yield* send) assert.strictEqual(_tag, "MessageId")
      assert.deepStrictEqual(entriesOf(broker), [["B", "1", "2"], ["A", "0", "3", "4"]])
      assert.deepStrictEqual(
        sends(broker).map(({ command: { send } }) => [send!.sequenceId.low, send!.highestSequenceId.low]),
        [[2, 0], [4, 0]]
      )
      assert.deepStrictEqual(
        yield* send,
        texts(5).map((_, sequenceId) => ({ _tag: "Deduplicated", sequenceId })) as never
      )
      assert.strictEqual(broker.entries(topic).length, 2)
    }))

  it.effect("key-based batches are resent after a reconnect, free their memory on a timeout, and are flushed on close", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const scope = yield* Scope.make()
      const it = yield* Scope.provide(producer({ topic: textTopic, batching: byKey, sendTimeout: "6 seconds" }), scope)
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(it.sendAll(texts(6), (_, i) => ({ key: `${i % 2}` })))
      const flush = yield* Effect.forkChild(it.flush)
      yield* broker.received("SEND", { count: 2 })
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      broker.releaseReceipts()
      yield* Fiber.join(sending)
      yield* Fiber.join(flush)
      broker.on("SEND", "always", TestBroker.drop)
      const lost = yield* Effect.forkChild(Effect.flip(it.sendAll(texts(6), (_, i) => ({ key: `${i % 2}` }))))
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual((yield* Fiber.join(lost)).reason._tag, "TimeoutError")
      assert.strictEqual(yield* client.memoryUsed, 0)
      broker.clearScript()
      const last = yield* Effect.forkChild(it.sendAll(texts(6), (_, i) => ({ key: `${i % 2}` })))
      yield* Effect.yieldNow
      yield* Scope.close(scope, Exit.void)
      assert.strictEqual((yield* Fiber.join(last)).length, 6)
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("key-based batches above a new broker's size limit are resent as single messages, in sequence id order", () =>
    Effect.gen(function*() {
      const { big, move, next, producer } = yield* takeover(64 * 1024, 4000)
      const it = yield* producer({ topic: bytesTopic, name: "p", batching: byKey })
      next.setDeduplication(topic, true)
      big.on("SEND", "always", TestBroker.drop)
      const sending = yield* Effect.forkChild(it.sendAll(
        Array.from({ length: 9 }, (_, i) => filled(i < 6 ? 1500 : 10)),
        (_, i) => ({ key: i < 6 ? `${i % 3 === 2 ? 0 : i % 3}` : "small" })
      ))
      const flush = yield* Effect.forkChild(it.flush)
      yield* big.received("SEND", { count: 3 })
      yield* move
      yield* TestClock.adjust("10 seconds")
      for (const { _tag } of yield* Fiber.join(sending)) assert.strictEqual(_tag, "MessageId")
      yield* Fiber.join(flush)
      for (const one of sends(next)) assert.isAtMost(entrySizeOf(one), 4000)
      assert.deepStrictEqual(sends(next).map(({ command }) => command.send!.sequenceId.low), [
        0,
        1,
        2,
        3,
        4,
        5,
        6,
        7,
        8
      ])
    }))
})
