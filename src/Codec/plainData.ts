/**
 * Plain objects and JSON from sources that nobody has checked. No key touches a prototype, and no number is rounded.
 */
export type PlainObject = Record<string, unknown>

export const isObject = (value: unknown): value is PlainObject =>
  typeof value === "object" && value !== null && !Array.isArray(value)

/** Whether a value is an object whose data is in its own keys. */
export const hasFields = (value: unknown): value is PlainObject =>
  isObject(value) &&
  !(value instanceof Date || value instanceof Uint8Array || value instanceof Map || value instanceof Set)

/** Reads an own property only. A field may be named `constructor`, which every object inherits. */
export const ownField = (record: PlainObject, name: string): unknown =>
  Object.hasOwn(record, name) ? record[name] : undefined

export const setOwn = (target: PlainObject, key: string, value: unknown): void => {
  if (key !== "__proto__") target[key] = value
  else Object.defineProperty(target, key, { value, enumerable: true, writable: true, configurable: true })
}

export const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })

export const isWholeNumber = (digits: string): boolean => /^-?\d{1,20}$/.test(digits)

export const exactNumber = (digits: string): number | bigint =>
  Number.isSafeInteger(Number(digits)) || !isWholeNumber(digits) ? Number(digits) : BigInt(digits)

/** Whether a whole number would be written with other digits after it has become a JavaScript number. */
export const printsDifferently = (digits: string): boolean =>
  !Number.isSafeInteger(Number(digits)) && String(Number(digits)) !== digits

/** Whether a whole number would change as a JavaScript number, which neither holds it exactly nor prints it so. */
export const losesDigits = (digits: string): boolean => {
  const number = Number(digits)
  return printsDifferently(digits) && !(Number.isFinite(number) && BigInt(number) === BigInt(digits))
}

export const tooManyDigits = "a number loses digits beyond 2^53; use Schema.BigInt"

/** Parses JSON. A whole number beyond 2^53 becomes a `bigint`. */
export const parseJson = (text: string): unknown =>
  JSON.parse(
    text,
    (_, value, context?: { readonly source: string }) =>
      typeof value === "number" ? exactNumber(context?.source ?? String(value)) : value
  )

/** A number that `JSON.stringify` writes with exactly these digits. */
export const jsonNumber = (digits: string): unknown =>
  (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(digits)

export const isJsonNumber = (value: unknown): value is { readonly rawJSON: string } =>
  (JSON as unknown as { isRawJSON(value: unknown): boolean }).isRawJSON(value)

/** Like `parseJson`, for JSON that is written again. A number that would get another spelling, such as `0.0`, becomes a `jsonNumber`. */
export const parseJsonKeepingNumbers = (text: string): unknown =>
  JSON.parse(text, (_, value, context?: { readonly source: string }) => {
    if (typeof value !== "number") return value
    const digits = context!.source
    return isWholeNumber(digits) ? exactNumber(digits) : digits === String(value) ? value : jsonNumber(digits)
  })

/** Turns a result of `parseJsonKeepingNumbers` into that of `parseJson`. */
export const withPlainNumbers = (json: unknown): unknown =>
  isJsonNumber(json)
    ? Number(json.rawJSON)
    : Array.isArray(json)
    ? json.map(withPlainNumbers)
    : isObject(json)
    ? Object.fromEntries(Object.entries(json).map(([key, part]) => [key, withPlainNumbers(part)]))
    : json

/** Writes JSON, with a `bigint` as a number. */
export const formatJson = (value: unknown): string =>
  JSON.stringify(value, (_, part) => typeof part === "bigint" ? jsonNumber(String(part)) : part)
