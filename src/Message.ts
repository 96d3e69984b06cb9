/**
 * The messages that a consumer or reader delivers. A {@link Message} has a decoded value. Messages that could not be
 * decoded or assembled have types of their own.
 */
import type * as Effect from "effect/Effect"
import * as Equal from "effect/Equal"
import * as Formatter from "effect/Formatter"
import * as Hash from "effect/Hash"
import { NodeInspectSymbol } from "effect/Inspectable"
import { Buffer, isUtf8 } from "node:buffer"
import type { ChunkInfo } from "./Chunking/chunkInfo.ts"
import type { IncompleteReason } from "./Chunking/reducer.ts"
import { shownNameOf } from "./Client/parts.ts"
import type { SchemaInfo } from "./Codec.ts"
import type { DeliveredEntry } from "./Consumer/messages/deliveredEntry.ts"
import { type EntrySum, hasChanged, ownSum, type PayloadSum } from "./Consumer/messages/payloadSum.ts"
import type { EncryptionContext } from "./Encryption.ts"
import { contextOf } from "./Encryption/encryptionContext.ts"
import { asBuffer, isTransferred, standalone } from "./internal/bytes.ts"
import { propertyBytes } from "./internal/properties.ts"
import { MessageId } from "./MessageId.ts"
import { BatchView } from "./Protocol/batchView.ts"
import { hasPartitionKey } from "./Protocol/presence.ts"
import type { MessageMetadata, SingleMessageMetadata } from "./Protocol/PulsarApiGenerated.js"
import { propertiesOf } from "./Protocol/repeatedMetadata.ts"
import * as Uint64 from "./Protocol/uint64.ts"
import type { DecodeError, PulsarError } from "./PulsarError.ts"

export type { ChunkInfo }

/**
 * Caches a computed value in a field of a message, unless the application has frozen the message. A `#private` field would
 * survive freezing, but would break a Proxy or a copy of the message.
 */
const remember = <A>(message: Envelope, field: "source" | "id", value: A): A => {
  Reflect.set(message, field, value)
  return value
}

/**
 * The metadata and payload of a received message, without its value. All three kinds of {@link Delivery} extend it.
 *
 * Logging a message never shows its value. Two deliveries of a message are not `Equal`, so compare their ids.
 *
 * @category models
 */
