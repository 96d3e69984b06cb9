/**
 * The streamed chunked messages of one session. A message is queued with its first chunk, and gets further chunks from the
 * chunk assembler until it is complete or given up.
 *
 * The session's buffer grants the permits, and `ackSender.ts` sends the acknowledgements.
 */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import type * as ChunkAssembly from "../../../Chunking/reducer.ts"
import { Message } from "../../../Message.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { type CompressionError, fromWire } from "../../../Protocol/compression.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { canStream, decompressStream, type StreamableType } from "../../../Protocol/streamCompression.ts"
import * as PulsarError from "../../../PulsarError.ts"
import type { LetterWriter } from "../../deadLetter/writer.ts"
import type { ChunkMemory } from "../../messages/chunkMemory.ts"
import { DeliveredEntry, type Session } from "../../messages/deliveredEntry.ts"
import { Event, State } from "../../messages/messageState.ts"
import { keepingHead } from "../../messages/payloadHead.ts"
import type { StoredChunk, StoredPayload } from "../../messages/storedChunk.ts"
import {
  atOnce,
  type Bytes,
  type Freed,
  type Item,
  StreamedMessage,
  type StreamEvents
} from "../../messages/streamedMessage.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { type Core, SessionComponent } from "../sessionComponent.ts"
import * as Limits from "./limits.ts"
import { LookAhead } from "./lookAhead.ts"
import type { StoredChunks } from "./storedChunks.ts"

interface Deps {
  readonly session: Session
  readonly memory: ChunkMemory
  readonly stored: StoredChunks
  readonly letters: LetterWriter | undefined
  readonly expiryMillis: number
  readonly buffer: SessionBuffer
  readonly chunks: {
    stepOutsideRead(event: ChunkAssembly.Event<MessageMetadata>): void
    judge(message: Pick<OpenMessage, "producerName" | "uuid">, verdict: ChunkAssembly.Verdict["verdict"]): void
    onDiscarded(received: DeliveredEntry, reason: "memory_limit"): void
    onStreamedWhole(received: DeliveredEntry, size: number): void
  }
}

const inUse: ReadonlySet<State> = new Set([
  State.delivered,
  State.acknowledged,
  State.deadLettering,
  State.deadLetteringDetached
])

/**
 * A streamed message from its first chunk on. It collects the chunks' entry ids, and reports how far the application has
 * read.
 */
class OpenMessage implements StreamEvents {
  readonly streamed: StreamedMessage
  readonly received: DeliveredEntry
  readonly buffer: SessionBuffer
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
  hasParked = false
  isLookingAhead = false
  private readonly owner: StreamedMessages

