/**
 * Notices that a subscription's mark-delete position stands still. `standstill.ts` then reads the topic from there, and `tails.ts`,
 * `withheld.ts` and `hiddenStall.ts` treat what it finds.
 */
import * as Effect from "effect/Effect"
import { isChunk } from "../../../Chunking/reducer.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { comparePositions, type EntryId, isEntry } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { SessionComponent } from "../sessionComponent.ts"
import type { Check, Sight } from "./check.ts"
import { HiddenStall } from "./hiddenStall.ts"
import { type Beginning, type Deps as StandstillDeps, type Scene, Standstill } from "./standstill.ts"
import { type Deps as TailsDeps, Tails } from "./tails.ts"
import type { Takeover } from "./takeover.ts"
import type { Trace } from "./trace.ts"
import { stalledMillis } from "./verdicts.ts"
import { type Deps as WithheldDeps, Withheld } from "./withheld.ts"

export interface Deps extends StandstillDeps, TailsDeps, WithheldDeps {
  /** The uuids of this consumer's unfinished messages whose next chunk is stored. */
  readonly withheld: () => ReadonlyArray<string>
}

const lookMillis = 10_000
/** After a remedy the next standstill is often of the same kind. So for a while the looks come quickly. */
const eager = { lookMillis: 1000, forMillis: 60_000 }
const maxReceivedRuns = 10_000

export class OldestEntry extends SessionComponent<Deps> implements Check {
  private readonly tails = new Tails(this.deps, this.deps)
  private readonly withheld = new Withheld(this.deps, this.deps)
  private readonly hidden: HiddenStall = new HiddenStall(this.deps, {
    ...this.deps,
    stalls: this.withheld,
    hasReceived: (head) => EntrySet.has(this.received, head)
  })
  /** The first chunks that this consumer holds or has acknowledged. With a rescue, the other messages too. */
  private received = EntrySet.makeMutable()
  private standstill: Standstill | undefined
  /** The beginning of a standstill that goes on after a resubscribe. */
  private resumed: Beginning | undefined
  /** Whether `want` was called since the last look. */
  private isWanted = false
  private arrivalsAtLook = 0
  private eagerUntil = -Infinity

  get takeover(): Takeover | undefined {
    return this.standstill?.takeover
  }

  want(): void {
    if (!this.isWanted) this.deps.watch.lookIn(this, this.lookMillis)
    this.isWanted = true
  }

  onEntry(entry: EntryId, metadata: MessageMetadata): void {
    const isNoted = this.settings.rescueMillis !== undefined || (metadata.chunkId === 0 && isChunk(metadata))
    if (isNoted && this.received.runs.length < maxReceivedRuns) EntrySet.addInPlace(this.received, [entry])
  }

  onRedeliveryRequested(entries: ReadonlyArray<EntryId>): void {
    EntrySet.removeInPlace(this.received, entries)
    this.takeover?.onRedeliveryRequested(entries)
  }

  /** Keeps the standstill's time, or each period of silence would postpone the rescue. */
  onIdleResubscribe(): void {
    this.resumed = this.standstill?.beginning
  }

  forgetEpoch(): void {
    this.received = EntrySet.makeMutable()
    this.withheld.forgetEpoch()
    this.endStandstill()
  }

  private beginStandstill(now: Beginning): Standstill {
    const { resumed } = this
    this.resumed = undefined
    const beginning = resumed !== undefined && comparePositions(resumed.mark, now.mark) === 0 ? resumed : now
    return new Standstill(this.deps, { ...this.deps, beginning })
  }

  private endStandstill(): void {
    if (this.takeover?.isRunning === true) this.eagerUntil = this.deps.timers.now + eager.forMillis
    this.standstill?.end()
    this.standstill = undefined
  }

  private get isEager(): boolean {
    return this.deps.timers.now < this.eagerUntil || this.takeover?.isRunning === true
  }

  private get lookMillis(): number {
    const forRescue = Math.max(100, (this.settings.rescueMillis ?? Infinity) / 4)
    return Math.min(this.isEager ? eager.lookMillis : lookMillis, forRescue)
  }

  /** How long a standstill lasts before the topic is read. */
  private get patienceMillis(): number {
    return Math.min(this.isEager ? eager.lookMillis : stalledMillis, this.settings.rescueMillis ?? Infinity)
  }

