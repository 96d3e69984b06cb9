/**
 * The receiver queue, into which all sessions of a consumer put their undecoded messages.
 *
 * It returns no permits and decodes nothing; `delivery.ts` does both. Unlike Effect's `Queue` it can take messages back
 * at its front, even after its end.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type * as Scheduler from "effect/Scheduler"
import { callUserCode } from "../../internal/callUserCode.ts"
import { Fifo } from "../../internal/fifo.ts"
import type { IncompleteMessage, Message } from "../../Message.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { Session } from "./deliveredEntry.ts"
import type { QueuedBatch } from "./queuedBatch.ts"

/** A message that is not decoded yet. */
export type Undecoded = Message<never> | IncompleteMessage

export type Queued = Undecoded | QueuedBatch

/** Expands the queued batches into their messages, which empties the batches. */
export const unpack = (queued: ReadonlyArray<Queued>): Array<Undecoded> =>
  queued.flatMap<Undecoded>((it) => it._tag === "Batch" ? it.shiftAll() : it)

/** Where a receiving call gets its messages: the receiver queue itself, or an ordered loop's choice. */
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

/** A rescued message is put back without having been taken. It follows those that were. */
const turnOf = ({ received }: Undecoded): number => received.takenAs || Number.MAX_SAFE_INTEGER

const laterFirst = (a: Undecoded, b: Undecoded): number => turnOf(b) - turnOf(a) || b.batchIndex - a.batchIndex

const done = Cause.done()

export class MessageQueue {
  /** What a receive gets from the empty queue once the topic has ended or the consumer has failed. Undefined until then. */
  ending: Effect.Effect<never, PulsarError.PulsarError | Cause.Done> | undefined
  /** The consumer's error once it is closed. */
  closed: Effect.Effect<never, PulsarError.PulsarError> | undefined
  /** Called when a session's messages were taken out, and without a session at the close. */
  onCleared: ((session: Session | undefined) => void) | undefined
  /** Counts the messages that have left at the front. */
  taken = 0
  private readonly dispatcher: Scheduler.SchedulerDispatcher
  private readonly messages = new Fifo<Queued>()
  /**
   * The messages that were put back, which leave the queue before all others. They are sorted in reverse, so that `pop`
   * gives the next one.
   */
  private returned: Array<Undecoded> = []
  private isSorted = true
  /** The messages that `skipTo` has passed over or chosen, by partition. Each is older than its partition's others in `messages`. */
  private readonly aside = new Map<string, Fifo<Queued>>()
  /** The partition that `skipTo` has chosen. */
  private chosen = ""
  /** Set by an ordered loop, which takes the messages in another order. */
  preview: ((count: number, queued: ReadonlyArray<Undecoded>) => Array<Undecoded>) | undefined
  /** The loops that wait for more than an arrival. Unlike `takers`, they may wait although the queue has messages. */
  private readonly watchers = new Set<() => void>()
  private readonly takers = new Set<() => void>()
  private isWakeScheduled = false

  constructor(dispatcher: Scheduler.SchedulerDispatcher) {
    this.dispatcher = dispatcher
  }

  get isEmpty(): boolean {
    return this.messages.length === 0 && this.returned.length === 0 && this.aside.size === 0
  }

  /** Whether the next message is one that was put back. */
  get hasReturned(): boolean {
    return this.returned.length > 0
  }

  /** Whether the application waits for a message. */
  get isAwaited(): boolean {
    return this.takers.size + this.watchers.size > 0
  }

  get isWatched(): boolean {
    return this.watchers.size > 0
  }

  /** Whether the topic has ended without an error. */
  get isOver(): boolean {
    return this.ending === done
  }

  offer(messages: ReadonlyArray<Queued>): void {
    if (this.ending !== undefined) return
    for (const message of messages) this.messages.push(message)
    this.scheduleWake()
  }

  putBack(messages: ReadonlyArray<Undecoded>): void {
    if (this.closed !== undefined) return
    for (const message of messages.toReversed()) {
      const next = this.returned.at(-1)
      if (next !== undefined && laterFirst(next, message) > 0) this.isSorted = false
      this.returned.push(message)
    }
    this.scheduleWake()
  }

