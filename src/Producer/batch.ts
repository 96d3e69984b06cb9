/**
 * Batch containers, which collect messages into one entry, or into one entry per key.
 *
 * They are plain state: the pipeline decides when a batch is flushed.
 */
import type { Part } from "../Client/parts.ts"
import { MessageId } from "../MessageId.ts"
import type { MessageIdData } from "../Protocol/PulsarApiGenerated.js"
import { BatchWriter, encodeMetadata, plainOverhead } from "../Protocol/singleMessage.ts"
import * as Uint64 from "../Protocol/uint64.ts"
import { type Fields, type Item, type Messages, payloadOf, type SendGroup } from "./pipeline/pendingSend.ts"
import { bucketHashOf } from "./segments/keyHash.ts"

/**
 * Key-based batching: each entry holds messages of one key, so that a Key_Shared subscription can route it to that
 * key's consumer. The ordering key takes precedence over the key. The limits apply to all batches together, as in Java.
 *
 * The keys A B B A A make two entries: A with sequence ids 0 3 4, and B with 1 2. They are sent in the order of their
 * last ids (B, then A), and each carries only its last id. Deduplication compares one id per entry, and would drop A as
 * a duplicate if it saw the 0.
 *
 * A segment's batches are by bucket in the same way, because the broker gives a whole entry to the consumer of one bucket.
 */
export class KeyedBatches implements BatchCollector {
  private readonly limits: BatchLimits
  private readonly bucketSplits: ReadonlyArray<number> | undefined
  private readonly byKey: boolean
  private batches = new Map<string | number, BatchContainer>()
  count = 0
  bytes = 0

  constructor(limits: BatchLimits, bucketSplits?: ReadonlyArray<number>, byKey = true) {
    this.limits = limits
    this.bucketSplits = bucketSplits
    this.byKey = byKey
  }

  private keyOf(fields: Fields | undefined): string | number {
    if (this.byKey) return keyOf(fields)
    const hash = bucketHashOf(fields)
    const splits = this.bucketSplits!
    let bucket = 0
    while (bucket < splits.length && splits[bucket] <= hash) bucket++
    return bucket
  }

  get isFull(): boolean {
    return this.count >= this.limits.maxMessages || this.bytes >= this.limits.maxBytes
  }

  get progressedAt(): number {
    let progressedAt = Infinity
    for (const batch of this.batches.values()) progressedAt = Math.min(progressedAt, batch.progressedAt)
    return progressedAt
  }

  hasRoomFor(size: number, metadataSize: number, limit: number, fields: Fields | undefined): boolean {
    if (this.count === 0) return true
    if (this.count >= this.limits.maxMessages || this.bytes + size > this.limits.maxBytes) return false
    const batch = this.batches.get(this.keyOf(fields))
    return batch === undefined || batch.hasRoomFor(size, metadataSize, limit)
  }

  add(group: SendGroup, index: number, sequenceId: number): void {
    const { fields } = group.item(index)
    const key = this.keyOf(fields)
    let batch = this.batches.get(key)
    if (batch === undefined) {
      batch = new BatchContainer(this.limits)
      this.batches.set(key, batch)
    }
    if (this.bucketSplits !== undefined) batch.cover(bucketHashOf(fields))
    const before = batch.bytes
    batch.add(group, index, sequenceId)
    this.bytes += batch.bytes - before
    this.count++
  }

  takeAll(): ReadonlyArray<TakenBatch> {
    const taken: Array<TakenBatch> = []
    for (const batch of this.batches.values()) {
      if (batch.count > 0) taken.push(batch.take(true)!)
    }
    // Buckets are few, and each keeps its container, which knows how large a buffer it needs.
    if (this.byKey) this.batches = new Map()
    this.count = 0
    this.bytes = 0
    return taken.sort((a, b) => a.lastSequenceId - b.lastSequenceId)
  }
}

/** The batch key of a message. Keys that differ on the wire, such as text and bytes, get separate batches. */
const keyOf = (fields: Fields | undefined): string =>
  fields?.orderingKey !== undefined
    ? `o${Buffer.from(fields.orderingKey).toString("latin1")}`
    : fields?.partitionKey !== undefined
    ? `${fields.partitionKeyB64Encoded ? "b" : "k"}${fields.partitionKey}`
    : ""

/** Whether two messages have the same batch key. It gives the result of comparing `keyOf`, without making texts. */
export const haveSameKey = (a: Fields | undefined, b: Fields | undefined): boolean =>
  a?.orderingKey === undefined || b?.orderingKey === undefined
    ? a?.orderingKey === b?.orderingKey && a?.partitionKey === b?.partitionKey &&
      (a?.partitionKeyB64Encoded === true) === (b?.partitionKeyB64Encoded === true)
    : Buffer.compare(a.orderingKey, b.orderingKey) === 0

