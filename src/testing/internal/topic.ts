/**
 * The state and rules of one topic or partition: its entries, producers and subscriptions. The protocol commands that
 * report them to clients are built elsewhere.
 */
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import { compact } from "./compaction.ts"
import type { Consumer, Link } from "./consumer.ts"
import { type Entry, EntryLog } from "./entryLog.ts"
import type { Quirks } from "./quirks.ts"
import { type Refusal, refusal } from "./refusal.ts"
import { isSegmentName } from "./scalable/segments.ts"
import { Subscription } from "./subscription.ts"
import { TransactionBuffer } from "./transactions/transactionBuffer.ts"

/** The state of the cluster that a topic needs. */
export interface TopicContext {
  readonly now: () => number
  readonly schedule: (millis: number, run: () => void) => () => void
  readonly nextLedgerId: () => number
  readonly failoverDelayMillis: number
  readonly batchIndexAcks: boolean
  readonly maxEntriesPerLedger: number
  readonly logLimit: number
  readonly quirks: Quirks
}

/** How long a cursor outlives its consumer with the quirk `deletesCursorsLate`. */
const lateDeletionMillis = 20

export const accessModes = ["Shared", "Exclusive", "WaitForExclusive", "ExclusiveWithFencing"] as const
export type AccessMode = typeof accessModes[number]

export interface ProducerOptions {
  readonly link: Link
  readonly id: number
  readonly name: string
  readonly epoch: number
  readonly accessMode: AccessMode
  /** The topic epoch that an exclusive producer was given earlier. */
  readonly topicEpoch: number | undefined
  readonly metadata: Readonly<Record<string, string>>
}

export interface Producer extends ProducerOptions {
  messagesIn: number
}

/** A producer's highest sequence ids for deduplication: the last one stored, and the last one with a receipt. */
interface Sequence {
  pushed: number
  persisted: number
}

/** The result of the deduplication check for a message. */
export type Verdict = "new" | "duplicate" | "undecided"

/** Gives a waiting producer the topic's new epoch, or refuses it. */
type EndOfWait = (outcome: number | Refusal) => void

export class Topic {
  readonly name: string
  readonly partition: number
  readonly isPersistent: boolean
  readonly isSegment: boolean
  readonly log: EntryLog
  readonly transactions = new TransactionBuffer()
  readonly producers = new Map<string, Producer>()
  readonly subscriptions = new Map<string, Subscription>()
  deduplication: boolean
  /** The topic's own maximum message size. Chunks are exempt. */
  maxMessageSize: number | undefined
  isTerminated = false
  messagesIn = 0
  /** With transactions on, Pulsar 5.0.1 repeats its first answer for a segment's last message until the segment is loaded again. */
  firstLastMessage: ReturnType<Topic["lastMessage"]> | undefined
  private epoch: number | undefined
  private exclusive: Producer | undefined
  private readonly waiting: Array<{ readonly producer: Producer; readonly ready: EndOfWait }> = []
  private readonly sequences = new Map<string, Sequence>()
  private readonly context: TopicContext

  constructor(name: string, deduplication: boolean, context: TopicContext) {
    this.name = name
    this.partition = partitionOf(name)
    this.isPersistent = !name.startsWith("non-persistent:")
    this.isSegment = isSegmentName(name)
    this.deduplication = deduplication && this.isPersistent
    this.context = context
    this.log = new EntryLog(context.nextLedgerId())
  }

  /** The last sequence id that deduplication knows of a producer. */
  lastSequenceId(producerName: string): number {
    return this.deduplication ? this.sequences.get(producerName)?.pushed ?? -1 : -1
  }

