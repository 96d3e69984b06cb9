/**
 * One subscription: its cursor, and the dispatcher of its current consumers.
 *
 * The connected consumers decide the subscription type. When none is connected, the next one may choose another type.
 */
import type { MessageIdData } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import { type BoundedLog, makeLog } from "./boundedLog.ts"
import type { Consumer, SubType } from "./consumer.ts"
import { type AckSet, Cursor } from "./cursor.ts"
import { type Dispatcher, type DispatcherContext, SingleActiveDispatcher, tellEnd } from "./dispatcher.ts"
import { type Position, positionOf } from "./entryLog.ts"
import { type Refusal, refusal } from "./refusal.ts"
import { type KeyPolicy, SharedDispatcher } from "./sharedDispatcher.ts"
import { PendingAcks } from "./transactions/pendingAcks.ts"
import type { TransactionRef } from "./transactions/transactionBuffer.ts"

/** One acknowledged id, as the client sent it. */
export interface AckRecord {
  readonly ledgerId: number
  readonly entryId: number
  readonly how: "cumulative" | "individual"
  /** The unacknowledged messages of a batch, when the id acknowledges only some of them. */
  readonly ackSet: AckSet | undefined
  /** The validation error with which the client reported an unreadable entry. */
  readonly validationError: string | undefined
  readonly consumerId: number
  readonly connection: number
}

export interface SubscriptionOptions {
  readonly name: string
  readonly durable: boolean
  /** The index of the last entry that counts as acknowledged. */
  readonly mark: number
  readonly batchIndexAcks: boolean
  readonly logLimit: number
  readonly context: Omit<DispatcherContext, "cursor" | "pendingAcks">
}

export class Subscription {
  readonly name: string
  readonly durable: boolean
  readonly cursor: Cursor
  readonly acks: BoundedLog<AckRecord>
  dispatcher: Dispatcher | undefined
  lastJoinedAt = 0
  lastAckedAt = 0
  /** The mark-delete position to report at this index, where the log can't name it: in a deleted ledger, or in an empty one. */
  markAlias: { readonly index: number; readonly position: Position } | undefined
  /** The mark, its position and the log's first index at the subscription's creation. */
  private readonly first: { readonly mark: number; readonly position: Position; readonly stored: number }
  private readonly batchIndexAcks: boolean
  private readonly context: DispatcherContext

  constructor(options: SubscriptionOptions) {
    this.name = options.name
    this.durable = options.durable
    this.cursor = new Cursor(options.mark)
    const { context: { log }, mark } = options
    this.first = { mark, position: log.position(mark), stored: log.first }
    this.batchIndexAcks = options.batchIndexAcks
    this.acks = makeLog(options.logLimit)
    this.context = { ...options.context, cursor: this.cursor, pendingAcks: new PendingAcks(this.cursor) }
  }

  get markPosition(): Position {
    const { context: { log, quirks }, cursor: { mark }, first, markAlias } = this
    const moved = quirks.marksNextLedger === true && mark !== first.mark ? log.ledgerStartAfter(mark) : undefined
    if (moved !== undefined || mark === markAlias?.index) return moved ?? markAlias!.position
    if (mark >= log.first - 1) return log.position(mark)
    // A trim leaves the cursor of a compacted read behind.
    return mark >= first.stored ? log.position(mark, true) : first.position
  }

  get consumers(): ReadonlyArray<Consumer> {
    return this.dispatcher?.consumers ?? []
  }

  /** Why a consumer of this type and Key_Shared policy can't join the connected ones, or undefined if it can. */
  misfit(type: SubType, policy: KeyPolicy): string | undefined {
    const dispatcher = this.dispatcher
    if (dispatcher === undefined || dispatcher.consumers.length === 0) return undefined
    if (dispatcher.type !== type) {
      return `Subscription is of different type. Active subscription type of '${dispatcher.type}' is different than ` +
        `the connecting consumer's type '${type}'.`
    }
    if (!(dispatcher instanceof SharedDispatcher) || type !== "Key_Shared") return undefined
    if (dispatcher.policy.sticky !== policy.sticky) {
      const mode = (sticky: boolean) => sticky ? "STICKY" : "AUTO_SPLIT"
      return `Subscription is of different type. Active subscription key_shared mode of ` +
        `'${mode(dispatcher.policy.sticky)}' is different than the connecting consumer's key_shared mode ` +
        `'${mode(policy.sticky)}'.`
    }
    if ((dispatcher.policy.buckets === undefined) !== (policy.buckets === undefined)) {
      return "Subscription is of different type. Only one of the consumers asks for entry-bucket dispatch."
    }
    if (dispatcher.policy.allowOutOfOrder !== policy.allowOutOfOrder) {
      const [here, there] = policy.allowOutOfOrder ? ["does not allow", "allows it"] : ["allows", "does not allow it"]
      return `Subscription is of different type. Active subscription ${here} out of order delivery while the ` +
        `connecting consumer ${there}.`
    }
    return undefined
  }

