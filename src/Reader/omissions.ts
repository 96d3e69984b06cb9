/**
 * What a reader leaves out, and when a read learns of it. A session notices a loss while earlier messages are still queued, so each
 * report waits until the application has got those. Mutable, without an Effect runtime.
 */
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Omission } from "../Consumer/session/position/readerHooks.ts"
import type { Envelope } from "../Message.ts"
import type { EntryId } from "../MessageId.ts"
import { isBefore } from "../MessageId/entryOrder.ts"
import * as PulsarError from "../PulsarError.ts"

export type { Omission }

/** The place of a report: after a session's messages up to this entry. */
export interface After {
  readonly session: ConsumerSession
  readonly entry: EntryId
}

/** An error fails the read. */
type Report = () => PulsarError.PulsarError | void

interface Waiting {
  readonly report: Report
  readonly after: After | undefined
  /** Whether it gives the read that comes to it nothing. */
  readonly isSilent: boolean
}

/** The receiver queue, which exists only after the first sessions do. */
export interface Queued {
  /** Whether messages of this session are queued, or are being decoded. */
  has(session: ConsumerSession): boolean
  wakeTakers(): void
}

export class Reports {
  private readonly waiting = new Set<Waiting>()
  private readonly queued: Queued

  constructor(queued: Queued) {
    this.queued = queued
  }

  get isEmpty(): boolean {
    return this.waiting.size === 0
  }

  /** Whether the application has something to read here, even without a further message. */
  get hasNext(): boolean {
    return this.waiting.values().some(({ isSilent }) => !isSilent)
  }

  add(report: Report, after?: After): void {
    this.waiting.add({ report, after, isSilent: false })
    this.wake()
  }

  /** Like `add`, for a step of the reader's own. */
  addSilent(step: () => void, after: After): void {
    this.waiting.add({ report: step, after, isSilent: true })
    this.wake()
  }

  /** Drops the reports of a position that the session has left. */
  forget(session: ConsumerSession): void {
    for (const waiting of this.waiting) if (waiting.after?.session === session) this.waiting.delete(waiting)
  }

  /** Makes waiting reads look for a due report. They run the application's code, so that happens after the socket read. */
  wake(): void {
    if (!this.isEmpty) queueMicrotask(() => this.queued.wakeTakers())
  }

  readonly hasDue = (): boolean => !this.isEmpty && [...this.waiting].some((it) => this.isDue(it, []))

  /** Makes the reports that come before these taken messages, up to the first one that fails the read. */
  makeDue(taken: ReadonlyArray<Envelope>): PulsarError.PulsarError | void {
    for (const waiting of this.waiting) {
      if (!this.isDue(waiting, taken)) continue
      this.waiting.delete(waiting)
      const error = waiting.report()
      if (error !== undefined) return error
    }
  }

  private isDue({ after }: Waiting, taken: ReadonlyArray<Envelope>): boolean {
    if (after === undefined) return true
    const { entry, session } = after
    const next = taken.find(({ received }) => received.session === session)
    return next === undefined ? session.isDrained && !this.queued.has(session) : isBefore(entry, next.messageId)
  }
}

/** For an error after which the reader has gone on, so that a retry would skip something. */
export const notRetryable = <R extends PulsarError.Reason>(reason: R): R =>
  Object.defineProperty(reason, "isRetryable", { value: false })

/** The error of the read that comes to an omission. A suspicion has one only with `"failInDoubt"`. */
export const errorOf = (
  { isCertain, text, topic, why }: Omission,
  options: { readonly onMissed: "fail" | "failInDoubt" | "skip"; readonly onUndecodable: "fail" | "skip" }
): PulsarError.PulsarError | undefined => {
  const option = why === "missed" ? "onMissed" : "onUndecodable"
  if (isCertain ? options[option] === "skip" : options[option] !== "failInDoubt") return undefined
  const message = `${text}. The next read goes on after that; to go on without an error, set ${option}: "skip"`
  const Reason = why === "missed" ? PulsarError.MessagesMissedError : PulsarError.DecodeError
  return PulsarError.make("read", new Reason({ message }), topic)
}
