/**
 * Runs an Effect Schema in the calling fiber, for `Codec.effectful`. Its steps may therefore wait, use services and be interrupted.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { Scheduler } from "effect/Scheduler"
import * as SchemaAST from "effect/SchemaAST"
import * as SchemaIssue from "effect/SchemaIssue"
import { ParentSpan } from "effect/Tracer"
import { asStepDefect, isStackOverflow, problemOf } from "../mismatch.ts"
import { withFatalDefects } from "../unions/memberAttempt.ts"
import { openClasses } from "./schemaEncoder.ts"
import { effectParserOf } from "./schemaParser.ts"

/** The context in which the codec was made. */
export type Services = Context.Context<never>

/** A step's defect stays a defect, because it doesn't show that the value is wrong. */
type EffectfulParse<A> = (input: unknown) => Effect.Effect<Result.Result<A, SchemaIssue.Issue>>

const failIfTooDeep = (defect: unknown) =>
  isStackOverflow(defect)
    ? Effect.fail(new SchemaIssue.InvalidValue({ message: problemOf(defect) }))
    : Effect.die(asStepDefect(defect))

/** The codec's services come before the calling fiber's, so that two codecs can have different keys, for example. */
export const makeEffectfulParser = <A>(ast: SchemaAST.AST, services: Services): EffectfulParse<A> => {
  const parse = effectParserOf<A>(ast)
  // A step belongs to the caller's trace. And a codec that `runSync` has made must not keep that call's scheduler.
  const provided = Context.omit(ParentSpan, Scheduler)(services)
  return (input) =>
    Effect.suspend(() => parse(input, withFatalDefects)).pipe(
      Effect.catchDefect(failIfTooDeep),
      Effect.result,
      Effect.provideContext(provided)
    )
}

/** Like `makeSchemaEncoder`, it takes a plain object for a class. */
export const makeEffectfulEncoder = <I>(ast: SchemaAST.AST, services: Services): EffectfulParse<I> => {
  const encode = makeEffectfulParser<I>(SchemaAST.flip(ast), services)
  let encodePlain: typeof encode | undefined
  return (value) =>
    Effect.flatMap(encode(value), (result) => {
      if (Result.isSuccess(result)) return Effect.succeed(result)
      encodePlain ??= makeEffectfulParser(SchemaAST.flip(openClasses(ast)), services)
      return encodePlain(value)
    })
}