  add(consumer: Consumer, type: SubType, policy: KeyPolicy): void {
    if (this.dispatcher === undefined || this.dispatcher.consumers.length === 0) {
      this.dispatcher = type === "Exclusive" || type === "Failover"
        ? new SingleActiveDispatcher(type, this.context)
        : new SharedDispatcher(type, policy, this.context, this.dispatcher)
    }
    this.lastJoinedAt = this.context.now()
    this.dispatcher.add(consumer)
  }

  /** Removes and returns all consumers. The caller notifies them. */
  removeAll(): ReadonlyArray<Consumer> {
    const all = this.consumers.slice()
    this.dispatcher?.close()
    return all
  }

  acknowledge(
    consumer: Consumer,
    cumulative: boolean,
    ids: ReadonlyArray<MessageIdData>,
    validationError: string | undefined
  ): void {
    this.lastAckedAt = this.context.now()
    this.context.end.isAnnounced = false
    if (cumulative && ids.length !== 1) {
      consumer.link.violation("AckIgnored", `a cumulative acknowledgement with ${ids.length} ids does nothing`)
      return
    }
    if (cumulative && this.dispatcher instanceof SharedDispatcher) {
      consumer.link.violation("AckIgnored", `a cumulative acknowledgement on ${this.dispatcher.type} does nothing`)
      return
    }
    for (const id of ids) {
      const position = positionOf(id)
      // A client acknowledges the id `-1:-1` only for its statistics.
      if (!cumulative && position.ledgerId === -1) continue
      const left = id.ackSet.length > 0 ? id.ackSet.map(Uint64.toBigInt) : undefined
      this.acks.push({
        ...position,
        how: cumulative ? "cumulative" : "individual",
        ackSet: left,
        validationError,
        consumerId: consumer.id,
        connection: consumer.link.id
      })
      if (cumulative) this.ackCumulative(position, left)
      else this.ackIndividual(position, left)
    }
    tellEnd(this.context, this.consumers)
  }

  /** Acknowledges entries in a transaction: all of them, or none on a conflict. */
  acknowledgeIn(transaction: TransactionRef, ids: ReadonlyArray<MessageIdData>): Refusal | undefined {
    const { log, pendingAcks } = this.context
    const acks = ids.flatMap((id) => {
      const index = log.find(positionOf(id))
      if (index === undefined) return []
      const left = id.ackSet.length > 0 ? id.ackSet.map(Uint64.toBigInt) : undefined
      return [{ transaction, index, left, messages: index >= log.first ? log.at(index).messages : 1 }]
    })
    // Remove the entries from their consumer before the conflict check, as a real broker does. So after a conflict, the
    // consumer can't request redelivery of the other entries in the same ACK.
    for (const { index, left } of acks) if (left === undefined) this.dispatcher?.takeFromConsumer(index)
    if (acks.some((ack) => pendingAcks.conflicts(ack))) {
      return refusal("TransactionConflict", "the message is acknowledged already, or in pending ack status")
    }
    for (const ack of acks) pendingAcks.add(ack)
    return undefined
  }

  /** A commit acknowledges the transaction's entries. An abort delivers them again at once. */
  endTransaction(transaction: TransactionRef, isCommitted: boolean): void {
    const aborted: Array<number> = []
    for (const ack of this.context.pendingAcks.takeEnded()) {
      if (isCommitted && ack.transaction === transaction) {
        this.ackIndividual(this.context.log.position(ack.index), ack.left)
      } else aborted.push(ack.index)
    }
    if (aborted.length > 0) this.dispatcher?.aborted(aborted)
  }

  private ackIndividual(position: Position, left: AckSet | undefined): void {
    const { cursor } = this
    const index = this.context.log.find(position)
    if (index === undefined) return
    if (left === undefined) {
      if (cursor.ack(index)) this.dispatcher?.acked(index)
    } else if (this.batchIndexAcks && index >= this.context.log.first) {
      if (cursor.ackBatch(index, left, this.context.log.at(index).messages)) this.dispatcher?.acked(index)
    }
  }

  private ackCumulative(position: Position, left: AckSet | undefined): void {
    const { log } = this.context
    // An id past the end acknowledges nothing, and one in a deleted ledger is already acknowledged. The position before
    // a ledger's first entry means the previous ledger's last entry.
    const index = position.entryId < 0 ? log.ceiling(position) - 1 : log.find(position)
    if (index === undefined) return
    if (left !== undefined && !this.batchIndexAcks) this.cursor.ackUpTo(index - 1, undefined, 1)
    else this.cursor.ackUpTo(index, left, index >= log.first ? log.at(index).messages : 1)
    this.dispatcher?.acked(index)
  }

  /**
   * Moves the cursor so that `index` is next. Of a batch there, only the messages in `left` remain unacknowledged.
   * Returns the consumers to disconnect: all on a shared subscription, otherwise the active one.
   */
  moveTo(index: number, left: AckSet | undefined): ReadonlyArray<Consumer> {
    const disturbed = this.dispatcher?.disturbedBySeek().slice() ?? []
    if (disturbed.length === this.consumers.length) this.dispatcher?.close()
    else for (const consumer of disturbed) this.dispatcher?.remove(consumer)
    this.cursor.reset(index - 1)
    if (left !== undefined && this.batchIndexAcks) this.cursor.setAckSet(index, left)
    this.dispatcher?.reset()
    return disturbed
  }
}
