/**
 * Decides whether a read from before a seek can still move a non-durable cursor. Mutable, without an Effect runtime.
 *
 * At such a seek the broker keeps the cursor, but replaces the dispatcher, which alone knows of a read in flight. When that read ends, it
 * moves the cursor behind its entries, and no answer shows that (seen on 4.0.8). Only a new cursor is safe from it.
 * This can go when all supported brokers discard such a read.
 */
import { earliest, type EntryId, isEntry } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"

export class StaleRead {
  /** Whether such a read may have been in flight at the last SEEK. */
  wasSuspected = false
  /** A broker reads only for a consumer with permits. */
  private hasGranted = false
  /** The entry after which the broker may have been reading when a SEEK was sent. */
  private readAfter: EntryId | undefined

  onGrant(): void {
    this.hasGranted = true
  }

  /** Called when a SEEK is sent, because one without an answer can take effect too. */
  onSeeking(reached: EntryId = earliest): void {
    this.wasSuspected = false
    if (this.hasGranted) this.readAfter = reached
  }

  /** Whether such a read may be in flight at a subscribe. A consumer that had got the topic's last message has left nothing to read. */
  judge(last: EntryId | undefined): boolean {
    const { readAfter } = this
    this.hasGranted = false
    this.readAfter = undefined
    const isSuspected = readAfter !== undefined && (last === undefined || (isEntry(last) && isBefore(readAfter, last)))
    this.wasSuspected ||= isSuspected
    return isSuspected
  }
}
