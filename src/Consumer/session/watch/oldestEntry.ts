/**
 * Finds out why a subscription's mark-delete position stands still, by reading the topic from there.
 *
 * - The subscription has begun inside a chunked message. Its other chunks are acknowledged, because on Shared they block all messages.
 * - On Shared, the broker keeps a message for a consumer that has gone. Later messages may still flow. No consumer can tell that from a
 *   peer's slow handler, so by default this only warns.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { originOf } from "../../../Chunking/origin.ts"
import { isChunk } from "../../../Chunking/reducer.ts"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { BrokerView } from "../../../Client/inquiry/consumerQuestions.ts"
import { BoundedMap } from "../../../internal/boundedMap.ts"
import { comparePositions, type EntryId, further, isEntry, keyOf } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"
import type { ReceiveStats } from "../../stats.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import { cureForUnfinished, cureForWithheld } from "../chunks/advice.ts"
import type { SharedChunks } from "../chunks/sharedChunks.ts"
import { maxEntriesOfRead } from "../flow/permits.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { BacklogStart } from "./backlogStart.ts"
import type { Check, Sight, Watching } from "./check.ts"
import { type Deps as TakeoverDeps, Takeover } from "./takeover.ts"
import type { Trace } from "./trace.ts"
import { type Deps as UnloadingDeps, Unloading } from "./unloading.ts"
import { judgeOldest, stalledMillis } from "./verdicts.ts"

export interface Deps extends TakeoverDeps, UnloadingDeps {
  readonly watch: Watching
  readonly ackSender: AckSender
  readonly redelivery: Redelivery
  readonly shared: SharedChunks | undefined
  readonly stats: ReceiveStats
  readonly withheld: () => ReadonlyArray<string>
}

/** A time in which the mark-delete position stands still. */
interface Stop {
  readonly mark: EntryId
  readonly since: number
  /** The furthest entry that this consumer had got at the beginning. */
  readonly furthest: EntryId | undefined
  /** The topic's last entry at the beginning, or when the oldest message last grew. */
  stored: { readonly last: EntryId; readonly at: number }
  readonly reading: BacklogStart
  readonly takeover: Takeover
  isReported?: true
  /** When the broker last failed to deliver even the first entry. `silence.ts` warns of that. */
  unreadableAt?: number
}

const lookMillis = 10_000
/** After a remedy the next stop is often of the same kind. So for a while the looks come quickly. */
const eager = { lookMillis: 1000, forMillis: 60_000 }
/** Another consumer's slow handler looks like a stall, so the warning must not come for each of its messages. */
const warnAgainMillis = 600_000
/** How much every consumer reads on a mere suspicion, and how much past a tail that goes on. */
const maxBytes = { onSuspicion: 16 * 1024 * 1024, pastTail: 1024 * 1024 * 1024 }
const unreadableMillis = 300_000
const maxReceivedRuns = 10_000

export class OldestEntry extends SessionComponent<Deps> implements Check {
  private readonly unloading = new Unloading(this.deps, this.deps)
  /** The first chunks that this consumer holds or has acknowledged. With a rescue, the other messages too. */
  private received = EntrySet.makeMutable()
  private stop: Stop | undefined
  /** Whether `want` was called since the last look. */
  private isWanted = false
  private arrivalsAtLook = 0
  private eagerUntil = -Infinity
  /** The messages that begin up to `until`, and end up to `last`, have waited as long as one that this consumer has taken over. */
  private overdue: { readonly until: EntryId; readonly last: EntryId; readonly since: number } | undefined
  private warnedAt = -Infinity
  private readonly reportedTails = new BoundedMap<string, true>(1000)

  want(): void {
    if (!this.isWanted) this.deps.watch.lookIn(this, this.lookMillis)
    this.isWanted = true
  }

  onEntry(entry: EntryId, metadata: MessageMetadata): void {
    const isNoted = this.settings.rescueMillis !== undefined || (metadata.chunkId === 0 && isChunk(metadata))
    if (isNoted && this.received.runs.length < maxReceivedRuns) EntrySet.addInPlace(this.received, [entry])
  }

