/**
 * The bytes of Pulsar's primitive schemas, as the Java client writes them: fixed sizes, big endian.
 *
 * Pure. A value that doesn't fit gives an error text, and nothing is thrown. Sizes must match exactly, because a
 * lenient reader would invent numbers.
 *
 * Calendar values are ISO 8601 texts, which keep the nanoseconds that Java's types have and JavaScript's lack. A year
 * has four digits, or a sign and more digits.
 */

/** Whether a finite number would become infinite in a float. */
export const overflowsFloat = (value: number): boolean => Number.isFinite(value) && !Number.isFinite(Math.fround(value))

/** One primitive type: its size in bytes, and how it is written and read. `write` returns an error text on failure. */
export interface Primitive<A> {
  readonly size: number
  readonly write: (value: A, view: DataView) => string | undefined
  readonly read: (view: DataView) => A | { readonly problem: string }
}

const shown = (value: unknown): string => {
  const text = typeof value === "string" ? JSON.stringify(value) : String(value)
  return text.length > 60 ? `${text.slice(0, 60)}…` : text
}

const whole = (
  size: number,
  min: number,
  max: number,
  set: (view: DataView, value: number) => void,
  read: (view: DataView) => number
): Primitive<number> => ({
  size,
  write: (value, view) =>
    Number.isInteger(value) && value >= min && value <= max
      ? set(view, value) as undefined
      : `expected a whole number from ${min} to ${max}, got ${shown(value)}`,
  read
})

export const int8 = whole(1, -0x80, 0x7f, (view, n) => view.setInt8(0, n), (view) => view.getInt8(0))
export const int16 = whole(2, -0x8000, 0x7fff, (view, n) => view.setInt16(0, n), (view) => view.getInt16(0))
export const int32 = whole(4, -0x8000_0000, 0x7fff_ffff, (view, n) => view.setInt32(0, n), (view) => view.getInt32(0))

const minInt64 = -(2n ** 63n)
const maxInt64 = 2n ** 63n - 1n

export const int64: Primitive<bigint> = {
  size: 8,
  write: (value, view) =>
    typeof value === "bigint" && value >= minInt64 && value <= maxInt64
      ? view.setBigInt64(0, value) as undefined
      : `expected a bigint of 64 bits, got ${typeof value === "bigint" ? shown(value) : typeof value}`,
  read: (view) => view.getBigInt64(0)
}

const real = (
  size: number,
  set: (view: DataView, value: number) => void,
  read: (view: DataView) => number
): Primitive<number> => ({
  size,
  write: (value, view) =>
    typeof value !== "number"
      ? `expected a number, got ${typeof value}`
      : size === 4 && overflowsFloat(value)
      ? `expected a number in the range of a float, got ${value}`
      : set(view, value) as undefined,
  read
})

export const float = real(4, (view, n) => view.setFloat32(0, n), (view) => view.getFloat32(0))
export const double = real(8, (view, n) => view.setFloat64(0, n), (view) => view.getFloat64(0))

export const boolean: Primitive<boolean> = {
  size: 1,
  write: (value, view) =>
    typeof value === "boolean"
      ? view.setUint8(0, value ? 1 : 0) as undefined
      : `expected a boolean, got ${typeof value}`,
  read: (view) => view.getUint8(0) !== 0
}

/** Milliseconds since 1970: Java's DATE, TIME and TIMESTAMP. */
export const date: Primitive<Date> = {
  size: 8,
  write: (value, view) => {
    const millis = value instanceof Date ? value.getTime() : NaN
    return Number.isNaN(millis)
      ? `expected a valid Date, got ${shown(value)}`
      : view.setBigInt64(0, BigInt(millis)) as undefined
  },
  read: (view) => {
    const millis = view.getBigInt64(0)
    const date = new Date(Number(millis))
    return Number.isNaN(date.getTime()) ? { problem: `${millis} ms is a time that a Date can't hold` } : date
  }
}

const nanosPerSecond = 1_000_000_000n
/** `Instant.MIN` and `Instant.MAX`, in seconds since 1970. */
const minSecond = -31_557_014_167_219_200n
const maxSecond = 31_556_889_864_403_199n

/** Nanoseconds since 1970: the second in 8 bytes, the nanosecond within it in 4. */
export const instant: Primitive<bigint> = {
  size: 12,
  write: (value, view) => {
    if (typeof value !== "bigint") return `expected a bigint of nanoseconds since 1970, got ${typeof value}`
    const nano = ((value % nanosPerSecond) + nanosPerSecond) % nanosPerSecond
    const second = (value - nano) / nanosPerSecond
    if (second < minSecond || second > maxSecond) return `${value} ns since 1970 is out of the range of an instant`
    view.setBigInt64(0, second)
    view.setInt32(8, Number(nano))
    return undefined
  },
  read: (view) => {
    const second = view.getBigInt64(0)
    const nano = view.getInt32(8)
    return second < minSecond || second > maxSecond || nano < 0 || nano > 999_999_999
      ? { problem: `second ${second}, nanosecond ${nano} is no instant` }
      : second * nanosPerSecond + BigInt(nano)
  }
}

const maxYear = 999_999_999

