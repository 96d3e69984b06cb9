/** A table view's position on one stored partition: the signs that it has missed something, and what it reads. */
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Located } from "../Consumer/session/position/readerHooks.ts"
import type { EntryId } from "../MessageId.ts"
import { ReaderPosition } from "../Reader/readerPosition.ts"

export class ViewPosition extends ReaderPosition {
  readonly seeksItself = true
  /** Only a load reads the compacted topic. On a partition that is added later, and on a segment, the view must see the tombstones. */
  override readsCompacted = !this.deps.isLate && this.settings.segment < 0
  /**
   * How often the broker had, or may have, trimmed the entries at which the session wanted to resume. An added partition may
   * have been compacted and trimmed before the view found it, so it causes a reread too.
   */
  trims = this.deps.isLate ? 1 : 0
  /** The mark-delete position at the last certain trim. Messages up to it remain only in the compacted topic. */
  trimmedUpTo: EntryId | undefined
  subscriptionName: string | undefined
  private deletions = 0

  /** How often the topic was replaced, by a deletion or a cluster switch. */
  get replacements(): number {
    const { position, settings } = this.session
    // A broker deletes an idle partition of a topic that goes on. A session fails if its partitioned topic is deleted.
    return position.history.switches + (settings.partition < 0 ? this.deletions : 0)
  }

  onDeleted(): void {
    this.deletions++
  }

  override onLocated(located: Located): boolean {
    const { serverVersion, verdict, wasCutOff } = located
    // A view would lack the keys that were compacted and trimmed meanwhile, so it rereads in doubt.
    const mayBeTrimmed = verdict === "same" && wasCutOff && !BrokerVersion.showsTrimming(serverVersion)
    if (verdict === "trimmed" || mayBeTrimmed) this.trims++
    // Doubt is no evidence of where the stored entries begin.
    if (verdict === "trimmed") this.trimmedUpTo = this.session.subscription.markAtStart
    return super.onLocated(located)
  }

  /** Resubscribes at the same position, to read all stored messages instead of the compacted ones. */
  stopReadingCompacted(): void {
    if (!this.readsCompacted) return
    this.readsCompacted = false
    // Under the old name the broker could hand out the old cursor, and delete it a moment later. A chosen name stays
    // even so: it keeps other readers out, and may be the only one that the role is granted.
    if (!this.isNamed) this.subscriptionName = `${this.settings.subscribe.subscription}-live`
    this.session.epochs.resubscribe()
  }
}
