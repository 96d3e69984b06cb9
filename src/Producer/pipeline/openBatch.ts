/**
 * The batch that a pipeline is currently filling: which messages may join it, and its delay timer.
 */
import type { DataKey } from "../../Encryption/dataKey.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import { type BatchCollector, BatchContainer, haveSameKey, KeyedBatches, type TakenBatch } from "../batch.ts"
import { encodedSize } from "../entryWriter.ts"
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
  private lingering = false
  /** Flushes from outside the pipeline's own steps: from a timer, or for a producer that waits for memory. */
  private readonly flushNow = () => this.pipeline.guard(() => this.flush())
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
    if (
      dataKey === this.dataKey && transaction === this.transaction && fields?.schema === this.first?.schema &&
      (!this.endsAtNewKey || haveSameKey(fields, this.first)) &&
      this.container.hasRoomFor(payloadOf(item).length, encodedSize(fields), maxMessageSize - allowance, fields)
    ) return
    this.flush()
    this.dataKey = dataKey
    this.transaction = transaction
    this.first = fields
  }

  /** Adds the next message of a send group to the batch. The message's memory must already be reserved. */
  add(group: SendGroup, sequenceId: number): void {
    this.state.limits.takeSlot()
    if (this.container.count === 0) this.serial = group.serial
    this.container.add(group, group.next, this.state.sequenceIds.take(sequenceId))
    group.releaseBytes(group.next++)
    if (this.container.isFull) this.flush()
  }

  /** Adds a single send that bypassed the wait queue. Its memory must already be reserved. */
  addSingle(item: Item, resume: Resume<SendReceipt>): void {
    // Single sends in one batch share a send group, and so a timeout. With key-based batching each needs its own group,
    // because they may end up in as many entries.
    if (this.singles === undefined || this.deps.settings.batching!.byKey) {
      this.singles = this.state.sends.begin(new SingleSends(this.deps.now(), item, resume))
    } else {
      this.singles.add(item, resume)
    }
    this.add(this.singles, this.state.sequenceIds.next)
  }

  /** Starts the batch delay timer, unless it is already running. */
  linger(): void {
    this.deps.budget.holdingBack.add(this.flushNow)
    if (this.lingering) return
    // Set the flag first: a timer with zero delay may fire synchronously.
    this.lingering = true
    this.deps.afterBatchDelay(() => {
      this.lingering = false
      this.flushNow()
      this.pipeline.run()
    })
  }

  flush(): void {
    for (const taken of this.takeBatches()) this.state.pending.push(this.deps.entries.batchEntry(taken, this.dataKey))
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
    this.takeBatches()
  }

  private takeBatches(): ReadonlyArray<TakenBatch> {
    this.deps.budget.holdingBack.delete(this.flushNow)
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
