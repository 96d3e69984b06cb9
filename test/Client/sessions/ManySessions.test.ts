/**
 * What many sessions cost, in counts: requests, fibers, and the work of one turn of the event loop.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Exit, Latch, Scope } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { numbered, program } from "../../Warnings/support.ts"

const topicOf = (name: string) => Topic.make(name, { codec: Codec.string })
const topic = topicOf("t")
const count = (broker: TestBroker.TestBroker, name: TestBroker.CommandName) =>
  broker.commands.filter(({ type }) => type === name).length

describe("many sessions", () => {
  it.effect(
    "after a cut connection, the partitions of a topic share the request for their number",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 40)
      yield* Producer.make({ topic })
      broker.clearLog()
      broker.on("PARTITIONED_METADATA", "always", TestBroker.delay(500))
      broker.dropConnections()
      yield* Effect.replicateEffect(TestClock.adjust(1000), 3)
      assert.strictEqual((yield* (yield* PulsarClient.PulsarClient).connection.state)._tag, "Connected")
      assert.strictEqual(count(broker, "PRODUCER"), 40)
      // One before they reopen, and one after. Those that reopen while that is in flight share a third.
      assert.strictEqual(count(broker, "PARTITIONED_METADATA"), 3)
    })
  )

  it.effect(
    "idle producers have no timers, and a send after a long rest still times out",
    program(function*(_, broker) {
      const clock = yield* Clock.Clock
      let sleeps = 0
      const counting: Clock.Clock = { ...clock, sleep: (duration) => (sleeps++, clock.sleep(duration)) }
      const producers = yield* Effect.forEach(numbered(20), (name) => Producer.make({ topic: topicOf(name) })).pipe(
        Effect.provideService(Clock.Clock, counting)
      )
      for (const producer of producers) yield* producer.send("a")
      yield* TestClock.adjust("3 seconds")
      sleeps = 0
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(sleeps, 0)
      broker.withholdReceipts()
      const late = Effect.flip(producers[7].send("b"))
      const [{ reason }] = yield* Effect.all([late, TestClock.adjust("31 seconds")], { concurrency: 2 })
      assert.strictEqual(reason._tag, "TimeoutError")
    })
  )

  it.effect(
    "300 producers open and close over many turns of the event loop",
    program(function*(_, broker) {
      const perTurn: Array<number> = []
      const watch = Effect.sync(() => {
        perTurn.push(count(broker, "PARTITIONED_METADATA") + count(broker, "CLOSE_PRODUCER"))
        broker.clearLog()
      })
      yield* Effect.forkScoped(Effect.forever(Effect.andThen(watch, Effect.yieldNow)))
      const scope = yield* Scope.make("parallel")
      yield* Effect.forEach(numbered(300), (name) => Scope.provide(Producer.make({ topic: topicOf(name) }), scope), {
        concurrency: "unbounded"
      })
      yield* Effect.andThen(Scope.close(scope, Exit.void), watch)
      assert.strictEqual(perTurn.reduce((sum, it) => sum + it), 600)
      assert.isAtMost(Math.max(...perTurn), 150)
    })
  )
})

describe(`run with ordering: "partition"`, () => {
  const routing: Producer.Routing = ({ key }) => Number(key)

  it.effect(
    "a stuck partition holds up no other, keeps its order, and is not read into memory",
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 3)
      const consumer = yield* Consumer.make({ topic, subscription: "s", receiverQueueSize: 20 })
      const producer = yield* Producer.make({ topic, routing, batching: { maxMessages: 5 } })
      const handled: Array<Array<string>> = [[], [], []]
      const unstuck = yield* Latch.make()
      const until = (partition: number) =>
        Effect.repeat(TestClock.adjust(10), { until: () => handled[partition].length === 200, times: 500 })
      yield* Effect.forkScoped(
        consumer.run(
          ({ key, value }) =>
            Effect.map(key === "0" ? unstuck.await : Effect.yieldNow, () => handled[Number(key)].push(value)),
          {
            concurrency: 3,
            ordering: "partition"
          }
        )
      )
      for (const partition of [0, 1, 2]) {
        yield* producer.sendAll(numbered(200), { key: `${partition}` })
        if (partition > 0) yield* until(partition)
      }
      assert.deepStrictEqual(handled, [[], numbered(200), numbered(200)])
      const [stuck] = broker.commands.flatMap(({ command }) => command.subscribe ?? [])
      const flows = broker.commands.flatMap(({ command: { flow } }) => flow ?? [])
      const own = flows.filter(({ consumerId }) => consumerId.low === stuck.consumerId.low)
      assert.isAtMost(own.reduce((sum, { messagePermits }) => sum + messagePermits, 0), 40)
      // The messages that were passed over are dropped with their connection, and come again in their order.
      broker.unload("t-partition-0")
      yield* TestClock.adjust("2 seconds")
      yield* Effect.andThen(
        unstuck.open,
        Effect.repeat(TestClock.adjust(10), { until: () => handled[0].includes("m199"), times: 500 })
      )
      assert.deepStrictEqual([...new Set(handled[0])], numbered(200))
    })
  )
})
