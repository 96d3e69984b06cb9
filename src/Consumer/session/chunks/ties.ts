/**
 * The chunked messages that the broker has tied to this consumer of a Shared subscription. Mutable, one per session. It only decides,
 * and sends nothing.
 *
 * From Pulsar 3.0 on, a first chunk ties its message to a consumer, and the last chunk ends the tie. This class stays while a chunk that
 * its consumer can't take blocks the whole subscription. Ties follow the entries that arrive, and not the assembly, because the broker
 * doesn't know what the consumer gives up.
 */
import { BoundedMap } from "../../../internal/boundedMap.ts"
import { compareEntries, type EntryId } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { maxEntriesOfRead } from "../flow/permits.ts"
import * as Limits from "./limits.ts"

export interface Tie {
  readonly uuid: string
  readonly entries: Array<EntryId>
  /** The number of chunks that have yet to arrive. */
  readonly lacking: number
  readonly chunkBytes: number
  readonly totalBytes: number
  readonly chunkId: number
  /** The highest of its chunks. */
  readonly redeliveryCount: number
  /** When its latest chunk arrived. */
  readonly at: number
  /**
   * Whether a grant has run out since then. The broker counts a message's chunks against another consumer's permits, so it may have
   * ended the tie without sending them. Only a redelivery of the first chunk then frees them.
   */
  isSuspect: boolean
  /** For how long the broker has been without permits since its first chunk, and since its latest. */
  waited: number
  waitedForNext: number
}

const endsInOneRead = ({ chunkBytes, lacking }: Tie): boolean =>
  lacking <= maxEntriesOfRead && (lacking - 1) * chunkBytes <= Limits.brokerReadBytes

export class Ties {
  /** When the latest chunk arrived. */
  lastChunkAt = -Infinity
  /** When the latest entry arrived. A stranded message stops other entries too. */
  lastEntryAt = -Infinity
  /** The number of chunks of the latest message. */
  chunksEach = 1
  private readonly open = new BoundedMap<string, Tie>(Limits.maxRemembered)
  /** The furthest chunk of each restarted message, until its first chunk comes back. */
  private readonly restarted = new BoundedMap<string, number>(Limits.maxRemembered)
  /** The restarted messages whose owner is unknown. One that was only waiting behind a stranded message is still tied to this consumer. */
  private readonly doubted = new BoundedMap<string, Tie>(Limits.maxRemembered)

  inDoubtSince(time: number): ReadonlyArray<Tie> {
    return [...this.doubted.values()].filter(({ at }) => at > time)
  }

  get all(): ReadonlyArray<Tie> {
    return [...this.open.values()]
  }

  get isEmpty(): boolean {
    return this.open.size === 0
  }

  onChunk(entry: EntryId, metadata: MessageMetadata, chunkBytes: number, redeliveries: number, at: number): void {
    const { chunkId, numChunksFromMsg, totalChunkMsgSize: totalBytes, uuid } = metadata
    const lacking = numChunksFromMsg - 1 - chunkId
    this.lastChunkAt = at
    this.chunksEach = numChunksFromMsg
    // A first chunk ends the doubt about its own message. The broker redelivers in order, so earlier ones have gone to other consumers.
    for (const tie of chunkId === 0 ? this.doubted.values() : []) {
      if (compareEntries(tie.entries[0], entry) <= 0) this.doubted.delete(tie.uuid)
    }
    if (lacking <= 0) return void this.open.delete(uuid)
    const known = this.open.get(uuid)
    const entries = known?.entries ?? []
    const redeliveryCount = Math.max(redeliveries, known?.redeliveryCount ?? 0)
    // A redelivery brings the same entries again.
    if (chunkId === 0 && entries.length > 0 && compareEntries(entry, entries[0]) <= 0) entries.length = 0
    entries.push(entry)
    this.open.set(uuid, {
      uuid,
      entries,
      chunkId,
      lacking,
      chunkBytes,
      totalBytes,
      redeliveryCount,
      at,
      isSuspect: false,
      waited: known?.waited ?? 0,
      waitedForNext: 0
    })
  }

  onGrantUsedUp(now: number): void {
    for (const tie of this.open.values()) {
      if (now - tie.at > Limits.abandonedTieMillis) this.open.delete(tie.uuid)
      else tie.isSuspect = endsInOneRead(tie)
    }
  }

  /** Returns whether the wait for a message's next chunk has doubled. */
  onWaited(millis: number): boolean {
    let hasDoubled = false
    for (const tie of this.open.values()) {
      hasDoubled ||= Math.floor(Math.log2(tie.waitedForNext + millis)) > Math.floor(Math.log2(tie.waitedForNext))
      tie.waited += millis
      tie.waitedForNext += millis
    }
    return hasDoubled
  }

  /** The chunks that the open messages lack, the bytes that they have, and whether the broker has waited long for each of them. */
  get needs(): { readonly chunks: number; readonly heldBytes: number; readonly areSlow: boolean } {
    let [chunks, heldBytes, areSlow] = [0, 0, !this.isEmpty]
    for (const tie of this.open.values()) {
      chunks += tie.lacking
      areSlow &&= tie.waited >= Limits.slow.waitMillis
      heldBytes += Math.max(0, tie.totalBytes - tie.lacking * tie.chunkBytes)
    }
    return { areSlow, chunks, heldBytes }
  }

  /** If the broker still has the tie, the first chunk comes back to this consumer and opens it again. */
  onRestarted(uuid: string, at: number): void {
    const tie = this.open.get(uuid)
    if (tie === undefined) return
    this.restarted.set(uuid, tie.chunkId)
    this.doubted.set(uuid, { ...tie, at, lacking: tie.chunkId + 1 + tie.lacking })
    this.open.delete(uuid)
  }

  /** Whether a chunk has crossed the restart of its message. The first chunks may have gone to another consumer, which needs this one. */
  hasCrossedRestart({ chunkId, uuid }: MessageMetadata): boolean {
    const hasCrossed = chunkId > (this.restarted.get(uuid) ?? Infinity)
    if (hasCrossed) this.restarted.set(uuid, chunkId)
    else this.restarted.delete(uuid)
    return hasCrossed
  }

  clear(): void {
    this.open.clear()
    this.restarted.clear()
    this.doubted.clear()
  }
}
