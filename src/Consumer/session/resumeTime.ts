/**
 * The publish time at which a session without a cursor on the broker goes on after a switch of clusters. Publish times are
 * the same on all clusters, and ids are not. Mutable, without an Effect runtime.
 *
 * Messages are taken in bulk and used one by one. So the oldest unsettled message counts, and not the last one taken.
 */
import { Fifo } from "../../internal/fifo.ts"
import * as MessageId from "../../MessageId.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { PublishTime, TopicPosition } from "../position.ts"
import type { DeliveredEntry } from "./deliveredEntry.ts"

/** Clocks of producers differ, and clusters store messages in different orders. */
const marginMillis = 10_000
/** An application that never settles must not fill the memory. */
const maxEntries = 10_000

const timeOf = ({ metadata }: DeliveredEntry): number => Uint64.toNumber(metadata[0].publishTime)

export class ResumeTime {
  /** From the oldest unsettled entry to the last entry taken. */
  private readonly taken = new Fifo<DeliveredEntry>()
  private last: DeliveredEntry | undefined
  /** The time while nothing is taken. 0: the beginning of the topic, also for a start whose time is unknown. */
  private since = 0

  moveTo(to: TopicPosition | PublishTime, now: number): void {
    this.restart(to._tag === "Time" ? to.millis : to.from.ledgerId === MessageId.latest.ledgerId ? now : 0)
  }

  onTaken(entry: DeliveredEntry): void {
    if (entry === this.last) return
    while (this.taken.length >= maxEntries || this.taken.peek()?.isDone === true) this.taken.shift()
    this.taken.push(this.last = entry)
  }

  /** Forgets the old cluster's entries, and gives the time to seek to. Undefined: the beginning of the topic. */
  onSwitch(): PublishTime | undefined {
    let oldest = this.last === undefined ? this.since : timeOf(this.last)
    for (const entry of this.taken) if (!entry.isDone) oldest = Math.min(oldest, timeOf(entry))
    this.restart(oldest)
    return oldest > marginMillis ? { _tag: "Time", millis: oldest - marginMillis } : undefined
  }

  private restart(since: number): void {
    this.taken.clear()
    this.last = undefined
    this.since = since
  }
}
