/**
 * Finds how far a durable subscription with `readCompacted` is done. Mutable, one per session, without an Effect runtime.
 *
 * The broker never delivers the entries that compaction has removed, so only a cumulative acknowledgement takes them out of the backlog.
 * It may cover everything before the first entry that has arrived and is not acknowledged, because an epoch's entries arrive in order.
 *
 * The broker also leaves out the entries that an open transaction holds. So the mark ends when `runTransactions` starts, and other
 * acknowledgements in transactions are refused.
 */
import { before, type EntryId, further } from "../../../MessageId.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"

export class CompactedMark {
  private unacknowledged = EntrySet.makeMutable()
  private furthest: EntryId | undefined
  private isVoid = false
  private readonly runs: { readonly hasRunTransactions: boolean }

  constructor(runs: CompactedMark["runs"]) {
    this.runs = runs
  }

  onArrived(entry: EntryId): void {
    if (this.runs.hasRunTransactions) return
    EntrySet.addInPlace(this.unacknowledged, [entry])
    this.furthest = further(this.furthest, entry)
  }

  /** Returns the position up to which everything is acknowledged or removed, if an entry has arrived. */
  onAcknowledged(entries: ReadonlyArray<EntryId>): EntryId | undefined {
    if (this.isVoid || this.runs.hasRunTransactions) return undefined
    EntrySet.removeInPlace(this.unacknowledged, entries)
    const first = EntrySet.first(this.unacknowledged)
    return first === undefined ? this.furthest : before(first)
  }

  onAcknowledgedUpTo(entry: EntryId): void {
    this.unacknowledged = EntrySet.makeMutable(EntrySet.after(this.unacknowledged, entry))
  }

  /** After a seek, the entries of this epoch say nothing about the subscription's position. */
  void(): void {
    this.isVoid = true
  }

  forgetEpoch(): void {
    this.isVoid = false
    this.unacknowledged = EntrySet.makeMutable()
    this.furthest = undefined
  }
}
