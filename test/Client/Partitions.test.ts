/**
 * Adding partitions to a topic while its producers and consumers run.
 */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as Reader from "../../src/Reader.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { producer as producerOf, start } from "../support/memoryClient.ts"

const name = "persistent://public/default/t"
const topic = Topic.make(name, { codec: Codec.string })

const set = Effect.fnUntraced(function*(interval?: Duration.Input) {
  const { broker, client } = yield* start()
  broker.createPartitionedTopic(name, 2)
  const use = Effect.provideService(PulsarClient.PulsarClient, client)
  const options = { topic, ...(interval === undefined ? undefined : { partitionUpdateInterval: interval }) }
  const producer = yield* use(Producer.make({ ...options, batching: false as const }))
  const consumer = yield* use(Consumer.make({ ...options, subscription: "s" }))
  /** Sends `count` messages round-robin, and returns the partitions from which they were received. */
  const round = (count: number) =>
    Effect.gen(function*() {
      for (let i = 0; i < count; i++) yield* producer.send(`${i}`)
      const from = new Set<string>()
      for (let i = 0; i < count; i++) {
        const message = yield* consumer.receive
        from.add(message.topic.replace(`${name}-partition-`, ""))
        yield* consumer.ack(message)
      }
      return [...from].sort()
    })
  return { broker, client, producer, consumer, round }
})

describe("partitions that are added", () => {
  it.effect("producers and consumers pick up new partitions within partitionUpdateInterval, and read them from the start", () =>
    Effect.gen(function*() {
      const { broker, consumer, round } = yield* set("2 seconds")
      assert.deepStrictEqual(yield* round(8), ["0", "1"])
      broker.createPartitionedTopic(name, 4)
      broker.publishRaw(
        `${name}-partition-3`,
        { producerName: "p", sequenceId: 0, publishTime: 1 },
        "before anybody looked"
      )
      yield* TestClock.adjust("3 seconds")
      assert.strictEqual((yield* consumer.receive).value, "before anybody looked")
      assert.deepStrictEqual(yield* round(12), ["0", "1", "2", "3"])
      assert.strictEqual(broker.connectionCount, 1)
      assert.strictEqual((yield* consumer.connection.state)._tag, "Connected")
    }))

  it.effect("a reader reads new partitions from the start or from its start function's position, and a paused consumer stays paused", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* set(Duration.infinity)
      const use = Effect.provideService(PulsarClient.PulsarClient, client)
      const interval = { partitionUpdateInterval: "2 seconds" } as const
      const asked: Array<number> = []
      const reader = yield* use(Reader.make({ topic, start: "latest", ...interval }))
      const choosy = yield* use(Reader.make({
        topic,
        start: ({ partition }) => {
          asked.push(partition)
          return partition === 2 ? "latest" : "earliest"
        },
        ...interval
      }))
      const paused = yield* use(Consumer.make({ topic, subscription: "paused", startPaused: true, ...interval }))
      const resumed = yield* use(Consumer.make({ topic, subscription: "resumed", startPaused: true, ...interval }))
      yield* resumed.resume
      broker.createPartitionedTopic(name, 4)
      for (const partition of [2, 3]) {
        broker.publishRaw(
          `${name}-partition-${partition}`,
          { producerName: "p", sequenceId: 0, publishTime: 1 },
          `${partition}`
        )
      }
      yield* TestClock.adjust("3 seconds")
      const all = (read: Effect.Effect<{ readonly value: string }, unknown>) =>
        Effect.map(Effect.all([read, read]), (messages) => messages.map(({ value }) => value).sort())
      assert.deepStrictEqual(yield* all(reader.readNext), ["2", "3"])
      assert.deepStrictEqual(yield* all(resumed.receive), ["2", "3"])
      assert.strictEqual((yield* choosy.readNext).value, "3")
      assert.isFalse(yield* choosy.hasNext)
      assert.deepStrictEqual([...new Set(asked)].sort(), [0, 1, 2, 3])
      const waiting = yield* Effect.forkChild(all(paused.receive), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      assert.isUndefined(waiting.pollUnsafe())
      yield* paused.resume
      assert.deepStrictEqual(yield* Fiber.join(waiting), ["2", "3"])
    }))

  it.effect("a new partition that can't be opened is retried at the next check, while the others keep working", () =>
    Effect.gen(function*() {
      const { broker, round } = yield* set("2 seconds")
      const undo = [
        broker.on("PRODUCER", "always", TestBroker.replyError("NotAllowedError", "no")),
        broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "no"))
      ]
      broker.createPartitionedTopic(name, 3)
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* round(9), ["0", "1"])
      for (const it of undo) it()
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* round(9), ["0", "1", "2"])
    }))

  it.effect("an unanswered partition check leaves the producer, the consumer and their connection working", () =>
    Effect.gen(function*() {
      const { broker, round } = yield* set("2 seconds")
      broker.on("PARTITIONED_METADATA", 1, TestBroker.drop)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(broker.connectionCount, 1)
      assert.deepStrictEqual(yield* round(6), ["0", "1"])
    }))

  it.effect("partitionUpdateInterval defaults to a minute, infinity turns it off, and 0 is rejected", () =>
    Effect.gen(function*() {
      const asks = (broker: TestBroker.TestBroker) =>
        broker.commands.filter(({ type }) => type === "PARTITIONED_METADATA").length
      const byDefault = yield* set()
      const before = asks(byDefault.broker)
      yield* TestClock.adjust("59 seconds")
      assert.strictEqual(asks(byDefault.broker), before)
      yield* TestClock.adjust("2 seconds")
      assert.strictEqual(asks(byDefault.broker), before + 2)
      const never = yield* set(Duration.infinity)
      const asked = asks(never.broker)
      yield* TestClock.adjust("1 hour")
      assert.strictEqual(asks(never.broker), asked)
      const error = yield* Effect.flip(
        Effect.provideService(
          Effect.scoped(Producer.make({ topic, partitionUpdateInterval: 0 })),
          PulsarClient.PulsarClient,
          never.client
        )
      )
      assert.strictEqual(error.reason._tag, "InvalidConfigError")
    }))

  it.effect("closing a consumer while it opens a new partition completes, and leaves nothing on the broker", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic(name, 1)
      const scope = yield* Scope.make()
      const consumer = Consumer.make({ topic, subscription: "s", partitionUpdateInterval: "1 second" })
      yield* Effect.provideService(consumer, PulsarClient.PulsarClient, client).pipe(Scope.provide(scope))
      broker.on("SUBSCRIBE", "always", TestBroker.mute)
      broker.createPartitionedTopic(name, 2)
      yield* TestClock.adjust("1500 millis")
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(broker.connections.flatMap(({ consumers }) => consumers), [])
    }))
})

it.effect("a producer on a plain topic whose name ends in -partition-01 survives a reconnect", () =>
  Effect.gen(function*() {
    const { broker, client } = yield* start()
    broker.createPartitionedTopic("orders", 2)
    const sender = yield* producerOf(client, { topic: Topic.make("orders-partition-01", { codec: Codec.string }) })
    broker.dropConnections()
    const sending = yield* Effect.forkChild(sender.send("a"))
    yield* TestClock.adjust("1 second")
    assert.strictEqual((yield* Fiber.join(sending))._tag, "MessageId")
  }))
