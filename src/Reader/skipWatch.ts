/**
 * Detects that the broker has moved a reader's cursor forward, as its message expiry check and a trim do. The reader resubscribes for
 * the skipped messages that are still stored, and reports the others.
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
 * No trim moves the mark of a compacted read, so a temporary subscription shows it instead. On Pulsar 5 a lagging read even passes over the
 * compacted topic after a trim, until it resubscribes.
 *
 * A loss is certain only if the start has named a lost message, or the broker has once named one as the topic's last. Other entries may have
 * been markers. A question without an answer clears no suspicion, so the reader then warns.
 */
import type * as Clock from "effect/Clock"
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import { ifAtId, type PublishTime, type TopicPosition } from "../Consumer/position.ts"
import { Component } from "../Consumer/session/component.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Located } from "../Consumer/session/position/readerHooks.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import { before, compareEntries, type EntryId, isEntry, keyOf } from "../MessageId.ts"
import { isBefore, isEnd } from "../MessageId/entryOrder.ts"
import type { Gap, ReaderCursor } from "./readerCursor.ts"

/** Messages that the broker has deleted, or may have. */
export interface Loss {
  /** The reader gets the messages up to this entry first. */
  readonly after: EntryId
  /** The position after which the reader goes on, if that is known. */
  readonly upTo?: EntryId
  readonly text: string
  readonly isCertain: boolean
}

interface Deps {
  readonly session: Pick<ConsumerSession, "flow" | "inquiry" | "seeking">
  readonly clock: Clock.Clock
  readonly cursor: ReaderCursor
  readonly readsCompacted: () => boolean
  readonly onMissed: (loss: Loss) => void
}

/** How much speaks for skipped messages at a gap, in rising order. */
const Doubt = {
  /** The broker had nothing unsent. */
  none: 0,
  /** It may have had unsent messages, under a rate limit or on a narrow link. Healthy topics cause that too. */
  slight: 1,
  /** It had unsent messages, lacked permits or a connection, or has not said where the reader began. */
  strong: 2
} as const
type Doubt = typeof Doubt[keyof typeof Doubt]

interface Suspect extends Gap {
  /** The entry before the gap, which is the furthest mark that the reader's own acknowledgements can explain. */
  readonly previous: EntryId
  readonly doubt: Doubt
  /** Whether a trim may have caused the gap, whatever the mark. */
  readonly mayHideTrim: boolean
}

/** One answer decides about several gaps, so the first one stands for the later ones too. */
const joined = (first: Suspect, later: Suspect | undefined): Suspect => ({
  ...first,
  doubt: later !== undefined && later.doubt > first.doubt ? later.doubt : first.doubt,
  mayHideTrim: first.mayHideTrim || later?.mayHideTrim === true
})

/**
 * How long a gap in the entry ids counts as natural after a resubscribe has found it again. Later it may be a new skip,
 * because a broker expires messages at most once a minute.
 */
const recheckMillis = 30_000

/** An entry that arrives later than this after its publish time may be part of a backlog. A producer's clock that is ahead hides as much lag. */
const promptMillis = 1000

/** A reader that the broker has closed is back sooner after a healthy unload. In a longer time, messages may come and be deleted. */
const longAbsenceMillis = 5000

const deletedStart =
  "the broker has deleted the entry at the reader's start, and with it any unread messages after it; " +
  "raise the retention"

/** Whether a subscribe has put the cursor past the entry that it asked to begin with, or at the start of a later ledger. */
const isPastStart = (from: EntryId | undefined, mark: EntryId | undefined): boolean =>
  from !== undefined && mark !== undefined && !isEnd(from) && isBefore(before(from), mark)

const nameOf = (previous: EntryId, entry: EntryId): string => `${keyOf(previous)} ${keyOf(entry)}`

