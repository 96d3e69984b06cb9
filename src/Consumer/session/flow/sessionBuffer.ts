/**
 * Buffers one session's messages, and counts their permits and bytes. Both are freed when a message is taken or dropped,
 * which lets the broker send more.
 *
 * Messages are collected during a socket read, and added to the consumer's receiver queue when the read ends. During a
 * seek they are set aside.
 */
import type { Connection } from "../../../Client/connection/connection.ts"
import { compareEntries, type EntryId, firstOf } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { slotsFor } from "../../keyShared.ts"
import type { Session } from "../../messages/deliveredEntry.ts"
import { type Queued, type Undecoded, unpack } from "../../queue/queued.ts"
import type { QueuedBatch } from "../../queue/queuedBatch.ts"
import type { Flow, Lifetime } from "../interfaces.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { BlockedKeys } from "./blockedKeys.ts"
import { DelayedMessages } from "./delayedMessages.ts"
import { DeliveryClock } from "./deliveryClock.ts"
import { FlowControl } from "./flowControl.ts"
import type { WriterSchemas } from "./writerSchemas.ts"

interface Deps {
  readonly session: Session & Pick<Lifetime, "fail">
  readonly schemas: WriterSchemas
  /** Called when the broker has used the last permit, and gets no new one. */
  readonly onExhausted: () => void
}

export class SessionBuffer extends SessionComponent<Deps> implements Flow {
  readonly time = new DeliveryClock(() => this.deps.timers.now)
  /** Whether a seek has succeeded, and the session has not yet resubscribed. `move` sets it, and the first permits clear it. */
  hasMoved = false
  /** The time before which a new subscribe gets no permits. `Epochs.redeliverAfter` writes it. */
  pausedUntil = -Infinity
  /**
   * The uuid of a rescued message, which the watch writes. It has waited longest, and the next rescue waits for it, so it goes to the
   * queue's front.
   */
  urgent: string | undefined
  readonly permits = new FlowControl(this.deps, { onGrant: () => this.time.start() })
  /** The connection of a subscribe whose first permits wait for `pausedUntil`. */
  private awaitsPermitsOn: Connection | undefined
  private readonly onSchema = () => this.onReadEnd()
  /**
   * The messages that are not yet in the receiver queue. They wait for the end of the socket read, for their schema, for a parked
   * message, or for the check of a gap in the entry ids.
   */
  private gathered: Array<Queued> = []
  /** The messages that have no payload yet, with the bytes that they will hold. */
  private readonly parked = new Map<Queued, { readonly chargedBytes: number; readonly restore: () => void }>()
  private readonly delayed = new DelayedMessages(this.deps, {
    permits: this.permits,
    fail: (error) => this.deps.session.fail(error),
    onReleased: () => this.onReadEnd()
  })
  private readonly blockedKeys = new BlockedKeys(this.permits, slotsFor(this.settings.subscribe.keySharedMeta))
  /**
   * The messages that are set aside, from the call of a seek, a close or a segment's withholding. `restoreSetAside` queues them again, as
   * after a failed seek, and `move` drops them.
   */
  private aside: Array<Queued> | undefined
  /** Whether `aside` is that of a seek. Each method that sets messages aside writes it. */
  private isForSeek = false
  /** The seek and the transactions for whose end the first permits of a subscribe wait. */
  private readonly firstPermitHolders = new Set<object>()

  // ---- messages ------------------------------------------------------------------------------------------------

  /** Buffers a message, and counts `chargedBytes` for it. It enters the receiver queue when the socket read ends. */
  addMessage(message: Undecoded, chargedBytes: number): void {
    message.chargedBytes = chargedBytes
    this.add(message, 1)
  }

  /**
   * Buffers a message without its payload. It holds up the later ones until {@link unpark}. `restore` is called when the message has its
   * final position, because one that got memory before a message ahead of it would wait for that one for ever.
   */
  addParked(message: Undecoded, chargedBytes: number, restore: () => void): void {
    this.parked.set(message, { chargedBytes, restore })
    this.permits.countParked(chargedBytes)
    this.add(message, 1)
  }

  unpark(message: Undecoded): void {
    const chargedBytes = this.parked.get(message)?.chargedBytes
    if (chargedBytes === undefined) return
    this.parked.delete(message)
    this.permits.countParked(-chargedBytes)
    this.permits.charge(message.chargedBytes = chargedBytes)
    this.onReadEnd()
  }

  /** Holds back further messages with this entry's key, until the result is called. */
  blockKey(metadata: MessageMetadata): () => void {
    const release = this.blockedKeys.block(metadata)
    return () => release().forEach((queued) => this.gather(queued))
  }

