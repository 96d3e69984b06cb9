/** Knows whether a transaction waits for its cluster. A handler that times out meanwhile is not to blame, as with a send that waits. */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { askedNow, type Target } from "../internal/callersSends.ts"

export class ClusterWaits implements Target {
  readonly server: object
  private readonly clock: Clock.Clock
  private readonly waits = new Set<Target>()

  constructor(client: object, clock: Clock.Clock) {
    this.server = client
    this.clock = clock
  }

  get awaitsServer(): boolean {
    return this.waits.values().some(({ awaitsServer }) => awaitsServer)
  }

  /** Counts a request until its answer. An interrupted one stays, because a time limit ends it just before the call fails. */
  during<A, E, R>(request: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> {
    return this.count(request, Exit.hasInterrupts)
  }

  /** Counts a commit or an abort. A slow one stays, because it can't be interrupted, and so a time-out shows only after its answer. */
  duringEnd<A, E, R>(end: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> {
    return this.count(end, (_, wait) => wait.awaitsServer)
  }

  private count<A, E, R>(step: Effect.Effect<A, E, R>, stays: (exit: Exit.Exit<A, E>, wait: Target) => boolean) {
    return Effect.suspend(() => {
      const wait = askedNow(this.clock)
      this.waits.add(wait)
      return Effect.onExit(step, (exit) => Effect.sync(() => void (stays(exit, wait) || this.waits.delete(wait))))
    })
  }
}
