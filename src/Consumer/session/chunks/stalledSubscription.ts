/**
 * Notices a Shared subscription that the broker has stalled on a chunked message, as after a consumer was killed. No consumer can free
 * that message, so this warns, and with `chunks.unloadOnStall` unloads the partition.
 *
 * The sign is a mark-delete position that stays before a chunk which this consumer doesn't hold. Later messages may still flow. Only
 * the admin API shows whether another consumer holds the chunk.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { type StallCure, unloaderProperty } from "../../../Client/adminServices.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import { orFail } from "../../../Client/inquiry/answer.ts"
import { probe, type ProbedEntry } from "../../../Client/inquiry/probe.ts"
import { comparePositions, type EntryId, isEntry, keyOf } from "../../../MessageId.ts"
import { isBefore, next } from "../../../MessageId/entryOrder.ts"
import { SessionComponent } from "../sessionComponent.ts"

export interface Deps {
  readonly stallCure: StallCure | undefined
}

const lookMillis = 10_000
const listenMillis = 5000
const stalledMillis = 40_000
/** Another consumer's slow handler looks like a stall, so the warning must not come for each of its messages. */
const warnAgainMillis = 600_000
/**
 * How long a consumer must have been subscribed before it unloads. An unload closes all consumers of the partition, so this bounds
 * the rate over all of them, and rules out a topic that is still loading.
 */
const settledMillis = 60_000
const maxReceived = 10_000

export class StalledSubscription extends SessionComponent<Deps> {
  /** The first chunks that have arrived since the subscribe, and are not known to be acknowledged. */
  private readonly received = new Map<string, EntryId>()
  private isWatching = false
  /** Whether `watch` was called since the last look. */
  private isWanted = false
  private warnedAt = -Infinity
  /** The entry of the last unload. If that has not helped, another won't. */
  private unloadedFor: string | undefined
  private failedFor: string | undefined

  onFirstChunk(entry: EntryId): void {
    if (this.received.size < maxReceived) this.received.set(keyOf(entry), entry)
  }

  /** Watches until the connection is lost, or nothing arrives and no chunk waits. A consumer that may unload keeps watching for the others. */
  watch(connection: Connection): void {
    this.isWanted = true
    if (this.isWatching) return
    this.isWatching = true
    const { subscription, timers } = this.deps
    const watching = Effect.raceFirst(this.lookRepeatedly(connection), subscription.sessionState.untilLost())
    timers.runUntilStopped(Effect.map(watching, () => {
      this.isWatching = false
      this.received.clear()
    }))
  }

  private readonly lookRepeatedly = Effect.fnUntraced(
    { self: this },
    function*(this: StalledSubscription, connection: Connection) {
      const { stallCure, subscription, timers, timers: { now: began } } = this.deps
      let stop: { readonly mark: EntryId; readonly since: number; head?: ProbedEntry | undefined } | undefined
      const look = Effect.gen({ self: this }, function*() {
        const { last, mark } = yield* subscription.last(connection)
        if (mark === undefined) return false
        for (const [key, entry] of this.received) if (!isBefore(mark, entry)) this.received.delete(key)
        if (!isEntry(last) || !isBefore(mark, last)) {
          stop = undefined
          return this.received.size > 0
        }
        if (stop === undefined || comparePositions(stop.mark, mark) !== 0) stop = { mark, since: timers.now }
        if (timers.now - stop.since < stalledMillis - lookMillis / 2) return true
        if (stop.head?.isChunk === false) return this.received.size > 0
        const { permits, unacknowledged } = yield* subscription.view(connection)
        if (permits <= 0) return true
        const head = stop.head ??= yield* this.headAfter(mark, connection)
        if (head?.isChunk !== true) return true
        const isDelayed = head.deliverAt > (yield* Clock.currentTimeMillis) - stalledMillis
        if (isDelayed) return true
        if (unacknowledged === 0 || !this.received.has(keyOf(head))) this.report(head)
        if (timers.now - began >= settledMillis) yield* this.unload(head, mark, connection)
        return true
      })
      for (let mayStall = true; mayStall || this.isWanted || stallCure !== undefined;) {
        this.isWanted = false
        // A look without an answer decides nothing.
        mayStall = yield* Effect.orElseSucceed(Effect.delay(look, lookMillis), () => true)
      }
    }
  )

  /** The first unacknowledged entry. Undefined if the broker delivers it to nobody now, as under a topic's rate limit. */
  private headAfter(mark: EntryId, connection: Connection) {
    const probed = probe(
      this.deps.subscription.askerOn(connection),
      { from: next(mark), purpose: "probe" },
      listenMillis
    )
    return Effect.map(probed, (head) => typeof head === "object" ? head : undefined)
  }

  private report({ entryId, ledgerId }: EntryId): void {
    const { deps: { timers }, settings: { subscribe, topic } } = this
    if (timers.now - this.warnedAt < warnAgainMillis) return
    this.warnedAt = timers.now
    const seconds = stalledMillis / 1000
    this.warn(
      "subscription_stalled",
      `subscription ${subscribe.subscription} has not got past the chunked message at ${ledgerId}:${entryId} for ${seconds} s. ` +
        "Another consumer may be handling it, have nacked it, or be waiting for its producer. But if a consumer has just gone, " +
        `the broker keeps the message for it; free it with: effect-pulsar unload ${topic}`
    )
  }

  private unload(head: EntryId, mark: EntryId, connection: Connection): Effect.Effect<void> {
    const { deps: { stallCure, subscription }, settings: { subscribe, topic } } = this
    if (stallCure === undefined || this.unloadedFor === keyOf(head)) return Effect.void
    const unloader = subscribe.metadata!.find(({ key }) => key === unloaderProperty)!.value
    const explain = (text: string) => {
      this.unloadedFor = keyOf(head)
      this.warn("stall_unload", `subscription ${subscribe.subscription} is stalled on a chunked message, ${text}`)
    }
    return Effect.gen(function*() {
      const verdict = yield* stallCure.examine(topic, subscribe.subscription, unloader)
      if (verdict === "rateLimited") {
        return explain("or held up by its dispatch rate limit, so the topic is not unloaded")
      }
      if (verdict !== "unload") return
      // A broker answers this only for a loaded topic, after it has recovered the transactions.
      const now = yield* Effect.timeoutOption(orFail(subscription.last(connection)), "1 second")
      if (now._tag === "None" || comparePositions(now.value.mark!, mark) !== 0) return
      explain("so the consumer unloads the topic")
      yield* stallCure.unload(topic)
    }).pipe(Effect.catch((error) =>
      Effect.sync(() => {
        if (!error.isRetryable) this.unloadedFor = keyOf(head)
        if (this.failedFor === keyOf(head)) return
        this.failedFor = keyOf(head)
        this.warn(
          "stall_unload",
          `subscription ${subscribe.subscription} may need an unload, but a request has failed: ${error.message}`
        )
      })
    ))
  }
}
