/** A table view's position on one stored partition: the signs that it has missed something, and what it reads. */
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Located } from "../Consumer/session/position/readerHooks.ts"
import type { ConsumerSession } from "../Consumer/session/session.ts"
import type { RunFork } from "../internal/runFork.ts"
import type { EntryId } from "../MessageId.ts"
import { ReaderPosition } from "../Reader/readerPosition.ts"

export class ViewPosition extends ReaderPosition {
  readonly seeksItself = true
  /** How often the broker had, or may have, trimmed the entries at which the session wanted to resume. */
  trims = 0
  /** The mark-delete position at the last certain trim. Messages up to it remain only in the compacted topic. */
  trimmedUpTo: EntryId | undefined
  readonly onSubscribed: () => void
  private deletions = 0
  /** Whether the partition was added to an open view, and nothing has arrived from it. */
  private isNew: boolean

  constructor(session: ConsumerSession, runFork: RunFork, isNew: boolean, onSubscribed: () => void) {
    super(session.settings, { session, runFork })
    this.isNew = isNew
    this.onSubscribed = onSubscribed
  }

  /** How often the topic was replaced, by a deletion or a cluster switch. */
  get replacements(): number {
    const { position, settings } = this.session
    // A broker deletes an idle partition of a topic that goes on. A session fails if its partitioned topic is deleted.
    return position.history.switches + (settings.partition < 0 ? this.deletions : 0)
  }

  /** A topic that a subscribe creates again would look like a trimmed one. */
  onDeleted(): void {
    this.deletions++
  }

  override onLocated(located: Located): boolean {
    const { serverVersion, verdict, wasCutOff } = located
    // A view would lack the keys that were compacted and trimmed meanwhile, so it rereads in doubt.
    const mayBeTrimmed = verdict === "same" && wasCutOff && !BrokerVersion.showsTrimming(serverVersion)
    if (verdict === "trimmed" || mayBeTrimmed) this.trims++
    if (verdict === "trimmed") this.trimmedUpTo = this.session.subscription.markAtStart
    return super.onLocated(located)
  }

  override onArrived(entry: EntryId): void {
    // A newly added partition has no compacted data yet.
    if (this.isNew) this.readsCompacted = this.isNew = false
    super.onArrived(entry)
  }

  /** Reads the compacted topic from the next subscribe on. */
  readCompacted(): void {
    this.isNew = false
    this.readsCompacted = true
  }

  /** Resubscribes at the same position, to read all stored messages instead of the compacted ones. */
  stopReadingCompacted(): void {
    if (!this.readsCompacted) return
    this.readsCompacted = false
    this.session.epochs.resubscribe()
  }
}
