/**
 * Acknowledged entries that may come all the same, because the broker had sent them again by then. Mutable, one a session,
 * without an Effect runtime.
 *
 * Three things make a broker send again what the application has in hand: a reconnect, an ack timeout, and asking for
 * something else on a subscription where one consumer gets all. An acknowledgement counts for the message, whichever of
 * its copies is acknowledged, so the others are dropped here. Of a batch that counts for each message.
 *
 * The broker is told all of it before it delivers to a new subscription. So this is forgotten then, and what comes again
 * later, because an operator or another consumer has moved the subscription, is handed over. Of a topic that keeps
 * nothing it knows nothing: there nothing comes again, and all entries have one id.
 */
import { compareEntries, type EntryId, further, keyOf } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"

/** Which messages of a batch are acknowledged. Its copies have it in common. */
export interface Acked {
  left: number
  /** 1 for each message that is. */
  readonly done: Uint8Array
  /**
   * The messages that count as done only because the last delivery left them out. The broker also leaves out messages that
   * an open transaction holds, and those come back when it aborts.
   */
  skipped?: Array<number>
}

/** All entries up to a position, and single entries after it. */
export interface Marks {
  readonly upTo: EntryId | undefined
  readonly done: EntrySet.EntrySet
}

export const covers = (upTo: EntryId | undefined, entry: EntryId): boolean =>
  upTo !== undefined && compareEntries(entry, upTo) <= 0

/** So many runs of neighbouring entries are remembered; those in front are forgotten first, and may come twice. */
const maxRuns = 4000
/** So many batches of which some messages are acknowledged. */
const maxBatches = 10_000

export class AckedDuplicates {
  /** Grows whenever `isDone` or `mayRepeat` becomes true for another entry. */
  revision = 0
  private readonly isPersistent: boolean
  /** Everything up to here had come before the last fresh start. */
  private before: EntryId | undefined
  /** Asked for again since. */
  private asked = EntrySet.empty
  /** The acknowledged entries: all up to a place, and entries behind it. */
  private upTo: EntryId | undefined
  private done = EntrySet.empty
  private readonly batches = new Map<string, { readonly entry: EntryId; readonly acked: Acked }>()
  /** The batches that were acknowledged in part when the broker closed the consumer. Empty while it is subscribed. */
  readonly halfDoneAtClose = new Set<string>()

  constructor(isPersistent: boolean) {
    this.isPersistent = isPersistent
  }

  /** Whether an entry can have come before, or come again. */
  mayRepeat(entry: EntryId): boolean {
    return this.isPersistent &&
      ((this.before !== undefined && compareEntries(entry, this.before) <= 0) ||
        (this.asked.size > 0 && EntrySet.has(this.asked, entry)))
  }

  /** Whether it is acknowledged, as far as that is remembered. */
  isDone(entry: EntryId): boolean {
    return covers(this.upTo, entry) || (this.done.size > 0 && EntrySet.has(this.done, entry))
  }

  /** What is known to be acknowledged now. It stays true for the deliveries so far, also when `subscribe` forgets it. */
  get marks(): Marks {
    return { upTo: this.upTo, done: this.done }
  }

  /** The broker is asked for these again. */
  onAsked(entries: ReadonlyArray<EntryId>): void {
    this.revision++
    this.asked = EntrySet.atMost(EntrySet.addAll(this.asked, entries), maxRuns)
  }

  /** These are acknowledged, all that there are of a message. */
  onDone(entries: ReadonlyArray<EntryId>): void {
    if (entries.length > 0 && this.mayRepeat(entries[0])) this.remember(entries)
  }

  /** So is everything up to a place, and entries behind it. */
  onDoneUpTo(upTo: EntryId, entries: ReadonlyArray<EntryId>): void {
    if (!this.isPersistent) return
    this.upTo = further(this.upTo, upTo)
    this.remember(entries)
    this.done = EntrySet.without(this.done, EntrySet.upTo(this.done, this.upTo))
    // The oldest come first, or nearly so.
    for (const [key, { entry }] of this.batches) {
      if (compareEntries(entry, this.upTo) > 0) break
      this.batches.delete(key)
    }
  }

  private remember(entries: ReadonlyArray<EntryId>): void {
    this.revision++
    this.done = EntrySet.atMost(EntrySet.addAll(this.done, entries), maxRuns)
  }

  /** The acknowledged messages of a batch, for all its copies. */
  batchOf(entry: EntryId, size: number): Acked {
    if (!this.isPersistent) return newBatch(size)
    const key = keyOf(entry)
    const known = this.batches.get(key)?.acked
    if (known?.done.length === size) return known
    const acked = newBatch(size)
    this.batches.set(key, { entry, acked })
    if (this.batches.size > maxBatches) this.batches.delete(this.batches.keys().next().value!)
    return acked
  }

  /** A batch is delivered again, and this delivery says anew which messages are left out. */
  onBatchArrived(entry: EntryId): void {
    const acked = this.batches.size === 0 ? undefined : this.batches.get(keyOf(entry))?.acked
    if (acked?.skipped === undefined) return
    acked.left += acked.skipped.length
    for (const index of acked.skipped.splice(0)) acked.done[index] = 0
  }

  /** All of a batch is acknowledged. */
  onBatchDone(entry: EntryId): void {
    this.batches.delete(keyOf(entry))
  }

  onClosed(): void {
    for (const [key, { acked }] of this.batches) if (acked.left < acked.done.length) this.halfDoneAtClose.add(key)
  }

  /** Unacknowledged entries up to here come again. */
  forgetEpoch(furthest: EntryId | undefined): void {
    this.revision++
    if (furthest !== undefined) this.before = further(this.before, furthest)
  }

  /** The broker is told everything before it delivers anything. Single messages of batches it can't be told. */
  subscribe(): void {
    this.upTo = undefined
    this.done = EntrySet.empty
    this.asked = EntrySet.empty
  }

  /** Somebody else may have moved the subscription back. The copies of a batch that the application has start from nothing too. */
  onReset(): void {
    this.subscribe()
    for (const { acked } of this.batches.values()) {
      acked.left = acked.done.fill(0).length
      delete acked.skipped
    }
  }

  /** The subscription was moved: everything is to be read again. */
  void(): void {
    this.subscribe()
    this.before = undefined
    this.batches.clear()
  }
}

export const newBatch = (size: number): Acked => ({ left: size, done: new Uint8Array(size) })

/** Acknowledges a message of a batch. False when it was already. */
export const mark = (acked: Acked, batchIndex: number): boolean => {
  if (acked.done[batchIndex] === 1) return false
  acked.done[batchIndex] = 1
  acked.left--
  return true
}
