/**
 * Turns the JSON of a valid input into the JSON to store: without the keys that the schema drops, and with its defaults.
 *
 * The bare input would publish a password in a database row, and leave a random id to each consumer anew. The completion walks
 * along the schema's shape in plain code. Where it has to run a part of the schema, which may be asynchronous, it leaves a step.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import type { EncodeError } from "../../PulsarError.ts"
import type { Doubts } from "../doubts.ts"
import { memoize } from "../effectSchema/members.ts"
import type { PlainObject } from "../plainData.ts"
import { mayHideDefaults, storeDefault, storeFallback, storeHidden, storeResult } from "./defaults.ts"
import { Draft, type Place, refuse, type Step } from "./draft.ts"
import { halvesOf } from "./halves.ts"
import { copyJson, hasJson, isPlain, type Written } from "./json.ts"
import { candidatesOf, checkRivals, firstFit } from "./memberChoice.ts"
import { addKeysOf, isOnlyRespelled, type OpenKey, settleKeys } from "./openKeys.ts"
import { partAt } from "./paths.ts"
import { completeAtOnce, type Completed, outputAsInput } from "./preprocessing.ts"
import { holdsResemblance, looseDefaultsOf } from "./probes.ts"
import {
  anything,
  coreOf,
  type ListShape,
  narrowed,
  nothing,
  type ObjectShape,
  partOf,
  type Shape,
  shapesIn,
  type TransformShape,
  type UnionShape,
  viewOf
} from "./shape.ts"
import { shapeOf } from "./shapeReading.ts"
import { invalid, outputOf } from "./trials.ts"
import { mayDiscard, mayDropPrepared, removeDiscardedKeys, removeUnusedKeys } from "./unusedKeys.ts"
import { read, type Validate, type Verdict } from "./validation.ts"

const haveSameKeys = (input: unknown, output: unknown): boolean => {
  if (typeof input !== "object" || input === null) return output !== undefined
  if (typeof output !== "object" || output === null) return false
  if (Array.isArray(input)) {
    return Array.isArray(output) && input.length === output.length &&
      input.every((item, i) => haveSameKeys(item, output[i]))
  }
  let count = 0
  for (const key in output) {
    const given = (input as PlainObject)[key]
    const read = (output as PlainObject)[key]
    if (given === undefined || (given !== read && !(Object.hasOwn(input, key) && haveSameKeys(given, read)))) {
      return false
    }
    count++
  }
  for (const _ in input) count--
  return count === 0
}

/** Whether each dropped key and each default shows as a difference between the keys of an input and those of its output. */
const showsInKeys = memoize((shape: Shape): boolean => {
  const { isComplete, names } = shapesIn(shape)
  return isComplete && [...names.keys()].every((it) => {
    if (it.kind === "transform") return coreOf(it).kind === "scalar" && it.later.every((next) => next.kind === "scalar")
    return it.kind === "default" ? !it.replaces.includes(null) : it.kind !== "fallback" || it.isConstant
  })
})

/** A quick test for the usual value. */
const needsNothing = (shape: Shape, json: unknown, output: unknown): boolean =>
  showsInKeys(shape) ? haveSameKeys(json, output) : looseDefaultsOf(shape).length === 0 && hasJson(output, json)

/** Whether an absent field gets a default. With `"maybe"`, only the output of its object tells. */
const fillingOf = memoize((shape: Shape): "yes" | "maybe" | "no" => {
  if (shape.kind === "default" && shape.replaces.includes(undefined)) return "yes"
  if (shape.kind === "union") return shape.members.some((it) => fillingOf(it) !== "no") ? "maybe" : "no"
  if (!("inner" in shape)) return "no"
  const inner = fillingOf(shape.inner)
  if (inner === "no") return shape.kind === "transform" || shape.kind === "fallback" ? "maybe" : "no"
  return shape.kind !== "wrapper" || !shape.isOptional
    ? inner
    : hasSupplier(shape) || coreOf(shape).kind === "union"
    ? "maybe"
    : "no"
})

