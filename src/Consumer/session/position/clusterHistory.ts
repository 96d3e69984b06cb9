/**
 * Records which cluster each message of a session came from. Mutable, without an Effect runtime.
 *
 * An id of one cluster may name another message on the next cluster, so no message of an earlier cluster may be
 * settled. A message's cluster follows from its epoch. For a bare id it follows from the ledger.
 */
import { BoundedMap } from "../../../internal/boundedMap.ts"
import type { MessageId } from "../../../MessageId.ts"

/** The most ledgers to remember per cluster. A ledger lasts ten minutes or more. */
const maxLedgers = 1000

export class ClusterHistory {
  /** For each cluster switch, the session's first epoch on the new cluster. The epoch grows with every resubscribe. */
  private readonly firstEpochs: Array<number> = []
  /**
   * The ledgers of the current cluster that the application got messages from. `otherLedgers` has those of each earlier
   * cluster.
   */
  private ledgers = new BoundedMap<bigint, true>(maxLedgers)
  private readonly otherLedgers = new Map<string, BoundedMap<bigint, true>>()
  private lastLedger: bigint | undefined
  /** Message ids that are known to be from the current cluster, although their ledger id also occurred on another cluster. */
  private ownIds = new WeakSet<MessageId>()

  get switches(): number {
    return this.firstEpochs.length
  }

  /** How many cluster switches had happened when the session was in this epoch. That identifies the cluster of a message. */
  switchesBefore(epoch: number): number {
    let count = this.firstEpochs.length
    while (count > 0 && epoch < this.firstEpochs[count - 1]) count--
    return count
  }

  isForeign(epoch: number): boolean {
    return this.switchesBefore(epoch) < this.switches
  }

  isForeignId(id: MessageId): boolean {
    if (this.otherLedgers.size === 0) return false
    for (const ledgers of this.otherLedgers.values()) if (ledgers.has(id.ledgerId)) return !this.ownIds.has(id)
    return false
  }

  onTaken(ledgerId: bigint): void {
    if (ledgerId === this.lastLedger) return
    this.lastLedger = ledgerId
    this.ledgers.set(ledgerId, true)
  }

  /** Remembers an id of the current cluster whose ledger number also occurred on another cluster. */
  onNamed(id: MessageId, epoch: number): void {
    if (this.isForeignId(id) && !this.isForeign(epoch)) this.ownIds.add(id)
  }

  onSwitch(from: string, to: string, firstEpoch: number): void {
    this.firstEpochs.push(firstEpoch)
    this.otherLedgers.set(from, this.ledgers)
    this.ledgers = this.otherLedgers.get(to) ?? new BoundedMap(maxLedgers)
    this.otherLedgers.delete(to)
    this.lastLedger = undefined
    this.ownIds = new WeakSet()
  }
}
