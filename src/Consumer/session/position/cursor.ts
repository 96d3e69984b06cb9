/**
 * A session's position on its topic. Mutable, one per session, without an Effect runtime.
 *
 * For a non-durable subscription this is the only lasting cursor: all messages up to `taken` were delivered, and a
 * reconnect resumes after them. For a durable subscription it only records which messages to drop after a seek into a
 * batch or between chunks, and ignores what is taken, put back or wanted.
 *
 * On Shared and Key_Shared, redeliveries arrive from anywhere on the topic. There the delivered entries are tracked
 * individually.
 */
import {
  compareEntries,
  comparePositions,
  earliest,
  type EntryId,
  firstOf,
  further,
  isEntry,
  keyOf,
  lastOf,
  type MessageId
} from "../../../MessageId.ts"
import { isEnd, next } from "../../../MessageId/entryOrder.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"
import * as TopicPosition from "../../position.ts"
import type { PositionKind } from "../../settings.ts"
import { LocalAcks, maxRuns } from "./localAcks.ts"

/** A queued message that was dropped before delivery, and must be read again. */
export interface Forgotten {
  readonly messageId: MessageId
  readonly received: { readonly entries: ReadonlyArray<EntryId> }
}

export class Cursor {
  /** Whether the session keeps the position, because the broker forgets it at a disconnect. */
  readonly isLocal: boolean
  /** Whether the session began with the first message of the topic. */
  isFromEarliest = false
  /** All messages up to this id were delivered, or are before the start position. */
  protected taken: MessageId | undefined
  /** The entry at which the last subscribe asked the broker to start. */
  private from: EntryId | undefined
  /** The furthest start of all subscribes. The broker has counted the entries before it as acknowledged. */
  private furthestFrom: EntryId | undefined
  /** The start position. Messages up to this id are never delivered. */
  start: MessageId | undefined
  /**
   * Messages up to this id were delivered before the resubscribe. They are dropped unless their redelivery was
   * requested.
   */
  private dropped: MessageId | undefined
  /**
   * The furthest entry that has arrived before a resubscribe. A message that is put back moves `dropped` back, and the acknowledged
   * entries up to here must not come again with it. Only some of them would, so a key could end on an older message.
   */
  private passed: EntryId | undefined
  /** The furthest entry that has arrived since the last subscribe. */
  furthest: EntryId | undefined
  /** The entries that await redelivery. Later entries may already have been delivered. */
  protected readonly wanted = new Map<string, EntryId>()
  private readonly isShared: boolean
  /**
   * The entries delivered on a Shared or Key_Shared subscription. `deliveredBefore` is their snapshot at the last
   * resubscribe.
   */
  private delivered = EntrySet.empty
  private deliveredBefore = EntrySet.empty
  /** Stays empty for a reader and on a durable subscription. */
  acks: LocalAcks

  constructor(kind: PositionKind, isShared = false) {
    this.isLocal = kind === "nonDurable"
    this.isShared = isShared
    this.acks = new LocalAcks(isShared)
  }

  /**
   * Resets the cursor to a position. With undefined the position is unknown, until {@link pin} sets the one that the
   * broker reports.
   */
  moveTo(place: TopicPosition.TopicPosition | undefined): void {
    this.taken = place?.after
    this.start = place?.after
    this.dropped = place?.after
    this.from = place?.from
    this.isFromEarliest = place !== undefined && compareEntries(place.from, earliest) === 0
    this.furthest = this.furthestFrom = this.passed = undefined
    this.delivered = this.deliveredBefore = EntrySet.empty
    this.acks = new LocalAcks(this.isShared)
    this.wanted.clear()
  }

  /**
   * Resets the cursor after a seek to a publish time, for which only the broker knows the entry. If the broker forgets the
   * subscription before it has reported that entry, the session restarts at the earliest message.
   */
  moveToTime(): void {
    if (!this.isLocal) return this.moveTo(undefined)
    this.moveTo(TopicPosition.everything)
    this.isFromEarliest = false
  }

  /** Whether the position is a real message id. `earliest` and `latest` are not, because they move over time. */
  get isPinned(): boolean {
    return this.taken !== undefined && !isEnd(this.taken)
  }

