/**
 * When the messages of one session are asked for again: what the application wants again, what it has kept for too long,
 * and chunks whose message could not be put together. Each waits for its time, with one timer for each of the first two.
 *
 * It asks no broker: how to ask for what is due, the session knows.
 */
import * as Effect from "effect/Effect"
import { compareEntries, type EntryId, firstOf, lastOf } from "../../MessageId.ts"
import type { Letters } from "../deadLetter/writer.ts"
import type { DelayOf, Settings } from "../settings.ts"
import { DelayQueue } from "./delayQueue.ts"
import { allOf, type DeliveredEntry, type EntryMessage } from "./deliveredEntry.ts"
import type { ReceiveStats } from "./stats.ts"
import type { RunFork, Timers } from "./timers.ts"

const minute = 60_000
const longest = 60 * minute
/** So many messages are counted; the one that was asked for least recently is forgotten. */
const maxCounted = 1000

/**
 * How long to wait before chunks are asked for again whose message could not be put together. Mutable, one a session,
 * without an Effect runtime or a clock.
 *
 * Asking again helps when there was no room for them, or when the rest has come meanwhile. When the rest never comes it
 * helps nobody, so the pauses double.
 *
 * Where brokers count deliveries (Shared, Key_Shared) the parts of a message may come one by one, and one has to be held
 * here while the other comes: so no pause is longer than they are held. On the other subscriptions asking means that
 * everything comes again, also what the application is at work on. There the count is kept here, pauses are minutes and
 * grow to an hour, and they begin anew when more of the message has come than the last time.
 */
export class IncompleteBackoff {
  private readonly first: number
  private readonly limit: number
  /** By their first entry: how many entries were asked for, and how often in a row. Absent where the broker counts. */
  private readonly counts: Map<string, { readonly size: number; readonly times: number }> | undefined

  /** `nackDelay`: after a first delivery. `holdMillis`: how long a part waits here for the others. */
  constructor(options: { readonly isCounted: boolean; readonly nackDelay: number; readonly holdMillis: number }) {
    const { holdMillis, isCounted, nackDelay } = options
    this.first = isCounted ? Math.max(100, nackDelay) : minute
    this.limit = isCounted ? Math.min(longest, holdMillis) : longest
    this.counts = isCounted ? undefined : new Map()
  }

  /** Milliseconds to wait at least, the first time 0. `redeliveryCount` is the broker's. */
  next(entries: ReadonlyArray<EntryId>, redeliveryCount: number): number {
    const times = this.counts === undefined ? redeliveryCount : this.count(this.counts, entries)
    return times === 0 ? 0 : Math.min(this.limit, this.first * 2 ** times)
  }

  private count(counts: NonNullable<typeof this.counts>, entries: ReadonlyArray<EntryId>): number {
    const { entryId, ledgerId } = firstOf(entries)
    const key = `${ledgerId}:${entryId}`
    const before = counts.get(key)
    const size = entries.length
    const times = before === undefined || size > before.size ? 0 : before.times + 1
    counts.delete(key)
    counts.set(key, { size, times })
    for (const oldest of counts.keys()) {
      if (counts.size <= maxCounted) break
      counts.delete(oldest)
    }
    return times
  }
}

/** How much later than its time a message may be asked for, together with others. */
const timeoutRoundingMillis = 1000

/** A message that so many Streams have ended with blocks the others, and is worth a warning. */
const returnsToWarn = 10

/** How much later than its time a message may be asked for, together with others. */
const nackRoundingMillis = 100

/**
 * Messages that the application wants again, each at its time. Mutable, one a session, without an Effect runtime or a
 * clock.
 *
 * A message stands here with all its entries, and is asked for with all of them: the broker redelivers entries, and
 * one that is left out would not come. Once it stands here it stays at its time: asking again changes nothing.
 */
export class NackedEntries {
  private readonly delayOf: DelayOf
  private readonly asked = new DelayQueue<undefined>(nackRoundingMillis)

  constructor(delayOf: DelayOf) {
    this.delayOf = delayOf
  }

