/**
 * Results that wait only if a schema does. Most schemas are synchronous, and their sends should need neither a promise nor a fiber.
 */
import { isPromiseLike } from "effect/Predicate"

export type Soon<A> = A | PromiseLike<A>

export const mapSoon = <A, B>(value: Soon<A>, map: (value: A) => Soon<B>): Soon<B> =>
  isPromiseLike(value) ? Promise.resolve(value as PromiseLike<A>).then(map) : map(value as A)

/** The body of an `async` function that has `yield* awaited(it)` in place of `await it`. */
export type Steps<A> = Generator<PromiseLike<unknown>, A, unknown>

export function* awaited<A>(value: Soon<A>): Steps<A> {
  return (isPromiseLike(value) ? yield value : value) as A
}

/** Gives a promise only if a step waits. */
export const runSteps = <A>(steps: Steps<A>, step = steps.next()): Soon<A> =>
  step.done ? step.value : Promise.resolve(step.value).then(
    (value) => runSteps(steps, steps.next(value)),
    (thrown) => runSteps(steps, steps.throw(thrown))
  )
