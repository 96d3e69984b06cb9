/**
 * Decides whether the broker has lost a non-durable cursor, and how to avoid that. Mutable, without an Effect runtime.
 *
 * A broker deletes such a cursor by name, some time after it has confirmed the close. So a subscribe that follows at once can
 * get the old cursor, or lose its new one. A new name prevents both. But the application knows the name of a consumer or reader,
 * and a chosen name may be the only one that its role is granted. So these keep it, and subscribe again after a pause.
 * This runs on every version, and can go when brokers delete the cursor before they confirm the close.
 */
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { comparePositions, earliest, type EntryId, isEntry, latest } from "../../../MessageId.ts"
import { isBefore, isEnd } from "../../../MessageId/entryOrder.ts"
import { pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import type { Settings } from "../../settings.ts"

const { InitialPosition, SubType } = pulsar.proto.CommandSubscribe

/** How long a broker gets to delete the old cursor: at first, and at most. */
export const firstPauseMillis = 100
const longestPauseMillis = 1000

/** How many subscribes may find a cursor that is too far. At a ledger's start a trim may be the cause, for which waiting is no cure. */
const maxAttemptsAt = (mark: EntryId): number => isEntry(mark) ? 6 : 3

/** Whether a mark-delete position covers the entry at which a subscribe should have begun. */
const coversStart = (from: EntryId | undefined, mark: EntryId | undefined): boolean =>
  from !== undefined && mark !== undefined && !isEnd(from) && isEntry(mark) && !isBefore(mark, from)

export class LostCursor {
  /** The subscription's name for the next subscribe. */
  name: string
  /** How long the next subscribe waits. */
  pauseMillis = 0
  /** Whether a silent broker has probably deleted the new cursor. A rate limit looks the same, so a chosen name is not given up for this. */
  isLikelyDeleted = false
  private readonly settings: Settings
  private readonly isNameGenerated: boolean
  /** Whether a cursor that is too far must be an old one. Except on Exclusive, another consumer may have moved it. */
  ownsCursor: boolean
  /** The mark-delete position that is too far, and how many subscribes have found it. */
  private tooFar: { readonly mark: EntryId; attempts: number } | undefined
  /** Whether no earlier cursor can be awaiting its deletion at the next subscribe. */
  private isNextSafe = true
  /** Whether the first subscribe is yet to be judged, and may get the cursor of an earlier consumer of this name. */
  private mayInherit: boolean
  private skips = 0

  constructor(settings: Settings, reader: { readonly isNamed: boolean } | undefined) {
    const { generation = 1, subscribe: { subscription } } = this.settings = settings
    this.name = generation > 1 ? `${subscription}-${generation}` : subscription
    this.isNameGenerated = reader?.isNamed === false
    this.ownsCursor = reader !== undefined
    this.mayInherit = settings.positionKind === "nonDurable" && !this.isNameGenerated
  }

  /**
   * Whether a first subscribe has got a cursor that isn't at its start. A consumer that ends during its seek leaves such a cursor.
   * A wholly trimmed topic, a new message and another consumer's cursor look the same, so the answer is yes only once. A cursor
   * past a reader's start id is left to `judge`.
   */
  judgeInherited(from: EntryId | undefined, answer: Last | undefined): boolean {
    if (!this.mayInherit) return false
    this.mayInherit = false
    if (answer?.mark === undefined) return false
    const { last, mark } = answer
    const start = from ?? (this.settings.subscribe.initialPosition === InitialPosition.Earliest ? earliest : latest)
    if (comparePositions(start, earliest) === 0) return isEntry(mark)
    const isBehind = isEntry(last) && isBefore(mark, last) && isBefore(last, start)
    return isBehind || (!this.ownsCursor && coversStart(start, mark))
  }

  /** Pulsar 3.0.7 deletes the subscription of a non-persistent topic late too, without any sign. A seek there needs no new one. */
  get resubscribesAfterSeek(): boolean {
    return this.settings.isPersistent
  }

  /** Judges where a subscribe has put the cursor. After `"old"` the session subscribes again, and `"ahead"` means that this hasn't helped. */
  judge(from: EntryId | undefined, mark: EntryId | undefined): "placed" | "old" | "ahead" {
    const isPastStart = this.ownsCursor && coversStart(from, mark)
    const tooFar = this.tooFar ??= isPastStart ? { mark: mark!, attempts: 0 } : undefined
    const order = tooFar === undefined || mark === undefined ? -1 : comparePositions(mark, tooFar.mark)
    if ((isPastStart || order === 0) && ++tooFar!.attempts < maxAttemptsAt(mark!)) {
      this.pauseMillis = isEntry(mark!) ? Math.min(longestPauseMillis, 2 * this.pauseMillis || firstPauseMillis) : 0
      return "old"
    }
    this.forget()
    return isPastStart || order >= 0 ? "ahead" : "placed"
  }

  /** Notes that the broker has moved the cursor to this position, past unread messages. A new name can't get that cursor again. */
  onSkipped(mark: EntryId | undefined): void {
    this.rename(`again-${++this.skips}`)
    if (!this.isNameGenerated) this.tooFar = mark && { mark, attempts: 0 }
  }

  onSubscribed(): void {
    this.ownsCursor = this.settings.subscribe.subType === SubType.Exclusive
    this.isLikelyDeleted = !this.isNextSafe && this.isNameGenerated
    this.isNextSafe = false
  }

  /** Makes the next subscribe wait until the old cursor is gone. */
  awaitDeletion(): void {
    this.pauseMillis = longestPauseMillis
    this.isNextSafe = true
  }

  /** Takes another name, unless the application has chosen this one. */
  rename(suffix: string): void {
    if (this.isNameGenerated) this.name = `${this.settings.subscribe.subscription}-${suffix}`
  }

  forget(): void {
    this.tooFar = undefined
    this.pauseMillis = 0
  }
}
