/**
 * The end of a segment. Its children wait for it, so whatever holds it up must be cleared, or reported. A finished segment stays
 * finished, because its children may have begun.
 */
import * as Effect from "effect/Effect"
import * as ChunkAssembly from "../../../Chunking/reducer.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { readSealed } from "../../../Client/inquiry/sealedEntries.ts"
import * as MessageId from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { logWarning } from "../../../Warnings/log.ts"
import { endOfEntry } from "../../position.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import { EndWatch } from "../end/endWatch.ts"
import type { Wanted } from "../interfaces.ts"

const secondsToWarn = 60

interface Deps {
  readonly chunks: ChunkReceiver
}

export class Seal extends EndWatch<Deps> {
  /** The last entry may be one of an aborted transaction, which the broker acknowledges itself. */
  readonly mayBeMarker = true
  private isAnnounced = false
  private isSealed = false

  get isRetired(): boolean {
    return this.deps.subscription.sessionState.isClosed
  }

  /** The id of a segment's last entry doesn't tell how many messages it has. */
  lastMessage(connection: Connection, wanted: Wanted): Answer<Last> {
    const asked = this.deps.subscription.last(connection)
    return wanted === "any" ? asked : Effect.map(asked, ({ last, mark }) => ({ last: endOfEntry(last, -1), mark }))
  }

  /** The writes are complete only when the layout shows the seal. */
  onAnnounced(): void {
    this.isAnnounced = true
    if (this.isSealed) this.deps.timers.runUntilStopped(this.confirm())
  }

  onSealed(holdsBack: boolean): void {
    if (this.isSealed) return
    this.isSealed = true
    if (this.isAnnounced) this.onAnnounced()
    this.deps.timers.runUntilStopped(Effect.gen(() => this.watchUntilReached(holdsBack)))
  }

  protected examine(connection: Connection) {
    return this.deps.subscription.last(connection).pipe(
      Effect.flatMap((answer) => this.showsBacklog(connection, answer)),
      Effect.map((hasBacklog) => hasBacklog ? "goesOn" as const : "ended" as const)
    )
  }

  private *watchUntilReached(holdsBack: boolean): Effect.fn.Return<void> {
    const { ackSender, buffer: { permits }, position, stats, subscription } = this.deps
    const { baseTopic, segment, subscribe } = this.settings
    const progress = () => `${position.cursor.furthest?.entryId} ${stats.acknowledged}`
    /** The chunked messages whose last chunk is stored. */
    const whole = new Set<string>()
    // Each generation of segments that an earlier consumer has drained would otherwise cost a second.
    if (subscription.beganAtEnd) yield* this.confirm()
    for (let quietSeconds = 0; !this.isReached;) {
      ackSender.flush()
      const before = progress()
      yield* Effect.sleep("1 second")
      if (progress() !== before || permits.accountUnsafe.isPaused || permits.isExhausted) {
        quietSeconds = 0
        continue
      }
      yield* this.acknowledgeCutMessages(whole)
      // A broker doesn't always announce the end, for example after a seek to it.
      if (++quietSeconds <= 3 || quietSeconds % 10 === 0) yield* this.confirm()
      if (quietSeconds !== secondsToWarn || !holdsBack || permits.accountUnsafe.queued > 0) continue
      yield* logWarning(
        "segment_holds_back",
        baseTopic,
        `${baseTopic}: the sealed segment ${segment} has had a backlog of subscription ${subscribe.subscription} for ` +
          `${secondsToWarn} s, and later messages of its keys wait for that; ${
            this.deps.consumer.holds.holdsKeys
              ? "a failed message may hold it, so look at heldKeys"
              : "acknowledge its last messages without waiting for more"
          }`
      )
    }
  }

  /**
   * Acknowledges the chunks of messages that the seal of a segment has cut. Their producers send them again whole, and the chunks would
   * keep the segment from ending. Another consumer may have the rest, so this reads the segment to be sure that no last chunk is stored.
   */
  private acknowledgeCutMessages(whole: Set<string>): Effect.Effect<void> {
    const { chunks, subscription, subscription: { connection } } = this.deps
    const { topic } = this.settings
    const pending = ChunkAssembly.pendingOf(chunks.assembly, topic).filter(({ uuid }) => !whole.has(uuid))
    if (connection === undefined || pending.length === 0) return Effect.void
    const cut = new Map(pending.map((message) => [message.uuid, message]))
    const from = MessageId.firstOf(pending.map(({ entry }) => entry))
    const until = ({ chunkId, numChunksFromMsg, uuid }: MessageMetadata) => {
      if (chunkId === numChunksFromMsg - 1 && cut.delete(uuid)) whole.add(uuid)
      return cut.size === 0
    }
    const read = readSealed(subscription.askerOn(connection), { from, purpose: "chunks" }, until)
    // Without an answer nothing is acknowledged, and the caller asks again.
    return Effect.ignore(Effect.map(Effect.timeout(read, "5 minutes"), () => {
      for (const message of cut.values()) chunks.cut(message)
    }))
  }
}
