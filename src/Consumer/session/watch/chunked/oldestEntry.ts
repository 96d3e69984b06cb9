/**
 * Pulsar 3.0 to 5.0.0 keep a chunked message for a Shared consumer that has gone (apache/pulsar#26395). The rescue and the holder's
 * lock can go with those versions. The rest stays while a chunk without its first one remains in the backlog, as it does on 5.0.1.
 *
 * This check notices that a subscription's mark-delete position stands still, and carries out all remedies for that.
 * `standstill.ts` reads the topic from there, `oldestMessage.ts` and `search.ts` gather the facts, and `verdicts.ts` names the action.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { isChunk } from "../../../../Chunking/reducer.ts"
import * as BrokerVersion from "../../../../Client/brokerVersion.ts"
import type { Answer } from "../../../../Client/inquiry/answer.ts"
import type { Last } from "../../../../Client/inquiry/consumerQuestions.ts"
import { comparePositions, type EntryId, isEntry } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../../Protocol/PulsarApiGenerated.js"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { Check, CheckDeps, Sight } from "../check.ts"
import { minuteMillis } from "../minutes.ts"
import { EarlyLock } from "./earlyLock.ts"
import { type Finding, OldestMessage, type Overdue } from "./oldestMessage.ts"
import { Received } from "./received.ts"
import type { Taken } from "./rescue.ts"
import { Search } from "./search.ts"
import { StallReports } from "./stallReports.ts"
import { type Beginning, type Scene, Standstill } from "./standstill.ts"
import { Tails } from "./tails.ts"
import { Unloading } from "./unloading.ts"
import * as Verdicts from "./verdicts.ts"

/** After `"rest"`, only an arriving entry or an idle backlog brings another look. */
type Next = "lookAgain" | "rest"

export class OldestEntry extends SessionComponent<CheckDeps> implements Check {
  standstill: Standstill | undefined
  /** The chunked messages that have arrived. */
  private readonly received = new Received()
  /** Those of them that are neither acknowledged nor rescued. */
  private readonly unsettled = new Received()
  private readonly early: EarlyLock = new EarlyLock(this.deps, {
    ...this.deps,
    earliest: () =>
      this.unsettled.earliest(this.deps.chunks.held.length + 1).find((head) => !this.message.isStuck(head)),
    standstill: () => this.standstill
  })
  private readonly message = new OldestMessage(this.deps, { ...this.deps, received: this.received })
  private readonly search = new Search(this.deps, { ...this.deps, received: this.received })
  private readonly tails = new Tails(this.deps, this.deps)
  private readonly unloading = new Unloading(this.deps, this.deps)
  private readonly reports = new StallReports(this.deps, this.deps)
  /** The beginning of a standstill that goes on after a resubscribe, and the messages that were overdue then. */
  private resumed: { readonly beginning: Beginning; readonly overdue: Overdue | undefined } | undefined
  /** Whether `want` was called since the last look. */
  private isWanted = false
  /** The mark-delete position at the latest look of this subscribe. */
  private mark: EntryId | undefined
  /** When the consumer's first silence beside a backlog began. */
  private starvedAt = -Infinity
  private arrivalsAtLook = 0
  private takenAtLook = 0
  private eagerUntil = -Infinity
  /** When this consumer's latest rescue began, or ended. */
  private rescuedAt = -Infinity
  /** How long the longest standstill has lasted that the mark-delete position has ended. */
  private longestMillis = 0

  onSubscribed(): void {
    this.mark = undefined
    this.wantAnew()
  }

  onIdleBacklog(isUnusual: boolean): void {
    if (!isUnusual || !this.isCalm) return this.want()
    this.starvedAt = this.deps.timers.now
    this.wantAnew()
  }

  /** A calm look may be a minute away. */
  onFirstChunk(): void {
    this.deps.watch.lookIn(this, Limits.lookMillis)
  }

  /** Plans a look at the present pace, even if a later one is planned. */
  private wantAnew(): void {
    this.isWanted = false
    this.want()
  }

  want(): void {
    if (!this.isWanted) this.deps.watch.lookIn(this, this.pace.look)
    this.isWanted = true
  }

  onEntry(entry: EntryId, metadata: MessageMetadata): void {
    if (metadata.chunkId !== 0 || !isChunk(metadata)) return
    this.received.add(entry)
    if (metadata.uuid !== this.deps.watch.rescuing) this.unsettled.add(entry)
    this.early.onChange()
  }

  onSettled(entries: ReadonlyArray<EntryId>): void {
    this.unsettled.remove(entries)
    this.early.onChange()
  }

