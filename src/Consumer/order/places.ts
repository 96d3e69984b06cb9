/**
 * The places of a consumer's tickets: in their lanes, with a worker or in the budget, and among the held ones. It carries out what
 * `holds.ts` and `pauses.ts` decide.
 */
import type { Fifo } from "../../internal/fifo.ts"
import type { Envelope, Message } from "../../Message.ts"
import { type Budget, bytesOfObjects } from "../budget.ts"
import type { DeliveredEntry, Session } from "../messages/deliveredEntry.ts"
import { canShed } from "../messages/shedPayload.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { TopicQueue } from "../queue/topicQueue.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Timers } from "../timers.ts"
import type { Attempts } from "./attempts.ts"
import { startOf } from "./lanes.ts"
import { type Owner, type Taker, Ticket } from "./ticket.ts"
import { PartPlaces, TopicPlaces } from "./topicPlaces.ts"
import { Unplaced } from "./unplaced.ts"

export interface QueueDeps {
  readonly queue: MessageQueue
  /** Puts messages back into the receiver queue. */
  readonly requeue: (messages: ReadonlyArray<Message<unknown>>) => void
  /** Ends the decoding or the fetch of a message. With `mayGoOn` a decoding that has begun is kept, and the result is true. */
  readonly endDecoding: (message: Envelope, mayGoOn: boolean) => boolean
}

interface Deps extends QueueDeps {
  readonly attempts: Attempts
  readonly budget: Budget
  readonly owner: Owner
  readonly timers: Timers
  readonly onHeld: (ticket: Ticket) => void
  /** Called at the end of a ticket that has had a pause. */
  readonly onFailedEnded: (ticket: Ticket) => void
}

/** Undefined until the topic's first ticket. */
export const placesOf = ({ places }: TopicQueue) => places as TopicPlaces<Ticket> | undefined

export class Places {
  /** How many tickets have a place, from `add` to `finish`. That is after their end if a handler still runs. */
  size = 0
  /** `LoopSource` adds to it. `Holds.release` removes an acknowledged message, and `place` all others. */
  readonly unplaced = new Unplaced()
  /** The tickets that no worker has, from `keep` to `unkeep`. They count against the budget. */
  readonly kept = new Set<Ticket>()
  /** The tickets that hold their key, the oldest first, from their first failure to `finish`. */
  readonly held = new Set<Ticket>()
  private isWakeScheduled = false
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  ticketOf(received: DeliveredEntry, batchIndex: number): Ticket | undefined {
    this.place()
    return received.keeperOf(batchIndex) as Ticket | undefined
  }

  ofTopic(topic: TopicQueue): TopicPlaces<Ticket> {
    return placesOf(topic) ?? (topic.places = new TopicPlaces<Ticket>(topic))
  }

  ofSession(session: Session): PartPlaces<Ticket> {
    const queue = this.deps.queue.partOf(session)
    return (queue.places ??= new PartPlaces(queue, this.ofTopic(queue.topic))) as PartPlaces<Ticket>
  }

  /** A session's held tickets, the oldest first. */
  heldOf(session: Session): Iterable<Ticket> {
    return (this.deps.queue.partOf(session).places as PartPlaces<Ticket> | undefined)?.held ?? []
  }

  // ---- with a worker -------------------------------------------------------------------------------------------

  /** Whether the next message of the receiver queue may start without a look at its key. */
  isClearFor({ group }: Taker): boolean {
    if (this.unplaced.count > 0 && (group === undefined || group !== this.unplaced.group)) this.place()
    return this.size === 0
  }

  /** Gives the unplaced messages their tickets. */
  place(): void {
    const { unplaced, unplaced: { group, taker } } = this
    while (unplaced.count > 0) {
      const message = unplaced.shift()
      this.add(message, taker!.laneOf(message), taker!).group = group
    }
  }

  /** Gives a message that has just left the receiver queue the last place of its lane. A worker has it. */
  add(message: Message<unknown>, lane: string | undefined, taker?: Taker): Ticket {
    const part = this.ofSession(message.received.session)
    const ticket = new Ticket(message, part, this.deps.owner)
    ticket.group = taker?.group
    message.received.session.outstanding.setKeeper(message, ticket)
    part.topic.lanes.add(ticket, lane)
    this.size++
    part.topic.queue.tickets++
    part.withWorkers++
    part.topic.withWorkers++
    return ticket
  }

  /** Gives a waiting message to a worker. */
  take(ticket: Ticket, taker: Taker): void {
    this.unkeep(ticket)
    ticket.status = "withWorker"
    ticket.group = taker.group
    ticket.part.withWorkers++
    ticket.part.topic.withWorkers++
  }

  leaveWorker(ticket: Ticket): void {
    ticket.status = "waiting"
    ticket.group = undefined
    ticket.part.withWorkers--
    ticket.part.topic.withWorkers--
  }

  // ---- waiting -------------------------------------------------------------------------------------------------

  /** Lets a message wait that has just got its place. */
  wait(ticket: Ticket): void {
    this.leaveWorker(ticket)
    this.keep(ticket)
    if (this.held.has(ticket.lane!.first)) ticket.dropChunks()
  }

