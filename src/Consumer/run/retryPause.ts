/**
 * A handler's pause before its next attempt. In an ordered loop the handler ends, and the loop calls it again. Otherwise the handler
 * sleeps: a shutdown doesn't wait for a pause that would outlast it, and no attempt follows for a message that the consumer has given up.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { Envelope } from "../../Message.ts"
import { giveBack, stateOf } from "../messages/deliveredEntry.ts"
import { State } from "../messages/messageState.ts"

/** What a handler can ask of the loop that has called it. */
export const CurrentWorker = Context.Reference<{
  /** Waits until the loop takes no more messages, and gives the time at which it will interrupt its handlers. */
  readonly drainEnd: Effect.Effect<number>
  /** Ends the handler, and puts its messages back. `Effect.interrupt` would count as their failure. */
  readonly giveUp: Effect.Effect<never>
}>("effect-pulsar/CurrentWorker", { defaultValue: () => ({ drainEnd: Effect.never, giveUp: Effect.interrupt }) })

/** No event tells a handler that its messages are given up, so a long pause has to look. */
const lookMillis = 1000

const isGivenUp = ({ batchIndex, received }: Envelope): boolean => received.isGivenUp(batchIndex)

/** A message that its handler has settled, or that the broker redelivers, has no next attempt in its lane. */
const canWaitInLane = (message: Envelope): boolean =>
  message.received.isRetriedHere(message.batchIndex) &&
  (stateOf(message) === State.delivered || stateOf(message) === State.taken)

/**
 * Succeeds if the next attempt may follow. Otherwise it ends the handler without a failure, because `onFailure` could drop or dead-letter a
 * message that has retries left. The rest of a group goes back to the receiver queue.
 */
export const retryPause = Effect.fnUntraced(function*(millis: number, messages: ReadonlyArray<Envelope>) {
  const { drainEnd, giveUp } = yield* CurrentWorker
  if (messages.every(canWaitInLane)) {
    for (const message of messages) message.received.session.holds.pauseAfterRelease(message, millis)
    return yield* giveUp
  }
  const end = monotonicMillis(yield* Clock.Clock) + millis
  yield* Effect.raceAllFirst([
    Effect.sleep(millis),
    Effect.repeat(Effect.sleep(lookMillis), { until: () => messages.some(isGivenUp) }),
    Effect.flatMap(drainEnd, (limit) => end < limit ? Effect.never : giveUp)
  ])
  const lost = messages.filter(isGivenUp)
  if (lost.length === 0) return
  for (const { received } of lost) received.session.onGivenUp(received)
  giveBack(lost, "lost")
  const [{ messageId, topic }] = lost
  yield* Effect.logInfo(`${topic}: message ${messageId} is not retried, because this consumer no longer holds it`)
  return yield* giveUp
})
