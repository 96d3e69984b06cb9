/**
 * Turns a session's chunks into messages. The reducer of `Chunking/` decides, and this class carries out its outputs: it
 * acknowledges or redelivers chunks, returns permits, and passes assembled, streamed and incomplete messages to the files of those names.
 */
import * as Effect from "effect/Effect"
import * as Ref from "effect/Ref"
import type * as Scope from "effect/Scope"
import * as ChunkAssembler from "../../../Chunking/chunkAssembler.ts"
import * as ChunkPlacement from "../../../Chunking/chunkPlacement.ts"
import * as ChunkTelemetry from "../../../Chunking/chunkTelemetry.ts"
import {
  countOf,
  hasUnfinished,
  type Held,
  heldOf,
  type MessageName,
  parkedBetween,
  stateOf
} from "../../../Chunking/progress.ts"
import * as ChunkAssembly from "../../../Chunking/reducer.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import { pinsMore } from "../../../internal/bytes.ts"
import * as MessageId from "../../../MessageId.ts"
import { type MessageMetadata, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import type { Arrived, DeliveredEntry, Receipt } from "../../messages/deliveredEntry.ts"
import { State } from "../../messages/messageState.ts"
import { rememberChunk } from "../../messages/payloadSum.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { AssembledMessages, type Deps as AssembledDeps } from "./assembledMessages.ts"
import { IncompleteMessages } from "./incompleteMessages.ts"
import { MovedKeys } from "./movedKeys.ts"
import { ParkedBytes } from "./parkedBytes.ts"
import { ReaderChunks } from "./readerChunks.ts"
import { StreamedMessages } from "./streamedMessages.ts"

const { Key_Shared } = pulsar.proto.CommandSubscribe.SubType

/** After any other output, the reducer may have let a message go. */
const routineOutputs: ReadonlySet<ChunkAssembly.Output<unknown>["_tag"]> = new Set(["Permits", "Emit", "Flow"])

interface Deps extends Omit<AssembledDeps, "parkedBytes"> {
  /** The uuids of the messages whose next chunk is stored, and held up by the broker. They don't expire. */
  readonly withheld: () => ReadonlyArray<string>
  /** Brings `withheld` up to date. */
  readonly findWithheld: (connection: Connection) => Effect.Effect<void, unknown>
  /** Called when an expired message is dropped, to be redelivered or acknowledged. */
  readonly onExpired: (entries: ReadonlyArray<MessageId.EntryId>) => void
  readonly onAcknowledged: (entries: ReadonlyArray<MessageId.EntryId>) => void
}

export class ChunkReceiver extends SessionComponent<Deps> {
  private readonly parkedBytes = new ParkedBytes(this.deps, this.deps)
  readonly streamed: StreamedMessages | undefined = this.settings.streaming
    ? new StreamedMessages(this.deps, {
      ...this.deps,
      expiryMillis: this.expiryMillis,
      parkedBytes: this.parkedBytes,
      chunks: this
    })
    : undefined
  private readonly assembled = new AssembledMessages(this.deps, { ...this.deps, parkedBytes: this.parkedBytes })
  private readonly reader = this.deps.position.reader && new ReaderChunks(this.deps, { ackSender: this.deps.ackSender })
  /** Made at the first need, because most sessions never have one. */
  private incomplete: IncompleteMessages | undefined
  private readonly source: ChunkTelemetry.ConsumerSource = {
    ...ChunkTelemetry.topicSourceOf(this.settings),
    subscriptionName: this.settings.subscribe.subscription,
    consumerId: this.settings.consumerId
  }
  private stepUnsafe: ChunkAssembler.Step<MessageMetadata> = () => []
  /** The earliest chunk or unreadable entry that awaits redelivery. It is kept until the next resubscribe. */
  private awaitedFrom: MessageId.EntryId | undefined

  private readonly movedKeys = this.settings.subscribe.subType === Key_Shared && this.settings.isPersistent &&
      this.settings.subscribe.keySharedMeta?.allowOutOfOrderDelivery !== true
    ? new MovedKeys(this.deps, { buffer: this.deps.buffer, catchUp: this.catchUp() })
    : undefined

  /** Registers the session with the chunk assembler and its expiry sweep, until the scope closes. */
  readonly assemble: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() =>
    Effect.map(
      this.deps.consumer.assembler.join(
        this.settings.topic,
        (outputs) => {
          this.onOutputs(outputs)
          this.deps.buffer.onReadEnd()
        },
        () => this.deps.buffer.time.now(),
        this.catchUp(this.deps.findWithheld),
        () => new Set([...this.streamed?.busy ?? [], ...this.deps.withheld()])
      ),
      (step) => void (this.stepUnsafe = step)
    )
  )

  /** Runs `first`, and waits for all that the broker has sent. */
  private catchUp(first?: Deps["findWithheld"]): Effect.Effect<void, unknown> {
    return Effect.suspend(() => {
      const connection = Effect.fromNullishOr(this.deps.subscription.connection)
      const roundTrips = Effect.flatMap(first ? Effect.tap(connection, first) : connection, (it) => it.ping())
      // The pause ends only on TestBroker's memory transport with a TestClock. Applications' tests expect an expiry as soon as they
      // have adjusted that clock, which leaves no time for a round trip.
      return Effect.raceFirst(this.deps.consumer.pause(Infinity), roundTrips)
    })
  }

  get assembly(): ChunkAssembly.State<MessageMetadata> {
    return Ref.getUnsafe(this.deps.consumer.assembler.state)
  }

  get config(): ChunkAssembly.Config {
    return this.deps.consumer.assembler.options.config
  }

  /** How long after its latest chunk a message expires. */
  get expiryMillis(): number {
    return this.deps.consumer.assembler.options.cleanupInterval === undefined
      ? Infinity
      : this.config.expireIncompleteAfter
  }

  /** What the options say of an expired message that lacks only its last chunks. */
  get onExpiry(): "keep" | "settle" | "redeliver" {
    const { keepsExpired, onIncomplete } = this.config
    return keepsExpired === true ? "keep" : onIncomplete === "redeliver" ? "redeliver" : "settle"
  }

  get held(): ReadonlyArray<Held<MessageMetadata>> {
    return heldOf(this.assembly, this.settings.topic)
  }

  /** Without a reader's expired messages, which outlast a resubscribe, so that an orphan doesn't pin the reader's position. */
  private get unfinished(): ReadonlyArray<Held<MessageMetadata>> {
    return this.held.filter(({ state }) =>
      state !== "copies" && (state !== "expired" || this.deps.position.reader === undefined)
    )
  }

  /** The earliest entry that waits for chunk assembly or redelivery. A non-durable resubscribe must not start after it. */
  get unfinishedFrom(): MessageId.EntryId | undefined {
    const firsts = this.unfinished.map(({ entries }) => entries[0]).concat(this.awaitedFrom ?? [])
    return firsts.length === 0 ? undefined : MessageId.firstOf(firsts)
  }

  onChunk({ checksum, command, entry, entrySum, metadata, payload, weight }: Arrived): void {
    const { buffer, consumer: { memory }, position: { reader }, session, stored: { isAvailable: isStored } } = this.deps
    const chunk = {
      ...ChunkAssembly.chunk(metadata, {
        source: this.source,
        entry,
        payload,
        heldBytes: weight,
        metadata,
        redeliveryCount: command.redeliveryCount,
        now: buffer.time.now()
      }),
      checksum,
      isCompactedRead: reader?.readsCompacted === true,
      isStored,
      lacksRoom: isStored && memory.isFullFor(session)
    }
    if (entrySum !== undefined) rememberChunk(metadata, payload, entrySum)
    // A chunk of a streamed message is read directly from its frame, and is not copied into an assembly buffer.
    const isStreamed = this.streamed?.canRead(metadata) === true
    chunk.isPlain ||= isStreamed
    const placed = isStreamed
      ? payload
      : ChunkPlacement.place(this.config, this.assembly, chunk, this.settings.poolMessages)
    chunk.payload = placed === payload && pinsMore(payload) ? new Uint8Array(payload) : placed
    session.acks.ackGuard?.exclude([entry])
    const before = this.assembly
    const outputs = this.stepUnsafe(chunk)
    const state = stateOf(this.assembly, chunk)
    const isParked = !isStreamed &&
      (state === "parked" || outputs.some((it) => it._tag === "Deliver" && it.parkedSizes !== undefined))
    const hasSpool = memory.parking.spool !== undefined
    if (hasSpool) {
      for (const chunks of parkedBetween(before, this.assembly)) this.parkedBytes.spoolUnfinished(chunks)
      if (isParked) this.parkedBytes.spoolUnfinished([chunk])
    }
    this.onOutputs(outputs)
    this.movedKeys?.onChunk(chunk, countOf(this.assembly, chunk))
    const isDropped = isParked ? !hasSpool : !isStreamed && state === "expired"
    if (isDropped || chunk.payload !== payload) this.deps.subscription.recycle(payload)
    if (state === "expired") this.reader?.acknowledgeExpired([entry])
    else if (state !== undefined && this.reader?.endsDeliveredMessage(chunk) === true) this.cutInRead(chunk)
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

  judge({ producerName, uuid }: MessageName, verdict: ChunkAssembly.Verdict["verdict"]): void {
    const now = this.deps.buffer.time.now()
    this.stepOutsideRead({ _tag: "Verdict", topic: this.settings.topic, producerName, uuid, verdict, now })
  }

  /** Forgets a message and acknowledges its held chunks, whatever `onIncomplete` says. */
  cut(message: MessageName): void {
    this.cutInRead(message)
    this.deps.buffer.onReadEnd()
  }

  private cutInRead({ producerName, uuid }: MessageName): void {
    this.step({ _tag: "Cut", topic: this.settings.topic, producerName, uuid })
  }

  recoverGivenUp(): void {
    if (this.incomplete?.hasGivenUpForRoom === true) this.deps.resubscribe()
  }

  /** Drops the chunks of these messages, and requests their redelivery at once. */
  restart(uuids: ReadonlySet<string>): void {
    this.stepOutsideRead({ _tag: "Stalled", topic: this.settings.topic, before: Infinity, uuids })
  }

  private onOutputs(outputs: ReadonlyArray<ChunkAssembly.Output<MessageMetadata>>): void {
    const { ackSender, buffer, consumer: { memory }, position: { cursor }, redelivery } = this.deps
    const restarted: Array<ReadonlyArray<MessageId.EntryId>> = []
    for (const output of outputs) {
      if (output._tag === "Deliver" || output._tag === "FlowEnd") {
        this.deps.stats.onAssembled?.("completed", output.age)
      }
      switch (output._tag) {
        case "Deliver":
          this.assembled.onComplete(output)
          break
        case "Incomplete":
          this.onIncomplete(output)
          break
        case "Flow":
          this.streamed!.onFlow(output)
          break
        case "FlowEnd":
          this.streamed!.onEnd(output)
          break
        case "FlowLost":
          this.streamed!.onLost(output, ChunkAssembler.explain(output.reason, 0, this.config.maxTotalSize))
          break
        case "AckStale": {
          // A new non-durable cursor can start inside a whole message that the application holds, and may still nack.
          const stale = this.settings.streaming ? output.entries : cursor.acks.withoutUnacknowledged(output.entries)
          if (stale.length > 0) ackSender.addEntries(stale)
          break
        }
        case "AskAgain":
          this.await(output.entries)
          cursor.want(output.entries)
          if (output.when !== "now") redelivery.scheduleIncomplete(output.entries, output.redeliveryCount)
          else if (this.settings.subscribe.subType === Key_Shared) restarted.push(output.entries)
          else redelivery.restart(output.entries)
          break
        case "Permits":
          buffer.permits.giveBack(output.permits)
          break
        case "Emit":
          this.deps.consumer.emit?.(output.event)
          break
      }
    }
    // One command gives the broker fewer chances for the race that `movedKeys.ts` describes.
    if (restarted.length > 0) redelivery.restart(restarted.flat())
    if (outputs.some(({ _tag }) => !routineOutputs.has(_tag))) memory.parking.prune(this.settings.topic, this.assembly)
  }

  private onIncomplete(parts: ChunkAssembly.Incomplete<MessageMetadata>): void {
    const { assembled, config, deps, reader, streamed } = this
    this.incomplete ??= new IncompleteMessages(deps, { ...deps, assembled, config, reader, streamed })
    this.incomplete.onIncomplete(parts)
    if (parts.reason === "expired" && parts.settledBy === "policy" && parts.fate !== "kept") {
      deps.onExpired(parts.entries)
    }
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
    else if (state === State.nacked && !received.isRetriedHere(-1)) session.redelivery.nack(received)
    else if (state === State.delivered) session.redelivery.startAckTimeout(received)
  }

  restOf({ streamed }: DeliveredEntry): ReadonlyArray<MessageId.EntryId> | undefined {
    return streamed?.isComplete === false ? this.streamed!.restOf(streamed) : undefined
  }

  /** Acknowledges a streamed message whose last chunks were read ahead of the subscription, which may never deliver them. */
  acknowledgeIfReadAhead(received: DeliveredEntry): Receipt | undefined {
    const { ackSender } = this.deps
    const rest = this.restOf(received)
    if (rest === undefined) return undefined
    this.onWhole(received, received.storedPayload!.length)
    // Some of those chunks may be on their way.
    const all = [...received.entries, ...rest]
    ackSender.duplicates.onAsked(all)
    const receipt = ackSender.addEntries(all, false, received.orderedMessages)
    this.cut(received.metadata[0])
    return receipt
  }

  /** Emits the telemetry event for a chunked message that is assembled and decompressed. */
  onWhole({ chunk, firstArrival }: DeliveredEntry, size: number): void {
    const { buffer, consumer: { emit } } = this.deps
    if (emit === undefined || chunk === undefined) return
    emit(ChunkTelemetry.consumerEvent("ConsumerChunkComplete", this.source, chunk.uuid, {
      num_chunks: chunk.numChunks,
      total_size: size,
      age_ms: Math.max(0, buffer.time.now() - firstArrival)
    }))
  }

  onDiscarded({ chunk }: DeliveredEntry, reason: ChunkTelemetry.DiscardReason): void {
    if (chunk === undefined) return
    const measurements = { received_chunks: chunk.receivedChunks, num_chunks: chunk.numChunks }
    this.deps.consumer.emit?.(
      ChunkTelemetry.consumerEvent("ConsumerChunkDiscarded", this.source, chunk.uuid, measurements, reason)
    )
  }

  /**
   * Tells the assembler that a chunked message is acknowledged, so that late duplicates of its chunks are acknowledged
   * too.
   */
  onAcknowledged(received: DeliveredEntry): void {
    const { chunk, entries, isDone, metadata } = received
    if (chunk === undefined || !isDone) return
    this.deps.onAcknowledged(entries)
    if (!chunk.complete) return
    this.forgetChunks(metadata[0].producerName, chunk.uuid)
    if (this.deps.session.acks.mayRepeat(received)) this.streamed?.dropSettled()
  }

  /** Stops assembling redelivered chunked messages whose earlier delivery the application has now acknowledged. */
  dropCopies(): void {
    const { duplicates } = this.deps.ackSender
    for (const { entry, producerName, uuid } of ChunkAssembly.pendingOf(this.assembly, this.settings.topic)) {
      if (duplicates.isDone(entry)) this.forgetChunks(producerName, uuid)
    }
    this.streamed?.dropSettled()
  }

  private forgetChunks(producerName: string, uuid: string): void {
    this.step({ _tag: "Acknowledged", topic: this.settings.topic, producerName, uuid })
  }

  private await(entries: ReadonlyArray<MessageId.EntryId>): void {
    this.awaitedFrom = MessageId.firstOf(entries.concat(this.awaitedFrom ?? []))
  }

  /** Remembers an unread entry until its redelivery, because it may be a chunk. */
  awaitRedelivery(entry: MessageId.EntryId): void {
    const { ackGuard } = this.deps.session.acks
    ackGuard?.exclude([entry])
    if (ackGuard !== undefined) this.await([entry])
  }

  /** Whether no entry waits for assembly or for the redelivery of chunks. */
  get isIdle(): boolean {
    return this.awaitedFrom === undefined && !hasUnfinished(this.assembly, this.settings.topic)
  }

  get isReadingAgain(): boolean {
    return this.deps.consumer.memory.readings > 0
  }

  forgetEpoch(): void {
    const { isFirstAfterMove, reader } = this.deps.position
    this.awaitedFrom = undefined
    this.reader?.forgetEpoch()
    this.incomplete?.forgetEpoch()
    this.step({ _tag: "Epoch", topic: this.settings.topic, sparesExpired: reader !== undefined && !isFirstAfterMove })
    this.movedKeys?.forgetEpoch()
    this.free()
  }

  close(): void {
    this.streamed?.failUnfinished()
    this.free()
  }

  /** Frees the session's share of the consumer's memory and spool. */
  private free(): void {
    this.streamed?.forgetEpoch()
    this.assembled.forgetEpoch()
    this.parkedBytes.freeAll()
    this.deps.consumer.memory.parking.prune(this.settings.topic, ChunkAssembly.initial)
    this.deps.consumer.memory.freeAllOf(this.deps.session)
  }
}