  private get sortedReturned(): Array<Undecoded> {
    if (!this.isSorted) this.returned.sort(laterFirst)
    this.isSorted = true
    return this.returned
  }

  peek(): Undecoded | undefined {
    if (this.returned.length > 0) return this.sortedReturned.at(-1)
    const first = this.front.peek()
    return first?._tag === "Batch" ? first.peek() : first
  }

  shift(): Undecoded | undefined {
    if (this.isEmpty) return undefined
    this.taken++
    if (this.returned.length > 0) return this.sortedReturned.pop()
    const { front } = this
    const first = front.peek()
    if (first?._tag !== "Batch" || first.length === 1) front.shift()
    if (front !== this.messages && front.length === 0) this.aside.delete(first!.received.topic)
    return first?._tag === "Batch" ? first.shift() : first
  }

  /** Up to `count` messages, in the order in which they will probably leave. They stay queued. */
  upcoming(count: number): Array<Undecoded> {
    const queued = this.first(count)
    return this.preview?.(count, queued) ?? queued
  }

  private first(count: number): Array<Undecoded> {
    const next = this.sortedReturned.slice(Math.max(0, this.returned.length - count)).reverse()
    for (
      const part of this.aside.size === 0
        ? [this.messages]
        : new Set([this.front, ...this.aside.values(), this.messages])
    ) {
      for (const queued of part) {
        if (next.length === count) return next
        if (queued._tag === "Batch") next.push(...queued.upcoming(count - next.length))
        else next.push(queued)
      }
    }
    return next
  }

  private get front(): Fifo<Queued> {
    return this.aside.size === 0 ? this.messages : this.aside.get(this.chosen) ?? this.aside.values().next().value!
  }

  /**
   * Lets the oldest message of a partition that `isWanted` leave next, and returns false if there is none. The messages that it
   * passes stay queued and undecoded, so they free no permits. Messages that were put back are never passed.
   */
  skipTo(isWanted: (topic: string) => boolean): boolean {
    if (this.returned.length > 0) return true
    const topic = this.findAside(isWanted) ?? this.setAsideUntil(isWanted)
    if (topic === undefined) return false
    this.chosen = topic
    return true
  }

  private findAside(isWanted: (topic: string) => boolean): string | undefined {
    for (const topic of this.aside.keys()) if (isWanted(topic)) return topic
    return undefined
  }

  /** Sets messages aside up to the first one of a wanted partition, and returns that partition. */
  private setAsideUntil(isWanted: (topic: string) => boolean): string | undefined {
    while (this.messages.length > 0) {
      const next = this.messages.shift()!
      const { topic } = next.received
      if (!this.aside.has(topic)) this.aside.set(topic, new Fifo())
      this.aside.get(topic)!.push(next)
      if (isWanted(topic)) return topic
    }
    return undefined
  }

  /** Waits until the queue has a message or has ended. It takes nothing, so an interruption loses nothing. */
  readonly changed: Effect.Effect<void> = Effect.callback((resume) => {
    if (!this.isEmpty || this.ending !== undefined) return resume(Effect.void)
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
    this.messages.clear()
    this.aside.clear()
    this.returned = []
    this.ending ??= this.closed
    this.onCleared?.(undefined)
    this.wakeTakers()
  }

  has(session: Session): boolean {
    for (const part of [this.returned, this.aside.get(session.settings.topic) ?? [], this.messages]) {
      for (const { received } of part) if (received.session === session) return true
    }
    return false
  }

  /** Takes all of one session's messages out, and leaves the others in their order. */
  clear(session: Session): ReadonlyArray<Queued> {
    const isOthers = ({ received }: Queued) => received.session !== session
    const returned = this.sortedReturned.filter((message) => !isOthers(message)).reverse()
    if (returned.length > 0) this.returned = this.returned.filter(isOthers)
    const { topic } = session.settings
    const aside = this.aside.get(topic)?.removeUnless(isOthers) ?? []
    if (this.aside.get(topic)?.length === 0) this.aside.delete(topic)
    this.onCleared?.(session)
    return [...returned, ...aside, ...this.messages.removeUnless(isOthers)]
  }
}
