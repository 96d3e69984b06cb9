/**
 * A broker that forgets which consumer of a Shared subscription gets the rest of a chunked message. Real brokers do so
 * when permits are short, and then deliver nothing until a redelivery request.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { assertAllAcked, assertPermits, redeliveriesOf, rest, settle, stage } from "../../../../support/consuming.ts"
import { topicName } from "../../../../support/memoryClient.ts"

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
