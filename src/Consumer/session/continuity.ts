/**
 * The rule for what a session may keep over a reconnect. Mutable, one a session, without an Effect runtime.
 *
 * A session remembers ids: its position, its acknowledgements, the messages in the application's hands. They are true only for the
 * same topic and the same cursor, and a broker names neither. So after each subscribe, before anything is acknowledged or
 * delivered, the session asks for the topic's last message and the subscription's mark. This file judges the answer, and
 * `session.ts` forgets what the verdict says. docs/architecture.md has the table.
 */
import { before, comparePositions, type EntryId, isEntry, type MessageId } from "../../MessageId.ts"
import { isEnd } from "../position.ts"

/** The last message of a topic, and the last entry up to which the subscription has acknowledged everything. */
export interface Last {
  readonly last: MessageId
  readonly mark: EntryId | undefined
}

export type Verdict =
  | "same"
  /** The subscription may have been reset. A reset that doesn't move the mark back looks like an unload on one broker. */
  | "maybeReset"
  /** The broker has lost acknowledgements that it had confirmed. */
  | "reset"
  /** The broker may no longer store the entries at which a non-durable session wanted to go on. */
  | "trimmed"
  /** The topic lacks entries that it had, so ids mean other messages now. */
  | "otherTopic"

/** A subscribe that has succeeded. */
export interface Subscribed {
  /** Undefined when the broker could not answer. */
  readonly answer: Last | undefined
  /** The entry that a non-durable session asked to begin with. */
  readonly from: EntryId | undefined
  /** Whether the broker names the last message of the compacted topic. */
  readonly isLastCompacted: boolean
  /** The address of the broker. */
  readonly broker: string
}

const isBefore = (a: EntryId, b: EntryId): boolean => comparePositions(a, b) < 0
const later = (a: EntryId | undefined, b: EntryId): EntryId => a === undefined || isBefore(a, b) ? b : a

export class Continuity {
  private readonly durable: boolean
  private readonly isReader: boolean
  /** The furthest entry that the topic is known to have had. */
  private reach: EntryId | undefined
  /** A durable subscription's mark is here or further. Of a non-durable one this is the mark at its last subscribe. */
  private mark: EntryId | undefined
  /** The broker that has closed the consumer. A reset does that, and leaves the topic where it is. */
  private closedOn: string | undefined

  constructor({ durable, isReader }: { readonly durable: boolean; readonly isReader: boolean }) {
    this.durable = durable
    this.isReader = isReader
  }

  /** The session itself goes to another position or cluster. */
  forget(): void {
    this.reach = this.mark = this.closedOn = undefined
  }

  onReached(entry: EntryId | undefined): void {
    if (entry !== undefined && isEntry(entry)) this.reach = later(this.reach, entry)
  }

  onAnswer({ last, mark }: Last): void {
    this.onReached(last)
    if (this.durable && mark !== undefined) this.mark = later(this.mark, mark)
  }

  /** The broker has confirmed these acknowledgements. Only entries in their order count, so the real mark may be further. */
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

  /** Judges a new subscription, and remembers its position for the next one. */
  onSubscribed(subscribed: Subscribed): Verdict {
    const verdict = this.judge(subscribed)
    this.closedOn = undefined
    this.mark = subscribed.answer?.mark
    this.onReached(subscribed.answer?.last)
    return verdict
  }

  private judge(subscribed: Subscribed): Verdict {
    const { answer, broker, from } = subscribed
    const known = this.mark
    if (answer?.mark === undefined) return this.durable ? "maybeReset" : known === undefined ? "same" : "trimmed"
    const { last, mark } = answer
    // A trimmed topic has no last message, but its mark shows how far it goes.
    const end = later(last, mark)
    const endsEarly = this.reach !== undefined && !isEnd(end) && isBefore(end, this.reach)
    if ((endsEarly && !this.mayHideEnd(last, mark, subscribed)) || this.lacksPosition(mark, from)) return "otherTopic"
    if (this.durable) {
      if (known !== undefined && isEntry(known) && isBefore(mark, known)) return "reset"
      return endsEarly || this.closedOn === broker ? "maybeReset" : "same"
    }
    return known !== undefined && from !== undefined && isBefore(later(known, before(from)), mark) ? "trimmed" : "same"
  }

  /** Whether the same topic can seem to end before an entry that it had. */
  private mayHideEnd(last: EntryId, mark: EntryId, { from, isLastCompacted }: Subscribed): boolean {
    // Compaction may remove the last messages. Then the mark decides: the same topic still has the session's position.
    const position = this.durable ? this.mark : from && !isEnd(from) ? before(from) : undefined
    if (isLastCompacted && (position === undefined || !isBefore(mark, position))) return true
    // A reset to the earliest message of a wholly trimmed topic puts the mark before its last ledger (seen on 4.0.8).
    return !isEntry(last) && mark.ledgerId === this.reach?.ledgerId && (this.durable || this.closedOn !== undefined)
  }

  /** Whether the broker has put a reader into an earlier ledger than the one that it was reading. */
  private lacksPosition(mark: EntryId, from: EntryId | undefined): boolean {
    if (!this.isReader || this.closedOn !== undefined || this.mark === undefined || from === undefined) return false
    return !isEnd(from) && from.entryId > 0n && mark.ledgerId < from.ledgerId && isBefore(mark, this.mark)
  }
}
