/**
 * Keeps a cumulative acknowledgement from covering messages that the application never received. Mutable, one per
 * session epoch, without an Effect runtime.
 *
 * Before the acknowledged message there may be undelivered entries: chunks of a message that is unfinished or ends later,
 * and skipped messages that await redelivery. Acknowledging those would lose them. So the cumulative ACK stops before
 * the first of them, and the delivered entries after it are acknowledged individually.
 *
 * A resubscribe starts a new epoch with a new guard. A message from before it is acknowledged through the old guard,
 * which knows what had been delivered by then.
 */
import { before, compareEntries as compare, type EntryId, firstOf, keyOf, lastOf } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"

/** A received entry, as far as this file needs it to protect those of its messages that the application has not got. */
export interface Delivered {
  readonly entries: ReadonlyArray<EntryId>
  readonly stale: ReadonlyArray<EntryId>
  readonly batchSize: number
  /** Acknowledges those messages of the batch that the application has received. */
  ackDeliveredMessages(): void
}

/** The most interleaved chunked messages to track individually. */
const maxInterleaved = 1000

export class CumulativeAckGuard {
  /**
   * The entries that have arrived and that the application has not received. A cumulative acknowledgement must stop before
   * them.
   */
  private readonly undelivered = EntrySet.makeMutable()
  /** For each entry, the batch indexes of the messages that left the receiver queue without reaching the application. */
  private readonly spared = new WeakMap<Delivered, Set<number>>()
  /**
   * The batches of which the application has received only some messages. The next cumulative acknowledgement acknowledges
   * just those messages.
   */
  private readonly batches = new Map<string, Delivered>()
  /**
   * The chunked messages that are interleaved with other entries, by last entry. Each is acknowledged whole or not at
   * all.
   */
  private readonly interleaved = new Map<string, EntrySet.EntrySet>()
  /** The furthest entry of any interleaved chunked message. */
  private end: EntryId | undefined
  /**
   * The delivered entries that follow an undelivered one. A cumulative acknowledgement stops before the undelivered entry,
   * so these are acknowledged individually.
   */
  private deliveredAfterGap = EntrySet.makeMutable()
  private latest: ReadonlyArray<EntryId> | undefined

  /**
   * Whether a cumulative acknowledgement is safe as it is: no entry is undelivered, and no chunked message is interleaved
   * with others.
   */
  get isIdle(): boolean {
    return this.undelivered.size === 0 && this.interleaved.size === 0
  }

  /** Keeps cumulative acknowledgements from covering these entries, which the application has not received as a message. */
  exclude(entries: ReadonlyArray<EntryId>): void {
    EntrySet.addInPlace(this.undelivered, entries)
    EntrySet.removeInPlace(this.deliveredAfterGap, entries)
  }

  /**
   * Keeps cumulative acknowledgements from covering a message that left the queue undelivered, because it is undecodable,
   * incomplete or still being decoded.
   */
  spare(received: Delivered, batchIndex: number): void {
    this.spared.set(received, (this.spared.get(received) ?? new Set()).add(batchIndex))
    this.exclude([...received.entries, ...received.stale])
    if (received.batchSize > 1) this.batches.set(keyOf(received.entries[0]), received)
  }

  spares(received: Delivered, batchIndex: number): boolean {
    return this.undelivered.size > 0 && this.spared.get(received)?.has(batchIndex) === true
  }

  /** Lets cumulative acknowledgements cover a message again, because the application has now received it. */
  unspare(received: Delivered, batchIndex: number): void {
    const spared = this.undelivered.size === 0 ? undefined : this.spared.get(received)
    if (spared?.delete(batchIndex) !== true) return
    if (spared.size > 0) return void this.batches.set(keyOf(received.entries[0]), received)
    const entries = [...received.entries, ...received.stale]
    this.release(entries)
    this.noteDelivered(entries)
  }

  /** Lets cumulative acknowledgements cover these chunks, because they are now assembled into a queued message. */
  release(entries: ReadonlyArray<EntryId>): void {
    const all = EntrySet.fromEntries(entries)
    this.include(entries)
    if (all.runs.length > 1) {
      const last = lastOf(entries)
      this.interleaved.set(keyOf(last), all)
      if (this.end === undefined || compare(this.end, last) < 0) this.end = last
      if (this.interleaved.size > maxInterleaved) this.forgetOne()
    }
    this.tidy()
  }