  constructor(owner: StreamedMessages, { chunk, firstArrival, flow: id }: ChunkAssembly.Flow<MessageMetadata>) {
    const { buffer, session, settings: { reuseBuffers, topic } } = owner.deps
    this.owner = owner
    this.end = chunk.entry
    this.buffer = buffer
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

  push(chunk: StoredChunk, payload?: Uint8Array, freed?: Freed): void {
    if (chunk.metadata.chunkId === this.streamed.known) {
      this.activeAt = this.owner.deps.timers.now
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
    this.buffer.permits.raise({ _tag: "WaitingReaders", change })
    if (change < 0) return
    this.waitingSince = this.owner.deps.timers.now
    this.owner.lookAheadFor(this)
  }

  /** A failed reading is not the message's fault. The nack comes before the handler's failure, which could make a dead letter. */
  readAgain(items: ReadonlyArray<Item>): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.tapError(
      this.owner.read(items, (item, payload) => item.payload = payload, "had no room (chunks.maxPendingChunkBytes)"),
      () => Effect.sync(() => this.received.raise(-1, Event.nack))
    )
  }

  toValue(bytes: Bytes): Bytes {
    const payload = this.decompress(bytes)
    return this.owner.deps.letters === undefined ? payload : keepingHead(payload, this.received)
  }

  private decompress(bytes: Bytes): Bytes {
    if (this.compression === undefined) return bytes
    return decompressStream(this.compression, bytes, this.length).pipe(
      Stream.tap(() => Effect.sync(() => this.onRead())),
      Stream.mapError((error) => error._tag === "CompressionError" ? this.onUnreadable(error) : error)
    )
  }

  /** A damaged message is discarded like an assembled one, once all its chunks have arrived. Several streams are no damage. */
  private onUnreadable(cause: CompressionError): PulsarError.PulsarError {
    const { received, streamed } = this
    if (cause.reason === "SeveralStreams") received.raise(-1, Event.nack)
    else if (streamed.isComplete || cause.reason === "NoMemory") received.session.onUnread(received, cause)
    else {
      this.damage = cause
      received.skip(-1)
    }
    streamed.skip()
    const message = `chunked message ${this.uuid} can't be decompressed: ${cause.message}`
    return PulsarError.make("receive", new PulsarError.DecodeError({ message, cause }), streamed.topic)
  }

  onRead(): void {
    this.activeAt = this.owner.deps.timers.now
    this.received.session.delivered.onProgress(this.received)
  }

  onTaken(chunkId: number): void {
    const { buffer, streamed: { id, topic }, owner, producerName, uuid } = this
    owner.deps.chunks.stepOutsideRead({
      _tag: "Taken",
      topic,
      producerName,
      uuid,
      flow: id,
      chunkId,
      now: buffer.time.now()
    })
  }

  onFreed(payload: Uint8Array | undefined, freed: Freed): void {
    this.owner.giveBack(freed)
    if (payload !== undefined) this.owner.deps.subscription.recycle(payload)
    this.owner.forgetIfDrained(this.streamed.id)
  }

  /** With dead letters the application decides, because a nacked message can no longer become one. */
  onAbandoned(): void {
    if (this.owner.deps.letters === undefined) this.received.raise(-1, Event.nack)
  }
}

export class StreamedMessages extends SessionComponent<Deps> {
  declare readonly deps: Core & Deps
  /** The streamed messages that still expect chunks or have unread ones, by the id that the chunk assembler gave them. */
  private readonly open = new Map<number, OpenMessage>()
  private ahead: LookAhead | undefined
  private hasWarnedOfAssembly = false

  private get lookAhead(): LookAhead {
    return this.ahead ??= new LookAhead(this.deps, this.deps)
  }

  /**
   * Whether a chunk's message is read in parts. One above `maxUncompressedSize` is assembled, and then undecodable.
   *
   * A program of version 0.2.0 may use a compressed message's `payload`, or read it twice. It can't have dead letters, so only a
   * consumer with those gets such a message in parts.
   */
  canRead({ compression, encryptionKeys, totalChunkMsgSize, uncompressedSize }: MessageMetadata): boolean {
    if (encryptionKeys.length > 0) return false
    if (compression === 0) return true
    if (!canStream(fromWire(compression)) || uncompressedSize > this.settings.maxUncompressedSize) return false
    if (this.deps.letters !== undefined) return true
    if (totalChunkMsgSize > this.settings.spareBytes) this.warnOfAssembly(totalChunkMsgSize)
    return false
  }

  private warnOfAssembly(size: number): void {
    if (this.hasWarnedOfAssembly) return
    this.hasWarnedOfAssembly = true
    this.warn(
      "stream_assembled",
      `a message of ${size} compressed bytes is assembled in memory before its stream begins; ` +
        "to read it chunk by chunk, set the option deadLetter, for which {} is enough"
    )
  }

  /** Reads chunks of one message from the topic. `why` explains the need for that in the error. */
  read<A extends StoredChunk>(
    chunks: ReadonlyArray<A>,
    use: (chunk: A, payload: Uint8Array) => void,
    why: string
  ): Effect.Effect<void, PulsarError.PulsarError> {
    const message = `chunked message ${chunks[0].metadata.uuid} ${why}, and could not be read again`
    return Effect.flatMap(this.deps.stored.readPayloads(chunks, use), (hasAll) =>
      hasAll
        ? Effect.void
        : PulsarError.make(
          "receive",
          new PulsarError.IncompleteError({ message, reason: "memory_limit" }),
          this.settings.topic
        ))
  }

