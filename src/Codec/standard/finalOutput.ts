/**
 * Tells whether a guess still holds after the functions that follow a preprocessor's object. They may drop a field, which makes its key
 * needless, or fill one in, which is a default. In doubt the answer is no, and the separate trials decide.
 */
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { type PlainObject, setOwn } from "../plainData.ts"
import { isNeeded, isRequired } from "./absence.ts"
import { isAdded } from "./defaults.ts"
import { likenessOf } from "./differences.ts"
import { type Move, nameOf } from "./guess.ts"
import { hasJson, isPlain } from "./json.ts"
import { isOnlyRespelled } from "./openKeys.ts"
import { partAt, spellingOf } from "./paths.ts"
import { coreOf, isClosed, type ObjectShape, partOf, type Shape, viewOf } from "./shape.ts"

/**
 * Whether the functions after the schema give no reason to store other JSON. They do if they drop an optional field that was
 * respelled, or change a record or a field of any type, because a key may then be needless. They also do if they fill in an absent
 * or empty field, which is a default.
 */
export const suitsEnd = (shape: Shape | undefined, json: unknown, end: unknown): boolean => {
  if (shape === undefined || !isObjectOrArray(json)) return shape !== undefined
  const view = viewOf(shape, json)
  const endAt = (key: string | number) => partAt(end, key)
  if (Array.isArray(json)) return json.every((it, i) => suitsEnd(partOf(view, i), it, endAt(i)))
  if (view.kind !== "object" || !isClosed(view)) return hasJson(end, json)
  const given: Array<string> = []
  for (const key in json) {
    const name = nameOf(view, key)
    // This is a moved key, whose field is needed.
    if (name === undefined) continue
    const [field, part] = [view.fields.get(name)!, json[key]]
    if (name !== key && !isNeeded(field) && !isOnlyRespelled(endAt(name), part)) return false
    if (isAdded(part, endAt(name)) || !suitsEnd(field, part, endAt(name))) return false
    given.push(name)
  }
  for (const name of view.fields.keys()) if (endAt(name) !== undefined && !given.includes(name)) return false
  return true
}

/** Keeps the parts of `made` that the JSON has given, since the last functions may change them. An instance stays itself. */
export const snapshotOf = (made: unknown, json: unknown): unknown => {
  if (Array.isArray(made) && Array.isArray(json)) return made.map((it, i) => snapshotOf(it, json[i]))
  if (!isPlain(made) || !isPlain(json)) return made
  const copy = { ...made }
  for (const key in json) {
    const name = typeof json[key] === "object" ? spellingOf(key, Object.keys(made)) : undefined
    if (name !== undefined) setOwn(copy, name, snapshotOf(made[name], json[key]))
  }
  return copy
}

/**
 * A field in the end result, perhaps under a new key: within an envelope, or renamed. Only a text or an object is recognized under
 * another name, because a number or a boolean is too often equal by chance.
 */
const fieldIn = (end: unknown, made: unknown, name: string): unknown => {
  const own = partAt(end, name)
  if (own !== undefined || !isObjectOrArray(end)) return own
  const before = partAt(made, name)
  const isDistinct = before !== "" && (typeof before === "string" || isObjectOrArray(before))
  for (const key in end) {
    if (partAt(made, key) !== undefined) continue
    const part = partAt(end, key)
    if (isDistinct && likenessOf(before, part) === "same") return part
    if (partAt(part, name) !== undefined) return partAt(part, name)
  }
  return undefined
}

/** The fields that may be absent, or may hold keys that may be. */
const omissibleIn = memoize(({ fields }: ObjectShape) =>
  [...fields].filter(([, it]) => !isRequired(it) || coreOf(it).kind !== "scalar")
)

/** Whether the end result shows each given field that could be left out. `made` is what the last functions got. */
export const showsGiven = (shape: Shape | undefined, json: unknown, made: unknown, end: unknown): boolean => {
  if (shape === undefined || !isObjectOrArray(json)) return true
  const view = viewOf(shape, json)
  if (Array.isArray(json)) {
    return json.every((it, i) => showsGiven(partOf(view, i), it, partAt(made, i), partAt(end, i)))
  }
  if (view.kind !== "object") return true
  for (const [name, field] of omissibleIn(view)) {
    const [before, after] = [partAt(made, name), fieldIn(end, made, name)]
    const isSame = before !== undefined && after === before
    if (isSame && typeof before !== "object") continue
    const key = Object.hasOwn(json, name) ? name : spellingOf(name, Object.keys(json))
    if (key === undefined) continue
    const part = partAt(json, key)
    const isShown = isObjectOrArray(part)
      ? (isRequired(field) || isObjectOrArray(after)) && showsGiven(field, part, before, after)
      : isSame || isRequired(field)
    if (!isShown) return false
  }
  return true
}

export const showsMoved = ({ field, key, name }: Move, json: PlainObject, end: unknown): boolean =>
  isRequired(field) || partAt(end, name) === json[key]