/** The limits at which a batch is full. */
export interface BatchLimits {
  readonly maxMessages: number
  readonly maxBytes: number
}

/** Collects messages until they are flushed: in one batch, or in one batch per key. */
export interface BatchCollector {
  /** The number of messages collected. */
  readonly count: number
  /** The total size of the collected payloads, in bytes. */
  readonly bytes: number
  readonly isFull: boolean
  /** The time from which the batch's send timeout counts: the earliest `progressedAt` of its messages. */
  readonly progressedAt: number
  /**
   * Whether another message fits. `size` is its payload size, and `metadataSize` the size of its own metadata. `limit`
   * is the maximum entry size without the outer metadata. An empty container accepts any message.
   */
  hasRoomFor(size: number, metadataSize: number, limit: number, fields: Fields | undefined): boolean
  /**
   * Adds the message at `index` of a send group to the batch. Its sequence id must be higher than those added before.
   */
  add(group: SendGroup, index: number, sequenceId: number): void
  /** Empties the container, and returns its batches in the order in which they must be sent. */
  takeAll(): ReadonlyArray<TakenBatch>
}

/** Consecutive messages of one send group that lie in the same batch, with consecutive sequence ids. */
export class Range implements Messages {
  declare readonly group: SendGroup
  declare readonly start: number
  /** The sequence id of the range's first message. */
  declare readonly sequenceId: number
  declare count: number

  constructor(group: SendGroup, start: number, sequenceId: number) {
    this.group = group
    this.start = start
    this.sequenceId = sequenceId
    this.count = 1
  }
}

/** After one backlog, V8 would allocate the arrays of a literal in its old generation. It never does so for a rest parameter. */
const listOf = (...ranges: Array<Range>) => ranges

/** A finished batch, ready to be compressed and framed. */
export interface TakenBatch {
  /** Whether it is a key-based batch. Its sequence ids then interleave with those of other entries. */
  readonly isKeyed: boolean
  readonly ranges: ReadonlyArray<Range>
  readonly count: number
  /** The serialized messages, before compression. One message is sent as an ordinary one, so this is only its payload. */
  readonly body: Uint8Array
  /** The total size of the messages' payloads, in bytes. */
  readonly payloadBytes: number
  readonly firstSequenceId: number
  readonly lastSequenceId: number
  /** The first message's metadata. As in other clients, its key becomes the entry's key. */
  readonly first: Fields | undefined
  /** On a segment: the lowest and highest bucket hash of the messages. */
  readonly hashes: Hashes | undefined
}

interface Hashes {
  entryHashMin: number
  entryHashMax: number
}

/** The time from which the send timeout of these messages counts: the earliest `progressedAt` among them. */
export const progressedAtOf = (ranges: ReadonlyArray<Range>): number => {
  let progressedAt = Infinity
  for (const { group } of ranges) progressedAt = Math.min(progressedAt, group.progressedAt)
  return progressedAt
}

/**
 * Builds the receipt of each message of a confirmed entry, and stores it in the message's send group. An undefined
 * entry id means that the broker deduplicated the entry.
 */
export const giveReceipts = (
  ranges: ReadonlyArray<Range>,
  id: MessageIdData | undefined,
  { partition, segment }: Part
): void => {
  const ledgerId = id === undefined ? 0n : Uint64.toRepeatedBigInt(id.ledgerId)
  const entryId = id === undefined ? 0n : Uint64.toBigInt(id.entryId)
  const size = ranges.reduce((sum, { count }) => sum + count, 0)
  let index = 0
  for (const { count, group, sequenceId, start } of ranges) {
    for (let i = 0; i < count; i++, index++) {
      group.receipts[start + i] = id === undefined
        ? { _tag: "Deduplicated", sequenceId: sequenceId + i }
        // A batch of one message was sent as an ordinary message, so its id has no batch index.
        : new MessageId(
          ledgerId,
          entryId,
          partition,
          size === 1 ? -1 : index,
          size === 1 ? 0 : size,
          undefined,
          undefined,
          segment
        )
    }
  }
}

/** Up to this size, a batch's first payload is only copied. With many keys no second one comes, and it is never serialized. */
const maxLoneBytes = 2048

