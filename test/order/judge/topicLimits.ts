/**
 * No loop has more calls of a topic than `concurrencyPerTopic`, and with that option a group has messages of one topic.
 *
 * After `{ retryAfter, scope: "topic" }` the loop begins no call of that topic before the time, unless a reconnect ends the pause. The
 * next call is its *probe*, beside which no other starts. The probes of all topics get half of `concurrency`,
 * and those whose last call took less than a second a further quarter.
 */
import { timeLimitMillis } from "../draw/setUp.ts"
import type { Attempt } from "../record.ts"
import {
  attemptsOf,
  callsOf,
  endOf,
  type Facts,
  type Fault,
  groupOf,
  hasSucceeded,
  isOverBefore,
  isRewound,
  roundingMillis,
  slackOf
} from "./facts.ts"
import { callsOfTopic, shareLoop, type TopicPause, topicPausesOf } from "./topics.ts"

/** Whether a time limit has freed the worker of a handler that ignores its interruption. */
const isAbandonedBy = (facts: Facts, other: Attempt, { start }: Attempt) => {
  const { timeLimit } = facts.history
  if (timeLimit === "timeout") return start.millis + slackOf(facts) >= other.start.millis + timeLimitMillis
  // After an ack timeout a message has two attempts, and the success of one interrupts the other.
  return timeLimit === "ackTimeout" && other.isUnstoppable === true &&
    groupOf(facts, other).flatMap(({ send }) => attemptsOf(facts, send)).some((it) =>
      it.worker === other.worker && hasSucceeded(it) && other.start.tick < endOf(it).tick && endOf(it).tick < start.tick
    )
}

const runsAt = (facts: Facts, other: Attempt, attempt: Attempt) =>
  other.start.tick <= attempt.start.tick && !isOverBefore(other, attempt) && !isAbandonedBy(facts, other, attempt)

const faultOf = (text: string, ...attempts: ReadonlyArray<Attempt>): Fault => (
  { text, send: attempts.at(-1)!.send, attempts }
)

export function* excessCalls(facts: Facts): Iterable<Fault> {
  const { concurrencyPerTopic } = facts.history
  if (concurrencyPerTopic === undefined) return
  for (const [first, ...rest] of callsOf(facts.record.attempts)) {
    const { length } = callsOfTopic(facts, first).filter((it) => runsAt(facts, it, first))
    if (length > concurrencyPerTopic) yield faultOf(`excess: ${first.send.name} is call ${length} of its topic`, first)
    const stranger = rest.find(({ send }) => send.topic !== first.send.topic)
    if (stranger !== undefined) yield faultOf(`mixed: ${stranger.send.name} shares a call with another topic`, stranger)
  }
}

/** Whether no reconnect can have ended a pause before this attempt. */
const holdsUntil = (facts: Facts, { attempt }: TopicPause, { start }: Attempt) =>
  !isRewound(facts, attempt, start.millis)

const beginsAfter = (facts: Facts, { from }: TopicPause, { start }: Attempt) =>
  start.millis > from.millis + slackOf(facts)

export function* callsInPauses(facts: Facts): Iterable<Fault> {
  for (const pause of topicPausesOf(facts).filter(({ isDoubtful }) => !isDoubtful)) {
    const { attempt, dueAt, from } = pause
    const early = callsOfTopic(facts, attempt).find((it) =>
      beginsAfter(facts, pause, it) && it.start.millis + roundingMillis < dueAt
    )
    if (early === undefined || !holdsUntil(facts, pause, early)) continue
    const millis = early.start.millis - from.millis
    yield faultOf(`paused: ${early.send.name} starts ${millis} ms after its topic has paused`, attempt, early)
  }
}

/** Whether the call of its topic that has ended last took less than a second. */
const followsQuickCall = (facts: Facts, probe: Attempt) => {
  const ended = callsOfTopic(facts, probe).filter((it) => isOverBefore(it, probe))
  const last = Math.max(...ended.map((it) => endOf(it).millis))
  return ended.some((it) => endOf(it).millis + slackOf(facts) >= last && endOf(it).millis - it.start.millis < 1000)
}

export function* crowdedProbes(facts: Facts): Iterable<Fault> {
  const pauses = topicPausesOf(facts).filter((it) =>
    it.probe !== undefined && beginsAfter(facts, it, it.probe) && holdsUntil(facts, it, it.probe)
  )
  const probes = new Map(pauses.map((it) => [it.probe!, it]))
  const { concurrency = 1 } = facts.history
  const [half, quarter] = [Math.ceil(concurrency / 2), Math.max(1, concurrency >> 2)]
  for (const [probe, pause] of probes) {
    const beside = callsOfTopic(facts, probe).find((it) => it.start !== probe.start && runsAt(facts, probe, it))
    if (beside !== undefined && holdsUntil(facts, pause, beside)) {
      yield faultOf(`trial: ${beside.send.name} starts beside its topic's probe`, probe, beside)
    }
    const { length } = callsOf([...probes.keys()].filter((it) => shareLoop(it, probe) && runsAt(facts, it, probe)))
    const most = followsQuickCall(facts, probe) ? half + quarter : half
    if (length > most) yield faultOf(`probes: ${probe.send.name} is probe ${length} of its loop`, probe)
  }
}