  onRedeliveryRequested(entries: ReadonlyArray<EntryId>): void {
    EntrySet.removeInPlace(this.received, entries)
    this.stop?.takeover.onRedeliveryRequested(entries)
  }

  forgetEpoch(): void {
    this.received = EntrySet.makeMutable()
    this.overdue = undefined
    this.endStop()
  }

  private endStop(): void {
    if (this.stop?.takeover.taken !== undefined) this.eagerUntil = this.deps.timers.now + eager.forMillis
    this.stop?.takeover.end()
    this.stop = undefined
  }

  private get isEager(): boolean {
    return this.deps.timers.now < this.eagerUntil || this.stop?.takeover.taken !== undefined
  }

  private get lookMillis(): number {
    return Math.min(
      this.isEager ? eager.lookMillis : lookMillis,
      Math.max(100, (this.settings.rescueMillis ?? Infinity) / 4)
    )
  }

  look(sight: Sight): Effect.Effect<number | undefined> {
    const { deps: { shared, stallCure }, settings: { rescueMillis } } = this
    this.isWanted = false
    if (shared?.isLeaving === true) return Effect.undefined
    // A consumer that may rescue or unload keeps watching for the others.
    const staysOn = shared !== undefined && (stallCure ?? rescueMillis) !== undefined
    return Effect.map(
      Effect.orElseSucceed(this.examine(sight), () => true),
      (mayStall) => mayStall || staysOn || this.isEager ? this.lookMillis : undefined
    )
  }

  /** Succeeds with whether the subscription may still stall without another entry arriving here. */
  private examine({ connection, last: positions }: Sight) {
    return Effect.gen({ self: this }, function*() {
      const { chunks, position, position: { epoch }, shared, stored, subscription, timers, watch } = this.deps
      // Other types deliver a tail, so an explicit `onIncomplete` decides, and a non-durable cursor leaves no backlog.
      if (
        shared === undefined &&
        (chunks.config.keepsExpired !== true || position.cursor.isLocal || position.readsCompacted)
      ) return false
      const { last, mark } = yield* positions
      if (mark === undefined || position.epoch !== epoch) return mark !== undefined
      const isSilent = watch.arrivals === this.arrivalsAtLook && isBefore(watch.furthest ?? mark, last)
      this.arrivalsAtLook = watch.arrivals
      this.received = EntrySet.makeMutable(EntrySet.after(this.received, mark))
      if (this.stop !== undefined && comparePositions(this.stop.mark, mark) !== 0) this.endStop()
      if (!isEntry(last) || !isBefore(mark, last)) return this.received.size > 0
      const stop = this.stop ??= {
        mark,
        since: timers.now,
        furthest: watch.furthest,
        stored: { last, at: timers.now },
        reading: new BacklogStart(mark),
        takeover: new Takeover(this.deps, this.deps)
      }
      const patience = Math.min(this.isEager ? eager.lookMillis : stalledMillis, this.settings.rescueMillis ?? Infinity)
      if (timers.now - stop.since < patience || stop.takeover.taken !== undefined || !stored.isAvailable) return true
      if (timers.now - (stop.unreadableAt ?? -Infinity) < unreadableMillis) return true
      const view = yield* subscription.view(connection)
      if (view.permits <= 0) {
        // Leave the message to a consumer that has room for it.
        if (stop.takeover.hasLock) this.endStop()
        return true
      }
      const isWithPeer = yield* Effect.tapError(
        this.read(stop, connection, last, view, isSilent),
        () => Effect.sync(() => stop.reading.first ?? (stop.unreadableAt = timers.now))
      )
      if (this.stop !== stop) return true
      if (stop.reading.tails.size > 0) yield* this.acknowledgeTails(stop, connection, view)
      const { oldest } = stop.reading
      if (shared === undefined || oldest === undefined) return shared !== undefined
      if (this.stop === stop && this.mayBeWithheld(oldest, view)) {
        yield* this.remedy(stop, oldest, { connection, isSilent, isWithPeer, last, view })
      }
      return isChunk(oldest.head) || this.received.size > 0 || !isSilent && isBefore(watch.furthest ?? mark, last)
    })
  }

