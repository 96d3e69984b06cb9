/**
 * A handler's pause before its next attempt. A shutdown doesn't wait for one that would outlast it.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"

/** Waits until the handler's loop takes no more messages, and gives the time at which it will interrupt its handlers. */
export const DrainDeadline = Context.Reference<Effect.Effect<number>>("effect-pulsar/DrainDeadline", {
  defaultValue: () => Effect.never
})

/** Interrupts the worker's own fiber, as the deadline would. `Effect.interrupt` would count as a failure of the message. */
export const retryPause = Effect.fnUntraced(function*(millis: number) {
  const end = (yield* Clock.currentTimeMillis) + millis
  const tooLate = Effect.flatMap(
    yield* DrainDeadline,
    (deadline) => end < deadline ? Effect.never : Effect.succeed(true)
  )
  if (!(yield* Effect.raceFirst(Effect.as(Effect.sleep(millis), false), tooLate))) return
  const worker = yield* Effect.fiber
  queueMicrotask(() => worker.interruptUnsafe())
  return yield* Effect.never
})
