/**
 * Chooses the next message for one loop, with or without an ordering. The topics take turns. In a topic's turn the message is a waiting one
 * that may start, or the next of the receiver queue whose key is free. Those two kinds take turns too. Failed messages and the keys behind
 * them get fewer turns, so that they don't hold up the others.
 *
 * Queued messages of busy keys move into their lanes, which frees their permits. That happens only while a worker looks for a
 * message, and within the budget.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { Fifo } from "../../internal/fifo.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { PlainSource } from "../delivery/plainSource.ts"
import { type DeliveredEntry, giveBack } from "../messages/deliveredEntry.ts"
import { isBegunIn } from "../queue/lines.ts"
import type { MessageQueue, Source } from "../queue/messageQueue.ts"
import type { Undecoded } from "../queue/queued.ts"
import type { IsWanted, PartQueue, TopicQueue } from "../queue/topicQueue.ts"
import { canHold, type Holds } from "./holds.ts"
import { type LaneName, laneNameOf, laneOfPartition, type Ordering } from "./laneName.ts"
import { mayFollow, startOf } from "./lanes.ts"
import { placesOf } from "./places.ts"
import type { Workers } from "./runningHandlers.ts"
import type { Taker, Ticket } from "./ticket.ts"
import type { TopicLimits } from "./topicLimits.ts"
import type { TopicPlaces } from "./topicPlaces.ts"

export interface Settings {
  readonly ordering: Ordering
  readonly concurrency: number
  /** Whether the messages of an entry must be in one group. With an ordering they then wait for the keys of all. */
  readonly keepsBatches: boolean
  /** Whether the loop acknowledges in transactions. Their commits keep the order, so nothing waits or is withdrawn. */
  readonly isTransactional: boolean
  /** Whether a failed message is tried again from memory even without an ordering, as one without a key is in an ordered loop. */
  readonly holdsFailed: boolean
}

interface Deps {
  readonly queue: MessageQueue
  readonly holds: Holds
  readonly limits: TopicLimits
  /** The receiver queue as a source, which frees the permits of what it gives. */
  readonly plain: PlainSource
}

/** What a loop still takes before it ends by itself. */
export interface Remainder {
  includes(received: DeliveredEntry): boolean
  wantsRetries(): boolean
  /** Whether the loop ends as soon as none of these messages can start. */
  isOver(): boolean
}

/** A group that is being collected. */
class Group {
  /** For each topic, the waiting messages that can follow one of the group. */
  readonly following = new Map<TopicPlaces<Ticket>, Fifo<Ticket>>()
  /** The topic of the last message. It fills the group while it can, or a failing topic would have a message in every group. */
  topic: TopicQueue | undefined
  /** Without an ordering: the last message's entry, if its other messages must follow. */
  entry: DeliveredEntry | undefined
  /** How many more messages it takes. */
  room: number

  constructor(room: number) {
    this.room = room
  }

  offer(ticket: Ticket): void {
    this.following.getOrInsertComputed(ticket.part.topic, () => new Fifo()).push(ticket)
  }
}

/**
 * While other messages can start, those that catch up after a failure get one turn after this many. With every second turn, the others
 * would fall behind if they need more than half of the workers.
 */
const turnsOfOthers = 7

type Step = (places: TopicPlaces<Ticket>) => Undecoded | undefined

const isAmong = (remainder: Remainder, { failures, message }: Ticket): boolean =>
  failures > 0 ? remainder.wantsRetries() : remainder.includes(message.received)

const peekAmong = (remainder: Remainder, topic: TopicQueue, isWanted: IsWanted | undefined): Undecoded | undefined => {
  const message = topic.peek((part) => remainder.includes(part.items.peek()!.received) && isWanted?.(part) !== false)
  return message !== undefined && remainder.includes(message.received) ? message : undefined
}

