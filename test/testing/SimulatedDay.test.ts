/**
 * Long times on Effect's TestClock, where each timer costs a turn of the event loop.
 */
import { assert, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { Consumer, Producer } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { logs } from "../support/logs.ts"
import { topic } from "../support/memoryClient.ts"

const subscribe = Consumer.make({ topic, subscription: "s", type: "shared" })

it.effect("a delay of a day takes fewer than one timer in two seconds", () =>
  Effect.gen(function*() {
    const clock = yield* Clock.Clock
    let timers = 0
    const counting: Clock.Clock = { ...clock, sleep: (time) => (timers++, clock.sleep(time)) }
    yield* Effect.gen(function*() {
      const receiving = yield* Effect.forkScoped((yield* subscribe).receive)
      yield* (yield* Producer.make({ topic })).send("a", { deliverAfter: "1 day" })
      yield* TestClock.adjust("1439 minutes")
      assert.isUndefined(receiving.pollUnsafe())
      yield* TestClock.adjust("1 minute")
      assert.strictEqual((yield* Fiber.join(receiving)).value, "a")
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()), Effect.provideService(Clock.Clock, counting))
    assert.isBelow(timers, 86_400 / 2)
  }))

it.effect("a stall that begins after an hour is reported on time", () => {
  const { lines, within } = logs()
  return Effect.gen(function*() {
    yield* Effect.forkScoped((yield* subscribe).run(() => Effect.never, { drainTimeout: 0 }))
    yield* TestClock.adjust("1 hour")
    yield* (yield* Producer.make({ topic })).send("a")
    yield* TestClock.adjust("299 seconds")
    assert.deepStrictEqual(lines, [])
    yield* TestClock.adjust("16 seconds")
    assert.match(lines.join(), /has been running for 5 minutes/)
  }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()), within)
})

it.effect("redeliveries keep pace with the clock after an idle time", () =>
  Effect.gen(function*() {
    const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: "1 second" })
    let calls = 0
    yield* Effect.forkScoped(consumer.run(() => Effect.tryPromise(() => Promise.reject(++calls))))
    yield* TestClock.adjust("16 minutes")
    yield* (yield* Producer.make({ topic })).send("a")
    yield* TestClock.adjust("10500 millis")
    assert.strictEqual(calls, 11)
  }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()), logs().within))
