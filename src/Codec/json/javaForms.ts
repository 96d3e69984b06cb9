/**
 * Times and decimals in the JSON of other clients. Their definitions say what a field is, and not how it is written.
 *
 * Java writes an `Instant` as seconds with a fraction, a `LocalDate`, `LocalTime` or `LocalDateTime` as a list of numbers,
 * and a `java.util.Date` as milliseconds. Kafka Connect writes a count of the definition's unit, and a decimal as base64.
 */
import { Buffer } from "node:buffer"
import {
  decimalPattern,
  formatDecimal,
  nanosPerMilli,
  rescale,
  type TimeUnit,
  timeUnitOf,
  toDate
} from "../avro/logicalTypes.ts"
import { branchesOf, type Field, type RecordType, source, type Type, unitOf } from "../avro/type.ts"
import type { Member } from "../effectSchema/members.ts"
import { mismatch } from "../mismatch.ts"
import { isWholeNumber, jsonNumber, ownField, type PlainObject } from "../plainData.ts"
import { digitsOf } from "./text.ts"

const nanosPerSecond = 1000n * nanosPerMilli

/** The only non-null branch of a type, if there is just one. JSON doesn't say which union branch a value has. */
export const onlyBranchOf = (type: Type | undefined): Type | undefined => {
  if (type?.kind !== "union") return type
  const others = branchesOf(type).filter(({ kind }) => kind !== "null")
  return others.length === 1 ? others[0] : undefined
}

const fieldsByName = new WeakMap<RecordType, ReadonlyMap<string, Field>>()

export const fieldAt = (type: Type | undefined, key: string): Field | undefined => {
  if (type?.kind !== "record") return undefined
  if (!fieldsByName.has(type)) fieldsByName.set(type, new Map(type.fields.map((field) => [field.name, field])))
  return fieldsByName.get(type)!.get(key)
}

/**
 * The other keys that a field may have in Java's JSON, which no definition shows. Jackson drops the "is" of a boolean's getter, and
 * has strategies for the case of all names.
 */
export const otherKeysOf = (record: Type, { name, type }: Field): ReadonlyArray<string> => {
  const isFlag = onlyBranchOf(type)?.kind === "boolean" && /^is[A-Z]/.test(name)
  const keys = [name, ...isFlag ? [name[2].toLowerCase() + name.slice(3)] : []].flatMap((base) => {
    const snake = base.replace(/([a-z\d])([A-Z])/g, "$1_$2").toLowerCase()
    const capital = base.charAt(0).toUpperCase() + base.slice(1)
    return [base, capital, base.toLowerCase(), snake, snake.toUpperCase(), snake.replaceAll("_", "-")]
  })
  return [...new Set(keys)].filter((key) => fieldAt(record, key) === undefined)
}

export const partAtAny = (json: PlainObject, keys: ReadonlyArray<string>): unknown =>
  keys.reduce<unknown>((found, key) => found ?? ownField(json, key), undefined)

/** A key for an error's path. Only a field's name is shown, because the key of a map is data. */
export const shownKey = (type: Type | undefined, key: string): string => fieldAt(type, key) === undefined ? "*" : key

export const typeAt = (type: Type | undefined, key: string): Type | undefined =>
  type?.kind === "map" ? type.values : fieldAt(type, key)?.type

const isLegacyDate = (type: Type): boolean => type.kind === "record" && type.fullName === "java.util.Date"
const isOfConnect = (type: Type): boolean => type[source]?.["connect.name"] !== undefined

export const jsonUnitOf = (type: Type | undefined): TimeUnit | undefined =>
  type && (isLegacyDate(type) ? timeUnitOf("long", "timestamp-millis") : unitOf(type))

/** Whether a schema member is encoded as a string that stands for one of the given forms. */
export const isTextOf = ({ form, meaning }: Member, ...forms: ReadonlyArray<string>): boolean =>
  forms.includes(form) || (form === "string" && forms.includes(meaning))

export const isTime = (member: Member): boolean => isTextOf(member, "Date", "DateTimeUtc")

export const countOf = (nanos: bigint, unit: bigint): bigint => BigInt(rescale(1n, unit)(nanos))

const partsOf = (date: Date): ReadonlyArray<number> => [
  ...[date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate()],
  ...[date.getUTCHours(), date.getUTCMinutes(), date.getUTCSeconds()]
]

