/** Runs a transform with some of its keys changed or removed, and keeps the change if the output stays the same. */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { setOwn } from "../plainData.ts"
import { allDifferencesOf, effectsOf, magnitudeOf, type Runs } from "./chance.ts"
import { type Difference, type Likeness, likenessOf } from "./differences.ts"
import type { Draft, Place } from "./draft.ts"
import { fullContentOf } from "./instances.ts"
import type { Keys } from "./paths.ts"
import { similarTo } from "./probes.ts"
import type { TransformShape } from "./shape.ts"
import { read } from "./validation.ts"

/** Stands for the output of a part that is invalid, and that a fallback around it replaces. */
export const invalid = Symbol("invalid")

export const outputOf = ({ schema }: TransformShape, { json }: Place): Effect.Effect<unknown> =>
  Effect.mapEager(read(schema, json), (it) => it.problem === undefined ? it.value : invalid)

/** Each trial validates the whole part. This is the most JSON, in characters, that the trials of one part may read. */
const maxTrialSize = 20_000_000

export const maxTrialsOf = ({ json }: Place): number => Math.max(64, maxTrialSize / JSON.stringify(json).length)

/** A key that may be needless. */
export interface Suspect {
  readonly place: Place
}

const namesIn = (keys: Keys): string => JSON.stringify(keys.filter((it) => typeof it === "string"))

const fieldOf = ({ place }: Suspect): string => namesIn(place.keys)

/** The keys of one name in all items of a list share a trial. */
export const byField = <K extends Suspect>(keys: ReadonlyArray<K>) => Map.groupBy(keys, fieldOf)

/** The transform on trial. */
export interface Subject {
  readonly shape: TransformShape
  /** The place of its input. */
  readonly top: Place
  readonly output: unknown
  readonly draft: Draft
}

/** Names the effect of a field on a part of the output, for all items of a list alike. */
const nameOfEffect = (field: string, { keys }: Difference): string => field + namesIn(keys)

/** The effects that a transform was shown to have. Ruling out chance takes many runs, which later sends save. */
const knownEffectsOf = memoize<TransformShape, Set<string>>(() => new Set())

/** A transform with more effects than this goes through all its keys. */
const maxKnownEffects = 1024

/** A text of this length isn't drawn by chance. */
const minDistinctLength = 8

/**
 * Whether two outputs that differ may do so by chance, and that matters. It doesn't for several fields at once, because each then gets a
 * trial of its own. A known effect is no chance, and nor is an output with the key's own text.
 */
const mayBeChance = (shape: TransformShape, keys: ReadonlyArray<Suspect>, { before, changed }: Runs): boolean => {
  const [field, known] = [fieldOf(keys[0]), knownEffectsOf(shape)]
  if (known.size >= maxKnownEffects || keys.some((it) => fieldOf(it) !== field)) return false
  const texts = new Set(
    keys.map(({ place }) => place.json).filter((it) => typeof it === "string" && it.length >= minDistinctLength)
  )
  const differences = allDifferencesOf(before, changed)
  return differences.length > 0 && !differences.some((it) => texts.has(it.left) || known.has(nameOfEffect(field, it)))
}

/**
 * Changes the values of the keys, and undoes that unless the output stays the same. A part that varies by itself, such as a time or
 * a random flag, doesn't count as a difference.
 */
const tryChange = Effect.fnUntracedEager(
  function*(
    subject: Subject,
    keys: ReadonlyArray<Suspect>,
    change: (json: unknown) => unknown
  ): Effect.fn.Return<Likeness | "refused"> {
    const { draft, output: before, shape, top } = subject
    const values = keys.map(({ place }) => place.json)
    const holders = [...new Set(keys.map(({ place }) => place.holder))].map((it) => [it, { ...it }] as const)
    const apply = () => keys.forEach(({ place }, i) => draft.setOnTrial(place, change(values[i])))
    // A transform may depend on the order of the keys.
    const restore = () => {
      for (const [holder, fields] of holders) {
        for (const key in holder) delete holder[key]
        for (const key in fields) setOwn(holder, key, fields[key])
      }
    }
    const run = (isChanged: boolean) => {
      if (isChanged) apply()
      else restore()
      return outputOf(shape, top)
    }
    const changed = yield* run(true)
    if (likenessOf(before, changed, before, "all") === "same") return "same"
    restore()
    if (changed === invalid) return "refused"
    const runs = { before, changed, after: yield* outputOf(shape, top) }
    const likeness = likenessOf(before, changed, runs.after, "all")
    if (likeness === "unknown" || (likeness === "different" && !mayBeChance(shape, keys, runs))) return likeness
    const effects = yield* effectsOf(runs, run)
    restore()
    if (effects.length > 0) {
      // One effect is enough to recognize, and a record may have thousands.
      if (likeness === "different") knownEffectsOf(shape).add(nameOfEffect(fieldOf(keys[0]), effects[0]))
      return "different"
    }
    // Only differing texts, numbers and flags can be put down to chance. The outputs must be alike in all else.
    if (likeness === "different" && likenessOf(before, changed, changed, "all") !== "same") return "unknown"
    apply()
    return "same"
  }
)

/** Removes the keys if the output stays the same. */
export const trial = (subject: Subject, keys: ReadonlyArray<Suspect>): Effect.Effect<Likeness> =>
  Effect.mapEager(tryChange(subject, keys, () => undefined), (it) => it === "refused" ? "different" : it)

/** Compares the output with that for similar values of the keys, which it then restores. */
export const trySimilar = (subject: Subject, keys: ReadonlyArray<Suspect>): Effect.Effect<Likeness | "refused"> => {
  const values = keys.map(({ place }) => place.json)
  return Effect.mapEager(tryChange(subject, keys, similarTo), (likeness) => {
    keys.forEach(({ place }, i) => subject.draft.setOnTrial(place, values[i]))
    return likeness
  })
}

/** The texts, numbers and flags in an output. A time counts as its number, whatever its form. */
const leavesOf = (output: unknown, found = new Set<unknown>()): ReadonlySet<unknown> => {
  if (!isObjectOrArray(output)) return found.add(magnitudeOf(output) || output)
  if (found.has(output)) return found
  found.add(output)
  const content = ArrayBuffer.isView(output) ? [] : fullContentOf(output)
  for (const part of Object.values(Object(content))) leavesOf(part, found)
  return found
}

/**
 * The keys that the transform reads, although the output may be the same without them, as with `createdAt ?? Date.now()`. The output then
 * has the key's value, and changes with another.
 */
export const echoedKeys = Effect.fnUntracedEager(
  function*<K extends Suspect>(subject: Subject, keys: ReadonlyArray<K>) {
    const leaves = leavesOf(subject.output)
    const shown = keys.filter(({ place: { json } }) =>
      json !== null && json !== "" && leaves.has(magnitudeOf(json) || json)
    )
    const fields = [...byField(shown).values()]
    if (fields.length === 0 || (fields.length > 1 && (yield* trySimilar(subject, shown)) === "same")) return []
    const found: Array<ReadonlyArray<K>> = []
    for (const field of fields.slice(0, maxTrialsOf(subject.top))) {
      if ((yield* trySimilar(subject, field)) === "different") found.push(field)
    }
    return found.flat()
  }
)