  onRedeliveryRequested(entries: ReadonlyArray<EntryId>, isRestart: boolean): void {
    // A restarted message isn't on its way to a handler here, so the peers must stay free to rescue it.
    if (this.standstill !== undefined && !isRestart) this.message.noteHeld(this.standstill)
    this.received.remove(entries)
    this.onSettled(entries)
    this.standstill?.rescue.onRedeliveryRequested(entries)
  }

  /** While these chunks await their redelivery, the consumer must not show their message as held. */
  onExpired(entries: ReadonlyArray<EntryId>): void {
    this.received.remove(entries)
    this.onSettled(entries)
  }

  /** Keeps the times that the messages have waited, or each period of silence would postpone their rescue. */
  onIdleResubscribe(): void {
    const { message: { overdue }, standstill } = this
    this.resumed = standstill && { beginning: standstill.beginning, overdue }
  }

  forgetEpoch(): void {
    this.received.clear()
    this.unsettled.clear()
    this.early.onChange()
    this.message.forgetEpoch()
    this.endStandstill()
  }

  private beginStandstill(now: Beginning): Standstill {
    const { resumed } = this
    this.resumed = undefined
    if (resumed !== undefined && !isBefore(now.mark, resumed.beginning.mark)) this.message.overdue = resumed.overdue
    const beginning = resumed !== undefined && comparePositions(resumed.beginning.mark, now.mark) === 0
      ? resumed.beginning
      : now
    return new Standstill(this.deps, { ...this.deps, beginning })
  }

  private endStandstill(): void {
    if (this.standstill?.rescue.isRunning === true) {
      this.rescuedAt = this.deps.timers.now
      this.eagerUntil = this.rescuedAt + Limits.eager.forMillis
    }
    this.standstill?.end()
    this.standstill = undefined
  }

  private get isEager(): boolean {
    return this.deps.timers.now < this.eagerUntil || this.standstill?.rescue.isRunning === true
  }

  /** Whether nothing suggests chunks, so that a look each minute will do. */
  private get isCalm(): boolean {
    const { deps: { consumer, shared, subscription, timers, watch }, standstill } = this
    if (shared === undefined || watch.expectsChunks || standstill?.knowsOfChunks === true || this.isEager) return false
    // Without idle checks, an idle consumer must have done its looks by the end of its first minute.
    if (!consumer.idleChecks && timers.now - subscription.subscribedAt < minuteMillis) return false
    // A consumer that finds a backlog may replace a killed one.
    const { lastAtStart: last, markAtStart, subscribedAt } = subscription
    const mark = this.mark ?? markAtStart
    const mayBeHeir = mark !== undefined && last !== undefined && isEntry(last) && isBefore(mark, last)
    const waryAt = Math.max(this.starvedAt, mayBeHeir ? subscribedAt : -Infinity)
    return timers.now - waryAt >= Limits.waryMillis || standstill?.reading.first !== undefined
  }

  private get pace(): Verdicts.Pace {
    return Verdicts.judgePace({
      untilMinute: this.isCalm ? this.deps.watch.untilMinute : undefined,
      isEager: this.isEager,
      isBetweenRescues: this.message.overdue?.hasHadGrace === true &&
        this.deps.timers.now - this.rescuedAt < Limits.betweenRescues.forMillis,
      knowsOfChunks: this.standstill?.knowsOfChunks === true,
      hasPermits: !this.deps.buffer.permits.isExhausted,
      rescueAfter: this.settings.rescueMillis
    })
  }

  look(sight: Sight): Effect.Effect<number | undefined> {
    const { chunks, consumer: { idleChecks, stallCure }, position, shared, watch } = this.deps
    this.isWanted = false
    // Other types than Shared deliver a tail, so an explicit `onIncomplete` decides, and a non-durable cursor leaves no backlog.
    const isNeedless = shared?.isLeaving ??
      (chunks.onExpiry !== "keep" || position.cursor.isLocal || position.readsCompacted)
    if (isNeedless) return Effect.undefined
    // A consumer that may rescue or unload keeps watching for the others.
    const staysOn = shared !== undefined &&
      (stallCure !== undefined || (watch.rescues && (watch.hasSeenChunk || (idleChecks && this.isCalm))))
    return Effect.map(
      Effect.orElseSucceed(this.examine(sight), (): Next => "lookAgain"),
      (next) => next === "lookAgain" || staysOn || this.isEager ? this.pace.look : undefined
    )
  }