  private mayBeWithheld({ found: [first], head }: Trace, { unacknowledged }: BrokerView): boolean {
    return unacknowledged === 0 || !EntrySet.has(this.received, first.entry) || this.deps.withheld().includes(head.uuid)
  }

  /** Reads as far as a cause may lie. Succeeds with whether another consumer reads the rest of the oldest message. */
  private read(
    { reading, takeover }: Stop,
    connection: Connection,
    last: EntryId,
    view: BrokerView,
    isSilent: boolean
  ) {
    return Effect.gen({ self: this }, function*() {
      const { chunks, shared, stored } = this.deps
      const heldTails = chunks.held.filter((one) => one.chunks[0]?.chunkId > 0).map(({ entries }) => entries.at(-1)!)
      const isUndecided = ({ oldest } = reading) =>
        shared !== undefined && oldest !== undefined && !oldest.hasLastChunk && !oldest.isDead(last) &&
        !oldest.isCold &&
        (isSilent || this.mayBeWithheld(oldest, view))
      const wantsMore = ({ bytes, entries } = reading.sinceTail) =>
        reading.first === undefined ||
        (bytes < maxBytes.pastTail &&
          (reading.hasOpenTail || heldTails.some((end) => isBefore(reading.reached, end)))) ||
        (bytes < maxBytes.onSuspicion
          ? isUndecided() || (isSilent && entries < maxEntriesOfRead)
          : isUndecided() && takeover.hasLock)
      while (isBefore(reading.reached, last)) {
        if (!wantsMore()) {
          const lock = isUndecided() ? yield* takeover.lock(connection, reading.first!.entry) : undefined
          if (lock !== "locked") return lock === "busy"
        }
        reading.reached = yield* stored.scan(reading.reached, last, (entry) => (reading.visit(entry), !wantsMore()))
        if (reading.oldest !== undefined) reading.oldest.reached = reading.reached
      }
      return false
    })
  }

  private acknowledgeTails({ mark, reading }: Stop, connection: Connection, before: BrokerView) {
    return Effect.gen({ self: this }, function*() {
      const { ackSender, chunks, position: { cursor }, redelivery, shared, stats, subscription, timers } = this.deps
      const held = Map.groupBy(chunks.held, ({ uuid }) => uuid)
      const tails = [...reading.tails].filter(([uuid, entries]) =>
        // This consumer may still assemble the message, or its options decide about the chunks.
        !held.get(uuid)?.some((one) => one.chunks[0]?.chunkId === 0 || chunks.config.keepsExpired !== true) &&
        cursor.acks.withoutHeld(entries).length === entries.length &&
        // Without an earlier entry, another client may yet write the first chunk. Only on Shared that could never be delivered.
        (shared !== undefined || isEntry(mark) || originOf(uuid) !== undefined)
      )
      for (const [uuid, entries] of tails) {
        reading.tails.delete(uuid)
        for (const entry of entries) redelivery.cancel([entry])
        ackSender.addEntries(entries)
        for (const { entries: own, producerName } of held.get(uuid) ?? []) {
          if (!isBefore(entries.at(-1)!, own.at(-1)!)) {
            chunks.stepOutsideRead({ _tag: "Cut", topic: this.settings.topic, producerName, uuid })
          }
        }
      }
      if (tails.length === 0) return
      ackSender.flush()
      // The reading doesn't show acknowledgements, so it also finds the ends of messages that were handled long ago.
      const { backlog } = yield* Effect.andThen(subscription.last(connection), subscription.view(connection))
      for (const [uuid, [entry]] of tails) {
        if (backlog >= before.backlog && !held.has(uuid) && reading.oldest !== undefined) continue
        this.eagerUntil = timers.now + eager.forMillis
        if (this.reportedTails.has(uuid)) continue
        this.reportedTails.set(uuid, true)
        stats.onAssembled?.("abandoned", 0)
        this.warn(
          "first_chunk_missing",
          `subscription ${this.settings.subscribe.subscription} stands inside chunked message ${uuid}, whose first chunk is deleted or ` +
            `acknowledged. Its chunks from ${keyOf(entry)} on are acknowledged, so that they hold up nothing`
        )
      }
    })
  }

