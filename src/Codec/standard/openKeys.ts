/**
 * Finds out which undeclared keys a transform needs, and removes the others.
 *
 * A key is open if the schema lets it through to a transform, as a loose object and `z.preprocess` do. It is stored only if the
 * output is known to change without it, or if it takes the place of a default. If the outputs can't be compared, the send fails.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { likenessOf } from "./differences.ts"
import { type Draft, type Place, refuse } from "./draft.ts"
import { hasJson, isPlain } from "./json.ts"
import { outlineOf } from "./outline.ts"
import { hasTwin, spellingOf, valueAt } from "./paths.ts"
import {
  defaultedFieldsOf,
  holdsResemblance,
  looseDefaultsOf,
  probe,
  resemblesDefault,
  withOtherLeaves,
  withWrongLeaves,
  wrongValue
} from "./probes.ts"
import { anything, coreOf, narrowed, partOf, type Shape, type TransformShape } from "./shape.ts"
import { byField, echoedKeys, maxTrialsOf, outputOf, type Subject, type Suspect, trial } from "./trials.ts"
import { read, type Verdict } from "./validation.ts"

export interface OpenKey extends Suspect {
  /** Whether the key is content of a record or of a field of any type. It is then kept in doubt. */
  readonly isContent: boolean
  /** Whether the keys within its value are open too. */
  readonly isUntyped: boolean
  /** Whether a part of the schema is known to take the key. It is then removed only if the output is known to stay the same. */
  readonly isTaken?: boolean
}

/** Adds the keys of an object, or of the objects in a list. */
export const addKeysOf = (place: Place, isContent: boolean, open: Array<OpenKey>): void => {
  const { json } = place
  if (Array.isArray(json)) json.forEach((it, i) => typeof it === "object" && addKeysOf(place.at(i), isContent, open))
  else if (isPlain(json)) { for (const key in json) open.push({ place: place.at(key), isContent, isUntyped: true }) }
}

/** The shape that the schema after the transform has for the holder of a key. The transform probably leaves the key where it is. */
const laterHolderOf = (later: Shape | undefined, top: Place, place: Place): Shape | undefined => {
  const parent = place.parent!
  const shape = parent === top || later === undefined
    ? later
    : declaredIn(laterHolderOf(later, top, parent), parent.key)
  let core = shape && coreOf(shape)
  while (core?.kind === "union" && core.schema !== undefined) core = coreOf(narrowed(core, place.holder))
  return core
}

const declaredIn = (holder: Shape | undefined, key: string | number): Shape | undefined => {
  if (typeof key === "number" && holder?.kind === "list") return partOf(holder, key)
  if (holder?.kind === "object") return holder.fields.get(String(key)) ?? (holder.isRecord ? holder.rest : undefined)
  return holder?.kind === "any" && holder !== anything ? holder : undefined
}

/** A search of a large record for each of its keys would take too long. */
const maxSpellings = 200

/** The part of an output under a key, or under another spelling that no other key has a claim to. */
export const arrivedAt = (output: unknown, { holder, key }: Place): unknown => {
  const part = valueAt(output, [key])
  if (part !== undefined || typeof key === "number" || !isPlain(output)) return part
  const keys = Object.keys(output)
  const spelling = keys.length > maxSpellings ? undefined : spellingOf(key, keys)
  return spelling === undefined || hasTwin(holder, key) ? undefined : output[spelling]
}

/** Whether an output is the JSON with nothing but other spellings of its keys, so that no key is dropped and no default added. */
export const isOnlyRespelled = (output: unknown, json: unknown): boolean => {
  if (Array.isArray(json)) {
    return Array.isArray(output) && output.length === json.length &&
      json.every((it, i) => isOnlyRespelled(output[i], it))
  }
  if (!isPlain(json) || !isPlain(output)) return hasJson(output, json)
  const [keys, names] = [Object.keys(json), Object.keys(output)]
  if (keys.length !== names.length) return false
  if (keys.length > maxSpellings) return hasJson(output, json)
  return keys.every((key) => {
    const name = names.includes(key) ? key : spellingOf(key, names)
    if (name === undefined) return false
    // A field of the output vouches for one key only.
    names.splice(names.indexOf(name), 1)
    return isOnlyRespelled(output[name], json[key])
  })
}

