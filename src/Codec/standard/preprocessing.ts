/**
 * Completes the usual value of a preprocessor with one trial.
 *
 * An output can't show whether a field came from a key or from an equal default, so `openKeys.ts` needs several trials. The result
 * of the function does show it. If that result has just the fields that the JSON has, the JSON's other keys are probably unread, and
 * the output's other fields are defaults. Any other value is left to the separate trials.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { ownField, type PlainObject, setOwn } from "../plainData.ts"
import { isAdded } from "./defaults.ts"
import { likenessOf } from "./differences.ts"
import { type Halves, type Reading, readInHalves, runStages } from "./halves.ts"
import { copyJson, hasJson, isPlain, jsonOf } from "./json.ts"
import { candidatesOf, isRequired, refusesAbsence } from "./memberChoice.ts"
import { isOnlyRespelled } from "./openKeys.ts"
import { hasTwin, lettersOf, spellingOf } from "./paths.ts"
import { hasDefault, looseDefaultsOf } from "./probes.ts"
import {
  coreOf,
  isClosed,
  narrowed,
  type ObjectShape,
  partOf,
  type Shape,
  shapesIn,
  type UnionShape,
  viewOf
} from "./shape.ts"

const hasDefaults = memoize((shape: Shape): boolean => {
  const { isComplete, names } = shapesIn(shape)
  return !isComplete || names.keys().some(({ kind }) => kind === "default" || kind === "fallback")
})

/** Whether a default may replace a given value. It does so if a transform within it gives `undefined`. */
const mayReplaceGiven = (shape: Shape): boolean =>
  shape.kind === "default" && !shape.isInput && mayGiveUndefined(shape.inner)

const mayGiveUndefined = (shape: Shape): boolean =>
  shape.kind === "wrapper" ? mayGiveUndefined(shape.inner) : shape.kind === "transform" || shape.kind === "union"

/** Whether a given string, number or boolean can lead to a default or a fallback. */
const mayDefaultScalar = memoize((shape: Shape): boolean => {
  if (shape.kind === "transform") return mayDefaultScalar(shape.inner) || shape.later.some(hasDefaults)
  if (shape.kind !== "wrapper" && shape.kind !== "default") return hasDefaults(shape)
  return mayReplaceGiven(shape) || mayDefaultScalar(shape.inner)
})

const isLoose = ({ isRecord, rest }: ObjectShape): boolean => !isRecord && rest?.kind === "any"

const namesByLetters = memoize(({ fields }: ObjectShape) => new Map(fields.keys().map((it) => [lettersOf(it), it])))

/** The field that a key stands for, perhaps in another spelling. */
const nameOf = (shape: ObjectShape, key: string): string | undefined =>
  shape.fields.has(key) ? key : namesByLetters(shape).get(lettersOf(key))

const mayGive = (member: Shape, output: PlainObject): boolean =>
  member.kind !== "object" || !isClosed(member) ||
  Object.keys(output).every((name) => member.fields.has(name))

/** The member that has made the output, if the keys rule out all others. */
const memberOf = (union: UnionShape, prepared: PlainObject, output: PlainObject): Shape | undefined => {
  const members = candidatesOf(union.members, prepared).filter((it) => mayGive(it, output))
  return members.length === 1 ? members[0] : undefined
}

/** Whether a field always has a value: it is required, or has a default. */
const isNeeded = memoize((shape: Shape): boolean => {
  if (shape.kind === "default") return shape.replaces.includes(undefined)
  if (shape.kind === "wrapper") return !shape.isOptional && isNeeded(shape.inner)
  if (shape.kind === "transform") return isNeeded(shape.inner)
  return "members" in shape ? shape.members.every(isNeeded) : refusesAbsence(shape)
})

/**
 * Why a key on the way has to be seen to arrive. Either it has another spelling than its field, or the field declares it only
 * indirectly: in a member that no tag names, or behind several stages. Any other key is stored even if the function replaces its value.
 */
type Doubt = "spelling" | "indirect" | undefined

const doubtOf = ({ prepare }: Halves): Doubt => prepare.length > 1 ? "indirect" : undefined

/** A field that the JSON lacks, and the undeclared key that the function has probably moved there. */
interface Move {
  readonly key: string
  readonly name: string
  readonly field: Shape
}

/**
 * The JSON that is probably the one to store, or undefined if there is no good guess. It is `json` itself only if the schema has
 * used no default, and each key is declared or is seen to arrive.
 * `moves` is given only for the top of the value. The keys in it are kept, and those that seem moved are added to it.
 */
