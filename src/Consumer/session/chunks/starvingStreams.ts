/**
 * Feeds the streams that wait for a chunk which the subscription can't deliver, because it lies behind a full queue or the broker
 * withholds it. `lookAhead.ts` finds the chunk on the topic.
 */
import * as Effect from "effect/Effect"
import type { MessageName } from "../../../Chunking/progress.ts"
import type { Verdict } from "../../../Chunking/reducer.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { State } from "../../messages/messageState.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { hasExpiredAhead } from "./expiry.ts"
import * as Limits from "./limits.ts"
import { LookAhead } from "./lookAhead.ts"
import type { OpenMessage } from "./openMessage.ts"
import type { StoredChunks } from "./storedChunks.ts"

export interface Deps {
  readonly open: ReadonlyMap<number, OpenMessage>
  readonly buffer: SessionBuffer
  readonly stored: StoredChunks
  readonly expiryMillis: number
  readonly chunks: { judge(message: MessageName, verdict: Verdict["verdict"]): void }
}

const { overdueMillis, pauseMillis } = Limits.lookAhead

export class StarvingStreams extends SessionComponent<Deps> {
  private ahead: LookAhead | undefined

  private get lookAhead(): LookAhead {
    return this.ahead ??= new LookAhead(this.deps, this.deps)
  }

  /** Lets a message that the application is reading go on ahead of the subscription. Returns false if there is no such message. */
  bypassBroker(uuid: string): boolean {
    const open = [...this.deps.open.values()].find((one) =>
      one.uuid === uuid &&
      (one.streamed.isWaiting || (one.streamed.isBegun && one.received.stateOf(-1) === State.delivered))
    )
    if (open === undefined || !this.deps.stored.isAvailable) return false
    open.isWithheld = true
    this.lookAheadFor(open)
    return true
  }

  /** Called when the broker has no permits left. */
  onExhausted(): void {
    this.deps.consumer.memory.onLongWait.add(this.onLongWait)
    for (const open of this.deps.open.values()) this.lookAheadFor(open)
  }

  /** Behind a full queue the reducer's time stands still. Without the age of those entries, each orphan would hold a handler anew. */
  private readonly onLongWait = (): void => {
    if (this.deps.buffer.permits.isExhausted) this.lookAhead.noteEnd()
  }

  /** A Shared consumer also waits behind the full queue of another one, and learns the age of those entries from the watch. */
  onTopicEnd(last: EntryId): void {
    this.lookAhead.onEnd(last)
  }

  private readonly lookAtWaiting = (now: number): void => {
    const waiting = [...this.deps.open.values()].filter(({ streamed }) => streamed.isWaiting)
    if (waiting.some(({ waitingSince }) => now - waitingSince >= pauseMillis)) {
      for (const listener of this.deps.consumer.memory.onLongWait) listener()
    }
    for (const open of waiting) this.lookAheadFor(open)
  }

  private isStarving(open: OpenMessage): boolean {
    const { buffer: { permits }, expiryMillis, timers } = this.deps
    const isOverdue = this.deps.stored.isAvailable &&
      timers.now - open.waitingSince >= overdueMillis &&
      this.lookAhead.ageOf(open.end) >= expiryMillis
    const { isPaused, queued } = permits.accountUnsafe
    // Beyond its queue the subscription gets only one entry in a round trip.
    const isCrawling = this.deps.stored.isAvailable && queued > this.settings.receiverQueueSize
    return open.streamed.isWaiting && (open.isWithheld || permits.isExhausted || isOverdue || isCrawling) && !isPaused
  }

  lookAheadFor(open: OpenMessage): void {
    if (!open.streamed.isWaiting) return
    this.deps.timers.startIn(this.lookAtWaiting, overdueMillis)
    if (open.isLookingAhead || !this.isStarving(open)) return
    open.isLookingAhead = true
    this.deps.timers.runUntilStopped(Effect.gen({ self: this }, function*() {
      yield* Effect.yieldNow
      const { end } = open
      const found = this.deps.stored.isAvailable
        ? yield* Effect.catch(
          this.findNext(open),
          () => Effect.as(Effect.sleep(pauseMillis), undefined)
        )
        : "memory_limit"
      open.isLookingAhead = false
      if (found === undefined || open.end !== end || open.streamed.isLost) return this.lookAheadFor(open)
      if (typeof found === "string") return this.deps.chunks.judge(open, found)
      open.foundAhead.push(found.entry)
      open.push(found)
    }))
  }

  /** The delivery clock stands still without permits, so the expiry is judged here. Undefined if the Stream no longer starves. */
  private findNext(open: OpenMessage) {
    return Effect.gen({ self: this }, function*() {
      const { deps: { expiryMillis }, lookAhead } = this
      const { end } = open
      let after = end
      while (this.isStarving(open) && open.end === end) {
        const last = yield* lookAhead.last
        const age = lookAhead.ageOf(end)
        while (last !== undefined && isBefore(after, last)) {
          const found = yield* lookAhead.nextChunk(open.uuid, after, last)
          after = "entry" in found ? found.entry : found
          if (!("entry" in found)) break
          if (open.continuesWith(found)) return found
          // The producer has begun again, so these chunks get no further one.
          if (found.metadata.chunkId === 0) return "expired" as const
        }
        if (hasExpiredAhead({ age, isEndKnown: last !== undefined }, expiryMillis)) return "expired" as const
        yield* Effect.sleep(pauseMillis)
      }
      return undefined
    })
  }

  forgetEpoch(): void {
    this.ahead = undefined
    this.deps.consumer.memory.onLongWait.delete(this.onLongWait)
  }
}
