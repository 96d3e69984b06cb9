/**
 * Gives a Standard Schema's input the keys of its output.
 *
 * The bare input would publish the keys that the schema drops, such as a password in a database row. It would also leave a
 * default, such as a random id, to each consumer anew. A transform can look the same as these, so the caller validates the
 * result, and keeps it only if the output stays the same.
 */
import { isDeepStrictEqual } from "node:util"
import { ownField, type PlainObject, setOwn } from "../plainData.ts"
import { tagOf } from "./json.ts"

const isPlain = (value: unknown): value is PlainObject => {
  if (typeof value !== "object" || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Which differences between an input and its output to carry over. */
export interface Rules {
  /** Whether to add a key that only the output has. */
  readonly fills: (key: string) => boolean
  /** Whether to keep a key that only the input has. */
  readonly keeps: (key: string) => boolean
}

/** Returns `input` itself if nothing changes at any level. */
export const completed = (input: unknown, output: unknown, rules: Rules): unknown => {
  if (input === output) return input
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length) {
    const items = input.map((item, i) => completed(item, output[i], rules))
    return items.every((item, i) => item === input[i]) ? input : items
  }
  if (!isPlain(input) || !isPlain(output)) return input
  const fields: PlainObject = {}
  let isChanged = false
  for (const key of Object.keys({ ...output, ...input })) {
    const [given, read] = [ownField(input, key), ownField(output, key)]
    const part = given === undefined
      ? rules.fills(key) ? read : undefined
      : read === undefined
      ? rules.keeps(key) ? given : undefined
      : completed(given, read, rules)
    if (part !== undefined) setOwn(fields, key, part)
    isChanged ||= part !== given
  }
  return isChanged ? fields : input
}

const transparent = new Set(["Date", "URL", "Uint8Array", "Set", "Map"])

/**
 * Whether two outputs are known to be equal. Instances of other classes never are, because they may have private fields. `again`
 * is a later output for the input of `a`. Where it differs from `a`, as with a time or a random id, `b` may differ too.
 */
export const isSame = (a: unknown, b: unknown, again: unknown = a): boolean => {
  if (Object.is(a, b)) return true
  const partOf = (key: string | number) => Reflect.get(Object(again), key)
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, i) => isSame(item, b[i], partOf(i)))
  }
  if (isPlain(a) && isPlain(b)) {
    return Object.keys({ ...a, ...b }).every((key) => isSame(ownField(a, key), ownField(b, key), partOf(key)))
  }
  const isComparable = Object(a) !== a || transparent.has(tagOf(a))
  return isComparable && (isDeepStrictEqual(a, b) || !isDeepStrictEqual(a, again))
}
