/**
 * The connection state as a value, a stream and telemetry events, and the detection of a blocked event loop.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import type * as ConnectionState from "../../src/ConnectionState.ts"
import { combine, next } from "../../src/ConnectionState.ts"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as PulsarError from "../../src/PulsarError.ts"
import { type Event, Telemetry } from "../../src/Telemetry.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { consumer, producer, start, topic } from "../support/memoryClient.ts"

const tags = (states: ReadonlyArray<ConnectionState.ConnectionState>) => states.map(({ _tag }) => _tag)

describe("connection state", () => {
  it.effect("connection.changes emits Connected, Reconnecting with its time and error, Connected again, and Closed", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const scope = yield* Scope.make()
      const receiver = yield* Scope.provide(consumer(client, { type: "exclusive" }), scope)
      const seen: Array<ConnectionState.ConnectionState> = []
      const watching = yield* Effect.forkChild(
        Stream.runForEach(receiver.connection.changes, (state) => Effect.sync(() => seen.push(state))),
        { startImmediately: true }
      )
      assert.deepStrictEqual(yield* receiver.connection.state, { _tag: "Connected", since: 0 })
      yield* TestClock.adjust("10 seconds")
      for (const nth of [1, 2, 3]) broker.on("SUBSCRIBE", nth, TestBroker.replyError("ConsumerBusy", "taken"))
      broker.dropConnections()
      yield* TestClock.adjust("250 millis")
      const lost = yield* receiver.connection.state
      assert.deepInclude(lost, { _tag: "Reconnecting", since: 10_000 })
      if (lost._tag !== "Reconnecting") return
      assert.isAtLeast(lost.attempts, 1)
      assert.strictEqual(lost.lastError?.reason._tag, "BusyError")
      assert.deepStrictEqual(lost.topics, [topic.name])
      assert.strictEqual((yield* client.connection.state)._tag, "Reconnecting")
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual((yield* receiver.connection.state)._tag, "Connected")
      assert.strictEqual((yield* client.connection.state)._tag, "Connected")
      yield* Scope.close(scope, Exit.void)
      yield* Fiber.join(watching)
      assert.deepStrictEqual(tags(seen), ["Connected", "Reconnecting", "Connected", "Closed"])
      assert.deepStrictEqual(yield* client.connection.state, { _tag: "Idle" })
    }))

  it.effect("the connection state of a producer on a terminated topic is Failed, with the error", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const sender = yield* producer(client)
      yield* sender.send("last")
      broker.terminate("t")
      yield* TestClock.adjust("1 second")
      const state = yield* sender.connection.state
      assert.strictEqual(state._tag === "Failed" ? state.error.reason._tag : state._tag, "TopicTerminatedError")
      assert.strictEqual((yield* client.connection.state)._tag, "Failed")
    }))

  it.effect("one disconnected partition of four makes the state Reconnecting, with that partition's name and time", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic("t", 4)
      const sender = yield* producer(client)
      yield* TestClock.adjust("3 seconds")
      const away = `${topic.name}-partition-2`
      broker.on("PRODUCER", "always", TestBroker.drop, { where: ({ command }) => command.producer?.topic === away })
      broker.unload(away)
      yield* TestClock.adjust("1 second")
      const state = yield* sender.connection.state
      assert.deepInclude(state, { _tag: "Reconnecting", since: 3000, topics: [away] })
    }))

  it.effect("losing the connection of four partitions emits one Reconnecting", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      broker.createPartitionedTopic("t", 4)
      const sender = yield* producer(client)
      const away: Array<number> = []
      yield* Effect.forkScoped(
        Stream.runForEach(
          sender.connection.changes,
          (state) => Effect.sync(() => state._tag === "Reconnecting" && away.push(state.topics.length))
        ),
        { startImmediately: true }
      )
      broker.dropConnections()
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(away, [4])
    }))

  it.effect("each state change emits ConnectionStateChanged, with the previous state's duration", () =>
    Effect.gen(function*() {
      const events: Array<Event> = []
      const { broker, client } = yield* start()
      yield* Effect.provideService(producer(client), Telemetry, (event) => void events.push(event))
      yield* TestClock.adjust("4 seconds")
      broker.dropConnections()
      yield* TestClock.adjust("4 seconds")
      const told = events.flatMap((event) => event._tag === "ConnectionStateChanged" ? [event] : [])
      assert.deepStrictEqual(told.map(({ attributes }) => attributes.state), ["Connected", "Reconnecting", "Connected"])
      assert.strictEqual(told[1].measurements.previous_ms, 4000)
      assert.deepInclude(told[1].attributes, { kind: "producer", topic: topic.name })
      assert.isString(told[1].attributes.error)
    }))

  it.prop(
    "the combined state of any sessions is the worst one, since the earliest time that a session entered it",
    {
      sessions: Schema.NonEmptyArray(
        Schema.Array(Schema.Literals(["Connected", "Reconnecting", "Retrying", "Failed"]))
      )
    },
    ({ sessions }) => {
      const error = PulsarError.invalidConfig("t", "x")
      const rank = ["Failed", "Reconnecting", "Connecting", "Connected"]
      let now = 0
      const entries = sessions.map((names, i) => {
        let entry: Parameters<typeof next>[0] = {
          topic: `${i}`,
          tag: "Connecting",
          since: 0,
          attempts: 0,
          error: undefined
        }
        let lostAt: number | undefined
        for (const name of names) {
          now++
          if (name === "Connected" || name === "Failed") lostAt = undefined
          else lostAt ??= now
          entry = next(
            entry,
            name === "Connected"
              ? { _tag: name }
              : name === "Failed"
              ? { _tag: name, error }
              : { _tag: "Reconnecting", error: name === "Retrying" ? error : undefined, failed: name === "Retrying" },
            now
          )
          if (lostAt !== undefined) assert.strictEqual(entry.since, lostAt)
        }
        return entry
      })
      const whole = combine(entries)
      assert.strictEqual(whole._tag, rank[Math.min(...entries.map(({ tag }) => rank.indexOf(tag)))])
      if (whole._tag === "Reconnecting" || whole._tag === "Failed") {
        const own = entries.filter(({ tag }) => tag === whole._tag)
        assert.strictEqual(whole.since, Math.min(...own.map(({ since }) => since)))
        assert.strictEqual(whole.topics.length, own.length)
      }
    }
  )
})

describe("a blocked event loop", () => {
  it.live("each event loop block of a second or more emits EventLoopBlocked with its duration", () =>
    Effect.gen(function*() {
      const told: Array<number> = []
      const broker = yield* TestBroker.make()
      const client = yield* PulsarClient.make({ serviceUrl: broker.serviceUrl }).pipe(
        Effect.provide(NodeTransport.layer),
        Effect.provideService(Telemetry, (event) => {
          if (event._tag !== "EventLoopBlocked") return
          assert.strictEqual(event.attributes.connections, 1)
          told.push(event.measurements.blocked_ms)
        })
      )
      yield* producer(client, { topic: Topic.make("t", topic) })
      for (const millis of [1000, 1500]) {
        yield* Effect.sleep("50 millis")
        const before = told.length
        const since = performance.now()
        while (performance.now() - since < millis);
        while (told.length === before) yield* Effect.sleep("20 millis")
        // A loaded machine may have blocked the event loop for longer.
        assert.isAtLeast(told[before], millis - 1)
        assert.isAtMost(told[before], performance.now() - since + 200)
      }
    }))
})
