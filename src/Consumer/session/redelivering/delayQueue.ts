/**
 * Messages by due time, which can also be found and removed by their entries. Mutable, without an Effect runtime or a clock: the time
 * is passed in. A message is stored with all its entries, and keyed by the last one.
 */
import { compareEntries, type EntryId, lastOf } from "../../../MessageId.ts"
import { DueQueue, roundedDue } from "../../dueQueue.ts"

export interface Slot<out A> {
  readonly entries: ReadonlyArray<EntryId>
  readonly due: number
  readonly value: A
}

interface Scheduled<out A> extends Slot<A> {
  readonly key: EntryId
}

interface Ledger<A> {
  readonly items: Map<bigint, Scheduled<A>>
  /** A lower bound of the entry ids in `items`, at which `removeUpTo` starts. */
  lowest: bigint
}

export class DelayQueue<A> {
  /** The most by which a due time is rounded up, in milliseconds. */
  private readonly maxRounding: number
  private readonly ledgers = new Map<bigint, Ledger<A>>()
  private readonly byDue = new DueQueue<Scheduled<A>>()

  constructor(maxRounding: number) {
    this.maxRounding = maxRounding
  }

  get size(): number {
    return this.byDue.size
  }

  /** Finds a message by its last entry. */
  get(key: EntryId): Slot<A> | undefined {
    return this.ledgers.get(key.ledgerId)?.items.get(key.entryId)
  }

  /** Adds or replaces a message. Returns its due time. */
  add(entries: ReadonlyArray<EntryId>, now: number, delay: number, value: A): number {
    const due = roundedDue(now, delay, this.maxRounding)
    const key = lastOf(entries)
    const item = { entries, key, due, value }
    this.remove(key)
    let ledger = this.ledgers.get(key.ledgerId)
    if (ledger === undefined) this.ledgers.set(key.ledgerId, ledger = { items: new Map(), lowest: key.entryId })
    ledger.items.set(key.entryId, item)
    if (key.entryId < ledger.lowest) ledger.lowest = key.entryId
    this.byDue.add(item, due)
    return due
  }

  /** Removes a message by its last entry. Returns false if it was absent. */
  remove(key: EntryId): boolean {
    const ledger = this.ledgers.get(key.ledgerId)?.items
    const item = ledger?.get(key.entryId)
    if (ledger === undefined || item === undefined) return false
    ledger.delete(key.entryId)
    if (ledger.size === 0) this.ledgers.delete(key.ledgerId)
    this.byDue.delete(item, item.due)
    return true
  }

  /**
   * Removes every message that ends at or before this entry. Successive calls with ascending entries visit only the ids in
   * between, not the whole queue.
   */
  removeUpTo(entry: EntryId): void {
    for (const [ledgerId, ledger] of this.ledgers) {
      if (ledgerId > entry.ledgerId) continue
      if (ledgerId === entry.ledgerId && entry.entryId - ledger.lowest < ledger.items.size) {
        for (; ledger.lowest <= entry.entryId; ledger.lowest++) this.remove({ ledgerId, entryId: ledger.lowest })
        continue
      }
      for (const { key } of ledger.items.values()) if (compareEntries(key, entry) <= 0) this.remove(key)
      ledger.lowest = entry.entryId + 1n
    }
  }

  get nextDue(): number | undefined {
    return this.byDue.nextDue
  }

  takeDue(now: number): ReadonlyArray<Slot<A>> {
    const taken = this.byDue.takeDue(now)
    for (const { key } of taken) this.remove(key)
    return taken
  }

  clear(): void {
    this.ledgers.clear()
    this.byDue.clear()
  }
}
