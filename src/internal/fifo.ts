/**
 * A FIFO queue with constant-time operations at both ends. An array's `shift` moves all remaining elements once the
 * array has more than a few ten thousand.
 */
export class Fifo<A> {
  private items: Array<A | undefined> = []
  private head = 0
  private tail = 0

  get length(): number {
    return this.tail - this.head
  }

  push(item: A): void {
    this.items[this.tail++] = item
  }

  peek(): A | undefined {
    return this.items[this.head]
  }

  shift(): A | undefined {
    if (this.head === this.tail) return undefined
    const item = this.items[this.head]
    this.items[this.head++] = undefined
    if (this.head === this.tail) {
      // Reuse a small array, so that a queue that often empties doesn't allocate each time.
      if (this.tail > 1024) this.items = []
      this.head = this.tail = 0
    } else if (this.head >= 1024 && this.head * 2 >= this.tail) {
      this.items.splice(0, this.head)
      this.tail -= this.head
      this.head = 0
    }
    return item
  }

  /** Removes and returns the items for which `keep` is false. Both parts keep their order. */
  removeUnless(keep: (item: A) => boolean): Array<A> {
    const kept: Array<A> = []
    const dropped: Array<A> = []
    for (const item of this) (keep(item) ? kept : dropped).push(item)
    this.items = kept
    this.tail = kept.length
    this.head = 0
    return dropped
  }

  /** Empties the queue. */
  clear(): Array<A> {
    return this.removeUnless(() => false)
  }

  *[Symbol.iterator](): IterableIterator<A> {
    for (let i = this.head; i < this.tail; i++) yield this.items[i] as A
  }
}
