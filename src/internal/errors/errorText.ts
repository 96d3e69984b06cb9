/**
 * The one rule for the text of an application's error, in the log and in a dead letter's properties. Pure.
 *
 * Neither is encrypted, and more people read them than payloads. So the text has only the messages of the error and its causes,
 * without the parts that look like data or credentials.
 */
import { isPulsarError } from "../../PulsarError.ts"
import { causesOf, disposalErrorsOf, unwrapUnknown } from "../unwrapUnknown.ts"
import { findPassages } from "./passages.ts"

/** The bytes that an error's text must not quote. */
export type Payloads = ReadonlyArray<Uint8Array>

const maxTagLength = 100
export const maxMessageLength = 500
/** A shorter value of a secret field would match parts of ordinary words. */
const minSecretLength = 4
export const gap = "…"
/** Stands for each hidden character until the end, so that all rules see the text at the same positions. */
const blank = "\0"

/** Reads a field of a user's error. Undefined if its getter throws. */
export const fieldOf = (error: unknown, field: string): unknown => {
  try {
    return (error as Record<string, unknown> | undefined)?.[field]
  } catch {
    return undefined
  }
}

/** Like `fieldOf`, for a text that is not empty. */
export const textOf = (error: unknown, field: string): string | undefined => {
  const value = fieldOf(error, field)
  return typeof value === "string" && value !== "" ? value : undefined
}

