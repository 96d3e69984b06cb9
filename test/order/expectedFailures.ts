/**
 * The faults of the client that the judge finds, and that are not mended yet. **Whoever mends one deletes its entry.**
 *
 * An entry excuses single faults, and never a whole history. `order.test.ts` fails if its fault no longer appears in its seed.
 */
import type { Facts, Fault } from "./judge/facts.ts"

export interface ExpectedFailure {
  readonly name: string
  /** A history on TestBroker that shows the fault. */
  readonly seed: number
  readonly text: RegExp
  readonly condition: (facts: Facts, fault: Fault) => boolean
}

export const expectedFailures: ReadonlyArray<ExpectedFailure> = []

export const expectationOf = (facts: Facts, fault: Fault): ExpectedFailure | undefined =>
  expectedFailures.find(({ condition, text }) => text.test(fault.text) && condition(facts, fault))
