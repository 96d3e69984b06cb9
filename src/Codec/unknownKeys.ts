/**
 * Judges a key of a plain object that its Avro record or Protobuf message lacks.
 */
import { isNearMiss } from "../internal/nearestName.ts"
import type { Doubts } from "./doubts.ts"
import { mismatch } from "./mismatch.ts"
import { ownField, type PlainObject } from "./plainData.ts"

/** A service sends the same further keys with every value. But keys may also be data, and have no end. */
const maxRemembered = 100

/** Databases and libraries begin their own keys with a sign, as in `_id` or `$type`. Such a key is no typo of a name without it. */
export const signsOf = (name: string): string => /^[_$@]*/.exec(name)![0]

/** An object may have more keys than its message on purpose. But a misspelt key would send the field's default for its value. */
export const unknownKeyCheckOf = (typeName: string, names: ReadonlyArray<string>, fieldOf = ownField) => {
  const known = new Map<string, { readonly near: ReadonlyArray<string>; readonly warning: string }>()
  return (value: PlainObject, key: string, doubts: Doubts): void => {
    const judged = known.get(key) ?? {
      near: names.filter((name) => signsOf(key) === signsOf(name) && isNearMiss(key, name)),
      warning: `${typeName} has no field ${key}, so that key is not sent`
    }
    if (known.size < maxRemembered) known.set(key, judged)
    const meant = judged.near.find((name) => fieldOf(value, name) === undefined)
    if (meant !== undefined) mismatch(`${typeName} has no field ${key}; write ${meant}, or leave the key out`)
    doubts.warn(judged.warning)
  }
}
