/**
 * Reads the JSON of a small message straight from its bytes, which spares the fixed costs of `TextDecoder` and `JSON.parse`.
 *
 * The shape of the Standard Schema is only a guess at the message's layout. The result is that of `readJson`, and the schema validates it.
 */
import * as Schema from "effect/Schema"
import type { Doubts } from "../doubts.ts"
import { type Generated, onceUsedOften } from "../generated/onceUsedOften.ts"
import { shapeOf } from "../generated/shape.ts"
import { gaveUp } from "../generated/source.ts"
import { generateJsonReader } from "../json/generatedReader.ts"
import { coreOf, type Shape } from "./shapes/shape.ts"

/** `JSON.parse` is faster for a larger message. */
const maxBytes = 512

/** An attempt that gives up wastes more time than a success saves. */
const successesPerFailure = 4

/** A schema may contain itself. */
const maxParts = 200

const layoutOf = (root: Shape): Schema.Top => {
  const scalars: Readonly<Record<string, Schema.Top>> = {
    string: Schema.String,
    number: Schema.Number,
    boolean: Schema.Boolean
  }
  const anyScalar = Schema.Union([...Object.values(scalars), Schema.Null])
  let parts = 0

  const fieldOf = (shape: Shape) => "inner" in shape ? Schema.optionalKey(partOf(shape)) : partOf(shape)

  const partOf = (shape: Shape): Schema.Top => {
    if (++parts > maxParts) return anyScalar
    if ("inner" in shape) {
      const core = partOf(coreOf(shape))
      return core === anyScalar ? core : Schema.NullOr(core)
    }
    if (shape.kind === "list" && typeof shape.others === "object") return Schema.Array(partOf(shape.others))
    if (shape.kind !== "object") return (shape.kind === "scalar" ? scalars[shape.type] : undefined) ?? anyScalar
    return Schema.Struct(Object.fromEntries(Array.from(shape.fields(), ([name, field]) => [name, fieldOf(field)])))
  }
  return partOf(root)
}

export const makeQuickReader = (shape: () => Shape, doubts: Doubts): Generated<Uint8Array, unknown> => {
  const generate = () => generateJsonReader(shapeOf(layoutOf(shape()).ast, "read"), "verbatim")
  const read = onceUsedOften(doubts, generate, successesPerFailure)
  return (bytes) => bytes.length > maxBytes ? gaveUp : read(bytes)
}
