/**
 * Writes a part whose schema doesn't show its fields. Only its output shows the keys that it drops or adds. If there are any, that output
 * is stored in place of the value.
 */
import { isObjectOrArray } from "effect/Predicate"
import { ownField, type PlainObject } from "../../plainData.ts"
import { copyJson, isEqual } from "../json.ts"
import { anything, type ForeignShape } from "../shapes/shape.ts"
import { awaited, type Steps } from "../soon.ts"
import { validateOf } from "../validation.ts"
import { replaced } from "./forms.ts"
import type { Part, Write } from "./part.ts"
import { foreignKey, Refusal, unfitJson } from "./refusals.ts"
import { readingOf } from "./runs.ts"

type Keys = ReadonlyArray<string | number>

/** The path of the first key that only one of the two has. A transform may make anything of a scalar, or of a list of scalars. */
const otherKeyOf = (json: unknown, output: unknown): Keys | undefined => {
  if (!isObjectOrArray(json)) return undefined
  const isList = Array.isArray(json)
  const made = (isObjectOrArray(output) && Array.isArray(output) === isList ? output : {}) as PlainObject
  for (const key of Object.keys({ ...json, ...made })) {
    const [before, after] = [ownField(json as PlainObject, key), ownField(made, key)]
    const isOneSided = (before === undefined) !== (after === undefined) && (!isList || made === output)
    const below = isOneSided ? [] : otherKeyOf(before, after)
    if (below !== undefined) return [isList ? Number(key) : key, ...below]
  }
  return undefined
}

export function* writeForeign(write: Write, shape: ForeignShape, part: Part): Steps<unknown> {
  // The schema may convert the text of a Date, so that is no reason to warn.
  const whole: Part = { ...part, receiver: undefined, warnings: [] }
  const json = yield* awaited(write(anything, whole))
  const output = yield* awaited(validateOf(shape.schema)(copyJson(json), JSON.stringify(json).length))
  if (output.problem !== undefined) throw unfitJson(part.send, output.problem, part)
  const otherKey = otherKeyOf(json, output.value)
  if (otherKey === undefined) return json
  try {
    const stored = yield* awaited(write(anything, replaced(whole, output.value)))
    const back = yield* readingOf(shape, stored)
    if (back.problem === undefined && isEqual(output.value, back.value)) return stored
  } catch (thrown) {
    if (!(thrown instanceof Refusal)) throw thrown
  }
  throw foreignKey(part, otherKey)
}
