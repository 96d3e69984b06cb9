/** A name that only one consumer of the subscription has at a time. It is a temporary Exclusive subscription, so it ends with its process. */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import { isTopicFull } from "../../../Client/connection/serverError.ts"
import { type Place, subscribeTemporarily } from "../../../Client/inquiry/temporarySubscription.ts"
import { Completion } from "../../../internal/completion.ts"
import type { StoredChunks } from "../chunks/storedChunks.ts"
import { SessionComponent } from "../sessionComponent.ts"

export type Attempt = "locked" | "busy" | "unknown"

interface Deps {
  /** The lock ends when the broker refuses one of these readings, because a topic's limits may have no room for both. */
  readonly yieldsTo?: StoredChunks
}

export class Lock extends SessionComponent<Deps> {
  isHeld = false
  private unlocked = new Completion()

  /** Tries to get the lock, until `unlock`. */
  take(connection: Connection, place: Place): Effect.Effect<Attempt> {
    if (this.isHeld) return Effect.succeed("locked")
    const { deps: { subscription, timers, yieldsTo }, unlocked } = this
    const answer = new Completion<Attempt>()
    const say = (attempt: Attempt) => answer.resolve(Effect.succeed(attempt))
    timers.runUntilStopped(
      Effect.scoped(Effect.matchEffect(subscribeTemporarily(subscription.askerOn(connection), place), {
        onFailure: ({ error }) =>
          Effect.sync(() => say(error.reason._tag === "BusyError" && !isTopicFull(error) ? "busy" : "unknown")),
        onSuccess: () => {
          this.isHeld ||= !unlocked.isDone
          say(unlocked.isDone ? "busy" : "locked")
          return Effect.raceFirst(
            unlocked.await,
            Effect.map(yieldsTo?.refusal.await ?? Effect.never, () => this.unlock())
          )
        }
      }))
    )
    return answer.await
  }

  /** It also gives up an attempt that is on its way. */
  unlock(): void {
    const { unlocked } = this
    this.isHeld = false
    this.unlocked = new Completion()
    unlocked.resolve(Effect.void)
  }
}
