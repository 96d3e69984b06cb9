/**
 * Judges the outcomes of a release's tests, by the selection rule and the accepted differences.
 */
import type { AcceptedFailure } from "./differences.ts"
import { usesOnlyPublicApi } from "./selection.ts"
import type { Usage } from "./usage.ts"

export interface Outcome {
  readonly file: string
  /** The title, after those of its suites. */
  readonly test: string
  readonly usage: Usage
  readonly state: "passed" | "failed" | "skipped"
  readonly errors: ReadonlyArray<string>
  /** The file and line of the first error. */
  readonly place?: string | undefined
}

export type Verdict = Outcome["state"] | "accepted" | "leftOut"

const names = ([file, title]: AcceptedFailure, outcome: Outcome): boolean =>
  outcome.file === `test/${file}.test.ts` && outcome.test.includes(title)

const explains = (failure: AcceptedFailure, outcome: Outcome): boolean =>
  names(failure, outcome) && outcome.errors.length > 0 && outcome.errors.every((error) => failure[2].test(error))

export const verdictOf = (outcome: Outcome, accepted: ReadonlyArray<AcceptedFailure>): Verdict => {
  if (!usesOnlyPublicApi(outcome.usage)) return "leftOut"
  return accepted.some((failure) => explains(failure, outcome)) ? "accepted" : outcome.state
}

/** The entries that explain no failure. A run of a part says nothing of the tests that it didn't run. */
export const unused = (
  accepted: ReadonlyArray<AcceptedFailure>,
  outcomes: ReadonlyArray<Outcome>,
  isWholeRun: boolean
): ReadonlyArray<AcceptedFailure> =>
  accepted.filter((failure) => {
    const named = outcomes.filter((outcome) => names(failure, outcome))
    if (named.length === 0) return isWholeRun
    return named.some(({ state }) => state !== "skipped") &&
      !named.some((outcome) => verdictOf(outcome, [failure]) === "accepted")
  })
