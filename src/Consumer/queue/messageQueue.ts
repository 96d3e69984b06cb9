/**
 * The receiver queue, into which all sessions of a consumer put their undecoded messages. Each topic has its own `TopicQueue`, and the
 * topics take turns. A reader has one for all its topics, and so keeps the order of arrival.
 *
 * It returns no permits and decodes nothing; `delivery.ts` does both. Unlike Effect's `Queue` it can take messages back
 * at its front, even after its end.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type * as Scheduler from "effect/Scheduler"
import { callUserCode } from "../../internal/callUserCode.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { Session } from "../messages/deliveredEntry.ts"
import type { Queued, Undecoded } from "./queued.ts"
import { PartQueue, TopicQueue } from "./topicQueue.ts"
import { Turns } from "./turns.ts"

/** Where a receiving call gets its messages: the receiver queue itself, or a loop's choice. */
export interface Source {
  peek(): Undecoded | undefined
  /** Takes the message that `peek` has just given. Returns false if it is settled, or is being redelivered. */
  shift(): boolean
  /** Makes a message that was just taken the next one again. */
  unshift(message: Undecoded): void
  /** What a call gets if `peek` gives nothing, and never will. */
  readonly ending: MessageQueue["ending"]
  /** Waits until `peek` or `ending` may have changed. */
  readonly changed: Effect.Effect<void>
}

const done = Cause.done()

export class MessageQueue {
  /** What a receive gets from the empty queue once the topic has ended or the consumer has failed. Undefined until then. */
  ending: Effect.Effect<never, PulsarError.PulsarError | Cause.Done> | undefined
  /** The consumer's error once it is closed. */
  closed: Effect.Effect<never, PulsarError.PulsarError> | undefined
  /** Called when a session's messages were taken out, and without a session at the close. */
  onCleared: ((session: Session | undefined) => void) | undefined
  /** Called when the application takes a message, or waits for one. Only a consumer that drains sets it. */
  onWanted: (() => void) | undefined
  /** Counts the messages that have left at the front. */
  taken = 0
  readonly turns = new Turns<TopicQueue>()
  /** Set by a loop, which takes a topic's messages in another order. */
  preview: ((count: number, topic: TopicQueue) => Array<Undecoded>) | undefined
  private readonly dispatcher: Scheduler.SchedulerDispatcher
  private readonly takesTurns: boolean
  private readonly topics = new Map<string, TopicQueue>()
  private readonly parts = new WeakMap<Session, PartQueue>()
  /** The part that was asked for last. That is nearly always the one of the next message too. */
  private lastPart: PartQueue | undefined
  /** The sum of the topics' sizes. */
  private size = 0
  /** The loops that wait for more than an arrival. Unlike `takers`, they may wait although the queue has messages. */
  private readonly watchers = new Set<() => void>()
  private readonly takers = new Set<() => void>()
  private isWakeScheduled = false

  constructor(dispatcher: Scheduler.SchedulerDispatcher, takesTurns: boolean) {
    this.dispatcher = dispatcher
    this.takesTurns = takesTurns
  }

  get isEmpty(): boolean {
    return this.size === 0
  }

  /** Whether the application waits for a message. */
  get isAwaited(): boolean {
    return this.takers.size + this.watchers.size > 0
  }

  /** Whether a loop or call has found nothing that it can take, and nothing has changed since. */
  get isPassedThrough(): boolean {
    return this.isEmpty || !this.turns.hasAny
  }

  get isWatched(): boolean {
    return this.watchers.size > 0
  }

  /** Whether the topic has ended without an error. */
  get isOver(): boolean {
    return this.ending === done
  }

  // ---- topics and parts ----------------------------------------------------------------------------------------

  partOf(session: Session): PartQueue {
    if (this.lastPart?.session === session) return this.lastPart
    return this.lastPart = this.parts.getOrInsertComputed(session, this.newPart)
  }

  private readonly newPart = (session: Session): PartQueue => {
    const name = this.takesTurns ? session.settings.baseTopic : ""
    const topic = this.topics.getOrInsertComputed(name, () => new TopicQueue(name, this.turns))
    if (this.topics.size > 1) this.turns.openLines()
    return new PartQueue(session, topic)
  }

  /** Called when a session has closed. Its topic stays while it has another session, or a handler still has one of its keys. */
  forget(session: Session, hasSession: (baseTopic: string) => boolean): void {
    const { baseTopic } = session.settings
    if (this.topics.get(baseTopic)?.hasMore === false && !hasSession(baseTopic)) this.topics.delete(baseTopic)
    this.turns.forgetEmpty()
    this.lastPart = undefined
  }

  /** False once the topic is forgotten. */
  hasTopic(topic: TopicQueue): boolean {
    return this.topics.get(topic.name) === topic
  }

  /** Whether a session has queued messages that a loop has passed over, with their partition or their whole topic. */
  isPassedOver(session: Session): boolean {
    const { isResting, items, topic } = this.partOf(session)
    return isResting || (items.length > 0 && !topic.isInRing && !topic.isInLine)
  }

