/**
 * The faults of the client that the judge finds, and that are not mended yet. **Whoever mends one deletes its entry.**
 *
 * An entry excuses single faults, and never a whole history. `order.test.ts` fails if its fault no longer appears in its seed.
 */
import {
  attemptsOf,
  deliveriesOf,
  endOf,
  type Facts,
  type Fault,
  groupOf,
  kindOf,
  lettersOf,
  lossesDuring,
  lossesOf,
  shareEntry,
  unended
} from "./judge/facts.ts"
import type { Attempt } from "./record.ts"

export interface ExpectedFailure {
  readonly name: string
  /** A history on TestBroker that shows the fault. */
  readonly seed: number
  readonly text: RegExp
  readonly condition: (facts: Facts, fault: Fault) => boolean
}

const meetsRedeliver = (facts: Facts, attempt: Attempt) =>
  lossesDuring(facts, attempt).some(({ cause }) => cause === "redeliver")

/** Whether a loss has met an attempt, and an earlier loss has found its message waiting while its worker was halving a failed group. */
const isSparedUnbegun = (facts: Facts, attempt: Attempt) => {
  const own = facts.record.attempts.filter((it) => it.worker === attempt.worker && it.start.tick < attempt.start.tick)
  const since = own.findLast(({ send }) => send === attempt.send)?.start.tick ?? -1
  return lossesDuring(facts, attempt).length > 0 &&
    lossesOf(facts, attempt).some(({ at }) =>
      since < at.tick && at.tick < attempt.start.tick &&
      deliveriesOf(facts, attempt.send, attempt.worker).some((it) => it.at.tick < at.tick) &&
      own.some((it) => endOf(it).tick < at.tick && it.outcome !== "ok" && groupOf(facts, it).length > 1)
    )
}

/** The attempts that show a fault, and those that may have acknowledged the entry of a message that is left out. */
const suspectsOf = (facts: Facts, fault: Fault) => [
  ...fault.attempts!,
  ...kindOf(fault) === "overlap" ? [] : facts.record.attempts.filter((it) => shareEntry(facts, it.send, fault.send!))
]

export const expectedFailures: ReadonlyArray<ExpectedFailure> = [
  {
    name: "a message that waits for one loop's outage is never probed if another loop ends the message before it",
    seed: 182,
    text: /^(stall|endless):/,
    condition: (facts) =>
      facts.history.loops > 1 && unended(facts.history, facts.record).some((send) => {
        const last = attemptsOf(facts, send).at(-1)
        return last?.pause === "outage" &&
          facts.record.attempts.some((it) =>
            it.send.key === send.key && it.send.place < send.place && it.start.tick > last.start.tick
          )
      })
  },
  {
    name: "in runBatches, a loss spares the next attempt of the messages in a half that has not begun",
    seed: 1513,
    text: /^(overlap|stale|gap):/,
    condition: (facts, fault) =>
      facts.history.loop === "runBatches" && suspectsOf(facts, fault).some((it) => isSparedUnbegun(facts, it))
  },
  {
    name: "in runBatches, a pause uses an attempt if redeliverUnacknowledged has met its call",
    seed: 716,
    text: /^(attempt|letter):/,
    condition: (facts, { send }) =>
      facts.history.loop === "runBatches" &&
      attemptsOf(facts, send!).some((it) => it.outcome === "paused" && meetsRedeliver(facts, it))
  },
  {
    name: "a handler goes on beside a peer if redeliverUnacknowledged has made its message a dead letter",
    seed: 1939,
    text: /^(overlap|stale|gap):/,
    condition: (facts, { attempts = [] }) =>
      attempts.some((it) =>
        meetsRedeliver(facts, it) &&
        lettersOf(facts, it.send).some((at) => it.start.millis <= at && at <= endOf(it).millis)
      )
  }
]

export const expectationOf = (facts: Facts, fault: Fault): ExpectedFailure | undefined =>
  expectedFailures.find(({ condition, text }) => text.test(fault.text) && condition(facts, fault))
