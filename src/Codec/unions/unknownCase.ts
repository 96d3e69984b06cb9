/**
 * Finds the type of an undecodable message that its codec's union lacks, for `DecodeError.unknownCase`.
 *
 * The tag of the whole value names the message's type. A value without one is an envelope, and its union names the type, unless
 * another part has a tag too: either may then be the event. Nothing inside a known type or a list is looked at, because a consumer
 * that passed over such a message would lose the rest of it.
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

/** One entry for each part of a message that may be its event: the case that the codec lacks, or undefined. */
export type Cases = ReadonlyArray<string | undefined>

export const soleCaseOf = (cases: Cases): string | undefined => cases.length === 1 ? cases[0] : undefined

const casesIn = (json: unknown, ast: SchemaAST.AST, isWhole: boolean): Cases => {
  const structs = membersOf(ast).filter(isKeyed)
  const wire = onTheWire(ast)
  const isUnionOfOne = wire._tag === "Union" && wire.types.length === 1
  const tag = tagOf(structs, isUnionOfOne)
  if (tag === undefined && structs.length < 2) {
    if (!hasFields(json) || structs.length === 0) return []
    return [...propertiesOf(structs[0]).values()].flatMap(({ ast, name }) => casesIn(ownField(json, name), ast, false))
  }
  // A single struct in a field may be any detail with a `type`, such as an actor.
  const namesType = isWhole || isUnionOfOne || structs.length > 1
  const found = namesType && tag !== undefined && hasFields(json) ? tagIn(json, tag) : undefined
  return [found === undefined || tag!.known.has(found) ? undefined : String(found)]
}

export const unknownCaseInJson = (json: unknown, ast: SchemaAST.AST): string | undefined =>
  soleCaseOf(casesIn(json, ast, true))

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
