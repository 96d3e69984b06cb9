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

/** Returns `input` itself if it has the keys of `output` at every level. */
export const completed = (input: unknown, output: unknown): unknown => {
  if (input === output) return input
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length) {
    const items = input.map((item, i) => completed(item, output[i]))
    return items.every((item, i) => item === input[i]) ? input : items
  }
  if (!isPlain(input) || !isPlain(output)) return input
  const fields: PlainObject = {}
  let isChanged = false
  let count = 0
  for (const key of Object.keys(output)) {
    const given = ownField(input, key)
    const part = given === undefined ? output[key] : completed(given, output[key])
    if (part === undefined) continue
    setOwn(fields, key, part)
    isChanged ||= part !== given
    count++
  }
  return isChanged || count !== Object.keys(input).length ? fields : input
}

const transparent = new Set(["Date", "URL", "Uint8Array", "Set", "Map"])

/** Whether two outputs are known to be equal. Instances of other classes never are, because they may have private fields. */
export const isSame = (a: unknown, b: unknown): boolean => {
  if (Object.is(a, b)) return true
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, i) => isSame(item, b[i]))
  if (!isPlain(a) || !isPlain(b)) return transparent.has(tagOf(a)) && isDeepStrictEqual(a, b)
  return Object.keys({ ...a, ...b }).every((key) => isSame(ownField(a, key), ownField(b, key)))
}