export class SkipWatch extends Component<Deps> {
  /** The last entry that arrived, or the mark at the subscribe. Undefined if that is unknown. */
  previous: EntryId | undefined
  /** What a gap after `previous` would mean, by the time of its arrival and the permits since. */
  private lag: Doubt = Doubt.none
  /** The first and the latest of the messages that the broker has named as the last one before they arrived. */
  private named: ReadonlyArray<EntryId> = []
  /** The gap that is being checked, or for which the reader resubscribes. */
  private suspect: Suspect | undefined
  /** The gaps that were found while the broker was being asked about `suspect`. */
  private next: Suspect | undefined
  /** The last gap in the entry ids that made the reader resubscribe, and when. */
  private checked: { readonly gap: string; readonly at: number } | undefined
  private hasOwnGaps = false
  /** The trim up to which the compacted topic is known to stand in for the deleted entries. */
  private compactedUpTo: EntryId | undefined
  private serverVersion = ""
  /** When the broker closed the reader, until it has subscribed again. */
  private closedAt: number | undefined
  /** The id at which the reader has started, or to which a seek has moved it. */
  private start = ifAtId(this.settings.start)

  /** The entry up to which nothing is missing. */
  private get reached(): EntryId | undefined {
    return this.suspect?.previous ?? this.previous
  }

  onMoved(to: TopicPosition | PublishTime | undefined): void {
    this.start = ifAtId(to)
    this.previous = this.suspect = this.compactedUpTo = undefined
    this.named = []
  }

  /** Whether a compacted read that has subscribed at `from` may have lost messages to a trim. */
  suspectsTrim(from: EntryId, { last, mark = last }: Last): boolean {
    const { deps: { readsCompacted }, named, reached, suspect } = this
    const isPassed = reached === undefined ? isPastStart(from, mark) : isBefore(reached, mark)
    return readsCompacted() &&
      (suspect !== undefined || isPassed || (!isEntry(last) && (named.length > 0 || !isEnd(from))))
  }

  onLocated(located: Located): void {
    const { cursor, from, last, mark, trim, verdict } = located
    this.serverVersion = located.serverVersion
    if (monotonicMillis(this.deps.clock) - (this.closedAt ?? Infinity) > longAbsenceMillis) this.onUnableToReceive()
    this.closedAt = undefined
    if (cursor === "old") return
    if (last === undefined || trim === "unknown") this.judgeUnanswered(trim === "unknown" ? mark : undefined)
    else if (trim?.isCompacted === true) this.compactedUpTo = trim.mark
    else {
      const isPassed = cursor === "ahead" || verdict === "trimmed" || this.reached === undefined
      const passed = this.deps.readsCompacted() ? trim?.mark : isPassed ? mark : undefined
      if (passed !== undefined) this.judgeLoss(last, passed, cursor === "ahead" || isPastStart(from, passed))
    }
    // After an operator's reset the mark-delete position is behind the reader's start. Expect the next entry at the reader's
    // start, because its acknowledgements move the position there.
    const start = from !== undefined && !isEnd(from) && (mark === undefined || isBefore(mark, before(from)))
      ? before(from)
      : mark
    this.previous = start && { ledgerId: start.ledgerId, entryId: BigInt.asIntN(64, start.entryId) }
    this.suspect = this.next = undefined
    this.lag = last === undefined ? Doubt.strong : Doubt.none
    if (last !== undefined && !isEntry(last)) this.named = []
    this.note(last)
  }

  /** Warns if the broker has not answered a suspicion. `mark` is where it has put a compacted read whose trim is unknown. */
  private judgeUnanswered(mark: EntryId | undefined): void {
    const { deps: { onMissed }, reached = mark, suspect } = this
    // Without a suspect or a mark, the gap is still to come.
    if (reached === undefined || (suspect === undefined ? mark === undefined : suspect.doubt === Doubt.none)) return
    const text = "the broker may have deleted messages that the reader has not read, and didn't answer when asked"
    onMissed({ after: reached, text, isCertain: false })
  }