  /** Whether only its payload keeps a message from leaving the session. */
  isNext(message: Undecoded): boolean {
    return !this.parked.has(message) || (this.aside === undefined && this.gathered[0] === message)
  }

  addBatch(batch: QueuedBatch): void {
    if (batch.length > 0) this.add(batch, batch.length)
  }

  private add(queued: Queued, count: number): void {
    const { stats } = this.deps
    stats.received += count
    queued.received.countUnsettled(count)
    if (queued.received.redeliveryCount > 0) {
      stats.redelivered += count
      this.deps.consumer.traps.onRedelivered(queued.received.topic, queued.received.redeliveryCount)
    }
    this.permits.charge(queued.chargedBytes)
    const delay = this.delayed.delayOf(queued.received)
    if (delay > 0) { for (const message of unpack([queued])) this.delay(message, delay) }
    else if (!this.blockedKeys.add(queued)) this.gather(queued)
  }

  private gather(queued: Queued): void {
    this.gathered.push(queued)
    if (this.parked.size > 0) this.parked.get(queued)?.restore()
  }

  /** A parked message's bytes count only when it is due, or they would stop the permits until then. */
  private delay(message: Undecoded, millis: number): void {
    const parked = this.parked.get(message)
    this.parked.delete(message)
    this.permits.countParked(-(parked?.chargedBytes ?? 0))
    this.delayed.add(message, millis, parked !== undefined, (due) => {
      if (parked !== undefined) this.parked.set(due, parked)
      this.permits.countParked(parked?.chargedBytes ?? 0)
      this.gather(due)
    })
  }

  onReadEnd(): void {
    this.permits.refill()
    if (this.permits.isExhausted) {
      this.time.stop()
      this.deps.onExhausted()
    }
    this.deps.consumer.onRead?.()
    if (this.gathered.length === 0) return
    const ready = Math.min(
      this.deps.schemas.countReady(this.gathered, this.onSchema),
      this.countBeforeGap(),
      this.countBeforeParked()
    )
    if (ready === 0) return
    const messages = this.gathered
    this.gathered = messages.splice(ready)
    const cursor = this.deps.position.reader?.cursor
    if (cursor !== undefined) { for (const { received } of messages) cursor.onQueued(received) }
    if (this.aside === undefined) this.offer(messages)
    else for (const message of messages) this.aside.push(message)
  }

  private offer(messages: Array<Queued>): void {
    const { deps: { consumer: { queue } }, urgent } = this
    const at = urgent ? messages.findIndex(({ received }) => received.metadata[0].uuid === urgent) : -1
    if (at >= 0 && queue.ending === undefined) queue.putBack(unpack(messages.splice(at, 1)))
    queue.offer(messages)
  }

  private countBeforeParked(): number {
    const count = this.parked.size === 0 ? -1 : this.gathered.findIndex((queued) => this.parked.has(queued))
    return count < 0 ? this.gathered.length : count
  }

  private countBeforeGap(): number {
    const gap = this.deps.position.reader?.cursor.gap
    const count = gap === undefined
      ? -1
      : this.gathered.findIndex(({ received }) => compareEntries(received.entries.at(-1)!, gap.first) >= 0)
    return count < 0 ? this.gathered.length : count
  }

  /** The first entry of each message that waits to enter the receiver queue. */
  get gatheredFrom(): ReadonlyArray<EntryId> {
    return this.gathered.map(({ received }) => firstOf(received.entries))
  }

  /** Whether all of the session's messages have been passed to the receiver queue. */
  get isEmpty(): boolean {
    return this.countWithheld === 0
  }

  /** Removes and returns all of the session's undelivered messages, also from the receiver queue unless it is kept. */
  clear(keepsQueue: boolean): ReadonlyArray<Undecoded> {
    this.deps.consumer.holds.onNewEpoch(this.deps.session)
    const waiting = [...this.delayed.takeAll(), ...this.blockedKeys.takeAll()]
    const all = unpack([
      ...(keepsQueue ? [] : this.deps.consumer.queue.clear(this.deps.session)),
      ...(this.aside ?? []),
      ...this.gathered,
      ...waiting
    ])
    if (!keepsQueue) this.deps.position.reader?.cursor.onQueueCleared()
    this.gathered = []
    for (const { chargedBytes } of this.parked.values()) this.permits.countParked(-chargedBytes)
    this.parked.clear()
    this.deps.schemas.stopWaiting()
    if (this.aside !== undefined) this.aside = []
    let permits = 0
    let bytes = 0
    for (const message of all) {
      permits += message.permits
      bytes += message.chargedBytes
    }
    this.permits.giveBack(permits, bytes)
    return all
  }