  look(sight: Sight): Effect.Effect<number | undefined> {
    const { deps: { chunks, position, shared, stallCure }, settings: { rescueMillis } } = this
    this.isWanted = false
    // Other types than Shared deliver a tail, so an explicit `onIncomplete` decides, and a non-durable cursor leaves no backlog.
    const isNeedless = shared?.isLeaving ??
      (chunks.config.keepsExpired !== true || position.cursor.isLocal || position.readsCompacted)
    if (isNeedless) return Effect.undefined
    // A consumer that may rescue or unload keeps watching for the others.
    const staysOn = shared !== undefined && (stallCure ?? rescueMillis) !== undefined
    return Effect.map(
      Effect.orElseSucceed(this.examine(sight), () => true),
      (mayStall) => mayStall || staysOn || this.isEager ? this.lookMillis : undefined
    )
  }

  /** Succeeds with whether the subscription may still stall without another entry arriving here. */
  private examine({ connection, last: positions }: Sight): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { epoch }, subscription, timers, watch } = this.deps
      const { last, mark } = yield* positions
      if (mark === undefined || position.epoch !== epoch) return mark !== undefined
      const isSilent = watch.arrivals === this.arrivalsAtLook && isBefore(watch.furthest ?? mark, last)
      this.arrivalsAtLook = watch.arrivals
      this.hidden.onLook()
      this.onMark(mark)
      if (!isEntry(last) || !isBefore(mark, last)) return this.received.size > 0

      const standstill = this.standstill ??= this.beginStandstill({ since: timers.now, mark, last })
      if (timers.now - standstill.since < this.patienceMillis) return true
      if (!standstill.mayRead && !this.isStarved(standstill)) return true
      const view = yield* subscription.view(connection)
      const scene = { connection, isSilent, last, view }
      if (!standstill.mayRead) return view.permits <= 0 || (yield* Effect.as(this.treatHidden(standstill, scene), true))
      if (view.permits > 0) return yield* this.treat(standstill, scene)
      // Leave the message to a consumer that has room for it.
      if (standstill.takeover.hasLock) this.endStandstill()
      return true
    })
  }

  private onMark(mark: EntryId): void {
    this.received = EntrySet.makeMutable(EntrySet.after(this.received, mark))
    const { standstill } = this
    standstill?.takeover.onMark(mark)
    // A reading goes on even if a peer has settled the message, because a handler may be streaming it.
    if (standstill === undefined || standstill.takeover.adopting !== undefined) return
    if (comparePositions(standstill.mark, mark) !== 0) this.endStandstill()
  }

  /** Its result is that of `examine`. */
  private treat(standstill: Standstill, scene: Scene): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { shared, watch } = this.deps
      const isShared = shared !== undefined
      yield* standstill.read(scene, (oldest) => isShared && (scene.isSilent || this.mayBeWithheld(oldest, scene)))
      const hasRemoved = yield* this.removeTails(standstill, scene)
      const { isOver, mark, reading: { oldest } } = standstill
      if (isOver) return true
      if (!isShared || oldest === undefined) return isShared
      const isExplained = this.mayBeWithheld(oldest, scene) && (yield* this.withheld.treat(standstill, oldest, scene))
      if (hasRemoved || isExplained || (yield* this.treatHidden(standstill, scene))) return true
      const mayFallSilent = !scene.isSilent && isBefore(watch.furthest ?? mark, scene.last)
      return isChunk(oldest.head) || this.received.size > 0 || mayFallSilent
    }).pipe(Effect.ensuring(Effect.sync(() => standstill.unlockIfIdle())))
  }

  private removeTails(standstill: Standstill, scene: Scene): Answer<boolean> {
    return Effect.map(this.tails.remove(standstill, scene), (hasRemoved) => {
      if (hasRemoved) this.eagerUntil = this.deps.timers.now + eager.forMillis
      return hasRemoved
    })
  }

  private isStarved({ since }: Standstill): boolean {
    return this.deps.shared !== undefined && this.hidden.hasWaited && this.deps.timers.now - since >= stalledMillis
  }

  /** Succeeds with whether another look may find more. */
  private treatHidden(standstill: Standstill, scene: Scene): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      if (!this.hidden.isPossible(standstill, scene) || scene.view.isBlocked) return false
      if (!this.isStarved(standstill)) return true
      if (standstill.maySearch) {
        yield* this.hidden.search(standstill, scene)
        if (yield* this.removeTails(standstill, scene)) return true
      }
      if (!standstill.isOver) yield* this.hidden.report(standstill, scene)
      return standstill.isReadByPeer
    })
  }

  private mayBeWithheld({ found: [first], head }: Trace, { view }: Scene): boolean {
    return view.unacknowledged === 0 || !EntrySet.has(this.received, first.entry) ||
      this.deps.withheld().includes(head.uuid)
  }
}
