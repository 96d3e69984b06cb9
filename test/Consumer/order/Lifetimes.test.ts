/** What a hold outlasts, and what gives its share of the budget back. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Codec, Consumer, PulsarAdmin, Topic } from "../../../src/index.ts"
import { CommandType } from "../../../src/Protocol/frame.ts"
import { test } from "../../guarantees/support.ts"
import { assertAllAcked, rest } from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, keyed, script } from "./support.ts"

const same = assert.deepStrictEqual
const partition = (index: number) => `${topicName}-partition-${index}`

describe("a hold", () => {
  it.effect("keeps its pause when one of two loops stops", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume({ nackDelay: "1 hour" })
      const { calls, handler } = script({ a1: 1 })
      const [first] = yield* Effect.replicateEffect(Effect.forkScoped(consumer.run(handler)), 2)
      send("a1", "a2")
      yield* Effect.all([after(1000), Fiber.interrupt(first), after(1000)])
      same(calls, ["a1!"])
    }))

  it.effect("keeps its pause when another partition reconnects, and spans the partitions of its topic", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* keyed()
      broker.createPartitionedTopic(topicName, 3)
      // With a retry topic, a lane's name includes its topic.
      const consumer = yield* consume({ nackDelay: "1 hour", deadLetter: { retryTopic: true } })
      const { calls, handler } = script({ a1: 1 })
      yield* Effect.forkScoped(consumer.run(handler))
      for (const index of [1, 2]) {
        broker.publishRaw(partition(index), { partitionKey: "a" }, `a${index}`)
        yield* after(1000)
      }
      for (const _ of [1, 2]) {
        broker.unload(partition(0))
        yield* after(3000, 12)
      }
      same(calls, ["a1!"])
    }))

  it.effect("keeps the loop running at the end of a terminated topic", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ nackDelay: "10 seconds" })
      const { calls, handler } = script({ a1: 1 })
      send("a1", "a2")
      broker.terminate(topicName)
      const loop = yield* Effect.forkScoped(consumer.run(handler))
      yield* Effect.andThen(after(15_000, 15), Fiber.join(loop))
      same(calls, ["a1!", "a1", "a2"])
      assertAllAcked(broker)
    }))

  it.effect("ends in a group that has the order of arrival", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const groups: Array<string> = []
      const loop = (yield* consume()).runBatches((messages) => {
        groups.push(messages.map(({ value }) => value).join(" "))
        return groups.length === 1 ? Effect.fail("down") : Effect.sleep(groups.length === 2 ? 3000 : 0)
      }, { maxWait: "100 millis" })
      yield* Effect.forkScoped(loop)
      for (const names of [["a1"], ["a2", "a3", "c1"], ["b1", "b2"]]) {
        send(...names)
        yield* after(300, 3)
      }
      yield* after(4000, 8)
      same(groups, ["a1", "c1", "a1 a2 a3 b1 b2"])
    }))
})

describe("the budget has room again", () => {
  it.effect("after a hold has ended", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const { calls, handler } = script({ a1: 1, a2: 1, a3: 1 })
      yield* Effect.forkScoped((yield* consume({ maxReceiveBytes: 5000 })).run(handler))
      for (const round of [1, 2, 3]) {
        send(`a${round}`, `b${round}`)
        yield* after(2000, 2)
        same(calls.splice(0), [`a${round}!`, `b${round}`, `a${round}`])
      }
    }))

  test("after a delayed message is due", function*({ consume, plain }) {
    const consumer = yield* consume({ maxReceiveBytes: 1000 })
    for (const deliverAtTime of [2000, 6000]) {
      plain("later", { deliverAtTime })
      same(yield* Effect.andThen(after(3000, 3), rest(consumer)), ["later"])
    }
  })

  test("after the topic of a delayed message is deleted", function*({ broker }) {
    for (const name of ["p-1", "p-2"]) broker.publishRaw(name, {}, "now")
    const topic = Topic.matching("persistent://public/default/p-.*", { codec: Codec.string })
    const consumer = yield* Consumer.make({ topic, subscription: "s", maxReceiveBytes: 1000, createTopic: false })
    same(yield* rest(consumer), ["now", "now"])
    broker.publishRaw("p-1", { deliverAtTime: 3_600_000 }, "never")
    yield* after(1000)
    yield* (yield* PulsarAdmin.PulsarAdmin).topics.delete("p-1", { force: true })
    yield* after(70_000, 14)
    broker.publishRaw("p-2", { deliverAtTime: 80_000 }, "later")
    assert.include(yield* Effect.andThen(after(15_000, 3), rest(consumer)), "later")
  })
})

describe("a Failover peer that comes and goes within the broker's delay", () => {
  it.effect("takes no key back to a message whose acknowledgement was still unsent", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ type: "failover", priorityLevel: 1, ackGrouping: { maxDelay: "1 minute" } })
      const { calls, handler } = script()
      yield* Effect.forkScoped(consumer.run(handler))
      send("a1", "a2")
      yield* after(2000, 4)
      yield* Effect.scoped(consume({ type: "failover", priorityLevel: 0 }))
      yield* after(3000, 6)
      send("a3")
      yield* after(60_000)
      same(calls, ["a1", "a2", "a3"])
      assertAllAcked(broker)
    }))
})

describe("a passive Failover consumer", () => {
  it.effect("handles no later message that the broker sends before it rewinds", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ type: "failover" })
      send("a1")
      yield* after(2000, 4)
      // The broker's read position is past a1, as after a peer that has left.
      const [connection] = broker.connections
      const activeConsumerChange = { consumerId: connection.consumers[0], isActive: false }
      connection.send({ type: CommandType.ACTIVE_CONSUMER_CHANGE, activeConsumerChange })
      yield* after(1)
      const { calls, handler } = script()
      yield* Effect.forkScoped(consumer.run(handler))
      send("a2", "a3", "a4")
      yield* after(3000, 6)
      same(calls, ["a1", "a2", "a3", "a4"])
      assertAllAcked(broker)
    }))
})
