/**
 * Writes a part that a transform or a preprocessor gets.
 *
 * Nobody can tell what a function reads. So a key is never stored on the grounds that a function needs it. It is declared, or an object
 * drops it before any function runs, or a preprocessor is seen to change nothing, or the send fails.
 */
import { isObjectOrArray } from "effect/Predicate"
import { isDeepStrictEqual } from "node:util"
import { isObject } from "../../plainData.ts"
import { mergeJson } from "../json.ts"
import {
  coreOf,
  fieldsNamed,
  type FunctionShape,
  isRecord,
  lateDefaultsOf,
  layersOf,
  noKeys,
  type ObjectShape,
  type Shape
} from "../shapes/shape.ts"
import { awaited, mapSoon, runSteps, type Soon, type Steps } from "../soon.ts"
import { read } from "../validation.ts"
import { writeContainer } from "./containers.ts"
import { copyAsJson, copyGiven } from "./copies.ts"
import { droppedKeyOf } from "./droppedKeys.ts"
import { isConverted, writeScalar } from "./forms.ts"
import type { Part, Write } from "./part.ts"
import { lateDefault, Refusal, removedKey } from "./refusals.ts"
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
  const isLoose = shape.kind === "object" && (shape.others === "loose" || shape.others === "ignore") &&
    hasFields(later[0])
  return isLoose && Object.keys(value).some((key) => !shape.fields().has(key)) ? shape : undefined
}

const mayDeclare = (shape: Shape, key: string): boolean =>
  fieldsNamed([shape], key).length > 0 || layersOf(shape).some((it) => "others" in it && typeof it.others === "object")

/** The loose object writes its own fields, and the schema after it has to declare the other keys, unless they are ignored. */
function* writePipedLoose(write: Write, loose: ObjectShape, part: Part, { later }: FunctionShape): Steps<unknown> {
  const own = yield* awaited(writeContainer(write, { ...loose, others: "drop" }, part))
  const others = Object.entries(part.value as object).filter(([key]) =>
    !loose.fields().has(key) && (loose.others === "loose" || mayDeclare(later[0], key))
  )
  const value = { ...own as object, ...Object.fromEntries(others) }
  const json = yield* awaited(write(later[0], { ...asRaw(part), value, sides: [...part.sides ?? [], loose] }))
  return mergeJson(own, json, part.value)
}

const writeInput = (write: Write, shape: FunctionShape, part: Part): Soon<unknown> => {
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

/** Whether all that comes before the next schema gives back what it gets. It may make a plain copy of an instance. */
function* passesOn({ front }: FunctionShape, value: unknown): Steps<boolean> {
  const result = yield* awaited(read(front, copyGiven(value)))
  return result.problem === undefined && isDeepStrictEqual(result.value, value, { skipPrototype: true })
}

/**
 * A preprocessor may get undeclared keys if it passes on both the value and its JSON unchanged. It has then used none of them, so the
 * schema after it says what is stored.
 */
function* writeOrPrune(write: Write, shape: FunctionShape, part: Part): Steps<unknown> {
  try {
    return yield* awaited(writeInput(write, shape, part))
  } catch (thrown) {
    if (!(thrown instanceof Refusal) || thrown.isFinal || !(yield* passesOn(shape, copyAsJson(part.value)))) {
      throw thrown
    }
    const receiver = { ...shape, later: shape.later.slice(1) }
    const json = yield* awaited(
      write(shape.later[0], shape.goesOn ? { ...part, functionGets: "parsed", receiver } : part)
    )
    if (yield* passesOn(shape, json)) return json
    throw thrown
  }
}

const isPreprocessor = (receiver: FunctionShape): boolean =>
  receiver.later.length > 0 && layersOf(receiver).some((it) => isPreprocessed(it, { receiver }))

export const writeForFunction = (write: Write, shape: FunctionShape, part: Part): Soon<unknown> => {
  const [late] = lateDefaultsOf(shape)
  if (late !== undefined) throw lateDefault(part, late)
  if (!isObjectOrArray(part.value)) return writeInput(write, shape, part)
  const preprocesses = isPreprocessor(shape)
  const written = preprocesses && part.functionGets !== "raw"
    ? runSteps(writeOrPrune(write, shape, part))
    : writeInput(write, shape, part)
  // What a preprocessor drops is already known, and the schema after it has calls of its own.
  if (preprocesses && !shape.goesOn) return written
  return mapSoon(written, (json) => ((part.send.calls ??= []).push({ shape, part }), json))
}

/** Whether a function gets a part through `shape` with keys that only the schema after that function declares. */
export const isPreprocessed = (shape: Shape, { receiver }: Pick<Part, "receiver">): boolean =>
  receiver !== undefined && (shape.kind === "open" || (isRecord(shape) && receiver.later.slice(0, 1).some(hasFields)))

/** Stores the input of a preprocessor as it is, if the schema after the function declares all its keys, and gets them. */
function* writeKeys(write: Write, shape: Shape, part: Part, receiver: FunctionShape): Steps<unknown> {
  const { front, later } = receiver
  // The entries of a record may have a schema of their own, which comes first.
  const isTyped = isRecord(shape) && shape.others.kind !== "open"
  const value = isTyped ? yield* awaited(writeContainer(write, shape, part)) : part.value
  const json = yield* awaited(write(later[0] ?? noKeys, { ...asRaw(part), value }))
  if (later.length === 0) return json
  const result = yield* readingOf(receiver, json, front)
  if (result.problem !== undefined) return json
  const removed = removedKeyOf(later[0], json, result.value) ?? droppedKeyOf(later[0], json, json, result.value)
  if (removed !== undefined) throw removedKey(part, removed)
  return json
}

/** If the preprocessor passes the text of a `Date` on, a fallback after it may replace that text. */
function* writeTextFor(write: Write, part: Part, receiver: FunctionShape): Steps<unknown> {
  const result = yield* readingOf(receiver, part.value, receiver.front)
  const isPassedOn = result.problem === undefined && result.value === part.value
  return isPassedOn ? yield* awaited(write(receiver.later[0], asRaw(part))) : writeScalar(part)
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
