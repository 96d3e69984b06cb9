/**
 * Counts the failed attempts at one session's messages. A broker counts nothing on Exclusive and Failover, and never learns of an
 * attempt from memory. Mutable, without an Effect runtime.
 *
 * The counts outlast a resubscribe that the session has asked for. They end when the broker takes the messages away, and at a seek.
 */
import { BoundedMap } from "../../internal/boundedMap.ts"
import { type EntryId, keyOf } from "../../MessageId.ts"
import type { DeliveredEntry } from "./deliveredEntry.ts"
import { isStillOurs, type Standing } from "./standing.ts"

/** The entry that has failed least recently is forgotten first. */
const maxEntries = 20_000

interface Deps {
  /** Whether the broker counts the redeliveries that the session requests. */
  readonly isCountedByBroker: boolean
  readonly isPersistent: boolean
  /** Whether the application gets the messages that can't be decrypted. Otherwise their nacks are no attempts. */
  readonly deliversSealed: boolean
  readonly standingOf: (epoch: number) => Standing
  readonly mayRepeat: (entry: EntryId) => boolean
  readonly onCounted: (count: number) => void
}

export class RedeliveryCounts {
  private readonly byEntry = new BoundedMap<string, { epoch: number; readonly counts: Map<number, number> }>(maxEntries)
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** The counts of the messages that begin at this entry, by batch index. */
  find(entry: EntryId): Map<number, number> | undefined {
    return this.byEntry.size === 0 || !this.deps.mayRepeat(entry) ? undefined : this.countsOf(entry)
  }

  private countsOf(entry: EntryId): Map<number, number> | undefined {
    const record = this.byEntry.get(keyOf(entry))
    return record !== undefined && this.deps.isPersistent && isStillOurs(this.deps.standingOf(record.epoch))
      ? record.counts
      : undefined
  }

  count(received: DeliveredEntry, batchIndex: number): void {
    const { counts, entries: [entry], epoch } = received
    const isLeftToBroker = this.deps.isCountedByBroker && counts === undefined && !received.isRetriedHere(batchIndex)
    if (isLeftToBroker || !this.deps.isPersistent || !isStillOurs(received.standing)) return
    if (received.isSealed && !this.deps.deliversSealed) return
    received.counts = this.add(entry, batchIndex, epoch, received.countOf(batchIndex))
  }

  /** Counts a failure of a message that the client doesn't hold. Returns the redelivery count that it had. */
  countById(entry: EntryId, batchIndex: number, epoch: number): number {
    return this.deps.isCountedByBroker ? 0 : this.add(entry, batchIndex, epoch, 0).get(Math.max(0, batchIndex))! - 1
  }

  private add(entry: EntryId, batchIndex: number, epoch: number, atLeast: number): Map<number, number> {
    const counts = this.countsOf(entry) ?? new Map<number, number>()
    const index = Math.max(0, batchIndex)
    const count = Math.max(atLeast, counts.get(index) ?? 0) + 1
    this.byEntry.set(keyOf(entry), { epoch, counts: counts.set(index, count) })
    this.deps.onCounted(count)
    return counts
  }

  onAcknowledged({ counts, entries }: DeliveredEntry): void {
    if (counts !== undefined) this.byEntry.delete(keyOf(entries[0]))
  }
}