/** The transform whose keys are being settled. */
export interface Site extends Subject {
  /** The first schema after the transform that looks into an object or a list. */
  readonly later: Shape | undefined
}

export const outputAt = (site: Site, place: Place): unknown =>
  place === site.top ? site.output : arrivedAt(outputAt(site, place.parent!), place)

/** The field that the later schema declares for a key in another spelling. */
const respellingOf = ({ later, top }: Site, place: Place): string | undefined => {
  const holder = laterHolderOf(later, top, place)
  return holder?.kind === "object" && !holder.fields.has(String(place.key))
    ? spellingOf(String(place.key), holder.fields.keys())
    : undefined
}

const isRespelled = (site: Site, place: Place): boolean => respellingOf(site, place) !== undefined

const probeKeys = ({ draft, shape, top }: Site, keys: ReadonlyArray<OpenKey>, change: (json: unknown) => unknown) =>
  probe(shape, top, keys.map((it) => it.place), change, draft)

/** Whether the later schema declares the keys in another spelling, and refuses a wrong value for them. */
const areRenamed = Effect.fnUntracedEager(function*(site: Site, keys: ReadonlyArray<OpenKey>) {
  if (!keys.every(({ place }) => isRespelled(site, place))) return false
  return (yield* probeKeys(site, keys, wrongValue)).problem !== undefined
})

/** Whether an issue lies in a field with a default. A record or a loose object refuses a key too, but under the key's own name. */
const refusesDefaulted = ({ shape, top }: Site, verdict: Verdict<unknown>, keys: ReadonlyArray<OpenKey>): boolean => {
  const path = verdict.problem === undefined ? [] : verdict.keys ?? []
  const names = path.filter((it) => typeof it === "string")
  const depth = top.keys.length
  return names.some((it) => defaultedFieldsOf(shape).has(it)) && outlineOf(shape.schema).fields.has(names.at(-1)!) &&
    !keys.some(({ place }) => place.keys.slice(depth).every((key, i) => key === path[i]))
}

/**
 * Whether the keys of one field reach a field with a default.
 * A transform may hold a default too, as in `?? 19`. That is found only for a like name, by a changed output.
 */
const replaceDefault = Effect.fnUntracedEager(function*(site: Site, keys: ReadonlyArray<OpenKey>) {
  const name = respellingOf(site, keys[0].place)
  const mayBeRefused = name === undefined || defaultedFieldsOf(site.shape).has(name)
  if (mayBeRefused && refusesDefaulted(site, yield* probeKeys(site, keys, withWrongLeaves), keys)) return true
  if (name === undefined) return false
  const other = yield* probeKeys(site, keys, withOtherLeaves)
  if (other.problem !== undefined) {
    const isNull = keys.every(({ place }) => place.json === null)
    return (isNull && other.keys?.at(-1) === name) || refusesDefaulted(site, other, keys)
  }
  return likenessOf(site.output, other.value, yield* outputOf(site.shape, site.top)) === "different"
})

/** Whether the output may have a key's value, or a part of it, only because a default is equal. */
const mayBeDefault = Effect.fnUntracedEager(function*(site: Site, place: Place) {
  if (looseDefaultsOf(site.shape).some((name) => hasJson(place.holder[name], place.json))) return true
  if (!resemblesDefault(site.shape, place.key)) return holdsResemblance(site.shape, place.json)
  const name = respellingOf(site, place)
  const field = name === undefined ? undefined : declaredIn(laterHolderOf(site.later, site.top, place), name)
  if (field?.kind !== "fallback") return true
  // No probe shows anything if the fallback replaces its value too, so the key is then taken as read.
  return (yield* read(field.inner.schema ?? field.schema, withOtherLeaves(place.json))).problem === undefined
})

