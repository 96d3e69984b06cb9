/**
 * Positions on both brokers: readers, seeks, last messages, and what is asked for while a consumer is paused or takes
 * one message at a time.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope, Stream } from "effect"
import { Consumer, MessageId, Producer, Reader } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { acksStored, allAcked, bytesTopic, idOf, noise, nothingFor, receiveN, testOn, textTopic } from "./support.ts"

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))
const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

const readN = <A>(reader: Reader.Reader<A>, n: number) =>
  Effect.forEach(Array.from({ length: n }), () => reader.readNext).pipe(
    Effect.map(values),
    Effect.timeout("30 seconds")
  )

/** Everything up to the end; it must be reached. */
const readAll = <A>(reader: Reader.Reader<A>) =>
  Stream.runCollect(reader.messagesToEnd).pipe(Effect.map(values), Effect.timeout("30 seconds"))

const nothingToRead = <A>(reader: Reader.Reader<A>, millis = 300) =>
  reader.readNext.pipe(Effect.timeoutOption(millis), Effect.map((option) => assert.strictEqual(option._tag, "None")))

/** Sends one after the other; the ids. */
const sendEach = <A>(producer: Producer.Producer<A>, values: ReadonlyArray<A>) =>
  Effect.forEach(values, (value) => Effect.map(producer.send(value), idOf))

/** The topic is on a broker again, after an unload. */
const back = (broker: Broker, topic: string, consumers = 1) =>
  eventually(
    "clients",
    () => broker.clients(topic).catch(() => ({ consumers: 0 })),
    (clients) => clients.consumers === consumers
  )

