/**
 * The chunked messages of one session that the application reads as they come: what the reducer hands out becomes a
 * message with its first chunk, and grows with the others until it is whole or lost.
 *
 * It sends nothing itself: permits go back through the buffer, acknowledgements and the reducer's events through the session.
 */
import type * as ChunkAssembly from "../../Chunking/reducer.ts"
import { Message } from "../../Message.ts"
import type { EntryId } from "../../MessageId.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Settings } from "../settings.ts"
import { DeliveredEntry, type Session } from "./deliveredEntry.ts"
import { Event, State } from "./messageState.ts"
import type { SessionBuffer } from "./sessionBuffer.ts"
import { type FlowEvents, type Freed, StreamedMessage } from "./streamedMessage.ts"
import type { Subscription } from "./subscription.ts"

/** The entry reader, as far as streamed messages call it. */
interface Reader {
  stepAlone(event: ChunkAssembly.Event<MessageMetadata>): void
  onStreamedWhole(received: DeliveredEntry, size: number): void
}

interface Deps {
  readonly settings: Settings
  readonly session: Session
  readonly subscription: Subscription
  readonly buffer: SessionBuffer
  readonly reader: Reader
}

/** A message from its first chunk on: the chunks that have come, and where its reader's steps are accounted for. */
class OpenMessage implements FlowEvents {
  readonly flow: StreamedMessage
  readonly received: DeliveredEntry
  readonly buffer: SessionBuffer
  readonly entries: Array<EntryId> = []
  readonly metadata: Array<MessageMetadata> = []
  readonly uuid: string
  size = 0
  private readonly producerName: string
  private readonly owner: StreamedMessages

  constructor(owner: StreamedMessages, { chunk, firstArrival, flow: id }: ChunkAssembly.Flow<MessageMetadata>) {
    const { buffer, session, settings: { partition, reuseBuffers, topic } } = owner.deps
    this.owner = owner
    this.buffer = buffer
    this.uuid = chunk.uuid
    this.producerName = chunk.producerName
    this.flow = new StreamedMessage(id, topic, chunk.numChunks, reuseBuffers, this)
    this.received = new DeliveredEntry({
      session,
      topic,
      partition,
      epoch: session.epoch,
      entries: [chunk.entry],
      metadata: [chunk.metadata],
      redeliveryCount: chunk.redeliveryCount,
      firstArrival,
      flow: this.flow,
      batchSize: 0
    })
  }

  onTaken(chunkId: number): void {
    const { buffer, flow: { id, topic }, owner, producerName, uuid } = this
    owner.deps.reader.stepAlone({ _tag: "Taken", topic, producerName, uuid, flow: id, chunkId, now: buffer.time.now() })
  }

  onFreed(payload: Uint8Array, { bytes, permits }: Freed): void {
    if (permits > 0 || bytes > 0) this.buffer.permits.giveBack(permits, bytes)
    this.owner.deps.subscription.recycle(payload)
    this.owner.forgetIfDrained(this.flow.id)
  }

  onAbandoned(): void {
    this.received.raise(-1, Event.nack)
  }
}

export class StreamedMessages {
  readonly deps: Deps
  /** Messages of which chunks may come, or which hold chunks, by the reducer's number. */
  private readonly open = new Map<number, OpenMessage>()

  constructor(deps: Deps) {
    this.deps = deps
  }

  onFlow(output: ChunkAssembly.Flow<MessageMetadata>): void {
    const { chunk, flow: id, permits } = output
    const at = this.open.get(id) ?? this.beginMessage(output)
    at.entries.push(chunk.entry)
    // Each repeats what the application has said of the message, which may be much: one of them is enough.
    if (at.metadata.length > 0) Object.assign(chunk.metadata, { properties: at.metadata[0].properties })
    at.metadata.push(chunk.metadata)
    at.size += chunk.payload.length
    const { received } = at
    received.arrived({
      entries: at.entries,
      stale: received.stale,
      metadata: at.metadata,
      redeliveryCount: Math.max(received.redeliveryCount, chunk.redeliveryCount),
      chunk: { uuid: at.uuid, numChunks: chunk.numChunks, receivedChunks: at.entries.length, complete: false }
    })
    at.flow.push(chunk.chunkId, chunk.payload, permits, chunk.heldBytes)
  }

  private beginMessage(first: ChunkAssembly.Flow<MessageMetadata>): OpenMessage {
    const open = new OpenMessage(this, first)
    this.open.set(first.flow, open)
    this.deps.buffer.addMessage(new Message<never>(open.received, -1, null, undefined, -1, 0), 0)
    return open
  }

  onEnd(end: ChunkAssembly.FlowEnd<MessageMetadata>): void {
    const at = this.open.get(end.flow)
    if (at === undefined) return
    const { entries, metadata, numChunks, redeliveryCount, stale, uuid } = end
    at.received.arrived({
      entries,
      stale,
      metadata,
      redeliveryCount,
      chunk: { uuid, numChunks, receivedChunks: numChunks, complete: true }
    })
    at.flow.complete()
    this.forgetIfDrained(end.flow)
    this.deps.reader.onStreamedWhole(at.received, at.size)
  }

  /** `why` is told to whoever reads it. */
  onLost({ flow: id, reason }: ChunkAssembly.FlowLost, why: string): void {
    const at = this.open.get(id)
    if (at === undefined) return
    this.open.delete(id)
    const { receivedChunks } = at.received.chunk!
    const message = `chunked message ${at.uuid} ends after ${receivedChunks} of ${at.flow.numChunks} chunks: ${why}`
    const error = PulsarError.make("receive", new PulsarError.IncompleteError({ message, reason }), at.flow.topic)
    this.giveBack(at.flow.fail(error))
  }

  /** Nobody reads a message of which another copy was acknowledged; what it holds would never be given back. */
  dropSettled(): void {
    for (const { flow, received } of [...this.open.values()]) {
      if (received.stateOf(-1) === State.acknowledged) flow.skip()
    }
  }

  /** A fresh start: what whole messages hold costs nothing any more; the application may read them to their end. */
  forgetEpoch(): void {
    for (const { flow } of this.open.values()) this.giveBack(flow.forfeit())
    this.open.clear()
  }

  private giveBack({ bytes, permits }: Freed): void {
    this.deps.buffer.permits.giveBack(permits, bytes)
  }

  forgetIfDrained(id: number): void {
    if (this.open.get(id)?.flow.isDrained === true) this.open.delete(id)
  }
}
