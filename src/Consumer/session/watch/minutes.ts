/**
 * The times at which all calm checks of a subscribe look, so that they share one question. Mutable, without an Effect runtime. Times are
 * monotonic, in milliseconds.
 */
export const minuteMillis = 60_000
/** The quick looks after a subscribe end here, and the broker has closed one period of its statistics. */
const firstMillis = 64_000
/** A check measures its pause a moment before its look is planned. */
const slackMillis = 50

export class Minutes {
  /** The earliest minute that has had no look. */
  private pending = Infinity

  begin(subscribedAt: number): void {
    this.pending = subscribedAt + firstMillis
  }

  next(now: number): number {
    return now < this.pending ? this.pending : this.after(now)
  }

  /** Moves a time that is meant to be the next minute exactly there. */
  align(time: number, now: number): number {
    const next = this.next(now)
    return Math.abs(time - next) < slackMillis ? next : time
  }

  /** Returns whether a look at this time is the first of its minute. */
  take(now: number): boolean {
    if (now < this.pending) return false
    this.pending = this.after(now)
    return true
  }

  private after(now: number): number {
    return this.pending + (Math.floor((now - this.pending) / minuteMillis) + 1) * minuteMillis
  }
}