/** Whether a default or a fallback comes before anything looks into the value. */
const hasSupplier = (shape: Shape, kind?: Shape["kind"]): boolean =>
  shape.kind === "default" || (shape.kind === "fallback" && kind === undefined) ||
  ("inner" in shape && hasSupplier(shape.inner, kind))

const takesAnything = (shape: Shape): boolean =>
  shape.kind === "wrapper" ? takesAnything(shape.inner) : shape.kind === "any"

/** The sides of an intersection, as far as the value's tag tells them. */
const sidesOf = (shape: Shape, json: object): ReadonlyArray<Shape> => {
  const core = coreOf(shape)
  if (core.kind === "both") return core.members.flatMap((it) => sidesOf(it, json))
  return core.kind === "union" && core.schema !== undefined ? sidesOf(narrowed(core, json), json) : [core]
}

const fillableOf = memoize((shape: ObjectShape | ListShape) =>
  [...shape.kind === "object" ? shape.fields : shape.items.entries()].filter(([, it]) => fillingOf(it) !== "no")
)

/** Whether a given string, number or boolean can need a step. */
const mattersForScalars = memoize((shape: Shape): boolean => !showsInKeys(shape))

/** Whether the walk finds nothing in a part whose dropped keys are gone. Open keys count only within a transform. */
const quietOf = (isInTransform: boolean) =>
  memoize((shape: Shape): boolean => {
    const { isComplete, names } = shapesIn(shape)
    return isComplete && showsInKeys(shape) && [...names.keys()].every((it) => {
      if (it.kind === "union") return it.members.every((member) => coreOf(member).kind === "scalar")
      if (it.kind === "object" && isInTransform && it.rest !== undefined && it.rest !== nothing) return false
      if (it.kind === "object" || it.kind === "list") return fillableOf(it).length === 0
      return it.kind === "any" ? !isInTransform : it.kind !== "fallback"
    })
  })

const [isQuiet, isQuietInTransform] = [quietOf(false), quietOf(true)]

const busyFieldsOf = memoize(({ fields }: ObjectShape) =>
  [...fields].filter(([, it]) => !isQuietInTransform(it)).map(([name]) => name)
)

const settleTransform = Effect.fnUntracedEager(
  function*(
    shape: TransformShape,
    place: Place,
    output: unknown,
    open: Array<OpenKey>,
    outer: Array<OpenKey> | undefined,
    draft: Draft
  ) {
    const current = output ?? (yield* outputOf(shape, place))
    // The keys come first. A stored part of the output could make the given key that it came from look needless.
    if (open.length > 0) yield* settleKeys(shape, place, current, open, outer, draft)
    if (current === invalid) return
    const stored = storeHidden(shape, place, current, draft)
    const halves = halvesOf(shape)
    // A transform around this one has yet to settle keys of the given JSON, so that can't be replaced.
    if (halves === undefined || outer !== undefined) return yield* stored
    yield* Effect.catchEager(stored, (refusal) =>
      Effect.flatMapEager(
        outputAsInput(halves, place.json),
        (json) => json === undefined ? Effect.fail(refusal) : Effect.sync(() => draft.set(place, json))
      ))
  }
)

/** One pass over a part of the JSON. `output` is what the schema has made of the part, or undefined if that isn't known. */
class Walk {
  private readonly steps: Array<() => Step> = []
  private readonly draft: Draft
  /** The open keys of the nearest transform around the part, if there is one. */
  private open: Array<OpenKey> | undefined

  /** Whether the dropped keys are gone already. `writeJson` leaves them out, unless only a run can tell a union's member. */
  private isTrimmed = false

  constructor(draft: Draft, open: Array<OpenKey> | undefined) {
    this.draft = draft
    this.open = open
  }

  static over(draft: Draft, open: Walk["open"], visit: (walk: Walk) => void): Step {
    const walk = new Walk(draft, open)
    visit(walk)
    return walk.steps.reduce((done: Step, step) => Effect.flatMapEager(done, step), Effect.void)
  }

  /** Leaves a step that goes on with the walk, once it has the result of a run. */
  private after<A>(run: () => Effect.Effect<A, EncodeError>, visit: (walk: Walk, result: A) => void): void {
    const { draft, open } = this
    this.steps.push(() => Effect.flatMapEager(run(), (result) => Walk.over(draft, open, (it) => visit(it, result))))
  }

