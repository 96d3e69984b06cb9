/**
 * Checks that a schema reads the same from a value's JSON as from the value.
 *
 * JSON has only the text of a Date or a bigint, only the fields of an instance, and no field that is `undefined`. A schema may
 * accept these and still give another output: `z.date().catch(x)` gives `x` for every text. The send fails for such a fallback, and if a
 * Date or a bigint becomes something else. Any other difference may be meant, and gets a warning.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { isDeepStrictEqual } from "node:util"
import { EncodeError } from "../../PulsarError.ts"
import type { Doubts } from "../doubts.ts"
import { type PlainObject, setOwn } from "../plainData.ts"
import { type Difference, differencesOf, likenessOf } from "./differences.ts"
import { type Conversion, isPlain, readJson, tagOf, type Written } from "./json.ts"
import { outlineOf } from "./outline.ts"
import { fieldPath, type Keys, shownPath, valueAt } from "./paths.ts"
import type { Validate } from "./validation.ts"

/** How often a difference must recur. A random default with only two values then fails fewer than one send in a billion. */
const rounds = 16

const limitsOfJson = "has only the text of a Date or a bigint, the own fields of an instance, and no undefined field"

const nameOf = (keys: Keys): string => String(keys.at(-1))

const isDate = (value: unknown): value is Date => tagOf(value) === "Date"

/** Whether the class has a getter or method for a declared field. The schema would read it, but JSON leaves it out. */
const inheritsField = (instance: unknown, fields: Iterable<PropertyKey>): boolean => {
  const prototype: object = Object.getPrototypeOf(instance)
  for (const name of fields) if (name in prototype) return true
  return false
}

const isRestored = ({ json, keys, original }: Conversion, output: unknown, fields: ReadonlySet<string>): boolean => {
  const read = valueAt(output, keys)
  if (isPlain(json)) return isPlain(read) && !inheritsField(original, fields)
  return isDate(original) ? isDate(read) && read.getTime() === original.getTime() : read === original
}

/** Whether the output has every declared field of the JSON. If not, a text may have led a union to another member. */
const hasAllFields = (json: unknown, output: unknown, fields: ReadonlySet<string>): boolean => {
  if (!isObjectOrArray(json)) return true
  if (!isObjectOrArray(output)) return false
  if (Array.isArray(json)) return json.every((item, i) => hasAllFields(item, (output as Array<unknown>)[i], fields))
  for (const key in json) {
    const read = (output as PlainObject)[key]
    if (read === undefined ? fields.has(key) : !hasAllFields(json[key], read, fields)) return false
  }
  return true
}

/** A copy of the value with its original types. An instance that is written as text can't be copied, unless it is a Date. */
const originalOf = ({ conversions, gaps, omissions, text }: Written): unknown => {
  const holder = { root: readJson(text) }
  for (const keys of omissions) setOwn(valueAt(holder.root, keys.slice(0, -1)) as PlainObject, nameOf(keys), undefined)
  for (const { json, keys, original } of conversions) {
    const path = ["root", ...keys]
    if (isPlain(json)) Object.setPrototypeOf(valueAt(holder, path), Object.getPrototypeOf(original))
    else {
      const copy = isDate(original) ? new Date(original) : original
      setOwn(valueAt(holder, path.slice(0, -1)) as PlainObject, nameOf(path), copy)
    }
  }
  for (const { keys, original } of gaps) {
    const path = ["root", ...keys]
    setOwn(valueAt(holder, path.slice(0, -1)) as PlainObject, nameOf(path), original)
  }
  return holder.root
}

/** Whether the schema is known to give the same output although the parts that JSON can't carry have become `null`. */
export const areGapsHarmless = Effect.fnUntracedEager(function*(written: Written, validate: Validate<unknown>) {
  const { text } = written
  const wanted = yield* validate(originalOf(written), text.length)
  const read = yield* validate(readJson(text), text.length)
  const again = yield* validate(originalOf(written), text.length)
  return wanted.problem === undefined && read.problem === undefined && again.problem === undefined &&
    likenessOf(wanted.value, read.value, again.value) === "same"
})

const placeOf = ({ keys }: Difference): string => JSON.stringify(keys)

/** Whether one of two differences lies within the other. */
const overlap = (a: Difference, b: Difference): boolean =>
  a.keys.every((key, i) => i >= b.keys.length || key === b.keys[i])

const fitsNothing = () => {}

