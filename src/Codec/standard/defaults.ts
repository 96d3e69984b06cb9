/**
 * Stores the defaults of a value. Each consumer would otherwise make its own, such as another random id.
 *
 * A default need not be a valid input, so it is stored only if the schema reads it back. One that can't be stored is left out if it
 * is always the same, and otherwise fails the send.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray, isPromiseLike } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { ownField, type PlainObject } from "../plainData.ts"
import { effectsOf } from "./chance.ts"
import { differencesOf, likenessOf } from "./differences.ts"
import { type Draft, type Place, refuse, type Step } from "./draft.ts"
import { isPlain, jsonOf, tagOf, writtenOf } from "./json.ts"
import { isOnlyRespelled } from "./openKeys.ts"
import { outlineOf } from "./outline.ts"
import { fieldPath, type Keys, lettersOf, spellingOf, valueAt } from "./paths.ts"
import { mapLeaves, probe, wrongValue } from "./probes.ts"
import {
  type AnySchema,
  type DefaultShape,
  type FallbackShape,
  type Shape,
  shapesIn,
  type TransformShape
} from "./shape.ts"
import { outputOf } from "./trials.ts"
import { read, readOriginal } from "./validation.ts"

const unstorable = (path: string): string =>
  `the default of ${path} can't be stored, so each consumer makes another value; ` +
  "send a value that takes the default's place, or let the schema read the default's JSON, as z.coerce.date() does"

const incomparable = (path: string): string =>
  `the default of ${path} can't be stored, and the codec can't tell whether it is always the same; ` +
  "send a value that takes the default's place, give the default as an input, as zod's prefault does, " +
  "or give its class a toJSON that shows all its private fields"

/**
 * The parts of a value that hold the current time. Two runs within one millisecond don't show that those vary. It reads the real
 * time, because the schema's own code does, and knows no `Clock`.
 */
const timesIn = (value: unknown, keys: Keys = [], seen = new Set<unknown>()): Array<{ keys: Keys; time: number }> => {
  if (tagOf(value) === "Date" || !isObjectOrArray(value)) {
    const time = typeof value === "string" ? Date.parse(value) : typeof value === "symbol" ? NaN : Number(value)
    const isNow = [time, time * 1000].some((it) => Math.abs(it - Date.now()) < 2000)
    return isNow ? [{ keys, time }] : []
  }
  if (seen.has(value)) return []
  seen.add(value)
  return Object.entries(value).flatMap(([key, it]) => timesIn(it, [...keys, Array.isArray(value) ? +key : key], seen))
}

const varies = (first: unknown, second: unknown): boolean =>
  !(isObjectOrArray(first) && first === second) && (likenessOf(first, second) !== "same" || timesIn(first).length > 0)

/** Two draws of a default with few values, such as the group of an A/B test, are often equal. This many hardly ever are. */
const draws = 32

/** How many values a default gives. */
const valuesOf = memoize(({ make }: DefaultShape): "one" | "few" | "many" => {
  try {
    const first = make()
    if (isPromiseLike(first)) return "many"
    const others = Array.from({ length: draws }, () => make()).filter((it) => varies(first, it))
    return others.length === 0 ? "one" : others.length < draws ? "few" : "many"
  } catch {
    return "many"
  }
})

/** Reads the JSON again, up to so many times, until the output differs from the first. */
const readAgain = Effect.fnUntracedEager(function*(schema: AnySchema, json: unknown, first: unknown, times: number) {
  for (let i = 1;; i++) {
    const again = yield* read(schema, json)
    if (i === times || again.problem !== undefined || likenessOf(first, again.value) !== "same") return again
  }
})

/** A fallback would hide a refusal, and may even give the same time. */
export const readerOf = (shape: Shape): AnySchema =>
  shape.kind === "fallback" || shape.kind === "default" || shape.schema === undefined
    ? readerOf((shape as DefaultShape).inner)
    : shape.schema

/** Stores an output as its own input, if the schema reads it back. */
const storeOutput = (
  shape: Shape,
  place: Place,
  output: unknown,
  draft: Draft,
  isVarying = false
): Effect.Effect<boolean> => {
  const json = jsonOf(output, isVarying)
  return json === undefined ? Effect.succeed(false) : Effect.mapEager(read(readerOf(shape), json), (it) => {
    const isStored = it.problem === undefined && likenessOf(output, it.value) === "same"
    if (isStored) draft.set(place, json)
    return isStored
  })
}

