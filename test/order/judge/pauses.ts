/**
 * `{ retryAfter }` and `"outage"` use no attempt. The message comes again no earlier than `retryAfter` says, and once it is due, its worker
 * is not idle. A rewind or a loop's restart may end a pause.
 */
import type { Send } from "../draw/sends.ts"
import type { Happening } from "../record.ts"
import {
  attemptsOf,
  deliveriesOf,
  deliveryOf,
  endOf,
  type Facts,
  type Fault,
  isRewound,
  meets,
  roundingMillis,
  shareEntry
} from "./facts.ts"
import { wasIdle } from "./idleness.ts"
import { topicPausesOf } from "./topics.ts"

/** The limit that the comment of `PauseAction` gives. */
const longestOutagePauseMillis = 30_000

/** Compares each attempt that has ended in a pause with the message's next one. */
export function* wrongPauses(facts: Facts, send: Send): Iterable<Fault> {
  const { history, record } = facts
  const own = attemptsOf(facts, send)
  for (const [i, next] of own.entries()) {
    // Two consumers can each have a copy, and a pause concerns only the consumer that has asked for it.
    const paused = own.slice(0, i).findLast(({ worker }) => worker === next.worker)
    if (paused?.outcome !== "paused" || isRewound(facts, paused, next.start.millis)) continue
    const { pause, redeliveryCount, start, worker } = paused
    const fault = (text: string): Fault => ({ text, send, attempts: [paused, next] })
    const met = (isOfKind: (happening: Happening) => boolean) => meets(facts, start.millis, next.start.millis, isOfKind)
    // A failed fetch of the value is a further pause.
    const mayMissStore = met(({ kind }) => kind === "storeDown")
    // Without an ordering, another message's nack brings this one again with its batch, or with the whole backlog.
    const isRedelivered = history.ordering === "none" && (
      deliveryOf(facts, next) !== deliveriesOf(facts, send, worker)[0] ||
      history.sends.some((other) => other !== send && shareEntry(facts, other, send))
    )
    if (next.redeliveryCount > redeliveryCount && !isRedelivered) {
      yield fault(`attempt: a pause has raised the count of ${send.name}`)
    }

    if (pause === undefined || met(({ kind, target }) => kind === "stop" && target === worker)) continue
    const pausedAt = endOf(paused).millis
    const isDoubtful = topicPausesOf(facts).some((it) => it.attempt === paused && it.isDoubtful)
    if (pause !== "outage" && !isDoubtful && next.start.millis + roundingMillis < pausedAt + pause.retryAfter) {
      yield fault(`early: ${send.name} comes again after ${next.start.millis - pausedAt} ms`)
    }

    const isFirstOfKey = !record.attempts.some((it) =>
      it.start === start && it.send.key === send.key && it.send.place < send.place
    )
    if (!isFirstOfKey || mayMissStore || isRedelivered || met(({ kind }) => kind === "pause")) continue
    if (wasIdle(facts, next, pausedAt + (pause === "outage" ? longestOutagePauseMillis : pause.retryAfter))) {
      yield fault(`overdue: ${send.name} is due, and ${worker} is idle`)
    }
  }
}
