/**
 * The checks of counts, times and sizes before they go to the admin API. Java reads most of them as 32-bit integers.
 */
import type * as ByteSize from "effect/ByteSize"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as O from "../options/rules.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { Call } from "./admin.ts"
import { invalid } from "./rest.ts"

const maxInt = 0x7fff_ffff

export const countOf = (name: string, value: number, least: number): Call<number> =>
  Effect.catch(Effect.fromResult(O.read(O.required(O.integer(least, maxInt)), value, name)), invalid)

/** Refuses a number that this package would read in one unit, and Pulsar's own tools in another. */
export const requireUnit = (name: string, input: unknown, theirs: string, ours: string): Call =>
  typeof input === "number" && input > 0 && input < Infinity
    ? invalid(
      `${name} is ${input} without a unit; write "${input} ${theirs}" as Pulsar's tools count, or "${input} ${ours}"`
    )
    : Effect.void

/**
 * Converts a time to whole units of the admin API. It rounds up, so that the broker deletes nothing too early. `endless`
 * is the API's number for an infinite time.
 */
export const timeOf = Effect.fnUntraced(function*(
  name: string,
  input: Duration.Input,
  unitMillis: number,
  endless: number
): Effect.fn.Return<number, PulsarError> {
  yield* requireUnit(
    name,
    typeof input === "bigint" ? Number(input) : input,
    unitMillis === 1000 ? "seconds" : "minutes",
    "millis"
  )
  const fits = (millis: number) => millis === Infinity || (millis >= 0 && millis / unitMillis <= maxInt)
  const time = O.read(O.required(O.durationWhere("Duration.infinity or a duration of 0 or more", fits)), input, name)
  if (time._tag === "Failure") return yield* invalid(time.failure)
  const millis = Duration.toMillis(time.success)
  return millis === Infinity ? endless : Math.ceil(millis / unitMillis)
})

/** Converts a size to whole units of the admin API, rounded up. `Infinity` becomes -1. */
export const sizeOf = (name: string, input: ByteSize.Input, unitBytes = 1): Call<number> =>
  input === Infinity ? Effect.succeed(-1) : Result.match(O.read(O.required(O.byteSize(0)), input, name), {
    onFailure: invalid,
    onSuccess: (bytes) => Effect.succeed(Math.ceil(bytes / unitBytes))
  })
