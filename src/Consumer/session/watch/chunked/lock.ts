/**
 * A name that only one consumer of the subscription has at a time. It is a temporary Exclusive subscription, so it ends with its process.
 * When a peer tries to take it, the broker pings the holder, and closes that one's connection unless it answers within five seconds.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../../Client/connection/connection.ts"
import { isTopicFull } from "../../../../Client/connection/serverError.ts"
import { type Asker, type Place, subscribeTemporarily } from "../../../../Client/inquiry/temporarySubscription.ts"
import { untilFull } from "../../../../Client/inquiry/topicLimits.ts"
import { Completion } from "../../../../internal/completion.ts"
import type { EntryId } from "../../../../MessageId.ts"
import type { StoredChunks } from "../../chunks/storedChunks.ts"
import { SessionComponent } from "../../sessionComponent.ts"

export type Attempt = "locked" | "busy" | "unknown"

interface Deps {
  /** The lock ends when the broker refuses one of these readings, or the topic is full. Others may then need to subscribe. */
  readonly yieldsTo?: StoredChunks
}

export class Lock extends SessionComponent<Deps> {
  private held: { readonly acknowledgeUpTo: (entry: EntryId) => void } | undefined
  private unlocked = new Completion()

  get isHeld(): boolean {
    return this.held !== undefined
  }

  /** Tries to get the lock, until `unlock`. */
  take(connection: Connection, place: Place): Effect.Effect<Attempt> {
    if (this.isHeld) return Effect.succeed("locked")
    const { deps: { subscription, timers, yieldsTo }, unlocked } = this
    const asker = subscription.askerOn(connection)
    const answer = new Completion<Attempt>()
    const say = (attempt: Attempt) => answer.resolve(Effect.succeed(attempt))
    const onLost = () => unlocked.isDone || this.unlock()
    timers.runUntilStopped(
      Effect.scoped(Effect.matchEffect(subscribeTemporarily(asker, place, { onLost }), {
        onFailure: ({ error }) =>
          Effect.sync(() => say(error.reason._tag === "BusyError" && !isTopicFull(error) ? "busy" : "unknown")),
        onSuccess: (held) => {
          if (!unlocked.isDone) this.held = held
          say(unlocked.isDone ? "busy" : "locked")
          return yieldsTo === undefined
            ? unlocked.await
            : Effect.raceFirst(unlocked.await, this.makeWay(yieldsTo, asker))
        }
      }))
    )
    // The yield lets the lock begin its wait, so that an `unlock` closes its subscription before the caller opens another.
    return Effect.tap(answer.await, Effect.yieldNow)
  }

  private makeWay(stored: StoredChunks, asker: Asker): Effect.Effect<void> {
    const full = Effect.map(untilFull(asker), () => stored.onNearLimit())
    return Effect.map(Effect.raceFirst(stored.refusal.await, full), () => this.unlock())
  }

  /** Keeps a lasting lock from showing a backlog in the broker's statistics. */
  keepUp(last: EntryId): void {
    this.held?.acknowledgeUpTo(last)
  }

  /** It also gives up an attempt that is on its way. */
  unlock(): void {
    const { unlocked } = this
    this.held = undefined
    this.unlocked = new Completion()
    unlocked.resolve(Effect.void)
  }
}