const made = ({ make }: DefaultShape): Effect.Effect<unknown> => {
  const value = make()
  return isPromiseLike(value) ? Effect.promise(() => value) : Effect.succeed(value)
}

const storeInput = Effect.fnUntracedEager(function*(shape: Shape, place: Place, input: unknown, draft: Draft) {
  const written = writtenOf(input)
  if (written === undefined) return false
  if (written.conversions.length > 0) {
    const reader = readerOf(shape)
    const wanted = yield* readOriginal(reader, input)
    const got = yield* read(reader, written.json)
    const again = yield* readOriginal(reader, input)
    if (wanted.problem !== undefined || got.problem !== undefined || again.problem !== undefined) return false
    if (likenessOf(wanted.value, got.value, again.value) === "different") return false
  }
  draft.set(place, written.json)
  return true
})

/** `output` is what the schema has made of the default, if that is known. The result tells whether an input was stored, which may lack further defaults. */
export const storeDefault = Effect.fnUntracedEager(
  function*(shape: DefaultShape, place: Place, output: unknown, draft: Draft) {
    if (output !== undefined && (yield* storeOutput(shape, place, output, draft))) return false
    const value = output !== undefined && !shape.isInput ? output : yield* made(shape)
    if (value === undefined) return false
    if (shape.isInput) {
      if (yield* storeInput(shape.inner, place, value, draft)) return true
    } else if (output === undefined && (yield* storeOutput(shape, place, value, draft))) return false
    const again = yield* made(shape)
    if (!varies(value, again) && valuesOf(shape) !== "few") return false
    if (!shape.isInput && (yield* storeOutput(shape, place, value, draft, true))) return false
    return yield* refuse((likenessOf(value, again) === "unknown" ? incomparable : unstorable)(draft.pathOf(place)))
  }
)

/** Stores a fallback that stands in for an absent field. For a refused value it does so only if the fallback varies. */
export const storeFallback = Effect.fnUntracedEager(function*(shape: FallbackShape, place: Place, draft: Draft) {
  const { json } = place
  if (json !== undefined && (yield* read(readerOf(shape), json)).problem === undefined) return
  const first = yield* read(shape.schema, json)
  if (first.problem !== undefined || first.value === undefined) return
  const second = yield* readAgain(shape.schema, json, first.value, json === undefined ? 1 : draws)
  if (second.problem !== undefined) return
  const isVarying = varies(first.value, second.value)
  if (json !== undefined && !isVarying) return
  if (!(yield* storeOutput(shape, place, first.value, draft, isVarying)) && isVarying) {
    yield* refuse(unstorable(draft.pathOf(place)))
  }
})

/** Stores what a transform or a union makes of an absent field. A transform that varies may be meant to run in each consumer. */
export const storeResult = Effect.fnUntracedEager(function*(shape: Shape, place: Place, output: unknown, draft: Draft) {
  if (yield* storeOutput(shape, place, output, draft)) return
  const again = yield* read(readerOf(shape), undefined)
  if (again.problem !== undefined || !varies(output, again.value)) return
  if (yield* storeOutput(shape, place, output, draft, true)) return
  const message = unstorable(draft.pathOf(place))
  if (varyingIn(shape).length > 0) yield* refuse(message)
  else if (likenessOf(output, again.value) !== "unknown") draft.doubts.warn(message)
})

const mayVary = (shape: Shape): boolean =>
  shape.kind === "default" ? valuesOf(shape) !== "one" : shape.kind === "fallback" && !shape.isConstant

/** Whether two equal outputs of a transform may be chance. */
const hasFewValues = memoize((shape: TransformShape): boolean =>
  shapesIn(shape).names.keys().some((it) => it.kind === "default" && valuesOf(it) === "few")
)

const wrapsVarying = (shape: Shape): boolean => mayVary(shape) || ("inner" in shape && wrapsVarying(shape.inner))

/** The names of the fields whose default or fallback may vary. */
const varyingIn = memoize((shape: Shape): ReadonlyArray<string | undefined> =>
  [...shapesIn(shape).names].flatMap(([it, name]) => {
    if (it.kind !== "object") return mayVary(it) ? [name] : []
    // Several fields may share one schema, for which `shapesIn` has only the first name.
    return [...it.fields].flatMap(([name, field]) => wrapsVarying(field) ? [name] : [])
  })
)

