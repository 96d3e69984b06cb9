/** A time in which the mark-delete position stands still, and the reading of the topic from there. */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../../Client/connection/connection.ts"
import type { Answer } from "../../../../Client/inquiry/answer.ts"
import type { BrokerView } from "../../../../Client/inquiry/consumerQuestions.ts"
import { lockOf, subscribeTemporarily } from "../../../../Client/inquiry/temporarySubscription.ts"
import { type EntryId, keyOf } from "../../../../MessageId.ts"
import { isBefore, next } from "../../../../MessageId/entryOrder.ts"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { CheckDeps } from "../check.ts"
import { BacklogStart } from "./backlogStart.ts"
import { HolderLock } from "./holderLock.ts"
import { type Attempt, Lock } from "./lock.ts"
import { Rescue } from "./rescue.ts"
import { judgeReading } from "./verdicts.ts"

/** What one look has learnt from the broker. */
export interface Scene {
  readonly standstill: Standstill
  readonly connection: Connection
  readonly last: EntryId
  readonly view: BrokerView
  /** Whether nothing has arrived since the look before, although the broker has permits and later entries. */
  readonly isSilent: boolean
  /** Whether nothing has arrived since then, and the broker has no permits. */
  readonly isFull: boolean
  /** Whether this consumer would rescue a withheld message. */
  readonly rescues: boolean
  /** Whether this consumer has just ended another standstill. */
  readonly followsRemedy: boolean
}

/** The time at which a standstill began, and the positions then. */
export interface Beginning {
  readonly since: number
  readonly mark: EntryId
  readonly last: EntryId
}

export class Standstill extends SessionComponent<CheckDeps & { readonly beginning: Beginning }> {
  readonly beginning = this.deps.beginning
  readonly mark = this.beginning.mark
  readonly since = this.beginning.since
  /** The furthest entry that this consumer had got at the beginning. */
  readonly furthest = this.deps.watch.furthest
  readonly reading = new BacklogStart(this.mark)
  readonly rescue = new Rescue(this.deps, this.deps)
  /** These keep the other consumers from a rescue of the oldest message, and from a long reading of it. */
  private readonly rescueLock = new Lock(this.deps, {})
  private readonly readingLock = new Lock(this.deps, { yieldsTo: this.deps.stored })
  readonly holder = new HolderLock(this.deps, { ...this.deps, since: this.since })
  /** Asks while `holder` doesn't. It may only guess the oldest entry, so its answers count for no grace. */
  private readonly scout = new HolderLock(this.deps, { ...this.deps, since: this.since })
  /** The topic's last entry at the beginning, or when the oldest message last grew. */
  topicEnd = { last: this.beginning.last, at: this.since }
  /** Whether another consumer reads the rest of the oldest message. */
  isReadByPeer = false
  /** Whether the broker has refused the latest reading. */
  isRefused = false
  /** Whether the latest look has found that this consumer will soon rescue the oldest message, unless a holder shows it. */
  isRescueNear = false
  isOver = false
  /** How long it had lasted at the latest look. Its end may be noticed much later. */
  seenMillis = 0
  private knowsLedgerEnd = false
  private unreadableUntil = -Infinity

  /** The oldest entry, as far as it is known. */
  get first(): EntryId {
    const { first, isOldestLeftOut, leftOut } = this.reading
    return isOldestLeftOut ? leftOut[0] : first?.entry ?? next(this.mark)
  }

  get knowsOfChunks(): boolean {
    return this.reading.hasChunks || this.deps.watch.hasSeenChunk
  }

  get isAtSlowHandler(): boolean {
    return this.holder.isShownByPeer || this.holder.isOwn(this.first)
  }

  get hasLock(): boolean {
    return this.rescueLock.isHeld || this.readingLock.isHeld
  }

  get mayRead(): boolean {
    return !this.rescue.isRunning && this.deps.stored.isAvailable &&
      this.deps.timers.now >= this.unreadableUntil
  }

  /** A rescued message that keeps failing may never make way. */
  get maySearch(): boolean {
    return this.mayRead || (this.rescue.redeliveries > 0 && this.deps.stored.isAvailable)
  }

  get isSearchSpent(): boolean {
    const { bytes, entries } = this.reading.sinceTail
    return bytes >= Limits.maxSearch.bytes || entries >= Limits.maxSearch.entries
  }

