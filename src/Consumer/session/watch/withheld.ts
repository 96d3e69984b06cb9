/**
 * Treats the oldest message of a Shared subscription, which the broker may keep for a consumer that has gone. No consumer can tell
 * that from a peer's slow handler, so by default a whole message only causes a warning.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { comparePositions, type EntryId, further, keyOf } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import * as Uint64 from "../../../Protocol/uint64.ts"
import { cureForUnfinished, cureForWithheld } from "../chunks/advice.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Scene, Standstill } from "./standstill.ts"
import type { Taken } from "./takeover.ts"
import type { Trace } from "./trace.ts"
import { type Deps as UnloadingDeps, Unloading } from "./unloading.ts"
import { judgeOldest, type Oldest } from "./verdicts.ts"

export interface Deps extends UnloadingDeps {
  readonly chunks: ChunkReceiver
}

interface Finding extends Scene {
  readonly standstill: Standstill
  readonly trace: Trace
  readonly kind: Oldest["kind"]
  /** The message's first and latest entry. */
  readonly first: EntryId
  readonly end: EntryId
  /** Since when it has waited, with all the chunks that it has now. */
  readonly since: number
}

/** Another consumer's slow handler looks like a stall, so the warning must not come for each of its messages. */
const warnAgainMillis = 600_000

export class Withheld extends SessionComponent<Deps> {
  private readonly unloading = new Unloading(this.deps, this.deps)
  /**
   * A consumer that dies leaves all the messages that it had open, and they need not wait one by one. Those that begin up to `first`,
   * and end up to `end`, have waited as long as a message that this consumer has taken over.
   */
  private overdue: Pick<Finding, "first" | "end" | "since"> | undefined
  private readonly reportedUnfinished = new WeakSet<Standstill>()
  private warnedAt = -Infinity

  forgetEpoch(): void {
    this.overdue = undefined
  }

  /** Succeeds with whether the message explains a stall, or soon may. */
  treat(standstill: Standstill, trace: Trace, scene: Scene): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      const finding = this.findingOf(standstill, trace, scene)
      const facts = this.factsOf(finding, yield* Clock.currentTimeMillis)
      const verdict = judgeOldest(facts)
      if (verdict === "unfinished") this.reportUnfinished(finding)
      else if (verdict === "stalled") yield* this.onStall(finding)
      else if (verdict !== "wait") yield* this.takeOver(finding, verdict)
      const isDelayed = facts.waited < 0
      return !isDelayed && facts.kind !== "small" && facts.kind !== "unfinished"
    })
  }

  private findingOf(standstill: Standstill, trace: Trace, scene: Scene): Finding {
    const { deps: { timers }, overdue } = this
    const [first, end] = [trace.found[0].entry, trace.found.at(-1)!.entry]
    if (isBefore(standstill.topicEnd.last, end)) standstill.topicEnd = { last: scene.last, at: timers.now }
    const isOverdue = overdue !== undefined && !isBefore(overdue.first, first) && !isBefore(overdue.end, end)
    const since = isOverdue ? overdue.since : standstill.topicEnd.at
    return { ...scene, end, first, kind: trace.kindAt(scene.last), since, standstill, trace }
  }

  private factsOf(
    { isSilent, kind, since, standstill, trace: { head, isCold }, view }: Finding,
    wallTime: number
  ): Oldest {
    const { chunks: { config: { keepsExpired, onIncomplete }, expiryMillis }, timers } = this.deps
    const sinceDue = Object.hasOwn(head, "deliverAtTime") ? wallTime - Uint64.toNumber(head.deliverAtTime) : Infinity
    return {
      kind,
      waited: Math.min(timers.now - since, sinceDue),
      mayBlockOthers: isSilent && view.backlog > view.unacknowledged + standstill.reading.unfinishedEntries,
      rescueAfter: this.settings.rescueMillis,
      expiry: expiryMillis,
      onExpiry: keepsExpired === true ? "keep" : onIncomplete === "redeliver" || isCold ? "redeliver" : "settle"
    }
  }

  private takeOver(finding: Finding, verdict: Taken["verdict"]): Answer<void> {
    return Effect.gen({ self: this }, function*() {
      const { connection, end, first, kind, since, standstill, standstill: { takeover, topicEnd }, trace } = finding
      const lock = yield* takeover.lock(connection, first)
      if (lock === "unknown" && kind !== "small") yield* this.onStall(finding)
      if (lock !== "locked") return
      // The lock's last holder may have finished the message since this look began.
      const { mark } = yield* this.deps.subscription.last(connection)
      if (standstill.isOver || comparePositions(mark!, standstill.mark) !== 0) return
      if (since === topicEnd.at) this.overdue = { first: further(standstill.furthest, end), end: topicEnd.last, since }
      if (verdict === "rescue") {
        this.warn(
          "message_rescued",
          `${this.describe(finding)}, so this consumer reads it from the topic (chunks.rescueAfter)`
        )
      }
      takeover.take({ entries: [...trace.found], verdict })
    })
  }

  private onStall(finding: Finding): Effect.Effect<void> {
    const { settings } = this
    const { connection, first, standstill } = finding
    if (!BrokerVersion.strandsChunks(connection.serverVersion)) return Effect.void
    const advice = lacksChunks(finding)
      ? ". Other consumers may be handling the later messages of the backlog. But if they get nothing either, this message holds " +
        `those up. ${cureForUnfinished(settings, first)}`
      : `. ${cureForWithheld(settings)}`
    return this.reportStall(this.describe(finding) + advice, first, standstill, connection)
  }

  /** Warns, and unloads the topic if the options and its statistics allow that. */
  reportStall(text: string, oldest: EntryId, standstill: Standstill, connection: Connection): Effect.Effect<void> {
    const { now } = this.deps.timers
    if (!standstill.isReadByPeer && now - this.warnedAt >= warnAgainMillis) {
      this.warnedAt = now
      this.warn("subscription_stalled", text)
    }
    return this.unloading.unload(oldest, standstill.mark, connection)
  }

  private reportUnfinished(finding: Finding): void {
    if (this.reportedUnfinished.has(finding.standstill)) return
    this.reportedUnfinished.add(finding.standstill)
    this.warn("message_incomplete", `${this.describe(finding)}. ${cureForUnfinished(this.settings, finding.first)}`)
  }

  private describe(finding: Finding): string {
    const { first, kind, since, standstill, trace: { found, head } } = finding
    const seconds = Math.round((this.deps.timers.now - Math.min(since, standstill.since)) / 1000)
    const message = `${kind === "small" ? "" : "chunked "}message at ${keyOf(first)}`
    return `subscription ${this.settings.subscribe.subscription} has not got past the ${message} for ${seconds} s` +
      (lacksChunks(finding) ? `. It is unfinished: ${found.length} of ${head.numChunksFromMsg} chunks are stored` : "")
  }
}

const lacksChunks = ({ kind }: Finding): boolean => kind === "unfinished" || kind === "dead"