  /** Like `wait`, for the messages of an entry that must stay together. Returns the first if they may join the group. */
  waitTogether(siblings: ReadonlyArray<Ticket>, group: object): Ticket | undefined {
    for (const ticket of siblings) {
      ticket.siblings = siblings
      this.leaveWorker(ticket)
    }
    const first = siblings.length === 0 ? undefined : startOf(siblings[0], group)
    for (const ticket of siblings) this.keep(ticket, first !== undefined)
    // The group may have no room for them.
    if (first !== undefined) this.offer(first, first.lanes.returned)
    return first
  }

  /** Counts a message against the budget. Unless it starts next, it gives up its value and the buffers that it shares. */
  keep(ticket: Ticket, isBrief = false): void {
    const { attempts, budget, endDecoding } = this.deps
    const { batchIndex, received } = ticket.message
    this.unkeep(ticket)
    // Only a message that starts next may go on with its decoding.
    const isNext = ticket.status === "waiting" && ticket.previous === undefined && !attempts.isPast(ticket.message)
    if (!isBrief && !endDecoding(ticket.message, isNext)) ticket.message = ticket.message.compacted()
    received.ackGuard?.spare(received, batchIndex)
    ticket.bytes = (isBrief ? ticket.message.payloadSize : ticket.message.keptBytes) + bytesOfObjects
    budget.add(ticket.account, ticket.bytes)
    received.session.outstanding.setKeeper(ticket.message, ticket)
    this.kept.add(ticket)
    budget.setSheddable(ticket, !isBrief && !isNext && canShed(ticket.message))
    budget.makeRoom()
  }

  private unkeep(ticket: Ticket): void {
    if (!this.kept.delete(ticket)) return
    this.deps.budget.remove(ticket.account, ticket.bytes)
    this.deps.budget.setSheddable(ticket, false)
  }

  hold(ticket: Ticket): void {
    ticket.heldSince ??= this.deps.timers.now
    this.held.add(ticket)
    ticket.part.held.add(ticket)
    // A loop that finds the partition full reports that now.
    ticket.part.queue.resume()
    this.deps.onHeld(ticket)
    this.deps.budget.makeRoom()
  }

  /** Call it whenever a ticket may have become able to start. */
  offer(ticket: Ticket, list?: Fifo<Ticket>): void {
    const { failures, isGuest, lane, lanes } = ticket
    lanes.offer(
      ticket,
      isGuest ? lanes.guests : list ?? (lane === undefined && failures > 0 ? lanes.behind : lanes.ready)
    )
    this.wake()
  }

  /** Wakes the waiting loops once the current code has finished, so that no handler starts inside it. */
  wake(): void {
    const { queue } = this.deps
    if (this.isWakeScheduled || !queue.isWatched) return
    if (!queue.turns.hasAny && queue.ending === undefined) return
    this.isWakeScheduled = true
    queueMicrotask(() => {
      this.isWakeScheduled = false
      queue.wakeWatchers()
    })
  }

  // ---- the end -------------------------------------------------------------------------------------------------

  end(ticket: Ticket, mayDecodeOn = false): void {
    const { message, status } = ticket
    if (status === "over") return
    if (status === "withWorker") this.leaveWorker(ticket)
    ticket.status = "over"
    if (ticket.failures > 0) this.deps.onFailedEnded(ticket)
    this.unkeep(ticket)
    this.deps.endDecoding(message, mayDecodeOn)
    message.received.session.outstanding.setKeeper(message, undefined)
    if (ticket.awaitsPromise) this.hold(ticket)
    this.finish(ticket)
  }

  /** Frees the place of a ticket that has ended, unless one of its handlers still runs. */
  finish(ticket: Ticket): void {
    if (ticket.runsOn) return
    const { held, queue, topic } = ticket.part
    if (ticket.heldSince !== undefined && this.held.delete(ticket)) held.delete(ticket)
    topic.lanes.remove(ticket)
    this.size--
    // With `ordering: "partition"` the partition may be free now.
    queue.resume()
    // Nothing looks at the lists while there is no ticket, so they would keep their messages in memory.
    if (--topic.queue.tickets === 0) topic.lanes.clearLists()
    this.wake()
  }

  /** The kept tickets of one session. */
  keptOf(session: Session): ReadonlyArray<Ticket> {
    if (this.deps.queue.partOf(session).waitingMessages === 0) return []
    const tickets = (session as ConsumerSession).outstanding.all.map(({ keeper }) => keeper as Ticket)
    return tickets.filter((ticket) => this.kept.has(ticket))
  }

  /** A ticket that awaits a dead letter or a transaction stays, because that decides whether its message comes again. */
  dismissWaiting(kept: ReadonlyArray<Ticket>): void {
    this.dismiss(kept.filter(({ status }) => status !== "settling"))
  }

  /** Ends these tickets. Their messages go to the receiver queue, unless they are outdated. */
  dismiss(tickets: ReadonlyArray<Ticket>): void {
    for (const ticket of tickets) this.end(ticket, true)
    this.deps.requeue(tickets.map(({ message }) => message))
  }
}
