/**
 * Turns a session's chunks into messages. The reducer of `Chunking/` decides, and this class carries out its outputs: it
 * queues messages, acknowledges or redelivers chunks, and returns permits.
 */
import * as Effect from "effect/Effect"
import * as Ref from "effect/Ref"
import type * as Scope from "effect/Scope"
import * as ChunkAssembler from "../../../Chunking/chunkAssembler.ts"
import * as ChunkPlacement from "../../../Chunking/chunkPlacement.ts"
import * as ChunkTelemetry from "../../../Chunking/chunkTelemetry.ts"
import * as ChunkAssembly from "../../../Chunking/reducer.ts"
import { SpareBuffers } from "../../../Chunking/spareBuffers.ts"
import { pinsMore } from "../../../internal/bytes.ts"
import { IncompleteMessage, Message } from "../../../Message.ts"
import * as MessageId from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { Emit } from "../../../Telemetry.ts"
import type { LetterWriter } from "../../deadLetter/writer.ts"
import { allOf, type Arrived, DeliveredEntry, type Session } from "../../messages/deliveredEntry.ts"
import { Event, State } from "../../messages/messageState.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { StreamedMessages } from "./streamingAssembly.ts"

interface Deps {
  readonly session: Session
  readonly ackSender: AckSender
  readonly redelivery: Redelivery
  readonly buffer: SessionBuffer
  readonly assembler: ChunkAssembler.ChunkAssembler<MessageMetadata>
  readonly emit: Emit | undefined
  readonly letters: LetterWriter | undefined
  readonly pause: (millis: number) => Effect.Effect<void>
}

/**
 * After a chunked message of this size, the connection yields to the application. Node otherwise reads megabytes first,
 * and the next message's buffer would be in memory beside it. Yielding more often would slow the connection in a busy process.
 */
const yieldAfterBytes = 4 * 1024 * 1024

export class ChunkReceiver extends SessionComponent<Deps> {
  /** The chunked messages that the application reads as streams. */
  private readonly streamed: StreamedMessages = new StreamedMessages({
    settings: this.settings,
    session: this.deps.session,
    subscription: this.deps.subscription,
    buffer: this.deps.buffer,
    chunks: this
  })
  private readonly source: ChunkTelemetry.ConsumerSource = {
    ...ChunkTelemetry.topicSourceOf(this.settings),
    subscriptionName: this.settings.subscribe.subscription,
    consumerId: this.settings.consumerId
  }
  private stepUnsafe: ChunkAssembler.Step<MessageMetadata> = () => []
  /**
   * The earliest entry that waits for chunk assembly or redelivery. A non-durable resubscribe must not start after it.
   */
  heldFrom: MessageId.EntryId | undefined
  /** Whether chunks or unreadable entries await redelivery. If so, `heldFrom` is kept until the next resubscribe. */
  private isWaitingForChunks = false
  private readonly spare = this.settings.poolMessages ? new SpareBuffers() : undefined

  /** Waits for all that the broker has sent. The pause ends only in memory on a TestClock, where an expiry must take no round trip. */
  private readonly catchUp = Effect.raceFirst(
    Effect.suspend(() => this.deps.pause(Infinity)),
    Effect.suspend(() => Effect.flatMap(Effect.fromNullishOr(this.deps.subscription.connection), (it) => it.ping()))
  )

