/**
 * One topic's part of the receiver queue. The messages of its partitions leave in the order of their arrival, unless a loop passes a
 * partition over. That partition then costs nothing until it is resumed. Mutable, without an Effect runtime.
 */
import { Fifo } from "../../internal/fifo.ts"
import type { Account } from "../budget.ts"
import type { DeliveredEntry, Session } from "../messages/deliveredEntry.ts"
import type { Queued, Undecoded } from "./queued.ts"
import { Turner, type Turns } from "./turns.ts"

/** The queued messages of one partition, or of a topic that has none, and its account in the budget. */
export class PartQueue implements Account {
  readonly session: Session
  readonly topic: TopicQueue
  items = new Fifo<Queued>()
  /** How many of the first items a loop has passed over. They are older than all that the topic's arrivals name. */
  passed = 0
  /** Whether it has been passed over, and nothing has changed for it since. */
  isResting = false
  waitingMessages = 0
  waitingBytes = 0
  delayedMessages = 0
  /** What `order/places.ts` keeps for it. */
  places: { readonly held: ReadonlySet<unknown> } | undefined

  constructor(session: Session, topic: TopicQueue) {
    this.session = session
    this.topic = topic
  }

  get isPartition(): boolean {
    return this.session.settings.topic !== this.session.settings.baseTopic
  }

  get hasHeld(): boolean {
    return this.places !== undefined && this.places.held.size > 0
  }

  /** Call it whenever a loop may have become able to take the part's messages. */
  resume(): void {
    if (this.isResting) this.topic.resume(this)
  }
}

/** Successive items of one part. It has lapsed if the part was cleared since, and so has other `items`. */
interface Arrival {
  readonly part: PartQueue
  readonly items: Fifo<Queued>
  left: number
}

export type IsWanted = (part: PartQueue) => boolean

/** A rescued message is put back without having been taken. It follows those that were. */
const turnOf = ({ received }: Undecoded): number => received.takenAs || Number.MAX_SAFE_INTEGER

const laterFirst = (a: Undecoded, b: Undecoded): number => turnOf(b) - turnOf(a) || b.batchIndex - a.batchIndex

const isCurrent = ({ items, left, part }: Arrival): boolean => left > 0 && items === part.items

export class TopicQueue extends Turner {
  /** Empty if the topics take no turns, and so share this queue. */
  readonly name: string
  /** How many items are queued. A batch is one. */
  size = 0
  /** How many of its messages have a ticket. They may start too, although they have left the queue. `Places` writes it. */
  tickets = 0
  /** `Budget` writes it. */
  waitingBytes = 0
  /** What `order/places.ts` keeps for it. */
  places: object | undefined
  private readonly turns: Turns<TopicQueue>
  private readonly arrivals = new Fifo<Arrival>()
  private lastArrival: Arrival | undefined
  /** The parts with items that were passed over: those that rest, and those that were resumed, in that order. */
  private resting: Set<PartQueue> | undefined
  private readonly resumed = new Fifo<PartQueue>()
  /** The part whose message `peek` has given. */
  private chosen: PartQueue | undefined
  /** The messages that were put back, which leave before all others. They are sorted in reverse, so that `pop` gives the next one. */
  private returned: Array<Undecoded> = []
  private isSorted = true

  constructor(name: string, turns: Turns<TopicQueue>) {
    super()
    this.name = name
    this.turns = turns
  }

  get hasMore(): boolean {
    return this.size + this.tickets > 0
  }

  /** Call it whenever a loop may have become able to start one of the topic's messages. */
  enter(): void {
    this.turns.enter(this)
  }

  // ---- adding --------------------------------------------------------------------------------------------------

  offer(part: PartQueue, queued: ReadonlyArray<Queued>): void {
    const { lastArrival: last } = this
    for (const item of queued) part.items.push(item)
    this.size += queued.length
    if (last?.part === part && isCurrent(last)) last.left += queued.length
    else this.arrivals.push(this.lastArrival = { part, items: part.items, left: queued.length })
    this.enter()
  }

  putBack(message: Undecoded): void {
    const next = this.returned.at(-1)
    if (next !== undefined && laterFirst(next, message) > 0) this.isSorted = false
    this.returned.push(message)
    this.size++
  }

  private get sortedReturned(): Array<Undecoded> {
    if (!this.isSorted) this.returned.sort(laterFirst)
    this.isSorted = true
    return this.returned
  }

  // ---- taking --------------------------------------------------------------------------------------------------