  start(shape: Shape, output: unknown): void {
    this.isTrimmed = true
    this.visit(shape, this.draft.root, output)
  }

  visit(shape: Shape, place: Place, output: unknown): void {
    const { draft } = this
    const { json } = place
    switch (shape.kind) {
      case "wrapper":
        if (json === null && shape.isNullable) return
        return this.visit(shape.inner, place, output)
      case "default":
        if (!shape.replaces.includes(json as null)) return this.visit(shape.inner, place, output)
        return this.after(
          () => storeDefault(shape, place, output, draft),
          (walk, isInput) => isInput && walk.visit(shape.inner, place, undefined)
        )
      case "fallback":
        // The output may be the fallback, and then tells nothing about the parts.
        if (this.open === undefined && hasJson(output, json)) return
        if (!shape.isConstant) this.steps.push(() => storeFallback(shape, place, draft))
        return this.after(() => Effect.void, (walk) => walk.visit(shape.inner, place, undefined))
      case "transform":
        return this.transform(shape, place, output)
      case "union":
        return this.union(shape, place, output)
    }
    if (!isObjectOrArray(json)) return
    if (shape.kind === "both") {
      // Only a trial tells whether a key belongs to a member of a union that the value doesn't fit.
      const sides = sidesOf(shape, json)
      for (const key of sides.some(({ kind }) => kind === "union") && isPlain(json) ? Object.keys(json) : []) {
        if (!sides.some((it) => it.kind === "object" && it.fields.has(key))) {
          this.open?.push({ place: place.at(key), isContent: false, isUntyped: false })
        }
      }
      return this.visit(viewOf(shape, json), place, output)
    }
    if (shape.kind === (Array.isArray(json) ? "list" : "object")) return this.parts(shape as ObjectShape, place, output)
    if (shape.kind === "any" || (shape.kind === "object" && shape.rest !== undefined)) {
      if (this.open !== undefined) addKeysOf(place, shape !== anything, this.open)
      return
    }
    // A fallback or a coercion has let in an object that the schema doesn't look into.
    if (isPlain(json)) draft.set(place, {})
    else (json as Array<unknown>).forEach((_, i) => this.visit(nothing, place.at(i), undefined))
  }

  private absent(shape: Shape, place: Place, output: unknown): void {
    const { draft } = this
    if (shape.kind === "default" && shape.replaces.includes(undefined)) return this.visit(shape, place, output)
    if (!hasSupplier(shape)) {
      if (output !== undefined) this.steps.push(() => storeResult(shape, place, output, draft))
    } else if (shape.kind === "fallback" && !hasSupplier(shape, "default")) {
      this.steps.push(() => storeFallback(shape, place, draft))
    } else if (shape.kind === "wrapper" && shape.isOptional && output === undefined) {
      this.after(
        () => read(shape.schema!, undefined),
        (walk, it) => it.problem === undefined && it.value !== undefined && walk.absent(shape.inner, place, it.value)
      )
    } else if ("inner" in shape) this.absent(shape.inner, place, shape.kind === "transform" ? undefined : output)
  }

  private parts(shape: ObjectShape | ListShape, place: Place, output: unknown): void {
    const { draft, open } = this
    const json = place.json as PlainObject
    const isClosed = this.isTrimmed && shape.kind === "object" && shape.rest === undefined
    if (this.isTrimmed && (open === undefined ? isQuiet : isQuietInTransform)(shape)) return
    for (const key of isClosed ? busyFieldsOf(shape) : Array.isArray(json) ? json.keys() : Object.keys(json)) {
      if (isClosed && !Object.hasOwn(json, key)) continue
      const part = partOf(shape, key)
      if (part === undefined) {
        if (Array.isArray(json)) json.length = key as number
        draft.set(place.at(key), undefined)
      } else if (shape.kind === "object" && part === shape.rest && !shape.fields.has(key as string)) {
        this.undeclared(shape, part, place.at(key), partAt(output, key))
      } else if (typeof json[key] === "object" || mattersForScalars(part)) {
        if (open !== undefined || !needsNothing(part, json[key], partAt(output, key))) {
          this.visit(part, place.at(key), partAt(output, key))
        }
      }
    }
    for (const [key, part] of fillableOf(shape)) {
      if (Object.hasOwn(json, key)) continue
      const fill = (walk: Walk, outer: unknown) => {
        const made = partAt(outer, key)
        // An item can't follow a gap.
        const hasPlace = !Array.isArray(json) || json.length === key
        if (hasPlace && (made !== undefined || fillingOf(part) === "yes")) walk.absent(part, place.at(key), made)
      }
      if (output === undefined && fillingOf(part) === "maybe" && shape.schema !== undefined) {
        this.after(() => read(shape.schema!, json), (walk, it) => it.problem === undefined && fill(walk, it.value))
      } else if (Array.isArray(json)) this.after(() => Effect.succeed(output), fill)
      else fill(this, output)
    }
  }

