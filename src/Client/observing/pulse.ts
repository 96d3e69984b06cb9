/**
 * A client's clock in whole seconds, for the ages of messages and the warnings of a stalled application.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { isTestClock } from "../../internal/isTestClock.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"

export interface Pulse {
  readonly seconds: number
  /** Called at each tick of `eventLoop.ts`. */
  advance?(millis: number): void
  /** Calls the listener whenever `seconds` reaches a multiple of `interval`, until the scope closes. */
  every(interval: number, listener: () => void): Effect.Effect<unknown, never, Scope.Scope>
}

export const makePulse = (clock: Clock.Clock): Pulse => isTestClock(clock) ? new TestPulse(clock) : new TickedPulse()

/**
 * Reading this pulse costs nothing, and its listeners need no timers of their own. It counts at most a second for each tick, so a
 * frozen process doesn't take its pause for a stalled application.
 */
class TickedPulse implements Pulse {
  seconds = 0
  private millis = 0
  private readonly intervals = new Map<() => void, number>()

  advance(millis: number): void {
    this.millis += Math.min(millis, 1000)
    if (this.millis < 1000) return
    this.millis -= 1000
    this.seconds++
    for (const [listener, interval] of this.intervals) if (this.seconds % interval === 0) listener()
  }

  every(interval: number, listener: () => void) {
    return Effect.acquireRelease(
      Effect.sync(() => this.intervals.set(listener, interval)),
      () => Effect.sync(() => this.intervals.delete(listener))
    )
  }
}

/** A TestClock never freezes, so this pulse reads the clock itself, and needs no ticks. */
class TestPulse implements Pulse {
  private readonly clock: Clock.Clock
  private readonly start: number

  constructor(clock: Clock.Clock) {
    this.clock = clock
    this.start = monotonicMillis(clock)
  }

  private get millis(): number {
    return monotonicMillis(this.clock) - this.start
  }

  get seconds(): number {
    return Math.floor(this.millis / 1000)
  }

  every(interval: number, listener: () => void) {
    const period = 1000 * interval
    const untilDue = Effect.suspend(() => this.clock.sleep(Duration.millis(period - this.millis % period)))
    return Effect.forkScoped(Effect.forever(Effect.map(untilDue, listener), { disableYield: true }))
  }
}
