/**
 * What a reader adds to the position of a session: it goes back for messages that the broker has skipped, and for the first
 * chunks of messages that began before its start.
 */
import * as Effect from "effect/Effect"
import type { PublishTime, TopicPosition } from "../Consumer/position.ts"
import type { Last } from "../Consumer/session/position/continuity.ts"
import type { Located, ReaderHooks } from "../Consumer/session/position/readerHooks.ts"
import type { ConsumerSession } from "../Consumer/session/session.ts"
import type { RunFork } from "../internal/runFork.ts"
import type { EntryId } from "../MessageId.ts"
import type { MessageMetadata } from "../Protocol/PulsarApiGenerated.js"
import { LookBack } from "./lookBack.ts"
import { SkipWatch } from "./skipWatch.ts"

export class ReaderPosition implements ReaderHooks {
  readsCompacted: boolean
  readonly session: ConsumerSession
  private readonly runFork: RunFork
  private readonly skips: SkipWatch
  private lookBack: LookBack | undefined

  constructor(session: ConsumerSession, runFork: RunFork) {
    this.session = session
    this.runFork = runFork
    this.readsCompacted = session.settings.subscribe.readCompacted === true
    this.skips = new SkipWatch(session, runFork)
    this.onMoved(session.settings.start)
  }

  onLocated({ from }: Located): boolean {
    return this.skips.onSubscribed(this.session.subscription.markAtStart, from)
  }

  onAnswer(answer: Last): void {
    this.skips.onAnswer(answer)
  }

  onArrived(entry: EntryId): void {
    this.skips.onArrived(entry)
  }

  admitChunk(entry: EntryId, metadata: MessageMetadata): "read" | "drop" | EntryId {
    const { settings, subscription } = this.session
    const step = this.lookBack?.onChunk(entry, metadata, subscription.markAtStart) ?? "read"
    if (step !== "lost") return step
    this.runFork(Effect.logWarning(
      `${settings.topic}: the first chunk of message ${metadata.uuid} was not found before the reader's start, ` +
        "so the message stays incomplete"
    ))
    return "read"
  }

  onMoved(to: TopicPosition | PublishTime | undefined): void {
    this.lookBack = LookBack.of(to)
  }
}