const guess = (
  shape: Shape,
  json: unknown,
  prepared: unknown,
  output: unknown,
  doubt: Doubt,
  moves?: Array<Move>
): unknown => {
  if (prepared === undefined) return undefined
  if (json === null) return prepared === null && output === null ? null : undefined
  if (typeof json !== "object") {
    if (shape.kind === "fallback" && shape.isConstant && prepared === json && output === json) return json
    const isUsed = doubt === undefined ||
      (prepared === json && (hasJson(output, json) || (doubt === "indirect" && isNeeded(shape))))
    return isUsed && !mayDefaultScalar(shape) ? json : undefined
  }
  if (shape.kind === "wrapper" || (shape.kind === "default" && !mayReplaceGiven(shape))) {
    return guess(shape.inner, json, prepared, output, doubt, moves)
  }
  if (isPlain(json) && isPlain(prepared) && isPlain(output)) {
    if (shape.kind === "object" && (isClosed(shape) || isLoose(shape))) {
      return guessFields(shape, json, prepared, output, doubt, moves)
    }
    const tagged = shape.kind === "union" ? narrowed(shape, prepared) : undefined
    const member = tagged?.kind === "union" ? memberOf(tagged, prepared, output) : tagged
    if (member !== undefined) {
      return guess(member, json, prepared, output, member === tagged ? doubt : doubt ?? "indirect", moves)
    }
  }
  const item = shape.kind === "list" && shape.items.length === 0 ? shape.rest : undefined
  if (item !== undefined && Array.isArray(json) && Array.isArray(prepared) && Array.isArray(output)) {
    if (json.length !== prepared.length) return undefined
    const items = json.map((it, i) => guess(item, it, prepared[i], output[i], doubt))
    return items.includes(undefined) ? undefined : items.every((it, i) => it === json[i]) ? json : items
  }
  return !hasDefaults(shape) && isOnlyRespelled(output, json) ? json : undefined
}

/** Whether an undeclared key reaches a loose object, which keeps it. */
const isPassedOn = (shape: ObjectShape, key: string, json: PlainObject, prepared: PlainObject): boolean => {
  if (!isLoose(shape)) return false
  const name = Object.hasOwn(prepared, key) ? key : spellingOf(key, Object.keys(prepared))
  return name !== undefined && (name === key || !hasTwin(json, key)) && isOnlyRespelled(prepared[name], json[key])
}

/** The only undeclared key that has this text, number or boolean. */
const sourceOf = (shape: ObjectShape, json: PlainObject, value: unknown): string | undefined => {
  let source: string | undefined
  for (const key in json) {
    if (json[key] !== value || nameOf(shape, key) !== undefined) continue
    if (source !== undefined) return undefined
    source = key
  }
  return typeof value === "object" ? undefined : source
}

/** A copy of the fields before `end`, or of all. */
const fieldsBefore = (json: PlainObject, end?: string): PlainObject => {
  const fields: PlainObject = {}
  for (const key in json) {
    if (key === end) break
    setOwn(fields, key, json[key])
  }
  return fields
}

const guessFields = (
  shape: ObjectShape,
  json: PlainObject,
  prepared: PlainObject,
  output: PlainObject,
  doubt: Doubt,
  moves?: Array<Move>
): PlainObject | undefined => {
  const { fields } = shape
  // Most objects stay as they are, so the copy begins at the first change.
  let guessed: PlainObject | undefined
  const respelled: Array<string> = []
  let given = 0
  for (const key in json) {
    const name = nameOf(shape, key)
    const value = json[key]
    let part: unknown
    if (name === undefined || (name !== key && prepared[name] === undefined)) {
      if (isPassedOn(shape, key, json, prepared) || moves?.some((it) => it.key === key)) part = value
    } else if (name !== key && Object.hasOwn(json, name)) {
      // A field vouches for one key only. If the function has left a second one in its place, that is probably unread.
      if (!Object.hasOwn(prepared, key)) return undefined
    } else {
      const field = fields.get(name)!
      if (name !== key) {
        // If the function has left the key in its place, the field may hold an equal default of the function's own.
        if (respelled.includes(name) || (Object.hasOwn(prepared, key) && hasDefault(field))) return undefined
        respelled.push(name)
      }
      part = guess(field, value, prepared[name], output[name], name === key ? doubt : "spelling")
      if (part === undefined) return undefined
      given++
    }
    if (part !== value) guessed ??= fieldsBefore(json, key)
    if (guessed !== undefined && part !== undefined) setOwn(guessed, key, part)
  }
  if (given === fields.size) return guessed ?? json
  for (const name of fields.keys()) {
    if (Object.hasOwn(json, name) || respelled.includes(name)) continue
    const made = ownField(output, name)
    if (prepared[name] !== undefined) {
      // The function has made this field, perhaps of a key that seems unread. Both are stored, as after the separate trials.
      const key = moves !== undefined && made === prepared[name] ? sourceOf(shape, json, made) : undefined
      const field = fields.get(name)!
      if (key === undefined || guess(field, made, made, made, undefined) === undefined) return undefined
      moves?.push({ key, name, field })
      setOwn(guessed ??= fieldsBefore(json), key, made)
    }
    if (made === undefined) continue
    const part = jsonOf(made)
    if (part === undefined) return undefined
    setOwn(guessed ??= fieldsBefore(json), name, part)
  }
  return guessed ?? json
}

