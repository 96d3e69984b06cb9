/**
 * A reader's cursor. It only moves forward, so no message is delivered twice, and a delivered message counts as
 * acknowledged. A consumer's may move back when it requests redelivery.
 */
import type { DeliveredEntry } from "../Consumer/messages/deliveredEntry.ts"
import { afterEntry, ofMessage, type TopicPosition } from "../Consumer/position.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import { Cursor, type Forgotten, isUpTo } from "../Consumer/session/position/cursor.ts"
import {
  before,
  compareEntries,
  comparePositions,
  type EntryId,
  firstOf,
  further,
  keyOf,
  lastOf,
  type MessageId
} from "../MessageId.ts"

/** A gap in the ids of two entries that arrived one after the other. */
export interface Gap {
  /** The entry before the gap. Undefined if none had arrived. */
  readonly before: EntryId | undefined
  readonly first: EntryId
}

export class ReaderCursor extends Cursor {
  /**
   * A gap in the entry ids that is being checked, because the broker may have skipped messages there. Later entries are
   * held back, and a resubscribe starts before the gap.
   */
  gap: Gap | undefined
  /** False once the receiver queue has got a message that doesn't follow the others, or that a resubscribe must bring again. */
  private isQueueInOrder = true
  /** The last entry that was passed to the receiver queue, and not dropped there. */
  private queued: EntryId | undefined
  /** The entries that awaited redelivery when the reader last subscribed, and that have not arrived since. */
  private outstanding = new Set<string>()
  /** The last message that the application has got, or else the start. `taken` is ahead, because a Stream takes messages in groups. */
  read: MessageId | undefined

  override moveTo(place: TopicPosition | undefined): void {
    super.moveTo(place)
    this.gap = this.queued = undefined
    this.read = place?.after
    this.outstanding.clear()
  }

  /** The id for a checkpoint. It lies before a message that awaits redelivery, so the later ones may come twice. */
  get resumesAfter(): MessageId | undefined {
    const { read, start, wanted } = this
    if (wanted.size === 0) return read
    const missing = [...wanted.values()].filter((entry) => isUpTo(entry, -1, read) && !this.isGone(entry))
    if (missing.length === 0) return read
    const first = firstOf(missing)
    return isUpTo(first, -1, start) ? start : afterEntry(before(first)).after
  }

  /** Notes that the application has got a message. An incomplete or redelivered one comes late, and must not move the position back. */
  onRead(id: MessageId): void {
    if (!isUpTo(id, id.batchIndex, this.read)) this.read = id
  }

  override get isPinned(): boolean {
    return this.hasQueued || super.isPinned
  }

  onQueueCleared(): void {
    this.queued = undefined
    this.isQueueInOrder = true
  }

  /**
   * Whether a resubscribe that must bring these entries again leaves the receiver queue as it is. It doesn't if it goes back into the
   * queued messages, as for overlapping chunked ones, because the session acknowledges the chunks that it gets twice.
   */
  keepsQueue(needed: ReadonlyArray<EntryId>): boolean {
    const { queued } = this
    return this.isQueueInOrder &&
      (queued === undefined || [...needed, ...this.wanted.values()].every((entry) => compareEntries(entry, queued) > 0))
  }

  override isQueued(entry: EntryId): boolean {
    return this.queued !== undefined && compareEntries(entry, this.queued) <= 0 && !this.hasTaken(entry)
  }

  get hasQueued(): boolean {
    return this.queued !== undefined
  }

  onQueued(received: DeliveredEntry): void {
    const { chunk, entries } = received
    if (this.wanted.size > 0 || (chunk?.complete === false && chunk.reason !== "expired")) this.isQueueInOrder = false
    this.queued = further(this.queued, lastOf(entries))
  }

  /**
   * Whether an entry that awaits redelivery no longer exists. That shows when a later entry arrives first: the broker has
   * trimmed it, or compaction has removed it.
   */
  protected override isGone(entry: EntryId): boolean {
    const { furthest, gap } = this
    return gap === undefined && furthest !== undefined && compareEntries(entry, furthest) < 0 &&
      this.outstanding.has(keyOf(entry))
  }

  override onArrived(entry: EntryId): void {
    super.onArrived(entry)
    if (this.outstanding.size > 0) this.outstanding.delete(keyOf(entry))
  }

  /** Whether the messages up to this entry were delivered, or are before the start position. */
  hasTaken(entry: EntryId): boolean {
    return this.taken !== undefined && comparePositions(entry, this.taken) <= 0
  }

  override onTaken(id: MessageId): void {
    if (!isUpTo(id, id.batchIndex, this.taken)) super.onTaken(id)
  }

  /** An incomplete chunked message is delivered out of order, so don't rewind to it. Mark only its chunks as needed again. */
  override onPutBack(id: MessageId, isIncomplete = false): void {
    if (isIncomplete) return this.want(id.chunks!)
    if (isUpTo(id, id.batchIndex, this.read)) this.read = ofMessage(id, true).after
    super.onPutBack(id)
  }

  override isPast(last: MessageId, isIdle: boolean): boolean {
    return super.isPast(last, isIdle && this.gap === undefined)
  }

  override resumeFrom(forgotten: ReadonlyArray<Forgotten>, unfinished: EntryId | undefined): EntryId | undefined {
    this.done([...this.wanted.values()].filter((entry) => this.isGone(entry)))
    const { queued, taken } = this
    // The kept messages count as taken for the new start, and only for that.
    if (queued !== undefined && !isUpTo(queued, Infinity, taken)) this.taken = afterEntry(queued).after
    // An incomplete chunked message is queued late, when assembly gives up on it. The position may be past it by then, so
    // record that it must be redelivered.
    for (const { messageId, received } of forgotten) {
      if (isUpTo(messageId, messageId.batchIndex, this.taken)) this.want(received.entries)
    }
    if (this.gap !== undefined) this.furthest = this.gap.before
    const from = super.resumeFrom(forgotten, unfinished, this.gap?.first)
    if (queued !== undefined) this.taken = taken
    this.gap = undefined
    this.outstanding = new Set(this.wanted.keys())
    return from
  }
}

/** The cursor of a reader's session. A non-persistent topic has none. */
export const cursorOf = (session: unknown): ReaderCursor | undefined =>
  (session as ConsumerSession | undefined)?.reader?.cursor as ReaderCursor | undefined
