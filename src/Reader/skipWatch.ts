/**
 * Detects that the broker has moved a connected reader's cursor forward, as its message expiry check does. The reader
 * then resubscribes for the skipped messages that are still stored.
 *
 * The sign is a gap between two entries, or a last message that never arrives. Topics also have natural gaps: a new
 * ledger, markers, aborted transactions, compaction. So the entries after a gap wait until the broker has reported the
 * mark-delete position ("mark"). A mark beyond the entry before the gap makes the reader resubscribe. A gap that
 * remains after that is natural.
 *
 * A mark at the start of a later ledger is ambiguous. A broker moves it there when the ledger before is acknowledged, whether by the
 * reader, by a trim or by an expiry (Pulsar 5.0.2 does so at once). Only unsent messages can be skipped, so the reader then resubscribes
 * only if the broker may have been behind. A needless resubscribe can lose messages on a topic without retention.
 *
 * Pulsar 5 also skips without moving the mark. If a topic is compacted and wholly trimmed under a compacted read that lags, the read goes on
 * with the next new message. So such a reader resubscribes at a change of ledger if it was behind just there.
 */
import type * as Clock from "effect/Clock"
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import { Component } from "../Consumer/session/component.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Located } from "../Consumer/session/position/readerHooks.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import { before, type EntryId, isEntry, keyOf } from "../MessageId.ts"
import { isBefore, isEnd } from "../MessageId/entryOrder.ts"
import type { Gap, ReaderCursor } from "./readerCursor.ts"

interface Deps {
  readonly session: Pick<ConsumerSession, "inquiry" | "isDrained" | "seeking">
  readonly clock: Clock.Clock
  readonly cursor: ReaderCursor
  readonly readsCompacted: () => boolean
  /** Whether messages of this session are in the receiver queue, or are being decoded. */
  readonly hasQueued: () => boolean
}

/** Whether the broker had unsent messages. It may have had some for a reader with permits, under a rate limit or on a narrow link. */
type Lag = "none" | "possible" | "likely"

interface SuspectGap extends Gap {
  /** The furthest mark-delete position that the reader's own acknowledgements can explain. */
  readonly markLimit: EntryId
}

/**
 * How long a gap in the entry ids counts as natural after a resubscribe has found it again. Later it may be a new skip,
 * because a broker expires messages at most once a minute.
 */
const recheckMillis = 30_000

/** An entry that arrives later than this after its publish time may be part of a backlog. A producer's clock that is ahead hides as much lag. */
const promptMillis = 1000

const nameOf = (previous: EntryId, entry: EntryId): string => `${keyOf(previous)} ${keyOf(entry)}`

export class SkipWatch extends Component<Deps> {
  /**
   * The last entry that arrived, or the mark-delete position at the subscribe. Undefined if that is unknown.
   */
  private previous: EntryId | undefined
  /** The next gap in the entry ids to check: the first that was found while the broker was being asked about an earlier gap. */
  private next: SuspectGap | undefined
  /** The last gap in the entry ids that made the reader resubscribe, and when. */
  private checked: { readonly gap: string; readonly at: number } | undefined
  private hasOwnGaps = false
  /** Whether the broker has lacked permits since `previous` arrived. */
  private wasFull = false
  /** Whether `previous` arrived late, and no answer has named it as the topic's last message since. */
  private wasLate = false
  /** The worst lag at the gaps that await their check. */
  private lag: Lag = "none"
  /** Whether the last resubscribe was only for a doubt at a change of ledger. Healthy topics cause that too, so it draws no warning. */
  private isPrecaution = false
  /** The topic's last message at the latest answer. */
  private last: EntryId | undefined
  /** Whether a gap that awaits its check may hide compacted messages, whatever the mark. */
  private mayHideCompacted = false
  private serverVersion = ""

  /** The last entry that has arrived, if the application has yet to get any message. A resubscribe would drop those. */
  get unreadUpTo(): EntryId | undefined {
    return this.deps.hasQueued() || !this.deps.session.isDrained ? this.previous : undefined
  }

  onLocated({ cursor, from, mark, serverVersion }: Located): void {
    this.serverVersion = serverVersion
    if (cursor === "old") return
    if (cursor === "ahead" && (!this.isPrecaution || isEntry(mark!))) {
      this.warn(
        "reader_missed_messages",
        "the broker has deleted messages that the reader may not have read; raise the retention"
      )
    }
    // After an operator's reset the mark-delete position is behind the reader's start. Expect the next entry at the reader's
    // start, because its acknowledgements move the position there.
    const start = from !== undefined && !isEnd(from) && (mark === undefined || isBefore(mark, before(from)))
      ? before(from)
      : mark
    this.previous = start && { ledgerId: start.ledgerId, entryId: BigInt.asIntN(64, start.entryId) }
    this.next = undefined
    this.wasFull =
      this.wasLate =
      this.isPrecaution =
      this.mayHideCompacted =
        false
  }

  onExhausted(): void {
    this.wasFull = true
  }

  /** Call it after `onArrived`. */
  onEntry(publishTime: number): void {
    this.wasLate = this.deps.clock.currentTimeMillisUnsafe() - publishTime > promptMillis
  }

