/** A table view's position on one stored partition: the signs that it has missed something, and what it reads. */
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Part } from "../Client/parts.ts"
import type { PublishTime, TopicPosition } from "../Consumer/position.ts"
import type { Located } from "../Consumer/session/position/readerHooks.ts"
import type { EntryId } from "../MessageId.ts"
import { type Deps, ReaderPosition } from "../Reader/readerPosition.ts"

/** What has happened to a view's partitions, counted over all of them. */
export class Signs {
  /** The broker had, or may have, trimmed the entries at which a session wanted to resume. */
  trims = 0
  /** The topic was replaced, by a deletion or a cluster switch. */
  replacements = 0
  /** A session was cut off, so that its topic may have been created again unnoticed. */
  cuts = 0
  /** Called when a session is at its position, and has counted what it found. */
  onLocated = (): void => {}
}

export class ViewPosition extends ReaderPosition {
  readonly seeksItself = true
  /** Only a load reads the compacted topic. On a partition that is added later, the view must see the tombstones. */
  override readsCompacted = !this.deps.isLate && this.settings.subscribe.readCompacted === true
  /** The mark-delete position at the last certain trim. Messages up to it remain only in the compacted topic. */
  trimmedUpTo: EntryId | undefined
  readonly part: Part = this.settings
  private readonly signs: Signs

  constructor(deps: Deps, signs: Signs) {
    super(deps)
    this.signs = signs
    // An added partition may have been compacted and trimmed before the view found it.
    if (deps.isLate) signs.trims++
  }

  onDeleted(): void {
    // A broker deletes an idle partition of a topic that goes on. A session fails if its partitioned topic is deleted.
    if (this.settings.partition < 0) this.signs.replacements++
  }

  /** A view rereads its topic after a trim, and then knows better than a reader whether it lacks anything. */
  override onCutOff(): void {}

  override onMoved(to: TopicPosition | PublishTime | undefined): void {
    if (to === undefined) this.signs.replacements++
    super.onMoved(to)
  }

  override onLocated(located: Located): void {
    const { deps: { reports, session }, signs, unreadUpTo } = this
    const { serverVersion, verdict, wasCutOff } = located
    super.onLocated(located)
    if (wasCutOff && this.part.showsRecreation !== true) signs.cuts++
    // Doubt is no evidence of where the stored entries begin.
    if (verdict === "trimmed") this.trimmedUpTo = located.mark
    // A view would lack the keys that were compacted and trimmed meanwhile, so it rereads in doubt.
    const mayBeTrimmed = verdict === "same" && wasCutOff && !BrokerVersion.showsTrimming(serverVersion)
    if (verdict !== "trimmed" && !mayBeTrimmed) return signs.onLocated()
    const onTrim = () => {
      signs.trims++
      signs.onLocated()
    }
    // A reread drops the queued messages, which the broker may no longer have.
    if (unreadUpTo === undefined) onTrim()
    else reports.add(onTrim, { session, entry: unreadUpTo })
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
