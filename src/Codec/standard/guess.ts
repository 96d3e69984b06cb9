/**
 * Guesses the JSON to store for a preprocessor, from what its function has made of the value. Nothing here runs a schema's
 * functions, and `preprocessing.ts` confirms each guess that changes the JSON.
 *
 * If the function's result has just the fields that the JSON has, the JSON's other keys are probably unread, and the output's other
 * fields are defaults.
 */
import { memoize } from "../effectSchema/members.ts"
import { ownField, type PlainObject, setOwn } from "../plainData.ts"
import { isNeeded } from "./absence.ts"
import type { Halves } from "./halves.ts"
import { hasJson, isPlain, jsonOf } from "./json.ts"
import { candidatesOf } from "./memberChoice.ts"
import { isOnlyRespelled } from "./openKeys.ts"
import { hasTwin, lettersOf, spellingOf } from "./paths.ts"
import { hasDefault } from "./probes.ts"
import { isClosed, narrowed, type ObjectShape, type Shape, shapesIn, type UnionShape } from "./shape.ts"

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

/** The field that a key stands for, perhaps in another spelling. */
export const nameOf = (shape: ObjectShape, key: string): string | undefined =>
  shape.fields.has(key) ? key : namesByLetters(shape).get(lettersOf(key))

const mayGive = (member: Shape, output: PlainObject): boolean =>
  member.kind !== "object" || !isClosed(member) ||
  Object.keys(output).every((name) => member.fields.has(name))

/** The member that has made the output, if the keys rule out all others. */
const memberOf = (union: UnionShape, prepared: PlainObject, output: PlainObject): Shape | undefined => {
  const members = candidatesOf(union.members, prepared).filter((it) => mayGive(it, output))
  return members.length === 1 ? members[0] : undefined
}

/**
 * Why a key on the way has to be seen to arrive. Either it has another spelling than its field, or the field declares it only
 * indirectly: in a member that no tag names, or behind several stages. Any other key is stored even if the function replaces its value.
 */
type Doubt = "spelling" | "indirect" | undefined

export const doubtOf = ({ prepare }: Halves): Doubt => prepare.length > 1 ? "indirect" : undefined

/** A field that the JSON lacks, and the undeclared key that the function has probably moved there. */
export interface Move {
  readonly key: string
  readonly name: string
  readonly field: Shape
}

/**
 * The JSON that is probably the one to store, or undefined if there is no good guess. It is `json` itself only if the schema has
 * used no default, and each key is declared or is seen to arrive.
 * `moves` is given only for the top of the value. The keys in it are kept, and those that seem moved are added to it.
 */
export const guess = (
  shape: Shape,
  json: unknown,
  prepared: unknown,
  output: unknown,
  doubt: Doubt,
  moves?: Array<Move>
): unknown => {
  if (prepared === undefined) return undefined
  if (json === null) return prepared === null && output === null ? null : undefined
  if (typeof json !== "object") {
    if (shape.kind === "fallback" && shape.isConstant && prepared === json && output === json) return json
    const isUsed = doubt === undefined ||
      (prepared === json && (hasJson(output, json) || (doubt === "indirect" && isNeeded(shape))))
    return isUsed && !mayDefaultScalar(shape) ? json : undefined
  }
  if (shape.kind === "wrapper" || (shape.kind === "default" && !mayReplaceGiven(shape))) {
    return guess(shape.inner, json, prepared, output, doubt, moves)
  }
  if (isPlain(json) && isPlain(prepared) && isPlain(output)) {
    if (shape.kind === "object" && (isClosed(shape) || isLoose(shape))) {
      return guessFields(shape, json, prepared, output, doubt, moves)
    }
    const tagged = shape.kind === "union" ? narrowed(shape, prepared) : undefined
    const member = tagged?.kind === "union" ? memberOf(tagged, prepared, output) : tagged
    if (member !== undefined) {
      return guess(member, json, prepared, output, member === tagged ? doubt : doubt ?? "indirect", moves)
    }
  }
  const item = shape.kind === "list" && shape.items.length === 0 ? shape.rest : undefined
  if (item !== undefined && Array.isArray(json) && Array.isArray(prepared) && Array.isArray(output)) {
    if (json.length !== prepared.length) return undefined
    const items = json.map((it, i) => guess(item, it, prepared[i], output[i], doubt))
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

/** The only undeclared key that has this text, number or boolean. */
const sourceOf = (shape: ObjectShape, json: PlainObject, value: unknown): string | undefined => {
  let source: string | undefined
  for (const key in json) {
    if (json[key] !== value || nameOf(shape, key) !== undefined) continue
    if (source !== undefined) return undefined
    source = key
  }
  return typeof value === "object" ? undefined : source
}

/** A copy of the fields before `end`, or of all. */
const fieldsBefore = (json: PlainObject, end?: string): PlainObject => {
  const fields: PlainObject = {}
  for (const key in json) {
    if (key === end) break
    setOwn(fields, key, json[key])
  }
  return fields
}

const guessFields = (
  shape: ObjectShape,
  json: PlainObject,
  prepared: PlainObject,
  output: PlainObject,
  doubt: Doubt,
  moves?: Array<Move>
): PlainObject | undefined => {
  const { fields } = shape
  // Most objects stay as they are, so the copy begins at the first change.
  let guessed: PlainObject | undefined
  const respelled: Array<string> = []
  let given = 0
  for (const key in json) {
    const name = nameOf(shape, key)
    const value = json[key]
    let part: unknown
    if (name === undefined || (name !== key && prepared[name] === undefined)) {
      if (isPassedOn(shape, key, json, prepared) || moves?.some((it) => it.key === key)) part = value
    } else if (name !== key && Object.hasOwn(json, name)) {
      // A field vouches for one key only. If the function has left a second one in its place, that is probably unread.
      if (!Object.hasOwn(prepared, key)) return undefined
    } else {
      const field = fields.get(name)!
      if (name !== key) {
        // If the function has left the key in its place, the field may hold an equal default of the function's own.
        if (respelled.includes(name) || (Object.hasOwn(prepared, key) && hasDefault(field))) return undefined
        respelled.push(name)
      }
      part = guess(field, value, prepared[name], output[name], name === key ? doubt : "spelling")
      if (part === undefined) return undefined
      given++
    }
    if (part !== value) guessed ??= fieldsBefore(json, key)
    if (guessed !== undefined && part !== undefined) setOwn(guessed, key, part)
  }
  if (given === fields.size) return guessed ?? json
  for (const name of fields.keys()) {
    if (Object.hasOwn(json, name) || respelled.includes(name)) continue
    const made = ownField(output, name)
    if (prepared[name] !== undefined) {
      // The function has made this field, perhaps of a key that seems unread. Both are stored, as after the separate trials.
      const key = moves !== undefined && made === prepared[name] ? sourceOf(shape, json, made) : undefined
      const field = fields.get(name)!
      if (key === undefined || guess(field, made, made, made, undefined) === undefined) return undefined
      moves?.push({ key, name, field })
      setOwn(guessed ??= fieldsBefore(json), key, made)
    }
    if (made === undefined) continue
    const part = jsonOf(made)
    if (part === undefined) return undefined
    setOwn(guessed ??= fieldsBefore(json), name, part)
  }
  return guessed ?? json
}
