/**
 * Finds out where a transform puts a key, by giving the key another value.
 *
 * Leaving a key out can't show that for a value that equals its field's default. Such a key has to be stored all the same, because a
 * consumer's default may be of another day or another release.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import type { Draft, Place } from "./draft.ts"
import { isPlain } from "./json.ts"
import { lettersOf } from "./paths.ts"
import { nothing, type Shape, shapesIn, type TransformShape } from "./shape.ts"
import { read } from "./validation.ts"

export const mapLeaves = (json: unknown, change: (leaf: unknown) => unknown): unknown =>
  isPlain(json) && Object.keys(json).length > 0
    ? Object.fromEntries(Object.entries(json).map(([key, it]) => [key, mapLeaves(it, change)]))
    : change(json)

/** A value that hardly any field accepts. */
export const wrongValue = (): unknown => [{}]

export const withWrongLeaves = (json: unknown): unknown => mapLeaves(json, wrongValue)

/** Keeps the types, for a field that accepts anything and for a transform that reads every key. */
export const withOtherLeaves = (json: unknown): unknown =>
  mapLeaves(json, (it) => {
    if (typeof it === "string") return it === "?" ? "!" : "?"
    return typeof it === "number" ? it + 1 : typeof it === "boolean" ? !it : wrongValue()
  })

/**
 * Another value that the same checks probably accept. A time moves into the past, which shows an expiry that makes no difference
 * yet. It reads the real time, because the schema's own code does, and knows no `Clock`.
 */
export const similarTo = (json: unknown): unknown => {
  if (Array.isArray(json)) return json.map(similarTo)
  if (isPlain(json)) return Object.fromEntries(Object.entries(json).map(([key, it]) => [key, similarTo(it)]))
  if (typeof json === "number") return json > Date.now() / 1000 ? 1 : json + 1
  if (typeof json !== "string") return typeof json === "boolean" ? !json : json
  if (/^\d{4}-\d\d-\d\d/.test(json)) return `1972${json.slice(4)}`
  if (/^\d+$/.test(json)) return (Number(json) === 1 ? "2" : "1").padStart(json.length, "0")
  const last = json.search(/[a-z\d][^a-z\d]*$/i)
  if (last < 0) return json.slice(0, -1) + "a"
  const [first, second] = /\d/.test(json[last]) ? "01" : /[a-z]/.test(json[last]) ? "ab" : "AB"
  return json.slice(0, last) + (json[last] === first ? second : first) + json.slice(last + 1)
}

/** Runs the transform at `top` with other values at some places, which it then restores. */
export const probe = Effect.fnUntracedEager(
  function*(
    shape: TransformShape,
    top: Place,
    places: ReadonlyArray<Place>,
    change: (json: unknown) => unknown,
    draft: Draft
  ) {
    const values = places.map((it) => it.json)
    places.forEach((it, i) => draft.setOnTrial(it, change(values[i])))
    const verdict = yield* read(shape.schema, top.json)
    places.forEach((it, i) => draft.setOnTrial(it, values[i]))
    return verdict
  }
)

const isOptional = (shape: Shape): boolean =>
  shape.kind === "wrapper" && (shape.isOptional === true || isOptional(shape.inner))

/** The transform of an optional value may hold a default too, as in `?? 19`. */
export const hasDefault = (shape: Shape): boolean =>
  shape.kind === "default" || shape.kind === "fallback" || (shape.kind === "transform" && isOptional(shape.inner)) ||
  ("inner" in shape && hasDefault(shape.inner)) ||
  ("members" in shape && shape.members.some((it) => it.kind === "default"))

const defaultedFieldsIn = (shapes: ReadonlyArray<Shape>): ReadonlyArray<string> =>
  shapes.flatMap((it) => [...shapesIn(it).names.keys()])
    .flatMap((it) => it.kind === "object" ? [...it.fields] : [])
    .flatMap(([name, field]) => hasDefault(field) ? [name] : [])

/** The names of the fields behind a transform that have a default or a fallback. */
export const defaultedFieldsOf = memoize(({ later }: TransformShape): ReadonlySet<string> =>
  new Set(defaultedFieldsIn(later))
)

const defaultedByLetters = memoize(({ inner, later }: TransformShape) =>
  Map.groupBy(defaultedFieldsIn([inner, ...later]), lettersOf)
)

/** Whether a key is another spelling of a field with a default. An output with the key's value then doesn't show that it was read. */
export const resemblesDefault = (shape: TransformShape, key: string | number): boolean =>
  defaultedByLetters(shape).get(lettersOf(String(key)))?.some((name) => name !== key) ?? false

/** Whether some key within the JSON resembles a default. */
export const holdsResemblance = (shape: TransformShape, json: unknown): boolean =>
  defaultedByLetters(shape).size > 0 && isObjectOrArray(json) &&
  Object.entries(json).some(([key, it]) => resemblesDefault(shape, key) || holdsResemblance(shape, it))

/** The fields with a default of the loose objects before a transform. It may give one of them the name of an undeclared key. */
export const looseDefaultsOf = memoize((shape: Shape): ReadonlyArray<string> =>
  [...shapesIn(shape).names.keys()]
    .flatMap((it) => it.kind === "transform" ? [...shapesIn(it.inner).names.keys()] : [])
    .flatMap((it) => it.kind === "object" && it.rest !== undefined && it.rest !== nothing ? [...it.fields] : [])
    .flatMap(([name, field]) => hasDefault(field) ? [name] : [])
)