/** Days since 1970 of a date of the Gregorian calendar, counted in eras of 400 years. */
const daysOf = (year: number, month: number, day: number): number => {
  const y = month <= 2 ? year - 1 : year
  const era = Math.floor(y / 400)
  const yearOfEra = y - era * 400
  const dayOfYear = Math.floor((153 * (month + (month > 2 ? -3 : 9)) + 2) / 5) + day - 1
  const dayOfEra = yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear
  return era * 146_097 + dayOfEra - 719_468
}

const dateOf = (days: number): { readonly year: number; readonly month: number; readonly day: number } => {
  const z = days + 719_468
  const era = Math.floor(z / 146_097)
  const dayOfEra = z - era * 146_097
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1460) + Math.floor(dayOfEra / 36_524) - Math.floor(dayOfEra / 146_096)) / 365
  )
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100))
  const shifted = Math.floor((5 * dayOfYear + 2) / 153)
  const month = shifted < 10 ? shifted + 3 : shifted - 9
  return {
    year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0),
    month,
    day: dayOfYear - Math.floor((153 * shifted + 2) / 5) + 1
  }
}

const two = (n: number): string => String(n).padStart(2, "0")

const formatDate = (days: number): string => {
  const { day, month, year } = dateOf(days)
  const digits = String(Math.abs(year)).padStart(4, "0")
  return `${year < 0 ? "-" : year > 9999 ? "+" : ""}${digits}-${two(month)}-${two(day)}`
}

const parseDate = (text: string): number | undefined => {
  const match = /^(\d{4}|[+-]\d{4,9})-(\d\d)-(\d\d)$/.exec(text)
  if (match === null) return undefined
  const [year, month, day] = match.slice(1).map(Number)
  if (month < 1 || month > 12 || day < 1 || day > 31) return undefined
  const days = daysOf(year, month, day)
  // Reject a date such as 30 February, which converts back to a different day.
  return dateOf(days).day === day ? days : undefined
}

const minDay = daysOf(-maxYear, 1, 1)
const maxDay = daysOf(maxYear, 12, 31)
const nanosPerDay = 86_400n * nanosPerSecond

const formatTime = (nanos: bigint): string => {
  const second = Number(nanos / nanosPerSecond)
  const nano = Number(nanos % nanosPerSecond)
  const fraction = nano === 0 ? "" : `.${String(nano).padStart(9, "0").replace(/(000){1,2}$/, "")}`
  return `${two(Math.floor(second / 3600))}:${two(Math.floor(second / 60) % 60)}:${two(second % 60)}${fraction}`
}

const parseTime = (text: string): bigint | undefined => {
  const match = /^(\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?$/.exec(text)
  if (match === null) return undefined
  const [hour, minute, second] = [match[1], match[2], match[3] ?? "0"].map(Number)
  if (hour > 23 || minute > 59 || second > 59) return undefined
  return BigInt(hour * 3600 + minute * 60 + second) * nanosPerSecond + BigInt((match[4] ?? "").padEnd(9, "0"))
}

const badDay = (day: bigint) => ({ problem: `day ${day} since 1970 is out of the range of a date` })
const badTime = (nanos: bigint) => ({ problem: `${nanos} ns is no time of a day` })
const isDay = (day: bigint): boolean => day >= minDay && day <= maxDay
const isTime = (nanos: bigint): boolean => nanos >= 0n && nanos < nanosPerDay

/** Days since 1970 in 8 bytes; `2024-02-29`. */
export const localDate: Primitive<string> = {
  size: 8,
  write: (value, view) => {
    const days = typeof value === "string" ? parseDate(value) : undefined
    return days === undefined
      ? `expected a date like "2024-02-29", got ${shown(value)}`
      : view.setBigInt64(0, BigInt(days)) as undefined
  },
  read: (view) => {
    const day = view.getBigInt64(0)
    return isDay(day) ? formatDate(Number(day)) : badDay(day)
  }
}

/** Nanoseconds of the day in 8 bytes; `10:15:30.123456789`. */
export const localTime: Primitive<string> = {
  size: 8,
  write: (value, view) => {
    const nanos = typeof value === "string" ? parseTime(value) : undefined
    return nanos === undefined
      ? `expected a time like "10:15:30.5", got ${shown(value)}`
      : view.setBigInt64(0, nanos) as undefined
  },
  read: (view) => {
    const nanos = view.getBigInt64(0)
    return isTime(nanos) ? formatTime(nanos) : badTime(nanos)
  }
}

/** The date's 8 bytes, then the time's; `2024-02-29T10:15:30.5`. */
export const localDateTime: Primitive<string> = {
  size: 16,
  write: (value, view) => {
    const [date, time, ...rest] = typeof value === "string" ? value.split("T") : []
    const days = date === undefined ? undefined : parseDate(date)
    const nanos = time === undefined ? undefined : parseTime(time)
    if (days === undefined || nanos === undefined || rest.length > 0) {
      return `expected a date and time like "2024-02-29T10:15:30.5", got ${shown(value)}`
    }
    view.setBigInt64(0, BigInt(days))
    view.setBigInt64(8, nanos)
    return undefined
  },
  read: (view) => {
    const day = view.getBigInt64(0)
    const nanos = view.getBigInt64(8)
    return !isDay(day)
      ? badDay(day)
      : !isTime(nanos)
      ? badTime(nanos)
      : `${formatDate(Number(day))}T${formatTime(nanos)}`
  }
}