  private remedy(
    stop: Stop,
    oldest: Trace,
    { connection, isSilent, isWithPeer, last, view }: {
      connection: Connection
      isSilent: boolean
      isWithPeer: boolean
      last: EntryId
      view: BrokerView
    }
  ) {
    return Effect.gen({ self: this }, function*() {
      const { deps: { chunks: { config, expiryMillis }, subscription, timers }, overdue, settings } = this
      const { found, found: [{ entry }], head } = oldest
      const end = found.at(-1)!.entry
      if (isBefore(stop.stored.last, end)) stop.stored = { last, at: timers.now }
      const since = overdue !== undefined && !isBefore(overdue.until, entry) && !isBefore(overdue.last, end)
        ? overdue.since
        : stop.stored.at
      const isRead = oldest.isCold || !isBefore(oldest.reached, last)
      const kind = !isChunk(head)
        ? "small"
        : oldest.hasLastChunk
        ? "whole"
        : oldest.isDead(last)
        ? "dead"
        : isRead
        ? "unfinished"
        : "unread"
      const verdict = judgeOldest({
        kind,
        waited: Math.min(
          timers.now - since,
          Object.hasOwn(head, "deliverAtTime")
            ? (yield* Clock.currentTimeMillis) - Uint64.toNumber(head.deliverAtTime)
            : Infinity
        ),
        blocksOthers: isSilent && view.backlog > view.unacknowledged + stop.reading.unfinishedEntries,
        rescueAfter: settings.rescueMillis,
        expiry: expiryMillis,
        onExpiry: config.keepsExpired === true
          ? "keep"
          : config.onIncomplete === "redeliver" || oldest.isCold
          ? "redeliver"
          : "settle"
      })
      const where =
        `subscription ${settings.subscribe.subscription} has not got past the ${kind === "small" ? "" : "chunked "}` +
        `message at ${keyOf(entry)} for ${Math.round((timers.now - Math.min(since, stop.since)) / 1000)} s`
      const unfinished = `${where}. It is unfinished: ${found.length} of ${head.numChunksFromMsg} chunks are stored`
      if (verdict === "wait") return
      if (verdict === "unfinished") {
        if (stop.isReported !== true) {
          this.warn("message_incomplete", `${unfinished}. ${cureForUnfinished(settings, entry)}`)
        }
        return void (stop.isReported = true)
      }
      if (verdict === "stalled") {
        if (!BrokerVersion.strandsChunks(connection.serverVersion)) return
        if (!isWithPeer && timers.now - this.warnedAt >= warnAgainMillis) {
          this.warnedAt = timers.now
          this.warn(
            "subscription_stalled",
            kind === "whole" || kind === "unread"
              ? `${where}. ${cureForWithheld(settings)}`
              : `${unfinished}, and if their consumer has gone they hold up later messages. ${
                cureForUnfinished(settings, entry)
              }`
          )
        }
        return yield* this.unloading.unload(entry, stop.mark, connection)
      }
      if ((yield* stop.takeover.lock(connection, entry)) !== "locked") return
      // The lock's last holder may have finished the message since this look began.
      const { mark } = yield* subscription.last(connection)
      if (this.stop !== stop || comparePositions(mark!, stop.mark) !== 0) return
      // A consumer that dies leaves all the messages that it had open. Those that the broker has passed need not wait one by one.
      if (since === stop.stored.at) this.overdue = { until: further(stop.furthest, end), last: stop.stored.last, since }
      if (verdict === "rescue") {
        this.warn("message_rescued", `${where}, so this consumer reads it from the topic (chunks.rescueAfter)`)
      }
      stop.takeover.take({ entries: [...found], verdict })
    })
  }
}
