/**
 * Gets single messages redelivered: nacked ones, those past their ack timeout, and the chunks of incomplete ones.
 * `epochs.ts` redelivers everything at once.
 */
import { failureMillis } from "../../../Encryption/dataKey.ts"
import { type EntryId, keyOf, lastOf, type MessageId } from "../../../MessageId.ts"
import { fateOn } from "../../errors.ts"
import {
  allOf,
  type DeliveredEntry,
  entriesOf,
  halfKnown,
  isHalfKnown,
  type Redelivering
} from "../../messages/deliveredEntry.ts"
import type { DeliveryList } from "../../messages/deliveryLog.ts"
import { EntryRecords } from "../../messages/entryRecords.ts"
import { isSuperseded } from "../../messages/standing.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { DelayQueue } from "./delayQueue.ts"
import { IncompleteBackoff, NackedEntries } from "./nackedEntries.ts"

/** The most by which an ack timeout is rounded up, so that redeliveries share a request. */
const timeoutRoundingMillis = 1000
/** How often a resubscribe that waits for streamed messages looks at them. */
const streamLookMillis = 100

interface Deps {
  readonly ackSender: AckSender
  readonly redeliverAll: () => void
  readonly resubscribeBetweenMessages: () => void
  readonly noteRunningStreams: () => (() => boolean) | undefined
  readonly onRedelivery: () => void
  /** Called after a request for single entries. */
  readonly onRequested: (entries: ReadonlyArray<EntryId>, isRestart: boolean) => void
  readonly delivered: DeliveryList
}

export class Redelivery extends SessionComponent<Deps> implements Redelivering {
  readonly records = new EntryRecords({
    isCountedByBroker: !this.settings.singleActive,
    isPersistent: this.settings.isPersistent,
    deliversSealed: this.settings.decryption?.onFailure !== "fail",
    position: this.deps.position,
    onCounted: (count) => this.deps.consumer.traps.onRedelivered(this.settings.topic, count)
  })
  private readonly nacks = new NackedEntries(this.settings.nackDelayOf)
  private readonly incompleteBackoff = new IncompleteBackoff({
    isCounted: !this.settings.singleActive,
    nackDelay: this.settings.nackDelayOf(0),
    holdMillis: this.deps.consumer.assembler.options.config.expireIncompleteAfter
  })
  /**
   * The entries whose ack timeout is running. A batch has one timeout, which restarts whenever one of its messages is
   * delivered.
   */
  private readonly unacked = new DelayQueue<DeliveredEntry>(timeoutRoundingMillis)
  /** The id objects by which the application has nacked messages that the client doesn't hold. */
  private readonly declined = new WeakSet<MessageId>()
  /** Set while a resubscribe waits for streamed messages. */
  private areStreamsRunning: (() => boolean) | undefined

  // ---- nacks ---------------------------------------------------------------------------------------------------

  nack(received: DeliveredEntry, redeliveryCount = received.redeliveryCount): void {
    const { consumer: { traps }, position, subscription } = this.deps
    traps.onNack(received, subscription.markAtStart)
    if (isSuperseded(received.standing)) return
    received.streamed?.skip()
    // Nack a streamed message only when its last chunk has arrived. If redelivery is requested sooner, the broker of a Shared
    // subscription may never send the remaining chunks.
    if (received.streamed?.isComplete === false) return
    this.deps.onRedelivery()
    this.stopAckTimeout(received.entries)
    position.cursor.want(received.entries)
    if (received.chunk?.complete === false) this.scheduleIncomplete(allOf(received), received.redeliveryCount)
    else this.scheduleRedelivery(allOf(received), redeliveryCount, received.isSealed ? failureMillis : undefined)
  }

  unfitForNack(id: MessageId): string | undefined {
    return isHalfKnown(id) ? `${id} was deserialized: ${halfKnown}; nack the message itself` : undefined
  }

  /** Nacks a message of which only the id is known. Without its redelivery count, the delay is that of a first nack. */
  nackId(id: MessageId, redeliveryCount = 0): void {
    this.deps.stats.countById("nacked")
    this.deps.onRedelivery()
    this.stopAckTimeout(id.chunks ?? [id])
    this.deps.position.cursor.want(entriesOf(id))
    this.scheduleRedelivery(entriesOf(id), redeliveryCount)
  }

  /** Like `nackId`, for a nack by the application. */
  declineId(id: MessageId): void {
    this.declined.add(id)
    this.deps.delivered.onSettledById(id)
    this.nackId(id, this.records.countById(id.firstChunk ?? id, id.batchIndex))
  }

