/** `producer.sink` sends a stream's values in order, with many in flight, however the stream is chunked. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { start, textTopic } from "../support/producing.ts"

const topic = textTopic.name
const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))
const values = (broker: TestBroker.TestBroker) =>
  broker.entries(topic).flatMap(({ messages, payload }) => {
    const inside = messages === 1 ? undefined : readBatch(payload, messages)
    return inside?._tag === "Success"
      ? inside.success.map(({ payload }) => Buffer.from(payload).toString())
      : [Buffer.from(payload).toString()]
  })

describe("Producer: sink", () => {
  it.live("the sink batches values that arrive one by one, and keeps their order", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, maxPendingMessages: 100 })
      const effectful = Stream.fromIterable(numbers(500)).pipe(Stream.mapEffect((value) => Effect.succeed(value)))
      yield* Stream.run(effectful, it.sink)
      assert.deepStrictEqual(values(broker), numbers(500))
      assert.isAtMost(broker.entries(topic).length, 50)
    }))

  for (const onQueueFull of ["wait", "fail"] as const) {
    it.effect(`the sink sends arrays larger than maxPendingMessages in order, with onQueueFull "${onQueueFull}"`, () =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start()
        const it = yield* producer({ topic: textTopic, batching: { maxDelay: 0 }, maxPendingMessages: 10, onQueueFull })
        yield* Stream.run(Stream.fromIterable(numbers(1000)), it.sink)
        assert.deepStrictEqual(values(broker), numbers(1000))
      }))
  }

  it.effect("the sink fails with a failed send, both while its input is idle and when it was the last value", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: false })
      for (const rest of [Stream.never, Stream.empty]) {
        broker.on("SEND", 2, TestBroker.replyError("NotAllowedError", "no"))
        const error = yield* Effect.flip(Stream.run(Stream.concat(Stream.make("a", "b"), rest), it.sink))
        assert.strictEqual(error.reason._tag, "NotAllowedError")
      }
    }))
})