  /** A message is wanted again, unless it is removed by then; not before `atLeast` milliseconds. */
  add(entries: ReadonlyArray<EntryId>, redeliveryCount: number, now: number, atLeast = 0): void {
    const known = this.asked.get(lastOf(entries))?.entries
    const delay = Math.max(atLeast, this.delayOf(redeliveryCount))
    if (known === undefined) return void this.asked.add(entries, now, delay, undefined)
    if (known.length >= entries.length) return
    // Known by fewer of its entries: the others are asked for too.
    for (const entry of entries) {
      if (!known.some((one) => compareEntries(one, entry) === 0)) this.asked.add([entry], now, delay, undefined)
    }
  }

  /** It is acknowledged after all: the message whose last entry this is. */
  remove(key: EntryId): void {
    if (this.asked.size > 0) this.asked.remove(key)
  }

  /** Everything up to this entry is acknowledged. */
  removeUpTo(entry: EntryId): void {
    this.asked.removeUpTo(entry)
  }

  get size(): number {
    return this.asked.size
  }

  /** When something is due next; undefined while nothing is wanted. */
  get nextDue(): number | undefined {
    return this.asked.nextDue
  }

  /** All entries to ask for now. When there are none nothing may be asked for: an empty list means everything. */
  takeDue(now: number): ReadonlyArray<EntryId> {
    return this.asked.takeDue(now).flatMap(({ entries }) => entries)
  }

  /** Everything comes again by itself. */
  clear(): void {
    this.asked.clear()
  }
}

interface Deps {
  readonly topic: string
  readonly timers: Timers
  readonly runFork: RunFork
  /** How long chunks wait here for the rest of their message, in milliseconds. */
  readonly holdMillis: number
  readonly stats: ReceiveStats
  readonly letters: Letters | undefined
}

export class Redelivery {
  private readonly deps: Deps
  private readonly nacks: NackedEntries
  private readonly incompleteBackoff: IncompleteBackoff
  private readonly ackTimeoutOf: DelayOf | undefined
  /** The entries whose ack timeout runs. The time of a batch begins with the message that was delivered last. */
  private readonly unacked = new DelayQueue<DeliveredEntry>(timeoutRoundingMillis)
  /** The message of an entry that Streams have ended with, since when, and how often. */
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

  /** A message is wanted again, not before `atLeast` milliseconds; these are all its entries. */
  askLater(entries: ReadonlyArray<EntryId>, redeliveryCount: number, atLeast?: number): void {
    this.nacks.add(entries, redeliveryCount, this.deps.timers.now, atLeast)
    this.deps.timers.setAt("nack", this.nacks.nextDue)
  }

  /** Whether a message waits to be asked for again. */
  get hasNacks(): boolean {
    return this.nacks.size > 0
  }

  /** Chunks whose message can't be put together are wanted again. */
  askIncompleteLater(entries: ReadonlyArray<EntryId>, redeliveryCount: number): void {
    this.askLater(entries, 0, this.incompleteBackoff.next(entries, redeliveryCount))
  }

  /** Takes out the entries whose delay is over, all of each message. There may be none. */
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
   * A Stream has ended, and this was its oldest unsettled message. Each new delivery restarts the ack timeout, so a poison message
   * would block a retried Stream for ever. True when Streams have ended with it for longer than the ack timeout.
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

  /** Returns the entries to redeliver. */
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
    for (const { flow } of late) flow?.skip()
    stats.timedOut += late.length
    stats.onIncident?.("messages reached the ack timeout")
    runFork(
      Effect.logWarning(
        `${topic}: messages not acknowledged within the ack timeout, and asked for again: ${late.length}`
      )
    )
    return late.flatMap(allOf)
  }

  /** It is acknowledged, and isn't asked for again. */
  onAcknowledged(entries: ReadonlyArray<EntryId>): void {
    this.nacks.remove(lastOf(entries))
    this.stopAckTimeout(entries)
  }

  onAcknowledgedUpTo(entry: EntryId): void {
    this.nacks.removeUpTo(entry)
    this.unacked.removeUpTo(entry)
  }

  /** Wanted messages come again by themselves; with `isAll` also what the application has. */
  forgetEpoch(isAll: boolean): void {
    this.nacks.clear()
    if (isAll) this.unacked.clear()
  }
}
