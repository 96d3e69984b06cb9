/**
 * Batches: messages that wait to leave as one entry, all in one container or in one for each key.
 *
 * Pure state. The send path decides when a batch leaves.
 */
import { MessageId } from "../MessageId.ts"
import type { MessageIdData } from "../Protocol/PulsarApiGenerated.js"
import { BatchWriter, encodeMetadata, plainOverhead } from "../Protocol/singleMessage.ts"
import * as Uint64 from "../Protocol/uint64.ts"
import { type Fields, type Messages, payloadOf, type SendGroup } from "./pipeline/pendingSend.ts"

/**
 * Batches by key: each entry has messages of one key only, so that a Key_Shared subscription can give every key to its
 * consumer. The ordering key counts where a message has one. The limits hold for all batches together, as in Java.
 *
 * Keys A B B A A make two entries, A 0 3 4 and B 1 2. They are sent in the order of their last ids, B then A, and each
 * goes by its last id alone: a broker that deduplicates compares one number an entry, and would take A for old if it
 * saw the 0.
 */
export class KeyedBatches implements Gathering {
  private readonly limits: BatchLimits
  private batches = new Map<string, BatchContainer>()
  count = 0
  bytes = 0

  constructor(limits: BatchLimits) {
    this.limits = limits
  }

  get isFull(): boolean {
    return this.count >= this.limits.maxMessages || this.bytes >= this.limits.maxBytes
  }

  get movedAt(): number {
    let movedAt = Infinity
    for (const batch of this.batches.values()) movedAt = Math.min(movedAt, batch.movedAt)
    return movedAt
  }

  hasRoomFor(size: number, metadataSize: number, limit: number, fields: Fields | undefined): boolean {
    if (this.count === 0) return true
    if (this.count >= this.limits.maxMessages || this.bytes + size > this.limits.maxBytes) return false
    const batch = this.batches.get(keyOf(fields))
    return batch === undefined || batch.hasRoomFor(size, metadataSize, limit)
  }

  add(group: SendGroup, index: number, sequenceId: number): void {
    const key = keyOf(group.item(index).fields)
    let batch = this.batches.get(key)
    if (batch === undefined) {
      batch = new BatchContainer(this.limits)
      this.batches.set(key, batch)
    }
    const before = batch.bytes
    batch.add(group, index, sequenceId)
    this.bytes += batch.bytes - before
    this.count++
  }

  takeAll(): ReadonlyArray<TakenBatch> {
    const taken: Array<TakenBatch> = []
    for (const batch of this.batches.values()) {
      taken.push(batch.take(true)!)
    }
    this.batches = new Map()
    this.count = 0
    this.bytes = 0
    return taken.sort((a, b) => a.lastSequenceId - b.lastSequenceId)
  }
}

/** Two keys that differ in anything that is sent are two keys. */
const keyOf = (fields: Fields | undefined): string =>
  fields?.orderingKey !== undefined
    ? `o${Buffer.from(fields.orderingKey).toString("latin1")}`
    : fields?.partitionKey !== undefined
    ? `${fields.partitionKeyB64Encoded ? "b" : "k"}${fields.partitionKey}`
    : ""

/** When a batch is full. */
export interface BatchLimits {
  readonly maxMessages: number
  readonly maxBytes: number
}

/** A container that gathers messages until they leave: in one batch, or in one for each key. */
export interface Gathering {
  /** The messages in it. */
  readonly count: number
  /** Their payloads' bytes. */
  readonly bytes: number
  readonly isFull: boolean
  /** When the oldest message was sent, or got on. */
  readonly movedAt: number
  /**
   * Whether a message still belongs into it: `size` is its payload's, `metadataSize` what its own metadata takes beside,
   * `limit` what an entry may have without its outer metadata. With nothing in it, it takes any message.
   */
  hasRoomFor(size: number, metadataSize: number, limit: number, fields: Fields | undefined): boolean
  /** Adds message `index` of a group under its sequence id, which is above those of the messages before it. */
  add(group: SendGroup, index: number, sequenceId: number): void
  /** Empties it: the batches in the order in which they have to be sent. */
  takeAll(): ReadonlyArray<TakenBatch>
}

/** Consecutive messages of one group, with consecutive sequence ids. */
export interface Range extends Messages {
  /** The first one's. */
  readonly sequenceId: number
  count: number
}

/** A batch that is taken. */
export interface TakenBatch {
  /** All its messages have one key, and other entries hold messages that were sent between them. */
  readonly isKeyed: boolean
  readonly ranges: ReadonlyArray<Range>
  readonly count: number
  /** The messages as they stand in the entry, not compressed. */
  readonly body: Uint8Array
  /** The payloads' bytes. */
  readonly payloadBytes: number
  readonly firstSequenceId: number
  readonly lastSequenceId: number
  /** The metadata of the first message: its key is the entry's, as with other clients. */
  readonly first: Fields | undefined
}

/** When the oldest of these messages was sent, or got on. */
export const movedAtOf = (ranges: ReadonlyArray<Range>): number => {
  let movedAt = Infinity
  for (const { group } of ranges) movedAt = Math.min(movedAt, group.movedAt)
  return movedAt
}

