/**
 * The transactions of one topic: how far the topic can be read, and which entries are aborted. Pure state over entry indexes.
 */

/** A transaction, as topics and subscriptions know it. */
export interface TransactionRef {
  readonly isOpen: boolean
}

export class TransactionBuffer {
  /** The entries of each transaction that has not ended here, the oldest transaction first. */
  private readonly undecided = new Map<TransactionRef, Array<number>>()
  private readonly aborted = new Set<number>()

  /**
   * Adds a transactional entry. One whose transaction has already ended is accepted and blocks the topic, as on a real
   * broker.
   */
  add(transaction: TransactionRef, index: number): void {
    const indexes = this.undecided.get(transaction)
    if (indexes === undefined) this.undecided.set(transaction, [index])
    else indexes.push(index)
  }

  /** The first index that consumers may not read yet, in a log that ends at `end`. */
  readableEnd(end: number): number {
    return this.undecided.size === 0 ? end : this.undecided.values().next().value![0]
  }

  /** Whether an entry belongs to no transaction, or to a committed one. */
  isCommitted(index: number): boolean {
    if (index < this.readableEnd(Infinity)) return !this.isAborted(index)
    return !this.isAborted(index) && ![...this.undecided.values()].some((indexes) => indexes.includes(index))
  }

  isAborted(index: number): boolean {
    return this.aborted.has(index)
  }

  /**
   * Commits or aborts a transaction's entries. Also aborts entries that arrived after their own transaction had ended.
   */
  end(transaction: TransactionRef, isCommitted: boolean): void {
    if (isCommitted) this.undecided.delete(transaction)
    for (const [other, indexes] of this.undecided) {
      if (other.isOpen) continue
      this.undecided.delete(other)
      for (const index of indexes) this.aborted.add(index)
    }
  }
}
