/**
 * The JSON form of a single value. `JSON.stringify` alone would turn a NaN into null and a Map into `{}`, and a lenient schema would
 * accept those.
 */
import { isObjectOrArray } from "effect/Predicate"
import { maxDepth } from "../../mismatch.ts"
import { classOf, isJsonScalar } from "../json.ts"
import { fieldsNamed } from "../shapes/shape.ts"
import type { Part, Place, Send } from "./part.ts"
import { unwritable } from "./refusals.ts"

const formOf = (given: unknown, place: Place): unknown => {
  if (typeof given === "bigint") {
    place.send.hasText = true
    return String(given)
  }
  if (!isObjectOrArray(given) || Array.isArray(given)) return given
  if (ArrayBuffer.isView(given)) throw unwritable(place, "JSON has no bytes; use base64 text")
  if (typeof given.toJSON !== "function") return given
  const form: unknown = given.toJSON()
  if (classOf(given) === "Date") {
    if (form === null) throw unwritable(place, "the Date is invalid")
    place.send.hasText = true
  }
  if (form === undefined) throw unwritable(place, "its toJSON gives undefined; use null")
  return form === given ? form : formOf(form, place)
}

/** The same place, with another value. */
export const replaced = (part: Part, given: unknown): Part => ({ ...part, given, value: formOf(given, part) })

const partAt = (send: Send, parent: Part | undefined, key: Part["key"], given: unknown): Part => {
  const part = {
    send,
    parent,
    key,
    depth: parent === undefined ? 0 : parent.depth + 1,
    given,
    value: given,
    functionGets: parent?.functionGets,
    receiver: undefined,
    staysEmpty: false,
    sides: parent?.sides && fieldsNamed(parent.sides, String(key)),
    warnings: parent?.warnings ?? []
  }
  if (part.depth > maxDepth) throw unwritable(part, "the nesting is too deep, or has no end", true)
  part.value = formOf(given, part)
  return part
}

export const wholeOf = (send: Send): Part => partAt(send, undefined, undefined, send.value)

export const partIn = (holder: Part, key: string | number, given: unknown): Part =>
  partAt(holder.send, holder, key, given)

/** Whether JSON has a scalar in place of the given value, such as the text of a `Date`. */
export const isConverted = ({ given, value }: Part): boolean => !Object.is(given, value) && !isObjectOrArray(value)

/** The JSON of a part that is neither an object nor a list. */
export const writeScalar = (part: Part): unknown => {
  const { value } = part
  // The text has 0 for -0, so the schema must see that too.
  if (isJsonScalar(value) || value === undefined) return value === 0 ? 0 : value
  throw unwritable(part, typeof value === "number" ? "JSON has only finite numbers" : `JSON has no ${typeof value}`)
}