  private undeclared(shape: ObjectShape, part: Shape, place: Place, output: unknown): void {
    if (part === nothing && (shape.schema !== undefined || this.open === undefined)) {
      const path = this.draft.pathOf(place, true)
      const message = `the schema doesn't declare the key ${path}, so consumers would get a fallback; leave the key out`
      return void this.steps.push(() => refuse(message))
    }
    const isUntyped = part.kind === "any" || part === nothing
    this.open?.push({ place, isContent: shape.isRecord === true, isUntyped })
    if (!isUntyped) this.visit(part, place, output)
  }

  private union(shape: UnionShape, place: Place, output: unknown): void {
    const { draft } = this
    const { json } = place
    if (!isObjectOrArray(json) && !mattersForScalars(shape)) return
    const rest = isObjectOrArray(json) ? narrowed(shape, json) : shape
    if (rest.kind !== "union" || (rest !== shape && rest.schema !== undefined)) return this.visit(rest, place, output)
    if (this.open === undefined && needsNothing(rest, json, output)) return
    const candidates = candidatesOf(rest.members, json)
    const isKnown = candidates.length === 1 && output !== undefined
    const choose = () =>
      isKnown ? Effect.succeed({ member: candidates[0], value: output }) : firstFit(candidates, place)
    this.after(choose, (walk, chosen) => {
      if (chosen === undefined) return void (isObjectOrArray(json) && walk.visit(viewOf(rest, json), place, undefined))
      const { changes } = draft
      walk.visit(chosen.member, place, output ?? chosen.value)
      const earlier = rest.members.slice(0, rest.members.indexOf(chosen.member))
      walk.steps.push(() => {
        const rivals = draft.changes === changes ? [] : candidatesOf(earlier, place.json)
        return rivals.length === 0 ? Effect.void : checkRivals(chosen.member, rivals, place, draft)
      })
    })
  }

  private transform(shape: TransformShape, place: Place, output: unknown): void {
    const { draft } = this
    const { json } = place
    const halves = halvesOf(shape)
    if (json === undefined || this.open !== undefined) return this.withTrials(shape, place, output)
    if (isOnlyRespelled(output, json) && !holdsResemblance(shape, json) && looseDefaultsOf(shape).length === 0) return
    if (!isObjectOrArray(json)) return this.withTrials(shape, place, output)
    // At the root, the first validation has served for this attempt.
    if (halves === undefined || shape === shapeOf(draft.schema)) return this.withoutUnused(shape, place, output)
    this.after(() => completeAtOnce(halves, json, output), (walk, it) => {
      if (it?.stored === undefined || it.mayHoldUnused) walk.withoutUnused(shape, place, output)
      else walk.store(it, place, output)
    })
  }

  private store({ stored, value }: Completed, place: Place, output: unknown): void {
    if (stored === place.json) return
    // The defaults of a new run have not met the checks around this part.
    if (value === output) this.draft.setOnTrial(place, stored)
    else this.draft.set(place, stored)
  }