/** The check gets the schema's output for the JSON. */
export const makeConversionCheck = (schema: object, validate: Validate<unknown>, doubts: Doubts) => {
  const { fields, hasFallback, hasTransform, unionTrials } = outlineOf(schema)
  const formWarningOf = ({ keys }: Difference): string =>
    `${fieldPath(schema, keys)} arrives in its JSON form, ` +
    "which is text for a Date or a bigint, and lacks getters and undefined fields; " +
    "send that form, or let the schema convert it, as z.coerce.date() does"
  const warningOf = ({ keys }: Difference): string =>
    `${fieldPath(schema, keys)} is read differently from JSON, which ${limitsOfJson}; ` +
    "send that form, or let the schema convert it first, as z.coerce.date() does"

  /**
   * The conversions without those of a field that takes only the JSON, as `z.string()` does for a Date. A fallback then replaces
   * the original value, and the JSON loses nothing. The sign is that the original has the same effect as a value that fits nothing.
   */
  const withoutRefusedOriginals = Effect.fnUntracedEager(function*(written: Written, wanted: unknown, at: Difference) {
    const givesWanted = (conversions: ReadonlyArray<Conversion>) =>
      Effect.mapEager(
        validate(originalOf({ ...written, conversions, omissions: [] }), written.text.length),
        (it) => it.problem === undefined && !differencesOf(wanted, it.value).some((other) => overlap(at, other))
      )
    const fieldOf = ({ keys }: Conversion) => [...new Set(keys.filter((key) => fields.has(key as string)))].join()
    const refused = new Set<string>()
    for (const [field, group] of Map.groupBy(written.conversions, fieldOf)) {
      const unfit = group.flatMap((it) => isPlain(it.json) ? [] : [{ ...it, original: fitsNothing }])
      if ((yield* givesWanted(group)) && (yield* givesWanted(unfit))) refused.add(field)
    }
    return written.conversions.filter((it) => !refused.has(fieldOf(it)))
  })

  const compare = Effect.fnUntracedEager(
    function*(
      written: Written,
      output: unknown,
      isRefused: (it: Difference) => boolean,
      isChanged: (it: Difference) => boolean = () => false
    ): Effect.fn.Return<void, EncodeError> {
      const { conversions, json, text } = written
      const wanted = yield* validate(originalOf(written), text.length)
      // The schema takes only the JSON, as `z.iso.datetime()` does, so there is no other output.
      if (wanted.problem !== undefined) return
      const all = differencesOf(wanted.value, output)
      if (all.length === 0) return

      const originals = new Map(conversions.map((it) => [it.json, it.original]))
      const keepsJson = ({ keys, left, right }: Difference): boolean => {
        if (right === undefined) {
          // The JSON of an instance lacks its getters.
          const parent = valueAt(json, keys.slice(0, -1))
          return isPlain(parent) && originals.has(parent) && inheritsField(originals.get(parent), keys.slice(-1))
        }
        // A transform may have moved a text to another key.
        return isDeepStrictEqual(right, valueAt(json, keys)) ||
          (originals.has(right) && (typeof left !== "bigint" || String(left) === right))
      }

      // A random id or the current time differs too, but not in the same way each time.
      let lasting = all.filter((it) =>
        !keepsJson(it) && (isRefused(it) || isChanged(it) || doubts.wouldWarn(warningOf(it)))
      )
      for (let round = 1; round < rounds && lasting.length > 0; round++) {
        const read = yield* validate(readJson(text), text.length)
        const again = yield* validate(originalOf(written), text.length)
        if (read.problem !== undefined || again.problem !== undefined) break
        const [differing, varying] = [read, again].map((it) =>
          new Set(differencesOf(wanted.value, it.value).map(placeOf))
        )
        lasting = lasting.filter((it) => differing.has(placeOf(it)) && !varying.has(placeOf(it)))
      }
      const refused = lasting.find(isRefused)
      const atFallback = refused ??
        all.find((it) => isRefused(it) && keepsJson(it) && doubts.wouldWarn(formWarningOf(it)))
      const rest = atFallback === undefined
        ? conversions
        : yield* withoutRefusedOriginals(written, wanted.value, atFallback)
      if (rest.length < conversions.length) {
        return yield* compare({ ...written, conversions: rest }, output, isRefused, isChanged)
      }
      if (refused !== undefined) {
        const path = shownPath(schema, refused.keys, wanted.value)
        return yield* Effect.fail(
          new EncodeError({
            message:
              `consumers would read another value${
                path === "" ? "" : ` at ${path}`
              }, and a fallback may be the cause. ` +
              `JSON ${limitsOfJson}; ` +
              "let the schema accept that form before any fallback, as z.coerce.date() and optional() do"
          })
        )
      }
      const changed = lasting.find(isChanged)
      if (changed !== undefined) return yield* Effect.fail(new EncodeError({ message: warningOf(changed) }))
      for (const it of lasting) doubts.warn(warningOf(it))
      for (const it of all.filter(keepsJson)) doubts.warn(formWarningOf(it))
    }
  )

  const checkConversions = (written: Written, output: unknown) => {
    const { conversions, json } = written
    const changed = conversions.filter((it) => !isRestored(it, output, fields))
    if (conversions.length === 0 || (changed.length === 0 && hasAllFields(json, output, fields))) return Effect.void
    // The text may also lead a union to a member that drops a field. What a transform makes of the value, such as a label, may differ.
    const isChanged = ({ keys, left, right }: Difference) =>
      isDate(left) || typeof left === "bigint" || (right === undefined && valueAt(json, keys) !== undefined)
    // A transform may move a value before or after its fallback, so its place in the input counts too.
    const mayBeReplaced = changed.some(({ keys }) => hasFallback(keys))
    return compare({ ...written, omissions: [] }, output, ({ keys }) => mayBeReplaced || hasFallback(keys), isChanged)
  }

  const checkOmissions = (written: Written, output: unknown) => {
    const mayMatter = (keys: Keys) => hasTransform || unionTrials > 1 || hasFallback(keys) || !fields.has(nameOf(keys))
    const { json, omissions } = written
    if (omissions.length === 0 || (!omissions.some(mayMatter) && hasAllFields(json, output, fields))) return Effect.void
    // A transform can tell an absent field from an undefined one too. So only the loss of a given value is blamed on a fallback.
    return compare(written, output, ({ keys, left }) => {
      const given = valueAt(json, keys)
      return hasFallback(keys) && given !== undefined && (!hasTransform || differencesOf(left, given).length === 0)
    })
  }

  return (written: Written, output: unknown): Effect.Effect<void, EncodeError> =>
    Effect.flatMapEager(checkConversions(written, output), () => checkOmissions(written, output))
}
