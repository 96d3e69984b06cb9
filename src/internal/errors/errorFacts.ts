/**
 * The fields of an application's error that say what has failed: its class, code and status, and the issues of a validation. Pure.
 *
 * Any of them may hold data. So a value stays only if it looks like a name from source code, and passes the rule of `errorText.ts`.
 */
import { fieldOf, gap, harmlessOf, type Payloads, textOf } from "./errorText.ts"

type Word = string | number

interface Issue {
  readonly code?: Word
  readonly path: ReadonlyArray<Word>
}

export interface Facts {
  readonly className?: string
  readonly code?: Word
  readonly status?: number
  readonly statusCode?: number
  readonly issues?: ReadonlyArray<Issue>
}

const maxIssues = 12
const maxKeys = 12

/** Many digits, or groups of them, are data such as a phone number, a date or an IP address. */
const numericData = /\d{7}|\d[./-]\d/

/** Unlike a name, a random token changes between digits, small letters and capitals every few characters. */
const isName = (text: string): boolean =>
  /^[a-z\d_$][\w$./-]{0,63}$/i.test(text) && !numericData.test(text) &&
  (text.match(/[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+/g)?.length ?? 0) <= 4 + text.length / 8

/** The numeric codes of systems and drivers fit into 32 bits. */
const isWord = (value: unknown): value is Word =>
  typeof value === "number"
    ? Number.isInteger(value) && Math.abs(value) < 2 ** 32
    : typeof value === "string" && isName(value)

/** The first items of a field that is an array. ArkType's subclasses of Array can't be sliced. */
const itemsOf = (owner: unknown, field: string, max: number): ReadonlyArray<unknown> => {
  const list = fieldOf(owner, field)
  return Array.isArray(list) ? Array.from({ length: Math.min(max, list.length) }, (_, i) => fieldOf(list, `${i}`)) : []
}

const rawFactsOf = (error: unknown) => ({
  fields: Object.entries({
    className: textOf(error, "stack") && textOf(fieldOf(error, "constructor"), "name"),
    code: fieldOf(error, "code"),
    status: fieldOf(error, "status"),
    statusCode: fieldOf(error, "statusCode")
  }).filter(([name, value]) => name.startsWith("status") ? typeof value === "number" : value !== "Error"),
  issues: itemsOf(error, "issues", maxIssues).map((issue) => ({
    code: fieldOf(issue, "code"),
    // valibot has an object for each key.
    path: itemsOf(issue, "path", maxKeys).map((key) => fieldOf(key, "key") ?? key)
  }))
})

/** The facts of each error in a chain of causes. */
export const factsOf = (errors: ReadonlyArray<unknown>, payloads: Payloads): ReadonlyArray<Facts> => {
  const raw = errors.map(rawFactsOf)
  const values = raw.flatMap(({ fields, issues }) => [
    ...fields.map(([, value]) => value),
    ...issues.flatMap(({ code, path }) => [code, ...path])
  ])
  const harmless = harmlessOf([...new Set(values.filter(isWord).map(String))], errors, payloads)
  const isShown = (value: unknown): value is Word => isWord(value) && harmless.has(String(value))
  return raw.map(({ fields, issues }) => ({
    ...Object.fromEntries(fields.filter(([, value]) => isShown(value))),
    ...(issues.length > 0 && {
      issues: issues.map(({ code, path }) => ({
        ...(isShown(code) && { code }),
        path: path.map((key) => isShown(key) && !numericData.test(`${key}`) ? key : gap)
      }))
    })
  }))
}

const issueText = ({ code, path }: Issue): string => [code, path.join(".")].filter(Boolean).join(" at ")

/** The outermost code, status and issues of a chain, for the end of a line. */
export const factsText = (chain: ReadonlyArray<Facts>): string => {
  const { code, issues, statusCode, status = statusCode }: Facts = Object.assign({}, ...chain.toReversed())
  const parts = Object.entries({ code, status, issues: issues?.map(issueText).filter(Boolean).join(", ") || undefined })
    .flatMap(([name, value]) => value === undefined ? [] : `${name}: ${value}`)
  return parts.length === 0 ? "" : `(${parts.join(", ")})`
}
