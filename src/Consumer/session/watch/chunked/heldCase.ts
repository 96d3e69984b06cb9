/** What the topic shows of an unfinished message that this consumer holds. Mutable, without an Effect runtime. */
import type { Held } from "../../../../Chunking/progress.ts"
import type { StoredEntry } from "../../../../Client/inquiry/readEntries.ts"
import type { EntryId } from "../../../../MessageId.ts"
import { isBefore } from "../../../../MessageId/entryOrder.ts"
import * as EntrySet from "../../../../MessageId/entrySet.ts"
import type { MessageMetadata } from "../../../../Protocol/PulsarApiGenerated.js"
import * as Limits from "../../chunks/limits.ts"
import type { KeySlots } from "./keySlots.ts"
import { Trace } from "./trace.ts"
import type * as Verdicts from "./verdicts.ts"

export const isHead = ({ chunks }: Held<unknown>): boolean =>
  chunks.length > 0 && chunks.at(-1)!.chunkId === chunks.length - 1

export const endOf = ({ entries }: Held<unknown>): EntryId => entries.at(-1)!

/** The time since a message's latest chunk. `now` is that of the `DeliveryClock`, which stops while the broker has no permits. */
export const quietOf = ({ chunks, lastProgress }: Held<unknown>, now: number): number =>
  now - chunks.reduce((latest, chunk) => Math.max(latest, chunk.now), lastProgress)

interface Positions {
  /** The topic's last entry. */
  readonly last: EntryId
  /** A later entry than this one may just be on its way. */
  readonly due: EntryId | undefined
  /** The furthest entry that has arrived. */
  readonly furthest: EntryId | undefined
}

/** A case outlasts a redelivery, so that no stretch of the topic is read twice for it. */
export class HeldCase {
  held: Held<MessageMetadata>
  /** The furthest entry that the consumer has ever had of the message. */
  readonly end: EntryId
  /** Whether the message lacks only its last chunks. */
  readonly isHead: boolean
  /** Only a head has one, except on Key_Shared, where any chunk keeps its key from moving. */
  readonly trace: Trace | undefined
  restarts = 0
  /**
   * The restarts that came after a full wait, also in the message's earlier cases. Under a rate limit each redelivery gets to another
   * chunk, which opens a new case, and only a longer wait lets the message finish.
   */
  waits = 0
  /** Whether its first chunk has left the backlog, so that it is dropped in place of its expiry. */
  isSkipped = false
  /** The first chunk that it lacks, if that is stored before its latest one, and after the mark-delete position. */
  earlierChunk: EntryId | undefined
  private readonly slots: KeySlots | undefined
  /** On Key_Shared: a stored entry of the message's hash slot, which can't move to another consumer while this one holds a chunk. */
  private ofSlot: EntryId | undefined

  constructor(held: Held<MessageMetadata>, slots: KeySlots | undefined) {
    this.held = held
    this.slots = slots
    this.end = endOf(held)
    this.isHead = isHead(held)
    // An earlier copy of the message may have its last chunk between the held entries.
    const after = this.isHead && held.entries.length > held.chunks.length ? held.entries[0] : this.end
    const isTraced = this.isHead || (slots !== undefined && held.chunks.length > 0)
    this.trace = isTraced ? new Trace(held.chunks[0].metadata, after) : undefined
  }

  get nextChunk(): EntryId | undefined {
    return this.trace?.found[0]?.entry
  }

  /** Whether another consumer may have earlier chunks. */
  get isSplit(): boolean {
    const { earlierChunk, held } = this
    return earlierChunk !== undefined && !held.entries.some((entry) => EntrySet.equals(entry, earlierChunk))
  }

  /** Whether the next chunk is stored, and probably not acknowledged. */
  isWithheld(furthest: EntryId | undefined): boolean {
    const { nextChunk } = this
    return nextChunk !== undefined &&
      (this.restarts < Limits.maxHopefulRestarts || !isBefore(nextChunk, furthest ?? nextChunk))
  }

  /** Lets go of the chunks' bytes, because the case outlives its message. */
  shelve(): void {
    this.held = { ...this.held, chunks: [], entries: [] }
  }

  onMark(mark: EntryId | undefined): void {
    if (mark !== undefined && !isBefore(mark, this.earlierChunk ?? mark)) this.earlierChunk = undefined
  }

  /** How often the wait before the next restart has doubled. */
  get backoff(): number {
    return Math.max(this.restarts, this.waits)
  }

  onRestarted(isEarly: boolean): void {
    this.restarts++
    if (!isEarly) this.waits++
    this.ofSlot = undefined
  }

  /** Returns the function that takes each entry of a reading, with its hash slot on Key_Shared. */
  beginReading(): (stored: StoredEntry, slot: number | undefined) => void {
    const trace = this.trace!
    const entries = EntrySet.fromEntries(this.held.entries)
    const ownSlot = this.slots?.slotOf(trace.head)
    return (stored, slot) => {
      // Keep an entry that has not arrived, or a busy key would always have one that may be on its way.
      if (slot !== undefined && slot === ownSlot && isBefore(trace.reached, stored.id)) {
        this.ofSlot = this.heldUp ?? stored.id
      }
      trace.visit(stored, EntrySet.has(entries, stored.id))
    }
  }

  /** The entry `ofSlot`, unless it has arrived. */
  private get heldUp(): EntryId | undefined {
    const { end, ofSlot, slots, trace } = this
    return ofSlot !== undefined && isBefore(slots!.arrivedWith(trace!.head) ?? end, ofSlot) ? ofSlot : undefined
  }

  finding({ due, furthest, last }: Positions, mayRead: boolean): Verdicts.Held["topic"] {
    const { end, nextChunk, trace } = this
    const hasExpired = this.held.state === "expired"
    const nothing = this.isSplit ? "split" : "nothing"
    if (trace === undefined) return isBefore(end, last) ? "unknown" : nothing
    if (nextChunk === undefined) {
      if (this.isHead && hasExpired && trace.isDead(last)) return "dead"
      const hasReadEnough = trace.isCold && (hasExpired || !this.isHead)
      if (isBefore(trace.reached, last)) return hasReadEnough || !mayRead ? "unknown" : "unread"
    }
    const next = nextChunk ?? this.heldUp
    if (next === undefined || isBefore(due ?? end, next)) return nothing
    return isBefore(next, furthest ?? next) ? "passed" : "waiting"
  }
}
