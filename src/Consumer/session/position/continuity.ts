/**
 * Decides whether a session's message ids are still valid after a reconnect. Mutable, one per session, without an
 * Effect runtime.
 *
 * A session remembers its position, its acknowledgements and the application's messages by id. These ids are valid only
 * for the same topic and the same cursor, and a broker identifies neither. So after each subscribe the session first
 * requests the last message id and the mark-delete position ("mark"). This file judges the answer, and `subscribing.ts`
 * acts on the verdict. docs/invariants.md has the table.
 */
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { before, comparePositions, type EntryId, isEntry } from "../../../MessageId.ts"
import { isBefore, isEnd } from "../../../MessageId/entryOrder.ts"

export type Verdict =
  | "same"
  /**
   * Someone else may have reset the subscription. The client can't tell a topic unload from a reset that doesn't move the
   * mark-delete position back.
   */
  | "maybeReset"
  /** The mark-delete position has moved back: the subscription was reset, or the broker has lost confirmed acknowledgements. */
  | "reset"
  /** The broker may have deleted the entries at which a non-durable session wanted to resume. */
  | "trimmed"
  /** The topic lacks entries that it had, so it is another topic of the same name, and remembered ids name other messages. */
  | "otherTopic"

/** What is known after a successful subscribe. */
export interface Subscribed {
  /** The last message id and the mark-delete position. Undefined when the broker could not answer. */
  readonly answer: Last | undefined
  /** The entry that a non-durable session asked to begin with. */
  readonly from: EntryId | undefined
  /** Whether the broker reports the compacted topic's last message, which may be earlier than the real one. */
  readonly isLastCompacted: boolean
  /** The address of the broker. */
  readonly broker: string
}

const later = (a: EntryId | undefined, b: EntryId): EntryId => a === undefined || isBefore(a, b) ? b : a

/**
 * Whether the start position `from` lies inside a later ledger than the topic's end. That happens with a message id of
 * another cluster.
 */
const startsBeyond = (end: EntryId, from: EntryId | undefined): boolean =>
  from !== undefined && !isEnd(from) && from.entryId > 0n && !isEnd(end) && end.ledgerId < from.ledgerId

export class Continuity {
  private readonly durable: boolean
  private readonly isReader: boolean
  private readonly lastIdLags: boolean
  /** The furthest entry that the topic is known to have had. */
  private reach: EntryId | undefined
  /**
   * The last known mark-delete position. A durable session advances it with confirmed acknowledgements, so it is a lower
   * bound. A non-durable session sets it at each subscribe.
   */
  private mark: EntryId | undefined
  /**
   * The broker that has closed the consumer, if one has. Resubscribing on the same broker hints at a subscription reset,
   * which closes consumers without moving the topic.
   */
  private closedOn: string | undefined
  /**
   * Set when a non-durable session starts in a later ledger than the topic's last entry. An entry that arrives from
   * between the two proves that the start position belongs to another topic.
   */
  private unreached: { readonly end: EntryId; readonly ledgerId: bigint } | undefined
  /** The verdict for the next subscribe, if an entry or a late answer has disproved that of the last one. */
  private correction: "otherTopic" | "reset" | undefined
  /** Judges a late answer by what was known before the subscribe that got none. */
  private judgeLate: ((answer: Last) => Verdict) | undefined

  constructor(
    { durable, isReader, lastIdLags = false }: { durable: boolean; isReader: boolean; lastIdLags?: boolean }
  ) {
    this.durable = durable
    this.isReader = isReader
    this.lastIdLags = lastIdLags
  }

  /** Forgets the known positions, because the session itself seeks or switches clusters. */
  forget(): void {
    this.reach = this.mark = undefined
    this.closedOn =
      this.unreached =
      this.correction =
      this.judgeLate =
        undefined
  }

  get knownMark(): EntryId | undefined {
    return this.mark
  }

  get remembersIds(): boolean {
    return this.reach !== undefined || this.mark !== undefined
  }

  /** Whether the session uses ids from before a subscribe, and no answer has confirmed them. */
  get isInDoubt(): boolean {
    return this.judgeLate !== undefined
  }

  /** Whether a late answer shows that the remembered ids are invalid. The session must then subscribe again. */
  overrules(answer: Last): boolean {
    const verdict = this.judgeLate?.(answer)
    this.judgeLate = undefined
    if (verdict === "otherTopic" || verdict === "reset") this.correction = verdict
    return this.correction !== undefined
  }

  /** Whether the topic is known to have reached this entry. */
  hasReached(entry: EntryId): boolean {
    return this.reach !== undefined && !isBefore(this.reach, entry)
  }

  /**
   * Whether the subscription has moved back to where a new one begins: before a ledger's first entry. One that has only lost
   * acknowledgements seldom stands there. Ask before `onSubscribed`.
   */
  isBackAtStart({ last, mark }: Last): boolean {
    return mark !== undefined && this.mark !== undefined && isEntry(last) && !isEntry(mark) && isBefore(mark, this.mark)
  }

  onReached(entry: EntryId | undefined): void {
    if (entry !== undefined && isEntry(entry)) this.reach = later(this.reach, entry)
  }

