/**
 * Looks for a stall of a Shared subscription that its oldest message doesn't explain, as when that one is delayed or keeps failing. The
 * search finds tails. A withheld message only causes a warning, because the broker doesn't say which later entries are acknowledged.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { type EntryId, further, keyOf } from "../../../MessageId.ts"
import { isBefore, next } from "../../../MessageId/entryOrder.ts"
import { statsCommand, unloadCommand } from "../../../Warnings/commandText.ts"
import type { StoredChunks } from "../chunks/storedChunks.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Watching } from "./check.ts"
import type { Scene, Standstill } from "./standstill.ts"
import { stalledMillis } from "./verdicts.ts"
import type { Withheld } from "./withheld.ts"

interface Deps {
  readonly watch: Watching
  readonly stored: StoredChunks
  readonly stalls: Pick<Withheld, "reportStall">
  readonly hasReceived: (head: EntryId) => boolean
}

export class HiddenStall extends SessionComponent<Deps> {
  /** The furthest entry that has arrived, and the look that first saw it. Redeliveries go on during a stall, so they don't count. */
  private newest: { readonly entry: EntryId | undefined; readonly at: number } | undefined
  /** No chunk lies between the mark-delete position and here. So a topic without chunks is searched once, however often it stands still. */
  private plain: { readonly until: EntryId; readonly movedAt: number } | undefined

  onLook(): void {
    const { deps: { timers, watch: { furthest } }, newest } = this
    if (newest === undefined || (furthest !== undefined && furthest !== newest.entry)) {
      this.newest = { entry: furthest, at: timers.now }
    }
  }

  get hasWaited(): boolean {
    return this.deps.timers.now - this.newest!.at >= stalledMillis
  }

  /** Whether the backlog has more than the oldest message and what this consumer holds. */
  isPossible({ mark, reading }: Standstill, { last, view }: Scene): boolean {
    // The broker counts the backlog in entries, and the unacknowledged in messages. So a held batch must not hide later entries.
    const isBehind = isBefore(this.deps.watch.furthest ?? mark, last)
    return view.backlog > Math.max(reading.oldest?.found.length ?? 0, isBehind ? 0 : view.unacknowledged)
  }

  search(standstill: Standstill, scene: Scene): Answer<void> {
    const { deps: { position: { movedAt } }, plain } = this
    const { reading } = standstill
    if (plain?.movedAt === movedAt && reading.isPlain) reading.reached = further(reading.reached, plain.until)
    return Effect.map(standstill.search(scene), () => {
      if (reading.isPlain) this.plain = { until: reading.reached, movedAt }
    })
  }

  report(standstill: Standstill, scene: Scene): Effect.Effect<void> {
    return Effect.flatMap(Clock.currentTimeMillis, (wallTime) => {
      const cause = this.causeOf(standstill, scene, wallTime)
      if (cause === undefined) return Effect.void
      const oldest = standstill.reading.first?.entry ?? next(standstill.mark)
      const text =
        `subscription ${this.settings.subscribe.subscription} has not got past the message at ${keyOf(oldest)}, and ` +
        `this consumer gets nothing new from a backlog of ${scene.view.backlog} entries. They may be delayed, or with other consumers. ${cause}`
      return this.deps.stalls.reportStall(text, oldest, standstill, scene.connection)
    })
  }

  private causeOf(standstill: Standstill, { connection, last, view }: Scene, wallTime: number): string | undefined {
    const { deps: { hasReceived, stored }, settings: { topic } } = this
    const { reading, takeover } = standstill
    const unload = "If a consumer has gone in the middle of a chunked message, the broker withholds that. " +
      `Free it with: ${unloadCommand(topic)}`
    if (view.backlog <= view.unacknowledged) return undefined
    if (!stored.isAvailable) {
      return "The broker refuses the temporary Exclusive subscriptions that find and end a stall, so allow them and restart the consumer. " +
        unload
    }
    if (takeover.isRunning) {
      return takeover.redeliveries > 0
        ? `The rescued message has failed, and the next rescue waits for it. ${unload}`
        : undefined
    }
    const unexplained = view.backlog - view.unacknowledged - reading.waitingEntries(wallTime)
    if (isBefore(reading.reached, last)) {
      return standstill.isSearchSpent && reading.hasChunks && unexplained > 0
        ? `But a chunked message may block them, further on than a consumer reads. Look for it with: ${
          statsCommand(topic)
        }`
        : undefined
    }
    const mayBeWithheld = BrokerVersion.strandsChunks(connection.serverVersion) &&
      reading.laterWhole.some(({ entries, head }) => entries <= unexplained && !hasReceived(head))
    return mayBeWithheld ? `But chunks.rescueAfter reaches only the oldest message. ${unload}` : undefined
  }
}
