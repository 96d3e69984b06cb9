/**
 * Keeps the `EntryRecord`s of one session. Mutable, without an Effect runtime or a clock.
 *
 * A record begins when a message fails, pauses or is interrupted, and ends when its entry is acknowledged or a seek makes it void. It
 * outlasts a resubscribe.
 */
import { BoundedMap } from "../../internal/boundedMap.ts"
import { type EntryId, keyOf } from "../../MessageId.ts"
import type { DeliveredEntry, EntryMessage, Recording } from "./deliveredEntry.ts"
import { EntryRecord, indexOf, PauseHistory } from "./entryRecord.ts"
import { isFinal } from "./messageState.ts"
import { isStillOurs, type Standing } from "./standing.ts"

/** A peer may acknowledge an entry, which no session sees. So the record that was written least recently ends beyond this number. */
const maxRecords = 20_000

interface Deps {
  /** Whether the broker counts the redeliveries that the session requests. */
  readonly isCountedByBroker: boolean
  /** On a non-persistent topic all ids are equal and nothing is redelivered, so a record stays with its one delivery. */
  readonly isPersistent: boolean
  /** Whether the application gets the messages that can't be decrypted. Otherwise their nacks are no attempts. */
  readonly deliversSealed: boolean
  readonly position: { readonly epoch: number; standingOf(epoch: number): Standing }
  readonly onCounted: (count: number) => void
}

export class EntryRecords implements Recording {
  /** By the first entry, because a streamed message's last one is not known at first. */
  private readonly byEntry = new BoundedMap<string, EntryRecord>(maxRecords)
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  // ---- the life of a record ------------------------------------------------------------------------------------

  find(received: DeliveredEntry): EntryRecord | undefined {
    if (!this.deps.isPersistent) return received.record
    if (this.byEntry.size === 0 || received.standing === "void") return undefined
    const record = this.current(keyOf(received.entries[0]))
    return record && (received.record = record)
  }

  open(received: DeliveredEntry): EntryRecord {
    return received.record = this.deps.isPersistent && received.standing !== "void"
      ? this.openAt(received.entries[0])
      : received.record ?? new EntryRecord(received.epoch)
  }

  private openAt(entry: EntryId): EntryRecord {
    const key = keyOf(entry)
    const record = this.current(key) ?? new EntryRecord(this.deps.position.epoch)
    this.byEntry.set(key, record)
    return record
  }

  /** A record as it stands after any seek, takeover or lost connection. */
  private current(key: string): EntryRecord | undefined {
    const record = this.byEntry.get(key)
    if (record === undefined) return undefined
    const standing = this.deps.position.standingOf(record.epoch)
    if (!isStillOurs(standing)) record.counts = record.pauses = undefined
    return standing === "void" || record.isEmpty ? void this.byEntry.delete(key) : record
  }

  onAcknowledged(entry: EntryId): void {
    if (this.byEntry.size > 0) this.byEntry.delete(keyOf(entry))
  }

  /** Frees what the new epoch has ended. A peer may get those messages, and then nothing would look at their records. */
  onNewEpoch(): void {
    for (const key of this.byEntry.keys()) this.current(key)
  }

  // ---- failures that count -------------------------------------------------------------------------------------

  countAttempt(received: DeliveredEntry, batchIndex: number): void {
    const { deliversSealed, isCountedByBroker, isPersistent } = this.deps
    if (!isPersistent || !isStillOurs(received.standing) || (received.isSealed && !deliversSealed)) return
    // A handler had no chance with a stream that has broken off, as in a long pause of its upload.
    if (received.streamed?.isLost === true) return
    if (isCountedByBroker && this.find(received)?.counts === undefined && !received.isRetriedHere(batchIndex)) return
    this.count(this.open(received), batchIndex, received.epoch, received.countOf(batchIndex))
  }

  /** Counts a failure of a message that the client doesn't hold. Returns the redelivery count that it had. */
  countById(entry: EntryId, batchIndex: number): number {
    const { isCountedByBroker, isPersistent, position } = this.deps
    return isCountedByBroker || !isPersistent ? 0 : this.count(this.openAt(entry), batchIndex, position.epoch, 0) - 1
  }

  private count(record: EntryRecord, batchIndex: number, epoch: number, atLeast: number): number {
    const counts = record.counts ??= new Map()
    const index = indexOf({ batchIndex })
    const count = Math.max(atLeast, counts.get(index) ?? 0) + 1
    counts.set(index, count)
    record.epoch = epoch
    this.deps.onCounted(count)
    return count
  }

  // ---- pauses --------------------------------------------------------------------------------------------------

  pausesOf(message: EntryMessage): PauseHistory | undefined {
    const pauses = this.find(message.received)?.pauses?.get(indexOf(message))
    return pauses !== undefined && isStillOurs(message.received.standing) ? pauses : undefined
  }

  openPausesOf(message: EntryMessage): PauseHistory {
    const { batchIndex, received } = message
    if (!isStillOurs(received.standing) || isFinal(received.stateOf(batchIndex))) return new PauseHistory()
    const record = this.open(received)
    record.epoch = received.epoch
    const pauses = (record.pauses ??= new Map()).get(indexOf(message)) ?? new PauseHistory()
    record.pauses.set(indexOf(message), pauses)
    return pauses
  }

  endPauses(received: DeliveredEntry, batchIndex: number): void {
    if (isStillOurs(received.standing)) this.find(received)?.pauses?.delete(indexOf({ batchIndex }))
  }

  /** Called when the consumer's last loop has ended. The next one begins without pauses. */
  forgetPauses(): void {
    for (const record of this.byEntry.values()) record.pauses = undefined
  }
}
