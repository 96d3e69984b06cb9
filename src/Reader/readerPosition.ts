/**
 * What a reader adds to the position of a session: it goes back for messages that the broker has skipped, and for the first
 * chunks of messages that began before its start.
 */
import type * as Clock from "effect/Clock"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import type { PublishTime, TopicPosition } from "../Consumer/position.ts"
import { Component } from "../Consumer/session/component.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Located, ReaderHooks } from "../Consumer/session/position/readerHooks.ts"
import type { EntryId, MessageId } from "../MessageId.ts"
import type { MessageMetadata } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import { LookBack } from "./lookBack.ts"
import { ReaderCursor } from "./readerCursor.ts"
import { SkipWatch } from "./skipWatch.ts"

interface Deps {
  readonly session: ConsumerSession
  readonly clock: Clock.Clock
  /** Whether the partition was added to an open reader. */
  readonly isLate: boolean
  readonly isNamed: boolean
  readonly afterSubscribe: ReadonlySet<() => void>
  readonly hasQueued: () => boolean
}

export class ReaderPosition extends Component<Deps> implements ReaderHooks {
  readsCompacted = this.settings.subscribe.readCompacted === true
  readonly isNamed = this.deps.isNamed
  readonly cursor = new ReaderCursor("nonDurable")
  /** The last message that the application has got. The cursor is ahead of it, because a Stream takes messages in groups. */
  lastRead: MessageId | undefined
  private readonly skips = new SkipWatch(this.settings, {
    ...this.deps,
    cursor: this.cursor,
    readsCompacted: () => this.readsCompacted
  })
  private lookBack = LookBack.of(this.settings.start)

  get unreadUpTo(): EntryId | undefined {
    return this.skips.unreadUpTo
  }

  onLocated(located: Located): void {
    this.skips.onLocated(located)
  }

  onSubscribed(): void {
    for (const listener of this.deps.afterSubscribe) listener()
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

  onDecoded(): void {
    this.cursor.onProgress()
  }

  onExhausted(): void {
    this.skips.onExhausted()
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
  }
}
