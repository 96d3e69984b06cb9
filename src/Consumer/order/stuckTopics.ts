/** Knows the partitions that a pile-up has stopped, and the topics that a handler has paused, so that metrics can count and name them. */
import type { Timers } from "../timers.ts"

export type Reason = "full" | "paused"

/** How often those that go on again are forgotten. */
const sweepMillis = 10_000

interface Stuck {
  readonly reason: Reason
  readonly isStill: () => boolean
  readonly forget: (() => void) | undefined
}

export class StuckTopics {
  /** Exports a series for one topic, until the result is called. */
  onNamed: ((topic: string, reason: Reason, isStill: () => boolean) => () => void) | undefined
  private readonly all = new Map<object, Stuck>()
  private readonly timers: Timers

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** `subject` stands for the partition or the pause. */
  note(subject: object, topic: string, reason: Reason, isStill: () => boolean): void {
    if (this.all.has(subject)) return
    this.all.set(subject, { reason, isStill, forget: this.onNamed?.(topic, reason, isStill) })
    this.timers.startIn(this.sweep, sweepMillis)
  }

  count(reason: Reason): number {
    return this.all.values().reduce((sum, stuck) => sum + Number(stuck.reason === reason && stuck.isStill()), 0)
  }

  private readonly sweep = (): void => {
    for (const [subject, { forget, isStill }] of this.all) {
      if (isStill()) continue
      this.all.delete(subject)
      forget?.()
    }
    if (this.all.size > 0) this.timers.startIn(this.sweep, sweepMillis)
  }

  close(): void {
    for (const { forget } of this.all.values()) forget?.()
    this.all.clear()
    this.onNamed = undefined
  }
}