  /** The bytes of these chunks, of which only a few megabytes are in memory at a time. */
  payloadOf(chunks: ReadonlyArray<StoredChunk>): StoredPayload {
    const largest = chunks.reduce((most, { size }) => Math.max(most, size), 1)
    const count = Math.min(atOnce.chunks, Math.ceil(atOnce.bytes / largest))
    const bytes = Stream.flatMap(Stream.grouped(Stream.fromArray(chunks), count), (group) => {
      const payloads: Array<Uint8Array> = []
      return this.read(group, (chunk, payload) => payloads[group.indexOf(chunk)] = payload, "is streamed").pipe(
        Effect.as(payloads),
        Stream.fromArrayEffect,
        Stream.onEnd(Effect.sync(() => payloads.forEach((payload) => this.deps.subscription.recycle(payload))))
      )
    })
    return { length: chunks.reduce((sum, { size }) => sum + size, 0), bytes }
  }

  /**
   * Notes the messages that a resubscribe would cut off now. The result says whether one of them is still on its way. Later messages
   * don't count, or a busy topic would never get its resubscribe.
   */
  noteRunning(): () => boolean {
    const { timers, timers: { now: since } } = this.deps
    const isRunning = ({ activeAt, received, streamed }: OpenMessage) =>
      !streamed.isComplete && !streamed.isLost && inUse.has(received.stateOf(-1)) &&
      timers.now - Math.max(since, activeAt) < Limits.idleStreamMillis
    const running = [...this.open.values()].filter(isRunning)
    return () => running.some(isRunning)
  }

  onFlow(output: ChunkAssembly.Flow<MessageMetadata>): void {
    const { chunk, flow: id } = output
    const open = this.open.get(id) ?? this.beginMessage(output)
    open.entries.push(chunk.entry)
    // Every chunk repeats the message's properties, which may be large. Share the first chunk's copy.
    if (open.metadata.length > 0) Object.assign(chunk.metadata, { properties: open.metadata[0].properties })
    open.metadata.push(chunk.metadata)
    const { received } = open
    received.arrived({
      entries: open.entries,
      stale: received.stale,
      metadata: open.metadata,
      redeliveryCount: Math.max(received.redeliveryCount, chunk.redeliveryCount),
      chunk: { uuid: open.uuid, numChunks: chunk.numChunks, receivedChunks: open.entries.length, complete: false }
    })
    this.keepOrPark(open, output)
  }

  private keepOrPark(open: OpenMessage, { chunk, parkedSize, permits }: ChunkAssembly.Flow<MessageMetadata>): void {
    const { buffer, chunks, memory, stored, subscription } = this.deps
    const { entry, heldBytes, metadata, payload } = chunk
    const size = parkedSize ?? payload.length
    const hasRoom =
      memory.streamedBytes + heldBytes <= Math.max(this.settings.spareBytes, this.settings.maxReceiveBytes)
    const isNeeded = parkedSize === undefined || open.streamed.isWaiting || memory.streamedBytes === 0
    const isKept = payload.length === size && (hasRoom || isNeeded || !stored.isAvailable)
    const freed = {
      permits,
      bytes: isKept ? heldBytes : Math.min(Limits.parkedChunkBytes, heldBytes),
      parkedBytes: isKept ? 0 : size
    }
    buffer.permits.hold(freed.bytes)
    buffer.permits.countParked(freed.parkedBytes)
    memory.streamedBytes += freed.bytes
    open.push({ entry, metadata, size }, isKept ? payload : undefined, freed)
    if (isKept) return
    subscription.recycle(payload)
    if (!open.hasParked) chunks.onDiscarded(open.received, "memory_limit")
    open.hasParked = true
  }

