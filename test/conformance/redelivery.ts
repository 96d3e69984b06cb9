/**
 * Acknowledging and asking again, on both brokers: however a message is asked for, it comes back whole, with the right
 * count, and when it is acknowledged at last the subscription has no backlog, and no hole in what is acknowledged.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import { Codec, Consumer, type Message, MessageId, Producer, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { acksStored, allAcked, bytesTopic, needs, noise, nothingFor, receiveN, testOn, textTopic } from "./support.ts"

const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))
const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

/** Which message came how often before, by value. */
const counts = (messages: ReadonlyArray<Message.Message<string>>) =>
  messages.map(({ redeliveryCount, value }) => [value, redeliveryCount]).sort()

/** A way to ask for a message again. Gives how long it is before it comes, at least, in milliseconds. */
interface Way {
  readonly title: string
  readonly options: Partial<Consumer.Options<Uint8Array>>
  readonly ask: (
    consumer: Consumer.Consumer<Uint8Array>,
    message: Message.Message<Uint8Array>
  ) => Effect.Effect<void, unknown>
  readonly after: (round: number) => number
}

const ways: ReadonlyArray<Way> = [
  {
    title: "asked for by nack",
    options: { nackDelay: 300 },
    ask: (consumer, message) => consumer.nack(message),
    after: () => 300
  },
  {
    title: "asked for by nack, with a backoff",
    options: { nackBackoff: { min: 200, max: 500 } },
    ask: (consumer, message) => consumer.nack(message),
    after: (round) => [200, 400, 500][round]
  },
  {
    title: "not acknowledged in time",
    options: { ackTimeout: "1 second" },
    ask: () => Effect.void,
    after: () => 1000
  },
  {
    title: "not acknowledged in time, with a backoff",
    options: { ackTimeout: "1 second", ackTimeoutBackoff: { min: 100, max: 1000 } },
    ask: () => Effect.void,
    after: (round) => 1000 + 100 * 2 ** round
  },
  {
    title: "all that isn't acknowledged asked for",
    options: {},
    ask: (consumer) => consumer.redeliverUnacknowledged,
    after: () => 0
  }
]

/** What is sent, in one entry or more; the index is of the message that isn't acknowledged at once. */
const kinds = {
  plain: { count: 3, size: 100, wanted: 1, sending: "batch", batching: false },
  batched: { count: 5, size: 100, wanted: 2, sending: "batch", batching: { maxDelay: "1 second" } },
  // Three entries of up to 50 kB.
  chunked: { count: 1, size: 140_000, wanted: 0, sending: "chunk", batching: false }
} as const

const cases = (["shared", "exclusive"] as const).flatMap((type) =>
  (["plain", "batched", "chunked"] as const).map((kind) => ({ ...kinds[kind], kind, type }))
)

const rounds = 2

/** Large enough that `queuedBytes` tells whether all of them wait. */
const large = numbers(10).map((n) => n.repeat(10_000))

