/**
 * Writes and reads the JSON of a Standard Schema's input. `JSON.stringify` alone would turn a NaN into null and a Map into
 * `{}`, and a lenient schema would accept those.
 */
import { hasRiskyNumber } from "../json/text.ts"
import { maxDepth, Mismatch, mismatch } from "../mismatch.ts"
import { type PlainObject, setOwn } from "../plainData.ts"
import { shownPath } from "./paths.ts"

/** The class of a built-in object. Unlike `instanceof`, it holds for objects of another realm, as under jest. */
export const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)

/** Copies a value as plain JSON data, so that a getter or a `toJSON` runs only once. */
class Writer {
  /** Whether a part was replaced by its text. */
  isConverted = false
  /** The keys that lead to the current part. After a failure, they lead to its place. */
  readonly keys: Array<string | number> = []

  write(value: unknown): unknown {
    switch (typeof value) {
      case "string":
      case "boolean":
        return value
      case "number":
        return Number.isFinite(value) ? value : mismatch("JSON has only finite numbers")
      case "bigint":
        this.isConverted = true
        return String(value)
      case "object":
        return value === null ? null : this.object(value)
      default:
        return mismatch(`JSON has no ${typeof value}${value === undefined ? "; use null" : ""}`)
    }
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
      this.isConverted ||= tag === "Date"
      return this.write(toJSON.call(value))
    }
    if (tag !== "Object") return mismatch(`JSON has no ${tag}; use a plain object, an array or text`)
    const fields: PlainObject = {}
    for (const key of Object.keys(value)) {
      const part = (value as PlainObject)[key]
      if (part !== undefined) setOwn(fields, key, this.at(key, part))
    }
    return fields
  }
}

/** Throws a `Mismatch` for a part that JSON can't carry. Its path shows the fields that `schema` declares. */
export const writeJson = (value: unknown, schema: object): { readonly text: string; readonly isConverted: boolean } => {
  const writer = new Writer()
  try {
    return { text: JSON.stringify(writer.write(value)), isConverted: writer.isConverted }
  } catch (thrown) {
    // What a getter or a `toJSON` throws may quote the value.
    const failure = thrown instanceof Mismatch ? thrown : new Mismatch("a getter or toJSON threw, or has no end")
    failure.path = shownPath(schema, writer.keys, value)
    throw failure
  }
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
