/**
 * The publish time at which a non-durable session resumes after a cluster switch. Publish times are the same on all
 * clusters, and ids are not. Mutable, without an Effect runtime.
 *
 * Messages are taken in bulk and handled one by one. So the session resumes at the oldest unsettled message, not at the
 * last one taken. If an upload was running at that time, it resumes at the upload's first chunk.
 */
import { isChunk } from "../../../Chunking/reducer.ts"
import { BoundedMap } from "../../../internal/boundedMap.ts"
import { Fifo } from "../../../internal/fifo.ts"
import * as MessageId from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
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
const maxUploads = 1000
/** How long an unfinished upload counts as running after its latest chunk. A broken one must not hold the time back for good. */
const uploadPauseMillis = 60_000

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
  /** The highest publish time that has arrived. It dates a later chunk, whose own time is that of its first one. */
  private newest = 0
  /** The times between which the latest chunked messages were sent, by their uuids. */
  private uploads: BoundedMap<string, { readonly from: number; readonly until: number }> | undefined

  moveTo(to: TopicPosition | PublishTime, now: number): void {
    this.restart(to._tag === "Time" ? to.millis : to.from.ledgerId === MessageId.latest.ledgerId ? now : 0)
  }

  onEntry(metadata: MessageMetadata): void {
    const from = Uint64.toNumber(metadata.publishTime)
    this.newest = Math.max(this.newest, from)
    if (!isChunk(metadata)) return
    const isLast = metadata.chunkId === metadata.numChunksFromMsg - 1
    this.uploads ??= new BoundedMap(maxUploads)
    this.uploads.set(metadata.uuid, { from, until: this.newest + (isLast ? 0 : uploadPauseMillis) })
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
    const uploads = [...this.uploads?.values() ?? []].sort((a, b) => b.from - a.from)
    oldest = Math.min(oldest, ...uploads.filter(({ until }) => until >= oldest).map(({ from }) => from))
    // The broker's search for a time inside any other upload could end behind it.
    let millis = oldest - marginMillis
    for (const { from, until } of uploads) if (until >= millis) millis = Math.min(millis, from)
    this.restart(millis + marginMillis)
    return millis > 0 ? { _tag: "Time", millis } : undefined
  }

  private restart(since: number): void {
    this.taken.clear()
    this.last = undefined
    this.since = since
    this.newest = 0
    this.uploads = undefined
  }
}
