/**
 * Chooses the member that reads a text, where a nested union leaves the order of the members in doubt.
 *
 * In `Union([Union([Date, A]), String, B])` the `Date` is first as written. But the `String` is first if the nested union counts
 * as a struct, because structs get a text last. Stored messages rely on each of these orders. So where the two give different
 * values, the text goes to the narrowest member that could have written it.
 */
import * as DateTime from "effect/DateTime"
import * as Effect from "effect/Effect"
import * as SchemaAST from "effect/SchemaAST"
import { isDeepStrictEqual } from "node:util"
import { isKeyed, isObjectLike, membersOf, needsMarks, symbolsOf } from "../effectSchema/members.ts"
import { flatten, isPlainUnion } from "../effectSchema/schemaNodes.ts"
import { effectParserOf } from "../effectSchema/schemaParser.ts"
import { attempt } from "./memberAttempt.ts"
import { mayOverlap } from "./overlap.ts"

type AST = SchemaAST.AST
type Run = SchemaAST.Declaration["run"]

const countsAsStruct = (type: AST): boolean => {
  const forms = membersOf(type).filter(isObjectLike).map(({ form }) => form)
  return forms.includes("Record") || (forms.length > 0 && forms.every((form) => form === "struct"))
}

/** The indexes of the flattened members, with the structs and their nested unions last. */
const structsLast = (types: ReadonlyArray<AST>, outer: ReadonlyArray<AST> = []): ReadonlyArray<number> => {
  const isSorted = types.filter((type) => membersOf(type).some(isObjectLike)).length > 1 &&
    needsMarks(types.flatMap(membersOf))
  const [first, last]: Array<Array<number>> = [[], []]
  for (const type of types) {
    const inner = isPlainUnion(type)
      ? structsLast(type.types, outer)
      : type._tag === "Suspend" && flatten(type, outer).length !== 1
      ? structsLast([type.thunk()], [...outer, type])
      : [0]
    const offset = first.length + last.length
    const group = isSorted && countsAsStruct(type) ? last : first
    for (const i of inner) group.push(offset + i)
  }
  return [...first, ...last]
}

const mayKeepText = (type: AST): boolean =>
  membersOf(type).some((it) => !isKeyed(it) && it.form !== "void") && mayOverlap(type, SchemaAST.string)

const hasLiteral = (type: AST, text: string): boolean =>
  membersOf(type).some(({ wire }) => symbolsOf(wire)?.includes(text))

const isTime = (value: unknown): boolean => value instanceof Date || DateTime.isDateTime(value)

/** Adds the choice to the decoder of a union's flattened members. Most unions have one order, and keep their decoder. */
export const withTextChoice = (union: SchemaAST.Union, flat: ReadonlyArray<AST>, run: Run): Run => {
  const otherOrder = structsLast(union.types).filter((i) => mayKeepText(flat[i]))
  const order = otherOrder.toSorted((i, j) => i - j)
  if (isDeepStrictEqual(order, otherOrder)) return run
  return (types) => {
    const parse = run(types)
    const readers = types.map(effectParserOf)
    const writers = types.map((type) => effectParserOf(SchemaAST.flip(type)))

    const choose = Effect.fnUntracedEager(function*(text: string, first: unknown, options: SchemaAST.ParseOptions) {
      const values = new Map<number, unknown>()
      for (const i of otherOrder) {
        const read = yield* attempt(readers[i], text, options)
        if (read === undefined) continue
        if (values.size === 0 && isDeepStrictEqual(read.value, first)) return first
        values.set(i, read.value)
      }
      const widthOf = (i: number) => hasLiteral(flat[i], text) ? 0 : isTime(values.get(i)) ? 1 : 2
      for (const i of order.filter((i) => values.has(i)).toSorted((i, j) => widthOf(i) - widthOf(j))) {
        const written = yield* attempt(writers[i], values.get(i), options)
        if (written?.value === text) return values.get(i)
      }
      return first
    })

    return (input, ast, options) =>
      typeof input === "string"
        ? Effect.flatMapEager(parse(input, ast, options), (first) => choose(input, first, options))
        : parse(input, ast, options)
  }
}
