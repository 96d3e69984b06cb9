/**
 * Binds an Avro type to an Effect Schema: the result reads and writes the schema's encoded values.
 *
 * A `long` becomes a number, a `bigint` or a `Date`, and a null becomes an absent field, as the schema wants. A schema
 * whose values the type can't hold is refused, so a definition by hand loses no field.
 */
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { declaredAs, onTheWire, toAvroName } from "../avroDefinition.ts"
import { inField, mismatch } from "../mismatch.ts"
import { branchesOf, type Field, nameOf, type RecordType, type Type } from "./type.ts"

/** One alternative of a schema's encoded side. */
interface Member {
  readonly ast: SchemaAST.AST
  /** The kind of its values: `string`, `number`, `struct`, `Date` and so on. */
  readonly form: string
  readonly identifier: string | undefined
}

const formOf = (ast: SchemaAST.AST): string => {
  switch (ast._tag) {
    case "Literal":
      return typeof ast.literal
    case "Enum":
      return typeof ast.enums[0]?.[1]
    case "TemplateLiteral":
      return "string"
    case "Arrays":
      return ast.rest.length === 1 && ast.elements.every((item) => item === ast.rest[0]) ? "array" : "tuple"
    case "Objects":
      return ast.indexSignatures.length > 0 ? "Record" : "struct"
    case "Declaration":
      return declaredAs(ast) ?? "class"
    case "Any":
      return "unknown"
    default:
      return ast._tag.toLowerCase()
  }
}

const membersOf = (given: SchemaAST.AST): ReadonlyArray<Member> => {
  const ast = onTheWire(given)
  if (ast._tag === "Suspend") return membersOf(ast.thunk())
  if (ast._tag === "Union") return ast.types.flatMap(membersOf)
  return [{ ast, form: formOf(ast), identifier: SchemaAST.resolveIdentifier(given) }]
}

/** The forms that a type's values can take, the best first. */
const formsOf = (type: Type): ReadonlyArray<string> => {
  switch (type.kind) {
    case "int":
    case "long": {
      const numbers = type.kind === "int" ? ["number", "bigint"] : ["bigint", "number"]
      return type.unit?.since === "1970" ? ["Date", ...numbers] : numbers
    }
    case "float":
    case "double":
      return ["number"]
    case "enum":
      return ["string"]
    case "bytes":
    case "fixed":
      return type.decimal === undefined ? ["Uint8Array"] : ["string", "Uint8Array"]
    case "array":
      return ["array", "ReadonlySet"]
    case "map":
      return ["Record", "ReadonlyMap"]
    case "record":
      return ["struct"]
    default:
      return [type.kind]
  }
}

/** The schema of a collection's items or values. */
const partOf = (ast: SchemaAST.AST): SchemaAST.AST =>
  ast._tag === "Arrays"
    ? ast.rest[0]
    : ast._tag === "Objects"
    ? ast.indexSignatures[0].type
    : (ast as SchemaAST.Declaration).typeParameters.at(-1)!

const isNullable = (type: Type): boolean => branchesOf(type).some(({ kind }) => kind === "null")

const nullFormOf = (ast: SchemaAST.AST): Field["nullAs"] => {
  const forms = membersOf(ast).map(({ form }) => form)
  if (forms.includes("null")) return undefined
  return SchemaAST.isOptional(onTheWire(ast)) ? "absent" : forms.includes("undefined") ? "undefined" : undefined
}

/** Pairs the records of a union with its structs: by name, and the others in their order. */
const pairRecords = (branches: ReadonlyArray<Type>, members: ReadonlyArray<Member>): Map<Type, Member | undefined> => {
  const records = branches.filter((branch) => branch.kind === "record")
  const structs = members.filter(({ form }) => form === "struct")
  const byName = records.map(({ name }) => structs.find(({ identifier }) => toAvroName(identifier ?? "") === name))
  const others = structs.filter((struct) => !byName.includes(struct))
  return new Map(records.map((record, i) => [record, byName[i] ?? others.shift()]))
}

class Binder {
  private readonly records = new Map<RecordType, Map<unknown, RecordType>>()

  bind(type: Type, ast: SchemaAST.AST): Type {
    const members = membersOf(ast)
    if (members.some(({ form }) => form === "unknown")) return type
    const forms = new Set(["undefined", ...branchesOf(type).flatMap(formsOf)])
    const unfit = members.find(({ form }) => !forms.has(form))
    if (unfit !== undefined) mismatch(`the schema has ${unfit.form}, and the definition has ${nameOf(type)}`)
    const structs = pairRecords(branchesOf(type), members)
    const branches = branchesOf(type).map((branch) => {
      const member = branch.kind === "record"
        ? structs.get(branch)
        : formsOf(branch).flatMap((form) => members.filter((it) => it.form === form))[0]
      return member === undefined ? branch : this.bindBranch(branch, member)
    })
    if (members.filter(({ form }) => form === "struct").length > structs.size) {
      mismatch(`the schema has more structs than ${nameOf(type)} has records`)
    }
    return type.kind === "union" ? { kind: "union", branches } : branches[0]
  }

  private bindBranch(type: Type, { ast, form }: Member): Type {
    switch (type.kind) {
      case "int":
      case "long":
        return { ...type, as: form as typeof type.as }
      case "bytes":
      case "fixed":
        return form === "string" ? type : { ...type, decimal: undefined }
      case "array":
        return { ...type, items: this.bind(type.items, partOf(ast)), asSet: form === "ReadonlySet" }
      case "map":
        return { ...type, values: this.bind(type.values, partOf(ast)), asMap: form === "ReadonlyMap" }
      case "record":
        return this.bindRecord(type, ast as SchemaAST.Objects)
      default:
        return type
    }
  }

  private bindRecord(type: RecordType, ast: SchemaAST.Objects): RecordType {
    const bound = this.records.get(type) ?? new Map<unknown, RecordType>()
    const known = bound.get(ast.propertySignatures)
    if (known !== undefined) return known
    const properties = new Map(ast.propertySignatures.map(({ name, type }) => [String(name), type]))
    const constants = [...properties]
      .filter(([name]) => !type.fields.some((field) => field.name === name))
      .map(([name, ast]) => [name, ast._tag === "Literal" ? ast.literal : mismatch(`the definition lacks ${name}`)])
    let accepts: RecordType["accepts"]
    const record: RecordType = {
      ...type,
      fields: [],
      constants: constants.length === 0 ? undefined : Object.fromEntries(constants),
      accepts: (value) => (accepts ??= Schema.is(Schema.make<Schema.Top>(SchemaAST.toEncoded(ast))))(value)
    }
    this.records.set(type, bound.set(ast.propertySignatures, record))
    for (const field of type.fields) {
      const property = properties.get(field.name)
      try {
        record.fields.push(
          property === undefined ? field : {
            ...field,
            type: this.bind(field.type, property),
            nullAs: isNullable(field.type) ? nullFormOf(property) : undefined
          }
        )
      } catch (thrown) {
        throw inField(field.name, thrown)
      }
    }
    return record
  }
}

export const bindType = (type: Type, ast: SchemaAST.AST): Type => new Binder().bind(type, ast)
