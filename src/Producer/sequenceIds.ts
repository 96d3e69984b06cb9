/**
 * The sequence ids of one producer session: which have been assigned, and which the broker has stored.
 */
export class SequenceIds {
  /** The sequence id for the next message, unless its sender chooses one. */
  next = -1
  /** The highest sequence id that has a receipt, or -1 before the first. */
  last = -1
  /** The highest sequence id that the broker is known to have stored. */
  stored = -1
  /** The first sequence id assigned on the current connection. Entries from this id on have never been resent. */
  neverResentFrom = 0
  /** Whether a message has had an id that was not above that of the message before. */
  hasGoneBack = false
  private previous = -1

  /** Continues numbering after `last`. `stored` is the broker's last sequence id for this producer name. */
  startAt(last: number, stored: number): void {
    this.last = last
    this.next = Math.max(this.next, last + 1)
    this.stored = stored
  }

  take(id: number): number {
    if (id <= this.previous) this.hasGoneBack = true
    this.previous = id
    this.next = Math.max(this.next, id + 1)
    return id
  }

  /** Returns whether the id is above all stored ones. */
  confirm(id: number): boolean {
    const isNew = id > this.stored
    this.last = Math.max(this.last, id)
    this.stored = Math.max(this.stored, id)
    return isNew
  }
}
