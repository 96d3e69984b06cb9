/**
 * The acknowledgements of one subscription that wait for the end of their transactions. Pure state over entry indexes.
 */
import { type AckSet, bitsSet, type Cursor } from "../cursor.ts"
import type { TransactionRef } from "./transactionBuffer.ts"

export interface PendingAck {
  readonly transaction: TransactionRef
  readonly index: number
  readonly messages: number
  /** The messages of the batch that this acknowledgement leaves out. Absent when it covers the whole entry. */
  readonly left: AckSet | undefined
}

/** Whether two acknowledgements of one batch have a message in common. */
const overlap = (a: AckSet, b: AckSet, messages: number): boolean =>
  bitsSet(a.map((word, i) => word | (b[i] ?? 0n)), messages) < messages

export class PendingAcks {
  private readonly byIndex = new Map<number, ReadonlyArray<PendingAck>>()
  private readonly cursor: Cursor

  constructor(cursor: Cursor) {
    this.cursor = cursor
  }

  /** Whether open transactions have acknowledged every message of the entry. It is then not dispatched. */
  hides(index: number): boolean {
    const pending = this.byIndex.get(index)
    if (pending === undefined) return false
    return pending[0].left === undefined || bitsSet(this.ackSet(index)!, pending[0].messages) === 0
  }

  /** The messages of a batch that are neither acknowledged nor held by a transaction. */
  ackSet(index: number): AckSet | undefined {
    let free = this.cursor.ackSet(index)
    for (const { left } of this.byIndex.get(index) ?? []) free = left?.map((word, i) => word & (free?.[i] ?? word))
    return free
  }

  /**
   * Whether a transactional acknowledgement conflicts with an earlier one. As on a real broker, acknowledging a whole
   * batch doesn't conflict with committed acknowledgements of some of its messages.
   */
  conflicts({ index, left, messages }: PendingAck): boolean {
    if (this.cursor.isAcked(index) || this.hides(index)) return true
    if (left === undefined) return this.byIndex.has(index)
    const free = this.ackSet(index)
    return free !== undefined && overlap(left, free, messages)
  }

  add(ack: PendingAck): void {
    this.byIndex.set(ack.index, [...this.byIndex.get(ack.index) ?? [], ack])
  }

  /** Removes and returns the acknowledgements of all transactions that have ended. */
  takeEnded(): ReadonlyArray<PendingAck> {
    const all = [...this.byIndex.values()].flat()
    this.byIndex.clear()
    for (const ack of all) if (ack.transaction.isOpen) this.add(ack)
    return all.filter(({ transaction }) => !transaction.isOpen)
  }
}