  // ---- messages ------------------------------------------------------------------------------------------------

  /** Adds messages of one session. */
  offer(messages: ReadonlyArray<Queued>): void {
    if (this.ending !== undefined) return
    if (messages.length > 0) {
      const part = this.partOf(messages[0].received.session)
      part.topic.offer(part, messages)
      this.size += messages.length
    }
    this.scheduleWake()
  }

  /** The topic of the first of these messages has the next turn. */
  putBack(messages: ReadonlyArray<Undecoded>): void {
    if (this.closed !== undefined) return
    for (const message of messages.toReversed()) {
      const { topic } = this.partOf(message.received.session)
      topic.putBack(message)
      this.turns.enterFirst(topic)
    }
    this.size += messages.length
    this.scheduleWake()
  }

  /** Takes the message that a topic's `peek` has just given. */
  shift(topic: TopicQueue): Undecoded {
    this.onWanted?.()
    this.taken++
    this.size -= topic.size
    const message = topic.shift()
    this.size += topic.size
    return message
  }

  /** Up to `count` messages, in the order in which they will probably leave. They stay queued. */
  upcoming(count: number): Array<Undecoded> {
    const { turns } = this
    const nextOf = (topic: TopicQueue) => this.preview?.(count, topic) ?? topic.upcoming(count)
    const lists = turns.inRing().map((topic) => nextOf(topic).filter((message) => !turns.mustWait(message)))
      .filter(({ length }) => length > 0).take(count).toArray()
    const next: Array<Undecoded> = []
    for (let at = 0; next.length < count && lists.some(({ length }) => at < length); at++) {
      for (const list of lists) if (at < list.length) next.push(list[at])
    }
    for (const topic of turns.inLines()) {
      if (next.length >= count) break
      const waiting = nextOf(topic).filter((message) => turns.mustWait(message))
      next.push(...waiting.filter(({ received }) => received === waiting[0].received))
    }
    return next.slice(0, count)
  }

  has(session: Session): boolean {
    const part = this.partOf(session)
    return part.topic.has(part)
  }

  /** Takes all of one session's messages out, and leaves the others in their order. */
  clear(session: Session): ReadonlyArray<Queued> {
    const part = this.partOf(session)
    const cleared = part.topic.clear(part)
    this.size -= cleared.length
    this.onCleared?.(session)
    return cleared
  }

  // ---- waiting and ending --------------------------------------------------------------------------------------

  /** Waits until the queue has a message or has ended. It takes nothing, so an interruption loses nothing. */
  readonly changed: Effect.Effect<void> = Effect.callback((resume) => {
    if (!this.isEmpty || this.ending !== undefined) return resume(Effect.void)
    this.onWanted?.()
    const wake = () => resume(Effect.void)
    this.takers.add(wake)
    return Effect.sync(() => void this.takers.delete(wake))
  })

  /**
   * Wakes the fibers that wait for a message, in a later task. They run application code, which must not run in the middle
   * of a socket read.
   */
  private scheduleWake(): void {
    if (this.isWakeScheduled || !this.isAwaited) return
    this.isWakeScheduled = true
    this.dispatcher.scheduleTask(() => {
      this.isWakeScheduled = false
      this.wakeWatchers()
      for (const wake of this.takers) {
        if (this.isEmpty) return
        this.takers.delete(wake)
        callUserCode(wake)
      }
    }, 0)
  }

  /** Calls back once, when messages have arrived or `wakeWatchers` is called. Returns the function that cancels this. */
  watch(wake: () => void): () => void {
    this.onWanted?.()
    this.watchers.add(wake)
    return () => void this.watchers.delete(wake)
  }

  wakeWatchers(): void {
    if (this.watchers.size === 0) return
    for (const wake of Array.from(this.watchers)) if (this.watchers.delete(wake)) callUserCode(wake)
  }

  /** Makes every fiber that waits for a message check the queue again. */
  wakeTakers(): void {
    const takers = [...this.takers]
    this.takers.clear()
    for (const wake of takers) callUserCode(wake)
    this.wakeWatchers()
  }

  /** Ends the queue, because all messages of the terminated topic have arrived. */
  end(): void {
    this.ending ??= done
    this.wakeTakers()
  }

  /** Fails the queue. The application gets the queued messages first, and then the error. */
  fail(error: PulsarError.PulsarError): void {
    this.ending ??= Effect.fail(error)
    this.wakeTakers()
  }

  /** Drops the queued messages and fails the queue, because the consumer is closed. The broker redelivers them. */
  shut(error: () => PulsarError.PulsarError): void {
    this.closed = Effect.failSync(error)
    for (const topic of [...this.topics.values(), ...this.turns.inRing(), ...this.turns.inLines()]) topic.clearAll()
    this.size = 0
    this.ending ??= this.closed
    this.onCleared?.(undefined)
    this.wakeTakers()
  }
}
