/** Messages after the mark-delete position that this consumer has received, by their first entries. Mutable. */
import { comparePositions, type EntryId } from "../../../../MessageId.ts"
import { isBefore, next } from "../../../../MessageId/entryOrder.ts"
import * as EntrySet from "../../../../MessageId/entrySet.ts"
import * as Limits from "../../chunks/limits.ts"

/** Whether no entry need lie between the two. Ids don't show where a ledger ends. */
const mayFollow = (position: EntryId, entry: EntryId): boolean =>
  entry.entryId === 0n ? isBefore(position, entry) : comparePositions(next(position), entry) === 0

export class Received {
  private entries = EntrySet.makeMutable()

  get isEmpty(): boolean {
    return this.entries.size === 0
  }

  has(entry: EntryId): boolean {
    return EntrySet.has(this.entries, entry)
  }

  /** The entry that may be the oldest of the subscription. */
  oldestAfter(mark: EntryId): EntryId | undefined {
    const first = EntrySet.first(this.entries)
    return first !== undefined && mayFollow(mark, first) ? first : undefined
  }

  earliest(count: number): ReadonlyArray<EntryId> {
    return EntrySet.toArray(this.entries, count)
  }

  add(entry: EntryId): void {
    EntrySet.addInPlace(this.entries, [entry])
    if (this.entries.runs.length <= Limits.maxWatched) return
    // The first may be why the subscription stands, and the latest are the likeliest to be unacknowledged.
    const first = EntrySet.first(this.entries)!
    this.entries = EntrySet.makeMutable(EntrySet.add(EntrySet.atMost(this.entries, Limits.maxWatched / 2), first))
  }

  remove(entries: ReadonlyArray<EntryId>): void {
    EntrySet.removeInPlace(this.entries, entries)
  }

  onMark(mark: EntryId): void {
    this.entries = EntrySet.makeMutable(EntrySet.after(this.entries, mark))
  }

  clear(): void {
    this.entries = EntrySet.makeMutable()
  }
}
