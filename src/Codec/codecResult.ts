/** Checks what a function of the application's codec returns. Plain JavaScript can return anything, most often a promise. */
import * as Effect from "effect/Effect"
import { isEffect } from "../internal/effectInternals.ts"
import { isAsyncFunction, muteIfPromise } from "../internal/handlerResult.ts"

/** Turns a result that is no Effect into a defect. Running such a value would kill the fiber. */
export const effectOf = <A, E, R>(returned: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> => {
  if (isEffect(returned)) return returned
  const cure = muteIfPromise(returned) ? "wrap its promise in Effect.tryPromise" : "use Effect.try or Effect.tryPromise"
  return Effect.die(new TypeError(`the codec returned no Effect; ${cure}`))
}

/**
 * Checks the results of an `async` function, because a codec around it would take the promise for an Effect. Any other function
 * stays the same object, by which the client recognizes its own encoders.
 */
export const checkedIfAsync = <I extends ReadonlyArray<unknown>, A, E>(
  run: (...input: I) => Effect.Effect<A, E>
): typeof run => isAsyncFunction(run) ? (...input) => effectOf(run(...input)) : run
