/**
 * Tells a slow consumer from a killed one during a standstill. The broker doesn't say who holds a message. So the consumer that holds the
 * oldest one takes a lock with that message's name, and its peers try whether the name is free.
 */
import * as Effect from "effect/Effect"
import * as Random from "effect/Random"
import type { Connection } from "../../../../Client/connection/connection.ts"
import { lockOf, type Place } from "../../../../Client/inquiry/temporarySubscription.ts"
import { hasRoomFor } from "../../../../Client/inquiry/topicLimits.ts"
import { type EntryId, keyOf } from "../../../../MessageId.ts"
import * as Limits from "../../chunks/limits.ts"
import type { StoredChunks } from "../../chunks/storedChunks.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import { type Attempt, Lock } from "./lock.ts"

/** Consumers of later versions must understand this name. */
export const placeOfHolder = (head: EntryId) => lockOf("held", keyOf(head))

/** The latest answer about the peers, when it came, and since when it has been the same. */
interface Asked {
  readonly answer: "held" | "free" | "unknown"
  readonly at: number
  readonly since: number
}

const goodUntil = ({ answer, at, since }: Asked): number => {
  const { askAgainMillis, maxBackoffMillis } = Limits.holder
  return at + Math.max(askAgainMillis[answer], answer === "unknown" ? Math.min(at - since, maxBackoffMillis) : 0)
}

export class HolderLock extends SessionComponent<{ readonly stored: StoredChunks; readonly since: number }> {
  private readonly lock = new Lock(this.deps, { yieldsTo: this.deps.stored })
  /** The first chunk of the oldest message, if this consumer had it at the latest look, or just before. */
  own: EntryId | undefined
  /** The same since the latest look. Otherwise a message that goes from one failing handler to the next would seem free. */
  private held: EntryId | undefined
  /** Whether any consumer is known to have held the message during this standstill. */
  wasHeld = false
  private asked: Asked | undefined
  /** Whether this consumer has the lock, or is taking it. */
  private isShowing = false

  /** The lock is missing for a moment when its message goes to another consumer. */
  get isShownByPeer(): boolean {
    return this.wasHeld && this.asked !== undefined && !this.isUnknown && this.freeMillis < Limits.holder.graceMillis
  }

  /** Whether the broker has not allowed the trial, or the topic's limits allow no rescue. */
  get isUnknown(): boolean {
    return this.asked?.answer === "unknown"
  }

  /** For how long no consumer has shown the message. */
  get freeMillis(): number {
    return this.asked?.answer === "free" ? this.asked.at - this.asked.since : 0
  }

  isOwn(head: EntryId): boolean {
    return this.own !== undefined && keyOf(this.own) === keyOf(head)
  }

  shows(head: EntryId): boolean {
    return this.isOwn(head) && this.isShowing
  }

  forgetAnswer(): void {
    this.asked = undefined
  }

  onHeld(head: EntryId): void {
    this.held = head
    this.wasHeld = true
  }

  /** Takes or releases this consumer's lock, at each look. With a backoff, a peer could find the topic no longer full, and rescue the message. */
  show(connection: Connection, last: EntryId, isShownEarly: (head: EntryId) => boolean): Effect.Effect<unknown> {
    const { deps: { since, timers }, held: own, lock } = this
    this.own = own
    this.held = undefined
    this.isShowing = own !== undefined && !isShownEarly(own) && timers.now - since >= Limits.holder.showAfterMillis
    if (own === undefined || !this.isShowing) return Effect.sync(() => lock.unlock())
    if (lock.isHeld) return Effect.sync(() => lock.keepUp(last))
    return this.takeUnlessLast(lock, connection, placeOfHolder(own))
  }

  /** Whether the latest answer is that no consumer shows the message. */
  get isFree(): boolean {
    return this.asked?.answer === "free"
  }

  get hasAsked(): boolean {
    return this.asked !== undefined
  }

  /** `hasPlace` says that this consumer has another lock, which would make way for a rescue. */
  ask(connection: Connection, head: EntryId, hasPlace: boolean): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      const { asked, deps: { timers } } = this
      if (asked !== undefined && timers.now < goodUntil(asked)) return
      const trial = new Lock(this.deps, {})
      // The broker refuses another type at once. For the lock's own type it would ping the holder, and cut a busy one off.
      const place = { ...placeOfHolder(head), isShared: true }
      const tryName = Effect.ensuring(
        Effect.suspend(() => hasPlace ? trial.take(connection, place) : this.takeUnlessLast(trial, connection, place)),
        Effect.sync(() => trial.unlock())
      )
      let attempt = yield* tryName
      // Another consumer's trial can fill the topic for a moment.
      if (attempt !== "locked" && asked?.answer !== "held") {
        attempt = yield* Effect.delay(tryName, yield* Random.nextIntBetween(100, Limits.maxSpreadMillis))
      }
      const answer = attempt === "locked" ? "free" : attempt === "busy" ? "held" : attempt
      this.wasHeld ||= answer === "held"
      this.asked = { answer, at: timers.now, since: asked?.answer === answer ? asked.since : timers.now }
    })
  }

  /** A rescue needs two subscriptions. So the last one that a topic allows is of no use for this lock, and stays free for the application. */
  private takeUnlessLast(lock: Lock, connection: Connection, place: Place): Effect.Effect<Attempt> {
    return Effect.gen({ self: this }, function*() {
      const attempt = yield* lock.take(connection, place)
      const hasRoom = Effect.orElseSucceed(hasRoomFor(1, this.deps.subscription.askerOn(connection)), () => false)
      if (attempt !== "locked" || (yield* hasRoom)) return attempt
      lock.unlock()
      return "unknown"
    })
  }

  end(): void {
    this.lock.unlock()
  }
}
