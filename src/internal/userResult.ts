/** Checks what a function of the application returns. Plain JavaScript can return anything, most often a promise. */
import * as Effect from "effect/Effect"
import { isEffect } from "./effectInternals.ts"

/** Whether a function is declared `async`, so that it can never return an Effect. */
export const isAsyncFunction = (handler: unknown): boolean =>
  Object.prototype.toString.call(handler) === "[object AsyncFunction]"

/** Keeps the rejection of a promise that nobody awaits from ending the process. Returns whether the value is a promise. */
export const muteIfPromise = (value: unknown): boolean => {
  if (value instanceof Promise) value.catch(() => {})
  return value instanceof Promise
}

/** Makes a check that turns any result but an Effect into a defect. Running such a value would end the fiber without its finalizers. */
export const requireEffect =
  (textOf: (returned: unknown, isPromise: boolean) => string) =>
  <A, E, R>(returned: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
    isEffect(returned) ? returned : Effect.die(new TypeError(textOf(returned, muteIfPromise(returned))))

export const handlerEffect = requireEffect((returned, isPromise) =>
  `the handler returned ${isPromise ? "a promise" : returned === null ? "null" : typeof returned}, not an Effect; ` +
  "wrap what it does in Effect.sync or Effect.tryPromise"
)

export const codecEffect = requireEffect((_, isPromise) =>
  `the codec returned no Effect; ${isPromise ? "wrap its promise in" : "use Effect.try or"} Effect.tryPromise`
)

/**
 * Checks the results of a codec's `async` function, because a codec around it would take the promise for an Effect. Any other
 * function stays the same object, by which the client recognizes its own encoders.
 */
export const checkedIfAsync = <I extends ReadonlyArray<unknown>, A, E>(
  run: (...input: I) => Effect.Effect<A, E>
): typeof run => isAsyncFunction(run) ? (...input) => codecEffect(run(...input)) : run
