/**
 * Messages, each at its time. Mutable, without an Effect runtime or a clock: the time is passed in.
 *
 * A message stands here with all its entries, under the one that lies furthest back on the topic. Messages that wait
 * equally long stand in one line, in the order they came, so that the first of each line is all there is to look at:
 * no sorting, and to take one out costs the same however many there are. There are few lines, since a delay is one of
 * the options or one of a backoff's few steps.
 *
 * A time is rounded up, by at most a tenth of the delay: what becomes due at nearly the same time is due together,
 * and never early.
 */
import { compareEntries, type EntryId, lastOf } from "../../MessageId.ts"

export interface Slot<out A> {
  readonly entries: ReadonlyArray<EntryId>
  readonly due: number
  readonly value: A
}

interface Place<out A> extends Slot<A> {
  readonly key: EntryId
  readonly delay: number
}

interface Ledger<A> {
  readonly places: Map<bigint, Place<A>>
  /** No entry id in `places` is lower. */
  lowest: bigint
}

export class DelayQueue<A> {
  /** How much a time may be rounded up at most, in milliseconds. */
  private readonly maxRounding: number
  private readonly ledgers = new Map<bigint, Ledger<A>>()
  private readonly lines = new Map<number, Set<Place<A>>>()
  private count = 0

  constructor(maxRounding: number) {
    this.maxRounding = maxRounding
  }

  get size(): number {
    return this.count
  }

  /** The message whose last entry this is. */
  get(key: EntryId): Slot<A> | undefined {
    return this.ledgers.get(key.ledgerId)?.places.get(key.entryId)
  }

  /** Puts a message in, or anew. Returns when it is due. */
  add(entries: ReadonlyArray<EntryId>, now: number, delay: number, value: A): number {
    const step = Math.max(1, Math.min(this.maxRounding, Math.floor(delay / 10)))
    const due = Math.ceil((now + delay) / step) * step
    this.put({ entries, key: lastOf(entries), delay, due, value })
    return due
  }

  private put(place: Place<A>): void {
    const { delay, key } = place
    this.remove(key)
    let ledger = this.ledgers.get(key.ledgerId)
    if (ledger === undefined) this.ledgers.set(key.ledgerId, ledger = { places: new Map(), lowest: key.entryId })
    ledger.places.set(key.entryId, place)
    if (key.entryId < ledger.lowest) ledger.lowest = key.entryId
    let line = this.lines.get(delay)
    if (line === undefined) this.lines.set(delay, line = new Set())
    line.add(place)
    this.count++
  }

  /** Whether the message whose last entry this is was in. */
  remove(key: EntryId): boolean {
    const ledger = this.ledgers.get(key.ledgerId)?.places
    const place = ledger?.get(key.entryId)
    if (ledger === undefined || place === undefined) return false
    ledger.delete(key.entryId)
    if (ledger.size === 0) this.ledgers.delete(key.ledgerId)
    const line = this.lines.get(place.delay)!
    line.delete(place)
    if (line.size === 0) this.lines.delete(place.delay)
    this.count--
    return true
  }

  /** Takes out every message that ends at or before this entry. Rising entries cost no more than the ids between them. */
  removeUpTo(entry: EntryId): void {
    for (const [ledgerId, ledger] of this.ledgers) {
      if (ledgerId > entry.ledgerId) continue
      if (ledgerId === entry.ledgerId && entry.entryId - ledger.lowest < ledger.places.size) {
        for (; ledger.lowest <= entry.entryId; ledger.lowest++) this.remove({ ledgerId, entryId: ledger.lowest })
        continue
      }
      for (const { key } of ledger.places.values()) if (compareEntries(key, entry) <= 0) this.remove(key)
      ledger.lowest = entry.entryId + 1n
    }
  }

  /** When the next one is due; undefined when there is none. */
  get nextDue(): number | undefined {
    let next: number | undefined
    for (const line of this.lines.values()) {
      for (const { due } of line) {
        if (next === undefined || due < next) next = due
        break
      }
    }
    return next
  }

  /** Takes out everything that is due. */
  takeDue(now: number): ReadonlyArray<Slot<A>> {
    const taken: Array<Slot<A>> = []
    for (const line of this.lines.values()) {
      for (const place of line) {
        if (place.due > now) break
        taken.push(place)
        this.remove(place.key)
      }
    }
    return taken
  }

  clear(): void {
    this.ledgers.clear()
    this.lines.clear()
    this.count = 0
  }
}
