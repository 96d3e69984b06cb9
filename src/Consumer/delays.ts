/** Reads a delay that the application gives for a message. */
import * as Duration from "effect/Duration"
import * as O from "../options/rules.ts"
import { isTimeAsDelay } from "../Warnings/timeUnit.ts"

/** The delay, rounded up to whole milliseconds. A string says what is wrong. `now` is the time of the wall clock. */
export const delayMillisOf = (given: unknown, name: string, now: number): number | string => {
  const delay = O.read(O.required(O.timeLeft), given, name)
  if (delay._tag === "Failure") return delay.failure
  const millis = wholeMillis(delay.success)
  return isTimeAsDelay(millis, now)
    ? `${name} is a time since 1970, and would delay the message by decades; subtract the present time`
    : millis
}

export const wholeMillis = (duration: Duration.Duration): number => Math.max(0, Math.ceil(Duration.toMillis(duration)))