  /** Reports a loss if a new cursor begins at `mark`, which is later than the reader has asked for. */
  private judgeLoss(last: EntryId, mark: EntryId, isAhead: boolean): void {
    const { deps: { onMissed, readsCompacted }, reached } = this
    // An older broker may have named a marker, or a deleted message, as the last one.
    const namesMessages = BrokerVersion.hidesMarkers(this.serverVersion)
    if (reached === undefined) {
      const { start } = this
      // Compaction may have removed the start's message, because a later one has its key.
      const isCertain = start?.hasMessage === true && isPastStart(start.from, mark) && namesMessages &&
        !readsCompacted()
      return isAhead ? onMissed({ after: mark, upTo: mark, text: deletedStart, isCertain }) : undefined
    }
    if (!isBefore(reached, mark)) return
    const lost = this.namedBetween(reached, mark)
    // Compaction may have removed the messages, because later ones have the same keys.
    const mayBeCompacted = readsCompacted() && isEntry(last)
    if (lost !== undefined && !mayBeCompacted && namesMessages) {
      const text = `the broker has deleted messages before the reader got them, up to ${keyOf(lost)} at least`
      return onMissed({ after: reached, upTo: mark, text: `${text}; raise the retention`, isCertain: true })
    }
    // At a ledger's start no entry has arrived, so none is unread.
    const doubt = this.suspect?.doubt ?? (isEntry(reached) ? this.doubtAfter(reached, mark) : this.lag)
    if (lost === undefined && !isEntry(mark) && doubt !== Doubt.strong) return
    const text = "the broker has deleted messages that the reader may not have read; raise the retention"
    onMissed({ after: reached, upTo: mark, text, isCertain: false })
  }

  private note(last: EntryId | undefined): void {
    const { reached } = this
    const due = [...this.named, ...last !== undefined && isEntry(last) ? [last] : []]
    this.named = due.filter((it) => reached !== undefined && isBefore(reached, it))
      .filter((_, i, { length }) => i === 0 || i === length - 1)
  }

  /** The last named message after one entry, and up to another. */
  private namedBetween(previous: EntryId, end: EntryId): EntryId | undefined {
    return this.named.findLast((it) => isBefore(previous, it) && !isBefore(end, it))
  }

  /** Call it when the broker can't send, for want of permits or a connection. */
  onUnableToReceive(): void {
    this.lag = Doubt.strong
  }

  onClosedByBroker(): void {
    this.closedAt ??= monotonicMillis(this.deps.clock)
  }

  /** Call it after `onArrived`. */
  onEntry(publishTime: number): void {
    if (this.lag === Doubt.none && this.deps.clock.currentTimeMillisUnsafe() - publishTime > promptMillis) {
      this.lag = Doubt.slight
    }
  }

  /** Judges the gap after `previous`, whose last possible entry is `end`. */
  private doubtAfter(previous: EntryId, end: EntryId): Doubt {
    const { deps: { cursor }, lag } = this
    if (this.namedBetween(previous, end) !== undefined) return Doubt.strong
    if (cursor.hasTaken(previous)) return lag
    // Other brokers leave such a mark so rarely that it is worth a resubscribe whenever messages were unread.
    const mayBePrompt = cursor.furthest !== undefined && BrokerVersion.marksNextLedger(this.serverVersion)
    return lag === Doubt.none && mayBePrompt ? Doubt.none : Doubt.strong
  }

  /** Checks whether entry ids are missing between the previous entry and this one. Call it before `Cursor.onArrived`. */
  onArrived(entry: EntryId): void {
    const { previous } = this
    // The broker has not said where the reader began.
    if (previous === undefined) return void (this.previous = entry)
    const isNext = entry.ledgerId === previous.ledgerId && entry.entryId === previous.entryId + 1n
    // An earlier entry than the previous one is no gap: compacted messages may be before the mark-delete position.
    if (!isNext && !isBefore(previous, entry)) return
    if (!isNext) this.onGap(previous, entry)
    this.previous = entry
    this.lag = Doubt.none
  }

  /**
   * Forgets the gap before an entry that is earlier than the reader's start time. That entry is acknowledged at once, which would move
   * the mark over the gap, and make it a new gap at each resubscribe.
   */
  onTooEarly(entry: EntryId): void {
    const endsHere = (gap: Gap | undefined) => gap !== undefined && compareEntries(gap.first, entry) === 0
    if (endsHere(this.next)) this.next = undefined
    else if (endsHere(this.deps.cursor.gap) && this.next === undefined) this.deps.cursor.gap = this.suspect = undefined
  }

