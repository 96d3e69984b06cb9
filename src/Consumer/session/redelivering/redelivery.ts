/**
 * Schedules a session's redeliveries: of nacked messages, of messages past their ack timeout, and of the chunks of
 * incomplete messages.
 *
 * The session sends the redelivery requests when they are due.
 */
import * as Effect from "effect/Effect"
import { BoundedMap } from "../../../internal/boundedMap.ts"
import type { RunFork } from "../../../internal/runFork.ts"
import { compareEntries, type EntryId, firstOf, keyOf, lastOf } from "../../../MessageId.ts"
import type { LetterWriter } from "../../deadLetter/writer.ts"
import { allOf, type DeliveredEntry, type EntryMessage } from "../../messages/deliveredEntry.ts"
import type { DelayOf, Settings } from "../../settings.ts"
import type { ReceiveStats } from "../stats.ts"
import type { Timers } from "../timers.ts"
import { DelayQueue } from "./delayQueue.ts"

const minute = 60_000
const longest = 60 * minute
/** The most incomplete chunked messages whose redeliveries are counted. The least recently requested is forgotten first. */
const maxCounted = 1000

/**
 * The backoff before the chunks of an incomplete message are redelivered. Mutable, one per session, without an Effect
 * runtime or a clock.
 *
 * Redelivery helps if the message was evicted, or if the missing chunks were published meanwhile. They may never be, so
 * the delay doubles.
 *
 * On Shared and Key_Shared the parts of a message may be redelivered separately, so the delay never exceeds the time
 * for which a part is kept. On Exclusive and Failover a redelivery repeats all unacknowledged messages, and the broker
 * keeps no count. There the delay grows from minutes to an hour, and restarts when more chunks have arrived than last
 * time.
 */
export class IncompleteBackoff {
  private readonly first: number
  private readonly limit: number
  /**
   * For each incomplete chunked message, by its first entry: how many chunks were last requested for redelivery, and how
   * often in a row. Undefined on Shared and Key_Shared, where the broker counts redeliveries.
   */
  private readonly counts: Map<string, { readonly size: number; readonly times: number }> | undefined

  /**
   * `nackDelay` is the delay after a first delivery. `holdMillis` is how long chunks wait for the rest of their
   * message.
   */
  constructor(options: { readonly isCounted: boolean; readonly nackDelay: number; readonly holdMillis: number }) {
    const { holdMillis, isCounted, nackDelay } = options
    this.first = isCounted ? Math.max(100, nackDelay) : minute
    this.limit = isCounted ? Math.min(longest, holdMillis) : longest
    this.counts = isCounted ? undefined : new BoundedMap(maxCounted)
  }

  /**
   * The least delay in milliseconds before these chunks are redelivered, which is 0 the first time. `redeliveryCount` is
   * the broker's count.
   */
  next(entries: ReadonlyArray<EntryId>, redeliveryCount: number): number {
    const times = this.counts === undefined ? redeliveryCount : this.count(this.counts, entries)
    return times === 0 ? 0 : Math.min(this.limit, this.first * 2 ** times)
  }

  private count(counts: NonNullable<typeof this.counts>, entries: ReadonlyArray<EntryId>): number {
    const key = keyOf(firstOf(entries))
    const before = counts.get(key)
    const size = entries.length
    const times = before === undefined || size > before.size ? 0 : before.times + 1
    counts.set(key, { size, times })
    return times
  }
}

/** The most by which an ack timeout is rounded up, so that redeliveries share a request. */
const timeoutRoundingMillis = 1000

/** Warn after this many Streams have ended on the same unsettled message, because it blocks the later ones. */
const returnsToWarn = 10

/** The most by which a nack delay is rounded up, so that redeliveries share a request. */
const nackRoundingMillis = 100

/**
 * The nacked messages, each with the time of its redelivery. Mutable, one per session, without an Effect runtime or a
 * clock.
 *
 * A message is stored and requested with all its entries, because the broker redelivers only the entries that a request
 * lists. A second nack doesn't change the time.
 */
