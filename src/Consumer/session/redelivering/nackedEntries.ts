/** When nacked messages, and the chunks of incomplete messages, are due for redelivery. */
import { BoundedMap } from "../../../internal/boundedMap.ts"
import { compareEntries, type EntryId, firstOf, keyOf, lastOf } from "../../../MessageId.ts"
import type { DelayOf } from "../../settings.ts"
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

/** The most by which a nack delay is rounded up, so that redeliveries share a request. */
const nackRoundingMillis = 100

/**
 * The nacked messages, each with the time of its redelivery. Mutable, one per session, without an Effect runtime or a
 * clock.
 *
 * A message is stored and requested with all its entries, because the broker redelivers only the entries that a request
 * lists. A second nack doesn't change the time.
 */
export class NackedEntries extends DelayQueue<undefined> {
  private readonly delayOf: DelayOf

  constructor(delayOf: DelayOf) {
    super(nackRoundingMillis)
    this.delayOf = delayOf
  }

  /** Schedules the redelivery of a message, after no less than `atLeast` milliseconds. */
  schedule(entries: ReadonlyArray<EntryId>, redeliveryCount: number, now: number, atLeast = 0): void {
    const known = this.get(lastOf(entries))?.entries
    const delay = Math.max(atLeast, this.delayOf(redeliveryCount))
    if (known === undefined) return void this.add(entries, now, delay, undefined)
    if (known.length >= entries.length) return
    // An earlier nack of this message listed only some of its chunks. Schedule the redelivery of the remaining chunks too.
    for (const entry of entries) {
      if (!known.some((one) => compareEntries(one, entry) === 0)) this.add([entry], now, delay, undefined)
    }
  }

  /** Removes and returns the entries that are due. Never send an empty result: the broker would redeliver everything. */
  takeEntries(now: number): ReadonlyArray<EntryId> {
    return this.takeDue(now).flatMap(({ entries }) => entries)
  }
}