  private onGap(previous: EntryId, first: EntryId): void {
    const { cursor, readsCompacted } = this.deps
    // Permits don't show that the reader was up to date, because a busy broker is slow to use them.
    const hadBacklog = this.named.some((it) => isBefore(previous, it))
    const isFromCompacted = this.compactedUpTo !== undefined && !isBefore(this.compactedUpTo, first)
    const mayHideTrim = readsCompacted() && first.ledgerId !== previous.ledgerId && !isFromCompacted &&
      (hadBacklog || this.lag !== Doubt.none)
    if (this.isOwnGap(previous, first, mayHideTrim)) return
    const doubt = mayHideTrim && hadBacklog ? Doubt.strong : this.doubtAfter(previous, before(first))
    const gap = { before: cursor.furthest, first, previous, doubt, mayHideTrim }
    if (this.suspect === undefined) this.ask(gap)
    else this.next = this.next === undefined ? gap : joined(this.next, gap)
  }

  /**
   * Detects that the broker has skipped the reader to the topic's end: the mark-delete position is at the last message,
   * which has not arrived.
   */
  onAnswer({ last, mark }: Last): void {
    const { deps: { cursor, readsCompacted, session }, previous } = this
    this.note(last)
    if (previous === undefined || mark === undefined || this.suspect !== undefined) return
    if (isEntry(last) && !isBefore(previous, last) && !session.flow.permits.isExhausted) this.lag = Doubt.none
    // A wholly trimmed topic has no last message, but the mark-delete position shows where it ended.
    const vanished = !isEntry(last) && readsCompacted() ? this.named.at(-1) : undefined
    const end = isEntry(last) ? last : vanished ?? mark
    const isPassed = vanished !== undefined || !isBefore(mark, end)
    if (isEnd(end) || !isBefore(previous, end) || !isPassed || this.isOwnGap(previous, end)) return
    const doubt = this.doubtAfter(previous, end)
    if (doubt === Doubt.none && !isEntry(end)) return
    this.goBack(
      { before: cursor.furthest, first: end, previous, doubt, mayHideTrim: false },
      vanished ? undefined : mark
    )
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

  private ask(gap: Suspect): void {
    const { cursor, session } = this.deps
    cursor.gap = this.suspect = gap
    // One request checks all gaps that were found before it.
    const onAsked = () => {
      if (cursor.gap !== gap) return false
      this.suspect = joined(gap, this.next)
      this.next = undefined
      return this.suspect.mayHideTrim ? gap.previous : undefined
    }
    session.inquiry.checkMark(onAsked, (mark, trimMark) => {
      if (cursor.gap !== gap) return
      const suspect = this.suspect!
      const isPassed = mark === undefined
        ? !this.hasOwnGaps
        : isBefore(gap.previous, mark) && (isEntry(mark) || suspect.doubt !== Doubt.none)
      if (isPassed) return this.goBack(suspect, mark)
      // A trim beyond the gap doesn't show that its entries came from the compacted topic, because the broker may have trimmed on.
      const isTrimmed = trimMark === undefined || isBefore(gap.previous, trimMark)
      if (suspect.mayHideTrim && isTrimmed) return this.goBack(suspect, undefined)
      if (mark === undefined) {
        this.warnOfDoubt(
          "that a gap in the message ids is one of the topic's own",
          "the reader goes on, and misses any messages that have expired there; look in the broker's log"
        )
      }
      const { next } = this
      cursor.gap = this.suspect = this.next = undefined
      if (next !== undefined) this.ask(next)
    })
  }

  /** Resubscribes the reader before the gap, to get the messages that the broker has skipped. */
  private goBack(suspect: Suspect, mark: EntryId | undefined): void {
    this.suspect = suspect
    this.checked = { gap: nameOf(suspect.previous, suspect.first), at: monotonicMillis(this.deps.clock) }
    this.deps.session.seeking.undoSkip(mark)
  }
}
