/**
 * The order in which `run` handles the messages that it took. Mutable, without an Effect runtime.
 *
 * Messages of one lane (a key, a partition) are handled one at a time, in the order they came, while other lanes go on;
 * a message without a lane waits for nobody. What waits for its lane has been taken already, so there is a limit to
 * it: without one, a slow key would draw the whole topic into memory.
 *
 * A message that comes again while it is at work waits for that, lane or no lane: mostly there is nothing left to do then.
 * But once it has taken too long, by an ack timeout, nobody waits for it any more.
 */
import { Fifo } from "../../internal/fifo.ts"

/** The signs that a message came again. */
export interface CopiesOf<in A> {
  /** Whether it may have come before: what is at work is looked through only then. */
  readonly mayRepeat: (item: A) => boolean
  /** Whether `item` is another copy of `other`. */
  readonly isCopy: (item: A, other: A) => boolean
  /** Whether it has taken too long. */
  readonly isLate: (item: A) => boolean
}

export class HandlerOrder<A> {
  private readonly laneOf: (item: A) => string | undefined
  private readonly maxWaiting: number
  private readonly copies: CopiesOf<A>
  /** The lanes that have a message ready or at work, each with those behind it. */
  private readonly lanes = new Map<string, Fifo<A>>()
  private readonly ready = new Fifo<A>()
  private waiting = 0
  /** Each with the last copy of it that came, if that waits for it; what waits in a lane does so there. */
  private readonly listed = new Map<A, A | undefined>()
  /** The last message that was started, until somebody looks. Mostly it is done before that, and a Map is costly. */
  private unlisted: A | undefined

  constructor(laneOf: (item: A) => string | undefined, maxWaiting: number, copies: CopiesOf<A>) {
    this.laneOf = laneOf
    this.maxWaiting = maxWaiting
    this.copies = copies
  }

  private get atWork(): Map<A, A | undefined> {
    this.listLast()
    return this.listed
  }

  private listLast(): void {
    if (this.unlisted !== undefined) this.listed.set(this.unlisted, undefined)
    this.unlisted = undefined
  }

  /** Whether it has to wait for others of its lane. */
  add(item: A): boolean {
    const lane = this.laneOf(item)
    if (lane === undefined && this.waitsForCopy(item)) return false
    const behind = lane === undefined ? undefined : this.lanes.get(lane)
    if (behind !== undefined) {
      behind.push(item)
      this.waiting++
      return true
    }
    if (lane !== undefined) this.lanes.set(lane, new Fifo())
    this.ready.push(item)
    return false
  }

  private waitsForCopy(item: A): boolean {
    if (!this.copies.mayRepeat(item)) return false
    let last: A | undefined
    for (const other of this.atWork.keys()) if (this.copies.isCopy(item, other)) last = other
    if (last === undefined) return false
    const copy = this.atWork.get(last)
    if (this.copies.isLate(last) || (copy !== undefined && this.copies.isLate(copy))) return false
    // One that came before is void. It isn't among those that wait: a handler that never ends would stop the others.
    this.atWork.set(last, item)
    return true
  }

  /** A message to handle now, until it is `done`. */
  start(): A | undefined {
    this.listLast()
    return this.unlisted = this.ready.shift()
  }

  /** A message that was started is over: the next one of its lane may start. */
  done(item: A): void {
    if (item === this.unlisted) {
      this.unlisted = undefined
    } else {
      const copy = this.listed.get(item)
      this.listed.delete(item)
      if (copy !== undefined) this.ready.push(copy)
    }
    const lane = this.laneOf(item)
    if (lane === undefined) return
    const next = this.lanes.get(lane)!.shift()
    if (next === undefined) {
      this.lanes.delete(lane)
    } else {
      this.waiting--
      this.ready.push(next)
    }
  }

  /** The messages that were started and are not over. */
  get started(): Iterable<A> {
    return this.atWork.keys()
  }

  /** Whether another message should be taken: one that is ready comes first, and no more may wait than the limit. */
  get wantsMore(): boolean {
    return this.ready.length === 0 && this.waiting < this.maxWaiting
  }

  /** Whether something can be started. */
  get hasReady(): boolean {
    return this.ready.length > 0
  }

  /** Whether nothing is ready, waits or is at work. */
  get isIdle(): boolean {
    return this.ready.length === 0 && this.waiting === 0 && this.atWork.size === 0
  }

  /** Takes out all that was not started. */
  clear(): ReadonlyArray<A> {
    const left = this.ready.clear()
    for (const behind of this.lanes.values()) for (const item of behind.clear()) left.push(item)
    for (const [item, copy] of this.atWork) {
      if (copy !== undefined) left.push(copy)
      this.atWork.set(item, undefined)
    }
    this.waiting = 0
    return left
  }
}
