/**
 * Checks a message of @bufbuild/protobuf, whose encoder trusts its types. It writes an object as the text `[object Object]` and `"false"`
 * as true, and other typed arrays than a `Uint8Array` as a message that nobody can read. It checks integers and floats itself.
 */
import type { DescField, DescMessage } from "@bufbuild/protobuf"
import { isUint8Array } from "node:util/types"
import { memoize } from "../effectSchema/members.ts"
import { inField, mismatch } from "../mismatch.ts"
import { hasFields, type PlainObject } from "../plainData.ts"
import { fieldTypes } from "./descriptors.ts"

type Check = (value: unknown) => unknown

/** `FeatureSet.FieldPresence.IMPLICIT`. The library is optional, so only its types are imported. */
const implicitPresence = 2

const isNumberText = (value: unknown): boolean =>
  typeof value === "string" && value.trim() !== "" && !Number.isNaN(Number(value))

/** A conversion that loses nothing is allowed, because database drivers give numbers as text, and booleans as numbers. */
const scalarChecks: Readonly<Record<string, Check | undefined>> = {
  bytes: (value) => isUint8Array(value) || mismatch("expected a Uint8Array"),
  string: (value) =>
    typeof value === "string" || typeof value === "number" || typeof value === "bigint" ||
    mismatch("expected a string"),
  bool: (value) => typeof value === "boolean" || value === 0 || value === 1 || mismatch("expected a boolean"),
  double: (value) => typeof value === "number" || isNumberText(value) || mismatch("expected a number")
}

const itemCheckOf = ({ message, scalar }: DescField): Check | undefined => {
  if (message === undefined) return scalar === undefined ? undefined : scalarChecks[fieldTypes[scalar - 1]]
  // A wrapper such as `StringValue` may stand as its value, and a `Struct` as JSON.
  const isWrapper = message.file.name === "google/protobuf/wrappers"
  const ofOther = isWrapper ? itemCheckOf(message.fields[0]) : undefined
  let ofMessage: Check | undefined
  return (value) =>
    (value as PlainObject | undefined)?.$typeName === message.typeName
      ? (ofMessage ??= messageCheckOf(message))(value)
      : ofOther?.(value)
}

const fieldCheckOf = (field: DescField): Check | undefined => {
  const check = itemCheckOf(field)
  if (field.fieldKind === "list") {
    return (list) => {
      if (!Array.isArray(list)) return mismatch("expected an array")
      if (check !== undefined) { for (const item of list) check(item) }
    }
  }
  if (field.fieldKind !== "map") return check
  return (map) => {
    if (!hasFields(map)) return mismatch("expected a plain object for the map")
    if (check !== undefined) { for (const key in map) check(map[key]) }
  }
}

/** @internal The check throws a `Mismatch`. */
export const messageCheckOf: (type: DescMessage) => Check = memoize((type: DescMessage): Check => {
  const fields = type.fields.flatMap((field) => {
    const check = fieldCheckOf(field)
    // The library writes `undefined` as a value, unless the field can be absent.
    const isImplicit = field.presence === implicitPresence
    return check === undefined ? [] : { check, isImplicit, name: field.localName, oneof: field.oneof?.localName }
  })
  return (message) => {
    let i = 0
    try {
      for (; i < fields.length; i++) {
        const { check, isImplicit, name, oneof } = fields[i]
        const value = (message as PlainObject)[oneof ?? name]
        if (oneof === undefined) {
          if (value !== undefined || isImplicit) check(value)
        } else if ((value as PlainObject).case === name) check((value as PlainObject).value)
      }
    } catch (thrown) {
      throw inField(fields[i].name, thrown)
    }
  }
})
