/**
 * Exponential backoff between attempts, by default from 100 ms to 10 s. Jitter keeps clients that lost the same broker
 * from reconnecting in step. The caller supplies the random number.
 */

/** The bounds of a backoff, in milliseconds. */
export interface Backoff {
  readonly initialMillis: number
  readonly maxMillis: number
}

export const defaults: Backoff = { initialMillis: 100, maxMillis: 10_000 }

/**
 * The delay before a retry (`attempt` 0 is the first). `random`, in [0, 1), varies it from 80 to 120 % of the
 * exponential value.
 */
export const delayMillis = (backoff: Backoff, attempt: number, random: number): number => {
  const step = Math.min(backoff.maxMillis, backoff.initialMillis * 2 ** Math.min(attempt, 30))
  return Math.round(step * (0.8 + 0.4 * random))
}
