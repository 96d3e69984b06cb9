/**
 * What a consumer receives: whole messages with a decoded value, and, visibly apart from them, what could not be
 * decoded or put together.
 *
 * @since 0.1.0
 */
import type * as Effect from "effect/Effect"
import * as Equal from "effect/Equal"
import * as Formatter from "effect/Formatter"
import * as Hash from "effect/Hash"
import { NodeInspectSymbol } from "effect/Inspectable"
import { Buffer } from "node:buffer"
import type { ChunkInfo } from "./Chunking/chunkInfo.ts"
import type { IncompleteReason } from "./Chunking/reducer.ts"
import type { SchemaInfo } from "./Codec.ts"
import type { DeliveredEntry } from "./Consumer/session/deliveredEntry.ts"
import type { EncryptionContext } from "./Encryption.ts"
import { contextOf } from "./Encryption/encryptionContext.ts"
import { standalone } from "./internal/bytes.ts"
import { fromPairs } from "./internal/properties.ts"
import { MessageId } from "./MessageId.ts"
import { BatchView } from "./Protocol/batchView.ts"
import type { MessageMetadata, SingleMessageMetadata } from "./Protocol/PulsarApiGenerated.js"
import * as Uint64 from "./Protocol/uint64.ts"
import type { DecodeError, PulsarError } from "./PulsarError.ts"

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  ChunkInfo
}

/** Caches a value in a message, unless the application has frozen it. `#` fields would break a Proxy or a copy of the message. */
const remember = <A>(message: Envelope, field: "source" | "id", value: A): A => {
  Reflect.set(message, field, value)
  return value
}

/**
 * Everything about a message but its value. The three kinds of {@link Delivery} have it in common.
 *
 * @category models
 * @since 0.1.0
 */
export class Envelope {
  declare readonly _tag: Delivery<unknown>["_tag"]
  /** @internal */
  readonly received: DeliveredEntry
  /** The index in the batch, -1 outside a batch. */
  readonly batchIndex: number
  /**
   * The bytes as they were sent, decrypted and decompressed. `null` for a tombstone, and for a streamed message.
   *
   * This is a view: its `buffer` may hold other bytes from the broker. Copy it with `slice()` before you keep it for long, or
   * pass it to a worker thread.
   */
  payload: Uint8Array | null
  /** The message's own metadata in a batch, or the batch until somebody looks. */
  private readonly source: SingleMessageMetadata | BatchView | undefined
  private readonly ownSequenceId: number
  private readonly id: MessageId | undefined
  /** @internal The broker's permits that are given back when the message is handed over. */
  permits: number
  /** @internal What it counts for in the bytes that wait for the application; 0 once it is handed over. */
  heldBytes = 0
  /** @internal Whether the payload is decompressed. */
  isReady = false

  /** @internal */
  constructor(
    received: DeliveredEntry,
    batchIndex: number,
    payload: Uint8Array | null,
    source: SingleMessageMetadata | BatchView | undefined,
    ownSequenceId: number,
    permits: number
  ) {
    this.received = received
    this.batchIndex = batchIndex
    this.payload = payload
    this.source = source
    this.ownSequenceId = ownSequenceId
    this.permits = permits
  }

  /** @internal The same message, without a value. */
  undecodable(error: DecodeError): UndecodableMessage {
    const { batchIndex, isReady, ownSequenceId, payload, received } = this
    const message = new UndecodableMessage(received, batchIndex, payload, this.source, ownSequenceId, 0)
    return Object.assign(message, { error, isReady })
  }

  /** @internal The same message as it waited in the queue: it keeps no value in memory. */
  undecoded(): Message<never> {
    const { batchIndex, ownSequenceId, payload, received } = this
    const message = new Message<never>(received, batchIndex, payload, this.source, ownSequenceId, 0)
    message.isReady = this.isReady
    return message
  }

  /** @internal As `undecoded`, and it keeps no other message's bytes in memory either. */
  compacted(): Message<never> {
    const { batchIndex, ownSequenceId, payload, received, single } = this
    const bytes = payload === null ? null : standalone(payload)
    const message = new Message<never>(received, batchIndex, bytes, single, ownSequenceId, 0)
    message.isReady = this.isReady
    return message
  }