/** Gives the messages of an entry their receipts; without an id the broker had them already. */
export const giveReceipts = (
  ranges: ReadonlyArray<Range>,
  id: MessageIdData | undefined,
  partition: number
): void => {
  const ledgerId = id === undefined ? 0n : Uint64.toBigInt(id.ledgerId)
  const entryId = id === undefined ? 0n : Uint64.toBigInt(id.entryId)
  const size = ranges.reduce((sum, { count }) => sum + count, 0)
  let index = 0
  for (const { count, group, sequenceId, start } of ranges) {
    for (let i = 0; i < count; i++, index++) {
      group.receipts[start + i] = id === undefined
        ? { _tag: "Deduplicated", sequenceId: sequenceId + i }
        // A message alone in its batch travelled as an ordinary one.
        : new MessageId(ledgerId, entryId, partition, size === 1 ? -1 : index, size === 1 ? 0 : size)
    }
  }
}

export class BatchContainer implements Gathering {
  private readonly limits: BatchLimits
  private writer: BatchWriter | undefined
  private ranges: Array<Range> = []
  private payloadBytes = 0
  private lastSize = 0
  /** The keys of the first message are in the outer metadata once more. */
  private outerKeys = 0
  private firstSequenceId = -1
  private lastSequenceId = -1
  count = 0

  get bytes(): number {
    return this.payloadBytes
  }

  constructor(limits: BatchLimits) {
    this.limits = limits
  }

  hasRoomFor(size: number, metadataSize: number, limit: number): boolean {
    return this.writer === undefined ||
      (this.count < this.limits.maxMessages && this.payloadBytes + size <= this.limits.maxBytes &&
        this.writer.size + plainOverhead + metadataSize + size + this.outerKeys <= limit)
  }

  get isFull(): boolean {
    return this.count >= this.limits.maxMessages || this.payloadBytes >= this.limits.maxBytes
  }

  add(group: SendGroup, index: number, sequenceId: number): void {
    const item = group.item(index)
    const payload = payloadOf(item)
    const last = this.ranges.at(-1)
    if (
      last !== undefined && last.group === group && last.start + last.count === index &&
      last.sequenceId + last.count === sequenceId
    ) last.count++
    else this.ranges.push({ group, start: index, sequenceId, count: 1 })
    if (this.count === 0) {
      this.firstSequenceId = sequenceId
      this.outerKeys = 3 * (item.fields?.partitionKey?.length ?? 0) + (item.fields?.orderingKey?.length ?? 0)
    }
    this.lastSequenceId = sequenceId
    this.count++
    this.payloadBytes += payload.length
    // A batch is mostly as large as the one before it. The writer doubles when it isn't.
    this.writer ??= new BatchWriter(Math.max(Math.min(this.lastSize, this.limits.maxBytes), payload.length) + 256)
    const fields = item.fields
    if (item.payload !== null && isPlain(fields)) {
      this.writer.addPlain(sequenceId, payload)
    } else if (
      item.payload === null || !hasOnlyTexts(fields!) ||
      !this.writer.addWithTexts(sequenceId, payload, fields!.partitionKey, fields!.properties)
    ) {
      this.writer.add(
        encodeMetadata({
          payloadSize: payload.length,
          sequenceId,
          properties: fields?.properties,
          eventTime: fields?.eventTime,
          orderingKey: fields?.orderingKey,
          partitionKey: fields?.partitionKey,
          nullPartitionKey: fields?.nullPartitionKey,
          ...(fields?.partitionKeyB64Encoded === true ? { partitionKeyB64Encoded: true } : undefined),
          ...(item.payload === null ? { nullValue: true } : undefined)
        }),
        payload
      )
    }
  }

  /** Empties the container. Undefined when it is empty. */
  take(isKeyed = false): TakenBatch | undefined {
    if (this.count === 0) return undefined
    const taken: TakenBatch = {
      isKeyed,
      ranges: this.ranges,
      count: this.count,
      body: this.writer!.take(),
      payloadBytes: this.payloadBytes,
      firstSequenceId: this.firstSequenceId,
      lastSequenceId: this.lastSequenceId,
      first: this.ranges[0].group.item(this.ranges[0].start).fields
    }
    this.lastSize = taken.body.length
    this.writer = undefined
    this.ranges = []
    this.payloadBytes = 0
    this.count = 0
    return taken
  }

  takeAll(): ReadonlyArray<TakenBatch> {
    const taken = this.take()
    return taken === undefined ? [] : [taken]
  }

  get movedAt(): number {
    return movedAtOf(this.ranges)
  }
}

const isPlain = (fields: Fields | undefined): boolean =>
  fields === undefined ||
  (fields.partitionKey === undefined && fields.orderingKey === undefined && fields.properties === undefined &&
    fields.eventTime === undefined && fields.nullPartitionKey === undefined)

const hasOnlyTexts = (fields: Fields): boolean =>
  fields.orderingKey === undefined && fields.eventTime === undefined && fields.nullPartitionKey === undefined &&
  fields.partitionKeyB64Encoded !== true
