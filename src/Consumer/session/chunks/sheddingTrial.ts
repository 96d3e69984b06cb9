/**
 * Finds out whether the broker lets a session read an entry again, before a waiting message gives up its bytes. If that showed only at
 * the message's turn, the message would need a redelivery, which takes time and uses an attempt.
 */
import * as Effect from "effect/Effect"
import type { DeliveredEntry } from "../../messages/deliveredEntry.ts"
import type { Timers } from "../../timers.ts"
import * as Limits from "./limits.ts"
import type { StoredChunks } from "./storedChunks.ts"

type TrialState = "passed" | "failed" | "running"

export class SheddingTrial {
  private state: TrialState = "failed"
  private validUntil = -Infinity
  private readonly stored: StoredChunks
  private readonly timers: Timers

  constructor(stored: StoredChunks, timers: Timers) {
    this.stored = stored
    this.timers = timers
  }

  /** Without a recent result, it begins a trial with this message's first entry, and calls `onEnded` after that. */
  ask({ entries: [entry], metadata: [metadata] }: DeliveredEntry, onEnded: () => void): TrialState {
    const { stored, timers } = this
    if (this.state === "running" || timers.now < this.validUntil) return this.state
    this.state = "running"
    const reading = stored.read([{ entry, metadata, size: 0 }], 1, () => Effect.succeed(true))
    timers.runUntilStopped(Effect.map(Effect.andThen(Effect.yieldNow, reading), (hasPassed) => {
      this.state = hasPassed ? "passed" : "failed"
      this.validUntil = timers.now + Limits.slow.trialMillis
      onEnded()
    }))
    return this.state
  }
}
