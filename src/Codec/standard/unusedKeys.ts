/**
 * Removes the keys of declared fields that a preprocessor discards, or passes to a field which a later transform drops.
 *
 * The schema right after the preprocessor declares such a key, so only the final output shows that it is needless. This comes before
 * the rest of the completion, which then stores the field's default like any other.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { isRequired } from "./absence.ts"
import { isAdded } from "./defaults.ts"
import type { Draft, Place } from "./draft.ts"
import { halvesOf, runStages } from "./halves.ts"
import { copyJson, hasJson, isPlain } from "./json.ts"
import { arrivedAt, outputAt, type Site } from "./openKeys.ts"
import { lettersOf, partAt } from "./paths.ts"
import { hasDefault, similarTo } from "./probes.ts"
import { coreOf, partOf, type Shape, shapesIn, type TransformShape, viewOf } from "./shape.ts"
import { byField, invalid, maxTrialsOf, outputOf, type Suspect, trial, trySimilar } from "./trials.ts"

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
 * Removes the keys if the output is the same without them and with other values. Their absence alone proves nothing, because a
 * value may equal its field's default.
 */
const removeIfUnused = Effect.fnUntracedEager(function*(site: Site, keys: ReadonlyArray<Suspect>) {
  const { draft, shape } = site
  const places = keys.map((it) => it.place)
  const withOthers = yield* trySimilar(site, keys)
  if (withOthers === "different" || withOthers === "unknown") return false
  const isShownUnused = ({ json }: Place) => withOthers === "same" && !hasJson(similarTo(json), json)
  if (!places.every((it) => isShownUnused(it) || spells(shape, it, (field) => !hasDefault(field)))) return false
  if ((yield* trial(site, keys)) !== "same") return false
  // If the output still has the field, only the key was discarded, and the field's default has to be stored.
  for (const it of places) if (outputAt(site, it) === undefined) draft.unused.push(it)
  return true
})

const removeEachUnused = Effect.fnUntracedEager(function*(site: Site, suspects: ReadonlyArray<Suspect>) {
  if (byField(suspects).size > 1 && (yield* removeIfUnused(site, suspects))) return
  for (let pending = suspects, budget = maxTrialsOf(site.top); pending.length > 0;) {
    const fields = byField(pending)
    pending = []
    for (const keys of fields.values()) {
      if (budget-- <= 0) return
      if (yield* removeIfUnused(site, keys)) continue
      pending = pending.concat(keys.flatMap(({ place }) => suspectsIn(site.shape, place, undefined)))
    }
  }
})

/** Gives the output for the JSON at `top`, which the removal leaves the same. It is `known`, unless that is undefined. */
export const removeUnusedKeys = Effect.fnUntracedEager(
  function*(shape: TransformShape, top: Place, known: unknown, draft: Draft) {
    const output = known ?? (yield* outputOf(shape, top))
    if (output === invalid) return undefined
    yield* removeEachUnused({ shape, top, output, later: undefined, draft }, suspectsAt(shape, shape, top, output))
    return output
  }
)

/** The declared keys with a value that the result of the function lacks. An empty one holds no secret, and is the place for a default. */
const discardedIn = (shape: Shape | undefined, holder: Place, prepared: unknown): ReadonlyArray<Suspect> => {
  if (shape === undefined || !isObjectOrArray(holder.json) || !isObjectOrArray(prepared)) return []
  const view = viewOf(shape, prepared)
  return placesIn(holder).flatMap((place) => {
    const [field, part] = [partOf(view, place.key), partAt(prepared, place.key)]
    if (part !== undefined) return discardedIn(field, place, part)
    const isDeclared = view.kind === "object" && view.fields.has(place.key as string)
    return isDeclared && place.json !== null && place.json !== "" ? [{ place }] : []
  })
}

/** Whether a function gets the whole value, and the schema after it makes the final output. */
export const mayDiscard = memoize((shape: TransformShape): boolean =>
  halvesOf(shape) !== undefined ||
  (shape.endsWithSchema === true && shape.later.length === 1 && coreOf(shape.inner).kind === "any")
)

/** Like `removeUnusedKeys`, for a shape that `mayDiscard`. If its function can't run alone, the output stands in for that result. */
export const removeDiscardedKeys = Effect.fnUntracedEager(
  function*(shape: TransformShape, top: Place, known: unknown, draft: Draft) {
    const halves = halvesOf(shape)
    const whole = () => known === undefined ? outputOf(shape, top) : Effect.succeed(known)
    const prepared = yield* halves === undefined
      ? whole()
      : Effect.mapEager(runStages(halves.prepare, copyJson(top.json)), (it) => "value" in it ? it.value : invalid)
    const suspects = discardedIn(halves?.shape ?? shape.later[0], top, prepared)
    if (suspects.length === 0) return
    const output = yield* whole()
    if (output !== invalid) yield* removeEachUnused({ shape, top, output, later: undefined, draft }, suspects)
  }
)
