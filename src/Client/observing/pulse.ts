/**
 * A client's clock in whole seconds, which `eventLoop.ts` advances. Reading it costs nothing, and its listeners need no
 * timers of their own.
 *
 * It counts at most a second for each tick, so a frozen process doesn't take its pause for a stalled application.
 */
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"

export class Pulse {
  seconds = 0
  private millis = 0
  private readonly listeners = new Set<() => void>()

  advance(millis: number): void {
    this.millis += Math.min(millis, 1000)
    if (this.millis < 1000) return
    this.millis -= 1000
    this.seconds++
    for (const listener of this.listeners) listener()
  }

  /** Calls the listener every second, until the scope closes. */
  listen(listener: () => void): Effect.Effect<unknown, never, Scope.Scope> {
    const { listeners } = this
    return Effect.acquireRelease(
      Effect.sync(() => listeners.add(listener)),
      () => Effect.sync(() => listeners.delete(listener))
    )
  }
}
