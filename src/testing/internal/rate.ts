/** A rate in a consumer's statistics. A broker computes them once a minute, and names that of the latest period. Times are in milliseconds. */
const periodMillis = 60_000

export class Rate {
  private since: number
  private count = 0
  private perSecond = 0

  /** The first period begins at `now`, and so is shorter than the others. */
  constructor(now: number) {
    this.since = now
  }

  add(count: number, now: number): void {
    this.advance(now)
    this.count += count
  }

  at(now: number): number {
    this.advance(now)
    return this.perSecond
  }

  private advance(now: number): void {
    const end = now - now % periodMillis
    if (end <= this.since) return
    const millis = end - this.since
    this.perSecond = millis > periodMillis ? 0 : 1000 * this.count / millis
    this.since = end
    this.count = 0
  }
}
