/**
 * The counters of a pipeline, as plain numbers. Metrics read them on demand, so a message costs only an addition.
 */
import type { PulsarError } from "../PulsarError.ts"

/** The rare events that may show a mistake of the application. */
export type News = "firstReceipt" | "duplicate" | "storedOutOfOrder"

export class SendStats {
  /** The number of messages that have received a receipt. */
  receipts = 0
  /** The number of confirmed messages that the broker reported as duplicates. */
  deduplicated = 0
  /** The number of entries that were resent on a new connection. */
  resent = 0
  /**
   * The number of failed messages by reason. It omits messages that were rejected as invalid before they were queued.
   */
  readonly failures = new Map<PulsarError["reason"]["_tag"], number>()
  /** Called when a failure reason is counted for the first time. */
  onNewReason: ((reason: PulsarError["reason"]["_tag"]) => void) | undefined
  /** Called with the reason whenever messages fail. */
  onFailure: ((reason: PulsarError["reason"]["_tag"]) => void) | undefined
  /**
   * Called once per confirmed entry, with its number of messages and its oldest message's time from send to receipt.
   */
  onEntry: ((messages: number, millis: number) => void) | undefined
  onNews: ((news: News) => void) | undefined

  failed(error: PulsarError, messages: number): void {
    const { _tag } = error.reason
    const before = this.failures.get(_tag)
    this.failures.set(_tag, (before ?? 0) + messages)
    if (before === undefined) this.onNewReason?.(_tag)
    this.onFailure?.(_tag)
  }

  settled(messages: number, isDuplicate: boolean, millis: number): void {
    if (this.receipts === 0) this.onNews?.("firstReceipt")
    this.receipts += messages
    if (isDuplicate) {
      this.deduplicated += messages
      this.onNews?.("duplicate")
    }
    this.onEntry?.(messages, millis)
  }
}
