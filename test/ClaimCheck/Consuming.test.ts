/** How a consumer goes about values that it has to fetch: one at a time, in order, and none is lost on the way. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, PulsarClient, Topic } from "../../src/index.ts"
import { start } from "../support/producing.ts"

/** A topic with twelve claims, every fourth message inline, and what the store is asked for. */
const stage = Effect.gen(function*() {
  const { client, producer: producerOf } = yield* start()
  const memory = yield* ClaimCheckStore.makeMemory
  const fetched: Array<string> = []
  const store: ClaimCheckStore.Store = {
    ...memory,
    get: (key) =>
      Effect.andThen(
        Effect.sync(() => {
          fetched.push(key)
        }),
        Effect.andThen(Effect.yieldNow, memory.get(key))
      )
  }
  const topic = Topic.make("t", { codec: ClaimCheck.wrap(Codec.string, { threshold: 100, store }) })
  const consumer = yield* Effect.provideService(
    Consumer.make({ topic, subscription: "s" }),
    PulsarClient.PulsarClient,
    client
  )
  const producer = yield* producerOf({ topic })
  const values = Array.from({ length: 16 }, (_, i) => i % 4 === 0 ? `small ${i}` : `${i} `.repeat(100))
  const sending = yield* Effect.forkChild(producer.sendAll(values))
  yield* TestClock.adjust("1 second")
  yield* Fiber.join(sending)
  return { consumer, fetched, values }
})

describe("consuming claims", () => {
  it.effect("a consumer that handles one message at a time fetches one object at a time", () =>
    Effect.gen(function*() {
      const { consumer, fetched, values } = yield* stage
      const seen: Array<string> = []
      yield* Stream.runForEachArray(Stream.take(consumer.messages, values.length), (messages) =>
        Effect.sync(() => {
          const claims = messages.filter(({ payload }) => ClaimCheck.keyOf(payload) !== undefined)
          assert.isAtMost(claims.length, 1)
          seen.push(...messages.map(({ value }) => value))
          assert.strictEqual(fetched.length, seen.filter((value) => value.length >= 100).length)
        }))
      assert.deepStrictEqual(seen, values)
    }))

  it.effect("a Stream that ends early leaves the remaining claims, in order, to the next receiver", () =>
    Effect.gen(function*() {
      const { consumer, values } = yield* stage
      const first = yield* Stream.runCollect(Stream.take(consumer.messages, 5))
      yield* consumer.ackAll(first)
      const rest = yield* Effect.forEach(values.slice(5), () => consumer.receive)
      assert.deepStrictEqual([...first, ...rest].map(({ value }) => value), values)
    }))

  it.effect("receiving in batches fills each batch, although claims are fetched one by one", () =>
    Effect.gen(function*() {
      const { consumer, values } = yield* stage
      const batch = yield* consumer.receiveBatch({ maxMessages: values.length })
      assert.deepStrictEqual(batch.map(({ value }) => value), values)
    }))
})
