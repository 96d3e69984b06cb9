/** Where a session leaves the bytes of parked chunks, and gets them back: the consumer's spool if it has one, and else the topic. */
import * as Effect from "effect/Effect"
import type * as ChunkAssembly from "../../../Chunking/reducer.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { StoredChunk } from "../../messages/storedChunk.ts"
import { type ArrivedChunk, SpooledMessage } from "../../spool/chunkSpool.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { StoredChunks } from "./storedChunks.ts"

interface Deps {
  readonly buffer: SessionBuffer
  readonly stored: StoredChunks
}

/**
 * A broker can be faster than a healthy disk, so unwritten chunks beyond `freeBytes` count against the receiver queue. They count twice,
 * which leaves room for those on their way. A disk that takes `looks` timers for a chunk is left to fall behind for `pauseMillis`.
 * Unlike the clock, timers don't blame the disk for a blocked event loop.
 */
const backpressure = { freeBytes: 4 * 1024 * 1024, weight: 2, lookMillis: 500, looks: 6, pauseMillis: 60_000 }

export class ParkedBytes extends SessionComponent<Deps> {
  private readonly parking = this.deps.consumer.memory.parking
  /** The spooled messages that are streamed or complete, each by the object that stands for it in the session. */
  private readonly spooled = new Map<object, SpooledMessage>()
  /** The unwritten payloads, oldest first, with the bytes that they count, and the look at which they are overdue. */
  private readonly counted = new Map<Uint8Array, { readonly bytes: number; readonly due: number }>()
  private looks = 0
  private countsFrom = -Infinity
  private readonly recycle = (payload: Uint8Array) => this.deps.subscription.recycle(payload)

  /** Spools chunks of one message under assembly. */
  spoolUnfinished(chunks: ReadonlyArray<ChunkAssembly.Chunk<MessageMetadata>>): void {
    const { deps: { buffer, timers }, parking } = this
    let { unwrittenBytes } = parking.spool!
    for (const { payload } of timers.now < this.countsFrom ? [] : chunks) {
      unwrittenBytes += payload.length
      const bytes = unwrittenBytes > backpressure.freeBytes ? backpressure.weight * payload.length : 0
      this.counted.set(payload, { bytes, due: this.looks + backpressure.looks })
      buffer.permits.countParked(bytes)
    }
    timers.startIn(this.checkDisk, backpressure.lookMillis)
    parking.spool!.add(parking.placeOf(chunks[0]), chunks, this.onReleased)
  }

  private readonly onReleased = (payload: Uint8Array): void => {
    this.uncount(payload)
    this.recycle(payload)
  }

  private readonly checkDisk = (now: number): void => {
    const [oldest] = this.counted.values()
    if (oldest === undefined) return
    if (++this.looks < oldest.due) return this.deps.timers.startIn(this.checkDisk, backpressure.lookMillis)
    this.countsFrom = now + backpressure.pauseMillis
    this.parking.spool!.warnOfSlowness()
    this.uncountAll()
  }

  private uncountAll(): void {
    for (const payload of this.counted.keys()) this.uncount(payload)
  }

  private uncount(payload: Uint8Array): void {
    const bytes = this.counted.get(payload)?.bytes ?? 0
    this.counted.delete(payload)
    if (bytes === 0) return
    const { permits } = this.deps.buffer
    permits.countParked(-bytes)
    permits.refill()
  }

  /** Keeps the spooled chunks of a message that has left the reducer, until `free`. */
  keep(owner: object, parts: ChunkAssembly.Parts<unknown>): void {
    const spooled = this.parking.take(parts)
    if (spooled !== undefined) this.spooled.set(owner, spooled)
  }

  /** Takes over the buffer of a stream's chunk. */
  park(owner: object, chunk: ArrivedChunk): void {
    const { spool } = this.parking
    if (spool === undefined) return this.recycle(chunk.payload)
    if (!this.spooled.has(owner)) this.spooled.set(owner, new SpooledMessage())
    spool.add(this.spooled.get(owner)!, [chunk], this.recycle)
  }

  free(owner: object): void {
    if (this.spooled.has(owner)) this.parking.spool!.free(this.spooled.get(owner)!)
    this.spooled.delete(owner)
  }

  freeAll(): void {
    this.uncountAll()
    for (const owner of this.spooled.keys()) this.free(owner)
  }

  /** Reads payloads in any order, and succeeds with whether `use` has got them all. See `ChunkSpool.read` for `payloads`. */
  read<A extends StoredChunk>(
    chunks: ReadonlyArray<A>,
    use: (chunk: A, payload: Uint8Array) => void,
    payloads: "lent" | "given"
  ): Effect.Effect<boolean> {
    const { deps: { stored, subscription, timers }, parking, recycle } = this
    return Effect.gen(function*() {
      const left = parking.spool === undefined ? chunks : yield* parking.spool.read(chunks, use, payloads)
      if (left.length === 0) return true
      const [connection, since] = [subscription.connection, timers.now]
      const hasAll = yield* stored.readPayloads(left, (chunk, payload) => {
        use(chunk, payload)
        if (payloads === "lent") recycle(payload)
      })
      // The time of an outage says nothing about second readings.
      if (hasAll && subscription.connection === connection) parking.onSecondReading(since, timers.now)
      return hasAll
    })
  }
}