  /** Whether the oldest message may be a chunked one that nobody holds. A paused or full consumer must learn that too. */
  mayNeedRescue(connection: Connection): Effect.Effect<boolean> {
    const { holder, reading, scout } = this
    const isSmall = reading.first !== undefined && reading.oldest === undefined
    if (this.seenMillis < Limits.holder.alertAfterMillis || !this.knowsOfChunks || isSmall) return Effect.succeed(false)
    if (holder.isOwn(this.first)) return Effect.succeed(this.rescue.isRunning)
    if (holder.hasAsked) return Effect.succeed(holder.isFree)
    return Effect.map(scout.ask(connection, this.first, this.hasLock), () => scout.isFree)
  }

  /** Reads as far as a cause may lie, and on while `hasLead`. A long reading takes a lock, unless it is a search, which has its own. */
  read({ connection, isSilent, last }: Scene, hasLead: () => boolean, isSearch = false): Answer<void> {
    const { deps: { chunks, stored, timers, watch: { pauses } }, reading, readingLock } = this
    const heldTails = chunks.held.filter((one) => one.chunks[0]?.chunkId > 0).map(({ entries }) => entries.at(-1)!)
    const isDue = reading.first === undefined || pauses.oldest.isOver(timers.now)
    const judge = () =>
      reading.first === undefined ? "read" : judgeReading({
        ...reading.sinceTail,
        followsTail: reading.hasOpenTail || heldTails.some((end) => isBefore(reading.reached, end)),
        hasLead: hasLead(),
        hasLock: isSearch || readingLock.isHeld,
        isSilent: isSilent && this.knowsOfChunks && isDue
      })
    return Effect.gen({ self: this }, function*() {
      this.isReadByPeer = this.isRefused = false
      while (isBefore(reading.reached, last) && judge() !== "stop") {
        if (judge() === "lock") {
          const attempt = yield* this.takeLock(connection, "reading")
          this.isReadByPeer = attempt === "busy"
          if (attempt !== "locked") return
        }
        const { chunkCount, first } = reading
        reading.reached = yield* stored.scan(reading.reached, last, (entry) => {
          reading.visit(entry)
          return judge() !== "read"
        }, !this.knowsOfChunks)
        if (reading.oldest !== undefined) reading.oldest.reached = reading.reached
        if (reading.chunkCount > chunkCount) pauses.reset(true)
        else if (!isSearch) pauses.oldest.begin(timers.now)
        // The probe would only read the same entry.
        if (first === undefined) pauses.probe.begin(timers.now)
      }
    }).pipe(Effect.tapError(({ isRefused }) =>
      Effect.sync(() => {
        this.isRefused = isRefused
        if (isRefused) pauses.oldest.begin(timers.now)
        // `stored` keeps the pause after a refusal, unless the reading was only a guess.
        if (isRefused && stored.isAvailable) this.unreadableUntil = timers.now + Limits.rereading.refusedMillis / 2
        else if (reading.first === undefined) this.unreadableUntil = timers.now + Limits.unreadableMillis
      })
    ))
  }

  /** Reads the oldest entry. If that is in a later ledger, a subscription from that ledger's start shows the entry before it. */
  readFirst(scene: Scene): Answer<void> {
    return Effect.scoped(Effect.gen({ self: this }, function*() {
      const { deps: { subscription }, mark, reading } = this
      yield* this.read(scene, () => false)
      const { ledgerId } = reading.first?.entry ?? mark
      if (ledgerId === mark.ledgerId || this.knowsLedgerEnd) return
      const place = { purpose: "probe", from: { ledgerId, entryId: 0n } }
      const { last } = yield* subscribeTemporarily(subscription.askerOn(scene.connection), place)
      reading.onEntryBefore(mark, (yield* last).mark ?? mark)
      this.knowsLedgerEnd = true
    }))
  }

  /** No consumer waits for the reading of one that would never rescue. So each kind reads under another name. */
  takeLock(connection: Connection, use: "reading" | "rescue"): Effect.Effect<Attempt> {
    const lock = use === "rescue" ? this.rescueLock : this.readingLock
    const purpose = use === "rescue" ? use : this.deps.watch.rescues ? "stalled" : "probe"
    return this.isOver ? Effect.succeed("busy") : lock.take(connection, lockOf(purpose, keyOf(this.first)))
  }

  /** An orphan may stay for ever, so its lock lasts only for a reading. That of a whole message spares the other consumers theirs. */
  unlockIfIdle(): void {
    if (!this.rescue.isRunning && this.reading.oldest?.isWhole !== true) this.unlock()
  }

  unlock(): void {
    this.rescueLock.unlock()
    this.readingLock.unlock()
  }

  end(): void {
    this.isOver = true
    this.unlock()
    this.holder.end()
    this.rescue.end()
  }
}