  /** The oldest message of a wanted part. The others stay undecoded, and free no permits. Messages that were put back are never passed. */
  peek(isWanted?: IsWanted): Undecoded | undefined {
    if (this.returned.length > 0) return this.sortedReturned.at(-1)
    const { arrivals, resumed } = this
    for (; resumed.length > 0; this.rest(resumed.shift()!)) {
      const part = resumed.peek()!
      if (part.passed > 0 && isWanted?.(part) !== false) return this.choose(part)
    }
    for (; arrivals.length > 0; arrivals.shift()) {
      const arrival = arrivals.peek()!
      const { part } = arrival
      if (!isCurrent(arrival)) continue
      if (part.passed === 0 && isWanted?.(part) !== false) return this.choose(part)
      part.passed += arrival.left
      arrival.left = 0
      this.rest(part)
    }
    return undefined
  }

  /** Like `peek`, if the next message of the part that has just given one is of this entry. */
  peekRestOf(received: DeliveredEntry): Undecoded | undefined {
    const { chosen } = this
    const isNext = chosen !== undefined &&
      (chosen.passed > 0 || (this.arrivals.peek()?.part === chosen && isCurrent(this.arrivals.peek()!)))
    const next = this.returned.length > 0 ? this.sortedReturned.at(-1) : isNext ? this.choose(chosen) : undefined
    return next?.received === received ? next : undefined
  }

  private choose(part: PartQueue): Undecoded {
    const first = (this.chosen = part).items.peek()!
    return first._tag === "Batch" ? first.peek() : first
  }

  /** Takes the message that `peek` has just given. */
  shift(): Undecoded {
    if (this.returned.length > 0) {
      this.size--
      return this.sortedReturned.pop()!
    }
    const part = this.chosen!
    const first = part.items.peek()!
    if (first._tag === "Batch" && first.length > 1) return first.shift()
    part.items.shift()
    this.size--
    if (part.passed === 0) this.arrivals.peek()!.left--
    else if (--part.passed === 0) this.stopResting(part)
    return first._tag === "Batch" ? first.shift() : first
  }

  /** Up to `count` messages, in the order in which they will probably leave. */
  upcoming(count: number, isWanted?: IsWanted): Array<Undecoded> {
    const next = this.sortedReturned.slice(Math.max(0, this.returned.length - count)).reverse()
    const rests = new Map<PartQueue, Iterator<Queued, undefined>>()
    const addFrom = (part: PartQueue, most: number) => {
      if (part.isResting || isWanted?.(part) === false) return
      const rest = rests.getOrInsertComputed(part, ({ items }) => items[Symbol.iterator]())
      for (let queued; most-- > 0 && next.length < count && (queued = rest.next().value) !== undefined;) {
        if (queued._tag === "Batch") next.push(...queued.upcoming(count - next.length))
        else next.push(queued)
      }
    }
    for (const part of this.resumed) addFrom(part, part.passed)
    for (const arrival of this.arrivals) {
      if (next.length === count) break
      if (isCurrent(arrival)) addFrom(arrival.part, arrival.left)
    }
    return next
  }

  // ---- parts that are passed over --------------------------------------------------------------------------------

  private rest(part: PartQueue): void {
    if (part.passed === 0 || part.isResting) return
    part.isResting = true
    ;(this.resting ??= new Set()).add(part)
  }

  private stopResting(part: PartQueue): void {
    if (part.isResting) this.resting!.delete(part)
    part.isResting = false
  }

  resume(part: PartQueue): void {
    this.stopResting(part)
    this.resumed.push(part)
    this.enter()
  }

  override onOtherTaker(): void {
    for (const part of this.resting ?? []) this.resume(part)
  }

  // ---- clearing ------------------------------------------------------------------------------------------------

  has(part: PartQueue): boolean {
    return part.items.length > 0 || this.returned.some(({ received }) => received.session === part.session)
  }

  /** Takes all of one part's messages out, and leaves the others in their order. */
  clear(part: PartQueue): ReadonlyArray<Queued> {
    const isOwn = ({ received }: Queued) => received.session === part.session
    const returned = this.sortedReturned.filter(isOwn).reverse()
    if (returned.length > 0) this.returned = this.returned.filter((message) => !isOwn(message))
    const cleared = [...returned, ...part.items.clear()]
    part.items = new Fifo()
    part.passed = 0
    this.stopResting(part)
    if (this.chosen === part) this.chosen = undefined
    if ((this.size -= cleared.length) === 0) this.forgetArrivals()
    return cleared
  }

  clearAll(): void {
    this.returned = []
    const parts = [...this.resting ?? [], ...this.resumed, ...Array.from(this.arrivals, ({ part }) => part)]
    for (const part of new Set(parts)) this.clear(part)
    this.size = 0
  }

  private forgetArrivals(): void {
    this.arrivals.clear()
    this.resumed.clear()
    this.lastArrival = undefined
  }
}
