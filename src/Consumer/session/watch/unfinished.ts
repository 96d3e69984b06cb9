/**
 * Finds out why a message that this consumer holds gets no further chunk, by reading the topic after its latest one.
 *
 * - The next chunk is stored. On Shared the broker has stranded it, and on Key_Shared its key has moved. The held chunks are released.
 * - Its producer has gone on without it. It leaves the backlog.
 * - Neither. It stays, because its producer may only be slow.
 */
import * as Effect from "effect/Effect"
import * as Random from "effect/Random"
import type { Held } from "../../../Chunking/progress.ts"
import { isChunk } from "../../../Chunking/reducer.ts"
import type { StoredEntry } from "../../../Client/inquiry/readEntries.ts"
import { BoundedMap } from "../../../internal/boundedMap.ts"
import { compareEntries, type EntryId, firstOf, further, keyOf } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { slotOf } from "../../keyShared.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import { type SharedChunks, strandedMillis } from "../chunks/sharedChunks.ts"
import type { StoredChunks } from "../chunks/storedChunks.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Check, Sight, Watching } from "./check.ts"
import { Trace } from "./trace.ts"
import * as Verdicts from "./verdicts.ts"

export interface Deps {
  readonly watch: Watching
  readonly buffer: SessionBuffer
  readonly chunks: ChunkReceiver
  readonly shared: SharedChunks | undefined
  readonly stored: StoredChunks
  readonly stallTimeout: number
  /** Called while the consumer holds chunks without their first one. */
  readonly onTail: () => void
}

/** What the watch knows of a message. It outlasts a redelivery, so that no stretch of the topic is read twice for it. */
interface Case {
  held: Held<MessageMetadata>
  /** The furthest entry that the consumer has ever had of it. */
  readonly end: EntryId
  readonly trace: Trace | undefined
  releases: number
  /** On Key_Shared: the latest stored entry of its hash slot, which can't move to another consumer while this one holds a chunk. */
  ofSlot?: EntryId | undefined
}

const maxCases = 10_000
const slowLookMillis = { shared: 10_000, keyShared: 10_000, singleActive: 30_000 }
/** A look reads this much, and then judges what it has found. */
const bytesOfLook = 64 * 1024 * 1024
/** After so many releases, a next chunk that the broker passes over is probably acknowledged. */
const maxHopefulReleases = 5

const isHead = ({ chunks }: Held<unknown>): boolean => chunks.length > 0 && chunks.at(-1)!.chunkId === chunks.length - 1
const endOf = ({ entries }: Held<unknown>): EntryId => entries.at(-1)!

export class Unfinished extends SessionComponent<Deps> implements Check {
  private readonly type = this.settings.singleActive ? "singleActive" : this.deps.shared ? "shared" : "keyShared"
  private readonly known = new BoundedMap<string, Case>(maxCases)
  /** The cases of the last look, and those of them that only a new hint brings further. */
  private cases: ReadonlyArray<Case> = []
  private cold: ReadonlyArray<Trace> = []
  /** On Key_Shared: the furthest entry that has arrived for the hash slot of each chunk. */
  private readonly arrivedOfSlot = new Map<number, EntryId>()
  private isWatching = false
  private freshAt = 0
  /** The topic's last entry at the look before. A later entry may just be on its way. */
  private earlierLast: EntryId | undefined
  /** One stranded message silences all consumers. At different times, its restart spares the others theirs. */
  private spread: number | undefined

  get withheld(): ReadonlyArray<string> {
    return this.type === "singleActive" ? [] : this.cases.flatMap(({ held, releases, trace }) => {
      const next = trace?.found[0]?.entry
      return next !== undefined && (releases < maxHopefulReleases || !this.hasPassed(next)) ? held.uuid : []
    })
  }

  onEntry(entry: EntryId, metadata: MessageMetadata, isFresh: boolean): void {
    const isOfChunk = isChunk(metadata)
    if (!this.isWatching && !isOfChunk) return
    if (!this.isWatching || (isOfChunk && this.cases.length > 0)) this.deps.watch.lookIn(this, this.lookMillis)
    if (isFresh || !this.isWatching) this.freshAt = this.deps.buffer.time.now()
    this.isWatching = true
    for (const trace of this.cold) trace.onReceived(entry, metadata)
    if (this.type !== "keyShared") return
    const slot = this.slotOf(metadata)
    if (isOfChunk || this.arrivedOfSlot.has(slot)) {
      this.arrivedOfSlot.set(slot, further(this.arrivedOfSlot.get(slot), entry))
    }
  }

  onSuspect(): void {
    this.deps.watch.lookIn(this, strandedMillis)
  }

