/**
 * Generates a codec's reader or writer once the codec is used often, so that a program with a few messages doesn't pay for it.
 */
import type { Doubts } from "../doubts.ts"
import { callsBeforeCompiling } from "../effectSchema/schemaParser.ts"
import { gaveUp } from "./source.ts"

export type Generated<I, A> = (input: I) => A | typeof gaveUp

/** Code is dropped after this many failures that no successes make up for, because each attempt is wasted work. */
const maxFailures = 1000

/**
 * Runs the code from `generate`. It gives up before that code exists, where the runtime forbids code generation, and when
 * the code throws. Warnings of an attempt that gives up are taken back, because the plain path may refuse the value first.
 * `successesPerFailure` successes make up for one attempt that gives up.
 */
export const onceUsedOften = <I, A>(
  doubts: Doubts,
  generate: () => Generated<I, A> | undefined,
  successesPerFailure = 1
): Generated<I, A> => {
  let calls = 0
  let failures = 0
  let run: Generated<I, A> | undefined
  return (input) => {
    let result: A | typeof gaveUp = gaveUp
    const { pendingCount } = doubts
    try {
      if (calls <= callsBeforeCompiling && calls++ === callsBeforeCompiling) run = generate()
      if (run === undefined) return gaveUp
      result = run(input)
    } catch {
      // Effect's parser meets the same problem, and reports it.
    }
    if (result !== gaveUp) {
      failures = Math.max(0, failures - 1 / successesPerFailure)
      return result
    }
    doubts.keepPending(pendingCount)
    if (++failures >= maxFailures) run = undefined
    return gaveUp
  }
}
