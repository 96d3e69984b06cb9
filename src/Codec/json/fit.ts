/**
 * Compares an Effect Schema with the definition of a JSON topic. This is the only check, because brokers don't validate
 * messages.
 */
import type * as SchemaAST from "effect/SchemaAST"
import { schemaFor } from "../avro/binding.ts"
import { branchesOf, describe, isDecimal, type RecordType, takesNull, type Type } from "../avro/type.ts"
import { hasForm, itemsOf, type Member, membersOf, propertiesOf, symbolsOf } from "../effectSchema/members.ts"
import { pathTo } from "../mismatch.ts"
import { errorAt, type Finding, warningAt } from "../registry/topicRules.ts"
import { fieldAt, isTextOf, isTime, jsonUnitOf } from "./javaForms.ts"

const numberKinds = ["int", "long", "float", "double"]

export const plainCount = "the schema has a plain number, and Java has other JSON for this time; set register: false"

/** Whether a schema has a time that is encoded as a plain number. */
export const hasCounts = (ast: SchemaAST.AST, seen = new Set<Member>()): boolean =>
  membersOf(ast).some((member) => {
    if (seen.has(member) || member.nanos !== undefined) return !seen.has(member)
    seen.add(member)
    const parts = ["array", "Record"].includes(member.form)
      ? [itemsOf(member)]
      : Array.from(propertiesOf(member).values(), (it) => it.ast)
    return parts.some((part) => hasCounts(part, seen))
  })

const fits = (member: Member, type: Type): boolean => {
  const { kind } = type
  if (isTime(member)) return kind === "string" || jsonUnitOf(type)?.since === "1970"
  if (isTextOf(member, "bigint", "BigDecimal")) {
    return kind === "string" || numberKinds.includes(kind) || isDecimal(type)
  }
  switch (member.form) {
    case "string":
    case "Uint8Array":
      return ["string", "enum", "bytes", "fixed"].includes(kind)
    case "number":
      return numberKinds.includes(kind) || isDecimal(type) || jsonUnitOf(type) !== undefined
    case "boolean":
      return kind === "boolean"
    case "array":
    case "tuple":
    case "ReadonlySet":
    case "ReadonlyMap":
      return kind === "array" || jsonUnitOf(type) !== undefined
    case "struct":
    case "Record":
    case "Option":
      return kind === "record" || kind === "map"
    default:
      return member.form !== "null" && member.form !== "undefined"
  }
}

export interface Comparison {
  /**
   * Whether to check for reading or for writing. `"own"` is for the codec's own definition, and reports only problems that
   * affect both.
   */
  readonly use: "read" | "write" | "own"
  readonly javaForms: boolean
  /** The codec's own type, whose defaults stand in for fields that a writer lacks. */
  readonly own?: Type | undefined
}

export const findingsOf = (root: SchemaAST.AST, rootType: Type, comparison: Comparison): ReadonlyArray<Finding> => {
  const { javaForms, use } = comparison
  const findings: Array<Finding> = []
  const seen = new Map<Member, Set<Type>>()

  const visitRecord = (member: Member, type: RecordType, own: Type | undefined, path: string): void => {
    if (seen.get(member)?.has(type)) return
    seen.set(member, (seen.get(member) ?? new Set<Type>()).add(type))
    for (const { ast, isOptional, literal, name } of propertiesOf(member).values()) {
      const [field, ownField] = [fieldAt(type, name), fieldAt(own, name)]
      const mayLack = isOptional || hasForm(ast, "null", "undefined") || ownField?.default != null
      if (field !== undefined) visit(ast, field.type, ownField?.type, pathTo(path, name), isOptional)
      else if (literal === undefined && !(use === "read" && mayLack)) {
        const advice = use === "read" ? "; make it optional" : ""
        findings.push(errorAt(pathTo(path, name), `the definition lacks this field${advice}`))
      }
    }
    for (const field of use === "write" ? type.fields : []) {
      if (propertiesOf(member).has(field.name) || takesNull(field.type) || field.default !== undefined) continue
      const problem = `the schema lacks this field, and it has no default; add it as ${schemaFor(field.type)}`
      findings.push(errorAt(pathTo(path, field.name), problem))
    }
  }

  const visit = (ast: SchemaAST.AST, declared: Type, own: Type | undefined, path: string, isOptional = false): void => {
    if (hasForm(ast, "unknown", "Json")) return
    if (use === "read" && takesNull(declared) && !isOptional && !hasForm(ast, "null", "undefined")) {
      findings.push(warningAt(path, "the field may be null, and the schema needs a value; use Schema.NullOr"))
    }
    const types = branchesOf(declared).filter(({ kind }) => kind !== "null")
    const members = membersOf(ast).filter(({ form }) => form !== "null" && form !== "undefined")
    const isUnfit = use === "read"
      ? types.some((type) => !members.some((member) => fits(member, type)))
      : members.some((member) => !types.some((type) => fits(member, type)))
    if (isUnfit) {
      const has = members[0]?.meaning ?? "null"
      const advice = has === "Option" ? "Schema.OptionFromNullOr" : schemaFor(declared)
      findings.push(errorAt(path, `the schema has ${has}, and the definition has ${describe(declared)}; use ${advice}`))
      return
    }
    const [type] = types
    if (types.length !== 1) return
    const lacking = type.kind === "enum" ? type.symbols.filter((it) => symbolsOf(ast)?.includes(it) === false) : []
    if (use === "read" && lacking.length > 0) {
      findings.push(errorAt(path, `the codec lacks the symbols ${lacking.join(", ")}`))
    }
    const [member] = members
    if (members.length !== 1) return
    if (!javaForms && member.nanos !== undefined && jsonUnitOf(type) !== undefined && type.kind !== "record") {
      findings.push(errorAt(path, plainCount))
    }
    const ownType = own && branchesOf(own).find(({ kind }) => kind === type.kind)
    if (type.kind === "record" && member.form === "struct") visitRecord(member, type, ownType, path)
    else if (type.kind === "array" && (member.form === "array" || member.form === "ReadonlySet")) {
      visit(itemsOf(member), type.items, ownType?.kind === "array" ? ownType.items : undefined, path)
    } else if (type.kind === "map" && member.form === "Record") {
      visit(itemsOf(member), type.values, ownType?.kind === "map" ? ownType.values : undefined, path)
    }
  }

  visit(root, rootType, comparison.own, "")
  return findings
}
