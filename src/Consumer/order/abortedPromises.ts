/** Limits how long the promise of a handler can hold its keys after its signal has aborted. */
import * as Effect from "effect/Effect"
import type { Envelope } from "../../Message.ts"
import { aboutMessage, logWarning } from "../../Warnings/log.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Timers } from "../timers.ts"

const shortestWaitMillis = 60_000

/** Resolves when the promise has settled, or when the consumer no longer waits for it. */
export const settledOrAbandoned = (
  running: PromiseLike<unknown>,
  timeoutMillis: number,
  message: Envelope,
  timers: Timers
): Promise<void> => {
  const { promise, resolve } = Promise.withResolvers<void>()
  const millis = Math.max(shortestWaitMillis, timeoutMillis)
  const { subscription } = (message.received.session as ConsumerSession).settings.subscribe
  const { messageId, topic } = message
  const text =
    `${topic}: the handler of message ${messageId} still runs ${millis / 1000} s after its signal aborted, ` +
    "so its key goes on without it, and it may still write out of order; pass its signal to what it awaits"
  const warning = aboutMessage(logWarning("handler_abandoned", topic, text), { messageId, subscription, topic })
  const waiting = timers.runUntilStopped(Effect.delay(Effect.andThen(Effect.sync(resolve), warning), millis))
  const end = () => {
    waiting.interruptUnsafe()
    resolve()
  }
  running.then(end, end)
  return promise
}
