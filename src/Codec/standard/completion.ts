/**
 * Gives a Standard Schema's input the keys of its output.
 *
 * The bare input would publish the keys that the schema drops, such as a password in a database row. It would also leave a
 * default, such as a random id, to each consumer anew. A transform can look the same as these, and a default need not be a valid
 * input. So each change is validated, and kept only if the output stays the same.
 */
import * as Effect from "effect/Effect"
import { EncodeError } from "../../PulsarError.ts"
import type { Doubts } from "../doubts.ts"
import { ownField, type PlainObject, setOwn } from "../plainData.ts"
import { differencesOf, isSame } from "./differences.ts"
import { copyJson, isPlain, readJson, tagOf, writeJson, type Written } from "./json.ts"
import { outlineOf } from "./outline.ts"
import { fieldPath, type Keys, valueAt } from "./paths.ts"
import type { Validate } from "./validation.ts"

/** A key that only the output has. */
interface Default {
  readonly keys: Keys
  readonly value: unknown
}

/** Which differences between an input and its output to carry over. */
interface Rules {
  /** The value to store for a default, or undefined. */
  readonly stored: (found: Default) => unknown
  /** Whether to keep a key that only the input has. */
  readonly keeps: (key: string) => boolean
}

/** A quick test for the usual value, which needs no completion. */
const haveSameKeys = (input: unknown, output: unknown): boolean => {
  if (typeof input !== "object" || input === null) return output !== undefined
  if (typeof output !== "object" || output === null) return false
  if (Array.isArray(input)) return Array.isArray(output) && input.every((item, i) => haveSameKeys(item, output[i]))
  let count = 0
  for (const key in output) {
    if (!Object.hasOwn(input, key) || !haveSameKeys((input as PlainObject)[key], (output as PlainObject)[key])) {
      return false
    }
    count++
  }
  return count === Object.keys(input).length
}

/** Returns `input` itself if nothing changes at any level. */
const completed = (input: unknown, output: unknown, rules: Rules, keys: Array<string | number> = []): unknown => {
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length) {
    const items = input.map((item, i) => completedAt(i, item, output[i], rules, keys))
    return items.every((item, i) => item === input[i]) ? input : items
  }
  if (!isPlain(input) || !isPlain(output)) return input
  const fields: PlainObject = {}
  let isChanged = false
  for (const key of Object.keys({ ...output, ...input })) {
    const given = ownField(input, key)
    const read = ownField(output, key)
    const part = read === undefined
      ? rules.keeps(key) ? given : undefined
      : given === undefined
      ? rules.stored({ keys: [...keys, key], value: read })
      : completedAt(key, given, read, rules, keys)
    if (part !== undefined) setOwn(fields, key, part)
    isChanged ||= part !== given
  }
  return isChanged ? fields : input
}

const completedAt = (key: Keys[number], input: unknown, output: unknown, rules: Rules, keys: Array<Keys[number]>) => {
  if (typeof input !== "object") return input
  keys.push(key)
  const part = completed(input, output, rules, keys)
  keys.pop()
  return part
}

/** A copy of the JSON with these defaults, and with the objects that lead to them. */
const withDefaults = (json: unknown, defaults: ReadonlyArray<Default>): unknown => {
  const root = copyJson(json) as PlainObject
  for (const { keys, value } of defaults) {
    let parent = root
    for (const key of keys.slice(0, -1).map(String)) {
      if (!Object.hasOwn(parent, key)) setOwn(parent, key, {})
      parent = parent[key] as PlainObject
    }
    setOwn(parent, String(keys.at(-1)), value)
  }
  return root
}

const partsOf = ({ keys, value }: Default): ReadonlyArray<Default> =>
  isPlain(value) ? Object.entries(value).map(([key, value]) => ({ keys: [...keys, key], value })) : []

const hasJsonType = ({ value }: Default): boolean =>
  ["String", "Number", "Boolean", "Null", "Array"].includes(tagOf(value)) || isPlain(value)

/** Two runs within one millisecond give the same time. */
const isNow = (value: unknown): boolean => tagOf(value) === "Date" && Math.abs(Number(value) - Date.now()) < 1000

/** Each trial validates the whole value, and the keys that an unknown library's transform adds may have no bound. */
const maxTrials = 64

