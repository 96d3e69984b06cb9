/**
 * Finds what an Effect Schema allows and its definition can never hold: the absence of a field, or a member such as null or a literal.
 *
 * Each such value is encoded by its field's schema, and given to the format's own writer. So this file has no rules of writing, and
 * can't refuse a value that a send would take.
 */
import * as BigDecimal from "effect/BigDecimal"
import * as DateTime from "effect/DateTime"
import * as Option from "effect/Option"
import * as SchemaAST from "effect/SchemaAST"
import { immediateExit } from "../../internal/effectInternals.ts"
import { schemaFor } from "../avro/binding.ts"
import { branchesOf, describe, type Field, partsOf, type RecordType, takesNull, type Type } from "../avro/type.ts"
import { onlyBranchOf } from "../json/javaForms.ts"
import { Mismatch, pathTo } from "../mismatch.ts"
import { ownField, type PlainObject } from "../plainData.ts"
import { errorAt, type Finding } from "../registry/topicRules.ts"
import { constantsOf, isKeyed, itemsOf, linksOf, type Member, membersOf, propertiesOf } from "./members.ts"
import { effectParserOf } from "./schemaParser.ts"

type AST = SchemaAST.AST

export interface Format {
  /** The schema from a value to what `writerOf` takes. */
  readonly formOf: (ast: AST) => AST
  /** Makes the function that writes an encoded value of a schema by a type, or throws a `Mismatch`. */
  readonly writerOf: (ast: AST, type: Type) => (encoded: unknown) => unknown
}

/** A value that stands for a whole member. One without `value` is an absent field. */
interface Sample {
  readonly title: string
  readonly value?: unknown
}

/** The place of a list's item or a map's value. */
interface Item {
  readonly collection: AST
  readonly type: Type
  readonly wrap: (encoded: unknown) => unknown
}

const absence: Sample = { title: "an absent field" }

const samplesOfMember = (member: Member, isPlain: boolean): ReadonlyArray<Sample> => {
  switch (member.form) {
    case "null":
      return [{ title: "null", value: null }]
    case "undefined":
      return [{ title: "undefined", value: undefined }]
    case "Option":
      return [{ title: "None", value: Option.none() }]
    // Any writer of these classes takes a zero, but a step may turn that into a special value.
    case "BigDecimal":
      return isPlain ? [{ title: "a BigDecimal", value: BigDecimal.make(0n, 0) }] : []
    case "Date":
      return isPlain ? [{ title: "a Date", value: new Date(0) }] : []
    case "DateTimeUtc":
      return isPlain ? [{ title: "a DateTime", value: DateTime.makeUnsafe(0) }] : []
    default:
      return constantsOf(member).map((value) => ({
        title: typeof value === "string" ? `"${value}"` : `${value}`,
        value
      }))
  }
}

/** The samples come from the decoded side, because a step may read a null or a symbol that it never writes. */
const samplesOf = (ast: AST): ReadonlyArray<Sample> => {
  const isPlain = linksOf(ast).length === 0 && membersOf(ast).every(({ node }) => node.encoding === undefined)
  return membersOf(SchemaAST.toType(ast)).flatMap((member) => samplesOfMember(member, isPlain))
}

/** Undefined if the schema refuses the value, or if its steps would have to wait. */
const encoderOf = (ast: AST) => {
  const encode = effectParserOf<PlainObject>(SchemaAST.flip(ast))
  return (value: PlainObject): PlainObject | undefined => {
    try {
      const exit = immediateExit(encode(value))
      return exit?._tag === "Success" ? exit.value : undefined
    } catch {
      return undefined
    }
  }
}

const problemOf = (write: () => unknown): string | undefined => {
  try {
    return void write()
  } catch (thrown) {
    return thrown instanceof Mismatch ? thrown.problem : undefined
  }
}

const structOf = (name: string, ast: AST): AST =>
  new SchemaAST.Objects([new SchemaAST.PropertySignature(name, ast)], [])

const withOnly = (field: Field, member: Member | undefined): RecordType => ({
  kind: "record",
  name: "Record",
  fullName: "Record",
  aliases: [],
  member,
  fields: [field]
})

