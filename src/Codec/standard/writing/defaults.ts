/**
 * Stores defaults and fallbacks, so that all consumers get the same id or time. One that the field doesn't read back is left to the
 * consumers if it is a constant, and otherwise fails the send.
 */
import { isNullish, isObjectOrArray } from "effect/Predicate"
import { isEqual, isJsonScalar } from "../json.ts"
import {
  anything,
  coreOf,
  type DefaultShape,
  type FallbackShape,
  hasFunction,
  layersOf,
  type Shape,
  varyingDefaultsIn
} from "../shapes/shape.ts"
import { awaited, runSteps, type Soon, type Steps } from "../soon.ts"
import { read } from "../validation.ts"
import { copyGiven } from "./copies.ts"
import { replaced } from "./forms.ts"
import { keysOf, type Part, type Write } from "./part.ts"
import { changedByJson, Refusal, unstorableDefault } from "./refusals.ts"
import { acceptsGiven, acceptsJson, readingOf } from "./runs.ts"

interface Made {
  readonly value: unknown
  /** An input only has to be accepted, and to keep its types. */
  readonly isInput: boolean
  /** Whether the shape may rely on the reader to restore a `Date` or a `bigint`. */
  readonly isRestored: boolean
}

/** The JSON of a value that the schema has made, if `shape` reads it back. */
function* storedFormOf(
  write: Write,
  shape: Shape,
  part: Part,
  made: Made
): Steps<{ readonly json: unknown } | undefined> {
  const warnings: Array<string> = []
  let json: unknown
  try {
    json = yield* awaited(write(shape, replaced({ ...part, warnings }, made.value)))
  } catch (thrown) {
    if (thrown instanceof Refusal) return undefined
    throw thrown
  }
  const back = yield* readingOf(made.isRestored ? shape : anything, json, shape.schema)
  const isSame = back.problem === undefined && (made.isInput ? warnings.length === 0 : isEqual(made.value, back.value))
  return isSame ? { json } : undefined
}

/** `empty` is the JSON for which consumers take the default themselves. */
function* writeDefault(write: Write, shape: DefaultShape, part: Part, empty: unknown): Steps<unknown> {
  const { inner, isInput } = shape
  const value = yield* awaited(shape.make())
  if (value === undefined && !isInput) return empty
  if (isInput && (value === undefined || isJsonScalar(value))) {
    return yield* awaited(write(inner, replaced(part, value)))
  }
  // The defaults within also apply to a default that is an input.
  const isConstant = isInput ? varyingDefaultsIn(shape).length === 0 : shape.isConstant()
  // A constant isn't worth a text that only a restoring reader accepts.
  const stored = yield* storedFormOf(write, inner, part, { value, isInput, isRestored: !isConstant })
  if (stored !== undefined) return stored.json
  if (isConstant) return empty
  throw unstorableDefault(part)
}

function* writeUnlessEmptied(write: Write, shape: DefaultShape, part: Part): Steps<unknown> {
  const json = yield* awaited(write(shape.inner, part))
  const output = yield* readingOf(shape.inner, json)
  return output.problem === undefined && output.value === undefined
    ? yield* writeDefault(write, shape, part, json)
    : json
}

const mayEmpty = (shape: Shape): boolean =>
  layersOf(shape).some(({ kind }) => kind === "function" || kind === "fallback")

export const writeWithDefault = (write: Write, shape: DefaultShape, part: Part): Soon<unknown> => {
  if (part.functionGets === "raw") return write(shape.inner, part)
  if (shape.replaces.includes(part.value)) return runSteps(writeDefault(write, shape, part, part.value))
  return shape.replacesOutput && mayEmpty(shape.inner)
    ? runSteps(writeUnlessEmptied(write, shape, part))
    : write(shape.inner, part)
}

/** Whether a function within a shape may get `undefined` or `null`. */
export const isNothingFor = (shape: Shape, { functionGets, staysEmpty, value }: Part): boolean =>
  isNullish(value) && !staysEmpty && functionGets !== "raw" && hasFunction(shape)

/**
 * What a function makes of `undefined` or `null` is a default too, and takes the place of their `json`. Nobody can tell whether it is a
 * constant, so one that `shape` doesn't read back, or that doesn't fit the definition, is left to the consumers.
 */
export function* writeMade(write: Write, shape: Shape, part: Part, json: unknown): Steps<unknown> {
  if (!isNullish(json)) return json
  const made = yield* readingOf(shape, json)
  if (made.problem !== undefined || isNullish(made.value)) return json
  const stored = yield* storedFormOf(write, shape, part, { value: made.value, isInput: false, isRestored: true })
  return stored === undefined || part.send.hasRoomFor?.(keysOf(part), made.value, stored.json) === false
    ? json
    : stored.json
}

interface Attempt {
  /** Whether the shape accepts `json`. */
  readonly fits: boolean
  readonly json?: unknown
  /** Why there is no JSON. */
  readonly refusal?: Refusal
}

/** Writes a part by the shape within a fallback. It fails if the fallback would take over only because the value has become JSON. */
function* attempt(write: Write, fallback: FallbackShape, part: Part): Steps<Attempt> {
  const shape = fallback.inner
  const warnings: Array<string> = []
  let result: Attempt
  try {
    const json = yield* awaited(write(shape, { ...part, warnings }))
    result = { fits: yield* acceptsJson(shape, json, fallback), json }
  } catch (thrown) {
    if (!(thrown instanceof Refusal) || thrown.isFinal) throw thrown
    result = { fits: false, refusal: thrown }
  }
  if (result.fits) new Set(warnings).forEach((it) => part.warnings.push(it))
  const isUnchanged = result.refusal === undefined && result.json === part.given
  if (result.fits || isUnchanged || !(yield* acceptsGiven(shape, part))) return result
  throw result.refusal ?? changedByJson(part)
}

export function* writeWithFallback(write: Write, shape: FallbackShape, part: Part): Steps<unknown> {
  const { given, value } = part
  const { fits, json, refusal } = yield* attempt(write, shape, part)
  // A later release of the schema may know a refused value, so that stays if all consumers replace it alike.
  if (fits || (shape.isConstant() && json !== undefined)) return json
  // A fallback may stand in for a value of another type, but it would hide the loss of a whole object for one of its keys.
  const isOfType = isObjectOrArray(value) && coreOf(shape).kind === (Array.isArray(value) ? "list" : "object")
  if (refusal !== undefined && (isOfType || part.functionGets === "raw")) throw refusal
  if (part.functionGets === "raw") return json
  const made = yield* (refusal ? awaited(read(shape.schema, copyGiven(given))) : readingOf(shape, json))
  if (made.problem === undefined) {
    const stored = yield* storedFormOf(write, shape.inner, part, {
      value: made.value,
      isInput: false,
      isRestored: false
    })
    if (stored !== undefined) return stored.json
  }
  if (!shape.isConstant()) throw unstorableDefault(part)
  if (refusal !== undefined) throw refusal
  return json
}