export class NackedEntries {
  private readonly delayOf: DelayOf
  private readonly asked = new DelayQueue<undefined>(nackRoundingMillis)

  constructor(delayOf: DelayOf) {
    this.delayOf = delayOf
  }

  /** Schedules the redelivery of a message, after no less than `atLeast` milliseconds. */
  add(entries: ReadonlyArray<EntryId>, redeliveryCount: number, now: number, atLeast = 0): void {
    const known = this.asked.get(lastOf(entries))?.entries
    const delay = Math.max(atLeast, this.delayOf(redeliveryCount))
    if (known === undefined) return void this.asked.add(entries, now, delay, undefined)
    if (known.length >= entries.length) return
    // An earlier nack of this message listed only some of its chunks. Schedule the redelivery of the remaining chunks too.
    for (const entry of entries) {
      if (!known.some((one) => compareEntries(one, entry) === 0)) this.asked.add([entry], now, delay, undefined)
    }
  }

  /** Cancels the redelivery of an acknowledged message, given by its last entry. */
  remove(key: EntryId): void {
    if (this.asked.size > 0) this.asked.remove(key)
  }

  /** Cancels the redelivery of all messages up to this entry. */
  removeUpTo(entry: EntryId): void {
    this.asked.removeUpTo(entry)
  }

  get size(): number {
    return this.asked.size
  }

  /** The time of the next redelivery. Undefined if none is pending. */
  get nextDue(): number | undefined {
    return this.asked.nextDue
  }

  /**
   * Removes and returns the entries that are due. Never send an empty result: the broker would redeliver everything.
   */
  takeDue(now: number): ReadonlyArray<EntryId> {
    return this.asked.takeDue(now).flatMap(({ entries }) => entries)
  }

  /** Cancels all pending redeliveries, because a resubscribe or redeliver-all request brings all messages again. */
  clear(): void {
    this.asked.clear()
  }
}

interface Deps {
  readonly topic: string
  readonly timers: Timers
  readonly runFork: RunFork
  /** How long the chunks of an incomplete message wait for the remaining chunks, in milliseconds. */
  readonly holdMillis: number
  readonly stats: ReceiveStats
  readonly letters: LetterWriter | undefined
}

export class Redelivery {
  private readonly deps: Deps
  private readonly nacks: NackedEntries
  private readonly incompleteBackoff: IncompleteBackoff
  private readonly ackTimeoutOf: DelayOf | undefined
  /**
   * The entries whose ack timeout is running. A batch has one timeout, which restarts whenever one of its messages is
   * delivered.
   */
  private readonly unacked = new DelayQueue<DeliveredEntry>(timeoutRoundingMillis)
  /**
   * Detects poison messages. For each entry: which of its messages was the oldest unsettled one when a Stream ended, since
   * when, and how many times.
   */
  private readonly returned = new WeakMap<DeliveredEntry, { batchIndex: number; since: number; times: number }>()

  constructor(
    { ackTimeoutOf, nackDelayOf, singleActive }: Pick<Settings, "ackTimeoutOf" | "nackDelayOf" | "singleActive">,
    deps: Deps
  ) {
    this.deps = deps
    this.nacks = new NackedEntries(nackDelayOf)
    this.incompleteBackoff = new IncompleteBackoff({
      isCounted: !singleActive,
      nackDelay: nackDelayOf(0),
      holdMillis: deps.holdMillis
    })
    this.ackTimeoutOf = ackTimeoutOf
  }

  /** Schedules the redelivery of all entries of a message, after no less than `atLeast` milliseconds. */
  scheduleRedelivery(entries: ReadonlyArray<EntryId>, redeliveryCount: number, atLeast?: number): void {
    this.nacks.add(entries, redeliveryCount, this.deps.timers.now, atLeast)
    this.deps.timers.setAt("nack", this.nacks.nextDue)
  }

  /** Whether a nacked message awaits its redelivery request. */
  get hasNacks(): boolean {
    return this.nacks.size > 0
  }

  /** Schedules the redelivery of an incomplete message's chunks, with backoff. */
  scheduleIncomplete(entries: ReadonlyArray<EntryId>, redeliveryCount: number): void {
    this.scheduleRedelivery(entries, 0, this.incompleteBackoff.next(entries, redeliveryCount))
  }

