/**
 * A definition's names and texts as TypeScript. Whoever wrote the definition can't put code into the result.
 */
import { isJsonNumber, isObject } from "../../Codec/plainData.ts"
import * as Errors from "../output/errors.ts"

/** Characters that end a line, move a cursor, change the direction of text, or are no characters. */
const invisible = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu

const escaped = (text: string): string => text.replace(invisible, (char) => char.replace(/[^]/g, Errors.escaped))

export const quoted = (text: string): string => escaped(JSON.stringify(text))

/** A name as the key of an object literal. `__proto__` must be a computed key, or it would set the prototype. */
export const keyOf = (name: string): string =>
  name === "__proto__" ? `["__proto__"]` : /^[A-Za-z_]\w*$/.test(name) ? name : quoted(name)

/** A comment's lines. Tools obey words that begin with `@`, such as `@ts-expect-error`. */
export const commentOf = (doc: unknown): ReadonlyArray<string> => {
  if (typeof doc !== "string" || doc.trim() === "") return []
  const lines = doc.trim().split(/\r\n?|\n/).map((line) =>
    escaped(line.replaceAll("\t", " ").trimEnd()).replaceAll("*/", "*\\/").replace(/(?<!\w)@/g, "\\@")
  )
  return lines.length === 1 ? [`/** ${lines[0]} */`] : ["/**", ...lines.map((line) => ` * ${line}`.trimEnd()), " */"]
}

export const indented = (lines: ReadonlyArray<string>): ReadonlyArray<string> => lines.map((line) => `  ${line}`)

const width = 120

/**
 * Formats items between brackets: on one line if they fit, else one item per line. `used` is the part of the line's width
 * that is already taken.
 */
export const listOf = (open: string, items: ReadonlyArray<string>, close: string, used: number): string => {
  const gap = open.endsWith("{") && items.length > 0 ? " " : ""
  const line = `${open}${gap}${items.join(", ")}${gap}${close}`
  return used + line.length <= width && !line.includes("\n")
    ? line
    : [open, ...indented(items.join(",\n").split("\n")), close].join("\n")
}

/** JSON as a literal. */
export const literalOf = (json: unknown, used: number, depth = 0): string => {
  if (typeof json === "string") return quoted(json)
  if (typeof json === "bigint") return `${json}n`
  // The generated module must compile with a `lib` that doesn't declare `JSON.rawJSON`.
  if (isJsonNumber(json)) return `(JSON as any).rawJSON(${quoted(json.rawJSON)})`
  const inner = 2 * depth + 3
  if (Array.isArray(json)) return listOf("[", json.map((item) => literalOf(item, inner, depth + 1)), "]", used)
  // JSON has no infinite number, and Avro takes its name.
  if (json === Infinity || json === -Infinity) return quoted(String(json))
  if (!isObject(json)) return String(json)
  const entries = Object.entries(json)
    .map(([key, value]) => `${keyOf(key)}: ${literalOf(value, inner + key.length + 2, depth + 1)}`)
  return listOf("{", entries, "}", used)
}

/** Identifiers that a generated type must not take: those that the module uses, and common globals. */
const reserved = [
  ...["Schema", "Codec", "Topic", "BigDecimal", "Array", "ReadonlyArray", "Date", "Uint8Array", "Buffer"],
  ...["Object", "Promise", "JSON", "NaN", "Infinity", "__proto__", "__esModule"]
]

/** Gives each type an identifier of its own. A capital letter keeps it apart from keywords and the module's constants. */
export class Identifiers {
  private readonly taken = new Set(reserved)

  take(name: string): string {
    // Keep only letters of the Basic Multilingual Plane, which compilers of every Unicode version know.
    const plain = name.replace(/\P{ID_Continue}|[^\0-\uffff]/gu, "_")
    const wanted = plain.replace(/^[a-z]/, (letter) => letter.toUpperCase())
    let free = wanted
    for (let n = 2; this.taken.has(free); n++) free = `${wanted}${n}`
    this.taken.add(free)
    return free
  }
}
