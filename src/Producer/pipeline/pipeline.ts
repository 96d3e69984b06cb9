/**
 * The send path of one producer on one topic or partition: it admits sends in the order of their calls, and drives the
 * parts that bring them to their receipts.
 *
 * A plain class with mutable fields, driven by calls: a send, a receipt, the sweeper, a new connection. Each call
 * changes state, then `run` gives back what became free, moves what can move and tells those whose messages are
 * settled. All that reaches other code (another producer that waits for memory, a caller's fiber) happens in `run`,
 * when the state is whole again: that code may send, flush or be interrupted at once.
 *
 * A send passes these gates in this order (docs/architecture.md): size, line, place and budget and sequence id in one
 * step, batch or chunks, frame, pending queue, receipt. It knows no connection, no broker's command and no fiber; time,
 * timers and the writing of frames are given to it.
 */
import * as Effect from "effect/Effect"
import { callUserCode } from "../../internal/callUserCode.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import type { ByteStreamSource } from "../byteStream.ts"
import type { Admission } from "../encryption.ts"
import type { Entry } from "../entryWriter.ts"
import { changedError, hasChanged, protect } from "../payloadGuard.ts"
import type { SequenceIds } from "../sequenceIds.ts"
import type { SendStats } from "../stats.ts"
import { TransactionalEntries } from "../transactionalEntries.ts"
import type { OwnEntryMessage } from "../unbatchedMessage.ts"
import { OpenBatch } from "./openBatch.ts"
import { CallGroup, type Item, payloadOf, type Resume, type SendGroup, type SendReceipt } from "./pendingSend.ts"
import { Receipts } from "./receipts.ts"
import { Resending } from "./resending.ts"
import { type Deps, SendState } from "./state.ts"
import { failLateSends } from "./timeout.ts"

export class SendPath {
  readonly receipts: Receipts
  readonly resending: Resending
  private readonly deps: Deps
  private readonly state: SendState
  private readonly batch: OpenBatch
  /** Why new sends are turned away. */
  private refused: PulsarError.PulsarError | undefined
  /** Set at the end: nothing is written any more. */
  private ended: PulsarError.PulsarError | undefined
  private running = false
  /** `run` is telling callers, so the state is whole. */
  private isTelling = false
  private again = false
  private readonly admission: Admission = (error) => {
    if (error !== undefined) this.state.failLine(this.state.queue.clear(), this.state.error(error))
    this.run()
  }

  constructor(deps: Deps) {
    const run = () => this.run()
    this.deps = deps
    this.state = new SendState(deps, new TransactionalEntries(this), run)
    this.batch = new OpenBatch(deps, this.state, run)
    this.receipts = new Receipts(deps, this.state, run)
    this.resending = new Resending(deps, this.state, this.batch)
  }

  // ---- what is open --------------------------------------------------------------------------------------------

  get topic(): string {
    return this.deps.settings.topic
  }

  get stats(): SendStats {
    return this.state.stats
  }

  get sequenceIds(): SequenceIds {
    return this.state.sequenceIds
  }

  get hasSends(): boolean {
    return this.state.sends.size > 0
  }

  /** Messages that have a place and no receipt. */
  get pendingMessages(): number {
    return this.state.limits.places
  }

  /**
   * The counts that have to agree at the end of every event, for tests: places are the messages in container, queue and `current`,
   * bytes those of the container and the entries.
   */
  get inventory(): {
    readonly places: number
    readonly placed: number
    readonly bytes: number
    readonly waiting: number
    readonly open: number
    readonly window: number
    readonly windowed: number
  } {
    let placed = this.batch.container.count
    let bytes = this.batch.container.bytes
    let windowed = 0
    const alone = new Set<OwnEntryMessage>()
    if (this.state.current !== undefined) alone.add(this.state.current)
    for (const entry of this.state.pending) {
      bytes += entry.bytes
      windowed += entry.windowed
      if (entry.outgoing === undefined) placed += entry.count
      else alone.add(entry.outgoing)
    }
    return {
      places: this.state.limits.places,
      placed: placed + alone.size,
      bytes: bytes + this.state.limits.freed,
      waiting: this.state.queue.messages,
      open: this.state.sends.size,
      window: this.state.limits.windowed,
      windowed
    }
  }

  // ---- sending -------------------------------------------------------------------------------------------------

