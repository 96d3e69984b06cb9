/**
 * Reads the messages of a batch in place. `singleMessage.ts` describes the format.
 *
 * One pass validates the whole batch and records each message's offset, sequence id and traits. Payload views and
 * metadata are created on demand, which can then no longer fail. Metadata in an unusual encoding is validated by the
 * generated codec.
 */
import * as Result from "effect/Result"
import { asBuffer } from "../internal/bytes.ts"
import { keepShape } from "../internal/keepShape.ts"
import { fromPairs, type Properties } from "../internal/properties.ts"
import { OwningReader } from "./owningReader.ts"
import { pulsar, type SingleMessageMetadata } from "./PulsarApiGenerated.js"
import { maxProperties, tags, tooManyProperties } from "./singleMessage.ts"
import { readU32 } from "./uint32.ts"
import { UsualFields } from "./usualFields.ts"

/**
 * The bit flags that summarize each batched message in `traits`. The bits from `oneProperty` up count its properties.
 */
const hasMetadata = 1
const isNull = 2
const isCompactedOut = 4
const isUnusual = 8
const hasOrderingKey = 16
const hasKey = 32
const oneProperty = 64

const decodeMetadata = (bytes: Uint8Array, start: number): SingleMessageMetadata =>
  pulsar.proto.SingleMessageMetadata.decode(new OwningReader(bytes, start + 4), readU32(bytes, start))

export class BatchView {
  /** The batch as a Buffer. Otherwise the generated codec would create a Buffer for each message. */
  private readonly bytes: Buffer
  readonly buffer: ArrayBufferLike
  /** The offset of each message, followed by the offset of the batch's end. */
  private readonly starts: Array<number>
  private readonly sequenceIds: Array<number>
  private readonly traits: Array<number>

  private constructor(bytes: Buffer, count: number) {
    this.bytes = bytes
    this.buffer = bytes.buffer
    this.starts = new Array(count + 1)
    this.sequenceIds = new Array(count)
    this.traits = new Array(count)
  }

  /** Validates a batch and indexes its messages. Fails unless the bytes hold exactly `count` messages. */
  static read(bytes: Uint8Array, count: number): Result.Result<BatchView, string> {
    // A message takes at least six bytes. Reject an impossible count before allocating memory for it.
    if (!(count >= 1 && count * 6 <= bytes.length)) return Result.fail(`${count} messages in ${bytes.length} bytes`)
    const view = new BatchView(asBuffer(bytes), count)
    const scanner = new MetadataScanner(bytes)
    let at = view.starts[0] = 0
    for (let i = 0; i < count; i++) {
      if (bytes.length - at < 4) return Result.fail(`the batch ends after ${i} of ${count} messages`)
      const end = at + 4 + readU32(bytes, at)
      if (end > bytes.length) return Result.fail(`the metadata of message ${i} is larger than the batch`)
      try {
        if (!scanner.scan(at + 4, end)) scanner.adopt(decodeMetadata(bytes, at))
      } catch (cause) {
        return Result.fail(`the metadata of message ${i} can't be read: ${(cause as Error).message}`)
      }
      view.sequenceIds[i] = scanner.sequenceId
      view.traits[i] = scanner.traits
      const properties = view.propertyCountAt(i)
      if (properties > maxProperties) return Result.fail(`message ${i} has ${tooManyProperties(properties)}`)
      const { payloadSize } = scanner
      if (payloadSize < 0 || payloadSize > bytes.length - end) {
        return Result.fail(`message ${i} says it has ${payloadSize} bytes, the batch has ${bytes.length - end} left`)
      }
      at = view.starts[i + 1] = end + payloadSize
    }
    if (at < bytes.length) return Result.fail(`${bytes.length - at} bytes are left behind ${count} messages`)
    return Result.succeed(view)
  }

  /** The size of the whole batch in bytes. */
  get size(): number {
    return this.starts.at(-1)!
  }

  payloadAt(index: number): Uint8Array {
    // The batch's buffer is empty if the application transferred it to a worker, which some runtimes can't prevent.
    if (this.bytes.length === 0) return this.bytes
    const start = this.starts[index] + 4 + readU32(this.bytes, this.starts[index])
    return new Uint8Array(this.buffer, this.bytes.byteOffset + start, this.starts[index + 1] - start)
  }

  /**
   * Decodes a batched message's metadata. Undefined if that has nothing but the payload size and a sequence id below
   * 2^49, which are known without decoding.
   */
  metadataAt(index: number): SingleMessageMetadata | undefined {
    return (this.traits[index] & hasMetadata) === 0 ? undefined : decodeMetadata(this.bytes, this.starts[index])
  }

  /** Reads the key without the rest of the metadata. */
  keyAt(index: number): string | undefined {
    const fields = this.usualFieldsAt(index)
    if (fields !== undefined) return fields.readKey()
    const metadata = this.metadataAt(index)
    return metadata !== undefined && Object.hasOwn(metadata, "partitionKey") ? metadata.partitionKey : undefined
  }

  mayHaveOrderingKeyAt(index: number): boolean {
    return (this.traits[index] & (hasOrderingKey | isUnusual)) !== 0
  }

  /** Reads the properties without the rest of the metadata. */
  propertiesAt(index: number): Properties {
    return this.usualFieldsAt(index)?.readProperties() ?? fromPairs(this.metadataAt(index)?.properties ?? [])
  }

  /** Whether any message has a key or an ordering key. */
  hasKeys(): boolean {
    return this.traits.some((trait) => (trait & (hasKey | hasOrderingKey)) !== 0)
  }

