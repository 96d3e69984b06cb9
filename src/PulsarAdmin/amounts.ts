/**
 * The checks of counts, times and sizes before they go to the admin API. Java reads most of them as 32-bit integers.
 */
import * as ByteSize from "effect/ByteSize"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import type { PulsarError } from "../PulsarError.ts"
import type { Call } from "./admin.ts"
import { invalid } from "./rest.ts"

const maxInt = 0x7fff_ffff

export const countOf = (name: string, value: number, least: number): Call<number> =>
  Number.isInteger(value) && value >= least && value <= maxInt
    ? Effect.succeed(value)
    : invalid(`${name} is ${value}; it must be a whole number from ${least} to ${maxInt}`)

/** Rounds up, so that the broker deletes nothing too early. `endless` is the API's number for an infinite time. */
export const timeOf = Effect.fnUntraced(function*(
  name: string,
  input: Duration.Input,
  unitMillis: number,
  endless: number
): Effect.fn.Return<number, PulsarError> {
  const millis = Option.match(Duration.fromInput(input), { onNone: () => NaN, onSome: Duration.toMillis })
  if (millis === Infinity) return endless
  // Duration reads NaN as zero.
  if (!(millis >= 0 && millis / unitMillis <= maxInt) || Number.isNaN(input)) {
    return yield* invalid(`${name} must be a duration like "7 days", or Duration.infinity`)
  }
  if (typeof input === "number" && input > 0) {
    const unit = unitMillis === 1000 ? "seconds" : "minutes"
    yield* Effect.logWarning(
      `${name} is the bare number ${input}, which means milliseconds, while Pulsar's own tools count ${unit}; ` +
        `write "${input} ${unit}" or "${input} millis"`
    )
  }
  return Math.ceil(millis / unitMillis)
})

/** Rounds up. `Infinity` becomes -1. */
export const sizeOf = (name: string, input: ByteSize.Input, unitBytes = 1): Call<number> =>
  input === Infinity ? Effect.succeed(-1) : Option.match(Option.flatMap(ByteSize.fromInput(input), ByteSize.toNumber), {
    onNone: () => invalid(`${name} must be a number of bytes, or a size like "10 GiB"`),
    onSome: (bytes) => Effect.succeed(Math.ceil(bytes / unitBytes))
  })
