/**
 * One entry as it was delivered, or all entries of a chunked message: what its messages have in common, and how much
 * of it is settled. Every settlement goes through here, so that an entry is settled once.
 */
import type * as Deferred from "effect/Deferred"
import type { ChunkInfo } from "../../Chunking/chunkInfo.ts"
import { before, compareEntries, type EntryId, lastOf, type MessageId } from "../../MessageId.ts"
import type { CompressionError } from "../../Protocol/compression.ts"
import type { BrokerEntryMetadata, MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../PulsarError.ts"
import { type Acked, mark } from "./ackedDuplicates.ts"
import type { ClusterHistory } from "./clusterHistory.ts"
import type { CumulativeAckGuard } from "./cumulativeAck.ts"
import type { ReceiveStats } from "./stats.ts"
import type { StreamedMessage } from "./streamedMessage.ts"
import type { SchemaSource, WriterSchemas } from "./writerSchemas.ts"

/** Done when the broker has confirmed an acknowledgement, for a consumer that asks for that. */
export type Receipt = Deferred.Deferred<void, PulsarError>

/** A 64-bit word of an ack set, as it travels. */
export interface Word {
  readonly low: number
  readonly high: number
  readonly unsigned: true
}

/** A message as its entry and its session know it. `Envelope` is the one implementation. */
export interface EntryMessage {
  readonly received: DeliveredEntry
  readonly batchIndex: number
  readonly messageId: MessageId
  permits: number
  heldBytes: number
}

/** The session that received an entry, as far as its messages need it. */
export interface Session {
  /** The count of fresh starts: what was received before the last one comes again. */
  readonly epoch: number
  readonly stats: ReceiveStats
  readonly history: ClusterHistory
  readonly schemas: WriterSchemas
  /** Every message of it is acknowledged. */
  acknowledge(received: DeliveredEntry): Receipt | undefined
  /** Some messages of its batch are. */
  acknowledgePart(received: DeliveredEntry): Receipt | undefined
  /** The acknowledged messages of its batch, by whichever copy of it. */
  ackedOf(received: DeliveredEntry): Acked
  /** It was acknowledged before, and whoever says so again wants to know that the broker has heard it. */
  acknowledgeAgain(received: DeliveredEntry): Receipt | undefined
  negativeAcknowledge(received: DeliveredEntry): void
  /** A message of it is the application's to settle again. */
  onReturned(received: DeliveredEntry): void
  /** Everything up to here is acknowledged, this included when it is done. */
  acknowledgeUpTo(entry: EntryId, received: DeliveredEntry): Receipt | undefined
  /** Whether a cumulative acknowledgement took it along. */
  isCovered(received: DeliveredEntry): boolean
  /** Whether it may have been received before. */
  mayRepeat(received: DeliveredEntry): boolean
  /** Whether it comes again without having been asked for. */
  comesAgain(received: DeliveredEntry): boolean
  /** The application takes a message of it. */
  onTaken(message: EntryMessage): void
  /** The application took it before and begins to handle it now. */
  onBegun(received: DeliveredEntry): void
  /** The application hasn't seen it after all. */
  onPutBack(message: EntryMessage): void
  /** A chunked message is in one piece, and decompressed. */
  onWhole(received: DeliveredEntry, size: number): void
  /** Its bytes can't be decompressed. */
  onUnread(received: DeliveredEntry, error: CompressionError): void
}

/** Older copies of a message's chunks, by its id. They are settled with it. */
const staleOf = new WeakMap<MessageId, ReadonlyArray<EntryId>>()

/** All entries of the message with an id, as far as it knows. */
export const entriesOf = (id: MessageId): ReadonlyArray<EntryId> => {
  const entries = id.chunks ?? [id]
  const stale = staleOf.get(id)
  return stale === undefined ? entries : [...entries, ...stale]
}

export class DeliveredEntry {
  readonly session: Session
  readonly topic: string
  /** -1 on a topic without partitions. */
  readonly partition: number
  /** The session's count of fresh starts when this was received. */
  readonly epoch: number
  /** The entry, or every chunk's in order. */
  entries: ReadonlyArray<EntryId>
  /** Older copies of its chunks: settled with it. */
  stale: ReadonlyArray<EntryId>
  /** The entry's metadata, or each chunk's. */
  metadata: ReadonlyArray<MessageMetadata>
  readonly brokerEntryMetadata: BrokerEntryMetadata | undefined
  /** The writer's schema, once somebody has looked for it. */
  schemaSource: SchemaSource | undefined
  redeliveryCount: number
  chunk: ChunkInfo | undefined
  /** Its bytes, when they are handed out as they come; its entries are those that have come. */
  readonly flow: StreamedMessage | undefined
  /** When the first of its chunks arrived. */
  readonly firstArrival: number
  /** 0 when it isn't a batch. */
  readonly batchSize: number
  /** The entries that may not be acknowledged along with it. Absent where there is no cumulative acknowledgement. */
  readonly ackGuard: CumulativeAckGuard | undefined
  /** How many of its messages were taken and wait to be handled: they have kept nobody waiting. */
  waiting = 0
  /** Frees the message's buffer at its `ack`. Unset as soon as somebody besides the first taker may read the bytes. */
  reuseBuffer: (() => void) | undefined
  /** Nothing of it is left to settle. */
  private isOver = false
  /** This entry's part of `stats.unsettled`. */
  private unsettled = 0
  /** The messages of a batch that are acknowledged, and those that were asked for again. */
  private acked: Acked | undefined
  private nacked: Set<number> | undefined
  /** It comes again, as a whole. */
  private isAskedFor = false
  private isWithdrawn = false
  /** The messages that the application isn't handed, or not yet. */
  private withheld: Set<number> | undefined
  /** The messages on their way to another topic. */
  private claims: Set<number> | undefined
  private messages: Map<number, EntryMessage> | undefined

  constructor(fields: {
    readonly session: Session
    readonly topic: string
    readonly partition: number
    readonly epoch: number
    readonly entries: ReadonlyArray<EntryId>
    readonly stale?: ReadonlyArray<EntryId> | undefined
    readonly metadata: ReadonlyArray<MessageMetadata>
    readonly brokerEntryMetadata?: BrokerEntryMetadata | undefined
    readonly redeliveryCount: number
    readonly chunk?: ChunkInfo | undefined
    readonly flow?: StreamedMessage | undefined
    readonly firstArrival?: number | undefined
    readonly batchSize: number
    readonly ackGuard?: CumulativeAckGuard | undefined
  }) {
    this.session = fields.session
    this.topic = fields.topic
    this.partition = fields.partition
    this.epoch = fields.epoch
    this.entries = fields.entries
    this.stale = fields.stale ?? none
    this.metadata = fields.metadata
    this.brokerEntryMetadata = fields.brokerEntryMetadata
    this.redeliveryCount = fields.redeliveryCount
    this.chunk = fields.chunk
    this.flow = fields.flow
    this.firstArrival = fields.firstArrival ?? 0
    this.batchSize = fields.batchSize
    this.ackGuard = fields.ackGuard
  }

  /** More of it has come: what there is now. */
  arrived(
    parts: Pick<DeliveredEntry, "entries" | "stale" | "metadata" | "redeliveryCount" | "chunk">
  ): void {
    Object.assign(this, parts)
  }

  /** A message of it was taken and waits for others, or no longer: only then does its ack timeout begin. */
  setWaiting(isWaiting: boolean): void {
    this.waiting += isWaiting ? 1 : -1
    if (!isWaiting) this.session.onBegun(this)
  }

  /** An id was made of it: settling by that id settles all of it. */
  named(id: MessageId): void {
    this.session.history.onNamed(id, this.epoch)
    if (this.stale.length > 0) staleOf.set(id, this.stale)
  }

  /** The application isn't handed this message, or not yet: no cumulative acknowledgement takes it along. */
  withhold(batchIndex: number): void {
    this.withheld ??= new Set()
    this.withheld.add(batchIndex)
    if (this.batchSize > 1) this.ackGuard?.holdBatch(this)
    else this.ackGuard?.hold(allOf(this))
  }

  /** A later message is acknowledged cumulatively: so are its messages that the application was handed. */
  takeAlong(): void {
    for (let i = 0; i < this.batchSize; i++) if (this.withheld?.has(i) !== true) this.mark(i)
    this.session.acknowledgePart(this)
  }

  /** The application is handed this message, after all if it was withheld. */
  handOver(batchIndex: number): void {
    if (this.withheld?.delete(batchIndex) === true && this.withheld.size === 0) this.ackGuard?.release(allOf(this))
  }

  /** Whether this message is acknowledged. */
  isSettled(batchIndex: number): boolean {
    return this.isOver || this.isAcked(batchIndex) || this.session.isCovered(this)
  }

  /** Whether nothing is left to do for this message: it is acknowledged, comes again, or is claimed. */
  isHandled(batchIndex: number): boolean {
    return this.isSettled(batchIndex) ||
      this.claims?.has(batchIndex) === true ||
      this.isWithdrawn || (this.batchSize > 0 ? this.nacked?.has(batchIndex) === true : this.isAskedFor)
  }

  /**
   * Takes a message for another topic: until it is acknowledged or given up with `unclaim`, it isn't asked for again.
   * False when it is handled already.
   */
  claim(batchIndex: number): boolean {
    if (this.isHandled(batchIndex)) return false
    this.reuseBuffer = undefined
    this.claims ??= new Set()
    this.claims.add(batchIndex)
    return true
  }

  unclaim(batchIndex: number): void {
    if (this.claims?.delete(batchIndex) === true && !this.isDone) this.session.onReturned(this)
  }

  /** Whether the application has nacked this message, or its letter is in flight. */
  isRejected(batchIndex: number): boolean {
    return this.nacked?.has(batchIndex) === true || this.claims?.has(batchIndex) === true
  }

  /** Whether a message of it is claimed. */
  get isClaimed(): boolean {
    return this.claims !== undefined && this.claims.size > 0
  }

  /** Keeps a message until it is acknowledged, for whoever has to write it to another topic without being given it. */
  holdMessage(message: EntryMessage): void {
    if (this.isSettled(message.batchIndex)) return
    this.messages ??= new Map()
    this.messages.set(message.batchIndex, message)
  }

  letGo(batchIndex: number): void {
    this.messages?.delete(batchIndex)
  }

  /** The held messages, by batch index. */
  get held(): ReadonlyMap<number, EntryMessage> | undefined {
    return this.messages
  }

  /** The switches of clusters before it came. Equal ids name the same entry only where this is equal too. */
  get switchesBefore(): number {
    return this.session.history.switchesBefore(this.epoch)
  }

  /** Whether both are the same message, or batch, delivered twice. */
  isCopyOf(other: DeliveredEntry): boolean {
    return this.session === other.session && this.switchesBefore === other.switchesBefore &&
      compareEntries(lastOf(this.entries), lastOf(other.entries)) === 0
  }

  /** Whether it has taken the application too long, and was asked for again. */
  get isLate(): boolean {
    return this.isWithdrawn
  }

  /** It may be a copy of a batch some of whose messages are acknowledged. */
  recall(): void {
    this.acked = this.session.ackedOf(this)
  }

  /** Whether this message of a batch is acknowledged by itself. */
  isAcked(batchIndex: number): boolean {
    return this.acked?.done[batchIndex] === 1
  }

  /** Whether every message of it is acknowledged by itself. */
  private get isWhole(): boolean {
    return this.isOver || this.acked?.left === 0
  }

  /** Marks a message as acknowledged. False when it was already. */
  private mark(batchIndex: number): boolean {
    if (this.isWhole) return false
    this.messages?.delete(batchIndex)
    if (this.batchSize > 1) {
      this.acked ??= this.session.ackedOf(this)
      return mark(this.acked, batchIndex)
    }
    this.isOver = true
    return true
  }

  /** A message that is not to be delivered: the broker says it is acknowledged, or it was compacted away. */
  skip(batchIndex: number): void {
    if (this.mark(batchIndex) && this.acked !== undefined) (this.acked.skipped ??= []).push(batchIndex)
  }

  get hasSkipped(): boolean {
    return this.acked?.skipped !== undefined
  }

  /** Whether nothing of it is left to settle. */
  get isDone(): boolean {
    return this.isWhole || this.session.isCovered(this)
  }

  ack(batchIndex: number): Receipt | undefined {
    if (!this.mark(batchIndex)) return this.session.acknowledgeAgain(this)
    this.reuseBuffer?.()
    this.session.stats.acknowledged++
    if (this.unsettled > 0) this.countUnsettled(this.isWhole ? -this.unsettled : -1)
    this.unclaim(batchIndex)
    return this.isWhole ? this.session.acknowledge(this) : this.session.acknowledgePart(this)
  }

  /** Acknowledges this message and all before it on its topic or partition. */
  ackCumulative(batchIndex: number): Receipt | undefined {
    this.session.stats.acknowledged++
    this.session.stats.unsettled = NaN
    for (let i = 0; i <= batchIndex; i++) if (this.withheld?.has(i) !== true) this.mark(i)
    if (this.batchSize === 0) this.mark(batchIndex)
    // A batch that isn't done keeps its entry: everything before it is acknowledged.
    const receipt = this.session.acknowledgeUpTo(
      this.isWhole ? lastOf(this.entries) : before(this.entries[0]),
      this
    )
    return this.isWhole ? receipt : this.session.acknowledgePart(this) ?? receipt
  }

  /** The messages of the batch that are left, a bit each. */
  get ackSet(): ReadonlyArray<Word> {
    return ackSetOf(this.batchSize, (i) => !this.isOver && !this.isAcked(i))
  }

  /**
   * Asks for the message again. The broker redelivers entries: the rest of its batch comes with it, once, however many
   * of its messages are asked for.
   */
  nack(batchIndex: number): void {
    if (this.isSettled(batchIndex) || this.claims?.has(batchIndex) === true) return
    this.nacked ??= new Set()
    this.nacked.add(batchIndex)
    if (this.isAskedFor) return
    this.isAskedFor = true
    this.session.stats.nacked++
    this.countUnsettled(-this.unsettled)
    this.session.negativeAcknowledge(this)
  }

  /** All of it was asked for again, without the application's doing: what of it waits to be handed over needn't be. */
  comesAgain(): void {
    this.isAskedFor = true
    this.isWithdrawn = true
    this.countUnsettled(-this.unsettled)
  }

  /** Its bytes are of no use, and the broker was told so: it is over. */
  discard(): void {
    this.isOver = true
    this.countUnsettled(-this.unsettled)
  }

  countUnsettled(change: number): void {
    this.unsettled += change
    if (this.epoch === this.session.epoch) this.session.stats.unsettled += change
  }
}

/** All entries that are settled with a message. */
export const allOf = ({ entries, stale }: Pick<DeliveredEntry, "entries" | "stale">): ReadonlyArray<EntryId> =>
  stale.length > 0 ? [...entries, ...stale] : entries

/** The set whose bits are 1 where `isLeft` says so. */
export const ackSetOf = (size: number, isLeft: (index: number) => boolean): ReadonlyArray<Word> => {
  const words: Array<Word> = []
  for (let start = 0; start < size; start += 64) {
    const word = { low: 0, high: 0, unsigned: true as const }
    for (let i = start; i < Math.min(size, start + 64); i++) {
      if (!isLeft(i)) continue
      if ((i & 32) === 0) word.low |= 1 << (i & 31)
      else word.high |= 1 << (i & 31)
    }
    words.push(word)
  }
  return words
}

const none: ReadonlyArray<EntryId> = []
