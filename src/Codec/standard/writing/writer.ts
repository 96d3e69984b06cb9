/**
 * Builds the JSON of a value from what its schema declares: the declared keys as they were given, and the defaults. This file only
 * chooses the rule for each kind of shape.
 */
import { isObjectOrArray } from "effect/Predicate"
import type { FunctionShape, Shape, UnionShape } from "../shapes/shape.ts"
import { mapSoon, runSteps, type Soon } from "../soon.ts"
import { writeContainer } from "./containers.ts"
import { isNothingFor, writeMade, writeWithDefault, writeWithFallback } from "./defaults.ts"
import { writeForeign } from "./foreign.ts"
import { isConverted, wholeOf, writeScalar } from "./forms.ts"
import { isPreprocessed, writeForFunction, writePreprocessed } from "./functions.ts"
import type { Part, Send, Write } from "./part.ts"
import { type Refusal, refusalOf, unwritable } from "./refusals.ts"
import { compareWithText, isRestored, warnOfText } from "./runs.ts"
import { writeSides, writeUnion } from "./unions.ts"

const isAbsent = ({ key, parent, value }: Part): boolean =>
  value === undefined && !Reflect.has(parent!.value as object, key!)

const isRestoredBySide = (part: Part): boolean => part.sides?.some((it) => isRestored(it, part)) === true

const stayingEmpty = (part: Part): Part => ({ ...part, staysEmpty: true })

/** A whole union has to read back what one member makes, because another member may get that. */
const writeNothing = (write: Write, shape: FunctionShape | UnionShape, part: Part): Soon<unknown> =>
  mapSoon(
    shape.kind === "union" ? writeUnion(write, shape, stayingEmpty(part)) : writeForFunction(write, shape, part),
    (json) => runSteps(writeMade(write, shape, part, json))
  )

const write: Write = (shape, part) => {
  const isContainer = isObjectOrArray(part.value)
  if (isPreprocessed(shape, part)) return writePreprocessed(write, shape, part)
  switch (shape.kind) {
    case "wrapper":
      if (shape.keeps.includes(part.value)) return part.value
      return write(shape.inner, shape.keepsAbsence && isAbsent(part) ? stayingEmpty(part) : part)
    case "default":
      return writeWithDefault(write, shape, part)
    case "fallback":
      return runSteps(writeWithFallback(write, shape, part))
    case "function":
      return isNothingFor(shape, part) ? writeNothing(write, shape, part) : writeForFunction(write, shape, part)
    case "union":
      return isNothingFor(shape, part) ? writeNothing(write, shape, part) : writeUnion(write, shape, part)
    case "intersection":
      return runSteps(writeSides(write, shape.members, part))
    case "foreign":
      if (isContainer && part.functionGets !== "raw") return runSteps(writeForeign(write, shape, part))
      break
    case "open":
      if (isConverted(part) && !isRestoredBySide(part)) warnOfText(part)
      break
    case "scalar":
      // The text of `0n` is true.
      if (shape.isCoerced && shape.type === "boolean" && isConverted(part)) {
        return mapSoon(runSteps(compareWithText(shape, part)), () => writeScalar(part))
      }
  }
  return isContainer ? writeContainer(write, shape, part) : writeScalar(part)
}

export interface Written {
  readonly json: unknown
  readonly warnings: ReadonlyArray<string>
}

/** Neither throws nor rejects. The schema has not seen the whole JSON yet, and may still refuse it. */
export const writeValue = (shape: Shape, send: Send): Soon<Written | Refusal> => {
  const root = { send, parent: undefined, key: undefined }
  try {
    const part = wholeOf(send)
    const result = mapSoon(
      write(shape, part),
      (json) =>
        json === undefined ? unwritable(root, "JSON has no undefined; use null") : { json, warnings: part.warnings }
    )
    return result instanceof Promise ? result.catch((thrown) => refusalOf(thrown, root)) : result
  } catch (thrown) {
    return refusalOf(thrown, root)
  }
}