  /**
   * Adds a producer, now or later through `ready`. If another producer has its name, the result is `Held`, and the caller
   * tries again if that producer's connection proves dead.
   */
  addProducer(
    options: ProducerOptions,
    ready: EndOfWait
  ):
    | { readonly _tag: "Added"; readonly topicEpoch: number | undefined }
    | { readonly _tag: "Waiting" }
    | { readonly _tag: "Held"; readonly by: Producer }
    | Refusal
  {
    if (this.isTerminated) return terminated
    const producer: Producer = { ...options, messagesIn: 0 }
    const access = this.access(producer, ready)
    if (access !== undefined) return access
    const holder = this.producers.get(producer.name)
    if (holder !== undefined) {
      const isSuccessor = holder.link === producer.link && holder.id === producer.id && holder.epoch < producer.epoch
      if (!isSuccessor) return { _tag: "Held", by: holder }
    }
    this.producers.set(producer.name, producer)
    return { _tag: "Added", topicEpoch: producer.accessMode === "Shared" ? this.epoch : this.claim(producer) }
  }

  removeProducer(link: Link, id: number): void {
    const at = this.waiting.findIndex(({ producer }) => producer.link === link && producer.id === id)
    if (at >= 0) this.waiting.splice(at, 1)
    for (const [name, producer] of this.producers) {
      if (producer.link === link && producer.id === id) this.producers.delete(name)
    }
    if (this.exclusive?.link === link && this.exclusive.id === id) this.exclusive = undefined
    if (this.exclusive === undefined && this.producers.size === 0) {
      const next = this.waiting.shift()
      if (next !== undefined) {
        this.producers.set(next.producer.name, next.producer)
        next.ready(this.claim(next.producer))
      }
    }
  }

  private claim(producer: Producer): number {
    this.exclusive = producer
    // A reconnecting producer keeps its topic epoch. A new exclusive producer starts the next one.
    return this.epoch = producer.topicEpoch ?? (this.epoch === undefined ? 0 : this.epoch + 1)
  }

  private access(producer: Producer, ready: EndOfWait) {
    const holder = this.exclusive
    const epochIsOld = producer.topicEpoch !== undefined && producer.topicEpoch < (this.epoch ?? 0)
    const epochMoved =
      `Topic epoch has already moved. Current epoch: ${this.epoch}, Producer epoch: ${producer.topicEpoch}`
    switch (producer.accessMode) {
      case "Shared": {
        if (holder === undefined && this.waiting.length === 0) return undefined
        return refusal(
          "ProducerBusy",
          `${javaException}ProducerBusyException: Topic has an existing exclusive producer: ${holder?.name ?? ""}`
        )
      }
      case "Exclusive":
      case "WaitForExclusive": {
        const isFree = holder === undefined && this.producers.size === 0
        if (isFree && !epochIsOld) return undefined
        // Pulsar too never checks the epoch of a producer that has to wait.
        if (producer.accessMode === "WaitForExclusive" && !isFree) {
          this.waiting.push({ producer, ready })
          return { _tag: "Waiting" as const }
        }
        const why = holder !== undefined
          ? `Topic has an existing exclusive producer: ${holder.name}`
          : this.producers.size > 0
          ? "Topic has existing shared producers"
          : epochMoved
        return refusal("ProducerFenced", `${javaException}ProducerFencedException: ${why}`)
      }
      case "ExclusiveWithFencing": {
        for (const { id, link } of this.producers.values()) link.producerFenced(id)
        this.producers.clear()
        for (const waiting of this.waiting.splice(0)) waiting.producer.link.producerFenced(waiting.producer.id)
        this.exclusive = undefined
        // Pulsar too checks the epoch only after it has dropped the others.
        return epochIsOld
          ? refusal("ProducerFenced", `${javaException}ProducerFencedException: ${epochMoved}`)
          : undefined
      }
    }
  }

  /** Decides whether a message is a duplicate. `sequenceId` and `highest` are the lowest and highest ids of a batch. */
  judge(
    producerName: string,
    sequenceId: number,
    highest: number,
    metadata: MessageMetadata,
    isChunk: boolean
  ): Verdict {
    if (!this.deduplication) return "new"
    // Only the last chunk of a message is checked, because all chunks have the same sequence id.
    if (isChunk && metadata.chunkId !== metadata.numChunksFromMsg - 1) return "new"
    const sequence = this.sequences.get(producerName)
    if (sequence === undefined) {
      this.sequences.set(producerName, { pushed: Math.max(sequenceId, highest), persisted: -1 })
      return "new"
    }
    if (sequenceId <= sequence.pushed) return sequenceId <= sequence.persisted ? "duplicate" : "undecided"
    sequence.pushed = Math.max(sequenceId, highest)
    return "new"
  }

