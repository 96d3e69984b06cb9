/**
 * Which entries a non-durable consumer has acknowledged, and which it has got and not acknowledged. The broker forgets both at a
 * disconnect. Mutable, without an Effect runtime.
 */
import { before, compareEntries, type EntryId, further } from "../../../MessageId.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"

/** The most ranges to remember of each kind. It exceeds the number of messages that can wait behind failed ones. */
export const maxRuns = 10_000
/** How far past a new cursor's start to look for the rest of a chunked message, in acknowledged entries. */
const maxAhead = 10_000

export class LocalAcks {
  private readonly isShared: boolean
  private unacked = EntrySet.makeMutable()
  private maxUnackedRuns = maxRuns
  private acknowledged = EntrySet.makeMutable()
  private upTo: EntryId | undefined
  /** The furthest entry that has arrived. An id past it may be a mistake, and must not hide a later message. */
  private reached: EntryId | undefined

  constructor(isShared: boolean) {
    this.isShared = isShared
  }

  onArrived(entry: EntryId): void {
    this.reached = further(this.reached, entry)
  }

  private hasReached(entry: EntryId): boolean {
    return this.reached !== undefined && compareEntries(entry, this.reached) <= 0
  }

  onTaken(entries: ReadonlyArray<EntryId>): void {
    if (!this.covers(entries)) EntrySet.addInPlace(this.unacked, entries)
    // Exclusive and Failover only go back to the first entry, so a filled gap costs duplicates at worst. On Shared, the gaps
    // belong to other consumers.
    if (this.isShared || this.unacked.runs.length <= this.maxUnackedRuns) return
    this.unacked = EntrySet.makeMutable(EntrySet.withoutGaps(this.unacked))
    this.maxUnackedRuns = this.unacked.runs.length + maxRuns
  }

  onAcknowledged(entries: ReadonlyArray<EntryId>): void {
    if (!entries.every((entry) => this.hasReached(entry))) return
    EntrySet.removeInPlace(this.unacked, entries)
    EntrySet.addInPlace(this.acknowledged, entries)
    if (this.acknowledged.runs.length <= maxRuns) return
    this.acknowledged = EntrySet.makeMutable(EntrySet.atMost(this.acknowledged, maxRuns))
  }

  onAcknowledgedUpTo(entry: EntryId): void {
    if (!this.hasReached(entry)) return
    this.upTo = further(this.upTo, entry)
    this.unacked = EntrySet.makeMutable(EntrySet.after(this.unacked, entry))
  }

  /** Called when everything unacknowledged will be delivered again. */
  forgetUnacknowledged(): void {
    this.unacked = EntrySet.makeMutable()
  }

  /** The entries that the application has got and not acknowledged. */
  get unacknowledged(): EntrySet.EntrySet {
    return this.unacked
  }

  withoutUnacknowledged(entries: ReadonlyArray<EntryId>): ReadonlyArray<EntryId> {
    return entries.filter((entry) => !EntrySet.has(this.unacked, entry))
  }

  /** Whether all these entries are acknowledged. */
  covers(entries: ReadonlyArray<EntryId>): boolean {
    const { acknowledged, upTo } = this
    return entries.every((entry) =>
      (upTo !== undefined && compareEntries(entry, upTo) <= 0) || EntrySet.has(acknowledged, entry)
    )
  }

  /**
   * The acknowledgements to repeat for a new cursor. It can start inside an acknowledged message, whose later chunks a Shared
   * subscription never sends, and so would keep in its backlog.
   */
  toRepeatFrom(from: EntryId | undefined): ReadonlyArray<EntryId> {
    if (!this.isShared || from === undefined) return []
    return EntrySet.toArray(EntrySet.after(this.acknowledged, before(from)), maxAhead)
  }
}