const partAt = (holder: unknown, key: string | number): unknown =>
  isObjectOrArray(holder) ? ownField(holder as PlainObject, key as string) : undefined

/**
 * Whether the functions after the schema give no reason to store other JSON. They do if they drop an optional field that was
 * respelled, or change a record or a field of any type, because a key may then be needless. They also do if they fill in an absent
 * or empty field, which is a default.
 */
const suitsEnd = (shape: Shape | undefined, json: unknown, end: unknown): boolean => {
  if (shape === undefined || !isObjectOrArray(json)) return shape !== undefined
  const view = viewOf(shape, json)
  const endAt = (key: string | number) => partAt(end, key)
  if (Array.isArray(json)) return json.every((it, i) => suitsEnd(partOf(view, i), it, endAt(i)))
  if (view.kind !== "object" || !isClosed(view)) return hasJson(end, json)
  const given: Array<string> = []
  for (const key in json) {
    const name = nameOf(view, key)
    // This is a moved key, whose field is needed.
    if (name === undefined) continue
    const [field, part] = [view.fields.get(name)!, json[key]]
    if (name !== key && !isNeeded(field) && !isOnlyRespelled(endAt(name), part)) return false
    if (isAdded(part, endAt(name)) || !suitsEnd(field, part, endAt(name))) return false
    given.push(name)
  }
  for (const name of view.fields.keys()) if (endAt(name) !== undefined && !given.includes(name)) return false
  return true
}

/** Keeps the parts of `made` that the JSON has given, since the last functions may change them. An instance stays itself. */
const snapshotOf = (made: unknown, json: unknown): unknown => {
  if (Array.isArray(made) && Array.isArray(json)) return made.map((it, i) => snapshotOf(it, json[i]))
  if (!isPlain(made) || !isPlain(json)) return made
  const copy = { ...made }
  for (const key in json) {
    const name = typeof json[key] === "object" ? spellingOf(key, Object.keys(made)) : undefined
    if (name !== undefined) setOwn(copy, name, snapshotOf(made[name], json[key]))
  }
  return copy
}

/**
 * A field in the end result, perhaps under a new key: within an envelope, or renamed. Only a text or an object is recognized under
 * another name, because a number or a boolean is too often equal by chance.
 */
const fieldIn = (end: unknown, made: unknown, name: string): unknown => {
  const own = partAt(end, name)
  if (own !== undefined || !isObjectOrArray(end)) return own
  const before = partAt(made, name)
  const isDistinct = before !== "" && (typeof before === "string" || isObjectOrArray(before))
  for (const key in end) {
    if (partAt(made, key) !== undefined) continue
    const part = partAt(end, key)
    if (isDistinct && likenessOf(before, part) === "same") return part
    if (partAt(part, name) !== undefined) return partAt(part, name)
  }
  return undefined
}

/** The fields that may be absent, or may hold keys that may be. */
const omissibleIn = memoize(({ fields }: ObjectShape) =>
  [...fields].filter(([, it]) => !isRequired(it) || coreOf(it).kind !== "scalar")
)

/** Whether the end result shows each given field that could be left out. `made` is what the last functions got. */
const showsGiven = (shape: Shape | undefined, json: unknown, made: unknown, end: unknown): boolean => {
  if (shape === undefined || !isObjectOrArray(json)) return true
  const view = viewOf(shape, json)
  if (Array.isArray(json)) {
    return json.every((it, i) => showsGiven(partOf(view, i), it, partAt(made, i), partAt(end, i)))
  }
  if (view.kind !== "object") return true
  for (const [name, field] of omissibleIn(view)) {
    const [before, after] = [partAt(made, name), fieldIn(end, made, name)]
    const isSame = before !== undefined && after === before
    if (isSame && typeof before !== "object") continue
    const key = Object.hasOwn(json, name) ? name : spellingOf(name, Object.keys(json))
    if (key === undefined) continue
    const part = partAt(json, key)
    const isShown = isObjectOrArray(part)
      ? (isRequired(field) || isObjectOrArray(after)) && showsGiven(field, part, before, after)
      : isSame || isRequired(field)
    if (!isShown) return false
  }
  return true
}

