/**
 * The entries that one send path has written in transactions: which are on their way to the broker, and which are stored
 * exactly once.
 *
 * The send path forgets an entry whose send has failed, although the frame may still arrive. This record does not, because
 * a transaction must not end before that frame. Entries outside transactions are never kept here.
 */
import * as Effect from "effect/Effect"
import { callUserCode } from "../internal/callUserCode.ts"
import { Fifo } from "../internal/fifo.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { OpenTransaction, SendParticipant } from "../Transaction/openTransaction.ts"
import type { Entry } from "./entryWriter.ts"
import type { SendGroup } from "./pipeline/pendingSend.ts"
import { isOf } from "./unconfirmedEntries.ts"

/** The send path, as far as a transaction needs it. */
interface Path {
  readonly topic: string
  readonly flush: Effect.Effect<void, PulsarError>
  withdraw(transaction: OpenTransaction, error: PulsarError): void
}

/** One transaction's part of a send path. */
class TransactionSends implements SendParticipant {
  readonly groups = new Set<SendGroup>()
  /** The written entries without a receipt, each with the number of its writes. */
  readonly writes = new Map<Entry, number>()
  /** The frames without an answer. */
  inFlight = 0
  onQuiet: (() => void) | undefined
  private readonly transaction: OpenTransaction
  private readonly path: Path

  constructor(transaction: OpenTransaction, path: Path) {
    this.transaction = transaction
    this.path = path
  }

  readonly settle = Effect.map(
    Effect.suspend(() => this.groups.size === 0 ? Effect.void : Effect.ignore(this.path.flush)),
    () => {
      if (this.writes.size === 0) return
      this.transaction.doom("disconnected", `a message to ${this.path.topic} was written and got no receipt`)
    }
  )

  readonly quiet = Effect.callback<void>((resume) => {
    if (this.inFlight === 0) resume(Effect.void)
    else this.onQuiet = () => resume(Effect.void)
  })

  withdraw(error: PulsarError): void {
    if (this.groups.size > 0) this.path.withdraw(this.transaction, error)
  }
}

export class TransactionalEntries {
  private readonly path: Path
  private readonly inFlight = new Fifo<Entry>()

  constructor(path: Path) {
    this.path = path
  }

  /** A group becomes a part of a transaction. Returns the error when the transaction has ended meanwhile. */
  join(group: SendGroup, transaction: OpenTransaction): PulsarError | undefined {
    if (!transaction.isOpen) return transaction.endedError("send", this.path.topic)
    if (!transaction.sends.has(this)) transaction.sends.set(this, new TransactionSends(transaction, this.path))
    group.transaction = transaction
    this.sendsOf(transaction).groups.add(group)
    return undefined
  }

  /** Nothing of the group is under way any more. */
  onGroupEnded(group: SendGroup): void {
    if (group.transaction !== undefined) this.sendsOf(group.transaction).groups.delete(group)
  }

  /** Writes an entry. One whose transaction is over holds the line up until the abort withdraws it. */
  write(entry: Entry, write: (frame: Entry["frame"]) => boolean): boolean {
    const { frame, transaction } = entry
    if (transaction === undefined) return write(frame)
    if (!transaction.mayWrite || !write(frame)) return false
    const sends = this.sendsOf(transaction)
    sends.writes.set(entry, (sends.writes.get(entry) ?? 0) + 1)
    sends.inFlight++
    this.inFlight.push(entry)
    return true
  }

  /** The broker has answered a frame, with a receipt or an error. */
  onAnswer(sequenceId: number, isOutOfTurn: boolean): void {
    const first = this.inFlight.peek()
    if (first === undefined) return
    if (isOf(first, sequenceId)) return this.arrived(this.inFlight.shift()!)
    if (!isOutOfTurn) return
    const found = [...this.inFlight].find((entry) => isOf(entry, sequenceId))
    for (const entry of this.inFlight.filter((other) => other !== found)) this.arrived(entry)
  }

  /** The broker has made the producer anew, or the producer has ended: earlier frames are not stored any more. */
  onSessionEnded(): void {
    for (const entry of this.inFlight.clear()) this.arrived(entry)
  }

  /** An entry has its receipt. `isNew`: the broker has stored this write, and not dropped it as a duplicate. */
  onReceipt(entry: Entry, isNew: boolean): void {
    const { transaction } = entry
    if (transaction === undefined) return
    const { writes } = this.sendsOf(transaction)
    const isRepeated = writes.get(entry) !== 1
    writes.delete(entry)
    const message = `a message to ${this.path.topic}`
    if (isNew && isRepeated) {
      transaction.doom("disconnected", `${message} was written again after a reconnect, and may be stored twice`)
    } else if (!isNew && (!isRepeated || entry.damaged === true || entry.outgoing?.damaged === true)) {
      transaction.doom("duplicate", `deduplication dropped ${message}; check the producer's name and initialSequenceId`)
    }
  }

  /** The broker has refused an entry. An earlier write of it may be stored all the same. */
  onRefused(entry: Entry): void {
    const writes = entry.transaction && this.sendsOf(entry.transaction).writes
    if (writes?.get(entry) === 1) writes.delete(entry)
  }

  private arrived({ transaction }: Entry): void {
    const sends = this.sendsOf(transaction!)
    const { onQuiet } = sends
    // Later, because the send path is in the middle of a change.
    if (--sends.inFlight === 0 && onQuiet !== undefined) queueMicrotask(() => callUserCode(onQuiet))
  }

  private sendsOf(transaction: OpenTransaction): TransactionSends {
    return transaction.sends.get(this) as TransactionSends
  }
}