/** The defaults that may vary and that the completion doesn't meet, because a transform or an intersection hides their place. */
const hiddenIn = memoize(({ inner, later }: TransformShape) =>
  (inner.kind === "both" ? [inner] : later).flatMap(varyingIn)
)

/** Those of the hidden defaults that a transform may rename or put into an instance. The output shows any other by its name. */
const movableIn = memoize((shape: TransformShape): ReadonlyArray<string | undefined> => {
  const { endsWithSchema, inner, later } = shape
  if (inner.kind === "both" || !endsWithSchema || later.length > 1) return hiddenIn(shape)
  return [...shapesIn(later[0]).names.keys()].flatMap((it) => it.kind === "transform" ? varyingIn(it) : [])
})

interface Addition {
  readonly place: Place
  /** The keys that lead to the value in the output. */
  readonly keys: Keys
  readonly value: unknown
}

/** Whether the output has a value where the input has none. An empty text counts as none, because of `id || newId()`. */
export const isAdded = (given: unknown, read: unknown): boolean =>
  read !== given && (given === "" ? typeof read === "string" : given == null && read !== undefined)

/** Whether an object has a value for a name, in any spelling. */
const hasField = (json: object, name: string): boolean =>
  spellingOf(name, Object.keys(json).filter((key) => (json as PlainObject)[key] != null)) !== undefined

/** A quick test for the usual value. */
const hasAddition = (json: unknown, output: unknown, mayFill: (key: string) => boolean): boolean => {
  if (typeof json !== "object" || json === null) return false
  if (Array.isArray(json)) {
    return Array.isArray(output) && json.length === output.length &&
      json.some((it, i) => hasAddition(it, output[i], mayFill))
  }
  if (!isPlain(output)) return false
  for (const key in output) {
    const given = (json as PlainObject)[key]
    if (isAdded(given, output[key]) ? mayFill(key) : hasAddition(given, output[key], mayFill)) return true
  }
  return false
}

/** The keys that only the output has. A given key in another spelling is no default, but may hold some. */
const additionsOf = (shape: TransformShape, top: Place, whole: unknown): ReadonlyArray<Addition> => {
  const mayFill = mayFillOf(shape)
  const found: Array<Addition> = []
  const visit = (place: Place, output: unknown, keys: Keys): void => {
    const { json } = place
    if (!hasAddition(json, output, mayFill)) return
    if (Array.isArray(json) && Array.isArray(output)) {
      json.forEach((item, i) => typeof item === "object" && visit(place.at(i), output[i], [...keys, i]))
    } else if (isPlain(json) && isPlain(output)) {
      for (const key in output) {
        const given = ownField(json, key)
        const value = output[key]
        if (isObjectOrArray(given)) visit(place.at(key), value, [...keys, key])
        else if (isAdded(given, value) && mayFill(key)) {
          const spelling = spellingOf(key, Object.keys(json).filter((it) => !isAdded(json[it], value)))
          if (spelling === undefined) {
            // The value replaces a null or an empty text under its given key, which a renaming might prefer to a second key.
            const name = given === undefined ? spellingOf(key, Object.keys(json)) ?? key : key
            found.push({ place: place.at(name), keys: [...keys, key], value })
          } else if (shape.later.length > 0 && isObjectOrArray(value)) visit(place.at(spelling), value, [...keys, key])
        }
      }
    }
  }
  visit(top, whole, [])
  return found
}

/** The part that a transform may have taken out of its envelope: the only object within one that has no field of the output. */
const unwrapped = (place: Place, output: PlainObject): Place => {
  const { json } = place
  if (!isPlain(json)) return place
  const inner = Object.keys(json).filter((key) => isPlain(json[key]))
  return inner.length !== 1 || Object.keys(output).some((key) => hasField(json, key))
    ? place
    : unwrapped(place.at(inner[0]), output)
}

/** Each trial validates the whole part, and the keys that an unknown library's transform adds may have no bound. */
const maxTrials = 64

const hasKey = (value: unknown, name: string, seen = new Set<unknown>()): boolean => {
  if (!isObjectOrArray(value) || seen.has(value)) return false
  seen.add(value)
  return hasField(value, name) || Object.values(value).some((it) => hasKey(it, name, seen))
}

/** Whether a part of the output lies in a field that a later transform is known to drop, so that its default may vary. */
const isDropped = ({ json }: Place, [name]: Keys, { unused }: Draft): boolean =>
  unused.some(({ holder, key }) => holder === json && lettersOf(String(key)) === lettersOf(String(name)))

const day = 86_400_000