  /** Asks for the positions, unless a cheaper question or none will do. */
  private locate({ calmLast, isMinute, last, view }: Sight, isCalm: boolean): Answer<Last | Next> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { watch }, settings: { positionKind }, standstill } = this
      if (!isCalm) {
        const isLikelyEmpty = standstill === undefined && this.received.isEmpty && watch.isLongEmpty
        const isEmpty = isLikelyEmpty && positionKind === "durable" &&
          (yield* Effect.orElseSucceed(view, () => undefined))?.backlog === 0
        return isEmpty && watch.isLongEmpty ? "rest" : yield* last
      }
      const positions = isMinute ? yield* calmLast : "unchanged"
      if (positions !== "empty") return positions === "unchanged" ? "lookAgain" : positions
      this.arrivalsAtLook = watch.arrivals
      this.onProgress()
      return "rest"
    })
  }

  private examine(sight: Sight): Answer<Next> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { buffer, consumer, position, position: { epoch }, shared, timers, watch }, isCalm } = this
      const { connection } = sight
      const positions = yield* this.locate(sight, isCalm)
      if (typeof positions === "string") return positions
      const { last, mark } = positions
      if (mark === undefined) return "rest"
      if (!position.isCurrent(epoch)) return "lookAgain"
      const isReceiving = watch.arrivals !== this.arrivalsAtLook
      const isBehind = isBefore(watch.furthest ?? mark, last)
      const isWorking = isReceiving || consumer.queue.taken !== this.takenAtLook
      this.takenAtLook = consumer.queue.taken
      this.arrivalsAtLook = watch.arrivals
      this.onMark(mark)
      this.search.onLook()
      if (!isEntry(last) || !isBefore(mark, last)) return this.received.isEmpty ? "rest" : "lookAgain"

      const standstill = this.standstill ??= this.beginStandstill({ since: timers.now, mark, last })
      standstill.seenMillis = timers.now - standstill.since
      standstill.isRescueNear = false
      this.message.noteHeld(standstill)
      const holdersShow = shared !== undefined && BrokerVersion.strandsChunks(connection.serverVersion)
      if (holdersShow) {
        yield* standstill.holder.show(connection, last, (head) => this.early.shows(head))
        yield* this.early.onLook(standstill, connection, last)
      }
      const isStarved = shared !== undefined && this.search.isStarved(standstill)
      if (timers.now - standstill.since < this.pace.patience || !(standstill.mayRead || isStarved)) return "lookAgain"
      const hasNothingToRead = standstill.reading.first !== undefined || this.leavesUnread(standstill)
      if (isCalm && isReceiving && !isStarved && hasNothingToRead) return "lookAgain"
      const view = yield* sight.view
      const isBusy = view.permits <= 0
      const scene: Scene = {
        connection,
        last,
        standstill,
        view,
        isFull: !isReceiving && isBusy,
        isSilent: !isReceiving && !isBusy && isBehind,
        rescues: watch.rescues,
        followsRemedy: timers.now < this.eagerUntil
      }
      const action = Verdicts.judgeLook({
        permits: view.permits,
        isPaused: buffer.permits.accountUnsafe.isPaused,
        isWorking,
        rescues: scene.rescues,
        mayRead: standstill.mayRead
      })
      if (action !== "leave") this.search.onScene(scene)
      if (action === "oldest" && this.leavesUnread(standstill)) return isStarved && !isBusy ? "rest" : "lookAgain"
      if (action === "oldest") {
        return yield* Effect.ensuring(
          this.treatOldest(scene),
          Effect.sync(() => standstill.unlockIfIdle())
        )
      }
      if (!standstill.rescue.isRunning) standstill.unlock()
      if (action === "backlog") yield* this.treatBacklog(scene)
      return "lookAgain"
    })
  }

  private onMark(mark: EntryId): void {
    this.mark = mark
    this.received.onMark(mark)
    this.unsettled.onMark(mark)
    this.early.onMark(mark)
    const { standstill } = this
    standstill?.rescue.onMark(mark)
    // A reading goes on even if a peer has settled the message, because a handler may be streaming it.
    if (standstill === undefined || standstill.rescue.arriving !== undefined) return
    if (comparePositions(standstill.mark, mark) !== 0) this.onProgress()
  }

  private onProgress(): void {
    this.longestMillis = Math.max(this.longestMillis, this.standstill?.seenMillis ?? 0)
    this.endStandstill()
  }

  /** Whether the oldest entry waits for the end of the pause. It doesn't where chunks are expected, or the standstill is unusually long. */
  private leavesUnread({ isRefused, knowsOfChunks, reading, seenMillis }: Standstill): boolean {
    const { consumer: { stallCure }, timers: { now }, watch } = this.deps
    if (reading.first !== undefined || knowsOfChunks || stallCure !== undefined) return false
    return !watch.pauses.oldest.isOver(now) && (isRefused || seenMillis < 2 * this.longestMillis)
  }

  // ---- remedies ------------------------------------------------------------------------------------------------

  private treatOldest(scene: Scene): Answer<Next> {
    return Effect.gen({ self: this }, function*() {
      const { isSilent, rescues, standstill } = scene
      const isShared = this.deps.shared !== undefined
      if (isShared) yield* standstill.readFirst(scene)
      if (isShared && standstill.reading.isOldestLeftOut) return yield* this.treatBacklog(scene)
      if (rescues) yield* this.message.askForHolder(scene)
      const mayBeWithheld = isShared && !(rescues && standstill.holder.isShownByPeer)
      yield* standstill.read(scene, () => {
        const { oldest } = standstill.reading
        return mayBeWithheld && oldest?.kindAt(scene.last) === "unread" &&
          (isSilent || this.message.isElsewhere(oldest, scene))
      })
      const hasRemoved = yield* this.removeTails(scene)
      const { isOver, reading: { oldest } } = standstill
      if (!isShared && !isOver) return "rest"
      if (isOver || oldest === undefined) return "lookAgain"
      if (mayBeWithheld && this.message.isElsewhere(oldest, scene)) {
        const finding = this.message.findingOf(oldest, scene, yield* Clock.currentTimeMillis)
        standstill.isRescueNear = rescues && !standstill.holder.isUnknown && Verdicts.isRescueNear(finding)
        yield* this.carryOut(Verdicts.judgeOldest(finding), finding, scene)
        if (Verdicts.explainsStall(finding)) return "lookAgain"
      }
      const next = hasRemoved ? "lookAgain" : yield* this.treatBacklog(scene)
      const mayFallSilent = !isSilent && this.search.backlogOf(scene).isBehind
      return isChunk(oldest.head) || !this.received.isEmpty || mayFallSilent ? "lookAgain" : next
    })
  }

  private treatBacklog(scene: Scene): Answer<Next> {
    return Effect.gen({ self: this }, function*() {
      const { standstill } = scene
      if (scene.isFull) return "lookAgain"
      const action = Verdicts.judgeBacklog(this.search.backlogOf(scene))
      if (action !== "search") return action === "rest" ? "rest" : "lookAgain"
      if (standstill.maySearch) {
        yield* this.search.run(scene)
        if (yield* this.removeTails(scene)) return "lookAgain"
      }
      const cause = Verdicts.judgeSearched(this.search.resultOf(scene, yield* Clock.currentTimeMillis))
      if (cause !== undefined && !standstill.isOver) {
        this.reports.hidden(cause, scene)
        if (!standstill.reading.isOldestLeftOut) yield* this.unloading.unload(scene)
      }
      return standstill.knowsOfChunks || this.search.isUnderWay ? "lookAgain" : "rest"
    })
  }

  private carryOut(action: Verdicts.OldestAction, finding: Finding, scene: Scene): Answer<void> {
    switch (action) {
      case "wait":
        return Effect.void
      case "unfinished":
        return Effect.sync(() => this.reports.unfinished(finding, scene))
      case "stalled":
        if (!BrokerVersion.strandsChunks(scene.connection.serverVersion)) return Effect.void
        this.reports.stalled(finding, scene)
        return this.unloading.unload(scene)
      default:
        return this.beginRescue(action, finding, scene)
    }
  }

  private beginRescue(verdict: Taken["verdict"], finding: Finding, scene: Scene): Answer<void> {
    return Effect.gen({ self: this }, function*() {
      const { connection, standstill } = scene
      const attempt = yield* standstill.takeLock(connection, "rescue")
      // The reading's lock may be the last subscription that the topic allows.
      if (attempt === "unknown") {
        standstill.unlock()
        yield* this.carryOut("stalled", finding, scene)
      }
      if (attempt !== "locked") return
      const hasHadGrace = verdict === "rescue" && (finding.sharesGrace || (yield* this.early.hasRoom(connection)))
      // The lock's last holder may have finished the message since this look began.
      const { mark } = yield* this.deps.subscription.last(connection)
      if (standstill.isOver || comparePositions(mark!, standstill.mark) !== 0) return
      this.message.onRescued(finding, scene, hasHadGrace)
      this.rescuedAt = this.deps.timers.now
      if (verdict === "rescue") this.reports.rescued(finding, scene)
      standstill.rescue.take({ entries: [...finding.trace.found], verdict })
    })
  }

  private removeTails(scene: Scene): Answer<boolean> {
    return Effect.map(this.tails.remove(scene), (hasRemoved) => {
      if (hasRemoved) this.eagerUntil = this.deps.timers.now + Limits.eager.forMillis
      return hasRemoved
    })
  }
}