  private beginMessage(first: ChunkAssembly.Flow<MessageMetadata>): OpenMessage {
    const open = new OpenMessage(this, first)
    this.open.set(first.flow, open)
    this.deps.buffer.addMessage(new Message<never>(open.received, -1, null, undefined, -1, 0), 0)
    return open
  }

  onEnd(end: ChunkAssembly.FlowEnd<MessageMetadata>): void {
    const open = this.open.get(end.flow)
    if (open === undefined) return
    const { entries, metadata, numChunks, redeliveryCount, stale, uuid } = end
    open.received.arrived({
      entries,
      stale,
      metadata,
      redeliveryCount,
      highestRedeliveryCount: end.highestRedeliveryCount,
      chunk: { uuid, numChunks, receivedChunks: numChunks, complete: true }
    })
    open.streamed.complete()
    this.forgetIfDrained(end.flow)
    if (open.damage === undefined) this.deps.chunks.onStreamedWhole(open.received, open.length)
    else this.deps.session.onUnread(open.received, open.damage)
  }

  /** Fails the Stream of a chunked message that can't be completed. `why` becomes part of the error text. */
  onLost({ flow: id, reason }: ChunkAssembly.FlowLost, why: string): void {
    const open = this.open.get(id)
    if (open === undefined) return
    this.open.delete(id)
    const { receivedChunks } = open.received.chunk!
    const message =
      `chunked message ${open.uuid} ends after ${receivedChunks} of ${open.streamed.numChunks} chunks: ${why}`
    const error = PulsarError.make("receive", new PulsarError.IncompleteError({ message, reason }), open.streamed.topic)
    this.giveBack(open.streamed.fail(error))
  }

  /**
   * Drops the chunks of redelivered messages whose earlier delivery was acknowledged. Nobody would read them, so their
   * permits would never be freed.
   */
  dropSettled(): void {
    for (const { streamed, received } of [...this.open.values()]) {
      if (received.stateOf(-1) === State.acknowledged) streamed.skip()
    }
  }

  /**
   * Frees the permits of fully arrived messages at a resubscribe or redeliver-all request. The application can still read
   * them to their end.
   */
  forgetEpoch(): void {
    for (const { streamed } of this.open.values()) this.giveBack(streamed.forfeit())
    this.open.clear()
    this.ahead = undefined
    this.deps.memory.onLongWait.delete(this.onLongWait)
  }

  giveBack({ bytes, parkedBytes, permits }: Freed): void {
    const { buffer, memory } = this.deps
    memory.streamedBytes -= bytes
    buffer.permits.countParked(-parkedBytes)
    if (permits > 0 || bytes > 0) buffer.permits.giveBack(permits, bytes)
  }

  /** The uuids of the messages whose chunks the application has yet to read, or that go on ahead of the subscription. */
  get busy(): ReadonlyArray<string> {
    return [...this.open.values()].filter(({ entries, isLookingAhead, received, streamed }) =>
      isLookingAhead || streamed.known > entries.length ||
      (streamed.hasUnread && received.stateOf(-1) === State.delivered)
    ).map(({ uuid }) => uuid)
  }

  /** Lets a message that the application is reading go on ahead of the subscription. Returns false if there is no such message. */
  bypassBroker(uuid: string): boolean {
    const open = [...this.open.values()].find((one) =>
      one.uuid === uuid &&
      (one.streamed.isWaiting || (one.streamed.isBegun && one.received.stateOf(-1) === State.delivered))
    )
    if (open === undefined || !this.deps.stored.isAvailable) return false
    open.isWithheld = true
    this.lookAheadFor(open)
    return true
  }

  /** The entries that a message still lacks, if all of them were found ahead of the subscription. */
  restOf({ id, known, numChunks }: StreamedMessage): ReadonlyArray<EntryId> | undefined {
    return known === numChunks ? this.open.get(id)?.foundAhead : undefined
  }

