/** Runs a transform with some of its keys changed or removed, and keeps the change if the output stays the same. */
import * as Effect from "effect/Effect"
import { memoize } from "../effectSchema/members.ts"
import { setOwn } from "../plainData.ts"
import { allDifferencesOf, hasEffect } from "./chance.ts"
import { type Likeness, likenessOf } from "./differences.ts"
import type { Draft, Place } from "./draft.ts"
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

const fieldOf = ({ place }: Suspect): string => JSON.stringify(place.keys.filter((it) => typeof it === "string"))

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

/** The fields that a transform was shown to read. Ruling out chance takes many runs, which later sends save. */
const fieldsReadBy = memoize<TransformShape, Set<string>>(() => new Set())

/** A transform that reads more fields than this goes through all its keys. */
const maxFieldsRead = 256

/**
 * Whether two outputs that differ may do so by chance, and that matters. It doesn't for several fields at once, because each then gets a
 * trial of its own. An output with the key's own text is no chance.
 */
const mayBeChance = ({ output, shape }: Subject, keys: ReadonlyArray<Suspect>, changed: unknown): boolean => {
  const [field, known] = [fieldOf(keys[0]), fieldsReadBy(shape)]
  if (known.has(field) || known.size >= maxFieldsRead || keys.some((it) => fieldOf(it) !== field)) return false
  const texts = new Set(keys.map(({ place }) => place.json).filter((it) => typeof it === "string" && it !== ""))
  const differences = allDifferencesOf(output, changed)
  return differences.length > 0 && !differences.some(({ left }) => texts.has(left))
}

/**
 * Changes the values of the keys, and undoes that unless the output stays the same. A part that varies by itself, such as a time or
 * a random flag, doesn't count as a difference.
 */
export const tryChange = Effect.fnUntracedEager(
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
    const after = yield* outputOf(shape, top)
    const likeness = likenessOf(before, changed, after, "all")
    if (likeness === "unknown" || (likeness === "different" && !mayBeChance(subject, keys, changed))) return likeness
    const isRead = yield* hasEffect({ before, changed, after }, run)
    restore()
    if (isRead) {
      if (likeness === "different") fieldsReadBy(shape).add(fieldOf(keys[0]))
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