/** The completion gets the schema's output for the JSON, and gives the text to store. */
export const makeCompletion = (schema: object, validate: Validate<unknown>, doubts: Doubts) => {
  // A transform adds and removes keys too. So only declared keys are defaults there, and none of them is dropped.
  const { defaults: declared, fields, hasTransform } = outlineOf(schema)
  const keeps = (key: string) => hasTransform && fields.has(key)
  const mayFill = ({ keys }: Default) => !hasTransform || fields.has(keys.at(-1) as string)
  const read = (text: string) => validate(readJson(text), text.length)

  const textOf = (json: unknown): string | undefined => {
    try {
      return writeJson(json, schema).text
    } catch {
      return undefined
    }
  }

  /** The candidate's text, if the schema reads the same output from it. */
  const verified = (
    candidate: unknown,
    filled: ReadonlyArray<Default>,
    written: Written,
    output: unknown
  ): Effect.Effect<string | undefined> => {
    const text = textOf(candidate)
    return text === undefined ? Effect.undefined : Effect.flatMapEager(read(text), (it) => {
      if (it.problem !== undefined) return Effect.undefined
      if (isSame(output, it.value)) return Effect.succeed(text)
      // Other parts may vary, but a stored default must come back as it was.
      if (!filled.every(({ keys, value }) => isSame(value, valueAt(it.value, keys)))) return Effect.undefined
      return Effect.mapEager(
        read(written.text),
        (again) => again.problem === undefined && isSame(output, it.value, again.value) ? text : undefined
      )
    })
  }

  /** Groups the defaults of one field in all items of a list or record, and at all levels of a recursion. */
  const groupsOf = (defaults: ReadonlyArray<Default>): Array<ReadonlyArray<Default>> => {
    const groups = new Map<string, Array<Default>>()
    for (const it of defaults) {
      const name = [...new Set(it.keys.filter((key) => fields.has(key as string))), it.keys.at(-1), tagOf(it.value)]
        .join()
      if (groups.get(name)?.push(it) === undefined) groups.set(name, [it])
    }
    return [...groups.values()]
  }

  /** A key that varies may also be the work of a transform, which is meant to run in each consumer. */
  const checkVarying = (defaults: ReadonlyArray<Default>, again: unknown): Effect.Effect<void, EncodeError> => {
    for (const { keys, value } of defaults) {
      if (!isNow(value) && differencesOf(value, valueAt(again, keys)).length === 0) continue
      const message =
        `the default of ${fieldPath(schema, keys)} can't be stored, so each consumer makes another value; ` +
        "send the field, or let the schema read the default's JSON, as z.coerce.date() does"
      if (keys.some((key) => declared.has(key as string))) return Effect.fail(new EncodeError({ message }))
      doubts.warn(message)
    }
    return Effect.void
  }

  /** Finds the defaults that can be stored, after all together have failed. */
  const completeInParts = Effect.fnUntracedEager(
    function*(written: Written, output: unknown, defaults: ReadonlyArray<Default>) {
      const trimmed = completed(written.json, output, { keeps, stored: () => undefined })
      const trial = (filled: ReadonlyArray<Default>) => verified(withDefaults(trimmed, filled), filled, written, output)

      // Most often only a Date, a bigint or a Set is in the way.
      let stored = defaults.filter(hasJsonType)
      let text = stored.length > 0 && stored.length < defaults.length ? yield* trial(stored) : undefined
      const pending = groupsOf(text === undefined ? defaults : defaults.filter((it) => !hasJsonType(it)))
      if (text === undefined) {
        stored = []
        text = yield* trial([])
      }
      const rest: Array<ReadonlyArray<Default>> = []
      for (const [i, group] of pending.entries()) {
        if (text === undefined || i >= maxTrials) {
          rest.push(group)
          continue
        }
        // A single group would only repeat the failure of all defaults.
        const better: string | undefined = pending.length === 1 ? undefined : yield* trial([...stored, ...group])
        if (better !== undefined) [text, stored] = [better, [...stored, ...group]]
        else if (isPlain(group[0].value)) pending.push(...groupsOf(group.flatMap(partsOf).filter(mayFill)))
        else rest.push(group)
      }
      text ??= written.text
      const again = yield* read(text)
      if (again.problem === undefined) yield* checkVarying(rest.flat(), again.value)
      return text
    }
  )

  return (written: Written, output: unknown): Effect.Effect<string, EncodeError> => {
    if (haveSameKeys(written.json, output)) return Effect.succeed(written.text)
    const defaults: Array<Default> = []
    const stored = (it: Default) => mayFill(it) ? (defaults.push(it), it.value) : undefined
    const candidate = completed(written.json, output, { keeps, stored })
    if (candidate === written.json) return Effect.succeed(written.text)
    return Effect.flatMapEager(
      verified(candidate, defaults, written, output),
      (text) =>
        text !== undefined || defaults.length === 0
          ? Effect.succeed(text ?? written.text)
          : completeInParts(written, output, defaults)
    )
  }
}
