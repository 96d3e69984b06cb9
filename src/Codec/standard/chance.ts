/**
 * Tells the effect of a change of the JSON from what varies anyway, such as a time, an id or a random flag.
 *
 * Each difference between two outputs suggests some rules that tell the outputs with the change from those without it. Further runs
 * of both kinds refute the rules that held only by chance.
 */
import * as Effect from "effect/Effect"
import { differencesOf } from "./differences.ts"
import { fullContentOf } from "./instances.ts"

/** The runs of each kind that a rule must survive. A random flag does so less than once in a billion times. */
const rounds = 16

/** Whether a part of a further output is as the rule expects for its kind of run. */
type Rule = (part: unknown, isChanged: boolean) => boolean

/** The differences in all that the instances show. Their keys suit no error message. */
export const allDifferencesOf = (first: unknown, second: unknown) => differencesOf(first, second, fullContentOf)

const wordsOf = (part: unknown): ReadonlySet<string> =>
  new Set(typeof part === "string" ? part.match(/[\p{L}\p{N}]+/gu) : [])

/** The rules that only one kind of run gives this value, or one of its own words, as with the tenant in `${tenant}-${randomUUID()}`. */
const onlyIn = (kind: boolean, own: unknown, other: unknown): ReadonlyArray<Rule> => {
  let words = wordsOf(own).difference(wordsOf(other))
  return [
    (part, isChanged) => (allDifferencesOf(own, part).length === 0) === (isChanged === kind),
    (part, isChanged) => {
      words = isChanged === kind ? words.intersection(wordsOf(part)) : words.difference(wordsOf(part))
      return words.size > 0
    }
  ]
}

/** A number or a time as a number. NaN for anything else. */
const magnitudeOf = (part: unknown): number => {
  if (typeof part === "string") return /^\d{4}-\d\d-\d\dT/.test(part) ? Date.parse(part) : Number(part || NaN)
  return typeof part === "number" || typeof part === "bigint" ? Number(part) : NaN
}

/** The rule that the values of the two kinds never meet, as when a time to live moves `Date.now() + ttl`. */
const shifted = (before: unknown, changed: unknown): Rule => {
  const sign = Math.sign(magnitudeOf(changed) - magnitudeOf(before))
  const along = (part: unknown) => sign * magnitudeOf(part)
  let [highestWithout, lowestWith] = [along(before), along(changed)]
  return (part, isChanged) => {
    if (isChanged) lowestWith = Math.min(lowestWith, along(part))
    else highestWithout = Math.max(highestWithout, along(part))
    return highestWithout < lowestWith
  }
}

/** The outputs of three runs in a row, of which only the second had the change. */
export interface Runs {
  readonly before: unknown
  readonly changed: unknown
  readonly after: unknown
}

/** Whether the change has an effect on the output. `run` gives a further output, with the change or without. */
export const hasEffect = Effect.fnUntracedEager(
  function*({ after, before, changed }: Runs, run: (isChanged: boolean) => Effect.Effect<unknown>) {
    let candidates = allDifferencesOf(before, changed).flatMap(({ keys, left, right }) => {
      const path = JSON.stringify(keys)
      return [...onlyIn(false, left, right), ...onlyIn(true, right, left), shifted(left, right)]
        .map((holds) => ({ path, left, holds }))
    })
    // The last run has no change, so that a clock never ticks for one kind alone.
    for (let step = 0; step <= 2 * rounds && candidates.length > 0; step++) {
      const isChanged = step % 2 === 1
      const output = step === 0 ? after : yield* run(isChanged)
      const parts = new Map(allDifferencesOf(before, output).map((it) => [JSON.stringify(it.keys), it.right]))
      candidates = candidates.filter(({ holds, left, path }) =>
        holds(parts.has(path) ? parts.get(path) : left, isChanged)
      )
    }
    return candidates.length > 0
  }
)