const readParts = (list: ReadonlyArray<unknown>, unit: TimeUnit): bigint => {
  const given = [...unit.since === "midnight" ? [1970, 1, 1] : [], ...list.slice(0, 8)] as ReadonlyArray<number>
  const [year, month, day, hour = 0, minute = 0, second = 0, nano = 0] = given
  const date = new Date(0)
  const isValid = given.length >= 3 && given.length <= 7 && given.every(Number.isInteger) && nano >= 0 && nano < 1e9 &&
    (date.setUTCFullYear(year, month - 1, day), date.setUTCHours(hour, minute, second), true) &&
    partsOf(date).every((part, i) => part === (given[i] ?? 0))
  return isValid ? BigInt(date.getTime()) * nanosPerMilli + BigInt(nano) : mismatch(`the list is no ${unit.name}`)
}

const readSeconds = (digits: string): bigint => {
  const [, sign, whole, fraction = "", exponent = "0"] = decimalPattern.exec(digits) ??
    mismatch("the number is no time")
  // For a time before 1970, Java 4 writes the preceding whole second, and then the nanoseconds since that second. Java 5.0.2 writes the
  // plain negative number, which looks the same, unless it begins with -0.
  if (fraction.length === 9 && exponent === "0" && sign + whole !== "-0") {
    return BigInt(sign + whole) * nanosPerSecond + BigInt(fraction)
  }
  const shift = 9 - fraction.length + Number(exponent)
  const unscaled = BigInt(sign + whole + fraction)
  return shift >= 0 ? unscaled * 10n ** BigInt(shift) : countOf(unscaled, 10n ** BigInt(-shift))
}

/** Reads a time that was written as a number or a list, in nanoseconds. */
export const readTime = (json: unknown, unit: TimeUnit): bigint => {
  if (Array.isArray(json)) return readParts(json, unit)
  const digits = digitsOf(json)!
  if (isWholeNumber(digits)) return BigInt(digits) * unit.nanos
  return unit.name.includes("timestamp") ? readSeconds(digits) : mismatch(`${digits} is no ${unit.name}`)
}

export const dateOf = (nanos: bigint): Date => toDate(countOf(nanos, nanosPerMilli))

/** ISO text with as many digits as the time needs, and at least milliseconds. */
const isoTextOf = (nanos: bigint): string => {
  const belowMilli = nanos - countOf(nanos, nanosPerMilli) * nanosPerMilli
  return dateOf(nanos).toISOString().replace("Z", `${String(belowMilli).padStart(6, "0").replace(/(000)+$/, "")}Z`)
}

/** Reads the ISO text of an `Instant`, in nanoseconds. Undefined for any other text. */
export const readIsoText = (text: string): bigint | undefined => {
  const [, whole, fraction = ""] = /^([-+\d]+-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?Z$/.exec(text) ?? []
  const date = new Date(`${whole}Z`)
  // A `Date` would move an impossible day into the next month.
  if (date.toJSON() !== `${whole}.000Z`) return undefined
  return BigInt(date.getTime()) * nanosPerMilli + BigInt(fraction.padEnd(9, "0"))
}

export const writeTime = (nanos: bigint, type: Type): unknown => {
  const unit = jsonUnitOf(type)!
  if (isOfConnect(type) || isLegacyDate(type)) return jsonNumber(String(countOf(nanos, unit.nanos)))
  const seconds = countOf(nanos, nanosPerSecond)
  const nano = Number(nanos - seconds * nanosPerSecond)
  if (unit.name.startsWith("timestamp")) {
    // Java 4 and Java 5 read a negative number with a fraction as different times. Both read the text alike.
    return seconds < 0n && nano !== 0 ? isoTextOf(nanos) : jsonNumber(`${seconds}.${String(nano).padStart(9, "0")}`)
  }
  const parts = [...partsOf(dateOf(nanos)), nano]
  if (unit.since === "1970") return unit.name === "date" ? parts.slice(0, 3) : parts
  return seconds >= 0n && seconds < 86_400n ? parts.slice(3) : mismatch("expected a time of the day")
}

/** A key that is equal for types whose times `writeTime` writes alike. A plain number is taken to count milliseconds. */
export const notationOf = (type: Type): string | bigint => {
  const unit = unitOf(type)
  return unit === undefined ? nanosPerMilli : isOfConnect(type) ? unit.nanos : unit.name.replace(/-[a-z]+$/, "")
}

export const bytesOfBase64 = (text: string): Uint8Array | undefined => {
  const bytes = Buffer.from(text, "base64")
  return bytes.toString("base64") === text ? new Uint8Array(bytes) : undefined
}

/**
 * Reads a decimal that was written as a JSON string, either as digits or in base64. `1234` could be both, so the writer's
 * type decides.
 */
export const decimalOfText = (text: string, type: Type): string => {
  if (!("decimal" in type) || type.decimal === undefined) return text
  const bytes = isOfConnect(type) || !decimalPattern.test(text) ? bytesOfBase64(text) : undefined
  return bytes === undefined || bytes.length === 0 ? text : formatDecimal(bytes, type.decimal)
}
