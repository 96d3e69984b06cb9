/**
 * Lets topics take turns, in a ring. Mutable, without an Effect runtime.
 *
 * A topic in which a taker finds nothing leaves the ring, and enters it again when something changes for it. So a stopped topic costs
 * nothing. A consumer's loops and calls differ in what they can take, so all topics enter again when another of them looks.
 */

/** What takes turns. Only `Turns` writes the fields. */
export abstract class Turner {
  /** Its neighbours, while it is in the ring. */
  next: this | undefined
  previous: this | undefined
  /** Whether it has entered since a taker began to look into it. */
  hasEntered = false
  /** Whether it is among those that have left although they have more. */
  isOutside = false
  /** The taker that has looked into it last. */
  taker: object | undefined
  /** Whether it has messages at all. */
  abstract readonly hasMore: boolean
  /** Called before a taker looks that hasn't looked last. */
  abstract onOtherTaker(): void
}

export interface Taker<T, A> {
  lookIn(topic: T): A | undefined
}

export class Turns<T extends Turner> {
  /** The topic whose turn it is. Undefined if the ring is empty. */
  current: T | undefined
  private taker: object | undefined
  private outside: Array<T> = []

  /** Gives a topic the last turn, unless it has one. */
  enter(topic: T): void {
    topic.hasEntered = true
    if (topic.next !== undefined) return
    const first = this.current ??= topic.previous = topic
    topic.previous = first.previous
    topic.next = first
    first.previous = first.previous!.next = topic
  }

  /** Gives a topic the very next turn. */
  enterFirst(topic: T): void {
    if (topic !== this.current) this.leave(topic)
    this.enter(topic)
    this.current = topic
  }

  leave(topic: T): void {
    const { next, previous } = topic
    if (next === undefined) return
    previous!.next = next
    next.previous = previous
    topic.next = topic.previous = undefined
    if (this.current === topic) this.current = next === topic ? undefined : next
  }

  /** Called when one of a topic's messages starts. */
  end(topic: T): void {
    if (this.current === topic) this.current = topic.next
  }

  /** What a taker finds in the first topic that has something for it. The turn stays with that topic. */
  find<A>(taker: Taker<T, A>): A | undefined {
    if (taker !== this.taker) this.onOtherTaker(taker)
    for (let topic; (topic = this.current) !== undefined;) {
      if (topic.taker !== taker) {
        topic.taker = taker
        topic.onOtherTaker()
      }
      topic.hasEntered = false
      const found = taker.lookIn(topic)
      if (found !== undefined) return found
      // The look itself can change something, as when it gives a message back.
      if (!topic.hasEntered) this.rest(topic)
    }
    return undefined
  }

  private rest(topic: T): void {
    this.leave(topic)
    if (topic.isOutside || !topic.hasMore) return
    topic.isOutside = true
    this.outside.push(topic)
  }

  private onOtherTaker(taker: object): void {
    this.taker = taker
    for (const topic of this.outside.splice(0)) {
      topic.isOutside = false
      if (topic.hasMore) this.enter(topic)
    }
  }

  /** Drops the topics that have nothing any more, so that a deleted one doesn't stay in memory. */
  forgetEmpty(): void {
    this.outside = this.outside.filter((topic) => topic.isOutside = topic.hasMore)
  }

  /** The topics in the ring, in the order of their turns. */
  *[Symbol.iterator](): Generator<T, undefined> {
    const first = this.current
    for (let topic = first; topic !== undefined; topic = topic.next === first ? undefined : topic.next) yield topic
  }
}
