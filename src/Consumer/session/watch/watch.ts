/**
 * The one watch of a session for messages that don't arrive. It has the timer of four checks, which gather facts and apply remedies.
 * For chunked messages, the pure functions of `chunked/verdicts.ts` choose the remedy.
 *
 * A check that suspects nothing is *calm*. All calm checks look once a minute (`minutes.ts`), and share the broker's answers (`sight.ts`).
 *
 * | check | what it finds out |
 * | --- | --- |
 * | `silence.ts` | Does the broker know this consumer and its permits? |
 * | `closedTopic.ts` | Is this consumer attached to a topic that the broker has closed? |
 * | `chunked/unfinished.ts` | Why does a message that this consumer holds get no further chunk? |
 * | `chunked/oldestEntry.ts` | Why does the subscription not get past its oldest entry? |
 */
import * as Effect from "effect/Effect"
import { isChunk } from "../../../Chunking/reducer.ts"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { BrokerView } from "../../../Client/inquiry/consumerQuestions.ts"
import { type EntryId, further } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { SessionComponent } from "../sessionComponent.ts"
import type { Check, WatchDeps, Watching } from "./check.ts"
import { OldestEntry } from "./chunked/oldestEntry.ts"
import { Unfinished } from "./chunked/unfinished.ts"
import { ClosedTopic } from "./closedTopic.ts"
import type { SessionWatch } from "./interface.ts"
import { minuteMillis, Minutes } from "./minutes.ts"
import { ReadingPauses } from "./readingPauses.ts"
import { Sights } from "./sight.ts"
import { Silence } from "./silence.ts"

export class Watch extends SessionComponent<WatchDeps> implements SessionWatch, Watching {
  furthest: EntryId | undefined
  arrivals = 0
  freshArrivals = 0
  hasSeenChunk = false
  readonly pauses = new ReadingPauses(this.settings.hasChunkOptions)
  private readonly silence: Silence = new Silence(this.deps, {
    ...this.deps,
    watch: this,
    onIdleBacklog: (isUnusual) => {
      if (this.deps.shared !== undefined) this.oldestEntry.onIdleBacklog(isUnusual)
      // No delayed message and no peer explains it here.
      if (this.settings.singleActive) this.closedTopic?.compareEnds()
    },
    onIdleResubscribe: () => this.oldest?.onIdleResubscribe()
  })
  private readonly sights: Sights = new Sights(this.deps, { chunks: this.deps.chunks, watch: this })
  private readonly minutes = new Minutes()
  private closedTopic: ClosedTopic | undefined
  /** Most sessions never need these two. */
  private unfinished: Unfinished | undefined
  private oldest: OldestEntry | undefined
  /** Whether the broker may withhold a message while others flow. */
  private mayWithhold = false
  private readonly due = new Map<Check, number>()
  private readonly looking = new Set<Check>()

  private get oldestEntry(): OldestEntry {
    return this.oldest ??= new OldestEntry(this.deps, { ...this.deps, watch: this })
  }

  get isBlocked(): boolean {
    return this.silence.isBlocked
  }

  get rescuing(): string | undefined {
    return this.oldest?.standstill?.rescue.arriving
  }

  get hasOldest(): boolean {
    const standstill = this.oldest?.standstill
    return standstill !== undefined &&
      (standstill.hasLock || standstill.isRescueNear || standstill.holder.own !== undefined)
  }

  get expectsChunks(): boolean {
    return this.hasSeenChunk || this.settings.hasChunkOptions
  }

  get untilMinute(): number {
    const { now } = this.deps.timers
    return this.minutes.next(now) - now
  }

  get isLongEmpty(): boolean {
    return this.silence.isLongEmpty
  }

  get rescues(): boolean {
    return this.mayWithhold && this.settings.rescueMillis !== undefined
  }

  get isQuiet(): boolean {
    const { deps: { consumer, subscription, timers }, settings: { positionKind } } = this
    return !consumer.idleChecks && positionKind === "durable" && !this.hasSeenChunk &&
      consumer.stallCure === undefined && timers.now - subscription.subscribedAt >= minuteMillis
  }

  get withheld(): ReadonlyArray<string> {
    return (this.unfinished?.withheld ?? []).concat(this.rescuing ?? [])
  }

  findWithheld(connection: Connection): Answer<void> {
    return this.unfinished?.readToEnd(this.sights.open(connection, false)) ?? Effect.void
  }

  /** The broker counts unacknowledged messages only on Shared and Key_Shared. */
  holdsNothing(mark: EntryId | undefined, view: BrokerView | undefined): boolean {
    if (!this.settings.singleActive && view !== undefined) return view.unacknowledged === 0
    return this.furthest === undefined || (mark !== undefined && !isBefore(mark, this.furthest))
  }