  /** @internal The bytes that it keeps in memory: all of a buffer that it shares. */
  get buffer(): ArrayBufferLike | undefined {
    return this.source instanceof BatchView ? this.source.buffer : this.payload?.buffer
  }

  private get single(): SingleMessageMetadata | undefined {
    const { source } = this
    return source instanceof BatchView ? remember(this, "source", source.metadataAt(this.batchIndex)) : source
  }

  private get metadata(): MessageMetadata {
    return this.received.metadata[0]
  }

  /**
   * Covers every chunk: acknowledging by it settles the whole message. Of one that is read as it comes (`assembly:
   * "stream"`) those that have come.
   */
  get messageId(): MessageId {
    // One that is read as it comes grows until it is whole.
    if (this.id !== undefined && this.received.streamed?.isComplete !== false) return this.id
    const { batchSize, chunk, entries, partition } = this.received
    const { entryId, ledgerId } = entries[entries.length - 1]
    const id = new MessageId(ledgerId, entryId, partition, this.batchIndex, batchSize, chunk && entries)
    this.received.named(id)
    return remember(this, "id", id)
  }

  /** The topic, with its partition on a partitioned one. */
  get topic(): string {
    return this.received.topic
  }

  /** The key as text; of a key that was sent as bytes, those bytes in base64. */
  get key(): string | undefined {
    if (this.source instanceof BatchView) return this.source.keyAt(this.batchIndex)
    const source = this.single ?? (this.received.batchSize > 0 ? undefined : this.metadata)
    return source !== undefined && Object.hasOwn(source, "partitionKey") ? source.partitionKey : undefined
  }

  /** @internal The key as a producer takes it: bytes when it was sent as bytes. */
  get sentKey(): string | Uint8Array | undefined {
    return (this.single ?? this.metadata).partitionKeyB64Encoded ? this.keyBytes : this.key
  }

  /** @internal Whether the message is a separated pair whose key is null. */
  get hasNullKey(): boolean {
    return (this.received.batchSize > 0 ? this.single : this.metadata)?.nullPartitionKey === true
  }

  /** The key as bytes. */
  get keyBytes(): Uint8Array | undefined {
    const { key } = this
    if (key === undefined) return undefined
    return Buffer.from(key, (this.single ?? this.metadata).partitionKeyB64Encoded ? "base64" : "utf8")
  }

  get orderingKey(): Uint8Array | undefined {
    const source = this.single ?? (this.received.batchSize > 0 ? undefined : this.metadata)
    return source !== undefined && Object.hasOwn(source, "orderingKey") ? source.orderingKey : undefined
  }

  get properties(): Readonly<Record<string, string>> {
    if (this.source instanceof BatchView) return this.source.propertiesAt(this.batchIndex)
    const pairs = this.received.batchSize > 0 ? this.single?.properties ?? [] : this.metadata.properties
    return fromPairs(pairs)
  }

  /** When the producer sent it, in milliseconds since 1970. */
  get publishTime(): number {
    return Uint64.toNumber(this.metadata.publishTime)
  }

  /** When what it tells of happened, in milliseconds since 1970, if the producer said. */
  get eventTime(): number | undefined {
    const source = this.received.batchSize > 0 ? this.single : this.metadata
    const time = source === undefined ? 0 : Uint64.toNumber(source.eventTime)
    return time === 0 ? undefined : time
  }

  /** The broker's version of the schema that the producer registered; undefined when it registered none. */
  get schemaVersion(): Uint8Array | undefined {
    const { schemaVersion } = this.metadata
    return schemaVersion.length === 0 ? undefined : schemaVersion
  }

  /**
   * The schema that the message was written with; undefined when its producer registered none. A consumer asks the broker
   * once for each version. Fails with a `DecodeError` when the schema was deleted or can't be read.
   */
  get schema(): Effect.Effect<SchemaInfo | undefined, PulsarError> {
    return this.received.session.schemas.schemaOf(this.received)
  }

  get producerName(): string {
    return this.metadata.producerName
  }

  get sequenceId(): number {
    return this.ownSequenceId >= 0
      ? this.ownSequenceId
      : Uint64.toNumber(this.metadata.sequenceId) + Math.max(0, this.batchIndex)
  }

