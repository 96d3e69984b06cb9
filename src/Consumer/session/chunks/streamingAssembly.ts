/**
 * The streamed chunked messages of one session. A message is queued with its first chunk, and gets further chunks from the
 * chunk assembler until it is complete or given up.
 *
 * This file sends nothing. The session's buffer grants the permits, and `ackSender.ts` sends the acknowledgements.
 */
import type * as ChunkAssembly from "../../../Chunking/reducer.ts"
import { Message } from "../../../Message.ts"
import type { EntryId } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../../PulsarError.ts"
import { DeliveredEntry, type Session } from "../../messages/deliveredEntry.ts"
import { Event, State } from "../../messages/messageState.ts"
import { type Freed, StreamedMessage, type StreamEvents } from "../../messages/streamedMessage.ts"
import type { Settings } from "../../settings.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { Subscription } from "../subscription.ts"

interface Deps {
  readonly settings: Settings
  readonly session: Session
  readonly subscription: Subscription
  readonly buffer: SessionBuffer
  readonly chunks: {
    stepOutsideRead(event: ChunkAssembly.Event<MessageMetadata>): void
    onStreamedWhole(received: DeliveredEntry, size: number): void
  }
}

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
  size = 0
  private readonly producerName: string
  private readonly owner: StreamedMessages

  constructor(owner: StreamedMessages, { chunk, firstArrival, flow: id }: ChunkAssembly.Flow<MessageMetadata>) {
    const { buffer, session, settings: { reuseBuffers, topic } } = owner.deps
    this.owner = owner
    this.buffer = buffer
    this.uuid = chunk.uuid
    this.producerName = chunk.producerName
    this.streamed = new StreamedMessage(id, topic, chunk.numChunks, reuseBuffers, this)
    this.received = new DeliveredEntry(session, {
      entries: [chunk.entry],
      metadata: [chunk.metadata],
      redeliveryCount: chunk.redeliveryCount,
      firstArrival,
      streamed: this.streamed,
      batchSize: 0
    })
  }

  onRead(): void {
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

  onFreed(payload: Uint8Array, { bytes, permits }: Freed): void {
    if (permits > 0 || bytes > 0) this.buffer.permits.giveBack(permits, bytes)
    this.owner.deps.subscription.recycle(payload)
    this.owner.forgetIfDrained(this.streamed.id)
  }

  onAbandoned(): void {
    this.received.raise(-1, Event.nack)
  }
}

export class StreamedMessages {
  readonly deps: Deps
  /** The streamed messages that still expect chunks or have unread ones, by the id that the chunk assembler gave them. */
  private readonly open = new Map<number, OpenMessage>()

  constructor(deps: Deps) {
    this.deps = deps
  }

  onFlow(output: ChunkAssembly.Flow<MessageMetadata>): void {
    const { chunk, flow: id, permits } = output
    const open = this.open.get(id) ?? this.beginMessage(output)
    open.entries.push(chunk.entry)
    // Every chunk repeats the message's properties, which may be large. Share the first chunk's copy.
    if (open.metadata.length > 0) Object.assign(chunk.metadata, { properties: open.metadata[0].properties })
    open.metadata.push(chunk.metadata)
    open.size += chunk.payload.length
    const { received } = open
    received.arrived({
      entries: open.entries,
      stale: received.stale,
      metadata: open.metadata,
      redeliveryCount: Math.max(received.redeliveryCount, chunk.redeliveryCount),
      chunk: { uuid: open.uuid, numChunks: chunk.numChunks, receivedChunks: open.entries.length, complete: false }
    })
    open.streamed.push(chunk.chunkId, chunk.payload, permits, chunk.heldBytes)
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
      chunk: { uuid, numChunks, receivedChunks: numChunks, complete: true }
    })
    open.streamed.complete()
    this.forgetIfDrained(end.flow)
    this.deps.chunks.onStreamedWhole(open.received, open.size)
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
  }

  private giveBack({ bytes, permits }: Freed): void {
    this.deps.buffer.permits.giveBack(permits, bytes)
  }

  forgetIfDrained(id: number): void {
    if (this.open.get(id)?.streamed.isDrained === true) this.open.delete(id)
  }
}