  /** Counts an attempt for each message that the application has outside an ordered loop, before it asks for all of them again. */
  countDelivered(): void {
    const { delivered, outstanding } = this.deps
    const idOf = (entry: EntryId, index: number) => `${keyOf(entry)}:${Math.max(0, index)}`
    const startingOver = new Set(
      outstanding.all.flatMap(({ message: { batchIndex, received }, startsOver }) =>
        startsOver ? [idOf(received.entries[0], batchIndex)] : []
      )
    )
    delivered.forEach((entry, index) => startingOver.has(idOf(entry, index)) || this.records.countById(entry, index))
  }

  isDeclined(id: MessageId): boolean {
    return this.declined.has(id)
  }

  /** Schedules the redelivery of all entries of a message, after no less than `atLeast` milliseconds. */
  scheduleRedelivery(entries: ReadonlyArray<EntryId>, redeliveryCount: number, atLeast?: number): void {
    this.nacks.schedule(entries, redeliveryCount, this.deps.timers.now, atLeast)
    this.deps.timers.setAt(this.redeliverNacked, this.nacks.nextDue)
  }

  /** Whether a nacked message awaits its redelivery request. */
  get hasNacks(): boolean {
    return this.nacks.size > 0 || this.areStreamsRunning !== undefined
  }

  scheduleIncomplete(entries: ReadonlyArray<EntryId>, redeliveryCount: number): void {
    this.scheduleRedelivery(entries, 0, this.incompleteBackoff.next(entries, redeliveryCount))
  }

  private readonly redeliverNacked = (now: number): void => {
    const due = this.nacks.takeEntries(now)
    this.deps.timers.setAt(this.redeliverNacked, this.nacks.nextDue)
    this.redeliver(due)
  }

  // ---- ack timeouts --------------------------------------------------------------------------------------------

  startAckTimeout(received: DeliveredEntry): void {
    if (this.settings.ackTimeoutOf === undefined) return
    // Start no ack timeout on a non-persistent topic, which can't redeliver, or for a message that is redelivered anyway. For
    // a streamed message it starts at the last chunk, and taking that chunk early must not shorten the handler's time.
    if (!this.settings.isPersistent || isSuperseded(received.standing)) return
    if (received.streamed?.isCompleteWithin(this.settings) !== false) this.restartAckTimeout(received)
  }

  private restartAckTimeout(received: DeliveredEntry): void {
    const { timers } = this.deps
    const timeout = this.settings.ackTimeoutOf!(received.highestCount)
    timers.setAt(this.redeliverLate, this.unacked.add(received.entries, timers.now, timeout, received))
  }

  private stopAckTimeout(entries: ReadonlyArray<EntryId>): void {
    if (this.unacked.size > 0) this.unacked.remove(lastOf(entries))
  }

  private readonly redeliverLate = (now: number): void => {
    const late: Array<DeliveredEntry> = []
    for (const { value: received } of this.unacked.takeDue(now)) {
      if (received.isTimeoutSuspended) this.restartAckTimeout(received)
      else late.push(received)
    }
    this.deps.timers.setAt(this.redeliverLate, this.unacked.nextDue)
    this.timeOut(late)
  }

  timeOut(entries: ReadonlyArray<DeliveredEntry>): void {
    const { consumer: { holds, letters }, stats } = this.deps
    const redelivered: Array<EntryId> = []
    const late = entries.filter((received) => {
      for (const index of received.deliveredIndexes) {
        if (received.isRetriedHere(index)) holds.onAckTimeout(received, index)
      }
      letters?.deadLetterDelivered(this.deps.outstanding.ofEntry(received), {
        _tag: "AckTimeout",
        message: "the message was not acknowledged in time"
      })
      const by = received.timeOut()
      if (by === "broker") { for (const entry of allOf(received)) redelivered.push(entry) }
      return by !== undefined
    })
    if (late.length === 0) return
    for (const { streamed } of late) streamed?.skip("has reached the ack timeout")
    stats.timedOut += late.length
    stats.onIncident?.("messages reached the ack timeout")
    const fate = this.settings.isPersistent ? "and to be redelivered" : `which ${fateOn(this.settings)}`
    this.warn("ack_timeout", `messages not acknowledged within the ack timeout, ${fate}: ${late.length}`)
    if (redelivered.length > 0) this.deps.onRedelivery()
    this.redeliver(redelivered)
  }

