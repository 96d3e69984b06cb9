/** Gathers the facts about the oldest message of a Shared subscription, which the broker may keep for a consumer that has gone. */
import { type EntryId, further } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Scene } from "./standstill.ts"
import type { Trace } from "./trace.ts"
import type { Oldest } from "./verdicts.ts"

export interface Finding extends Oldest {
  readonly trace: Trace
  /** The message's first and latest entry. */
  readonly first: EntryId
  readonly end: EntryId
  /** Since when it has waited, with all the chunks that it has now. */
  readonly since: number
  /** Whether nothing arrives, and the reading has left out entries between its chunks. */
  readonly mayBeBlocked: boolean
}

export class OldestMessage extends SessionComponent<{ readonly chunks: ChunkReceiver }> {
  /**
   * A consumer that dies leaves all the messages that it had open, and they need not wait one by one. Those that begin up to `first`,
   * and end up to `end`, have waited as long as a message that this consumer has rescued.
   */
  private overdue: Pick<Finding, "first" | "end" | "since"> | undefined

  findingOf(trace: Trace, { isSilent, last, sparesHolder, standstill, view }: Scene, wallTime: number): Finding {
    const { deps: { chunks: { expiryMillis, onExpiry }, timers }, overdue } = this
    const { found, isCold } = trace
    const [first, end] = [found[0].entry, found.at(-1)!.entry]
    if (isBefore(standstill.topicEnd.last, end)) standstill.topicEnd = { last, at: timers.now }
    const isOverdue = overdue !== undefined && !isBefore(overdue.first, first) && !isBefore(overdue.end, end)
    const since = isOverdue ? overdue.since : standstill.topicEnd.at
    return {
      trace,
      first,
      end,
      since,
      mayBeBlocked: isSilent && isBefore(standstill.reading.leftOut[0] ?? end, end),
      kind: trace.kindAt(last),
      waited: Math.min(timers.now - since, trace.sinceDue(wallTime)),
      mayBlockOthers: isSilent && view.backlog > view.unacknowledged + standstill.reading.unfinishedEntries,
      rescueAfter: this.settings.rescueMillis,
      sparesHolder,
      unmarked: standstill.holder.freeMillis,
      expiry: expiryMillis,
      onExpiry: onExpiry === "settle" && isCold ? "redeliver" : onExpiry
    }
  }

  onRescued({ end, since }: Finding, { standstill: { furthest, topicEnd } }: Scene): void {
    if (since === topicEnd.at) this.overdue = { first: further(furthest, end), end: topicEnd.last, since }
  }

  forgetEpoch(): void {
    this.overdue = undefined
  }
}
