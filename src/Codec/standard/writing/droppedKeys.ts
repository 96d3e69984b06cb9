/**
 * Finds a function that only takes keys out of its input. The message holds that input, so it would publish what no consumer sees.
 *
 * The output comes from the run of the whole schema. A part runs alone only if that output lacks a key of the message, and has no new one.
 */
import { isObjectOrArray } from "effect/Predicate"
import { isDeepStrictEqual } from "node:util"
import { ownField, type PlainObject } from "../../plainData.ts"
import { isInstance, isPlain } from "../json.ts"
import { valueAt } from "../paths.ts"
import { coreOf, declarersOf, fieldsNamed, restFor, type Shape } from "../shapes/shape.ts"
import type { Steps } from "../soon.ts"
import type { Verdict } from "../validation.ts"
import { type Call, keysOf } from "./part.ts"
import { droppedKey, type Refusal, refusalOf } from "./refusals.ts"
import { readingOf } from "./runs.ts"

type Keys = ReadonlyArray<string | number>

/** Whether an instance is only its fields. A method or a getter might use a key that it keeps in a private field. */
const isBareInstance = (value: unknown): boolean => {
  if (!isInstance(value) || Reflect.ownKeys(value as object).length !== Object.keys(value as object).length) {
    return false
  }
  let prototype = Object.getPrototypeOf(value)
  while (prototype !== null && Reflect.ownKeys(prototype).every((key) => key === "constructor")) {
    prototype = Object.getPrototypeOf(prototype)
  }
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

const isData = (value: unknown): boolean => isPlain(value) || isBareInstance(value)

/** Whether both are objects of mere data, or lists of one length. A shorter list has been filtered, so its items can't be paired. */
const areAlike = (a: unknown, b: unknown): boolean =>
  Array.isArray(a) ? Array.isArray(b) && a.length === b.length : isData(a) && isData(b)

const isEmpty = (json: unknown): boolean =>
  json === null || json === "" || (isObjectOrArray(json) && Object.keys(json).length === 0)

/** The schema itself tells the value of a literal, so that is no secret. */
const isLiteral = (shape: Shape, json: unknown): boolean => {
  const core = coreOf(shape)
  return core.kind === "scalar" && core.values?.length === 1 && core.values[0] === json
}

const shapesAt = (shapes: ReadonlyArray<Shape>, key: string): ReadonlyArray<Shape> => [
  ...new Set(
    shapes.flatMap(declarersOf).map((it) =>
      it.kind === "object"
        ? it.fields().get(key) ?? restFor(it, key)
        : it.kind === "list" && (it.items[Number(key)] ?? it.others)
    ).filter((it) => typeof it === "object")
  )
]

/** The paths of the keys with content that `output` lacks, in the objects to which it adds none. */
const missingKeysOf = (shapes: ReadonlyArray<Shape>, json: unknown, output: unknown): ReadonlyArray<Keys> => {
  if (!areAlike(json, output)) return []
  const [before, after, isList] = [json as PlainObject, output as PlainObject, Array.isArray(json)]
  // A field may have a constant default, which the message needn't hold. An absent entry of a record may have been picked.
  const isNew = (key: string) =>
    !Object.hasOwn(before, key) &&
    (after[key] === undefined ? shapesAt(shapes, key) : fieldsNamed(shapes.flatMap(declarersOf), key)).length === 0
  if (Object.keys(after).some(isNew)) return []
  return Object.keys(before).flatMap((key): ReadonlyArray<Keys> => {
    const [given, made] = [before[key], ownField(after, key)]
    if (made === undefined) {
      return isList || isEmpty(given) || shapesAt(shapes, key).some((it) => isLiteral(it, given)) ? [] : [[key]]
    }
    if (!isObjectOrArray(given)) return []
    return missingKeysOf(shapesAt(shapes, key), given, made).map((keys) => [isList ? Number(key) : key, ...keys])
  })
}

/** Whether `output` has only what `input` has in the same places. An envelope's payload is not a rest, even if it looks like one. */
const isRestOf = (input: unknown, output: unknown): boolean => {
  if (!areAlike(input, output)) return isDeepStrictEqual(input, output)
  const [before, after] = [input as PlainObject, output as PlainObject]
  return Object.keys(after).every((key) =>
    after[key] === undefined || (Object.hasOwn(before, key) && isRestOf(before[key], after[key]))
  ) && !Object.keys(before).some((key) => !Object.hasOwn(after, key) && isDeepStrictEqual(before[key], after))
}

/** The path of a key that `json` holds, if a function has made `output` of `input` by merely dropping keys. `shape` declares them. */
export const droppedKeyOf = (shape: Shape, json: unknown, input: unknown, output: unknown): Keys | undefined => {
  const keys = missingKeysOf([shape], json, output).find((it) => valueAt(input, it) !== undefined)
  return keys !== undefined && isRestOf(input, output) ? keys : undefined
}

/** `missing` has the keys that `output` lacks. In an intersection, `json` and `output` have the keys of the other sides too. */
function* droppedBy(
  { part, shape }: Call,
  json: unknown,
  output: unknown,
  missing: ReadonlyArray<Keys>
): Steps<Keys | undefined> {
  const { inner } = shape
  // zod's `overwrite` is a part of the schema that it follows, so that schema can't run without it.
  const input: Verdict<unknown> = inner.schema === shape.schema ? { value: json } : yield* readingOf(inner, json)
  if (input.problem !== undefined) return undefined
  const given = missing.filter((it) => valueAt(input.value, it) !== undefined)
  if (given.length === 0 || (part.sides === undefined && !isRestOf(input.value, output))) return undefined
  // Another function around this one may have moved the key.
  const own = yield* readingOf(shape, json)
  if (own.problem !== undefined || !isRestOf(input.value, own.value)) return undefined
  const dropped = new Set(missingKeysOf([shape], json, own.value).map((it) => JSON.stringify(it)))
  return given.find((it) => dropped.has(JSON.stringify(it)))
}

/** `whole` is the JSON of the message, and `result` is what the whole schema has made of it. It doesn't throw. */
export function* refusalForDrops(
  calls: ReadonlyArray<Call>,
  whole: unknown,
  result: unknown
): Steps<Refusal | undefined> {
  for (const call of calls) {
    const { part, shape } = call
    try {
      const place = keysOf(part)
      const [json, output] = [valueAt(whole, place), valueAt(result, place)]
      const missing = missingKeysOf([shape, ...part.sides ?? []], json, output)
      if (missing.length === 0) continue
      const keys = yield* droppedBy(call, json, output, missing)
      if (keys !== undefined) return droppedKey(part, keys)
    } catch (thrown) {
      return refusalOf(thrown, part)
    }
  }
  return undefined
}
