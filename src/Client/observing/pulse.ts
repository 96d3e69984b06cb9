/**
 * A client's clock in whole seconds, for the ages of messages and the warnings of a stalled application.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"

export interface Pulse {
  readonly seconds: number
  /** The monitor in `eventLoop.ts` waits for this before each tick. */
  readonly rest?: Effect.Effect<void> | undefined
  /** Called at each tick of that monitor. */
  advance?(millis: number): void
  /** Calls the listener whenever `seconds` reaches a multiple of `interval`, until the scope closes. */
  every(interval: number, listener: () => void): Effect.Effect<unknown, never, Scope.Scope>
}

/** Replaces the `TickedPulse` of a new client. `TestBroker.layer` sets it. */
export const OtherPulse = Context.Reference<Pulse | undefined>("effect-pulsar/Client/OtherPulse", {
  defaultValue: () => undefined
})

/**
 * Reading this pulse costs nothing, and its listeners need no timers of their own. It counts at most a second for each tick, so a
 * frozen process doesn't take its pause for a stalled application.
 */
export class TickedPulse implements Pulse {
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
