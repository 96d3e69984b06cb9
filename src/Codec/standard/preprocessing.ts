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
import { hasTwin, lettersOf, spellingOf, valueAt } from "./paths.ts"
import { hasDefault } from "./probes.ts"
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

const isLoose = ({ isRecord, rest }: ObjectShape): boolean => !isRecord && rest?.kind === "any"

const namesByLetters = memoize(({ fields }: ObjectShape) => new Map(fields.keys().map((it) => [lettersOf(it), it])))

/**
 * The JSON that is probably the one to store, or undefined if there is no good guess. It is `json` itself only if the schema has
 * used no default, and each key is declared or is seen to arrive. `isRespelled` tells that a key on the way has another spelling.
 */
const guess = (shape: Shape, json: unknown, prepared: unknown, output: unknown, isRespelled: boolean): unknown => {
  if (prepared === undefined) return undefined
  if (json === null) return prepared === null && output === null ? null : undefined
  if (typeof json !== "object") {
    if (shape.kind === "fallback" && shape.isConstant && prepared === json && output === json) return json
    const isUsed = !isRespelled || (prepared === json && hasJson(output, json))
    return isUsed && !mayDefaultScalar(shape) ? json : undefined
  }
  if (shape.kind === "wrapper" || (shape.kind === "default" && !mayReplaceGiven(shape))) {
    return guess(shape.inner, json, prepared, output, isRespelled)
  }
  if (isPlain(json) && isPlain(prepared) && isPlain(output)) {
    if (shape.kind === "object" && ((shape.rest ?? nothing) === nothing || isLoose(shape))) {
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

/** Whether an undeclared key reaches a loose object, which keeps it. */
const isPassedOn = (shape: ObjectShape, key: string, json: PlainObject, prepared: PlainObject): boolean => {
  if (!isLoose(shape)) return false
  const name = Object.hasOwn(prepared, key) ? key : spellingOf(key, Object.keys(prepared))
  return name !== undefined && (name === key || !hasTwin(json, key)) && isOnlyRespelled(prepared[name], json[key])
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
      if (isPassedOn(shape, key, json, prepared)) setOwn(guessed, key, json[key])
      else isChanged = true
      continue
    }
    if (name !== key) {
      // A field vouches for one key only. If the function has left a second one in its place, that is probably unread.
      if (Object.hasOwn(json, name) && Object.hasOwn(prepared, key)) {
        isChanged = true
        continue
      }
      if (Object.hasOwn(json, name) || respelled.includes(name)) return undefined
      // The function has left the key in its place, so the field may hold an equal default of the function's own.
      if (Object.hasOwn(prepared, key) && hasDefault(fields.get(name)!)) return undefined
      respelled.push(name)
    }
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

/** A field that the JSON lacks, and the undeclared key that the function has probably moved there. */
interface Move {
  readonly key: string
  readonly name: string
  readonly value: unknown
}

const movesIn = (shape: Shape, json: unknown, { prepared, value: output }: Reading): ReadonlyArray<Move> => {
  if (shape.kind !== "object" || !isPlain(json) || !isPlain(prepared) || !isPlain(output)) return []
  const moves: Array<Move> = []
  for (const key in json) {
    const value = json[key]
    if (typeof value === "object" || shape.fields.has(key) || namesByLetters(shape).has(lettersOf(key))) continue
    for (const name of shape.fields.keys()) {
      if (prepared[name] !== value || output[name] !== value) continue
      if (spellingOf(name, Object.keys(json)) === undefined) moves.push({ key, name, value })
    }
  }
  return moves
}

/** Whether the field has another value without the key. An equal value alone may be chance. */
const isRead = ({ prepare }: Halves, json: PlainObject, { key, name, value }: Move): Effect.Effect<boolean> => {
  const { [key]: _, ...others } = json
  return Effect.mapEager(read(prepare, others), (it) => it.problem === undefined && valueAt(it.value, [name]) !== value)
}

/** Gives `guessed` with the `moved` keys, if the schema makes the same output of that. */
const confirmed = (halves: Halves, guessed: unknown, output: unknown, moved?: PlainObject): Effect.Effect<unknown> => {
  const stored = moved === undefined ? guessed : { ...moved, ...guessed as PlainObject }
  return Effect.mapEager(readInHalves(halves, stored), (it) => {
    // A second guess without changes shows that the function passes each stored default on, even one that is the current time.
    const isRight = it !== undefined && likenessOf(output, it.value, output, "all") === "same" &&
      guess(halves.shape, guessed, it.prepared, it.value, false) === guessed
    return isRight ? stored : undefined
  })
}

/** Guesses as if the JSON had the fields in place of the moved keys. Both are stored, as after the separate trials. */
const completeMoved = Effect.fnUntracedEager(
  function*(halves: Halves, json: PlainObject, reading: Reading, moves: ReadonlyArray<Move>) {
    const renamed = { ...json }
    const moved: PlainObject = {}
    for (const move of moves) {
      if (!(yield* isRead(halves, json, move))) return undefined
      delete renamed[move.key]
      setOwn(renamed, move.name, move.value)
      setOwn(moved, move.key, move.value)
    }
    const guessed = guess(halves.shape, renamed, reading.prepared, reading.value, false)
    return guessed === undefined ? undefined : yield* confirmed(halves, guessed, reading.value, moved)
  }
)

/** Gives the JSON to store, or undefined if the separate trials have to find it. `json` is not changed. */
export const completeAtOnce = (halves: Halves, json: unknown, reading: Reading | undefined): Effect.Effect<unknown> => {
  if (reading === undefined) return Effect.undefined
  const guessed = guess(halves.shape, json, reading.prepared, reading.value, false)
  if (guessed === json) return Effect.succeed(json)
  if (guessed !== undefined) return confirmed(halves, guessed, reading.value)
  const moves = movesIn(halves.shape, json, reading)
  return moves.length === 0 ? Effect.undefined : completeMoved(halves, json as PlainObject, reading, moves)
}

/**
 * Gives the JSON of the output, if the function passes it on and the schema reads it back. It holds the defaults that have no place in
 * the given JSON, as when the function drops an empty text or makes a list of one item.
 */
export const outputAsInput = (halves: Halves, output: unknown): Effect.Effect<unknown> => {
  const json = jsonOf(output)
  return json === undefined ? Effect.undefined : confirmed(halves, json, output)
}
