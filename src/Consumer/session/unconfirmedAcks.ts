/**
 * Acknowledgements that are not yet told to the broker, or told and not confirmed. Mutable, one a session, without an
 * Effect runtime or a clock: it decides what the next command says, never when it is sent.
 *
 * Everything is kept until the broker has answered: without a connection it waits for the next one, and it goes again on
 * the next one when the answer got lost with this one.
 */
import { type EntryId, further, keyOf } from "../../MessageId.ts"
import { AckedDuplicates } from "./ackedDuplicates.ts"
import { CumulativeAckGuard } from "./cumulativeAck.ts"
import type { Word } from "./deliveredEntry.ts"

/** A batch some of whose messages are acknowledged. What it says is read when it is told, not before. */
export interface Part {
  readonly entries: ReadonlyArray<EntryId>
  /** All of it is acknowledged meanwhile: the entry went by itself. */
  readonly isDone: boolean
  /** The messages that are left, a bit each. */
  readonly ackSet: ReadonlyArray<Word>
}

/** The acknowledgements of one flush. `Receipt` is what those wait with who want to know that it was told. */
export interface Acks<out Receipt> {
  /** Everything on the partition up to here. */
  readonly upTo: EntryId | undefined
  readonly entries: ReadonlyArray<EntryId>
  readonly parts: ReadonlyArray<Part>
  readonly receipts: ReadonlyArray<Waiting<Receipt>>
}

export interface Waiting<out Receipt> {
  readonly receipt: Receipt
  /** Since when the oldest acknowledgement of it waits. */
  readonly since: number
}

export class UnconfirmedAcks<Receipt> {
  /** The entries that a cumulative acknowledgement must spare, since the last fresh start. */
  ackGuard = new CumulativeAckGuard()
  /** The guard of an earlier epoch which had got further; of what hasn't come again since, it knows more. */
  private earlier: CumulativeAckGuard | undefined
  /** Acknowledged entries that may come all the same. */
  readonly duplicates: AckedDuplicates
  private readonly groupSize: number
  private readonly makeReceipt: () => Receipt
  private entries: Array<EntryId> = []
  private upTo: EntryId | undefined
  private readonly parts = new Set<Part>()
  /** The receipt of what is gathered now, and those of what goes again. */
  private current: Waiting<Receipt> | undefined
  private again: Array<Waiting<Receipt>> = []
  private readonly unanswered = new Set<Acks<Receipt>>()

  /**
   * `groupSize` is how many entries make a group that is sent at once. Each group gets a receipt.
   */
  constructor(groupSize: number, makeReceipt: () => Receipt, isPersistent = true) {
    this.groupSize = groupSize
    this.duplicates = new AckedDuplicates(isPersistent)
    this.makeReceipt = makeReceipt
  }

  /** All entries of a message; they go in one command, since half of a message acknowledged would be a message lost. */
  add(entries: ReadonlyArray<EntryId>): void {
    for (const entry of entries) this.entries.push(entry)
    this.ackGuard.settled(entries)
    this.duplicates.onDone(entries)
  }

  /** Some messages of a batch. */
  addPart(part: Part): void {
    this.parts.add(part)
  }

  /**
   * Everything that was handed over up to this entry. Gives what that is: all up to a place, and single entries behind
   * it, where something is held back. `own` are all entries of the message that was named, `ackGuard` is that of the time
   * when it was received, where that is known.
   */
  addUpTo(
    entry: EntryId,
    own: ReadonlyArray<EntryId>,
    ackGuard = this.earlier?.reaches(entry) === true && !this.ackGuard.reaches(entry) ? this.earlier : this.ackGuard
  ): ReturnType<CumulativeAckGuard["acknowledge"]> {
    const taken = ackGuard.acknowledge(entry, own)
    this.upTo = further(this.upTo, taken.upTo)
    this.duplicates.onDoneUpTo(taken.upTo, taken.entries)
    this.add(taken.entries)
    return taken
  }

  /** Whether a group is full: entries of every kind count. */
  get isFull(): boolean {
    return this.entries.length + this.parts.size >= this.groupSize
  }

  /** Whether acknowledgements wait to be sent whose receipts were all given up. */
  get lacksReceipt(): boolean {
    return this.current === undefined && this.again.length === 0 &&
      (this.upTo !== undefined || this.entries.length + this.parts.size > 0)
  }

  /** The receipt of what was added last and not taken yet. `begin` gives the time when that begins a group. */
  receipt(begin: () => number): Receipt {
    this.current ??= { receipt: this.makeReceipt(), since: begin() }
    return this.current.receipt
  }