  /** Removes the keys that only the final output shows to be needless, and completes the rest. */
  private withoutUnused(shape: TransformShape, place: Place, output: unknown): void {
    const halves = halvesOf(shape)
    if (!mayDropPrepared(shape)) {
      if (!mayDiscard(shape)) return this.withTrials(shape, place, output)
      const remove = () => removeDiscardedKeys(shape, place, output, this.draft)
      return this.after(remove, (walk) => walk.withTrials(shape, place, output))
    }
    this.after(() => removeUnusedKeys(shape, place, output, this.draft), (walk, current) => {
      if (halves === undefined) return walk.withTrials(shape, place, current)
      walk.after(
        () => completeAtOnce(halves, place.json, output),
        (next, it) => it?.stored === undefined ? next.withTrials(shape, place, current) : next.store(it, place, output)
      )
    })
  }

  private withTrials(shape: TransformShape, place: Place, output: unknown): void {
    const { draft, open: outer } = this
    const { json } = place
    const open: Array<OpenKey> = this.open = []
    const { changes } = draft
    // The transform gets the whole value, which no field declares.
    this.visit(takesAnything(shape.inner) ? anything : shape.inner, place, undefined)
    this.open = outer
    if (!isObjectOrArray(json) && shape.later.length === 0) return
    // Only its output shows what the schema after a preprocessor adds.
    const needsRun = output === undefined && halvesOf(shape) !== undefined
    this.steps.push(() =>
      open.length === 0 && !needsRun && !mayHideDefaults(shape, place, output)
        ? Effect.void
        : settleTransform(shape, place, draft.changes === changes ? output : undefined, open, outer, draft)
    )
  }
}

/** The walk gets the schema's output for the JSON, which it changes in place. It gives the text to store. */
const makeWalk = (schema: object, validate: Validate<unknown>, doubts: Doubts) => {
  const shape = shapeOf(schema)
  // A transform of a plain object is common, and needs the walk only if it adds a declared key.
  const plain = shape.kind === "transform" && shape.later.length === 0 && shape.inner.kind === "object" &&
      isQuietInTransform(shape.inner)
    ? shape
    : undefined
  return (written: Written, output: unknown): Effect.Effect<string, EncodeError> => {
    if (plain === undefined && needsNothing(shape, written.json, output)) return Effect.succeed(written.text)
    const draft = new Draft(written.json, schema, doubts)
    if (plain !== undefined && !mayHideDefaults(plain, draft.root, output)) return Effect.succeed(written.text)
    return Effect.flatMapEager(Walk.over(draft, undefined, (walk) => walk.start(shape, output)), () => {
      const { json } = draft.root
      const text = draft.changes === 0 ? written.text : JSON.stringify(json)
      // A check of the whole value may refuse a default that its field accepts.
      return !draft.isUnchecked ?
        Effect.succeed(text) :
        Effect.flatMapEager(validate(json, text.length), (it) =>
          it.problem === undefined
            ? Effect.succeed(text)
            : refuse(
              `with its defaults and without its undeclared keys, the value doesn't fit its schema: ${it.problem}`
            ))
    })
  }
}

/** The two steps of a send. `complete` gets the JSON that `validate` has accepted, and gives the text to store. */
export interface Completion {
  readonly validate: (written: Written) => Effect.Effect<Verdict<unknown> | Completed>
  readonly complete: (
    written: Written,
    verdict: { readonly value: unknown } | Completed
  ) => Effect.Effect<string, EncodeError>
}

export const makeCompletion = (schema: object, validate: Validate<unknown>, doubts: Doubts): Completion => {
  const shape = shapeOf(schema)
  const halves = shape.kind === "transform" ? halvesOf(shape) : undefined
  const walk = makeWalk(schema, validate, doubts)
  const validateWhole = ({ json, text }: Written) => validate(copyJson(json), text.length)
  return {
    // Only the whole schema can describe a refusal.
    validate: halves === undefined ?
      validateWhole :
      (written) =>
        Effect.flatMapEager(
          completeAtOnce(halves, written.json),
          (it) => it ? Effect.succeed(it) : validateWhole(written)
        ),
    complete: (written, verdict) => {
      const stored = "stored" in verdict && !verdict.mayHoldUnused ? verdict.stored : undefined
      if (stored === undefined) return walk(written, verdict.value)
      return Effect.succeed(stored === written.json ? written.text : JSON.stringify(stored))
    }
  }
}
