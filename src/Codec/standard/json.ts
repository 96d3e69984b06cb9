/**
 * Writes and reads the JSON of a Standard Schema's input. `JSON.stringify` alone would turn a NaN into null and a Map into
 * `{}`, and a lenient schema would accept those.
 */
import { hasRiskyNumber } from "../json/text.ts"
import { maxDepth, Mismatch, mismatch } from "../mismatch.ts"
import { type PlainObject, setOwn } from "../plainData.ts"
import { type Keys, shownPath } from "./paths.ts"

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

export interface Written {
  readonly text: string
  /** The data of the text. A schema may change its argument, so it never gets this copy. */
  readonly json: unknown
  /** Inner parts come before the parts around them. */
  readonly conversions: ReadonlyArray<Conversion>
  /** The fields that are `undefined`, which JSON leaves out. */
  readonly omissions: ReadonlyArray<Keys>
}

/** Copies a value as plain JSON data, so that a getter or a `toJSON` runs only once. */
class Writer {
  readonly conversions: Array<Conversion> = []
  readonly omissions: Array<Keys> = []
  /** The keys that lead to the current part. After a failure, they lead to its place. */
  readonly keys: Array<string | number> = []

  write(value: unknown): unknown {
    switch (typeof value) {
      case "string":
      case "boolean":
        return value
      case "number":
        // The sum turns -0 into 0, as the text does.
        return Number.isFinite(value) ? value + 0 : mismatch("JSON has only finite numbers")
      case "bigint":
        return this.converted(value, String(value))
      case "object":
        return value === null ? null : this.object(value)
      default:
        return mismatch(`JSON has no ${typeof value}${value === undefined ? "; use null" : ""}`)
    }
  }

  private converted(original: Conversion["original"], json: unknown): unknown {
    this.conversions.push({ keys: this.keys.slice(), original, json })
    return json
  }

  private at(key: string | number, value: unknown): unknown {
    if (this.keys.push(key) > maxDepth) mismatch("the nesting is too deep, or has no end")
    const json = this.write(value)
    this.keys.pop()
    return json
  }

  private object(value: object): unknown {
    if (Array.isArray(value)) {
      const items: Array<unknown> = []
      for (let i = 0; i < value.length; i++) items.push(this.at(i, value[i]))
      return items
    }
    const tag = tagOf(value)
    if (ArrayBuffer.isView(value)) return mismatch("JSON has no bytes; use base64 text")
    if (tag === "Date" && Number.isNaN((value as Date).getTime())) return mismatch("the Date is invalid")
    const { toJSON } = value as { readonly toJSON?: unknown }
    if (typeof toJSON === "function") {
      const json = this.write(toJSON.call(value))
      // A class that chooses its own fields stands for those.
      return typeof json === "object" ? json : this.converted(value, json)
    }
    if (tag !== "Object") return mismatch(`JSON has no ${tag}; use a plain object, an array or text`)
    const fields: PlainObject = {}
    for (const key of Object.keys(value)) {
      const part = (value as PlainObject)[key]
      if (part === undefined) this.omissions.push([...this.keys, key])
      else setOwn(fields, key, this.at(key, part))
    }
    return isPlain(value) ? fields : this.converted(value, fields)
  }
}

/** Throws a `Mismatch` for a part that JSON can't carry. Its path shows the fields that `schema` declares. */
export const writeJson = (value: unknown, schema: object, place: Keys = []): Written => {
  const writer = new Writer()
  writer.keys.push(...place)
  try {
    const json = writer.write(value)
    return { text: JSON.stringify(json), json, conversions: writer.conversions, omissions: writer.omissions }
  } catch (thrown) {
    // What a getter or a `toJSON` throws may quote the value.
    const failure = thrown instanceof Mismatch ? thrown : new Mismatch("a getter or toJSON threw, or has no end")
    failure.path = shownPath(schema, writer.keys, value)
    throw failure
  }
}

/** Copies written data. The result is that of `readJson` for its text, which is slower. */
export const copyJson = (json: unknown): unknown => {
  if (typeof json !== "object" || json === null) return json
  if (Array.isArray(json)) return json.map(copyJson)
  const fields: PlainObject = { ...json }
  for (const key in fields) if (typeof fields[key] === "object") setOwn(fields, key, copyJson(fields[key]))
  return fields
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
