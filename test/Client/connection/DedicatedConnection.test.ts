/**
 * The option `dedicatedConnection`. `Sessions.broker.test.ts` shows its effect under a real rate limit.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { TestClock } from "effect/testing"
import { Consumer, Producer, type PulsarClient, Reader, TableView } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { startPair } from "../../Clusters/support.ts"
import { topic } from "../../support/memoryClient.ts"

const own = { topic, dedicatedConnection: true, partitionUpdateInterval: "1 second" } as const
const other = { ...topic, name: "other" }

const makers: Record<string, Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>> = {
  producer: Producer.make(own),
  consumer: Consumer.make({ ...own, subscription: "s" }),
  reader: Reader.make({ ...own, start: "earliest" }),
  "table view": TableView.make(own)
}

/** The topics opened on each connection since the last call, sorted. */
const takeOpened = (broker: TestBroker.TestBroker): ReadonlyArray<string> => {
  const topics = new Map<number, ReadonlyArray<string>>()
  for (const { command, connection } of broker.commands) {
    const name = (command.producer ?? command.subscribe)?.topic.replace(/.*\/|-partition-/g, "")
    if (name !== undefined) topics.set(connection, [...topics.get(connection) ?? [], name].sort())
  }
  broker.clearLog()
  return [...topics.values()].map((names) => [...new Set(names)].join()).sort()
}

describe("a dedicated connection", () => {
  it.effect.each(Object.keys(makers))(
    "dedicatedConnection gives a %s one connection for all its partitions, across a reconnect and a cluster switch, until it closes",
    (kind) =>
      Effect.gen(function*() {
        const { a, b, client, use } = yield* startPair()
        a.createPartitionedTopic("t", 2)
        b.createPartitionedTopic("t", 3)
        yield* use(Producer.make({ topic: other }))
        const scope = yield* Scope.fork(yield* Effect.scope)
        yield* Scope.provide(use(makers[kind]), scope)
        assert.deepStrictEqual(takeOpened(a), ["other", "t0,t1"])
        a.dropConnections()
        yield* TestClock.adjust("2 seconds")
        assert.deepStrictEqual(takeOpened(a), ["other", "t0,t1"])
        yield* Effect.andThen(client.switchTo(b), TestClock.adjust("2 seconds"))
        assert.deepStrictEqual(
          [takeOpened(b), a.connections.length, b.connections.length],
          [["other", "t0,t1,t2"], 0, 2]
        )
        yield* Scope.close(scope, Exit.void)
        assert.lengthOf(b.connections, 1)
        assert.lengthOf(b.commands.filter(({ type }) => type.startsWith("CLOSE_")), 3)
      })
  )

  it.effect("dedicatedConnection gives each owner its own connection, which survives an unload and a seek", () =>
    Effect.gen(function*() {
      const { a, use } = yield* startPair()
      const producer = yield* use(Producer.make({ ...own, batching: false }))
      const reader = yield* use(Reader.make({ ...own, start: "earliest" }))
      yield* producer.send("1")
      a.unload("t")
      yield* TestClock.adjust("1 second")
      yield* Effect.all([reader.seek("earliest"), TestClock.adjust("1 second")], { concurrency: 2 })
      assert.deepStrictEqual([(yield* reader.readNext).value, takeOpened(a), a.connectionCount], ["1", ["t", "t"], 3])
    }))

  it.effect.each(Object.keys(makers))(
    "a dedicated connection is closed when creating the %s fails",
    (kind) =>
      Effect.gen(function*() {
        const { a, use } = yield* startPair()
        a.on(kind === "producer" ? "PRODUCER" : "SUBSCRIBE", 1, TestBroker.replyError("AuthorizationError"))
        yield* Effect.flip(use(makers[kind]))
        assert.deepStrictEqual([a.connectionCount, a.connections.length], [2, 1])
      })
  )

  it.effect("dedicatedConnection keeps a consumer's dead letters off the shared connection", () =>
    Effect.gen(function*() {
      const { a, use } = yield* startPair()
      yield* use(Producer.make({ topic: other }))
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* use(Consumer.make({ ...own, subscription: "s", deadLetter: { topic: "dead" } }))
        a.publishRaw("t", {}, "bad")
        yield* consumer.deadLetter(yield* consumer.receive)
      }))
      // The check at the start has a connection of its own too.
      assert.deepStrictEqual([takeOpened(a), a.connections.length], [["dead", "dead", "other", "t"], 1])
    }))
})
