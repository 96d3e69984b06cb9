/**
 * Calls code that isn't ours from the middle of a state that is. A fiber that is resumed goes on at once, up to those who
 * observe its end, and these may throw: into a dispatch that has others to tell, or a loop that nobody would start again.
 * What they throw is theirs, and comes up as an uncaught exception, as it does when a timer resumes the fiber.
 *
 * A resumed fiber may resume the next one, and so on for thousands. Calls that are nested too deeply wait until the
 * outermost one is done, so no chain can overflow the stack.
 */
import type * as Deferred from "effect/Deferred"
import type * as Effect from "effect/Effect"
import { Fifo } from "./fifo.ts"

const maxDepth = 16
let depth = 0
const postponed = new Fifo<() => void>()

export const callUserCode = (f: () => void): void => callUserCodeWith(f, undefined)

/** The same without a closure for each call. */
export const callUserCodeWith = <A>(f: (argument: A) => void, argument: A): void => {
  if (depth === maxDepth) return postponed.push(f.bind(undefined, argument))
  depth++
  callGuarded(f, argument)
  if (depth === 1) { while (postponed.length > 0) callGuarded(postponed.shift()!, undefined) }
  depth--
}

const callGuarded = <A>(f: (argument: A) => void, argument: A): void => {
  try {
    f(argument)
  } catch (thrown) {
    queueMicrotask(() => {
      throw thrown
    })
  }
}

/** `Deferred.doneUnsafe` that tells everybody who waits, whatever the first of them throws. */
export const resolve = <A, E>(deferred: Deferred.Deferred<A, E>, effect: Effect.Effect<A, E>): void => {
  if (deferred.effect !== undefined) return
  deferred.effect = effect
  const { resumes } = deferred
  deferred.resumes = undefined
  for (const resume of resumes ?? []) callUserCodeWith(resume, effect)
}
