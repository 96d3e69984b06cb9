/** Partitioned topics, with a scripted broker: routing, and subscribing to all partitions or none. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import type * as Consumer from "../../src/Consumer.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { commandsOf, flowsOf, settle } from "../support/consuming.ts"
import { consumer, start, topic, topicName } from "../support/memoryClient.ts"

const partitions = (count: number) => Array.from({ length: count }, (_, i) => `${topicName}-partition-${i}`)

describe("partitions", () => {
  it.effect("routing supports round robin, a single partition, a function and key hashes", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic(topicName, 4)
      const sendAll = (options: Pick<Producer.Options<string>, "routing">, keys: ReadonlyArray<string | undefined>) =>
        Effect.gen(function*() {
          const producer = yield* Producer.make({ topic, batching: false, ...options })
          return yield* Effect.forEach(
            keys,
            (key) =>
              Effect.map(producer.send("x", key === undefined ? {} : { key }), (receipt) => {
                assert(receipt._tag === "MessageId")
                return receipt.partition
              })
          )
        }).pipe(Effect.scoped, Effect.provideService(PulsarClient.PulsarClient, client))
      const none = Array.from({ length: 8 }, () => undefined)
      const turns = yield* sendAll({}, none)
      assert.deepStrictEqual([...turns].sort(), [0, 0, 1, 1, 2, 2, 3, 3])
      turns.slice(1).forEach((partition, i) => assert.strictEqual(partition, (turns[i] + 1) % 4))
      assert.strictEqual(new Set(yield* sendAll({ routing: "single" }, none)).size, 1)
      assert.deepStrictEqual(yield* sendAll({ routing: () => 3 }, ["a", "b"]), [3, 3])
      // The hash of "a" is 97, of "b" 98.
      assert.deepStrictEqual(yield* sendAll({ routing: "single" }, ["a", "b", "a"]), [97 % 4, 98 % 4, 97 % 4])
    }))

  for (const kind of ["PRODUCER", "SUBSCRIBE"] as const) {
    it.effect(`a refused ${kind} on one partition fails the creation, and closes the other three`, () =>
      Effect.gen(function*() {
        const { broker, client } = yield* start()
        broker.createPartitionedTopic(topicName, 4)
        broker.on(kind, 3, TestBroker.replyError("AuthorizationError", "not this one"))
        const make: Effect.Effect<unknown, unknown, Scope.Scope> = kind === "SUBSCRIBE"
          ? consumer(client)
          : Producer.make({ topic }).pipe(Effect.provideService(PulsarClient.PulsarClient, client))
        const error = yield* Effect.flip(make)
        assert.include(String(error), "not this one")
        yield* settle
        const closed = commandsOf(broker, kind === "PRODUCER" ? "CLOSE_PRODUCER" : "CLOSE_CONSUMER")
        assert.lengthOf(closed, 3)
        for (const connection of broker.connections) {
          assert.deepStrictEqual([connection.producers, connection.consumers], [[], []])
        }
        // No permit was granted, so no redelivery count has risen.
        assert.deepStrictEqual(flowsOf(broker), [])
      }))
  }

  it.effect("no FLOW before all partitions are subscribed, then one each", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic(topicName, 4)
      for (let i = 1; i <= 4; i++) broker.on("SUBSCRIBE", i, TestBroker.delay(100 * i))
      const making = yield* Effect.forkChild(consumer(client, { receiverQueueSize: 10, maxReceiveBytes: 0 }), {
        startImmediately: true
      })
      yield* settle
      for (let i = 0; i < 3; i++) {
        yield* TestClock.adjust("100 millis")
        yield* settle
        assert.deepStrictEqual(flowsOf(broker), [])
      }
      yield* TestClock.adjust("100 millis")
      yield* settle
      assert.deepStrictEqual(flowsOf(broker), [10, 10, 10, 10])
      yield* Fiber.join(making)
    }))

  for (const way of ["close", "unsubscribe"] as const) {
    it.effect(`${way} fails all waiting receives, and sends one command per partition`, () =>
      Effect.gen(function*() {
        const { broker, client } = yield* start()
        broker.createPartitionedTopic(topicName, 3)
        const scope = yield* Scope.make()
        const it: Consumer.Consumer<string> = yield* consumer(client, { receiverQueueSize: 10 }).pipe(
          Scope.provide(scope)
        )
        const waiting = yield* Effect.forEach(
          Array.from({ length: 5 }),
          () => Effect.forkChild(Effect.flip(it.receive), { startImmediately: true })
        )
        yield* settle
        yield* way === "close" ? Scope.close(scope, Exit.void) : it.unsubscribe
        for (const fiber of waiting) {
          assert.strictEqual((yield* Fiber.join(fiber)).reason._tag, "AlreadyClosedError")
        }
        assert.lengthOf(commandsOf(broker, way === "close" ? "CLOSE_CONSUMER" : "UNSUBSCRIBE"), 3)
        for (const partition of partitions(3)) {
          const { subscriptions } = broker.stats(partition)
          assert.strictEqual(subscriptions["s"]?.consumers.length ?? 0, 0)
        }
      }))
  }

  it.effect("unsubscribe changes nothing while a partition is disconnected, and can be repeated after a refusal", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic(topicName, 3)
      const it = yield* consumer(client)
      const left = () => partitions(3).map((name) => Object.keys(broker.stats(name).subscriptions).length)

      broker.on("SUBSCRIBE", 1, TestBroker.delay("1 minute"))
      broker.closeConsumer({ topic: `${topicName}-partition-1` })
      yield* settle
      assert.strictEqual((yield* Effect.flip(it.unsubscribe)).reason._tag, "ConnectionError")
      assert.deepStrictEqual(left(), [1, 1, 1])
      yield* TestClock.adjust("1 minute")
      yield* settle

      broker.on("UNSUBSCRIBE", 2, TestBroker.replyError("MetadataError", "no"))
      assert.include(String(yield* Effect.flip(it.unsubscribe)), "no")
      assert.deepStrictEqual(left(), [0, 1, 1])
      yield* it.unsubscribe
      assert.deepStrictEqual(left(), [0, 0, 0])
      assert.strictEqual((yield* Effect.flip(it.receive)).reason._tag, "AlreadyClosedError")
    }))

  it.effect("after an unsubscribe times out, the consumer resubscribes and receives again", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const it = yield* consumer(client, { initialPosition: "earliest" })
      broker.on("UNSUBSCRIBE", 1, TestBroker.mute)
      const failing = yield* Effect.forkChild(Effect.flip(it.unsubscribe), { startImmediately: true })
      yield* TestClock.adjust("1 minute")
      assert.strictEqual((yield* Fiber.join(failing)).reason._tag, "TimeoutError")
      yield* settle
      broker.publishRaw(topicName, {}, "a")
      assert.strictEqual((yield* it.receive).value, "a")
    }))

  it.effect("with receiverQueueSize 0, messages of an added partition arrive too", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic(topicName, 1)
      const it = yield* consumer(client, { receiverQueueSize: 0, partitionUpdateInterval: "1 minute" })
      const waiting = yield* Effect.forkChild(it.receive, { startImmediately: true })
      broker.createPartitionedTopic(topicName, 2)
      yield* TestClock.adjust("2 minutes")
      for (const value of ["a", "b", "c"]) broker.publishRaw(`${topicName}-partition-1`, {}, value)
      yield* settle
      assert.strictEqual((yield* Fiber.join(waiting)).value, "a")
      assert.strictEqual((yield* it.receive).value, "b")
      broker.publishRaw(`${topicName}-partition-0`, {}, "d")
      const rest = [yield* it.receive, yield* it.receive]
      assert.deepStrictEqual(rest.map(({ value }) => value).sort(), ["c", "d"])
    }))

  it.effect("PRODUCER and SUBSCRIBE name each partition, never the partitioned topic", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic(topicName, 3)
      yield* consumer(client)
      yield* Producer.make({ topic }).pipe(Effect.provideService(PulsarClient.PulsarClient, client))
      assert.deepStrictEqual(
        commandsOf(broker, "PRODUCER").map(({ producer }) => producer!.topic).sort(),
        partitions(3)
      )
      assert.deepStrictEqual(
        commandsOf(broker, "SUBSCRIBE").map(({ subscribe }) => subscribe!.topic).sort(),
        partitions(3)
      )
    }))
})
