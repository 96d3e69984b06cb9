/**
 * Brings the entries without a receipt to a new connection. They are cut anew for a broker with a smaller limit, and a
 * chunked message starts again on another cluster.
 */
import type * as PulsarError from "../../PulsarError.ts"
import { type Entry, entrySize, plainOf, refitPending } from "../entryWriter.ts"
import type { OwnEntryMessage } from "../unbatchedMessage.ts"
import type { OpenBatch } from "./openBatch.ts"
import type { Deps, SendState } from "./state.ts"

export class Resending {
  private readonly deps: Deps
  private readonly state: SendState
  private readonly batch: OpenBatch

  constructor(deps: Deps, state: SendState, batch: OpenBatch) {
    this.deps = deps
    this.state = state
    this.batch = batch
  }

  /** The limit of a new connection. What is pending has to be within it before it is written again. */
  limitTo(maxMessageSize: number): void {
    const smaller = maxMessageSize < this.deps.entries.maxMessageSize
    this.deps.entries.maxMessageSize = maxMessageSize
    if (smaller) this.resplit()
  }

  /** There is a new connection: everything that waits for a receipt is written to it, oldest first. */
  writeAll(): void {
    for (const entry of this.state.pending) this.deps.entries.renewSchemaVersion(entry)
    this.state.transactional.onSessionEnded()
    for (const { outgoing } of this.state.pending) if (outgoing !== undefined) outgoing.isFirstTry = false
    this.state.sequenceIds.neverResentFrom = this.state.sequenceIds.next
    this.state.stats.resent += this.state.pending.rewrite()
  }

  /** The connection takes entries again. */
  writable(): void {
    this.state.stats.resent += this.state.pending.write()
  }

  /**
   * The next connection leads to another cluster, which lacks the chunks that have their receipts. So the oldest message
   * starts again. A stream can't, and fails with `error`.
   */
  leaveCluster(error: PulsarError.PulsarError): void {
    const oldest = this.state.pending.length > 0 ? this.state.pending.peek()!.outgoing : this.state.current
    if (oldest === undefined || oldest.settledChunks === 0) return
    if (oldest.feed !== undefined) return this.state.failEntries([], error, [oldest])
    for (const entry of this.state.pending.remove(({ outgoing }) => outgoing === oldest)) {
      this.state.limits.release(entry)
    }
    const behind = this.state.pending.clear()
    oldest.forgetReceipts()
    this.startAgain(oldest)
    for (const entry of behind) this.state.pending.push(entry)
  }

  /** The new broker takes only smaller entries: what is pending is cut anew, where that can still be done. */
  private resplit(): void {
    const limit = this.deps.entries.maxMessageSize
    this.batch.flush()
    // There is no connection yet: what is put back here is written with `writeAll`.
    const all = this.state.pending.clear()
    const failed: Array<Entry> = []
    const done = new Set<OwnEntryMessage>()
    for (const fate of refitPending(all, limit)) {
      if (fate._tag === "Keep") {
        this.state.pending.push(fate.entry)
      } else if (fate._tag === "Fail") {
        failed.push(fate.entry)
      } else {
        for (const entry of fate.entries) this.state.limits.release(entry)
        for (const piece of this.piecesOf(fate.entries)) {
          done.add(piece)
          this.startAgain(piece)
        }
      }
    }
    // A message that waits with its next chunk, all others having arrived or none written yet.
    const { current } = this.state
    const cut = current !== undefined && !done.has(current) && !this.state.isPending(current) &&
        !this.deps.entries.nextFits(current)
      ? current
      : undefined
    if (cut !== undefined && cut.settledChunks === 0) this.recut(cut)
    const also = cut !== undefined && cut.settledChunks > 0 ? [cut] : []
    if (failed.length === 0 && also.length === 0) return
    const size = Math.max(
      ...failed.map((entry) => entrySize(entry.frame)),
      ...also.map((outgoing) => outgoing.chunkSize)
    )
    this.state.failEntries(
      failed,
      this.deps.entries.tooLarge(
        size,
        limit,
        `the broker that took over accepts ${limit} bytes only; ${size} were under way`
      ),
      also
    )
  }

  /** Cuts a message anew and queues its entries. The message that is being written goes on by itself. */
  private startAgain(outgoing: OwnEntryMessage): void {
    const isUnfinished = this.state.current === outgoing
    if (!this.recut(outgoing) || isUnfinished) return
    while (!outgoing.isWritten) {
      this.deps.budget.force(outgoing.nextSize)
      const entry = this.deps.entries.nextEntry(outgoing)
      this.state.limits.hold(entry)
      this.state.pending.push(entry)
    }
  }

  /** Cuts a message that has its place anew. False when it can't be sent: it has failed. */
  private recut(outgoing: OwnEntryMessage): boolean {
    const error = this.deps.entries.cut(outgoing)
    if (error === undefined) {
      this.deps.events.started(outgoing)
      return true
    }
    this.state.failOutgoing(outgoing, error)
    return false
  }

  /** A message that starts again from its first byte, or the messages of batches, one by one. */
  private piecesOf(entries: ReadonlyArray<Entry>): Array<OwnEntryMessage> {
    const { outgoing } = entries[0]
    if (outgoing === undefined) {
      return entries.flatMap((entry) => this.deps.entries.unbatch(entry)).sort((a, b) => a.sequenceId - b.sequenceId)
    }
    outgoing.feed?.putBack(entries.map(plainOf))
    return [outgoing]
  }
}
