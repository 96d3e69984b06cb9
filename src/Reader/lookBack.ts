/**
 * Finds the first chunks of messages that begin before a reader's start and end after it. Mutable, one for each start
 * at a message id, without an Effect runtime.
 *
 * An id doesn't show which messages were unfinished at its position. A chunk that arrives without its first chunk
 * reveals such a message. The reader then resubscribes further and further back.
 */
import type { PublishTime, TopicPosition } from "../Consumer/position.ts"
import { BoundedMap } from "../internal/boundedMap.ts"
import { compareEntries, type EntryId, isEntry } from "../MessageId.ts"
import { isEnd } from "../MessageId/entryOrder.ts"
import type { MessageMetadata } from "../Protocol/PulsarApiGenerated.js"

/**
 * How often a reader resubscribes to find a message's first chunk. Each attempt goes eight times as far back as the last,
 * but stops at the start of a ledger.
 */
const maxAttempts = 8
/** The most messages to remember whose first chunk has arrived. */
const maxBegun = 1000
/** From this many searched messages on, a search keeps all that it passes. Otherwise each would have all the others read again. */
const manySearches = 3

/**
 * What to do with a chunk. `"lost"` means that its first chunk was not found. An entry id means: resubscribe from
 * there.
 */
export type Step = "read" | "drop" | "lost" | EntryId

export class LookBack {
  private readonly start: TopicPosition
  private readonly begun = new BoundedMap<string, true>(maxBegun, (key) => this.attempts.delete(key))
  /** For each message whose first chunk was missing: how often the reader has resubscribed further back to find it. */
  private readonly attempts = new Map<string, number>()

  private constructor(start: TopicPosition) {
    this.start = start
  }

  static of(start: TopicPosition | PublishTime | undefined): LookBack | undefined {
    return start?._tag === "Place" && !isEnd(start.after) ? new LookBack(start) : undefined
  }

  /**
   * Decides whether a reader keeps a chunk, drops it, or resubscribes further back for the message's first chunk. `mark`
   * is the entry after which the current subscription began.
   */
  onChunk(entry: EntryId, metadata: MessageMetadata, mark: EntryId | undefined): Step {
    const { chunkId, producerName, uuid } = metadata
    const key = `${producerName} ${uuid}`
    const attempts = this.attempts.get(key) ?? 0
    if (attempts === 0 && compareEntries(entry, this.start.from) < 0) return this.pass(key, metadata)
    if (chunkId === 0 || this.begun.has(key)) return this.begin(key, "read")
    if (attempts === 0 && compareEntries(entry, this.start.after) <= 0) return "drop"
    // Count the first attempt back from the reader's start, and not from the current position. A search for another message
    // may have passed and dropped this message's earlier chunks.
    const from = attempts === 0 ? this.start.from : mark
    if (from === undefined || isEnd(from) || attempts === maxAttempts) return this.begin(key, "lost")
    this.attempts.set(key, attempts + 1)
    const distance = BigInt((2 * Math.max(0, chunkId) + 8) * 8 ** attempts)
    const back = (id: bigint) => id > distance ? id - distance : 0n
    // At the start of a ledger, guess the id of an earlier ledger, because old brokers don't report it. If that ledger doesn't
    // exist, the broker starts at the next one that does.
    return isEntry(from)
      ? { ledgerId: from.ledgerId, entryId: back(from.entryId) }
      : { ledgerId: back(from.ledgerId), entryId: 0n }
  }

  /** Decides about a chunk before the start, of a message that is not known to end after it. */
  private pass(key: string, { chunkId, numChunksFromMsg }: MessageMetadata): Step {
    if (chunkId === 0 && this.attempts.size >= manySearches) return this.begin(key, "read")
    if (this.attempts.size === 0 || !this.begun.has(key)) return "drop"
    if (chunkId === numChunksFromMsg - 1) this.begun.delete(key)
    return "read"
  }

  private begin(key: string, step: Step): Step {
    this.begun.set(key, true)
    return step
  }
}
