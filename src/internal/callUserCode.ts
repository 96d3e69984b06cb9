/**
 * Calls user code safely while the client is updating its own state. A resumed fiber runs synchronously, including its
 * observers, and these may throw. That must not break a dispatch to other waiters, or end a loop that nothing restarts.
 * So the exception is rethrown as an uncaught exception, as when a timer resumes the fiber.
 *
 * A resumed fiber may resume another, thousands deep. Calls that are nested too deeply are deferred until the outermost
 * call returns, so that the stack can't overflow.
 */
import { Fifo } from "./fifo.ts"

const maxDepth = 16
let depth = 0
const postponed = new Fifo<() => void>()

export const callUserCode = (f: () => void): void => callUserCodeWith(f, undefined)

/** Like `callUserCode`, but takes an argument, which saves a closure per call. */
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
