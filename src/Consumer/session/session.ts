/**
 * One consumer on one topic or partition. A mutable class that coordinates the parts below.
 *
 * Each subscribe or redeliver-all request starts a new *epoch*. Queued messages and chunks of earlier epochs are
 * dropped, because the broker redelivers everything unacknowledged. After a seek, earlier messages are *void*: settling
 * them does nothing. Only this class starts an epoch.
 *
 * - `subscription.ts`: the consumer's commands to the broker
 * - `entryReader.ts`: entries until they are messages
 * - `sessionBuffer.ts`: messages until they are taken
 * - `acknowledgements.ts`: pending acknowledgements
 * - `redelivery.ts`: nack delays and ack timeouts
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as ChunkAssembler from "../../Chunking/chunkAssembler.ts"
import type { ClusterSwitch } from "../../Client/activeCluster.ts"
import type { Connection } from "../../Client/connection.ts"
import type { Lookup } from "../../Client/lookup.ts"
import type { SilenceCause } from "../../ConnectionState.ts"
import type { RunFork } from "../../internal/runFork.ts"
import * as MessageId from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { CompressionError } from "../../Protocol/compression.ts"
import { type MessageMetadata, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import { SkipWatch } from "../../Reader/skipWatch.ts"
import type { Emit } from "../../Telemetry.ts"
import type { LetterWriter } from "../deadLetter/writer.ts"
import {
  allOf,
  type DeliveredEntry,
  entriesOf,
  type EntryMessage,
  type Receipt,
  stateOf
} from "../messages/deliveredEntry.ts"
import type { MessageQueue, Undecoded } from "../messages/messageQueue.ts"
import { isFinal } from "../messages/messageState.ts"
import * as TopicPosition from "../position.ts"
import type { Settings } from "../settings.ts"
import { type Acked, covers, type Marks, newBatch } from "./acknowledging/ackedDuplicates.ts"
import { Acknowledgements, halfKnown, isHalfKnown } from "./acknowledging/acknowledgements.ts"
import { SessionBuffer } from "./flow/sessionBuffer.ts"
import { SilenceWatch } from "./flow/silence.ts"
import { ClusterHistory, ofAnotherCluster } from "./position/clusterHistory.ts"
import { Continuity, type Last, type Verdict } from "./position/continuity.ts"
import { Cursor } from "./position/cursor.ts"
import { ResumeTime } from "./position/resumeTime.ts"
import { EntryReader, type ReadingSession } from "./receiving/entryReader.ts"
import { type SchemaSettings, WriterSchemas } from "./receiving/writerSchemas.ts"
import { Redelivery } from "./redelivering/redelivery.ts"
import { ReceiveStats } from "./stats.ts"
import { type Receiver, Subscription } from "./subscription/subscription.ts"
import { errorAtEnd, isTerminated } from "./subscription/termination.ts"
import { type Timer, Timers } from "./timers.ts"

interface Deps {
  readonly clock: Clock.Clock
  readonly lookup: Lookup
  readonly assembler: ChunkAssembler.ChunkAssembler<MessageMetadata>
  readonly runFork: RunFork
  readonly queue: MessageQueue
  readonly schemas: SchemaSettings
  readonly letters: LetterWriter | undefined
  readonly emit: Emit | undefined
  readonly nextConsumerId: () => number
  readonly onSilence: (cause: SilenceCause) => void
  /** Called when the consumer becomes active or inactive on this partition. */
  readonly onActive?: ((isActive: boolean) => void) | undefined
  /** Called when the session has reached the end of its terminated topic. */
  readonly onEnded: () => void
  /** Called when arrived entries have been processed, even if none became a message. */
  readonly onRead?: (() => void) | undefined
}

