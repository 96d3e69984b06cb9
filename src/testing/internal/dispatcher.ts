/**
 * The interface and helpers of all dispatchers, and the dispatcher for Exclusive and Failover, where one active
 * consumer reads the topic in order. Shared and Key_Shared are in sharedDispatcher.ts.
 *
 * Dispatching is synchronous: when a method returns, every dispatchable entry has been sent. The caller supplies the
 * clock.
 */
import * as Frame from "../../Protocol/frame.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Consumer, SubType } from "./consumer.ts"
import { bitsSet, type Cursor } from "./cursor.ts"
import type { Entry, EntryLog } from "./entryLog.ts"
import { HashRing, murmur3Text } from "./hash.ts"
import type { Quirks } from "./quirks.ts"
import type { PendingAcks } from "./transactions/pendingAcks.ts"
import type { TransactionBuffer } from "./transactions/transactionBuffer.ts"

/** The state of the topic and subscription that a dispatcher needs. */
export interface DispatcherContext {
  readonly topic: string
  readonly partition: number
  readonly isPersistent: boolean
  readonly log: EntryLog
  readonly cursor: Cursor
  readonly transactions: TransactionBuffer
  readonly pendingAcks: PendingAcks
  readonly isTerminated: () => boolean
  readonly quirks: Quirks
  readonly end: { isAnnounced: boolean }
  readonly now: () => number
  readonly schedule: (millis: number, run: () => void) => () => void
  /** How long a Failover subscription waits before its new active consumer gets anything. */
  readonly failoverDelayMillis: number
}

export interface Dispatcher {
  readonly type: SubType
  readonly consumers: ReadonlyArray<Consumer>
  /** The entries that went to a consumer that had left. A broker counts them as unacknowledged. */
  readonly sentToNobody?: number
  readonly add: (consumer: Consumer) => void
  readonly remove: (consumer: Consumer) => void
  /** Dispatches any available entries, for example after new permits arrive. */
  readonly dispatch: () => void
  /** Called when a new entry has been stored. */
  readonly published: () => void
  /** Called when an entry has been acknowledged. */
  readonly acked: (index: number) => void
  /** Redelivers the given entries. `undefined` means all unacknowledged entries. */
  readonly redeliver: (consumer: Consumer, indexes: ReadonlyArray<number> | undefined) => void
  /** Called when an entry is acknowledged in a transaction. Its consumer can no longer request its redelivery. */
  readonly takeFromConsumer: (index: number) => void
  /** Called when the transaction that had acknowledged these entries aborts. */
  readonly aborted: (indexes: ReadonlyArray<number>) => void
  /** The number of entries that wait for their delivery time. */
  readonly delayed: () => number
  /** The number of entries that wait for redelivery. */
  readonly inReplay: () => number
  /** The consumers that a seek disconnects. */
  readonly disturbedBySeek: () => ReadonlyArray<Consumer>
  /** On Shared, forgets which consumer gets the remaining chunks of each message. */
  readonly forgetChunkOwners: () => void
  /** Forgets all dispatched entries, after the cursor has been moved. */
  readonly reset: () => void
  /** Removes all consumers and stops every timer. A dispatcher without consumers is not used again. */
  readonly close: () => void
}

/**
 * Whether to skip an entry: it is acknowledged, held by a transaction, or aborted. An aborted entry is acknowledged
 * here.
 */
export const passOver = ({ cursor, pendingAcks, transactions }: DispatcherContext, index: number): boolean => {
  if (transactions.isAborted(index)) cursor.ack(index)
  return cursor.isAcked(index) || pendingAcks.hides(index)
}

/** Sends one entry to a consumer, and returns the number of permits that it has cost. */
export const deliver = (
  context: DispatcherContext,
  consumer: Consumer,
  entry: Entry,
  redeliveryCount: number,
  epoch: number | undefined
): number => {
  const left = context.pendingAcks.ackSet(entry.index)
  const messages = left === undefined ? entry.messages : bitsSet(left, entry.messages)
  const { entryId, ledgerId } = context.isPersistent ? entry : { ledgerId: 0, entryId: 0 }
  consumer.spend(messages)
  consumer.messagesOut += messages
  consumer.bytesOut += entry.body.length
  consumer.link.sendEntry(
    {
      type: Frame.CommandType.MESSAGE,
      message: {
        consumerId: consumer.id,
        messageId: { ledgerId, entryId, partition: context.partition },
        ...(redeliveryCount > 0 ? { redeliveryCount } : undefined),
        ...(left === undefined ? undefined : { ackSet: left.map(Uint64.fromBigInt) }),
        ...(epoch === undefined ? undefined : { consumerEpoch: epoch })
      }
    },
    entry.body,
    entry.messageIndex,
    entry.storedAt
  )
  return messages
}

