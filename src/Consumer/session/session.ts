/**
 * One consumer on one topic or partition: what becomes of the messages that it receives.
 *
 * A plain class with mutable fields, driven by calls. Each fresh start with the broker (subscribe, redeliver-all) is an
 * epoch: messages and assemblies of an older one are forgotten, because the broker delivers all that is unacknowledged
 * again. A seek makes them void.
 *
 * Its parts have their own state: the consumer at the broker (`subscription.ts`), entries until they are messages
 * (`entryReader.ts`), messages until they are taken (`sessionBuffer.ts`), what is acknowledged (`acknowledgements.ts`),
 * and when something is asked for again (`redelivery.ts`). None of them knows when to begin anew; that is decided here.
 */
import type * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as ChunkAssembler from "../../Chunking/chunkAssembler.ts"
import type { ClusterSwitch } from "../../Client/activeCluster.ts"
import type { Connection } from "../../Client/connection.ts"
import type { Lookup } from "../../Client/lookup.ts"
import type { SilenceCause } from "../../ConnectionState.ts"
import * as MessageId from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { CompressionError } from "../../Protocol/compression.ts"
import { type MessageMetadata, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Emit } from "../../Telemetry.ts"
import type { Letters } from "../deadLetter/writer.ts"
import * as TopicPosition from "../position.ts"
import type { Settings } from "../settings.ts"
import { type Acked, covers, type Marks, newBatch } from "./ackedDuplicates.ts"
import { Acknowledgements, halfKnown, isHalfKnown } from "./acknowledgements.ts"
import { ClusterHistory, ofAnotherCluster } from "./clusterHistory.ts"
import { Continuity, type Last, type Verdict } from "./continuity.ts"
import { Cursor } from "./cursor.ts"
import { allOf, type DeliveredEntry, entriesOf, type EntryMessage, type Receipt, stateOf } from "./deliveredEntry.ts"
import { EntryReader, type ReadingSession } from "./entryReader.ts"
import type { MessageQueue, Undecoded } from "./messageQueue.ts"
import { State } from "./messageState.ts"
import { Redelivery } from "./redelivery.ts"
import { ResumeTime } from "./resumeTime.ts"
import { SessionBuffer } from "./sessionBuffer.ts"
import { SilenceWatch } from "./silence.ts"
import { SkipWatch } from "./skipWatch.ts"
import { ReceiveStats } from "./stats.ts"
import { type Receiver, Subscription } from "./subscription.ts"
import { errorAtEnd, isTerminated } from "./termination.ts"
import { type RunFork, type Timer, Timers } from "./timers.ts"
import { type SchemaSettings, WriterSchemas } from "./writerSchemas.ts"

interface Deps {
  readonly clock: Clock.Clock
  readonly lookup: Lookup
  readonly assembler: ChunkAssembler.ChunkAssembler<MessageMetadata>
  readonly runFork: RunFork
  readonly queue: MessageQueue
  readonly schemas: SchemaSettings
  readonly letters: Letters | undefined
  readonly emit: Emit | undefined
  readonly nextConsumerId: () => number
  readonly onSilence: (cause: SilenceCause) => void
  /** The broker delivers to this session, or no longer. */
  readonly onActive?: ((isActive: boolean) => void) | undefined
  /** The topic has ended here. */
  readonly onEnded: () => void
  /** Something arrived, whatever became of it. */
  readonly onRead?: (() => void) | undefined
}

