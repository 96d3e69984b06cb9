/**
 * Takes one message from the topic, because the broker gives it to no consumer. Its entries go the way of all others, and are
 * acknowledged by their ids. The broker ignores a request to redeliver them, so this class reads them again.
 */
import * as Effect from "effect/Effect"
import { Completion } from "../../../../internal/completion.ts"
import { compareEntries, type EntryId } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import type { StoredChunk } from "../../../messages/storedChunk.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { CheckDeps } from "../check.ts"

export interface Taken {
  readonly entries: ReadonlyArray<StoredChunk>
  readonly verdict: "rescue" | "dead" | "expired"
}

export class Rescue extends SessionComponent<CheckDeps> {
  taken: Taken | undefined
  redeliveries = 0
  /** The entries of the latest reading. */
  private entries: Taken["entries"] = []
  private readings = 0
  /** Whether a reading has left the message half assembled. */
  private hasRemnant = false
  /** Whether the mark-delete position has passed the message's first chunk. */
  private isSettled = false
  private readonly ended = new Completion()

  /** The message's uuid, while its assembly waits for this class and not for its producer. */
  get arriving(): string | undefined {
    return this.readings > 0 || this.hasRemnant ? this.entries[0].metadata.uuid : undefined
  }

  get isRunning(): boolean {
    return this.taken !== undefined || this.arriving !== undefined
  }

  take(taken: Taken): void {
    const { buffer, onRescued, chunks, stored, timers } = this.deps
    const { entries, verdict } = this.taken = taken
    const count = this.redeliveries
    this.entries = entries
    buffer.urgent = entries[0].metadata.uuid
    this.readings++
    const read = Effect.map(
      stored.read(entries, 1, (_, found) => Effect.as(onRescued(found, count), true)),
      (hasAll) => {
        this.readings--
        this.hasRemnant = !hasAll || this.isSettled
        if (this.hasRemnant) this.taken = undefined
        else if (verdict !== "rescue") chunks.judge(entries[0].metadata, verdict)
      }
    )
    timers.runUntilStopped(Effect.raceFirst(this.ended.await, read))
  }

  /** Drops the chunks that a reading has left behind. They would hold a streaming handler, and then expire like a broken upload. */
  onMark(mark: EntryId): void {
    const { deps: { chunks }, entries } = this
    const head = entries.findLast(({ metadata }) => metadata.chunkId === 0)
    if (head === undefined) return
    this.isSettled = !isBefore(mark, head.entry)
    if (this.readings > 0) return
    const { producerName, uuid } = head.metadata
    // Later entries with this uuid are a copy that the producer has resent.
    const isHeld = () =>
      chunks.held.some((one) => one.uuid === uuid && !isBefore(entries.at(-1)!.entry, one.entries.at(-1)!))
    if (this.isSettled && isHeld()) chunks.cut({ producerName, uuid })
    else if (this.hasRemnant && isHeld()) chunks.restart(new Set([uuid]))
    // A restart spares a stream that has unread chunks.
    this.hasRemnant &&= isHeld()
  }

  onRedeliveryRequested(entries: ReadonlyArray<EntryId>): void {
    const { taken } = this
    if (taken !== undefined && entries.some((entry) => compareEntries(entry, taken.entries[0].entry) === 0)) {
      this.redeliveries++
      this.take(taken)
    }
  }

  end(): void {
    this.deps.buffer.urgent = undefined
    this.ended.resolve(Effect.void)
  }
}
