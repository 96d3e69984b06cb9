/** Ends the pauses of a consumer's failed messages, with one timer for all. */
import type { Timers } from "../timers.ts"

/** The most by which a pause is rounded up, so that the messages of a failed group are due together. */
const roundingMillis = 100

export class Pauses<A> {
  private readonly byDueTime = new Map<number, Set<A>>()
  private readonly timers: Timers
  private readonly onDue: (item: A) => void

  constructor(timers: Timers, onDue: Pauses<A>["onDue"]) {
    this.timers = timers
    this.onDue = onDue
  }

  /** Returns the due time, by which the pause can be cancelled. */
  add(item: A, millis: number): number {
    const step = Math.max(1, Math.min(roundingMillis, Math.floor(millis / 10)))
    const dueAt = millis === 0 ? 0 : Math.ceil((this.timers.now + millis) / step) * step
    this.byDueTime.set(dueAt, (this.byDueTime.get(dueAt) ?? new Set<A>()).add(item))
    this.timers.setAt(this.endDue, dueAt)
    return dueAt
  }

  cancel(item: A, dueAt: number): void {
    this.byDueTime.get(dueAt)?.delete(item)
  }

  private readonly endDue = (now: number): void => {
    const times = [...this.byDueTime.keys()].sort((a, b) => a - b)
    for (const dueAt of times.filter((time) => time <= now)) {
      const items = this.byDueTime.get(dueAt)!
      this.byDueTime.delete(dueAt)
      for (const item of items) this.onDue(item)
    }
    this.timers.setAt(this.endDue, times.find((time) => time > now))
  }
}
