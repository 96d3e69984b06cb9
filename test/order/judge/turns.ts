/**
 * One topic stops no other. While a topic has a ready message and no call, no other topic gets turn after turn, and no worker stays free.
 * A topic that would begin a batch gives its turns to other topics' batches of about that size, but only to a few of each.
 * `starvation.ts` says when a message is ready, and `topics.ts` when its topic must wait.
 */
import type { Attempt } from "../record.ts"
import { callsOf, deliveryOf, endOf, type Facts } from "./facts.ts"
import { outageEndBefore, startMillis } from "./idleness.ts"
import { mayBeClosed } from "./topics.ts"

/** One call is a topic's turn, and a second may have been taken before. */
const mostCalls = 2

const earlierOf = ({ record }: Facts, { start, worker }: Attempt) =>
  record.attempts.filter((it) => it.worker === worker && it.start.tick < start.tick)

/** Batches of about the same size have the same number. It is 0 for a message that is alone in its entry. */
const sizeClassOf = ({ record }: Facts, { send }: Attempt): number =>
  Math.ceil(Math.log2(Math.max(1, record.stored.get(send.name)?.id.batchSize ?? 0)))

/** The call with which another topic has had more than its turn while an attempt was ready, if there is one. */
export const callOutOfTurn = (facts: Facts, attempt: Attempt, readyAt: number): Attempt | undefined => {
  // A group has many turns, and its halves are calls too.
  if (facts.history.loop !== "run" && facts.history.loop !== "receive") return undefined
  const from = Math.max(readyAt + facts.noticeMillis, outageEndBefore(facts, attempt))
  // A message that can't be decoded uses its topic's turn too.
  const undecoded = facts.record.undecoded.filter(({ send }) => send.topic === attempt.send.topic)
  const all = [...earlierOf(facts, attempt), attempt]
  const byDelivery = Map.groupBy(all, (it) => deliveryOf(facts, it))
  const isFirst = (it: Attempt, isAlike: (other: Attempt) => boolean) =>
    byDelivery.get(deliveryOf(facts, it))!.find(isAlike) === it
  const beginsBatch = (it: Attempt) => sizeClassOf(facts, it) > 0 && isFirst(it, () => true)
  /** What each other topic has had since the last turn of the attempt's topic. */
  const calls = new Map<number, number>()
  const batches = new Map<number, number>()
  const add = (counts: Map<number, number>, topic: number) =>
    counts.set(topic, (counts.get(topic) ?? 0) + 1).get(topic)!
  let previous = -1
  for (const it of all.filter(({ start }) => start.millis > from)) {
    const { send: { topic }, start: { tick } } = it
    const isOwn = topic === attempt.send.topic || mayBeClosed(facts, attempt, it.start.millis)
    if (isOwn || undecoded.some(({ at }) => previous < at.tick && at.tick < tick)) {
      calls.clear()
      batches.clear()
    }
    previous = tick
    if (isOwn) continue
    const next = all.find(({ send, start }) => send.topic === attempt.send.topic && start.tick > tick)!
    const hasItsTurn = beginsBatch(next) && sizeClassOf(facts, it) === sizeClassOf(facts, next) &&
      isFirst(it, ({ send }) => send === it.send)
    if (hasItsTurn) {
      calls.clear()
      if (beginsBatch(it) && add(batches, topic) > mostCalls) return it
      continue
    }
    // A batch may have the turns of all other topics too.
    const turns = sizeClassOf(facts, it) > 0 ? facts.history.topics - 1 : 1
    if (add(calls, topic) > mostCalls * turns) return it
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
