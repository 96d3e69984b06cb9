/**
 * Drops what was published before a seek's time, if the session has begun earlier than the broker's search for that time has ended.
 * Mutable, without an Effect runtime.
 */
import { isChunk } from "../../../Chunking/reducer.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"

export class TimeFilter {
  private readonly millis: number
  /** The topic's end at the seek. A later message is wanted whatever its time, because its producer's clock may be behind. */
  private readonly end: EntryId
  /** The unfinished uploads of which a chunk was dropped. */
  private readonly uploads = new Set<string>()

  constructor(millis: number, end: EntryId) {
    this.millis = millis
    this.end = end
  }

  drops(entry: EntryId, metadata: MessageMetadata): boolean {
    const { chunkId, numChunksFromMsg, publishTime, uuid } = metadata
    if (Uint64.toNumber(publishTime) >= this.millis) return false
    if (isBefore(this.end, entry) && !this.uploads.has(uuid)) return false
    if (isChunk(metadata) && chunkId < numChunksFromMsg - 1) this.uploads.add(uuid)
    else this.uploads.delete(uuid)
    return true
  }
}
