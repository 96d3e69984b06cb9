/**
 * Writes and reads the JSON of a Standard Schema's input. `JSON.stringify` alone would turn a NaN into null and a Map into
 * `{}`, and a lenient schema would accept those.
 */
import { hasRiskyNumber } from "../json/text.ts"
import { maxDepth, Mismatch, mismatch } from "../mismatch.ts"
import { type PlainObject, setOwn } from "../plainData.ts"
import { type Keys, shownPath } from "./paths.ts"
import { anything, partOf, type Shape, undeclaredKeyOf, viewOf } from "./shape.ts"

/** The class of a built-in object. Unlike `instanceof`, it holds for objects of another realm, as under jest. */
export const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)

export const isPlain = (value: unknown): value is PlainObject => {
  if (typeof value !== "object" || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null
}

/** A part whose type JSON lacks: a bigint, a Date, or an instance of another class. */
export interface Conversion {
  readonly keys: Keys
  readonly original: bigint | object
  readonly json: unknown
}

/** A part that JSON can't carry, and for which the text has `null`. */
export interface Gap {
  readonly keys: Keys
  readonly original: unknown
  readonly problem: string
}

export interface Written {
  readonly text: string
  /** The data of the text. A schema may change its argument, so it never gets this copy. */
  readonly json: unknown
  /** Inner parts come before the parts around them. */
  readonly conversions: ReadonlyArray<Conversion>
  /** The fields that are `undefined`, which JSON leaves out. */
  readonly omissions: ReadonlyArray<Keys>
  readonly gaps: ReadonlyArray<Gap>
}

/** Copies a value as plain JSON data, so that a getter or a `toJSON` runs only once. It never reads a key that its shape drops. */
class Writer {
  readonly conversions: Array<Conversion> = []
  readonly omissions: Array<Keys> = []
  readonly gaps: Array<Gap> = []
  /** The keys that lead to the current part. After a failure, they lead to its place. */
  readonly keys: Array<string | number> = []

  write(value: unknown, shape: Shape): unknown {
    switch (typeof value) {
      case "string":
      case "boolean":
        return value
      case "number":
        // The sum turns -0 into 0, as the text does.
        return Number.isFinite(value) ? value + 0 : this.gap(value, "JSON has only finite numbers")
      case "bigint":
        return this.converted(value, String(value))
      case "object":
        return value === null ? null : this.object(value, shape)
      default:
        return this.gap(value, `JSON has no ${typeof value}${value === undefined ? "; use null" : ""}`)
    }
  }

  private converted(original: Conversion["original"], json: unknown): unknown {
    this.conversions.push({ keys: this.keys.slice(), original, json })
    return json
  }

  private gap(original: unknown, problem: string): null {
    this.gaps.push({ keys: this.keys.slice(), original, problem })
    return null
  }

  private at(key: string | number, value: unknown, shape: Shape): unknown {
    if (typeof value === "string" || typeof value === "boolean") return value
    if (typeof value === "number" && Number.isFinite(value)) return value + 0
    if (this.keys.push(key) > maxDepth) mismatch("the nesting is too deep, or has no end")
    const json = this.write(value, shape)
    this.keys.pop()
    return json
  }

  private object(value: object, shape: Shape): unknown {
    if (Array.isArray(value)) {
      const items: Array<unknown> = []
      const view = viewOf(shape, value)
      for (let i = 0; i < value.length; i++) {
        const item = partOf(view, i)
        if (item === undefined) break
        items.push(this.at(i, value[i], item))
      }
      return items
    }
    const isInstance = !isPlain(value)
    const tag = isInstance ? tagOf(value) : "Object"
    if (isInstance && ArrayBuffer.isView(value)) return this.gap(value, "JSON has no bytes; use base64 text")
    if (tag === "Date" && Number.isNaN((value as Date).getTime())) return this.gap(value, "the Date is invalid")
    const { toJSON } = value as { readonly toJSON?: unknown }
    if (typeof toJSON === "function") {
      const json = this.write(toJSON.call(value), shape)
      // A class that chooses its own fields stands for those.
      return typeof json === "object" ? json : this.converted(value, json)
    }
    const view = viewOf(shape, value)
    // A coercion accepts an object, and looks at none of its keys.
    if (view.kind === "scalar" && !isInstance && !["toString", "valueOf"].some((it) => Object.hasOwn(value, it))) {
      return {}
    }
    // A schema that picks its fields reads them from any object, such as the `message` of an Error, which isn't enumerable.
    const picksFields = view.kind === "object" && view.rest === undefined
    if (tag !== "Object" && !picksFields) {
      return this.gap(value, `JSON has no ${tag}; use a plain object, an array or text`)
    }
    const fields: PlainObject = {}
    for (const key of picksFields && isInstance ? Object.getOwnPropertyNames(value) : Object.keys(value)) {
      const field = partOf(view, key)
      if (field === undefined) continue
      const part = (value as PlainObject)[key]
      if (part === undefined) this.omissions.push([...this.keys, key])
      else setOwn(fields, key, this.at(key, part, field))
    }
    return isInstance ? this.converted(value, fields) : fields
  }
}

/** Gives a failure its path, which shows the fields that `schema` declares, and a key that it lets in without declaring it. */
export const located = (failure: Mismatch, keys: Keys, value: unknown, schema: object, shape: Shape): Mismatch => {
  failure.path = shownPath(schema, keys, value, undeclaredKeyOf(shape, value, keys))
  return failure
}

/** Throws a `Mismatch` if the value can't be read or has no end. */
export const writeJson = (value: unknown, schema: object, shape: Shape = anything, place: Keys = []): Written => {
  const writer = new Writer()
  writer.keys.push(...place)
  try {
    const json = writer.write(value, shape)
    const { conversions, gaps, omissions } = writer
    return { text: JSON.stringify(json), json, conversions, omissions, gaps }
  } catch (thrown) {
    // What a getter or a `toJSON` throws may quote the value.
    const failure = thrown instanceof Mismatch ? thrown : new Mismatch("a getter or toJSON threw, or has no end")
    throw place.length === 0 ? located(failure, writer.keys, value, schema, shape) : failure
  }
}

/** Writes a value that the schema has made. Undefined if JSON can't carry all of it. */
export const writtenOf = (value: unknown): Omit<Written, "text"> | undefined => {
  const writer = new Writer()
  try {
    const json = writer.write(value, anything)
    const { conversions, gaps, omissions } = writer
    return gaps.length === 0 ? { json, conversions, omissions, gaps } : undefined
  } catch {
    return undefined
  }
}

/** Whether a `toJSON` of the application would write a part of the value. */
const usesToJson = (value: unknown): boolean =>
  typeof value === "object" && value !== null && tagOf(value) !== "Date" &&
  (typeof (value as PlainObject).toJSON === "function" || Object.values(value).some(usesToJson))

/**
 * The JSON that may stand for an output. A `toJSON` may give a mask that reads back as an equal mask, so it is used only for a value
 * that `isVarying`, which consumers can't make by themselves.
 */
export const jsonOf = (value: unknown, isVarying = false): unknown => {
  if (typeof value === "string") return value
  const json = writtenOf(value)?.json
  return json === undefined || isVarying || !usesToJson(value) ? json : undefined
}

/** Copies written data. The result is that of `readJson` for its text, which is slower. */
export const copyJson = (json: unknown): unknown => {
  if (typeof json !== "object" || json === null) return json
  if (Array.isArray(json)) return json.map(copyJson)
  const fields: PlainObject = { ...json }
  for (const key in fields) if (typeof fields[key] === "object") setOwn(fields, key, copyJson(fields[key]))
  return fields
}

/** Whether an output has exactly this JSON. */
export const hasJson = (output: unknown, json: unknown): boolean => {
  if (output === json) return true
  if (typeof json !== "object" || json === null) return tagOf(output) === "Date" && (output as Date).toJSON() === json
  if (Array.isArray(json)) {
    return Array.isArray(output) && output.length === json.length && json.every((it, i) => hasJson(output[i], it))
  }
  // The first test is the quicker one.
  if ((output as PlainObject | undefined)?.constructor !== Object && !isPlain(output)) return false
  const fields = output as PlainObject
  let count = 0
  for (const key in json) {
    const part = (json as PlainObject)[key]
    if (part !== fields[key] && !hasJson(fields[key], part)) return false
    count++
  }
  for (const _ in fields) count--
  return count === 0
}

const keepDigits = (_: string, value: unknown, context?: { readonly source?: string }): unknown => {
  const digits = context?.source
  return typeof value === "number" && digits !== undefined && /^-?\d{16,}$/.test(digits) && String(value) !== digits
    ? digits
    : value
}

/** A whole number that would lose digits, such as a `long` of Java, becomes text. */
export const readJson = (text: string): unknown =>
  hasRiskyNumber(text) ? JSON.parse(text, keepDigits) : JSON.parse(text)
