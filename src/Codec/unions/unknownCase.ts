/**
 * Finds the type of an undecodable message that its codec's union lacks, for `DecodeError.unknownCase`.
 *
 * The first tag on the way down from the whole value names the message's type. Nothing inside a known type or a list is looked at,
 * because a consumer that passed over such a message would lose the rest of it.
 */
import type * as SchemaAST from "effect/SchemaAST"
import { DecodeError } from "../../PulsarError.ts"
import { constantsOf, isKeyed, type Member, membersOf, onTheWire, propertiesOf } from "../effectSchema/members.ts"
import { hasFields, ownField, type PlainObject } from "../plainData.ts"

/** The field that tells a union's members apart, and the values that they have for it. */
export interface Tag {
  readonly name: string
  readonly known: ReadonlySet<unknown>
}

/** Outside a union, only a field of these names is a tag. Any other literal may be a currency or a version. */
const usualNames = ["_tag", "type"]

/** Undefined unless a field allows a fixed set of values. */
const choicesOf = (struct: Member, name: string): ReadonlyArray<unknown> | undefined => {
  const property = propertiesOf(struct).get(name)
  const members = property && membersOf(property.ast).filter(({ form }) => form !== "null" && form !== "undefined")
  const choices = members?.map(constantsOf)
  return choices?.every((it) => it.length > 0) ? choices.flat() : undefined
}

/** With `isCase`, a single struct is known to be a member of a union. */
export const tagOf = (structs: ReadonlyArray<Member>, isCase: boolean): Tag | undefined => {
  const names = structs.length === 0 ? [] : [...propertiesOf(structs[0]).keys()]
  const tags = names.flatMap((name) => {
    const choices = structs.map((struct) => choicesOf(struct, name))
    if (choices.includes(undefined)) return []
    const known = new Set(choices.flat())
    const isTag = structs.length === 1
      ? usualNames.includes(name) || (isCase && known.size === 1 && typeof choices[0]![0] === "string")
      : choices.some((it) => it!.length < known.size)
    return isTag ? { name, known } : []
  })
  return usualNames.flatMap((name) => tags.filter((it) => it.name === name))[0] ??
    tags.toSorted((a, b) => b.known.size - a.known.size)[0]
}

/** A value's tag. Undefined for one that no member of a newer union would have, such as null, or a number in place of a text. */
export const tagIn = (value: PlainObject, { known, name }: Tag): unknown => {
  const own = ownField(value, name)
  const tag = typeof own === "bigint" ? Number(own) : own
  return tag !== "" && [...known].some((it) => typeof it === typeof tag) ? tag : undefined
}

export const unknownCaseInJson = (json: unknown, ast: SchemaAST.AST): string | undefined => {
  const structs = membersOf(ast).filter(isKeyed)
  if (!hasFields(json) || structs.length === 0) return undefined
  const wire = onTheWire(ast)
  const tag = tagOf(structs, wire._tag === "Union" && wire.types.length === 1)
  if (tag !== undefined) {
    const found = tagIn(json, tag)
    return found === undefined || tag.known.has(found) ? undefined : String(found)
  }
  for (const { ast, name } of structs.length === 1 ? propertiesOf(structs[0]).values() : []) {
    const found = unknownCaseInJson(ownField(json, name), ast)
    if (found !== undefined) return found
  }
  return undefined
}

/** The tag comes from the message, and goes to the log. */
const maxShownLength = 100

/** Adds the case that `find` gives to a codec's error. `find` reads the message again, and throws if that is corrupt. */
export const withUnknownCase = (error: DecodeError, find: () => string | undefined): DecodeError => {
  let unknownCase: string | undefined
  try {
    unknownCase = find()
  } catch {
    return error
  }
  if (unknownCase === undefined) return error
  const because = `, because the codec has no case ${JSON.stringify(unknownCase.slice(0, maxShownLength))}: `
  const message = error.message.replace(": ", () => because)
  return new DecodeError({ message, unknownCase, ...error.cause === undefined ? undefined : { cause: error.cause } })
}
