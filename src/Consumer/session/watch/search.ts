/** Gathers the facts about a stall of a Shared subscription that its oldest message doesn't explain, as when that one is delayed. */
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { lockOf } from "../../../Client/inquiry/temporarySubscription.ts"
import { hasRoomFor } from "../../../Client/inquiry/topicLimits.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import * as Limits from "../chunks/limits.ts"
import type { StoredChunks } from "../chunks/storedChunks.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Watching } from "./check.ts"
import { Lock } from "./lock.ts"
import type { Received } from "./received.ts"
import type { Scene, Standstill } from "./standstill.ts"
import type { Backlog, Searched } from "./verdicts.ts"

interface Deps {
  readonly watch: Watching
  readonly stored: StoredChunks
  readonly received: Received
}

/** The entries of the oldest message, if another consumer shows that it holds them. */
const shownByPeer = ({ holder, reading }: Standstill): number =>
  holder.isShownByPeer ? reading.oldest!.head.numChunksFromMsg : 0

export class Search extends SessionComponent<Deps> {
  /** The furthest entry that has arrived, and the look that first saw it. Redeliveries go on during a stall, so they don't count. */
  private newest: { readonly entry: EntryId | undefined; readonly at: number } | undefined
  /** No chunk lies between the mark-delete position and here. So a topic without chunks is searched once, however often it stands still. */
  private plain: { readonly until: EntryId; readonly movedAt: number } | undefined
  /** One consumer searches at a time. It keeps the lock while the backlog has a part of `plain`, so that no peer reads that again. */
  readonly lock = new Lock(this.deps, { yieldsTo: this.deps.stored })
  /** It also keeps the lock through a standstill at a slow handler, which is the normal state of a pool with long jobs. */
  private atSlowHandler: Standstill | undefined
  /** It keeps none on a topic near its limits, where the lock could keep a consumer out. Undefined before the first search. */
  private mayKeepLock: boolean | undefined
  private leftToPeerUntil = -Infinity

  onLook(mark: EntryId, last: EntryId): void {
    const { deps: { timers, watch: { furthest } }, newest } = this
    if (newest === undefined || (furthest !== undefined && furthest !== newest.entry)) {
      this.newest = { entry: furthest, at: timers.now }
    }
    if (isBefore(mark, this.plainUntil ?? mark) || this.atSlowHandler?.isOver === false) this.lock.keepUp(last)
    else this.lock.unlock()
  }

  private get plainUntil(): EntryId | undefined {
    return this.plain?.movedAt === this.deps.position.movedAt ? this.plain.until : undefined
  }

  isStarved({ since }: Standstill): boolean {
    return this.deps.timers.now - Math.max(since, this.newest!.at) >= Limits.stalledMillis
  }

  backlogOf({ last, standstill, view }: Scene): Backlog {
    return {
      ...view,
      ofOldest: Math.max(standstill.reading.oldest?.found.length ?? 0, shownByPeer(standstill)),
      isBehind: isBefore(this.deps.watch.furthest ?? standstill.mark, last),
      isStarved: this.isStarved(standstill)
    }
  }

  /** Reads on past the oldest message, unless a peer does. */
  run(scene: Scene): Answer<void> {
    const { deps: { position: { movedAt }, subscription, timers }, lock } = this
    const { connection, last, standstill, standstill: { reading } } = scene
    return Effect.gen({ self: this }, function*() {
      if (reading.isPlain) reading.skipTo(this.plainUntil)
      if (!isBefore(reading.reached, last) || standstill.isSearchSpent) return
      if (!standstill.knowsOfChunks && timers.now < this.leftToPeerUntil) return
      if ((yield* lock.take(connection, lockOf("search", ""))) === "busy") {
        return void (this.leftToPeerUntil = timers.now + Limits.peerSearchMillis)
      }
      const hasRoom = hasRoomFor(Limits.sparePlaces, subscription.askerOn(connection))
      if (lock.isHeld) this.mayKeepLock ??= yield* Effect.orElseSucceed(hasRoom, () => undefined)
      const until = timers.now + Limits.plainSearchMillis
      yield* standstill.read(
        scene,
        () => !standstill.isSearchSpent && (standstill.knowsOfChunks || timers.now < until),
        true
      )
    }).pipe(Effect.ensuring(Effect.sync(() => {
      this.atSlowHandler = standstill.isAtSlowHandler ? standstill : undefined
      if (reading.isPlain) this.plain = { until: reading.reached, movedAt }
      if (this.mayKeepLock !== true || !(reading.isPlain || this.atSlowHandler)) lock.unlock()
    })))
  }

  resultOf(scene: Scene, wallTime: number): Searched {
    const { connection, last, standstill, view } = scene
    const { received, stored } = this.deps
    const { isSearchSpent, reading, rescue } = standstill
    const later = BrokerVersion.strandsChunks(connection.serverVersion) ? reading.laterWhole : []
    const { laterWhole, oldest } = reading
    const isSlow = oldest?.isWhole === true && oldest.sinceDue(wallTime) >= 0
    const reach = !isBefore(reading.reached, last) ? "topicEnd" : isSearchSpent ? "limit" : "midway"
    return {
      elsewhere: view.backlog - view.unacknowledged - shownByPeer(standstill),
      waiting: reading.waitingEntries(wallTime),
      withHandlers: isSlow ? laterWhole.reduce((sum, { entries }) => sum + entries, oldest.found.length) : 0,
      rescue: !rescue.isRunning ? "none" : rescue.redeliveries > 0 ? "failing" : "running",
      end: stored.isAvailable && !standstill.isRefused ? reach : "refused",
      leftOut: this.leftOutOf(scene, wallTime),
      isAtSlowHandler: standstill.isAtSlowHandler,
      hasChunks: reading.hasChunks,
      ofLater: later.reduce(
        (least, { entries, head }) => received.has(head) ? least : Math.min(least, entries),
        Infinity
      )
    }
  }

  private leftOutOf(scene: Scene, wallTime: number): Searched["leftOut"] {
    const { hasLongRun, hasSkipped, isOldestLeftOut, leftOut, oldest } = scene.standstill.reading
    if (isOldestLeftOut) return "oldest"
    // Behind any other message, a slow peer is the likelier cause. After a skip, the delayed entries are not all counted.
    const isWaiting = oldest !== undefined &&
      (oldest.sinceDue(wallTime) < 0 || oldest.kindAt(scene.last) === "unfinished")
    const mayBeChunks = hasLongRun || (leftOut.length > 0 && scene.standstill.knowsOfChunks)
    return mayBeChunks && isWaiting && !hasSkipped && this.backlogOf(scene).isBehind ? "later" : "none"
  }
}