  /** Marks a sequence id as persisted: its receipt was sent, or the connection for it is gone. */
  persisted(producerName: string, sequenceId: number): void {
    const sequence = this.sequences.get(producerName)
    if (sequence !== undefined && sequenceId > sequence.persisted) {
      sequence.persisted = Math.min(sequenceId, sequence.pushed)
    }
  }

  append(metadata: MessageMetadata, body: Uint8Array, payloadSize: number): Entry {
    const messages = Math.max(1, metadata.numMessagesInBatch)
    this.messagesIn += messages
    const entry = this.log.append(metadata, body, payloadSize, messages, this.context.now())
    if (entry.entryId + 1 >= this.context.maxEntriesPerLedger) this.log.roll(this.context.nextLedgerId())
    return entry
  }

  dispatch(): void {
    for (const { cursor, dispatcher } of this.subscriptions.values()) {
      dispatcher?.published()
      // A non-persistent topic forgets the entry, whether a consumer had a permit for it or not.
      if (!this.isPersistent && cursor.ack(this.log.end - 1)) dispatcher?.acked(this.log.end - 1)
    }
  }

  /** Returns an existing subscription, or creates one that starts after `mark`. */
  subscription(name: string, durable: boolean, mark: () => number): Subscription {
    let found = this.subscriptions.get(name)
    if (found === undefined) {
      const { batchIndexAcks, failoverDelayMillis, logLimit, now, schedule } = this.context
      found = new Subscription({
        name,
        durable,
        mark: this.isPersistent ? mark() : this.log.end - 1,
        batchIndexAcks,
        logLimit,
        context: {
          topic: this.name,
          partition: this.partition,
          isPersistent: this.isPersistent,
          log: this.log,
          transactions: this.transactions,
          isTerminated: () => this.isTerminated,
          quirks: this.context.quirks,
          end: { isAnnounced: false },
          now,
          schedule,
          failoverDelayMillis: this.isPersistent ? failoverDelayMillis : 0
        }
      })
      this.subscriptions.set(name, found)
    }
    return found
  }

  removeConsumer(subscription: Subscription, consumer: Consumer): void {
    subscription.dispatcher?.remove(consumer)
    if (this.context.quirks.deletesCursorsLate !== true) return this.dropIfOver(subscription)
    this.context.schedule(lateDeletionMillis, () => {
      if (this.subscriptions.get(subscription.name) === subscription) this.dropIfOver(subscription)
    })
  }

  /** Deletes a non-durable subscription, such as a reader's, once it has no consumers. */
  dropIfOver(subscription: Subscription): void {
    if (!subscription.durable && subscription.consumers.length === 0) this.subscriptions.delete(subscription.name)
  }

  terminate(): void {
    this.isTerminated = true
    if (this.isSegment) { for (const { ready } of this.waiting) ready(terminated) }
    this.dropProducers()
    for (const { consumers, dispatcher } of this.subscriptions.values()) {
      if (consumers.length > 0) dispatcher?.dispatch()
    }
  }

  get consumers(): ReadonlyArray<Consumer> {
    return [...this.subscriptions.values()].flatMap(({ consumers }) => consumers)
  }

  get isIdle(): boolean {
    return this.producers.size === 0 && this.waiting.length === 0 && this.consumers.length === 0
  }

  /** The index before which no durable subscription needs any entry. 0 without a durable subscription. */
  unneededBefore(): number {
    let least = Infinity
    for (const { cursor, durable } of this.subscriptions.values()) if (durable) least = Math.min(least, cursor.mark + 1)
    return least === Infinity ? 0 : least
  }

