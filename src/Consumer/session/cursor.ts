/**
 * Where a session stands on its topic. Mutable, one a session, without an Effect runtime.
 *
 * A subscription without a cursor on the broker has it here: everything up to `taken` was handed over, and after a
 * reconnect it goes on behind that. A durable subscription has its cursor on the broker; here is only what is to be
 * dropped after a seek that went into the middle of an entry.
 *
 * Where a subscription is shared, others' messages may come from anywhere on the topic. There it is known entry by entry
 * what was handed over, not by a place.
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
  MessageId
} from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import * as TopicPosition from "../position.ts"

/** A message that was received, not handed over, and is forgotten: it comes again. */
export interface Forgotten {
  readonly messageId: MessageId
  readonly received: { readonly entries: ReadonlyArray<EntryId> }
}

/** Entries are missing between two that came. */
export interface Gap {
  /** Undefined when none had come yet. */
  readonly before: EntryId | undefined
  readonly first: EntryId
}

/** So many runs of neighbouring entries are known of those that were handed over where others get messages, too. */
const maxRuns = 4000

export class Cursor {
  /** A gap that may be the broker's fault. Nothing after it is handed over, and a new subscription begins before it. */
  gap: Gap | undefined
  /** Whether the session began with the first message of the topic. */
  isFromEarliest = false
  /** Everything up to here was handed over, or lies before the start. */
  private taken: MessageId | undefined
  /** Where the session at the broker begins, this entry included. */
  private from: EntryId | undefined
  /** Nothing up to here is ever handed over. */
  private start: MessageId | undefined
  /** Messages up to here were handed over before, but for what was wanted again. */
  private dropped: MessageId | undefined
  /** The entry that came last from there: everything up to it waits, is held, is wanted again, or is done. */
  private arrived: EntryId | undefined
  /** Asked for again, and not handed over yet: what is behind them may have been. */
  private readonly wanted = new Map<string, EntryId>()
  /** The entries that a reader wanted at its last subscribe, and that have not come since. */
  private readonly outstanding = new Set<string>()
  /**
   * Chunks that a reader was handed while something in front of them was wanted. They are told to the broker when it
   * begins in front of them: sent again they could push out what is wanted, each time.
   */
  private readonly behindWanted = new Map<string, EntryId>()
  private readonly isReader: boolean
  private readonly isShared: boolean
  /** On a shared subscription: what was handed over, and what of it before the session went on. */
  private handed = EntrySet.empty
  private handedBefore = EntrySet.empty

  /** A reader is handed nothing twice, in whatever order it comes. A consumer may ask for what it was handed. */
  constructor(start: TopicPosition.TopicPosition | undefined, isReader = false, isShared = false) {
    this.isReader = isReader
    this.isShared = isShared
    this.moveTo(start)
  }

  /** Everything begins anew, at this place; undefined: wherever the broker says, until {@link pin} tells. */
  moveTo(place: TopicPosition.TopicPosition | undefined): void {
    this.taken = place?.after
    this.start = place?.after
    this.dropped = place?.after
    this.from = place?.from
    this.isFromEarliest = place !== undefined && compareEntries(place.from, earliest) === 0
    this.arrived = this.gap = undefined
    this.handed = this.handedBefore = EntrySet.empty
    this.wanted.clear()
    this.outstanding.clear()
    this.behindWanted.clear()
  }

  /** The session is at a time, whose position only the broker knows. Should it forget that, the session begins with too much. */
  moveToTime(): void {
    this.moveTo(TopicPosition.everything)
    this.isFromEarliest = false
  }

  /** Whether it is known where the session stands. An end of the topic is another place tomorrow. */
  get isPinned(): boolean {
    return this.taken !== undefined && !TopicPosition.isEnd(this.taken)
  }

  /** The broker says where the session stands. */
  pin({ entryId, ledgerId }: EntryId): void {
    this.moveTo(TopicPosition.ofMessage(new MessageId(ledgerId, entryId), false))
  }

  /** Everything behind this entry is wanted again, handed over or not; but nothing from before the start. */
  goBack(mark: EntryId): void {
    const { start } = this
    // The mark says nothing of compacted messages, which may lie before the first stored ledger.
    if (this.isFromEarliest && !isEntry(mark)) return this.moveTo(TopicPosition.everything)
    // A mark that is no place on the topic.
    if (TopicPosition.isEnd(mark)) return
    this.pin(mark)
    if (start === undefined || TopicPosition.isEnd(start) || compareEntries(start, this.start!) < 0) return
    this.start = this.taken = this.dropped = start
  }

  /** Whether a message that came, in these entries, is to be dropped. */
  isDropped(entries: ReadonlyArray<EntryId>, batchIndex: number): boolean {
    const last = entries.length === 1 ? entries[0] : lastOf(entries)
    return isUpTo(last, batchIndex, this.start) ||
      (isUpTo(last, batchIndex, this.dropped) && !this.isWanted(entries))
  }

  /** On a shared subscription: whether an entry was handed over before the session went on, and isn't wanted again. */
  isHanded(entry: EntryId): boolean {
    return EntrySet.has(this.handedBefore, entry) && !this.isWanted([entry])
  }

  /** Whether one of these lies in front of where the session at the broker began: there it can't be asked for. */
  isBehind(entries: ReadonlyArray<EntryId>): boolean {
    const { from } = this
    return from !== undefined && !TopicPosition.isEnd(from) && entries.some((entry) => compareEntries(entry, from) < 0)
  }

  /** The wanted entries that lie there. */
  get wantedBehind(): ReadonlyArray<EntryId> {
    return [...this.wanted.values()].filter((entry) => this.isBehind([entry]))
  }

