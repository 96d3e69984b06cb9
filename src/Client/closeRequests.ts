/**
 * Limits how long one client waits for brokers to confirm that its producers and consumers are closed.
 *
 * The confirmation only frees a name or an Exclusive subscription for an immediate successor. A scope closes its resources
 * one after the other, so with a silent broker the waits would add up to more than a shutdown is given.
 */
import * as Effect from "effect/Effect"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import type { PulsarError } from "../PulsarError.ts"

const waitMillis = 5000
/** For how long after an unanswered close the later ones are sent without waiting. */
const hurryMillis = 30_000

export class CloseRequests {
  private hurryUntil = -Infinity

  /** Runs `ask`, which sends a close command and waits for the answer. In a hurry it calls `send` instead. */
  close(ask: Effect.Effect<unknown, PulsarError>, send: () => void): Effect.Effect<void> {
    return Effect.clockWith((clock) => {
      if (monotonicMillis(clock) < this.hurryUntil) return Effect.sync(send)
      const hurry = Effect.sync(() => void (this.hurryUntil = monotonicMillis(clock) + hurryMillis))
      return ask.pipe(
        Effect.catch(({ reason }) => reason._tag === "TimeoutError" ? hurry : Effect.void),
        Effect.timeoutOrElse({ duration: waitMillis, orElse: () => hurry }),
        Effect.asVoid
      )
    })
  }
}
