/**
 * The sequence ids of one producer session: which were given, and which the broker has.
 */
export class SequenceIds {
  /** The id of the next message, unless its caller chose one. */
  next = -1
  /** The largest id that has its receipt, -1 before. */
  last = -1
  /** The largest id that the broker has for sure. */
  stored = -1
  /** The first id that was given on the present connection. */
  neverResentFrom = 0

  /** Goes on after `last`. `stored` is the last id that the broker has of this producer's name. */
  startAt(last: number, stored: number): void {
    this.last = this.take(last)
    this.stored = stored
  }

  take(id: number): number {
    this.next = Math.max(this.next, id + 1)
    return id
  }

  confirm(id: number): void {
    this.last = Math.max(this.last, id)
    this.stored = Math.max(this.stored, id)
  }
}
