/**
 * The messages inside a batch entry: `[size u32][SingleMessageMetadata][payload]`, one behind the other, compressed as
 * a whole when the batch is.
 *
 * Written by hand where it pays: a client spends most of its time here. A message with nothing but a payload
 * and a sequence id is a dozen bytes of metadata; anything more goes through the generated codec. A property test
 * holds both against it. `batchView.ts` reads batches.
 */
import { Buffer } from "node:buffer"
import type { SingleMessageMetadataInput } from "./PulsarApiGenerated.js"
import { pulsar } from "./PulsarApiGenerated.js"
import { writeU32 } from "./uint32.ts"

const codec = pulsar.proto.SingleMessageMetadata

/** Field number and wire type, as they stand before a field. */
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

/** The bytes a message takes in a batch beside its payload, at most, when its metadata has just the two numbers. */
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

/** The size of the buffers that are used again: a full batch of the default size fits. Fresh memory costs more than filling it. */
const pooledBytes = 160 * 1024
const maxPooled = 128
const pool: Array<ArrayBufferLike> = []

const allocate = (size: number): Buffer => {
  if (size > pooledBytes || size < pooledBytes / 5) return Buffer.allocUnsafeSlow(size)
  return pool.length > 0 ? Buffer.from(pool.pop()!) : Buffer.allocUnsafeSlow(pooledBytes)
}

/** Takes back a batch that `BatchWriter.take` gave, once nobody looks at it any more. */
export const recycleBatchBuffer = ({ buffer }: Uint8Array): void => {
  if (buffer.byteLength === pooledBytes && pool.length < maxPooled) pool.push(buffer)
}

/** Collects the messages of one batch. Grows as needed; what `take` hands out stays as it is until it is recycled. */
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
    this.bytes = larger
  }

  /** Adds a message that has just a payload. */
  addPlain(sequenceId: number, payload: Uint8Array): void {
    this.reserve(plainOverhead + payload.length)
    const start = this.length + 4
    this.bytes[start] = tags.payloadSize
    let at = writeVarint(this.bytes, start + 1, payload.length)
    this.bytes[at] = tags.sequenceId
    at = writeVarint(this.bytes, at + 1, sequenceId)
    writeU32(this.bytes, this.length, at - start)
    this.bytes.set(payload, at)
    this.length = at + payload.length
  }

  /** Adds a message with metadata, encoded. */
  add(metadata: Uint8Array, payload: Uint8Array): void {
    this.reserve(4 + metadata.length + payload.length)
    writeU32(this.bytes, this.length, metadata.length)
    this.bytes.set(metadata, this.length + 4)
    this.bytes.set(payload, this.length + 4 + metadata.length)
    this.length += 4 + metadata.length + payload.length
  }

  /** The batch as it is now; the writer is done. */
  take(): Uint8Array {
    return this.bytes.subarray(0, this.length)
  }
}

/** Encodes the metadata of a message in a batch. */
export const encodeMetadata = (metadata: SingleMessageMetadataInput): Uint8Array => codec.encode(metadata).finish()

/**
 * The most properties that are read of a message. Each is an object here, and an entry has room for nearly a million empty
 * ones; nobody means that.
 */
export const maxProperties = 100_000

/** What is wrong with a message of so many properties. */
export const tooManyProperties = (count: number): string =>
  `${count} properties; no more than ${maxProperties} are read`
