/**
 * Judges a record by the promises of docs/guarantees.md, and excuses only what that page lists. Pure.
 *
 * Each file of `judge/` states one rule. A message has *ended* when its handler has succeeded or acknowledged it, `onFailure` has dropped
 * it, it is a dead letter, or a skip or an expiry has removed it.
 */
import type { Send } from "./draw/sends.ts"
import { callsOf, type Facts, type Fault, type Lane, removalOf, unended } from "./judge/facts.ts"
import { earlyLetters, exceededLimits, triesAfterRemoval, wrongEnds } from "./judge/messages.ts"
import { leftOutMessages } from "./judge/newest.ts"
import { disorderedOutput, overtakings } from "./judge/order.ts"
import { overlaps } from "./judge/overlaps.ts"
import { wrongPauses } from "./judge/pauses.ts"
import { needlessRepeats } from "./judge/repeats.ts"
import { starvation } from "./judge/starvation.ts"
import { callsInPauses, crowdedProbes, excessCalls } from "./judge/topicLimits.ts"

/** They hold only with an ordering. */
const rulesOfKeys = [overtakings, overlaps, needlessRepeats, leftOutMessages, disorderedOutput]

const rulesOfMessages = [wrongEnds, earlyLetters, exceededLimits, triesAfterRemoval, wrongPauses, starvation]

const rulesOfTopics = [excessCalls, callsInPauses, crowdedProbes]

const laneOf = (facts: Facts, sends: ReadonlyArray<Send>): Lane => {
  const all = facts.record.attempts.filter(({ send }) => send.key === sends[0].key)
  // A removal frees a key on Key_Shared, although its consumer may still handle the removed messages.
  const attempts = facts.history.type !== "keyShared" ? all : all.filter((own) => {
    const removedAt = removalOf(facts, own.send)
    return own.start.millis < removedAt || !all.some((it) => it.worker !== own.worker && it.start.millis >= removedAt)
  })
  return { sends, attempts, calls: callsOf(attempts) }
}

/** The message that most likely explains why a history hasn't ended. */
const suspectOf = ({ history, record }: Facts) => {
  const open = unended(history, record).filter(({ name }) => !record.letters.has(name) && !record.removals.has(name))
  return open.find(({ flaw }) => flaw !== "outlasts" && flaw !== "criesOutage" && flaw !== "down") ?? open[0]
}

const mostAttemptsOfUnended = 10_000

export const faultsOf = (facts: Facts): ReadonlyArray<Fault> => {
  const { history: { ordering, sends }, record } = facts
  const ofPlay = record.faults.map((text) => ({ text, send: suspectOf(facts) }))
  // The other rules would take hours for the attempts of a history that has never ended.
  if (record.attempts.length > mostAttemptsOfUnended && ofPlay.length > 0) return ofPlay
  const keyed = ordering === "none" ? [] : sends.filter(({ key }) => key !== undefined)
  const lanes = Array.from(Map.groupBy(keyed, ({ key }) => key).values(), (own) => laneOf(facts, own))
  return [
    ...lanes.flatMap((lane) => rulesOfKeys.flatMap((rule) => [...rule(facts, lane)])),
    ...rulesOfTopics.flatMap((rule) => [...rule(facts)]),
    ...ofPlay,
    ...sends.flatMap((send) => rulesOfMessages.flatMap((rule) => [...rule(facts, send)]))
  ]
}
