/**
 * What a gapless reading from the mark-delete position shows: the oldest message, and the *tails*. Those are chunks without a first chunk
 * of their own: it is deleted, or lies at or before that position, or its message was whole before they were resent. Mutable, without an
 * Effect runtime.
 */
import { isChunk } from "../../../../Chunking/reducer.ts"
import type { StoredEntry } from "../../../../Client/inquiry/readEntries.ts"
import { type EntryId, isEntry } from "../../../../MessageId.ts"
import { isBefore, next } from "../../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../../Protocol/uint64.ts"
import * as Limits from "../../chunks/limits.ts"
import { Trace } from "./trace.ts"

/** A chunked message's first entry, and the number of its entries. */
interface Counted {
  readonly head: EntryId
  readonly entries: number
}

/** The first entry after a position that lies in the ledger of `entry`. */
const startOfRun = (after: EntryId, { ledgerId }: EntryId): EntryId =>
  after.ledgerId === ledgerId ? next(after) : { ledgerId, entryId: 0n }

export class BacklogStart {
  reached: EntryId
  first: { readonly entry: EntryId; readonly metadata: MessageMetadata | undefined } | undefined
  /** The oldest message, unless the first entry is a tail or is damaged. */
  oldest: Trace | undefined
  /** The tails that are not acknowledged yet, by their uuids. */
  readonly tails = new Map<string, Array<EntryId>>()
  /** The uuids of the tails that only repeat chunks of a whole message. */
  readonly copies = new Set<string>()
  /** What was read since the start or the latest tail. */
  readonly sinceTail = { entries: 0, bytes: 0 }
  /** The whole chunked messages other than the oldest. */
  readonly laterWhole: Array<Counted> = []
  chunkCount = 0
  /**
   * The first entry of each run that the broker has left out of the reading. It leaves out markers, aborted entries, and what a
   * filter rejects, so a run is never evidence for an acknowledgement.
   */
  readonly leftOut: Array<EntryId> = []
  /** Whether such a run lies before `first`. */
  isOldestLeftOut = false
  /** Whether a run is long enough for a chunked message. */
  hasLongRun = false
  /** Whether the reading has passed over entries, with `skipTo`. */
  hasSkipped = false
  /** The messages that have begun, with the chunk ids since their latest first chunk. */
  private readonly begun = new Map<string, Counted & { readonly chunkIds: Set<number> }>()
  /** The uuids of the messages that had all their chunks. */
  private readonly whole = new Set<string>()
  /** The delivery times of the delayed entries. */
  private readonly dueTimes: Array<number> = []
  private readonly openTails = new Set<string>()
  private hasGap = false

  constructor(mark: EntryId) {
    this.reached = mark
  }

  get hasChunks(): boolean {
    return this.chunkCount > 0
  }

  /** Whether a tail's last chunk is yet to come. */
  get hasOpenTail(): boolean {
    return this.openTails.size > 0
  }

  get unfinishedEntries(): number {
    return [...this.begun.values()].reduce((sum, one) => sum + one.entries, 0)
  }

  /** The first entries of the unfinished messages other than the oldest. */
  get laterUnfinished(): ReadonlyArray<EntryId> {
    return [...this.begun.values()].flatMap(({ head }) => head === this.first!.entry ? [] : head)
  }

  /** How many of the entries can't be handled yet, because they are unfinished or delayed. */
  waitingEntries(wallTime: number): number {
    return this.unfinishedEntries + this.dueTimes.filter((time) => time > wallTime).length
  }

  /** Whether none of the entries is a chunk, or may be one. */
  get isPlain(): boolean {
    return !this.hasChunks && !this.hasGap
  }

  /** Goes on after a stretch that is known to have no chunk. */
  skipTo(position: EntryId | undefined): void {
    if (position === undefined || !isBefore(this.reached, position)) return
    this.reached = position
    this.hasSkipped = true
  }

  visit(stored: StoredEntry): void {
    const { bytes, id } = stored
    const metadata = stored.content?.metadata
    if (this.first === undefined && metadata?.chunkId === 0) this.oldest = new Trace(metadata, this.reached)
    this.noteLeftOut(id)
    this.first ??= { entry: id, metadata }
    this.reached = id
    this.oldest?.visit(stored)
    this.sinceTail.entries++
    this.sinceTail.bytes += bytes
    this.hasGap ||= metadata === undefined
    if (metadata === undefined) return
    if (Object.hasOwn(metadata, "deliverAtTime")) this.dueTimes.push(Uint64.toNumber(metadata.deliverAtTime))
    if (!isChunk(metadata)) return
    this.chunkCount++
    const { chunkId, numChunksFromMsg, uuid } = metadata
    const isLast = chunkId >= numChunksFromMsg - 1
    this.openTails.delete(uuid)
    // A producer may resend the whole message, so a uuid can be that of a tail first, and of a whole copy later.
    if (chunkId <= 0 || this.begun.has(uuid)) return this.count(id, metadata)
    if (this.hasGap) return
    if (!isLast) this.openTails.add(uuid)
    if (this.whole.has(uuid)) this.copies.add(uuid)
    if (!this.tails.has(uuid)) this.tails.set(uuid, [])
    this.tails.get(uuid)!.push(id)
    this.sinceTail.entries = this.sinceTail.bytes = 0
  }

  /** Notes the last entry before the ledger of `first`, which ids don't show. */
  onEntryBefore(mark: EntryId, entry: EntryId): void {
    if (!isEntry(entry) || !isBefore(mark, entry)) return
    this.isOldestLeftOut = true
    this.leftOut.unshift(startOfRun(mark, entry))
  }

  /** The runs that are likeliest to block a consumer whose entries have stopped at `furthest`. */
  suspectRuns(furthest: EntryId | undefined): ReadonlyArray<EntryId> {
    const { maxRuns } = Limits.leftOut
    const passed = this.isOldestLeftOut ? 0 : this.leftOut.findLastIndex((start) => isBefore(start, furthest ?? start))
    return this.leftOut.slice(Math.max(0, passed - maxRuns / 2)).slice(0, maxRuns)
  }

  private noteLeftOut(id: EntryId): void {
    const start = startOfRun(this.reached, id)
    const entries = id.entryId - start.entryId
    if (entries <= 0) return
    this.isOldestLeftOut ||= this.first === undefined
    this.hasLongRun ||= entries >= Limits.leftOut.leastEntries
    this.leftOut.push(start)
  }

  /** Chunks can be stored out of order, so the last one doesn't make a message whole. */
  private count(id: EntryId, { chunkId, numChunksFromMsg, uuid }: MessageMetadata): void {
    const { chunkIds, entries, head } = this.begun.get(uuid) ?? { chunkIds: new Set<number>(), entries: 0, head: id }
    const counted = { entries: entries + 1, head }
    if (chunkId <= 0) chunkIds.clear()
    if (chunkIds.add(chunkId).size < numChunksFromMsg) return void this.begun.set(uuid, { ...counted, chunkIds })
    this.begun.delete(uuid)
    this.whole.add(uuid)
    if (head !== this.first!.entry) this.laterWhole.push(counted)
  }
}
