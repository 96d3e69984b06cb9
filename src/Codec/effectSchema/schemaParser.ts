/**
 * Runs an Effect Schema for a codec. A schema that is used often is compiled by Effect's `SchemaJITCompiler`.
 *
 * The compiler gets a private copy, so the application's own parsers of the schema stay as they are. The schema stays
 * interpreted where the runtime forbids code generation, or where Effect lacks the module, which it marks as unstable.
 */
import type * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import type * as SchemaAST from "effect/SchemaAST"
import type { Issue } from "effect/SchemaIssue"
import * as SchemaParser from "effect/SchemaParser"
import { copy } from "../../internal/effectInternals.ts"
import { isStackOverflow } from "../mismatch.ts"
import { mapChildren, mapEncoding, oncePerNode } from "./schemaNodes.ts"

/** A parser that fails with an issue. Creating a `SchemaError` is slow, and wasted when the codec has a fallback. */
export type Parse<A> = (input: unknown, options?: SchemaAST.ParseOptions) => Result.Result<A, Issue>

/**
 * How often a parser runs before its schema is compiled. Compiling takes some milliseconds, which a program with a few
 * messages would not win back.
 */
export const callsBeforeCompiling = 100

const privateCopyOf = (root: SchemaAST.AST): SchemaAST.AST => {
  const change = oncePerNode((node): SchemaAST.AST => {
    const changed = node._tag === "Declaration"
      ? copy(node, { typeParameters: node.typeParameters.map(change) })
      : mapChildren(node, change)
    return copy(changed, { encoding: mapEncoding(node, change) })
  })
  return change(root)
}

const parserOf = <A>(ast: SchemaAST.AST): Parse<A> =>
  SchemaParser.decodeUnknownResult(Schema.make<Schema.Codec<A>>(ast))

/** A parser that may wait, as for a declaration's type parameter. */
export const effectParserOf = <A = unknown>(ast: SchemaAST.AST) =>
  SchemaParser.decodeUnknownEffect(Schema.make<Schema.Codec<A>>(ast))

export const compileParser = async <A>(ast: SchemaAST.AST): Promise<Parse<A>> => {
  const { enable } = await import("effect/schema/SchemaJITCompiler")
  const own = privateCopyOf(ast)
  enable(own)
  return parserOf(own)
}

/** Makes the decoder of a schema. The encoder is the decoder of the flipped schema. */
export const makeParser = <A>(ast: SchemaAST.AST): Parse<A> => {
  const interpreted = parserOf<A>(ast)
  let compiled: Parse<A> | undefined
  let calls = 0
  const compile = () => compileParser<A>(ast).then((parse) => compiled = parse, () => {})
  return (input, options) => {
    if (calls < callsBeforeCompiling && ++calls === callsBeforeCompiling) void compile()
    try {
      if (compiled !== undefined) return compiled(input, options)
    } catch (thrown) {
      // Compiled code needs more stack for each level of a value.
      if (!isStackOverflow(thrown)) throw thrown
    }
    return interpreted(input, options)
  }
}