  /**
   * Puts a single send outside a transaction straight into the batch. False when it has to `enter` the line instead. It has
   * its place at once, so an interrupted caller has nothing to take back.
   */
  joinBatch(item: Item, resume: Resume<SendReceipt>): boolean {
    if (item.alone !== undefined || item.fields?.sequenceId !== undefined || !this.isClear) return false
    this.batch.makeRoomFor(item, undefined)
    if (!this.deps.budget.tryTake(payloadOf(item).length)) return false
    this.batch.addSingle(item, resume)
    // A new batch needs its timer.
    if (this.batch.container.count === 1) this.run()
    return true
  }

  /** Whether a new message would pass all gates up to the memory without waiting. */
  private get isClear(): boolean {
    return this.refused === undefined && (!this.running || this.isTelling) && this.state.current === undefined &&
      this.state.queue.isEmpty && this.state.limits.hasPlace &&
      this.state.sequenceIds.next > this.state.sequenceIds.stored &&
      this.deps.encryption?.admits(this.admission) !== false
  }

  /**
   * Takes a place in the line for `size` messages that are sent together. Nothing of them has been reserved yet, and they need
   * not be encoded: `ready` brings them, and what is sent meanwhile stays behind. The send timeout counts from now, or
   * with `ownTime` from `ready`. `abandon` is what an interrupted caller runs.
   */
  enter(
    size: number,
    resume: Resume<ReadonlyArray<SendReceipt>>,
    ownTime = false,
    transaction?: OpenTransaction
  ): SendGroup {
    const group = this.state.sends.begin(new CallGroup(size, this.deps.now(), resume))
    if (ownTime) group.movedAt = Infinity
    const refused = this.refused ?? this.crowded(size) ??
      (transaction && this.state.transactional.join(group, transaction))
    if (refused === undefined) {
      this.state.queue.push(group)
    } else {
      this.state.failGroup(group, refused)
      this.run()
    }
    return group
  }

  /** The messages of a group are encoded. */
  ready(group: SendGroup, items: Array<Item>): void {
    if (group.settled) return
    group.items = items
    if (group.movedAt === Infinity) group.movedAt = this.deps.now()
    for (const { feed } of items) if (feed !== undefined) feed.onProgress = () => this.progressed(feed)
    if (this.isTelling) this.admitAtOnce(group)
    this.run()
    // The others are in a batch by now, as copies.
    for (let i = group.next; i < group.size; i++) protect(items[i])
  }

  /** A caller that hears of its receipt mostly sends again. Its message goes into the batch now, so it needs no copy. */
  private admitAtOnce(group: SendGroup): void {
    if (this.ended !== undefined || this.deps.settings.onQueueFull === "fail" || this.state.queue.next() !== group) {
      return
    }
    this.isTelling = false
    this.admitAll(group, group.movedAt)
    this.isTelling = true
  }

  /** Some messages of a group are encoded, others aren't. */
  moved(group: SendGroup): void {
    if (group.movedAt < Infinity) group.movedAt = this.deps.now()
  }

  /** The messages of a group can't be encoded. */
  giveUp(group: SendGroup, error: PulsarError.PulsarError): void {
    if (group.settled) return
    this.state.failGroup(group, error)
    this.run()
  }

  /**
   * The caller is gone. What has no place yet is taken back; what has one stays in order and is sent, but for a stream:
   * nobody reads it to its end.
   */
  abandon(group: SendGroup): void {
    if (group.settled) return
    group.settled = true
    this.state.done(group, this.state.queue.withdraw(group))
    const { current } = this.state
    if (current?.group === group && current.isIncomplete) {
      this.state.drop(current)
      this.state.done(group, 1)
      this.state.releaseDropped()
    }
    this.run()
  }

  /** `onQueueFull: "fail"`: who comes behind others that wait for room, or behind a queue's worth of any, fails at once. */
  private crowded(size: number): PulsarError.PulsarError | undefined {
    if (this.deps.settings.onQueueFull === "wait" || this.state.queue.isEmpty) return undefined
    // One that has some of its places waits for the others.
    const isStuck = (this.state.queue.next()?.next ?? 0) > 0
    const full = this.state.limits.whyNotBehind(this.state.queue.messages, size, isStuck)
    return full && this.state.error(full)
  }

