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
import { DueEntries } from "./delayQueue.ts"
import { allOf, type DeliveredEntry } from "./deliveredEntry.ts"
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

/** A message that has taken too long; what asks for it again says so to whoever holds it. */
export type Delivered =
  & Pick<DeliveredEntry, "entries" | "stale" | "redeliveryCount" | "comesAgain" | "waiting">
  & Partial<Pick<DeliveredEntry, "flow">>

/**
 * Messages that the application has and has not settled, each with the time at which that has taken too long. Mutable,
 * one a session with an ack timeout, without an Effect runtime or a clock.
 *
 * Only what was handed over stands here, under the whole message: a message that waits in the queue, or whose chunks
 * have not all arrived, has kept nobody waiting. The messages of a batch are one, whose time begins with the one that
 * was handed over last.
 */
export class UnackedEntries<M extends Delivered = Delivered> {
  private readonly timeoutOf: DelayOf
  private readonly delivered = new DueEntries<M>(timeoutRoundingMillis)

  constructor(timeoutOf: DelayOf) {
    this.timeoutOf = timeoutOf
  }

  /** A message is in the application's hands from now on. */
  add(message: M, now: number): void {
    this.delivered.add(message.entries, now, this.timeoutOf(message.redeliveryCount), message)
  }

  has(entries: ReadonlyArray<EntryId>): boolean {
    return this.delivered.get(lastOf(entries)) !== undefined
  }

  /** It is settled, or asked for already. */
  remove(entries: ReadonlyArray<EntryId>): void {
    if (this.delivered.size > 0) this.delivered.remove(lastOf(entries))
  }

  /** Everything up to this entry is acknowledged. */
  removeUpTo(entry: EntryId): void {
    this.delivered.removeUpTo(entry)
  }

  get size(): number {
    return this.delivered.size
  }

  get nextDue(): number | undefined {
    return this.delivered.nextDue
  }

  /** The messages that have taken too long. The time of what waits to be handled begins anew. */
  takeDue(now: number): ReadonlyArray<M> {
    const late: Array<M> = []
    for (const { value } of this.delivered.takeDue(now)) {
      if (value.waiting > 0) this.add(value, now)
      else late.push(value)
    }
    return late
  }

  /** Everything comes again by itself. */
  clear(): void {
    this.delivered.clear()
  }
}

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
  private readonly asked = new DueEntries<undefined>(nackRoundingMillis)

  constructor(delayOf: DelayOf) {
    this.delayOf = delayOf
  }

  /** A message is wanted again, unless it is removed by then; not before `atLeast` milliseconds. */
  add(entries: ReadonlyArray<EntryId>, redeliveryCount: number, now: number, atLeast = 0): void {
    const known = this.asked.get(lastOf(entries))?.entries
    const delay = Math.max(atLeast, this.delayOf(redeliveryCount))
    if (known === undefined) return this.asked.add(entries, now, delay, undefined)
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
  /** Absent without an ack timeout. */
  private readonly unacked: UnackedEntries<DeliveredEntry> | undefined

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
    this.unacked = ackTimeoutOf && new UnackedEntries(ackTimeoutOf)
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

  /** From now on it may take the application too long. */
  startAckTimeout(received: DeliveredEntry): void {
    if (this.unacked === undefined) return
    this.unacked.add(received, this.deps.timers.now)
    this.deps.timers.setAt("ackTimeout", this.unacked.nextDue)
  }

  /** The time of a message that is watched begins anew. */
  restartAckTimeout(received: DeliveredEntry): void {
    if (this.unacked?.has(received.entries) === true) this.unacked.add(received, this.deps.timers.now)
  }

  /** The application hasn't got it any more. */
  stopAckTimeout(entries: ReadonlyArray<EntryId>): void {
    this.unacked?.remove(entries)
  }

  /** Takes out the entries of messages that the application has kept too long. There may be none. */
  takeLate(now: number): ReadonlyArray<EntryId> {
    const error = { _tag: "AckTimeout", message: "the message was not acknowledged in time" }
    const late = this.unacked!.takeDue(now).filter((message) => this.deps.letters?.takesAll(message, error) !== true)
    for (const message of late) {
      message.comesAgain()
      message.flow?.skip()
    }
    this.deps.stats.timedOut += late.length
    if (late.length > 0) this.deps.stats.onIncident?.("messages reached the ack timeout")
    if (late.length > 0) {
      this.deps.runFork(Effect.logWarning(
        `${this.deps.topic}: messages not acknowledged within the ack timeout, and asked for again: ${late.length}`
      ))
    }
    this.deps.timers.setAt("ackTimeout", this.unacked!.nextDue)
    return late.flatMap(allOf)
  }

  /** It is acknowledged, and isn't asked for again. */
  onAcknowledged(entries: ReadonlyArray<EntryId>): void {
    this.nacks.remove(lastOf(entries))
    this.unacked?.remove(entries)
  }

  onAcknowledgedUpTo(entry: EntryId): void {
    this.nacks.removeUpTo(entry)
    this.unacked?.removeUpTo(entry)
  }

  /** Wanted messages come again by themselves; with `isAll` also what the application has. */
  forgetEpoch(isAll: boolean): void {
    this.nacks.clear()
    if (isAll) this.unacked?.clear()
  }
}