export class LoopSource implements Source, Taker {
  /** Whether its messages get tickets. */
  readonly isOrdered: boolean
  readonly laneOf: LaneName
  /** From `beginGroup` to `endGroup`. */
  group: Group | undefined
  /** Called when a worker has taken a message. Only a loop that ends by itself sets it. */
  onTaken: ((message: Undecoded) => void) | undefined
  private readonly settings: Settings
  private readonly deps: Deps
  private workers: Workers | undefined
  /** A taken message whose decoding has to be awaited. */
  private pending: Undecoded | undefined
  /** With an ordering: the other messages of the entry that the group has begun. */
  private readonly rest = new Fifo<Ticket>()
  /** What `peek` has found, for the `shift` that follows it: a ticket with its list, or else a topic's queued message with its lane. */
  private ticket: Ticket | undefined
  private list: Fifo<Ticket> | undefined
  private topic: TopicQueue | undefined
  private queued: Undecoded | undefined
  private lane: string | undefined
  /** Whether `peek` has found no ticket at all, so that the message needs no place in a lane yet. */
  private isClear = false
  private remainder: Remainder | undefined
  /** The tickets that could start, but are not of the remainder. */
  private readonly passed: Array<Ticket> = []

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    this.isOrdered = settings.ordering !== "none" || settings.holdsFailed
    this.laneOf = laneNameOf(settings.ordering)
  }

  /** Called when the loop begins. Call the result when it takes no more messages, and `onDrained` when its last handler has ended. */
  join(workers: Workers): () => void {
    const { holds: { handlers, takers }, queue } = this.deps
    const leave = this.isOrdered ? takers.joinOrdered() : takers.joinUnordered()
    if (this.isOrdered) handlers.add(workers, this.settings.isTransactional)
    this.workers = workers
    queue.preview = this.upcoming
    return () => {
      if (queue.preview === this.upcoming) queue.preview = undefined
      this.endGroup()
      for (const ticket of this.passed.splice(0)) this.deps.holds.places.offer(ticket)
      leave()
    }
  }

  /** From now on it gives only these messages, one topic after the other. So a drain that is too short still finishes some batches. */
  giveOnly(remainder: Remainder): void {
    this.remainder = remainder
  }

  onDrained(workers: Workers): void {
    this.workers = this.ticket = this.queued = undefined
    if (!this.isOrdered) return
    this.deps.holds.handlers.delete(workers)
    this.deps.holds.takers.dismissIfNoLoop()
  }

  /** Lets the next messages follow each other into one group, which takes up to `room` of them. */
  beginGroup(room: number): void {
    this.group = new Group(room)
  }

  /** Gives back what was set aside for the loop's next call. */
  endGroup(): void {
    const { deps: { holds: { places } }, pending } = this
    this.pending = this.group = undefined
    if (pending !== undefined) giveBack([pending], "unused")
    for (const ticket of this.rest.clear()) places.offer(ticket, ticket.lanes.returned)
  }

  peek(): Undecoded | undefined {
    if (this.pending !== undefined) return this.pending
    const { deps: { holds: { places }, queue }, group } = this
    this.ticket = this.queued = undefined
    this.isClear = places.isClearFor(this) && !this.settings.keepsBatches
    return (group && this.continuing(group)) ?? queue.turns.find(this)
  }

  // ---- the scheduling policy -----------------------------------------------------------------------------------

  /** What a group needs before the next topic has its turn: the rest of an entry, or further messages of its topic. */
  private continuing({ entry, topic }: Group): Undecoded | undefined {
    const { rest } = this
    while (rest.length > 0 && rest.peek()!.status !== "waiting") rest.shift()
    if (rest.length > 0) return this.choose(rest.peek()!, rest)
    return (entry && this.restOfEntry(entry)) ?? (topic && this.lookIn(topic))
  }

  /** The messages of a group that has paused are due together, and in their order. */
  private restOfEntry(entry: DeliveredEntry): Undecoded | undefined {
    const topic = this.topic = this.deps.queue.partOf(entry.session).topic
    const places = placesOf(topic)
    const due = places && this.catchingUp(places)
    if (due?.received === entry) return due
    this.ticket = undefined
    return this.queued = topic.peekRestOf(entry)
  }

  lookIn(topic: TopicQueue): Undecoded | undefined {
    if (!this.deps.limits.isOpen(this.topic = topic)) return undefined
    if (this.isClear) return this.queued = this.admitted(this.peekQueued(topic))
    const places = this.deps.holds.places.ofTopic(topic)
    for (const step of this.steps) {
      const message = step.call(this, places)
      if (message !== undefined) return message
    }
    return undefined
  }

  goOnIn(topic: TopicQueue, line: number): Undecoded | undefined {
    if (!this.deps.limits.isOpen(this.topic = topic)) return undefined
    if (this.remainder !== undefined) return this.lookIn(topic)
    if (this.isClear) return this.queued = this.deps.plain.goOnIn(topic, line)
    const places = this.deps.holds.places.ofTopic(topic)
    return (this.isOrdered ? this.waitingOfBegun(places, line) : undefined) ?? this.peekNew(places, line)
  }

  /** A postponed message belongs to a begun batch once another key of that batch has started. */
  private waitingOfBegun({ lanes }: TopicPlaces<Ticket>, line: number): Undecoded | undefined {
    const postponed = this.firstOf(lanes.unbegun)
    if (postponed !== undefined && isBegunIn(postponed, line)) return postponed
    this.ticket = undefined
    const begun = lanes.begun[line]
    return begun && this.firstOf(begun)
  }

  isAtWork(topic: TopicQueue): boolean {
    return (placesOf(topic)?.withWorkers ?? 0) > 0 || this.deps.limits.isAtWork(topic)
  }

  /** The message, unless it would begin a batch for which its topic must wait in line. */
  private admitted(message: Undecoded | undefined): Undecoded | undefined {
    const room = this.remainder === undefined ? Math.max(1, this.group?.room ?? 1) : Infinity
    if (message === undefined || this.deps.queue.turns.admits(this.topic!, message, room)) return message
    return this.ticket = undefined
  }

  /** In a topic's turn, the first step that finds a message decides. */
  private readonly steps: ReadonlyArray<Step> = [
    this.returnedUnused,
    this.catchingUpInItsTurn,
    this.postponed,
    this.newInItsTurn,
    this.followingInGroup,
    this.doneWaiting,
    this.newOutOfTurn,
    this.catchingUp
  ]

  private returnedUnused({ lanes }: TopicPlaces<Ticket>): Undecoded | undefined {
    return this.isOrdered ? this.firstOf(lanes.returned) : undefined
  }

  private catchingUpInItsTurn(places: TopicPlaces<Ticket>): Undecoded | undefined {
    return places.turnsUntilBehind === 0 ? this.catchingUp(places) : undefined
  }

  /** A topic may begin only one batch in its line's turn. If a queued one had that turn, a key could wait for the whole backlog. */
  private postponed({ lanes: { unbegun } }: TopicPlaces<Ticket>): Undecoded | undefined {
    return this.isOrdered && unbegun.length > 0 ? this.admitted(this.firstOf(unbegun)) : undefined
  }

  private newInItsTurn(places: TopicPlaces<Ticket>): Undecoded | undefined {
    return places.prefersNew ? this.admitted(this.peekNew(places)) : undefined
  }

  private followingInGroup(places: TopicPlaces<Ticket>): Undecoded | undefined {
    const following = this.group?.following.get(places)
    return following && this.admitted(this.firstOf(following))
  }

  private doneWaiting({ lanes }: TopicPlaces<Ticket>): Undecoded | undefined {
    if (!this.isOrdered) return undefined
    for (let message; (message = this.firstOf(lanes.ready)) !== undefined; lanes.postponeFirstReady()) {
      if (this.admitted(message) !== undefined) return message
    }
    return undefined
  }

  private newOutOfTurn(places: TopicPlaces<Ticket>): Undecoded | undefined {
    return places.prefersNew ? undefined : this.admitted(this.peekNew(places))
  }

  /** A message whose pause has ended, or one of a key that catches up after a failure. */
  private catchingUp(places: TopicPlaces<Ticket>): Undecoded | undefined {
    return this.firstOf(this.behindOf(places))
  }

  private behindOf({ lanes }: TopicPlaces<Ticket>): Fifo<Ticket> {
    return this.isOrdered ? lanes.behind : lanes.guests
  }

  /** Without lanes, nothing else would slow a loop down whose calls fail and are retried. Each such call counts as a busy worker. */
  private takesNew({ retrying }: TopicPlaces<Ticket>): boolean {
    return this.isOrdered || retrying.size < this.settings.concurrency
  }

  // ---- choosing and taking -------------------------------------------------------------------------------------

  private choose(ticket: Ticket, list: Fifo<Ticket>): Undecoded {
    this.ticket = ticket
    this.list = list
    return ticket.message as Message<never>
  }

  private firstOf(list: Fifo<Ticket>): Undecoded | undefined {
    for (let ticket; (ticket = list.peek()?.lanes.firstOf(list, this.group)) !== undefined;) {
      if (this.remainder !== undefined && !isAmong(this.remainder, ticket)) {
        ticket.lanes.shift(list)
        this.passed.push(ticket)
      } else if (this.deps.holds.confirm(ticket)) return this.choose(ticket, list)
    }
    return undefined
  }

  private peekQueued(topic: TopicQueue, isWanted?: IsWanted): Undecoded | undefined {
    return this.remainder === undefined ? topic.peek(isWanted) : peekAmong(this.remainder, topic, isWanted)
  }

  /** A busy partition's messages stay queued, so its backlog needs no budget. */
  private readonly isWanted = (part: PartQueue): boolean =>
    this.deps.holds.hasRoomFor(part) &&
    (this.settings.ordering !== "partition" || this.isFree(part.topic, laneOfPartition(part.session.settings.topic)))

  private isFree(topic: TopicQueue, name: string | undefined): boolean {
    const last = placesOf(topic)?.lanes.get(name)?.last
    return last === undefined || mayFollow(last, this.group)
  }

  /** With a line, it ends at the first message that is not of a begun batch of that line. */
  private peekNew(own: TopicPlaces<Ticket>, line?: number): Undecoded | undefined {
    const { deps: { holds: { places } }, settings: { keepsBatches } } = this
    const { queue: topic } = own
    if (!this.takesNew(own)) {
      return void this.deps.holds.stuck.note(own, topic.name, "paused", () => !this.takesNew(own) && topic.hasMore)
    }
    for (let message; (message = this.queued = this.peekQueued(topic, this.isWanted)) !== undefined;) {
      if (line !== undefined && !isBegunIn(message, line)) break
      if (!this.isOrdered || !canHold(message)) return message
      if (keepsBatches && message.received.batchSize > 1) {
        if (this.takeEntry(topic, message)) return this.followingInGroup(own)
      } else if (this.isFree(topic, this.lane = this.laneOf(message))) return message
      else if (this.takeQueued(topic, message)) places.wait(places.add(message, this.lane, this))
    }
    return undefined
  }

  /** Gives all queued messages of an entry their places. Returns whether they may join the group. */
  private takeEntry(topic: TopicQueue, { received }: Envelope): boolean {
    const { holds: { places }, plain } = this.deps
    const siblings: Array<Ticket> = []
    for (let next; (next = topic.peekRestOf(received)) !== undefined;) {
      if (plain.takeFrom(topic)) siblings.push(places.add(next as Message<never>, this.laneOf(next), this))
    }
    const first = places.waitTogether(siblings, this.group!)
    if (first !== undefined) this.group!.offer(first)
    return first !== undefined
  }

  /** Takes a topic's first queued message. Returns false if it must not be delivered. */
  private takeQueued(topic: TopicQueue, { received }: Undecoded): boolean {
    const { isTransactional, ordering } = this.settings
    if (!this.deps.plain.takeFrom(topic)) return false
    if (ordering !== "none" && !received.isOrdered && !isTransactional) {
      received.session.acks.onTakenInOrder(received, ordering === "partition")
    }
    return true
  }

  shift(): boolean {
    const { deps: { queue }, group, list, queued, ticket } = this
    if (this.pending !== undefined) {
      this.pending = undefined
      return true
    }
    const topic = ticket?.part.topic.queue ?? this.topic!
    const places = placesOf(topic)
    const message = ticket?.message as Message<never> | undefined ?? queued!
    if (this.remainder === undefined) queue.turns.end(topic, message)
    if (places !== undefined) this.passTurnWithin(places, ticket && list)
    if (group !== undefined) {
      group.topic = topic
      group.room--
      if (this.settings.keepsBatches && !this.isOrdered) group.entry = message.received
    }
    this.ticket = this.queued = undefined
    if (ticket !== undefined) this.shiftWaiting(ticket, list!)
    else if (!this.shiftQueued(topic, message)) return false
    this.onTaken?.(message)
    return true
  }

  /** `list` is the one from which the message comes, unless that is the receiver queue. */
  private passTurnWithin(places: TopicPlaces<Ticket>, list: Fifo<Ticket> | undefined): void {
    places.turnsUntilBehind = list === this.behindOf(places) ? turnsOfOthers : Math.max(0, places.turnsUntilBehind - 1)
    if (list !== places.lanes.returned) places.prefersNew = list !== undefined
  }

  private shiftQueued(topic: TopicQueue, message: Undecoded): boolean {
    const { places } = this.deps.holds
    if (!this.takeQueued(topic, message)) return false
    if (!this.isOrdered || !canHold(message)) return true
    if (this.isClear) places.unplaced.add(message, this)
    else places.add(message, this.lane, this)
    return true
  }

  private shiftWaiting(ticket: Ticket, list: Fifo<Ticket>): void {
    const { deps: { holds: { places, takers } }, group } = this
    ticket.lanes.shift(list)
    if (ticket.isGuest) return places.end(ticket, true)
    places.take(ticket, this)
    // The budget has room again, for which another loop may wait.
    if (takers.count > 1) places.wake()
    if (group === undefined) return
    if (ticket.next !== undefined) group.offer(ticket.next)
    if (list !== this.rest) { for (const sibling of ticket.siblings ?? []) this.rest.push(sibling) }
  }

  unshift(message: Undecoded): void {
    this.pending = message
  }

  /** At the end of the topic a message that is being handled may still fail, and need a worker. */
  get ending(): MessageQueue["ending"] {
    const { holds: { places }, queue, queue: { ending } } = this.deps
    if (this.remainder?.isOver() === true) return ending ?? Cause.done()
    if (ending === undefined || !queue.isOver) return ending
    const mayFail = !places.isClearFor(this) || (!this.isOrdered && this.workers?.running.length !== 0)
    return mayFail || !queue.isEmpty ? undefined : ending
  }

  get changed(): Effect.Effect<void> {
    return Effect.callback((resume) => {
      if (this.peek() !== undefined || this.ending !== undefined) return resume(Effect.void)
      return Effect.sync(this.deps.queue.watch(() => resume(Effect.void)))
    })
  }

  /** A topic's messages that will probably be decoded next. Those that wait are left out, so that their claims are not fetched. */
  private readonly upcoming = (count: number, topic: TopicQueue): Array<Undecoded> => {
    const { holds: { budget }, limits } = this.deps
    const places = placesOf(topic)
    if (!limits.isOpen(topic)) return []
    if (places === undefined || topic.tickets === 0) return topic.upcoming(count)
    const { lanes } = places
    const next: Array<Undecoded> = []
    for (const list of this.isOrdered ? [this.rest, lanes.unbegun, lanes.ready, lanes.behind] : [lanes.guests]) {
      for (const ticket of list) {
        if (next.length === count) break
        const mayStart = list === this.rest ? ticket.isDue && ticket.lanes === lanes : startOf(ticket) === ticket
        if (mayStart) next.push(ticket.message as Message<never>)
      }
    }
    const queued = this.takesNew(places) ? topic.upcoming(count, (part) => !budget.isFull(part)) : []
    const wouldWait = (message: Undecoded) => {
      const lane = lanes.get(this.laneOf(message))
      return lane !== undefined && (lane.last.status !== "withWorker" || lane.first.failures > 0)
    }
    return [...next, ...queued.filter((message) => !wouldWait(message))].slice(0, count)
  }
}