  private lagAfter(previous: EntryId, wasFull: boolean): Lag {
    const hasTaken = this.deps.cursor.hasTaken(previous)
    // Other brokers leave such a mark so rarely that it is worth a resubscribe whenever messages were unread.
    const mayBePrompt = hasTaken ||
      (this.deps.cursor.furthest !== undefined && BrokerVersion.marksNextLedger(this.serverVersion))
    if (!wasFull && !this.wasLate && mayBePrompt) return "none"
    return hasTaken && !wasFull ? "possible" : "likely"
  }

  /** Checks whether entry ids are missing between the previous entry and this one. Call it before `Cursor.onArrived`. */
  onArrived(entry: EntryId): void {
    const { previous, wasFull } = this
    if (previous === undefined) return
    const isNext = entry.ledgerId === previous.ledgerId && entry.entryId === previous.entryId + 1n
    // An earlier entry than the previous one is no gap: compacted messages may be before the mark-delete position.
    if (!isNext && !isBefore(previous, entry)) return
    this.previous = entry
    this.wasFull = false
    if (isNext) return
    const { deps: { cursor, readsCompacted }, last } = this
    const wasBehind = wasFull || (last !== undefined && isBefore(previous, last) && isBefore(last, entry))
    const mayHideCompacted = wasBehind && entry.ledgerId !== previous.ledgerId && readsCompacted() &&
      BrokerVersion.passesOverCompacted(this.serverVersion)
    if (this.isOwnGap(previous, entry, mayHideCompacted)) return
    this.mayHideCompacted ||= mayHideCompacted
    const lag = this.lagAfter(previous, wasFull)
    if (cursor.gap === undefined || this.lag === "none" || lag === "likely") this.lag = lag
    const suspect = { before: cursor.furthest, first: entry, markLimit: previous }
    if (cursor.gap === undefined) this.ask(suspect)
    else this.next ??= suspect
  }

  /**
   * Detects that the broker has skipped the reader to the topic's end: the mark-delete position is at the last message,
   * which has not arrived.
   */
  onAnswer({ last, mark }: Last): void {
    const { deps: { cursor }, previous } = this
    this.last = last
    if (previous === undefined || mark === undefined || cursor.gap !== undefined) return
    if (isEntry(last) && !isBefore(previous, last)) this.wasLate = false
    // A wholly trimmed topic has no last message, but the mark-delete position shows where it ended.
    const end = isEntry(last) ? last : mark
    if (isEnd(end) || !isBefore(previous, end) || isBefore(mark, end) || this.isOwnGap(previous, end)) return
    if (isEntry(end)) return this.goBack(previous, end, mark, false)
    const lag = this.lagAfter(previous, this.wasFull)
    // Such a topic can't send the unread messages again. A later answer shows the same mark.
    if (lag !== "none" && this.unreadUpTo === undefined) this.goBack(previous, end, mark, lag === "possible")
  }

  private isOwnGap(previous: EntryId, entry: EntryId, needsCheck = false): boolean {
    const { checked } = this
    if (checked?.gap === nameOf(previous, entry) && monotonicMillis(this.deps.clock) - checked.at < recheckMillis) {
      // Every topic has gaps between its ledgers.
      this.hasOwnGaps ||= entry.ledgerId === previous.ledgerId
      return true
    }
    return !needsCheck && this.hasOwnGaps && this.deps.cursor.hasTaken(previous)
  }

  private ask(suspect: SuspectGap): void {
    const { cursor, session } = this.deps
    cursor.gap = suspect
    // One request checks all gaps that were found before it.
    const onAsked = () => {
      if (cursor.gap === suspect) this.next = undefined
    }
    session.inquiry.checkMark(onAsked, (mark) => {
      if (cursor.gap !== suspect) return
      const [{ first, markLimit }, { lag }] = [suspect, this]
      const isAmbiguous = mark !== undefined && !isEntry(mark)
      if (mark === undefined ? !this.hasOwnGaps : isBefore(markLimit, mark) && !(isAmbiguous && lag === "none")) {
        return this.atGap(suspect, () => this.goBack(markLimit, first, mark, isAmbiguous && lag === "possible"))
      }
      if (this.mayHideCompacted) return this.atGap(suspect, () => this.goBack(markLimit, first, undefined, true))
      if (mark === undefined) {
        this.warnOfDoubt(
          "that a gap in the message ids is one of the topic's own",
          "the reader goes on, and misses any messages that have expired there; look in the broker's log"
        )
      }
      const { next } = this
      cursor.gap = this.next = undefined
      if (next !== undefined) this.ask(next)
    })
  }

  /** Acts once the application has reached a gap. A resubscribe drops the queued messages, which the broker may no longer have. */
  private atGap(gap: Gap, act: () => void): void {
    const { cursor, hasQueued } = this.deps
    if (cursor.gap !== gap) return
    if (!hasQueued()) return act()
    cursor.afterProgress = () => this.atGap(gap, act)
  }

  /** Resubscribes the reader before the gap, to get the messages that the broker has skipped. */
  private goBack(previous: EntryId, entry: EntryId, mark: EntryId | undefined, isPrecaution: boolean): void {
    this.isPrecaution = isPrecaution
    this.checked = { gap: nameOf(previous, entry), at: monotonicMillis(this.deps.clock) }
    this.deps.session.seeking.undoSkip(mark)
  }
}
