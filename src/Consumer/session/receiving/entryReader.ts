/**
 * Turns a session's entries into messages. An entry is verified and decrypted, and becomes a message, the messages of a
 * batch, or a chunk to assemble. An entry that yields no message is acknowledged or redelivered here.
 *
 * The session is responsible for subscribing, and for the messages that the application holds.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Ref from "effect/Ref"
import type * as Scope from "effect/Scope"
import * as ChunkAssembler from "../../../Chunking/chunkAssembler.ts"
import * as ChunkPlacement from "../../../Chunking/chunkPlacement.ts"
import * as ChunkSplitter from "../../../Chunking/chunkSplitter.ts"
import * as ChunkTelemetry from "../../../Chunking/chunkTelemetry.ts"
import type { ConsumerChunkEvent, ConsumerSource } from "../../../Chunking/chunkTelemetry.ts"
import * as ChunkAssembly from "../../../Chunking/reducer.ts"
import { SpareBuffers } from "../../../Chunking/spareBuffers.ts"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { ConsumerDecryptionFailed } from "../../../Encryption/encryptionTelemetry.ts"
import { forbidTransfer, pinsMore } from "../../../internal/bytes.ts"
import type { RunFork } from "../../../internal/runFork.ts"
import { IncompleteMessage, Message } from "../../../Message.ts"
import * as MessageId from "../../../MessageId.ts"
import { BatchView } from "../../../Protocol/batchView.ts"
import * as Compression from "../../../Protocol/compression.ts"
import * as Frame from "../../../Protocol/frame.ts"
import { type CommandMessage, type MessageMetadata, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import * as SingleMessage from "../../../Protocol/singleMessage.ts"
import * as PulsarError from "../../../PulsarError.ts"
import { LookBack } from "../../../Reader/lookBack.ts"
import type { SkipWatch } from "../../../Reader/skipWatch.ts"
import type { LetterWriter } from "../../deadLetter/writer.ts"
import { allOf, DeliveredEntry, type Session } from "../../messages/deliveredEntry.ts"
import { Event, State } from "../../messages/messageState.ts"
import { QueuedBatch, weightOf } from "../../messages/queuedBatch.ts"
import type { PublishTime, TopicPosition } from "../../position.ts"
import type { Settings } from "../../settings.ts"
import type { Acknowledgements } from "../acknowledging/acknowledgements.ts"
import type { CumulativeAckGuard } from "../acknowledging/cumulativeAck.ts"
import { StallWatch } from "../chunks/stalls.ts"
import { StreamedMessages } from "../chunks/streamingAssembly.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { SilenceWatch } from "../flow/silence.ts"
import type { Continuity } from "../position/continuity.ts"
import type { Cursor } from "../position/cursor.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import type { Subscription } from "../subscription/subscription.ts"
import type { Timers } from "../timers.ts"
import { type Arrived, Decryption, failureMillis } from "./decryption.ts"

/**
 * The permits that the broker has used for an entry that is skipped or corrupt. The batch size is read without verifying
 * the checksum, so it may be wrong.
 */
export const costOfUnread = (command: CommandMessage, body: Uint8Array | undefined): number => {
  const unverified = Frame.decodeEntry(body, false)
  return costOf(command, unverified._tag === "Success" ? unverified.success.metadata : undefined)
}

/** The permits that an entry uses: one per unacknowledged message of a batch, or else 1. */
export const costOf = (command: CommandMessage, metadata: MessageMetadata | undefined): number => {
  const size = metadata === undefined ? 1 : Math.max(1, metadata.numMessagesInBatch)
  if (command.ackSet.length === 0) return size
  let bits = 0
  for (const { high, low } of command.ackSet) bits += ones(low) + ones(high)
  return Math.min(size, bits)
}

const ones = (word: number): number => {
  let count = 0
  for (let rest = word >>> 0; rest !== 0; rest = (rest & (rest - 1)) >>> 0) count++
  return count
}

/**
 * The indexes of the messages in a batch that the application must get. Messages that are already acknowledged or
 * compacted away are marked as acknowledged in `received`. With `settlesDropped`, so are the messages before the session's
 * position.
 */
