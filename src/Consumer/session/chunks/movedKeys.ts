/**
 * Keeps the order of a key that has moved to this Key_Shared consumer in the middle of a chunked message. When the previous consumer
 * restarts the message, the broker frees the key before it queues the first chunks. So the later chunks, and later messages, can arrive first.
 * Keys move like that from Pulsar 4.0 on. This can go when brokers queue the chunks first.
 */
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import type { Chunk } from "../../../Chunking/reducer.ts"
import { BoundedMap } from "../../../internal/boundedMap.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"
import * as Limits from "./limits.ts"

interface Deps {
  readonly buffer: SessionBuffer
  /** Waits for all that the broker has sent. */
  readonly catchUp: Effect.Effect<unknown, unknown>
}

/** A message that lacks earlier chunks than those that have arrived. */
interface Gap {
  highestChunkId: number
  isFilling: boolean
  readonly releaseKey: () => void
  readonly timeout: Fiber.Fiber<void>
}

export class MovedKeys extends SessionComponent<Deps> {
  private readonly gaps = new Map<string, Gap>()
  private readonly timedOut = new BoundedMap<string, true>(Limits.maxRemembered)

  /** `count` is the number of chunks that the message has with this one, or undefined if it expects no more. */
  onChunk({ chunkId, metadata, uuid }: Chunk<MessageMetadata>, count: number | undefined): void {
    const gap = this.gaps.get(uuid)
    if (gap !== undefined) {
      gap.isFilling ||= chunkId < gap.highestChunkId
      gap.highestChunkId = Math.max(gap.highestChunkId, chunkId)
      if (count === undefined || count > gap.highestChunkId) this.close(uuid)
    } else if (this.timedOut.has(uuid)) {
      if (chunkId === 0) this.warnOfOrder(uuid)
    } else if (count !== undefined && count <= chunkId) {
      this.gaps.set(uuid, {
        highestChunkId: chunkId,
        isFilling: false,
        releaseKey: this.deps.buffer.blockKey(metadata),
        timeout: this.deps.timers.runUntilStopped(this.timeOut(uuid))
      })
    }
  }

  private timeOut(uuid: string): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      const { buffer, catchUp } = this.deps
      while (true) {
        yield* Effect.sleep(Limits.movedKeyMillis)
        // After a lost connection, the next subscribe brings the key's messages again.
        if (yield* Effect.isFailure(catchUp)) continue
        const gap = this.gaps.get(uuid)!
        const { isPaused } = buffer.permits.accountUnsafe
        if (!gap.isFilling && !isPaused) break
        // A pause can end just before the next look.
        gap.isFilling = isPaused
      }
      this.timedOut.set(uuid, true)
      this.release(uuid)
      buffer.onReadEnd()
    })
  }

  private close(uuid: string): void {
    this.gaps.get(uuid)!.timeout.interruptUnsafe()
    this.release(uuid)
  }

  private release(uuid: string): void {
    this.gaps.get(uuid)!.releaseKey()
    this.gaps.delete(uuid)
  }

  private warnOfOrder(uuid: string): void {
    this.timedOut.delete(uuid)
    this.warn(
      "chunks_stalled",
      `the broker has stalled in the middle of a chunked message (${uuid}), whose first chunk came more than ${
        Limits.movedKeyMillis / 1000
      } s after later ones; later messages of its key may have overtaken it`
    )
  }

  forgetEpoch(): void {
    for (const uuid of this.gaps.keys()) this.close(uuid)
    this.timedOut.clear()
  }
}
