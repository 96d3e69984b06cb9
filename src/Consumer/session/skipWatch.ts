/**
 * Notices that the broker has moved a connected reader's cursor forward, as its check for expired messages does, and makes the
 * reader go back for the messages that are still stored.
 *
 * The sign is a gap between two entries, or an end of the topic that never comes. Topics have gaps of their own: a new ledger,
 * markers, aborted transactions, compaction. So the entries after a gap wait until the broker has told its mark. A mark beyond the
 * last entry before the gap makes the reader subscribe again. A gap that is still there then is the topic's own.
 */
import * as Effect from "effect/Effect"
import { comparePositions, type EntryId, isEntry, keyOf } from "../../MessageId.ts"
import { isEnd } from "../position.ts"
import type { Last } from "./continuity.ts"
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

interface Doubt extends Gap {
  /** The furthest that the reader's own acknowledgements can have moved the mark. */
  readonly markLimit: EntryId
  /** Whether the application had taken everything up to there. The broker then moves the mark over markers by itself. */
  readonly wasTaken: boolean
}

/** A broker removes a reader's old subscription a moment after the reader has left, so a quick return may find it again. */
const maxReturns = 3
/** A broker checks for expired messages at most once a minute. The same gap after that long may be a second skip. */
const recheckMillis = 30_000

const isBefore = (a: EntryId, b: EntryId): boolean => comparePositions(a, b) < 0

const nameOf = (previous: EntryId, entry: EntryId): string => `${keyOf(previous)} ${keyOf(entry)}`

export class SkipWatch {
  private readonly deps: Deps
  /** The last entry that came, or the mark at the subscribe. Undefined when the broker tells no mark. */
  private previous: EntryId | undefined
  /** The first gap since the question that is under way. */
  private next: Doubt | undefined
  /** The gap for which the reader went back last. */
  private checked: { readonly gap: string; readonly at: number } | undefined
  /** The mark that the reader is getting away from. */
  private leaving: { readonly mark: EntryId; returns: number } | undefined
  private hasOwnGaps = false

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** False when the subscription still has the mark that the reader went back from, and another subscribe may help. */
  onSubscribed(mark: EntryId | undefined, from: EntryId | undefined): boolean {
    // The broker has moved the mark between the subscribe and its answer. After a trim the mark would name no entry.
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
    this.previous = mark && { ledgerId: mark.ledgerId, entryId: BigInt.asIntN(64, mark.entryId) }
    this.next = this.leaving = undefined
    return true
  }

  /** Call it before the cursor hears of the entry. */
  onArrived(entry: EntryId): void {
    const { previous } = this
    if (previous === undefined) return
    const isNext = entry.ledgerId === previous.ledgerId && entry.entryId === previous.entryId + 1n
    // Compacted messages may lie before the mark.
    if (!isNext && !isBefore(previous, entry)) return
    this.previous = entry
    if (isNext || this.isOwnGap(previous, entry)) return
    const { cursor } = this.deps
    const doubt = { before: cursor.furthest, first: entry, markLimit: previous, wasTaken: cursor.hasTaken(previous) }
    if (cursor.gap === undefined) this.ask(doubt)
    else this.next ??= doubt
  }

  /** An answer of the broker shows a skipped end: the mark is at the last message, and that has not come. */
  onAnswer({ last, mark }: Last): void {
    const { previous } = this
    if (previous === undefined || mark === undefined || this.deps.cursor.gap !== undefined) return
    if (isBefore(previous, last) && !isBefore(mark, last) && !this.isOwnGap(previous, last)) {
      this.goBack(previous, last, mark)
    }
  }

  private isOwnGap(previous: EntryId, entry: EntryId): boolean {
    const { checked } = this
    if (checked?.gap === nameOf(previous, entry) && this.deps.timers.now - checked.at < recheckMillis) {
      return this.hasOwnGaps = true
    }
    return this.hasOwnGaps && this.deps.cursor.hasTaken(previous)
  }

  private ask(doubt: Doubt): void {
    const { buffer, cursor, subscription, timers } = this.deps
    const { connection } = subscription
    cursor.gap = doubt
    if (connection === undefined) return
    const decide = (mark: EntryId | undefined) => {
      if (cursor.gap !== doubt || subscription.connection !== connection) return
      const isSkipped = mark === undefined
        ? !this.hasOwnGaps
        // A mark without a backlog moves to the start of the next ledger.
        : isBefore(doubt.markLimit, mark) && (isEntry(mark) || !doubt.wasTaken)
      if (isSkipped) return this.goBack(doubt.markLimit, doubt.first, mark)
      const { next } = this
      cursor.gap = this.next = undefined
      if (next !== undefined) this.ask(next)
      buffer.onReadEnd()
    }
    // The yield lets the rest of this read arrive first, so that one question covers all its gaps.
    const asked = Effect.andThen(Effect.yieldNow, () => {
      if (cursor.gap === doubt) this.next = undefined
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
