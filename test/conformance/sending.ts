/**
 * What a producer does that only a broker's storage can show, on both brokers: streams, duplicates, what is sent again.
 */
import * as NodeSocket from "@effect/platform-node/NodeSocket"
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Latch, Scope, Stream } from "effect"
import { Auth, Consumer, MessageId, NodeTransport, Producer, PulsarClient, PulsarError } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import * as Raw from "../testing/RawClient.ts"
import type { Broker } from "./broker.ts"
import {
  acksStored,
  bytesTopic,
  generated,
  idOf,
  isBefore,
  needs,
  noise,
  nothingFor,
  rawProducer,
  receiveN,
  sha256,
  testOn,
  textTopic
} from "./support.ts"

const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

const MiB = 1024 * 1024

export const sending = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("a stream of 64 MiB arrives byte by byte", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, sending: "chunk" })
        const { digest, stream } = generated(64 * MiB, 100_000, () => Effect.void)
        const receipt = yield* producer.sendStream(stream, { length: 64 * MiB, properties: { from: "a stream" } })
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.value.length, 64 * MiB)
        assert.strictEqual(sha256(message.value), digest())
        assert.strictEqual(message.messageId.toString(), idOf(receipt).toString())
        assert.deepStrictEqual(message.properties, { from: "a stream" })
        yield* consumer.ack(message)
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
      }))

    test("sendStream survives repeated unloads in the middle of a stream", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: MiB })
        const unloads: Array<Fiber.Fiber<void>> = []
        let next = 5 * MiB
        const { digest, stream } = generated(40 * MiB, 64 * 1024, (bytes) =>
          Effect.gen(function*() {
            if (bytes < next) return
            next += 10 * MiB
            // Pulsar 2.10.5 refuses an unload during another one.
            yield* Effect.forEach(unloads, Fiber.join)
            unloads.push(yield* Effect.forkDetach(Effect.promise(() => broker.unload(topic.name))))
            // The stream goes on while the topic is away.
            yield* Effect.sleep("50 millis")
          }))
        yield* producer.sendStream(stream, { length: 40 * MiB })
        yield* Effect.forEach(unloads, Fiber.join)
        assert.strictEqual(unloads.length, 4)
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(sha256(message.value), digest())
        yield* consumer.ack(message)
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
      }))

    test("a stream that fails halfway never becomes a message", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 10_000 })
        const broken = Stream.concat(Stream.make(noise(35_000)), Stream.fail("no more"))
        assert.strictEqual(yield* Effect.flip(producer.sendStream(broken, { length: 50_000 })), "no more")
        yield* producer.send(noise(25_000))
        const [message] = yield* receiveN(consumer, 1)
        assert.strictEqual(message.value.length, 25_000)
        assert.strictEqual(yield* producer.pendingMessages, 0)
        yield* eventually("entries", () => broker.backlog(topic.name, "s"), (n) => n === 3 + 3)
      }))

    test("receipts have rising ids that match the consumer's: unbatched, batched and partitioned", (broker) =>
      Effect.gen(function*() {
        for (const partitions of [0, 2]) {
          const topic = textTopic()
          if (partitions > 0) yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, partitions))
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          for (const batching of [false, {}, { maxMessages: 4, mixKeys: true }] as const) {
            const producer = yield* Producer.make({ topic, batching })
            const keys = (value: string) => ({ key: value })
            const receipts = yield* producer.sendAll(numbers(10), keys)
            const sent = new Map(receipts.map((receipt, i) => [String(i), idOf(receipt)]))
            const messages = yield* receiveN(consumer, 10)
            for (const { messageId, value } of messages) {
              assert.strictEqual(messageId.toString(), sent.get(value)!.toString())
              assert.strictEqual(messageId.partition, sent.get(value)!.partition)
            }
            for (const partition of new Set([...sent.values()].map((id) => id.partition))) {
              const own = [...sent.values()].filter((id) => id.partition === partition)
              own.slice(1).forEach((id, i) => assert.isAbove(MessageId.Order(id, own[i]), 0))
            }
          }
        }
      }))

    // ---- deduplication -----------------------------------------------------------------------------------------------

    test("a repeated sequence id is reported as a duplicate and stored once, also after a restart", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consume = Consumer.make({ topic, subscription: "s" })
        yield* Effect.scoped(consume)
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const produce = Producer.make({ topic, name: "me", batching: false })
        yield* Effect.scoped(Effect.gen(function*() {
          const producer = yield* produce
          assert.strictEqual(yield* producer.lastSequenceId, -1)
          yield* producer.sendAll(numbers(10))
          assert.strictEqual(yield* producer.lastSequenceId, 9)
          assert.deepStrictEqual(yield* producer.send("again", { sequenceId: 4 }), {
            _tag: "Deduplicated",
            sequenceId: 4
          })
        }))
        yield* Effect.promise(() => broker.unload(topic.name))
        const producer = yield* produce
        assert.strictEqual(yield* producer.lastSequenceId, 9)
        const repeated = yield* producer.sendAll(numbers(10), (_, i) => ({ sequenceId: i }))
        assert.deepStrictEqual(repeated.map(({ _tag }) => _tag), new Array(10).fill("Deduplicated"))
        idOf(yield* producer.send("next"))
        const consumer = yield* consume
        const messages = yield* receiveN(consumer, 11)
        assert.deepStrictEqual(messages.map((message) => message.value), [...numbers(10), "next"])
        assert.deepStrictEqual(messages.map((message) => message.sequenceId), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
        yield* nothingFor(consumer, 300)
      }))

    test("duplicates in a sendAll don't cause its new messages to be dropped", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const range = (from: number, to: number) => numbers(to).slice(from)
        const send = (values: ReadonlyArray<string>, initialSequenceId?: number) =>
          Effect.scoped(Effect.gen(function*() {
            const producer = yield* Producer.make({ topic, name: "me", initialSequenceId })
            // Without a first id of the producer's own, these are the source's.
            const options = (value: string) => initialSequenceId === undefined ? { sequenceId: +value } : {}
            return (yield* producer.sendAll(values, options)).map(({ _tag }) => _tag === "MessageId")
          }))
        yield* send(range(0, 6))
        assert.deepStrictEqual(yield* send(range(4, 12)), [false, false, ...new Array(6).fill(true)])
        assert.deepStrictEqual(yield* send(range(10, 14), 9), [false, false, true, true])
        // One that comes again while the first is still being stored.
        const repeated = range(14, 214).flatMap((value) => [value, value])
        yield* send(repeated)
        const messages = yield* receiveN(consumer, 214)
        assert.deepStrictEqual(messages.map((message) => message.value), numbers(214))
        yield* nothingFor(consumer, 300)
      }))

    test("five fibers on one producer keep sequence ids in order, so deduplication drops nothing", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const producer = yield* Producer.make({ topic, name: "me" })
        const receipts = yield* Effect.forEach(
          numbers(5),
          (fiber) => Effect.forEach(numbers(200), (n) => producer.send(`${fiber} ${n}`), { concurrency: "unbounded" }),
          {
            concurrency: "unbounded"
          }
        )
        for (const receipt of receipts.flat()) {
          idOf(receipt)
        }
        const messages = yield* receiveN(consumer, 1000)
        assert.strictEqual(
          new Set(messages.map((message) => message.value)).size,
          1000
        )
      }))

    test("a stream resent under the same sequence id is reported as a duplicate, and stored once", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0.2", "deduplication drops chunks")
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          chunks: { expireIncompleteAfter: "300 millis", cleanupInterval: "100 millis", onIncomplete: "ack" }
        })
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const producer = yield* Producer.make({ topic, name: "me", sending: "chunk", maxMessageSize: MiB })
        const bytes = noise(3_500_000)
        const send = producer.sendStream(Stream.make(bytes), { length: bytes.length, sequenceId: 5 })
        idOf(yield* send)
        assert.deepStrictEqual(yield* send, { _tag: "Deduplicated", sequenceId: 5 })
        const [message] = yield* receiveN(consumer, 1)
        assert.isTrue(bytes.equals(message.value))
        yield* nothingFor(consumer, 500)
      }))

    test("deduplication accepts the rest of a chunked message after the topic is reloaded", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0.2", "deduplication drops chunks")
        for (const key of ["k", undefined]) {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          yield* Effect.promise(() => broker.deduplicate(topic.name))
          const producer = yield* Producer.make({ topic, name: "me", sending: "chunk", maxMessageSize: 1000 })
          const half = noise(5000)
          const unload = Effect.gen(function*() {
            yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n >= 4)
            yield* Effect.promise(() => broker.unload(topic.name))
            return half
          })
          const stream = Stream.concat(Stream.make(half), Stream.fromEffect(unload))
          // The first message of a name, and the next one.
          for (const sequenceId of [0, 1]) {
            const receipt = idOf(
              yield* producer.sendStream(stream, { length: 10_000, sequenceId, ...(key && { key }) })
            )
            const [message] = yield* receiveN(consumer, 1)
            assert.isTrue(Buffer.concat([half, half]).equals(message.value))
            assert.deepStrictEqual(message.messageId, receipt)
            assert.strictEqual(message.sequenceId, sequenceId)
            assert.strictEqual(message.key, key)
            assert.isUndefined(message.orderingKey)
            yield* consumer.ack(message)
            yield* consumer.flushAcks
            yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
            yield* acksStored(broker, topic.name)
          }
        }
      }))

    test("after a chunked resend and a topic reload, later messages are still deduplicated", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0.2", "deduplication drops chunks")
        const topic = bytesTopic()
        const consume = Consumer.make({ topic, subscription: "s" })
        yield* Effect.scoped(consume)
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const producer = yield* Producer.make({ topic, name: "me", sending: "chunk", maxMessageSize: 1000 })
        const send = (sequenceId: number) => producer.send(noise(sequenceId === 1 ? 2500 : 10), { sequenceId })
        for (const sequenceId of [1, 2, 3]) idOf(yield* send(sequenceId))
        // The 4 is still under way when the 1 is sent.
        const receipts = yield* Effect.forEach([4, 1], send, { concurrency: "unbounded" })
        assert.deepStrictEqual(receipts.map(({ _tag }) => _tag), ["MessageId", "Deduplicated"])
        yield* Effect.promise(() => broker.unload(topic.name))
        for (const sequenceId of [2, 3, 4]) {
          assert.deepStrictEqual(yield* send(sequenceId), { _tag: "Deduplicated", sequenceId })
        }
        const consumer = yield* consume
        const messages = yield* receiveN(consumer, 4)
        assert.deepStrictEqual(messages.map((message) => message.sequenceId), [1, 2, 3, 4])
        yield* nothingFor(consumer, 300)
      }))

    // ---- access modes ------------------------------------------------------------------------------------------------

    test("exclusive access is refused, awaited or taken by fencing, and the fenced producer is told", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const make = (accessMode: Producer.Options<string>["accessMode"]) => Producer.make({ topic, accessMode })
        const first = yield* Scope.make()
        const owner = yield* Scope.provide(make("exclusive"), first)
        assert.strictEqual((yield* Effect.flip(make("exclusive"))).reason._tag, "ProducerFencedError")
        assert.strictEqual((yield* Effect.flip(make("shared"))).reason._tag, "BusyError")
        const second = yield* Scope.make()
        const waiting = yield* Effect.forkScoped(Scope.provide(make("waitForExclusive"), second))
        yield* owner.send("the owner's")
        yield* Effect.sleep("200 millis")
        assert.isUndefined(waiting.pollUnsafe())
        yield* Scope.close(first, Exit.void)
        const next = yield* Fiber.join(waiting).pipe(Effect.timeout("20 seconds"))
        yield* next.send("the next one's")
        yield* Scope.close(second, Exit.void)
        const last = yield* make("exclusive")
        if (yield* isBefore("2.11")) {
          assert.include((yield* Effect.flip(make("exclusiveWithFencing"))).message, "needs Pulsar 2.11")
          yield* last.send("still the only one")
          return
        }
        const thief = yield* make("exclusiveWithFencing")
        yield* thief.send("the thief's")
        const error = yield* Effect.flip(last.send("too late"))
        assert.strictEqual(error.reason._tag, "ProducerFencedError")
      }))

    const failureOf = ({ connection }: Producer.Producer<string>) =>
      Stream.runHead(
        Stream.flatMap(
          connection.changes,
          (state) => state._tag === "Failed" ? Stream.make(state.error.reason._tag) : Stream.empty
        )
      )
        .pipe(Effect.flatMap(Effect.fromOption), Effect.timeout("20 seconds"))

    const cutOff = Effect.fnUntraced(function*(broker: Broker, options: Producer.Options<string>) {
      // A new connection waits for its credentials, so the latch keeps the leader away.
      const network = yield* Latch.make(true)
      const auth = { ...Auth.none, data: network.whenOpen(Auth.none.data) }
      const own = yield* Effect.provide(
        PulsarClient.make({ serviceUrl: broker.serviceUrl, auth }),
        NodeTransport.layer
      )
      const leader = yield* Effect.provideService(Producer.make(options), PulsarClient.PulsarClient, own)
      const connection = yield* own.internals.pool.get(yield* own.internals.lookup.broker(leader.topic))
      yield* network.close
      connection.die(PulsarError.make("connection", new PulsarError.ConnectionError({ message: "cut" })))
      return { leader, network }
    })

    for (const wasReplaced of [false, true]) {
      test(`a fencing leader that comes back ${wasReplaced ? "after a successor spares" : "fences"} a shared producer`, (broker) =>
        Effect.gen(function*() {
          yield* needs("2.11", "no fencing")
          const options = { topic: textTopic(), accessMode: "exclusiveWithFencing" } as const
          const { leader, network } = yield* cutOff(broker, options)
          if (wasReplaced) {
            yield* Effect.scoped(Producer.make(options))
          }
          const shared = yield* Effect.retry(Producer.make({ topic: options.topic }), { times: 50 })
          yield* network.open
          if (wasReplaced) {
            assert.strictEqual(yield* failureOf(leader), "ProducerFencedError")
          } else yield* leader.send("text")
          assert.strictEqual(
            (yield* Effect.promise(() => broker.clients(leader.topic))).producers,
            1
          )
          if (wasReplaced) yield* shared.send("text")
        }))
    }

    for (const isUnloaded of [false, true]) {
      test(`a fencing leader that comes back${isUnloaded ? " after an unload" : ""} is fenced, and its successor stays`, (broker) =>
        Effect.gen(function*() {
          yield* needs("2.11", "no fencing")
          const options = { topic: textTopic(), accessMode: "exclusiveWithFencing" } as const
          const { leader, network } = yield* cutOff(broker, options)
          const successor = yield* Producer.make(options)
          if (isUnloaded) {
            yield* Effect.promise(() => broker.unload(leader.topic))
          }
          yield* successor.send("first")
          yield* network.open
          assert.strictEqual(yield* failureOf(leader), "ProducerFencedError")
          assert.strictEqual((yield* Effect.promise(() => broker.clients(leader.topic))).producers, 1)
          yield* successor.send("second")
        }))
    }

    test("a leader that has waited for its access doesn't wait again behind its successor", (broker) =>
      Effect.gen(function*() {
        const options = { topic: textTopic(), accessMode: "waitForExclusive" } as const
        const { leader, network } = yield* cutOff(broker, options)
        const successor = yield* Producer.make(options)
        yield* network.open
        assert.strictEqual(yield* failureOf(leader), "ProducerFencedError")
        yield* successor.send("text")
      }))

    test("a leader that has waited for its access gets it back when a shared producer has left", (broker) =>
      Effect.gen(function*() {
        yield* needs("4.0", "a waiting producer isn't told when shared ones leave")
        const topic = textTopic()
        const { leader, network } = yield* cutOff(broker, { topic, accessMode: "waitForExclusive" })
        yield* Effect.scoped(Effect.gen(function*() {
          yield* Effect.retry(Producer.make({ topic }), { times: 50 })
          yield* network.open
          // The broker refuses further shared producers once the leader waits.
          yield* Effect.flip(Effect.forever(Effect.scoped(Producer.make({ topic }))))
        }))
        yield* leader.send("text")
      }))

    test("a request for fencing with an old topic epoch is refused, and still drops the topic's producer", (broker) =>
      Effect.gen(function*() {
        yield* needs("2.11", "no fencing")
        const topic = textTopic()
        yield* Effect.scoped(Producer.make({ topic, accessMode: "exclusive" }))
        yield* Producer.make({ topic, accessMode: "exclusive" })
        const { hostname, port } = new URL(broker.serviceUrl)
        const raw = yield* Raw.make(yield* NodeSocket.makeNet({ host: hostname, port: Number(port) }))
        yield* Effect.andThen(raw.send(Raw.connect()), raw.find("CONNECTED"))
        yield* raw.send(Raw.producer(topic.name, 1, 1, { producerAccessMode: 3, topicEpoch: 0 }))
        assert.include((yield* raw.expect("ERROR")).command.error!.message, "epoch has already moved")
        assert.strictEqual((yield* Effect.promise(() => broker.clients(topic.name))).producers, 0)
      }))

    test("a new partition goes to the exclusive producer, not to one that was fenced without knowing it", (broker) =>
      Effect.gen(function*() {
        yield* needs("2.11", "no fencing")
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 1))
        const options = { topic, name: "leader", partitionUpdateInterval: 50, dedicatedConnection: true }
        const old = yield* Producer.make({ ...options, accessMode: "exclusive" })
        const successor = yield* Producer.make({
          ...options,
          accessMode: "exclusiveWithFencing",
          routing: (_, count) => count - 1
        })
        yield* Effect.promise(() => broker.setPartitions(topic.name, 2))
        assert.strictEqual(yield* failureOf(old), "ProducerFencedError")
        yield* Effect.repeat(successor.send("text"), { until: (receipt) => idOf(receipt).partition === 1 })
      }))

    // ---- batches by key ----------------------------------------------------------------------------------------------

    test("deduplication stores key-based batches the first time, and drops them all the second", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* Effect.promise(() => broker.deduplicate(topic.name))
        const batching = { byKey: true, maxDelay: "10 seconds" } as const
        const keys = ["A", "B", "B", "A", "A"]
        const send = Effect.scoped(Effect.gen(function*() {
          const producer = yield* Producer.make({ topic, name: "me", batching, initialSequenceId: -1 })
          const sending = yield* Effect.forkScoped(producer.sendAll(numbers(5), (_, i) => ({ key: keys[i] })))
          yield* Effect.yieldNow
          yield* producer.flush
          return yield* Fiber.join(sending)
        }))
        for (const receipt of yield* send) idOf(receipt)
        const messages = yield* receiveN(consumer, 5)
        assert.deepStrictEqual(messages.map((message) => message.value), ["1", "2", "0", "3", "4"])
        assert.deepStrictEqual(messages.map((message) => message.key), ["B", "B", "A", "A", "A"])
        assert.deepStrictEqual((yield* send).map(({ _tag }) => _tag), new Array(5).fill("Deduplicated"))
        yield* nothingFor(consumer, 300)
      }))

    test("Key_Shared with key-based batches keeps each key in order on one of two consumers", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const seen = yield* Effect.forEach([0, 1], () =>
          Effect.gen(function*() {
            const keys = new Map<string, Array<number>>()
            const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
            yield* Effect.forkScoped(consumer.run((message) =>
              Effect.sync(() => {
                const key = String(message.key)
                const list = keys.get(key) ?? []
                list.push(Number(message.value))
                keys.set(key, list)
              })
            ))
            return keys
          }))
        const producer = yield* Producer.make({ topic, batching: { byKey: true } })
        yield* producer.sendAll(numbers(2000), (_, i) => ({ key: `key-${i % 100}` }))
        const got = () =>
          seen.reduce((sum, keys) => sum + [...keys.values()].reduce((n, list) => n + list.length, 0), 0)
        yield* eventually("messages", async () => got(), (n) => n >= 2000)
        assert.strictEqual(got(), 2000)
        const [one, two] = seen
        assert.isTrue(one.size > 0 && two.size > 0, `${one.size} and ${two.size} keys`)
        assert.strictEqual(one.size + two.size, 100)
        for (const keys of seen) {
          for (const list of keys.values()) {
            assert.strictEqual(list.length, 20)
            assert.deepStrictEqual(list, list.toSorted((a, b) => a - b))
          }
        }
      }))

    // ---- plain sailing, with little room -------------------------------------------------------------------------------

    for (const batching of [undefined, false] as const) {
      test(`100 messages are sent while a queue of 10 receives them, batching ${batching !== false}`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 10 })
          const producer = yield* Producer.make({ topic, batching })
          const sending = yield* Effect.forkScoped(
            Effect.forEach(numbers(100), (text) => producer.send(text), { concurrency: "unbounded" })
          )
          const got: Array<string> = []
          for (let i = 0; i < 100; i++) {
            const [message] = yield* receiveN(consumer, 1)
            got.push(message.value)
            yield* consumer.ack(message)
          }
          assert.deepStrictEqual(got, numbers(100))
          yield* Fiber.join(sending)
          yield* consumer.flushAcks
          yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
        }))
    }

    test("an entry with num_messages_in_batch 0 is a plain message, also when redelivered", (broker) =>
      Effect.gen(function*() {
        yield* needs("4.0", "such an entry is not delivered")
        const topic = textTopic()
        const consume = Consumer.make({ topic, subscription: "s" })
        yield* Effect.scoped(consume)
        const raw = yield* rawProducer(broker, topic.name)
        yield* raw.plain("zero", { numMessagesInBatch: 0 })
        yield* raw.plain("one")
        for (let i = 0; i < 2; i++) {
          yield* Effect.scoped(Effect.gen(function*() {
            const messages = yield* receiveN(yield* consume, 2)
            assert.deepStrictEqual(messages.map((message) => message.value), ["zero", "one"])
          }))
        }
      }))
  })
