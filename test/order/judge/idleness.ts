/** How long a worker has run no handler although it had work. */
import type { Attempt } from "../record.ts"
import { endOf, type Facts, lossesOf } from "./facts.ts"
import { topicDueAt } from "./topics.ts"

/** The limit that the comment of `PauseAction` gives. */
const longestProbePauseMillis = 10_000

/** A group waits for more messages, a pause is rounded up, and a payload may have to be read again. */
export const startMillis = 400

/** The longest time between `from` and an attempt in which its worker runs no call. */
const longestIdleMillis = ({ record }: Facts, { start, worker }: Attempt, from: number) => {
  let longest = 0
  let busyUntil = from
  for (const it of record.attempts.filter((it) => it.worker === worker && it.start.tick <= start.tick)) {
    longest = Math.max(longest, it.start.millis - busyUntil)
    busyUntil = Math.max(busyUntil, endOf(it).millis)
  }
  return longest
}

/**
 * From when on no outage has kept an attempt waiting. Any success lets the fresh messages go on, and that of a paused one the other paused
 * ones. It does so only in its own loop. A message that its worker has lost since its pause is a fresh one again.
 */
export const outageEndBefore = (facts: Facts, { send, start, worker }: Attempt): number => {
  const { history, record } = facts
  const earlier = record.attempts.filter((it) => it.worker === worker && it.start.tick < start.tick)
  const failures = earlier.filter(({ pause }) => pause === "outage")
  if (failures.length === 0) return -Infinity
  const lastTick = Math.max(...failures.map((it) => endOf(it).tick))
  const paused = new Set(failures.map(({ send }) => send))
  const hasPaused = (attempt: Attempt) => {
    const last = failures.findLast((it) => it.send === attempt.send)
    return last !== undefined &&
      !lossesOf(facts, attempt).some(({ at }) => last.start.tick < at.tick && at.tick < attempt.start.tick)
  }
  const success = earlier.find((it) =>
    it.outcome === "ok" && it.start.tick > lastTick && (hasPaused(it) || !paused.has(send))
  )
  return history.loops === 1 && success !== undefined ? endOf(success).millis : Infinity
}

/** Whether an attempt's worker has been idle since that attempt and its topic were due. Only the pauses between the probes of an outage are allowed. */
export const wasIdle = (facts: Facts, attempt: Attempt, ownDueAt: number): boolean => {
  const dueAt = Math.max(ownDueAt, topicDueAt(facts, attempt))
  const allowed = facts.noticeMillis + startMillis
  return longestIdleMillis(facts, attempt, dueAt) > allowed + longestProbePauseMillis ||
    longestIdleMillis(facts, attempt, Math.max(dueAt, outageEndBefore(facts, attempt))) > allowed
}
