/**
 * Decides how a message is split into chunks: their size, their number and their metadata.
 *
 * These are pure functions of sizes and metadata, and never see the payload. The producer builds the frames chunk by
 * chunk, so a message may be larger than the memory.
 */
import * as Data from "effect/Data"
import * as Result from "effect/Result"
import { encodeMetadata } from "../Protocol/frame.ts"
import type { MessageMetadata, MessageMetadataInput } from "../Protocol/PulsarApiGenerated.js"
import { originOf } from "./origin.ts"

/**
 * The largest chunked message in bytes. The protocol's `total_chunk_msg_size` is a signed 32-bit number.
 *
 * @category constants
 */
export const maxTotalSize = 0x7fff_ffff

/** AES-GCM adds an authentication tag after each encrypted chunk, and an IV to its metadata. */
const encryptionTagSize = 16
const encryptionIvSize = 12

/** A sequence id in decimal has at most 20 digits, a text uuid 36 characters. */
const maxSequenceIdLength = 20
const instanceLength = 36

const encoder = new TextEncoder()
const decoder = new TextDecoder("utf-8", { ignoreBOM: true })

const maxUint64 = { low: -1, high: -1, unsigned: true }

/**
 * The error for a message that can't be split into chunks.
 *
 * @category errors
 */
export class ChunkSplitError extends Data.TaggedError("ChunkSplitError")<{
  /**
   * What is too large. `MetadataTooLarge`: the key, properties and other metadata leave no room for payload within the
   * broker's size limit. `MessageTooLarge`: the message exceeds {@link maxTotalSize}.
   */
  readonly kind: "MetadataTooLarge" | "MessageTooLarge"
  /** A description of the failure. */
  readonly message: string
  /** The size of the metadata or of the message that is too large, in bytes. */
  readonly size: number
  /** The largest allowed size, in bytes. */
  readonly limit: number
}> {}

/**
 * Builds the uuid that all chunks of a message share, from the producer name, the sequence id and `instance`.
 * `instance` is a random UUID for each producer instance. So a resent message keeps its uuid, while
 * a restarted producer with the same name and sequence id gets a new one.
 *
 * @category constructors
 */
export const uuid = (producerName: string, sequenceId: number, instance: string): string =>
  `${producerName}-${sequenceId}-${instance}`

/**
 * Computes the largest size in bytes that the metadata of any chunk of this message can have. `metadata` is that of the
 * whole message. If it has no `uuid` yet, the longest possible {@link uuid} is counted.
 *
 * The call encodes the metadata, so use it only for a payload that is close to the size limit.
 *
 * @internal
 */
export const metadataSize = (metadata: MessageMetadataInput): number =>
  encodeMetadata({
    ...metadata,
    sequenceId: maxUint64,
    publishTime: maxUint64,
    ...identityOf(
      metadata,
      // Without a uuid, count the longest possible one. Use the real producer name in it, which may have multi-byte
      // characters.
      metadata.uuid ?? `${metadata.producerName}-${"0".repeat(maxSequenceIdLength)}-${"0".repeat(instanceLength)}`
    ),
    numChunksFromMsg: maxTotalSize,
    totalChunkMsgSize: maxTotalSize,
    chunkId: maxTotalSize,
    ...(isEncrypted(metadata) && metadata.encryptionParam == null
      ? { encryptionParam: new Uint8Array(encryptionIvSize) }
      : undefined)
  }).length

const isEncrypted = (metadata: MessageMetadataInput): boolean =>
  metadata.encryptionKeys != null && metadata.encryptionKeys.length > 0

/**
 * Computes the payload bytes per chunk: the broker's size limit, minus the metadata and any encryption tag.
 *
 * `maxMessageSize` is the broker's limit on the *current* connection, so call this again after a reconnect. `option` is
 * the user's own limit on a chunk (the producer option `maxMessageSize`). It caps the result, and must be above 0.
 *
 * @category sizes
 */
export const chunkSize = (options: {
  readonly maxMessageSize: number
  readonly option?: number | undefined
  readonly metadata: MessageMetadataInput
}): Result.Result<number, ChunkSplitError> => {
  const size = metadataSize(options.metadata) + (isEncrypted(options.metadata) ? encryptionTagSize : 0)
  const room = options.maxMessageSize - size
  if (room < 1) {
    return Result.fail(
      new ChunkSplitError({
        kind: "MetadataTooLarge",
        message: `metadata of ${size} bytes leaves no room for payload in an entry of ${options.maxMessageSize} bytes`,
        size,
        limit: options.maxMessageSize - 1
      })
    )
  }
  return Result.succeed(options.option === undefined ? room : Math.min(options.option, room))
}

