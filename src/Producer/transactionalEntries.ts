/**
 * Tracks the entries that one pipeline has written in transactions: which are still in flight, and whether each was
 * stored exactly once.
 *
 * The pipeline forgets an entry whose send has failed, although its frame may still reach the broker. This record keeps
 * it, because a transaction must not end before that frame arrives. Non-transactional entries are not tracked.
 */
import * as Effect from "effect/Effect"
import { callUserCode } from "../internal/callUserCode.ts"
import { Fifo } from "../internal/fifo.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { OpenTransaction, SendParticipant } from "../Transaction/openTransaction.ts"
import type { Entry } from "./entryWriter.ts"
import type { SendGroup } from "./pipeline/pendingSend.ts"
import { isOf } from "./unconfirmedEntries.ts"

/** The part of the pipeline that a transaction needs. */
interface Pipeline {
  readonly topic: string
  readonly flush: Effect.Effect<void, PulsarError>
  withdraw(transaction: OpenTransaction, error: PulsarError): void
}

/** The sends of one transaction in one pipeline. */
class TransactionSends implements SendParticipant {
  readonly groups = new Set<SendGroup>()
  /** The written entries that have no receipt, each with the number of times it was written. */
  readonly writes = new Map<Entry, number>()
  /** The number of written frames that the broker has not answered. */
  inFlight = 0
  onQuiet: (() => void) | undefined
  private readonly transaction: OpenTransaction
  private readonly pipeline: Pipeline

  constructor(transaction: OpenTransaction, pipeline: Pipeline) {
    this.transaction = transaction
    this.pipeline = pipeline
  }

  readonly settle = Effect.map(
    Effect.suspend(() => this.groups.size === 0 ? Effect.void : Effect.ignore(this.pipeline.flush)),
    () => {
      if (this.writes.size === 0) return
      this.transaction.doom("disconnected", `a message to ${this.pipeline.topic} was written and got no receipt`)
    }
  )

  readonly quiet = Effect.callback<void>((resume) => {
    if (this.inFlight === 0) resume(Effect.void)
    else this.onQuiet = () => resume(Effect.void)
  })

  withdraw(error: PulsarError): void {
    if (this.groups.size > 0) this.pipeline.withdraw(this.transaction, error)
  }
}

export class TransactionalEntries {
  private readonly pipeline: Pipeline
  private readonly inFlight = new Fifo<Entry>()

  constructor(pipeline: Pipeline) {
    this.pipeline = pipeline
  }

  get isInFlight(): boolean {
    return this.inFlight.peek() !== undefined
  }

  /** Adds a send group to a transaction. Returns an error if the transaction has already ended. */
  join(group: SendGroup, transaction: OpenTransaction, mayJoin = transaction.isOpen): PulsarError | undefined {
    if (!mayJoin) return transaction.endedError("send", this.pipeline.topic)
    if (!transaction.sends.has(this)) transaction.sends.set(this, new TransactionSends(transaction, this.pipeline))
    group.transaction = transaction
    this.sendsOf(transaction).groups.add(group)
    return undefined
  }

  /** Removes a send from its transaction's unfinished sends, once none of its messages is pending. */
  onGroupEnded(group: SendGroup): void {
    if (group.transaction !== undefined) this.sendsOf(group.transaction).groups.delete(group)
  }

  /**
   * Writes an entry, and tracks it if it is transactional. Returns false for an entry whose transaction is aborting or
   * about to expire. That entry then holds up later ones, until the abort removes it from the pending queue.
   */
  write(entry: Entry, write: (frame: Entry["frame"], isTransactional: boolean) => boolean): boolean {
    const { frame, transaction } = entry
    if (transaction === undefined) return write(frame, false)
    if (!transaction.mayWrite || !write(frame, true)) return false
    const sends = this.sendsOf(transaction)
    sends.writes.set(entry, (sends.writes.get(entry) ?? 0) + 1)
    sends.inFlight++
    this.inFlight.push(entry)
    return true
  }

  /** Marks a frame as answered, whether by a receipt or by an error. */
  onAnswer(sequenceId: number, isOutOfTurn: boolean): void {
    const first = this.inFlight.peek()
    if (first === undefined) return
    if (isOf(first, sequenceId)) return this.arrived(this.inFlight.shift()!)
    if (!isOutOfTurn) return
    const found = [...this.inFlight].find((entry) => isOf(entry, sequenceId))
    for (const entry of this.inFlight.removeUnless((other) => other !== found)) this.arrived(entry)
  }

  /** Called when the producer reconnects or ends. Frames written before that can no longer reach the topic. */
  onSessionEnded(): void {
    for (const entry of this.inFlight.clear()) this.arrived(entry)
  }

  /**
   * Aborts the transaction if a receipt shows that its entry may be stored twice or was dropped. `isNew` is false for a
   * duplicate.
   */
  onReceipt(entry: Entry, isNew: boolean): void {
    const { transaction } = entry
    if (transaction === undefined) return
    const { writes } = this.sendsOf(transaction)
    const isRepeated = writes.get(entry) !== 1
    writes.delete(entry)
    const message = `a message to ${this.pipeline.topic}`
    if (isNew && isRepeated) {
      transaction.doom("disconnected", `${message} was written again after a reconnect, and may be stored twice`)
    } else if (!isNew && entry.isOvertaken === true) {
      transaction.doom("disconnected", `${message} was overtaken before a reconnect, and may be lost`)
    } else if (!isNew && (!isRepeated || entry.damaged === true || entry.unbatched?.damaged === true)) {
      transaction.doom("duplicate", `deduplication dropped ${message}; check the producer's name and initialSequenceId`)
    }
  }

  /**
   * Stops tracking an entry that the broker rejected. An entry that was written more than once stays tracked, because
   * an earlier write may have been stored.
   */
  onRefused(entry: Entry): void {
    const writes = entry.transaction && this.sendsOf(entry.transaction).writes
    if (writes?.get(entry) === 1) writes.delete(entry)
  }

  /** Stops tracking an entry whose messages leave a sealed segment, and aborts its transaction if they may be stored there. */
  onMoved(entry: Entry): void {
    const { transaction } = entry
    if (transaction === undefined) return
    this.sendsOf(transaction).writes.delete(entry)
    if (entry.isInDoubt !== true) return
    transaction.doom("disconnected", `the receipt of a message to ${this.pipeline.topic} was lost before its seal`)
  }

  private arrived({ transaction }: Entry): void {
    const sends = this.sendsOf(transaction!)
    const { onQuiet } = sends
    // Call back in a microtask, because the pipeline is in the middle of a state change.
    if (--sends.inFlight === 0 && onQuiet !== undefined) queueMicrotask(() => callUserCode(onQuiet))
  }

  private sendsOf(transaction: OpenTransaction): TransactionSends {
    return transaction.sends.get(this) as TransactionSends
  }
}