  onSubscribed(connection: Connection): void {
    const { serverVersion } = connection
    const {
      deps: { consumer: { idleChecks, stallCure }, shared, subscription },
      settings: { isPersistent, lastIdLags }
    } = this
    this.furthest = undefined
    this.minutes.begin(subscription.subscribedAt)
    this.sights.onSubscribed()
    // A non-persistent topic has no backlog.
    if (!isPersistent) return
    this.silence.onSubscribed(serverVersion)
    // A last id that lags shows no growth.
    if (idleChecks && BrokerVersion.leavesOnClosedTopics(serverVersion) && lastIdLags !== true) {
      this.closedTopic ??= this.makeClosedTopic()
    }
    this.closedTopic?.onSubscribed(connection)
    this.mayWithhold = shared !== undefined &&
      BrokerVersion.strandsChunks(serverVersion)
    const looksFromStart = stallCure !== undefined || (idleChecks && !this.expectsChunks)
    if (this.mayWithhold && looksFromStart) this.oldestEntry.onSubscribed()
  }

  private makeClosedTopic(): ClosedTopic {
    const onTopicClosed = (isProven: boolean) => {
      if (!isProven) this.oldest?.onIdleResubscribe()
      this.silence.onTopicClosed(isProven)
      this.deps.onTopicClosed(isProven)
    }
    return new ClosedTopic(this.deps, { ...this.deps, onTopicClosed, watch: this })
  }

  onResubscribe(): void {
    this.silence.onResubscribe()
  }

  onPassive(): void {
    if (this.settings.isPersistent) this.silence.onPassive()
  }

  onEntry(entry: EntryId, metadata: MessageMetadata | undefined, isFresh: boolean): void {
    this.furthest = further(this.furthest, entry)
    this.arrivals++
    if (isFresh) this.freshArrivals++
    this.silence.onEntry(entry, isFresh)
    if (metadata === undefined) return
    if (isChunk(metadata)) {
      if (!this.hasSeenChunk) this.oldest?.onFirstChunk()
      this.hasSeenChunk = true
      this.pauses.reset(true)
    }
    if (this.mayWithhold) this.oldestEntry.want()
    if (
      this.unfinished === undefined && isChunk(metadata) && this.settings.isPersistent &&
      this.deps.position.reader === undefined
    ) {
      this.unfinished = new Unfinished(this.deps, { ...this.deps, watch: this, onTail: () => this.oldestEntry.want() })
    }
    this.unfinished?.onEntry(entry, metadata, isFresh)
    if (this.deps.shared !== undefined && (this.mayWithhold || isChunk(metadata))) {
      this.oldestEntry.onEntry(entry, metadata)
    }
  }

  onSuspect(): void {
    this.unfinished?.onSuspect()
  }

  onRedeliveryRequested(entries: ReadonlyArray<EntryId>, isRestart: boolean): void {
    this.oldest?.onRedeliveryRequested(entries, isRestart)
  }

  onExpired(entries: ReadonlyArray<EntryId>): void {
    this.oldest?.onExpired(entries)
  }

  onAcknowledged(entries: ReadonlyArray<EntryId>): void {
    this.oldest?.onSettled(entries)
  }

  forgetEpoch(): void {
    this.oldest?.forgetEpoch()
  }

  lookIn(check: Check, millis: number): void {
    const { now } = this.deps.timers
    const due = Math.min(this.minutes.align(now + millis, now), this.due.get(check) ?? Infinity)
    this.due.set(check, due)
    if (!this.looking.has(check)) this.deps.timers.setAt(this.look, due)
  }

  private readonly look = (now: number): void => {
    const { subscription, subscription: { connection, sessionState }, timers } = this.deps
    const idle = [...this.due].filter(([check]) => !this.looking.has(check))
    // A timer can fire a moment early.
    const first = Math.max(now, Math.min(now + 2, ...idle.map(([, due]) => due)))
    const sight = connection && this.sights.open(connection, this.minutes.take(first))
    for (const [check, due] of idle) {
      if (due > first) timers.setAt(this.look, due)
      else if (sight === undefined) subscription.whenPositioned(this.lookAgain)
      else {
        this.due.delete(check)
        this.looking.add(check)
        const look = Effect.raceFirst(check.look(sight), Effect.as(sessionState.untilLost(), afterLossMillis))
        timers.runUntilStopped(Effect.map(look, (millis) => {
          this.looking.delete(check)
          this.lookIn(check, millis ?? Infinity)
        }))
      }
    }
  }

  private readonly lookAgain = (): void => this.deps.timers.startIn(this.look, afterLossMillis)
}

const afterLossMillis = 1000
