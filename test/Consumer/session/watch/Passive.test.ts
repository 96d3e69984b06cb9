/** A Failover consumer that the broker makes active without telling it. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { TestClock } from "effect/testing"
import { flowsOf, pass, receive, settle, stage, valuesOf } from "../../../support/consuming.ts"

/** A passive consumer, and the effect that closes its active peer. */
const standby = Effect.fnUntraced(function*(quirks: { overlooksTakeover?: boolean }, options: object) {
  const { consume, ...rest } = yield* stage({ failoverDelay: 0, quirks })
  const scope = yield* Scope.fork(yield* Effect.scope)
  yield* Scope.provide(consume({ type: "failover", ...options, priorityLevel: 0, startPaused: true }), scope)
  const consumer = yield* consume({ type: "failover", ...options, priorityLevel: 1 })
  yield* settle
  return { ...rest, consumer, closePeer: Scope.close(scope, Exit.void) }
})

const passMinutes = (minutes: number) =>
  Effect.replicateEffect(Effect.andThen(TestClock.adjust("30 seconds"), settle), 2 * minutes)

describe("a passive consumer", () => {
  for (const durable of [true, false]) {
    for (const minutes of [0, 30]) {
      it.effect(`takes over unannounced after ${minutes} minutes, with durable: ${durable}`, () =>
        Effect.gen(function*() {
          const { closePeer, consumer, plain } = yield* standby(
            { overlooksTakeover: true },
            { durable, receiverQueueSize: 4 }
          )
          yield* passMinutes(minutes)
          plain("a")
          yield* closePeer
          plain("b")
          yield* pass(minutes === 0 ? 5 : 65)
          assert.deepStrictEqual(valuesOf(yield* consumer.receiveBatch({ maxWait: 0 })), ["a", "b"])
          assert.isTrue((yield* consumer.activeState).isActive)
        }))
    }

    it.effect(`doesn't let the permits of a long standby overfill its queue, with durable: ${durable}`, () =>
      Effect.gen(function*() {
        const { broker, closePeer, consumer, plain } = yield* standby({}, { durable, receiverQueueSize: 8 })
        yield* passMinutes(30)
        assert.isAbove(flowsOf(broker).length, 25)
        const values = Array.from({ length: 200 }, (_, i) => `m${i}`)
        for (const value of values) plain(value)
        yield* closePeer
        yield* pass(1)
        assert.isAtMost((yield* consumer.permits)[0].queued, 10)
        assert.deepStrictEqual(valuesOf(yield* receive(consumer, 200)), values)
      }))
  }
})
