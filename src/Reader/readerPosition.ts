/**
 * What a reader adds to the position of a session: it goes back for messages that the broker has skipped, and for the first
 * chunks of messages that began before its start.
 */
import type * as Clock from "effect/Clock"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import { shownNameOf } from "../Client/parts.ts"
import { afterEntry, type PublishTime, type TopicPosition } from "../Consumer/position.ts"
import { Component } from "../Consumer/session/component.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import { isUpTo } from "../Consumer/session/position/cursor.ts"
import type { Located, ReaderHooks } from "../Consumer/session/position/readerHooks.ts"
import type { RunFork } from "../internal/runFork.ts"
import type { EntryId, MessageId } from "../MessageId.ts"
import type { MessageMetadata } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import { LookBack } from "./lookBack.ts"
import type { After, Omission, Queued, Reports } from "./omissions.ts"
import { ReaderCursor } from "./readerCursor.ts"
import { type Loss, SkipWatch } from "./skipWatch.ts"

export interface Deps {
  readonly session: ConsumerSession
  readonly clock: Clock.Clock
  readonly runFork: RunFork
  /** Whether the partition was added to an open reader. */
  readonly isLate: boolean
  readonly isNamed: boolean
  readonly queued: Queued
  readonly reports: Reports
  readonly onOmitted: (omission: Omission, after: After | undefined) => void
}

export class ReaderPosition extends Component<Deps> implements ReaderHooks {
  readsCompacted = this.settings.subscribe.readCompacted === true
  readonly isNamed = this.deps.isNamed
  readonly cursor = new ReaderCursor("nonDurable")
  private readonly skips = new SkipWatch(this.settings, {
    ...this.deps,
    cursor: this.cursor,
    readsCompacted: () => this.readsCompacted,
    onMissed: (loss) => this.onMissed(loss)
  })
  private lookBack = LookBack.of(this.settings.start)
  /** The last damaged entry. A resubscribe may bring it again. */
  private damaged: MessageId | undefined

  constructor(deps: Deps) {
    super(deps.session.settings, deps)
  }

  /** The last entry that has arrived, if the application has yet to get any message. */
  get unreadUpTo(): EntryId | undefined {
    const { queued, session } = this.deps
    return queued.has(session) || !session.isDrained ? this.skips.previous : undefined
  }

  suspectsTrim(from: EntryId, answer: Last): boolean {
    return this.skips.suspectsTrim(from, answer)
  }

  onLocated(located: Located): void {
    this.skips.onLocated(located)
    this.deps.reports.wake()
  }

  onOmitted(omission: Omit<Omission, "topic">, entry: EntryId | undefined = omission.id): void {
    const { id, why } = omission
    if (why === "damaged") {
      if (isUpTo(id!, -1, this.damaged ?? this.cursor.start)) return
      this.damaged = id
    }
    const { onOmitted, session } = this.deps
    onOmitted({ ...omission, topic: shownNameOf(this.settings) }, entry && { session, entry })
  }

  private onMissed({ after, isCertain, text, upTo }: Loss): void {
    const { reports, session } = this.deps
    // A checkpoint passes the loss with its report, or each later reader would report it again. Compacted messages may still come from there.
    if (upTo !== undefined && !this.readsCompacted) {
      reports.addSilent(() => this.cursor.onRead(afterEntry(upTo).after), { session, entry: after })
    }
    this.onOmitted({ why: "missed", isCertain, code: "reader_missed_messages", text }, after)
  }

  onAnswer(answer: Last): void {
    this.skips.onAnswer(answer)
  }

  onArrived(entry: EntryId): void {
    this.skips.onArrived(entry)
  }

  onEntry({ publishTime }: MessageMetadata): void {
    this.skips.onEntry(Uint64.toNumber(publishTime))
  }

  onTooEarly(entry: EntryId): void {
    this.skips.onTooEarly(entry)
  }

  onDecoded(): void {
    this.deps.reports.wake()
  }

  onExhausted(): void {
    this.skips.onUnableToReceive()
  }

  onCutOff(isConnectionLost: boolean): void {
    if (isConnectionLost) this.skips.onUnableToReceive()
    else this.skips.onClosedByBroker()
  }

  admitChunk(entry: EntryId, metadata: MessageMetadata): "read" | "drop" | EntryId {
    const step = this.lookBack?.onChunk(entry, metadata, this.deps.session.subscription.markAtStart) ?? "read"
    if (step !== "lost") return step
    this.warn(
      "first_chunk_missing",
      `the first chunk of message ${metadata.uuid} was not found before the reader's start, ` +
        "so the message stays incomplete"
    )
    return "read"
  }

  onMoved(to: TopicPosition | PublishTime | undefined): void {
    this.lookBack = LookBack.of(to)
    this.damaged = undefined
    this.skips.onMoved(to)
    this.deps.reports.forget(this.deps.session)
  }
}
