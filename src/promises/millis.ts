/**
 * Replaces Effect's durations in a result.
 */
import * as Duration from "effect/Duration"
import type { MessageId } from "../MessageId.ts"

/** A result of the Effect API, with milliseconds for each duration. */
export type InMillis<A> = A extends Duration.Duration ? number
  : A extends MessageId | Uint8Array | Date ? A
  : A extends object ? { [K in keyof A]: InMillis<A[K]> }
  : A

const convert = (value: unknown): unknown => {
  if (Duration.isDuration(value)) return Duration.toMillis(value)
  if (Array.isArray(value)) return value.map(convert)
  if (value == null || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, convert(part)]))
}

export const inMillis = <A>(result: A) => convert(result) as InMillis<A>