  /** Whether the messages differ in the key by which Key_Shared spreads them: the ordering key, or else the key. */
  mixesKeys(): boolean {
    const { bytes, starts, traits } = this
    if (traits.some((trait) => (trait & isUnusual) !== 0)) {
      const keys = traits.flatMap((_, i) => this.isCompactedOutAt(i) ? [] : this.spreadingKeyAt(i))
      return keys.some((key) => key !== keys[0])
    }
    const [first, other] = [new UsualFields(bytes, 0, 0), new UsualFields(bytes, 0, 0)]
    first.selectSpreadingKey(4, 4 + readU32(bytes, 0))
    for (let i = 1; i < traits.length; i++) {
      other.selectSpreadingKey(starts[i] + 4, starts[i] + 4 + readU32(bytes, starts[i]))
      if (!first.hasSameBytes(other)) return true
    }
    return false
  }

  private spreadingKeyAt(index: number): string {
    const metadata = this.metadataAt(index)
    return metadata !== undefined && Object.hasOwn(metadata, "orderingKey")
      ? asBuffer(metadata.orderingKey).toString("hex")
      : Buffer.from(metadata?.partitionKey ?? "").toString("hex")
  }

  private usualFieldsAt(index: number): UsualFields | undefined {
    if ((this.traits[index] & (hasMetadata | isUnusual)) !== hasMetadata) return undefined
    const start = this.starts[index] + 4
    return new UsualFields(this.bytes, start, start + readU32(this.bytes, start - 4))
  }

  /** The message's sequence id, or -1 if it has none. */
  sequenceIdAt(index: number): number {
    return this.sequenceIds[index]
  }

  /** The bytes that the message takes in the batch. */
  sizeAt(index: number): number {
    return this.starts[index + 1] - this.starts[index]
  }

  propertyCountAt(index: number): number {
    return Math.floor(this.traits[index] / oneProperty)
  }

  isNullAt(index: number): boolean {
    return (this.traits[index] & isNull) !== 0
  }

  isCompactedOutAt(index: number): boolean {
    return (this.traits[index] & isCompactedOut) !== 0
  }
}

/**
 * Reads the payload size, the sequence id and a few flags from each batched message's metadata, without allocating an
 * object.
 */
class MetadataScanner {
  payloadSize = -1
  sequenceId = -1
  traits = 0
  private readonly bytes: Uint8Array
  private at = 0

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /** Scans one message's metadata. Returns false for an unusual encoding, which needs the generated codec. */
  scan(start: number, end: number): boolean {
    this.payloadSize = this.sequenceId = -1
    this.traits = 0
    this.at = start
    while (this.at < end) {
      const tag = this.bytes[this.at++]
      const value = this.readVarint(end)
      if (value < 0) return false
      if (tag === tags.payloadSize) this.payloadSize = value
      else if (tag === tags.sequenceId) this.sequenceId = value
      else if (this.skipField(tag, value, end)) this.traits |= hasMetadata
      else return false
    }
    return this.at === end
  }

  /**
   * Takes the payload size, the sequence id and the flags from metadata that the generated protobuf codec has decoded.
   */
  adopt(metadata: SingleMessageMetadata): void {
    const { compactedOut, nullValue, payloadSize, properties, sequenceId } = metadata
    this.payloadSize = payloadSize
    this.sequenceId = Object.hasOwn(metadata, "sequenceId") ? sequenceId.high * 2 ** 32 + (sequenceId.low >>> 0) : -1
    this.traits = hasMetadata + isUnusual + (nullValue ? isNull : 0) + (compactedOut ? isCompactedOut : 0) +
      (Object.hasOwn(metadata, "partitionKey") || Object.hasOwn(metadata, "orderingKey") ? hasKey : 0) +
      properties.length * oneProperty
  }

  /** Skips a metadata field. `value` is the value of a varint field, or the length of any other. */
  private skipField(tag: number, value: number, end: number): boolean {
    if (tag === tags.eventTime || tag === tags.partitionKeyB64Encoded) return true
    const fieldEnd = this.at + value
    if (fieldEnd > end) return false
    if (tag === tags.properties) {
      this.traits += oneProperty
      return this.skipText(tags.propertyKey, fieldEnd) && this.skipText(tags.propertyValue, fieldEnd) &&
        this.at === fieldEnd && this.traits < maxProperties * oneProperty
    }
    this.at = fieldEnd
    if (tag === tags.orderingKey) this.traits |= hasOrderingKey
    if (tag === tags.partitionKey) this.traits |= hasKey
    return tag === tags.partitionKey || tag === tags.orderingKey
  }

  private skipText(tag: number, end: number): boolean {
    const length = this.bytes[this.at++] === tag ? this.readVarint(end) : -1
    this.at += length
    return length >= 0 && this.at <= end
  }

  /** Reads a varint. Returns -1 if it is truncated, padded with zeros, or at least 2^49. */
  private readVarint(end: number): number {
    let value = 0
    for (let shift = 0; this.at < end && shift < 49; shift += 7) {
      const byte = this.bytes[this.at++]
      value += shift < 28 ? (byte & 127) << shift : (byte & 127) * (1 << (shift - 28)) * 2 ** 28
      if (byte < 128) return byte === 0 && shift > 0 ? -1 : value
    }
    return -1
  }
}

keepShape(new MetadataScanner(new Uint8Array(0)))

/** Every message of a batch as an object. The payloads are views. */
export const readBatch = (bytes: Uint8Array, count: number) =>
  Result.map(BatchView.read(bytes, count), (view) =>
    Array.from({ length: count }, (_, i) => ({
      payload: view.payloadAt(i),
      metadata: view.metadataAt(i),
      sequenceId: view.sequenceIdAt(i)
    })))
