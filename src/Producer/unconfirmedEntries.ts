/**
 * The entries of one producer that wait for their receipts, oldest first, and which of them are written. Receipts and time
 * come in, what they settle comes out.
 *
 * Receipts are matched strictly in order: all chunks of a message share a sequence id, so an id alone does not say
 * which entry is meant (protocol/wire.md 1.5 tells what brokers send).
 */
import { Fifo } from "../internal/fifo.ts"

/** An entry, as far as the queue needs it. */
export interface Pending {
  readonly sequenceId: number
  /** The last sequence id of a batch; the same as `sequenceId` otherwise. */
  readonly highestSequenceId: number
  /**
   * When the oldest message in it was sent, or got on, in milliseconds. No getter: V8 makes the getter of an object literal in
   * the old generation, where it would keep all receipts until the next full collection.
   */
  readonly movedAt: () => number
  /** The connection that it was written on last, by its number. */
  writtenOn?: number
}

/** The meaning of a receipt. */
export type ReceiptOutcome<E> =
  /** It settles the oldest entry, which has left the queue. */
  | { readonly _tag: "Completed"; readonly entry: E }
  /** It is for an entry that was given up. */
  | { readonly _tag: "Late" }
  /** It skips the oldest entry: something was lost on the way. Reconnect and send everything again. */
  | { readonly _tag: "LostOrder" }

export class UnconfirmedEntries<E extends Pending> {
  private readonly entries = new Fifo<E>()
  private readonly writeEntry: (entry: E) => boolean
  /** Counts the connections. */
  private connection = 0
  /** An entry was not taken: nothing that comes after it is written before it. */
  private isHeldUp = false

  /** `writeEntry` writes one, if there is a connection that takes it; whether there is. */
  constructor(writeEntry: (entry: E) => boolean) {
    this.writeEntry = writeEntry
  }

  get length(): number {
    return this.entries.length
  }

  peek(): E | undefined {
    return this.entries.peek()
  }

  /** Adds an entry, and writes it when those before it are written. */
  push(entry: E): void {
    this.entries.push(entry)
    if (!this.isHeldUp) this.take(entry)
  }

  private take(entry: E): void {
    if (this.writeEntry(entry)) entry.writtenOn = this.connection
    else this.isHeldUp = true
  }

  /** Writes what isn't written yet, as far as it is taken. Returns how many entries were written for another time. */
  write(): number {
    this.isHeldUp = false
    let again = 0
    for (const entry of this.entries) {
      const { writtenOn } = entry
      if (writtenOn === this.connection) continue
      this.take(entry)
      if (this.isHeldUp) break
      if (writtenOn !== undefined) again++
    }
    return again
  }

  /** Writes everything on a new connection, as `write` does. */
  rewrite(): number {
    this.connection++
    return this.write()
  }

  /**
   * A receipt for a sequence id. A broker that drops a duplicate says so at once, ahead of the receipts of what it is
   * still storing. So one that `isOutOfTurn` belongs to the entry of that id wherever it is; of a message's chunks, to the
   * last, the only one that is compared.
   */
  receipt(sequenceId: number, isOutOfTurn = false): ReceiptOutcome<E> {
    if (isOutOfTurn) {
      let found: E | undefined
      for (const entry of this.entries) {
        if (isOf(entry, sequenceId)) found = entry
        else if (found !== undefined) break
      }
      if (found === undefined) return { _tag: "Late" }
      // Many may come in a row, when a source is read again.
      if (found === this.entries.peek()) this.entries.shift()
      else this.entries.filter((entry) => entry !== found)
      return { _tag: "Completed", entry: found }
    }
    const head = this.entries.peek()
    if (head === undefined) return { _tag: "Late" }
    if (isOf(head, sequenceId)) {
      this.entries.shift()
      return { _tag: "Completed", entry: head }
    }
    return { _tag: sequenceId < head.sequenceId ? "Late" : "LostOrder" }
  }

  /** The entries that go by this id: one, or several chunks of a message. */
  named(sequenceId: number): Array<E> {
    const named: Array<E> = []
    for (const entry of this.entries) if (isOf(entry, sequenceId)) named.push(entry)
    return named
  }

  /** Removes what got on at `deadline` for the last time, or before. */
  expire(deadline: number): Array<E> {
    // Ages need not rise along the queue: a message that moves gets younger, a batch is as old as its oldest one.
    let some = false
    for (const entry of this.entries) some ||= entry.movedAt() <= deadline
    if (!some) return []
    return this.entries.filter((entry) => entry.movedAt() > deadline)
  }

  /** Removes what `drop` says. */
  remove(drop: (entry: E) => boolean): Array<E> {
    return this.entries.filter((entry) => !drop(entry))
  }

  clear(): Array<E> {
    return this.entries.clear()
  }

  [Symbol.iterator](): IterableIterator<E> {
    return this.entries[Symbol.iterator]()
  }
}

/** A SEND_ERROR names a batch by its last id, and so does the C++ broker proxy. */
export const isOf = (entry: Pending, sequenceId: number): boolean =>
  sequenceId === entry.sequenceId || sequenceId === entry.highestSequenceId
