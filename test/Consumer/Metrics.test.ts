/** The metrics of a consumer. */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Metric, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as Reader from "../../src/Reader.ts"
import { receive, settle, stage } from "../support/consuming.ts"
import { producer, start, topic, topicName } from "../support/memoryClient.ts"
import { numberOf, ownRegistry, states } from "../support/metrics.ts"

describe("Consumer: metrics", () => {
  it.effect("consumer metrics count received, acknowledged, nacked and queued messages, and permits", () =>
    Effect.gen(function*() {
      const { batch, broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const options = {
        type: "shared",
        receiverQueueSize: 10,
        nackDelay: "1 second",
        ackTimeout: "10 seconds"
      } as const
      const consumer = yield* Scope.provide(consume(options), scope)
      plain("a")
      batch(["b", "c", "d"])
      yield* settle
      const mine = { topic: topicName, subscription: "s" }
      assert.deepStrictEqual(yield* states("pulsar_consumer_received"), [{ ...mine, count: 4, incremental: true }])
      const now = (name: string) => numberOf(`pulsar_consumer_${name}`)
      assert.deepStrictEqual([yield* now("queued_messages"), yield* now("permits")], [4, 6])
      assert.strictEqual(yield* now("queued_bytes"), yield* consumer.queuedBytes)

      const [a, b, c, d] = yield* receive(consumer, 4)
      yield* consumer.ackAll([b, c])
      yield* consumer.nack(a)
      yield* consumer.nack(a)
      assert.deepStrictEqual([yield* now("queued_messages"), yield* now("queued_bytes")], [0, 0])
      yield* TestClock.adjust("2 seconds")
      yield* consumer.ack(yield* consumer.receive)
      yield* TestClock.adjust("20 seconds")
      assert.deepStrictEqual(
        [yield* now("acknowledged"), yield* now("nacked"), yield* now("ack_timeouts"), yield* now("redelivered")],
        [3, 1, 1, 2]
      )
      yield* consumer.ack(d)

      yield* consumer.pause
      broker.dropConnections()
      yield* settle
      assert.deepStrictEqual([yield* now("disconnected"), yield* now("permits")], [1, 0])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual([yield* now("disconnected"), yield* now("permits")], [0, 0])
      yield* consumer.resume
      assert.strictEqual(yield* now("permits"), 10)

      yield* Scope.close(scope, Exit.void)
      assert.deepStrictEqual((yield* Metric.snapshot).filter(({ id }) => id.startsWith("pulsar_consumer")), [])
    }).pipe(ownRegistry))

  it.effect("handler metrics report the running handlers and their durations", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 hour" })
      for (const value of ["1", "1", "hangs"]) plain(value)
      const end = yield* Deferred.make<void>()
      yield* Effect.forkScoped(consumer.run(
        ({ value }) =>
          value === "hangs" ? Deferred.await(end) : Effect.andThen(Effect.sleep("300 millis"), Effect.fail(value)),
        { concurrency: 3 }
      ))
      yield* settle
      assert.strictEqual(yield* numberOf("pulsar_consumer_handlers"), 3)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(yield* numberOf("pulsar_consumer_handlers"), 1)
      const [took] = yield* states("pulsar_consumer_handler_duration_seconds")
      assert.deepInclude(took, { topic: topicName, subscription: "s", count: 2, min: 0.3, max: 0.3 })
      yield* Deferred.succeed(end, undefined)
      yield* settle
      assert.strictEqual(yield* numberOf("pulsar_consumer_handlers"), 0)
    }).pipe(ownRegistry))

  it.effect("partitions and readers of a subscription share one series, which keeps its count when one closes", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic("t", 3)
      const sender = yield* producer(client)
      const reads = (name: string) =>
        Reader.make({ topic, start: "earliest", subscriptionPrefix: name }).pipe(
          Effect.provideService(PulsarClient.PulsarClient, client)
        )
      const scope = yield* Scope.make()
      yield* Scope.provide(reads("audit"), scope)
      yield* reads("audit")
      yield* sender.sendAll(["a", "b", "c", "d", "e", "f"])
      yield* settle
      const both = { topic: topicName, subscription: "audit", count: 12, incremental: true }
      assert.deepStrictEqual(yield* states("pulsar_consumer_received"), [both])
      // The producer's name is no label: a broker-assigned name would start a new series at each restart.
      assert.deepStrictEqual(yield* states("pulsar_producer_receipts"), [{
        topic: topicName,
        count: 6,
        incremental: true
      }])
      yield* Scope.close(scope, Exit.void)
      yield* sender.send("g")
      yield* settle
      assert.deepStrictEqual(yield* states("pulsar_consumer_received"), [{ ...both, count: 13 }])
    }).pipe(ownRegistry))
})