export const redelivery = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    // ---- back whole, with the right count ------------------------------------------------------------------------

    for (const way of ways) {
      test(`${way.title}: plain, batched and chunked messages are redelivered whole, counted, without holes`, (broker) =>
        Effect.forEach(
          cases,
          ({ batching, count, kind, sending, size, type, wanted }) =>
            Effect.scoped(Effect.gen(function*() {
              const topic = bytesTopic()
              const consumer = yield* Consumer.make({ topic, subscription: "s", type, ...way.options })
              const producer = yield* Producer.make(
                sending === "chunk" ? { topic, sending, maxMessageSize: 50_000 } : { topic, batching }
              )
              const sent = Array.from({ length: count }, () => noise(size))
              yield* producer.sendAll(sent)
              // Otherwise the first message's ack timeout could pass before a slow broker has delivered the last.
              yield* eventually("all queued", () => Effect.runPromise(consumer.queuedBytes), (n) => n >= count * size)
              let expected = sent
              for (let round = 0; round <= rounds; round++) {
                const received = Date.now()
                const messages = yield* receiveN(consumer, expected.length)
                for (const [i, message] of messages.entries()) {
                  assert.isTrue(Buffer.from(expected[i]).equals(message.value), `${kind} ${round} ${i}`)
                  assert.strictEqual(message.redeliveryCount, round, kind)
                  assert.strictEqual(message.numBrokerMessages, kind === "chunked" ? 3 : 1)
                }
                if (round === rounds) {
                  yield* consumer.ackAll(messages)
                  break
                }
                const at = expected.indexOf(sent[wanted])
                yield* consumer.ackAll(messages.filter((_, i) => i !== at))
                yield* way.ask(consumer, messages[at])
                // The entry is what comes again; what is acknowledged of a batch isn't handed over again.
                expected = [sent[wanted]]
                yield* eventually("queued", () => Effect.runPromise(consumer.queuedBytes), (n) => n > 0)
                const after = way.after(round)
                assert.isAtLeast(Date.now() - received, after, `${kind} came early`)
              }
              yield* consumer.flushAcks
              yield* allAcked(broker, topic.name)
              yield* nothingFor(consumer, 100)
            })),
          { concurrency: "unbounded" }
        ))
    }

    for (const type of ["shared", "failover", "exclusive"] as const) {
      test(`${type}: 20 plain or batched messages are all redelivered once, on one or two partitions`, (broker) =>
        Effect.forEach(
          [[false, 0], [false, 2], [true, 0], [true, 2]] as const,
          ([batched, partitions]) =>
            Effect.scoped(Effect.gen(function*() {
              const topic = textTopic()
              if (partitions > 0) {
                yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, partitions))
              }
              const consumer = yield* Consumer.make({ topic, subscription: "s", type, nackDelay: 100 })
              const producer = yield* Producer.make({ topic, batching: batched ? { maxMessages: 5 } : false })
              yield* producer.sendAll(numbers(20))
              for (const message of yield* receiveN(consumer, 20)) yield* consumer.nack(message)
              const again: Array<Message.Message<string>> = []
              // On an exclusive subscription each partition brings all it has, for each time that something was due.
              const seen = new Set<string>()
              while (seen.size < 20) {
                const message = yield* Effect.timeout(consumer.receive, "20 seconds")
                again.push(message)
                seen.add(message.value)
              }
              assert.strictEqual(again.length, 20)
              yield* consumer.ackAll(again)
              yield* consumer.flushAcks
              yield* nothingFor(consumer, 200)
            })),
          { concurrency: "unbounded" }
        ))
    }

    test("a closed consumer's messages reach the next one with their redelivery count unchanged", () =>
      Effect.gen(function*() {
        yield* needs("3.0.7", "a consumer's leaving counts as a redelivery")
        const topic = textTopic()
        const scope = yield* Scope.make()
        const options = { topic, subscription: "s", type: "shared", nackDelay: 100 } as const
        const first = yield* Scope.provide(Consumer.make(options), scope)
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(3))
        const messages = yield* receiveN(first, 3)
        assert.deepStrictEqual(messages.map((message) => message.redeliveryCount), [0, 0, 0])
        yield* first.nack(messages[0])
        assert.strictEqual((yield* first.receive).redeliveryCount, 1)
        const second = yield* Consumer.make(options)
        yield* Scope.close(scope, Exit.void)
        const left = yield* receiveN(second, 3)
        assert.deepStrictEqual(counts(left), [["0", 1], ["1", 0], ["2", 0]])
        for (const message of left) yield* second.nack(message)
        const again = yield* receiveN(second, 3)
        assert.deepStrictEqual(counts(again), [["0", 2], ["1", 1], ["2", 1]])
        yield* second.ackAll(again)
      }))

    test("redeliverUnacknowledged with waiting receivers redelivers each once, on two partitions", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
        for (const type of ["shared", "failover"] as const) {
          const consumer = yield* Consumer.make({
            topic,
            subscription: type,
            type,
            receiverQueueSize: 10,
            initialPosition: "earliest",
            ackTimeout: "10 seconds"
          })
          if (type === "shared") {
            const producer = yield* Producer.make({ topic, batching: false })
            yield* producer.sendAll(large)
          }
          yield* eventually("queue", () => Effect.runPromise(consumer.queuedBytes), (n) => n > 100_000)
          yield* consumer.redeliverUnacknowledged
          assert.deepStrictEqual([...values(yield* receiveN(consumer, 10))].sort(), large)
          yield* nothingFor(consumer, 300)
        }
      }))

    test("redeliverUnacknowledged redelivers and counts only messages that were dispatched", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", receiverQueueSize: 10 })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll([...large, ...large, ...large])
        yield* eventually("queue", () => Effect.runPromise(consumer.queuedBytes), (n) => n > 100_000)
        yield* consumer.redeliverUnacknowledged
        const messages = yield* receiveN(consumer, 30)
        assert.deepStrictEqual(counts(messages), large.flatMap((value) => [[value, 0], [value, 0], [value, 1]]))
        yield* consumer.ackAll(messages)
        yield* nothingFor(consumer, 300)
        yield* allAcked(broker, topic.name)
      }))

    // A broker that is asked by its command while it reads sends what lies behind first: several thousand in such a run.
    for (const durable of [true, false]) {
      test(`repeated redelivery under load${durable ? "" : ", not durable"}: first deliveries stay in order`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", durable })
          const producer = yield* Producer.make({ topic, batching: false })
          let isOver = false
          let sent = 0
          let highest = -1
          const outOfOrder: Array<number> = []
          const seen = new Set<number>()
          yield* Effect.forkScoped(consumer.run((message) =>
            Effect.sync(() => {
              const n = Number(message.value)
              if (!seen.has(n) && n < highest) outOfOrder.push(n)
              seen.add(n)
              highest = Math.max(highest, n)
            })
          ))
          const sending = yield* Effect.forkScoped(Effect.gen(function*() {
            while (!isOver) yield* producer.sendAll(Array.from({ length: 100 }, () => String(sent++)))
          }))
          for (let i = 0; i < 40; i++) yield* Effect.delay(consumer.redeliverUnacknowledged, "50 millis")
          isOver = true
          yield* Fiber.join(sending)
          yield* eventually("all", () => Promise.resolve(seen.size), (size) => size === sent, 30)
          assert.deepStrictEqual(outOfOrder, [])
          assert.isAbove(sent, 100)
        }))
    }

    // ---- acknowledging -------------------------------------------------------------------------------------------

    test("ack receipts confirm single, batched, chunked and cumulative acknowledgements", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", ackReceipt: true })
        const producer = yield* Producer.make({ topic, sending: "auto", maxMessageSize: 1000 })
        yield* producer.sendAll([noise(10), noise(10), noise(5000), noise(10), noise(5000), noise(10)])
        const messages = yield* receiveN(consumer, 6)
        const gone = Effect.gen(function*() {
          // No waiting: it is acknowledged when `ack` says so.
          return yield* Effect.promise(() => broker.backlog(topic.name, "s"))
        })
        yield* consumer.ack(messages[2])
        const entries = new Set(
          messages.slice(3).flatMap(({ messageId: { chunks, entryId } }) =>
            chunks?.map((chunk) => chunk.entryId) ?? [entryId]
          )
        )
        yield* consumer.ackCumulative(messages[2])
        assert.strictEqual(yield* gone, entries.size)
        yield* Effect.all(messages.slice(3).map((message) => consumer.ack(message)), { concurrency: "unbounded" })
        assert.strictEqual(yield* gone, 0)
        // Once more, which a broker takes for done.
        yield* consumer.ackCumulative(messages[5])
        yield* consumer.ack(messages[0])
      }))

    test("ack receipts neither fail nor hang across an unload, and nothing is redelivered", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", ackReceipt: true })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(200))
        const [first, ...messages] = yield* receiveN(consumer, 200)
        yield* Effect.andThen(consumer.ack(first), acksStored(broker, topic.name))
        const unloading = yield* Effect.forkScoped(Effect.promise(() => broker.unload(topic.name)))
        yield* Effect.forEach(messages, (message) => Effect.delay(consumer.ack(message), Math.random() * 1000), {
          concurrency: "unbounded",
          discard: true
        }).pipe(Effect.timeout("30 seconds"))
        yield* Fiber.join(unloading)
        yield* allAcked(broker, topic.name)
        yield* nothingFor(consumer, 500)
      }))

    for (const type of ["shared", "exclusive", "keyShared"] as const) {
      test(`${type}: a redelivered copy is dropped if the original is acknowledged after the reconnect`, (broker) =>
        Effect.forEach(["plain", "batched", "chunked"] as const, (kind) =>
          Effect.scoped(Effect.gen(function*() {
            const topic = textTopic()
            const consumer = yield* Consumer.make({ topic, subscription: "s", type })
            const producer = yield* Producer.make(
              kind === "chunked"
                ? { topic, sending: "chunk", maxMessageSize: 5000 }
                : { topic, batching: kind === "batched" ? { maxDelay: "1 second" } : false }
            )
            // Large enough that the bytes tell whether all of them wait.
            const sent = numbers(20).map((number) => number.padEnd(12_000))
            yield* producer.sendAll(sent)
            const messages = yield* receiveN(consumer, 20)
            yield* Effect.promise(() => broker.unload(topic.name))
            yield* eventually(
              "copies",
              () => Effect.runPromise(consumer.queuedBytes),
              (n) => n >= sent.join("").length,
              30
            )
            yield* consumer.ackAll(messages.slice(0, 19))
            assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), sent.slice(19))
            yield* consumer.ack(messages[19])
            yield* nothingFor(consumer, 300)
            yield* consumer.flushAcks
            yield* allAcked(broker, topic.name)
          })), { concurrency: "unbounded" }))
    }

    test("shared, non-durable: a message from before an unload is redelivered on request", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        // Without a durable subscription, the broker may delete the ledger when it loads the topic again.
        yield* Effect.scoped(Consumer.make({ topic, subscription: "keep" }))
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          durable: false,
          nackDelay: 100
        })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(5))
        const messages = yield* receiveN(consumer, 5)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* producer.send("new")
        yield* consumer.ackAll([...messages.slice(2), ...yield* receiveN(consumer, 1)])
        yield* consumer.nack(messages[1])
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), ["1"])
        yield* nothingFor(consumer, 500)
      }))

    test("a non-persistent topic delivers every message, although all share one acknowledged id", () =>
      Effect.gen(function*() {
        const topic = Topic.make(textTopic().name.replace("persistent", "non-persistent"), { codec: Codec.string })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic })
        for (const value of numbers(6)) {
          yield* producer.send(value)
          const message = yield* Effect.timeout(consumer.receive, "10 seconds")
          assert.strictEqual(message.value, value)
          yield* Number(value) % 2 === 0 ? consumer.ackCumulative(message) : consumer.ack(message.messageId)
        }
      }))

    for (const type of ["exclusive", "shared", "keyShared"] as const) {
      test(`${type}: after a close inside a batch, the next consumer gets its rest where the broker can`, (broker) =>
        Effect.gen(function*() {
          const options = { topic: textTopic(), subscription: "s", type }
          yield* Effect.scoped(Effect.gen(function*() {
            const consumer = yield* Consumer.make(options)
            const producer = yield* Producer.make({ topic: options.topic, batching: { maxDelay: "10 seconds" } })
            yield* producer.sendAll(numbers(1000), { key: "k" })
            yield* consumer.ackAll(yield* receiveN(consumer, 900))
          }))
          const mayConflict = type !== "exclusive" && (yield* Effect.promise(broker.hasTransactions))
          const first = !mayConflict && (yield* Effect.promise(broker.takesBatchIndexAcks)) ? 900 : 0
          const next = yield* Consumer.make(options)
          const messages = yield* receiveN(next, 1000 - first)
          assert.deepStrictEqual(values(messages), numbers(1000).slice(first))
          yield* next.ackAll(messages)
          yield* allAcked(broker, options.topic.name)
        }))
    }

    test("after a nack or a new consumer, only a batch's unacknowledged messages are redelivered", (broker) =>
      Effect.gen(function*() {
        if (
          !(yield* Effect.promise(() => broker.takesBatchIndexAcks()))
        ) {
          return
        }
        for (const type of ["shared", "failover"] as const) {
          const topic = textTopic()
          const options = {
            topic,
            subscription: "s",
            type,
            batchIndexAck: true,
            ackReceipt: true,
            nackDelay: 100,
            receiverQueueSize: 20
          } as const
          const scope = yield* Scope.make()
          const consumer = yield* Scope.provide(Consumer.make(options), scope)
          const producer = yield* Producer.make({ topic, batching: { maxMessages: 10, maxDelay: "1 second" } })
          yield* producer.sendAll(numbers(10))
          const messages = yield* receiveN(consumer, 10)
          if (type === "failover") {
            yield* consumer.ackCumulative(messages[3])
          } else yield* consumer.ackAll(messages.slice(0, 4))
          yield* consumer.nack(messages[4])
          const second = yield* receiveN(consumer, 6)
          assert.deepStrictEqual(values(second), numbers(10).slice(4))
          yield* consumer.ack(second[5])
          yield* consumer.redeliverUnacknowledged
          const third = yield* receiveN(consumer, 5)
          assert.deepStrictEqual(values(third), numbers(10).slice(4, 9))
          // By its id alone, too.
          yield* consumer.ack(third[0].messageId)
          yield* Scope.close(scope, Exit.void)
          const next = yield* Consumer.make(options)
          const fourth = yield* receiveN(next, 4)
          assert.deepStrictEqual(values(fourth), numbers(10).slice(5, 9))
          yield* nothingFor(next, 200)
          yield* next.ackAll(fourth)
          yield* allAcked(broker, topic.name)
        }
      }))

    test("ids restored from bytes can ack and nack, but a chunked message's id is refused", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: 100 })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
        yield* producer.sendAll([noise(10), noise(5000), noise(20)])
        const messages = yield* receiveN(consumer, 3)
        const stored = messages.map(({ messageId }) => {
          const id = MessageId.fromBytes(MessageId.toBytes(messageId))
          if (id._tag === "Failure") {
            throw id.failure
          }
          return id.success
        })
        yield* consumer.ack(stored[0])
        yield* consumer.nack(stored[2])
        assert.strictEqual((yield* Effect.flip(consumer.ack(stored[1]))).reason._tag, "NotAllowedError")
        const [again] = yield* receiveN(consumer, 1)
        assert.strictEqual(again.value.length, 20)
        assert.strictEqual(again.redeliveryCount, 1)
        yield* consumer.ackAll([messages[1].messageId, again])
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))

    test("a late acknowledgement counts even while the message's redelivery is queued", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", ackTimeout: "1 second" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(large.slice(0, 5))
        const messages = yield* receiveN(consumer, 5)
        yield* eventually("redelivered", () => Effect.runPromise(consumer.queuedBytes), (bytes) => bytes > 50_000)
        yield* consumer.ackAll(messages)
        yield* consumer.flushAcks
        yield* allAcked(broker, topic.name)
      }))
  })
