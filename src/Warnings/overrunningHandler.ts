/** The warning about an async handler that ignores its signal, and so runs on after its timeout. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { logWarning } from "./log.ts"

/** Makes a function that watches a failed call for a further `timeout`. It warns once in its scope. */
export const overrunWatcher = (topic: string | undefined) =>
  Effect.map(Effect.scope, (scope) => {
    let hasWarned = false
    const warn = (timeout: Duration.Duration) => {
      if (hasWarned) return Effect.void
      hasWarned = true
      const line = `${topic}: a handler still runs after twice its timeout of ${Duration.toMillis(timeout)} ms, ` +
        "beside the loop's concurrency, and with an ordering it holds up its key; pass its signal to what it awaits, or raise timeout"
      return logWarning("handler_outlives_timeout", topic, line)
    }
    return (call: Promise<unknown> | undefined, timeout: Duration.Duration): Effect.Effect<unknown> => {
      if (hasWarned) return Effect.void
      const ended = Effect.promise(() => Promise.allSettled([call]))
      return Effect.forkIn(Effect.timeoutOrElse(ended, { duration: timeout, orElse: () => warn(timeout) }), scope)
    }
  })
