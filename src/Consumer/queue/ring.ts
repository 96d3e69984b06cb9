/** The ring in which topics and lines take turns. Mutable, without an Effect runtime. */

/** Only `Ring` writes the fields. */
export abstract class Member {
  /** Its neighbours, while it is in the ring. */
  next: Member | undefined
  previous: Member | undefined

  get isInRing(): boolean {
    return this.next !== undefined
  }
}

export class Ring<M extends Member> {
  /** The member whose turn it is. Undefined if the ring is empty. */
  current: M | undefined

  /** Gives a member the last turn, unless it has one. */
  add(member: M): void {
    if (member.isInRing) return
    const first = this.current ??= member.previous = member
    member.previous = first.previous
    member.next = first
    first.previous = first.previous!.next = member
  }

  /** Gives a member the very next turn. */
  addFirst(member: M): void {
    if (member !== this.current) this.delete(member)
    this.add(member)
    this.current = member
  }

  delete(member: M): void {
    const { next, previous } = member
    if (next === undefined) return
    previous!.next = next
    next.previous = previous
    member.next = member.previous = undefined
    if (this.current === member) this.current = next === member ? undefined : next as M
  }

  /** Passes the turn on, if this member has it. */
  endTurnOf(member: M): void {
    if (this.current === member) this.current = member.next as M
  }

  /** The members, in the order of their turns. */
  *[Symbol.iterator](): Generator<M, undefined> {
    const first = this.current
    for (let one = first; one !== undefined; one = one.next === first ? undefined : one.next as M) yield one
  }
}
