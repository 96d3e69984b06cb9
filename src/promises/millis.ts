/**
 * Replaces Effect's durations in a result.
 */
import * as Duration from "effect/Duration"
import type { MessageId } from "../MessageId.ts"

/** A result of the Effect API, with milliseconds for each duration. */
export type InMillis<A, Millis = number> = A extends Duration.Duration ? Millis
  : A extends MessageId | Uint8Array | Date ? A
  : A extends object ? { [K in keyof A]: InMillis<A[K], Millis> }
  : A

const convert = (value: unknown, hasUnit: boolean): unknown => {
  if (Duration.isDuration(value)) {
    return hasUnit && Duration.isFinite(value) ? `${Duration.toMillis(value)} millis` : Duration.toMillis(value)
  }
  if (Array.isArray(value)) return value.map((part) => convert(part, hasUnit))
  if (value == null || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, convert(part, hasUnit)]))
}

export const inMillis = <A>(result: A, hasUnit = false) => convert(result, hasUnit) as InMillis<A>
