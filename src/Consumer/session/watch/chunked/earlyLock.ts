/**
 * Lets messages that were withheld together share one grace. The grace is the time that a holder needs to notice that its message is the
 * oldest, and to take the lock `held`. So a consumer that finds the oldest message without a holder expects rescues, and becomes *alert*:
 * it takes that lock for its own earliest chunked message ahead of time, and moves it on at once.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../../Client/connection/connection.ts"
import { hasRoomFor } from "../../../../Client/inquiry/topicLimits.ts"
import { comparePositions, type EntryId } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { CheckDeps } from "../check.ts"
import { placeOfHolder } from "./holderLock.ts"
import { Lock } from "./lock.ts"
import type { Standstill } from "./standstill.ts"

interface Deps {
  /** The first chunk of the earliest message that is on its way to a handler of this consumer, or is with one. */
  readonly earliest: () => EntryId | undefined
  readonly standstill: () => Standstill | undefined
}

interface Alert {
  readonly standstill: Standstill
  /** The topic's last entry during that standstill. No later message can share its grace. */
  upTo: EntryId
  /** The latest message that this consumer has tried to show, and how many later ones may follow. */
  furthest: EntryId
  movesLeft: number
  /** Whether the topic has had the places for a rescue beside this lock. */
  hasRoom: boolean
}

const isSame = (a: EntryId | undefined, b: EntryId | undefined): boolean =>
  a !== undefined && b !== undefined && comparePositions(a, b) === 0

export class EarlyLock extends SessionComponent<CheckDeps & Deps> {
  private readonly lock = new Lock(this.deps, { yieldsTo: this.deps.stored })
  private alert: Alert | undefined
  /** The message whose lock this consumer has, or is taking. */
  private shown: { readonly head: EntryId; isTaking: boolean } | undefined

  shows(head: EntryId | undefined): boolean {
    return isSame(this.shown?.head, head) && (this.shown!.isTaking || this.lock.isHeld)
  }

  onLook(standstill: Standstill, connection: Connection, last: EntryId): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      if (this.alert?.standstill === standstill) this.alert.upTo = last
      else if (yield* standstill.mayNeedRescue(connection)) {
        const { maxEarlyLocks: movesLeft } = Limits.holder
        this.alert = { standstill, upTo: last, furthest: standstill.mark, movesLeft, hasRoom: false }
      }
      this.lock.keepUp(last)
      this.follow()
    })
  }

  onMark(mark: EntryId): void {
    if (this.alert !== undefined && !isBefore(mark, this.alert.upTo)) this.alert = undefined
    this.onChange()
  }

  /** Called when this consumer's earliest message may have changed. */
  onChange(): void {
    if ((this.alert ?? this.shown) !== undefined) this.deps.timers.startIn(this.follow, Limits.holder.followMillis)
  }

  private readonly follow = (): void => {
    const { alert, deps: { earliest, standstill, subscription: { connection }, timers }, lock } = this
    const head = alert && earliest()
    if (this.shows(head)) return
    lock.unlock()
    this.shown = undefined
    if (alert === undefined || head === undefined || connection === undefined) return
    if (isBefore(alert.upTo, head) || standstill()?.holder.shows(head) === true) return
    if (isBefore(alert.furthest, head)) {
      if (alert.movesLeft === 0) return
      alert.movesLeft--
      alert.furthest = head
    }
    const shown = { head, isTaking: true }
    this.shown = shown
    timers.runUntilStopped(Effect.gen({ self: this }, function*() {
      const attempt = yield* lock.take(connection, placeOfHolder(head))
      if (attempt === "locked" && !alert.hasRoom) {
        alert.hasRoom = yield* this.hasRoom(connection)
        if (!alert.hasRoom && this.shown === shown) lock.unlock()
      }
      shown.isTaking = false
    }))
  }

  /**
   * Whether the topic has two more places, which a rescue needs. A rescuer that asks this while it has its own lock learns whether
   * a holder would have kept an early one.
   */
  hasRoom(connection: Connection): Effect.Effect<boolean> {
    return Effect.orElseSucceed(hasRoomFor(2, this.deps.subscription.askerOn(connection)), () => false)
  }
}
