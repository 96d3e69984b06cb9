/** What a consumer does with its queued messages while its last handlers end. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import type * as Consumer from "../../../src/Consumer.ts"
import { flowsOf, redeliveriesOf, rest } from "../../support/consuming.ts"
import { after, keyed } from "../order/support.ts"
import { deadLetter, start } from "./support.ts"

const same = assert.deepStrictEqual
const jobs = (count: number, from = 0) => Array.from({ length: count }, (_, i) => `-${from + i}`)

/** A worker whose one handler takes a minute, with a full queue, whose loop has been told to stop. */
const draining = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>> = {}, millis = 60_000) {
  const staged = yield* keyed()
  staged.send(...jobs(10))
  const consumer = yield* staged.consume({ type: "shared", receiverQueueSize: 10, ...options })
  const loop = yield* Effect.forkScoped(consumer.run(() => Effect.sleep(millis), { drainTimeout: "2 minutes" }))
  yield* after(0)
  const peer = yield* start(yield* staged.consume({ type: "shared", ...options }), "run", () => undefined)
  yield* after(0)
  yield* Effect.forkScoped(Fiber.interrupt(loop))
  yield* Effect.addFinalizer(() => after(millis))
  yield* after(0)
  staged.broker.clearLog()
  return { ...staged, consumer, peer }
})

describe("a consumer that drains", () => {
  it.effect("on Shared lets an idle peer have its queued messages, and asks for no more", () =>
    Effect.gen(function*() {
      const { broker, peer, send } = yield* draining()
      yield* after(1000, 5)
      send(...jobs(20, 10))
      yield* after(1000, 5)
      assert.sameMembers(peer.done(), jobs(29, 1))
      same(flowsOf(broker), [])
    }))

  it.effect("gives each entry back once, and keeps one that returns", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      send(...jobs(5))
      const consumer = yield* consume({ type: "shared" })
      const loop = yield* Effect.forkScoped(consumer.run(() => Effect.sleep(5000)))
      yield* after(100)
      yield* Effect.forkScoped(Fiber.interrupt(loop))
      yield* after(6000, 30)
      same(redeliveriesOf(broker), [[1, 2, 3, 4]])
      same(yield* rest(consumer), jobs(4, 1))
    }))

  it.effect("keeps the rest of a batch that it has begun", () =>
    Effect.gen(function*() {
      const { broker, consume, sendBatch } = yield* keyed()
      sendBatch(...jobs(3))
      sendBatch(...jobs(3, 3))
      const consumer = yield* consume({ type: "shared" })
      const loop = yield* Effect.forkScoped(consumer.run(() => Effect.sleep(5000)))
      yield* after(100)
      yield* Effect.forkScoped(Fiber.interrupt(loop))
      yield* after(6000, 30)
      same(redeliveriesOf(broker), [[1]])
    }))

  it.effect("gives nothing back with maxRedeliverCount, whose attempts that would use", () =>
    Effect.gen(function*() {
      const { broker, peer } = yield* draining({ deadLetter })
      yield* after(1000, 5)
      same([redeliveriesOf(broker), peer.done()], [[], []])
    }))

  it.effect("gives nothing back if its handlers end at once", () =>
    Effect.gen(function*() {
      const { broker } = yield* draining({}, 100)
      yield* after(1000, 10)
      same(redeliveriesOf(broker), [])
    }))

  it.effect("goes on when a new loop begins", () =>
    Effect.gen(function*() {
      const { consumer, peer, send } = yield* draining()
      yield* after(1000, 5)
      yield* Fiber.interrupt(peer.fiber)
      const next = yield* start(consumer, "run", () => undefined)
      send(...jobs(2000, 10))
      yield* after(1000, 20)
      assert.isAbove(next.done().length, 100)
    }))
})