  /** `onQueueFull: "fail"`: whoever would have to wait at the head of the line for places or memory fails instead. */
  private turnedAway(group: SendGroup): boolean {
    if (this.deps.settings.onQueueFull === "wait" || group.next > 0) return false
    const full = this.state.limits.whyNotNow(group.items!, this.deps.entries.maxMessageSize)
    if (full !== undefined) this.state.failGroup(group, this.state.error(full))
    return full !== undefined
  }

  /** Something came from the stream of a message: bytes, its end, its failure. */
  private progressed(feed: ByteStreamSource): void {
    const { current } = this.state
    if (current?.feed !== feed) return
    current.group.movedAt = this.deps.now()
    if (feed.error !== undefined || current.hasNext) this.run()
  }

  /**
   * Gives back what is free, moves what can move, tells those who wait: until nothing is left to do. Every event ends
   * here. What others do when they are told comes back as further events, which this same loop takes up.
   */
  run(): void {
    this.again = true
    if (this.running) return
    this.running = true
    while (this.again || this.state.answers.length > 0) {
      this.again = false
      this.state.limits.beginTurn()
      this.pump()
      this.state.limits.endTurn()
      for (let flush = this.state.sends.nextFlushed(); flush !== undefined; flush = this.state.sends.nextFlushed()) {
        const { error, resume } = flush
        this.state.answers.push(() => resume(error === undefined ? Effect.void : Effect.fail(error)))
      }
      const tell = this.state.answers
      this.state.answers = []
      this.isTelling = true
      for (const it of tell) callUserCode(it)
      this.isTelling = false
    }
    this.running = false
  }

  private pump(): void {
    const now = this.state.queue.isEmpty && this.state.current === undefined ? 0 : this.deps.now()
    while (this.ended === undefined) {
      if (this.state.current !== undefined) {
        if (!this.writeChunks(this.state.current, now)) break
        continue
      }
      const group = this.state.queue.next()
      if (group === undefined) break
      if (!this.turnedAway(group) && !this.admitAll(group, now)) break
    }
    if (
      this.state.queue.next() !== undefined || this.state.sends.isFlushing(this.batch.serial) ||
      this.batch.container.isFull
    ) {
      // Somebody waits for receipts, not for a codec; what sits in the container must not wait for its timer on top.
      this.batch.flush()
    } else if (this.batch.container.count > 0) {
      this.batch.linger()
    }
  }

  /** As many messages of a group as have room. False when the next one has none. */
  private admitAll(group: SendGroup, now: number): boolean {
    while (group.waiting > 0 && this.state.current === undefined) {
      if (this.deps.encryption?.admits(this.admission) === false || !this.admit(group, now)) return false
    }
    return true
  }

  /** Gives the group's next message its place, bytes and sequence id, all or none. */
  private admit(group: SendGroup, now: number): boolean {
    if (!this.state.limits.hasPlace) return false
    const item = group.item(group.next)
    if (hasChanged(item)) {
      this.state.failGroup(group, this.state.error(changedError()))
      return true
    }
    const sequenceId = item.fields?.sequenceId ?? this.state.sequenceIds.next
    const isOld = sequenceId < this.state.sequenceIds.next || sequenceId <= this.state.sequenceIds.stored
    // While it stores what was sent before, a broker that deduplicates can't say whether it has this one, and makes
    // everybody begin anew.
    if (isOld && sequenceId > this.state.sequenceIds.stored && this.state.limits.places > 0) return false
    const size = payloadOf(item).length
    // It may have been meant for a batch when the broker before this one took larger entries.
    if (item.alone !== undefined || this.deps.entries.placement(size, item.fields) === "alone") {
      return this.admitAlone(group, sequenceId, now)
    }
    // The broker looks only at the lowest id of a batch: an old one would take new ones with it.
    if (isOld) this.batch.flush()
    this.batch.makeRoomFor(item, group.transaction)
    if (!this.state.limits.takeMemory(size)) return false
    if (group.size > 1) group.movedAt = now
    this.batch.add(group, sequenceId)
    if (isOld) this.batch.flush()
    return true
  }

