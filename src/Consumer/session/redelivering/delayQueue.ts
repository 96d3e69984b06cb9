/**
 * A queue of messages by due time. Mutable, without an Effect runtime or a clock: the time is passed in.
 *
 * A message is stored with all its entries, and keyed by the last one. Messages with the same delay share a FIFO list,
 * so nothing is sorted and removal takes constant time. There are few lists, because each delay is an option value or a
 * backoff step.
 *
 * A due time is rounded up by at most a tenth of the delay. So messages become due in groups, and never early.
 */
import { compareEntries, type EntryId, lastOf } from "../../../MessageId.ts"

export interface Slot<out A> {
  readonly entries: ReadonlyArray<EntryId>
  readonly due: number
  readonly value: A
}

interface Scheduled<out A> extends Slot<A> {
  readonly key: EntryId
  readonly delay: number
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
  private readonly listsByDelay = new Map<number, Set<Scheduled<A>>>()
  private count = 0

  constructor(maxRounding: number) {
    this.maxRounding = maxRounding
  }

  get size(): number {
    return this.count
  }

  /** Finds a message by its last entry. */
  get(key: EntryId): Slot<A> | undefined {
    return this.ledgers.get(key.ledgerId)?.items.get(key.entryId)
  }

  /** Adds or replaces a message. Returns its due time. */
  add(entries: ReadonlyArray<EntryId>, now: number, delay: number, value: A): number {
    const step = Math.max(1, Math.min(this.maxRounding, Math.floor(delay / 10)))
    const due = Math.ceil((now + delay) / step) * step
    const key = lastOf(entries)
    const item = { entries, key, delay, due, value }
    this.remove(key)
    let ledger = this.ledgers.get(key.ledgerId)
    if (ledger === undefined) this.ledgers.set(key.ledgerId, ledger = { items: new Map(), lowest: key.entryId })
    ledger.items.set(key.entryId, item)
    if (key.entryId < ledger.lowest) ledger.lowest = key.entryId
    let list = this.listsByDelay.get(delay)
    if (list === undefined) this.listsByDelay.set(delay, list = new Set())
    list.add(item)
    this.count++
    return due
  }

  /** Removes a message by its last entry. Returns false if it was absent. */
  remove(key: EntryId): boolean {
    const ledger = this.ledgers.get(key.ledgerId)?.items
    const item = ledger?.get(key.entryId)
    if (ledger === undefined || item === undefined) return false
    ledger.delete(key.entryId)
    if (ledger.size === 0) this.ledgers.delete(key.ledgerId)
    const list = this.listsByDelay.get(item.delay)!
    list.delete(item)
    if (list.size === 0) this.listsByDelay.delete(item.delay)
    this.count--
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
    let next: number | undefined
    for (const list of this.listsByDelay.values()) {
      for (const { due } of list) {
        if (next === undefined || due < next) next = due
        break
      }
    }
    return next
  }

  takeDue(now: number): ReadonlyArray<Slot<A>> {
    const taken: Array<Slot<A>> = []
    for (const list of this.listsByDelay.values()) {
      for (const item of list) {
        if (item.due > now) break
        taken.push(item)
        this.remove(item.key)
      }
    }
    return taken
  }

  clear(): void {
    this.ledgers.clear()
    this.listsByDelay.clear()
    this.count = 0
  }
}