export class Envelope {
  declare readonly _tag: Delivery<unknown>["_tag"]
  /** @internal */
  readonly received: DeliveredEntry
  /** The message's index in its batch, or -1 if it was not batched. */
  readonly batchIndex: number
  /**
   * The payload, decrypted and decompressed. It is `null` for a tombstone. With `assembly: "stream"` read `value`, because a chunked or
   * large compressed message has `null` here.
   *
   * The array is a view: its `buffer` may hold other bytes from the broker. Copy it with `slice()` before you keep it
   * for long or pass it to a worker thread. Transferring a buffer that is shared, or comes from Snappy, is refused.
   * After a transfer the payload is empty, so a dead letter or the next attempt reads it from the topic again.
   *
   * Don't change the bytes, because a dead letter or retry message is written from them. An ordered loop notices a change through a
   * value that shares them, as that of `Codec.bytes` does, and reads the payload from the topic again.
   */
  payload: Uint8Array | null
  /**
   * The source of a batched message's own metadata: at first the whole batch, and after the first access the parsed
   * metadata.
   */
  private readonly source: SingleMessageMetadata | BatchView | undefined
  private readonly ownSequenceId: number
  private readonly id: MessageId | undefined
  /** The consumer's own count of the message's earlier attempts. */
  private readonly attempts: number
  /** @internal The flow permits to return to the broker when this message is delivered to the application. */
  permits: number
  /** @internal The bytes that this message counts against the receive queue's limit; 0 once it is delivered. */
  chargedBytes = 0
  /** @internal Whether the payload is decompressed. */
  isReady = false
  /** @internal The bytes that a claim check has fetched, or has found inline. */
  declare unframed?: Array<Uint8Array>
  /** @internal The checksums with which the payload's entries have arrived. Copies of the message lack them. */
  entrySum: EntrySum | undefined
  /** @internal The payload's checksum from before its codec ran, if the value may share the payload's bytes. */
  checksum: PayloadSum | undefined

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
    this.attempts = received.counts === undefined ? 0 : received.countOf(batchIndex)
  }

  /** @internal The length of the payload, also of one that is decompressed as it is read. */
  get payloadSize(): number {
    return this.payload?.length ?? (this.received.packed === undefined ? 0 : this.metadata.uncompressedSize)
  }

  /** @internal Returns a copy of this message that carries a decode error in place of a value. */
  undecodable(error: DecodeError): UndecodableMessage {
    const { batchIndex, ownSequenceId, payload, received } = this
    const message = new UndecodableMessage(received, batchIndex, payload, this.source, ownSequenceId, 0)
    return Object.assign(this.describe(message), { error }, this.unframed && { unframed: this.unframed })
  }

  /** @internal Returns a copy of this message without its decoded value, so that the value can be garbage collected. */
  undecoded(): Message<never> {
    const { batchIndex, ownSequenceId, payload, received } = this
    return this.describe(new Message<never>(received, batchIndex, payload, this.source, ownSequenceId, 0))
  }

  /** @internal Like `undecoded`, but also copies the payload out of a buffer that it shares with other messages. */
  compacted(): Message<never> {
    const { batchIndex, ownSequenceId, payload, received, single } = this
    const bytes = payload === null ? null : standalone(payload)
    return this.describe(new Message<never>(received, batchIndex, bytes, single, ownSequenceId, 0))
  }

  /** Gives a copy of this message what is known about the payload. */
  private describe<M extends Envelope>(copy: M): M {
    copy.isReady = this.isReady
    if (this.checksum !== undefined) copy.checksum = ownSum(this.payload!, this.checksum)
    return copy
  }

  /** @internal Whether the application has transferred the payload's buffer to another thread, or has changed its bytes. */
  get hasLostPayload(): boolean {
    const { checksum, payload } = this
    return isTransferred(payload) || (checksum !== undefined && hasChanged(payload!, checksum))
  }

  /** @internal The buffer that this message keeps alive, which other messages may share. */
  get buffer(): ArrayBufferLike | undefined {
    return this.source instanceof BatchView ? this.source.buffer : this.payload?.buffer
  }

  /** @internal The bytes that this message keeps alive: its buffers, its properties, and six for each message of its batch. */
  get keptBytes(): number {
    const { properties } = this.single ?? this.metadata
    const bytes = (this.buffer?.byteLength ?? 0) + (this.received.packed?.buffer.byteLength ?? 0) +
      6 * this.received.batchSize
    return properties.reduce((sum, { key, value }) => sum + propertyBytes + key.length + value.length, bytes)
  }

  private get single(): SingleMessageMetadata | undefined {
    const { source } = this
    return source instanceof BatchView ? remember(this, "source", source.metadataAt(this.batchIndex)) : source
  }

  /** @internal Whether the application has nacked this delivery, dead-lettered it or sent it to the retry topic. */
  get isDeclined(): boolean {
    return this.received.isDeclined(this)
  }

  private get metadata(): MessageMetadata {
    return this.received.metadata[0]
  }

  /**
   * The message's id. For a chunked message it covers every chunk, so acknowledging the id acknowledges the whole
   * message. For a streamed message (`assembly: "stream"`) it covers the chunks received so far.
   */
  get messageId(): MessageId {
    if (this.id !== undefined) return this.id
    const { batchSize, chunk, session: { settings: { partition, segment } }, streamed } = this.received
    const isGrowing = streamed?.isComplete === false
    const entries = isGrowing ? streamed.chunks.map(({ entry }) => entry) : this.received.entries
    const { entryId, ledgerId } = entries[entries.length - 1]
    const chunks = chunk && entries
    const id = new MessageId(ledgerId, entryId, partition, this.batchIndex, batchSize, chunks, chunks?.[0], segment)
    this.received.named(id)
    return isGrowing ? id : remember(this, "id", id)
  }

  /**
   * The topic's full name, with the suffix `-partition-N` on a partitioned topic. A scalable topic's segment is in the id.
   *
   * For a retry message this is the retry topic, and `Consumer.letterInfo` gives the original topic.
   */
  get topic(): string {
    return shownNameOf(this.received.session.settings)
  }

  /** The message key as text. A key that was sent as bytes is given in base64. */
  get key(): string | undefined {
    if (this.source instanceof BatchView) return this.source.keyAt(this.batchIndex)
    const source = this.single ?? (this.received.batchSize > 0 ? undefined : this.metadata)
    return source !== undefined && hasPartitionKey(source) ? source.partitionKey : undefined
  }

  /** @internal The key in the form that `send` accepts: bytes if it was sent as bytes, otherwise text. */
  get sentKey(): string | Uint8Array | undefined {
    return (this.single ?? this.metadata).partitionKeyB64Encoded ? this.keyBytes : this.key
  }

  /** @internal Whether the message is a key/value pair in the separated encoding whose key is null. */
  get hasNullKey(): boolean {
    return (this.received.batchSize > 0 ? this.single : this.metadata)?.nullPartitionKey === true
  }

  /** The message key as bytes. A text key is given in UTF-8. */
  get keyBytes(): Uint8Array | undefined {
    const { key } = this
    if (key === undefined) return undefined
    return Buffer.from(key, (this.single ?? this.metadata).partitionKeyB64Encoded ? "base64" : "utf8")
  }

  /** The ordering key that the producer set. Key_Shared subscriptions dispatch by it in place of the message key. */
  get orderingKey(): Uint8Array | undefined {
    const source = this.single ?? (this.received.batchSize > 0 ? undefined : this.metadata)
    return source !== undefined && Object.hasOwn(source, "orderingKey") ? source.orderingKey : undefined
  }

  /** @internal The ordering key, or else the key, as text. Key_Shared takes an ordering key for the key with the same bytes too. */
  get spreadingKey(): string | undefined {
    const { source } = this
    const bytes = source instanceof BatchView && !source.mayHaveOrderingKeyAt(this.batchIndex)
      ? undefined
      : this.orderingKey
    return bytes === undefined ? this.key : asBuffer(bytes).toString(isUtf8(bytes) ? "utf8" : "base64")
  }

  /** The properties that the producer set. */
  get properties(): Readonly<Record<string, string>> {
    if (this.source instanceof BatchView) return this.source.propertiesAt(this.batchIndex)
    const pairs = this.received.batchSize > 0 ? this.single?.properties ?? [] : this.metadata.properties
    return propertiesOf(pairs)
  }

  /** The time at which the producer published the message, in milliseconds since 1970. */
  get publishTime(): number {
    return Uint64.toNumber(this.metadata.publishTime)
  }

  /** The event time that the producer set, in milliseconds since 1970. `undefined` if it set none. */
  get eventTime(): number | undefined {
    const source = this.received.batchSize > 0 ? this.single : this.metadata
    const time = source === undefined ? 0 : Uint64.toNumber(source.eventTime)
    return time === 0 ? undefined : time
  }

  /**
   * The version that the broker assigned to the producer's schema. `undefined` if the producer registered no schema.
   */
  get schemaVersion(): Uint8Array | undefined {
    const { schemaVersion } = this.metadata
    // A copy, because many entries share these bytes.
    return schemaVersion.length === 0 ? undefined : new Uint8Array(schemaVersion)
  }

  /**
   * The schema that the message was written with, or `undefined` if its producer registered none. A consumer fetches
   * each version from the broker once. Fails with a `DecodeError` if the schema was deleted or is unreadable.
   */
  get schema(): Effect.Effect<SchemaInfo | undefined, PulsarError> {
    return this.received.session.schemas.schemaOf(this.received)
  }

  /** The name of the producer that sent the message. */
  get producerName(): string {
    return this.metadata.producerName
  }

  /** The cluster from which geo-replication copied the message. `undefined` if it was sent to this cluster. */
  get replicatedFrom(): string | undefined {
    return this.metadata.replicatedFrom || undefined
  }

  /** The sequence id that the producer assigned to the message. */
  get sequenceId(): number {
    return this.ownSequenceId >= 0
      ? this.ownSequenceId
      : Uint64.toNumber(this.metadata.sequenceId) + Math.max(0, this.batchIndex)
  }

  /**
   * How many earlier attempts this message has had. On Shared and Key_Shared the broker counts its redeliveries, for a chunked
   * message those of its last chunk. The consumer counts the rest: each failed attempt of an ordered loop, and outside such a loop
   * each `nack`, ack timeout and `redeliverUnacknowledged` on Exclusive and Failover. Its count begins anew after a lost connection,
   * a takeover or a seek.
   *
   * On Pulsar 4.0.8 the broker counts only redelivery requests, and not disconnects. The broker's count returns to 0 when
   * the last consumer leaves or the topic is unloaded.
   */
  get redeliveryCount(): number {
    return Math.max(this.received.redeliveryCount, this.attempts)
  }

  /**
   * The highest redelivery count of a message's chunks. It exceeds `redeliveryCount` if the first chunks were redelivered alone, as to
   * end a stall. For a message without chunks the two are equal.
   */
  get highestRedeliveryCount(): number {
    return Math.max(this.received.highestRedeliveryCount ?? 0, this.redeliveryCount)
  }

  /** Details of a chunked message's chunks. `undefined` if the message was not chunked. */
  get chunk(): ChunkInfo | undefined {
    return this.received.chunk
  }

  /** Whether the message was sent in chunks. */
  get isChunked(): boolean {
    return this.received.chunk !== undefined
  }

  /** Whether the message is complete. It is `false` only for a chunked message that lacks chunks. */
  get isComplete(): boolean {
    return this.received.chunk?.complete !== false
  }

  /** The number of broker entries that were received for this message: 1, or the number of chunks that arrived. */
  get numBrokerMessages(): number {
    return this.received.chunk?.receivedChunks ?? 1
  }

  /**
   * The message's index on the topic, counted in messages. `undefined` unless the broker sends broker entry metadata.
   */
  get brokerIndex(): bigint | undefined {
    const { batchSize, brokerEntryMetadata } = this.received
    // The broker's index for a batch is that of its last message.
    const laterInBatch = batchSize > 0 ? batchSize - 1 - this.batchIndex : 0
    return brokerEntryMetadata !== undefined && Object.hasOwn(brokerEntryMetadata, "index")
      ? Uint64.toBigInt(brokerEntryMetadata.index) - BigInt(laterInBatch)
      : undefined
  }

  /**
   * How the message was encrypted, and whether it still is. `undefined` if it was sent unencrypted. After decryption,
   * `raw` has no encryption fields.
   */
  get encryption(): EncryptionContext | undefined {
    return contextOf(this.received.metadata, this.received.batchSize)
  }

  /** The protocol metadata of the entry, or of each chunk in order. For the encryption fields see `encryption`. */
  get raw(): ReadonlyArray<MessageMetadata> {
    return this.received.metadata
  }

  /** Returns the metadata for logs. It omits the value and the payload, which may be large or confidential. */
  toJSON(): object {
    const { _tag, chunk, eventTime, key, messageId, payload, producerName, properties, replicatedFrom } = this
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
      ...(replicatedFrom === undefined ? undefined : { replicatedFrom }),
      sequenceId: this.sequenceId,
      redeliveryCount: this.redeliveryCount,
      ...(payload === null ? undefined : { size: payload.length }),
      ...(chunk === undefined ? undefined : { chunk })
    }
  }

  /** Formats the metadata of `toJSON` as text. */
  toString(): string {
    return Formatter.format(this.toJSON())
  }

  /**
   * @internal Messages are equal by reference. A structural comparison would traverse the consumer's whole session, which
   * a message refers to.
   */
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
 * A complete message with a decoded value.
 *
 * @category models
 */
export class Message<out A> extends Envelope {
  override readonly _tag = "Message"
  /** The value that the topic's codec decoded from the payload. */
  declare readonly value: A
}

/**
 * A message that the topic's codec could not decode, or that is still encrypted (see `encryption`). It has not been
 * acknowledged.
 *
 * @category models
 */
export class UndecodableMessage extends Envelope {
  override readonly _tag = "Undecodable"
  /** Why the payload could not be decoded. */
  declare readonly error: DecodeError

  /** Returns the metadata and the error text for logs. */
  override toJSON(): object {
    return { ...super.toJSON(), error: this.error.message }
  }
}

/**
 * The received part of a chunked message that can't be completed. `payload` is the concatenation of those chunks, still
 * compressed, and can't be decoded. The chunks have not been acknowledged.
 *
 * @category models
 */
export class IncompleteMessage extends Envelope {
  override readonly _tag = "Incomplete"

  /** Why the message could not be completed. */
  get reason(): IncompleteReason {
    return this.received.chunk!.reason!
  }
}

/**
 * Anything that a consumer can deliver: a decoded message, an undecodable message or an incomplete chunked message.
 *
 * @category models
 */
export type Delivery<A> = Message<A> | UndecodableMessage | IncompleteMessage
