/**
 * The pending queue: a producer's entries that await receipts, oldest first, and which of them are written. It matches
 * receipts and timeouts to entries.
 *
 * Receipts are matched in order. All chunks of a message share a sequence id, so an id alone doesn't identify
 * an entry (see docs/protocol.md#receipts).
 */
import { Fifo } from "../internal/fifo.ts"

/** The part of an entry that the pending queue needs. */
export interface Pending {
  readonly sequenceId: number
  /** The last sequence id of a batch; the same as `sequenceId` otherwise. */
  readonly highestSequenceId: number
  /**
   * The time from which the entry's send timeout counts, in milliseconds. It is a function, not a getter: V8 allocates
   * an object literal's getter in the old generation, where it would retain all receipts until a full collection.
   */
  progressedAt(): number
  /** The number of the connection on which the entry was last written. */
  writtenOn?: number | undefined
  readonly transaction?: object | undefined
  /** Whether a later entry was stored before this one. Deduplication then drops a second copy even if the first is lost. */
  isOvertaken?: boolean
}

/** The result of matching a receipt to the pending queue. */
export type ReceiptOutcome<E> =
  /** The receipt confirms this entry, which has been removed from the queue. */
  | { readonly _tag: "Completed"; readonly entry: E }
  /** The receipt is for an entry that has already failed or timed out. */
  | { readonly _tag: "Late" }
  /** The receipt skips the oldest entry, so something was lost. The producer must reconnect and resend everything. */
  | { readonly _tag: "LostOrder" }

export class UnconfirmedEntries<E extends Pending> {
  /** The highest sequence id that a connection has taken. */
  highestWritten = -1
  private readonly entries = new Fifo<E>()
  private readonly writeEntry: (entry: E) => boolean
  /** The number of the current connection, which grows with each reconnect. */
  private connection = 0
  /** Whether the connection refused an entry. Later entries must not be written before that one. */
  private isBlocked = false

  /** `writeEntry` writes an entry, and returns false if there is no connection that accepts it. */
  constructor(writeEntry: (entry: E) => boolean) {
    this.writeEntry = writeEntry
  }

  get length(): number {
    return this.entries.length
  }

  peek(): E | undefined {
    return this.entries.peek()
  }

  /** Appends an entry, and writes it unless an earlier entry is still unwritten. */
  push(entry: E): void {
    this.entries.push(entry)
    if (!this.isBlocked) this.take(entry)
  }

  private take(entry: E): void {
    if (!this.writeEntry(entry)) return void (this.isBlocked = true)
    entry.writtenOn = this.connection
    this.highestWritten = Math.max(this.highestWritten, entry.highestSequenceId)
  }

  /** Writes the unwritten entries in order, until the connection refuses one. Returns how many of them were resends. */
  write(): number {
    this.isBlocked = false
    let again = 0
    for (const entry of this.entries) {
      const { writtenOn } = entry
      if (writtenOn === this.connection) continue
      this.take(entry)
      if (this.isBlocked) break
      if (writtenOn !== undefined) again++
    }
    return again
  }

  /** Resends all entries on a new connection, and returns the number of resends. */
  rewrite(): number {
    this.connection++
    return this.write()
  }

  /**
   * Matches a receipt to a pending entry, normally the oldest. But a broker reports a duplicate at once, ahead of the
   * receipts for entries that it is still storing. So with `isOutOfTurn` the whole queue is searched. Of a chunked
   * message the last chunk matches then, because the broker deduplicates only that one.
   */
  receipt(sequenceId: number, isOutOfTurn = false): ReceiptOutcome<E> {
    if (isOutOfTurn) {
      let found: E | undefined
      for (const entry of this.entries) {
        if (isOf(entry, sequenceId)) found = entry
        else if (found !== undefined) break
      }
      if (found === undefined) return { _tag: "Late" }
      // Take the cheap path for the head of the queue: many duplicates may come in a row when an application resends its
      // input.
      if (found === this.entries.peek()) this.entries.shift()
      else this.entries.removeUnless((entry) => entry !== found)
      return { _tag: "Completed", entry: found }
    }
    const head = this.entries.peek()
    if (head === undefined) return { _tag: "Late" }
    if (isOf(head, sequenceId)) {
      this.entries.shift()
      return { _tag: "Completed", entry: head }
    }
    const entry = this.takeOvertaking(sequenceId)
    if (entry !== undefined) return { _tag: "Completed", entry }
    return { _tag: sequenceId < head.sequenceId ? "Late" : "LostOrder" }
  }

  /**
   * Removes the oldest entry outside a transaction, if it has this id. A broker holds a topic's first transactional entries back until it
   * has stored a snapshot, and stores the others meanwhile.
   */
  private takeOvertaking(sequenceId: number): E | undefined {
    const overtaken: Array<E> = []
    for (const entry of this.entries) {
      if (entry.transaction !== undefined) {
        overtaken.push(entry)
        continue
      }
      if (!isOf(entry, sequenceId)) return undefined
      for (const earlier of overtaken) earlier.isOvertaken = true
      return this.remove((other) => other === entry)[0]
    }
    return undefined
  }

  /** The pending entries with this sequence id: one entry, or several chunks of a message. */
  named(sequenceId: number): Array<E> {
    const named: Array<E> = []
    for (const entry of this.entries) if (isOf(entry, sequenceId)) named.push(entry)
    return named
  }

  /** Removes and returns the entries that have made no progress since `deadline`. */
  expire(deadline: number): Array<E> {
    // Check every entry, because ages aren't sorted: progress resets a message's age, and a batch is as old as its
    // oldest message.
    let some = false
    for (const entry of this.entries) some ||= entry.progressedAt() <= deadline
    if (!some) return []
    return this.entries.removeUnless((entry) => entry.progressedAt() > deadline)
  }

  /** Removes and returns the entries for which `drop` is true. */
  remove(drop: (entry: E) => boolean): Array<E> {
    return this.entries.removeUnless((entry) => !drop(entry))
  }

  clear(): Array<E> {
    return this.entries.clear()
  }

  [Symbol.iterator](): IterableIterator<E> {
    return this.entries[Symbol.iterator]()
  }
}

/** Whether a sequence id names this entry. SEND_ERROR and the C++ broker proxy name a batch by its last id. */
export const isOf = (entry: Pending, sequenceId: number): boolean =>
  sequenceId === entry.sequenceId || sequenceId === entry.highestSequenceId