const showsMoved = ({ field, key, name }: Move, json: PlainObject, end: unknown): boolean =>
  isRequired(field) || partAt(end, name) === json[key]

/** Whether the field has another value without the key. An equal value alone may be chance. */
const isRead = ({ prepare }: Halves, json: PlainObject, { key, name }: Move): Effect.Effect<boolean> => {
  const others: PlainObject = {}
  for (const it in json) if (it !== key) setOwn(others, it, copyJson(json[it]))
  return Effect.mapEager(
    runStages(prepare, others),
    (it) => it.problem === undefined && (it.value as PlainObject | undefined)?.[name] !== json[key]
  )
}

/** Gives `guessed`, if the schema makes the same output of it. */
const confirmed = (halves: Halves, guessed: unknown, output: unknown, moves?: Array<Move>): Effect.Effect<unknown> =>
  Effect.mapEager(readInHalves(halves, guessed), (it) => {
    // A second guess without changes shows that the function passes each stored default on, even one that is the current time.
    const isRight = it !== undefined && likenessOf(output, it.value, output, "all") === "same" &&
      guess(halves.shape, guessed, it.prepared, it.value, doubtOf(halves), moves) === guessed
    return isRight ? guessed : undefined
  })

/** Gives the JSON to store, or undefined if the separate trials have to find it. It adds the keys that seem moved to `moves`. */
const completed = (
  halves: Halves,
  json: unknown,
  { prepared, value }: Reading,
  moves: Array<Move>
): Effect.Effect<unknown> => {
  if (hasJson(value, json) && looseDefaultsOf(halves.shape).length === 0) return Effect.succeed(json)
  const guessed = guess(halves.shape, json, prepared, value, doubtOf(halves), moves)
  if (guessed === json || guessed === undefined) return Effect.succeed(guessed)
  if (halves.finish.length > 0 && !moves.every(({ field }) => isNeeded(field))) return Effect.undefined
  const confirmFrom = (i: number): Effect.Effect<unknown> =>
    i === moves.length ? confirmed(halves, guessed, value, moves) : Effect.flatMapEager(
      isRead(halves, json as PlainObject, moves[i]),
      (isMoved) => isMoved ? confirmFrom(i + 1) : Effect.undefined
    )
  return confirmFrom(0)
}

export interface Completed {
  /** The output of the whole schema. */
  readonly value: unknown
  /** The JSON to store, or undefined if the separate trials have to find it. */
  readonly stored: unknown
  /** Whether `stored` may hold a key whose field the last functions drop. */
  readonly mayHoldUnused?: boolean
  readonly problem?: undefined
}

/**
 * Validates and completes the JSON, which is not changed. Undefined if it is refused. `output` is that of the whole schema, if it
 * is known.
 */
export const completeAtOnce = (
  halves: Halves,
  json: unknown,
  output?: unknown
): Effect.Effect<Completed | undefined> => {
  const { finish, shape } = halves
  return Effect.flatMapEager(readInHalves(halves, json, finish.length === 0 ? output : undefined), (reading) => {
    if (reading === undefined) return Effect.undefined
    const moves: Array<Move> = []
    return Effect.flatMapEager(completed(halves, json, reading, moves), (stored) => {
      if (finish.length === 0) return Effect.succeed({ value: reading.value, stored })
      const made = snapshotOf(reading.value, json)
      // These functions run last, because they may change their argument.
      return Effect.mapEager(runStages(finish, reading.value), (end) =>
        end.problem === undefined
          ? {
            value: end.value,
            stored: suitsEnd(shape, stored, end.value) ? stored : undefined,
            mayHoldUnused: !showsGiven(shape, json, made, end.value) ||
              !moves.every((it) => showsMoved(it, json as PlainObject, end.value))
          }
          : undefined)
    })
  })
}

/**
 * Gives the JSON of the schema's output, if the function passes it on and the schema reads it back. It holds the defaults that have no
 * place in the given JSON, as when the function drops an empty text or makes a list of one item.
 */
export const outputAsInput = (halves: Halves, given: unknown): Effect.Effect<unknown> =>
  Effect.flatMapEager(readInHalves(halves, given), (it) => {
    const json = it && jsonOf(it.value)
    return it === undefined || json === undefined ? Effect.undefined : confirmed(halves, json, it.value)
  })
