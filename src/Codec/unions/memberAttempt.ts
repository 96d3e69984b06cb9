/**
 * Tries a further member of a union on a value that one member has taken already.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as SchemaAST from "effect/SchemaAST"
import type { Issue } from "effect/SchemaIssue"
import { isStackOverflow } from "../mismatch.ts"

const fatalKey = Symbol("fatal")
type Options = SchemaAST.ParseOptions & { readonly [fatalKey]?: true }

/**
 * The parse options of a schema that may call services. There a defect can be an outage, and must not give the value to a
 * member that drops keys.
 */
export const withFatalDefects: Options = { [fatalKey]: true }

/** Work that may wait for a schema's steps. It runs inside its caller's generator, so a synchronous schema needs no fiber. */
export type Steps<A> = Generator<Effect.Effect<unknown, Issue>, A>

export type Attempt = { readonly value: unknown } | undefined

/** The member's result, if the value fits. In a synchronous schema, a check that throws for the value only refuses it. */
export function* attempt(
  parse: (input: unknown, options: Options) => Effect.Effect<unknown, Issue>,
  input: unknown,
  options: Options
): Steps<Attempt> {
  let parsed: Effect.Effect<unknown, Issue>
  try {
    parsed = parse(input, options)
  } catch (thrown) {
    parsed = Effect.die(thrown)
  }
  const exit = yield* Effect.exit(parsed)
  if (Exit.isSuccess(exit)) return exit
  if (exit.cause.reasons.every(Cause.isFailReason)) return undefined
  const isFatal = options[fatalKey] === true || isStackOverflow(Cause.squash(exit.cause))
  return isFatal ? yield* Effect.failCause(exit.cause) : undefined
}