  /** Removes and returns all entries of the messages whose nack delay is over. The result may be empty. */
  takeNacked(now: number): ReadonlyArray<EntryId> {
    const due = this.nacks.takeDue(now)
    this.deps.timers.setAt("nack", this.nacks.nextDue)
    return due
  }

  /** Starts the ack timeout of an entry, or starts it again. */
  startAckTimeout(received: DeliveredEntry): void {
    if (this.ackTimeoutOf === undefined) return
    const { timers } = this.deps
    const timeout = this.ackTimeoutOf(received.redeliveryCount)
    timers.setAt("ackTimeout", this.unacked.add(received.entries, timers.now, timeout, received))
  }

  stopAckTimeout(entries: ReadonlyArray<EntryId>): void {
    if (this.unacked.size > 0) this.unacked.remove(lastOf(entries))
  }

  /** Returns the entries to redeliver because their ack timeout is over. There may be none. */
  takeLate(now: number): ReadonlyArray<EntryId> {
    const late: Array<DeliveredEntry> = []
    for (const { value: received } of this.unacked.takeDue(now)) {
      if (received.isTimeoutSuspended) this.startAckTimeout(received)
      else late.push(received)
    }
    this.deps.timers.setAt("ackTimeout", this.unacked.nextDue)
    return this.timeOut(late)
  }

  /**
   * Records that a Stream has ended with this message as its oldest unsettled one. Returns true if that first happened
   * longer ago than the ack timeout.
   *
   * The ack timeout itself restarts with each delivery. So without this check, a poison message would block a retried
   * Stream for ever.
   */
  onStreamEnded({ batchIndex, messageId, received }: EntryMessage): boolean {
    const { runFork, timers: { now }, topic } = this.deps
    const known = this.returned.get(received)
    const record = known?.batchIndex === batchIndex ? known : { batchIndex, since: now, times: 0 }
    this.returned.set(received, record)
    if (this.ackTimeoutOf !== undefined) return now - record.since >= this.ackTimeoutOf(received.redeliveryCount)
    if (++record.times === returnsToWarn) {
      runFork(Effect.logWarning(
        `${topic}: ${returnsToWarn} Streams have ended without settling message ${messageId}, which holds up the messages ` +
          "after it; nack a message that fails, or set ackTimeout"
      ))
    }
    return false
  }

  /**
   * Handles entries whose ack timeout has expired: dead-letters the messages that have reached `maxRedeliverCount`, and
   * returns the entries to redeliver.
   */
  timeOut(entries: ReadonlyArray<DeliveredEntry>): ReadonlyArray<EntryId> {
    const { letters, runFork, stats, topic } = this.deps
    const late = entries.filter((received) => {
      letters?.deadLetterDelivered(received, {
        _tag: "AckTimeout",
        message: "the message was not acknowledged in time"
      })
      return received.timeOut()
    })
    if (late.length === 0) return []
    for (const { streamed } of late) streamed?.skip()
    stats.timedOut += late.length
    stats.onIncident?.("messages reached the ack timeout")
    runFork(
      Effect.logWarning(
        `${topic}: messages not acknowledged within the ack timeout, and to be redelivered: ${late.length}`
      )
    )
    return late.flatMap(allOf)
  }

  /** Cancels the pending redelivery and the ack timeout of an acknowledged message. */
  onAcknowledged(entries: ReadonlyArray<EntryId>): void {
    this.nacks.remove(lastOf(entries))
    this.stopAckTimeout(entries)
  }

  onAcknowledgedUpTo(entry: EntryId): void {
    this.nacks.removeUpTo(entry)
    this.unacked.removeUpTo(entry)
  }

  /**
   * Cancels the pending nacks, because a resubscribe or redeliver-all request brings their messages again. With `isAll` it
   * also cancels the ack timeouts.
   */
  forgetEpoch(isAll: boolean): void {
    this.nacks.clear()
    if (isAll) this.unacked.clear()
  }
}
