/**
 * Decides whether a read from before a seek can still move a non-durable cursor. Mutable, without an Effect runtime.
 *
 * At such a seek the broker keeps the cursor, but replaces the dispatcher, which alone knows of a read in flight. When that read ends, it
 * moves the cursor behind its entries, and no answer shows that (seen on 4.0.8). Only a new cursor is safe from it.
 */
import { earliest, type EntryId, isEntry } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"

export class StaleRead {
  /** Whether such a read may have been in flight at the last subscribe. */
  isSuspected = false
  /** A broker reads only for a consumer with permits. */
  private hasGranted = false
  /** The entry after which the broker may have been reading when a SEEK was sent. */
  private readAfter: EntryId | undefined

  onGrant(): void {
    this.hasGranted = true
  }

  /** Called when a SEEK is sent, because one without an answer can take effect too. */
  onSeeking(reached: EntryId = earliest): void {
    if (this.hasGranted) this.readAfter = reached
  }

  /** Takes the topic's last message at a subscribe. A consumer that had got it before its seek has left nothing to read. */
  onSubscribed(last: EntryId | undefined): void {
    const { readAfter } = this
    this.hasGranted = false
    this.readAfter = undefined
    this.isSuspected = readAfter !== undefined && (last === undefined || (isEntry(last) && isBefore(readAfter, last)))
  }
}