export const positions = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    // ---- reading -----------------------------------------------------------------------------------------------

    for (const batching of [true, false]) {
      test(`several readers start at earliest and at latest, ${batching ? "batches" : "no batches"}`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const producer = yield* Producer.make({ topic, ...(batching ? undefined : { batching: false }) })
          yield* producer.sendAll(numbers(100))
          const readers = yield* Effect.forEach([1, 2], () => Reader.make({ topic, start: "earliest" }))
          const latest = yield* Reader.make({ topic, start: "latest" })
          for (const reader of readers) assert.deepStrictEqual(yield* readAll(reader), numbers(100))
          assert.deepStrictEqual(yield* readAll(latest), [])
          yield* producer.sendAll(numbers(100, 100))
          for (const reader of [...readers, latest]) {
            assert.isTrue(yield* reader.hasNext)
            assert.deepStrictEqual(yield* readAll(reader), numbers(100, 100))
            assert.isFalse(yield* reader.hasNext)
            yield* nothingToRead(reader, 100)
          }
        }))
    }

    test("a reader's Stream that ends early loses nothing, and a closed reader leaves nothing behind", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(numbers(20))
        const scope = yield* Scope.make()
        const reader = yield* Scope.provide(Reader.make({ topic, start: "earliest" }), scope)
        assert.deepStrictEqual(values(yield* reader.messages.pipe(Stream.take(3), Stream.runCollect)), numbers(3))
        assert.strictEqual((yield* reader.readNext).value, "3")
        assert.isTrue(yield* reader.hasNext)
        assert.deepStrictEqual(yield* readAll(reader), numbers(16, 4))
        assert.strictEqual((yield* Effect.promise(() => broker.subscriptions(topic.name))).length, 1)
        yield* Scope.close(scope, Exit.void)
        yield* eventually("subscriptions", () => broker.subscriptions(topic.name), (names) => names.length === 0)
      }))

    test("a reader starts after a message id, or at it with inclusive", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: false })
        const ids = yield* sendEach(producer, numbers(10))
        const read = (i: number, inclusive: boolean) =>
          Effect.scoped(Effect.flatMap(Reader.make({ topic, start: ids[i], inclusive }), readAll))
        assert.deepStrictEqual(yield* read(4, false), numbers(5, 5))
        assert.deepStrictEqual(yield* read(4, true), numbers(6, 4))
        assert.deepStrictEqual(yield* read(0, true), numbers(10))
        assert.deepStrictEqual(yield* read(9, false), [])
        assert.deepStrictEqual(yield* read(9, true), ["9"])
      }))

    test("a reader starts after or at each message of a batch", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: { maxMessages: 10, maxDelay: "1 second" } })
        const ids = (yield* producer.sendAll(numbers(30))).map(idOf)
        assert.strictEqual(ids[29].batchSize, 10)
        for (let i = 0; i < 30; i++) {
          for (const inclusive of [true, false]) {
            const first = i + (inclusive ? 0 : 1)
            const got = yield* Effect.scoped(
              Effect.flatMap(Reader.make({ topic, start: ids[i], inclusive }), readAll)
            )
            assert.deepStrictEqual(got, numbers(30 - first, first), `${i} ${inclusive}`)
          }
        }
      }))

    test("a reader starts at a chunked message and reads it whole, or starts after it", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        const sent = [noise(3500), noise(3500), noise(100)]
        const ids = yield* sendEach(producer, sent)
        const fromBytes = MessageId.fromBytes(MessageId.toBytes(ids[0]))
        assert(fromBytes._tag === "Success")
        for (const id of [ids[0], fromBytes.success]) {
          for (const inclusive of [true, false]) {
            const reader = yield* Reader.make({
              topic,
              start: id,
              inclusive,
              chunks: { maxPendingChunkedMessages: 12 }
            })
            assert.isTrue(yield* reader.hasNext)
            const got = yield* readAll(reader)
            const expected = inclusive ? sent : sent.slice(1)
            assert.deepStrictEqual(got.map((value) => value.length), expected.map((value) => value.length))
            assert.isTrue(expected.every((value, i) => value.equals(got[i])))
            assert.isFalse(yield* reader.hasNext)
          }
        }
        // The last message is a chunked one; its id says that it was read.
        const reader = yield* Reader.make({ topic, start: ids[0] })
        yield* readAll(reader)
        const [id] = yield* sendEach(producer, [noise(2500)])
        assert.strictEqual(MessageId.Order((yield* reader.lastMessageIds)[0].messageId, id), 0)
        assert.isTrue(yield* reader.hasNext)
        yield* reader.readNext
        assert.isFalse(yield* reader.hasNext)
      }))

    test("hasNext is correct on an empty topic, after reads, after seeks and across an unload", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: false })
        const earliest = yield* Reader.make({ topic, start: "earliest" })
        const latest = yield* Reader.make({ topic, start: "latest" })
        const inclusive = yield* Reader.make({ topic, start: "latest", inclusive: true })
        const readers = [earliest, latest, inclusive]
        const all = Effect.suspend(() => Effect.forEach([...readers], (reader) => reader.hasNext))
        assert.deepStrictEqual(yield* all, [false, false, false])
        const [first] = yield* sendEach(producer, ["0"])
        assert.deepStrictEqual(yield* all, [true, true, true])
        readers.push(yield* Reader.make({ topic, start: "latest" }))
        readers.push(yield* Reader.make({ topic, start: "latest", inclusive: true }))
        readers.push(yield* Reader.make({ topic, start: first }))
        readers.push(yield* Reader.make({ topic, start: first, inclusive: true }))
        assert.deepStrictEqual(yield* all, [true, true, true, false, true, false, true])
        const before = Date.now()
        yield* Effect.sleep("20 millis")
        yield* sendEach(producer, ["1"])
        assert.deepStrictEqual(yield* all, readers.map(() => true))
        const got = yield* Effect.forEach(readers, readAll)
        const both = ["0", "1"]
        assert.deepStrictEqual(got, [both, both, both, ["1"], both, ["1"], both])
        assert.deepStrictEqual(yield* all, readers.map(() => false))
        for (const reader of [earliest, latest, readers[5]]) {
          yield* reader.seek("latest")
          assert.isFalse(yield* reader.hasNext)
          yield* reader.seek(before)
          assert.isTrue(yield* reader.hasNext)
          const behind = yield* readAll(reader)
          // Pulsar may forget a reader while it is moved to a time; then it begins with the first message (docs/reader.md).
          assert.deepStrictEqual(behind, broker.isElsewhere && behind.length === 2 ? both : ["1"])
          assert.isFalse(yield* reader.hasNext)
          yield* reader.seek(Date.now() + 1000)
          if (broker.isElsewhere && (yield* reader.hasNext)) yield* readAll(reader)
          assert.isFalse(yield* reader.hasNext)
          yield* reader.seek("latest", { inclusive: true })
          assert.isTrue(yield* reader.hasNext)
          assert.deepStrictEqual(yield* readAll(reader), ["1"])
        }
        yield* sendEach(producer, ["2"])
        assert.isTrue(yield* earliest.hasNext)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* back(broker, topic.name, readers.length)
        assert.isTrue(yield* earliest.hasNext)
        assert.deepStrictEqual(yield* readAll(earliest), ["2"])
        assert.isFalse(yield* earliest.hasNext)
      }))

    test("after an unload a reader resumes without a gap, also within a batch and from latest", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: { maxMessages: 3, maxDelay: "1 second" } })
        yield* producer.sendAll(numbers(6))
        const one = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 1 })
        const two = yield* Reader.make({ topic, start: "earliest" })
        const latest = yield* Reader.make({ topic, start: "latest" })
        assert.deepStrictEqual(yield* readN(one, 1), ["0"])
        assert.deepStrictEqual(yield* readN(two, 5), numbers(5))
        yield* Effect.promise(() => broker.unload(topic.name))
        // Published before the readers are back, or not: it must not be missed.
        yield* producer.sendAll(numbers(3, 6))
        assert.deepStrictEqual(yield* readAll(one), numbers(8, 1))
        assert.deepStrictEqual(yield* readAll(two), numbers(4, 5))
        assert.deepStrictEqual(yield* readAll(latest), numbers(3, 6))
        for (const reader of [one, two, latest]) yield* nothingToRead(reader, 100)
      }))

    test("a reader gets a chunked message whole when an unload interrupts it", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        const sent = [noise(2500), noise(3500), noise(2500)]
        const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 2 })
        for (const value of sent) yield* producer.send(value)
        assert.isTrue(sent[0].equals((yield* reader.readNext).value))
        yield* Effect.promise(() => broker.unload(topic.name))
        for (const value of sent.slice(1)) assert.isTrue(value.equals((yield* reader.readNext).value))
        assert.isFalse(yield* reader.hasNext)
      }))

    test("a reader gets plain, batched and chunked messages once and in order across many unloads", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const plain = yield* Producer.make({ topic, batching: false })
        const batches = yield* Producer.make({ topic })
        const chunks = yield* Effect.forEach(
          [1, 2, 3],
          () => Producer.make({ topic, sending: "chunk", maxMessageSize: 50 })
        )
        for (let round = 0; round < 10; round++) {
          yield* Effect.all([
            plain.sendAll(numbers(5, round * 100)),
            batches.sendAll(numbers(5, round * 100 + 10)),
            ...chunks.map((producer, i) => producer.send(`${round} ${i} `.padEnd(400, "x")))
          ], { concurrency: "unbounded" })
        }
        const undisturbed = yield* Effect.flatMap(Reader.make({ topic, start: "earliest" }), readAll)
        assert.strictEqual(undisturbed.length, 130)
        const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 15 })
        const got: Array<string> = []
        for (let i = 0; i < 13; i++) {
          got.push(...(yield* readN(reader, 10)))
          if (i % 4 === 0) yield* Effect.promise(() => broker.unload(topic.name))
        }
        assert.deepStrictEqual(got, undisturbed)
        assert.isFalse(yield* reader.hasNext)
      }))

    test("a reader's seek by id or by time discards its prefetched messages", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: false })
        const ids = yield* sendEach(producer, numbers(50))
        yield* Effect.sleep("20 millis")
        const middle = Date.now()
        yield* Effect.sleep("20 millis")
        ids.push(...(yield* sendEach(producer, numbers(50, 50))))
        const reader = yield* Reader.make({ topic, start: "earliest" })
        assert.deepStrictEqual(yield* readAll(reader), numbers(100))
        yield* reader.seek(ids[50])
        assert.deepStrictEqual(yield* readAll(reader), numbers(49, 51))
        assert.isFalse(yield* reader.hasNext)
        assert.strictEqual(yield* reader.queuedBytes, 0)
        yield* reader.seek(middle)
        assert.deepStrictEqual(yield* readN(reader, 10), numbers(10, 50))
        yield* reader.seek(new Date(middle - 3_600_000))
        assert.deepStrictEqual(yield* readN(reader, 10), numbers(10))
        yield* reader.seek({ ago: "1 hour" })
        assert.deepStrictEqual(yield* readN(reader, 10), numbers(10))
        yield* reader.seek(ids[20], { inclusive: true })
        assert.deepStrictEqual(yield* readAll(reader), numbers(80, 20))
        const late = yield* Reader.make({ topic, start: middle })
        assert.deepStrictEqual(yield* readAll(late), numbers(50, 50))
        const never = yield* Reader.make({ topic, start: Date.now() + 60_000 })
        assert.isFalse(yield* never.hasNext)
        assert.deepStrictEqual(yield* readAll(never), [])
      }))

    test("a second reader with the same name is refused until the first one closes", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const plain = yield* Reader.make({ topic, start: "latest" })
        assert.match(plain.subscription, /^reader-.+/)
        const prefixed = yield* Reader.make({ topic, start: "latest", subscriptionPrefix: "audit" })
        assert.match(prefixed.subscription, /^audit-.+/)
        const scope = yield* Scope.make()
        const named = { topic, start: "latest", subscription: "mine" } as const
        yield* Scope.provide(Reader.make(named), scope)
        assert.deepStrictEqual(
          [...(yield* Effect.promise(() => broker.subscriptions(topic.name)))].toSorted(),
          [plain.subscription, prefixed.subscription, "mine"].toSorted()
        )
        const error = yield* Effect.flip(Reader.make(named))
        assert.strictEqual(error.reason._tag, "BusyError")
        yield* Scope.close(scope, Exit.void)
        yield* Reader.make(named)
      }))

    test("a reader acknowledges what it reads, so the broker shows no backlog", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic })
        const reader = yield* Reader.make({ topic, start: "earliest", subscription: "mine" })
        yield* producer.sendAll(numbers(5))
        assert.deepStrictEqual(yield* readN(reader, 2), numbers(2))
        assert.deepStrictEqual(yield* readAll(reader), numbers(3, 2))
        yield* eventually("backlog", () => broker.backlog(topic.name, "mine"), (backlog) => backlog === 0)
      }))

    test("at the end of a terminated topic a reader's Streams end and readNext fails", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(numbers(5))
        const reader = yield* Reader.make({ topic, start: "earliest" })
        yield* Effect.promise(() => broker.terminate(topic.name))
        const streamed = yield* Stream.runCollect(reader.messages).pipe(Effect.timeout("20 seconds"))
        assert.deepStrictEqual(values(streamed), numbers(5))
        assert.isFalse(yield* reader.hasNext)
        assert.strictEqual((yield* Effect.flip(reader.readNext)).reason._tag, "TopicTerminatedError")
        assert.deepStrictEqual(yield* readAll(reader), [])
      }))

    test("a reader reads three partitions in order, and each has its own position", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 3))
        const producer = yield* Producer.make({ topic, batching: false })
        const reader = yield* Reader.make({ topic, start: "earliest" })
        assert.isFalse(yield* reader.hasNext)
        const ids = yield* sendEach(producer, numbers(30))
        assert.isTrue(yield* reader.hasNext)
        const check = (got: ReadonlyArray<string>, expected: ReadonlyArray<string>) => {
          assert.deepStrictEqual(got.toSorted(), expected.toSorted())
          for (const p of [0, 1, 2]) {
            const own = got.filter((value) => ids[Number(value)].partition === p).map(Number)
            assert.deepStrictEqual(own, own.toSorted((a, b) => a - b))
          }
        }
        check(yield* readAll(reader), numbers(30))
        assert.isFalse(yield* reader.hasNext)
        const last = yield* reader.lastMessageIds
        assert.deepStrictEqual(last.map(({ messageId }) => messageId.partition), [0, 1, 2])
        const ofPartition = (p: number) => ids.filter((id) => id.partition === p)
        for (const { messageId } of last) {
          assert.strictEqual(MessageId.Order(messageId, ofPartition(messageId.partition).at(-1)!), 0)
        }
        const behind = (n: number) =>
          numbers(30).filter((i) => ofPartition(ids[Number(i)].partition).indexOf(ids[Number(i)]) > n)
        yield* reader.seek(({ partition }) => ofPartition(partition)[4])
        check(yield* readAll(reader), behind(4))
        const failing = yield* Effect.flip(reader.seek(() => {
          throw new Error("no")
        }))
        assert.strictEqual(failing.reason._tag, "InvalidConfigError")
        yield* reader.seek("earliest")
        check(yield* readAll(reader), numbers(30))
        const third = yield* Reader.make({ topic, start: ({ partition }) => ofPartition(partition)[2] })
        check(yield* readAll(third), behind(2))
        const one = yield* Effect.flip(Reader.make({ topic, start: ids[0] }))
        assert.strictEqual(one.reason._tag, "InvalidConfigError")
      }))

    // ---- moving a consumer ---------------------------------------------------------------------------------------

    for (const type of ["exclusive", "shared", "failover"] as const) {
      test(`${type}: seek to either end, an id or a time, with plain, batched and chunked messages`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type })
          const plain = yield* Producer.make({ topic, batching: false, name: "plain" })
          const batches = yield* Producer.make({ topic, name: "batches" })
          const chunks = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 10, name: "chunks" })
          const big = ["x".repeat(35), "y".repeat(35)]
          const sent = [...numbers(3), ...numbers(3, 3), ...big, "end"]
          const ids = yield* sendEach(plain, numbers(3))
          ids.push(...(yield* batches.sendAll(numbers(3, 3))).map(idOf))
          yield* Effect.sleep("20 millis")
          const time = Date.now()
          yield* Effect.sleep("20 millis")
          ids.push(...(yield* sendEach(chunks, big)))
          ids.push(...(yield* sendEach(plain, ["end"])))
          const first = yield* receiveN(consumer, sent.length)
          assert.deepStrictEqual(values(first), sent)
          // After each seek a Failover subscription waits a second before it chooses its consumer: some of them will do.
          for (const i of type === "failover" ? [1, 4, 6] : ids.keys()) {
            yield* consumer.seek(ids[i], { inclusive: true })
            assert.deepStrictEqual(values(yield* receiveN(consumer, sent.length - i)), sent.slice(i), `to ${i}`)
            yield* consumer.seek(first[i].messageId)
            if (i + 1 < sent.length) {
              const got = yield* receiveN(consumer, sent.length - i - 1)
              assert.deepStrictEqual(values(got), sent.slice(i + 1), `behind ${i}`)
            }
            yield* nothingFor(consumer, 30)
          }
          yield* consumer.seek(time)
          assert.deepStrictEqual(values(yield* receiveN(consumer, 3)), sent.slice(6))
          yield* consumer.seek("latest")
          yield* nothingFor(consumer, 100)
          assert.strictEqual(yield* Effect.promise(() => broker.backlog(topic.name, "s")), 0)
          yield* consumer.seek("earliest")
          const all = yield* receiveN(consumer, sent.length)
          assert.deepStrictEqual(values(all), sent)
          yield* consumer.ackAll(all)
          yield* consumer.flushAcks
          yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (backlog) => backlog === 0)
          assert.strictEqual(yield* Effect.promise(() => broker.ackHoles(topic.name, "s")), 0)
        }))
    }

    test("seek works after the last message, and after the last one of a closed ledger", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, batching: false })
        const [a, b] = yield* sendEach(producer, ["a", "b"])
        yield* receiveN(consumer, 2)
        yield* consumer.seek(b)
        yield* nothingFor(consumer, 100)
        yield* producer.send("c")
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), ["c"])
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* producer.send("d")
        yield* back(broker, topic.name)
        yield* consumer.seek(b)
        assert.deepStrictEqual(values(yield* receiveN(consumer, 2)), ["c", "d"])
        yield* consumer.seek(a, { inclusive: true })
        assert.deepStrictEqual(values(yield* receiveN(consumer, 4)), ["a", "b", "c", "d"])
        const reader = yield* Reader.make({ topic, start: b })
        assert.deepStrictEqual(yield* readAll(reader), ["c", "d"])
      }))

    test("after a seek to a middle chunk, a consumer skips that message and a reader gets it whole", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const chunks = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 10 })
        const plain = yield* Producer.make({ topic, batching: false })
        const [big] = yield* sendEach(chunks, ["x".repeat(35)])
        yield* sendEach(plain, ["good"])
        const { entryId, ledgerId } = big.chunks![1]
        const middle = new MessageId.MessageId(ledgerId, entryId)
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 3 })
        yield* consumer.seek(middle, { inclusive: true })
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), ["good"])
        const reader = yield* Reader.make({ topic, start: middle, receiverQueueSize: 3 })
        assert.deepStrictEqual(yield* readN(reader, 2), ["x".repeat(35), "good"])
        yield* reader.seek(big, { inclusive: true })
        assert.deepStrictEqual(yield* readAll(reader), ["x".repeat(35), "good"])
      }))

    test("seeks complete even when the topic is unloaded during them", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        // Pulsar 4.2 deletes the messages that no subscription needs as soon as it loads a topic.
        yield* Effect.scoped(Consumer.make({ topic, subscription: "keeps everything" }))
        const producer = yield* Producer.make({ topic, batching: false })
        const ids = yield* sendEach(producer, numbers(20))
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const reader = yield* Reader.make({ topic, start: "latest" })
        for (let i = 0; i < 5; i++) {
          yield* Effect.all([
            Effect.promise(() => broker.unload(topic.name)),
            consumer.seek(ids[i]),
            reader.seek(ids[i], { inclusive: true })
          ], { concurrency: "unbounded" }).pipe(Effect.timeout("20 seconds"))
          assert.deepStrictEqual(values(yield* receiveN(consumer, 19 - i)), numbers(19 - i, i + 1))
          assert.deepStrictEqual(yield* readAll(reader), numbers(20 - i, i))
        }
      }))

    test("after each of 10 seeks, the next message is the one at the seek position", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 20 })
        const producer = yield* Producer.make({ topic, batching: false })
        const ids = (yield* producer.sendAll(numbers(1000))).map(idOf)
        for (let i = 0; i < 10; i++) {
          yield* receiveN(consumer, 10)
          const seek = yield* Effect.forkChild(consumer.seek(ids[500 + i], { inclusive: true }), {
            startImmediately: true
          })
          const waiting = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
          yield* Fiber.join(seek)
          const next = yield* Fiber.join(waiting).pipe(Effect.timeout("10 seconds"))
          assert.strictEqual(next.value, String(500 + i))
        }
      }))

    test("shared: after one of three consumers seeks, all reconnect and all messages are redelivered", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "shared", receiverQueueSize: 3 } as const
        const consumers = yield* Effect.forEach([1, 2, 3], () => Consumer.make(options))
        const producer = yield* Producer.make({ topic, batching: false })
        const got: Array<string> = []
        yield* Effect.forEach(
          consumers,
          (consumer) => Effect.forkScoped(consumer.run((message) => Effect.sync(() => got.push(message.value))))
        )
        yield* producer.sendAll(numbers(30))
        yield* eventually("messages", async () => new Set(got).size, (n) => n === 30)
        // What another consumer has acknowledged and the broker doesn't know yet counts after the move.
        yield* Effect.forEach(consumers, (consumer) => consumer.flushAcks)
        yield* allAcked(broker, topic.name)
        got.length = 0
        yield* consumers[0].seek("earliest")
        yield* eventually("messages", async () => new Set(got).size, (n) => n === 30)
        yield* eventually("clients", () => broker.clients(topic.name), ({ consumers }) => consumers === 3)
      }))

    test("the last message id is right for an empty topic, a plain message and a batch", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, batching: false })
        const last = Effect.map(consumer.lastMessageIds, ([{ messageId }]) => messageId)
        assert.strictEqual(BigInt.asIntN(64, (yield* last).entryId), -1n)
        const [id] = yield* sendEach(producer, ["a"])
        assert.strictEqual(MessageId.Order(yield* last, id), 0)
        const batches = yield* Producer.make({ topic })
        const ids = (yield* batches.sendAll(numbers(3))).map(idOf)
        assert.strictEqual(MessageId.Order(yield* last, ids[2]), 0)
        assert.strictEqual((yield* last).batchIndex, 2)
      }))

    // ---- asking for messages -----------------------------------------------------------------------------------

    test("a receiver queue of zero delivers one at a time, also to two consumers and to run", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "shared", receiverQueueSize: 0 } as const
        const consumers = [yield* Consumer.make(options), yield* Consumer.make(options)]
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(10))
        const got: Array<string> = []
        for (let i = 0; i < 10; i++) {
          const consumer = consumers[i % 2]
          assert.strictEqual(yield* consumer.queuedBytes, 0)
          const [message] = yield* receiveN(consumer, 1)
          got.push(message.value)
          yield* consumer.ack(message)
        }
        assert.deepStrictEqual(got, numbers(10))
        yield* Effect.forEach(
          consumers,
          (consumer) => Effect.forkScoped(consumer.run((message) => Effect.sync(() => got.push(message.value))))
        )
        yield* producer.sendAll(numbers(10, 10))
        yield* eventually("messages", async () => got.length, (n) => n === 20)
        yield* Effect.forEach(consumers, (consumer) => consumer.flushAcks)
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (backlog) => backlog === 0)
      }))

    test("a receiver queue of zero assembles chunks, but refuses a batch and leaves it for others", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const scope = yield* Scope.make()
        const consumer = yield* Scope.provide(
          Consumer.make({ topic, subscription: "s", receiverQueueSize: 0 }),
          scope
        )
        const chunks = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 10 })
        yield* chunks.send("x".repeat(95))
        const [big] = yield* receiveN(consumer, 1)
        assert.strictEqual(big.value.length, 95)
        yield* consumer.ack(big)
        const batches = yield* Producer.make({ topic })
        yield* batches.sendAll(numbers(3))
        const error = yield* Effect.flip(consumer.receive).pipe(Effect.timeout("10 seconds"))
        assert.strictEqual((error as { reason: { _tag: string } }).reason._tag, "NotAllowedError")
        yield* eventually("clients", () => broker.clients(topic.name), ({ consumers }) => consumers === 0)
        const other = yield* Consumer.make({ topic, subscription: "s" })
        assert.deepStrictEqual(values(yield* receiveN(other, 3)), numbers(3))
        yield* Scope.close(scope, Exit.void)
      }))

    test("a paused consumer gets only already requested messages, even across an unload", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        // Without a limit of bytes the whole queue is asked for at once.
        const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 20, maxReceiveBytes: 0 })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* consumer.pause
        yield* producer.sendAll(numbers(40))
        const first = yield* receiveN(consumer, 20)
        assert.deepStrictEqual(values(first), numbers(20))
        yield* consumer.ackAll(first)
        yield* consumer.flushAcks
        yield* nothingFor(consumer, 300)
        yield* acksStored(broker, topic.name)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* back(broker, topic.name)
        yield* nothingFor(consumer, 300)
        yield* consumer.resume
        assert.deepStrictEqual(values(yield* receiveN(consumer, 20)), numbers(20, 20))
        const paused = yield* Consumer.make({
          topic,
          subscription: "p",
          initialPosition: "earliest",
          startPaused: true
        })
        yield* nothingFor(paused, 300)
        yield* paused.resume
        assert.deepStrictEqual(values(yield* receiveN(paused, 40)), numbers(40))
      }))

    test("a slow consumer buffers no more bytes than its limit, and gets every message", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const limit = 1024 * 1024
        const producer = yield* Producer.make({ topic, batching: false })
        const size = 100 * 1024
        yield* Effect.forEach(Array.from({ length: 100 }), () => producer.send(noise(size)), { concurrency: 10 })
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          initialPosition: "earliest",
          maxReceiveBytes: limit
        })
        let most = 0
        for (let i = 0; i < 100; i++) {
          if (i % 20 === 0) yield* Effect.sleep("200 millis")
          most = Math.max(most, yield* consumer.queuedBytes)
          yield* consumer.ack((yield* receiveN(consumer, 1))[0])
        }
        assert.isBelow(most, limit + 1.5 * size)
        assert.isAbove(most, limit / 4)
        assert.strictEqual(yield* consumer.queuedBytes, 0)
      }))
  })
