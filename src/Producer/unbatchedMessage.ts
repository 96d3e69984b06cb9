/**
 * A message that travels by itself, not in a batch: whole, or in chunks. How far it has been written and what has been
 * received is all here; the send path does the writing.
 *
 * Its bytes are at hand, or come from a stream while it is written (`feed`).
 */
import * as ChunkSplitter from "../Chunking/chunkSplitter.ts"
import type { DataKey } from "../Encryption/dataKey.ts"
import * as MessageId from "../MessageId.ts"
import type { MessageMetadataInput } from "../Protocol/PulsarApiGenerated.js"
import type { ByteStreamSource } from "./byteStream.ts"
import { type Item, payloadOf, type SendGroup, type SendReceipt } from "./pipeline/pendingSend.ts"

export class OwnEntryMessage {
  readonly group: SendGroup
  readonly index: number
  readonly item: Item
  /** Where the bytes come from, when they are not at hand. */
  readonly feed: ByteStreamSource | undefined
  /** The whole message's bytes, as they travel. */
  readonly size: number
  readonly sequenceId: number
  readonly uuid: string
  /** The message's metadata without the chunk fields. */
  readonly metadata: MessageMetadataInput
  /** The data key of the whole message, whatever key comes after it; its metadata knows the recipients. */
  readonly dataKey: DataKey | undefined
  /** Payload bytes of a chunk; the whole payload's when it goes whole. */
  chunkSize = 0
  numChunks = 1
  /** The next chunk to write. */
  next = 0
  /** The entries of the chunks that have their receipt. */
  readonly entries: Array<MessageId.EntryId> = []
  /** The chunks that have their receipt; one that says "deduplicated" names no entry. */
  settledChunks = 0
  /** The broker has the message already, under the same sequence id. */
  isDuplicate = false
  /** The producer gave it a new sequence id and has written it once only, so it can't be a duplicate. */
  isFirstTry = false
  /** The broker got a chunk of it damaged once, and refused it. */
  damaged = false
  /** No chunk of it is written any more, and its receipts mean nothing. */
  dropped = false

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
    this.feed = item.feed
    this.size = item.feed?.length ?? payloadOf(item).length
    this.sequenceId = sequenceId
    this.uuid = uuid
    this.metadata = metadata
    this.dataKey = dataKey
  }

  get isChunked(): boolean {
    return this.numChunks > 1
  }

  /** Every chunk is in the pending queue or settled. */
  get isWritten(): boolean {
    return this.next === this.numChunks
  }

  /** Some of its bytes have not come yet, and only its caller can bring them. */
  get isIncomplete(): boolean {
    return this.feed !== undefined && !this.feed.ended
  }

  /** The next chunk's size in bytes. */
  get nextSize(): number {
    const { end, start } = ChunkSplitter.chunkRange(this.next, this.size, this.chunkSize)
    return end - start
  }

  /** Whether the next chunk's bytes are here. */
  get hasNext(): boolean {
    return this.feed === undefined || this.feed.has(this.nextSize)
  }

  /** The next chunk's bytes, and one on. */
  takeNext(): Uint8Array {
    const { end, start } = ChunkSplitter.chunkRange(this.next++, this.size, this.chunkSize)
    return this.feed === undefined ? payloadOf(this.item).subarray(start, end) : this.feed.take(end - start)
  }

  forgetReceipts(): void {
    this.entries.length = 0
    this.settledChunks = 0
    this.isDuplicate = false
  }

  /** The caller's receipt, when every chunk has its receipt. */
  receipt(partition: number): SendReceipt {
    const last = this.entries[this.entries.length - 1]
    return this.isDuplicate || last === undefined
      ? { _tag: "Deduplicated", sequenceId: this.sequenceId }
      : new MessageId.MessageId(
        last.ledgerId,
        last.entryId,
        partition,
        -1,
        0,
        this.isChunked ? this.entries : undefined
      )
  }
}
