/**
 * Refuses a value of a JSON message that doesn't fit its `int`, its `long` or its Java class. Brokers don't validate messages,
 * and Java cuts off a fraction or throws.
 */
import { type Readers, valueChecksOf } from "../avro/javaClasses.ts"
import { partsOf, type Type } from "../avro/type.ts"
import type { Shape } from "../generated/shape.ts"
import { inField, mismatch } from "../mismatch.ts"
import type { PlainObject } from "../plainData.ts"
import { onlyBranchOf, typeAt } from "./javaForms.ts"

type Check = (json: unknown) => void

export interface ValueCheck {
  /** Throws a `Mismatch`. */
  readonly check: Check
  /** Whether the values of a shape have the checked parts just as their JSON has them, so that `check` can take the value. */
  readonly takesValuesOf: (shape: Shape) => boolean
}

const integerCheckOf = (kind: "int" | "long"): Check => {
  const limit = kind === "int" ? 2 ** 31 : 2 ** 63
  const problem = `a number doesn't fit the definition's ${kind}, so Java would read another one or fail; ` +
    "send a whole number in its range, or widen the definition"
  return (json) => {
    const fits = typeof json === "number" || typeof json === "bigint"
      ? (typeof json === "bigint" || Number.isInteger(json)) && json >= -limit && json < limit
      : json !== "NaN" && json !== "Infinity" && json !== "-Infinity"
    if (!fits) mismatch(problem)
  }
}

/** Undefined if there is nothing to check. Without `checksIntegers`, the schema itself demands what the definition does. */
export const valueCheckOf = (root: Type, readers: Readers, checksIntegers = true): ValueCheck | undefined => {
  const classChecks = valueChecksOf(root, readers)
  // A time doesn't count, because Java's JSON has it as seconds with a fraction.
  const isInteger = (type: Type) =>
    checksIntegers && (type.kind === "int" || type.kind === "long") && type.unit === undefined
  const isChecked = (outer: Type): boolean => {
    const types = new Set([outer])
    for (const type of types) {
      if (isInteger(type) || classChecks.has(type)) return true
      for (const part of partsOf(type)) types.add(part)
    }
    return false
  }
  const records = new Map<Type, Check>()

  const checkOf = (declared: Type | undefined): Check | undefined => {
    const type = onlyBranchOf(declared)
    if (type === undefined || !isChecked(type)) return undefined
    if (type.kind === "array" || type.kind === "map") {
      const check = checkOf(partsOf(type)[0])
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
    if (!records.has(type)) {
      const fields: Array<{ readonly name: string; readonly check: Check }> = []
      // Register the record before its fields, which may refer to it.
      records.set(type, (json) => {
        let i = 0
        try {
          for (; json != null && i < fields.length; i++) fields[i].check((json as PlainObject)[fields[i].name])
        } catch (thrown) {
          throw inField(fields[i].name, thrown)
        }
      })
      for (const { name, type: part } of type.fields) {
        const check = checkOf(part)
        if (check !== undefined) fields.push({ name, check })
      }
    }
    return records.get(type)
  }

  const isLikeJson = (shape: Shape, declared: Type | undefined): boolean => {
    const type = onlyBranchOf(declared)
    if (type === undefined || !isChecked(type)) return true
    switch (shape.kind) {
      case "struct":
        return shape.fields.every((field) => isLikeJson(field.shape, typeAt(type, field.name)))
      case "list":
        return type.kind === "array" && isLikeJson(shape.item, type.items)
      case "union":
        return shape.members.length === shape.nodes.length && shape.members.every((it) => isLikeJson(it, type))
      default:
        return shape.kind !== "delegated"
    }
  }

  const check = checkOf(root)
  return check && { check, takesValuesOf: (shape) => isLikeJson(shape, root) }
}
