/**
 * The Effect Schemas of an Avro type, as TypeScript declarations. Pure.
 *
 * Each schema has the same encoded and decoded side, so one interface describes both where a record holds itself.
 */
import {
  branchesOf,
  type Field,
  isDecimal,
  nameOf,
  partsOf,
  type RecordType,
  source,
  type Type,
  type UnionType,
  unitOf
} from "../../Codec/avro/type.ts"
import { jsonUnitOf } from "../../Codec/json/javaForms.ts"
import { mismatch } from "../../Codec/mismatch.ts"
import { commentOf, type Identifiers, indented, keyOf, listOf, quoted } from "./schemaNames.ts"

export type Format = "AVRO" | "JSON"

/** A schema's expression, and the type of its values. */
interface Code {
  readonly schema: string
  readonly type: string
}

const code = (name: string, type: string): Code => ({ schema: `Schema.${name}`, type })

/** The schema of a type that has no parts. */
const leafOf = (type: Type, format: Format): Code | undefined => {
  if ((format === "JSON" ? jsonUnitOf(type) : unitOf(type))?.since === "1970") return code("Date", "Date")
  if (isDecimal(type)) return code("BigDecimal", "BigDecimal.BigDecimal")
  switch (type.kind) {
    case "null":
      return code("Null", "null")
    case "boolean":
      return code("Boolean", "boolean")
    case "int":
      return code("Int", "number")
    case "long":
      return code("BigInt", "bigint")
    case "float":
    case "double":
      return code("Number", "number")
    case "string":
      return code("String", "string")
    case "bytes":
    case "fixed":
      return code("Uint8Array", "Uint8Array")
    default:
      return undefined
  }
}

/** The type and all types in it. */
export const typesIn = (root: Type): ReadonlyArray<Type> => {
  const all = new Set([root])
  for (const type of all) for (const part of partsOf(type)) all.add(part)
  return [...all]
}

const unitNotes: Readonly<Record<string, string>> = {
  "date": "A day, as midnight in UTC.",
  "time-millis": "Milliseconds since midnight.",
  "time-micros": "Microseconds since midnight."
}

/** A comment for a generated field, with what its schema doesn't show, such as the unit of a time. */
export const noteOf = ({ type }: Field): string | undefined => {
  const [only, ...others] = branchesOf(type).filter(({ kind }) => kind !== "null")
  const unit = only === undefined || others.length > 0 ? undefined : unitOf(only)?.name
  return unit?.startsWith("local") ? "A time without a zone, as if it were UTC." : unit && unitNotes[unit]
}

export class Declarations {
  /** The declarations, ordered so that each comes before its first use. */
  readonly blocks: Array<string> = []
  /** Whether a generated interface refers to `BigDecimal`. */
  usesBigDecimal = false
  private readonly format: Format
  private readonly identifiers: Identifiers
  private readonly names = new Map<Type, string>()
  private readonly tags = new Map<RecordType, string>()
  /** The name of the discriminator field. All tagged union cases use the same one. */
  private readonly tagKey: string
  /** The records whose fields are being declared. `recursive` has the records that are part of a cycle. */
  private readonly open = new Set<Type>()
  private readonly recursive = new Set<Type>()

  constructor(root: Type, format: Format, identifiers: Identifiers) {
    this.format = format
    this.identifiers = identifiers
    const all = typesIn(root)
    for (const union of all) {
      if (format === "JSON" || union.kind !== "union") continue
      const records = union.branches.filter((branch) => branch.kind === "record")
      if (records.length === 0 || union.branches.filter(({ kind }) => kind !== "null").length === 1) continue
      for (const record of records) {
        const isUnique = all.every((it) => it === record || !("name" in it) || it.name !== record.name)
        this.tags.set(record, isUnique ? record.name : record.fullName)
      }
    }
    const taken = new Set([...this.tags.keys()].flatMap(({ fields }) => fields.map(({ name }) => name)))
    let key = "_tag"
    while (taken.has(key)) key = key === "_tag" ? "_record" : `_${key}`
    this.tagKey = key
  }

