/**
 * Messages that the application took and did not settle are never forgotten, and no consumer stays silent.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Queue, Stream } from "effect"
import { Consumer, type Message, Producer, type PulsarError, Reader } from "../../src/index.ts"
import { eventually, until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import type { Broker } from "./broker.ts"
import { allAcked, rawProducer, testOn, textTopic } from "./support.ts"

const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

export const ownership = (name: string, getBroker: () => Broker) =>
  describe.concurrent(name, () => {
    const test = testOn(getBroker, 180_000)

    for (const [concurrency, handler] of [[1000, Effect.void], [5000, Effect.sleep(1)]] as const) {
      test(`run handles a backlog with ${concurrency} quick handlers at a time`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({
            topic,
            subscription: "s",
            receiverQueueSize: 10_000,
            maxReceiveBytes: 0
          })
          yield* (yield* Producer.make({ topic })).sendAll(numbers(2 * concurrency))
          const begun: Array<string> = []
          yield* Effect.forkScoped(consumer.run(({ value }) => Effect.as(handler, begun.push(value)), { concurrency }))
          yield* until(() => begun.length >= 2 * concurrency)
          yield* allAcked(broker, topic.name)
          assert.deepStrictEqual(begun.sort(), numbers(2 * concurrency).sort())
        }))
    }

    for (const source of ["messages", "deliveries"] as const) {
      test(`${source}: a prefetching Stream that fails once and is retried loses no message`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", receiverQueueSize: 4 })
          yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbers(30))
          let calls = 0
          const handle = (message: Message.Envelope) =>
            Effect.andThen(Effect.sleep(10), ++calls === 7 ? Effect.die("once") : consumer.ack(message))
          const stream: Stream.Stream<Message.Envelope, unknown> = consumer[source]
          yield* stream.pipe(
            Stream.mapEffect(handle, { concurrency: 4 }),
            Stream.runDrain,
            Effect.sandbox,
            Effect.retry({ times: 1 }),
            Effect.forkScoped
          )
          yield* allAcked(broker, topic.name)
        }))
    }

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: the Stream of a terminated topic ends before anything is acknowledged, and run logs the end`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type })
          yield* (yield* Producer.make({ topic, batching: { maxMessages: 7 } })).sendAll(numbers(30))
          yield* Effect.promise(() => broker.terminate(topic.name))
          const messages = yield* Stream.runCollect(consumer.messages)
          assert.deepStrictEqual(messages.map(({ value }) => value), numbers(30))
          yield* consumer.ackAll(messages)
          const log = logs()
          yield* log.within(consumer.run(() => Effect.die("handled twice")))
          assert.deepStrictEqual(log.lines, [
            `Info: ${topic.name}: the topic is terminated and read to its end, so run ends`
          ])
          yield* eventually("subscriptions", () => broker.subscriptions(topic.name), (all) => all.join() === "s")
        }))
    }

    const deleteInUse = Effect.fnUntraced(function*(broker: Broker) {
      const topic = textTopic()
      yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 4))
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const reader = yield* Reader.make({ topic, start: "latest" })
      const producer = yield* Producer.make({ topic })
      yield* Effect.promise(() => broker.deleteTopic(topic.name))
      for (const call of [consumer.receive, reader.readNext, producer.send("a")]) {
        const error = yield* Effect.timeout(
          Effect.flip(Effect.asVoid<unknown, PulsarError.PulsarError, never>(call)),
          "20 seconds"
        )
        assert.strictEqual(error.reason._tag, "TopicNotFoundError")
      }
      return topic
    })

    test("a partitioned topic that is deleted ends its producers, consumers and readers", (broker) =>
      Effect.forEach(numbers(3), () => Effect.scoped(deleteInUse(broker))))

    // A session checks its topic and then opens its partition. A deletion that ends between the two leaves that partition
    // behind (docs/broker-issues.md). With this backoff, the sessions reconnect after the deletion.
    test(
      "a reconnect after the deletion of a partitioned topic creates no partition, so it can be made again",
      (broker) =>
        Effect.gen(function*() {
          const topic = yield* deleteInUse(broker)
          yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
        }),
      { backoff: { initial: "4 seconds", max: "4 seconds" } }
    )

    test("recreating a topic with partitions fails its existing consumer", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* Effect.promise(() => broker.deleteTopic(topic.name))
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
        assert.include((yield* Effect.flip(consumer.receive)).message, "it had 0 partitions and has 2 now")
      }), { backoff: { initial: "4 seconds", max: "4 seconds" } })

    test("a one-second delay is kept, also on the retry topic, whose producer names the consumer", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          consumerName: "c",
          type: "shared",
          deadLetter: { maxRedeliverCount: 3, retryTopic: true }
        })
        const producer = yield* Producer.make({ topic })
        const start = Date.now()
        yield* producer.send("a", { deliverAfter: "1 second" })
        const first = yield* consumer.receive
        const between = Date.now()
        yield* consumer.reconsumeLater(first, "1 second")
        const { producerName } = yield* consumer.receive
        // Two clocks, each cut to milliseconds.
        assert.isAtLeast(Math.min(between - start, Date.now() - between), 998)
        assert.match(producerName, new RegExp(`^${topic.name}-s-c-\\w+-RETRY$`))
      }))

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: chunked messages with equal sequence id, size and publish time all arrive`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", type, nackDelay: "100 millis" })
          const got = new Set<string>()
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 2 })
          yield* producer.send("00", { sequenceId: 10 })
          yield* producer.sendAll(["aaaa", "aabb", "cccc"], { sequenceId: 10 })
          // The Java client makes the uuid of name and sequence id alone.
          const raw = yield* rawProducer(broker, topic.name)
          for (const parts of [["x", "x"], ["x", "y"], ["z", "z"]]) {
            for (const chunkId of [0, 1]) {
              yield* raw.chunk("raw-10", chunkId, parts)
            }
          }
          yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => got.add(value))))
          yield* allAcked(broker, topic.name)
          assert.sameMembers([...got], ["00", "aaaa", "aabb", "cccc", "xx", "xy", "zz"])
        }))
    }

    test("keyShared: all 100 unacknowledged messages of a key arrive in order, in 20 runs", () =>
      Effect.forEach(numbers(20), () =>
        Effect.scoped(Effect.gen(function*() {
          const topic = textTopic()
          const got = yield* Queue.unbounded<string>()
          for (let i = 0; i < 2; i++) {
            const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
            yield* Effect.forkScoped(Stream.runForEach(consumer.messages, ({ value }) => Queue.offer(got, value)))
          }
          yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbers(100), { key: "k" })
          assert.deepStrictEqual(yield* Queue.takeN(got, 100), numbers(100))
        })), { concurrency: 5 }))
  })
