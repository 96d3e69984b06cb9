/**
 * A producer's messages on the wire: which fit into an entry and which are cut, how large the pieces are,
 * and the frames themselves. It knows the producer's settings, the name that the broker gave it and the limit of the
 * connection as it is now, and decides what becomes of unconfirmed entries under a smaller limit. It knows nothing of
 * places, memory, order or connections.
 */
import type * as Duration from "effect/Duration"
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import { isDeepStrictEqual } from "node:util"
import { v4 as uuidV4 } from "uuid"
import * as ChunkSplitter from "../Chunking/chunkSplitter.ts"
import type { DataKey } from "../Encryption/dataKey.ts"
import { readBatch } from "../Protocol/batchView.ts"
import * as Compression from "../Protocol/compression.ts"
import * as Frame from "../Protocol/frame.ts"
import { type MessageMetadataInput, pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import type { OpenTransaction } from "../Transaction/openTransaction.ts"
import { movedAtOf, type Range, type TakenBatch } from "./batch.ts"
import { type PayloadEncryption, type Sealed, unseal } from "./encryption.ts"
import { protect } from "./payloadGuard.ts"
import { type Fields, type Item, payloadOf, type SendGroup } from "./pipeline/pendingSend.ts"
import { OwnEntryMessage } from "./unbatchedMessage.ts"
import type { Pending } from "./unconfirmedEntries.ts"

export type Refit =
  /** It fits, and is sent again as it is. */
  | { readonly _tag: "Keep"; readonly entry: Entry }
  /** It can't be sent, and a chunk of its message has arrived already. */
  | { readonly _tag: "Fail"; readonly entry: Entry }
  /** Nothing of these has arrived: their messages are sent anew, in the place of the first. */
  | { readonly _tag: "Cut"; readonly entries: Array<Entry> }

/** One fate after the other, in the order in which the entries wait. */
export const refitPending = (pending: ReadonlyArray<Entry>, limit: number): Array<Refit> => {
  const out: Array<Refit> = []
  const cut = new Map<OwnEntryMessage, Array<Entry>>()
  for (let i = 0; i < pending.length; i++) {
    const entry = pending[i]
    const { outgoing } = entry
    const begun = outgoing === undefined ? undefined : cut.get(outgoing)
    if (begun !== undefined) {
      begun.push(entry)
    } else if (entry.isKeyed) {
      // Messages that were sent one between the other lie in several batches: alone they have to go in their order, or
      // a broker that deduplicates takes some for old.
      let end = i + 1
      while (end < pending.length && pending[end].isKeyed) end++
      const run = pending.slice(i, end)
      i = end - 1
      if (run.some(({ frame }) => entrySize(frame) > limit)) out.push({ _tag: "Cut", entries: run })
      else for (const entry of run) out.push({ _tag: "Keep", entry })
    } else if (entrySize(entry.frame) <= limit) {
      out.push({ _tag: "Keep", entry })
    } else if (outgoing !== undefined && outgoing.settledChunks > 0) {
      out.push({ _tag: "Fail", entry })
    } else {
      const entries = [entry]
      out.push({ _tag: "Cut", entries })
      if (outgoing !== undefined) cut.set(outgoing, entries)
    }
  }
  return out
}

/** One entry on the wire: a batch or a single message, or a chunk of one. */
export interface Entry extends Pending {
  /** The messages of a batch, not compressed. Their callers may have changed their own bytes since. */
  readonly batchBody?: Uint8Array | undefined
  frame: Frame.EntryFrame
  /** The schema version in the frame. */
  schemaVersion: Uint8Array | undefined
  /** Set when its payload is encrypted. */
  readonly sealed: Sealed | undefined
  /** The bytes taken from the budget: those of the payload before encryption. */
  readonly bytes: number
  /** The messages of a batch. Empty for an entry of `outgoing`. */
  readonly ranges: ReadonlyArray<Range>
  /** The number of messages in a batch, 1 otherwise. */
  readonly count: number
  /** A batch of one key: its messages lie among those of its neighbours. */
  readonly isKeyed: boolean
  /** The bytes it takes of the chunk window. */
  readonly windowed: number
  readonly outgoing: OwnEntryMessage | undefined
  readonly transaction: OpenTransaction | undefined
  /** The broker got it damaged once, and refused it; that later copies are duplicates says nothing then. */
  damaged?: boolean
}

/** An entry's payload as it was before encryption. */
export const plainOf = ({ frame, sealed }: Entry): Uint8Array => sealed === undefined ? frame.payload : unseal(sealed)

const withId = (metadata: MessageMetadataInput, transaction: OpenTransaction | undefined): MessageMetadataInput =>
  transaction === undefined ? metadata : { ...metadata, ...transaction.id }

const noRanges: ReadonlyArray<Range> = []
/** More than any metadata takes without user data and the producer's name. */
const metadataAllowance = 1024

/** The size that the broker's limit is about: metadata and payload. Magic, checksum and both lengths take 18 bytes. */
export const entrySize = ({ head, payload }: Frame.EntryFrame): number =>
  head.length - 18 - new DataView(head.buffer, head.byteOffset).getUint32(4) + payload.length

/** The user's part of the metadata, at most. */
export const encodedSize = (fields: Fields | undefined): number => {
  if (fields === undefined) return 0
  let size = 3 * (fields.partitionKey?.length ?? 0) + (fields.orderingKey?.length ?? 0)
  for (const { key, value } of fields.properties ?? []) size += 3 * (key.length + value.length) + 16
  for (const cluster of fields.replicateTo ?? []) size += 3 * cluster.length + 8
  return size
}

/** The settings that decide about sizes and frames. */
export interface EntrySettings {
  readonly topic: string
  readonly producerId: number
  readonly compression: Compression.CompressionType
  readonly chunking: boolean
  /** The largest chunk the user wants, in payload bytes. */
  readonly maxMessageSize: number | undefined
  readonly batching: { readonly maxDelay: Duration.Duration; readonly byKey?: boolean } | undefined
  /** A random text, drawn once a producer. */
  readonly instance: string
}

export class EntryWriter {
  /** The highest sequence id of a chunked message that was written to its end. */
  private lastChunkedId = -1
  private readonly settings: EntrySettings
  /** The time of the day: messages say when they were published. */
  private readonly now: () => number
  private readonly encryption: PayloadEncryption | undefined
  /** Empty until the broker has told it. */
  producerName = ""
  /** The broker's version of the producer's schema, written into every message; it has none without a schema. */
  schemaVersion: Uint8Array | undefined
  /** The largest entry that the broker takes. */
  maxMessageSize = Frame.defaultMaxMessageSize

  constructor(settings: EntrySettings, now: () => number, encryption?: PayloadEncryption) {
    this.settings = settings
    this.now = now
    this.encryption = encryption
  }

  private errorOf(reason: PulsarError.Reason): PulsarError.PulsarError {
    return PulsarError.make("send", reason, this.settings.topic)
  }

  /** Below the limit by this and the user's own bytes, no size is computed. */
  get allowance(): number {
    return metadataAllowance + 3 * this.producerName.length + (this.encryption?.overhead ?? 0)
  }

  /**
   * The size gate, before anything is reserved: whether this payload goes into a batch, or alone, or not at all.
   * `size` is the payload's before compression; for a message that goes alone the caller compresses and asks again.
   */
  placement(size: number, fields: Fields | undefined): "batch" | "alone" {
    const { batching } = this.settings
    if (batching === undefined || fields?.deliverAtTime !== undefined || fields?.replicateTo !== undefined) {
      return "alone"
    }
    // A broker can't open an encrypted batch, so compaction would drop all of it by its first key.
    if (this.encryption !== undefined && fields?.partitionKey !== undefined && batching.byKey !== true) return "alone"
    return size + encodedSize(fields) + this.allowance > this.maxMessageSize ||
        (this.settings.maxMessageSize !== undefined && size > this.settings.maxMessageSize)
      ? "alone"
      : "batch"
  }

  /** Whether a payload (as it would travel) can be sent at all. `item` is given for one that comes from a stream. */
  checkSize(size: number, fields: Fields | undefined, item?: Item): PulsarError.PulsarError | undefined {
    if (this.goesWhole(size, fields)) return undefined
    const chunkSize = this.chunkSizeOf(this.metadataOf(fields, 0, item, this.dataKey))
    if (chunkSize instanceof PulsarError.PulsarError) return chunkSize
    if (size <= chunkSize) return undefined
    if (!this.settings.chunking) return this.tooLarge(size, chunkSize)
    const split = ChunkSplitter.split({ total: size, chunkSize })
    return split._tag === "Failure" ? this.tooLarge(size, split.failure.limit, split.failure.message) : undefined
  }

  private goesWhole(size: number, fields: Fields | undefined): boolean {
    const limit = this.settings.maxMessageSize === undefined
      ? this.maxMessageSize
      : Math.min(this.maxMessageSize, this.settings.maxMessageSize)
    return size + encodedSize(fields) + this.allowance <= limit
  }

  private chunkSizeOf(metadata: MessageMetadataInput): number | PulsarError.PulsarError {
    const size = ChunkSplitter.chunkSize({
      maxMessageSize: this.maxMessageSize,
      option: this.settings.chunking ? this.settings.maxMessageSize : undefined,
      metadata
    })
    return size._tag === "Success"
      ? size.success
      : this.tooLarge(size.failure.size, size.failure.limit, size.failure.message)
  }

  tooLarge(size: number, limit: number, message?: string): PulsarError.PulsarError {
    const hint = this.settings.chunking ? "" : "; send it in chunks (sending: \"chunk\" or \"auto\") or make it smaller"
    return this.errorOf(
      new PulsarError.MessageTooLargeError({
        message: message ?? `a payload of ${size} bytes is over the limit of ${limit} bytes${hint}`,
        size,
        limit
      })
    )
  }

  /**
   * What was sent behind a damaged message is stored, and a broker that deduplicates by sequence ids takes the message
   * itself for an old one now. A receipt would be a lie.
   */
  damaged(): PulsarError.PulsarError {
    return this.errorOf(
      new PulsarError.ServerError({
        message: "it reached the broker damaged, and once later messages were stored, deduplication dropped it; " +
          "it is probably not stored: send it again, with a new sequence id if you chose it",
        code: pulsar.proto.ServerError.ChecksumError
      })
    )
  }

  /** An old broker that deduplicates stores the first chunk, and takes the others for its duplicates. */
  chunksDropped(): PulsarError.PulsarError {
    return this.errorOf(
      new PulsarError.NotAllowedError({
        message: "the broker's deduplication dropped chunks of this message, so no consumer gets it; chunks with " +
          "deduplication need Pulsar 3.0.2 or 3.2: upgrade the broker, switch deduplication off, or use a claim check"
      })
    )
  }

  /** Decides how the message is cut, for the connection as it is now, or why it can't be sent. */
  cut(outgoing: OwnEntryMessage): PulsarError.PulsarError | undefined {
    const { size } = outgoing
    outgoing.next = 0
    outgoing.numChunks = 1
    outgoing.chunkSize = size
    if (this.goesWhole(size, outgoing.item.fields)) return undefined
    const chunkSize = this.chunkSizeOf(outgoing.metadata)
    if (chunkSize instanceof PulsarError.PulsarError) return chunkSize
    if (size <= chunkSize) return undefined
    if (!this.settings.chunking) return this.tooLarge(size, chunkSize)
    outgoing.chunkSize = chunkSize
    outgoing.numChunks = ChunkSplitter.chunkCount(size, chunkSize)
    return undefined
  }

  /** The data key of messages that are admitted now. */
  get dataKey(): DataKey | undefined {
    return this.encryption?.dataKey
  }

  outgoingOf(group: SendGroup, index: number, sequenceId: number, dataKey: DataKey | undefined): OwnEntryMessage {
    const item = protect(group.item(index))
    const { fields, payload } = item
    // An id that a whole message had before names another message now. A retry of half a message keeps its uuid.
    const instance = sequenceId <= this.lastChunkedId ? uuidV4() : this.settings.instance
    const uuid = ChunkSplitter.uuid(this.producerName, sequenceId, instance)
    if (item.alone !== undefined) {
      const metadata = withId(this.metadataOf(fields, sequenceId, item, dataKey), group.transaction)
      return new OwnEntryMessage(group, index, item, sequenceId, uuid, metadata, dataKey)
    }
    const { bytes, compression } = this.compress(payloadOf(item))
    const alone = { payload: payload === null ? null : bytes, fields, alone: payloadOf(item).length }
    const metadata = { ...this.metadataOf(fields, sequenceId, alone, dataKey), compression, ...group.transaction?.id }
    return new OwnEntryMessage(group, index, alone, sequenceId, uuid, metadata, dataKey)
  }

  /** The bytes that travel instead of a payload, and what its metadata says of that. */
  private seal(dataKey: DataKey | undefined, payload: Uint8Array) {
    if (dataKey === undefined) return { sealed: undefined, body: payload, iv: undefined }
    const sealed = this.encryption!.seal(dataKey, payload)
    return { sealed, body: sealed.payload, iv: { encryptionParam: sealed.iv } }
  }

  /**
   * The bytes as they travel, and the number of their compression. Nothing is not compressed: the C++ client can't read an
   * empty zlib stream. Nor is what a codec throws for, without memory, say: it is worse to keep the message back.
   */
  private compress(payload: Uint8Array): { readonly bytes: Uint8Array; readonly compression: number } {
    const plain = { bytes: payload, compression: Compression.toWire("none") }
    const { compression } = this.settings
    if (payload.length === 0) return plain
    try {
      return { bytes: Compression.compress(compression, payload), compression: Compression.toWire(compression) }
    } catch {
      return plain
    }
  }

  private metadataOf(
    fields: Fields | undefined,
    sequenceId: number,
    item: Item | undefined,
    dataKey: DataKey | undefined
  ): MessageMetadataInput {
    return {
      producerName: this.producerName,
      sequenceId,
      publishTime: this.now(),
      properties: fields?.properties,
      partitionKey: fields?.partitionKey,
      ...(fields?.partitionKeyB64Encoded === true ? { partitionKeyB64Encoded: true } : undefined),
      orderingKey: fields?.orderingKey,
      eventTime: fields?.eventTime,
      deliverAtTime: fields?.deliverAtTime,
      replicateTo: fields?.replicateTo,
      nullPartitionKey: fields?.nullPartitionKey,
      schemaVersion: this.schemaVersionOf(fields),
      encryptionKeys: dataKey?.recipients,
      ...(item?.payload === null ? { nullValue: true } : undefined),
      // The size is what a reader checks, with or without compression.
      uncompressedSize: item?.alone ?? item?.payload?.length ?? 0xffffffff,
      // Nothing is not compressed: the C++ client can't read an empty zlib stream. Nor is a stream: the first chunk
      // has to say how long the whole is.
      ...(this.settings.compression === "none" || (item !== undefined && payloadOf(item).length === 0)
        ? undefined
        : { compression: Compression.toWire(this.settings.compression) })
    }
  }

  /** The next chunk of a message, or all of it when it goes whole. Its bytes must be here. */
  nextEntry(outgoing: OwnEntryMessage): Entry {
    const { group: { transaction }, next: chunkId, sequenceId } = outgoing
    const payload = outgoing.takeNext()
    const { body, iv, sealed } = this.seal(outgoing.dataKey, payload)
    // Nobody needs them any more: what is sent again is what was encrypted.
    if (sealed !== undefined) outgoing.feed?.recycle(payload)
    const chunked = outgoing.isChunked
    // The version may have changed since the message got its place.
    const schemaVersion = this.schemaVersionOf(outgoing.item.fields)
    const whole = schemaVersion === outgoing.metadata.schemaVersion
      ? outgoing.metadata
      : { ...outgoing.metadata, schemaVersion }
    if (chunked && outgoing.isWritten) this.lastChunkedId = Math.max(this.lastChunkedId, sequenceId)
    const metadata = chunked
      ? ChunkSplitter.chunkMetadata(whole, {
        uuid: outgoing.uuid,
        chunkId,
        numChunks: outgoing.numChunks,
        totalSize: outgoing.size
      })
      : whole
    return {
      isKeyed: false,
      sequenceId,
      highestSequenceId: sequenceId,
      movedAt: () => outgoing.group.movedAt,
      frame: Frame.encodeSend(
        {
          producerId: this.settings.producerId,
          sequenceId,
          ...(chunked ? { isChunk: true } : undefined),
          ...transaction?.id
        },
        Frame.encodeMetadata(iv === undefined ? metadata : { ...metadata, ...iv }),
        body
      ),
      sealed,
      schemaVersion,
      bytes: payload.length,
      ranges: noRanges,
      count: 1,
      windowed: chunked ? payload.length : 0,
      outgoing,
      transaction
    }
  }

  /** `dataKey` is that under which its messages were admitted. */
  batchEntry(taken: TakenBatch, dataKey: DataKey | undefined): Entry {
    const { first, firstSequenceId, lastSequenceId } = taken
    const { transaction } = taken.ranges[0].group
    const single = taken.count === 1
    // An entry by key is known by its last id alone (KeyedBatches).
    const sequenceId = taken.isKeyed ? lastSequenceId : firstSequenceId
    const item = taken.ranges[0].group.item(taken.ranges[0].start)
    // A message alone in its batch travels as an ordinary message.
    const plain = single ? taken.body.subarray(taken.body.length - taken.payloadBytes) : taken.body
    let { bytes, compression } = this.compress(plain)
    if (bytes.length > plain.length && bytes.length + this.allowance > this.maxMessageSize) {
      // Compression made it larger, and too large.
      bytes = plain
      compression = Compression.toWire("none")
    }
    const { body, iv, sealed } = this.seal(dataKey, bytes)
    const metadata: MessageMetadataInput = single
      ? {
        ...this.metadataOf(first, firstSequenceId, item, dataKey),
        uncompressedSize: plain.length,
        compression
      }
      : {
        producerName: this.producerName,
        sequenceId,
        publishTime: this.now(),
        partitionKey: first?.partitionKey,
        ...(first?.partitionKeyB64Encoded === true ? { partitionKeyB64Encoded: true } : undefined),
        orderingKey: first?.orderingKey,
        schemaVersion: this.schemaVersionOf(first),
        encryptionKeys: dataKey?.recipients,
        uncompressedSize: plain.length,
        compression,
        numMessagesInBatch: taken.count,
        ...(taken.isKeyed ? undefined : { highestSequenceId: lastSequenceId })
      }
    return {
      isKeyed: taken.isKeyed,
      sequenceId,
      highestSequenceId: lastSequenceId,
      movedAt: () => movedAtOf(taken.ranges),
      frame: Frame.encodeSend(
        {
          producerId: this.settings.producerId,
          sequenceId,
          ...(single ? undefined : { numMessages: taken.count }),
          ...(single || taken.isKeyed ? undefined : { highestSequenceId: lastSequenceId }),
          ...transaction?.id
        },
        Frame.encodeMetadata(withId(iv === undefined ? metadata : { ...metadata, ...iv }, transaction)),
        body
      ),
      sealed,
      schemaVersion: this.schemaVersionOf(first),
      bytes: taken.payloadBytes,
      ranges: taken.ranges,
      batchBody: taken.body,
      count: taken.count,
      windowed: 0,
      outgoing: undefined,
      transaction
    }
  }

  private schemaVersionOf(fields: Fields | undefined): Uint8Array | undefined {
    return fields?.schema === undefined ? this.schemaVersion : fields.schema.version
  }

  /** Gives an entry the version that its schema has now. The old version may be deleted, or name another schema. */
  renewSchemaVersion(entry: Entry): void {
    const { frame, outgoing, ranges: [range] } = entry
    const schemaVersion = this.schemaVersionOf((outgoing?.item ?? range.group.item(range.start)).fields)
    if (isDeepStrictEqual(schemaVersion, entry.schemaVersion)) return
    // A new checksum would hide that the payload has changed in memory.
    if (!Frame.verifyEntryFrame(frame)) return
    const { body, command } = Result.getOrThrow(
      Frame.decodeFrame(Buffer.concat([frame.head, frame.payload]).subarray(4))
    )
    const { metadata } = Result.getOrThrow(Frame.decodeEntry(body, false))
    entry.frame = Frame.encodeEntry(command, Frame.encodeMetadata({ ...metadata, schemaVersion }), frame.payload)
    entry.schemaVersion = schemaVersion
  }

  /** The messages of a batch, each by itself. */
  unbatch(entry: Entry): Array<OwnEntryMessage> {
    const pieces: Array<OwnEntryMessage> = []
    const singles = Result.getOrThrow(readBatch(entry.batchBody!, entry.count))
    for (const { count, group, sequenceId, start } of entry.ranges) {
      for (let i = 0; i < count; i++) {
        group.restoreBytes(start + i, singles[pieces.length].payload)
        pieces.push(this.outgoingOf(group, start + i, sequenceId + i, entry.sealed?.dataKey))
      }
    }
    return pieces
  }

  nextFits(outgoing: OwnEntryMessage): boolean {
    const room = this.chunkSizeOf(outgoing.metadata)
    return typeof room === "number" && outgoing.nextSize <= room
  }
}
