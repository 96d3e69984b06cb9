/**
 * The entries of one topic, in order, in numbered ledgers. Inside the broker an entry is named by its index from the
 * topic's start. Ledger and entry ids exist only for the wire.
 *
 * The log knows no sockets, clock or subscriptions. The caller of `dropBefore` says which entries are still needed.
 */
import type { MessageIdData, MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"

export interface Entry {
  readonly index: number
  readonly ledgerId: number
  readonly entryId: number
  readonly metadata: MessageMetadata
  /** The bytes that follow the command in a frame: checksum, metadata and payload, as they were sent. */
  readonly body: Uint8Array
  /** The number of messages in the entry: more than one for a batch. */
  readonly messages: number
  readonly payloadSize: number
  /** The time at which the broker stored the entry. */
  readonly storedAt: number
  /** The zero-based index on the topic of this entry's last message (PIP-70). */
  readonly messageIndex: number
}

export interface Position {
  readonly ledgerId: number
  readonly entryId: number
}

interface Ledger {
  readonly id: number
  readonly first: number
  count: number
}

/** A position on the wire. "Earliest" is (-1, -1); "latest" is larger than every position. */
export const positionOf = (id: MessageIdData): Position => ({
  ledgerId: Uint64.toNumber(id.ledgerId),
  entryId: Uint64.toNumber(id.entryId)
})

/** Copies a body that is a view of a larger buffer. Otherwise a small entry would pin a whole socket read. */
const ownBytes = (body: Uint8Array): Uint8Array =>
  body.buffer.byteLength - body.byteLength > 1024 ? new Uint8Array(body) : body

export class EntryLog {
  private entries: Array<Entry> = []
  /** The index of `entries[0]`. */
  private offset = 0
  private readonly ledgers: Array<Ledger> = []
  /** The ledgers that have been deleted. They are remembered because compacted entries still have ids in them. */
  private readonly trimmed: Array<Ledger> = []
  private messageCount = 0
  /** The entries before `horizon` that survived compaction, by index. */
  compacted: { readonly horizon: number; readonly entries: ReadonlyMap<number, Entry> } | undefined
  bytes = 0

  constructor(ledgerId: number) {
    this.ledgers.push({ id: ledgerId, first: 0, count: 0 })
  }

  /** The oldest index that is still stored. */
  get first(): number {
    return this.offset
  }

  /** The index after the newest entry. */
  get end(): number {
    return this.offset + this.entries.length
  }

  /** The end of the newest ledger. Its entry id is -1 while that ledger is empty. */
  get newest(): Position {
    const { count, id } = this.ledgers.at(-1)!
    return { ledgerId: id, entryId: count - 1 }
  }

  at(index: number): Entry {
    return this.entries[index - this.offset]
  }

  /** The entry that a consumer gets at an index. Undefined when it is deleted. */
  read(index: number, readsCompacted: boolean): Entry | undefined {
    const { compacted } = this
    return readsCompacted && compacted !== undefined && index < compacted.horizon
      ? compacted.entries.get(index)
      : this.at(index)
  }

  stored(): ReadonlyArray<Entry> {
    return this.entries
  }

  append(metadata: MessageMetadata, body: Uint8Array, payloadSize: number, messages: number, now: number): Entry {
    const ledger = this.ledgers[this.ledgers.length - 1]
    this.messageCount += messages
    const entry: Entry = {
      index: this.end,
      ledgerId: ledger.id,
      entryId: ledger.count++,
      metadata,
      body: ownBytes(body),
      messages,
      payloadSize,
      storedAt: now,
      messageIndex: this.messageCount - 1
    }
    this.entries.push(entry)
    this.bytes += body.length
    return entry
  }

  /** Continues the log in a new ledger. If the current ledger is empty it is replaced, as when a broker loads a topic. */
  roll(ledgerId: number): void {
    if (this.ledgers[this.ledgers.length - 1].count === 0) this.ledgers.pop()
    this.ledgers.push({ id: ledgerId, first: this.end, count: 0 })
  }

  /** The first index that stays after `trim(index)`. */
  firstKeptBy(index: number): number {
    return (this.ledgers.findLast(({ first }) => first <= index) ?? this.ledgers[0]).first
  }

  /** Deletes the closed ledgers that lie wholly before an index. */
  trim(index: number): void {
    while (this.ledgers.length > 1 && this.ledgers[1].first <= index) this.trimmed.push(this.ledgers.shift()!)
    this.dropBefore(this.ledgers[0].first, Infinity)
  }

  /** The first index at or after a position, in any ledger. */
  ceiling({ entryId, ledgerId }: Position, readsCompacted = false): number {
    for (const ledger of readsCompacted ? [...this.trimmed, ...this.ledgers] : this.ledgers) {
      if (ledger.id < ledgerId) continue
      if (ledger.id > ledgerId) return ledger.first
      return ledger.first + Math.min(Math.max(entryId, 0), ledger.count)
    }
    return this.end
  }

  /** The index of exactly this entry. */
  find({ entryId, ledgerId }: Position): number | undefined {
    const ledger = this.ledgers.find((ledger) => ledger.id === ledgerId)
    return ledger === undefined || entryId < 0 || entryId >= ledger.count ? undefined : ledger.first + entryId
  }

  /**
   * The ledger and entry id of an index, even if its entry has been dropped. An index before the first entry gives entry
   * -1 of the first ledger, unless the deleted ledgers count.
   */
  position(index: number, inDeleted = false): Position {
    const ledgers = inDeleted ? [...this.trimmed, ...this.ledgers] : this.ledgers
    for (let i = ledgers.length - 1; i >= 0; i--) {
      const ledger = ledgers[i]
      if (index >= ledger.first && index < ledger.first + ledger.count) {
        return { ledgerId: ledger.id, entryId: index - ledger.first }
      }
    }
    return { ledgerId: this.ledgers[0].id, entryId: -1 }
  }

  /** Entry -1 of the ledger that begins right after an index, if one does. */
  ledgerStartAfter(index: number): Position | undefined {
    const ledger = this.ledgers.findLast(({ first }) => first === index + 1)
    return ledger && { ledgerId: ledger.id, entryId: -1 }
  }

  /** The first index whose publish time is not before `time`. It assumes that publish times rise. */
  firstPublishedAt(time: number): number {
    let low = this.offset
    let high = this.end
    while (low < high) {
      const middle = (low + high) >>> 1
      if (Uint64.toNumber(this.at(middle).metadata.publishTime) < time) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Drops the oldest entries until `bytes` are freed, but none at or after `index`. Returns the bytes freed. */
  dropBefore(index: number, bytes: number): number {
    let n = 0
    let freed = 0
    while (freed < bytes && this.offset + n < index) freed += this.entries[n++].body.length
    if (n > 0) {
      this.entries = this.entries.slice(n)
      this.offset += n
      this.bytes -= freed
    }
    return freed
  }
}