  /** Registers the session with the chunk assembler and its expiry sweep, until the scope closes. */
  readonly assemble: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() =>
    Effect.map(
      this.deps.assembler.join(
        this.settings.topic,
        (outputs) => {
          this.onOutputs(outputs)
          this.deps.buffer.onReadEnd()
        },
        () => this.deps.buffer.time.now(),
        this.catchUp
      ),
      (step) => void (this.stepUnsafe = step)
    )
  )

  get assembly(): ChunkAssembly.State<MessageMetadata> {
    return Ref.getUnsafe(this.deps.assembler.state)
  }

  onChunk({ checksum, command, entry, metadata, payload, weight }: Arrived): void {
    const { buffer, position: { reader } } = this.deps
    const chunk = ChunkAssembly.chunk(metadata, {
      source: this.source,
      entry,
      payload,
      heldBytes: weight,
      metadata,
      redeliveryCount: command.redeliveryCount,
      now: buffer.time.now()
    })
    // A chunk of a streamed message is read directly from its frame, and is not copied into an assembly buffer.
    const placed = this.settings.streaming && chunk.isPlain
      ? payload
      : ChunkPlacement.place(this.deps.assembler.options.config, this.assembly, chunk, this.spare)
    const kept = placed === payload && pinsMore(payload) ? new Uint8Array(payload) : placed
    this.holdEntry(entry)
    this.step({ ...chunk, checksum, isCompactedRead: reader?.readsCompacted === true, payload: kept })
    if (kept !== payload) this.deps.subscription.recycle(payload)
  }

  private lendBuffer(received: DeliveredEntry, payload: Uint8Array): void {
    if (this.spare === undefined || !ChunkPlacement.isPlaced(payload)) return
    received.reuseBuffer = this.spare.lend(payload.buffer)
  }

  private yieldAfter(payload: Uint8Array): void {
    const { connection } = this.deps.subscription
    if (connection !== undefined && payload.length >= yieldAfterBytes) connection.yieldsAfterRead = true
  }

  private step(event: ChunkAssembly.Event<MessageMetadata>): void {
    this.onOutputs(this.stepUnsafe(event))
  }

  /**
   * Passes an event to the chunk assembler, and queues the resulting messages at once. Usually the end of a socket read
   * queues them, but this event doesn't come from one.
   */
  stepOutsideRead(event: ChunkAssembly.Event<MessageMetadata>): void {
    this.step(event)
    this.deps.buffer.onReadEnd()
  }

  private onOutputs(outputs: ReadonlyArray<ChunkAssembly.Output<MessageMetadata>>): void {
    const { ackSender, buffer, position: { cursor }, redelivery } = this.deps
    for (const output of outputs) {
      if ("age" in output) {
        this.deps.session.stats.onAssembled?.(output._tag === "Incomplete" ? output.reason : "completed", output.age)
      }
      if (output._tag === "Incomplete" && (!cursor.isLocal || !lacksOnlyBeginning(output))) {
        this.deps.session.stats.onIncident?.(`a chunked message was given up (${output.reason})`)
      }
      switch (output._tag) {
        case "Deliver": {
          if (cursor.isDropped(output.entries, -1)) {
            cursor.done(output.entries)
            ackSender.addDropped(allOf(output))
            buffer.permits.giveBack(output.permits)
            break
          }
          const received = this.receivedParts(output, undefined)
          const payload = this.join(output.payloads, received)
          if (payload === undefined) {
            buffer.permits.giveBack(output.permits)
            break
          }
          received.ackGuard?.release(allOf(received))
          this.lendBuffer(received, payload)
          this.yieldAfter(payload)
          buffer.addMessage(new Message<never>(received, -1, payload, undefined, -1, output.permits), output.heldBytes)
          break
        }
        case "Incomplete":
          this.onIncomplete(output)
          break
        case "Flow":
          this.streamed.onFlow(output)
          break
        case "FlowEnd":
          this.streamed.onEnd(output)
          break
        case "FlowLost":
          this.streamed.onLost(output, this.why(output.reason, 0))
          break
        case "AckStale": {
          // A new non-durable cursor can start inside a whole message that the application holds, and may still nack.
          const stale = this.settings.streaming ? output.entries : cursor.acks.withoutHeld(output.entries)
          if (stale.length > 0) ackSender.addEntries(stale)
          break
        }
        case "AskAgain":
          this.isWaitingForChunks = true
          cursor.want(output.entries)
          if (output.when === "now") redelivery.redeliver(output.entries)
          else redelivery.scheduleIncomplete(output.entries, output.redeliveryCount)
          break
        case "Permits":
          buffer.permits.giveBack(output.permits)
          break
        case "Emit":
          this.deps.emit?.(output.event)
          break
      }
    }
    if (this.heldFrom !== undefined && this.isIdle) this.heldFrom = undefined
  }

  private onIncomplete(parts: ChunkAssembly.Incomplete<MessageMetadata>): void {
    const { entries, heldBytes, numChunks, payloads, reason, settledBy, totalSize, uuid } = parts
    const { assembler, buffer, letters, position, session } = this.deps
    if (assembler.options.config.onIncomplete !== "handOver") {
      this.warn(
        "message_incomplete",
        `chunked message ${uuid} is incomplete (${reason}), ${entries.length} of ` +
          `${numChunks} chunks arrived: ${this.why(reason, totalSize)}`
      )
    }
    if (settledBy === "policy") return
    // A new non-durable cursor can start inside a held message. Acknowledging its last chunks would prevent its redelivery.
    if (!this.settings.streaming && parts.chunkIds[0] > 0 && position.cursor.isHeld(entries)) {
      return session.acks.ackGuard?.release(entries)
    }
    const received = this.receivedParts(parts, reason)
    const payload = this.join(payloads, received)
    if (payload === undefined) return
    received.ackGuard?.spare(received, -1)
    const incomplete = new IncompleteMessage(received, -1, payload, undefined, -1, 0)
    if (!this.settings.writesIncomplete) buffer.addMessage(incomplete, heldBytes)
    else if (letters?.write(incomplete, "incomplete") !== true) received.raise(-1, Event.nack)
  }

  /** Joins the chunks into one payload. If memory runs out, the message is redelivered. */
  private join(payloads: ReadonlyArray<Uint8Array>, received: DeliveredEntry): Uint8Array | undefined {
    try {
      return ChunkPlacement.join(payloads)
    } catch (cause) {
      this.warnNoMemory("could not be assembled, and will be redelivered", cause as Error)
      received.raise(-1, Event.nack)
      return undefined
    }
  }

  private why(reason: ChunkAssembly.FlowLost["reason"], totalSize: number): string {
    return ChunkAssembler.explain(reason, totalSize, this.deps.assembler.options.config.maxTotalSize)
  }

  private receivedParts(
    parts: ChunkAssembly.Parts<MessageMetadata>,
    reason: ChunkAssembly.IncompleteReason | undefined
  ): DeliveredEntry {
    return new DeliveredEntry(this.deps.session, {
      entries: parts.entries,
      stale: parts.stale,
      metadata: parts.metadata,
      redeliveryCount: parts.redeliveryCount,
      firstArrival: parts.firstArrival,
      chunk: {
        uuid: parts.uuid,
        numChunks: parts.numChunks,
        receivedChunks: parts.entries.length,
        complete: reason === undefined,
        ...(reason === undefined ? undefined : { reason })
      },
      batchSize: 0
    })
  }

  /**
   * Called when the last chunk of a streamed message has arrived. Sends the ack or nack that the application has already
   * made, or else starts the ack timeout.
   */
  onStreamedWhole(received: DeliveredEntry, size: number): void {
    const { session } = this.deps
    this.onWhole(received, size)
    const state = received.stateOf(-1)
    if (state === State.acknowledged) session.acks.acknowledge(received)
    else if (state === State.nacked) session.redelivery.nack(received)
    else if (state === State.delivered) session.redelivery.startAckTimeout(received)
  }

  /** Emits the telemetry event for a chunked message that is assembled and decompressed. */
  onWhole({ chunk, firstArrival }: DeliveredEntry, size: number): void {
    const { emit, buffer } = this.deps
    if (emit === undefined || chunk === undefined) return
    emit(ChunkTelemetry.consumerEvent("ConsumerChunkComplete", this.source, chunk.uuid, {
      num_chunks: chunk.numChunks,
      total_size: size,
      age_ms: Math.max(0, buffer.time.now() - firstArrival)
    }))
  }

  /** Emits the telemetry event for a chunked message that fails to decompress. */
  onUndecodable({ chunk }: DeliveredEntry): void {
    if (chunk === undefined) return
    const measurements = { received_chunks: chunk.receivedChunks, num_chunks: chunk.numChunks }
    this.deps.emit?.(
      ChunkTelemetry.consumerEvent("ConsumerChunkDiscarded", this.source, chunk.uuid, measurements, "undecodable")
    )
  }

  /**
   * Tells the assembler that a chunked message is acknowledged, so that late duplicates of its chunks are acknowledged
   * too.
   */
  onAcknowledged(received: DeliveredEntry): void {
    const { chunk, isDone, metadata } = received
    if (chunk?.complete !== true || !isDone) return
    this.forgetChunks(metadata[0].producerName, chunk.uuid)
    if (this.deps.session.acks.mayRepeat(received)) this.streamed.dropSettled()
  }

  /** Stops assembling redelivered chunked messages whose earlier delivery the application has now acknowledged. */
  dropCopies(): void {
    const { duplicates } = this.deps.ackSender
    for (const { entry, producerName, uuid } of ChunkAssembly.pendingOf(this.assembly, this.settings.topic)) {
      if (duplicates.isDone(entry)) this.forgetChunks(producerName, uuid)
    }
    this.streamed.dropSettled()
  }

  private forgetChunks(producerName: string, uuid: string): void {
    this.step({ _tag: "Acknowledged", topic: this.settings.topic, producerName, uuid })
  }

  private holdEntry(entry: MessageId.EntryId): void {
    this.heldFrom = MessageId.firstOf([entry, this.heldFrom ?? entry])
    this.deps.session.acks.ackGuard?.hold([entry])
  }

  /** Remembers an unread entry until its redelivery, because it may be a chunk. */
  holdUnread(entry: MessageId.EntryId): void {
    this.holdEntry(entry)
    if (this.deps.session.acks.ackGuard !== undefined) this.isWaitingForChunks = true
  }

  /** Whether no entry waits for assembly or for the redelivery of chunks. */
  get isIdle(): boolean {
    return !this.isWaitingForChunks && ChunkAssembly.isIdle(this.assembly, this.settings.topic)
  }

  forgetEpoch(): void {
    this.heldFrom = undefined
    this.isWaitingForChunks = false
    this.step({ _tag: "Epoch", topic: this.settings.topic })
    this.streamed.forgetEpoch()
  }
}

/**
 * Whether only the first chunks are missing. That is normal for a reader that starts in the middle of a chunked
 * message.
 */
const lacksOnlyBeginning = ({ chunkIds, numChunks, reason }: ChunkAssembly.Incomplete<unknown>): boolean =>
  reason === "expired" && chunkIds[0] + chunkIds.length === numChunks
