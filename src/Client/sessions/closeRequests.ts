/**
 * Limits how long one client waits for brokers to confirm that its producers and consumers are closed.
 *
 * The confirmation only frees a name or an Exclusive subscription for an immediate successor. A scope closes its resources
 * one after the other, so with a silent broker the waits would add up to more than a shutdown is given.
 */
import * as Effect from "effect/Effect"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { PulsarError } from "../../PulsarError.ts"

const waitMillis = 5000
/** For how long after an unanswered close the later ones are sent without waiting. */
const hurryMillis = 30_000

export class CloseRequests {
  private hurryUntil = -Infinity
  private leftAt = -Infinity
  private leavingMillis = 0

  /** How long the consumers of the present shutdown have waited for the ends of their chunked messages. */
  spentLeaving(now: number): number {
    return now - this.leftAt < hurryMillis ? this.leavingMillis : 0
  }

  /** Waits that overlap, as those of a consumer's partitions do, count once. */
  onLeft(began: number, now: number): void {
    this.leavingMillis = this.spentLeaving(began) + now - Math.max(began, this.leftAt)
    this.leftAt = now
  }

  /** A client that opens a consumer is not shutting down. */
  onOpened(): void {
    this.leavingMillis = 0
  }

  /** Whether a broker has recently left a close unanswered. */
  isInHurry(now: number): boolean {
    return now < this.hurryUntil
  }

  /**
   * Runs `ask`, which sends a close command and waits for the answer. In a hurry it calls `send` instead. `spentMillis` is how long
   * this close has waited for the broker already.
   */
  close(ask: Effect.Effect<unknown, PulsarError>, send: () => void, spentMillis = 0): Effect.Effect<void> {
    return Effect.clockWith((clock) => {
      if (this.isInHurry(monotonicMillis(clock))) return Effect.sync(send)
      const hurry = Effect.sync(() => void (this.hurryUntil = monotonicMillis(clock) + hurryMillis))
      return ask.pipe(
        Effect.catch(({ reason }) => reason._tag === "TimeoutError" ? hurry : Effect.void),
        Effect.timeoutOrElse({ duration: Math.max(1, waitMillis - spentMillis), orElse: () => hurry }),
        Effect.asVoid
      )
    })
  }
}
