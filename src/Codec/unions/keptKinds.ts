/**
 * Refuses to encode a value that another member of its union would read as another kind of value.
 *
 * A text or a number doesn't name its member, so consumers take the first that reads it, and `Schema.Date` reads even "Room 1". A
 * value that arrives as text is not refused, because that text still holds all of it.
 */
import * as BigDecimal from "effect/BigDecimal"
import * as DateTime from "effect/DateTime"
import * as Effect from "effect/Effect"
import * as SchemaAST from "effect/SchemaAST"
import * as SchemaIssue from "effect/SchemaIssue"
import {
  areTagged,
  constantsOf,
  isCollection,
  isKeyed,
  itemsOf,
  type Member,
  membersOf,
  propertiesOf
} from "../effectSchema/members.ts"
import { flatten } from "../effectSchema/schemaNodes.ts"
import { effectParserOf } from "../effectSchema/schemaParser.ts"
import { ownField, type PlainObject } from "../plainData.ts"
import { attempt } from "./memberAttempt.ts"
import { unionBy } from "./overlap.ts"
import { isTrial } from "./unionMemo.ts"

type AST = SchemaAST.AST

const takesAny = ({ form }: Member): boolean => form === "unknown" || form === "Json"

const mayShareScalar = (reader: Member, writer: Member): boolean => {
  if (reader.form !== "string" && reader.form !== "number") return false
  if (writer.form !== reader.form) return takesAny(writer)
  const [read, written] = [constantsOf(reader), constantsOf(writer)]
  return read.length === 0 || written.length === 0 || read.some((it) => written.includes(it))
}

const decodedFormsOf = (ast: AST): ReadonlyArray<string> => membersOf(SchemaAST.toType(ast)).map(({ form }) => form)

/** The schemas that two lists or objects have for the same part of a value. */
const sharedPartsOf = (a: Member, b: Member): ReadonlyArray<readonly [AST, AST]> => {
  if (takesAny(a) || (!takesAny(b) && isKeyed(a) !== isKeyed(b)) || areTagged([a, b])) return []
  const restOf = (it: Member) => isCollection(it) ? itemsOf(it) : takesAny(it) ? it.node : undefined
  const partAt = (it: Member, name: string) => propertiesOf(it).get(name)?.ast ?? restOf(it)
  const elementsOf = ({ wire }: Member) => wire._tag === "Arrays" ? wire.elements : []
  const names = new Set([...propertiesOf(a).keys(), ...propertiesOf(b).keys()])
  return [
    [restOf(a), restOf(b)],
    ...Array.from(names, (name) => [partAt(a, name), partAt(b, name)]),
    ...Array.from(
      { length: Math.max(elementsOf(a).length, elementsOf(b).length) },
      (_, i) => [a, b].map((it) => elementsOf(it)[i] ?? restOf(it))
    )
  ].flatMap(([first, second]) => first && second ? [[first, second] as const] : [])
}

/** Such a member gives its input back. A union may have thousands, so they are not compared with each other. */
const isVerbatim = ({ _tag, encoding }: AST): boolean =>
  encoding === undefined && ["String", "Literal", "Enum"].includes(_tag)

/** Whether `reader` may take a text or number of `writer`, at any depth, and make another kind of value of it. */
const mayMisread = (reader: AST, writer: AST, isTop = false): boolean =>
  reader !== writer &&
  flatten(reader).some((read) =>
    !isVerbatim(read) && flatten(writer).some((written) =>
      membersOf(read).some((a) =>
        membersOf(written).some((b) => {
          if (mayShareScalar(a, b)) {
            return decodedFormsOf(read).some((to) => to !== "string" && decodedFormsOf(written).some((it) => it !== to))
          }
          // A suspended schema may unfold without end.
          const isFinite = isTop || [read, written].every(({ _tag }) => _tag !== "Suspend")
          return isFinite && sharedPartsOf(a, b).some(([first, second]) => mayMisread(first, second))
        })
      )
    )
  )

/** A union that chooses its member also does so for the unions in it, and not always in their order. */
export const mayChangeKind = (union: SchemaAST.Union, isChoosing: boolean): boolean => {
  const types = isChoosing ? union.types.flatMap((type) => flatten(type)) : union.types
  return types.some((reader, i) =>
    !isVerbatim(reader) && types.slice(isChoosing ? 0 : i + 1).some((writer) => mayMisread(reader, writer, true))
  )
}

const isTime = (value: unknown): boolean => value instanceof Date || DateTime.isDateTime(value)

/** Undefined for a list, a struct or any other object that consists of further values. */
const kindOf = (value: unknown): string | undefined => {
  if (typeof value !== "object") return typeof value
  if (isTime(value)) return value instanceof Date ? "Date" : "DateTime"
  if (BigDecimal.isBigDecimal(value)) return "BigDecimal"
  return value instanceof Uint8Array ? "Uint8Array" : undefined
}

const partsOf = (value: object): object => value instanceof Set || value instanceof Map ? [...value] : value

/** Describes the first part of a value that has arrived as another kind. */
const changeOf = (sent: unknown, arrived: unknown): string | undefined => {
  if (sent === arrived || sent == null || arrived === undefined || typeof arrived === "string") return undefined
  const [from, to] = [kindOf(sent), kindOf(arrived)]
  if (from !== undefined) {
    if (from === to || (isTime(sent) && isTime(arrived))) return undefined
    return `a ${from} would arrive as ${arrived === null ? "null" : to === undefined ? "an object" : `a ${to}`}`
  }
  if (to !== undefined || arrived === null) return undefined
  const [before, after] = [partsOf(sent), partsOf(arrived as object)] as Array<PlainObject>
  for (const key of Object.keys(after)) {
    const change = changeOf(ownField(before, key), after[key])
    if (change !== undefined) return change
  }
  return undefined
}

const advice = "because another member of its union reads it first; put each member into a struct with a _tag"

const decode: SchemaAST.Declaration["run"] = ([union]) => {
  const parse = effectParserOf(union)
  return (input, _, options) => parse(input, options)
}

const encode: SchemaAST.Declaration["run"] = ([flipped]) => {
  const [write, read] = [flipped, SchemaAST.flip(flipped)].map(effectParserOf)
  return Effect.fnUntracedEager(function*(input, _, options) {
    const written = yield* write(input, options)
    if (isTrial(options)) return written
    // The options hold the encoder's memo, which knows nothing of decoding.
    const change = changeOf(input, (yield* attempt(read, written, {}))?.value)
    return change === undefined
      ? written
      : yield* Effect.fail(new SchemaIssue.InvalidValue({ message: `${change}, ${advice}` }))
  })
}

/** Makes a union read each value that it has encoded. Its decoder stays as it is. */
export const keepingKinds = (union: AST): AST => unionBy(decode, [union], encode)
