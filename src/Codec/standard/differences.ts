/**
 * Compares two outputs of a Standard Schema. An instance may have private fields, so two outputs can be neither known to differ
 * nor known to be the same.
 */
import { isObjectOrArray } from "effect/Predicate"
import { ownField, type PlainObject } from "../plainData.ts"
import { contentOf, evidenceOf } from "./instances.ts"
import { isPlain, tagOf } from "./json.ts"
import type { Keys } from "./paths.ts"

export interface Difference {
  readonly keys: Keys
  readonly left: unknown
  readonly right: unknown
}

/**
 * The innermost parts in which two outputs are known to differ. An instance equals a plain object with its fields, and `open` gives the
 * data by which two instances are compared.
 */
export const differencesOf = (first: unknown, second: unknown, open = contentOf): ReadonlyArray<Difference> => {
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
    const [a, b] = isPlain(left) || isPlain(right) ? [left, right] : [open(left), open(right)]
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

/** Like `Reflect.ownKeys`, which takes several times as long. A symbol is typed as a name, so that it can index an object. */
const ownKeysOf = (value: object): ReadonlyArray<string> => {
  const names = Object.getOwnPropertyNames(value)
  const symbols: ReadonlyArray<PropertyKey> = Object.getOwnPropertySymbols(value)
  return symbols.length === 0 ? names : names.concat(symbols as ReadonlyArray<string>)
}

export type Likeness = "same" | "different" | "unknown"

/**
 * Compares two outputs. Instances are compared by their `toJSON` or their fields, and those with neither are never known to be
 * equal. Nor are those with a private field that they don't show. `again` is a later output for the input of `first`. Where it differs
 * from `first`, as with a time or a random id, `second` may differ too, but not be absent.
 *
 * With `"all"`, instances also differ by the fields that their `toJSON` leaves out. That suits only outputs that were made in the
 * same way, because an instance that was read back from its JSON may keep the same value in other fields.
 */
export const likenessOf = (
  first: unknown,
  second: unknown,
  again: unknown = first,
  fields: "shown" | "all" = "shown"
): Likeness => {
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
    const fitsAt = (key: PropertyKey, left: unknown, right: unknown) =>
      Object.is(left, right) || fits(left, right, later === a ? left : Reflect.get(Object(later), key))
    if (Array.isArray(a) && Array.isArray(b)) {
      return a.length === b.length && a.every((item, i) => fitsAt(i, item, b[i]))
    }
    if (isPlain(a) && isPlain(b)) {
      const [keys, others] = [ownKeysOf(a), ownKeysOf(b)]
      return keys.every((key, i) => fitsAt(key, a[key], key === others[i] ? b[key] : ownField(b, key))) &&
        others.every((key, i) => key === keys[i] || Object.hasOwn(a, key) || fitsAt(key, undefined, b[key]))
    }
    if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false
    // The text of a Date is slow to make.
    if (a instanceof Date && a.getTime() === (b as unknown as Date).getTime()) return true
    const { isSummary, mayHideMore, shown } = evidenceOf(a)
    if (mayHideMore) isUnknown = true
    if (!fits(shown, evidenceOf(b).shown, later === a ? shown : evidenceOf(Object(later)).shown)) return false
    if (fields === "shown" || !isSummary) return true
    // A field that can't be compared, such as a function, casts no doubt on an equal `toJSON`.
    const wasUnknown = isUnknown
    const haveSameFields = fits({ ...a }, { ...b }, later)
    isUnknown = wasUnknown
    return haveSameFields
  }
  return !fits(first, second, again) ? "different" : isUnknown ? "unknown" : "same"
}