  private isWanted(entries: ReadonlyArray<EntryId>): boolean {
    return this.wanted.size > 0 && entries.some((entry) => this.wanted.has(keyOf(entry)))
  }

  /** Whether something up to this message was asked for again and is still to come. */
  wantsUpTo(last: MessageId): boolean {
    if (this.wanted.size === 0) return false
    for (const entry of this.wanted.values()) if (compareEntries(entry, last) <= 0 && !this.isGone(entry)) return true
    return false
  }

  /** Whether the broker has left out a wanted entry. Then it is trimmed or compacted away. */
  private isGone(entry: EntryId): boolean {
    const { arrived, gap } = this
    return gap === undefined && arrived !== undefined && compareEntries(entry, arrived) < 0 &&
      this.outstanding.has(keyOf(entry))
  }

  /** Entries of a message that was given up, or could not be decrypted, are asked for again. */
  want(entries: ReadonlyArray<EntryId>): void {
    for (const entry of entries) {
      this.wanted.set(keyOf(entry), entry)
      this.behindWanted.delete(keyOf(entry))
    }
  }

  /** A message is done with, whether or not it was asked for again. */
  done(entries: ReadonlyArray<EntryId>): void {
    if (this.wanted.size === 0) return
    for (const entry of entries) this.wanted.delete(keyOf(entry))
    if (this.wanted.size === 0) this.behindWanted.clear()
  }

  /** So is everything up to here. */
  doneUpTo(end: EntryId): void {
    this.done([...this.wanted.values()].filter((entry) => compareEntries(entry, end) <= 0))
  }

  /** Entries that the broker need not send, though it begins in front of them. */
  get settled(): ReadonlyArray<EntryId> {
    return [...this.behindWanted.values()]
  }

  onArrived(entry: EntryId): void {
    this.arrived = further(this.arrived, entry)
    if (this.outstanding.size > 0) this.outstanding.delete(keyOf(entry))
  }

  /** The furthest entry that has come from where the session stands. */
  get furthest(): EntryId | undefined {
    return this.arrived
  }

  /** Whether messages up to this entry were handed over, or lie before the start. */
  hasTaken(entry: EntryId): boolean {
    return this.taken !== undefined && comparePositions(entry, this.taken) <= 0
  }

  onTaken(id: MessageId): void {
    if (this.isReader && this.wanted.size > 0) {
      for (const entry of id.chunks ?? []) {
        if (!this.wanted.has(keyOf(entry))) this.behindWanted.set(keyOf(entry), entry)
      }
    }
    if (this.isReader && isUpTo(id, id.batchIndex, this.taken)) return
    this.taken = id
    // A batch counts as handed over with its last message.
    if (!this.isShared || id.batchIndex + 1 < id.batchSize) return
    this.handed = EntrySet.atMost(EntrySet.addAll(this.handed, id.chunks ?? [id]), maxRuns)
  }

  /** A message that was taken waits again: nobody has seen it. */
  onPutBack(id: MessageId): void {
    if (this.isShared) this.handed = EntrySet.without(this.handed, EntrySet.fromEntries(id.chunks ?? [id]))
    if (isUpTo(id, id.batchIndex, this.taken) && !this.isWanted(id.chunks ?? [id])) {
      this.taken = TopicPosition.ofMessage(id, true).after
    }
  }

  /** Whether there is nothing left up to this message. `isIdle`: nothing that came waits, in part or whole. */
  isPast(last: MessageId, isIdle: boolean): boolean {
    if (this.wantsUpTo(last)) return false
    if (!isEntry(last) || isUpTo(last, last.batchIndex, this.taken)) return true
    return isIdle && this.gap === undefined && this.arrived !== undefined && compareEntries(last, this.arrived) <= 0
  }

  /**
   * Where a subscription without a cursor on the broker goes on: behind what was handed over, but not behind an entry
   * that was forgotten, or is held in part. What lies between the two was handed over and comes again; it is dropped.
   * Undefined when it begins where its options say.
   */
  again(forgotten: ReadonlyArray<Forgotten>, held: EntryId | undefined): EntryId | undefined {
    this.done([...this.wanted.values()].filter((entry) => this.isGone(entry)))
    // An incomplete message is queued when it is given up. The messages after it may have been handed over by then.
    for (const { messageId, received } of this.isReader ? forgotten : []) {
      if (isUpTo(messageId, messageId.batchIndex, this.taken)) this.want(received.entries)
    }
    const first = forgotten.find(({ received }) => !this.isWanted(received.entries))
    const { gap } = this
    if (gap !== undefined) this.arrived = gap.before
    if (first !== undefined && (gap === undefined || compareEntries(first.messageId, gap.first) < 0)) {
      this.taken = TopicPosition.ofMessage(first.messageId, true).after
    }
    const { taken } = this
    if (this.isShared) this.handedBefore = this.handed
    else this.dropped = taken
    const candidates = forgotten.map(({ received }) => firstOf(received.entries))
    for (const entry of this.wanted.values()) candidates.push(entry)
    if (held !== undefined) candidates.push(held)
    // Not behind what was taken: what had come in front of it may have been forgotten, and not come since.
    if (this.arrived !== undefined) candidates.push(TopicPosition.next(this.arrived))
    else if (this.from !== undefined) candidates.push(this.from)
    this.from = candidates.sort(comparePositions)[0]
    this.arrived = this.gap = undefined
    this.outstanding.clear()
    if (this.isReader) { for (const key of this.wanted.keys()) this.outstanding.add(key) }
    return this.from
  }
}

const isUpTo = (entry: EntryId, batchIndex: number, end: MessageId | undefined): boolean => {
  if (end === undefined || TopicPosition.isEnd(end)) return false
  const order = compareEntries(entry, end)
  return order === 0 ? end.batchIndex < 0 || batchIndex <= end.batchIndex : order < 0
}
