/**
 * A broker that forgets, on a Shared subscription, who gets the rest of a message, as real ones do now and then when
 * permits are short: nothing is delivered to anybody any more, until somebody asks.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { TestClock } from "effect/testing"
import { StallWatch } from "../../src/Consumer/session/stalls.ts"
import { assertAllAcked, assertPermits, redeliveriesOf, rest, settle, stage } from "../support/consuming.ts"
import { topicName } from "../support/memoryClient.ts"

const options = { type: "shared", receiverQueueSize: 1 } as const
const ab = ["a", "b"]

describe("stalls of a Shared subscription", () => {
  it.effect("the last chunk has nobody to go to: all chunks are asked for again, and what is behind them arrives", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, plain } = yield* stage()
      const consumers = [yield* consume(options), yield* consume(options)]
      chunk("u", 0, ab)
      yield* settle
      broker.forgetChunkOwners(topicName, "s")
      chunk("u", 1, ab)
      for (const value of ["x", "y"]) plain(value)
      yield* settle
      const all = Effect.forEach(consumers, (consumer) => rest(consumer))
      assert.deepStrictEqual((yield* all).flat(), [])
      yield* TestClock.adjust("9 seconds")
      assert.deepStrictEqual([(yield* all).flat(), redeliveriesOf(broker)], [[], []])
      yield* TestClock.adjust("1 second")
      yield* settle
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assert.deepStrictEqual((yield* all).flat().sort(), ["ab", "x", "y"])
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("a slow producer is no stall: there is no more on the topic", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume } = yield* stage()
      const consumer = yield* consume(options)
      chunk("u", 0, ab)
      yield* TestClock.adjust("50 seconds")
      chunk("u", 1, ab)
      yield* settle
      const message = yield* consumer.receive
      assert.deepStrictEqual([message.value, message.redeliveryCount], ["ab", 0])
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      yield* consumer.ack(message)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
      assertPermits(broker, 1)
    }))

  it.effect("other traffic is no stall; neither is anything with stallTimeout 0, or where one consumer gets all", () =>
    Effect.gen(function*() {
      for (const type of ["shared", "exclusive"] as const) {
        const { broker, chunk, consume, plain } = yield* stage()
        yield* consume({ ...options, type, receiverQueueSize: 100 })
        chunk("u", 0, ab)
        for (let i = 0; i < 10; i++) {
          plain("x")
          yield* TestClock.adjust("4 seconds")
        }
        assert.deepStrictEqual(redeliveriesOf(broker), [])
      }
      const { broker, chunk, consume } = yield* stage()
      yield* consume({ ...options, chunks: { stallTimeout: 0 } })
      chunk("u", 0, ab)
      yield* settle
      broker.forgetChunkOwners(topicName, "s")
      chunk("u", 1, ab)
      yield* TestClock.adjust("50 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))
})

describe("StallWatch", () => {
  it("two looks without news; then it waits longer each time, until there is news or nothing to look for", () => {
    const watch = new StallWatch(100)
    assert.strictEqual(watch.begin(), 100)
    assert.strictEqual(watch.begin(), undefined)
    assert.deepStrictEqual(watch.check(true), { next: 100, stalledSince: undefined })
    assert.deepStrictEqual(watch.check(true), { next: 200, stalledSince: 100 })
    assert.deepStrictEqual(watch.check(true), { next: 400, stalledSince: 200 })
    watch.onEntry()
    assert.deepStrictEqual(watch.check(true), { next: 100, stalledSince: undefined })
    assert.deepStrictEqual(watch.check(false), { next: undefined, stalledSince: undefined })
    assert.strictEqual(watch.begin(), 100)
    assert.strictEqual(new StallWatch(Infinity).begin(), undefined)
  })

  it.prop("never calls it a stall unless nothing came for that long, and always looks again while a message waits", {
    events: Schema.Array(Schema.Literals(["heard", "begin", "look", "empty"]))
  }, ({ events }) => {
    const watch = new StallWatch(100)
    let due: number | undefined
    let quietFor = 0
    for (const event of events) {
      if (event === "heard") {
        watch.onEntry()
        quietFor = 0
      } else if (event === "begin") {
        const next = watch.begin()
        assert.strictEqual(next === undefined, due !== undefined)
        due ??= next
      } else if (due !== undefined) {
        quietFor += due
        const { next, stalledSince } = watch.check(event === "look")
        assert.strictEqual(next === undefined, event === "empty")
        if (stalledSince !== undefined) assert.isAtLeast(quietFor, stalledSince)
        due = next
      }
    }
  })
})
