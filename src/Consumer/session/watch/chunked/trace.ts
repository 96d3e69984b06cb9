/** What a gapless reading of the topic shows of one chunked message. Mutable, without an Effect runtime. */
import { originOf, signerOf } from "../../../../Chunking/origin.ts"
import { isChunk } from "../../../../Chunking/reducer.ts"
import type { StoredEntry } from "../../../../Client/inquiry/readEntries.ts"
import type { EntryId } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../../Protocol/uint64.ts"
import type { StoredChunk } from "../../../messages/storedChunk.ts"
import * as Limits from "../../chunks/limits.ts"
import type { Oldest } from "./verdicts.ts"

export class Trace {
  readonly head: MessageMetadata
  /** The position up to which the topic is read. */
  reached: EntryId
  /** The message's entries that the reading has found. */
  readonly found: Array<StoredChunk> = []
  /** Whether the reading has found all chunks. They can be stored out of order, so the last one proves only that the send has ended. */
  isWhole = false
  private hasLastChunk = false
  private readonly chunkIds = new Set<number>()
  /** A likely successor that the consumer has received itself. It is worth reading that far. */
  private hint: EntryId | undefined
  private readonly signer: string | undefined
  private hasGap = false
  private bytesPast = 0
  /** The value of `bytesPast` at the first successor. */
  private successorAt: number | undefined

  constructor(head: MessageMetadata, after: EntryId) {
    this.head = head
    this.reached = after
    this.signer = originOf(head.uuid) && signerOf(head.uuid)
  }

  /**
   * Whether the message's producer has written this entry later. This client's producer writes nothing between two chunks, and other
   * clients do. The name alone proves nothing, because another producer can have it in between.
   */
  private isSuccessor(later: MessageMetadata): boolean {
    return signerOf(later.uuid) === this.signer && this.mayBeSuccessor(later)
  }

  private mayBeSuccessor(later: MessageMetadata): boolean {
    const { head, signer } = this
    return signer !== undefined && later.producerName === head.producerName &&
      later.replicatedFrom === head.replicatedFrom &&
      Uint64.toBigInt(later.sequenceId) > Uint64.toBigInt(head.sequenceId)
  }

  /** `isKnown` leaves out an entry of the message that the consumer has. */
  visit({ bytes, content, id }: StoredEntry, isKnown = false): void {
    if (!isBefore(this.reached, id)) return
    this.reached = id
    this.bytesPast += bytes
    if (content === undefined) return void (this.hasGap = true)
    const { metadata, payload } = content
    if (this.isWhole) return
    if (metadata.uuid !== this.head.uuid) {
      return void (this.isSuccessor(metadata) && (this.successorAt ??= this.bytesPast))
    }
    this.bytesPast = 0
    this.successorAt = undefined
    if (isKnown) return
    this.found.push({ entry: id, metadata, size: payload.length })
    if (metadata.chunkId === 0) this.chunkIds.clear()
    this.isWhole = this.chunkIds.add(metadata.chunkId).size >= metadata.numChunksFromMsg
    this.hasLastChunk ||= metadata.chunkId >= metadata.numChunksFromMsg - 1
  }

  onReceived(entry: EntryId, metadata: MessageMetadata): void {
    if (this.hint === undefined && this.mayBeSuccessor(metadata)) this.hint = entry
  }

  /** Whether the message can never be complete, on a topic that ends with `last`. */
  isDead(last: EntryId): boolean {
    return this.successorAt !== undefined && !this.hasGap && !this.hasLastChunk &&
      (!isBefore(this.reached, last) || this.bytesPast - this.successorAt >= Limits.bytesPastSuccessor)
  }

  /** Negative while the message is delayed. */
  sinceDue(wallTime: number): number {
    return Object.hasOwn(this.head, "deliverAtTime") ? wallTime - Uint64.toNumber(this.head.deliverAtTime) : Infinity
  }

  kindAt(last: EntryId): Oldest["kind"] {
    if (!isChunk(this.head)) return "small"
    if (this.isWhole) return "whole"
    if (this.isDead(last)) return "dead"
    return this.isCold || !isBefore(this.reached, last) ? "unfinished" : "unread"
  }

  /** Whether the reading has gone far enough without a result. */
  get isCold(): boolean {
    const hasLead = !this.hasGap && !this.hasLastChunk &&
      (this.successorAt !== undefined || (this.hint !== undefined && isBefore(this.reached, this.hint)))
    return this.bytesPast > Limits.maxBytesPastChunk && !hasLead
  }
}
