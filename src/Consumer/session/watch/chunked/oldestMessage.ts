/** Gathers the facts about the oldest message of a Shared subscription, which the broker may keep for a consumer that has gone. */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type { Answer } from "../../../../Client/inquiry/answer.ts"
import { comparePositions, type EntryId, further } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { CheckDeps } from "../check.ts"
import { quietOf } from "./heldCase.ts"
import type { Received } from "./received.ts"
import type { Scene, Standstill } from "./standstill.ts"
import type { Trace } from "./trace.ts"
import * as Verdicts from "./verdicts.ts"

export interface Finding extends Verdicts.Oldest {
  readonly trace: Trace
  /** The message's first and latest entry. */
  readonly first: EntryId
  readonly end: EntryId
  /** Since when it has waited, with all the chunks that it has now. */
  readonly since: number
  /** Whether nothing arrives, and the reading has left out entries between its chunks. */
  readonly mayBeBlocked: boolean
}

export interface Overdue extends Pick<Finding, "first" | "end" | "since"> {
  /** Whether their holders would show them ahead of time, so that they need no grace of their own. `earlyLock.ts` has the reason. */
  readonly hasHadGrace: boolean
}

export class OldestMessage extends SessionComponent<CheckDeps & { readonly received: Received }> {
  /**
   * A consumer that dies leaves all the messages that it had open, and they need not wait one by one. Those that begin up to `first`,
   * and end up to `end`, have waited as long as a message that this consumer has rescued.
   */
  overdue: Overdue | undefined

  /** Notes that this consumer holds the oldest message, unless that has stopped here for lack of a chunk. */
  noteHeld(standstill: Standstill): void {
    const { received, watch } = this.deps
    const head = received.oldestAfter(standstill.mark)
    if (head !== undefined && watch.hasSeenChunk && !this.isStuck(head)) standstill.holder.onHeld(head)
  }

  /** Whether the message with this first chunk has stopped here for lack of a later one. */
  isStuck(head: EntryId): boolean {
    const { buffer, chunks, consumer: { assembler } } = this.deps
    const unfinished = chunks.held.find(({ entries }) => comparePositions(entries[0], head) === 0)
    const first = unfinished?.chunks[0]
    return first !== undefined && Verdicts.isStuck({
      hasExpired: unfinished!.state === "expired",
      isRedelivered: first.redeliveryCount > 0,
      isOverdue: quietOf(unfinished!, buffer.time.now()) >= 2 * assembler.options.stallTimeout,
      isStreamed: chunks.streamed?.canRead(first.metadata) === true,
      hasPermits: !buffer.permits.isExhausted
    })
  }

  /** Whether the oldest message is not on its way to a handler of this consumer. */
  isElsewhere({ found: [first], head }: Trace, { rescues, standstill: { holder }, view }: Scene): boolean {
    const { received, watch } = this.deps
    if (rescues && holder.isOwn(first.entry)) return false
    return view.unacknowledged === 0 || !received.has(first.entry) || watch.withheld.includes(head.uuid)
  }

  /** Asks whether a peer holds the oldest message, if a rescue could take that. */
  askForHolder(scene: Scene): Answer<void> {
    return Effect.gen({ self: this }, function*() {
      const { connection, last, standstill } = scene
      const { first, holder, reading: { oldest } } = standstill
      const mayBeRescued = oldest !== undefined && ["unread", "whole"].includes(oldest.kindAt(last)) &&
        oldest.sinceDue(yield* Clock.currentTimeMillis) >= 0 && this.isElsewhere(oldest, scene)
      if (mayBeRescued) yield* holder.ask(connection, first, standstill.hasLock)
      else holder.forgetAnswer()
    })
  }

  findingOf(trace: Trace, { followsRemedy, isSilent, last, standstill, view }: Scene, wallTime: number): Finding {
    const { deps: { chunks: { expiryMillis, onExpiry }, timers }, overdue } = this
    const { found, isCold } = trace
    const [first, end] = [found[0].entry, found.at(-1)!.entry]
    if (isBefore(standstill.topicEnd.last, end)) standstill.topicEnd = { last, at: timers.now }
    const isOverdue = overdue !== undefined && !isBefore(overdue.first, first) && !isBefore(overdue.end, end)
    const since = isOverdue ? overdue.since : standstill.topicEnd.at
    const { holder } = standstill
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
      unlocked: holder.freeMillis,
      sharesGrace: isOverdue && overdue.hasHadGrace && followsRemedy && holder.isFree && !holder.wasHeld,
      expiry: expiryMillis,
      onExpiry: onExpiry === "settle" && isCold ? "redeliver" : onExpiry
    }
  }

  onRescued({ end, since }: Finding, { standstill: { furthest, topicEnd } }: Scene, hasHadGrace: boolean): void {
    this.overdue = since === topicEnd.at
      ? { first: further(furthest, end), end: topicEnd.last, since, hasHadGrace }
      : this.overdue && { ...this.overdue, hasHadGrace }
  }

  forgetEpoch(): void {
    this.overdue = undefined
  }
}
