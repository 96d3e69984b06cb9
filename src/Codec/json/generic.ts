/**
 * Reads a JSON message by its Avro definition, so that its values have the types of an Avro message's values.
 *
 * Neither brokers nor producers check JSON against its definition. A value that doesn't fit its type therefore is left
 * unconverted.
 */
import { warnOfIgnoredTypes } from "../avro/ignoredTypes.ts"
import { branchesOf, isDecimal, parseType, type Type } from "../avro/type.ts"
import type { Doubts } from "../doubts.ts"
import { type Budget, sizes } from "../memory/decodeLimit.ts"
import { inField } from "../mismatch.ts"
import { exactNumber, isObject, isWholeNumber, setOwn } from "../plainData.ts"
import type { Versions } from "../registry/topicRules.ts"
import { bytesOfBase64, dateOf, decimalOfText, onlyBranchOf, readTime, shownKey, typeAt } from "./javaForms.ts"
import { digitsOf, JsonNumber, jsonText, parseExactly, spendOnJson } from "./text.ts"

const numberOf = (json: number | JsonNumber, type: Type | undefined): unknown => {
  if (type?.kind === "double" || type?.kind === "float") return typeof json === "number" ? json : Number(json.digits)
  if (type !== undefined && isDecimal(type)) return digitsOf(json)
  if (type?.kind !== "long") return typeof json === "number" ? json : exactNumber(json.digits)
  if (type.as === "Date") return dateOf(readTime(json, type.unit!))
  const digits = digitsOf(json)!
  return isWholeNumber(digits) ? BigInt(digits) : Number(digits)
}

const textOf = (text: string, type: Type | undefined): unknown => {
  if (type === undefined) return text
  if ("decimal" in type) return type.decimal === undefined ? bytesOfBase64(text) ?? text : decimalOfText(text, type)
  if (type.kind === "long" && isWholeNumber(text)) return numberOf(new JsonNumber(text), type)
  if (type.kind === "long" && type.as === "Date" && !Number.isNaN(Date.parse(text))) return new Date(text)
  return (type.kind === "float" || type.kind === "double") && /^(NaN|-?Infinity)$/.test(text) ? Number(text) : text
}

/** Converts JSON to the values of its Avro type. Lists and objects are changed in place. */
const convert = (json: unknown, declared: Type | undefined, budget: Budget): unknown => {
  const type = onlyBranchOf(declared)
  if (typeof json === "string" || typeof json === "number" || json instanceof JsonNumber) {
    const value = typeof json === "string"
      ? textOf(json, type)
      : numberOf(json, type ?? (declared && branchesOf(declared).find(({ kind }) => kind === "long")))
    if (value === json) return value
    budget.spend(value instanceof Uint8Array ? sizes.bytes : value instanceof Date ? sizes.date : sizes.number)
    return value
  }
  if (Array.isArray(json)) {
    const items = type?.kind === "array" ? type.items : undefined
    for (let i = 0; i < json.length; i++) json[i] = convert(json[i], items, budget)
  } else if (isObject(json)) {
    for (const key of Object.keys(json)) {
      try {
        setOwn(json, key, convert(json[key], typeAt(type, key), budget))
      } catch (thrown) {
        throw inField(shownKey(type, key), thrown)
      }
    }
  }
  return json
}

/**
 * Parses a JSON topic's definition. Undefined for the JSON Schema that early clients registered, which brokers still
 * accept.
 */
export const jsonTypeOf = (definition: Uint8Array): Type | undefined => {
  try {
    return parseType(definition)
  } catch {
    return undefined
  }
}

/** The types of those versions that have a JSON definition. */
export const jsonTypesOf = (versions: Versions = []): ReadonlyArray<Type> =>
  versions.flatMap((it) => (it?.type === "JSON" ? jsonTypeOf(it.data) : undefined) ?? [])

export const jsonReaderOf = (
  definition: Uint8Array,
  doubts: Doubts
): (bytes: Uint8Array, budget: Budget) => unknown => {
  const type = jsonTypeOf(definition)
  if (type !== undefined) warnOfIgnoredTypes(type, doubts)
  return (bytes, budget) => {
    spendOnJson(budget, bytes)
    return convert(parseExactly(jsonText.decode(bytes), budget), type, budget)
  }
}
