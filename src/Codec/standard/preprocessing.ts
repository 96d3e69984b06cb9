/**
 * Completes the usual value of a `z.preprocess` with one trial.
 *
 * An output can't show whether a field came from a key or from an equal default, so `openKeys.ts` needs several trials. The result
 * of the function does show it. If that result has just the fields that the JSON has, the JSON's other keys are probably unread, and
 * the output's other fields are defaults. Any other value is left to the separate trials.
 */
import * as Effect from "effect/Effect"
import { memoize } from "../effectSchema/members.ts"
import { ownField, type PlainObject, setOwn } from "../plainData.ts"
import { likenessOf } from "./differences.ts"
import { hasJson, isPlain, jsonOf } from "./json.ts"
import { isOnlyRespelled } from "./openKeys.ts"
import { lettersOf } from "./paths.ts"
import { type Halves, narrowed, nothing, type ObjectShape, type Shape, shapesIn } from "./shape.ts"
import { read, readOriginal } from "./validation.ts"

export interface Reading {
  /** The result of the function. */
  readonly prepared: unknown
  readonly value: unknown
  readonly problem?: undefined
}

/**
 * Runs the function and then, unless its output is known, the schema after it. That is the work of one validation. Undefined if
 * the JSON is refused.
 */
export const readInHalves = (halves: Halves, json: unknown, output?: unknown): Effect.Effect<Reading | undefined> =>
  Effect.flatMapEager(read(halves.prepare, json), (first) => {
    if (first.problem !== undefined) return Effect.undefined
    const prepared = first.value
    return output !== undefined ? Effect.succeed({ prepared, value: output }) : Effect.mapEager(
      readOriginal(halves.schema, prepared),
      (it) => it.problem === undefined ? { prepared, value: it.value } : undefined
    )
  })

const hasDefaults = memoize((shape: Shape): boolean => {
  const { isComplete, names } = shapesIn(shape)
  return !isComplete || names.keys().some(({ kind }) => kind === "default" || kind === "fallback")
})

/** Whether a default may replace a given value. It does so if a transform within it gives `undefined`. */
const mayReplaceGiven = (shape: Shape): boolean =>
  shape.kind === "default" && !shape.isInput && mayGiveUndefined(shape.inner)

const mayGiveUndefined = (shape: Shape): boolean =>
  shape.kind === "wrapper" ? mayGiveUndefined(shape.inner) : shape.kind === "transform" || shape.kind === "union"

/** Whether a given string, number or boolean can lead to a default or a fallback. */
const mayDefaultScalar = memoize((shape: Shape): boolean => {
  if (shape.kind === "transform") return mayDefaultScalar(shape.inner) || shape.later.some(hasDefaults)
  if (shape.kind !== "wrapper" && shape.kind !== "default") return hasDefaults(shape)
  return mayReplaceGiven(shape) || mayDefaultScalar(shape.inner)
})

const namesByLetters = memoize(({ fields }: ObjectShape) => new Map(fields.keys().map((it) => [lettersOf(it), it])))

/**
 * The JSON that is probably the one to store, or undefined if there is no good guess. It is `json` itself only if the schema has
 * used no default, and each key is declared or is seen to arrive. `isRespelled` tells that a key on the way has another spelling.
 */
const guess = (shape: Shape, json: unknown, prepared: unknown, output: unknown, isRespelled: boolean): unknown => {
  if (prepared === undefined) return undefined
  if (json === null) return prepared === null && output === null ? null : undefined
  if (typeof json !== "object") {
    const isUsed = !isRespelled || (prepared === json && hasJson(output, json))
    return isUsed && !mayDefaultScalar(shape) ? json : undefined
  }
  if (shape.kind === "wrapper" || (shape.kind === "default" && !mayReplaceGiven(shape))) {
    return guess(shape.inner, json, prepared, output, isRespelled)
  }
  if (isPlain(json) && isPlain(prepared) && isPlain(output)) {
    if (shape.kind === "object" && (shape.rest ?? nothing) === nothing) {
      return guessFields(shape, json, prepared, output, isRespelled)
    }
    const member = shape.kind === "union" ? narrowed(shape, prepared) : undefined
    if (member !== undefined && member.kind !== "union") return guess(member, json, prepared, output, isRespelled)
  }
  const item = shape.kind === "list" && shape.items.length === 0 ? shape.rest : undefined
  if (item !== undefined && Array.isArray(json) && Array.isArray(prepared) && Array.isArray(output)) {
    if (json.length !== prepared.length) return undefined
    const items = json.map((it, i) => guess(item, it, prepared[i], output[i], isRespelled))
    return items.includes(undefined) ? undefined : items.every((it, i) => it === json[i]) ? json : items
  }
  return !hasDefaults(shape) && isOnlyRespelled(output, json) ? json : undefined
}

const guessFields = (
  shape: ObjectShape,
  json: PlainObject,
  prepared: PlainObject,
  output: PlainObject,
  isRespelled: boolean
): PlainObject | undefined => {
  const { fields } = shape
  const guessed: PlainObject = {}
  const respelled: Array<string> = []
  let isChanged = false
  for (const key in json) {
    const name = fields.has(key) ? key : namesByLetters(shape).get(lettersOf(key))
    if (name === undefined || (name !== key && prepared[name] === undefined)) {
      isChanged = true
      continue
    }
    if (name !== key) respelled.push(name)
    const part = guess(fields.get(name)!, json[key], prepared[name], output[name], isRespelled || name !== key)
    if (part === undefined) return undefined
    isChanged ||= part !== json[key]
    setOwn(guessed, key, part)
  }
  for (const name of fields.keys()) {
    if (Object.hasOwn(json, name) || respelled.includes(name)) continue
    // The function has made this field, perhaps of a key that seems unread.
    if (prepared[name] !== undefined) return undefined
    const made = ownField(output, name)
    if (made === undefined) continue
    const part = jsonOf(made)
    if (part === undefined) return undefined
    isChanged = true
    setOwn(guessed, name, part)
  }
  return isChanged ? guessed : json
}

/** Gives the JSON to store, or undefined if the separate trials have to find it. `json` is not changed. */
export const completeAtOnce = (halves: Halves, json: unknown, reading: Reading | undefined): Effect.Effect<unknown> => {
  if (reading === undefined) return Effect.undefined
  const { prepared, value } = reading
  const guessed = guess(halves.shape, json, prepared, value, false)
  if (guessed === undefined || guessed === json) return Effect.succeed(guessed)
  return Effect.mapEager(readInHalves(halves, guessed), (it) => {
    // A second guess without changes shows that the function passes each stored default on, even one that is the current time.
    const isRight = it !== undefined && likenessOf(value, it.value, value, "all") === "same" &&
      guess(halves.shape, guessed, it.prepared, it.value, false) === guessed
    return isRight ? guessed : undefined
  })
}
