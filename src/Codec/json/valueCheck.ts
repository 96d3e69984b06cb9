/**
 * Refuses a value of a JSON message that Java would read as another one. Brokers don't validate messages, and Java cuts off a
 * fraction, takes 0 for a missing number, or throws.
 */
import { type Readers, valueChecksOf } from "../avro/javaClasses.ts"
import { decimalPattern } from "../avro/logicalTypes.ts"
import { type Field, partsOf, type Type } from "../avro/type.ts"
import { isWhole } from "../effectSchema/members.ts"
import type { Field as ShapeField, Shape } from "../generated/shape.ts"
import { inField, mismatch } from "../mismatch.ts"
import { exactNumber, isWholeNumber, type PlainObject } from "../plainData.ts"
import { onlyBranchOf, otherKeysOf, partAtAny, typeAt } from "./javaForms.ts"

type Check = (json: unknown) => void

interface FieldCheck {
  readonly name: string
  readonly check: Check | undefined
  /** Where else to look for a field that needs a value. Undefined for one that doesn't. */
  readonly otherKeys: ReadonlyArray<string> | undefined
}

export interface ValueCheck {
  /** Throws a `Mismatch`. */
  readonly check: Check
  /**
   * The check of a shape's valid values, without what the shape has already checked. Undefined unless the values have the checked
   * parts just as their JSON has them.
   */
  readonly ofValues: (shape: Shape) => Check | undefined
  /** Whether the JSON for one of the definition's types passes. */
  readonly allows: (part: Type, json: unknown) => boolean
}

const integerCheckOf = (kind: "int" | "long"): Check => {
  const limit = kind === "int" ? 2 ** 31 : 2 ** 63
  const problem = `a number doesn't fit the definition's ${kind}, so Java would read another one or fail; ` +
    "send a whole number in its range, or widen the definition"
  const fits = (json: unknown): boolean =>
    typeof json === "number" || typeof json === "bigint"
      ? (typeof json === "bigint" || Number.isInteger(json)) && json >= -limit && json < limit
      : typeof json === "string" && decimalPattern.test(json)
      ? isWholeNumber(json) && fits(exactNumber(json))
      : json !== "NaN" && json !== "Infinity" && json !== "-Infinity"
  return (json) => void (fits(json) || mismatch(problem))
}

const missing = "the definition needs a value here, or Java would read 0 or false. " +
  "If Java's JSON has another name for this field, use a codec that neither has nor takes a definition"

const isPrimitive = ({ default: fallback, type }: Field): boolean =>
  fallback === undefined && ["boolean", "int", "long", "float", "double"].includes(type.kind) &&
  !("unit" in type && type.unit)

/**
 * Each level includes those before it. `"classes"` is enough where the schema itself demands what the definition does. `"names"`
 * is for a definition that the user has chosen, because Java's annotations can give fields other names in JSON.
 */
export type Level = "classes" | "integers" | "names"

/** Undefined if there is nothing to check. */
export const valueCheckOf = (root: Type, readers: Readers, level: Level): ValueCheck | undefined => {
  const classChecks = valueChecksOf(root, readers)
  // A time doesn't count, because Java's JSON has it as seconds with a fraction.
  const isInteger = (type: Type) =>
    level !== "classes" && (type.kind === "int" || type.kind === "long") && type.unit === undefined
  const neededIn = (type: Type) => level === "names" && type.kind === "record" ? type.fields.filter(isPrimitive) : []
  const isChecked = (outer: Type): boolean => {
    const types = new Set([outer])
    for (const type of types) {
      if (isInteger(type) || classChecks.has(type) || neededIn(type).length > 0) return true
      for (const part of partsOf(type)) types.add(part)
    }
    return false
  }
  const records = new Map<Type, Check>()

  const isAssured = (type: Type, { isOptional, shape }: ShapeField): boolean =>
    !isOptional && (shape.kind === "number" || shape.kind === "boolean") && !classChecks.has(type) &&
    (!isChecked(type) || (type.kind === "long" && isWhole(shape.ast)))

  const checkOf = (declared: Type | undefined, shape?: Shape): Check | undefined => {
    const type = onlyBranchOf(declared)
    if (type === undefined || !isChecked(type)) return undefined
    if (type.kind === "array" || type.kind === "map") {
      const check = checkOf(partsOf(type)[0], shape?.kind === "list" ? shape.item : undefined)
      return check && ((json) => (Array.isArray(json) ? json : Object.values(json ?? {})).forEach(check))
    }
    if (type.kind !== "record") {
      const [ofInteger, ofClass] = [
        isInteger(type) ? integerCheckOf(type.kind as "int") : undefined,
        classChecks.get(type)
      ]
      return ofClass === undefined ? ofInteger : (json) => {
        ofInteger?.(json)
        // Java's JSON has a `char` as text.
        if (json != null && !(type.kind === "int" && typeof json === "string")) ofClass(json)
      }
    }
    const known = shape?.kind === "struct" ? shape.fields : undefined
    if (known === undefined && records.has(type)) return records.get(type)
    const fields: Array<FieldCheck> = []
    const checkRecord: Check = (json) => {
      let i = 0
      try {
        // Java has JSON of its own for some classes, such as a text for a `UUID`.
        for (; typeof json === "object" && json !== null && i < fields.length; i++) {
          const { check, name, otherKeys } = fields[i]
          const part = (json as PlainObject)[name] ?? (otherKeys && partAtAny(json as PlainObject, otherKeys))
          if (part != null) check?.(part)
          else if (otherKeys !== undefined && !Array.isArray(json)) mismatch(missing)
        }
      } catch (thrown) {
        throw inField(fields[i].name, thrown)
      }
    }
    // Register the record before its fields, which may refer to it. A shape has no cycles.
    if (known === undefined) records.set(type, checkRecord)
    for (const field of type.fields) {
      const declared = known?.find(({ name }) => name === field.name)
      if (declared !== undefined && isAssured(field.type, declared)) continue
      const check = checkOf(field.type, declared?.shape)
      const otherKeys = neededIn(type).includes(field) ? otherKeysOf(type, field) : undefined
      if (check !== undefined || otherKeys !== undefined) fields.push({ name: field.name, check, otherKeys })
    }
    return checkRecord
  }

  const isLikeJson = (shape: Shape, declared: Type | undefined): boolean => {
    const type = onlyBranchOf(declared)
    if (type === undefined || !isChecked(type)) return true
    switch (shape.kind) {
      case "struct":
        return shape.fields.every((field) => isLikeJson(field.shape, typeAt(type, field.name))) &&
          neededIn(type).every(({ name }) =>
            shape.fields.some((field) => field.name === name && field.shape.kind !== "delegated")
          )
      case "list":
        return type.kind === "array" && isLikeJson(shape.item, type.items)
      case "union":
        return shape.members.length === shape.nodes.length && shape.members.every((it) => isLikeJson(it, type))
      default:
        return shape.kind !== "delegated"
    }
  }

  const allows = (part: Type, json: unknown): boolean => {
    try {
      checkOf(part)?.(json)
      return true
    } catch {
      return false
    }
  }

  const check = checkOf(root)
  return check && { allows, check, ofValues: (shape) => isLikeJson(shape, root) ? checkOf(root, shape) : undefined }
}
