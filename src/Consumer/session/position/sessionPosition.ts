/**
 * Where a session is on its topic, and what that means for the messages that it has received. It sends nothing.
 *
 * Each subscribe, seek or redeliver-all request starts a new *epoch*, and each message knows the epoch in which it arrived. Only this
 * folder compares epochs. Other code asks for a message's `Standing`, or whether an epoch that it has noted `isCurrent`.
 */
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import * as MessageId from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { type MessageMetadata, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import type { DeliveredEntry, EntryMessage } from "../../messages/deliveredEntry.ts"
import type { Standing } from "../../messages/standing.ts"
import * as TopicPosition from "../../position.ts"
import type { Settings } from "../../settings.ts"
import { ClusterHistory } from "./clusterHistory.ts"
import { Continuity } from "./continuity.ts"
import { Cursor } from "./cursor.ts"
import type { LocalAcks } from "./localAcks.ts"
import { LostCursor } from "./lostCursor.ts"
import type { ReaderHooks } from "./readerHooks.ts"
import { ResumeTime } from "./resumeTime.ts"
import { SeekHistory } from "./seekHistory.ts"
import { StaleRead } from "./staleRead.ts"
import type { TimeFilter } from "./timeFilter.ts"

export class SessionPosition {
  /** Only `epochs.ts` raises it. */
  epoch = 0
  /** Counts the seeks and the switches of clusters. Work that has noted another count was for an earlier position. */
  moves = 0
  /** After a cluster switch: the position to seek to before any permit is granted. */
  resumeAt: TopicPosition.TopicPosition | TopicPosition.PublishTime | undefined
  /** The position that the application has given by an id, until the broker shows whether the topic reaches that far. */
  unchecked: TopicPosition.TopicPosition | undefined
  /** Present after a seek to a time for which the session has gone further back. */
  timeFilter: TimeFilter | undefined
  /** Absent for a consumer. */
  readonly reader: ReaderHooks | undefined
  readonly cursor: Cursor
  readonly continuity: Continuity
  readonly lostCursor: LostCursor
  readonly history = new ClusterHistory()
  readonly seeks = new SeekHistory()
  readonly staleRead = new StaleRead()
  private readonly settings: Settings
  private readonly isClosed: () => boolean
  /** The first epoch after the last seek or switch of clusters. */
  private movedAt = 0
  /**
   * The last epoch whose messages the broker has taken away, by a takeover or a disconnect. A redelivery that the consumer has
   * requested doesn't count. It can recur forever, so a handler's retries would never run out if it ended them.
   */
  private lostEpoch = -1
  /** Whether the subscription is deleted. That loses the received messages, also on a non-durable subscription. */
  private isUnsubscribed = false
  private readonly resumeTime = new ResumeTime()
  /**
   * Set when someone else may have reset the subscription. It holds the first epoch after the reset, and the furthest
   * entry that had arrived before it.
   */
  private reset: { readonly epoch: number; readonly furthest: MessageId.EntryId } | undefined

  constructor(settings: Settings, now: number, reader: ReaderHooks | undefined, isClosed: () => boolean) {
    this.settings = settings
    this.isClosed = isClosed
    this.reader = reader
    const { positionKind: kind, singleActive, subscribe } = settings
    const isFromLatest = subscribe.initialPosition !== pulsar.proto.CommandSubscribe.InitialPosition.Earliest
    const start = settings.start ?? TopicPosition.ofMessage(isFromLatest ? MessageId.latest : MessageId.earliest, false)
    // A broker sends compacted messages that are older than its first stored ledger only if SUBSCRIBE has the earliest id as
    // its start.
    const namesStart = kind === "nonDurable" && subscribe.readCompacted === true && !isFromLatest
    this.cursor = reader?.cursor ?? new Cursor(kind, !singleActive)
    this.cursor.moveTo(namesStart ? start : settings.start)
    this.unchecked = TopicPosition.ifAtId(settings.start)
    this.continuity = new Continuity({
      durable: !this.cursor.isLocal,
      isReader: reader !== undefined,
      lastIdLags: settings.lastIdLags === true
    })
    this.lostCursor = new LostCursor(settings, reader)
    this.resumeTime.moveTo(start, now)
  }

  get readsCompacted(): boolean {
    return this.reader?.readsCompacted ?? this.settings.subscribe.readCompacted === true
  }

  /**
   * Whether the position runs ahead of the acknowledgements, as a non-durable consumer's does. The application may then
   * still hold and nack a message that lies before it.
   */
  get passesUnsettled(): boolean {
    return this.cursor.isLocal && this.reader === undefined
  }

  /** Only a non-durable consumer has them. */
  get localAcks(): LocalAcks | undefined {
    return this.passesUnsettled && this.settings.isPersistent ? this.cursor.acks : undefined
  }

  /**
   * Whether the session must adopt the mark-delete position that the broker reports. Not when it reads the compacted topic
   * from the start, because compacted messages may be older than that position.
   */
  get needsPin(): boolean {
    const { isFromEarliest, isLocal, isPinned } = this.cursor
    return isLocal && !isPinned && !(this.readsCompacted && isFromEarliest)
  }

  /** Whether the session finds its position on another cluster or topic by the publish time. */
  private get resumesByTime(): boolean {
    return this.cursor.isLocal && this.reader?.seeksItself !== true
  }

  // ---- what has become of the received messages ----------------------------------------------------------------

  /** The standing of the messages that arrived in this epoch. */
  standingOf(epoch: number): Standing {
    if (epoch < this.movedAt) return "void"
    const isTakenAway = this.isTakenAway(epoch)
    if (epoch === this.epoch) return isTakenAway ? "cutOff" : "ours"
    // A non-durable subscription resumes after the messages that have left the receiver queue.
    if (this.cursor.isLocal && !this.isUnsubscribed) return isTakenAway ? "takenOver" : "ours"
    if (isTakenAway) return "lost"
    // A non-persistent topic repeats nothing, so a message that waits for its next attempt must stay.
    return this.settings.isPersistent ? "repeated" : "ours"
  }

  private isTakenAway(epoch: number): boolean {
    const { isPersistent, positionKind } = this.settings
    if (this.isUnsubscribed || (positionKind === "durable" && this.isClosed())) return true
    return isPersistent && epoch <= this.lostEpoch
  }

  /** Whether the broker may have taken away the messages of the current epoch. */
  get isCutOff(): boolean {
    return this.isTakenAway(this.epoch)
  }

  isCurrent(epoch: number | undefined): boolean {
    return epoch === this.epoch
  }

  /** Whether a message arrived before an epoch that the caller has noted. */
  arrivedBefore({ epoch }: DeliveredEntry, noted: number): boolean {
    return epoch < noted
  }

  /** Whether a seek or a switch of clusters has succeeded, and no epoch has begun since. */
  get isMoving(): boolean {
    return this.epoch < this.movedAt
  }

  /** Whether the current epoch has begun with the session's start, a seek or a switch of clusters. */
  get isFirstAfterMove(): boolean {
    return this.epoch === this.movedAt
  }

  /** Whether someone else, such as an operator, may have reset the subscription since the entry arrived. */
  isBeforeReset({ epoch }: DeliveredEntry): boolean {
    return this.reset !== undefined && epoch < this.reset.epoch
  }

  /** A non-durable subscription loses nothing, because it resumes after the messages that the application holds. */
  onDisconnected(): void {
    if (!this.cursor.isLocal) this.lostEpoch = this.epoch
  }

  onTakenOver(): void {
    this.lostEpoch = this.epoch
  }

  onUnsubscribed(): void {
    this.isUnsubscribed = true
  }

  // ---- the position --------------------------------------------------------------------------------------------

  /** Whether this entry had arrived when the subscription may have been reset. */
  arrivedBeforeReset(entry: MessageId.EntryId): boolean {
    return this.reset !== undefined && MessageId.compareEntries(entry, this.reset.furthest) <= 0
  }

  /** Gives up an id beyond the topic's end, which would hide the new messages up to it. The session begins after `mark` instead. */
  onBeyondEnd(mark: MessageId.EntryId): void {
    this.cursor.pin(mark)
    this.reader?.onMoved(TopicPosition.afterEntry(mark))
  }

  onArrived(entry: MessageId.EntryId): void {
    if (this.unchecked !== undefined) {
      // The broker has not said where the topic ends. For an id beyond that, it begins earlier than it was asked to.
      if (isBefore(entry, this.unchecked.from)) this.onBeyondEnd(MessageId.before(entry))
      this.unchecked = undefined
    }
    this.reader?.onArrived(entry)
    this.localAcks?.onArrived(entry)
    this.cursor.onArrived(entry)
  }

  onEntry(metadata: MessageMetadata): void {
    if (this.cursor.isLocal) this.resumeTime.onEntry(metadata)
    this.reader?.onEntry(metadata)
  }

  onTaken(message: EntryMessage): void {
    const { received } = message
    // Advance the cursor even for a message from before a reconnect: it may have been put back and delivered only now.
    if (this.cursor.isLocal && received.standing !== "void") {
      this.cursor.onTaken(message.messageId)
      this.localAcks?.onTaken(received.entries)
      this.resumeTime.onTaken(received)
    }
    if (received.epoch === this.epoch) this.history.onTaken(received.entries[0].ledgerId)
  }

  onPutBack({ messageId, received }: EntryMessage): void {
    this.cursor.onPutBack(messageId, received.chunk?.complete === false)
  }

  /** Learns from a GET_LAST_MESSAGE_ID answer that came while the consumer was subscribed. */
  onAnswer(answer: Last): void {
    this.continuity.onReached(this.cursor.furthest)
    this.continuity.onAnswer(answer)
    if (answer.mark !== undefined) this.seeks.doubtUpTo(answer.mark)
    this.reader?.onAnswer(answer)
  }

  /** Notes a possible reset of the subscription. A certain one also ends the last seek. Returns whether it can affect acknowledgements. */
  onReset(isCertain: boolean): boolean {
    const { furthest } = this.cursor
    if (furthest !== undefined) {
      this.reset = { epoch: this.epoch, furthest: MessageId.further(this.reset?.furthest, furthest) }
    }
    if (isCertain) this.cursor.moveTo(undefined)
    return isCertain || furthest !== undefined
  }

  onSeek(to: TopicPosition.TopicPosition | TopicPosition.PublishTime, now: number): void {
    if (to !== this.resumeAt) this.resumeTime.moveTo(to, now)
    this.resumeAt = undefined
    this.forget(to)
    if (to._tag === "Time") this.cursor.moveToTime()
    else this.cursor.moveTo(to)
  }

  /** Forgets the ids of the old cluster or topic. On another topic the session must seek, if only to its beginning. */
  onSwitch(from: string, to: string, isOtherTopic: boolean): void {
    const time = this.resumesByTime ? this.resumeTime.onSwitch() : undefined
    // A seek to a publish time skips compacted messages. So a session that reads the whole compacted topic starts again at its
    // beginning instead.
    this.resumeAt = this.readsCompacted && this.cursor.isFromEarliest ? undefined : time
    if (isOtherTopic && this.resumesByTime) this.resumeAt ??= TopicPosition.everything
    this.forget(undefined)
    this.history.onSwitch(from, to, this.movedAt)
    this.cursor.moveTo(this.cursor.isLocal ? TopicPosition.everything : undefined)
  }

  private forget(to: TopicPosition.TopicPosition | TopicPosition.PublishTime | undefined): void {
    this.movedAt = this.epoch + 1
    this.moves++
    this.reset = this.timeFilter = undefined
    this.unchecked = TopicPosition.ifAtId(to)
    this.continuity.forget()
    this.lostCursor.forget()
    this.seeks.forgetDoubts()
    this.reader?.onMoved(to)
  }
}