  /** Called when the broker has no permits left. */
  onExhausted(): void {
    this.deps.memory.onLongWait.add(this.onLongWait)
    for (const open of this.open.values()) this.lookAheadFor(open)
  }

  /** Behind a full queue the reducer's time stands still. Without the age of those entries, each orphan would hold a handler anew. */
  private readonly onLongWait = (): void => {
    if (this.deps.buffer.permits.isExhausted) this.lookAhead.noteEnd()
  }

  /** A Shared consumer also waits behind the full queue of another one, and learns the age of those entries from the watch. */
  onTopicEnd(last: EntryId): void {
    this.lookAhead.onEnd(last)
  }

  private readonly lookAtWaiting = (now: number): void => {
    const waiting = [...this.open.values()].filter(({ streamed }) => streamed.isWaiting)
    if (waiting.some(({ waitingSince }) => now - waitingSince >= Limits.lookAhead.pauseMillis)) {
      for (const listener of this.deps.memory.onLongWait) listener()
    }
    for (const open of waiting) this.lookAheadFor(open)
  }

  private isStarving(open: OpenMessage): boolean {
    const { buffer: { permits }, expiryMillis, timers } = this.deps
    const isOverdue = this.deps.stored.isAvailable &&
      timers.now - open.waitingSince >= Limits.lookAhead.overdueMillis &&
      this.lookAhead.ageOf(open.end) >= expiryMillis
    const { isPaused, queued } = permits.accountUnsafe
    // Beyond its queue the subscription gets only one entry in a round trip.
    const isCrawling = this.deps.stored.isAvailable && queued > this.settings.receiverQueueSize
    return open.streamed.isWaiting && (open.isWithheld || permits.isExhausted || isOverdue || isCrawling) && !isPaused
  }

  lookAheadFor(open: OpenMessage): void {
    if (!open.streamed.isWaiting) return
    this.deps.timers.startIn(this.lookAtWaiting, Limits.lookAhead.overdueMillis)
    if (open.isLookingAhead || !this.isStarving(open)) return
    open.isLookingAhead = true
    this.deps.timers.runUntilStopped(Effect.gen({ self: this }, function*() {
      yield* Effect.yieldNow
      const { end } = open
      const found = this.deps.stored.isAvailable
        ? yield* Effect.catch(
          this.findNext(open),
          () => Effect.as(Effect.sleep(Limits.lookAhead.pauseMillis), undefined)
        )
        : "memory_limit"
      open.isLookingAhead = false
      if (found === undefined || open.end !== end || open.streamed.isLost) return this.lookAheadFor(open)
      if (typeof found === "string") return this.deps.chunks.judge(open, found)
      open.foundAhead.push(found.entry)
      open.push(found)
    }))
  }

  /** The delivery clock stands still without permits, so the expiry is judged here. Undefined if the Stream no longer starves. */
  private findNext(open: OpenMessage) {
    return Effect.gen({ self: this }, function*() {
      const { deps: { expiryMillis }, lookAhead } = this
      const { end } = open
      let after = end
      while (this.isStarving(open) && open.end === end) {
        const last = yield* lookAhead.last
        const age = lookAhead.ageOf(end)
        while (last !== undefined && isBefore(after, last)) {
          const found = yield* lookAhead.nextChunk(open.uuid, after, last)
          after = "entry" in found ? found.entry : found
          if (!("entry" in found)) break
          if (open.continuesWith(found)) return found
          // The producer has begun again, so these chunks get no further one.
          if (found.metadata.chunkId === 0) return "expired" as const
        }
        if (last !== undefined && age >= expiryMillis) return "expired" as const
        yield* Effect.sleep(Limits.lookAhead.pauseMillis)
      }
      return undefined
    })
  }

  forgetIfDrained(id: number): void {
    if (this.open.get(id)?.streamed.isDrained === true) this.open.delete(id)
  }
}
