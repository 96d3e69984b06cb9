/**
 * Extracts the error text that a dead letter stores in its properties. Pure.
 *
 * Properties are never encrypted, and more people read them than payloads. So only the error's tag and the messages of
 * it and its causes are stored, without the parts that look like data or credentials.
 */
import { Buffer } from "node:buffer"
import { causesOf, unwrapUnknown } from "../../internal/unwrapUnknown.ts"

const maxTagLength = 100
export const maxMessageLength = 500
/** Error text that matches this many characters of the payload counts as a quotation, and is hidden. */
const quotationLength = 16
const minPayloadLength = 6
const searchedBytes = 64 * 1024
const gap = "…"

/** Reads a text field of a user's error. Undefined if it is missing, or if its getter throws. */
const textOf = (error: unknown, field: string): string | undefined => {
  try {
    const value = (error as Record<string, unknown>)[field]
    return typeof value === "string" && value !== "" ? value : undefined
  } catch {
    return undefined
  }
}

export const tagOf = (failure: unknown): string => {
  const error = unwrapUnknown(failure)
  return (textOf(error, "_tag") ?? textOf(error, "name") ?? "Error").slice(0, maxTagLength).toWellFormed()
}

/** PostgreSQL ends these messages with a value, whose own quotation marks it doesn't escape. */
const refusedValue =
  /(invalid input \w+ for [^:]{1,80}:|malformed \w+ literal:|out of range:|syntax error in \w+:|at or near) ".*/s
const queryStart =
  /\b(?:(?:select|insert into|update|delete from|with) [*"`]|insert into [\w.]+\s*(?:\(|values)|update [\w.]+\s+set\b|from [\w.]+\s+where\b)/i

/** Removes the query that a database library has put into its message. It gets the whole text, because the reason comes last. */
const withoutQuery = (message: string): string => {
  // Drizzle has the database's reason in its cause.
  if (message.includes("\nparams: ")) return message.replace(/(Failed query): .*/s, "$1")
  const text = message.replace(refusedValue, `$1 ${gap}`).trimEnd()
  // Prisma shows the call's arguments or its source code, and has the reason in the last line.
  const call = /^.*?Invalid `[^`]{1,100}` invocation/s.exec(text)?.[0]
  if (call !== undefined && text.includes("\n", call.length)) {
    return `${call}: ${text.slice(text.lastIndexOf("\n") + 1)}`
  }
  // Knex has the query, at times with its values, then a dash, and then the reason.
  const start = text.search(queryStart)
  if (start < 0) return text
  const dash = text.slice(start).replace(/'[^']*'/g, (value) => "'".repeat(value.length)).lastIndexOf(" - ")
  return dash < 0 ? text : text.slice(0, start) + text.slice(start + dash + " - ".length)
}

const hidden: ReadonlyArray<readonly [RegExp, string]> = [
  [/-----BEGIN .*/s, gap],
  [/\b(params|parameters|bindings): .*/is, `$1: ${gap}`],
  // PostgreSQL's details quote a key or a whole row.
  [/(\)=|Failing row contains )\(.*/s, `$1(${gap})`],
  // Hide the input that a JSON.parse error quotes. That input may contain quotation marks itself.
  [/".*"(\.\.\.)? is not valid JSON/s, `${gap} is not valid JSON`],
  [/\{.*\}|\{.*/s, `{${gap}}`],
  [/, got .*/g, ""],
  // Remove quoted text, which may be message data. Keep names like `["id"]`: a schema error names the field that way.
  // Keep the names of a database's objects too.
  [/(\["\w{1,40}"\]|\b(?:constraint|relation|column|table) "\w{1,63}")|"(?:[^"\\]|\\.)*"?/g, "$1"],
  // SQL and MySQL's errors have values in single quotes. An apostrophe within a word neither begins nor ends one.
  [/(\((?:reading|setting) '\w{1,40}'\))|(?<!\w)'.*?(?:'(?![\w'])|$)/gs, "$1"],
  [/(:\/\/)[^\s/]+@/g, `$1${gap}@`],
  [/(:\/\/[^\s?]+\?)\S+/g, `$1${gap}`],
  [/\b(Bearer|Basic) [\w.~+/=-]+|\beyJ[\w.-]{8,}/g, gap],
  [/((?:password|passwd|pwd|secret|token|api[-_]?key|access[-_]?key)\w*\s*[=:]\s*)(?:'[^']*'|\S+)/gi, `$1${gap}`]
]

const withoutQuotations = (text: string, payload: Uint8Array): string => {
  const source = Buffer.from(payload.subarray(0, searchedBytes)).toString()
  const length = Math.max(minPayloadLength, Math.min(quotationLength, source.length))
  let result = ""
  let hiddenUntil = 0
  for (let at = 0; at < text.length; at++) {
    if (at + length <= text.length && source.includes(text.slice(at, at + length))) {
      if (at >= hiddenUntil) result += gap
      hiddenUntil = at + length
    } else if (at >= hiddenUntil) result += text[at]
  }
  return result
}

export const bounded = (text: string): string => {
  const line = text.replace(/[\s\p{Cc}]+/gu, " ").trim()
  return (line.length > maxMessageLength ? line.slice(0, maxMessageLength - 1) + gap : line).toWellFormed()
}

const cleanTextOf = (error: unknown): string =>
  hidden.reduce(
    (text, [pattern, replacement]) => text.replace(pattern, (_, kept) => replacement.replace("$1", () => kept ?? gap)),
    withoutQuery(typeof error === "string" ? error : textOf(error, "message") ?? "").slice(0, 4 * maxMessageLength)
  )

/** The messages of an error and of its causes, each once. */
export const messageOf = (failure: unknown, payload: Uint8Array | null): string => {
  const texts = causesOf(failure).map((error) => cleanTextOf(unwrapUnknown(error)))
    .filter((text, i, all) => text !== "" && !all.slice(0, i).some((outer) => outer.includes(text)))
    .map((text) => payload === null || payload.length === 0 ? text : withoutQuotations(text, payload))
  // A long outer message must leave room for the innermost cause.
  const share = Math.floor(maxMessageLength / texts.length)
  return bounded(
    texts.map((text, i) => i < texts.length - 1 && text.length > share ? text.slice(0, share) + gap : text).join(": ")
  )
}
