/**
 * Runs a schema with a preprocessor in parts, which shows what the function has made of a value before any default applies.
 *
 * `z.preprocess(f, object)` and `z.any().transform(f).pipe(object)` have the same stages. A transform of the object is a further stage,
 * whether it is written within the preprocessor or after it.
 */
import * as Effect from "effect/Effect"
import { memoize } from "../effectSchema/members.ts"
import { copyJson } from "./json.ts"
import { isClosed, type Shape, shapesIn, type Stage, type TransformShape } from "./shape.ts"
import { readOriginal, type Verdict } from "./validation.ts"

/** Running `prepare`, `declare` and `finish` in turn is the same as running the whole schema. */
export interface Halves {
  /** The stages that get every key of the JSON. */
  readonly prepare: ReadonlyArray<Stage>
  /** The stages from the first that declares anything. */
  readonly declare: ReadonlyArray<Stage>
  /** The shape of `declare`. */
  readonly shape: Shape
  /** Functions at the end, which get no undeclared key. */
  readonly finish: ReadonlyArray<Stage>
}

const declaresNothing = ({ shape }: Stage): boolean =>
  shape === undefined || shape.kind === "any" ||
  (shape.kind === "object" && shape.fields.size === 0 && shape.rest?.kind === "any")

/** Only the separate trials can tell which keys of a loose object a later function needs. */
const mayBeLoose = (shape: Shape): boolean => {
  const { isComplete, names } = shapesIn(shape)
  return !isComplete || names.keys().some((it) => it.kind === "object" && !it.isRecord && !isClosed(it))
}

/** Undefined unless the schema begins with a preprocessor, and its library lets the parts run alone. */
export const halvesOf = memoize(({ schema, stages = [] }: TransformShape): Halves | undefined => {
  const start = stages.findIndex((it) => !declaresNothing(it))
  if (start < 1) return undefined
  const [prepare, [first, ...others]] = [stages.slice(0, start), stages.slice(start)]
  const [inner, later] = [first.shape!, others.flatMap((it) => it.shape ?? [])]
  return others.length === 0 || (later.length === 0 && !mayBeLoose(inner))
    ? { prepare, declare: [first], shape: inner, finish: others }
    : { prepare, declare: [first, ...others], shape: { kind: "transform", schema, inner, later }, finish: [] }
})

/** There must be at least one stage. The stages may change the value. */
export const runStages = (stages: ReadonlyArray<Stage>, value: unknown, from = 0): Effect.Effect<Verdict<unknown>> => {
  const verdict = readOriginal(stages[from].schema, value)
  return from === stages.length - 1 ? verdict : Effect.flatMapEager(
    verdict,
    (it) => it.problem === undefined ? runStages(stages, it.value, from + 1) : Effect.succeed(it)
  )
}

export interface Reading {
  /** The result of `prepare`. */
  readonly prepared: unknown
  /** The result of `declare`. */
  readonly value: unknown
}

/** Runs `prepare` and then, unless its output is known, `declare`. Undefined if the JSON is refused. */
export const readInHalves = (halves: Halves, json: unknown, output?: unknown): Effect.Effect<Reading | undefined> =>
  Effect.flatMapEager(runStages(halves.prepare, copyJson(json)), (first) => {
    if (first.problem !== undefined) return Effect.undefined
    const prepared = first.value
    return output !== undefined ? Effect.succeed({ prepared, value: output }) : Effect.mapEager(
      runStages(halves.declare, prepared),
      (it) => it.problem === undefined ? { prepared, value: it.value } : undefined
    )
  })