  /**
   * Its first entry's bytes come with the place: who is interrupted before has taken nothing. A stream's come later; it
   * is read from here on.
   */
  private admitAlone(group: SendGroup, sequenceId: number, now: number): boolean {
    const outgoing = this.deps.entries.outgoingOf(group, group.next, sequenceId, this.deps.entries.dataKey)
    const error = this.deps.entries.cut(outgoing)
    if (error !== undefined) {
      this.state.failGroup(group, error)
      return true
    }
    const bytes = outgoing.nextSize
    const { feed } = outgoing
    if (feed === undefined && (!this.state.limits.hasWindow(outgoing, bytes) || !this.state.limits.takeMemory(bytes))) {
      return false
    }
    // Written in the order of the calls: what came before it may not come behind it.
    this.batch.flush()
    outgoing.isFirstTry = outgoing.item.fields?.sequenceId === undefined && sequenceId > this.state.sequenceIds.stored
    this.state.sequenceIds.take(sequenceId)
    group.next++
    this.state.limits.takePlace()
    this.deps.events.started(outgoing)
    if (feed === undefined) this.pushNext(outgoing, now)
    if (!outgoing.isWritten) this.state.current = outgoing
    return true
  }

  /**
   * Writes the message's next chunks as far as its bytes are here, and window and budget go. True when it is written to
   * its end, or given up.
   */
  private writeChunks(outgoing: OwnEntryMessage, now: number): boolean {
    const { feed } = outgoing
    const error = hasChanged(outgoing.item) ? this.state.error(changedError()) : feed?.error
    if (error !== undefined) {
      this.state.failEntries([], error, [outgoing])
      return true
    }
    while (!outgoing.isWritten) {
      const bytes = outgoing.nextSize
      if (feed !== undefined && !outgoing.hasNext) {
        feed.want(bytes)
        this.state.answers.push(() => feed.onRoom?.())
        return false
      }
      if (!this.state.limits.hasWindow(outgoing, bytes) || !this.state.limits.takeMemory(bytes)) return false
      this.pushNext(outgoing, now)
    }
    this.state.current = undefined
    return true
  }

  /** Writes a message's next chunk, or all of it when it goes whole. Its bytes have been taken from the budget. */
  private pushNext(outgoing: OwnEntryMessage, now: number): void {
    const { group, next: chunkId } = outgoing
    const entry = this.deps.entries.nextEntry(outgoing)
    // One that goes whole has to be there in time from its call on.
    if (outgoing.isChunked || outgoing.feed !== undefined || group.size > 1) group.movedAt = now
    this.state.limits.hold(entry)
    this.deps.events.sent(outgoing, chunkId, entry.bytes)
    this.state.pending.push(entry)
  }

  // ---- the end -------------------------------------------------------------------------------------------------

  /** Called by the sweeper. */
  sweep(): void {
    if (failLateSends(this.deps, this.state, this.batch)) this.run()
  }

  /** No new sends from now on; those that are in hand go on. */
  refuse(error: PulsarError.PulsarError): void {
    this.refused ??= error
  }

  /** Nothing can be sent any more, and every caller hears why. */
  fail(error: PulsarError.PulsarError): void {
    if (this.ended !== undefined) return
    this.refused = this.ended = error
    this.state.transactional.onSessionEnded()
    this.failAll(error)
  }

  /** Fails everything that is in hand. What is sent later is not concerned. */
  failAll(error: PulsarError.PulsarError): void {
    this.state.failEntries(
      this.state.pending.clear(),
      error,
      this.state.current === undefined ? [] : [this.state.current]
    )
    this.batch.fail(error)
    this.state.failLine(this.state.queue.clear(), error)
  }

  /** Fails what is in hand of one transaction. Nothing of it is written afterwards. */
  withdraw(transaction: OpenTransaction, error: PulsarError.PulsarError): void {
    const isOwn = (it: Entry | SendGroup) => it.transaction === transaction
    const { current } = this.state
    this.state.failLine(this.state.queue.remove(isOwn), error)
    this.state.failEntries(
      this.state.pending.remove(isOwn),
      error,
      current !== undefined && isOwn(current.group) ? [current] : []
    )
    if (this.batch.transaction === transaction) this.batch.fail(error)
    this.resending.writable()
    this.run()
  }

  /** Waits until everything that was sent before is settled; fails when one of those sends failed. */
  readonly flush: Effect.Effect<void, PulsarError.PulsarError> = Effect.callback((resume) => {
    if (this.ended !== undefined) return resume(Effect.fail(this.ended))
    const flush = this.state.sends.flush(resume)
    this.run()
    return Effect.sync(() => this.state.sends.cancel(flush))
  })
}
