/**
 * The queued messages of one batch. Each message object is created only when it is taken. So a long queue costs little
 * more than its bytes, and most objects die before the next garbage collection.
 */
import { propertyBytes } from "../../internal/properties.ts"
import { Message } from "../../Message.ts"
import type { BatchView } from "../../Protocol/batchView.ts"
import type { DeliveredEntry } from "../messages/deliveredEntry.ts"
import type { EntrySum } from "../messages/payloadSum.ts"

/**
 * The bytes that an entry or a batched message counts against `maxReceiveBytes`: its wire size, plus the overhead of
 * its properties.
 */
export const weightOf = (size: number, properties: number): number => size + properties * propertyBytes

export class QueuedBatch {
  readonly _tag = "Batch"
  readonly received: DeliveredEntry
  private readonly view: BatchView
  private readonly indexes: ReadonlyArray<number>
  /**
   * The bytes of the batch's metadata and of its messages that are not delivered. They count against `maxReceiveBytes`
   * until the first message is taken.
   */
  private readonly sharedBytes: number
  private readonly entrySum: EntrySum | undefined
  private taken = 0
  private next: Message<never> | undefined
  /** The messages after `next` that `upcoming` has created. */
  private later: Array<Message<never>> | undefined

  constructor(
    received: DeliveredEntry,
    view: BatchView,
    indexes: ReadonlyArray<number>,
    sharedBytes: number,
    entrySum: EntrySum | undefined
  ) {
    this.entrySum = entrySum
    this.received = received
    this.view = view
    this.indexes = indexes
    const leftOut = indexes.length === received.batchSize
      ? 0
      : indexes.reduce((rest, index) => rest - view.sizeAt(index), view.size)
    this.sharedBytes = sharedBytes + leftOut
  }

  /** The number of the batch's messages that have not been taken from the queue yet. */
  get length(): number {
    return this.indexes.length - this.taken
  }

  /** The bytes that the remaining messages count against `maxReceiveBytes`. */
  get chargedBytes(): number {
    let bytes = 0
    for (let at = this.taken; at < this.indexes.length; at++) bytes += this.weightAt(at)
    return bytes
  }

  peek(): Message<never> {
    return this.next ??= this.make(this.taken)
  }

  /** The next messages, at least one and at most `count`. */
  upcoming(count: number): ReadonlyArray<Message<never>> {
    const later = this.later ??= []
    while (later.length + 1 < Math.min(count, this.length)) later.push(this.make(this.taken + later.length + 1))
    return [this.peek(), ...later.slice(0, count - 1)]
  }

  shift(): Message<never> {
    const message = this.next ?? this.make(this.taken)
    this.next = this.later?.shift()
    this.taken++
    return message
  }

  shiftAll(): Array<Message<never>> {
    return Array.from({ length: this.length }, () => this.shift())
  }

  private make(at: number): Message<never> {
    const { received, view } = this
    const index = this.indexes[at]
    const payload = view.isNullAt(index) ? null : view.payloadAt(index)
    // For a batch of one message, read the metadata now. The application may transfer the payload's buffer to another thread,
    // and the metadata is in the same buffer.
    const source = received.batchSize === 1 ? view.metadataAt(index) : view
    const message = new Message<never>(received, index, payload, source, view.sequenceIdAt(index), 1)
    message.chargedBytes = this.weightAt(at)
    message.entrySum = this.entrySum
    return message
  }

  private weightAt(at: number): number {
    const index = this.indexes[at]
    return weightOf(this.view.sizeAt(index), this.view.propertyCountAt(index)) + (at === 0 ? this.sharedBytes : 0)
  }
}
