/**
 * Timers that many sessions wait on together. Their batches then leave in one socket write, and thousands of producers need no
 * more timers than one.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import { callUserCode } from "../../internal/callUserCode.ts"
import type { RunFork } from "../../internal/runFork.ts"

export class SharedTimer {
  private waiting = new Map<object, () => void>()
  private fiber: Fiber.Fiber<void> | undefined
  private readonly runFork: RunFork
  private readonly wait: Effect.Effect<void>

  constructor(sleep: Effect.Effect<void>, runFork: RunFork) {
    this.runFork = runFork
    this.wait = Effect.map(sleep, () => {
      const due = this.waiting
      this.waiting = new Map()
      for (const f of due.values()) callUserCode(f)
    })
  }

  /** Calls `f` after the timer's delay, or earlier together with a session that already waits. */
  start(session: object, f: () => void): void {
    if (this.waiting.set(session, f).size === 1) this.fiber = this.runFork(this.wait)
  }

  cancel(session: object): void {
    if (this.waiting.delete(session) && this.waiting.size === 0) this.fiber?.interruptUnsafe()
  }
}

/** The timers of a client, by delay. A test can give a producer another clock than its client. */
export class SharedTimers {
  private readonly byClock = new WeakMap<Clock.Clock, Map<number, SharedTimer>>()
  private readonly runFork: RunFork

  constructor(runFork: RunFork) {
    this.runFork = runFork
  }

  of(clock: Clock.Clock, millis: number): SharedTimer {
    const timers = this.byClock.get(clock) ?? new Map<number, SharedTimer>()
    const timer = timers.get(millis) ??
      new SharedTimer(Effect.suspend(() => clock.sleep(Duration.millis(millis))), this.runFork)
    this.byClock.set(clock, timers.set(millis, timer))
    return timer
  }
}
