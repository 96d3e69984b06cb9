/**
 * A message that is not batched, and is sent whole or in chunks. It tracks which chunks are written and which are
 * confirmed; the pipeline does the writing.
 *
 * Its bytes are either in memory, or come from a stream (`source`) while it is written.
 */
import * as ChunkSplitter from "../Chunking/chunkSplitter.ts"
import type { Part } from "../Client/parts.ts"
import type { DataKey } from "../Encryption/dataKey.ts"
import * as MessageId from "../MessageId.ts"
import type { MessageMetadataInput } from "../Protocol/PulsarApiGenerated.js"
import type { ByteStreamSource } from "./byteStream.ts"
import { type Item, payloadOf, type SendGroup, type SendReceipt } from "./pipeline/pendingSend.ts"

export class UnbatchedMessage {
  readonly group: SendGroup
  readonly index: number
  readonly item: Item
  /** The source of a streamed message's bytes. Undefined if the payload is in memory. */
  readonly source: ByteStreamSource | undefined
  /** The size of the whole payload, after compression. */
  readonly size: number
  readonly sequenceId: number
  readonly uuid: string
  /** The message's metadata without the chunk fields. */
  metadata: MessageMetadataInput
  /**
   * The data key that encrypts all chunks of this message, even if the producer renews its key meanwhile. It can't
   * change, because the message's metadata already carries this key, encrypted for each recipient.
   */
  readonly dataKey: DataKey | undefined
  /** The payload bytes per chunk. For a message that isn't chunked, the whole payload size. */
  chunkSize = 0
  numChunks = 1
  /** The id of the next chunk to write. */
  next = 0
  /** The entry ids of the confirmed chunks. */
  readonly entries: Array<MessageId.EntryId> = []
  /** The number of confirmed chunks, including deduplicated ones, which have no entry id. */
  settledChunks = 0
  /** Whether the broker reported the message as a duplicate of its sequence id. */
  isDuplicate = false
  /** Whether the message has a fresh sequence id and was written only once, so that it can't really be a duplicate. */
  isFirstTry = false
  /** Whether the broker has rejected one of this message's chunks for a bad checksum. */
  damaged = false
  /** Whether the message was abandoned: no more chunks are written, and its receipts are ignored. */
  dropped = false
  private isStamped = false

  constructor(
    group: SendGroup,
    index: number,
    item: Item,
    sequenceId: number,
    uuid: string,
    metadata: MessageMetadataInput,
    dataKey?: DataKey
  ) {
    this.group = group
    this.index = index
    this.item = item
    this.source = item.source
    this.size = item.source?.length ?? payloadOf(item).length
    this.sequenceId = sequenceId
    this.uuid = uuid
    this.metadata = metadata
    this.dataKey = dataKey
  }

  get isChunked(): boolean {
    return this.numChunks > 1
  }

  /** Whether every chunk is pending or confirmed. */
  get isWritten(): boolean {
    return this.next === this.numChunks
  }

  /** Whether the message still needs bytes from its caller's stream. */
  get isIncomplete(): boolean {
    return this.source !== undefined && !this.source.ended
  }

  /** The next chunk's size in bytes. */
  get nextSize(): number {
    const { end, start } = ChunkSplitter.chunkRange(this.next, this.size, this.chunkSize)
    return end - start
  }

  /** Whether the next chunk's bytes are available. */
  get hasNext(): boolean {
    return this.source === undefined || this.source.has(this.nextSize)
  }

  /**
   * Sets the publish time when the first entry is written. An earlier batch may have been dated meanwhile, and a stream's bytes can take
   * long. Times that fall mislead the broker's search for a time. Later chunks keep the time, because a seek into the middle of a message
   * can stall a Shared subscription.
   */
  stamp(publishTime: number): void {
    if (!this.isStamped && publishTime !== this.metadata.publishTime) this.metadata = { ...this.metadata, publishTime }
    this.isStamped = true
  }

  /** Returns the next chunk's bytes, and advances to the following chunk. */
  takeNext(): Uint8Array {
    const { end, start } = ChunkSplitter.chunkRange(this.next++, this.size, this.chunkSize)
    return this.source === undefined ? payloadOf(this.item).subarray(start, end) : this.source.take(end - start)
  }

  forgetReceipts(): void {
    this.entries.length = 0
    this.settledChunks = 0
    this.isDuplicate = false
  }

  /** Builds the message's receipt, once every chunk is confirmed. */
  receipt({ partition, segment }: Part): SendReceipt {
    const last = this.entries[this.entries.length - 1]
    return this.isDuplicate || last === undefined
      ? { _tag: "Deduplicated", sequenceId: this.sequenceId }
      : new MessageId.MessageId(
        last.ledgerId,
        last.entryId,
        partition,
        -1,
        0,
        this.isChunked ? this.entries : undefined,
        undefined,
        segment
      )
  }
}
