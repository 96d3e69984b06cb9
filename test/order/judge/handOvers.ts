/**
 * When a worker may still have a key that a peer has taken over. These are the cases of docs/guarantees.md, and `overlaps.ts` and
 * `newest.ts` know no others.
 */
import type { Attempt, Loss } from "../record.ts"
import {
  attemptsOf,
  deliveryOf,
  endOf,
  type Facts,
  groupOf,
  hasSucceeded,
  isOverBefore,
  isRewound,
  keepsNewest,
  type Lane,
  lossesDuring,
  lossesOf,
  removalOf
} from "./facts.ts"

/** After these a message may well come back to the same worker, so its next attempt is not interrupted again. */
const isUncertain = ({ cause }: Loss) => cause !== "passive"

/** The worker's previous attempts of the same message. */
export const earlierAttempts = ({ record }: Facts, { send, start, worker }: Attempt) =>
  record.attempts.filter((it) => it.send === send && it.worker === worker && it.start.tick < start.tick)

/** Whether a loss has interrupted `earlier`, and a later loss has met `attempt`. */
export const isCutOffAgain = (facts: Facts, earlier: Attempt, attempt: Attempt): boolean => {
  const [first, second] = [earlier, attempt].map((it) => lossesDuring(facts, it).filter(isUncertain))
  return (earlier.outcome === "undone" || earlier.isUnstoppable === true) && first.length > 0 &&
    second.some(({ at }) => at.tick > first[0].at.tick)
}

/** Whether `part` has a half of the failed group of `whole`, with no loss in between. */
const isHalfOf = (facts: Facts, whole: Attempt, part: Attempt): boolean => {
  const [all, some] = [whole, part].map((it) => groupOf(facts, it).map(({ send }) => send))
  return whole.pause === undefined && whole.redeliveryCount === part.redeliveryCount && some.length < all.length &&
    some.every((send) => all.includes(send)) &&
    !lossesOf(facts, part).some(({ at }) => whole.start.tick < at.tick && at.tick < part.start.tick)
}

/** Only the very next attempt after an interruption is spared. The calls for the halves of its group belong to it. */
const isSpared = (facts: Facts, attempt: Attempt): boolean => {
  const earlier = earlierAttempts(facts, attempt)
  for (let part = attempt; earlier.length > 0 && isHalfOf(facts, earlier.at(-1)!, part);) part = earlier.pop()!
  return earlier.slice(-1).some((previous) => isCutOffAgain(facts, previous, attempt))
}

/** Whether the consumer lets a handler go on at this loss. */
export const goesOn = (facts: Facts, attempt: Attempt, loss: Loss): boolean =>
  attempt.hasAcked === true || (isUncertain(loss) && isSpared(facts, attempt)) ||
  lossesDuring(facts, attempt).some(({ at, cause }) => cause === "seek" && at.tick <= loss.at.tick)

/** When the acknowledgement of an attempt that has met a loss can reach the broker: after its end, and once its worker is back. */
const ackedAt = (facts: Facts, attempt: Attempt): number => {
  const { at, part, worker } = lossesDuring(facts, attempt).at(-1)!
  const back = facts.record.deliveries.find((it) => it.worker === worker && it.part === part && it.at.tick > at.tick)
  return Math.max(endOf(attempt).millis, back?.at.millis ?? 0)
}

/** Whether another worker's spared attempt has acknowledged a message which this attempt's worker had got meanwhile. */
export const isAckedBySpared = (facts: Facts, attempt: Attempt, before: Attempt) =>
  facts.history.type === "keyShared" &&
  attemptsOf(facts, attempt.send).some((it) =>
    it.worker !== attempt.worker && hasSucceeded(it) && isOverBefore(it, before) && isSpared(facts, it) &&
    (deliveryOf(facts, attempt) ?? { at: attempt.start }).at.millis <= ackedAt(facts, it) + facts.noticeMillis
  )

/** Whether an attempt may still run when a peer has begun `peers`, an attempt of the same key. */
export const mayOutlast = (facts: Facts, attempt: Attempt, peers: Attempt): boolean => {
  const { history, noticeMillis } = facts
  // Key_Shared moves a key as soon as its messages are acknowledged or removed.
  const isFree = attempt.hasAcked === true || removalOf(facts, attempt.send) <= peers.start.millis ||
    isAckedBySpared(facts, attempt, peers)
  if (isFree && history.type === "keyShared") return true
  if (!keepsNewest(history)) return isRewound(facts, attempt, peers.start.millis)
  const losses = lossesOf(facts, attempt).filter(({ at }) => attempt.start.tick < at.tick)
  const mustStop = losses.find((loss) => !goesOn(facts, attempt, loss))
  const hasStopped = endOf(attempt).millis <= (mustStop?.at.millis ?? Infinity) + noticeMillis
  return losses.some(({ at }) => at.millis <= peers.start.millis + noticeMillis) &&
    (hasStopped || attempt.isUnstoppable === true)
}

/**
 * With `runTransactions` or a non-durable subscription, a rewind on Key_Shared can leave two workers with a copy of one message each. The
 * first acknowledgement frees the key, and nobody tells the other worker, which goes on with its copy.
 */
export const isCopy = (facts: Facts, { attempts }: Lane, attempt: Attempt): boolean => {
  const { history } = facts
  const { send, start, worker } = attempt
  return history.type === "keyShared" && !keepsNewest(history) && attempts.some((it) => {
    // A non-durable consumer keeps its waiting messages through a reconnect, for however long their key is held.
    const from = history.durable ? it.start.millis : -Infinity
    return it.send === send && it.worker !== worker && it.start.tick < start.tick &&
      [it, attempt].some((own) => isRewound(facts, own, start.millis, from))
  })
}
