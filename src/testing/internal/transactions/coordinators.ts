/**
 * The transaction coordinators of a cluster: open transactions, their time to live, and their end on topics and subscriptions.
 * A classic coordinator forgets a transaction at its end, as a real one does. One of scalable topics remembers the outcome.
 */
import type { Long } from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"
import type { Topic, TopicContext } from "../topic.ts"
import type { TransactionRef } from "./transactionBuffer.ts"

export interface CoordinatorOptions {
  /** The number of transaction coordinators. 0 disables transactions. */
  readonly transactionCoordinators: number
  readonly maxOpenTransactions: number
}

export interface TransactionFields {
  readonly txnidMostBits: Long
  readonly txnidLeastBits: Long
}

export interface Transaction {
  readonly name: string
  readonly coordinator: number
  readonly serial: number
  readonly partitions: Set<string>
  readonly subscriptions: Array<{ readonly topic: string; readonly subscription: string }>
  readonly cancelExpiry: () => void
  isOpen: boolean
}

export const nameOfTransaction = ({ txnidLeastBits, txnidMostBits }: TransactionFields): string =>
  `(${Uint64.toBigInt(txnidMostBits)},${Uint64.toBigInt(txnidLeastBits)})`

const rememberedOutcomes = 10_000

export class Coordinators {
  /** The coordinators that a client has connected to since they were unloaded. */
  readonly loaded = new Set<number>()
  readonly open = new Map<string, Transaction>()
  /** Whether each of the newest ended transactions was committed. */
  readonly outcomes = new Map<string, boolean>()
  private readonly onEnded: () => void
  private readonly options: CoordinatorOptions & Pick<TopicContext, "schedule">
  private readonly topics: ReadonlyMap<string, Topic>
  private serial = 0

  constructor(
    options: CoordinatorOptions & Pick<TopicContext, "schedule">,
    topics: ReadonlyMap<string, Topic>,
    onEnded = () => {}
  ) {
    this.onEnded = onEnded
    this.options = options
    this.topics = topics
  }

  /** Opens a transaction. Returns undefined if the coordinator has too many open ones. */
  begin(coordinator: number, timeToLive: number): Transaction | undefined {
    const own = [...this.open.values()].filter((other) => other.coordinator === coordinator)
    if (own.length >= this.options.maxOpenTransactions) return undefined
    const serial = this.serial++
    const transaction: Transaction = {
      name: `(${coordinator},${serial})`,
      coordinator,
      serial,
      partitions: new Set(),
      subscriptions: [],
      cancelExpiry: this.options.schedule(Math.max(1, timeToLive), () => this.end(transaction, false)),
      isOpen: true
    }
    this.open.set(transaction.name, transaction)
    return transaction
  }

  /** The transaction that a SEND or ACK names, if it names one. It may have ended. */
  named(command: TransactionFields): TransactionRef | undefined {
    if (!Object.hasOwn(command, "txnidMostBits")) return undefined
    return this.open.get(nameOfTransaction(command)) ?? { isOpen: false }
  }

  /** Like `named`. A segment and its subscriptions take part in a transaction even if the client has not registered them. */
  joined(command: TransactionFields, topic: string, subscription: string | undefined): TransactionRef | undefined {
    if (!Object.hasOwn(command, "txnidMostBits")) return undefined
    const found = this.open.get(nameOfTransaction(command))
    if (subscription === undefined) found?.partitions.add(topic)
    else if (!found?.subscriptions.some((it) => it.topic === topic && it.subscription === subscription)) {
      found?.subscriptions.push({ topic, subscription })
    }
    return this.named(command)
  }

  /** Ends a transaction on the topics and subscriptions that the client registered with it, and on no others. */
  end(transaction: Transaction, isCommitted: boolean): void {
    transaction.isOpen = false
    this.open.delete(transaction.name)
    this.outcomes.set(transaction.name, isCommitted)
    if (this.outcomes.size > rememberedOutcomes) this.outcomes.delete(this.outcomes.keys().next().value!)
    for (const name of transaction.partitions) {
      const topic = this.topics.get(name)
      topic?.transactions.end(transaction, isCommitted)
      topic?.dispatch()
    }
    for (const { subscription, topic } of transaction.subscriptions) {
      this.topics.get(topic)?.subscriptions.get(subscription)?.endTransaction(transaction, isCommitted)
    }
    this.onEnded()
    transaction.cancelExpiry()
  }
}
