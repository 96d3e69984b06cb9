/** Rollback for an effect that takes an item from a queue and must not lose it. */
import * as Effect from "effect/Effect"

/**
 * Runs `undo` when an effect fails or is interrupted, and otherwise passes its value on without a gap. `Effect.onError`
 * won't do: an interruption just after the success would lose the value without running `undo`.
 */
export const undoOnFailure = <A, E, R>(effect: Effect.Effect<A, E, R>, undo: () => void): Effect.Effect<A, E, R> =>
  Effect.uninterruptibleMask((restore) =>
    Effect.catchCause(restore(effect), (cause) => {
      undo()
      return Effect.failCause(cause)
    })
  )
