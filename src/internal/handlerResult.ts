/** Checks what the application's handler returns. Plain JavaScript can return anything, most often a promise. */
import * as Effect from "effect/Effect"
import { isEffect } from "./effectInternals.ts"

/** Whether a handler is declared `async`, so that it can never return an Effect. */
export const isAsyncFunction = (handler: unknown): boolean =>
  Object.prototype.toString.call(handler) === "[object AsyncFunction]"

/** Keeps the rejection of a promise that nobody awaits from ending the process. Returns whether the value is a promise. */
export const muteIfPromise = (value: unknown): boolean => {
  if (value instanceof Promise) value.catch(() => {})
  return value instanceof Promise
}

/**
 * Turns a handler result that is no Effect into a defect. Running such a value would end the fiber without its
 * finalizers.
 */
export const effectOf = <A, E, R>(returned: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  isEffect(returned) ? returned : Effect.die(notAnEffect(returned))

const notAnEffect = (returned: unknown): TypeError => {
  const kind = muteIfPromise(returned) ? "a promise" : returned === null ? "null" : typeof returned
  return new TypeError(
    `the handler returned ${kind}, not an Effect; wrap what it does in Effect.sync or Effect.tryPromise`
  )
}
