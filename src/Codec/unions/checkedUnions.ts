/**
 * Refuses a value that fits two members of a JSON union, although one of them lies in a nested union with a check.
 *
 * Such a union can't be flattened: if its best member fails the check, no other member of it may take the value. So it counts as one
 * member when the value is written, and a second version of the outer union, with the check on each member, only looks for a rival.
 */
import * as Effect from "effect/Effect"
import * as SchemaAST from "effect/SchemaAST"
import { copy } from "../../internal/effectInternals.ts"
import { unlessEncoding } from "../effectSchema/schemaEncoder.ts"
import { hasChecks } from "../effectSchema/schemaNodes.ts"
import { effectParserOf } from "../effectSchema/schemaParser.ts"
import { hasFields } from "../plainData.ts"
import { unionBy } from "./overlap.ts"
import { isTrial } from "./unionMemo.ts"

type AST = SchemaAST.AST
type Run = SchemaAST.Declaration["run"]

/** The members of a union and of the unions in it, each with the checks of the unions around it. */
export const spreadChecks = (ast: AST, outer: ReadonlyArray<AST> = []): ReadonlyArray<AST> => {
  if (ast.encoding !== undefined || outer.includes(ast)) return [ast]
  if (ast._tag === "Suspend") {
    const members = spreadChecks(ast.thunk(), [...outer, ast])
    return members.length === 1 ? [ast] : members.map((member) => new SchemaAST.Suspend(() => member))
  }
  if (ast._tag !== "Union" || ast.options?.mode === "oneOf") return [ast]
  const members = ast.types.flatMap((type) => spreadChecks(type, outer))
  return hasChecks(ast) ? members.map((member) => copy(ast, { types: [member] })) : members
}

const decode: Run = ([union]) => {
  const parse = effectParserOf(union)
  return (input, _, options) => parse(input, options)
}

const encode: Run = (versions) => {
  const [write, judge] = versions.map(effectParserOf)
  return (input, _, options) =>
    isTrial(options) || !hasFields(input)
      ? write(input, options)
      : Effect.flatMapEager(write(input, options), (written) => Effect.mapEager(judge(input, options), () => written))
}

/** Makes `union` encode only the objects that `judge` encodes too. `memoized` lets the two share the results of nested unions. */
export const judgedBy = (judge: AST, union: AST, memoized: (run: Run) => Run): AST => {
  const encoder = memoized(encode)
  return unionBy(unlessEncoding(decode, encoder), [union, judge], encoder)
}
