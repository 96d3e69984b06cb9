/**
 * Removes the keys that a preprocessor passes to a field which a later transform drops.
 *
 * The schema right after the preprocessor takes such a key, so only the final output shows that it is needless. This comes before
 * the rest of the completion, which then stores the field's default like any other.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { isRequired } from "./absence.ts"
import { isAdded } from "./defaults.ts"
import { likenessOf } from "./differences.ts"
import type { Draft, Place } from "./draft.ts"
import { halvesOf } from "./halves.ts"
import { hasJson, isPlain } from "./json.ts"
import { arrivedAt, byField, invalid, maxTrialsOf, outputOf, type Site, trial } from "./openKeys.ts"
import { lettersOf } from "./paths.ts"
import { hasDefault, probe } from "./probes.ts"
import { partOf, type Shape, shapesIn, type TransformShape, viewOf } from "./shape.ts"

const isPreprocessor = (shape: Shape): boolean =>
  (shape.kind === "transform" && halvesOf(shape) !== undefined) || ("inner" in shape && isPreprocessor(shape.inner))

/** Whether a transform gets the output of a preprocessor's schema. */
export const mayDropPrepared = memoize((shape: TransformShape): boolean => {
  const halves = halvesOf(shape)
  return halves === undefined
    ? shapesIn(shape.inner).names.keys().some(isPreprocessor)
    : halves.declare.length + halves.finish.length > 1
})

const fieldsByLetters = memoize((shape: Shape) =>
  Map.groupBy(
    shapesIn(shape).names.keys().flatMap((it) => it.kind === "object" ? it.fields : []),
    ([name]) => lettersOf(name)
  )
)

/** Whether a key spells the name of some fields, and all of them pass the test. */
const spells = (shape: Shape, { key }: Place, test: (field: Shape) => boolean): boolean =>
  fieldsByLetters(shape).get(lettersOf(String(key)))?.every(([, field]) => test(field)) ?? false

const placesIn = (place: Place): ReadonlyArray<Place> => {
  const { json } = place
  const keys = Array.isArray(json) ? [...json.keys()] : isPlain(json) ? Object.keys(json) : []
  return keys.map((key) => place.at(key))
}

interface Suspect {
  readonly place: Place
}

/** The outermost keys within a preprocessor's input that may be absent, and that the output doesn't show. */
const suspectsIn = (whole: Shape, holder: Place, output: unknown): ReadonlyArray<Suspect> =>
  placesIn(holder).flatMap((place) => {
    const arrived = arrivedAt(output, place)
    // An empty key that the schema fills is the place for that value.
    if (hasJson(arrived, place.json) || isAdded(place.json, arrived)) return []
    const mustStay = typeof place.key === "number" || spells(whole, place, isRequired) ||
      (isObjectOrArray(place.json) && isPlain(arrived))
    return mustStay ? suspectsIn(whole, place, arrived) : [{ place }]
  })

/** Walks along the shape to each preprocessor. A key that an object declares outside of one is always stored. */
const suspectsAt = (whole: Shape, shape: Shape | undefined, place: Place, output: unknown): ReadonlyArray<Suspect> => {
  const { json } = place
  if (shape === undefined || !isObjectOrArray(json)) return []
  if (isPreprocessor(shape)) return suspectsIn(whole, place, output)
  const view = viewOf(shape, json)
  return placesIn(place).flatMap((it) => suspectsAt(whole, partOf(view, it.key), it, arrivedAt(output, it)))
}

/**
 * Another value that the same checks probably accept. A time moves into the past, which shows an expiry that makes no difference
 * yet. It reads the real time, because the schema's own code does, and knows no `Clock`.
 */
const similarTo = (json: unknown): unknown => {
  if (Array.isArray(json)) return json.map(similarTo)
  if (isPlain(json)) return Object.fromEntries(Object.entries(json).map(([key, it]) => [key, similarTo(it)]))
  if (typeof json === "number") return json > Date.now() / 1000 ? 1 : json + 1
  if (typeof json !== "string") return typeof json === "boolean" ? !json : json
  if (/^\d{4}-\d\d-\d\d/.test(json)) return `1972${json.slice(4)}`
  return json.slice(0, -1) + (json.endsWith("a") ? "b" : "a")
}

/**
 * Removes the keys if the output is the same without them and with other values. Their absence alone proves nothing, because a
 * value may equal its field's default.
 */
const removeIfUnused = Effect.fnUntracedEager(function*(site: Site, keys: ReadonlyArray<Suspect>) {
  const { draft, output, shape, top } = site
  const places = keys.map((it) => it.place)
  const other = yield* probe(shape, top, places, similarTo, draft)
  if (other.problem === undefined && likenessOf(output, other.value, output, "all") !== "same") {
    // Only a part that varies with either value may differ.
    if (likenessOf(output, other.value, yield* outputOf(shape, top), "all") !== "same") return false
    const again = yield* probe(shape, top, places, similarTo, draft)
    if (again.problem !== undefined || likenessOf(other.value, output, again.value, "all") !== "same") return false
  }
  const isShownUnused = ({ json }: Place) => other.problem === undefined && !hasJson(similarTo(json), json)
  if (!places.every((it) => isShownUnused(it) || spells(shape, it, (field) => !hasDefault(field)))) return false
  if ((yield* trial(site, keys)) !== "same") return false
  for (const it of places) draft.unused.push(it)
  return true
})

/** Gives the output for the JSON at `top`, which the removal leaves the same. It is `known`, unless that is undefined. */
export const removeUnusedKeys = Effect.fnUntracedEager(
  function*(shape: TransformShape, top: Place, known: unknown, draft: Draft) {
    const output = known ?? (yield* outputOf(shape, top))
    if (output === invalid) return undefined
    const site: Site = { shape, top, output, later: undefined, draft }
    let pending = suspectsAt(shape, shape, top, output)
    if (byField(pending).size > 1 && (yield* removeIfUnused(site, pending))) return output
    for (let budget = maxTrialsOf(top); pending.length > 0;) {
      const fields = byField(pending)
      pending = []
      for (const keys of fields.values()) {
        if (budget-- <= 0) return output
        if (yield* removeIfUnused(site, keys)) continue
        pending = pending.concat(keys.flatMap(({ place }) => suspectsIn(shape, place, undefined)))
      }
    }
    return output
  }
)
