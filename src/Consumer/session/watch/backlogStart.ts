/**
 * What a gapless reading from the mark-delete position shows: the oldest message, and the *tails*. Those are chunks whose first chunk is
 * not in the reading, and so is deleted, or lies at or before that position. Mutable, without an Effect runtime.
 */
import { isChunk } from "../../../Chunking/reducer.ts"
import type { StoredEntry } from "../../../Client/inquiry/readEntries.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"
import { Trace } from "./trace.ts"

/** A chunked message's first entry, and the number of its entries. */
interface Counted {
  readonly head: EntryId
  readonly entries: number
}

export class BacklogStart {
  reached: EntryId
  first: { readonly entry: EntryId; readonly metadata: MessageMetadata | undefined } | undefined
  /** The oldest message, unless the first entry is a tail or is damaged. */
  oldest: Trace | undefined
  /** The tails that are not acknowledged yet, by their uuids. */
  readonly tails = new Map<string, Array<EntryId>>()
  /** What was read since the start or the latest tail. */
  readonly sinceTail = { entries: 0, bytes: 0 }
  /** The whole chunked messages other than the oldest. */
  readonly laterWhole: Array<Counted> = []
  hasChunks = false
  /** The messages that have begun. The value is undefined once one is whole. */
  private readonly begun = new Map<string, Counted | undefined>()
  /** The delivery times of the delayed entries. */
  private readonly dueTimes: Array<number> = []
  private readonly openTails = new Set<string>()
  private hasGap = false

  constructor(mark: EntryId) {
    this.reached = mark
  }

  /** Whether a tail's last chunk is yet to come. */
  get hasOpenTail(): boolean {
    return this.openTails.size > 0
  }

  get unfinishedEntries(): number {
    return [...this.begun.values()].reduce((sum, one) => sum + (one?.entries ?? 0), 0)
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
  }

  visit(stored: StoredEntry): void {
    const { bytes, id } = stored
    const metadata = stored.content?.metadata
    if (this.first === undefined && metadata?.chunkId === 0) this.oldest = new Trace(metadata, this.reached)
    this.first ??= { entry: id, metadata }
    this.reached = id
    this.oldest?.visit(stored)
    this.sinceTail.entries++
    this.sinceTail.bytes += bytes
    this.hasGap ||= metadata === undefined
    if (metadata === undefined) return
    if (Object.hasOwn(metadata, "deliverAtTime")) this.dueTimes.push(Uint64.toNumber(metadata.deliverAtTime))
    if (!isChunk(metadata)) return
    this.hasChunks = true
    const { chunkId, numChunksFromMsg, uuid } = metadata
    const isLast = chunkId >= numChunksFromMsg - 1
    this.openTails.delete(uuid)
    // A producer may resend the whole message, so a uuid can be that of a tail first, and of a whole copy later.
    if (chunkId <= 0 || this.begun.has(uuid)) {
      const { entries, head } = this.begun.get(uuid) ?? { entries: 0, head: id }
      const counted = { entries: entries + 1, head }
      if (isLast && head !== this.first.entry) this.laterWhole.push(counted)
      return void this.begun.set(uuid, isLast ? undefined : counted)
    }
    if (this.hasGap) return
    if (!isLast) this.openTails.add(uuid)
    if (!this.tails.has(uuid)) this.tails.set(uuid, [])
    this.tails.get(uuid)!.push(id)
    this.sinceTail.entries = this.sinceTail.bytes = 0
  }
}