export class BatchContainer implements BatchCollector {
  private readonly limits: BatchLimits
  private writer: BatchWriter | undefined
  /** The copy of the first payload, as long as there is no writer. */
  private lone: Uint8Array | undefined
  private ranges: Array<Range> = []
  private lastSize = 0
  /**
   * The bytes to reserve for the first message's key and ordering key, which are repeated in the entry's own metadata.
   */
  private outerKeys = 0
  private firstSequenceId = -1
  private lastSequenceId = -1
  private hashes: Hashes | undefined
  count = 0
  bytes = 0

  constructor(limits: BatchLimits) {
    this.limits = limits
  }

  hasRoomFor(size: number, metadataSize: number, limit: number): boolean {
    this.writeLone()
    return this.writer === undefined ||
      (this.count < this.limits.maxMessages && this.bytes + size <= this.limits.maxBytes &&
        this.writer.size + plainOverhead + metadataSize + size + this.outerKeys <= limit)
  }

  get isFull(): boolean {
    return this.count >= this.limits.maxMessages || this.bytes >= this.limits.maxBytes
  }

  add(group: SendGroup, index: number, sequenceId: number): void {
    const item = group.item(index)
    const payload = payloadOf(item)
    // With thousands of producers, a look into the empty array would be a cache miss.
    const last = this.count === 0 ? undefined : this.ranges.at(-1)
    // A first `push` would give the array 17 slots, and with many keys it mostly needs one.
    if (last === undefined) this.ranges = listOf(new Range(group, index, sequenceId))
    else if (last.group === group && last.start + last.count === index && last.sequenceId + last.count === sequenceId) {
      last.count++
    } else this.ranges.push(new Range(group, index, sequenceId))
    if (this.count === 0) {
      this.firstSequenceId = sequenceId
      this.outerKeys = 3 * (item.fields?.partitionKey?.length ?? 0) + (item.fields?.orderingKey?.length ?? 0)
    }
    this.lastSequenceId = sequenceId
    this.count++
    this.bytes += payload.length
    if (this.count === 1 && payload.length <= maxLoneBytes) {
      this.lone = Buffer.allocUnsafe(payload.length)
      this.lone.set(payload)
    } else {
      this.writeLone()
      this.write(item, payload, sequenceId)
    }
  }

  private writeLone(): void {
    const { lone } = this
    if (lone === undefined) return
    this.lone = undefined
    this.write(this.ranges[0].group.item(this.ranges[0].start), lone, this.firstSequenceId)
  }

  private write(item: Item, payload: Uint8Array, sequenceId: number): void {
    // Size the buffer like the previous batch, which is usually a good guess. The writer doubles it when needed.
    // `maxBytes` counts only payloads, so a full batch is larger by its messages' metadata.
    this.writer ??= new BatchWriter(Math.max(Math.min(this.lastSize, 2 * this.limits.maxBytes), payload.length) + 256)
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

  /** Widens the batch's range of bucket hashes. */
  cover(hash: number): void {
    const hashes = this.hashes ??= { entryHashMin: hash, entryHashMax: hash }
    if (hash < hashes.entryHashMin) hashes.entryHashMin = hash
    if (hash > hashes.entryHashMax) hashes.entryHashMax = hash
  }

  /** Empties the container and returns its batch, or undefined if it is empty. */
  take(isKeyed = false): TakenBatch | undefined {
    if (this.count === 0) return undefined
    const written = this.lone ?? this.writer!.take()
    const taken: TakenBatch = {
      isKeyed,
      ranges: this.ranges,
      count: this.count,
      body: this.count > 1 || written === this.lone ? written : written.subarray(written.length - this.bytes),
      payloadBytes: this.bytes,
      firstSequenceId: this.firstSequenceId,
      lastSequenceId: this.lastSequenceId,
      first: this.ranges[0].group.item(this.ranges[0].start).fields,
      hashes: this.hashes
    }
    this.hashes = undefined
    this.lastSize = written.length
    this.writer = this.lone = undefined
    this.ranges = []
    this.bytes = 0
    this.count = 0
    return taken
  }

  takeAll(): ReadonlyArray<TakenBatch> {
    const taken = this.take()
    return taken === undefined ? [] : [taken]
  }

  get progressedAt(): number {
    return progressedAtOf(this.ranges)
  }
}

const isPlain = (fields: Fields | undefined): boolean =>
  fields === undefined ||
  (fields.partitionKey === undefined && fields.orderingKey === undefined && fields.properties === undefined &&
    fields.eventTime === undefined && fields.nullPartitionKey === undefined)

const hasOnlyTexts = (fields: Fields): boolean =>
  fields.orderingKey === undefined && fields.eventTime === undefined && fields.nullPartitionKey === undefined &&
  fields.partitionKeyB64Encoded !== true
