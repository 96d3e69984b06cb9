/**
 * Compares two outputs of a Standard Schema. An instance may have private fields, so two outputs can be neither known to differ
 * nor known to be the same.
 */
import { isObjectOrArray } from "effect/Predicate"
import { ownField, type PlainObject } from "../plainData.ts"
import { isPlain, tagOf } from "./json.ts"
import type { Keys } from "./paths.ts"

export interface Difference {
  readonly keys: Keys
  readonly left: unknown
  readonly right: unknown
}

/** The data that an object shows. A class's `toJSON` reads its private fields, and leaves out its caches. */
const contentOf = (value: object): unknown => {
  if (isPlain(value) || Array.isArray(value)) return value
  if (["Set", "Map"].includes(tagOf(value))) return [...value as Iterable<unknown>]
  try {
    return "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON() : value
  } catch {
    return value
  }
}

/** The innermost parts in which two outputs are known to differ. An instance equals a plain object with its fields. */
export const differencesOf = (first: unknown, second: unknown): ReadonlyArray<Difference> => {
  const found: Array<Difference> = []
  // A transform can make an output that contains itself.
  const seen = new Map<object, object>()
  const visit = (left: unknown, right: unknown, keys: Keys): void => {
    if (Object.is(left, right)) return
    if (!isObjectOrArray(left) || !isObjectOrArray(right) || tagOf(left) !== tagOf(right)) {
      return void found.push({ keys, left, right })
    }
    if (seen.get(left) === right) return
    seen.set(left, right)
    const [a, b] = isPlain(left) || isPlain(right) ? [left, right] : [contentOf(left), contentOf(right)]
    if (!isObjectOrArray(a) || !isObjectOrArray(b)) {
      if (!Object.is(a, b)) found.push({ keys, left, right })
      return
    }
    if (Array.isArray(a) && Array.isArray(b)) {
      if (a.length !== b.length) return void found.push({ keys, left, right })
      return a.forEach((item, i) => visit(item, b[i], [...keys, i]))
    }
    for (const key of Object.keys({ ...a, ...b })) {
      visit(ownField(a as PlainObject, key), ownField(b as PlainObject, key), [...keys, key])
    }
  }
  visit(first, second, [])
  return found
}

/** What shows the content of an object. An instance with neither fields nor `toJSON` has nothing. */
const evidenceOf = (value: object): unknown => {
  const tag = tagOf(value)
  if (tag === "RegExp") return String(value)
  if (tag === "Error") return { ...value, message: (value as Error).message }
  const content = contentOf(value)
  if (content !== value) return [content]
  return ArrayBuffer.isView(value) || Object.keys(value).length > 0 ? { ...value } : undefined
}

export type Likeness = "same" | "different" | "unknown"

/**
 * Compares two outputs. Instances are compared by their `toJSON` or their fields, and those with neither are never known to be
 * equal. `again` is a later output for the input of `first`. Where it differs from `first`, as with a time or a random id, `second`
 * may differ too, but not be absent.
 */
export const likenessOf = (first: unknown, second: unknown, again: unknown = first): Likeness => {
  if (Object.is(first, second)) return "same"
  let isUnknown = false
  const seen = new Map<object, object>()
  const fits = (a: unknown, b: unknown, later: unknown): boolean => {
    if (Object.is(a, b)) return true
    // A closure may hold anything.
    if (typeof a === "function" && typeof b === "function") return isUnknown = true
    if (!isObjectOrArray(a) || !isObjectOrArray(b)) {
      return !Object.is(a, later) && !isObjectOrArray(a) && (b !== undefined || later === undefined)
    }
    if (seen.get(a) === b) return true
    seen.set(a, b)
    const laterAt = (key: string | number) => Reflect.get(Object(later), key)
    if (Array.isArray(a) && Array.isArray(b)) {
      return a.length === b.length && a.every((item, i) => fits(item, b[i], laterAt(i)))
    }
    if (isPlain(a) && isPlain(b)) {
      return Object.keys({ ...a, ...b }).every((key) => fits(ownField(a, key), ownField(b, key), laterAt(key)))
    }
    if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false
    const shown = evidenceOf(a)
    if (shown === undefined) return isUnknown = true
    return fits(shown, evidenceOf(b), later === a ? shown : evidenceOf(Object(later)))
  }
  return !fits(first, second, again) ? "different" : isUnknown ? "unknown" : "same"
}
