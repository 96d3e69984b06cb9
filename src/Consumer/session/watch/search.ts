/** Gathers the facts about a stall of a Shared subscription that its oldest message doesn't explain, as when that one is delayed. */
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { type EntryId, further } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import * as Limits from "../chunks/limits.ts"
import type { StoredChunks } from "../chunks/storedChunks.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Watching } from "./check.ts"
import type { Received } from "./received.ts"
import type { Scene, Standstill } from "./standstill.ts"
import type { Backlog, Searched } from "./verdicts.ts"

interface Deps {
  readonly watch: Watching
  readonly stored: StoredChunks
  readonly received: Received
}

/** The entries of the oldest message, if another consumer shows that it holds them. */
const shownByPeer = ({ holder, reading }: Standstill): number =>
  holder.isShownByPeer ? reading.oldest!.head.numChunksFromMsg : 0

export class Search extends SessionComponent<Deps> {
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

  isStarved({ since }: Standstill): boolean {
    return this.deps.timers.now - Math.max(since, this.newest!.at) >= Limits.stalledMillis
  }

  backlogOf({ last, standstill, view }: Scene): Backlog {
    return {
      ...view,
      ofOldest: Math.max(standstill.reading.oldest?.found.length ?? 0, shownByPeer(standstill)),
      isBehind: isBefore(this.deps.watch.furthest ?? standstill.mark, last),
      isStarved: this.isStarved(standstill)
    }
  }

  run(scene: Scene): Answer<void> {
    const { deps: { position: { movedAt } }, plain } = this
    const { standstill, standstill: { reading } } = scene
    if (plain?.movedAt === movedAt && reading.isPlain) reading.reached = further(reading.reached, plain.until)
    return Effect.map(standstill.search(scene), () => {
      if (reading.isPlain) this.plain = { until: reading.reached, movedAt }
    })
  }

  resultOf({ connection, last, standstill, view }: Scene, wallTime: number): Searched {
    const { received, stored } = this.deps
    const { isSearchSpent, reading, rescue } = standstill
    const later = BrokerVersion.strandsChunks(connection.serverVersion) ? reading.laterWhole : []
    const reach = !isBefore(reading.reached, last) ? "topicEnd" : isSearchSpent ? "limit" : "midway"
    return {
      elsewhere: view.backlog - view.unacknowledged - shownByPeer(standstill),
      waiting: reading.waitingEntries(wallTime),
      rescue: !rescue.isRunning ? "none" : rescue.redeliveries > 0 ? "failing" : "running",
      end: stored.isAvailable ? reach : "refused",
      hasChunks: reading.hasChunks,
      ofLater: later.reduce(
        (least, { entries, head }) => received.has(head) ? least : Math.min(least, entries),
        Infinity
      )
    }
  }
}
