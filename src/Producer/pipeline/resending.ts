/**
 * Resends the pending entries on a new connection. Entries are split again for a broker with a smaller size limit, and
 * a partly confirmed chunked message restarts on another cluster.
 */
import * as Uint64 from "../../Protocol/uint64.ts"
import type * as PulsarError from "../../PulsarError.ts"
import { decodeMetadataOf, type Entry, entrySize, plainOf, refitPending } from "../entryWriter.ts"
import type { UnbatchedMessage } from "../unbatchedMessage.ts"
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

  /** The highest sequence id that the broker can have without another producer of this name. */
  get highestOwnId(): number {
    return Math.max(this.state.sequenceIds.stored, this.state.pending.highestWritten)
  }

  /** Applies a new connection's message size limit. Pending entries must fit it before they are resent. */
  limitTo(maxMessageSize: number): void {
    const smaller = maxMessageSize < this.deps.entries.maxMessageSize
    this.deps.entries.maxMessageSize = maxMessageSize
    if (smaller) this.resplit()
  }

  /** Resends all pending entries on a new connection, oldest first. */
  writeAll(): void {
    for (const entry of this.state.pending) this.deps.entries.renewSchemaVersion(entry)
    this.state.transactional.onSessionEnded()
    for (const { unbatched } of this.state.pending) if (unbatched !== undefined) unbatched.isFirstTry = false
    this.state.sequenceIds.neverResentFrom = this.state.sequenceIds.next
    this.state.stats.resent += this.state.pending.rewrite()
  }

  /** Continues writing pending entries when the connection has capacity again. */
  writable(): void {
    this.state.stats.resent += this.state.pending.write()
  }

  /**
   * Prepares for a cluster switch. The new cluster lacks the chunks that are already confirmed, so a partly confirmed
   * message restarts. A streamed message can't restart, and fails with `error`.
   */
  leaveCluster(error: PulsarError.PulsarError): void {
    const oldest = this.state.pending.length > 0 ? this.state.pending.peek()!.unbatched : this.state.current
    if (oldest === undefined || oldest.settledChunks === 0) return
    if (oldest.source !== undefined) return this.state.failEntries([], error, [oldest])
    for (const entry of this.state.pending.remove(({ unbatched }) => unbatched === oldest)) {
      this.state.limits.release(entry)
    }
    const behind = this.state.pending.clear()
    oldest.forgetReceipts()
    this.startAgain(oldest)
    for (const entry of behind) this.state.pending.push(entry)
  }

  /** Splits the pending entries again for a broker with a smaller size limit, and fails those that can't be split. */
  private resplit(): void {
    const limit = this.deps.entries.maxMessageSize
    this.batch.flush()
    // The session isn't open yet, so entries that are queued again here are written later, by `writeAll`.
    const all = this.state.pending.clear()
    const failed: Array<Entry> = []
    const done = new Set<UnbatchedMessage>()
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
    // Also check the message whose chunks are being written. It may have no pending entry at the moment, and yet its
    // next chunk may exceed the new limit.
    const { current } = this.state
    const cut = current !== undefined && !done.has(current) && !this.state.isPending(current) &&
        !this.deps.entries.nextFits(current)
      ? current
      : undefined
    if (cut !== undefined && cut.settledChunks === 0) this.splitAgain(cut)
    const also = cut !== undefined && cut.settledChunks > 0 ? [cut] : []
    if (failed.length === 0 && also.length === 0) return
    const size = Math.max(
      ...failed.map((entry) => entrySize(entry.frame)),
      ...also.map((unbatched) => unbatched.chunkSize)
    )
    const why = `the broker that took over accepts ${limit} bytes only; ${size} were in flight`
    const error = this.deps.entries.tooLarge(size, limit, why)
    markAsSent(error)
    this.state.failEntries(failed, error, also)
  }

  /**
   * Splits a message into chunks again, and queues them for resending. For the message that is still being written it
   * queues nothing, because the pipeline goes on to write those chunks.
   */
  private startAgain(unbatched: UnbatchedMessage): void {
    const isUnfinished = this.state.current === unbatched
    if (!this.splitAgain(unbatched) || isUnfinished) return
    while (!unbatched.isWritten) {
      this.state.limits.forceMemory(unbatched.nextSize)
      const entry = this.deps.entries.nextEntry(unbatched)
      this.state.limits.hold(entry)
      this.state.pending.push(entry)
    }
  }

  /**
   * Recomputes the chunk size of a pending message. If the message can't be sent any more, fails it and returns false.
   */
  private splitAgain(unbatched: UnbatchedMessage): boolean {
    const error = this.deps.entries.cut(unbatched)
    if (error === undefined) {
      this.deps.events.started(unbatched)
      return true
    }
    markAsSent(error)
    this.state.failUnbatched(unbatched, error)
    return false
  }

  /**
   * Turns entries back into the messages to resend. Chunks become their one message again, and a batch is taken apart
   * into unbatched messages.
   */
  private piecesOf(entries: ReadonlyArray<Entry>): Array<UnbatchedMessage> {
    const { unbatched } = entries[0]
    if (unbatched === undefined) {
      const pieces = entries.flatMap((entry) => this.deps.entries.unbatch(entry))
      // The entries behind these keep their publish times, so a new time would make the times fall.
      const publishTime = Uint64.toNumber(decodeMetadataOf(entries.at(-1)!).publishTime)
      for (const piece of pieces) piece.stamp(publishTime)
      return pieces.sort((a, b) => a.sequenceId - b.sequenceId)
    }
    unbatched.source?.putBack(entries.map(plainOf))
    return [unbatched]
  }
}

/** The mark is not enumerable, so the error prints and compares like any other. */
const markAsSent = ({ reason }: PulsarError.PulsarError): void =>
  void Object.defineProperty(reason, "wasSent", { value: true })
