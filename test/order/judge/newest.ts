/**
 * A key ends on its newest message: if an older message comes again, all later ones of its key come again too. That holds on a durable
 * subscription with `run` or `runBatches`.
 *
 * The rule is judged after each success. A message that is left out is a `gap` if a later one follows, and else the key is `stale`. So a
 * later send hides no fault.
 */
import type { Send } from "../draw/sends.ts"
import type { Attempt } from "../record.ts"
import {
  deliveryOf,
  endOf,
  type Facts,
  type Fault,
  hasSucceeded,
  keepsNewest,
  type Lane,
  lettersOf,
  lossesDuring,
  lossesOf,
  removalOf,
  shareEntry
} from "./facts.ts"
import { goesOn, isAckedBySpared, mayOutlast } from "./handOvers.ts"

/** Whether a success has come after a peer's later call, in one of the ways that the manual admits. */
const isLateWrite = (facts: Facts, { attempts }: Lane, write: Attempt) =>
  attempts.some((it) =>
    it.worker !== write.worker && it.start.tick < endOf(write).tick &&
    (endOf(it).millis >= write.start.millis - facts.noticeMillis || isAckedBySpared(facts, write, it)) &&
    mayOutlast(facts, write, it)
  )

/** Whether work has gone on although its message's other attempt, after an ack timeout, has succeeded and interrupted it. */
const outlastsOtherAttempt = ({ history }: Facts, { attempts }: Lane, write: Attempt) =>
  history.timeLimit === "ackTimeout" && write.isUnstoppable === true &&
  attempts.some((it) =>
    it.send === write.send && it.worker === write.worker && hasSucceeded(it) && write.start.tick < endOf(it).tick &&
    endOf(it).tick < endOf(write).tick
  )

/**
 * Whether a worker has acknowledged a message that a Failover peer had taken over, because it hadn't heard of that yet. The message then
 * doesn't come again if the peer loses it too.
 */
const isAckedUnawares = (facts: Facts, success: Attempt, older: Attempt) =>
  success.worker !== older.worker &&
  lossesOf(facts, success).some(({ at, cause }) =>
    cause === "passive" && endOf(success).tick < at.tick && at.millis <= older.start.millis + facts.noticeMillis
  ) && lossesOf(facts, older).some(({ at }) => older.start.tick < at.tick)

/** A seek closes only the active Failover consumer. One that has just been replaced acknowledges on, after the seek. */
const hasMissedSeek = (facts: Facts, success: Attempt) => {
  const arrival = deliveryOf(facts, success)?.at.millis ?? Infinity
  return facts.history.type === "failover" &&
    facts.record.happenings.some(({ kind, target, to }) =>
      kind === "seek" && target !== success.worker && arrival <= to &&
      !lossesOf(facts, success).some(({ at }) => arrival < at.millis && at.millis <= to + facts.noticeMillis)
    )
}

/** Whether a handler has gone on through a loss, and so has acknowledged this success: its own, or an earlier one of its batch. */
const isAckedAfterLoss = (facts: Facts, success: Attempt) =>
  facts.record.attempts.some((it) =>
    it.worker === success.worker && shareEntry(facts, it.send, success.send) &&
    endOf(it).tick >= endOf(success).tick && lossesDuring(facts, it).some((loss) => goesOn(facts, it, loss))
  )

/** Whether a message need not succeed again after `older` has. */
const mayBeLeftOut = (facts: Facts, { attempts }: Lane, send: Send, older: Attempt, until: number) => {
  const own = attempts.filter((it) => it.send === send && it.start.millis <= until)
  const success = own.findLast(hasSucceeded)
  // `order.ts` judges a message that has never succeeded.
  if (success === undefined || removalOf(facts, send) <= until) return true
  const hasFailedForGood = own.some((it) => it.outcome === "dropped" && it.start.tick > success.start.tick) ||
    lettersOf(facts, send).some((at) => success.start.millis <= at && at <= until)
  return hasFailedForGood || own.some((it) => it.hasAcked) || isAckedUnawares(facts, success, older) ||
    hasMissedSeek(facts, success) || isAckedAfterLoss(facts, success)
}

export function* leftOutMessages(facts: Facts, lane: Lane): Iterable<Fault> {
  if (!keepsNewest(facts.history)) return
  const successes = lane.attempts.filter(hasSucceeded).sort((a, b) => endOf(a).tick - endOf(b).tick)
  const firm = successes.filter((it) => !isLateWrite(facts, lane, it) && !outlastsOtherAttempt(facts, lane, it))
  for (const [i, older] of firm.entries()) {
    const next: Attempt | undefined = firm[i + 1]
    const between = successes.slice(successes.indexOf(older), next && successes.indexOf(next))
    const send = lane.sends.slice(older.send.place + 1, next?.send.place).find((send) =>
      !between.some((it) => it.send === send) &&
      !mayBeLeftOut(facts, lane, send, older, next?.end!.millis ?? Number.MAX_VALUE)
    )
    if (send === undefined) continue
    yield next === undefined
      ? { text: `stale: the key ends on ${older.send.name}, after ${send.name}`, send, attempts: [older] }
      : {
        text: `gap: ${next.send.name} follows ${older.send.name}, without ${send.name}`,
        send,
        attempts: [older, next]
      }
  }
}