/** The names of an error's fields. A key that is no identifier may be data. */
export const fieldsOf = (error: unknown): ReadonlyArray<string> => {
  try {
    return typeof error === "string" ? [] : Object.keys(error!).filter((name) => /^[a-z_]\w{0,39}$/i.test(name))
  } catch {
    return []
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

// Each of the following patterns hides its match, except for its first group.

const data: ReadonlyArray<RegExp> = [
  /\b((?:params|parameters|bindings): ).*/gis,
  // PostgreSQL's details quote a key or a whole row.
  /(\)=|Failing row contains )\(.*/gs,
  // Hide the input that a JSON.parse error quotes. That input may contain quotation marks itself.
  /^([^"]*)".*"(?:\.\.\.)?(?= is not valid JSON)/gs,
  /(\{)(?:.*(?=\})|.*)/gs,
  /(, got ).*/g,
  // Remove quoted text, which may be message data. Keep names like `["id"]`: a schema error names the field that way.
  // Keep the names of a database's objects too.
  /(\["\w{1,40}"\]|\b(?:constraint|relation|column|table) "\w{1,63}")|"(?:[^"\\]|\\.)*"?/g,
  // SQL and MySQL's errors have values in single quotes. An apostrophe within a word neither begins nor ends one.
  // Keep the names from the source code in the errors of V8 and Node.
  /((?:\((?:reading|setting)|Cannot (?:access|find (?:module|package)|destructure property(?: '\w+' of)?)) '[\w$@./-]{1,200}')|(?<!\w)'.*?(?:'(?![\w'])|$)/gs
]

const secretName = /pass(?:word|wd|phrase)|_pass\b|pwd|credential|secret|token|(?:api|access|account|private)[-_ ]?key/i
const secretHeader = /authorization|cookie/i

const credentials: ReadonlyArray<RegExp> = [
  /-----BEGIN .*/gs,
  /(:\/\/)(?:[^\s/:]*:\S+|[^\s/]+)(?=@)/g,
  // The connection strings of MySQL and Oracle have a login without `://`.
  /((?<![\w/:])\w+:)(?!\/\/|\\)\S+(?=@[\w/[(])/g,
  // The error of a child process has its command line.
  /(Command failed: \S+ ).+/g,
  new RegExp(`(--(?:[a-z]+-)?(?:${secretName.source}) +)\\S+`, "gi"),
  /(:\/\/[^\s?]+\?)\S+/g,
  /\b(?:Bearer|(?:bearer|Basic)(?! [a-z]+\b(?![\w=]))) [\w.~+/=-]+|\beyJ[\w.-]{8,}/g,
  // The keys of AWS, GitHub, Slack, Stripe and others have known prefixes.
  /\b(?:A[KS]IA[A-Z\d]{16}|(?:gh[oprsu]_|github_pat_|xox[a-z]-|[rs]k_(?:live|test)_|sk-|AIza)[\w-]{12,})/g,
  new RegExp(`((?:${secretHeader.source})["']?\\s*[=:]\\s*).+`, "gi"),
  new RegExp(`((?:${secretName.source})\\w*["']?\\s*[=:]\\s*)(?:'[^']*'|"[^"]*"|\\S+)`, "gi")
]

const hide = (text: string, patterns: ReadonlyArray<RegExp>): string =>
  patterns.reduce(
    (rest, pattern) =>
      // A replacement with a function is slow even without a match.
      rest.search(pattern) < 0
        ? rest
        : rest.replace(pattern, (match, kept) => (typeof kept === "string" ? kept : "").padEnd(match.length, blank)),
    text
  )

const blanks = new RegExp(`${blank}+`, "g")
const withGaps = (text: string): string => text.replace(blanks, gap)

/** For the error of a store, which has seen no value, and whose quotations name objects and rights. */
export const withoutCredentials = (text: string): string =>
  withGaps(hide(text.slice(0, 4 * maxMessageLength), credentials))

/** The values of the fields that are named like a credential. A message may have them without that name. */
const secretsOf = (error: unknown): ReadonlyArray<string> =>
  fieldsOf(error).filter((name) => secretName.test(name) || secretHeader.test(name))
    .map((name) => textOf(error, name) ?? "").filter((value) => value.length >= minSecretLength)

/** Whether the client has worded the whole error. Its quotations are then advice, such as an option's value. */
const isOwn = (error: unknown): boolean =>
  textOf(error, "_tag") === "PulsarError" && isPulsarError(error) && causesOf(error.reason).length === 1 &&
  !["DecodeError", "EncodeError"].includes(error.reason._tag)

export const bounded = (text: string): string => {
  const line = text.replace(/[\s\p{Cc}]{2,}|[^\S ]|\p{Cc}/gu, " ").trim()
  return (line.length > maxMessageLength ? line.slice(0, maxMessageLength - 1) + gap : line).toWellFormed()
}

const rawTextOf = (error: unknown): string =>
  withoutQuery(typeof error === "string" ? error : textOf(error, "message") ?? "").slice(0, 4 * maxMessageLength)

/** Replaces each run of hidden characters with one blank. */
const blanked = (text: string, isHidden: (at: number) => boolean): string => {
  let clean = ""
  let from = 0
  for (let at = 0; at < text.length; at++) {
    if (!isHidden(at)) continue
    if (at === 0 || at > from) clean += text.slice(from, at) + blank
    from = at + 1
  }
  return clean + text.slice(from)
}

/** Each kind of rule reads the unchanged text, because one kind's gap could take away the sign that another looks for. */
const cleanTextsOf = (
  errors: ReadonlyArray<unknown>,
  payloads: Payloads,
  texts = errors.map(rawTextOf)
): ReadonlyArray<string> => {
  const secrets = errors.flatMap(secretsOf)
  const isPassage = findPassages(texts.join(blank), payloads)
  const hasPassage = isPassage.includes(true)
  let start = 0
  return texts.map((text, i) => {
    const versions = [
      hide(text, errors.slice(0, i + 1).some(isOwn) ? [] : data),
      hide(text, credentials),
      ...secrets.map((secret) => text.replaceAll(secret, blank.repeat(secret.length)))
    ]
    const changed = versions.filter((version) => version !== text)
    const isHidden = (at: number) => isPassage[start + at] || changed.some((version) => version[at] === blank)
    const clean = hasPassage || changed.length > 0 ? blanked(text, isHidden) : text
    start += text.length + blank.length
    return withGaps(clean)
  })
}

/** Those words from the fields of these errors of which the rule hides no part. */
export const harmlessOf = (
  words: ReadonlyArray<string>,
  errors: ReadonlyArray<unknown>,
  payloads: Payloads
): ReadonlySet<string> => new Set(cleanTextsOf(errors, payloads, [...words]).filter((clean, i) => clean === words[i]))

/**
 * The message of an error alone. It may quote the secret fields of its causes. If it has taken its message from a `SuppressedError`, only
 * the causes have the reasons.
 */
export const outerMessageOf = (error: object, payloads: Payloads): string =>
  disposalErrorsOf(error).length > 0
    ? messageOf(error, payloads)
    : bounded(cleanTextsOf(causesOf(error).map(unwrapUnknown), payloads)[0])

/** The messages of an error and of its causes, each once. */
export const causesTextOf = (failure: unknown, payloads: Payloads): string => {
  const texts = cleanTextsOf(causesOf(failure).map(unwrapUnknown), payloads)
    .filter((text, i, all) => text !== "" && !all.slice(0, i).some((outer) => outer.includes(text)))
  // A long outer message must leave room for the innermost cause.
  const share = Math.floor(maxMessageLength / texts.length)
  return bounded(
    texts.map((text, i) => i < texts.length - 1 && text.length > share ? text.slice(0, share) + gap : text).join(": ")
  )
}

const shortened = (text: string, length: number): string =>
  text.length > length ? (text.slice(0, length - 1) + gap).toWellFormed() : text

/** Adds the errors of failed disposals to the text of their failure. They get at most half of its room. */
export const withDisposals = (text: string, failure: unknown, payloads: Payloads): string => {
  const parts = disposalErrorsOf(failure).map((error) =>
    `; then disposal failed with ${[bounded(tagOf(error)), causesTextOf(error, payloads)].filter(Boolean).join(": ")}`
  )
  if (parts.length === 0) return text
  const rest = shortened(parts.join(""), maxMessageLength / 2)
  return shortened(text, maxMessageLength - rest.length) + rest
}

/** The whole text of an error. */
export const messageOf = (failure: unknown, payloads: Payloads): string =>
  withDisposals(causesTextOf(failure, payloads), failure, payloads)