/** Moves each current time a day back. Like `timesIn`, it goes by the real time. */
const withEarlierTimes = (json: unknown): unknown =>
  mapLeaves(json, (it) => {
    if (Array.isArray(it)) return it.map(withEarlierTimes)
    if (timesIn(it).length === 0) return it
    return typeof it === "number" ? it - day : new Date(Date.now() - day).toISOString()
  })

/**
 * Fails if the schema ignores a stored default that is the current time, as when a preprocessor reads only another spelling. Its trial
 * passes within one millisecond, because the default then gives the same time again.
 */
const checkTimes = (shape: TransformShape, place: Place, additions: ReadonlyArray<Addition>, draft: Draft): Step => {
  const hidden = hiddenIn(shape)
  const defaultTimeIn = (value: unknown, at: Keys) =>
    timesIn(value, at).find(({ keys }) => keys.some((key) => hidden.includes(key as string)))
  const stored = hidden.length === 0
    ? []
    : additions.filter((it) =>
      it.place.json != null && !isDropped(place, it.keys, draft) && defaultTimeIn(it.value, it.keys) !== undefined
    )
  if (stored.length === 0) return Effect.void
  // Every time in the JSON is changed, because the transform may have taken this one from a key of another name.
  return Effect.flatMapEager(probe(shape, place, [place], withEarlierTimes, draft), (earlier) => {
    if (earlier.problem !== undefined) return Effect.void
    const [ignored] = stored.flatMap(({ keys }) => defaultTimeIn(valueAt(earlier.value, keys), keys) ?? [])
    return ignored ? refuse(unstorable(fieldPath(draft.schema, [...place.keys, ...ignored.keys]))) : Effect.void
  })
}

/** Stores the additions if the output stays the same. */
const trial = Effect.fnUntracedEager(
  function*(shape: TransformShape, place: Place, output: unknown, group: ReadonlyArray<Addition>, draft: Draft) {
    let jsons = group.map((it) => jsonOf(it.value))
    if (jsons.includes(undefined)) {
      const other = yield* outputOf(shape, place)
      jsons = group.map(({ keys, value }) => jsonOf(value, varies(value, valueAt(other, keys))))
    }
    if (jsons.includes(undefined)) return false
    const before = group.map((it) => it.place.json)
    const restore = () => group.forEach((it, i) => draft.setOnTrial(it.place, before[i]))
    const fill = () => group.forEach((it, i) => draft.setOnTrial(it.place, jsons[i]))
    fill()
    const filled = yield* read(shape.schema, place.json)
    if (filled.problem === undefined && likenessOf(output, filled.value) === "same") return true
    restore()
    if (filled.problem !== undefined) return false
    // Other parts may vary, but a stored default must come back as it was.
    const isBack = (it: Addition) => likenessOf(it.value, valueAt(filled.value, it.keys)) === "same"
    if (!group.every(isBack)) return false
    const again = yield* read(shape.schema, place.json)
    if (again.problem !== undefined || likenessOf(output, filled.value, again.value) === "different") return false
    const run = (isFilled: boolean) => {
      if (isFilled) fill()
      else restore()
      return outputOf(shape, place)
    }
    const effects = yield* effectsOf({ before: output, changed: filled.value, after: again.value }, run)
    const isHarmless = effects.length === 0
    if (isHarmless) fill()
    else restore()
    return isHarmless
  }
)

const storeAdditions = Effect.fnUntracedEager(
  function*(shape: TransformShape, place: Place, output: unknown, all: ReadonlyArray<Addition>, draft: Draft) {
    const { fields } = outlineOf(shape.schema)
    const rest: Array<Addition> = []
    if (!(yield* trial(shape, place, output, all, draft))) {
      // The additions of one field in all items of a list or record share a trial.
      const groups = [
        ...Map.groupBy(all, ({ keys, place }) => [...keys.filter((it) => fields.has(it as string)), place.key].join())
          .values()
      ]
      for (const [i, group] of groups.entries()) {
        if (groups.length === 1 || i >= maxTrials || !(yield* trial(shape, place, output, group, draft))) {
          rest.push(group[0])
        }
      }
    }
    yield* checkTimes(shape, place, all, draft)
    return rest
  }
)

