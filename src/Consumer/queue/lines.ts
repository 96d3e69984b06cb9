/**
 * The lines in which topics wait to begin a batch. Mutable, without an Effect runtime.
 *
 * A broker redelivers a half-done batch whole. So a line begins a batch only while none of its begun ones can go on, and gives those the
 * turns of the topics that wait. Each line's batches are twice as large as the last one's. So a small batch waits for no large one, and
 * the begun ones add up to about two of the largest.
 */
import { Fifo } from "../../internal/fifo.ts"
import { Member } from "./ring.ts"

/** What the lines need to know of a message. */
export interface Batched {
  readonly batchIndex: number
  readonly received: { readonly batchSize: number; isBegun: boolean }
}

/** For up to 2, 4, 8 and so on messages. The last has all above 512. */
export const lineCount = 10

export const lineOf = ({ received: { batchSize } }: Batched): number =>
  Math.min(lineCount, 32 - Math.clz32(batchSize - 1)) - 1

/** Whether a message would begin its batch, and leave it half done in a job that has room for this many messages. */
export const leavesHalfDone = ({ batchIndex, received }: Batched, room: number): boolean =>
  !received.isBegun && received.batchSize - batchIndex > room

export const isBegunIn = (message: Batched, line: number): boolean =>
  message.received.isBegun && lineOf(message) === line

/** What a line knows of one topic. Only `Line` writes the fields. */
export class Seat<T> {
  readonly topic: T
  readonly line: Line<T>
  /** While the topic waits: the lowest is next. */
  rank: number | undefined
  /** For how many messages of the topic's begun batches the line waits. Too high a number only costs a look. */
  awaited = 0
  isGoing = false

  constructor(topic: T, line: Line<T>) {
    this.topic = topic
    this.line = line
  }
}

/** It is in the ring of turns while a topic waits. */
export class Line<T> extends Member {
  readonly index: number
  /** The next one is the last. */
  private readonly waiting: Array<Seat<T>> = []
  /** The seats whose awaited batches may be able to go on. It may have some that are no longer awaited. */
  private readonly going = new Fifo<Seat<T>>()
  private awaitedSeats = 0
  /** How many jobs it has begun since it got the turn. */
  private turnsUsed = 0

  constructor(index: number) {
    super()
    this.index = index
  }

  // ---- waiting topics ------------------------------------------------------------------------------------------

  get firstWaiting(): Seat<T> | undefined {
    return this.waiting.at(-1)
  }

  /** The next one comes first. */
  *waitingTopics(): Generator<T, undefined> {
    for (let at = this.waiting.length; at-- > 0;) yield this.waiting[at].topic
  }

  hasOnlyWaiting(seat: Seat<T>): boolean {
    return this.waiting.length === 1 && this.waiting[0] === seat
  }

  /** Whether no other topic waits or has a begun batch here. A topic that is alone begins its batches as if there were no lines. */
  isAlone(seat: Seat<T>): boolean {
    return this.waiting.length === 0 && this.awaitedSeats === (seat.awaited > 0 ? 1 : 0)
  }

  /** A seat goes before those of the same rank. */
  join(seat: Seat<T>, rank: number): void {
    if (seat.rank !== undefined) return
    const { waiting } = this
    let low = 0
    for (let high = waiting.length; low < high;) {
      const middle = (low + high) >> 1
      if (waiting[middle].rank! >= rank) low = middle + 1
      else high = middle
    }
    waiting.splice(low, 0, seat)
    seat.rank = rank
  }

  leave(seat: Seat<T>): void {
    if (seat.rank !== undefined) this.waiting.splice(this.waiting.lastIndexOf(seat), 1)
    seat.rank = undefined
  }

  /** Returns whether the line has had the turns of all topics that wait. */
  useTurn(): boolean {
    if (++this.turnsUsed < this.waiting.length) return false
    this.turnsUsed = 0
    return true
  }

  // ---- begun batches -------------------------------------------------------------------------------------------

  /** The seat whose batch goes on next. */
  get firstGoing(): Seat<T> | undefined {
    while (this.going.peek()?.awaited === 0) this.skipFirstGoing()
    return this.going.peek()
  }

  /** Passes `firstGoing` over, until `resume`. */
  skipFirstGoing(): void {
    this.going.shift()!.isGoing = false
  }

  /** Called when a topic may have become able to go on. */
  resume(seat: Seat<T>): void {
    if (seat.isGoing || seat.awaited === 0) return
    seat.isGoing = true
    this.going.push(seat)
  }

  setAwaited(seat: Seat<T>, count: number): void {
    this.awaitedSeats += Math.sign(count) - Math.sign(seat.awaited)
    seat.awaited = count
    this.resume(seat)
  }

  /** Drops the begun batches of the topics that `keep` refuses. */
  keepGoing(keep: (topic: T) => boolean): void {
    for (const seat of this.going.removeUnless(({ topic }) => keep(topic))) {
      seat.isGoing = false
      this.setAwaited(seat, 0)
    }
  }
}
