/**
 * Scenarios of chunked messages that only a broker's own account can show, on both brokers: what is left in the backlog,
 * what was granted, who gets what, and where a seek goes.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope, Stream } from "effect"
import { Consumer, MessageId, Producer } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import {
  allAcked,
  bytesTopic,
  idOf,
  needs,
  noise,
  nothingFor,
  rawProducer,
  receiveN,
  testOn,
  textTopic,
  topicName
} from "./support.ts"

const MiB = 1024 * 1024

const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

/** The parts of a message whose bytes say where they belong. */
const partsOf = (uuid: string, count: number) => Array.from({ length: count }, (_, id) => `chunk-${uuid}-${id}|`)

export const chunks = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    // ---- sending ---------------------------------------------------------------------------------------------------

    test("a message of three chunks plus a byte has the same chunk ids in its receipt and on delivery, and leaves no backlog", (broker) =>
      Effect.gen(function*() {
        for (const compression of ["none", "lz4", "zlib", "zstd", "snappy"] as const) {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 102_400, compression })
          for (let i = 0; i < 4; i++) {
            const value = noise(3 * 102_400 + 1)
            const receipt = idOf(yield* producer.send(value))
            const [message] = yield* receiveN(consumer, 1)
            assert.isTrue(value.equals(message.value))
            assert.deepStrictEqual(message.messageId.chunks, receipt.chunks)
            assert.lengthOf(receipt.chunks!, 4)
            assert.strictEqual(message.messageId.batchIndex, -1)
            yield* consumer.ack(message)
          }
          yield* consumer.flushAcks
          yield* allAcked(broker, topic.name)
        }
      }))

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: 300 chunks and later messages pass a receiver queue of 10`, (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type, receiverQueueSize: 10 })
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
          const sent = [noise(300 * 100), noise(50)]
          for (const value of sent) yield* producer.send(value)
          const messages = yield* receiveN(consumer, 2)
          assert.deepStrictEqual(messages.map((message) => message.numBrokerMessages), [300, 1])
          messages.forEach((message, i) => assert.isTrue(sent[i].equals(message.value), `message ${i}`))
          yield* consumer.ackAll(messages)
          yield* consumer.flushAcks
          yield* allAcked(broker, topic.name)
        }))
    }

    test("with poolMessages each handler sees its own bytes, in frames that take several reads", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", poolMessages: true })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 700_000 })
        // Chunked and unchunked messages take turns, and all share the pool with the producer's batches.
        const sent = Array.from({ length: 16 }, (_, i) => noise((i % 2 === 0 ? 2_000_000 : 690_000) - i * 25_001))
        const seen: Array<number> = []
        yield* Effect.forkChild(consumer.run(
          ({ value }) => Effect.map(Effect.yieldNow, () => seen.push(sent.findIndex((it) => it.equals(value)))),
          { concurrency: 2 }
        ))
        for (const value of sent) yield* producer.send(value)
        yield* allAcked(broker, topic.name)
        assert.deepStrictEqual(seen.sort((a, b) => a - b), [...sent.keys()])
      }))

    test("messages with more chunks than queue slots arrive intact, alone and five at once", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1024, maxPendingMessages: 3 })
        const large = noise(20 * 1024)
        yield* producer.send(large).pipe(Effect.timeout("10 seconds"))
        const five = Array.from({ length: 5 }, () => noise(10 * 1024))
        yield* Effect.forEach(five, (value) => producer.send(value), { concurrency: "unbounded" }).pipe(
          Effect.timeout("10 seconds")
        )
        const messages = yield* receiveN(consumer, 6)
        messages.forEach((message, i) => assert.isTrue([large, ...five][i].equals(message.value), `message ${i}`))
        assert.strictEqual(messages[0].numBrokerMessages, 20)
      }))

    test("chunks leave room for metadata; oversized metadata is refused without a disconnect", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, sending: "chunk" })
        const counts: Array<number> = []
        for (const property of [32_768, 0, 2.5 * MiB]) {
          const value = noise(6 * MiB)
          yield* producer.send(value, property === 0 ? {} : { properties: { p: "x".repeat(property) } })
          const [message] = yield* receiveN(consumer, 1)
          assert.isTrue(value.equals(message.value))
          counts.push(message.numBrokerMessages)
        }
        assert.deepStrictEqual(counts, [2, 2, 3])
        const refused = [{ properties: { p: "x".repeat(6 * MiB) } }, { orderingKey: noise(6 * MiB) }]
        for (const options of refused) {
          const error = yield* Effect.flip(producer.send(noise(6 * MiB), options))
          assert.strictEqual(error.reason._tag, "MessageTooLargeError")
        }
        yield* producer.send(Buffer.from("small"))
        assert.strictEqual(String(Buffer.from((yield* receiveN(consumer, 1))[0].value)), "small")
      }))

    test("a message's chunks stay on one partition, messages spread, and keys keep their partition", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 4))
        // Each partition puts its own messages together.
        const consumer = yield* Consumer.make({ topic, subscription: "s", chunks: { maxPendingChunkedMessages: 1 } })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        const send = (key?: string) => producer.send(noise(4500), key === undefined ? {} : { key })
        const keyless = yield* Effect.forEach(Array.from({ length: 20 }), () => send())
        const keyed = yield* Effect.forEach(Array.from({ length: 20 }, (_, i) => `k${i % 5}`), send)
        const ids = [...keyless, ...keyed].map(idOf)
        assert.strictEqual(new Set(ids.slice(0, 20).map((id) => id.partition)).size, 4)
        const placeOf = new Map<string, number>()
        ids.slice(20).forEach((id, i) => {
          assert.strictEqual(placeOf.get(`k${i % 5}`) ?? id.partition, id.partition)
          placeOf.set(`k${i % 5}`, id.partition)
        })
        const messages = yield* receiveN(consumer, 40)
        assert.deepStrictEqual(messages.map((message) => message.messageId.toString()).sort(), ids.map(String).sort())
        for (const message of messages) assert.strictEqual(message.numBrokerMessages, 5)
        yield* consumer.ackAll(messages)
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
      }))

    test("deduplication reports a repeated chunked message, and a later producer continues after it", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0.2", "deduplication drops chunks")
        const topic = bytesTopic()
        const subscribe = (chunks?: Consumer.Options<unknown>["chunks"]) =>
          Consumer.make({ topic, subscription: "s", ackGrouping: { maxDelay: 0 }, chunks })
        yield* Effect.scoped(subscribe())
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const produce = Producer.make({ topic, name: "me", sending: "chunk", maxMessageSize: MiB })
        const value = noise(6_000_000)
        yield* Effect.scoped(Effect.gen(function*() {
          const producer = yield* produce
          idOf(yield* producer.send(value, { sequenceId: 10 }))
          yield* Effect.scoped(Effect.gen(function*() {
            const consumer = yield* subscribe()
            const [message] = yield* receiveN(consumer, 1)
            assert.isTrue(value.equals(message.value))
            yield* consumer.ack(message)
            yield* allAcked(broker, topic.name)
          }))
          // Only this consumer has a short expiry, which on a busy broker would also drop a whole message.
          const hasty = yield* subscribe({
            expireIncompleteAfter: "300 millis",
            cleanupInterval: "100 millis",
            onIncomplete: "ack"
          })
          assert.strictEqual((yield* producer.send(value, { sequenceId: 10 }))._tag, "Deduplicated")
          yield* nothingFor(hasty, 500)
          // The broker keeps all but the last chunk of the second sending, which might be a new message: they expire.
          yield* allAcked(broker, topic.name)
        }))
        const [consumer, producer] = [yield* subscribe(), yield* produce]
        assert.strictEqual(yield* producer.lastSequenceId, 10)
        const next = noise(3_000_000)
        idOf(yield* producer.send(next))
        const [message] = yield* receiveN(consumer, 1)
        assert.isTrue(next.equals(message.value))
        assert.strictEqual(message.sequenceId, 11)
        yield* consumer.ack(message)
        yield* allAcked(broker, topic.name)
      }))

    // ---- copies, gaps, order ---------------------------------------------------------------------------------------

    test("resent chunks yield two messages, with every entry acknowledged and one permit each", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 10 })
        const raw = yield* rawProducer(broker, topic.name)
        const [zero, one] = [partsOf("0", 2), partsOf("1", 3)]
        for (const id of [0, 0]) yield* raw.chunk("0", id, zero)
        for (const id of [0, 1, 0]) yield* raw.chunk("1", id, one)
        yield* raw.chunk("0", 1, zero)
        const [first] = yield* receiveN(consumer, 1)
        assert.strictEqual(first.value, zero.join(""))
        yield* consumer.ack(first)
        for (const id of [1, 2]) yield* raw.chunk("1", id, one)
        const [second] = yield* receiveN(consumer, 1)
        assert.strictEqual(second.value, one.join(""))
        yield* consumer.ack(second)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
        yield* eventually("permits", () => broker.permits(topic.name, "s"), (n) => n > 5 && n <= 10)
      }))

    test("duplicate chunks are acknowledged with their message, and a full resend is dropped at once", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const raw = yield* rawProducer(broker, topic.name)
        const parts = partsOf("u", 4)
        for (const id of [0, 1, 2, 1, 2, 3]) yield* raw.chunk("u", id, parts)
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.value, parts.join(""))
        // Delivered, not acknowledged: a copy is no second message, and none of its entries stays.
        for (const id of [0, 1, 2, 3]) yield* raw.chunk("u", id, parts)
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 6)
        yield* nothingFor(consumer, 200)
        yield* consumer.ack(message)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("a message waits for a missing chunk, in whatever order its chunks are stored", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const raw = yield* rawProducer(broker, topic.name)
        for (const [uuid, order] of [["gap", [0, 2, 3, 1]], ["backwards", [3, 2, 1, 0]]] as const) {
          const parts = partsOf(uuid, 4)
          for (const id of order.slice(0, 3)) yield* raw.chunk(uuid, id, parts)
          yield* raw.plain(`behind ${uuid}`)
          yield* raw.chunk(uuid, order[3], parts)
          const messages = yield* receiveN(consumer, 2)
          assert.deepStrictEqual(values(messages), [`behind ${uuid}`, parts.join("")])
          const ids = messages[1].messageId.chunks!.map(({ entryId }) => Number(entryId))
          const at = Math.min(...ids)
          assert.deepStrictEqual(
            ids.map((id) => id - at),
            [0, 1, 2, 3].map((id) => [0, 1, 2, 4][(order as ReadonlyArray<number>).indexOf(id)])
          )
          yield* consumer.ackAll(messages)
        }
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    // ---- who gets what ---------------------------------------------------------------------------------------------

    test("shared: interleaved chunks of two producers go to another consumer when one leaves", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "shared" } as const
        const scope = yield* Scope.make()
        const first = yield* Consumer.make(options).pipe(Scope.provide(scope))
        const [a, b] = [yield* rawProducer(broker, topic.name, "a"), yield* rawProducer(broker, topic.name, "b")]
        const [a1, b1] = [partsOf("A1", 3), partsOf("B1", 2)]
        yield* a.plain("A-0")
        for (const id of [0, 1]) yield* a.chunk("A1", id, a1)
        yield* b.plain("B-0")
        yield* b.chunk("B1", 0, b1)
        assert.deepStrictEqual(values(yield* receiveN(first, 2)), ["A-0", "B-0"])
        yield* nothingFor(first, 200)
        yield* b.chunk("B1", 1, b1)
        assert.deepStrictEqual(values(yield* receiveN(first, 1)), [b1.join("")])
        yield* a.chunk("A1", 2, a1)
        assert.deepStrictEqual(values(yield* receiveN(first, 1)), [a1.join("")])
        const second = yield* Consumer.make(options)
        yield* Scope.close(scope, Exit.void)
        const messages = yield* receiveN(second, 4)
        assert.deepStrictEqual(values(messages).sort(), ["A-0", "B-0", a1.join(""), b1.join("")])
        yield* second.ackAll(messages)
        yield* second.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("shared: a message with more chunks than one dispatch round goes to one of three consumers", () =>
      Effect.gen(function*() {
        yield* needs("3.0", "a Shared subscription spreads the chunks of a message")
        const topic = bytesTopic()
        const options = { topic, subscription: "s", type: "shared", receiverQueueSize: 1000 } as const
        const consumers = [
          yield* Consumer.make(options),
          yield* Consumer.make(options),
          yield* Consumer.make(options)
        ]
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 50 })
        const value = noise(50 * 20 + 1)
        yield* producer.send(value)
        const message = yield* Effect.raceAll(consumers.map((consumer) => receiveN(consumer, 1)))
        assert.isTrue(value.equals(message[0].value))
        assert.isAbove(message[0].numBrokerMessages, 20)
        for (const consumer of consumers) yield* nothingFor(consumer, 100)
      }))

    test("a backlog of chunked messages reaches one later consumer, or three", (broker) =>
      Effect.gen(function*() {
        for (const count of [1, 3]) {
          if (count > 1) yield* needs("3.0", "a Shared subscription spreads the chunks of a message")
          const topic = bytesTopic()
          const options = { topic, subscription: "s", type: "shared", receiverQueueSize: 100 } as const
          yield* Effect.scoped(Consumer.make(options))
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
          const sent = Array.from({ length: 10 }, () => noise(350))
          yield* Effect.forEach(sent, (value) => producer.send(value))
          const got: Array<string> = []
          for (let i = 0; i < count; i++) {
            const consumer = yield* Consumer.make({ ...options, ackGrouping: { maxDelay: 0 } })
            yield* Effect.forkScoped(
              consumer.run((message) => Effect.sync(() => got.push(Buffer.from(message.value).toString("hex"))))
            )
          }
          yield* eventually("messages", async () => got.length, (n) => n >= 10)
          assert.deepStrictEqual(got.sort(), sent.map((value) => value.toString("hex")).sort())
          yield* allAcked(broker, topic.name)
        }
      }))

    test("200 messages of ten chunks pass a slow Stream in order, within the limits", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: 5,
          ackGrouping: { maxDelay: 0 }
        })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 10_000 })
        const size = 95_000
        const sending = yield* Effect.forkScoped(Effect.forEach(Array.from({ length: 200 }, (_, i) => i), (i) => {
          const value = noise(size)
          value.writeUInt32LE(i)
          return producer.send(value)
        }, { discard: true }))
        let most = 0
        const seen: Array<number> = []
        yield* consumer.messages.pipe(
          Stream.take(200),
          Stream.runForEach((message) =>
            Effect.gen(function*() {
              assert.strictEqual(message.value.length, size)
              seen.push(Buffer.from(message.value).readUInt32LE())
              most = Math.max(most, yield* consumer.queuedBytes)
              yield* Effect.sleep("5 millis")
              yield* consumer.ack(message)
            })
          )
        )
        yield* Fiber.join(sending)
        assert.deepStrictEqual(seen, Array.from({ length: 200 }, (_, i) => i))
        // Whole messages that wait count one permit each, five of them at most.
        assert.isBelow(most, 5.5 * size)
        yield* allAcked(broker, topic.name)
      }))

    // ---- settling and seeking --------------------------------------------------------------------------------------

    test("ackCumulative past a chunk that starts a ledger acknowledges all earlier ledgers", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", ackReceipt: true })
        const before = yield* rawProducer(broker, topic.name)
        yield* before.plain("a")
        yield* before.plain("b")
        yield* receiveN(consumer, 2)
        yield* Effect.promise(() => broker.unload(topic.name))
        const raw = yield* rawProducer(broker, topic.name)
        yield* raw.chunk("m", 0, ["c", "d"])
        yield* raw.plain("e")
        const messages = yield* receiveN(consumer, 3)
        assert.deepStrictEqual(messages.map(({ value }) => value), ["a", "b", "e"])
        yield* consumer.ackCumulative(messages[2])
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 1)
        yield* raw.chunk("m", 1, ["c", "d"])
        yield* consumer.ack(yield* consumer.receive)
        yield* allAcked(broker, topic.name)
      }))

    test("ackCumulative at a last chunk covers three messages, and the other two are redelivered", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consume = Consumer.make({ topic, subscription: "s" })
        const sent = Array.from({ length: 5 }, () => noise(250))
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* consume
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
          yield* Effect.forEach(sent, (value) => producer.send(value))
          const messages = yield* receiveN(consumer, 5)
          yield* consumer.ackCumulative(messages[2])
          yield* consumer.flushAcks
          yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 6)
        }))
        const consumer = yield* consume
        const left = yield* receiveN(consumer, 2)
        left.forEach((message, i) => assert.isTrue(sent[3 + i].equals(message.value)))
        yield* nothingFor(consumer, 200)
        yield* consumer.ackCumulative(left[1])
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("the ack timeout redelivers chunked messages whole", (broker) =>
      Effect.gen(function*() {
        const brings = Effect.fnUntraced(function*(type: Consumer.SubscriptionType) {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type, ackTimeout: "1 second" })
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
          const sent = Array.from({ length: 5 }, () => noise(250).toString("hex"))
          yield* Effect.forEach(sent, (value) => producer.send(Buffer.from(value, "hex")))
          const hexes = (messages: ReadonlyArray<{ readonly value: Uint8Array }>) =>
            messages.map((message) => Buffer.from(message.value).toString("hex"))
          assert.deepStrictEqual(hexes(yield* receiveN(consumer, 5)), sent)
          const again = yield* receiveN(consumer, 5)
          assert.deepStrictEqual(hexes(again), sent)
          yield* type === "exclusive" ? consumer.ackCumulative(again[4]) : consumer.ackAll(again)
          yield* consumer.flushAcks
          yield* allAcked(broker, topic.name)
          yield* nothingFor(consumer, 1500)
        })
        yield* Effect.forEach(["exclusive", "shared"] as const, brings, { concurrency: 2, discard: true })
      }))

    test(
      "a seek to a chunked id lands on its first chunk or after it, also with an id from bytes",
      () =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 18 })
          const sent = Array.from({ length: 5 }, () => noise(100).toString("hex"))
          const ids = (yield* Effect.forEach(sent, (value) => producer.send(Buffer.from(value, "hex")))).map(idOf)
          const expect = (from: number) =>
            Effect.gen(function*() {
              const messages = yield* receiveN(consumer, 5 - from)
              assert.deepStrictEqual(
                messages.map((message) => Buffer.from(message.value).toString("hex")),
                sent.slice(from)
              )
              yield* nothingFor(consumer, 100)
            })
          yield* expect(0)
          yield* consumer.seek(ids[1], { inclusive: true })
          yield* expect(1)
          yield* consumer.seek(ids[1])
          yield* expect(2)
          const stored = MessageId.fromBytes(MessageId.toBytes(ids[2]))
          assert(stored._tag === "Success")
          yield* consumer.seek(stored.success, { inclusive: true })
          yield* expect(2)
          yield* consumer.seek(stored.success)
          yield* expect(3)
        }),
      { backoff: { initial: "20 millis", max: "100 millis" } }
    )

    test("after a seek into a chunked message, its remaining chunks don't block later messages", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 10 })
        const raw = yield* rawProducer(broker, topic.name)
        const [torn, whole] = [partsOf("torn", 3), partsOf("whole", 3)]
        for (const id of [0, 1, 2]) {
          yield* raw.chunk("torn", id, torn)
        }
        for (const id of [0, 1, 2]) {
          yield* raw.chunk("whole", id, whole)
        }
        const [message] = yield* receiveN(consumer, 2)
        const { entryId, ledgerId } = message.messageId.chunks![1]
        yield* consumer.seek(new MessageId.MessageId(ledgerId, entryId), { inclusive: true })
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), [whole.join("")])
        yield* eventually("permits", () => broker.permits(topic.name, "s"), (n) => n > 5 && n <= 10)
      }))

    test("chunked load on a partitioned topic leaves each partition's permits and backlog correct", (broker) =>
      Effect.gen(function*() {
        const name = topicName()
        const topic = { ...bytesTopic(), name }
        yield* Effect.promise(() => broker.createPartitionedTopic(name, 2))
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: 10,
          ackGrouping: { maxDelay: 0 }
        })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        const sends = yield* Effect.forkScoped(
          Effect.forEach(Array.from({ length: 40 }), () => producer.send(noise(15_500)), { discard: true })
        )
        for (let i = 0; i < 40; i++) yield* consumer.ack((yield* receiveN(consumer, 1))[0])
        yield* Fiber.join(sends)
        for (let i = 0; i < 2; i++) {
          yield* allAcked(broker, `${name}-partition-${i}`)
          yield* eventually(
            "permits",
            () => broker.permits(`${name}-partition-${i}`, "s"),
            (n) => n > 5 && n <= 10
          )
        }
      }))
  })
