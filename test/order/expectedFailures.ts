/**
 * The faults of the client that the judge finds, and that are not mended yet. **Whoever mends one deletes its entry.**
 *
 * An entry excuses single faults, and never a whole history. `order.test.ts` fails if its fault no longer appears in its seed.
 */
import { type Facts, type Fault, meets, shareEntry } from "./judge/facts.ts"

export interface ExpectedFailure {
  readonly name: string
  /** A history on TestBroker that shows the fault. */
  readonly seed: number
  readonly text: RegExp
  readonly condition: (facts: Facts, fault: Fault) => boolean
}

export const expectedFailures: ReadonlyArray<ExpectedFailure> = [
  {
    name: "in runTransactions, a claim store's outage raises the count of the other messages of a claim's batch",
    seed: 30052,
    text: /^attempt:/,
    condition: (facts, { attempts, send }) =>
      facts.history.loop === "runTransactions" &&
      meets(facts, attempts![0].start.millis, attempts![1].start.millis, ({ kind }) => kind === "storeDown") &&
      facts.history.sends.some((it) => it !== send && it.isLarge && shareEntry(facts, it, send!))
  }
]

export const expectationOf = (facts: Facts, fault: Fault): ExpectedFailure | undefined =>
  expectedFailures.find(({ condition, text }) => text.test(fault.text) && condition(facts, fault))