  // ---- requests ------------------------------------------------------------------------------------------------

  /** Requests redelivery of these entries, which must be all entries of each message. Exclusive and Failover redeliver everything. */
  redeliver(entries: ReadonlyArray<EntryId>, isRestart = false): void {
    const { ackSender, position: { cursor }, subscription, subscription: { connection } } = this.deps
    // The broker takes an empty list as a request for all messages.
    if (entries.length === 0 || !this.settings.isPersistent) return
    cursor.want(entries)
    if (connection === undefined) return this.redeliverAfterSubscribe(entries)
    // Resubscribe if the broker can't redeliver single entries: on Exclusive and Failover, or if they are before the position
    // at which a non-durable subscription was recreated.
    if (this.settings.singleActive || cursor.isBeforeStart(entries)) return this.resubscribeAfterStreams()
    ackSender.stopWaitingFor(entries)
    // Send the pending acknowledgements first, so that acknowledged messages are not redelivered too.
    ackSender.flush()
    ackSender.duplicates.onAsked(entries)
    subscription.redeliver(connection, entries)
    this.deps.onRequested(entries, isRestart)
  }

  /** Like `redeliver`, for the chunks of a message that this consumer has only in part. */
  restart(entries: ReadonlyArray<EntryId>): void {
    this.redeliver(entries, true)
  }

  /** A resubscribe fails the streams that lack chunks. A healthy one that takes longer than the nack delay would never end. */
  private resubscribeAfterStreams(): void {
    this.areStreamsRunning ??= this.deps.noteRunningStreams()
    if (this.areStreamsRunning?.() === true) return this.deps.timers.startIn(this.lookAtStreams, streamLookMillis)
    this.areStreamsRunning = undefined
    this.deps.resubscribeBetweenMessages()
  }

  private readonly lookAtStreams = (): void => {
    if (this.areStreamsRunning !== undefined) this.resubscribeAfterStreams()
  }

  /** The next subscribe brings the entries by itself, unless it is non-durable and already in flight with a later start. */
  private redeliverAfterSubscribe(entries: ReadonlyArray<EntryId>): void {
    const { position: { cursor, passesUnsettled }, subscription } = this.deps
    if (passesUnsettled && cursor.isBeforeStart(entries)) subscription.whenPositioned(this.redeliverBeforeStart)
  }

  private readonly redeliverBeforeStart = (): void => this.redeliver(this.deps.position.cursor.wantedBeforeStart)

  /** Called when a non-durable subscription could not go back to a message from before its last reconnect. */
  onOutOfReach(): void {
    this.warn(
      "redelivery_failed",
      "could not request redelivery of a message from before a reconnect, because the broker keeps the cursor past it, " +
        "as it does while another consumer is connected or once the message is deleted; use a durable subscription"
    )
  }

  /** Called when a transaction has sent acknowledgements for these messages, and has then not committed. */
  onAborted(messages: ReadonlyArray<ReadonlyArray<EntryId>>): void {
    // On Exclusive and Failover an abort makes the broker redeliver everything unacknowledged. Drop the queued messages too,
    // or they would arrive twice.
    if (this.settings.singleActive) return this.deps.redeliverAll()
    for (const entries of messages) this.stopAckTimeout(entries)
    this.deps.ackSender.stopWaitingFor(messages.flat())
    this.deps.ackSender.duplicates.onAsked(messages.flat())
    this.deps.onRequested(messages.flat(), false)
  }

  /** Cancels the pending redelivery and the ack timeout of an acknowledged entry or chunked message, and ends its record. */
  cancel(entries: ReadonlyArray<EntryId>): void {
    this.records.onAcknowledged(entries[0])
    if (this.hasNacks) this.nacks.remove(lastOf(entries))
    this.stopAckTimeout(entries)
    this.deps.position.cursor.done(entries)
  }

  cancelUpTo(entry: EntryId): void {
    this.nacks.removeUpTo(entry)
    this.unacked.removeUpTo(entry)
    this.deps.position.cursor.doneUpTo(entry)
  }

  /**
   * Cancels the pending nacks, because a resubscribe or redeliver-all request brings their messages again. With `isAll` it
   * also cancels the ack timeouts.
   */
  forgetEpoch(isAll: boolean): void {
    this.nacks.clear()
    this.records.onNewEpoch()
    this.areStreamsRunning = undefined
    if (isAll) this.unacked.clear()
  }
}
