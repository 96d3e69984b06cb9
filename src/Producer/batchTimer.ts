/**
 * The timer that ends the open batches of a producer. All partitions share it, so their batches leave in one socket write.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import type { RunFork } from "../internal/runFork.ts"

export class BatchTimer {
  private waiting = new Map<object, () => void>()
  private fiber: Fiber.Fiber<void> | undefined
  private readonly runFork: RunFork
  private readonly wait: Effect.Effect<void>

  constructor(maxDelay: Duration.Input, runFork: RunFork) {
    this.runFork = runFork
    this.wait = Effect.map(Effect.sleep(maxDelay), () => {
      const due = this.waiting
      this.waiting = new Map()
      for (const f of due.values()) f()
    })
  }

  /** Calls `f` after `maxDelay`, or earlier together with a partition that already waits. */
  start(partition: object, f: () => void): void {
    if (this.waiting.set(partition, f).size === 1) this.fiber = this.runFork(this.wait)
  }

  cancel(partition: object): void {
    if (this.waiting.delete(partition) && this.waiting.size === 0) this.fiber?.interruptUnsafe()
  }
}
