/** A streamed message from its first chunk on. It collects the chunks' entry ids, and reports how far the application has read. */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import type * as ChunkAssembly from "../../../Chunking/reducer.ts"
import type { EntryId } from "../../../MessageId.ts"
import { type CompressionError, fromWire } from "../../../Protocol/compression.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { canStream, decompressStream, type StreamableType } from "../../../Protocol/streamCompression.ts"
import * as PulsarError from "../../../PulsarError.ts"
import { DeliveredEntry, type Session } from "../../messages/deliveredEntry.ts"
import { State } from "../../messages/messageState.ts"
import { keepingHead } from "../../messages/payloadHead.ts"
import type { StoredChunk, StoredPayload } from "../../messages/storedChunk.ts"
import {
  type Bytes,
  type Freed,
  type Item,
  StreamedMessage,
  type StreamEvents
} from "../../messages/streamedMessage.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { Core } from "../sessionComponent.ts"

export interface Deps extends Core {
  readonly session: Session
  readonly buffer: SessionBuffer
  readonly chunks: { stepOutsideRead(event: ChunkAssembly.Taken): void }
}

/** The session's streamed messages. */
interface Owner {
  readonly starving: { lookAheadFor(open: OpenMessage): void }
  read(
    items: ReadonlyArray<Item>,
    use: (item: Item, payload: Uint8Array) => void,
    why: string
  ): Effect.Effect<void, PulsarError.PulsarError>
  payloadOf(chunks: ReadonlyArray<StoredChunk>): StoredPayload
  giveBack(freed: Freed): void
  forgetIfDrained(id: number): void
}

export class OpenMessage implements StreamEvents {
  readonly streamed: StreamedMessage
  readonly received: DeliveredEntry
  readonly entries: Array<EntryId> = []
  readonly metadata: Array<MessageMetadata> = []
  readonly uuid: string
  readonly producerName: string
  /** The payload's size after decompression. */
  readonly length: number
  private readonly compression: StreamableType | undefined
  damage: CompressionError | undefined
  activeAt = 0
  /** The bytes of the known chunks, and the entry of the last one. */
  size = 0
  end: EntryId
  /** The entries of the chunks that were found ahead of the subscription. */
  readonly foundAhead: Array<EntryId> = []
  /** Whether the broker holds up its chunks although it has permits. */
  isWithheld = false
  waitingSince = 0
  /** False if it began while the broker refused a second reading, because the reducer then keeps its bytes. */
  readonly canPark: boolean
  hasParked = false
  /** For how long the broker has been without permits since its first chunk. */
  waited = 0
  /** Whether its chunks may arrive ahead of its reader. See `slowMessages.ts`. */
  isSlow = false
  /** Whether it is slow and doesn't fit into memory as a whole, so that it keeps only the chunk that is being read. */
  parksAll = false
  /** Whether it is slow and with a handler. Like an assembled message, it then counts no longer against the receiver queue. */
  hasLeftQueue = false
  isLookingAhead = false
  private readonly owner: Owner
  private readonly deps: Deps

  constructor(
    owner: Owner,
    deps: Deps,
    { chunk, firstArrival, flow: id, parkedSize }: ChunkAssembly.Flow<MessageMetadata>
  ) {
    const { session, settings: { reuseBuffers, topic } } = deps
    this.owner = owner
    this.end = chunk.entry
    this.canPark = parkedSize !== undefined
    this.deps = deps
    this.uuid = chunk.uuid
    this.producerName = chunk.producerName
    const type = fromWire(chunk.metadata.compression)
    this.compression = canStream(type) ? type : undefined
    this.length = canStream(type) ? chunk.metadata.uncompressedSize : chunk.totalSize
    // A decompressor goes on reading its input after a nack has freed the chunk, so it gets copies.
    this.streamed = new StreamedMessage(id, topic, chunk.numChunks, reuseBuffers && !canStream(type), this)
    this.received = new DeliveredEntry(session, {
      entries: [chunk.entry],
      metadata: [chunk.metadata],
      redeliveryCount: chunk.redeliveryCount,
      firstArrival,
      streamed: this.streamed,
      batchSize: 0
    })
    this.received.storedPayload = {
      length: this.length,
      bytes: Stream.suspend(() => this.decompress(owner.payloadOf(this.streamed.chunks).bytes))
    }
  }

  get isClosing(): boolean {
    return this.deps.consumer.closing.hasBegun
  }

