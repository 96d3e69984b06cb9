/**
 * The types of the plain values that `Codec.avro(definition)` reads and writes, as TypeScript declarations. Pure.
 */
import { branchesOf, type Field, source, type Type, unitOf } from "../../Codec/avro/type.ts"
import { commentOf, type Identifiers, indented, keyOf, quoted } from "./schemaNames.ts"
import { noteOf, typesIn } from "./schemaTypes.ts"

const unionOf = (types: ReadonlyArray<string>): string => [...new Set(types)].join(" | ") || "never"

/** A field's comment. A time that stays a number has its unit there. */
const plainNoteOf = (field: Field): string | undefined => {
  const count = branchesOf(field.type).find((it) => "as" in it && it.as !== "Date" && unitOf(it)?.since === "1970")
  return count === undefined ? noteOf(field) : `A count since 1970, in the unit of Avro's ${unitOf(count)!.name}.`
}

export const plainTypesOf = (root: Type, identifiers: Identifiers) => {
  const named = typesIn(root).filter((type) => type.kind === "record" || type.kind === "enum")
  const names = new Map<Type, string>(named.map((type) => [type, identifiers.take(type.name)]))

  const typeOf = (type: Type): string => {
    switch (type.kind) {
      case "int":
      case "long":
        return type.as
      case "float":
      case "double":
        return "number"
      case "bytes":
      case "fixed":
        return type.decimal === undefined ? "Uint8Array" : "string"
      case "array":
        return `ReadonlyArray<${typeOf(type.items)}>`
      case "map":
        return `{ readonly [key: string]: ${typeOf(type.values)} }`
      case "union":
        return unionOf(type.branches.map(typeOf))
      default:
        return names.get(type) ?? type.kind
    }
  }
  const linesOf = (field: Field) => [
    ...commentOf([field[source]?.doc, plainNoteOf(field)].filter((it) => typeof it === "string").join("\n")),
    `readonly ${keyOf(field.name)}: ${typeOf(field.type)}`
  ]
  const blocks = named.map((type) =>
    [
      ...commentOf(type[source]?.doc),
      ...type.kind === "enum"
        ? [`export type ${typeOf(type)} = ${unionOf(type.symbols.map(quoted))}`]
        : [`export interface ${typeOf(type)} {`, ...indented(type.fields.flatMap(linesOf)), "}"]
    ].join("\n")
  )
  return { blocks, code: typeOf(root) }
}
