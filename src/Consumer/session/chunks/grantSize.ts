/**
 * For how many bytes a consumer of chunked messages on Shared has permits out. Mutable, one per session.
 *
 * Permits can't be taken back, and a consumer can leave safely only when they are used up. So on a narrow link they follow the measured
 * rate. Elsewhere they don't, because Pulsar 3 and 4 can strand a message whenever a grant runs out. This class can go with them.
 */
import { isChunk } from "../../../Chunking/reducer.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as Limits from "./limits.ts"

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
    if (this.slowSamples < Limits.wideLink.messages || queueSize * this.largestEntry <= Limits.narrowLink.leastBytes) {
      return Limits.maxGrantedBytes
    }
    return Math.min(
      Limits.maxGrantedBytes,
      Math.max(this.recentBytes, Limits.narrowLink.leastBytes, Limits.narrowLink.leastMessages * this.messageBytes)
    )
  }

  onEntry(metadata: MessageMetadata, bytes: number, now: number): void {
    const { sample } = this
    this.recentBytes = bytes + this.recentBytes * Math.exp((this.arrivedAt - now) / Limits.narrowLink.millis)
    this.arrivedAt = now
    this.largestEntry = Math.max(this.largestEntry, bytes)
    if (sample !== undefined) sample.bytes += bytes
    if (!isChunk(metadata)) return
    this.messageBytes = metadata.totalChunkMsgSize
    if (metadata.chunkId === 0) this.sample ??= { since: now, bytes: 0 }
    if (sample === undefined || metadata.chunkId < metadata.numChunksFromMsg - 1) return
    this.slowSamples = sample.bytes < Limits.wideLink.bytesPerMilli * (now - sample.since) ? this.slowSamples + 1 : 0
    this.sample = undefined
  }
}
