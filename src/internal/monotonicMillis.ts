/** The clock for measuring durations and deadlines. */
import type * as Clock from "effect/Clock"

/** Milliseconds that only grow, whatever happens to the wall clock. */
export const monotonicMillis = (clock: Clock.Clock): number => Number(clock.monotonicTimeNanosUnsafe() / 1_000_000n)