  /** Sets the position to the mark-delete position that the broker has reported. */
  pin(mark: EntryId): void {
    this.moveTo(TopicPosition.afterEntry(mark))
  }

  /** Rewinds to redeliver all entries after the mark-delete position, but none before the start position. */
  goBack(mark: EntryId): void {
    const { acks } = this
    this.moveAfter(mark)
    if (this.acks !== acks) acks.forgetUnacknowledged()
    this.acks = acks
  }

  private moveAfter(mark: EntryId): void {
    const { start } = this
    // Go back to the earliest message, because compacted messages may be older than the ledger of the mark-delete position.
    if (this.isFromEarliest && !isEntry(mark)) return this.moveTo(TopicPosition.everything)
    // Keep the position if the broker reports `earliest` or `latest` as the mark-delete position, since those name no entry.
    if (isEnd(mark)) return
    this.pin(mark)
    if (start === undefined || isEnd(start) || compareEntries(start, this.start!) < 0) return
    this.start = this.taken = this.dropped = start
  }

  /** Whether to drop the message in these entries, because it is before the start or was already delivered. */
  isDropped(entries: ReadonlyArray<EntryId>, batchIndex: number): boolean {
    const last = entries.length === 1 ? entries[0] : lastOf(entries)
    if (isUpTo(last, batchIndex, this.start)) return true
    const isAcknowledged = this.passed !== undefined && compareEntries(last, this.passed) <= 0 &&
      this.acks.covers(entries)
    return (isAcknowledged || isUpTo(last, batchIndex, this.dropped)) && !this.isWanted(entries)
  }

  /** Whether an entry's message may still wait in the receiver queue after a resubscribe. Only a reader keeps its queue. */
  isQueued(_entry: EntryId): boolean {
    return false
  }

  /** On Shared and Key_Shared: whether an entry was delivered before the last resubscribe, and awaits no redelivery. */
  wasDelivered(entry: EntryId): boolean {
    return EntrySet.has(this.deliveredBefore, entry) && !this.isWanted([entry])
  }

  /**
   * Whether any of these entries is before the start of the last subscribe. The broker can redeliver it only after a new
   * subscribe.
   */
  isBeforeStart(entries: ReadonlyArray<EntryId>): boolean {
    const { from } = this
    return this.isLocal && from !== undefined && !isEnd(from) &&
      entries.some((entry) => compareEntries(entry, from) < 0)
  }

  /** The entries that await redelivery and are before the current subscription's start. */
  get wantedBeforeStart(): ReadonlyArray<EntryId> {
    return [...this.wanted.values()].filter((entry) => this.isBeforeStart([entry]))
  }

  /** Whether the application has got all these entries, and has neither acknowledged them nor asked for them again. */
  isUnacknowledged(entries: ReadonlyArray<EntryId>): boolean {
    return this.acks.withoutUnacknowledged(entries).length === 0 && !this.isWanted(entries)
  }

  private isWanted(entries: ReadonlyArray<EntryId>): boolean {
    return this.wanted.size > 0 && entries.some((entry) => this.wanted.has(keyOf(entry)))
  }

  wantsUpTo(last: MessageId): boolean {
    if (this.wanted.size === 0) return false
    for (const entry of this.wanted.values()) if (compareEntries(entry, last) <= 0 && !this.isGone(entry)) return true
    return false
  }

  /** Whether an entry that awaits redelivery no longer exists. A consumer can't tell. */
  protected isGone(_entry: EntryId): boolean {
    return false
  }

  /** Records that these entries await redelivery. */
  want(entries: ReadonlyArray<EntryId>): void {
    if (this.isLocal) { for (const entry of entries) this.wanted.set(keyOf(entry), entry) }
  }

  /** Whether the last subscribe has started past a message that the application has not acknowledged. */
  get isPastUnacknowledged(): boolean {
    return this.isBeforeStart(EntrySet.toArray(this.acks.unacknowledged, 1))
  }

  /** Whether the last subscribe went back for a message, and the broker's mark-delete position is still past it. */
  missesWanted(mark: EntryId): boolean {
    const { acks, furthestFrom } = this
    return !isEnd(mark) && furthestFrom !== undefined &&
      [...this.wanted.values()].some((entry) =>
        EntrySet.has(acks.unacknowledged, entry) && compareEntries(entry, furthestFrom) < 0 &&
        !this.isBeforeStart([entry]) && comparePositions(entry, mark) <= 0
      )
  }

