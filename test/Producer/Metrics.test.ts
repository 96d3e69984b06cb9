/** The metrics of a producer. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Metric, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { countedIn, one, ownRegistry, states } from "../support/metrics.ts"
import { bytesTopic, filled, start } from "../support/producing.ts"

describe("Producer: metrics", () => {
  it.effect("producer gauges track pending and waiting messages, counters track outcomes, and all are removed on close", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ client: { memoryLimit: 2000 } })
      const scope = yield* Scope.make()
      const it = yield* Scope.provide(
        producer({ topic: bytesTopic, name: "p", batching: { maxDelay: 0 }, sendTimeout: "5 seconds" }),
        scope
      )
      const mine = { topic: bytesTopic.name, producer: "p" }
      broker.withholdReceipts()
      const four = yield* Effect.forkChild(it.sendAll(Array.from({ length: 4 }, () => filled(100))))
      yield* broker.received("SEND", { count: 1 })
      const two = yield* Effect.forkChild(it.sendAll([filled(1500), filled(1500)]))
      yield* broker.received("SEND", { count: 2 })
      assert.deepInclude(one(yield* states("pulsar_producer_pending_messages")), { ...mine, value: 5 })
      assert.deepInclude(one(yield* states("pulsar_producer_pending_bytes")), { ...mine, value: 1900 })
      assert.deepInclude(one(yield* states("pulsar_producer_waiting_messages")), { ...mine, value: 1 })
      assert.deepInclude(one(yield* states("pulsar_client_memory_bytes")), { value: 1900 })
      assert.deepInclude(one(yield* states("pulsar_producer_receipts")), { ...mine, count: 0 })

      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      yield* broker.received("SEND", { count: 4 })
      assert.deepInclude(one(yield* states("pulsar_producer_resent_entries")), { ...mine, count: 2 })
      broker.releaseReceipts()
      yield* Fiber.join(four)
      yield* Fiber.join(two)
      assert.deepInclude(one(yield* states("pulsar_producer_receipts")), { count: 6 })
      assert.deepInclude(one(yield* states("pulsar_producer_entry_messages")), { count: 3, sum: 6, max: 4, min: 1 })
      assert.deepInclude(one(yield* states("pulsar_producer_send_duration_seconds")), { count: 3 })

      assert.deepStrictEqual(yield* countedIn("pulsar_producer_failures"), [])
      broker.on("SEND", "always", TestBroker.drop)
      const lost = yield* Effect.forkChild(Effect.flip(it.sendAll([filled(1), filled(1), filled(1)])))
      yield* TestClock.adjust("7 seconds")
      yield* Fiber.join(lost)
      assert.deepInclude(one(yield* countedIn("pulsar_producer_failures")), {
        ...mine,
        reason: "TimeoutError",
        count: 3
      })
      for (const id of ["pulsar_producer_pending_messages", "pulsar_producer_pending_bytes"]) {
        assert.deepInclude(one(yield* states(id)), { value: 0 })
      }

      yield* Scope.close(scope, Exit.void)
      const left = yield* Effect.map(Metric.snapshot, (all) => all.filter(({ id }) => id.startsWith("pulsar_producer")))
      assert.deepStrictEqual(left, [])
    }).pipe(ownRegistry))

  it.effect("producer metrics count QueueFullError failures and deduplicated messages", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createTopic(bytesTopic.name)
      broker.setDeduplication(bytesTopic.name, true)
      const options = { topic: bytesTopic, batching: false, maxPendingMessages: 2, onQueueFull: "fail" } as const
      const it = yield* producer({ ...options, name: "p" })
      broker.withholdReceipts()
      const first = yield* Effect.forkChild(it.send(filled(1), { sequenceId: 6 }))
      yield* broker.received("SEND")
      yield* Effect.flip(it.sendAll([filled(1), filled(1)]))
      assert.deepInclude(one(yield* countedIn("pulsar_producer_failures")), { reason: "QueueFullError", count: 2 })
      broker.releaseReceipts()
      yield* Fiber.join(first)
      yield* it.send(filled(1), { sequenceId: 7 })
      yield* it.send(filled(1), { sequenceId: 7 })
      assert.deepInclude(one(yield* states("pulsar_producer_deduplicated")), { count: 1 })
      assert.deepInclude(one(yield* states("pulsar_producer_receipts")), { count: 3 })
    }).pipe(ownRegistry))

  it.effect.each([false, { maxDelay: 0 }] as const)(
    "producer metrics time a send from its call, and count a duplicate: batching %o",
    (batching) =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start({ broker: { deduplication: true } })
        const it = yield* producer({ topic: bytesTopic, name: "p", batching })
        yield* TestClock.adjust("10 seconds")
        broker.withholdReceipts()
        const sending = yield* Effect.forkChild(it.send(filled(1), { sequenceId: 1 }))
        yield* broker.received("SEND")
        yield* TestClock.adjust("2 seconds")
        broker.releaseReceipts()
        yield* Fiber.join(sending)
        assert.deepInclude(one(yield* states("pulsar_producer_send_duration_seconds")), { sum: 2 })
        assert.deepInclude(one(yield* states("pulsar_producer_deduplicated")), { count: 0 })
        yield* it.send(filled(1), { sequenceId: 1 })
        assert.deepInclude(one(yield* states("pulsar_producer_deduplicated")), { count: 1 })
      }).pipe(ownRegistry)
  )
})
