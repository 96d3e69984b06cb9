/**
 * Warns of a number that doesn't fit the `int` or `long` of a JSON definition. Brokers don't validate messages, and Java cuts off
 * a fraction or throws. A strict codec also only warns, because consumers of this client read such a number correctly.
 */
import { partsOf, type Type } from "../avro/type.ts"
import type { Doubts } from "../doubts.ts"
import type { Shape } from "../generated/shape.ts"
import type { PlainObject } from "../plainData.ts"
import { onlyBranchOf, typeAt } from "./javaForms.ts"

type Check = (json: unknown) => void

const limits = { int: 2 ** 31, long: 2 ** 63 }

/** A time doesn't count, because Java's JSON has it as seconds with a fraction. */
const hasIntegers = (root: Type): boolean => {
  const types = new Set([root])
  for (const type of types) {
    if ((type.kind === "int" || type.kind === "long") && type.unit === undefined) return true
    for (const part of partsOf(type)) types.add(part)
  }
  return false
}

/** Whether a value has the definition's integers just as its JSON has them, so that the check can take the value. */
export const keepsIntegers = (shape: Shape, declared: Type | undefined): boolean => {
  const type = onlyBranchOf(declared)
  if (type === undefined || !hasIntegers(type)) return true
  switch (shape.kind) {
    case "struct":
      return shape.fields.every((field) => keepsIntegers(field.shape, typeAt(type, field.name)))
    case "list":
      return type.kind === "array" && keepsIntegers(shape.item, type.items)
    case "union":
      return shape.members.length === shape.nodes.length && shape.members.every((it) => keepsIntegers(it, type))
    default:
      return shape.kind !== "delegated"
  }
}

/** Makes the check of a value's JSON. Undefined if the definition has nothing to check. */
export const integerCheckOf = (root: Type | undefined, doubts: Doubts): Check | undefined => {
  const records = new Map<Type, Check>()

  const checkOf = (declared: Type | undefined, field: string): Check | undefined => {
    const type = onlyBranchOf(declared)
    if (type === undefined || !hasIntegers(type)) return undefined
    if (type.kind === "int" || type.kind === "long") {
      const limit = limits[type.kind]
      const text =
        `${field}: a number doesn't fit the definition's ${type.kind}, so Java reads another one or fails; ` +
        "restrict the schema, or widen the definition"
      return (json) => {
        if (typeof json === "number" && !(Number.isInteger(json) && json >= -limit && json < limit)) doubts.warn(text)
      }
    }
    if (type.kind !== "record") {
      const check = checkOf(partsOf(type)[0], field)
      return check && ((json) => (Array.isArray(json) ? json : Object.values(json ?? {})).forEach(check))
    }
    if (!records.has(type)) {
      const fields: Array<{ readonly name: string; readonly check: Check }> = []
      // Register the record before its fields, which may refer to it.
      records.set(type, (json) => {
        if (json != null) { for (const { check, name } of fields) check((json as PlainObject)[name]) }
      })
      for (const { name, type: part } of type.fields) {
        const check = checkOf(part, `${type.name}.${name}`)
        if (check !== undefined) fields.push({ name, check })
      }
    }
    return records.get(type)
  }

  return checkOf(root, "the value")
}