  /** Records that these entries no longer await redelivery. */
  done(entries: ReadonlyArray<EntryId>): void {
    if (this.wanted.size > 0) { for (const entry of entries) this.wanted.delete(keyOf(entry)) }
  }

  doneUpTo(end: EntryId): void {
    this.done([...this.wanted.values()].filter((entry) => compareEntries(entry, end) <= 0))
  }

  onArrived(entry: EntryId): void {
    this.furthest = further(this.furthest, entry)
  }

  onTaken(id: MessageId): void {
    // A redelivery doesn't move the position back, or the next subscribe would deliver the later messages again.
    if (!isUpTo(id, id.batchIndex, this.taken) || !this.isWanted(id.chunks ?? [id])) this.taken = id
    // Only Shared and Key_Shared track single entries, and a batch counts as delivered only with its last message.
    if (!this.isShared || id.batchIndex + 1 < id.batchSize) return
    this.delivered = EntrySet.atMost(EntrySet.addAll(this.delivered, id.chunks ?? [id]), maxRuns)
  }

  /**
   * Moves the position back before a message that was put back into the receiver queue, so that a reconnect doesn't skip
   * it.
   */
  onPutBack(id: MessageId, _isIncomplete = false): void {
    if (!this.isLocal) return
    if (this.isShared) this.delivered = EntrySet.without(this.delivered, EntrySet.fromEntries(id.chunks ?? [id]))
    if (isUpTo(id, id.batchIndex, this.taken) && !this.isWanted(id.chunks ?? [id])) {
      this.taken = TopicPosition.ofMessage(id, true).after
    }
  }

  /** Whether nothing is left to deliver up to this message. `isIdle` means that no message or chunk is buffered. */
  isPast(last: MessageId, isIdle: boolean): boolean {
    if (this.wantsUpTo(last)) return false
    if (!isEntry(last) || isUpTo(last, last.batchIndex, this.taken)) return true
    if (
      this.taken !== undefined && this.taken.batchSize > 0 &&
      compareEntries(last, TopicPosition.entryAfter(this.taken)) < 0
    ) return true
    return isIdle && this.furthest !== undefined && compareEntries(last, this.furthest) <= 0
  }

  /**
   * The entry at which a non-durable subscription resumes: after the delivered messages, but no later than any entry
   * that is still needed. Delivered messages that arrive again are dropped. Undefined leaves the start to the broker and
   * the options. A forgotten message from `limit` on says nothing of the entries before it.
   */
  resumeFrom(
    forgotten: ReadonlyArray<Forgotten>,
    unfinished: EntryId | undefined,
    limit?: EntryId
  ): EntryId | undefined {
    if (!this.isLocal) return undefined
    const first = forgotten.find(({ received }) => !this.isWanted(received.entries))
    if (first !== undefined && (limit === undefined || compareEntries(first.messageId, limit) < 0)) {
      this.taken = TopicPosition.ofMessage(first.messageId, true).after
    }
    const { taken } = this
    if (this.isShared) this.deliveredBefore = this.delivered
    else this.dropped = taken
    const candidates = forgotten.map(({ received }) => firstOf(received.entries))
    for (const entry of this.wanted.values()) candidates.push(entry)
    if (unfinished !== undefined) candidates.push(unfinished)
    // Resume after the last entry that arrived, and not after the last delivered message. That message may be ahead of an
    // entry that was dropped and has not been redelivered.
    if (this.furthest !== undefined) candidates.push(next(this.furthest))
    else if (this.from !== undefined) candidates.push(this.from)
    this.from = candidates.sort(comparePositions)[0]
    if (this.from !== undefined && !isEnd(this.from)) this.furthestFrom = further(this.furthestFrom, this.from)
    if (this.furthest !== undefined) this.passed = further(this.passed, this.furthest)
    this.furthest = undefined
    return this.from
  }
}

export const isUpTo = (entry: EntryId, batchIndex: number, end: MessageId | undefined): boolean => {
  if (end === undefined || isEnd(end)) return false
  const order = compareEntries(entry, end)
  return order === 0 ? end.batchIndex < 0 || batchIndex <= end.batchIndex : order < 0
}
