/**
 * The messages inside a batch entry: `[size u32][SingleMessageMetadata][payload]`, one after the other, compressed as a
 * whole when the batch is.
 *
 * A client spends much of its time here, so the usual metadata is written by hand: a sequence id, a short key and short
 * properties. Anything else goes through the generated codec, and a property test compares the two. `batchView.ts`
 * reads batches.
 */
import { Buffer } from "node:buffer"
import { maxShortLength, writeShortText } from "../internal/shortText.ts"
import { Loans } from "./bufferPool.ts"
import type { SingleMessageMetadataInput } from "./PulsarApiGenerated.js"
import { pulsar } from "./PulsarApiGenerated.js"
import { writeU32 } from "./uint32.ts"
import { WellFormedWriter } from "./wellFormedWriter.ts"

const codec = pulsar.proto.SingleMessageMetadata

/** The protobuf tag of each field: its field number and wire type. */
export const tags = {
  properties: (1 << 3) | 2,
  partitionKey: (2 << 3) | 2,
  payloadSize: (3 << 3) | 0,
  eventTime: (5 << 3) | 0,
  partitionKeyB64Encoded: (6 << 3) | 0,
  orderingKey: (7 << 3) | 2,
  sequenceId: (8 << 3) | 0,
  propertyKey: (1 << 3) | 2,
  propertyValue: (2 << 3) | 2
} as const

/** The largest overhead of a batched message, in bytes, when its metadata has only the payload size and sequence id. */
export const plainOverhead = 4 + 6 + 11

const writeVarint = (bytes: Uint8Array, at: number, value: number): number => {
  while (value > 0x7fffffff) {
    bytes[at++] = (value % 128) | 0x80
    value = Math.floor(value / 128)
  }
  while (value > 127) {
    bytes[at++] = (value & 127) | 0x80
    value >>>= 7
  }
  bytes[at++] = value
  return at
}

type Pairs = ReadonlyArray<{ readonly key: string; readonly value: string }>

/** Limits the room that is reserved for properties before their lengths are known. */
const maxShortProperties = 16

/**
 * Writes a short text as a protobuf field with a one-byte length. Texts are so short that even a whole property (name,
 * value and their headers) stays below 128 bytes, and needs only one length byte too.
 */
const writeField = (bytes: Uint8Array, at: number, tag: number, text: string): boolean => {
  bytes[at] = tag
  bytes[at + 1] = text.length
  return writeShortText(bytes, at + 2, text)
}

/** A batch up to this size uses Node's buffer pool. Key-based batching makes many such small batches. */
const sharedBytes = 2048
/** From this size on, a batch's buffer is reused. Allocating costs more than filling. */
const minPooledBytes = 32 * 1024

const loans = new Loans()

const allocate = (size: number): Buffer =>
  size <= sharedBytes
    ? Buffer.allocUnsafe(size)
    : size < minPooledBytes
    ? Buffer.allocUnsafeSlow(size)
    : Buffer.from(loans.takeUncleared(size))

/** Returns a buffer from `BatchWriter.take` to the pool. Call it only when nothing reads the batch any more. */
export const recycleBatchBuffer = (batch: Uint8Array): void => {
  // Asking for a view's buffer is slow, and with many keys each message is a small batch.
  if (batch.length > sharedBytes) loans.giveBack(batch.buffer)
}

/**
 * Collects the messages of one batch, and grows as needed. The result of `take` stays unchanged until it is recycled.
 */
export class BatchWriter {
  private bytes: Buffer
  private length = 0

  constructor(capacity: number) {
    this.bytes = allocate(capacity)
  }

  get size(): number {
    return this.length
  }

  private reserve(extra: number): void {
    if (this.length + extra <= this.bytes.length) return
    const larger = allocate(Math.max(this.length + extra, this.bytes.length * 2))
    larger.set(this.bytes.subarray(0, this.length))
    recycleBatchBuffer(this.bytes)
    this.bytes = larger
  }

  /** Adds a message that has just a payload. */
  addPlain(sequenceId: number, payload: Uint8Array): void {
    this.reserve(plainOverhead + payload.length)
    this.finish(this.length + 4, sequenceId, payload)
  }

  /** Adds a message with a key or properties. Adds nothing, and returns false, unless all their texts are short ASCII. */
  addWithTexts(sequenceId: number, payload: Uint8Array, key: string | undefined, properties: Pairs = []): boolean {
    if (properties.length > maxShortProperties) return false
    this.reserve(plainOverhead + (2 * properties.length + 1) * (3 + maxShortLength) + payload.length)
    const { bytes } = this
    let at = this.length + 4
    for (const { key, value } of properties) {
      bytes[at] = tags.properties
      bytes[at + 1] = 4 + key.length + value.length
      at += 2
      if (!writeField(bytes, at, tags.propertyKey, key)) return false
      at += 2 + key.length
      if (!writeField(bytes, at, tags.propertyValue, value)) return false
      at += 2 + value.length
    }
    if (key !== undefined && !writeField(bytes, at, tags.partitionKey, key)) return false
    this.finish(key === undefined ? at : at + 2 + key.length, sequenceId, payload)
    return true
  }

  /** Writes the payload size and sequence id at `at`, followed by the payload. */
  private finish(at: number, sequenceId: number, payload: Uint8Array): void {
    this.bytes[at] = tags.payloadSize
    at = writeVarint(this.bytes, at + 1, payload.length)
    this.bytes[at] = tags.sequenceId
    at = writeVarint(this.bytes, at + 1, sequenceId)
    writeU32(this.bytes, this.length, at - this.length - 4)
    this.bytes.set(payload, at)
    this.length = at + payload.length
  }

  /** Adds a message whose metadata is already encoded. */
  add(metadata: Uint8Array, payload: Uint8Array): void {
    this.reserve(4 + metadata.length + payload.length)
    writeU32(this.bytes, this.length, metadata.length)
    this.bytes.set(metadata, this.length + 4)
    this.bytes.set(payload, this.length + 4 + metadata.length)
    this.length += 4 + metadata.length + payload.length
  }

  /** Returns the finished batch. The writer must not be used afterwards. */
  take(): Uint8Array {
    return this.bytes.subarray(0, this.length)
  }
}

/** Encodes the metadata of a message in a batch. */
export const encodeMetadata = (metadata: SingleMessageMetadataInput): Uint8Array =>
  codec.encode(metadata, new WellFormedWriter()).finish()

/**
 * The most properties to read from one message. Each becomes an object, and an entry could hold nearly a million empty
 * ones.
 */
export const maxProperties = 100_000

/** The error text for a message that has too many properties. */
export const tooManyProperties = (count: number): string =>
  `${count} properties; no more than ${maxProperties} are read`
