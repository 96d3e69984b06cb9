/** What a session tells and asks the reader that it belongs to. `ReaderPosition` implements it, and `ViewPosition` its optional members. */
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import type { Trim } from "../../../Client/inquiry/storedEntries.ts"
import type { EntryId, MessageId } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { Code } from "../../../Warnings/codes.ts"
import type { DeliveredEntry } from "../../messages/deliveredEntry.ts"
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
  /** The result of `trimOf`, if the reader has suspected a trim. */
  readonly trim: Trim | "unknown" | undefined
  /** The topic's last message, if the broker has answered. */
  readonly last: EntryId | undefined
  readonly cursor: ReturnType<LostCursor["judge"]>
  /** Whether the broker or the network had ended the subscribe before, and not the session itself. */
  readonly wasCutOff: boolean
  readonly serverVersion: string
}

/** Something that a reader leaves out, and that is no `Delivery`. */
export interface Omission {
  /** The partition, or the topic if it has none. */
  readonly topic: string
  readonly why: "damaged" | "missed" | "incomplete"
  /** The damaged entry, or the first chunk that has arrived of an unfinished message. */
  readonly id?: MessageId | undefined
  /** False if there may have been nothing to read, or the message may still come. */
  readonly isCertain: boolean
  /** The warning's code, and its text without the topic. */
  readonly code: Code
  readonly text: string
}

export interface ReaderHooks {
  readonly cursor: Cursor & {
    /** Messages from `gap.first` on must wait, because the broker may have skipped earlier ones. */
    readonly gap: { readonly first: EntryId } | undefined
    /** Whether a resubscribe that must bring these entries again leaves the session's messages in the receiver queue. */
    keepsQueue(needed: ReadonlyArray<EntryId>): boolean
    /** Whether the receiver queue has got messages since it was last cleared. */
    readonly hasQueued: boolean
    onQueued(received: DeliveredEntry): void
    onQueueCleared(): void
  }
  /** Whether the next subscribe reads the compacted topic. */
  readonly readsCompacted: boolean
  /** Whether the application chose the subscription's name. */
  readonly isNamed: boolean
  /** Whether the reader chooses the position on another cluster or topic, so that the session must not. */
  readonly seeksItself?: boolean
  /** If present, a resubscribe first refuses to create the topic, which would look like a trimmed one. Called if it is missing. */
  onDeleted?(): void
  /** Whether the mark-delete position of this subscribe may hide a trim. */
  suspectsTrim(from: EntryId, answer: Last): boolean
  onLocated(located: Located): void
  /** Called with each GET_LAST_MESSAGE_ID answer. */
  onAnswer(answer: Last): void
  /** Called for each entry, before `Cursor.onArrived`. */
  onArrived(entry: EntryId): void
  /** Called after `onArrived`, unless the entry is skipped or corrupt. */
  onEntry(metadata: MessageMetadata): void
  /** Called for an entry that the `TimeFilter` drops. */
  onTooEarly(entry: EntryId): void
  /** Called when a call has the result of an asynchronous decoding. */
  onDecoded(): void
  /** Called in place of a warning. */
  onOmitted(omission: Omit<Omission, "topic">): void
  /** Called when the broker has used the last permit, and gets no new one. */
  onExhausted(): void
  /** Called when the connection is lost, or the broker closes the consumer unasked. */
  onCutOff(isConnectionLost: boolean): void
  /** What to do with a chunk. An entry id means: resubscribe from there, for the message's first chunks. */
  admitChunk(entry: EntryId, metadata: MessageMetadata): "read" | "drop" | EntryId
  /** Called after a seek, and without a position after a cluster switch. */
  onMoved(to: TopicPosition | PublishTime | undefined): void
}