  codeOf(type: Type): Code {
    const leaf = leafOf(type, this.format)
    if (leaf !== undefined) return leaf
    if (type.kind === "union") return this.unionOf(type)
    if (type.kind === "array" || type.kind === "map") {
      const { schema, type: item } = this.codeOf(partsOf(type)[0])
      return type.kind === "array"
        ? { schema: `Schema.Array(${schema})`, type: `ReadonlyArray<${item}>` }
        : { schema: `Schema.Record(Schema.String, ${schema})`, type: `{ readonly [key: string]: ${item} }` }
    }
    const name = this.names.get(type) ?? this.define(type as Type & { readonly kind: "enum" | "record" })
    if (!this.open.has(type)) return { schema: name, type: name }
    // TypeScript can't infer the type of any record in a cycle, so mark them all.
    const around = [...this.open]
    for (const record of around.slice(around.indexOf(type))) this.recursive.add(record)
    return { schema: `Schema.suspend((): Schema.Codec<${name}> => ${name})`, type: name }
  }

  private unionOf({ branches }: UnionType): Code {
    const others = branches.filter(({ kind }) => kind !== "null")
    if (branches.length === 0) mismatch("a union without branches has no values, so no codec takes it")
    if (others.length === 0) return code("Null", "null")
    // Leave a JSON union untyped, because JSON doesn't say which branch a value has.
    if (others.length > 1 && this.format === "JSON") return code("Json", "Schema.Json")
    const kindOf = (type: Type) => type.kind === "enum" ? "string" : leafOf(type, this.format)?.type ?? type.kind
    const isAmbiguous = (type: Type) => others.some((it) => it !== type && kindOf(it) === kindOf(type))
    const hasStructs = others.some((it) => it.kind === "record" || isAmbiguous(it))
    const members = others.map((branch): Code => {
      const { schema, type } = this.codeOf(branch)
      if (branch.kind === "record" || !(isAmbiguous(branch) || (branch.kind === "map" && hasStructs))) {
        return { schema, type }
      }
      const tag = quoted(nameOf(branch))
      return {
        schema: `Schema.TaggedStruct(${tag}, { value: ${schema} })`,
        type: `{ readonly _tag: ${tag}; readonly value: ${type} }`
      }
    })
    const type = members.map((it) => it.type).join(" | ")
    const schema = members.length === 1
      ? members[0].schema
      : listOf("Schema.Union([", members.map((it) => it.schema), "])", 30)
    return others.length === branches.length
      ? { schema, type }
      : { schema: `Schema.NullOr(${schema})`, type: `${type} | null` }
  }

  private define(type: Type & { readonly kind: "enum" | "record" }): string {
    const name = this.identifiers.take(type.name)
    this.names.set(type, name)
    const start = `export const ${name} = `
    const lines = type.kind === "enum"
      ? [
        start + listOf("Schema.Literals([", type.symbols.map(quoted), "])", start.length),
        `export type ${name} = typeof ${name}.Type`
      ]
      : this.recordOf(type, name)
    this.blocks.push([...commentOf(type[source]?.doc), ...lines].join("\n"))
    return name
  }

  private recordOf(record: RecordType, name: string): ReadonlyArray<string> {
    this.open.add(record)
    const fields = record.fields.map((field) => ({
      key: keyOf(field.name),
      comment: commentOf([field[source]?.doc, noteOf(field)].filter((it) => typeof it === "string").join("\n")),
      ...this.codeOf(field.type)
    }))
    this.open.delete(record)
    const tag = this.tags.get(record)
    const { tagKey } = this
    if (tag !== undefined && tagKey !== "_tag") {
      fields.unshift({ key: tagKey, comment: [], schema: `Schema.tag(${quoted(tag)})`, type: quoted(tag) })
    }
    const isTagged = tag !== undefined && tagKey === "_tag"
    const isRecursive = this.recursive.has(record)
    const entries = fields.map(({ comment, key, schema }) =>
      [...isRecursive ? [] : comment, `${key}: ${schema}`].join("\n")
    )
    const open = isTagged ? `Schema.TaggedStruct(${quoted(tag)}, {` : "Schema.Struct({"
    const struct = listOf(open, entries, "})", entries.length > 1 ? Infinity : `export const ${name} = `.length)
    if (!isRecursive) return [`export const ${name} = ${struct}`, `export type ${name} = typeof ${name}.Type`]
    this.usesBigDecimal ||= fields.some(({ type }) => /(?<!["\w.])BigDecimal\.BigDecimal/.test(type))
    return [
      `export interface ${name} {`,
      ...indented([
        ...isTagged ? [`readonly _tag: ${quoted(tag)}`] : [],
        ...fields.flatMap(({ comment, key, type }) => [...comment, `readonly ${key}: ${type}`])
      ]),
      "}",
      `export const ${name}: Schema.Codec<${name}> = ${struct}`
    ]
  }
}
