/**
 * A first-in-first-out queue whose both ends cost the same however long it is. An array's `shift` moves everything
 * that is left, once a queue has grown past a few ten thousand elements.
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
      // A queue that is mostly empty keeps its array.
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
