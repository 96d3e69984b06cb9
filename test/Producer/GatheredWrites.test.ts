/** When the entries of a producer with many keys wait for a shared socket write, and that they always leave. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import { setImmediate as nextTurn } from "node:timers/promises"
import type * as Producer from "../../src/Producer.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { start, stored, textTopic } from "../support/producing.ts"

/** A producer with so many entries that the broker leaves unanswered. Each message has a key of its own, and so is an entry. */
const withUnconfirmed = Effect.fnUntraced(function*(
  count: number,
  options: Partial<Producer.Options<string>> & { readonly partitions?: number } = {}
) {
  const { partitions, ...own } = options
  const { broker, producer: make } = yield* start({ broker: { logLimit: 10_000 } })
  if (partitions !== undefined) broker.createPartitionedTopic(textTopic.name, partitions)
  const scope = yield* Scope.fork(yield* Effect.scope)
  const producer = yield* Scope.provide(make({ topic: textTopic, ...own }), scope)
  const fibers: Array<Fiber.Fiber<unknown, unknown>> = []
  const send = Effect.fnUntraced(function*(values: ReadonlyArray<string>, key?: string) {
    for (const value of values) {
      fibers.push(yield* Effect.forkChild(producer.send(value, { key: key ?? value }), { startImmediately: true }))
    }
  })
  const earlier = Array.from({ length: count }, (_, i) => `${i}`)
  broker.on("SEND", "always", TestBroker.drop)
  yield* send(earlier)
  yield* TestClock.adjust(10)
  yield* broker.received("SEND", { count })
  broker.clearLog()
  /** The entries that have reached the broker since, with the clock standing still. */
  const arrived = Effect.promise(async () => {
    await nextTurn()
    await nextTurn()
    return broker.commands.filter(({ type }) => type === "SEND").length
  })
  /** The broker answers again, on a new connection. */
  const recover = Effect.gen(function*() {
    broker.clearScript()
    broker.dropConnections()
    yield* TestClock.adjust("5 seconds")
    yield* Fiber.joinAll(fibers)
  })
  return { arrived, broker, close: Scope.close(scope, Exit.void), earlier, producer, recover, send }
})

const five = ["a", "b", "c", "d", "e"]

describe("an entry that a new key ends", () => {
  it.effect.each([
    { unconfirmed: 0, options: {}, atOnce: 4 },
    { unconfirmed: 490, options: {}, atOnce: 4 },
    { unconfirmed: 500, options: {}, atOnce: 0 },
    { unconfirmed: 500, options: { batching: { maxDelay: 1 } }, atOnce: 4 }
  ])("waits for the batch delay only in a busy producer with the default delay: %j", (row) =>
    Effect.gen(function*() {
      const { arrived, recover, send } = yield* withUnconfirmed(row.unconfirmed, row.options)
      yield* send(five)
      assert.strictEqual(yield* arrived, row.atOnce)
      yield* TestClock.adjust(1)
      assert.strictEqual(yield* arrived, 5)
      yield* recover
    }))

  it.effect("counts the entries of all partitions", () =>
    Effect.gen(function*() {
      const { arrived, recover, send } = yield* withUnconfirmed(600, { partitions: 4 })
      yield* send(Array.from({ length: 20 }, (_, i) => `later ${i}`))
      assert.strictEqual(yield* arrived, 0)
      yield* TestClock.adjust(1)
      assert.strictEqual(yield* arrived, 20)
      yield* recover
    }))

  it.effect("leaves when 64 KiB have gathered", () =>
    Effect.gen(function*() {
      const { arrived, recover, send } = yield* withUnconfirmed(500)
      for (const key of five) yield* send(["x".repeat(20_000)], key)
      assert.strictEqual(yield* arrived, 4)
      yield* recover
    }))

  it.effect.each(["flush", "close"] as const)("leaves with a %s, without the clock", (call) =>
    Effect.gen(function*() {
      const { arrived, close, producer, recover, send } = yield* withUnconfirmed(500)
      yield* send(five)
      yield* Effect.forkChild(call === "flush" ? producer.flush : close, { startImmediately: true })
      assert.strictEqual(yield* arrived, 5)
      yield* Effect.ignore(recover)
    }))

  it.effect("leaves when the send of the new key must wait for a queue slot", () =>
    Effect.gen(function*() {
      const { arrived, recover, send } = yield* withUnconfirmed(500, { maxPendingMessages: 503 })
      yield* send(five)
      assert.strictEqual(yield* arrived, 3)
      yield* recover
    }))

  it.effect("is stored once and in order if the connection is lost while it waits", () =>
    Effect.gen(function*() {
      const { arrived, broker, earlier, recover, send } = yield* withUnconfirmed(500)
      yield* send(five)
      assert.strictEqual(yield* arrived, 0)
      yield* recover
      assert.deepStrictEqual(stored(broker).map(String), [...earlier, ...five])
    }))
})
