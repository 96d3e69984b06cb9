/**
 * No good message starves, on any subscription type and with any ordering. It is *ready* once it has reached its worker, and the earlier
 * messages of its key are done. From then on that worker is not idle, and failing messages don't take every turn.
 *
 * A message that never reaches a worker shows as a `stall` or as `endless`, because the flaw `outlasts` fails until all others have ended.
 */
import type { Send } from "../draw/sends.ts"
import { isChunked } from "../draw/setUp.ts"
import type { Attempt } from "../record.ts"
import { attemptsOf, callsOf, deliveryOf, endOf, type Facts, type Fault, lettersOf, meets, removalOf } from "./facts.ts"
import { earlierAttempts } from "./handOvers.ts"
import { wasIdle } from "./idleness.ts"

/** A message that gets this many retries, while no other has a first attempt, has had more than its turn. */
const mostTurns = 3

const hasFailed = ({ outcome }: Attempt) => outcome === "paused" || outcome === "failed"

const readyAt = (facts: Facts, attempt: Attempt): number => {
  const { history, record } = facts
  const { send, start } = attempt
  const arrival = deliveryOf(facts, attempt)!.at.millis
  if (history.ordering === "none" || send.key === undefined) return arrival
  const earlier = history.sends.filter(({ key, place }) => key === send.key && place < send.place)
  const followsInGroup = record.attempts.some((it) => it.start === start && earlier.includes(it.send))
  // Nothing shows when the consumer has dropped a removed message.
  if (followsInGroup || earlier.some((it) => removalOf(facts, it) <= start.millis)) return start.millis
  return Math.max(
    arrival,
    ...record.attempts.filter((it) => it.send.key === send.key && it.start.tick < start.tick).map((it) =>
      endOf(it).millis
    ),
    ...earlier.flatMap((it) => lettersOf(facts, it)).filter((at) => at <= start.millis)
  )
}

/** The message that has had more than its turn while an attempt was ready, if there is one. */
const hogBefore = (facts: Facts, attempt: Attempt, from: number): Send | undefined => {
  const own = facts.record.attempts.filter((it) => it.worker === attempt.worker && it.start.tick < attempt.start.tick)
  const latest = new Map<Send, Attempt>()
  const turns = new Map<Send, number>()
  for (const call of callsOf(own)) {
    const isFresh = call.some(({ send }) => !latest.has(send) || !hasFailed(latest.get(send)!))
    for (const it of call) latest.set(it.send, it)
    if (isFresh) turns.clear()
    // The halves of a failed group share its turn.
    if (isFresh || call.length > 1 || call[0].start.millis <= from) continue
    // In an outage a good message would fail too.
    if (meets(facts, call[0].start.millis, call[0].start.millis, ({ kind }) => kind === "outage")) continue
    const [{ send }] = call
    turns.set(send, (turns.get(send) ?? 0) + 1)
    if (turns.get(send) === mostTurns) return send
  }
  return undefined
}

/** Whether the manual lets a worker wait although it has a ready message. */
const mayWait = (facts: Facts, { start, worker }: Attempt, from: number) => {
  const { history } = facts
  // A key that moves amid a chunked message waits for the previous consumer, and a transaction for those of a dead one.
  return (history.type === "keyShared" && isChunked(history)) || history.loop === "runTransactions" ||
    meets(
      facts,
      from,
      start.millis,
      ({ kind, target }) => kind === "storeDown" || ((kind === "pause" || kind === "stop") && target === worker)
    )
}

export function* starvation(facts: Facts, send: Send): Iterable<Fault> {
  // A full budget stops the other keys too.
  if (send.flaw !== undefined || facts.history.maxReceiveBytes !== undefined) return
  const firstOfEach = Map.groupBy(attemptsOf(facts, send), (it) => deliveryOf(facts, it))
  for (const [delivery, [attempt]] of firstOfEach) {
    // A consumer may know a new copy for one that it holds or pauses.
    const previous = earlierAttempts(facts, attempt).at(-1)
    if (previous !== undefined && (!facts.history.durable || hasFailed(previous))) continue
    if (delivery === undefined) continue
    const from = readyAt(facts, attempt)
    if (mayWait(facts, attempt, delivery.at.millis)) continue
    const fault = (text: string): Fault => ({
      text: `starvation: ${send.name} waits while ${text}`,
      send,
      attempts: [attempt]
    })
    const hog = hogBefore(facts, attempt, from)
    if (hog !== undefined) yield fault(`${hog.name} is tried again and again`)
    if (wasIdle(facts, attempt, from)) yield fault(`${attempt.worker} is idle`)
  }
}
