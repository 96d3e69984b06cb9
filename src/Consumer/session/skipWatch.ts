/**
 * Detects that the broker has moved a connected reader's cursor forward, as its message expiry check does. The reader
 * then resubscribes for the skipped messages that are still stored.
 *
 * The sign is a gap between two entries, or a last message that never arrives. Topics also have natural gaps: a new
 * ledger, markers, aborted transactions, compaction. So the entries after a gap wait until the broker has reported the
 * mark-delete position ("mark"). A mark beyond the entry before the gap makes the reader resubscribe. A gap that
 * remains after that is natural.
 */
import * as Effect from "effect/Effect"
import { before, comparePositions, type EntryId, isEntry, keyOf } from "../../MessageId.ts"
import { isEnd } from "../position.ts"
import { isBefore, type Last } from "./continuity.ts"
import type { Cursor, Gap } from "./cursor.ts"
import type { SessionBuffer } from "./sessionBuffer.ts"
import type { Subscription } from "./subscription.ts"
import type { RunFork, Timers } from "./timers.ts"

interface Deps {
  readonly topic: string
  readonly subscription: Subscription
  readonly cursor: Cursor
  readonly buffer: SessionBuffer
  readonly timers: Timers
  readonly runFork: RunFork
  /** Subscribes again at the cursor's position. */
  readonly goBack: () => void
}

interface SuspectGap extends Gap {
  /** The furthest mark-delete position that the reader's own acknowledgements can explain. */
  readonly markLimit: EntryId
  /**
   * Whether the application had taken all messages up to `markLimit`. The broker then skips transaction markers by
   * itself.
   */
  readonly wasTaken: boolean
}

/**
 * The most resubscribes per skip. A broker removes a reader's old subscription after a short delay, so a quick
 * resubscribe may find it again.
 */
const maxReturns = 3
/** A broker checks for expired messages at most once a minute. The same gap after that long may be a second skip. */
const recheckMillis = 30_000

const nameOf = (previous: EntryId, entry: EntryId): string => `${keyOf(previous)} ${keyOf(entry)}`

export class SkipWatch {
  private readonly deps: Deps
  /**
   * The last entry that arrived, or the mark-delete position at the subscribe. Undefined if the broker reports none.
   */
  private previous: EntryId | undefined
  /** The first gap found since the pending GET_LAST_MESSAGE_ID request was sent. */
  private next: SuspectGap | undefined
  /** The last gap for which the reader resubscribed. */
  private checked: { readonly gap: string; readonly at: number } | undefined
  /** The wrongly advanced mark-delete position, and how many resubscribes have found it unchanged. */
  private leaving: { readonly mark: EntryId; returns: number } | undefined
  private hasOwnGaps = false

  constructor(deps: Deps) {
    this.deps = deps
  }

  /**
   * Returns false if the subscription still has the wrongly advanced mark-delete position, and another subscribe may
   * help.
   */
  onSubscribed(mark: EntryId | undefined, from: EntryId | undefined): boolean {
    // The broker moved the mark-delete position during the subscribe. After a trim that position would name no entry.
    if (mark !== undefined && from !== undefined && !isEnd(from) && isEntry(mark) && !isBefore(mark, from)) {
      this.leaving ??= { mark, returns: 0 }
    }
    const { leaving } = this
    if (leaving !== undefined && mark !== undefined && !isBefore(mark, leaving.mark)) {
      if (comparePositions(mark, leaving.mark) === 0 && ++leaving.returns < maxReturns) return false
      this.deps.runFork(Effect.logWarning(
        `${this.deps.topic}: the broker has deleted messages that the reader may not have read; raise the retention`
      ))
    }
    // After an operator's reset the mark-delete position is further back than the reader, whose acknowledgements move it on.
    const start = mark !== undefined && from !== undefined && !isEnd(from) && isBefore(mark, before(from))
      ? before(from)
      : mark
    this.previous = start && { ledgerId: start.ledgerId, entryId: BigInt.asIntN(64, start.entryId) }
    this.next = this.leaving = undefined
    return true
  }

  /** Checks an entry for a gap. Call it before `Cursor.onArrived`. */
  onArrived(entry: EntryId): void {
    const { previous } = this
    if (previous === undefined) return
    const isNext = entry.ledgerId === previous.ledgerId && entry.entryId === previous.entryId + 1n
    // Compacted messages may be before the mark-delete position.
    if (!isNext && !isBefore(previous, entry)) return
    this.previous = entry
    if (isNext || this.isOwnGap(previous, entry)) return
    const { cursor } = this.deps
    const suspect = { before: cursor.furthest, first: entry, markLimit: previous, wasTaken: cursor.hasTaken(previous) }
    if (cursor.gap === undefined) this.ask(suspect)
    else this.next ??= suspect
  }

  /** Detects a skip to the end: the mark-delete position is at the last message, which has not arrived. */
  onAnswer({ last, mark }: Last): void {
    const { previous } = this
    if (previous === undefined || mark === undefined || this.deps.cursor.gap !== undefined) return
    // A wholly trimmed topic has no last message, but the mark-delete position shows where it ended.
    const end = isEntry(last) ? last : mark
    if (isEntry(end) && isBefore(previous, end) && !isBefore(mark, end) && !this.isOwnGap(previous, end)) {
      this.goBack(previous, end, mark)
    }
  }

  private isOwnGap(previous: EntryId, entry: EntryId): boolean {
    const { checked } = this
    if (checked?.gap === nameOf(previous, entry) && this.deps.timers.now - checked.at < recheckMillis) {
      return this.hasOwnGaps = true
    }
    return this.hasOwnGaps && this.deps.cursor.hasTaken(previous)
  }

  private ask(suspect: SuspectGap): void {
    const { buffer, cursor, subscription, timers } = this.deps
    const { connection } = subscription
    cursor.gap = suspect
    if (connection === undefined) return
    const decide = (mark: EntryId | undefined) => {
      if (cursor.gap !== suspect || subscription.connection !== connection) return
      const isSkipped = mark === undefined
        ? !this.hasOwnGaps
        // Without a backlog, the mark-delete position moves to the start of the next ledger by itself.
        : isBefore(suspect.markLimit, mark) && (isEntry(mark) || !suspect.wasTaken)
      if (isSkipped) return this.goBack(suspect.markLimit, suspect.first, mark)
      const { next } = this
      cursor.gap = this.next = undefined
      if (next !== undefined) this.ask(next)
      buffer.onReadEnd()
    }
    // Yield until the rest of this socket read is processed, so that one request covers all its gaps.
    const asked = Effect.andThen(Effect.yieldNow, () => {
      if (cursor.gap === suspect) this.next = undefined
      return subscription.last(connection)
    })
    timers.runUntilStopped(
      Effect.match(asked, { onSuccess: ({ mark }) => decide(mark), onFailure: () => decide(undefined) })
    )
  }

  private goBack(previous: EntryId, entry: EntryId, mark: EntryId | undefined): void {
    this.checked = { gap: nameOf(previous, entry), at: this.deps.timers.now }
    this.leaving = mark && { mark, returns: 0 }
    this.deps.goBack()
  }
}
