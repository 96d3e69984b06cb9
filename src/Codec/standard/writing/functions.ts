/**
 * Writes a part that a transform or a preprocessor gets.
 *
 * Nobody can tell what a function reads. So a key is never left out on the grounds that a function doesn't need it, and never stored on
 * the grounds that one does. It is declared, or an object drops it before any function runs, or the send fails.
 */
import { isObjectOrArray } from "effect/Predicate"
import { isObject } from "../../plainData.ts"
import { mergeJson } from "../json.ts"
import {
  coreOf,
  type FunctionShape,
  isRecord,
  lateDefaultsOf,
  layersOf,
  noKeys,
  type ObjectShape,
  type Shape
} from "../shapes/shape.ts"
import { awaited, runSteps, type Soon, type Steps } from "../soon.ts"
import { writeContainer } from "./containers.ts"
import { isConverted, writeScalar } from "./forms.ts"
import type { Part, Write } from "./part.ts"
import { lateDefault, removedKey } from "./refusals.ts"
import { removedKeyOf } from "./removedKeys.ts"
import { compareWithText, readingOf } from "./runs.ts"

function* writeText(write: Write, shape: FunctionShape, part: Part, input: Part): Steps<unknown> {
  yield* compareWithText(shape, part)
  return yield* awaited(write(shape.inner, input))
}

const hasFields = (shape: Shape): boolean => layersOf(shape).some((it) => it.kind === "object" && !isRecord(it))

const unwrapped = (shape: Shape): Shape => shape.kind === "wrapper" ? unwrapped(shape.inner) : shape

/** The loose object that passes further keys of a part straight on to another schema, as an envelope does to the schema of its events. */
const pipedLooseOf = (
  { inner, isDirect, later }: FunctionShape,
  { functionGets, value }: Part
): ObjectShape | undefined => {
  if (!isDirect || functionGets === "raw" || !isObject(value)) return undefined
  const shape = unwrapped(inner)
  const isLoose = shape.kind === "object" && shape.others === "loose" && hasFields(later[0])
  return isLoose && Object.keys(value).some((key) => !shape.fields().has(key)) ? shape : undefined
}

/** The loose object writes its own fields, and the schema after it has to declare the other keys. */
function* writePipedLoose(write: Write, loose: ObjectShape, part: Part, { later }: FunctionShape): Steps<unknown> {
  const own = yield* awaited(writeContainer(write, { ...loose, others: "drop" }, part))
  const others = Object.entries(part.value as object).filter(([key]) => !loose.fields().has(key))
  const value = { ...own as object, ...Object.fromEntries(others) }
  const json = yield* awaited(write(later[0], { ...asRaw(part), value, sides: [...part.sides ?? [], loose] }))
  return mergeJson(own, json, part.value)
}

export const writeForFunction = (write: Write, shape: FunctionShape, part: Part): Soon<unknown> => {
  const [late] = lateDefaultsOf(shape)
  if (late !== undefined) throw lateDefault(part, late)
  // Of several functions in a row, the first with a schema after it tells what they make.
  const receiver = shape.later.length > 0 ? shape : part.receiver ?? shape
  const input: Part = { ...part, functionGets: part.functionGets ?? "parsed", receiver }
  const loose = pipedLooseOf(shape, part)
  if (loose !== undefined) return runSteps(writePipedLoose(write, loose, input, shape))
  const mayTakeBoth = isConverted(part) && ["open", "union"].includes(coreOf(shape).kind)
  return mayTakeBoth && part.receiver === undefined
    ? runSteps(writeText(write, shape, part, input))
    : write(shape.inner, input)
}

/** Whether a function gets a part through `shape` with keys that only the schema after that function declares. */
export const isPreprocessed = (shape: Shape, { receiver }: Part): boolean =>
  receiver !== undefined && (shape.kind === "open" || (isRecord(shape) && receiver.later.slice(0, 1).some(hasFields)))

/** Stores the input of a preprocessor as it is, if the schema after the function declares all its keys, and gets them. */
function* writeKeys(write: Write, shape: Shape, part: Part, { front, later }: FunctionShape): Steps<unknown> {
  // The entries of a record may have a schema of their own, which comes first.
  const isTyped = isRecord(shape) && shape.others.kind !== "open"
  const value = isTyped ? yield* awaited(writeContainer(write, shape, part)) : part.value
  const json = yield* awaited(write(later[0] ?? noKeys, { ...asRaw(part), value }))
  if (later.length === 0) return json
  const result = yield* readingOf(front, json)
  const removed = result.problem === undefined ? removedKeyOf(later[0], json, result.value) : undefined
  if (removed !== undefined) throw removedKey(part, removed)
  return json
}

/** If the preprocessor passes the text of a `Date` on, a fallback after it may replace that text. */
function* writeTextFor(write: Write, part: Part, { front, later }: FunctionShape): Steps<unknown> {
  const result = yield* readingOf(front, part.value)
  const isPassedOn = result.problem === undefined && result.value === part.value
  return isPassedOn ? yield* awaited(write(later[0], asRaw(part))) : writeScalar(part)
}

/** The same function still gets the part, but the schema after it is used up. */
const asRaw = (part: Part): Part => ({ ...part, functionGets: "raw", receiver: { ...part.receiver!, later: [] } })

export const writePreprocessed = (write: Write, shape: Shape, part: Part): Soon<unknown> => {
  const receiver = part.receiver!
  if (isObjectOrArray(part.value)) return runSteps(writeKeys(write, shape, part, receiver))
  return isConverted(part) && receiver.later.length > 0
    ? runSteps(writeTextFor(write, part, receiver))
    : writeScalar(part)
}
