import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Logger, References, Scope } from "effect"
import { TestClock } from "effect/testing"
import { AsyncLocalStorage } from "node:async_hooks"
import { Codec, Producer, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { numbered, program } from "../Warnings/support.ts"

const topic = Topic.make("t", { codec: Codec.string })
const routing: Producer.Routing = ({ key }) => Number(key)
const lazy = { topic, routing, lazyPartitions: true }
const start = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })
const open = (broker: TestBroker.TestBroker, count: number) =>
  Array.from({ length: count }, (_, i) => i).filter((i) => broker.stats(`t-partition-${i}`).publishers.length > 0)
const stored = (broker: TestBroker.TestBroker) =>
  Effect.map(broker.messages(topic), (messages) => messages.map(({ value }) => value))

describe("the option lazyPartitions", () => {
  it.effect(
    "a partition opens at its first send, also an added one, and closing waits for those sends",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 4)
      const scope = yield* Scope.make()
      const producer = yield* Scope.provide(Producer.make(lazy), scope)
      broker.createPartitionedTopic("t", 6)
      yield* TestClock.adjust("61 seconds")
      assert.deepStrictEqual(open(broker, 6), [0])
      yield* producer.send("first", { key: "2" })
      assert.deepStrictEqual(open(broker, 6), [0, 2])
      for (const value of numbered(20)) yield* start(producer.send(value, { key: "5" }))
      yield* Scope.close(scope, Exit.void)
      assert.deepStrictEqual(yield* stored(broker), ["first", ...numbered(20)])
      assert.isEmpty(open(broker, 6))
    })
  )

  it.effect(
    "a named producer goes on after the sequence ids of its earlier run, and lastSequenceId warns of the unopened partitions",
    program(function*(log, broker) {
      broker.createPartitionedTopic("t", 3)
      const run = (values: ReadonlyArray<string>) =>
        Effect.scoped(Effect.flatMap(Producer.make({ ...lazy, name: "p" }), (it) => it.sendAll(values, { key: "2" })))
      yield* run(["a", "b"])
      yield* run(["c"])
      assert.deepStrictEqual(yield* stored(broker), ["a", "b", "c"])
      assert.isEmpty(log.lines)
      yield* (yield* Producer.make({ ...lazy, name: "p" })).lastSequenceId
      assert.deepStrictEqual(log.codes(), ["sequence_id_of_open_partitions"])
    }, { deduplication: true })
  )

  it.effect(
    "after an incomplete lastSequenceId a send with its own id is refused, also when its partition has opened",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 3)
      const named = { ...lazy, name: "p" }
      yield* Effect.scoped(Effect.flatMap(Producer.make(named), (it) => it.send("a", { key: "2", sequenceId: 7 })))
      const next = Effect.fnUntraced(function*(options: Producer.Options<string>) {
        const producer = yield* Producer.make(options)
        const last = yield* producer.lastSequenceId
        yield* producer.send("numbered", { key: "1" })
        return yield* producer.send("b", { key: "2", sequenceId: last + 1 })
      }, Effect.scoped)
      assert.include((yield* Effect.flip(next(named))).message, "leave out lazyPartitions")
      yield* next({ ...named, lazyPartitions: false })
      assert.sameMembers(yield* stored(broker), ["a", "numbered", "numbered", "b"])
    }, { deduplication: true })
  )

  it.effect(
    "a first send with encodedAs has the topic's schema, and is checked against it",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 3)
      yield* Producer.make({ topic: Topic.make("t", { codec: Codec.int32 }) })
      const producer = yield* Producer.make({ ...lazy, topic: Topic.make("t", { codec: Codec.encodedAs("topic") }) })
      assert.strictEqual(
        (yield* Effect.flip(producer.send(new Uint8Array(3), { key: "1" }))).reason._tag,
        "EncodeError"
      )
      yield* producer.send(new Uint8Array(4), { key: "2" })
      assert.isNotEmpty([...broker.entries("t-partition-2")[0].metadata.schemaVersion])
    })
  )

  it.effect(
    "a first send may be as large as the broker allows",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 2)
      yield* (yield* Producer.make(lazy)).send("x".repeat(6_000_000), { key: "1" })
      assert.lengthOf(broker.entries("t-partition-1"), 1)
    }, { maxMessageSize: 8_000_000 })
  )

  it.effect(
    "a partition that can't open times its sends out with the cause, and is tried until it opens",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 2)
      const producer = yield* Producer.make(lazy)
      const allow = broker.on("PRODUCER", "always", TestBroker.replyError("ServiceNotReady", "still loading"))
      const late = yield* start(Effect.flip(producer.send("late", { key: "1" })))
      yield* producer.send("other", { key: "0" })
      yield* TestClock.adjust("31 seconds")
      assert.include((yield* Fiber.join(late)).message, "still loading")
      allow()
      yield* TestClock.adjust("1 minute")
      yield* producer.send("next", { key: "1" })
      assert.deepStrictEqual(yield* stored(broker), ["other", "next"])
    })
  )

  it.effect(
    "a first send doesn't recreate a partition of a deleted topic",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 2)
      const producer = yield* Producer.make(lazy)
      broker.deleteTopic("t")
      const { reason } = yield* Effect.flip(producer.send("a", { key: "1" }))
      assert.strictEqual(reason._tag, "TopicNotFoundError")
      assert.isEmpty(broker.topics())
    })
  )

  it.effect(
    "exclusive access is refused",
    program(function*() {
      const { message } = yield* Effect.flip(Producer.make({ ...lazy, accessMode: "exclusive" }))
      assert.include(message, `choose accessMode: "shared"`)
    })
  )

  it.effect(
    "a partition or topic that a send has opened doesn't keep that sender's async context",
    program(function*(_, broker) {
      const [storage, seen] = [new AsyncLocalStorage<string>(), [] as Array<unknown>]
      broker.createPartitionedTopic("t", 2)
      const [producer, multi] = yield* Effect.provideService(
        Effect.all([Producer.make(lazy), Producer.makeMulti({ codec: Codec.string })]),
        References.CurrentLoggers,
        new Set([Logger.make(({ logLevel }) => logLevel === "Error" && seen.push(storage.getStore()))])
      )
      const sends = Effect.all([producer.send("a", { key: "1" }), multi.send("other", "a")])
      yield* Effect.promise(() => storage.run("request", () => Effect.runPromise(sends)))
      for (const name of ["t-partition-1", "other"]) broker.terminate(name)
      while (seen.length < 2) yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(seen, [undefined, undefined])
    })
  )
})
