/** Copies a sender's value for a run of a schema, which may change its argument. The value may hold anything, even itself. */
import { isObjectOrArray } from "effect/Predicate"
import { type PlainObject, setOwn } from "../../plainData.ts"
import { classOf, isInstance, isPlain } from "../json.ts"

type Copy = (value: unknown, copies: Map<unknown, unknown>) => unknown

/** An instance with the same class and fields. Private fields can't be copied, so its getters and methods run on the original. */
const standInFor = (instance: PlainObject, copyPart: (part: unknown) => unknown): PlainObject => {
  const copy = Object.setPrototypeOf({ ...instance }, Object.getPrototypeOf(instance))
  for (let holder = instance; Object.getPrototypeOf(holder) !== null; holder = Object.getPrototypeOf(holder)) {
    for (const key of Object.getOwnPropertyNames(holder)) {
      if (key === "constructor" || Object.hasOwn(copy, key)) continue
      const get = (member = instance[key]) => typeof member === "function" ? member.bind(instance) : copyPart(member)
      Object.defineProperty(copy, key, { configurable: true, get, set: () => {} })
    }
  }
  return copy
}

const copyHolder = (holder: PlainObject, copyPart: Copy, copies: Map<unknown, unknown>): PlainObject => {
  const copy = Array.isArray(holder)
    ? [...holder] as unknown as PlainObject
    : isPlain(holder)
    ? { ...holder }
    : standInFor(holder, (part) => copyPart(part, copies))
  copies.set(holder, copy)
  for (const key of Object.keys(copy)) setOwn(copy, key, copyPart(copy[key], copies))
  return copy
}

/** An instance that is built in or has a `toJSON` keeps its content to itself, so it is not copied. */
const isOpaque = (value: object): boolean => isInstance(value) && (classOf(value) !== "Object" || "toJSON" in value)

export const copyGiven = (value: unknown, copies = new Map<unknown, unknown>()): unknown => {
  if (!isObjectOrArray(value)) return value
  if (isOpaque(value)) return value.constructor === Date ? new Date(Number(value)) : value
  return copies.get(value) ?? copyHolder(value as PlainObject, copyGiven, copies)
}

/** A part may be undeclared, so its `toJSON` must not fail the send. */
const formOf = (value: PlainObject): unknown => {
  try {
    return typeof value.toJSON === "function" && !Array.isArray(value) ? value.toJSON() : value
  } catch {
    return value
  }
}

/** The copy has the result of each `toJSON`, the text of each `bigint`, and no `undefined` field. What JSON lacks stays as it is. */
export const copyAsJson = (value: unknown, copies = new Map<unknown, unknown>()): unknown => {
  if (!isObjectOrArray(value)) return typeof value === "bigint" ? String(value) : value
  if (copies.has(value)) return copies.get(value)
  const form = formOf(value as PlainObject)
  if (form !== value) {
    // The first entry ends a circle of objects whose `toJSON` makes a new result at each call.
    copies.set(value, value).set(value, copyAsJson(form, copies))
    return copies.get(value)
  }
  if (isOpaque(value)) return value
  const copy = copyHolder(value as PlainObject, copyAsJson, copies)
  for (const key of Object.keys(copy)) if (copy[key] === undefined) delete copy[key]
  return copy
}
