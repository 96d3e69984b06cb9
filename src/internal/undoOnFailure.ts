/** Rollback for an effect that takes an item from a queue and must not lose it. */
import * as Effect from "effect/Effect"

/**
 * Runs `undo` when an effect fails or is interrupted. A success reaches the caller in the same step. After
 * `Effect.onError`, by contrast, there is a moment in which an interruption loses the value.
 */
export const undoOnFailure = <A, E, R>(effect: Effect.Effect<A, E, R>, undo: () => void): Effect.Effect<A, E, R> =>
  Effect.uninterruptibleMask((restore) =>
    Effect.catchCause(restore(effect), (cause) => {
      undo()
      return Effect.failCause(cause)
    })
  )
