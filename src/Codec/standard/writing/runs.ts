/** Runs a part of the schema, where its shape alone doesn't tell what consumers will do. A schema may change its argument, so it gets a copy. */
import { isDeepStrictEqual } from "node:util"
import { adviceFor } from "../advice.ts"
import { copyJson } from "../json.ts"
import { restore, restoredText } from "../restoring.ts"
import type { AnySchema, Shape } from "../shapes/shape.ts"
import { awaited, type Steps } from "../soon.ts"
import { read, type Verdict } from "../validation.ts"
import { copyAsJson, copyGiven } from "./copies.ts"
import { fieldPathOf, type Part } from "./part.ts"
import { changedByJson } from "./refusals.ts"

/** What a consumer makes of the JSON for a shape. `schema` may run only the beginning of that shape, or one of its members. */
export const readingOf = (shape: Shape, json: unknown, schema: AnySchema = shape.schema): Steps<Verdict<unknown>> =>
  awaited(read(schema, restore(shape, copyJson(json))))

function* accepts({ schema }: Shape, input: unknown): Steps<boolean> {
  return (yield* awaited(read(schema, input))).problem === undefined
}

/** `outer` is the union or the fallback around `shape`, which decides whether the text of a `Date` is restored. */
export const acceptsJson = (shape: Shape, json: unknown, outer: Shape) => accepts(shape, restore(outer, copyJson(json)))

export const acceptsGiven = (shape: Shape, part: Part) => accepts(shape, copyGiven(part.given))

/** For a part that is not written yet, so it still has its undeclared keys. */
export const acceptsAsJson = (shape: Shape, part: Part) => accepts(shape, copyAsJson(part.value))

export const isRestored = (shape: Shape, { value }: Part): boolean =>
  typeof value === "string" && restoredText(shape, value) !== undefined

const textAdvice = ({ send }: Part): string =>
  `send that form, or let the schema convert it first, as ${adviceFor(send.schema).date} does for a Date`

export const warnOfText = (part: Part): void =>
  void part.warnings.push(
    `${fieldPathOf(part)} arrives in its JSON form, which is text for a Date or a bigint; ${textAdvice(part)}`
  )

/**
 * A union or a function may read the text of a `Date` or a `bigint` as something else than the value itself. The send fails if the
 * schema would have passed on that very value. Other outputs may differ by chance, so those only give a warning.
 */
export function* compareWithText(shape: Shape, part: Part): Steps<void> {
  if (isRestored(shape, part)) return
  const original = copyGiven(part.given)
  const wanted = yield* awaited(read(shape.schema, original))
  if (wanted.problem !== undefined) return
  const got = yield* readingOf(shape, part.value)
  if (got.problem !== undefined || isDeepStrictEqual(wanted.value, got.value)) return
  if (got.value === part.value) return warnOfText(part)
  if (wanted.value === original) throw changedByJson(part)
  part.warnings.push(
    `${fieldPathOf(part)} is read differently from JSON, which has only the text of a Date or a bigint; ${
      textAdvice(part)
    }`
  )
}
