/** A producer's publish times on a partition don't fall, because the broker searches for a time by halving. */
import { assert, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { bytesTopic as topic, noise, start, takeover } from "../support/producing.ts"

const all = { concurrency: "unbounded" } as const
const batching = { maxDelay: "20 seconds" } as const

const assertRising = (broker: TestBroker.TestBroker, entries: number) => {
  const times = broker.entries(topic.name).map(({ metadata }) => Uint64.toNumber(metadata.publishTime))
  assert.lengthOf(times, entries)
  assert.deepStrictEqual(times, times.toSorted((a, b) => a - b))
}

it.effect.each([
  { kind: "chunked", size: 150, options: {}, entries: 3 },
  { kind: "delayed", size: 1, options: { deliverAfter: 1000 }, entries: 2 }
])(
  "a $kind message is not dated before the batch that it flushes",
  ({ entries, options, size }) =>
    Effect.gen(function*() {
      let now = 1000
      const ticking = { ...yield* Clock.Clock, currentTimeMillisUnsafe: () => now++ }
      const { broker, producer } = yield* start()
      const made = producer({ topic, sending: "auto", maxMessageSize: 100, batching })
      const { send } = yield* Effect.provideService(made, Clock.Clock, ticking)
      yield* Effect.all([send(noise(1)), send(noise(1)), send(noise(size), options)], all)
      assertRising(broker, entries)
    })
)

it.effect("a batch that is split for a smaller limit keeps its time", () =>
  Effect.gen(function*() {
    const { big, move, next, producer } = yield* takeover(64 * 1024, 16 * 1024)
    const { send } = yield* producer({ topic, batching })
    big.on("SEND", "always", TestBroker.drop)
    const sending = yield* Effect.forkChild(
      Effect.all([send(noise(12_000)), send(noise(12_000)), send(noise(1), { deliverAfter: 1 })], all)
    )
    yield* big.received("SEND", { count: 2 })
    yield* TestClock.adjust("1 second")
    yield* move
    yield* TestClock.adjust("10 seconds")
    yield* Fiber.join(sending)
    assertRising(next, 3)
  }))
