/** Gathers the facts about a stall of a Shared subscription that its oldest message doesn't explain, as when that one is delayed. */
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../../Client/brokerVersion.ts"
import type { Answer } from "../../../../Client/inquiry/answer.ts"
import { lockOf } from "../../../../Client/inquiry/temporarySubscription.ts"
import type { EntryId } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { CheckDeps } from "../check.ts"
import { Lock } from "./lock.ts"
import type { Received } from "./received.ts"
import type { Scene, Standstill } from "./standstill.ts"
import { type Backlog, hasStopped, type Searched } from "./verdicts.ts"

/** The entries of the oldest message, if another consumer shows that it holds them. */
const shownByPeer = ({ holder, reading }: Standstill): number =>
  holder.isShownByPeer ? reading.oldest!.head.numChunksFromMsg : 0

export class Search extends SessionComponent<CheckDeps & { readonly received: Received }> {
  /** The furthest entry that has arrived, and the look that first saw it. Redeliveries go on during a stall, so they don't count. */
  private newest: { readonly entry: EntryId | undefined; readonly at: number } | undefined
  /** No chunk lies between the mark-delete position and here. So a topic without chunks is searched once, however often it stands still. */
  private plain: { readonly until: EntryId; readonly moves: number } | undefined
  /** One consumer at a time searches a backlog that has chunks. */
  private readonly lock = new Lock(this.deps, { yieldsTo: this.deps.stored })
  /** The topic's end at the beginning of a search that takes several looks. */
  private goal: EntryId | undefined
  /** The entries of the backlog that this consumer didn't hold at its latest search. */
  private explained: number | undefined
  /** Whether messages have flowed since the pauses were reset, and what shows that. */
  private hasFlowed = false
  private freshArrivals = 0
  private silentAt = -Infinity
  /** How long the consumer had starved at the latest look, and at most before a new entry came by itself. */
  private starvedMillis = 0
  private longestMillis = 0
  /** Whether the pauses were reset although an earlier gap had ended by itself. */
  private hasAlarmed = false

  get isUnderWay(): boolean {
    return this.goal !== undefined
  }

  onLook(): void {
    const { deps: { timers, watch: { furthest } }, newest } = this
    if (newest === undefined || (furthest !== undefined && furthest !== newest.entry)) {
      this.newest = { entry: furthest, at: timers.now }
      this.longestMillis = Math.max(this.longestMillis, this.starvedMillis)
    }
  }

  /** Ends the pauses between readings if this consumer's messages have stopped. */
  onScene(scene: Scene): void {
    const { timers: { now }, watch: { freshArrivals, pauses } } = this.deps
    const backlog = this.backlogOf(scene)
    const isSilent = scene.isSilent && backlog.isStarved
    this.hasFlowed ||= freshArrivals !== this.freshArrivals || (isSilent && now - this.silentAt >= Limits.steadyMillis)
    this.freshArrivals = freshArrivals
    if (isSilent) this.silentAt = now
    this.starvedMillis = this.starvedFor(scene.standstill)
    // After a false alarm where no chunk is known, only a gap that is twice as long as all earlier ones is a sign of a stall.
    const expectsChunks = scene.standstill.knowsOfChunks || this.deps.watch.expectsChunks
    if (!expectsChunks && this.hasAlarmed && this.starvedMillis < 2 * this.longestMillis) return
    if (!this.hasFlowed || scene.isFull || !hasStopped(backlog, this.explained)) return
    this.hasFlowed = false
    this.hasAlarmed ||= this.longestMillis > 0
    pauses.reset(expectsChunks)
  }

  private get plainUntil(): EntryId | undefined {
    return this.plain?.moves === this.deps.position.moves ? this.plain.until : undefined
  }

  isStarved(standstill: Standstill): boolean {
    return this.starvedFor(standstill) >= Limits.stalledMillis
  }

  private starvedFor({ since }: Standstill): number {
    return this.deps.timers.now - Math.max(since, this.newest!.at)
  }

  backlogOf({ last, standstill, view }: Scene): Backlog {
    return {
      ...view,
      ofOldest: Math.max(standstill.reading.oldest?.found.length ?? 0, shownByPeer(standstill)),
      isBehind: isBefore(this.deps.watch.furthest ?? standstill.mark, last),
      isStarved: this.isStarved(standstill)
    }
  }

  /** Reads on past the oldest message, unless a peer does, or the search before has found no chunk too short a time ago. */
  run(scene: Scene): Answer<void> {
    const { deps: { position: { moves }, timers, watch: { pauses } }, lock } = this
    const { connection, last, standstill, standstill: { reading }, view } = scene
    const goal = this.goal ?? last
    const isNew = !this.isUnderWay
    const isDue = !isNew || pauses.search.isOver(timers.now)
    const hasMore = (end: EntryId) => isBefore(reading.reached, end) && !standstill.isSearchSpent
    return Effect.gen({ self: this }, function*() {
      this.goal = undefined
      if (reading.isPlain) reading.skipTo(this.plainUntil)
      if (!isDue || !hasMore(last)) return
      if (isNew) pauses.search.begin(timers.now)
      // Until the first chunk the search takes no lock, because a lock can cost its holder the connection.
      const until = standstill.knowsOfChunks ? Infinity : timers.now + Limits.plainSearchMillis
      yield* standstill.read(scene, () => hasMore(last) && !reading.hasChunks && timers.now < until, true)
      this.explained = view.backlog - view.unacknowledged
      if (!reading.hasChunks) return void (this.goal = hasMore(goal) ? goal : undefined)
      if (!hasMore(last)) return
      if ((yield* lock.take(connection, lockOf("search", ""))) === "busy") return void (this.goal = goal)
      yield* standstill.read(scene, () => hasMore(last), true)
    }).pipe(Effect.ensuring(Effect.sync(() => {
      if (reading.isPlain) this.plain = { until: reading.reached, moves }
      lock.unlock()
    })))
  }

  resultOf(scene: Scene, wallTime: number): Searched {
    const { connection, last, standstill, view } = scene
    const { received, stored, timers } = this.deps
    const { isSearchSpent, reading, rescue } = standstill
    const mayWithhold = BrokerVersion.strandsChunks(connection.serverVersion)
    const later = mayWithhold ? reading.laterWhole : []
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
      hasLaterUpload: mayWithhold && scene.isSilent && reading.laterUnfinished.some((head) => !received.has(head)),
      stood: timers.now - standstill.since,
      ofLater: later.flatMap(({ entries, head }) => received.has(head) ? [] : entries).sort((a, b) => a - b)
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