  /** Reloads the topic: no client is connected, and a new ledger begins. The caller has notified the clients. */
  reload(): void {
    this.firstLastMessage = undefined
    this.dropProducers()
    for (const subscription of this.subscriptions.values()) {
      subscription.removeAll()
      this.dropIfOver(subscription)
    }
    if (this.deduplication) this.readSequences()
    this.log.roll(this.context.nextLedgerId())
  }

  /**
   * Rebuilds the deduplication state from the entries. Each producer's last entry counts, even a chunk of an incomplete
   * message (seen on 4.0.8).
   */
  private readSequences(): void {
    for (const sequence of this.sequences.values()) sequence.persisted = sequence.pushed
    for (const { metadata } of this.log.stored()) {
      const last = Math.max(Uint64.toNumber(metadata.sequenceId), Uint64.toNumber(metadata.highestSequenceId))
      this.sequences.set(metadata.producerName, { pushed: last, persisted: last })
    }
  }

  private dropProducers(): void {
    this.producers.clear()
    this.waiting.length = 0
    this.exclusive = undefined
  }

  get hasLostLastId(): boolean {
    return this.context.quirks.losesLastId === true && this.isTerminated && this.log.newest.entryId < 0
  }

  /** Entry and batch index of the last message that can be read. */
  lastMessage(
    readsCompacted = false
  ): { readonly ledgerId: number; readonly entryId: number; readonly batchIndex: number } {
    const { log, transactions } = this
    let end = this.hasLostLastId ? 0 : transactions.readableEnd(log.end)
    while (this.context.quirks.namesMarkers !== true && transactions.isAborted(end - 1)) end--
    const compacted = readsCompacted && end <= (log.compacted?.horizon ?? -1) ? log.compacted : undefined
    const entry = compacted === undefined ? log.at(end - 1) : [...compacted.entries.values()].at(-1)
    if (entry === undefined) {
      const position = log.position(compacted === undefined ? end - 1 : -1)
      return { ...(position.entryId < 0 ? { ledgerId: -1, entryId: -1 } : position), batchIndex: -1 }
    }
    const { entryId, ledgerId, metadata } = entry
    const isBatch = Object.hasOwn(metadata, "numMessagesInBatch")
    return { ledgerId, entryId, batchIndex: isBatch ? metadata.numMessagesInBatch - 1 : -1 }
  }

  compact(): void {
    const { log, transactions } = this
    const { entries = new Map<number, Entry>(), horizon: from = 0 } = log.compacted ?? {}
    const horizon = transactions.readableEnd(log.end)
    const newer = log.stored().filter(({ index }) => index >= from && index < horizon && !transactions.isAborted(index))
    const kept = compact([...entries.values(), ...newer])
    log.compacted = { horizon, entries: new Map(kept.map((entry) => [entry.index, entry])) }
  }

  /** Deletes the closed ledgers that the durable subscriptions and the compaction are done with. Retention is ignored. */
  trim(): void {
    const marks = [...this.subscriptions.values()].filter(({ durable }) => durable).map(({ cursor }) => cursor.mark + 1)
    const { log } = this
    const firstKept = log.firstKeptBy(Math.min(log.compacted?.horizon ?? Infinity, ...marks))
    const position = log.position(firstKept - 1)
    // Pulsar 4.0.8 moves the cursor of a non-durable subscription that lags to the last trimmed entry.
    for (const subscription of this.subscriptions.values()) {
      if (subscription.cursor.mark >= firstKept - 1 || subscription.consumers.some((it) => it.readsCompacted)) continue
      subscription.cursor.ackUpTo(firstKept - 1, undefined, 1)
      subscription.markAlias = { index: firstKept - 1, position }
    }
    log.trim(firstKept)
  }
}

const javaException = "org.apache.pulsar.broker.service.BrokerServiceException$"

const terminated = refusal(
  "TopicTerminatedError",
  `${javaException}TopicTerminatedException: Topic was already terminated`
)

/** The partition index after `-partition-` in a topic name, or -1 if there is none. */
export const partitionOf = (topic: string): number => {
  const match = /-partition-(\d+)$/.exec(topic)
  return match === null ? -1 : Number(match[1])
}