  private get lookMillis(): number {
    return Math.min(this.deps.stallTimeout, this.deps.chunks.config.expireIncompleteAfter, slowLookMillis[this.type])
  }

  /** A segment deals its keys in a few buckets, so any entry may share one. */
  private slotOf(metadata: MessageMetadata): number {
    return this.settings.endsWithSeal === true ? 0 : slotOf(metadata)
  }

  private hasPassed(entry: EntryId): boolean {
    const { furthest } = this.deps.watch
    return furthest !== undefined && isBefore(entry, furthest)
  }

  look(sight: Sight): Effect.Effect<number | undefined> {
    return Effect.gen({ self: this }, function*() {
      const { buffer, chunks, position, position: { epoch }, shared, watch } = this.deps
      const { now: began } = this.deps.timers
      const { due: suspects, millis } = shared?.suspects(this.spread ??= yield* Random.next) ?? { due: [] }
      const held = chunks.held
      if (held.some((one) => one.chunks.length > 0 && one.chunks[0].chunkId > 0)) this.deps.onTail()
      const isResting = held.every(({ state }) => state === "expired")
      const next = Math.min(
        millis ?? Infinity,
        isResting ? Math.min(chunks.config.expireIncompleteAfter, slowLookMillis[this.type]) : this.lookMillis
      )
      const isOfInterest = (one: Held<MessageMetadata>) =>
        one.state === "expired" || suspects.some(({ uuid }) => uuid === one.uuid) ||
        (this.type !== "singleActive" && this.quietOf(one) >= this.lookMillis)
      this.cases = held.flatMap((one) => this.caseOf(one, isOfInterest(one)) ?? [])
      if (held.length === 0 && millis === undefined) {
        this.isWatching = false
        this.arrivedOfSlot.clear()
        return undefined
      }
      if (this.cases.length + suspects.length === 0) return next

      const { arrivals } = watch
      const { last, mark } = yield* sight.last
      if (position.epoch !== epoch) return next
      const isSuspect = (uuid: string) => watch.arrivals === arrivals && suspects.some((tie) => tie.uuid === uuid)
      // The first restart of a suspect needs no reading, unless it would break a stream. A closing consumer assembles nothing.
      const hasty = suspects.filter(({ entries, redeliveryCount, uuid }) =>
        isSuspect(uuid) && isBefore(entries.at(-1)!, last) &&
        (shared!.isLeaving || (redeliveryCount === 0 && !this.settings.streaming))
      )
      if (hasty.length > 0) {
        this.release(hasty.map(({ uuid }) => uuid))
        return next
      }

      const judge = (one: Case) => Verdicts.judgeHeld(this.factsOf(one, last, isSuspect(one.held.uuid)))
      yield* Effect.ignore(this.read(this.cases.filter((one) => judge(one) === "read"), last))
      if (position.epoch !== epoch) return next
      const ends = new Set(chunks.held.map((one) => `${keyOf(endOf(one))} ${one.entries.length}`))
      const unchanged = this.cases.filter(({ held }) => ends.has(`${keyOf(endOf(held))} ${held.entries.length}`))
      const { release: stuck = [], remove = [], read = [] } = Object.groupBy(
        unchanged.filter((one) => !this.dropIfSkipped(one, mark)),
        judge
      )
      for (const { held } of remove) chunks.judge(held, "dead")
      // A release would break a stream that is being read. On Key_Shared it must, because the key has another consumer now.
      const release = stuck.filter(({ held }) =>
        shared === undefined || chunks.streamed?.bypassBroker(held.uuid) !== true
      )
      if (release.length > 0 && !buffer.permits.isExhausted) {
        const slow = release.find(({ held }) => !isSuspect(held.uuid))
        if (slow !== undefined && this.type !== "keyShared") this.warnOfStall(slow)
        for (const one of release) [one.releases, one.ofSlot] = [one.releases + 1, undefined]
        this.release(release.map(({ held }) => held.uuid))
      }
      this.earlierLast = last
      this.cold = this.cases.flatMap(({ trace }) => trace?.isCold === true ? trace : [])
      return read.length > 0 ? 1 : Math.max(1, next - (this.deps.timers.now - began))
    }).pipe(Effect.orElseSucceed(() => this.lookMillis))
  }

  private quietOf({ chunks, lastProgress }: Held<unknown>): number {
    return this.deps.buffer.time.now() - chunks.reduce((latest, { now }) => Math.max(latest, now), lastProgress)
  }

