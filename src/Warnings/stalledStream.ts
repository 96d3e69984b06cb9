/** The warning about a stream that has no time limit: one that is spooled, or written to a claim check's store. */
import * as Effect from "effect/Effect"
import { logWarning } from "./log.ts"

const stallMinutes = 3

/**
 * Warns once if the stream's size stands still, and never ends. The stream may only be slow, so its send goes on. `sizeNow` gives NaN
 * while the stream is not waited for.
 */
export const warnOfStall = Effect.fnUntraced(function*(
  sizeNow: () => number,
  topic: string | undefined,
  subject: string,
  holds: string
) {
  for (let minutes = 0; minutes < stallMinutes;) {
    const size = sizeNow()
    yield* Effect.sleep("1 minute")
    minutes = sizeNow() === size ? minutes + 1 : 0
  }
  yield* logWarning(
    "spool_stalled",
    topic,
    `${topic === undefined ? "" : `${topic}: `}${subject} has given nothing for ${stallMinutes} minutes, and holds ` +
      `${sizeNow()} bytes ${holds} until it ends; when a client cancels its upload, abort the send's signal, or interrupt the send`
  )
  return yield* Effect.never
})
