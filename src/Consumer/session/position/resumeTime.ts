/**
 * The publish time at which a non-durable session resumes after a cluster switch. Publish times are the same on all
 * clusters, and ids are not. Mutable, without an Effect runtime.
 *
 * Messages are taken in bulk and handled one by one. So the session resumes at the oldest unsettled message, not at the
 * last one taken.
 */
import { Fifo } from "../../../internal/fifo.ts"
import * as MessageId from "../../../MessageId.ts"
import * as Uint64 from "../../../Protocol/uint64.ts"
import type { DeliveredEntry } from "../../messages/deliveredEntry.ts"
import type { PublishTime, TopicPosition } from "../../position.ts"

/**
 * How much earlier than the oldest unsettled message a session resumes on another cluster. Producers' clocks differ, and
 * clusters store messages in different orders.
 */
const marginMillis = 10_000
/** The most entries to track, so that an application that never settles can't fill the memory. */
const maxEntries = 10_000

const timeOf = ({ metadata }: DeliveredEntry): number => Uint64.toNumber(metadata[0].publishTime)

export class ResumeTime {
  /** The entries that the application has taken, from the oldest unsettled one on. */
  private readonly taken = new Fifo<DeliveredEntry>()
  private last: DeliveredEntry | undefined
  /**
   * The publish time to resume at if no message has been taken yet. 0 means the start of the topic, and is also used when
   * the start position's time is unknown.
   */
  private since = 0

  moveTo(to: TopicPosition | PublishTime, now: number): void {
    this.restart(to._tag === "Time" ? to.millis : to.from.ledgerId === MessageId.latest.ledgerId ? now : 0)
  }

  onTaken(entry: DeliveredEntry): void {
    if (entry === this.last) return
    while (this.taken.length >= maxEntries || this.taken.peek()?.isDone === true) this.taken.shift()
    this.taken.push(this.last = entry)
  }

  /**
   * Forgets the old cluster's entries, and returns the publish time to seek to on the new cluster. Undefined means the
   * start of the topic.
   */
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