  push(chunk: StoredChunk, payload?: Uint8Array, freed?: Freed): void {
    if (chunk.metadata.chunkId === this.streamed.known) {
      this.activeAt = this.deps.timers.now
      this.size += chunk.size
      this.end = chunk.entry
    }
    this.streamed.push(chunk, payload, freed)
  }

  /** Whether a chunk that was found ahead is the next one of this message, as the reducer will judge it. */
  continuesWith({ metadata: { chunkId, numChunksFromMsg, totalChunkMsgSize }, size }: StoredChunk): boolean {
    const { known, numChunks } = this.streamed
    return chunkId === known && numChunksFromMsg === numChunks &&
      totalChunkMsgSize === this.metadata[0].totalChunkMsgSize &&
      (known < numChunks - 1 || this.size + size === totalChunkMsgSize)
  }

  onWaiting(change: 1 | -1): void {
    this.deps.buffer.permits.raise({ _tag: "WaitingReaders", change })
    if (change < 0) return
    this.waitingSince = this.deps.timers.now
    this.owner.starving.lookAheadFor(this)
  }

  /** A failed reading is not the message's fault. The nack comes before the handler's failure, which could make a dead letter. */
  readAgain(items: ReadonlyArray<Item>): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.tapError(
      this.owner.read(items, (item, payload) => item.payload = payload, "had no room (chunks.maxPendingChunkBytes)"),
      () => Effect.sync(() => this.received.onPayloadUnavailable())
    )
  }

  toValue(bytes: Bytes): Bytes {
    const payload = this.decompress(bytes)
    return keepingHead(payload, this.received)
  }

  fromTopic(): Bytes {
    const { received, received: { session } } = this
    const pieces = Stream.map(received.storedPayload!.bytes, (piece) => {
      this.onRead()
      if (received.stateOf(-1) === State.delivered) session.redelivery.startAckTimeout(received)
      return this.deps.settings.reuseBuffers ? piece : new Uint8Array(piece)
    })
    // The nack comes before the handler's failure, which could make a dead letter. Without a reading, only a resubscribe helps.
    const onFailure = Effect.sync(() => {
      received.onPayloadUnavailable()
      if (!session.canReadAgain && received.isOfCurrentEpoch) session.resubscribe()
    })
    return keepingHead(Stream.tapError(pieces, () => onFailure), received)
  }

  private decompress(bytes: Bytes): Bytes {
    if (this.compression === undefined) return bytes
    return decompressStream(this.compression, bytes, this.length).pipe(
      Stream.tap(() => Effect.sync(() => this.onRead())),
      Stream.mapError((error) => error._tag === "CompressionError" ? this.onUnreadable(error) : error)
    )
  }

  /** A damaged message can be discarded only once all its chunks have arrived. */
  private onUnreadable(cause: CompressionError): PulsarError.PulsarError {
    const { received, streamed } = this
    if (cause.isUnsupported) received.onPayloadUnavailable()
    else if (streamed.isComplete || cause.reason === "NoMemory" || !this.deps.settings.dropsDamaged) {
      received.session.onUnread(received, cause)
    } else {
      this.damage = cause
      received.skip(-1)
    }
    streamed.skip()
    const message = `chunked message ${this.uuid} can't be decompressed: ${cause.message}`
    return PulsarError.make("receive", new PulsarError.DecodeError({ message, cause }), streamed.topic)
  }

  onRead(): void {
    this.activeAt = this.deps.timers.now
    this.received.session.delivered.onProgress(this.received)
  }

  onTaken(chunkId: number): void {
    const { deps: { buffer, chunks }, streamed: { id, topic }, producerName, uuid } = this
    chunks.stepOutsideRead({
      _tag: "Taken",
      topic,
      producerName,
      uuid,
      flow: id,
      chunkId,
      now: buffer.time.now()
    })
    const { received, streamed } = this
    // Progress restarts the ack timeout, which may have begun earlier than with backpressure.
    if (streamed.isAheadOfReader && received.stateOf(-1) === State.delivered) {
      received.session.redelivery.startAckTimeout(received)
    }
  }

  onFreed(payload: Uint8Array | undefined, freed: Freed): void {
    this.owner.giveBack(freed)
    if (payload !== undefined) this.deps.subscription.recycle(payload)
    this.owner.forgetIfDrained(this.streamed.id)
  }

  /** With dead letters the application decides, because a nacked message can no longer become one. */
  onAbandoned(): void {
    if (this.deps.consumer.letters === undefined) this.received.onPayloadUnavailable()
  }
}