const wantedIndexesOf = (
  { ackSet }: CommandMessage,
  received: DeliveredEntry,
  view: BatchView,
  isDropped: (batchIndex: number) => boolean,
  settlesDropped: boolean
): ReadonlyArray<number> => {
  // A set bit is an unacknowledged message. An empty ack set means that all are unacknowledged.
  const indexes: Array<number> = []
  for (let i = 0; i < received.batchSize; i++) {
    const word = ackSet.length === 0 ? undefined : ackSet[i >> 6]
    const acked = ackSet.length > 0 &&
      (word === undefined || (((i & 32) === 0 ? word.low : word.high) & (1 << (i & 31))) === 0)
    const isOver = acked || view.isCompactedOutAt(i) || received.isAcked(i)
    if (!isOver && !isDropped(i)) indexes.push(i)
    else if (isOver || settlesDropped) received.skip(i)
  }
  return indexes
}

/** The session's methods that the entry reader calls. */
export interface ReadingSession extends Session {
  /** Requests immediate redelivery of these entries. */
  redeliver(entries: ReadonlyArray<MessageId.EntryId>): void
  /** Resubscribes at an entry before the reader's start position, to fetch the first chunks of a message. */
  readFrom(entry: MessageId.EntryId): void
  /** Fails the session, because it can't consume the entries that arrive. */
  fail(error: PulsarError.PulsarError): void
}

interface Deps {
  readonly session: ReadingSession
  readonly subscription: Subscription
  readonly cursor: Cursor
  readonly acks: Acknowledgements
  readonly redelivery: Redelivery
  readonly buffer: SessionBuffer
  readonly silence: SilenceWatch
  readonly continuity: Continuity
  readonly skips: SkipWatch | undefined
  readonly assembler: ChunkAssembler.ChunkAssembler<MessageMetadata>
  readonly timers: Timers
  readonly runFork: RunFork
  /** Receives the telemetry events of chunk assembly and decryption. Undefined without a listener. */
  readonly emit: ((event: ConsumerChunkEvent | ConsumerDecryptionFailed) => void) | undefined
  readonly letters: LetterWriter | undefined
}

/**
 * After a chunked message of this size, the connection yields to the application. Node otherwise reads megabytes first,
 * and the next message's buffer would be in memory beside it. Yielding more often would slow the connection in a busy process.
 */
const yieldAfterBytes = 4 * 1024 * 1024
const notDecompressed = "could not be decompressed, and will be redelivered"
const validation = pulsar.proto.CommandAck.ValidationError
const shared = pulsar.proto.CommandSubscribe.SubType.Shared

