/**
 * Turns the text of a `Date` or a `bigint` back into that value, where a schema accepts nothing else.
 *
 * Only a message that the schema would otherwise refuse is changed. So the text stays for a preprocessor, within a fallback, and if
 * another member of a union may accept it.
 */
import { isObjectOrArray } from "effect/Predicate"
import { type PlainObject, setOwn } from "../plainData.ts"
import { candidatesOf } from "./shapes/candidates.ts"
import { anything, pathsWithin, restFor, type Shape } from "./shapes/shape.ts"
import { isStoredAsText, valueOfText } from "./textForms.ts"

export const needsRestoring = (root: Shape): boolean =>
  pathsWithin(root).keys().some((it) => it.kind === "scalar" && isStoredAsText(it))

/** The shape that decides whether a text, an object or a list is refused. Unlike `coreOf`, it stops at a fallback. */
const judgeOf = (shape: Shape): Shape => "inner" in shape && shape.kind !== "fallback" ? judgeOf(shape.inner) : shape

/** The value for which a shape takes a text, if it refuses the text itself. */
export const restoredText = (given: Shape, text: string): Date | bigint | undefined => {
  const shape = judgeOf(given)
  if (shape.kind === "scalar") return valueOfText(shape, text)
  if (!("members" in shape)) return undefined
  const members = shape.kind === "union" ? candidatesOf(shape, text) : shape.members
  const values = members.map((it) => restoredText(it, text))
  return shape.kind === "union" && values.includes(undefined) ? undefined : values.find((it) => it !== undefined)
}

/** Leaves only the members that may accept `holder`, so that all its keys share that work. */
const narrowed = (given: Shape, holder: object): Shape => {
  const shape = judgeOf(given)
  if (!("members" in shape)) return shape
  const members = shape.kind === "union" ? candidatesOf(shape, holder) : shape.members
  return joined(shape.kind, members.map((it) => narrowed(it, holder)))
}

/** Each member occurs once, because those of a recursive union would otherwise multiply at each level. */
const joined = (kind: "union" | "intersection", parts: ReadonlyArray<Shape>): Shape => {
  const members = [...new Set(parts.map(judgeOf).flatMap((it) => it.kind === kind ? it.members : [it]))]
  return members.length < 2 ? members[0] ?? anything : { kind, schema: anything.schema, members, isOrdered: true }
}

const shapeAt = (shape: Shape, key: string): Shape => {
  if ("members" in shape) return joined(shape.kind, shape.members.map((it) => shapeAt(it, key)))
  const part = shape.kind === "object"
    ? shape.fields().get(key) ?? restFor(shape, key)
    : shape.kind === "list"
    ? shape.items[Number(key)] ?? shape.others
    : anything
  return typeof part === "object" ? part : anything
}

/** It changes its argument. */
export const restore = (shape: Shape, json: unknown): unknown => {
  if (shape.kind === "open") return json
  if (typeof json === "string") return restoredText(shape, json) ?? json
  if (!isObjectOrArray(json)) return json
  const [holder, parts] = [narrowed(shape, json), json as PlainObject]
  for (const key of Object.keys(parts)) {
    const part = restore(shapeAt(holder, key), parts[key])
    if (part !== parts[key]) setOwn(parts, key, part)
  }
  return json
}
