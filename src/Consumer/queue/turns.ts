/**
 * Lets topics take turns. Mutable, without an Effect runtime.
 *
 * A topic in which a taker finds nothing leaves the ring, and enters it again when something changes for it. So a stopped topic costs
 * nothing. A consumer's loops and calls differ in what they can take, so all topics enter again when another of them looks.
 *
 * A topic that would begin a batch waits in one of `lines.ts`, which has its turns meanwhile. A begun batch never waits there again.
 */
import { type Batched, leavesHalfDone, Line, lineCount, lineOf, Seat } from "./lines.ts"
import { Member, Ring } from "./ring.ts"

const noSeats: ReadonlyArray<never> = []

/** What takes turns. Only `Turns` writes the fields. */
export abstract class Turner extends Member {
  /** Whether it has entered since a taker began to look into it. */
  hasEntered = false
  /** Whether it is among those that have left although they have more. */
  isOutside = false
  /** The taker that has looked into it last. */
  taker: object | undefined
  /** One for each line in which it has had a batch. */
  seats: ReadonlyArray<Seat<this>> = noSeats
  /** The number of the last batch that it has begun, among those of all topics. */
  lastBegun: number | undefined
  /** How many entries it has queued. */
  abstract readonly size: number
  /** Whether it has messages at all. */
  abstract readonly hasMore: boolean
  /** Called before a taker looks that hasn't looked last. */
  abstract onOtherTaker(): void

  get isInLine(): boolean {
    return this.seats.some(({ rank }) => rank !== undefined)
  }

  seatIn(line: number): Seat<this> | undefined {
    for (const seat of this.seats) if (seat.line.index === line) return seat
    return undefined
  }
}

export interface Taker<T, A> {
  /** It must ask `Turns.admits` about the message. */
  lookIn(topic: T): A | undefined
  /** Like `lookIn`, for a message of a begun batch of this line. */
  goOnIn(topic: T, line: number): A | undefined
  /** Whether the end of a running call may let the topic's begun batches go on. Otherwise they are stuck. */
  isAtWork(topic: T): boolean
}

/** The topic that has gone longest without a batch is next. Of those that have had none, one with a short queue is probably quiet. */
const rankOf = ({ lastBegun, size }: Turner): number => lastBegun ?? -1 / (1 + size)

export class Turns<T extends Turner> {
  /** The topic in which `find` has found something. */
  chosen: T | undefined
  /** Empty until `openLines`. */
  private lines: ReadonlyArray<Line<T>> = []
  private readonly ring = new Ring<T | Line<T>>()
  private batchesBegun = 0
  private taker: object | undefined
  private outside: Array<T> = []
  /** The line in whose turn a taker looks, or `find` has found something. */
  private line: Line<T> | undefined
  /** That line's first waiting topic, if it is the one that may begin a batch. */
  private opening: Seat<T> | undefined

  /** Whether a taker may find something. */
  get hasAny(): boolean {
    return this.ring.current !== undefined
  }

  /** Called when there are several topics. Batches cost nothing until then. */
  openLines(): void {
    if (this.lines.length === 0) this.lines = Array.from({ length: lineCount }, (_, index) => new Line(index))
  }

  /** Gives a topic the last turn, unless it has one. */
  enter(topic: T): void {
    topic.hasEntered = true
    for (const seat of topic.seats) seat.line.resume(seat)
    this.ring.add(topic)
  }

  /** Gives a topic the very next turn. */
  enterFirst(topic: T): void {
    this.enter(topic)
    this.ring.addFirst(topic)
  }

  // ---- finding a message ---------------------------------------------------------------------------------------

  /** What a taker finds in the first topic that has something for it. The turn stays with that topic, or with its line. */
  find<A>(taker: Taker<T, A>): A | undefined {
    if (taker !== this.taker) this.onOtherTaker(taker)
    for (let member; (member = this.ring.current) !== undefined;) {
      this.line = this.opening = undefined
      const found = member instanceof Line ? this.findInLine(member, taker) : this.findInTopic(member, taker)
      if (found !== undefined) return found
    }
    return this.chosen = this.line = this.opening = undefined
  }

  private findInTopic<A>(topic: T, taker: Taker<T, A>): A | undefined {
    const found = taker.lookIn(this.choose(topic, taker))
    // The look itself can change something, as when it gives a message back.
    if (found !== undefined || topic.hasEntered) return found
    this.ring.delete(topic)
    this.rest(topic)
    // The line has this very turn. Otherwise a quiet topic's batch would wait for a second round.
    for (const seat of topic.seats) if (seat.line.hasOnlyWaiting(seat)) this.ring.addFirst(seat.line)
    return undefined
  }