  private caseOf(held: Held<MessageMetadata>, mayOpen: boolean): Case | undefined {
    const key = `${this.deps.position.movedAt} ${keyOf(held.entries[0])}`
    const before = this.known.use(key)
    if (before !== undefined && compareEntries(endOf(held), before.end) === 0) return Object.assign(before, { held })
    if (!mayOpen) return undefined
    // An earlier copy of the message may have its last chunk between the held entries.
    const after = held.entries.length > held.chunks.length ? held.entries[0] : endOf(held)
    const trace = isHead(held) ? new Trace(held.chunks[0].metadata, after) : undefined
    const opened = { held, end: endOf(held), trace, releases: 0 }
    this.known.set(key, opened)
    return opened
  }

  private factsOf(one: Case, last: EntryId, isSuspect: boolean): Verdicts.Held {
    const { buffer, stallTimeout } = this.deps
    return {
      type: this.type,
      isHead: one.trace !== undefined,
      hasExpired: one.held.state === "expired",
      isSuspect,
      quiet: this.quietOf(one.held),
      silence: buffer.time.now() - this.freshAt,
      // Without stall detection, a message is released when it would expire.
      patience: stallTimeout === Infinity ? this.deps.chunks.config.expireIncompleteAfter : 2 * stallTimeout,
      releases: one.releases,
      topic: this.findingOf(one, last, isSuspect)
    }
  }

  private findingOf({ end, held, ofSlot, trace }: Case, last: EntryId, isSuspect: boolean): Verdicts.Held["topic"] {
    if (trace === undefined) return isBefore(end, last) ? "unknown" : "nothing"
    const isDead = trace.found.length === 0 && trace.isDead(last)
    if (isDead && held.state === "expired") return "dead"
    const isRead = !isBefore(trace.reached, last)
    const holdsUpSlot = isRead && ofSlot !== undefined &&
      isBefore(this.arrivedOfSlot.get(this.slotOf(trace.head)) ?? end, ofSlot)
    const next = trace.found[0]?.entry ?? (holdsUpSlot ? ofSlot : undefined)
    if (next === undefined) {
      return isRead
        ? "nothing"
        : (trace.isCold && held.state === "expired") || !this.deps.stored.isAvailable
        ? "unknown"
        : "unread"
    }
    if (!isSuspect && isBefore(this.earlierLast ?? end, next)) return "nothing"
    return this.hasPassed(next) ? "passed" : "waiting"
  }

  /** Reads on for all these messages at once. */
  private read(cases: ReadonlyArray<Case>, last: EntryId) {
    if (cases.length === 0) return Effect.void
    const open = new Set(cases.map((one) => ({
      one,
      trace: one.trace!,
      entries: EntrySet.fromEntries(one.held.entries),
      slot: this.slotOf(one.trace!.head)
    })))
    let bytes = 0
    const visit = (stored: StoredEntry) => {
      const slotOfEntry = this.type === "keyShared" && stored.content ? this.slotOf(stored.content.metadata) : undefined
      for (const reading of open) {
        const { entries, one, slot, trace } = reading
        // Keep an entry that has not arrived, or a busy key would always have one that may be on its way.
        const isNew = slot === slotOfEntry && isBefore(trace.reached, stored.id)
        if (isNew && !isBefore(this.arrivedOfSlot.get(slot) ?? one.end, one.ofSlot ?? one.end)) one.ofSlot = stored.id
        trace.visit(stored, EntrySet.has(entries, stored.id))
        if (trace.found.length > 0) open.delete(reading)
      }
      return open.size === 0 || (bytes += stored.bytes) >= bytesOfLook
    }
    return Effect.map(
      this.deps.stored.scan(firstOf(cases.map(({ trace }) => trace!.reached)), last, visit),
      (reached) => {
        for (const { trace } of open) trace.reached = further(trace.reached, reached)
      }
    )
  }

  /** Forgets an expired message whose first chunk an operator or a TTL has removed. Returns whether it has. */
  private dropIfSkipped({ held: { chunks, producerName, state, uuid } }: Case, mark: EntryId | undefined): boolean {
    if (
      state !== "expired" || mark === undefined || isBefore(mark, chunks[0].entry) || this.deps.position.readsCompacted
    ) return false
    this.deps.chunks.stepOutsideRead({ _tag: "Cut", topic: this.settings.topic, producerName, uuid })
    return true
  }

  private release(uuids: ReadonlyArray<string>): void {
    this.spread = undefined
    ;(this.deps.shared ?? this.deps.chunks).restart(new Set(uuids))
  }

  private warnOfStall({ held: { entries, uuid }, trace }: Case): void {
    const next = trace?.found[0]?.entry
    const where = `in the middle of a chunked message (${uuid} at ${keyOf(entries[0])})`
    const cause = next === undefined
      ? `may have stalled ${where}`
      : `has stalled ${where}, whose next chunk is stored at ${keyOf(next)}`
    this.warn("chunks_stalled", `the broker ${cause}; its chunks will be redelivered`)
  }
}
