/**
 * One topic stops no other. While a topic has a ready message and no call, no other topic gets turn after turn, and no worker stays free.
 * `starvation.ts` says when a message is ready, and `topics.ts` when its topic must wait.
 */
import type { Attempt } from "../record.ts"
import { callsOf, endOf, type Facts } from "./facts.ts"
import { outageEndBefore, startMillis } from "./idleness.ts"
import { mayBeClosed } from "./topics.ts"

/** One call is a topic's turn, and a second may have been taken before. */
const mostCalls = 2

const earlierOf = ({ record }: Facts, { start, worker }: Attempt) =>
  record.attempts.filter((it) => it.worker === worker && it.start.tick < start.tick)

/** The call with which another topic has had more than its turn while an attempt was ready, if there is one. */
export const callOutOfTurn = (facts: Facts, attempt: Attempt, readyAt: number): Attempt | undefined => {
  // A group has many turns, and its halves are calls too.
  if (facts.history.loop !== "run" && facts.history.loop !== "receive") return undefined
  const from = Math.max(readyAt + facts.noticeMillis, outageEndBefore(facts, attempt))
  // A message that can't be decoded uses its topic's turn too.
  const undecoded = facts.record.undecoded.filter(({ send }) => send.topic === attempt.send.topic)
  const calls = new Map<number, number>()
  let previous = -1
  for (const it of earlierOf(facts, attempt).filter(({ start }) => start.millis > from)) {
    const { send: { topic }, start: { tick } } = it
    if (undecoded.some(({ at }) => previous < at.tick && at.tick < tick)) calls.clear()
    previous = tick
    if (topic === attempt.send.topic || mayBeClosed(facts, attempt, it.start.millis)) calls.clear()
    else if (calls.set(topic, (calls.get(topic) ?? 0) + 1).get(topic)! > mostCalls) return it
  }
  return undefined
}

/** Whether a worker has been free for long while an attempt was ready, and its topic had no call. */
export const wasLeftOut = (facts: Facts, attempt: Attempt, readyAt: number): boolean => {
  const { concurrency = 1, concurrencyPerTopic, loop } = facts.history
  // In a mixed group a message waits for the calls of the other half.
  if (loop !== "run" && concurrencyPerTopic === undefined) return false
  const from = Math.max(readyAt, outageEndBefore(facts, attempt))
  const calls = callsOf(earlierOf(facts, attempt))
  const isFreeAt = (millis: number) => {
    const running = calls.filter(([it]) => it.start.millis <= millis && millis < endOf(it).millis)
    return running.length < concurrency && !running.flat().some(({ send }) => send.topic === attempt.send.topic) &&
      !mayBeClosed(facts, attempt, millis)
  }
  const changes = calls.flatMap(([it]) => [it.start.millis, endOf(it).millis + 1])
  const times = [from, ...changes.filter((it) => it > from), attempt.start.millis]
    .filter((it) => it <= attempt.start.millis).sort((a, b) => a - b)
  let freeSince = Infinity
  return times.some((millis) => {
    if (millis - freeSince > facts.noticeMillis + startMillis) return true
    freeSince = isFreeAt(millis) ? Math.min(freeSince, millis) : Infinity
    return false
  })
}
