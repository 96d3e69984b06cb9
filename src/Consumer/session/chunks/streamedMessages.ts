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
import { fromWire } from "../../../Protocol/compression.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { canStream } from "../../../Protocol/streamCompression.ts"
import * as PulsarError from "../../../PulsarError.ts"
import type { DeliveredEntry } from "../../messages/deliveredEntry.ts"
import { State } from "../../messages/messageState.ts"
import type { StoredChunk, StoredPayload } from "../../messages/storedChunk.ts"
import { atOnce, type Freed, type Item, type StreamedMessage, wasClosed } from "../../messages/streamedMessage.ts"
import { SessionComponent } from "../sessionComponent.ts"
import * as Limits from "./limits.ts"
import { type Deps as OpenDeps, OpenMessage } from "./openMessage.ts"
import type { ParkedBytes } from "./parkedBytes.ts"
import { type Deps as StarvingDeps, StarvingStreams } from "./starvingStreams.ts"

type Deps = OpenDeps & Omit<StarvingDeps, "open"> & {
  readonly parkedBytes: ParkedBytes
  readonly chunks: {
    onDiscarded(received: DeliveredEntry, reason: "memory_limit"): void
    onStreamedWhole(received: DeliveredEntry, size: number): void
  }
}

const beforeHandler: ReadonlySet<State> = new Set([State.queued, State.taken])
const inUse: ReadonlySet<State> = new Set([
  State.delivered,
  State.acknowledged,
  State.deadLettering,
  State.deadLetteringDetached
])

export class StreamedMessages extends SessionComponent<Deps> {
  /** The streamed messages that still expect chunks or have unread ones, by the id that the chunk assembler gave them. */
  readonly open = new Map<number, OpenMessage>()
  readonly starving = new StarvingStreams(this.deps, { ...this.deps, open: this.open })

  /** Whether a chunk's message is read in parts. One above `maxUncompressedSize` is assembled, and then undecodable. */
  canRead({ compression, encryptionKeys, uncompressedSize }: MessageMetadata): boolean {
    if (encryptionKeys.length > 0) return false
    return compression === 0 ||
      (canStream(fromWire(compression)) && uncompressedSize <= this.settings.maxUncompressedSize)
  }

  /** Reads parked chunks of one message. `why` explains the need for that in the error. */
  read<A extends StoredChunk>(
    chunks: ReadonlyArray<A>,
    use: (chunk: A, payload: Uint8Array) => void,
    why: string
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return this.orFail(this.deps.parkedBytes.read(chunks, use, "given"), chunks[0], why)
  }

