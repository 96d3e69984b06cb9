/**
 * For how many bytes a consumer of chunked messages on Shared has permits out. Mutable, one per session.
 *
 * Permits can't be taken back, and a consumer can leave safely only when they are used up. So on a narrow link they follow the measured
 * rate. Elsewhere they don't, because the broker can strand a message whenever a grant runs out.
 */
import { isChunk } from "../../../Chunking/reducer.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"

const mostBytes = 24 * 1024 * 1024
/** A link counts as narrow unless the chunks of one of the latest messages have come at this rate. */
const wide = { bytesPerMilli: 16_000, messages: 10 }
/** A narrow link gets permits for the bytes of about the last `millis`. */
const narrow = { millis: 1000, leastBytes: 3 * 1024 * 1024, leastMessages: 2 }

export class GrantSize {
  /** The bytes of the arrived entries, which fade with their age. */
  private recentBytes = 0
  private arrivedAt = -Infinity
  private messageBytes = 0
  private largestEntry = 0
  /** The bytes that have followed a first chunk. The next last chunk ends the sample, so no pause between messages counts. */
  private sample: { readonly since: number; bytes: number } | undefined
  private slowSamples = Infinity

  bytesFor(queueSize: number): number {
    // The permit account's estimate of an entry begins at the broker's limit, so a needless bound would still shrink its first grants.
    if (this.slowSamples < wide.messages || queueSize * this.largestEntry <= narrow.leastBytes) return mostBytes
    return Math.min(mostBytes, Math.max(this.recentBytes, narrow.leastBytes, narrow.leastMessages * this.messageBytes))
  }

  onEntry(metadata: MessageMetadata, bytes: number, now: number): void {
    const { sample } = this
    this.recentBytes = bytes + this.recentBytes * Math.exp((this.arrivedAt - now) / narrow.millis)
    this.arrivedAt = now
    this.largestEntry = Math.max(this.largestEntry, bytes)
    if (sample !== undefined) sample.bytes += bytes
    if (!isChunk(metadata)) return
    this.messageBytes = metadata.totalChunkMsgSize
    if (metadata.chunkId === 0) this.sample ??= { since: now, bytes: 0 }
    if (sample === undefined || metadata.chunkId < metadata.numChunksFromMsg - 1) return
    this.slowSamples = sample.bytes < wide.bytesPerMilli * (now - sample.since) ? this.slowSamples + 1 : 0
    this.sample = undefined
  }
}
