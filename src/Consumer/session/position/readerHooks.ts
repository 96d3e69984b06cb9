/** What a session tells and asks the reader that it belongs to. `ReaderPosition` implements it, and `ViewPosition` its optional members. */
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import type { EntryId } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { PublishTime, TopicPosition } from "../../position.ts"
import type { Verdict } from "./continuity.ts"
import type { Cursor } from "./cursor.ts"
import type { LostCursor } from "./lostCursor.ts"

/** Where a subscribe has put the session. */
export interface Located {
  readonly verdict: Verdict
  /** The entry that the session asked to begin with. */
  readonly from: EntryId | undefined
  /** The mark-delete position, if the broker has reported it. */
  readonly mark: EntryId | undefined
  readonly cursor: ReturnType<LostCursor["judge"]>
  /** Whether the broker or the network had ended the subscribe before, and not the session itself. */
  readonly wasCutOff: boolean
  readonly serverVersion: string
}

export interface ReaderHooks {
  /** Messages from `gap.first` on must wait, because the broker may have skipped earlier ones. */
  readonly cursor: Cursor & { readonly gap: { readonly first: EntryId } | undefined }
  /** Whether the next subscribe reads the compacted topic. */
  readonly readsCompacted: boolean
  /** Whether the application chose the subscription's name. */
  readonly isNamed: boolean
  /** Whether the reader chooses the position on another cluster or topic, so that the session must not. */
  readonly seeksItself?: boolean
  /** If present, a resubscribe first refuses to create the topic, which would look like a trimmed one. Called if it is missing. */
  onDeleted?(): void
  onLocated(located: Located): void
  /** Called when the session has subscribed and is at its position. */
  onSubscribed(): void
  /** Called with each GET_LAST_MESSAGE_ID answer. */
  onAnswer(answer: Last): void
  /** Called for each entry, before `Cursor.onArrived`. */
  onArrived(entry: EntryId): void
  /** Called after `onArrived`, unless the entry is skipped or corrupt. */
  onEntry(metadata: MessageMetadata): void
  /** Called when a call has the result of an asynchronous decoding. */
  onDecoded(): void
  /** Called when the broker has used the last permit, and gets no new one. */
  onExhausted(): void
  /** What to do with a chunk. An entry id means: resubscribe from there, for the message's first chunks. */
  admitChunk(entry: EntryId, metadata: MessageMetadata): "read" | "drop" | EntryId
  /** Called after a seek, and without a position after a cluster switch. */
  onMoved(to: TopicPosition | PublishTime | undefined): void
}
