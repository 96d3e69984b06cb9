/**
 * From Pulsar 3.0 on, a chunk that its Shared consumer can't take stops all other consumers. On Key_Shared too, a stream's unread chunks keep
 * the permits from idle handlers. This class ends the backpressure for such a message, and stays while permits count chunks.
 *
 * Such a message is *slow*. The consumer takes its remaining chunks ahead of the application, and parks those beyond its memory limits.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { hasRoomFor } from "../../../Client/inquiry/topicLimits.ts"
import type { StoredChunk } from "../../messages/storedChunk.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { ChunkReceiver } from "./chunkReceiver.ts"
import * as Limits from "./limits.ts"
import type { SharedChunks } from "./sharedChunks.ts"
import type { StoredChunks } from "./storedChunks.ts"

interface Deps {
  readonly buffer: SessionBuffer
  readonly chunks: ChunkReceiver
  readonly shared: SharedChunks | undefined
  readonly stored: StoredChunks
}

const { checkMillis, recounts, trialMillis, waitMillis } = Limits.slow

export class SlowMessages extends SessionComponent<Deps> {
  /** Without a queue nothing may be fetched ahead. Where a memory limit gives a message up, further chunks could lose a healthy one. */
  private readonly isEnabled = !this.settings.singleActive && this.settings.receiverQueueSize > 0 &&
    this.deps.chunks.config.waitsForRoom === true
  /** For how long the broker had been without permits in all, at the last check. */
  private waited = 0
  private trial = { hasPassed: false, validUntil: -Infinity }

  /** Called when the broker has no permits left. */
  onExhausted(): void {
    const { chunks, shared, timers } = this.deps
    const hasMessages = shared?.hasTies === true || (chunks.streamed?.open.size ?? 0) > 0
    if (this.isEnabled && hasMessages) timers.startIn(this.check, checkMillis)
  }

  private readonly check = (now: number): void => {
    const { buffer, chunks: { streamed }, shared, stored, subscription: { connection } } = this.deps
    const before = this.waited
    this.waited = now - buffer.time.now()
    // The waits between the last check and the start of this one's timer were for other messages.
    const millis = Math.min(checkMillis, this.waited - before)
    if (connection === undefined) return
    for (const open of streamed?.open.values() ?? []) {
      open.waited += millis
      if (open.waited < waitMillis || !open.canPark || !stored.isAvailable) continue
      if (open.isSlow || this.passesTrial(open.streamed.chunks[0], connection)) streamed!.takeAhead(open)
    }
    shared?.onWaited(millis)
    // This grants the freed permits, or else calls `onExhausted` again.
    buffer.onReadEnd()
  }

  /** A later check finds the result of a new trial. */
  private passesTrial(chunk: StoredChunk, connection: Connection): boolean {
    const { timers } = this.deps
    if (timers.now < this.trial.validUntil) return this.trial.hasPassed
    this.trial = { hasPassed: false, validUntil: Infinity }
    timers.runUntilStopped(Effect.match(this.runTrial(chunk, connection), {
      onFailure: () => void (this.trial.validUntil = timers.now + waitMillis),
      onSuccess: (hasPassed) => void (this.trial = { hasPassed, validUntil: timers.now + trialMillis })
    }))
    return false
  }

  /** A parked chunk that can't be read again fails its stream. So a reading must work now, and after further consumers have joined. */
  private runTrial(chunk: StoredChunk, connection: Connection): Answer<boolean> {
    const { stored, subscription } = this.deps
    return Effect.gen(function*() {
      if (!(yield* stored.readPayloads([chunk], (_, payload) => subscription.recycle(payload)))) return false
      const hasRoom = yield* Effect.repeat(hasRoomFor(Limits.sparePlaces, subscription.askerOn(connection)), {
        until: (hasRoom) => hasRoom,
        times: recounts,
        schedule: Schedule.jittered(Schedule.spaced("1 second"))
      })
      if (!hasRoom) stored.onNearLimit()
      return hasRoom
    })
  }
}