/** Notifies each consumer of a terminated topic, once, that it has reached the end. */
export const tellEnd = (context: DispatcherContext, consumers: ReadonlyArray<Consumer>): void => {
  if (!context.isTerminated() || context.cursor.backlog(context.log.end) > 0) return
  if (context.quirks.announcesEndOnce === true && context.end.isAnnounced) return
  for (const consumer of consumers) {
    // Don't notify a consumer that never granted permits, because it has not tried to read past the end.
    if (consumer.endReached || consumer.granted === 0) continue
    consumer.endReached = context.end.isAnnounced = true
    consumer.link.send({ type: Frame.CommandType.REACHED_END_OF_TOPIC, reachedEndOfTopic: { consumerId: consumer.id } })
  }
}

/** The most entries that are read in one go. */
const readBatch = 100

export class SingleActiveDispatcher implements Dispatcher {
  readonly type: SubType
  readonly consumers: Array<Consumer> = []
  private readonly context: DispatcherContext
  private active: Consumer | undefined
  private readAt: number
  private hasReadLedgers = false
  /** Whether the active consumer was chosen without a notice, and has granted no permit since. */
  private isOverlooked = false
  private cancelTakeover: (() => void) | undefined

  constructor(type: "Exclusive" | "Failover", context: DispatcherContext) {
    this.type = type
    this.context = context
    this.readAt = context.cursor.mark + 1
  }

  get activeConsumer(): Consumer | undefined {
    return this.active
  }

  add(consumer: Consumer): void {
    this.consumers.push(consumer)
    // A new consumer that stays inactive is notified of that before the response to its SUBSCRIBE.
    if (!this.pickActive()) this.tellActive(consumer)
  }

  remove(consumer: Consumer): void {
    const at = this.consumers.indexOf(consumer)
    if (at < 0) return
    this.consumers.splice(at, 1)
    if (this.consumers.length === 0) return this.close()
    this.isOverlooked = this.context.quirks.overlooksTakeover === true && consumer === this.active &&
      consumer.messagesOut === 0
    this.pickActive()
  }

  close(): void {
    this.consumers.length = 0
    this.active = undefined
    this.cancelTakeover?.()
    this.cancelTakeover = undefined
  }

  dispatch(): void {
    const { log, quirks, transactions } = this.context
    const end = transactions.readableEnd(log.end)
    const active = this.active
    this.isOverlooked = false
    if (active === undefined || this.cancelTakeover !== undefined) return
    while (active.permits > 0) {
      if (quirks.passesCompacted === true && this.hasReadLedgers && log.first === log.end) this.readAt = log.end
      // One entry is read per permit, whatever its batch size. So permits can go far below zero, as on a real broker.
      let room = Math.min(active.permits, readBatch)
      const before = room
      while (room > 0 && this.readAt < end) {
        const index = this.readAt++
        const entry = log.read(index, active.readsCompacted)
        if (entry === undefined || passOver(this.context, index)) continue
        this.hasReadLedgers ||= index >= (log.compacted?.horizon ?? 0)
        deliver(this.context, active, entry, 0, active.epoch)
        room--
      }
      if (room === before) break
    }
    tellEnd(this.context, this.consumers)
  }

  published(): void {
    if (!this.isOverlooked) this.dispatch()
  }

  acked(): void {
    tellEnd(this.context, this.consumers)
  }

  // Redelivers all unacknowledged entries. The requested ids are ignored, to keep the order.
  redeliver(consumer: Consumer): void {
    if (consumer !== this.active) return
    this.reset()
    this.dispatch()
  }

  takeFromConsumer(): void {}

  aborted(): void {
    this.reset()
    this.dispatch()
  }

  delayed(): number {
    return 0
  }

  inReplay(): number {
    return 0
  }

  disturbedBySeek(): ReadonlyArray<Consumer> {
    return this.active === undefined ? [] : [this.active]
  }

  forgetChunkOwners(): void {}

  reset(): void {
    this.readAt = this.context.cursor.mark + 1
  }

  private tellActive(consumer: Consumer): void {
    if (this.type !== "Failover" || this.active === undefined) return
    consumer.link.send({
      type: Frame.CommandType.ACTIVE_CONSUMER_CHANGE,
      activeConsumerChange: { consumerId: consumer.id, isActive: consumer === this.active }
    })
  }

  /** Chooses the active consumer. Returns whether it changed. */
  private pickActive(): boolean {
    this.consumers.sort((a, b) => a.priority - b.priority || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0))
    const best = this.consumers.filter((consumer) => consumer.priority === this.consumers[0].priority)
    const at = this.context.partition >= 0
      ? this.context.partition % best.length
      : new HashRing(best.map((consumer) => consumer.name), (name, replica) => murmur3Text(name + replica))
        .ownerOf(murmur3Text(this.context.topic))
    const chosen = best[at]
    if (chosen === this.active) return false
    this.active = chosen
    if (!this.isOverlooked) this.takeOver()
    return true
  }

  private takeOver(): void {
    const { failoverDelayMillis, schedule } = this.context
    const start = () => {
      this.cancelTakeover = undefined
      for (const consumer of this.consumers) this.tellActive(consumer)
      this.reset()
      this.dispatch()
    }
    if (this.type === "Exclusive" || failoverDelayMillis === 0) return start()
    // Wait for the previous active consumer's acknowledgements, so that fewer messages are delivered twice.
    this.cancelTakeover ??= schedule(failoverDelayMillis, start)
  }
}
