/** A table view's position on one stored partition: the signs that it has missed something, and what it reads. */
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Part } from "../Client/parts.ts"
import type { Located } from "../Consumer/session/position/readerHooks.ts"
import type { EntryId } from "../MessageId.ts"
import { ReaderPosition } from "../Reader/readerPosition.ts"

export class ViewPosition extends ReaderPosition {
  readonly seeksItself = true
  /** Only a load reads the compacted topic. On a partition that is added later, the view must see the tombstones. */
  override readsCompacted = !this.deps.isLate && this.settings.subscribe.readCompacted === true
  /**
   * How often the broker had, or may have, trimmed the entries at which the session wanted to resume. An added partition may
   * have been compacted and trimmed before the view found it, so it causes a reread too.
   */
  trims = this.deps.isLate ? 1 : 0
  /** The mark-delete position at the last certain trim. Messages up to it remain only in the compacted topic. */
  trimmedUpTo: EntryId | undefined
  readonly part: Part = this.settings
  private deletions = 0

  /** How often the topic was replaced, by a deletion or a cluster switch. */
  get replacements(): number {
    const { position, settings } = this.deps.session
    // A broker deletes an idle partition of a topic that goes on. A session fails if its partitioned topic is deleted.
    return position.history.switches + (settings.partition < 0 ? this.deletions : 0)
  }

  onDeleted(): void {
    this.deletions++
  }

  override onLocated(located: Located): void {
    const { serverVersion, verdict, wasCutOff } = located
    // A view would lack the keys that were compacted and trimmed meanwhile, so it rereads in doubt.
    const mayBeTrimmed = verdict === "same" && wasCutOff && !BrokerVersion.showsTrimming(serverVersion)
    if (verdict === "trimmed" || mayBeTrimmed) this.trims++
    // Doubt is no evidence of where the stored entries begin.
    if (verdict === "trimmed") this.trimmedUpTo = located.mark
    super.onLocated(located)
  }

  /** Resubscribes at the same position, to read all stored messages instead of the compacted ones. */
  stopReadingCompacted(): void {
    if (!this.readsCompacted) return
    this.readsCompacted = false
    this.deps.session.seeking.resubscribeAs("live")
  }

  /** Makes the next subscribe read the compacted topic again. */
  beforeReload(): void {
    this.readsCompacted = true
  }
}
