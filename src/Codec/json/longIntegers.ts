/**
 * Lets a schema of any JSON keep an integer whose digits a number would change. The exact reader gives such an integer as a `bigint`.
 *
 * `Schema.Unknown` takes that `bigint`, and also writes it. `Schema.Json` has no `bigint` in its type, so it gets the digits as text.
 */
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type * as SchemaAST from "effect/SchemaAST"
import { copy } from "../../internal/effectInternals.ts"
import { declaredAs } from "../effectSchema/members.ts"
import { unlessEncoding } from "../effectSchema/schemaEncoder.ts"
import { jsonNumber, type PlainObject, printsDifferently, setOwn } from "../plainData.ts"

type Run = SchemaAST.Declaration["run"]

/** Any other `bigint` would arrive as a number. */
const isLong = (value: unknown): value is bigint => typeof value === "bigint" && printsDifferently(String(value))

/** A copy in which each long integer is text. It has the cycles of the value, so that Effect still refuses those. */
const withDigits = (value: unknown, omitsUndefined = false, copies = new Map<object, object>()): unknown => {
  if (isLong(value)) return String(value)
  if (typeof value !== "object" || value === null) return value
  if (copies.has(value)) return copies.get(value)
  const isList = Array.isArray(value)
  if (!isList && ![Object.prototype, null].includes(Object.getPrototypeOf(value))) return value
  const result: object = isList ? new Array(value.length) : {}
  copies.set(value, result)
  for (const [key, part] of Object.entries(value)) {
    if (part === undefined && omitsUndefined && !isList) continue
    setOwn(result as PlainObject, key, withDigits(part, omitsUndefined, copies))
  }
  return result
}

const isJson = Schema.is(Schema.Json)

/** JSON leaves out a field that is `undefined`, and a consumer reads `undefined` there too. */
export const hasJsonForm = (value: unknown): boolean => isJson(value) || isJson(withDigits(value, true))

/** Gives a value that `run` refuses a second try, with its long integers as text. */
const retrying = (run: Run, keepsBigInts: boolean): Run => (types) => {
  const parse = run(types)
  return (input, ast, options) =>
    Effect.catchEager(parse(input, ast, options), () => {
      const json = withDigits(input)
      return Effect.mapEager(parse(json, ast, options), () => keepsBigInts ? input : json)
    })
}

export const isJsonNode = (node: SchemaAST.AST): node is SchemaAST.Declaration =>
  node._tag === "Declaration" && ["Json", "MutableJson"].includes(declaredAs(node)!)

/** Changes `Schema.Json` itself. */
export const readingDigits = (json: SchemaAST.Declaration): SchemaAST.AST =>
  copy(json, { run: unlessEncoding(retrying(json.run, false), json.run), encodingRun: json.run })

/** Changes the `Schema.Json` that is the encoded side of `Schema.Unknown`. */
export const keepingBigInts = (json: SchemaAST.Declaration): SchemaAST.AST =>
  copy(json, { run: retrying(json.run, true) })

/** The encoded side of `Schema.Any`. It writes only what has a JSON form, and reading needs no check. */
export const checkingWrites = (json: SchemaAST.Declaration, mayBeAbsent: boolean): SchemaAST.AST => {
  const write: Run = (types) => {
    const refuse = json.run(types)
    return (input, ast, options) =>
      (input === undefined ? mayBeAbsent : hasJsonForm(input)) ? Effect.succeed(input) : refuse(input, ast, options)
  }
  return copy(json, { run: unlessEncoding(() => Effect.succeed, write), encodingRun: write })
}

/** Like `JSON.stringify`, but it writes long integers, and returns undefined for a value that has no JSON form. */
export const stringify = (json: unknown): string | undefined => {
  try {
    return JSON.stringify(json)
  } catch {
    try {
      return JSON.stringify(json, (_, part) => isLong(part) ? jsonNumber(String(part)) : part)
    } catch {
      return undefined
    }
  }
}
