/** `producer.sink` sends a stream's values in order, with many in flight, however the stream is chunked. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import { ClaimCheck, ClaimCheckStore, Codec, Topic } from "../../src/index.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { stepUntil } from "../support/eventually.ts"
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

describe("Producer: memoryLimit", () => {
  const size = 10_000
  const client = { memoryLimit: 8 * size }
  const claims = Effect.map(ClaimCheckStore.makeMemory, (memory) => {
    const put: typeof memory.put = (key, bytes) => Effect.delay(memory.put(key, bytes), "1 second")
    return ClaimCheck.wrap(Codec.bytes, { store: { ...memory, put }, threshold: 0 })
  })
  const codecs: Record<string, Effect.Effect<Codec.Codec<Uint8Array>>> = {
    "bytes": Effect.succeed(Codec.bytes),
    "a slow codec": Effect.succeed({
      ...Codec.bytes,
      encode: (it: Uint8Array) => Effect.delay(Effect.succeed(it), 100)
    }),
    "a claim check": claims
  }

  for (const [name, codec] of Object.entries(codecs)) {
    it.effect(`the sink stops pulling near the limit, and outlasts sendTimeout while receipts flow: ${name}`, () =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start({ client })
        const it = yield* producer({
          topic: Topic.make(topic, { codec: yield* codec }),
          batching: false,
          sendTimeout: "3 seconds"
        })
        // The broker stores one message a second.
        for (let nth = 1; nth <= 40; nth++) broker.on("SEND", nth, TestBroker.delay(Math.min(nth, 8) * 1000))
        let mostAhead = 0
        const input = Stream.map(Stream.range(1, 40, 1), (pulled) => {
          mostAhead = Math.max(mostAhead, pulled - broker.entries(topic).length)
          return new Uint8Array(size).fill(pulled)
        })
        const sending = yield* Effect.forkChild(Stream.run(input, it.sink))
        yield* stepUntil(TestClock.adjust(500), () => sending.pollUnsafe() !== undefined)
        yield* Fiber.join(sending)
        assert.lengthOf(broker.entries(topic), 40)
        assert.isAtMost(mostAhead, name === "a slow codec" ? 16 : 9)
      }))
  }

  it.effect(`with onQueueFull "fail", objects that wait for their store count`, () =>
    Effect.gen(function*() {
      const { producer } = yield* start({ client })
      const it = yield* producer({ topic: Topic.make(topic, { codec: yield* claims }), onQueueFull: "fail" })
      const send = Effect.match(it.send(new Uint8Array(size)), {
        onSuccess: () => "sent",
        onFailure: (it) => it.reason._tag
      })
      for (const _ of ["at first", "when they are stored"]) {
        const sending = yield* Effect.forkChild(Effect.replicateEffect(send, 10, { concurrency: 10 }))
        yield* stepUntil(TestClock.adjust(500), () => sending.pollUnsafe() !== undefined)
        assert.deepStrictEqual(yield* Fiber.join(sending), [
          ...Array(8).fill("sent"),
          "QueueFullError",
          "QueueFullError"
        ])
      }
    }))
})
