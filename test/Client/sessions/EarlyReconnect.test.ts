/**
 * Sessions that back off because no broker was reachable retry early when another session connects. They never wake
 * each other in an endless loop.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { TestClock } from "effect/testing"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { connectionTo, producer, start, topic } from "../../support/memoryClient.ts"

describe("backoff while no broker is reachable", () => {
  it.effect("a session in backoff reconnects early once another caller has reached a broker", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({}, { backoff: { initial: "1 minute", max: "1 minute" } })
      const sender = yield* producer(client)
      yield* TestClock.adjust("5 seconds")
      yield* broker.stop
      yield* TestClock.adjust("100 seconds")
      // The broker returns during a backoff of about a minute, and another caller connects to it.
      yield* broker.start
      const since = yield* Clock.currentTimeMillis
      yield* Effect.scoped(connectionTo(client, broker))
      const sending = yield* Effect.forkChild(sender.send("soon"), { startImmediately: true })
      while (sending.pollUnsafe() === undefined && (yield* Clock.currentTimeMillis) - since < 60_000) {
        yield* TestClock.adjust("1 second")
      }
      assert.isBelow((yield* Clock.currentTimeMillis) - since, 20_000)
    }))

  it.effect("sessions don't flood a broker that accepts connections and then drops them", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({}, { backoff: { initial: "1 second", max: "10 seconds" } })
      for (let i = 0; i < 5; i++) yield* producer(client, { topic: Topic.make(`t${i}`, topic) })
      yield* TestClock.adjust("5 seconds")
      const before = broker.connectionCount
      broker.on("LOOKUP", "always", TestBroker.run(({ connection }) => connection.close()))
      broker.dropConnections()
      yield* TestClock.adjust("2 minutes")
      // Each of the five sessions eventually waits at least a quarter of its ten-second backoff.
      assert.isBelow(broker.connectionCount - before, 5 * 60)
      assert.isAbove(broker.connectionCount - before, 5)
    }))
})
