/**
 * The faults of the client that the judge finds, and that are not mended yet. **Whoever mends one deletes its entry.**
 *
 * An entry excuses single faults, and never a whole history. `order.test.ts` fails if its fault no longer appears in its seed.
 */
import { attemptsOf, type Facts, type Fault, groupOf, isOverBefore } from "./judge/facts.ts"
import { shareLoop } from "./judge/topics.ts"

export interface ExpectedFailure {
  readonly name: string
  /** A history on TestBroker that shows the fault. */
  readonly seed: number
  readonly text: RegExp
  readonly condition: (facts: Facts, fault: Fault) => boolean
}

export const expectedFailures: ReadonlyArray<ExpectedFailure> = [
  {
    name: "the halves of a group that has failed before a topic's pause call that topic beside its probe",
    seed: 10159,
    text: /^(trial|probes):/,
    condition: (facts, { attempts }) =>
      attempts!.some((half) => {
        const whole = attemptsOf(facts, half.send).findLast((it) => shareLoop(it, half) && isOverBefore(it, half))
        return whole !== undefined && whole.pause === undefined && groupOf(facts, whole).length > 1
      })
  }
]

export const expectationOf = (facts: Facts, fault: Fault): ExpectedFailure | undefined =>
  expectedFailures.find(({ condition, text }) => text.test(fault.text) && condition(facts, fault))
