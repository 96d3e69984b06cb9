/**
 * Finds a part of a value by its keys, and shows such a path in an error. The key of a record is data, and so is an unknown key, so only
 * declared names are shown.
 */
import { isObjectOrArray } from "effect/Predicate"
import { BoundedMap } from "../../internal/boundedMap.ts"
import { ownField, type PlainObject } from "../plainData.ts"
import { outlineOf } from "./outline.ts"

export type Keys = ReadonlyArray<string | number>

const maxKeys = 24

export const partAt = (holder: unknown, key: string | number): unknown =>
  isObjectOrArray(holder) ? ownField(holder as PlainObject, key as string) : undefined

const storedAt = (holder: unknown, key: unknown): unknown =>
  isObjectOrArray(holder) ? Object.getOwnPropertyDescriptor(holder, String(key))?.value : undefined

/** Unlike `partAt`, it calls no getter, which may throw. */
export const valueAt = (root: unknown, keys: ReadonlyArray<unknown>): unknown => keys.reduce(storedAt, root)

/** Each send asks for the same few keys. Those of a record have no bound, in number or in length. */
const knownLetters = new BoundedMap<string, string>(2000)
const maxKnownLength = 64

export const lettersOf = (key: string): string => {
  let letters = knownLetters.get(key)
  if (letters === undefined) {
    letters = key.replace(/[-_]/g, "").toLowerCase()
    if (key.length <= maxKnownLength) knownLetters.set(key, letters)
  }
  return letters
}

/** A quick test, which spares most keys the search for their letters. */
const mayBeginWith = (key: string, letters: string): boolean =>
  key === "" || key[0] === "_" || key[0] === "-" || key[0] > "z" || key[0].toLowerCase() === letters[0]

/** Finds a name among some keys, perhaps in another spelling. Many transforms only rename `user_id` to `userId`. */
export const spellingOf = (name: string, keys: Iterable<string>): string | undefined => {
  const letters = lettersOf(name)
  for (const key of keys) if (mayBeginWith(key, letters) && lettersOf(key) === letters) return key
  return undefined
}

/** Whether an object has a key in a second spelling too. A field with the key's value may then have come from either. */
export const hasTwin = (holder: object, key: string): boolean =>
  spellingOf(key, Object.keys(holder).filter((it) => it !== key)) !== undefined

/** The path without its indexes, so that the items of a list share one warning. */
export const fieldPath = (schema: object, keys: Keys, culprit?: string): string =>
  shownPath(schema, keys, undefined, culprit) || "the value"

/**
 * Joins the keys with dots. Any key but a declared field or an index of an array in `root` is a `*`. `culprit` is an undeclared key
 * that the sender has to find. It is shown if it looks like the name of a field, and not like an id or an address.
 */
export const shownPath = (schema: object, keys: ReadonlyArray<unknown>, root: unknown, culprit?: string): string => {
  const { fields } = outlineOf(schema)
  const isShown = (key: string) => fields.has(key) || (key === culprit && /^[a-z_$](?!.*\d{4})[\w$-]{0,39}$/i.test(key))
  const shown = keys.slice(0, maxKeys).map((key, i) =>
    (typeof key === "number" ? Array.isArray(valueAt(root, keys.slice(0, i))) : isShown(key as string)) ? key : "*"
  )
  return shown.join(".") + (keys.length > maxKeys ? "…" : "")
}
