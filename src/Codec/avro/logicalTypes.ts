/**
 * Avro's logical types that change the meaning of a number: units of time, and decimals.
 *
 * A logical type that is unknown or malformed counts as its underlying type, as Avro demands.
 */
import { Buffer } from "node:buffer"
import { asBuffer } from "../../internal/bytes.ts"
import { mismatch } from "../mismatch.ts"
import type { PlainObject } from "../plainData.ts"

export interface TimeUnit {
  readonly name: string
  readonly kind: "int" | "long"
  readonly since: "1970" | "midnight"
  readonly nanos: bigint
}

export const nanosPerMilli = 1_000_000n

const timeUnits: ReadonlyArray<TimeUnit> = [
  { name: "date", kind: "int", since: "1970", nanos: 86_400_000n * nanosPerMilli },
  { name: "time-millis", kind: "int", since: "midnight", nanos: nanosPerMilli },
  { name: "time-micros", kind: "long", since: "midnight", nanos: 1000n },
  { name: "timestamp-millis", kind: "long", since: "1970", nanos: nanosPerMilli },
  { name: "timestamp-micros", kind: "long", since: "1970", nanos: 1000n },
  { name: "timestamp-nanos", kind: "long", since: "1970", nanos: 1n },
  { name: "local-timestamp-millis", kind: "long", since: "1970", nanos: nanosPerMilli },
  { name: "local-timestamp-micros", kind: "long", since: "1970", nanos: 1000n },
  { name: "local-timestamp-nanos", kind: "long", since: "1970", nanos: 1n }
]

export const timeUnitOf = (kind: TimeUnit["kind"], name: unknown): TimeUnit | undefined =>
  timeUnits.find((unit) => unit.kind === kind && unit.name === name)

const connectUnits = new Map([
  ["org.apache.kafka.connect.data.Date", "date"],
  ["org.apache.kafka.connect.data.Time", "time-millis"],
  ["org.apache.kafka.connect.data.Timestamp", "timestamp-millis"],
  ["io.debezium.time.Date", "date"],
  ["io.debezium.time.Time", "time-millis"],
  ["io.debezium.time.MicroTime", "time-micros"],
  ["io.debezium.time.Timestamp", "timestamp-millis"],
  ["io.debezium.time.MicroTimestamp", "timestamp-micros"],
  ["io.debezium.time.NanoTimestamp", "timestamp-nanos"]
])

/** Debezium gives its times a `connect.name`, and no logical type. */
export const connectUnitOf = (name: unknown): TimeUnit | undefined =>
  timeUnits.find((unit) => unit.name === connectUnits.get(name as string))

/** Converts a count between two units, given in nanoseconds. The result is rounded towards the past. */
export const rescale = (from: bigint, to: bigint): (count: number | bigint) => number | bigint => {
  if (from >= to) {
    const factor = Number(from / to)
    return (count) =>
      typeof count === "number" && Number.isSafeInteger(count * factor) ? count * factor : BigInt(count) * (from / to)
  }
  const divisor = to / from
  const small = Number(divisor)
  return (count) =>
    typeof count === "number" ? Math.floor(count / small) : count / divisor - (count % divisor < 0n ? 1n : 0n)
}

export const toDate = (millis: number | bigint): Date => {
  const date = new Date(Number(millis))
  return Number.isNaN(date.getTime()) ? mismatch(`${millis} ms is a time that a Date can't hold`) : date
}

export interface Decimal {
  readonly precision: number
  readonly scale: number
}

/** The most digits of a decimal. Converting longer numbers takes more than linear time. */
const maxDigits = 1000

export const decimalOf = ({ logicalType, precision, scale = 0 }: PlainObject): Decimal | undefined =>
  logicalType === "decimal" && typeof precision === "number" && typeof scale === "number" &&
    Number.isInteger(scale) && scale >= 0 && scale <= Math.min(precision, maxDigits)
    ? { precision, scale }
    : undefined

/** The text of `unscaled` times 10 to the power of minus `scale`. Trailing zeros stay, because Java compares them. */
export const decimalText = (unscaled: bigint, scale: number): string => {
  if (scale < 0 || scale > maxDigits) return `${unscaled}e${-scale}`
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, "0")
  return (unscaled < 0n ? "-" : "") + (scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`)
}

export const formatDecimal = (bytes: Uint8Array, { scale }: Decimal): string => {
  if (bytes.length > maxDigits / 2) mismatch(`a decimal has more than ${maxDigits} digits`)
  return decimalText(BigInt.asIntN(8 * bytes.length, BigInt(`0x0${asBuffer(bytes).toString("hex")}`)), scale)
}

export const decimalPattern = /^(-?)(\d{1,1000})(?:\.(\d{1,1000}))?(?:[eE]([+-]?\d{1,3}))?$/

/** The bytes of a decimal: `size` of them, or as few as possible. Nothing is rounded. */
export const parseDecimal = (text: string, { precision, scale }: Decimal, size: number | undefined): Uint8Array => {
  const [, sign, whole, fraction = "", exponent = "0"] = decimalPattern.exec(text) ??
    mismatch(`expected a decimal like "12.34"`)
  const end = Math.max(0, whole.length + Number(exponent) + scale)
  const digits = (whole + fraction).padEnd(end, "0")
  if (/[1-9]/.test(digits.slice(end))) mismatch(`${text} has more than ${scale} decimal places`)
  const magnitude = BigInt(digits.slice(0, end))
  const unscaled = sign === "" ? magnitude : -magnitude
  const needed = ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1
  const length = size ?? needed
  if (String(magnitude).length > Math.min(precision, maxDigits) || needed > length) {
    mismatch(`${text} has too many digits for a precision of ${precision}`)
  }
  return Buffer.from(BigInt.asUintN(8 * length, unscaled).toString(16).padStart(2 * length, "0"), "hex")
}
