/**
 * The batch that a pipeline is currently filling: which messages may join it, and its delay timer.
 */
import type { DataKey } from "../../Encryption/dataKey.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import { type BatchCollector, BatchContainer, haveSameKey, KeyedBatches, type TakenBatch } from "../batch.ts"
import { encodedSize, type Entry } from "../entryWriter.ts"
import {
  type Fields,
  type Item,
  payloadOf,
  type Resume,
  type SendGroup,
  type SendReceipt,
  SingleSends
} from "./pendingSend.ts"
import type { Deps, SendState } from "./state.ts"

/** The part of the pipeline that its open batch needs. */
interface Pipeline {
  run(): void
  guard(step: () => void): void
  compress(entry: Entry): void
}

export class OpenBatch {
  container: BatchCollector
  /** The serial number of the oldest send in the batch. It tells whether a `flush` is waiting for this batch. */
  serial = 0
  /**
   * The transaction of all messages in the batch. Transactions can't share a batch, because an abort discards whole
   * entries.
   */
  transaction: OpenTransaction | undefined
  private dataKey: DataKey | undefined
  /** The metadata of the batch's first message. All others have its schema, because an entry carries one schema version. */
  private first: Fields | undefined
  /** False if keys may mix, or if the container keeps them apart. */
  private readonly endsAtNewKey: boolean
  private singles: SingleSends | undefined
  private hasTimer = false
  /** Whether the timer, or a producer that waits for memory, will flush the batch. */
  isLingering = false
  /** True while a batch is written that a new key has ended before its timer. */
  isEndingEarly = false
  private readonly onMemoryWanted = () => {
    if (!this.awaitsReceipts) this.pipeline.guard(() => this.flush())
  }
  private readonly deps: Deps
  private readonly state: SendState
  private readonly pipeline: Pipeline

  constructor(deps: Deps, state: SendState, pipeline: Pipeline) {
    this.deps = deps
    this.state = state
    this.pipeline = pipeline
    this.container = containerFor(deps.settings)
    this.endsAtNewKey = this.container instanceof BatchContainer && deps.settings.batching?.mixKeys !== true
  }

  /** Flushes the open batch unless this message can join it. */
  makeRoomFor(item: Item, transaction: OpenTransaction | undefined): void {
    const { allowance, dataKey, maxMessageSize } = this.deps.entries
    const { fields } = item
    const isNewKey = this.endsAtNewKey && !haveSameKey(fields, this.first)
    if (
      !isNewKey && !this.deps.entries.isSolitary(fields) && dataKey === this.dataKey &&
      transaction === this.transaction &&
      fields?.schema === this.first?.schema &&
      this.container.hasRoomFor(payloadOf(item).length, encodedSize(fields), maxMessageSize - allowance, fields)
    ) return
    // A new key is the usual case, so the next batch then takes over the running timer and the send group.
    this.isEndingEarly = isNewKey && this.isLingering
    this.write(this.isEndingEarly ? this.container.takeAll() : this.takeBatches())
    this.isEndingEarly = false
    this.dataKey = dataKey
    this.transaction = transaction
    this.first = fields
  }

  /** Adds the next message of a send group to the batch. The message's memory must already be reserved. */
  add(group: SendGroup, sequenceId: number): void {
    const isSolitary = this.deps.entries.isSolitary(group.item(group.next).fields)
    this.state.limits.takeSlot()
    if (this.container.count === 0) this.serial = group.serial
    this.container.add(group, group.next, this.state.sequenceIds.take(sequenceId))
    group.releaseBytes(group.next++)
    if (this.container.isFull || isSolitary) this.flush()
  }

  /** Adds a single send that bypassed the wait queue. Its memory must already be reserved. */
  addSingle(item: Item, resume: Resume<SendReceipt>): void {
    // The single sends of one batch delay share a send group, and so a timeout, unless that group has ended.
    if (
      this.singles === undefined || this.singles.left === 0 ||
      this.singles.size >= this.deps.settings.batching!.maxMessages
    ) {
      this.singles = this.state.sends.begin(new SingleSends(this.deps.now(), item, resume))
    } else {
      this.singles.add(item, resume)
    }
    this.add(this.singles, this.state.sequenceIds.next)
  }

  /** Starts the batch delay timer, unless it is already running. */
  linger(): void {
    if (this.isLingering) return
    this.isLingering = true
    this.deps.budget.holdingBack.add(this.onMemoryWanted)
    if (this.hasTimer) return
    // Set the flag first: a timer with zero delay may fire synchronously.
    this.hasTimer = true
    this.deps.afterBatchDelay(() => {
      this.hasTimer = false
      this.pipeline.guard(() => this.flush())
      this.pipeline.run()
    })
  }

  /**
   * Whether the batch stays open although a sender waits for capacity, because receipts will free some. If the room that one
   * key's entry frees were split among all keys at once, the entries would shrink with each round trip.
   */
  get awaitsReceipts(): boolean {
    return this.container instanceof KeyedBatches && this.state.pending.length > 0
  }

  flush(): void {
    this.deps.gatheredWrites?.flush()
    this.write(this.takeBatches())
  }

  private write(batches: ReadonlyArray<TakenBatch>): void {
    for (const taken of batches) {
      const entry = this.deps.entries.batchEntry(taken, this.dataKey)
      this.state.pending.push(entry)
      if (entry.awaitsCompression === true) this.pipeline.compress(entry)
    }
  }

  fail(error: PulsarError.PulsarError): void {
    for (const taken of this.takeBatches()) {
      this.state.limits.leave(taken.count)
      this.state.limits.free(taken.payloadBytes)
      for (const range of taken.ranges) this.state.failMessages(range, error)
    }
  }

  /** Forgets the batch, which an exception may have left half written. The caller must fail its sends. */
  discard(): void {
    this.container = containerFor(this.deps.settings)
    this.isEndingEarly = false
    this.takeBatches()
  }

  private takeBatches(): ReadonlyArray<TakenBatch> {
    this.isLingering = false
    this.deps.budget.holdingBack.delete(this.onMemoryWanted)
    this.singles = undefined
    return this.container.takeAll()
  }
}

const containerFor = ({ batching, bucketSplits }: Deps["settings"]): BatchCollector => {
  const limits = batching ?? { maxMessages: 1, maxBytes: 1, byKey: false }
  return limits.byKey || bucketSplits !== undefined
    ? new KeyedBatches(limits, bucketSplits, limits.byKey)
    : new BatchContainer(limits)
}