export class EntryReader {
  /** The first entry that has arrived in this epoch. */
  firstArrived: MessageId.EntryId | undefined
  private readonly settings: Settings
  private readonly deps: Deps
  private readonly decryption: Decryption
  /** The chunked messages that the application reads as streams. */
  private readonly streamed: StreamedMessages
  private readonly source: ConsumerSource
  private stepUnsafe: ChunkAssembler.Step<MessageMetadata> = () => []
  /** Detects a broker that stalls within a chunked message. Only on Shared subscriptions. */
  private readonly stalls: StallWatch | undefined
  /**
   * On a non-durable subscription: the earliest entry that waits for chunk assembly or redelivery. A resubscribe must not
   * start after it.
   */
  private heldFrom: MessageId.EntryId | undefined
  /** Whether chunks or unreadable entries await redelivery. If so, `heldFrom` is kept until the next resubscribe. */
  private isWaitingForChunks = false
  private readonly spare: SpareBuffers | undefined
  private hasSeenChunk = false
  private lookBack: LookBack | undefined

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    const { baseTopic, partition, topic } = settings
    this.decryption = new Decryption(settings, { ...deps, reader: this })
    this.streamed = new StreamedMessages({ ...deps, settings, reader: this })
    this.source = {
      topic,
      baseTopic,
      ...(partition >= 0 ? { partition } : undefined),
      subscriptionName: settings.subscribe.subscription,
      consumerId: settings.consumerId
    }
    this.startAt(settings.start)
    if (settings.poolMessages) this.spare = new SpareBuffers()
    if (settings.subscribe.subType === shared) this.stalls = new StallWatch(deps.assembler.options.stallTimeout)
  }

  /** Registers the session with the chunk assembler and its expiry sweep, until the scope closes. */
  readonly assemble: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() =>
    Effect.map(
      this.deps.assembler.join(this.settings.topic, (outputs) => {
        this.onOutputs(outputs)
        this.deps.buffer.onReadEnd()
      }, () => this.deps.buffer.time.now()),
      (step) => void (this.stepUnsafe = step)
    )
  )

  // ---- entries -------------------------------------------------------------------------------------------------

  onMessage(command: CommandMessage, body: Uint8Array | undefined): void {
    const { acks, buffer, cursor, subscription } = this.deps
    if (subscription.isOutdated(command)) return this.skipEntry(command, body)
    const entry = MessageId.entryFromProto(command.messageId)
    if (this.deps.continuity.contradicts(entry)) {
      this.skipEntry(command, body)
      return subscription.connection && subscription.resubscribe(subscription.connection)
    }
    this.deps.skips?.onArrived(entry)
    cursor.onArrived(entry)
    this.firstArrived ??= entry
    if (acks.duplicates.mayRepeat(entry) && acks.duplicates.isDone(entry)) {
      // Drop the redelivery of an acknowledged entry, and acknowledge it again: the broker counts it as unacknowledged.
      acks.addEntries([entry])
      return this.skipEntry(command, body)
    }
    const decoded = Frame.decodeEntry(body)
    if (decoded._tag === "Failure") {
      const reason = decoded.failure.reason === "ChecksumMismatch"
        ? validation.ChecksumMismatch
        : validation.BatchDeSerializeError
      return this.discard([entry], reason, decoded.failure.message, this.spendUnread(command, body))
    }
    const { brokerEntryMetadata, checksum, metadata, payload } = decoded.success
    if (ChunkAssembly.isChunk(metadata)) ChunkSplitter.restore(metadata)
    if (command.redeliveryCount === 0) this.stalls?.onEntry()
    this.deps.silence.onEntry(entry, command.redeliveryCount === 0 && !Object.hasOwn(metadata, "deliverAtTime"))
    const cost = costOf(command, metadata)
    const weight = weightOf(body!.length, metadata.properties.length)
    // A batch is decompressed before it is queued, so its uncompressed size counts against `maxReceiveBytes`.
    buffer.permits.spend(cost, this.isUnpacked(metadata) ? Math.max(weight, metadata.uncompressedSize) : weight)
    const { length } = metadata.properties
    if (length > SingleMessage.maxProperties) {
      return this.discard([entry], validation.BatchDeSerializeError, SingleMessage.tooManyProperties(length), cost)
    }
    const arrived = { command, entry, metadata, payload, brokerEntryMetadata, checksum, cost, weight }
    if (metadata.encryptionKeys.length > 0 || this.decryption.isHolding) this.decryption.decryptEntry(arrived)
    else this.onEntry(arrived)
  }

  /** Skips an entry without reading it, and frees its permits. */
  private skipEntry(command: CommandMessage, body: Uint8Array | undefined): void {
    this.deps.buffer.permits.giveBack(this.spendUnread(command, body))
  }

  /** Counts the permits that the broker has used for a skipped or corrupt entry, and returns their number. */
  private spendUnread(command: CommandMessage, body: Uint8Array | undefined): number {
    const cost = costOfUnread(command, body)
    this.deps.silence.onEntry(MessageId.entryFromProto(command.messageId), false)
    this.deps.buffer.permits.spend(cost, body?.length ?? 0)
    return cost
  }

  onEntry(arrived: Arrived): void {
    const { cursor, buffer, session } = this.deps
    const { brokerEntryMetadata, command, cost, entry, metadata, payload, weight } = arrived
    if (cursor.wasDelivered(entry)) return this.drop([entry], cost)
    if (ChunkAssembly.isChunk(metadata)) return this.admitChunk(arrived)
    // A batch that is still encrypted, or exceeds `maxUncompressedSize`, can't be split. It is delivered as one undecodable
    // message.
    const isBatch = this.isUnpacked(metadata) && metadata.encryptionKeys.length === 0
    const batchSize = isBatch ? metadata.numMessagesInBatch : 0
    const received = new DeliveredEntry({
      session,
      topic: this.settings.topic,
      partition: this.settings.partition,
      epoch: session.epoch,
      entries: [entry],
      metadata: [metadata],
      brokerEntryMetadata,
      redeliveryCount: command.redeliveryCount,
      batchSize,
      ackGuard: this.ackGuard
    })
    if (batchSize < 1) {
      if (cursor.isDropped(received.entries, -1)) return this.drop(received.entries, cost)
      const bytes = metadata.nullValue ? null : payload
      return buffer.addMessage(new Message<never>(received, -1, bytes, undefined, -1, cost), weight)
    }
    if (batchSize > 1 && this.settings.receiverQueueSize === 0) return this.refuseBatch(batchSize)
    if (this.settings.batchIndexAck && this.settings.durable) this.deps.acks.duplicates.onBatchArrived(arrived.entry)
    this.onBatch(arrived, received)
  }

  private isUnpacked(metadata: MessageMetadata): boolean {
    return Object.hasOwn(metadata, "numMessagesInBatch") &&
      !Compression.isAboveLimit(metadata, this.settings.maxUncompressedSize)
  }

  private onBatch(arrived: Arrived, received: DeliveredEntry): void {
    const { command, cost, entry, metadata, payload, weight } = arrived
    const { cursor, buffer, session } = this.deps
    const { batchSize } = received
    const body = Compression.decompress(
      metadata.compression,
      payload,
      metadata.uncompressedSize,
      this.settings.maxUncompressedSize
    )
    if (body._tag === "Failure") {
      const { message, reason, validationError } = body.failure
      if (reason !== "NoMemory") return this.discard([entry], validationError, message, cost)
      this.warnNoMemory(notDecompressed, body.failure)
      return this.redeliverLater(arrived)
    }
    const messages = BatchView.read(body.success, batchSize)
    if (messages._tag === "Failure") {
      return this.discard([entry], validation.BatchDeSerializeError, messages.failure, cost)
    }
    const wanted = wantedIndexesOf(
      command,
      received,
      messages.success,
      (i) => cursor.isDropped(received.entries, i),
      // A non-durable consumer drops messages that it delivered before a resubscribe. Don't count those as acknowledged,
      // because the application may still nack them.
      this.settings.durable || this.settings.isReader || !session.mayRepeat(received)
    )
    if (batchSize > 1) forbidTransfer(body.success.buffer)
    buffer.addBatch(new QueuedBatch(received, messages.success, wanted, weight - payload.length))
    if (cost > wanted.length) buffer.permits.giveBack(cost - wanted.length)
    if (received.isDone) session.acknowledge(received)
  }

  private refuseBatch(batchSize: number): void {
    const message = `a batch of ${batchSize} messages arrived, and receiverQueueSize 0 allows one message at a ` +
      "time; use a queue of 1 or more, or send without batching"
    this.deps.session.fail(
      PulsarError.make("receive", new PulsarError.NotAllowedError({ message }), this.settings.topic)
    )
  }

  /** Drops entries that the broker had to send although they are before the session's position. */
  private drop(entries: ReadonlyArray<MessageId.EntryId>, permits: number): void {
    // On a non-durable consumer the application may still hold an earlier delivery of these entries, and must settle it
    // itself.
    if (this.settings.durable || this.settings.isReader) this.deps.acks.addEntries(entries)
    this.deps.buffer.permits.giveBack(permits)
  }

  /**
   * Discards corrupt entries: acknowledges them with a validation error, and frees their permits. The connection stays
   * open.
   */
  private discard(
    entries: ReadonlyArray<MessageId.EntryId>,
    validationError: number,
    message: string,
    permits: number
  ): void {
    const last = entries[entries.length - 1]
    this.deps.runFork(Effect.logWarning(
      `${this.settings.topic}: entry ${last.ledgerId}:${last.entryId} is damaged and was discarded: ${message}`
    ))
    this.deps.acks.refuseEntries(entries, validationError)
    this.deps.buffer.permits.giveBack(permits)
  }

  private warnNoMemory(what: string, cause: Error): void {
    const reason = new PulsarError.DecodeError({ message: cause.message, cause })
    this.deps.runFork(Effect.logWarning(
      `${this.settings.topic}: a message ${what}: there is no memory for it; maxUncompressedSize and ` +
        "chunks.maxChunkedMessageSize limit what a message may take",
      Cause.fail(PulsarError.make("receive", reason, this.settings.topic))
    ))
  }

  /** Requests later redelivery of an entry that can't be read now, for lack of a key or of memory. */
  redeliverLater({ command, cost, entry }: Arrived): void {
    const { cursor, buffer, redelivery } = this.deps
    const { durable, singleActive, streaming } = this.settings
    if (!durable) cursor.want([entry])
    this.holdEntry(entry)
    if (singleActive && !streaming) this.isWaitingForChunks = true
    redelivery.scheduleRedelivery([entry], command.redeliveryCount, failureMillis)
    buffer.permits.giveBack(cost)
  }

  // ---- chunks --------------------------------------------------------------------------------------------------

  get assembly(): ChunkAssembly.State<MessageMetadata> {
    return Ref.getUnsafe(this.deps.assembler.state)
  }

  private onFirstChunk(): void {
    this.hasSeenChunk = true
    const version = this.deps.subscription.connection?.serverVersion ?? ""
    if (this.settings.subscribe.subType !== shared || BrokerVersion.keepsChunksTogether(version)) return
    this.deps.runFork(Effect.logWarning(
      `${this.settings.topic}: the broker (${version}) spreads the chunks of a message over the consumers of a Shared ` +
        "subscription; use one consumer, the type failover, or Pulsar 3.0"
    ))
  }

  /** Sets a reader's new start position. If that is inside a chunked message, the reader goes back for the earlier chunks. */
  startAt(start: TopicPosition | PublishTime | undefined): void {
    this.lookBack = this.settings.isReader ? LookBack.of(start) : undefined
  }

  private admitChunk(arrived: Arrived): void {
    const { cost, entry, metadata } = arrived
    const { buffer, runFork, session, subscription } = this.deps
    const step = this.lookBack?.onChunk(entry, metadata, subscription.markAtStart) ?? "read"
    if (step === "drop") return this.drop([entry], cost)
    if (typeof step === "object") {
      buffer.permits.giveBack(cost)
      return session.readFrom(step)
    }
    if (step === "lost") {
      runFork(Effect.logWarning(
        `${this.settings.topic}: the first chunk of message ${metadata.uuid} was not found before the reader's start, ` +
          "so the message stays incomplete"
      ))
    }
    this.onChunk(arrived)
  }

  private onChunk({ checksum, command, entry, metadata, payload, weight }: Arrived): void {
    if (!this.hasSeenChunk) this.onFirstChunk()
    const chunk = ChunkAssembly.chunk(metadata, {
      source: this.source,
      entry,
      payload,
      heldBytes: weight,
      metadata,
      redeliveryCount: command.redeliveryCount,
      now: this.deps.buffer.time.now()
    })
    // A chunk of a streamed message is read directly from its frame, and is not copied into an assembly buffer.
    const placed = this.settings.streaming && chunk.isPlain
      ? payload
      : ChunkPlacement.place(this.deps.assembler.options.config, this.assembly, chunk, this.spare)
    const kept = placed === payload && pinsMore(payload) ? new Uint8Array(payload) : placed
    this.holdEntry(entry)
    const isCompactedRead = this.settings.isReader && this.deps.subscription.readsCompacted
    this.step({ ...chunk, checksum, isCompactedRead, payload: kept })
    if (kept !== payload) this.deps.subscription.recycle(payload)
    this.deps.timers.startIn("stall", this.stalls?.begin())
  }

  private lendBuffer(received: DeliveredEntry, payload: Uint8Array): void {
    if (this.spare === undefined || !ChunkPlacement.isPlaced(payload)) return
    received.reuseBuffer = this.spare.lend(payload.buffer)
  }

  private yieldAfter(payload: Uint8Array): void {
    const { connection } = this.deps.subscription
    if (connection !== undefined && payload.length >= yieldAfterBytes) connection.yieldsAfterRead = true
  }

  /** Checks for a stalled broker: a message is half assembled, nothing has arrived, and the topic has later entries. */
  checkForStall(): void {
    const { buffer, subscription, timers } = this.deps
    const { topic } = this.settings
    const furthest = () => ChunkAssembly.furthest(this.assembly, topic)
    const { next, stalledSince } = this.stalls!.check(furthest() !== undefined)
    const { connection } = subscription
    if (stalledSince === undefined || connection === undefined || buffer.permits.isExhausted) {
      return timers.startIn("stall", next)
    }
    const before = buffer.time.now() - stalledSince
    const asked = Effect.flatMap(subscription.last(connection), ({ last }) => {
      const here = furthest()
      if (here === undefined || MessageId.compareEntries(here, last) >= 0) return Effect.void
      this.stepOutsideRead({ _tag: "Stalled", topic, before })
      return Effect.logWarning(
        `${topic}: the broker has stalled in the middle of a chunked message; its chunks will be redelivered`
      )
    })
    timers.runUntilStopped(Effect.map(Effect.ignore(asked), () => timers.startIn("stall", next)))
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
    const { acks, cursor, buffer, redelivery } = this.deps
    for (const output of outputs) {
      if ("age" in output) {
        this.deps.session.stats.onAssembled?.(output._tag === "Incomplete" ? output.reason : "completed", output.age)
      }
      if (output._tag === "Incomplete" && (this.settings.durable || !lacksOnlyBeginning(output))) {
        this.deps.session.stats.onIncident?.(`a chunked message was given up (${output.reason})`)
      }
      switch (output._tag) {
        case "Deliver": {
          if (cursor.isDropped(output.entries, -1)) {
            cursor.done(output.entries)
            this.drop([...output.entries, ...output.stale], output.permits)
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
        case "AckStale":
          acks.addEntries(output.entries)
          break
        case "AskAgain":
          this.isWaitingForChunks = true
          if (!this.settings.durable) cursor.want(output.entries)
          if (output.when === "now") this.deps.session.redeliver(output.entries)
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
    if (this.heldFrom === undefined || this.isWaitingForChunks) return
    if (!this.isAssembling) this.heldFrom = undefined
  }

  private onIncomplete(parts: ChunkAssembly.Incomplete<MessageMetadata>): void {
    const { entries, heldBytes, numChunks, payloads, reason, settledBy, totalSize, uuid } = parts
    const { assembler, buffer, letters, runFork } = this.deps
    if (assembler.options.config.onIncomplete !== "handOver") {
      runFork(Effect.logWarning(
        `${this.settings.topic}: chunked message ${uuid} is incomplete (${reason}), ${entries.length} of ` +
          `${numChunks} chunks arrived: ${this.why(reason, totalSize)}`
      ))
    }
    if (settledBy === "policy") return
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
    const { session } = this.deps
    return new DeliveredEntry({
      session,
      topic: this.settings.topic,
      partition: this.settings.partition,
      epoch: session.epoch,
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
      batchSize: 0,
      ackGuard: this.ackGuard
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
    if (state === State.acknowledged) session.acknowledge(received)
    else if (state === State.nacked) session.negativeAcknowledge(received)
    else if (state === State.delivered) session.startAckTimeout(received)
  }

  /** Emits the telemetry event for a chunked message that is assembled and decompressed. */
  onWhole({ chunk, firstArrival }: DeliveredEntry, size: number): void {
    const { emit, buffer } = this.deps
    if (emit === undefined || chunk === undefined) return
    emit(ChunkTelemetry.consumerChunkComplete(this.source, chunk.uuid, {
      num_chunks: chunk.numChunks,
      total_size: size,
      age_ms: Math.max(0, buffer.time.now() - firstArrival)
    }))
  }

  /**
   * Handles a message that fails to decompress when it leaves the queue: it is discarded as corrupt, or redelivered if
   * memory was short. Its permits are already free.
   */
  onUnread(received: DeliveredEntry, error: Compression.CompressionError): void {
    if (error.reason === "NoMemory") {
      this.warnNoMemory(notDecompressed, error)
      received.ackGuard?.spare(received, -1)
      return void received.raise(-1, Event.nack)
    }
    received.skip(-1)
    const { emit } = this.deps
    const { chunk } = received
    if (emit !== undefined && chunk !== undefined) {
      const { numChunks, receivedChunks, uuid } = chunk
      const measurements = { received_chunks: receivedChunks, num_chunks: numChunks }
      emit(ChunkTelemetry.consumerChunkDiscarded(this.source, uuid, "undecodable", measurements))
    }
    received.ackGuard?.settled(allOf(received))
    this.discard(allOf(received), error.validationError, error.message, 0)
  }

  /**
   * Tells the assembler that a chunked message is acknowledged, so that late duplicates of its chunks are acknowledged
   * too.
   */
  onAcknowledged(received: DeliveredEntry): void {
    const { chunk, isDone, metadata } = received
    if (chunk?.complete !== true || !isDone) return
    this.forgetChunks(metadata[0].producerName, chunk.uuid)
    if (this.deps.session.mayRepeat(received)) this.streamed.dropSettled()
  }

  /** Stops assembling redelivered chunked messages whose earlier delivery the application has now acknowledged. */
  dropCopies(): void {
    const { duplicates } = this.deps.acks
    for (const { entry, producerName, uuid } of ChunkAssembly.pendingOf(this.assembly, this.settings.topic)) {
      if (duplicates.isDone(entry)) this.forgetChunks(producerName, uuid)
    }
    this.streamed.dropSettled()
  }

  private forgetChunks(producerName: string, uuid: string): void {
    this.step({ _tag: "Acknowledged", topic: this.settings.topic, producerName, uuid })
  }

  // ---- entries that are not yet a message
  // ---------------------------------------------------------------------------

  /**
   * Tracks the undelivered entries that a cumulative acknowledgement must not cover. Undefined for consumers that can't
   * acknowledge cumulatively.
   */
  private get ackGuard(): CumulativeAckGuard | undefined {
    return this.settings.singleActive && !this.settings.streaming ? this.deps.acks.ackGuard : undefined
  }

  private holdEntry(entry: MessageId.EntryId): void {
    if (!this.settings.durable) this.heldFrom = MessageId.firstOf([entry, this.heldFrom ?? entry])
    this.ackGuard?.hold([entry])
  }

  private get isAssembling(): boolean {
    return !ChunkAssembly.isIdle(this.assembly, this.settings.topic)
  }

  /** Whether no entry waits for decryption, assembly or the redelivery of chunks. */
  get isIdle(): boolean {
    return !this.isWaitingForChunks && !this.decryption.isHolding && !this.isAssembling
  }

  /** The first entry that has arrived and is not yet part of a message. */
  get firstHeld(): MessageId.EntryId | undefined {
    const entries = [this.heldFrom, this.decryption.first].filter((entry) => entry !== undefined)
    return entries.length === 0 ? undefined : MessageId.firstOf(entries)
  }

  /**
   * Drops the entries that wait for decryption or chunk assembly, because a resubscribe or redeliver-all request brings
   * them again.
   */
  forgetEpoch(): void {
    this.firstArrived = this.heldFrom = undefined
    this.isWaitingForChunks = false
    this.step({ _tag: "Epoch", topic: this.settings.topic })
    this.streamed.forgetEpoch()
    for (const { cost, weight } of this.decryption.forgetEpoch()) this.deps.buffer.permits.giveBack(cost, weight)
  }

  stop(): void {
    this.decryption.stop()
  }
}

/**
 * Whether only the first chunks are missing. That is normal for a reader that starts in the middle of a chunked
 * message.
 */
const lacksOnlyBeginning = ({ chunkIds, numChunks, reason }: ChunkAssembly.Incomplete<unknown>): boolean =>
  reason === "expired" && chunkIds[0] + chunkIds.length === numChunks