  /** How often the broker has delivered it before, as far as the broker counts; the highest over the chunks. */
  get redeliveryCount(): number {
    return this.received.redeliveryCount
  }

  /** Absent for a message of one entry. */
  get chunk(): ChunkInfo | undefined {
    return this.received.chunk
  }

  get isChunked(): boolean {
    return this.received.chunk !== undefined
  }

  get isComplete(): boolean {
    return this.received.chunk?.complete !== false
  }

  /** The broker messages it was: 1, or its chunks (those that arrived, when it is incomplete). */
  get numBrokerMessages(): number {
    return this.received.chunk?.receivedChunks ?? 1
  }

  /** The position on the topic that a broker with broker entry metadata gives, counted in messages. */
  get brokerIndex(): bigint | undefined {
    const { batchSize, brokerEntryMetadata } = this.received
    // The entry has the index of its last message.
    const behind = batchSize > 0 ? batchSize - 1 - this.batchIndex : 0
    return brokerEntryMetadata !== undefined && Object.hasOwn(brokerEntryMetadata, "index")
      ? Uint64.toBigInt(brokerEntryMetadata.index) - BigInt(behind)
      : undefined
  }

  /**
   * How it was encrypted, and whether it still is. Undefined when it wasn't.
   *
   * Of a message that is decrypted `raw` says nothing of encryption.
   */
  get encryption(): EncryptionContext | undefined {
    return contextOf(this.received.metadata, this.received.batchSize)
  }

  /** The metadata of the entry, or of each chunk in order, as they travelled; see `encryption`. */
  get raw(): ReadonlyArray<MessageMetadata> {
    return this.received.metadata
  }

  /** What logs show of it: neither its value nor its payload, which may be large and nobody else's business. */
  toJSON(): object {
    const { _tag, chunk, eventTime, key, messageId, payload, producerName, properties } = this
    return {
      _id: "Message",
      _tag,
      topic: this.topic,
      messageId: messageId.toString(),
      ...(key === undefined ? undefined : { key }),
      properties,
      publishTime: this.publishTime,
      ...(eventTime === undefined ? undefined : { eventTime }),
      producerName,
      sequenceId: this.sequenceId,
      redeliveryCount: this.redeliveryCount,
      ...(payload === null ? undefined : { size: payload.length }),
      ...(chunk === undefined ? undefined : { chunk })
    }
  }

  toString(): string {
    return Formatter.format(this.toJSON())
  }

  /** @internal Messages are equal by reference. A structural comparison would walk into the session. */
  [Equal.symbol](that: Equal.Equal): boolean {
    return this === that
  }

  /** @internal */
  [Hash.symbol](): number {
    return Hash.random(this)
  }

  /** @internal */
  [NodeInspectSymbol](): unknown {
    return this.toJSON()
  }
}

/**
 * A whole message.
 *
 * @category models
 * @since 0.1.0
 */
export class Message<out A> extends Envelope {
  override readonly _tag = "Message"
  /** What the topic's codec made of the payload. */
  declare readonly value: A
}

/**
 * A message whose bytes the topic's codec could not turn into a value, or that is still encrypted (see `encryption`).
 * Nothing has been acknowledged.
 *
 * @category models
 * @since 0.1.0
 */
export class UndecodableMessage extends Envelope {
  override readonly _tag = "Undecodable"
  /** Why there is no value. */
  declare readonly error: DecodeError

  override toJSON(): object {
    return { ...super.toJSON(), error: this.error.message }
  }
}

/**
 * What arrived of a chunked message that can't be completed. `payload` are its chunks in order, one behind the other,
 * still compressed: opaque bytes, never the message. Nothing has been acknowledged.
 *
 * @category models
 * @since 0.1.0
 */
export class IncompleteMessage extends Envelope {
  override readonly _tag = "Incomplete"

  get reason(): IncompleteReason {
    return this.received.chunk!.reason!
  }
}

/**
 * Everything that a consumer can be handed.
 *
 * @category models
 * @since 0.1.0
 */
export type Delivery<A> = Message<A> | UndecodableMessage | IncompleteMessage
