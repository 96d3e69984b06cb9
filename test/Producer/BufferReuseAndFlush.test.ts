/**
 * Caller behaviour that a producer must tolerate: reused buffers, frequent flushes, and untyped options from
 * JavaScript.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { settle } from "../support/consuming.ts"
import { bytesTopic, filled, start, stored, textTopic } from "../support/producing.ts"

const fork = Effect.forkChild({ startImmediately: true })

describe("a buffer that the caller reuses before the receipt", () => {
  it.live("changing a payload above 1 MiB before it is written fails the send with an explanation", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const { send } = yield* producer({ topic: bytesTopic, batching: false, maxPendingMessages: 1 })
      yield* fork(send(filled(1)))
      const buffer = filled(2 << 20)
      const waiting = yield* fork(Effect.flip(send(buffer)))
      buffer.fill(1)
      assert.include((yield* Fiber.join(waiting)).message, "the payload changed")
      assert.strictEqual(stored(broker).length, 1)
    }))
})

describe("flush", () => {
  it.effect("a waiting flush doesn't split the batches of later sends", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const { flush, send } = yield* producer({ topic: textTopic })
      yield* Effect.andThen(broker.stop, settle)
      for (const call of [send("a"), send("b"), flush, send("c"), send("d"), flush]) yield* fork(Effect.asVoid(call))
      yield* Effect.andThen(broker.start, TestClock.adjust("1 second"))
      yield* flush
      assert.deepStrictEqual(broker.entries("t").map(({ metadata }) => metadata.numMessagesInBatch), [2, 2])
    }))

  it.live("calling flush in a loop during 20,000 sends still leaves them batched", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const { flush, send } = yield* producer({ topic: textTopic })
      yield* fork(Effect.forever(flush))
      yield* Effect.forEach(Array.from({ length: 20_000 }, String), (value) => send(value), { concurrency: 500 })
      assert.isBelow(broker.entries("t").length, 1000)
    }))
})

describe("options from plain JavaScript", () => {
  it.live("deliverAt and eventTime as text are rejected by name, and properties as a Map are sent", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      for (const tracing of [false, true]) {
        const { send } = yield* producer({ topic: textTopic, tracing })
        for (const option of ["deliverAt", "eventTime"]) {
          const { reason } = yield* Effect.flip(send("a", { [option]: "2026-01-01T00:00:00Z" }))
          assert.deepStrictEqual([reason._tag, reason.message.split(" ")[0]], ["InvalidConfigError", option])
        }
        yield* send("a", { properties: new Map([["k", "v"]]) as never })
        assert.include(broker.entries("t").at(-1)!.metadata.properties[0], { key: "k", value: "v" })
      }
    }))
})
