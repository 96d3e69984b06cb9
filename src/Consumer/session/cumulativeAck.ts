/**
 * The guard that keeps a cumulative acknowledgement from taking more with it than the application meant. Mutable, one for each
 * fresh start of a session, without an Effect runtime.
 *
 * "All up to this message" means messages that the application was handed. On the topic there is more in front of it:
 * chunks of a message that isn't whole yet, or that ends behind it, and what was passed over and is wanted again.
 * Acknowledging those would lose them. So all is acknowledged up to the first of them, and from there on only what was
 * handed over, entry by entry.
 *
 * A message that was received before the last fresh start is acknowledged by what was known then: of what has come since,
 * nobody knows yet whether the application will get it, and what it had got by then it means.
 */
import { before, compareEntries as compare, type EntryId, firstOf, keyOf, lastOf } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"

/** A delivered entry of which the application has not got every message. */
export interface Delivered {
  readonly entries: ReadonlyArray<EntryId>
  readonly stale: ReadonlyArray<EntryId>
  readonly batchSize: number
  /** Acknowledges the messages of a batch that are not spared. */
  takeAlong(): void
}

/** So many messages with others between their chunks are known each by itself. */
const maxWide = 1000

export class CumulativeAckGuard {
  /** Entries that have arrived, and of which the application has no message. */
  private readonly held = EntrySet.makeMutable()
  /** The batch indexes of the messages that were taken and not delivered. */
  private readonly spared = new WeakMap<Delivered, Set<number>>()
  /** Held batches whose delivered messages the next cumulative acknowledgement takes along, by their entry. */
  private readonly batches = new Map<string, Delivered>()
  /** Messages with others between their chunks, by their last entry: all of one is acknowledged, or nothing. */
  private readonly wide = new Map<string, EntrySet.EntrySet>()
  /** The furthest entry of those. */
  private end: EntryId | undefined
  /** The entries that were delivered after the first held one. None of them is held. */
  private passedBy = EntrySet.makeMutable()
  private latest: ReadonlyArray<EntryId> | undefined

  /** Whether there is nothing but messages, one behind the other. */
  get isIdle(): boolean {
    return this.held.size === 0 && this.wide.size === 0
  }

  /** These have come, and are no message for the application; or not yet. */
  hold(entries: ReadonlyArray<EntryId>): void {
    EntrySet.addInPlace(this.held, entries)
    EntrySet.removeInPlace(this.passedBy, entries)
  }

  /** A taken message is not delivered, or not yet: it is undecodable, incomplete, or waits for its value. */
  spare(received: Delivered, batchIndex: number): void {
    this.spared.set(received, (this.spared.get(received) ?? new Set()).add(batchIndex))
    this.hold([...received.entries, ...received.stale])
    if (received.batchSize > 1) this.batches.set(keyOf(received.entries[0]), received)
  }

  spares(received: Delivered, batchIndex: number): boolean {
    return this.held.size > 0 && this.spared.get(received)?.has(batchIndex) === true
  }

  /** A message is delivered, after all if it was spared. */
  unspare(received: Delivered, batchIndex: number): void {
    const spared = this.held.size === 0 ? undefined : this.spared.get(received)
    if (spared?.delete(batchIndex) !== true) return
    if (spared.size > 0) return void this.batches.set(keyOf(received.entries[0]), received)
    const entries = [...received.entries, ...received.stale]
    this.release(entries)
    this.notePassed(entries)
  }

  /** These are a message, which the application gets in its turn. */
  release(entries: ReadonlyArray<EntryId>): void {
    const all = EntrySet.fromEntries(entries)
    this.unhold(entries)
    if (all.runs.length > 1) {
      const last = lastOf(entries)
      this.wide.set(keyOf(last), all)
      if (this.end === undefined || compare(this.end, last) < 0) this.end = last
      if (this.wide.size > maxWide) this.forgetOne()
    }
    this.tidy()
  }

  /** The oldest one is never taken along from now on: it may come again, and isn't lost. */
  private forgetOne(): void {
    for (const [key, all] of this.wide) {
      this.wide.delete(key)
      return this.hold(EntrySet.toArray(all))
    }
  }

  /** The end of the message that was handed over last. */
  get reach(): EntryId | undefined {
    return this.latest && lastOf(this.latest)
  }

  /** Whether everything up to an entry was handed over, or is held. */
  reaches(entry: EntryId): boolean {
    const { reach } = this
    return reach !== undefined && compare(entry, reach) <= 0
  }

  /** A message in these entries is handed over. */
  passed(entries: ReadonlyArray<EntryId>): void {
    this.latest = entries
    this.notePassed(entries)
  }

  private notePassed(entries: ReadonlyArray<EntryId>): void {
    if (this.isIdle) return
    if (this.held.size === 0 && compare(this.end!, lastOf(entries)) < 0) return
    EntrySet.addInPlace(this.passedBy, entries.filter((entry) => !EntrySet.has(this.held, entry)))
  }

  /** These are acknowledged, all that there are of a message. */
  settled(entries: ReadonlyArray<EntryId>): void {
    if (this.isIdle || entries.length === 0) return
    this.unhold(entries)
    if (this.wide.size > 0) this.wide.delete(keyOf(lastOf(entries)))
    this.tidy()
  }

  private unhold(entries: ReadonlyArray<EntryId>): void {
    EntrySet.removeInPlace(this.held, entries)
    if (this.batches.size > 0) this.batches.delete(keyOf(entries[0]))
  }

  /** Forgets the delivered entries that no held entry precedes. */
  private tidy(): void {
    if (this.passedBy.size === 0 || this.held.size > 0) return
    this.passedBy = EntrySet.makeMutable(
      this.wide.size === 0 ? EntrySet.empty : EntrySet.upTo(this.passedBy, this.end!)
    )
  }

  /**
   * The ids to send to acknowledge all messages up to `entry`: everything up to a place, and single entries behind it. `own`
   * are all entries of the message that is named.
   */
  acknowledge(
    entry: EntryId,
    own: ReadonlyArray<EntryId>
  ): { readonly upTo: EntryId; readonly entries: ReadonlyArray<EntryId> } {
    this.settled(own)
    for (const [key, batch] of this.batches) {
      if (compare(batch.entries[0], entry) > 0) continue
      this.batches.delete(key)
      batch.takeAlong()
    }
    // The chunks of messages that begin before `entry` and end after it.
    let straddling = EntrySet.empty
    for (const [key, all] of this.wide) {
      if (EntrySet.upTo(all, entry).size === all.size) this.wide.delete(key)
      else if (compare(EntrySet.first(all)!, entry) <= 0) straddling = EntrySet.union(straddling, all)
    }
    const firsts = [EntrySet.first(this.held), EntrySet.first(straddling)].filter((first) => first !== undefined)
    const first = firsts.length === 0 ? undefined : firstOf(firsts)
    const upTo = first === undefined || compare(entry, first) < 0 ? entry : before(first)
    const done = EntrySet.union(
      EntrySet.without(EntrySet.upTo(this.passedBy, entry), straddling),
      EntrySet.fromEntries(own)
    )
    if (this.passedBy.size > 0) EntrySet.removeInPlace(this.passedBy, EntrySet.toArray(done))
    this.tidy()
    return { upTo, entries: EntrySet.toArray(EntrySet.without(done, EntrySet.upTo(done, upTo))) }
  }
}