  /**
   * Stops tracking the oldest interleaved chunked message, to limit memory. Cumulative acknowledgements then never cover
   * its chunks, so it may be redelivered, but is never lost.
   */
  private forgetOne(): void {
    for (const [key, all] of this.interleaved) {
      this.interleaved.delete(key)
      return this.exclude(EntrySet.toArray(all))
    }
  }

  /** The last entry of the most recently delivered message. */
  get reach(): EntryId | undefined {
    return this.latest && lastOf(this.latest)
  }

  /**
   * Whether delivery has got as far as this entry, so that every earlier entry is either delivered or known to be
   * undelivered.
   */
  reaches(entry: EntryId): boolean {
    const { reach } = this
    return reach !== undefined && compare(entry, reach) <= 0
  }

  /** Records the delivery of the message in these entries. */
  onDelivered(entries: ReadonlyArray<EntryId>): void {
    this.latest = entries
    this.noteDelivered(entries)
  }

  private noteDelivered(entries: ReadonlyArray<EntryId>): void {
    if (this.isIdle) return
    if (this.undelivered.size === 0 && compare(this.end!, lastOf(entries)) < 0) return
    EntrySet.addInPlace(this.deliveredAfterGap, entries.filter((entry) => !EntrySet.has(this.undelivered, entry)))
  }

  /** Records that all entries of a message are acknowledged. */
  settled(entries: ReadonlyArray<EntryId>): void {
    if (this.isIdle || entries.length === 0) return
    this.include(entries)
    if (this.interleaved.size > 0) this.interleaved.delete(keyOf(lastOf(entries)))
    this.tidy()
  }

  private include(entries: ReadonlyArray<EntryId>): void {
    EntrySet.removeInPlace(this.undelivered, entries)
    if (this.batches.size > 0) this.batches.delete(keyOf(entries[0]))
  }

  /**
   * Forgets the delivered entries once no undelivered entry precedes them, because a cumulative acknowledgement then
   * covers them.
   */
  private tidy(): void {
    if (this.deliveredAfterGap.size === 0 || this.undelivered.size > 0) return
    this.deliveredAfterGap = EntrySet.makeMutable(
      this.interleaved.size === 0 ? EntrySet.empty : EntrySet.upTo(this.deliveredAfterGap, this.end!)
    )
  }

  /**
   * Splits a cumulative acknowledgement of `entry` into a safe cumulative position and individual entries after it.
   * `own` has all entries of the acknowledged message.
   */
  acknowledge(
    entry: EntryId,
    own: ReadonlyArray<EntryId>
  ): { readonly upTo: EntryId; readonly entries: ReadonlyArray<EntryId> } {
    this.settled(own)
    for (const [key, batch] of this.batches) {
      if (compare(batch.entries[0], entry) > 0) continue
      this.batches.delete(key)
      batch.ackDeliveredMessages()
    }
    // Collect the chunks of messages that begin before `entry` and end after it. They must stay unacknowledged.
    let straddling = EntrySet.empty
    for (const [key, all] of this.interleaved) {
      if (EntrySet.upTo(all, entry).size === all.size) this.interleaved.delete(key)
      else if (compare(EntrySet.first(all)!, entry) <= 0) straddling = EntrySet.union(straddling, all)
    }
    const firsts = [EntrySet.first(this.undelivered), EntrySet.first(straddling)].filter((first) => first !== undefined)
    const first = firsts.length === 0 ? undefined : firstOf(firsts)
    const upTo = first === undefined || compare(entry, first) < 0 ? entry : before(first)
    const done = EntrySet.union(
      EntrySet.without(EntrySet.upTo(this.deliveredAfterGap, entry), straddling),
      EntrySet.fromEntries(own)
    )
    if (this.deliveredAfterGap.size > 0) EntrySet.removeInPlace(this.deliveredAfterGap, EntrySet.toArray(done))
    this.tidy()
    return { upTo, entries: EntrySet.toArray(EntrySet.without(done, EntrySet.upTo(done, upTo))) }
  }
}
