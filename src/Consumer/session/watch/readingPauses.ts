/**
 * Makes the readings that find nothing ever rarer. Delayed, slow and failing messages look like a stall for as long as a service runs, and
 * each reading is a subscription. Mutable, without an Effect runtime. Times are in milliseconds.
 */
import { minuteMillis } from "./minutes.ts"

/** A consumer that expects no chunks looks only once a minute, so shorter pauses would only put off the long ones. */
const firstMillis = { withChunks: 5000, calm: minuteMillis }
const longestMillis = 3_600_000

class Pause {
  private millis = 0
  private until = -Infinity

  isOver(now: number): boolean {
    return now >= this.until
  }

  /** Each pause is twice as long as the one before. */
  begin(now: number): void {
    this.until = now + this.millis
    this.millis = Math.min(2 * this.millis, longestMillis)
  }

  reset(millis: number): void {
    this.millis = millis
    this.until = -Infinity
  }
}

/** Each kind of reading has its own pause, so that a frequent one doesn't keep the others from their turn. */
export class ReadingPauses {
  /** Before a test of whether the broker can deliver the oldest entry at all. */
  readonly probe = new Pause()
  /** Before a reading of the oldest entry. */
  readonly oldest = new Pause()
  /** Before a reading of the later entries. */
  readonly search = new Pause()

  constructor(expectsChunks: boolean) {
    this.reset(expectsChunks)
  }

  reset(expectsChunks: boolean): void {
    const millis = expectsChunks ? firstMillis.withChunks : firstMillis.calm
    this.probe.reset(millis)
    this.oldest.reset(millis)
    this.search.reset(millis)
  }
}
