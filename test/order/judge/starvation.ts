/**
 * No good message starves, on any subscription type and with any ordering. It is *ready* once it has reached its worker, and the earlier
 * messages of its key are done. From then on that worker is not idle, and failing messages don't take every turn.
 *
 * A message that never reaches a worker shows as a `stall` or as `endless`, because the flaw `outlasts` fails until all others have ended.
 * So does one behind another topic's pile-up, because of the flaw `down`.
 */
import type { Send } from "../draw/sends.ts"
import { isChunked } from "../draw/setUp.ts"
import type { Attempt, Delivery } from "../record.ts"
import {
  attemptsOf,
  callsOf,
  deliveryOf,
  endOf,
  type Facts,
  type Fault,
  groupOf,
  lettersOf,
  lossesOf,
  meets,
  removalOf,
  slackOf
} from "./facts.ts"
import { earlierAttempts } from "./handOvers.ts"
import { wasIdle } from "./idleness.ts"
import { mayBeClosed, shareLoop } from "./topics.ts"
import { callOutOfTurn, wasLeftOut } from "./turns.ts"

/** A message that gets this many retries, while no other has a first attempt, has had more than its turn. */
const mostTurns = 3

const hasFailed = ({ outcome }: Attempt) => outcome === "paused" || outcome === "failed"

/** A key is in one group at a time, and a failed group lasts until the last call of its halves has ended. */
const groupEndOf = (facts: Facts, attempt: Attempt): number => {
  const group = groupOf(facts, attempt).map(({ send }) => send)
  let end = endOf(attempt)
  if (group.length === 1 || attempt.outcome === "ok") return end.millis
  for (const call of callsOf(facts.record.attempts.filter((it) => shareLoop(it, attempt)))) {
    const [{ start }] = call
    const followsAtOnce = start.tick > end.tick && start.millis <= end.millis + slackOf(facts)
    if (followsAtOnce && call.every(({ send }) => group.includes(send))) end = endOf(call[0])
  }
  return end.millis
}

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
      groupEndOf(facts, it)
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
    if (mayBeClosed(facts, attempt, call[0].start.millis)) continue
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

/** A stream begins with its first chunk, so the latest arrival of its last one can be of a copy that its worker has lost. */
const isAheadOfLastChunk = (facts: Facts, attempt: Attempt, { at }: Delivery) =>
  facts.history.payloads === "streams" && attempt.send.isLarge &&
  lossesOf(facts, attempt).some((loss) => at.tick < loss.at.tick && loss.at.tick < attempt.start.tick)

export function* starvation(facts: Facts, send: Send): Iterable<Fault> {
  // A full budget stops the other keys too.
  if (send.flaw !== undefined || facts.history.maxReceiveBytes !== undefined) return
  const firstOfEach = Map.groupBy(attemptsOf(facts, send), (it) => deliveryOf(facts, it))
  for (const [delivery, [attempt]] of firstOfEach) {
    // A consumer may know a new copy for one that it holds or pauses.
    const previous = earlierAttempts(facts, attempt).at(-1)
    if (previous !== undefined && (!facts.history.durable || hasFailed(previous))) continue
    if (delivery === undefined || isAheadOfLastChunk(facts, attempt, delivery)) continue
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
    if (facts.history.topics === 1) continue
    const outOfTurn = callOutOfTurn(facts, attempt, from)
    if (outOfTurn !== undefined) yield fault(`the topic of ${outOfTurn.send.name} takes every turn`)
    if (wasLeftOut(facts, attempt, from)) yield fault(`${attempt.worker} has a free worker`)
  }
}
