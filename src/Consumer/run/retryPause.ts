/**
 * A handler's pause before its next attempt. A shutdown doesn't wait for one that would outlast it.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"

/** What a handler can ask of the loop that has called it. */
export const CurrentWorker = Context.Reference<{
  /** Waits until the loop takes no more messages, and gives the time at which it will interrupt its handlers. */
  readonly drainEnd: Effect.Effect<number>
  /** Ends the handler, and puts its messages back. `Effect.interrupt` would count as their failure. */
  readonly giveUp: Effect.Effect<never>
}>("effect-pulsar/CurrentWorker", { defaultValue: () => ({ drainEnd: Effect.never, giveUp: Effect.interrupt }) })

export const retryPause = Effect.fnUntraced(function*(millis: number) {
  const { drainEnd, giveUp } = yield* CurrentWorker
  const end = monotonicMillis(yield* Clock.Clock) + millis
  yield* Effect.raceFirst(
    Effect.sleep(millis),
    Effect.flatMap(drainEnd, (limit) => end < limit ? Effect.never : giveUp)
  )
})