/**
 * Computes the number of chunks for `total` bytes. A result of 1 means an ordinary, unchunked message.
 *
 * @internal
 */
export const chunkCount = (total: number, chunkSize: number): number => Math.max(1, Math.ceil(total / chunkSize))

/**
 * The byte range of one chunk within its message.
 *
 * @category models
 */
export interface Range {
  /** The offset of the chunk's first byte. */
  readonly start: number
  /** The offset just after the chunk's last byte. */
  readonly end: number
}

/**
 * Computes the byte range of chunk `index`, counted from 0. All chunks but the last have `chunkSize` bytes.
 *
 * @internal
 */
export const chunkRange = (index: number, total: number, chunkSize: number): Range => ({
  start: index * chunkSize,
  end: Math.min(total, (index + 1) * chunkSize)
})

/**
 * How a message is split into chunks.
 *
 * @category models
 */
export interface Split {
  /** The number of chunks. 1 means an unchunked message. */
  readonly numChunks: number
  /** The byte ranges of the chunks, in order. They are computed lazily, and can be iterated repeatedly. */
  readonly ranges: Iterable<Range>
}

/**
 * Splits `total` bytes (after compression, before encryption) into chunks. With `numChunks` 1 the message is sent
 * unchunked, without uuid and chunk fields.
 *
 * @category splitting
 */
export const split = (options: {
  readonly total: number
  readonly chunkSize: number
}): Result.Result<Split, ChunkSplitError> => {
  const { chunkSize, total } = options
  const numChunks = chunkCount(total, chunkSize)
  if (numChunks > 1 && total > maxTotalSize) {
    return Result.fail(
      new ChunkSplitError({
        kind: "MessageTooLarge",
        message: `a message of ${total} bytes can't be sent in chunks, the protocol ends at ${maxTotalSize}`,
        size: total,
        limit: maxTotalSize
      })
    )
  }
  return Result.succeed({
    numChunks,
    ranges: {
      *[Symbol.iterator]() {
        for (let index = 0; index < numChunks; index++) yield chunkRange(index, total, chunkSize)
      }
    }
  })
}

/**
 * The fields that identify a message's chunks: the uuid for consumers, and an ordering key for Key_Shared if there is
 * no key.
 */
const identityOf = (metadata: MessageMetadataInput, uuid: string): Partial<MessageMetadataInput> => ({
  uuid,
  ...(metadata.partitionKey == null && metadata.orderingKey == null ? { orderingKey: encoder.encode(uuid) } : undefined)
})

/**
 * Builds the metadata of one chunk: that of the message, plus the chunk fields. Each call returns a new object, so
 * encrypting one chunk doesn't affect the next.
 *
 * Only the last chunk carries the producer name, to protect deduplication. A broker that loads a topic takes each
 * producer's last sequence id from the stored entries, and counts any chunk as a whole message (Pulsar 4.0.8). It would
 * then drop the resend of a half-written message as a duplicate, or forget later sequence ids.
 *
 * The chunks of a message without a key get the uuid as their ordering key. Otherwise Key_Shared would route them by
 * producer name and sequence id, and send the last chunk to another consumer than the rest.
 *
 * A consumer undoes both changes. `Assembly.chunk` takes the result as it is.
 *
 * @category constructors
 */
export const chunkMetadata = (
  metadata: MessageMetadataInput,
  chunk: {
    readonly uuid: string
    readonly chunkId: number
    readonly numChunks: number
    /** The size of the whole message in bytes, after compression and before encryption. */
    readonly totalSize: number
  }
): MessageMetadataInput => ({
  ...metadata,
  ...identityOf(metadata, chunk.uuid),
  ...(chunk.chunkId < chunk.numChunks - 1 ? { producerName: "" } : undefined),
  chunkId: chunk.chunkId,
  numChunksFromMsg: chunk.numChunks,
  totalChunkMsgSize: chunk.totalSize
})

/**
 * Restores the producer name of a received chunk, and removes the ordering key that {@link chunkMetadata} added.
 * Changes the metadata in place.
 *
 * @internal
 */
export const restore = (metadata: MessageMetadata): void => {
  const { orderingKey, producerName, uuid } = metadata
  const own: { -readonly [name in keyof MessageMetadata]?: MessageMetadata[name] } = metadata
  if (producerName === "") own.producerName = originOf(uuid)?.name ?? ""
  if (Object.hasOwn(metadata, "orderingKey") && decoder.decode(orderingKey) === uuid) delete own.orderingKey
}
