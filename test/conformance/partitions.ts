/**
 * Topics with partitions, and keys on Key_Shared subscriptions, on both brokers.
 */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Exit, Scope } from "effect"
import { Consumer, Producer } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { acksStored, bytesTopic, idOf, needs, noise, nothingFor, receiveN, testOn, textTopic } from "./support.ts"

const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map((message) => message.value)

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))

export const partitions = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    // ---- partitions ------------------------------------------------------------------------------------------------

    test("100 messages keep their order on three partitions, also with two producers and consumers", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 3))
        const one = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(100))
        const messages = yield* receiveN(one, 100)
        assert.deepStrictEqual(values(messages).sort(), numbers(100).sort())
        for (let i = 0; i < 3; i++) {
          const own = messages.filter((message) => message.topic === `${topic.name}-partition-${i}`)
          const order = values(own).map(Number)
          assert.isAbove(own.length, 20)
          assert.deepStrictEqual(order, [...order].sort((a, b) => a - b))
          for (const { messageId } of own) assert.strictEqual(messageId.partition, i)
        }
        yield* one.ackAll(messages)
        yield* one.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)

        const options = { topic, subscription: "two", type: "shared" } as const
        const seen: Array<string> = []
        for (const consumer of [yield* Consumer.make(options), yield* Consumer.make(options)]) {
          yield* Effect.forkScoped(consumer.run((message) => Effect.sync(() => seen.push(message.value))))
        }
        const second = yield* Producer.make({ topic })
        yield* Effect.all([producer.sendAll(numbers(100)), second.sendAll(numbers(100, 100))], {
          concurrency: "unbounded"
        })
        yield* eventually("messages", async () => seen.length, (n) => n >= 200)
        assert.deepStrictEqual([...seen].sort(), numbers(200).sort())
      }))

    test("a topic with one partition works, and so does a partition addressed by name", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 1))
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const direct = { ...topic, name: `${topic.name}-partition-0` }
        const producer = yield* Producer.make({ topic })
        const other = yield* Producer.make({ topic: direct })
        const ids = [idOf(yield* producer.send("a")), idOf(yield* other.send("b"))]
        const messages = yield* receiveN(consumer, 2)
        assert.deepStrictEqual(values(messages), ["a", "b"])
        assert.deepStrictEqual(messages.map((message) => message.messageId.toString()), ids.map(String))
        for (const message of messages) assert.strictEqual(message.topic, direct.name)
      }))

    test("the ack timeout and a partition's unload redeliver only the unacknowledged half", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 3))
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          ackTimeout: "1 second",
          ackGrouping: { maxDelay: 0 }
        })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(30))
        const first = yield* receiveN(consumer, 30)
        const [done, left] = [first.slice(0, 15), first.slice(15)]
        yield* consumer.ackAll(done)
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 15)
        const again = yield* receiveN(consumer, 15)
        assert.deepStrictEqual(values(again).sort(), values(left).sort())
        const [moved, ...others] = again
        yield* consumer.ackAll(others.filter(({ topic }) => topic !== moved.topic))
        if (done.some(({ topic }) => topic === moved.topic)) yield* acksStored(broker, moved.topic)
        yield* Effect.promise(() => broker.unload(moved.topic))
        const last = again.filter(({ topic }) => topic === moved.topic)
        const seen = new Set<string>()
        while (seen.size < last.length) {
          const [message] = yield* receiveN(consumer, 1)
          assert.strictEqual(message.topic, moved.topic)
          seen.add(message.value)
          yield* consumer.ack(message)
        }
        assert.deepStrictEqual([...seen].sort(), values(last).sort())
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
        yield* nothingFor(consumer, 1500)
      }))

    test("maxReceiveBytes bounds three partitions together, and each keeps its order", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 3))
        const size = 10_000
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: 10,
          maxReceiveBytes: 12 * size,
          ackGrouping: { maxDelay: 0 }
        })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(Array.from({ length: 300 }, (_, i) => {
          const value = noise(size)
          value.writeUInt32LE(i)
          return value
        }))
        let most = 0
        const last = new Map<string, number>()
        for (let i = 0; i < 300; i++) {
          const [message] = yield* receiveN(consumer, 1)
          most = Math.max(most, yield* consumer.queuedBytes)
          const number = Buffer.from(message.value).readUInt32LE()
          assert.isAbove(number, last.get(message.topic) ?? -1)
          last.set(message.topic, number)
          yield* consumer.ack(message)
          if (i % 10 === 0) yield* Effect.sleep("5 millis")
        }
        assert.strictEqual(last.size, 3)
        // An estimate of what comes may be one entry a partition short.
        assert.isAtMost(most, 15 * size)
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
      }))

    // ---- keys ------------------------------------------------------------------------------------------------------

    const ways = [["no batches", false], ["batches by key", { byKey: true }], ["default batches", undefined]] as const
    for (const [way, batching] of ways) {
      test(`keyShared, ${way}: three consumers split the keys, in order`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const options = { topic, subscription: "s", type: "keyShared" } as const
          // The names and the keys decide the shares, so neither is random.
          const consumers = yield* Effect.forEach(["a", "b", "c"], (name) => Consumer.make({ ...options, name }))
          const producer = yield* Producer.make({ topic, batching })
          const sent = Array.from({ length: 1000 }, (_, i) => `${i * 7 % 300}:${i}`)
          const keyOf = (value: string) => value.split(":")[0]
          yield* producer.sendAll(sent, (value) => ({ key: keyOf(value) }))
          const seen: Array<readonly [consumer: number, value: string]> = []
          yield* Effect.forEach(
            consumers,
            (consumer, i) =>
              Effect.forkScoped(consumer.run((message) => Effect.sync(() => seen.push([i, message.value]))))
          )
          yield* eventually("messages", async () => seen.length, (n) => n >= 1000)
          assert.deepStrictEqual(seen.map(([, value]) => value).sort(), [...sent].sort())
          const byKey = new Map<string, Array<readonly [consumer: number, value: string]>>()
          for (const one of seen) byKey.set(keyOf(one[1]), [...byKey.get(keyOf(one[1])) ?? [], one])
          for (const [key, own] of byKey) {
            assert.strictEqual(new Set(own.map(([consumer]) => consumer)).size, 1, `key ${key}`)
            assert.deepStrictEqual(own.map(([, value]) => value), sent.filter((value) => keyOf(value) === key))
          }
          for (const i of [0, 1, 2]) {
            const share = seen.filter(([consumer]) => consumer === i).length
            assert.isTrue(share > 1000 / 3 * 0.6 && share < 1000 / 3 * 1.4, `${i}: ${share}`)
          }
        }))
    }

    test("keyShared: a new consumer gets a key, in order, only after its previous owner releases it", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "keyShared" } as const
        const scope = yield* Scope.make()
        const first = yield* Consumer.make(options).pipe(Scope.provide(scope))
        const producer = yield* Producer.make({ topic, batching: false })
        const keyOf = (value: string) => ({ key: `k${Number(value) % 10}` })
        yield* producer.sendAll(numbers(10), keyOf)
        yield* receiveN(first, 10)
        const second = yield* Consumer.make(options)
        yield* producer.sendAll(numbers(10, 10), keyOf)
        yield* nothingFor(second, 300)
        yield* Scope.close(scope, Exit.void)
        const messages = yield* receiveN(second, 20)
        assert.deepStrictEqual(values(messages).sort(), numbers(20).sort())
        for (let key = 0; key < 10; key++) {
          const own = values(messages).filter((value) => Number(value) % 10 === key)
          assert.deepStrictEqual(own, [String(key), String(10 + key)])
        }
        yield* second.ackAll(messages)
      }))

    test("keyShared: a handler that is stuck on one key stops its own consumer only", () =>
      Effect.gen(function*() {
        yield* needs("4.0", "a stuck consumer holds up the keys of others")
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "keyShared", receiverQueueSize: 1 } as const
        const count = 5
        const consumers: Array<Consumer.Consumer<string>> = []
        for (let i = 0; i < count; i++) consumers.push(yield* Consumer.make({ ...options, consumerName: `c${i}` }))
        const release = yield* Deferred.make<void>()
        const handled: Array<readonly [consumer: number, key: string]> = []
        const deliveries = new Map<string, object>()
        let stuck = -1
        yield* Effect.forEach(
          consumers,
          (consumer, i) =>
            Effect.forkScoped(consumer.run((message) =>
              Effect.gen(function*() {
                if (message.key === "slow") {
                  stuck = i
                  yield* Deferred.await(release)
                }
                // A broker may deliver an entry twice. One delivery that is handled twice still counts, and fails the test.
                const first = deliveries.get(`${message.messageId}`) ?? message.received
                deliveries.set(`${message.messageId}`, first)
                if (first === message.received) {
                  handled.push([i, message.key!])
                }
              })
            ))
        )
        const producer = yield* Producer.make({ topic, batching: false })
        const keys = Array.from({ length: 500 }, (_, i) => `k${i % 150}`)
        // A first round shows which consumer owns each key.
        yield* producer.sendAll(keys.slice(0, 150), (key) => ({ key }))
        yield* eventually("each key", async () => handled.length, (n) => n >= 150, 30)
        const owners = new Map(handled.splice(0).map(([consumer, key]) => [key, consumer]))
        yield* producer.send("slow", { key: "slow" })
        yield* eventually("the slow one", async () => stuck, (i) => i >= 0)
        yield* producer.sendAll(keys, (key) => ({ key }))
        const ofOthers = keys.filter((key) => owners.get(key) !== stuck)
        yield* eventually("the others' keys", async () => handled.length, (n) => n >= ofOthers.length, 30)
        const meanwhile = [...handled]
        assert.isTrue(meanwhile.every(([consumer]) => consumer !== stuck))
        yield* Deferred.succeed(release, undefined)
        yield* eventually("messages", async () => handled.length, (n) => n >= 501)
        const ofTheStuck = new Set(handled.filter(([consumer]) => consumer === stuck).map(([, key]) => key))
        // Everything of the others' keys was handled in the meantime.
        assert.strictEqual(meanwhile.length, keys.filter((key) => !ofTheStuck.has(key)).length)
        assert.isAbove(meanwhile.length, 200)
      }))

    test("keyShared: ackCumulative is refused, and acknowledges nothing", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(10), (value) => ({ key: value }))
        const messages = yield* receiveN(consumer, 10)
        const error = yield* Effect.flip(consumer.ackCumulative(messages[9]))
        assert.strictEqual(error.reason._tag, "NotAllowedError")
        yield* consumer.flushAcks
        yield* Effect.sleep("200 millis")
        assert.strictEqual(yield* Effect.promise(() => broker.backlog(topic.name, "s")), 10)
      }))

    test("keyShared: messages without a key are spread", () =>
      Effect.gen(function*() {
        yield* needs("4.0", "messages without a key go to one consumer")
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "keyShared" } as const
        const consumers = [
          yield* Consumer.make(options),
          yield* Consumer.make(options),
          yield* Consumer.make(options)
        ]
        const seen: Array<readonly [consumer: number, value: string]> = []
        yield* Effect.forEach(
          consumers,
          (consumer, i) =>
            Effect.forkScoped(consumer.run((message) => Effect.sync(() => seen.push([i, message.value]))))
        )
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(100))
        yield* eventually("messages", async () => seen.length, (n) => n >= 100)
        assert.deepStrictEqual(seen.map(([, value]) => value).sort(), numbers(100).sort())
        assert.strictEqual(new Set(seen.map(([consumer]) => consumer)).size, 3)
      }))
  })