  private orFail(reading: Effect.Effect<boolean>, { metadata }: StoredChunk, why: string) {
    const message = `chunked message ${metadata.uuid} ${why}, and could not be read again`
    return Effect.flatMap(reading, (hasAll) =>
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
      const reading = this.deps.stored.readPayloads(group, (chunk, payload) => payloads[group.indexOf(chunk)] = payload)
      return this.orFail(reading, group[0], "is streamed").pipe(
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
    const { consumer: { memory }, parkedBytes, stored, subscription } = this.deps
    const { entry, heldBytes, metadata, payload } = chunk
    const size = parkedSize ?? payload.length
    const hasRoom = !open.parksAll && this.hasRoomFor(open, heldBytes)
    const isNeeded = parkedSize === undefined || open.streamed.isWaiting || memory.streamedBytes === 0
    const isKept = payload.length === size && (hasRoom || isNeeded || !stored.isAvailable)
    const freed = this.count(open, permits, heldBytes, isKept ? 0 : size)
    open.push({ entry, metadata, size }, isKept ? payload : undefined, freed)
    if (isKept) return
    const isAwaited = payload.length === size && open.streamed.hasUnread && open.end === entry
    if (isAwaited) parkedBytes.park(open, chunk)
    else subscription.recycle(payload)
    this.onParked(open)
  }

  private hasRoomFor({ isSlow }: OpenMessage, bytes: number): boolean {
    const { maxReceiveBytes, spareBytes } = this.settings
    const limit = isSlow && spareBytes === Infinity ? Limits.slow.unlimitedBytes : spareBytes
    return this.deps.consumer.memory.streamedBytes + bytes <= Math.max(limit, maxReceiveBytes)
  }

  /** Counts an unread chunk against the limits, and returns what it will free. */
  private count(open: OpenMessage, permits: number, heldBytes: number, parkedBytes: number): Freed {
    const { buffer, consumer: { memory }, stored } = this.deps
    const bytes = parkedBytes > 0 ? Math.min(Limits.parkedChunkBytes, heldBytes) : heldBytes
    memory.streamedBytes += bytes
    // While nothing can be parked, only the permits limit the memory.
    if (open.hasLeftQueue && stored.isAvailable) {
      buffer.permits.giveBack(permits)
      return { permits: 0, bytes, queuedBytes: 0, parkedBytes: 0 }
    }
    buffer.permits.charge(bytes)
    buffer.permits.countParked(parkedBytes)
    return { permits, bytes, queuedBytes: bytes, parkedBytes }
  }

  private onParked(open: OpenMessage): void {
    if (!open.hasParked) this.deps.chunks.onDiscarded(open.received, "memory_limit")
    open.hasParked = true
  }

  /** Whether all unfinished streams would park the chunks beyond the memory limits. */
  get mayOutrunReaders(): boolean {
    return this.deps.stored.isAvailable &&
      [...this.open.values()].every(({ isSlow, streamed }) => isSlow || streamed.isComplete)
  }

  /** Makes a message slow, and frees its permits once a handler has it. */
  takeAhead(open: OpenMessage): void {
    const { metadata: [{ totalChunkMsgSize }], received, size, streamed } = open
    const hasLeftQueue = !beforeHandler.has(received.stateOf(-1))
    if (open.isSlow && open.hasLeftQueue === hasLeftQueue) return
    open.isSlow = true
    open.hasLeftQueue = hasLeftQueue
    open.parksAll ||= !this.hasRoomFor(open, totalChunkMsgSize - size)
    for (const item of streamed.unread) this.recount(open, item)
    streamed.isAheadOfReader ||= streamed.known < streamed.numChunks
  }

  private recount(open: OpenMessage, item: Item): void {
    const before = item.freed
    if (open.parksAll && item.at === 0) {
      const { metadata, payload } = item
      if (payload !== undefined) this.deps.parkedBytes.park(open, { metadata, payload })
      item.payload = undefined
      this.onParked(open)
    }
    item.freed = this.count(open, before.permits, before.bytes, item.payload === undefined ? item.size : 0)
    this.giveBack({ ...before, permits: 0 })
  }

  private beginMessage(first: ChunkAssembly.Flow<MessageMetadata>): OpenMessage {
    const open = new OpenMessage(this, this.deps, first)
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
    this.fail(open, reason, reason === "epoch" && this.deps.consumer.closing.hasBegun ? wasClosed : why)
  }

  /** Called when the session closes, because a Stream would wait for its next chunk for ever. */
  failUnfinished(): void {
    const why = this.deps.consumer.closing.hasBegun ? wasClosed : "the consumer no longer reads its topic"
    for (const open of [...this.open.values()]) if (!open.streamed.isComplete) this.fail(open, "epoch", why)
  }

  private fail(open: OpenMessage, reason: ChunkAssembly.FlowLost["reason"], why: string): void {
    this.forget(open)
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
    this.starving.forgetEpoch()
  }

  giveBack({ bytes, parkedBytes, permits, queuedBytes }: Freed): void {
    const { buffer, consumer: { memory } } = this.deps
    memory.streamedBytes -= bytes
    buffer.permits.countParked(-parkedBytes)
    if (permits > 0 || queuedBytes > 0 || parkedBytes > 0) buffer.permits.giveBack(permits, queuedBytes)
  }

  /** The uuids of the messages whose chunks the application has yet to read, or that go on ahead of the subscription. */
  get busy(): ReadonlyArray<string> {
    return [...this.open.values()].filter(({ entries, isLookingAhead, received, streamed }) =>
      isLookingAhead || streamed.known > entries.length ||
      (streamed.hasUnread && received.stateOf(-1) === State.delivered)
    ).map(({ uuid }) => uuid)
  }

  /** The entries that a message still lacks, if all of them were found ahead of the subscription. */
  restOf({ id, known, numChunks }: StreamedMessage): ReadonlyArray<EntryId> | undefined {
    return known === numChunks ? this.open.get(id)?.foundAhead : undefined
  }

  forgetIfDrained(id: number): void {
    const open = this.open.get(id)
    if (open?.streamed.isDrained === true) this.forget(open)
  }

  private forget(open: OpenMessage): void {
    this.open.delete(open.streamed.id)
    this.deps.parkedBytes.free(open)
  }
}