  /** Looks into one topic: the first with a begun batch, or else the first that waits. */
  private findInLine<A>(line: Line<T>, taker: Taker<T, A>): A | undefined {
    const { firstGoing, firstWaiting } = this.line = line
    if (firstWaiting === undefined) return void this.ring.delete(line)
    return firstGoing === undefined ? this.begin(firstWaiting, taker) : this.goOn(firstGoing, taker)
  }

  private begin<A>(seat: Seat<T>, taker: Taker<T, A>): A | undefined {
    const { line, topic } = this.opening = seat
    const found = taker.lookIn(this.choose(topic, taker))
    if (found !== undefined || topic.hasEntered) return found
    line.leave(seat)
    if (!topic.isInRing) this.rest(topic)
    return undefined
  }

  /** A stuck batch frees its line, or the others would wait for all that have ever paused. One that waits for its own handler doesn't. */
  private goOn<A>(seat: Seat<T>, taker: Taker<T, A>): A | undefined {
    const { line, topic } = seat
    const found = taker.goOnIn(this.choose(topic, taker), line.index)
    if (found !== undefined || topic.hasEntered) return found
    line.skipFirstGoing()
    if (!taker.isAtWork(topic)) line.setAwaited(seat, 0)
    if (!topic.isInRing) this.rest(topic)
    return undefined
  }

  private choose(topic: T, taker: object): T {
    if (topic.taker !== taker) {
      topic.taker = taker
      topic.onOtherTaker()
    }
    topic.hasEntered = false
    return this.chosen = topic
  }

  /**
   * Whether a message may start now. Otherwise its topic waits in line. `room` is the number of messages that the taker's job still takes,
   * because a batch that ends within the job needs no line.
   */
  admits(topic: T, message: Batched, room: number): boolean {
    if (this.lines.length === 0 || !leavesHalfDone(message, room)) return true
    const seat = this.seatOf(topic, message)
    if (seat === this.opening || seat.line.isAlone(seat)) return true
    seat.line.join(seat, rankOf(topic))
    this.ring.add(seat.line)
    return false
  }

  private seatOf(topic: T, message: Batched): Seat<T> {
    const index = lineOf(message)
    const known = topic.seatIn(index)
    if (known !== undefined) return known
    const seat = new Seat(topic, this.lines[index])
    topic.seats = [...topic.seats, seat]
    return seat
  }

  // ---- the end of a turn ---------------------------------------------------------------------------------------

  /** Called when one of a topic's messages starts. */
  end(topic: T, message: Batched): void {
    const { line, opening } = this
    this.line = this.opening = undefined
    // A group goes on with its topic, whatever `find` has found last.
    if (line === undefined || topic !== this.chosen) this.ring.endTurnOf(topic)
    else if (line.useTurn()) this.ring.endTurnOf(line)
    if (opening?.topic === topic) {
      opening.line.leave(opening)
      this.enter(topic)
    }
    if (this.lines.length > 0 && message.received.batchSize > 1) {
      this.count(this.seatOf(topic, message), message, opening)
    }
  }

  /** A line waits for each batch that it has begun, and for one more of a topic. A topic that was alone may have begun hundreds. */
  private count(seat: Seat<T>, { received }: Batched, opening: Seat<T> | undefined): void {
    let { awaited } = seat
    if (!received.isBegun) {
      received.isBegun = true
      seat.topic.lastBegun = ++this.batchesBegun
      awaited = seat === opening ? awaited + received.batchSize : Math.max(awaited, received.batchSize)
    }
    if (awaited > 0) seat.line.setAwaited(seat, awaited - 1)
  }

  // ---- topics outside the ring ---------------------------------------------------------------------------------

  private rest(topic: T): void {
    if (topic.isOutside || !topic.hasMore || topic.isInLine) return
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
    for (const line of this.lines) line.keepGoing(({ hasMore }) => hasMore)
  }

  // ---- looking ahead -------------------------------------------------------------------------------------------

  /** Whether a message will have to wait for other topics' batches. */
  mustWait(message: Batched): boolean {
    return leavesHalfDone(message, 1) && this.lines[lineOf(message)]?.firstWaiting !== undefined
  }

  /** The topics in the ring, in the order of their turns. */
  *inRing(): Generator<T, undefined> {
    for (const member of this.ring) if (!(member instanceof Line)) yield member
  }

  /** The topics that wait to begin a batch, the next of each line first. */
  *inLines(): Generator<T, undefined> {
    for (const line of this.lines) yield* line.waitingTopics()
  }
}
