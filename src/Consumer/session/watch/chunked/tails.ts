/** Acknowledges the chunks of messages inside which the subscription has begun, and resent ones. Before Pulsar 5 they stop Shared. */
import * as Effect from "effect/Effect"
import { originOf } from "../../../../Chunking/origin.ts"
import type { Answer } from "../../../../Client/inquiry/answer.ts"
import { BoundedMap } from "../../../../internal/boundedMap.ts"
import { type EntryId, isEntry, keyOf } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { CheckDeps } from "../check.ts"
import type { Scene } from "./standstill.ts"

export class Tails extends SessionComponent<CheckDeps> {
  private readonly reported = new BoundedMap<string, true>(Limits.maxRemembered)

  /**
   * Succeeds with whether a tail has left the backlog. A reading doesn't show acknowledgements, so it also finds the ends of handled
   * messages. The tails therefore go one by one, and the backlog tells which deserve a warning.
   */
  remove({ connection, standstill }: Scene): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { subscription } = this.deps
      const { mark, reading } = standstill
      let hasRemoved = false
      for (const [uuid, entries] of reading.tails) {
        const { last } = yield* subscription.last(connection)
        const { backlog } = yield* subscription.view(connection)
        if (standstill.isOver || !this.mayAcknowledge(uuid, entries, mark)) continue
        const isInBacklog = uuid === reading.first!.metadata?.uuid || this.heldOf(uuid).length > 0
        reading.tails.delete(uuid)
        this.acknowledge(uuid, entries)
        if (!isInBacklog) {
          const hasGrown = isBefore(last, (yield* subscription.last(connection)).last)
          const drop = backlog - (yield* subscription.view(connection)).backlog
          // New entries and other acknowledgements hide the effect. If the subscription stands in one tail, another is likely.
          const isLikely = (hasGrown || drop > 0) && reading.oldest === undefined
          if (drop !== entries.length && !isLikely) continue
        }
        hasRemoved = true
        if (!reading.copies.has(uuid)) this.report(uuid, entries[0])
      }
      return hasRemoved
    })
  }

  private heldOf(uuid: string) {
    return this.deps.chunks.held.filter((one) => one.uuid === uuid)
  }

  private mayAcknowledge(uuid: string, entries: ReadonlyArray<EntryId>, mark: EntryId): boolean {
    const { chunks: { onExpiry }, position: { cursor }, shared } = this.deps
    // This consumer may still assemble the message, or its options decide about the chunks.
    if (this.heldOf(uuid).some(({ chunks }) => chunks[0]?.chunkId === 0 || onExpiry !== "keep")) return false
    if (cursor.acks.withoutUnacknowledged(entries).length < entries.length) return false
    // Without an earlier entry, another client may yet write the first chunk. Only on Shared that could never be delivered.
    return shared !== undefined || isEntry(mark) || originOf(uuid) !== undefined
  }

  private acknowledge(uuid: string, entries: ReadonlyArray<EntryId>): void {
    const { ackSender, chunks, redelivery } = this.deps
    for (const entry of entries) redelivery.cancel([entry])
    ackSender.addEntries(entries)
    for (const { entries: own, producerName } of this.heldOf(uuid)) {
      if (!isBefore(entries.at(-1)!, own.at(-1)!)) chunks.cut({ producerName, uuid })
    }
    ackSender.flush()
  }

  private report(uuid: string, from: EntryId): void {
    if (this.reported.has(uuid)) return
    this.reported.set(uuid, true)
    this.deps.stats.onAssembled?.("abandoned", 0)
    this.warn(
      "first_chunk_missing",
      `subscription ${this.settings.subscribe.subscription} stands inside chunked message ${uuid}, whose first chunk is deleted or ` +
        `acknowledged. Its chunks from ${
          keyOf(from)
        } on are acknowledged, so that they hold up nothing. If a producer has only resent them ` +
        "after a reconnect, nothing is lost"
    )
  }
}
