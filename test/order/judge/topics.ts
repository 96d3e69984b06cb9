/** When a loop may leave a topic's messages alone: in its pause, during the trial after that, and at `concurrencyPerTopic`. Pure. */
import type { Attempt, Moment } from "../record.ts"
import { attemptsOf, callsOf, endOf, type Facts, groupOf } from "./facts.ts"

/** The answer `{ retryAfter, scope: "topic" }` to one attempt. */
export interface TopicPause {
  readonly attempt: Attempt
  readonly from: Moment
  readonly dueAt: number
  /** Whether several topics of its group have asked, so that each may get a call of its own at once. */
  readonly isDoubtful: boolean
  /** The first attempt of the loop's next call of that topic. */
  readonly probe: Attempt | undefined
}

export const shareLoop = (a: Attempt, b: Attempt) => a.worker === b.worker && a.loop === b.loop

const shareTopic = (a: Attempt, b: Attempt) => a.send.topic === b.send.topic

/** One attempt for each call that has messages of this attempt's topic, in the same loop. */
export const callsOfTopic = ({ record }: Facts, attempt: Attempt): ReadonlyArray<Attempt> =>
  callsOf(record.attempts.filter((it) => shareLoop(it, attempt) && shareTopic(it, attempt))).map(([first]) => first)

const known = new WeakMap<Facts, ReadonlyArray<TopicPause>>()

export const topicPausesOf = (facts: Facts): ReadonlyArray<TopicPause> =>
  known.getOrInsertComputed(facts, () =>
    facts.record.attempts.flatMap((attempt) => {
      const { pause } = attempt
      if (pause === undefined || pause === "outage" || pause.scope !== "topic") return []
      const from = attempt.askedAt ?? endOf(attempt)
      return {
        attempt,
        from,
        dueAt: from.millis + pause.retryAfter,
        isDoubtful: groupOf(facts, attempt).some((it) => it.pause !== undefined && !shareTopic(it, attempt)),
        probe: facts.record.attempts.find((it) =>
          it.start.tick > from.tick && shareLoop(it, attempt) && shareTopic(it, attempt)
        )
      }
    }))

/** The pauses that an attempt's worker has given its topic before, in any loop. */
export const pausesBefore = (facts: Facts, attempt: Attempt) =>
  topicPausesOf(facts).filter((it) =>
    it.attempt.worker === attempt.worker && shareTopic(it.attempt, attempt) && it.from.tick < attempt.start.tick
  )

/** When the last pause of an attempt's topic has ended. */
export const topicDueAt = (facts: Facts, attempt: Attempt) =>
  Math.max(-Infinity, ...pausesBefore(facts, attempt).map(({ dueAt }) => dueAt))

/** Without an ordering, a topic begins no fresh message while `concurrency` of its calls pause for the option `retry`. */
const awaitsRetries = (facts: Facts, attempt: Attempt, millis: number): boolean => {
  const { concurrency = 1, ordering, retries } = facts.history
  if (ordering !== "none" || retries === undefined) return false
  const pausing = callsOfTopic(facts, attempt).filter((call) => {
    const next = attemptsOf(facts, call.send).find((it) => shareLoop(it, call) && it.start.tick > call.start.tick)
    return call.outcome !== "ok" && call.pause === undefined && next?.redeliveryCount === call.redeliveryCount &&
      endOf(call).millis <= millis && millis <= next.start.millis
  })
  return pausing.length >= concurrency
}

/** Whether a pause, its trial, its retries or `concurrencyPerTopic` may have kept an attempt from starting at an earlier time. */
export const mayBeClosed = (facts: Facts, attempt: Attempt, millis: number): boolean => {
  const { history: { concurrencyPerTopic = Infinity }, record } = facts
  // A probe that the option `retry` repeats has no answer yet, so the trial goes on.
  const isAnswer = ({ outcome, pause }: Attempt) => outcome !== "paused" || pause !== undefined
  const isOnTrial = pausesBefore(facts, attempt).some(({ from, probe }) => {
    const last = probe && callsOfTopic(facts, probe).find((it) => it.start.tick >= probe.start.tick && isAnswer(it))
    return from.millis <= millis && (last === undefined || millis <= endOf(last).millis)
  })
  const running = record.attempts.filter((it) =>
    it.worker === attempt.worker && shareTopic(it, attempt) && it.start.millis <= millis && millis <= endOf(it).millis
  )
  return isOnTrial || callsOf(running).length >= concurrencyPerTopic || awaitsRetries(facts, attempt, millis)
}
