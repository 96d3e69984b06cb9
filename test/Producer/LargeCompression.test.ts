/** Compressing a large value on the main thread would hold up pings, handlers and every other send. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { randomBytes } from "node:crypto"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { hasThreadPoolJobs } from "../../src/Protocol/threadPool.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { receiveN } from "../conformance/support.ts"
import { topic } from "../support/memoryClient.ts"

const cases = [256 * 1024, 4_000_000].flatMap((size) =>
  [undefined, false as const, { byKey: true }, { maxBytes: 5_000_000 }].flatMap((batching) =>
    ["send", "sendAll"].map((call) => ({ size, batching, call }))
  )
)

it.live.each(cases)(
  "a large value is compressed on the thread pool, and keeps its place: %j",
  ({ batching, call, size }) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, compression: "zlib", batching })
      const values = ["before", "large".padEnd(size), "after"]
      const sends = call === "send"
        ? values.map((value) => producer.send(value, { key: "k" }))
        : [producer.sendAll(values, { key: "k" })]
      const start = (send: Effect.Effect<unknown, unknown>) => Effect.forkChild(send, { startImmediately: true })
      const sending = yield* Effect.forEach(sends, start)
      assert.isTrue(hasThreadPoolJobs())
      yield* Fiber.joinAll(sending)
      const received = yield* receiveN(consumer, 3)
      assert.deepStrictEqual(received.map(({ value }) => value.length), values.map(({ length }) => length))
    }).pipe(Effect.provide(TestBroker.layer()))
)

it.live("a large value that only its compression would push over the limit is sent as it is", () =>
  Effect.gen(function*() {
    const bytes = Topic.make("bytes", { codec: Codec.bytes })
    const consumer = yield* Consumer.make({ topic: bytes, subscription: "s" })
    const producer = yield* Producer.make({ topic: bytes, compression: "lz4" })
    const value = randomBytes(5 * 1024 * 1024 - 5000)
    yield* producer.send(value)
    assert.isTrue(value.equals((yield* consumer.receive).value))
  }).pipe(Effect.provide(TestBroker.layer())))
