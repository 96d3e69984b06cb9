/**
 * Runs a Standard Schema, and describes its refusal without any part of the value.
 *
 * The libraries quote values in their messages, their issues and their errors. So none of those is passed on, not even as a
 * cause.
 */
import * as Effect from "effect/Effect"
import * as Predicate from "effect/Predicate"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { outlineOf } from "./outline.ts"
import { shownPath, valueAt } from "./paths.ts"

export type Verdict<A> = { readonly value: A; readonly problem?: undefined } | { readonly problem: string }

type Result<A> = StandardSchemaV1.Result<A>

const maxProblems = 12

const isWord = (value: unknown): value is string => typeof value === "string" && /^[a-z][a-z_]{0,39}$/i.test(value)

const kindOf = (value: unknown): string => value === null ? "null" : Array.isArray(value) ? "array" : typeof value

const describe = (schema: object, issue: StandardSchemaV1.Issue, input: unknown): string => {
  const keys = Array.from(issue.path ?? [], (it) => typeof it === "object" && it !== null ? it.key : it)
  const found = valueAt(input, keys)
  // The name of the failed check is `code` in zod and ArkType, and `type` in valibot.
  const { code, type } = issue as { readonly code?: unknown; readonly type?: unknown }
  const check = [code, type].find(isWord)
  const problem = found === undefined
    ? "is missing"
    : `this ${kindOf(found)} is refused${check === undefined ? "" : ` (${check})`}`
  return keys.length === 0 ? problem : `${shownPath(schema, keys, input)}: ${problem}`
}

const verdictOf = <A>(schema: object, result: Result<A>, input: unknown): Verdict<A> => {
  const { issues } = result
  if (!issues) return result as { readonly value: A }
  const problems = new Set(Array.from(issues).slice(0, maxProblems).map((issue) => describe(schema, issue, input)))
  return { problem: [...problems, ...issues.length > maxProblems ? ["and further problems"] : []].join("; ") }
}

const threw = (thrown: unknown): Verdict<never> => ({
  problem: `a check or a transform threw${
    Predicate.hasProperty(thrown, "name") && isWord(thrown.name) && thrown.name.endsWith("Error")
      ? ` (${thrown.name})`
      : ""
  }; validate the value yourself to see why`
})

interface Zod<A> {
  safeParseAsync(input: unknown): Promise<
    | { readonly success: true; readonly data: A }
    | { readonly success: false; readonly error: StandardSchemaV1.FailureResult }
  >
}

/**
 * zod's `validate` first tries without waiting, and then starts again. An async check so runs twice, and if its first run
 * rejects, the process ends. A zod schema that is known to wait therefore takes zod's own way.
 */
const runnerOf = <A>(schema: StandardSchemaV1<unknown, A>): (input: unknown) => Result<A> | PromiseLike<Result<A>> => {
  const standard = schema["~standard"]
  if (standard.vendor !== "zod" || !("safeParseAsync" in schema)) return (input) => standard.validate(input)
  let waits: boolean | undefined
  return (input) => {
    waits ??= outlineOf(schema).hasAsyncFunction
    if (waits) {
      return (schema as Zod<A>).safeParseAsync(input)
        .then((it) => it.success ? { value: it.data } : { issues: it.error.issues })
    }
    const result = standard.validate(input)
    // A check that throws gives a promise too, but only a schema that waits gives one that resolves.
    return Predicate.isPromiseLike(result) ? (result as Promise<Result<A>>).then((it) => (waits = true, it)) : result
  }
}

/** The result is an `Exit` unless the schema waits. */
export const makeValidate = <A>(schema: StandardSchemaV1<unknown, A>) => {
  const run = runnerOf(schema)
  return (input: unknown): Effect.Effect<Verdict<A>> => {
    try {
      const result = run(input)
      if (!Predicate.isPromiseLike(result)) return Effect.succeed(verdictOf(schema, result, input))
      const verdict = Promise.resolve(result as PromiseLike<Result<A>>)
        .then((it) => verdictOf(schema, it, input)).catch(threw)
      return Effect.promise(() => verdict)
    } catch (thrown) {
      return Effect.succeed(threw(thrown))
    }
  }
}
