/**
 * Tells the effect of a change of the JSON from what varies anyway, such as a time, an id or a random flag.
 *
 * Each difference between two outputs suggests some rules that tell the outputs with the change from those without it. Further runs
 * of both kinds refute the rules that held only by chance.
 */
import * as Effect from "effect/Effect"
import { type Difference, differencesOf } from "./differences.ts"
import { fullContentOf } from "./instances.ts"

/**
 * The further runs that a rule must survive: 1 is with the change, and 0 without. A random flag does so less than once in a billion times.
 * The order is irregular, or a counter could follow it. The last run has no change, so that a clock never ticks for one kind alone.
 */
const schedule = Array.from("11001011010010011001011001101010", (it) => it === "1")

/** Whether a part of a further output is as the rule expects for its kind of run. */
type Rule = (part: unknown, isChanged: boolean) => boolean

/** The differences in all that the instances show. Their keys suit no error message. */
export const allDifferencesOf = (first: unknown, second: unknown) => differencesOf(first, second, fullContentOf)

const wordsOf = (part: unknown): ReadonlySet<string> =>
  new Set(typeof part === "string" ? part.match(/[\p{L}\p{N}]+/gu) : [])

/** The shortest start of a text that the other text lacks. */
const ownStartOf = (own: string, other: string): string => {
  let length = 0
  while (length < own.length && own[length] === other[length]) length++
  return own.slice(0, length + 1)
}

const reversed = (text: string): string => text.split("").reverse().join("")

/** What may set a part apart from the other: its value, or for a text that is partly random its length, start or end. */
const traitsOf = (own: unknown, other: unknown): ReadonlyArray<(part: unknown) => boolean> => {
  const isOwn = (part: unknown) => allDifferencesOf(own, part).length === 0
  if (typeof own !== "string" || typeof other !== "string") return [isOwn]
  const [start, end] = [ownStartOf(own, other), reversed(ownStartOf(reversed(own), reversed(other)))]
  const ofText = (has: (text: string) => boolean) => (part: unknown) => typeof part === "string" && has(part)
  return [
    isOwn,
    ofText((it) => it.length === own.length),
    ofText((it) => it.startsWith(start)),
    ofText((it) => it.endsWith(end))
  ].filter((has) => !has(other))
}

/** The rules that only one kind of run gives a trait of its part, or one of its words, as with the tenant in `${id}/${tenant}/${time}`. */
const onlyIn = (kind: boolean, own: unknown, other: unknown): ReadonlyArray<Rule> => {
  let words = wordsOf(own).difference(wordsOf(other))
  return [
    ...traitsOf(own, other).map((has): Rule => (part, isChanged) => has(part) === (isChanged === kind)),
    (part, isChanged) => {
      words = isChanged === kind ? words.intersection(wordsOf(part)) : words.difference(wordsOf(part))
      return words.size > 0
    }
  ]
}

/** A number or a time as a number. NaN for anything else. A time may end with the name of its zone in brackets. */
export const magnitudeOf = (part: unknown): number => {
  if (typeof part === "string") {
    return /^\d{4}-\d\d-\d\dT/.test(part) ? Date.parse(part.split("[")[0]) : Number(part || NaN)
  }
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

/** The differences that the change has caused. `run` gives a further output, with the change or without. */
export const effectsOf = Effect.fnUntracedEager(
  function*(
    { after, before, changed }: Runs,
    run: (isChanged: boolean) => Effect.Effect<unknown>
  ): Effect.fn.Return<ReadonlyArray<Difference>> {
    let candidates = allDifferencesOf(before, changed).map((difference) => {
      const { keys, left, right } = difference
      const rules = [...onlyIn(false, left, right), ...onlyIn(true, right, left), shifted(left, right)]
      return { difference, path: JSON.stringify(keys), rules }
    })
    const refute = (output: unknown, isChanged: boolean) => {
      const parts = new Map(allDifferencesOf(before, output).map((it) => [JSON.stringify(it.keys), it.right]))
      for (const it of candidates) {
        const part = parts.has(it.path) ? parts.get(it.path) : it.difference.left
        it.rules = it.rules.filter((holds) => holds(part, isChanged))
      }
      candidates = candidates.filter(({ rules }) => rules.length > 0)
    }
    refute(after, false)
    for (const isChanged of schedule) if (candidates.length > 0) refute(yield* run(isChanged), isChanged)
    return candidates.map((it) => it.difference)
  }
)
