/**
 * Checks that hundreds of reconnects, and of producers and consumers that are opened and closed, leak nothing.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Logger, Scope } from "effect"
import { TestClock } from "effect/testing"
import type * as Connection from "../../src/Client/connection/connection.ts"
import type * as PulsarClient from "../../src/PulsarClient.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { countingFibers, liveFibers } from "../support/fibers.ts"
import { heldMemory } from "../support/memory.ts"
import { clientOf, connectionTo, consumer, producer } from "../support/memoryClient.ts"

/** Counts Node's active timers, some of which belong to the test runner. */
const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length

/** Counts the resources that a connection, its client's scope and its broker hold. */
const held = (scope: Scope.Scope, connection: Connection.Connection, broker: TestBroker.TestBroker) => {
  const inside = connection.handlers as unknown as { producers: Map<number, unknown>; consumers: Map<number, unknown> }
  const { state } = scope as unknown as { state: { finalizers?: Map<unknown, unknown> } }
  return {
    fibers: liveFibers(),
    requests: connection.pendingRequests,
    producers: inside.producers.size,
    consumers: inside.consumers.size,
    connections: broker.connections.length,
    finalizers: state.finalizers?.size ?? 0,
    brokerProducers: broker.connections[0]?.producers.length,
    brokerConsumers: broker.connections[0]?.consumers.length
  }
}

const look = (client: PulsarClient.PulsarClient, scope: Scope.Scope, broker: TestBroker.TestBroker) =>
  // First let unanswered requests reach the operation timeout.
  Effect.andThen(
    TestClock.adjust("40 seconds"),
    Effect.scoped(Effect.map(connectionTo(client, broker), (connection) => held(scope, connection, broker)))
  )

const setUp = Effect.gen(function*() {
  const broker = yield* TestBroker.make({ transport: "memory", logLimit: 100 })
  const scope = yield* Scope.fork(yield* Effect.scope)
  const client = yield* Scope.provide(clientOf([broker]), scope)
  return { broker, client, scope }
})

const nothing = {
  requests: 0,
  producers: 0,
  consumers: 0,
  connections: 1,
  brokerProducers: 0,
  brokerConsumers: 0
}

/** The number of reconnects. `npm run verify -- generated` runs 10,000, and also measures the heap. */
const cycles = Number(process.env["RECONNECTS"] ?? 300)
/** The number of reconnects after which caches are full and functions are compiled. */
const warm = 2000

/** The test console would keep the lines that each reconnect logs. */
const forgettingLogs = Effect.provide(Logger.layer([]))

describe("leaks", () => {
  it.effect(
    `${cycles} reconnects leak no connections, handlers, fibers, timers or requests`,
    () =>
      Effect.gen(function*() {
        const { broker, client, scope } = yield* setUp
        const sender = yield* producer(client)
        const receiver = yield* consumer(client)
        let before: ReturnType<typeof held> | undefined
        let heap: number | undefined
        const lost = new Set<Connection.Connection>()
        for (let cycle = 0; cycle < cycles; cycle++) {
          const connection = yield* Effect.scoped(connectionTo(client, broker))
          // Keep only 300 lost connections for inspection. Keeping all would be a leak of the test itself.
          if (lost.size < 300) lost.add(connection)
          // Have a request in flight at each disconnect.
          const asking = yield* Effect.forkChild(Effect.exit(client.internals.lookup.broker("t")), {
            startImmediately: true
          })
          broker.dropConnections()
          yield* TestClock.adjust("2 seconds")
          yield* Fiber.join(asking)
          // Send few messages in the long run that measures the heap, because the broker keeps every message.
          if (cycles <= warm || cycle % 100 === 0) {
            yield* sender.send(`${cycle}`)
            const message = yield* receiver.receive
            assert.strictEqual(message.value, `${cycle}`)
            yield* receiver.ack(message)
            yield* receiver.flushAcks
            // Let the ack reach the broker before the next disconnect, or the message would be redelivered.
            yield* TestClock.adjust("1 millis")
            assert.strictEqual(broker.backlog("t", "s"), 0)
          }
          if (cycle === 10) before = yield* look(client, scope, broker)
          if (cycle === warm) heap = heldMemory().heap
        }
        // A leaked fiber, timer or request would cost kilobytes per cycle.
        if (heap !== undefined) assert.isBelow((heldMemory().heap - heap) / (cycles - warm), 300, "bytes a cycle")
        assert.strictEqual(lost.size, Math.min(cycles, 300))
        for (const connection of lost) {
          const { consumers, producers, requests } = held(scope, connection, broker)
          assert.deepStrictEqual({ requests, producers, consumers }, { requests: 0, producers: 0, consumers: 0 })
        }
        const after = yield* look(client, scope, broker)
        assert.deepStrictEqual(after, before)
        assert.deepInclude(after, { requests: 0, producers: 1, consumers: 1, connections: 1 })
        assert.isAbove(after.fibers, 0)
        assert.isBelow(timers(), 20)
        assert.strictEqual(broker.connections[0].producers.length, 1)
      }).pipe(countingFibers, forgettingLogs),
    60_000 + cycles * 50
  )

  it.effect(
    "opening and closing 500 producers and consumers leaves nothing in the client or on the broker",
    () =>
      Effect.gen(function*() {
        const { broker, client, scope } = yield* setUp
        let before: ReturnType<typeof held> | undefined
        for (let cycle = 0; cycle < 500; cycle++) {
          yield* Effect.scoped(Effect.all([producer(client), consumer(client)], { concurrency: "unbounded" }))
          if (cycle === 10) before = yield* look(client, scope, broker)
        }
        const after = yield* look(client, scope, broker)
        assert.deepStrictEqual(after, before)
        assert.deepInclude(after, nothing)
        assert.strictEqual(broker.connectionCount, 1)
      }).pipe(countingFibers),
    60_000
  )

  it.effect(
    "200 interrupted creations of producers and consumers leave nothing on the broker",
    () =>
      Effect.gen(function*() {
        const { broker, client, scope } = yield* setUp
        const steps = ["PARTITIONED_METADATA", "LOOKUP", "PRODUCER", "SUBSCRIBE"] as const
        for (let cycle = 0; cycle < 200; cycle++) {
          const step = steps[cycle % 4]
          // The broker processes the command, but doesn't respond.
          const undo = broker.on(step, 1, TestBroker.mute)
          const create = step === "SUBSCRIBE" ? Effect.asVoid(consumer(client)) : Effect.asVoid(producer(client))
          broker.clearLog()
          const fiber = yield* Effect.forkChild(Effect.scoped(create), { startImmediately: true })
          yield* broker.received(step)
          yield* TestClock.adjust("500 millis")
          yield* Fiber.interrupt(fiber)
          yield* TestClock.adjust("1 second")
          undo()
        }
        assert.deepInclude(yield* look(client, scope, broker), nothing)
        assert.deepStrictEqual(broker.stats("t").publishers, [])
        assert.deepStrictEqual(broker.violations, [])
      }).pipe(countingFibers),
    60_000
  )
})