  /** Frees the session's share of the consumer's budget. */
  stop(): void {
    this.delayed.takeAll()
  }

  // ---- subscribing ---------------------------------------------------------------------------------------------

  private get keepsQueue(): boolean {
    return this.deps.position.reader?.cursor.hasQueued === true
  }

  /** Stops granting permits, because the consumer is no longer subscribed. */
  close(): void {
    this.permits.raise({ _tag: "Closed", keepsQueue: this.keepsQueue })
  }

  /** Grants the first permits after a subscribe on this connection. They wait for `pausedUntil`. */
  open(connection: Connection): void {
    this.awaitsPermitsOn = connection
    this.grantFirst()
  }

  /** Makes the next subscribes grant nothing until this holder calls {@link releaseFirstPermits}. */
  holdFirstPermits(holder: object): void {
    this.firstPermitHolders.add(holder)
  }

  releaseFirstPermits(holder: object): void {
    this.firstPermitHolders.delete(holder)
    this.grantFirst()
  }

  private readonly grantFirst = (): void => {
    const { awaitsPermitsOn: connection, deps: { subscription, timers }, keepsQueue } = this
    if (connection === undefined || connection !== subscription.connection || this.firstPermitHolders.size > 0) return
    if (timers.now < this.pausedUntil) return timers.setAt(this.grantFirst, this.pausedUntil)
    this.awaitsPermitsOn = undefined
    if (this.hasMoved) this.aside = undefined
    this.hasMoved = false
    // The first permits normally assume messages of the maximum size, and so are few. Not on a non-persistent topic, where the
    // broker drops the messages for which it has no permit.
    const largestEntry = this.settings.isPersistent ? connection.maxMessageSize : 1
    this.permits.raise({ _tag: "Opened", largestEntry, keepsQueue })
    if (keepsQueue && this.permits.isExhausted) this.deps.onExhausted()
  }

  // ---- seeking -------------------------------------------------------------------------------------------------

  get isSetAside(): boolean {
    return this.aside !== undefined
  }

  /** Holds back all messages during a seek, until the session resubscribes or {@link restoreSetAside} is called. */
  setAside(): void {
    this.dropQueue()
    this.isForSeek = true
  }

  /** Sets all messages aside. A close never brings them back, and a seek does if it fails. */
  dropQueue(): void {
    const { consumer: { holds, queue }, session } = this.deps
    this.isForSeek = false
    holds.onQueueSetAside(session)
    this.aside = [...queue.clear(session), ...this.aside ?? []]
  }

  get isSeeking(): boolean {
    return this.isForSeek && this.aside !== undefined
  }

  /** Holds back messages that were taken before a seek's call, and have not reached the application. */
  setAsideAgain(messages: ReadonlyArray<Undecoded>): void {
    this.aside = [...messages, ...this.aside!]
  }

  /** Like {@link setAside}, but the application gets the rest of each batch that it has begun, so that it can settle the whole. */
  withhold(): void {
    const queued = this.deps.consumer.queue.clear(this.deps.session)
    this.isForSeek = false
    this.aside = queued.filter(({ received }) => received.takenAs === 0)
    this.deps.consumer.queue.offer(queued.filter(({ received }) => received.takenAs > 0))
  }

  /** How many messages have arrived, and are not passed to the receiver queue. */
  get countWithheld(): number {
    const all = [
      ...this.aside ?? [],
      ...this.gathered,
      ...this.blockedKeys.messages
    ]
    return all.reduce((sum, queued) => sum + (queued._tag === "Batch" ? queued.length : 1), this.delayed.count)
  }

  /** Puts the messages that were held back into the receiver queue again, for example because a seek has failed. */
  restoreSetAside(): void {
    const { aside } = this
    this.aside = undefined
    this.hasMoved = false
    if (aside === undefined || aside.length === 0) return
    const { fresh = [], taken = [] } = Object.groupBy(
      aside,
      ({ _tag, received }) => _tag !== "Batch" && received.takenAs > 0 ? "taken" : "fresh"
    )
    this.deps.consumer.queue.putBack(unpack(taken))
    this.deps.consumer.queue.offer(fresh)
  }

  /** Drops the messages of the old position after a successful seek, including those that still arrive. */
  move(): void {
    this.hasMoved = true
    this.aside = []
    this.gathered = []
  }
}