export class ConsumerSession implements Receiver, ReadingSession {
  readonly settings: Settings
  /** The consumer's registration on the broker. */
  readonly subscription: Subscription
  /** The messages that wait for the application, and the permits for more. */
  readonly buffer: SessionBuffer
  readonly reader: EntryReader
  readonly schemas: WriterSchemas
  /** Whether the broker has reported that the topic is terminated, and that all its messages are acknowledged. */
  ended = false
  /** The error with which the terminated topic has ended, for example after a migration. */
  endError: PulsarError.PulsarError | undefined
  epoch = 0
  readonly stats = new ReceiveStats()
  readonly history = new ClusterHistory()
  /** How often a non-durable session found that the broker had trimmed the entries at which it wanted to resume. */
  trims = 0
  /** How often a table view's session found that its topic had been deleted. */
  deletions = 0
  /**
   * The mark-delete position when the session last found entries trimmed. Messages up to it remain only in the compacted
   * topic.
   */
  trimmedUpTo: MessageId.EntryId | undefined
  /** Called when the session has subscribed and is at its position. */
  afterSubscribe: (() => void) | undefined
  private readonly resumeTime = new ResumeTime()
  /** After a cluster switch: the position to seek to before any permit is granted. */
  private resumeAt: TopicPosition.TopicPosition | TopicPosition.PublishTime | undefined
  private wasSubscribed = false
  private readonly deps: Deps
  private readonly timers: Timers
  private readonly cursor: Cursor
  private readonly acks: Acknowledgements
  private readonly redelivery: Redelivery
  private readonly silence: SilenceWatch
  private readonly continuity: Continuity
  private readonly skips: SkipWatch | undefined
  /**
   * The value of `epoch` right after the last seek or cluster switch. A message with a lower epoch was received before
   * that, and can't be acknowledged.
   */
  private movedAt = 0
  /**
   * Set when someone else may have reset the subscription. It holds the first epoch after the reset, and the furthest
   * entry that had arrived before it.
   */
  private reset: { readonly epoch: number; readonly furthest: MessageId.EntryId } | undefined
  /**
   * What was acknowledged before the last resubscribe, if that included a cumulative acknowledgement. It applies only to
   * messages received before `beforeEpoch`, not to their redeliveries.
   */
  private earlierMarks: (Marks & { readonly beforeEpoch: number }) | undefined
  /** Whether a redelivery of all messages was requested while a SEEK was in flight. */
  private isRedeliveryDeferred = false
  /** The time before which a new subscribe gets no permits. */
  private pausedUntil = -Infinity
  /** The connection of a subscribe whose first permits wait for that time. */
  private awaitsPermitsOn: Connection | undefined

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    const { assembler, clock, lookup, runFork } = deps
    this.timers = new Timers(clock, runFork, this)
    const isFromLatest = settings.subscribe.initialPosition !== pulsar.proto.CommandSubscribe.InitialPosition.Earliest
    const start = settings.start ?? TopicPosition.ofMessage(isFromLatest ? MessageId.latest : MessageId.earliest, false)
    // A broker sends compacted messages that are older than its first stored ledger only if SUBSCRIBE has the earliest id as
    // its start.
    const namesStart = !settings.durable && settings.subscribe.readCompacted === true && !isFromLatest
    this.cursor = new Cursor(namesStart ? start : settings.start, settings.isReader, !settings.singleActive)
    this.continuity = new Continuity(settings)
    this.resumeTime.moveTo(start, clock.currentTimeMillisUnsafe())
    this.subscription = new Subscription(settings, {
      lookup,
      cursor: this.cursor,
      continuity: this.continuity,
      receiver: this,
      onActive: deps.onActive
    })
    this.schemas = new WriterSchemas(settings.topic, deps.schemas, this.subscription.sessionState, runFork)
    // Build the session's components in dependency order. Each sees the session only through a narrow interface.
    const { continuity, cursor, stats, subscription, timers } = this
    const parts = { ...deps, session: this, continuity, cursor, stats, subscription, timers }
    const holdMillis = assembler.options.config.expireIncompleteAfter
    const buffer = this.buffer = new SessionBuffer(settings, parts)
    const redelivery = this.redelivery = new Redelivery(settings, { ...parts, topic: settings.topic, holdMillis })
    const acks = this.acks = new Acknowledgements(settings, { ...parts, redelivery })
    const silence = this.silence = new SilenceWatch(settings, { ...parts, buffer })
    const skips = this.skips = settings.isReader && settings.isPersistent
      ? new SkipWatch({
        ...parts,
        topic: settings.topic,
        buffer,
        goBack: () => this.redeliverByResubscribing(undefined)
      })
      : undefined
    this.reader = new EntryReader(settings, {
      ...parts,
      acks,
      buffer,
      continuity: this.continuity,
      redelivery,
      silence,
      skips
    })
  }

  private get connection(): Connection | undefined {
    return this.subscription.connection
  }

  get revision(): number {
    return this.epoch + this.movedAt + this.acks.duplicates.revision
  }

  onTimer(timer: Timer, now: number): void {
    switch (timer) {
      case "ackGroup":
        return this.acks.flush()
      case "ackReceipt":
        return this.acks.giveUpReceipts(now)
      case "nack":
        return this.redeliver(this.redelivery.takeNacked(now))
      case "ackTimeout":
        return this.redeliver(this.redelivery.takeLate(now))
      case "stall":
        return this.reader.checkForStall()
      case "delay":
        return this.buffer.releaseDue(now)
      case "silence":
        return this.silence.check()
      case "firstPermits":
        return this.grantFirstPermits()
    }
  }

  onEndOfTopic(): void {
    if (this.ended) return
    const { movedAt, subscription } = this
    const end = Effect.map(errorAtEnd(subscription.lastConnection!, this.settings.topic), (error) => {
      if (movedAt !== this.movedAt) return
      this.ended = true
      this.endError = error
      this.buffer.onReadEnd()
      this.deps.onEnded()
    })
    // Ignore a lost connection here, because the broker announces the end of the topic again after the reconnect.
    this.timers.runUntilStopped(Effect.ignore(end))
  }

  /** Whether the topic is terminated, and the application already holds every entry of the remaining backlog. */
  isReadToEnd(heldEntries: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { connection, epoch, subscription } = this
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = Effect.flatMap(subscription.last(connection), ({ last }) =>
        heldEntries === "uncounted"
          ? Effect.succeed(this.isPast(last, true))
          : Effect.map(subscription.view(connection), ({ backlog }) => backlog <= heldEntries))
      // Check the backlog twice: a last message may have been published just before the topic was terminated.
      if (!(yield* hasAll) || !(yield* isTerminated(connection, this.deps.nextConsumerId(), this.settings))) {
        return false
      }
      this.endError = yield* errorAtEnd(connection, this.settings.topic)
      return (yield* hasAll) && epoch === this.epoch && !this.redelivery.hasNacks
    }).pipe(Effect.orElseSucceed(() => false))
  }

  // ---- delivered messages
  // --------------------------------------------------------------------------------------

  onTaken(message: EntryMessage): void {
    const { heldBytes, permits, received } = message
    // Zero the message's permits and bytes only if they are set. A message that was put back has none, and the application may
    // have frozen it.
    if (permits > 0) message.permits = 0
    if (heldBytes > 0) message.heldBytes = 0
    // Advance the cursor even for a message from before a reconnect: it may have been put back and delivered only now.
    if (!this.settings.durable && !this.isVoid(received)) {
      this.cursor.onTaken(message.messageId)
      this.resumeTime.onTaken(received)
    }
    // A message from before a resubscribe or redeliver-all request frees no permits, because they were all freed then.
    if (received.epoch !== this.epoch) return
    this.history.onTaken(received.entries[0].ledgerId)
    received.ackGuard?.onDelivered(allOf(received))
    this.buffer.permits.giveBack(permits, heldBytes)
  }

  onPutBack({ messageId, received }: EntryMessage): void {
    // An incomplete chunked message is delivered out of order, so don't rewind the cursor to it. Mark only its chunks as
    // needed again.
    if (this.settings.isReader && received.chunk?.complete === false) this.cursor.want(received.entries)
    else if (!this.settings.durable) this.cursor.onPutBack(messageId)
  }

  onStreamEnded(message: EntryMessage, wasAlone: boolean): boolean {
    if (!this.settings.isPersistent || !this.redelivery.onStreamEnded(message)) return false
    if (wasAlone) this.redeliver(this.redelivery.timeOut([message.received]))
    return !wasAlone
  }

  startAckTimeout(received: DeliveredEntry): void {
    // Start no ack timeout on a non-persistent topic, which can't redeliver, or for a message that is redelivered anyway. For
    // a streamed message it starts at the last chunk.
    if (!this.settings.isPersistent || this.willBeRedelivered(received) || received.streamed?.isComplete === false) {
      return
    }
    this.redelivery.startAckTimeout(received)
  }

  onWhole(received: DeliveredEntry, size: number): void {
    this.reader.onWhole(received, size)
  }

  onUnread(received: DeliveredEntry, error: CompressionError): void {
    if (!this.isVoid(received)) this.reader.onUnread(received, error)
  }

  // ---- acknowledged --------------------------------------------------------------------------------------------

  acknowledge(received: DeliveredEntry): Receipt | undefined {
    if (this.isVoid(received)) return undefined
    const { entries, streamed } = received
    streamed?.skip()
    // A streamed message is acknowledged only when its last chunk has arrived, so that no chunk is left out.
    if (streamed?.isComplete === false) return undefined
    this.acks.cancelRedelivery(entries)
    if (received.batchSize > 1) this.acks.duplicates.onBatchDone(entries[0])
    const receipt = this.acks.addEntries(allOf(received), received.hasSkipped)
    this.reader.onAcknowledged(received)
    return receipt
  }

  acknowledgePart(received: DeliveredEntry): Receipt | undefined {
    if (this.isVoid(received) || !this.settings.batchIndexAck) return undefined
    return this.acks.addPart(received)
  }

  acknowledgeAgain(received: DeliveredEntry): Receipt | undefined {
    if (this.isVoid(received) || !this.settings.awaitReceipts) return undefined
    return received.isDone ? this.acks.addEntries(allOf(received)) : this.acknowledgePart(received)
  }

  unfitForAck(id: MessageId.MessageId): string | undefined {
    return this.acks.unfitForAck(id)
  }

  acknowledgeId(id: MessageId.MessageId): Receipt | undefined {
    this.stats.countById("acknowledged")
    const receipt = this.acks.acknowledgeId(id)
    if (this.acks.duplicates.mayRepeat(id)) this.reader.dropCopies()
    return receipt
  }

  acknowledgeUpToId(id: MessageId.MessageId): Receipt | undefined {
    // After a subscription reset, ignore a cumulative acknowledgement by id until that message is delivered again. It would
    // undo the reset.
    if (covers(this.reset?.furthest, id) && !this.acks.ackGuard.reaches(id)) return undefined
    this.stats.countById("acknowledged")
    const receipt = this.acks.acknowledgeUpToId(id)
    if (this.acks.duplicates.mayRepeat(id)) this.reader.dropCopies()
    return receipt
  }

  flushAcks(): void {
    this.acks.flush()
  }

  acknowledgeUpTo(entry: MessageId.EntryId, received: DeliveredEntry): Receipt | undefined {
    if (this.isVoid(received)) return undefined
    const receipt = this.acks.addUpTo(entry, received.isDone ? allOf(received) : [], received.ackGuard)
    this.reader.onAcknowledged(received)
    if (received.epoch !== this.epoch) this.reader.dropCopies()
    return receipt
  }

  /** Settles a committed transaction's messages locally, without sending acknowledgements again. */
  onCommitted(acknowledge: () => void): void {
    this.acks.applyCommitted(acknowledge)
  }

  /** Called when a transaction has sent acknowledgements for these messages, and has then not committed. */
  onAborted(messages: ReadonlyArray<ReadonlyArray<MessageId.EntryId>>): void {
    // On Exclusive and Failover an abort makes the broker redeliver everything unacknowledged. Drop the queued messages too,
    // or they would arrive twice.
    if (this.settings.singleActive) return this.redeliverUnacknowledged()
    for (const entries of messages) this.redelivery.stopAckTimeout(entries)
    this.acks.duplicates.onAsked(messages.flat())
  }

  isCovered({ entries, epoch }: DeliveredEntry): boolean {
    const last = entries.length === 1 ? entries[0] : MessageId.lastOf(entries)
    if (this.acks.duplicates.isDone(last)) return true
    const { earlierMarks: marks } = this
    return marks !== undefined && epoch < marks.beforeEpoch &&
      (covers(marks.upTo, last) || EntrySet.has(marks.done, last))
  }

  isCoveredCumulatively({ entries, epoch }: DeliveredEntry): boolean {
    const last = MessageId.lastOf(entries)
    const { earlierMarks: marks } = this
    return covers(this.acks.duplicates.marks.upTo, last) ||
      (marks !== undefined && epoch < marks.beforeEpoch && covers(marks.upTo, last))
  }

  ackedOf(received: DeliveredEntry): Acked {
    const { batchSize, entries } = received
    return this.isVoid(received) ? newBatch(batchSize) : this.acks.duplicates.batchOf(entries[0], batchSize)
  }

  mayRepeat({ entries }: DeliveredEntry): boolean {
    return this.acks.duplicates.mayRepeat(entries[0])
  }

  // ---- redelivery
  // ----------------------------------------------------------------------------------------------

  negativeAcknowledge(received: DeliveredEntry): void {
    if (this.willBeRedelivered(received)) return
    received.streamed?.skip()
    // Nack a streamed message only when its last chunk has arrived. If redelivery is requested sooner, the broker of a Shared
    // subscription may never send the remaining chunks.
    if (received.streamed?.isComplete === false) return
    this.redelivery.stopAckTimeout(received.entries)
    if (!this.settings.durable) this.cursor.want(received.entries)
    if (received.chunk?.complete === false) {
      this.redelivery.scheduleIncomplete(allOf(received), received.redeliveryCount)
    } else this.redelivery.scheduleRedelivery(allOf(received), received.redeliveryCount)
  }

  private readonly declinedIds = new WeakSet<MessageId.MessageId>()

  declineId(id: MessageId.MessageId): void {
    this.declinedIds.add(id)
    this.negativeAcknowledgeId(id)
  }

  isDeclined(id: MessageId.MessageId): boolean {
    return this.declinedIds.has(id)
  }

  unfitForNack(id: MessageId.MessageId): string | undefined {
    return isHalfKnown(id) ? `${id} was deserialized: ${halfKnown}; nack the message itself` : undefined
  }

  /** Nacks a message of which only the id is known. Its redelivery count is unknown, so the delay is that of a first nack. */
  negativeAcknowledgeId(id: MessageId.MessageId): void {
    this.stats.countById("nacked")
    this.redelivery.stopAckTimeout(id.chunks ?? [id])
    if (!this.settings.durable) this.cursor.want(entriesOf(id))
    this.redelivery.scheduleRedelivery(entriesOf(id), 0)
  }

  /**
   * Requests redelivery of these entries, which must be all entries of each message. Exclusive and Failover redeliver
   * everything.
   */
  redeliver(entries: ReadonlyArray<MessageId.EntryId>): void {
    const { connection } = this
    // The broker takes an empty list as a request for all messages.
    if (entries.length === 0 || !this.settings.isPersistent) return
    const { durable, singleActive } = this.settings
    if (!durable) this.cursor.want(entries)
    // Without a connection, send nothing: the broker redelivers the entries after the next subscribe.
    if (connection === undefined) return
    // Resubscribe if the broker can't redeliver single entries: on Exclusive and Failover, or if they are before the position
    // at which a non-durable subscription was recreated.
    if (singleActive || (!durable && this.cursor.isBeforeStart(entries))) {
      return this.redeliverByResubscribing(undefined)
    }
    // Send the pending acknowledgements first, so that acknowledged messages are not redelivered too.
    this.flushAcks()
    this.acks.duplicates.onAsked(entries)
    this.subscription.redeliver(connection, entries)
  }

  /** Requests redelivery of all unacknowledged messages, queued ones included. */
  redeliverUnacknowledged(): void {
    const { connection } = this
    if (connection === undefined || !this.settings.isPersistent) return
    const { durable, isReader, singleActive } = this.settings
    if (singleActive) return durable || isReader ? this.redeliverByResubscribing(undefined) : this.goBack(connection)
    this.flushAcks()
    // Send the redelivery request before `beginEpoch` grants new permits. Otherwise messages sent for those permits would be
    // redelivered too.
    this.subscription.redeliverAll(connection)
    const held = this.reader.firstHeld
    const forgotten = this.beginEpoch()
    if (durable) return
    // Remember the dropped entries. If the connection is lost before they are redelivered, the broker forgets the non-durable
    // subscription, and the next subscribe must start at them.
    this.cursor.want(forgotten.flatMap(({ received }) => received.entries))
    if (held !== undefined) this.cursor.want([held])
    // The broker can't redeliver entries before the start of the last subscribe. Schedule them separately, which resubscribes
    // further back.
    const { wantedBeforeStart } = this.cursor
    if (wantedBeforeStart.length > 0) this.redelivery.scheduleRedelivery(wantedBeforeStart, 0)
  }

  /**
   * Drops the undelivered messages of a durable Exclusive or Failover subscription now, also without a connection, and gets
   * them again after a pause.
   */
  redeliverAfter(millis: number): void {
    this.pausedUntil = this.timers.now + millis
    if (this.connection === undefined) this.startOver()
    else this.redeliverByResubscribing(undefined)
  }

  /** Redelivers everything on a non-durable subscription, by resubscribing at the mark-delete position. */
  private goBack(connection: Connection): void {
    this.flushAcks()
    this.deps.runFork(Effect.matchEffect(this.subscription.last(connection), {
      onSuccess: ({ mark }) => Effect.sync(() => this.connection === connection && this.redeliverByResubscribing(mark)),
      onFailure: (error) =>
        Effect.logWarning(`${this.settings.topic}: could not request redelivery of the unacknowledged messages`, error)
    }))
  }

  /**
   * Redelivers everything by closing the consumer and subscribing again, as Exclusive and Failover need. With
   * REDELIVER_UNACKNOWLEDGED_MESSAGES the broker continues a read in flight, and so reorders or skips messages (seen on
   * 4.0.8; docs/broker-issues.md). It discards a read for a closed consumer.
   */
  private redeliverByResubscribing(mark: MessageId.EntryId | undefined, earlier?: MessageId.EntryId): void {
    const { connection } = this
    if (connection === undefined) return
    // Postpone the redelivery during a seek. A successful seek makes it unnecessary, and after a failed seek it is requested
    // again.
    if (this.subscription.isSeeking) {
      this.isRedeliveryDeferred = true
      return
    }
    this.flushAcks()
    // An inactive Failover consumer need not resubscribe, because the active consumer gets all messages.
    if (!this.subscription.isActive) return void this.beginEpoch()
    this.subscription.leave()
    this.startOver(earlier)
    // The reader goes back for the first chunks of a message. Drop the pending acknowledgements, because they may cover those
    // chunks.
    if (earlier !== undefined) this.acks.void()
    if (mark !== undefined) {
      this.cursor.goBack(mark)
      this.redelivery.forgetEpoch(true)
    }
    this.subscription.subscribeAfterLeave(connection)
  }

  readFrom(entry: MessageId.EntryId): void {
    this.redeliverByResubscribing(undefined, entry)
  }

  /** Resubscribes at the same position, to read all stored messages instead of the compacted ones. */
  stopReadingCompacted(): void {
    if (!this.subscription.readsCompacted) return
    this.subscription.readsCompacted = false
    this.redeliverByResubscribing(undefined)
  }

  // ---- epochs
  // --------------------------------------------------------------------------------------------------

  /**
   * Starts a new epoch, in which the broker redelivers everything unacknowledged. Drops and returns the undelivered
   * messages, and frees their permits.
   */
  private beginEpoch(): ReadonlyArray<Undecoded> {
    this.epoch++
    this.stats.unsettled = 0
    const forgotten = this.buffer.clear()
    // On a non-durable subscription a resubscribe doesn't bring back the messages that the application holds, so their ack
    // timeouts keep running.
    this.redelivery.forgetEpoch(this.settings.durable || this.buffer.hasMoved)
    this.acks.forgetEpoch(this.cursor.furthest)
    this.reader.forgetEpoch()
    return forgotten
  }

  /** Drops the undelivered messages before a resubscribe. Returns the entry at which a non-durable subscription must start. */
  private startOver(earlier?: MessageId.EntryId): MessageId.EntryId | undefined {
    const { firstHeld } = this.reader
    const held = earlier === undefined ? firstHeld : MessageId.firstOf([earlier, firstHeld ?? earlier])
    this.continuity.onReached(this.cursor.furthest)
    // Don't resume at queued messages that are already acknowledged. The application may have acknowledged them after a Stream
    // put them back. Nor at void ones, which would undo the seek.
    const forgotten = this.beginEpoch().filter((message) => !isFinal(stateOf(message)))
    return this.settings.durable ? undefined : this.cursor.resumeFrom(forgotten, held)
  }

  begin(): MessageId.EntryId | undefined {
    const from = this.startOver()
    const { marks } = this.acks.duplicates
    if (marks.upTo !== undefined) this.earlierMarks = { ...marks, beforeEpoch: this.epoch }
    this.acks.requeue()
    this.buffer.close()
    return from
  }

  onLocated(verdict: Verdict, from: MessageId.EntryId | undefined): boolean {
    if (verdict === "reset" || verdict === "maybeReset") this.onReset(verdict === "reset")
    if (verdict === "trimmed" || verdict === "maybeTrimmed") this.trims++
    if (verdict === "trimmed") this.trimmedUpTo = this.subscription.markAtStart
    if (verdict !== "otherTopic") {
      return this.skips?.onSubscribed(this.subscription.markAtStart, from) ?? true
    }
    this.onOtherTopic()
    return this.settings.durable
  }

  onDeleted(): void {
    this.deletions++
  }

  onClosed(broker: string): void {
    this.continuity.onClosed(broker)
    this.acks.duplicates.onClosed()
  }

  /**
   * Drops the undelivered messages, because the active consumer gets them too. Handling them here later would overwrite its
   * newer results. A non-persistent topic gives each message to one consumer only.
   */
  onPassive(): void {
    if (this.settings.isPersistent) this.startOver()
  }

  onAnswer(answer: Last): void {
    this.continuity.onReached(this.cursor.furthest)
    this.continuity.onAnswer(answer)
    this.skips?.onAnswer(answer)
  }

  /** Whether a gap in the entry ids is being checked, because the broker may have skipped messages there. */
  get hasGap(): boolean {
    return this.cursor.gap !== undefined
  }

  /** Forgets the acknowledgements and positions that would suppress redelivery after a subscription reset. */
  private onReset(isCertain: boolean): void {
    const { furthest } = this.cursor
    if (furthest !== undefined) {
      this.reset = { epoch: this.epoch, furthest: MessageId.further(this.reset?.furthest, furthest) }
    }
    this.earlierMarks = undefined
    if (furthest !== undefined || isCertain) this.acks.onReset(isCertain)
    if (isCertain) this.cursor.moveTo(undefined)
  }

  isBeforeReset({ epoch }: DeliveredEntry): boolean {
    return this.reset !== undefined && epoch < this.reset.epoch
  }

  onSubscribed(connection: Connection): void {
    this.wasSubscribed = true
    this.acks.duplicates.halfDoneAtClose.clear()
    if (this.resumeAt !== undefined) return this.resume(connection, this.resumeAt)
    if (this.cursor.settled.length > 0) this.acks.addEntries(this.cursor.settled)
    this.flushAcks()
    this.schemas.forgetVersions()
    this.awaitsPermitsOn = connection
    this.grantFirstPermits()
    this.silence.onSubscribed()
    this.afterSubscribe?.()
  }

  private grantFirstPermits(): void {
    const { connection } = this
    if (connection === undefined || connection !== this.awaitsPermitsOn) return
    if (this.timers.now < this.pausedUntil) return this.timers.setAt("firstPermits", this.pausedUntil)
    this.awaitsPermitsOn = undefined
    // The first permits normally assume messages of the maximum size, and so are few. Not on a non-persistent topic, where the
    // broker drops the messages for which it has no permit.
    this.buffer.open(this.settings.isPersistent ? connection.maxMessageSize : 1)
  }

  /**
   * Whether the entry needs no redelivery request, because a resubscribe already brings it again, or a seek has moved the
   * subscription since.
   */
  willBeRedelivered(received: DeliveredEntry): boolean {
    return received.epoch !== this.epoch && (this.settings.durable || this.isVoid(received))
  }

  /** Whether a seek or a cluster switch has happened since the entry was received. */
  isVoid({ epoch }: DeliveredEntry): boolean {
    return epoch < this.movedAt
  }

  /** Whether an entry up to this message awaits redelivery, and will arrive out of order. */
  wantsUpTo(last: MessageId.MessageId): boolean {
    return this.cursor.wantsUpTo(last)
  }

  /**
   * Advances a reader's mark-delete position. Compacted-away entries never arrive, so only a cumulative acknowledgement
   * moves past them. The reader loses nothing, because it resumes from its own cursor.
   */
  advanceMark(): void {
    this.flushAcks()
    const { furthest } = this.cursor
    if (furthest === undefined || !this.subscription.readsCompacted || this.subscription.isSeeking) return
    if (this.reader.isIdle && !this.cursor.wantsUpTo(MessageId.latest)) this.subscription.moveMark(furthest)
  }

  /** Whether nothing is left to deliver up to this message. */
  isPast(last: MessageId.MessageId, isQueueEmpty: boolean): boolean {
    const isIdle = isQueueEmpty && this.buffer.isEmpty && this.reader.isIdle
    return this.cursor.isPast(last, isIdle)
  }

  // ---- seeking -------------------------------------------------------------------------------------------------

  /** Sends SEEK. After a success, acknowledging or nacking a message that was received earlier does nothing. */
  seek(
    connection: Connection,
    to: TopicPosition.TopicPosition | TopicPosition.PublishTime
  ): Effect.Effect<void, PulsarError.PulsarError> {
    return Effect.suspend(() => {
      this.flushAcks()
      return this.subscription.seek(connection, to, () => this.onMoved(to))
    }).pipe(Effect.onExit((exit) =>
      Effect.sync(() => {
        this.flushAcks()
        if (this.isRedeliveryDeferred && Exit.isFailure(exit)) this.redeliverUnacknowledged()
        this.isRedeliveryDeferred = false
      })
    ))
  }

  private onMoved(to: TopicPosition.TopicPosition | TopicPosition.PublishTime): void {
    if (to !== this.resumeAt) this.resumeTime.moveTo(to, this.deps.clock.currentTimeMillisUnsafe())
    this.resumeAt = undefined
    this.acks.void()
    this.movedAt = this.epoch + 1
    this.ended = false
    this.buffer.move()
    this.forgetPosition(to)
    if (to._tag === "Time" && !this.settings.durable) this.cursor.moveToTime()
    else this.cursor.moveTo(to._tag === "Place" ? to : undefined)
  }

  private forgetPosition(start: TopicPosition.TopicPosition | TopicPosition.PublishTime | undefined): void {
    this.reset = undefined
    this.continuity.forget()
    this.reader.startAt(start)
  }

  // ---- another cluster -----------------------------------------------------------------------------------------

  /** Called when the client has switched clusters. The session is disconnected at this point. */
  onSwitch({ from, to }: ClusterSwitch): void {
    const { start } = this.settings
    // A session that has never subscribed keeps its start position, unless that is a message id of the old cluster.
    if (this.wasSubscribed || (start !== undefined && !TopicPosition.isEnd(start.after))) {
      this.forgetIds(from.key, to.key)
    }
  }

  /**
   * Called when the broker's address now leads to a different topic of the same name. The session continues as after a
   * cluster switch.
   */
  private onOtherTopic(): void {
    const { durable, isTableView, topic } = this.settings
    const { switches } = this.history
    this.forgetIds(`before change ${switches}`, `after change ${switches}`)
    if (!durable && !isTableView) this.resumeAt ??= TopicPosition.everything
    this.deps.runFork(Effect.logWarning(
      `${topic}: the broker lacks messages that this topic had, so the address may lead to another cluster now; ` +
        "going on as after a switch of clusters"
    ))
  }

  /** Forgets everything that names an entry of the old cluster. */
  private forgetIds(from: string, to: string): void {
    const { durable, isTableView, topic } = this.settings
    const time = durable || isTableView ? undefined : this.resumeTime.onSwitch()
    // A seek to a publish time skips compacted messages. So a session that reads the whole compacted topic starts again at its
    // beginning instead.
    this.resumeAt = this.subscription.readsCompacted && this.cursor.isFromEarliest ? undefined : time
    this.movedAt = this.epoch + 1
    this.history.onSwitch(from, to, this.movedAt)
    this.forgetPosition(undefined)
    this.ended = false
    this.subscription.onSwitch()
    this.cursor.moveTo(durable ? undefined : TopicPosition.everything)
    this.beginEpoch()
    this.redelivery.forgetEpoch(true)
    this.acks.void(
      Exit.fail(PulsarError.make("ack", new PulsarError.NotAllowedError({ message: ofAnotherCluster }), topic))
    )
  }

  /** Seeks to the session's position on the new cluster. After a failure the supervisor resubscribes. */
  private resume(connection: Connection, at: TopicPosition.TopicPosition | TopicPosition.PublishTime): void {
    this.timers.runUntilStopped(Effect.catch(this.seek(connection, at), (error) =>
      Effect.sync(() => {
        if (this.connection !== connection) return
        this.subscription.sessionState.leave()
        this.subscription.sessionState.lose({ error })
      })))
  }

  // ---- closing
  // -------------------------------------------------------------------------------------------------

  /**
   * Sends the pending acknowledgements, and closes the consumer on the broker. Unacknowledged messages stay
   * unacknowledged.
   */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    this.flushAcks()
    // While connected, wait for the pending ack receipts, so that their callers get them.
    const receipts = this.connection === undefined ? [] : this.acks.awaited
    return Effect.forEach(receipts, (receipt) => Effect.ignore(receipt.await), { discard: true })
  }).pipe(
    Effect.andThen(Effect.suspend(() => {
      this.flushAcks()
      return this.stop()
    }))
  )

  /** Fails the session for good, and passes the error to the consumer's Streams and `receive` calls. */
  fail(error: PulsarError.PulsarError): void {
    this.flushAcks()
    this.subscription.sessionState.fail(error)
    this.deps.queue.fail(error)
  }

  /** Stops all timers and requests at once. The returned effect closes the consumer on the broker. */
  private stop(): Effect.Effect<void> {
    this.timers.stop()
    this.schemas.stopWaiting()
    this.acks.stop()
    this.reader.stop()
    const reason = new PulsarError.AlreadyClosedError({ message: "the consumer is closed" })
    return this.subscription.sessionState.close(PulsarError.make("session", reason, this.settings.topic))
  }

  /**
   * Deletes the subscription on the broker, and stops the session. Uninterruptible, so that the outcome is always
   * known.
   */
  readonly unsubscribe = (force: boolean): Effect.Effect<void, PulsarError.PulsarError> =>
    Effect.uninterruptible(Effect.suspend(() => {
      this.flushAcks()
      return Effect.map(this.subscription.unsubscribe(force), () => void this.stop())
    }))
}