const withoutNull = (sample: Sample, type: Type): string =>
  `the schema allows ${sample.title}, and the definition has ${describe(type)} without null; ` +
  (sample === absence
    ? "make the field required, or give it a default or null in the definition"
    : "remove that member from the schema, or allow null in the definition")

export const unwritableOf = (root: AST, rootType: Type, { formOf, writerOf }: Format): ReadonlyArray<Finding> => {
  const findings: Array<Finding> = []
  const seen = new Map<Member, Set<Type>>()

  /** Tries each sample of a schema, as the only field of a record. An item is put into a list or a map there. */
  const tryField = (ast: AST, field: Field, path: string, item?: Item): void => {
    const isOptional = item === undefined && SchemaAST.isOptional(ast)
    const samples = isOptional ? [absence, ...samplesOf(ast)] : samplesOf(ast)
    if (samples.length === 0) return
    const { name, type } = field
    const [struct, whole] = [structOf(name, ast), structOf(name, item?.collection ?? ast)]
    const [encode, write] = [encoderOf(formOf(struct)), writerOf(whole, withOnly(field, membersOf(whole)[0]))]
    for (const sample of samples) {
      const encoded = encode("value" in sample ? { [name]: sample.value } : {})
      if (encoded === undefined) continue
      const part = ownField(encoded, name)
      const problem = problemOf(() => write(item === undefined ? encoded : { [name]: item.wrap(part) }))
      if (problem === undefined) continue
      const isNothing = part == null || (Option.isOption(part) && Option.isNone(part))
      const message = isNothing && !takesNull(item?.type ?? type)
        ? withoutNull(sample, item?.type ?? type)
        : `the schema allows ${sample.title}, and each send with that would fail: ${problem}`
      findings.push(errorAt(path, message))
      return
    }
  }

  const visitRecord = (member: Member, record: RecordType, outer: string): void => {
    if (seen.get(member)?.has(record)) return
    seen.set(member, (seen.get(member) ?? new Set<Type>()).add(record))
    for (const field of record.fields) {
      const [property, path] = [propertiesOf(member).get(field.name), pathTo(outer, field.name)]
      if (property !== undefined) {
        tryField(property.ast, field, path)
        visit(property.ast, field.type, path)
      } else if (member.form === "struct" && problemOf(() => writerOf(member.node, withOnly(field, member))({}))) {
        const problem = `the schema lacks this field, and it has no default; add it as ${schemaFor(field.type)}`
        findings.push(errorAt(path, problem))
      }
    }
  }

  const visit = (ast: AST, type: Type, path: string): void => {
    const members = membersOf(ast)
    const option = members.find(({ form }) => form === "Option")
    // Only Avro writes an `Option` as its value.
    if (option !== undefined) return type.adapter && visit(itemsOf(option), type, path)
    // JSON names no branch, so it is checked only by a type that has just one.
    const branches = type.kind === "union" && type.isBound ? branchesOf(type) : [onlyBranchOf(type)]
    for (const branch of branches) {
      if (branch === undefined || branch.isUnwanted) continue
      if (branch.kind === "record") {
        for (const it of branch.member ? [branch.member] : members.filter(isKeyed)) visitRecord(it, branch, path)
      } else if (branch.kind === "array" || branch.kind === "map") {
        const forms = branch.kind === "array" ? ["array", "ReadonlySet"] : ["Record", "ReadonlyMap"]
        const collections = members.filter((it) => forms.includes(it.form))
        if (collections.length !== 1) continue
        const [[only], [type]] = [collections, partsOf(branch)]
        // JSON has a Map as a list of pairs, which no definition describes.
        if (only.form === "ReadonlyMap" && !(branch.kind === "map" && branch.asMap)) continue
        const wrap = (part: unknown) => branch.kind === "array" ? [part] : { key: part }
        const field = { name: "items", aliases: [], default: undefined, type: { ...branch, adapter: undefined } }
        tryField(itemsOf(only), field, path, { collection: only.node, type, wrap })
        visit(itemsOf(only), type, path)
      }
    }
  }

  visit(root, rootType, "")
  return findings
}
