/** Sorts a subscription's unacknowledged entries into chunked messages. Mutable, without an Effect runtime. */
import type { EntryId } from "../../MessageId.ts"

export interface Entry {
  readonly id: EntryId
  readonly bytes: number
  /** The number of messages: those of a batch, 0 for a marker, or else 1. */
  readonly messages: number
  readonly publishTime: number
  readonly deliverAt?: number | undefined
  readonly chunk: { readonly uuid: string; readonly index: number; readonly count: number } | undefined
}

/** The entries of one chunked message, with the copies of resent chunks. */
export class Chunks {
  readonly entries: Array<Entry> = []
  readonly indexes = new Set<number>()
  readonly uuid: string
  count = 0

  constructor(uuid: string) {
    this.uuid = uuid
  }

  add(entry: Entry): void {
    const { count, index } = entry.chunk!
    // A producer's second attempt can split the message differently.
    if (count !== this.count) this.indexes.clear()
    this.count = count
    this.indexes.add(index)
    this.entries.push(entry)
  }

  /** A tail lacks its first chunk. */
  get kind(): "whole" | "unfinished" | "tail" {
    return this.indexes.size >= this.count ? "whole" : this.indexes.has(0) ? "unfinished" : "tail"
  }
}

export class Tally {
  first: Entry | undefined
  entries = 0
  private readonly found: Array<Chunks> = []
  private readonly open = new Map<string, Chunks>()
  /** The tail that lies before a first chunk of the same uuid. */
  private readonly tailBefore = new Map<Chunks, Chunks>()
  private smallSince = Infinity

  /** Takes the entries in the topic's order. Returns a chunk's message. */
  add(entry: Entry): Chunks | undefined {
    const { chunk, messages, publishTime } = entry
    this.first ??= entry
    this.entries++
    if (chunk === undefined) {
      if (messages > 0) this.smallSince = Math.min(this.smallSince, publishTime)
      return undefined
    }
    const before = this.open.get(chunk.uuid)
    const message = before === undefined || (before.kind === "tail" && chunk.index === 0)
      ? new Chunks(chunk.uuid)
      : before
    if (message !== before) this.found.push(message)
    if (message !== before && before !== undefined) this.tailBefore.set(message, before)
    message.add(entry)
    if (message.kind === "whole") this.open.delete(chunk.uuid)
    else this.open.set(chunk.uuid, message)
    return message
  }

  /** The message of the first entry, as far as it is read. */
  get oldest(): Chunks | undefined {
    return this.first?.chunk && this.found[0]
  }

  /**
   * The messages that are not whole, oldest first. A tail before a whole copy is one of them. But a tail may also have just the chunks
   * that the later part lacks, and a consumer assembles chunks in any order.
   */
  get broken(): ReadonlyArray<Chunks> {
    const halves = new Set(
      [...this.tailBefore].filter(([later, tail]) =>
        later.kind !== "whole" && new Set([...later.indexes, ...tail.indexes]).size >= later.count
      ).flat()
    )
    return this.found.filter((one) => one.kind !== "whole" && !halves.has(one))
  }

  get brokenEntries(): number {
    return this.broken.reduce((sum, { entries }) => sum + entries.length, 0)
  }

  /** Whether a message that a handler could get was published up to this time. */
  hasWholeBy(time: number): boolean {
    return this.smallSince <= time ||
      this.found.some(({ entries, kind }) => kind === "whole" && entries[0].publishTime <= time)
  }
}
