/**
 * Recognises a time since 1970 that was given in another unit than milliseconds, or that lies in the future. Pure.
 */

/** In seconds these are the years 2001 to 2286, and in milliseconds the first months of 1970. */
const firstSeconds = 1e9
const lastSeconds = 1e10
/** The end of `Date`'s range. A program that names it, or the largest number of some type, means "never". */
const lastDate = 8.64e15

const year = 365 * 24 * 3600 * 1000

/** A TestClock begins in 1970, where small times are right. */
const isReal = (now: number): boolean => now >= 30 * year

/** The text for a time that can't be meant as milliseconds. */
export const timeUnitText = (name: string, millis: number, now: number): string | undefined => {
  if (millis >= firstSeconds && millis < lastSeconds && isReal(now)) {
    return `${name} looks like seconds, and as milliseconds means a time in 1970; multiply it by 1000`
  }
  const [unit, divisor] = millis >= 1e15 && millis < lastDate
    ? ["microseconds", 1e3]
    : millis >= 1e18 && millis < 4e18
    ? ["nanoseconds", 1e6]
    : []
  return unit &&
    `${name} looks like ${unit}, and as milliseconds means a time after the year 30000; divide it by ${divisor}`
}

/** Whether no message can have this publish time yet. The clock that the time came from may be a minute ahead. */
export const isFuture = (millis: number, now: number): boolean => isReal(now) && millis > now + 60_000

/** The text for moving a subscription to such a time, which would drop its backlog. */
export const futureText = (millis: number): string =>
  `${new Date(millis).toJSON() ?? millis} is in the future; check the clock, or give "latest" to pass over all messages`

/** A delivery time with the same effect, which no producer refuses. It is for a stored message, whose sender can't be told. */
export const sendableTime = (millis: number, now: number): number =>
  deliveryTimeText(millis, now) === undefined ? millis : millis < now ? 0 : lastDate

export const isTimeAsDelay = (delay: number, now: number): boolean => isReal(now) && Math.abs(delay - now) < year

/** Whether a time lies in the first days of 1970, as a duration in its place would. 0 is a common way to say "the beginning". */
export const isDelayAsTime = (millis: number, now: number): boolean =>
  isReal(now) && millis > 0 && millis < firstSeconds

/** The text for a `deliverAt` that can't be meant as it stands. */
export const deliveryTimeText = (millis: number, now: number): string | undefined =>
  isDelayAsTime(millis, now)
    ? "deliverAt looks like a delay, and means a time in 1970, which would deliver the message at once; use deliverAfter"
    : timeUnitText("deliverAt", millis, now)

/** The text for a position that can't be meant as it stands. `millis` is its time. */
export const positionTimeText = (position: unknown, millis: number, now: number): string | undefined =>
  typeof position === "number" && isDelayAsTime(millis, now)
    ? `the position looks like a duration, and means a time in 1970; write { ago: "${millis} millis" }, or "earliest"`
    : timeUnitText("the position", millis, now)
