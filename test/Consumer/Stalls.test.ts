/**
 * A broker that forgets which consumer of a Shared subscription gets the rest of a chunked message. Real brokers do so
 * when permits are short, and then deliver nothing until a redelivery request.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { TestClock } from "effect/testing"
import { StallWatch } from "../../src/Consumer/session/chunks/stalls.ts"
import { assertAllAcked, assertPermits, redeliveriesOf, rest, settle, stage } from "../support/consuming.ts"
import { topicName } from "../support/memoryClient.ts"

const options = { type: "shared", receiverQueueSize: 1 } as const
const ab = ["a", "b"]

describe("stalls of a Shared subscription", () => {
  it.effect("a stall before the last chunk is ended by redelivering the earlier chunks", () =>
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

  it.effect("a slow producer is not taken for a stall", () =>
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

  it.effect("no stall is detected while other messages arrive, on Exclusive, or with stallTimeout 0", () =>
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
  it("StallWatch reports a stall after two quiet checks, and doubles its wait until an entry arrives", () => {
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

  it.prop("StallWatch reports a stall only after that much silence, and keeps checking while a message is pending", {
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