  /** Takes the acknowledgements to send, which are then on its way. Undefined when there is nothing. */
  take(): Acks<Receipt> | undefined {
    const { again, current, entries, upTo } = this
    const parts: Array<Part> = []
    for (const part of this.parts) if (!part.isDone) parts.push(part)
    this.upTo = undefined
    this.entries = []
    this.parts.clear()
    this.current = undefined
    this.again = []
    const receipts = current === undefined ? again : [...again, current]
    if (upTo === undefined && entries.length === 0 && parts.length === 0 && receipts.length === 0) return undefined
    const acks = { upTo, entries, parts, receipts }
    this.unanswered.add(acks)
    return acks
  }

  /** Whether somebody still cares for the answer. */
  isUnanswered(acks: Acks<Receipt>): boolean {
    return this.unanswered.has(acks)
  }

  /** The broker has answered, either way. False when nobody cares any more: it was sent again, or given up. */
  answered(acks: Acks<Receipt>): boolean {
    return this.unanswered.delete(acks)
  }

  /** There is a new subscription to tell. What the last one left unanswered is told again, before anything that came later. */
  requeue(): void {
    this.duplicates.subscribe()
    this.takeBack([...this.unanswered])
    // On a Shared subscription the broker may have read them for delivery before it hears of this.
    this.duplicates.onDone(this.entries)
  }

  private takeBack(flushes: ReadonlyArray<Acks<Receipt>>): void {
    if (flushes.length === 0) return
    const entries: Array<EntryId> = []
    const again: Array<Waiting<Receipt>> = []
    for (const acks of flushes) {
      this.unanswered.delete(acks)
      for (const entry of acks.entries) entries.push(entry)
      if (acks.upTo !== undefined) this.upTo = further(this.upTo, acks.upTo)
      for (const part of acks.parts) {
        // Finished meanwhile, its entry went by itself.
        if (!part.isDone) this.parts.add(part)
      }
      for (const waiting of acks.receipts) again.push(waiting)
    }
    this.entries = entries.concat(this.entries)
    this.again = again.concat(this.again)
  }

  /** The receipts of what was told and is not answered. */
  get unconfirmed(): ReadonlyArray<Receipt> {
    return Array.from(this.unanswered, ({ receipts }) => receipts.map(({ receipt }) => receipt)).flat()
  }

  /** Since when the oldest receipt waits. */
  get waitingSince(): number | undefined {
    let oldest = Math.min(this.current?.since ?? Infinity, sinceOf(this.again))
    for (const { receipts } of this.unanswered) oldest = Math.min(oldest, sinceOf(receipts))
    return oldest === Infinity ? undefined : oldest
  }

  /** Gives up the receipts that have waited since then or longer. Their acknowledgements wait to be told again. */
  giveUp(since: number): ReadonlyArray<Receipt> {
    const late = (waiting: Waiting<Receipt>) => waiting.since <= since
    this.takeBack([...this.unanswered].filter(({ receipts }) => receipts.some(late)))
    const given = this.again.filter(late).map(({ receipt }) => receipt)
    this.again = this.again.filter((waiting) => !late(waiting))
    if (this.current !== undefined && late(this.current)) {
      given.push(this.current.receipt)
      this.current = undefined
    }
    return given
  }

  /** The subscription was moved: what waits to be told, or to be answered, says nothing any more. Gives the receipts. */
  void(): ReadonlyArray<Receipt> {
    this.requeue()
    this.duplicates.void()
    this.earlier = undefined
    const acks = this.take()
    if (acks === undefined) return []
    this.unanswered.delete(acks)
    return acks.receipts.map(({ receipt }) => receipt)
  }

  /**
   * Somebody else may have moved the subscription back, and nothing is on its way. An acknowledgement that takes other messages
   * along would undo that. If the move `isCertain`, the others go too.
   */
  onReset(isCertain: boolean): void {
    this.upTo = this.earlier = undefined
    this.parts.clear()
    // The rest of a batch takes along the messages that were acknowledged before the move.
    this.entries = isCertain ? [] : this.entries.filter((entry) => !this.duplicates.halfDoneAtClose.has(keyOf(entry)))
    this.duplicates.onReset()
    this.duplicates.onDone(this.entries)
  }

  /** The broker delivers anew what it wasn't told, of all that had come up to `furthest`. What waits to be told stays. */
  forgetEpoch(furthest: EntryId | undefined): void {
    this.duplicates.forgetEpoch(furthest)
    const { reach } = this.ackGuard
    if (reach !== undefined && this.earlier?.reaches(reach) !== true) this.earlier = this.ackGuard
    this.ackGuard = new CumulativeAckGuard()
  }
}

const sinceOf = (receipts: ReadonlyArray<Waiting<unknown>>): number =>
  receipts.reduce((oldest, { since }) => Math.min(oldest, since), Infinity)