/** The keys that the transform passes to a field with a default. They stay, although the default may equal them. */
const inPlaceOfDefaults = Effect.fnUntracedEager(function*(site: Site, keys: ReadonlyArray<OpenKey>) {
  const likely = keys.filter(({ place }) => isRespelled(site, place))
  const others = defaultedFieldsOf(site.shape).size === 0 ? [] : keys.filter(({ place }) => !isRespelled(site, place))
  const mayMatter = others.length > 0 && (yield* probeKeys(site, others, withWrongLeaves)).problem !== undefined
  if (!mayMatter && likely.length === 0) return new Set<OpenKey>()
  const found: Array<ReadonlyArray<OpenKey>> = []
  for (
    const field of [...byField(mayMatter ? [...likely, ...others] : likely).values()].slice(0, maxTrialsOf(site.top))
  ) {
    if (yield* replaceDefault(site, field)) found.push(field)
  }
  return new Set(found.flat())
})

/** Settles the open keys of a transform. Those that its output may hold are added to `passed`, for a transform around it. */
export const settleKeys = Effect.fnUntracedEager(
  function*(
    shape: TransformShape,
    top: Place,
    output: unknown,
    open: ReadonlyArray<OpenKey>,
    passed: Array<OpenKey> | undefined,
    draft: Draft
  ) {
    const later = shape.later.find((it) => !["any", "scalar"].includes(coreOf(it).kind))
    const site: Site = { shape, top, output, later, draft }
    let budget: number | undefined
    for (let pending = [...open]; pending.length > 0;) {
      const content: Array<OpenKey> = []
      let suspects: Array<OpenKey> = []
      for (const it of pending) {
        const { place } = it
        const arrived = outputAt(site, place)
        if (place.json === undefined) continue
        // A transform around this one would take the respelled keys within a passed one for undeclared.
        const isInOutput = (passed === undefined ? isOnlyRespelled : hasJson)(arrived, place.json)
        if (isInOutput && !(yield* mayBeDefault(site, place))) {
          if (passed !== undefined && !isRespelled(site, place)) passed.push(it)
          continue
        }
        // The transform may have moved the key to a place that the next one drops.
        if (later === undefined) passed?.push({ ...it, isTaken: true })
        const holder = laterHolderOf(later, top, place)
        const around = outputAt(site, place.parent!)
        if (declaredIn(holder, place.key) !== undefined) {
          const isField = holder?.kind === "object" && holder.fields.has(place.key as string)
          const isMissed = arrived === undefined && (isPlain(around) || !isObjectOrArray(around))
          if (!isField && isMissed) suspects.push({ ...it, isTaken: true })
          else if (it.isUntyped) addKeysOf(place, false, pending)
        } else if (!it.isContent || later !== undefined) suspects.push(it)
        else if (arrived === undefined && isPlain(around)) content.push(it)
        else if (it.isUntyped && isObjectOrArray(arrived)) addKeysOf(place, true, pending)
      }
      pending = []
      if (content.length > 0) yield* trial(site, content)
      if (shape.later.length > 0 && suspects.length > 0) {
        const kept = yield* inPlaceOfDefaults(site, suspects)
        suspects = suspects.filter((it) => !kept.has(it))
        for (const it of kept) if (it.isUntyped) addKeysOf(it.place, false, pending)
      }
      if (suspects.length > 0) {
        const echoed = new Set(yield* echoedKeys(site, suspects))
        suspects = suspects.filter((it) => !echoed.has(it))
      }
      const ofAll = suspects.length === 0 ? "same" : yield* trial(site, suspects)
      if (ofAll === "same") continue
      const fields = byField(suspects)
      budget ??= maxTrialsOf(top)
      for (const keys of fields.values()) {
        const likeness = fields.size === 1 ? ofAll : budget-- > 0 ? yield* trial(site, keys) : "unknown"
        if (likeness === "unknown" && keys.every((it) => it.isTaken)) continue
        if (likeness === "unknown" && !(yield* areRenamed(site, keys))) {
          return yield* refuse(
            `the schema doesn't declare the key ${
              draft.pathOf(keys[0].place, true)
            }, and the codec can't tell whether a ` +
              "transform reads it; leave the key out of the value, declare it in an object or a record before the transform, " +
              "or give the output's classes a toJSON that shows all their private fields"
          )
        }
        if (likeness === "same") continue
        for (const it of keys) if (it.isUntyped) addKeysOf(it.place, false, pending)
      }
    }
  }
)
