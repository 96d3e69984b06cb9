/**
 * The memory of a consumer's complete chunked messages, over all its partitions. Mutable, without an Effect runtime.
 *
 * Permits can't limit it: each partition needs at least one, and those granted for small messages may bring large ones. So new messages
 * are parked while this memory is full, and parked ones are read again as it empties, in the order of their arrival.
 *
 * Partitions that a loop has stopped keep their memory. If they have all of it, the others still get one message at a time.
 */
import type { Parking } from "../spool/parking.ts"
import type { DeliveredEntry, Session } from "./deliveredEntry.ts"

interface Claim {
  readonly bytes: number
  readonly onRoom: () => void
}

export class ChunkMemory {
  /** The bytes of the streamed chunks that the application has yet to read. */
  streamedBytes = 0
  /** How many sessions are reading parked messages again. */
  readings = 0
  /** Whether a reading waits for other consumers' locks to make way. Sessions read in turn, so one wait in vain counts for all. */
  waitsOnFullTopic = true
  /** A function of each streaming session, which is called while a handler waits long for a chunk, and so frees nothing. */
  readonly onLongWait = new Set<() => void>()
  /** Where the bytes stay that don't fit into this memory. */
  readonly parking: Parking
  private readonly limit: number
  private bytes = 0
  /** The size of the newest message, which may exceed the limit. */
  private newestBytes = 0
  private readonly sizes = new Map<DeliveredEntry, number>()
  /** How many of those each session has. */
  private readonly counts = new Map<Session, number>()
  private readonly isStopped: (session: Session) => boolean
  /** The parked messages that have got memory. One always does, because the messages behind it can't free theirs. */
  private readonly admitted = new Set<DeliveredEntry>()
  private readonly claims = new Map<DeliveredEntry, Claim>()

  constructor(maxReceiveBytes: number, parking: Parking, isStopped: (session: Session) => boolean) {
    this.isStopped = isStopped
    this.parking = parking
    this.limit = maxReceiveBytes || Infinity
  }

  isFullFor(session: Session): boolean {
    return this.bytes - this.newestBytes > this.limit &&
      (this.counts.has(session) || this.isStopped(session) || !this.counts.keys().every(this.isStopped))
  }

  /** Counts a message until `free`. */
  hold(received: DeliveredEntry, bytes: number): void {
    if (!this.sizes.has(received)) this.count(received.session, 1)
    this.bytes += bytes - (this.sizes.get(received) ?? 0)
    this.newestBytes = bytes
    this.sizes.set(received, bytes)
  }

  /** Asks for memory for a parked message, which it then has until `free`. */
  claim(received: DeliveredEntry, bytes: number, onRoom: () => void): void {
    this.claims.set(received, { bytes, onRoom })
    this.admitInTurn()
  }

  /** Gives a message the memory that it has claimed, whatever the limit says. */
  admit(received: DeliveredEntry): void {
    const claim = this.claims.get(received)
    if (claim === undefined) return
    this.claims.delete(received)
    this.admitted.add(received)
    this.hold(received, claim.bytes)
    claim.onRoom()
  }

  free(received: DeliveredEntry): void {
    this.forget(received)
    this.admitInTurn()
  }

  freeAllOf(session: Session): void {
    for (const received of [...this.sizes.keys(), ...this.claims.keys()]) {
      if (received.session === session) this.forget(received)
    }
    this.admitInTurn()
  }

  private forget(received: DeliveredEntry): void {
    this.bytes -= this.sizes.get(received) ?? 0
    if (this.sizes.delete(received)) this.count(received.session, -1)
    this.admitted.delete(received)
    this.claims.delete(received)
  }

  private count(session: Session, change: 1 | -1): void {
    const count = (this.counts.get(session) ?? 0) + change
    if (count === 0) this.counts.delete(session)
    else this.counts.set(session, count)
  }

  /** Also call it now and then while messages are parked, because a session may have stopped or gone on. */
  admitInTurn(): void {
    const isMoving = ({ session }: DeliveredEntry) => !this.isStopped(session)
    for (const [received, { bytes }] of this.claims) {
      if (!isMoving(received)) continue
      if (this.bytes + bytes > this.limit && this.admitted.values().some(isMoving)) return
      this.admit(received)
    }
  }
}
