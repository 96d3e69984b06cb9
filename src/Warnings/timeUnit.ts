/**
 * Recognises a time since 1970 that was given in another unit than milliseconds. Pure.
 */

/** In seconds these are the years 2001 to 2286, and in milliseconds the first months of 1970. */
const firstSeconds = 1e9
const lastSeconds = 1e10
/** In milliseconds this is after the year 5000. */
const firstMicros = 1e14
/** The end of `Date`'s range. A program that names it or more means "never". */
const lastDate = 8.64e15

/** Whether the time is implausible in milliseconds. */
export const isInOtherUnit = (millis: number): boolean =>
  (millis >= firstSeconds && millis < lastSeconds) || (millis >= firstMicros && millis < lastDate)

/** The warning for such a time. There is none if a TestClock has itself reached those months of 1970. */
export const timeUnitText = (name: string, millis: number, now: number): string | undefined => {
  if (!isInOtherUnit(millis)) return undefined
  if (millis >= firstMicros) {
    return `${name} looks like microseconds, and as milliseconds means a time after the year 5000; ` +
      "divide it by 1000, or pass a Date"
  }
  return now >= firstSeconds && now < lastSeconds
    ? undefined
    : `${name} looks like seconds, and as milliseconds means a time in 1970; multiply it by 1000`
}

const year = 365 * 24 * 3600 * 1000

/** The warning for a delivery time that comes from a mix-up of `deliverAt` and `deliverAfter`. It needs a real clock. */
export const mixUpText = (deliverAt: number, now: number): string | undefined => {
  if (now < 30 * year) return undefined
  if (deliverAt > 0 && deliverAt < firstSeconds) {
    return "deliverAt looks like a delay, and means a time in 1970, so the message is delivered at once; use deliverAfter"
  }
  return Math.abs(deliverAt - 2 * now) < year
    ? "deliverAfter looks like a time, and delays the message by decades; use deliverAt"
    : undefined
}
