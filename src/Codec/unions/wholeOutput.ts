/**
 * Tells from a union's output alone that it has dropped nothing.
 */
import * as Predicate from "effect/Predicate"
import { ownField, type PlainObject } from "../plainData.ts"

export const isPlain = (value: object): boolean =>
  Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value))

/** The levels between one union and the next that `hasAllKeys` follows. A value can be deeper than the stack. */
const maxLevels = 32

/** Whether the output is known to have every key of the input, at any depth. */
export const hasAllKeys = (
  input: unknown,
  output: unknown,
  known: ReadonlyMap<object, unknown>,
  level = 0
): boolean => {
  if (input === output || input === undefined) return true
  // `Void` reads anything as undefined, and writes it as null.
  if (Predicate.isNullish(output)) return false
  if (!Predicate.isObjectOrArray(input)) return true
  // The text of any other object may come from a struct that has dropped keys.
  if (!Predicate.isObjectOrArray(output)) return input instanceof Date || input instanceof Uint8Array
  // A nested union may have got a copy that had lost keys already.
  if (known.has(output)) return known.get(output) === input
  return (level < maxLevels && isPlain(input) &&
    Object.keys(input).every((key) =>
      hasAllKeys(Reflect.get(input, key), ownField(output as PlainObject, key), known, level + 1)
    ))
}