  onAnswer({ last, mark }: Last): void {
    this.onReached(last)
    if (mark === undefined) return
    if (this.durable) this.mark = later(this.mark, mark)
    // An empty topic has no last message, but its mark-delete position shows which ledger it has reached.
    if (!isEntry(last) && !isEntry(mark) && !isEnd(mark)) this.reach = later(this.reach, mark)
  }

  /**
   * Whether an arrived entry proves that the session's start position belongs to another topic, such as one on another
   * cluster.
   */
  contradicts(entry: EntryId): boolean {
    const { unreached } = this
    if (unreached === undefined || entry.ledgerId >= unreached.ledgerId || !isBefore(unreached.end, entry)) return false
    this.correction = "otherTopic"
    return true
  }

  /**
   * Advances the known mark-delete position by confirmed acknowledgements. Only consecutive entries count, so the real
   * position may be further.
   */
  onConfirmed(upTo: EntryId | undefined, entries: ReadonlyArray<EntryId>): void {
    const mark = upTo === undefined ? this.mark : later(this.mark, upTo)
    if (!this.durable || mark === undefined) return
    let next = BigInt.asIntN(64, mark.entryId) + 1n
    for (const { entryId, ledgerId } of entries) if (entryId === next && ledgerId === mark.ledgerId) next++
    this.mark = { ledgerId: mark.ledgerId, entryId: next - 1n }
  }

  onClosed(broker: string): void {
    this.closedOn = broker
  }

  /**
   * Decides after a subscribe whether the remembered message ids are still valid, and keeps the broker's positions for the
   * next comparison.
   */
  onSubscribed(subscribed: Subscribed): Verdict {
    const { answer, from } = subscribed
    if (answer !== undefined) this.overrules(answer)
    else if (this.remembersIds || (from !== undefined && !isEnd(from))) {
      const earlier = Object.assign(new Continuity({ durable: this.durable, isReader: this.isReader }), this)
      this.judgeLate ??= (late) => earlier.judge({ ...subscribed, answer: late })
    }
    const verdict = this.correction ?? this.judge(subscribed)
    this.closedOn = this.correction = undefined
    this.mark = answer?.mark
    if (answer !== undefined) this.onAnswer(answer)
    const end = answer?.mark && later(answer.last, answer.mark)
    if (end !== undefined && from !== undefined && !isEnd(from) && end.ledgerId < from.ledgerId) {
      this.unreached = { end, ledgerId: from.ledgerId }
    }
    return verdict
  }

  private judge(subscribed: Subscribed): Verdict {
    const { answer, broker, from } = subscribed
    const known = this.mark
    if (answer?.mark === undefined) return this.durable ? "maybeReset" : known === undefined ? "same" : "trimmed"
    const { last, mark } = answer
    // A trimmed topic has no last message, but the mark-delete position shows where it ends.
    const end = later(last, mark)
    const endsEarly = !this.lastIdLags && this.reach !== undefined && !isEnd(end) && isBefore(end, this.reach)
    if ((endsEarly && !this.mayHideEnd(last, mark, subscribed)) || this.lacksPosition(mark, from)) return "otherTopic"
    if (known === undefined && startsBeyond(end, from)) return "otherTopic"
    if (this.durable) {
      if (known !== undefined && isEntry(known) && isBefore(mark, known)) return "reset"
      return endsEarly || this.closedOn === broker ? "maybeReset" : "same"
    }
    return known !== undefined && from !== undefined && isBefore(later(known, before(from)), mark) ? "trimmed" : "same"
  }

  /** Whether compaction, termination or a reset can explain why the topic seems to end before an entry that it had. */
  private mayHideEnd(last: EntryId, mark: EntryId, { from, isLastCompacted }: Subscribed): boolean {
    // Compaction may have removed the topic's last messages. It is still the same topic if the mark-delete position has not
    // moved back.
    const position = this.durable ? this.mark : from && !isEnd(from) ? before(from) : undefined
    if (isLastCompacted && (position === undefined || !isBefore(mark, position))) return true
    // A terminated topic may name no last message although it has some. Then the subscription is where it was.
    const stayed = position ?? this.mark
    if (
      !isEntry(last) && stayed !== undefined &&
      (isEntry(mark) ? !isBefore(mark, stayed) : comparePositions(mark, stayed) === 0)
    ) {
      return true
    }
    // At the end of such a topic, the broker first names the start of the empty ledger, and after a resubscribe the entry before it.
    if (!this.durable && !isEntry(last) && isEntry(mark) && !isEntry(this.reach!)) return true
    // After a reset to earliest on a topic whose messages are all deleted, the mark-delete position is before the first entry
    // of the last ledger (seen on 4.0.8).
    return !isEntry(last) && mark.ledgerId === this.reach?.ledgerId && (this.durable || this.closedOn !== undefined)
  }

  /** Whether the broker has put a reader into an earlier ledger than the one that it was reading. */
  private lacksPosition(mark: EntryId, from: EntryId | undefined): boolean {
    if (!this.isReader || this.closedOn !== undefined || this.mark === undefined || from === undefined) {
      return false
    }
    return !isEnd(from) && from.entryId > 0n && mark.ledgerId < from.ledgerId && isBefore(mark, this.mark)
  }
}
