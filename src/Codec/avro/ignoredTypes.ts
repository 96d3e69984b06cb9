/**
 * Finds a decimal or a time whose logical type is malformed. Avro ignores such a type, so its values are plain bytes or numbers.
 */
import type { Doubts } from "../doubts.ts"
import { pathTo } from "../mismatch.ts"
import { errorAt, type Finding } from "../registry/topicRules.ts"
import { timeUnitOf } from "./logicalTypes.ts"
import { isDecimal, source, type Type, unitOf } from "./type.ts"

const problemOf = (type: Type): string | undefined => {
  const name = type[source]?.logicalType
  const ignored = `is ignored, and the value counts as plain ${type.kind}`
  if (name === "decimal" && !isDecimal(type)) {
    return `the logical type decimal ${ignored}; it needs bytes or fixed, a precision, and a scale from 0 to the precision, ` +
      "both as numbers without quotes"
  }
  const unit = timeUnitOf("int", name) ?? timeUnitOf("long", name)
  return unit === undefined || unitOf(type) !== undefined
    ? undefined
    : `the logical type ${unit.name} ${ignored}; it needs the type ${unit.kind}`
}

const ignoredTypesOf = (root: Type): ReadonlyArray<Finding> => {
  const findings: Array<Finding> = []
  const seen = new Set<Type>()
  const visit = (type: Type, path: string): void => {
    if (seen.has(type)) return
    seen.add(type)
    const problem = problemOf(type)
    if (problem !== undefined) findings.push(errorAt(path, problem))
    if (type.kind === "record") { for (const field of type.fields) visit(field.type, pathTo(path, field.name)) }
    if (type.kind === "union") { for (const branch of type.branches) visit(branch, path) }
    if (type.kind === "array") visit(type.items, path)
    if (type.kind === "map") visit(type.values, path)
  }
  visit(root, "")
  return findings
}

/** A codec only warns, because brokers store such definitions, and the plain values arrive unchanged. */
export const warnOfIgnoredTypes = (root: Type, doubts: Doubts): void => {
  for (const { message, path } of ignoredTypesOf(root)) doubts.warnAt(path, message)
}