/** Stores additions in an envelope's content, if the schema refuses wrong values there. It gives those that belong outside. */
const storeInEnvelope = Effect.fnUntracedEager(
  function*(shape: TransformShape, place: Place, content: Place, output: unknown, draft: Draft) {
    const inside = additionsOf(shape, content, output)
    if (inside.length === 0) return []
    const wrong = yield* probe(shape, place, inside.map((it) => it.place), wrongValue, draft)
    const rest = "keys" in wrong ? yield* storeAdditions(shape, place, output, inside, draft) : undefined
    return additionsOf(shape, place, output).filter(({ keys }) => rest?.some((it) => it.keys[0] === keys[0]) ?? true)
  }
)

/** Leaves out the keys of an output's path that only a transform has made, such as that of an envelope. */
const inputKeysOf = (shape: TransformShape, json: unknown, [key, ...keys]: Keys): Keys => {
  if (key === undefined) return []
  const given = typeof key === "string" && isPlain(json) ? spellingOf(key, Object.keys(json)) : key
  return given !== undefined || outlineOf(shape.schema).fields.has(key as string)
    ? [key, ...inputKeysOf(shape, valueAt(json, [given]), keys)]
    : inputKeysOf(shape, json, keys)
}

const checkHidden = Effect.fnUntracedEager(
  function*(shape: TransformShape, place: Place, output: unknown, rest: ReadonlyArray<Addition>, draft: Draft) {
    const first = rest.length > 0 || draft.changes > 0 ? yield* read(shape.schema, place.json) : { value: output }
    if (!("value" in first)) return
    const again = yield* readAgain(shape.schema, place.json, first.value, hasFewValues(shape) ? draws : 1)
    if (again.problem !== undefined) return
    const given = new Set(timesIn(place.json).map((it) => it.time))
    const all = [
      ...differencesOf(first.value, again.value),
      ...timesIn(first.value).filter((it) => !given.has(it.time))
    ]
    const varying = all.filter(({ keys }) => !isDropped(place, keys, draft))
    if (all.length > 0 && varying.length === 0) return
    const hidden = hiddenIn(shape)
    const pathTo = (keys: Keys) => fieldPath(draft.schema, [...place.keys, ...keys])
    const named = varying.find(({ keys }) => keys.some((key) => hidden.includes(key as string)))
    if (named !== undefined) return yield* refuse(unstorable(pathTo(inputKeysOf(shape, place.json, named.keys))))
    if (varying.length > 0 || likenessOf(first.value, again.value) !== "same") {
      // A transform may have renamed the field, so a default that the message lacks is the likely cause.
      const mayBeUsed = (name: string) => movableIn(shape).includes(name) || hasKey(first.value, name)
      const absent = hidden.findIndex((name) => name === undefined || (!hasKey(place.json, name) && mayBeUsed(name)))
      if (absent >= 0) return yield* refuse(unstorable(pathTo(hidden[absent] === undefined ? [] : [hidden[absent]])))
    }
    for (const it of rest) {
      if (varying.some(({ keys }) => keys.includes(it.keys.at(-1)!))) {
        draft.doubts.warn(unstorable(draft.pathOf(it.place)))
      }
    }
  }
)

const mayFillOf = memoize(({ schema }: TransformShape) => {
  // A transform adds keys too, so only declared ones count. A library that isn't known declares none.
  const { fields, hasTransform } = outlineOf(schema)
  return fields.size === 0 && !hasTransform ? () => true : (key: string) => fields.has(key)
})

/** Whether `storeHidden` may have anything to do. `output` is undefined if it isn't known. */
export const mayHideDefaults = (shape: TransformShape, place: Place, output: unknown): boolean =>
  hiddenIn(shape).length > 0 || hasAddition(place.json, output, mayFillOf(shape))

/** Stores the defaults that only the output of a transform shows. */
export const storeHidden = (shape: TransformShape, place: Place, output: unknown, draft: Draft): Step => {
  const content = shape.later.length > 0 && isPlain(output) ? unwrapped(place, output) : place
  const unstored = Effect.flatMapEager(
    content === place
      ? Effect.succeed(additionsOf(shape, place, output))
      : storeInEnvelope(shape, place, content, output, draft),
    (all) => all.length === 0 ? Effect.succeed([]) : storeAdditions(shape, place, output, all, draft)
  )
  return Effect.flatMapEager(unstored, (rest) => {
    // If the JSON now holds the whole output, no default is left to vary.
    const isDone = rest.length === 0 &&
      (hiddenIn(shape).length === 0 || (!hasFewValues(shape) && isOnlyRespelled(output, place.json)))
    return isDone ? Effect.void : checkHidden(shape, place, output, rest, draft)
  })
}
