/**
 * The batch that a send path is filling: which messages may join it, and its timer.
 */
import type { DataKey } from "../../Encryption/dataKey.ts"
import type * as PulsarError from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import { BatchContainer, type Gathering, KeyedBatches, type TakenBatch } from "../batch.ts"
import { encodedSize } from "../entryWriter.ts"
import type { Registered } from "../schemas.ts"
import { type Item, payloadOf, type Resume, type SendGroup, type SendReceipt, SingleSends } from "./pendingSend.ts"
import type { Deps, SendState } from "./state.ts"

export class OpenBatch {
  readonly container: Gathering
  /** The number of its first group. */
  serial = 0
  /** The transaction of its messages. An abort takes whole entries. */
  transaction: OpenTransaction | undefined
  private dataKey: DataKey | undefined
  /** The schema of its messages. A batch has one version. */
  private schema: Registered | undefined
  private singles: SingleSends | undefined
  private lingering = false
  private readonly letGo = () => this.flush()
  private readonly deps: Deps
  private readonly state: SendState
  private readonly run: () => void

  constructor(deps: Deps, state: SendState, run: () => void) {
    this.deps = deps
    this.state = state
    this.run = run
    const limits = deps.settings.batching ?? { maxMessages: 1, maxBytes: 1, byKey: false }
    this.container = limits.byKey ? new KeyedBatches(limits) : new BatchContainer(limits)
  }

  /** Ends the open batch unless this message may be a part of it. */
  makeRoomFor(item: Item, transaction: OpenTransaction | undefined): void {
    const { allowance, dataKey, maxMessageSize } = this.deps.entries
    const { fields } = item
    if (
      dataKey === this.dataKey && transaction === this.transaction && fields?.schema === this.schema &&
      this.container.hasRoomFor(payloadOf(item).length, encodedSize(fields), maxMessageSize - allowance, fields)
    ) return
    this.flush()
    this.dataKey = dataKey
    this.transaction = transaction
    this.schema = fields?.schema
  }

  /** Adds the group's next message, whose memory is taken. */
  add(group: SendGroup, sequenceId: number): void {
    this.state.limits.takePlace()
    if (this.container.count === 0) this.serial = group.serial
    this.container.add(group, group.next, this.state.sequenceIds.take(sequenceId))
    group.releaseBytes(group.next++)
    if (this.container.isFull) this.flush()
  }

  /** Adds a single send that has not stood in the line, and whose memory is taken. */
  addSingle(item: Item, resume: Resume<SendReceipt>): void {
    // Batches by key get their receipts at different times, so their sends can't share a deadline.
    if (this.singles === undefined || this.deps.settings.batching!.byKey) {
      this.singles = this.state.sends.begin(new SingleSends(this.deps.now()))
    }
    this.singles.add(item, resume)
    this.add(this.singles, this.state.sequenceIds.next)
  }

  /** One timer for the container, armed by its first message. */
  linger(): void {
    this.deps.budget.holdingBack.add(this.letGo)
    if (this.lingering) return
    // A timer of no time may be over before it is returned.
    this.lingering = true
    this.deps.afterBatchDelay(() => {
      this.lingering = false
      this.flush()
      this.run()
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

  private takeBatches(): ReadonlyArray<TakenBatch> {
    this.deps.budget.holdingBack.delete(this.letGo)
    this.singles = undefined
    return this.container.takeAll()
  }
}
