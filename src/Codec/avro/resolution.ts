/**
 * Java's rules for pairing the parts of a writer's type with those of a reader's type. No bytes are read here.
 */
import { pathTo } from "../mismatch.ts"
import { branchesOf, type Field, type Named, type Type } from "./type.ts"

const promotions: { readonly [kind in Type["kind"]]?: ReadonlyArray<Type["kind"]> } = {
  int: ["long", "float", "double"],
  long: ["float", "double"],
  float: ["double"],
  string: ["bytes"],
  bytes: ["string"]
}

export const hasName = (reader: Named, { name }: Named): boolean =>
  reader.name === name || reader.aliases.includes(name)

/** Whether one non-union type can be read as another, ignoring nested types. Records match whatever their names are. */
export const isReadable = (writer: Type, reader: Type): boolean => {
  if (writer.kind === "enum" && reader.kind === "enum") return hasName(reader, writer)
  if (writer.kind === "fixed" && reader.kind === "fixed") return hasName(reader, writer) && writer.size === reader.size
  return writer.kind === reader.kind || promotions[writer.kind]?.includes(reader.kind) === true
}

/** Matches each of the writer's fields to a reader's field, and returns the reader's unmatched fields too. */
export const pairFields = (written: ReadonlyArray<Field>, wanted: ReadonlyArray<Field>) => {
  const places = new Map(written.map(({ name }, place) => [name, place]))
  const targets = new Array<Field | undefined>(written.length)
  const pair = (field: Field, name: string): boolean => {
    if (places.has(name)) targets[places.get(name)!] = field
    return places.delete(name)
  }
  const unwritten = wanted
    .filter((field) => !pair(field, field.name))
    .filter((field) => !field.aliases.some((alias) => pair(field, alias)))
  return { targets, unwritten }
}

/** The branch of a reader's union for a written value. */
export const branchFor = (writer: Type, branches: ReadonlyArray<Type>): Type | undefined => {
  const readable = branches.filter((branch) => isReadable(writer, branch))
  if (!("name" in writer)) return readable.find(({ kind }) => kind === writer.kind) ?? readable[0]
  const named = readable as ReadonlyArray<Type & Named>
  const byName = named.find(({ fullName }) => fullName === writer.fullName) ?? named.find((it) => hasName(it, writer))
  // If the reader's union has several records and none has the writer's name, the writer has a new case. Return no branch,
  // because any choice would be a guess.
  return byName ?? (named.length === 1 ? named[0] : undefined)
}

/** One place, such as a field, at which the writer's type is compared with the reader's type. */
export interface Meeting {
  readonly path: string
  /** The writer's type at this place, or one branch of it if it is a union. Undefined for a field that only the reader has. */
  readonly from: Type | undefined
  /** The reader's type, or its union branch, that reads `from`. Undefined if there is none. */
  readonly to: Type | undefined
  readonly written: Type | undefined
  readonly wanted: Type
}

/**
 * Pairs the writer's and the reader's type at every place, as a broker's compatibility check does. A field that only the
 * reader has is included if it has no default.
 */
export const meetingsOf = (writer: Type, reader: Type): ReadonlyArray<Meeting> => {
  const meetings: Array<Meeting> = []
  const seen = new Map<Type, Set<Type>>()
  const visit = (written: Type, wanted: Type, path: string): void => {
    for (const from of branchesOf(written)) {
      const to = branchFor(from, branchesOf(wanted))
      meetings.push({ path, from, to, written, wanted })
      if (from.kind === "array" && to?.kind === "array") visit(from.items, to.items, path)
      if (from.kind === "map" && to?.kind === "map") visit(from.values, to.values, path)
      if (from.kind !== "record" || to?.kind !== "record" || seen.get(from)?.has(to)) continue
      seen.set(from, (seen.get(from) ?? new Set<Type>()).add(to))
      const { targets, unwritten } = pairFields(from.fields, to.fields)
      for (const { name, type: wanted } of unwritten.filter((field) => field.default === undefined)) {
        meetings.push({ path: pathTo(path, name), from: undefined, to: undefined, written: undefined, wanted })
      }
      targets.forEach((target, i) => target && visit(from.fields[i].type, target.type, pathTo(path, target.name)))
    }
  }
  visit(writer, reader, "")
  return meetings
}

/** The fields at which a broker finds two types incompatible. A new enum symbol is accepted. */
const obstaclesOf = (writer: Type, reader: Type): ReadonlyArray<Meeting> =>
  meetingsOf(writer, reader).filter(({ from, to, wanted }) =>
    // In a union, a broker accepts an enum whose namespace or symbols differ, but not both (seen on 4.0.8).
    from?.kind === "enum" && to?.kind === "enum" && wanted.kind === "union"
      ? from.fullName !== to.fullName && from.symbols.join() !== to.symbols.join()
      : to === undefined
  )

export const canRead = (writer: Type, reader: Type): boolean => obstaclesOf(writer, reader).length === 0