export class ConsumerSession implements Receiver, ReadingSession {
  readonly settings: Settings
  /** The consumer at the broker. */
  readonly subscription: Subscription
  /** The messages that wait for the application, and the permits for more. */
  readonly buffer: SessionBuffer
  readonly reader: EntryReader
  readonly schemas: WriterSchemas
  /** The topic was terminated and everything on it has been acknowledged. */
  ended = false
  /** Why the end of the terminated topic is a failure. */
  endError: PulsarError.PulsarError | undefined
  epoch = 0
  readonly stats = new ReceiveStats()
  readonly history = new ClusterHistory()
  /** How often the broker no longer stored the entries at which a non-durable session wanted to go on. */
  trims = 0
  /** Called when the session has subscribed and is at its position. */
  afterSubscribe: (() => void) | undefined
  private readonly resumeTime = new ResumeTime()
  /** After a switch of clusters: the position to seek to before anything is asked for. */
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
  /** Messages of an epoch before this one can't be acknowledged any more: the subscription was moved. */
  private movedAt = 0
  /** Somebody else may have moved the subscription back before this epoch, when entries up to `furthest` had come. */
  private reset: { readonly epoch: number; readonly furthest: MessageId.EntryId } | undefined
  /** The last cumulative acknowledgement of an earlier subscribe. It holds only for what was received until then. */
  private earlierMarks: (Marks & { readonly beforeEpoch: number }) | undefined
  /** While a SEEK had no answer everything was to be asked for again. */
  private isAskedInSeek = false

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    const { assembler, clock, lookup, runFork } = deps
    this.timers = new Timers(clock, runFork, this)
    const isFromLatest = settings.subscribe.initialPosition !== pulsar.proto.CommandSubscribe.InitialPosition.Earliest
    const start = settings.start ?? TopicPosition.ofMessage(isFromLatest ? MessageId.latest : MessageId.earliest, false)
    // A broker sends the compacted messages before its first stored ledger only if the subscribe names the earliest id.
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
    this.schemas = new WriterSchemas(settings.topic, deps.schemas, this.subscription.life, runFork)
    // Each part knows those that are made before it, and the session by an interface.
    const { continuity, cursor, stats, subscription, timers } = this
    const parts = { ...deps, session: this, continuity, cursor, stats, subscription, timers }
    const holdMillis = assembler.options.config.expireIncompleteAfter
    const buffer = this.buffer = new SessionBuffer(settings, parts)
    const redelivery = this.redelivery = new Redelivery(settings, { ...parts, topic: settings.topic, holdMillis })
    const acks = this.acks = new Acknowledgements(settings, { ...parts, redelivery })
    const silence = this.silence = new SilenceWatch(settings, { ...parts, buffer })
    const skips = this.skips = settings.isReader && settings.isPersistent
      ? new SkipWatch({ ...parts, topic: settings.topic, buffer, goBack: () => this.askAnew(undefined) })
      : undefined
    this.reader = new EntryReader(settings, { ...parts, acks, buffer, redelivery, silence, skips })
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
        return this.reader.lookForStall()
      case "delay":
        return this.buffer.releaseDue(now)
      case "silence":
        return this.silence.look()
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
    // After a lost connection the broker announces the end again.
    this.timers.runUntilStopped(Effect.ignore(end))
  }

  /** Whether the topic is terminated, and its backlog is no more than the entries that the application has. */
  isReadToEnd(lent: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { connection, epoch, subscription } = this
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = Effect.flatMap(subscription.last(connection), ({ last }) =>
        lent === "uncounted"
          ? Effect.succeed(this.isPast(last, true))
          : Effect.map(subscription.view(connection), ({ backlog }) => backlog <= lent))
      // Asked twice: a last message may have come just before the topic was terminated.
      if (!(yield* hasAll) || !(yield* isTerminated(connection, this.deps.nextConsumerId(), this.settings))) {
        return false
      }
      this.endError = yield* errorAtEnd(connection, this.settings.topic)
      return (yield* hasAll) && epoch === this.epoch && !this.redelivery.hasNacks
    }).pipe(Effect.orElseSucceed(() => false))
  }

  // ---- what the application has --------------------------------------------------------------------------------

  onTaken(message: EntryMessage): void {
    const { heldBytes, permits, received } = message
    // A message that was put back has returned them before, and the application may have frozen it.
    if (permits > 0) message.permits = 0
    if (heldBytes > 0) message.heldBytes = 0
    // Also one that waited again over a reconnect.
    if (!this.settings.durable && !this.isVoid(received)) {
      this.cursor.onTaken(message.messageId)
      this.resumeTime.onTaken(received)
    }
    // The permits of an earlier epoch are void.
    if (received.epoch !== this.epoch) return
    this.history.onTaken(received.entries[0].ledgerId)
    received.ackGuard?.passed(allOf(received))
    this.buffer.permits.giveBack(permits, heldBytes)
  }

  onPutBack({ messageId, received }: EntryMessage): void {
    // An incomplete message is out of order, so its id is no position to go back to.
    if (this.settings.isReader && received.chunk?.complete === false) this.cursor.want(received.entries)
    else if (!this.settings.durable) this.cursor.onPutBack(messageId)
  }

  onStreamEnded(message: EntryMessage, wasAlone: boolean): boolean {
    if (!this.settings.isPersistent || !this.redelivery.onStreamEnded(message)) return false
    if (wasAlone) this.redeliver(this.redelivery.timeOut([message.received]))
    return !wasAlone
  }

  startAckTimeout(received: DeliveredEntry): void {
    // A non-persistent topic redelivers nothing. The time of a streamed message begins with its last chunk.
    if (!this.settings.isPersistent || this.comesAgain(received) || received.flow?.isComplete === false) return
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
    const { entries, flow } = received
    flow?.skip()
    // All of it or nothing: it is acknowledged when its last chunk is here.
    if (flow?.isComplete === false) return undefined
    this.acks.stopWanting(entries)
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
    // Until the message is handed over again, its id is one from before the reset.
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

  /** A transaction has committed. `acknowledge` settles its messages here, and the broker isn't told again. */
  onCommitted(acknowledge: () => void): void {
    this.acks.withoutTelling(acknowledge)
  }

  /** A transaction has written acknowledgements for these messages, and has not committed. */
  onAborted(messages: ReadonlyArray<ReadonlyArray<MessageId.EntryId>>): void {
    // Where one consumer gets everything the broker has gone back, and the queue would fill with copies.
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

  // ---- wanted again --------------------------------------------------------------------------------------------

  negativeAcknowledge(received: DeliveredEntry): void {
    if (this.comesAgain(received)) return
    received.flow?.skip()
    // Asked for before its last chunk has come, the broker of a Shared subscription may never send the rest again.
    if (received.flow?.isComplete === false) return
    this.redelivery.stopAckTimeout(received.entries)
    if (!this.settings.durable) this.cursor.want(received.entries)
    if (received.chunk?.complete === false) {
      this.redelivery.askIncompleteLater(allOf(received), received.redeliveryCount)
    } else this.redelivery.askLater(allOf(received), received.redeliveryCount)
  }

  unfitForNack(id: MessageId.MessageId): string | undefined {
    return isHalfKnown(id) ? `${id} came from bytes: ${halfKnown}; ask again with the message itself` : undefined
  }

  /** Asks again by an id alone; how often it was delivered is not known. */
  negativeAcknowledgeId(id: MessageId.MessageId): void {
    this.stats.countById("nacked")
    this.redelivery.stopAckTimeout(id.chunks ?? [id])
    if (!this.settings.durable) this.cursor.want(entriesOf(id))
    this.redelivery.askLater(entriesOf(id), 0)
  }

  /** Asks for these entries again, all of each message. On an exclusive subscription everything comes. */
  redeliver(entries: ReadonlyArray<MessageId.EntryId>): void {
    const { connection } = this
    // An empty list would mean all.
    if (entries.length === 0 || !this.settings.isPersistent) return
    const { durable, singleActive } = this.settings
    if (!durable) this.cursor.want(entries)
    // They come with the next one.
    if (connection === undefined) return
    // A subscription that isn't durable is a new one after a reconnect, and never had what was received before.
    if (singleActive || (!durable && this.cursor.isBehind(entries))) return this.askAnew(undefined)
    // What is acknowledged must not come again with the rest.
    this.flushAcks()
    this.acks.duplicates.onAsked(entries)
    this.subscription.redeliver(connection, entries)
  }

  /** Asks for everything again that isn't acknowledged, what is queued here included. */
  redeliverUnacknowledged(): void {
    const { connection } = this
    if (connection === undefined || !this.settings.isPersistent) return
    const { durable, isReader, singleActive } = this.settings
    if (singleActive) return durable || isReader ? this.askAnew(undefined) : this.goBack(connection)
    this.flushAcks()
    // Before permits go back: what the broker sends for those would be asked for again, too.
    this.subscription.redeliverAll(connection)
    const held = this.reader.firstHeld
    const forgotten = this.beginEpoch()
    if (durable) return
    // Nobody else knows of these, should the connection be lost before they come.
    this.cursor.want(forgotten.flatMap(({ received }) => received.entries))
    if (held !== undefined) this.cursor.want([held])
    // Nor does the broker have what was wanted from in front of where it began.
    const { wantedBehind } = this.cursor
    if (wantedBehind.length > 0) this.redelivery.askLater(wantedBehind, 0)
  }

  /** Asks for everything without a cursor to go back to: from where the broker says that all is acknowledged. */
  private goBack(connection: Connection): void {
    this.flushAcks()
    this.deps.runFork(Effect.matchEffect(this.subscription.last(connection), {
      onSuccess: ({ mark }) => Effect.sync(() => this.connection === connection && this.askAnew(mark)),
      onFailure: (error) =>
        Effect.logWarning(`${this.settings.topic}: what isn't acknowledged could not be asked for again`, error)
    }))
  }

  /**
   * Where one consumer gets everything, leaving and subscribing again is how to ask for it again. There is a command for
   * it; but a broker that reads for the consumer at that moment goes on with that read beside the new one, and sends what
   * lies behind before what was asked for, or leaves it out (seen on 4.0.8; docs/redelivery.md). What it reads for a
   * consumer that has left it throws away.
   */
  private askAnew(mark: MessageId.EntryId | undefined, earlier?: MessageId.EntryId): void {
    const { connection } = this
    if (connection === undefined) return
    // If it moves the subscription all comes anew by itself, and if it doesn't it can be asked for then.
    if (this.subscription.isSeeking) {
      this.isAskedInSeek = true
      return
    }
    this.flushAcks()
    // Another consumer has it all: it isn't for this one to ask.
    if (!this.subscription.isActive) return void this.beginEpoch()
    this.subscription.leave()
    this.startOver(earlier)
    // The chunks that were dropped on the way are wanted now.
    if (earlier !== undefined) this.acks.void()
    if (mark !== undefined) {
      this.cursor.goBack(mark)
      this.redelivery.forgetEpoch(true)
    }
    this.subscription.comeBack(connection)
  }

  readFrom(entry: MessageId.EntryId): void {
    this.askAnew(undefined, entry)
  }

  /** Goes on at the same position, and with every stored message instead of the compacted ones. */
  stopReadingCompacted(): void {
    if (!this.subscription.readsCompacted) return
    this.subscription.readsCompacted = false
    this.askAnew(undefined)
  }

  // ---- fresh starts --------------------------------------------------------------------------------------------

  /** Forgets what was received and not handed over, and gives it; it comes again. Its permits are given back. */
  private beginEpoch(): ReadonlyArray<Undecoded> {
    this.epoch++
    this.stats.unsettled = 0
    const forgotten = this.buffer.clear()
    // Without a cursor on the broker what was handed over doesn't come again by itself.
    this.redelivery.forgetEpoch(this.settings.durable || this.buffer.hasMoved)
    this.acks.forgetEpoch(this.cursor.furthest)
    this.reader.forgetEpoch()
    return forgotten
  }

  /** The same for a new consumer at the broker. Returns where that has to begin, if the broker doesn't know. */
  private startOver(earlier?: MessageId.EntryId): MessageId.EntryId | undefined {
    const { firstHeld } = this.reader
    const held = earlier === undefined ? firstHeld : MessageId.firstOf([earlier, firstHeld ?? earlier])
    this.continuity.onReached(this.cursor.furthest)
    // A Stream may have put back messages that were acknowledged afterwards.
    const forgotten = this.beginEpoch().filter((message) => stateOf(message) !== State.acknowledged)
    return this.settings.durable ? undefined : this.cursor.again(forgotten, held)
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
    if (verdict === "trimmed") this.trims++
    if (verdict !== "otherTopic") {
      return this.skips?.onSubscribed(this.subscription.markAtStart, from) ?? true
    }
    this.onOtherTopic()
    return this.settings.durable
  }

  onClosed(broker: string): void {
    this.continuity.onClosed(broker)
    this.acks.duplicates.onClosed()
  }

  onAnswer(answer: Last): void {
    this.continuity.onAnswer(answer)
    this.skips?.onAnswer(answer)
  }

  /** Whether entries are missing that the broker may have skipped. */
  get hasGap(): boolean {
    return this.cursor.gap !== undefined
  }

  /** Nothing that the session remembers may keep a message from coming again. */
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
    const { maxMessageSize } = connection
    this.wasSubscribed = true
    this.acks.duplicates.halfDoneAtClose.clear()
    if (this.resumeAt !== undefined) return this.resume(connection, this.resumeAt)
    if (this.cursor.settled.length > 0) this.acks.addEntries(this.cursor.settled)
    this.flushAcks()
    // A non-persistent topic drops the messages that find no permit, so its window can't begin small.
    this.schemas.forgetVersions()
    this.buffer.open(this.settings.isPersistent ? maxMessageSize : 1)
    this.silence.onSubscribed()
    this.afterSubscribe?.()
  }

  /** Whether it comes again without having been asked for. Nobody keeps what a seek made void. */
  comesAgain(received: DeliveredEntry): boolean {
    return received.epoch !== this.epoch && (this.settings.durable || this.isVoid(received))
  }

  /** Whether a seek has moved the subscription since it was received. */
  isVoid({ epoch }: DeliveredEntry): boolean {
    return epoch < this.movedAt
  }

  /** Whether something up to this message was asked for again, and comes out of order. */
  wantsUpTo(last: MessageId.MessageId): boolean {
    return this.cursor.wantsUpTo(last)
  }

  /**
   * Brings a reader's mark at the broker up to date. Entries that compaction removed never come, so only a cumulative
   * acknowledgement moves the mark past them. The reader loses nothing by it, because it goes on from its own cursor.
   */
  advanceMark(): void {
    this.flushAcks()
    const { furthest } = this.cursor
    if (furthest === undefined || !this.subscription.readsCompacted || this.subscription.isSeeking) return
    if (this.reader.isIdle && !this.cursor.wantsUpTo(MessageId.latest)) this.subscription.moveMark(furthest)
  }

  /** Whether nothing is left up to this message. */
  isPast(last: MessageId.MessageId, isQueueEmpty: boolean): boolean {
    const isIdle = isQueueEmpty && this.buffer.isEmpty && this.reader.isIdle
    return this.cursor.isPast(last, isIdle)
  }

  // ---- seeking -------------------------------------------------------------------------------------------------

  /** Tells the broker to go somewhere else on the topic. What was received before is void once it has. */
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
        if (this.isAskedInSeek && Exit.isFailure(exit)) this.redeliverUnacknowledged()
        this.isAskedInSeek = false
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

  /** The client has gone to another cluster. The session has no connection now. */
  onSwitch({ from, to }: ClusterSwitch): void {
    const { start } = this.settings
    // A session that is still being made begins as its options say, unless they name a message of the old cluster.
    if (this.wasSubscribed || (start !== undefined && !TopicPosition.isEnd(start.after))) {
      this.forgetIds(from.key, to.key)
    }
  }

  /** The same address has led to another topic of this name. */
  private onOtherTopic(): void {
    const { durable, topic } = this.settings
    const { switches } = this.history
    this.forgetIds(`before change ${switches}`, `after change ${switches}`)
    if (!durable) this.resumeAt ??= TopicPosition.everything
    this.deps.runFork(Effect.logWarning(
      `${topic}: the broker lacks messages that this topic had, so the address may lead to another cluster now; ` +
        "going on as after a switch of clusters"
    ))
  }

  /** Forgets everything that names an entry of the old cluster. */
  private forgetIds(from: string, to: string): void {
    const { durable, topic } = this.settings
    this.resumeAt = durable ? undefined : this.resumeTime.onSwitch()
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

  /** Whether the session has yet to find its position on a new cluster. */
  get isResuming(): boolean {
    return this.resumeAt !== undefined
  }

  /** Seeks to the session's place on the new cluster. After a failure the supervisor subscribes again. */
  private resume(connection: Connection, at: TopicPosition.TopicPosition | TopicPosition.PublishTime): void {
    this.timers.runUntilStopped(Effect.catch(this.seek(connection, at), (error) =>
      Effect.sync(() => {
        if (this.connection !== connection) return
        this.subscription.life.leave()
        this.subscription.life.lose({ error })
      })))
  }

  // ---- the end -------------------------------------------------------------------------------------------------

  /** Sends what is acknowledged, and leaves the broker. Nothing that wasn't acknowledged is. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    this.flushAcks()
    // Callers that wait for receipts get them, if the broker is there to give them.
    const receipts = this.connection === undefined ? [] : this.acks.awaited
    return Effect.forEach(receipts, (receipt) => Effect.ignore(Deferred.await(receipt)), { discard: true })
  }).pipe(
    Effect.andThen(Effect.suspend(() => {
      this.flushAcks()
      return this.stop()
    }))
  )

  /** It can't go on, or can't be had again. */
  fail(error: PulsarError.PulsarError): void {
    this.flushAcks()
    this.subscription.life.fail(error)
    this.deps.queue.fail(error)
  }

  /** Says and hears nothing more. What is returned leaves the broker. */
  private stop(): Effect.Effect<void> {
    this.timers.stop()
    this.schemas.stopWaiting()
    this.acks.stop()
    this.reader.stop()
    const reason = new PulsarError.AlreadyClosedError({ message: "the consumer is closed" })
    return this.subscription.life.close(PulsarError.make("session", reason, this.settings.topic))
  }

  /** Removes the subscription from the broker; the session is over then. Not to be interrupted before it is known. */
  readonly unsubscribe = (force: boolean): Effect.Effect<void, PulsarError.PulsarError> =>
    Effect.uninterruptible(Effect.suspend(() => {
      this.flushAcks()
      return Effect.map(this.subscription.unsubscribe(force), () => void this.stop())
    }))
}
