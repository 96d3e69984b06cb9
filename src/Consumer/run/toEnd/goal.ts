/**
 * One partition's backlog at the start of a loop that ends by itself. Only the broker can say that it is done: the mark-delete position has
 * reached the message that was the last at the start.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Envelope } from "../../../Message.ts"
import { type EntryId, isEntry } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { PulsarError } from "../../../PulsarError.ts"
import type { ConsumerSession } from "../../session/interfaces.ts"

/** The pauses between two questions. Each costs the broker a read. */
const askMillis = { first: 50, longest: 1000 }

export class Goal {
  readonly session: ConsumerSession
  isDone = false
  /** The subscription's unacknowledged entries, if the latest answer has them. */
  backlog: number | undefined
  /** Undefined until the broker has named it. */
  private last: EntryId | undefined
  /** The furthest mark-delete position, and the furthest entry that has arrived. */
  private mark: EntryId | undefined
  private arrived: EntryId | undefined
  private moves: number
  private pauseMillis = 0
  private askedAt = -Infinity
  private isAsking = false
  private readonly onProgress: () => void

  constructor(session: ConsumerSession, onProgress: () => void) {
    this.session = session
    this.moves = session.position.moves
    this.onProgress = onProgress
  }

  get isKnown(): boolean {
    return this.last !== undefined
  }

  /** Whether the mark-delete position has reached the last message. Unless the goal is done, the broker then hides later ones. */
  get isReached(): boolean {
    return this.last !== undefined && this.mark !== undefined && !this.lacksLast(this.mark)
  }

  includes({ received }: Envelope): boolean {
    const { last } = this
    return last === undefined || (isEntry(last) && !isBefore(last, received.entries[0]))
  }

  private lacksLast(position: EntryId): boolean {
    return isEntry(this.last!) && isBefore(position, this.last!)
  }

  /** After a seek or a switch of clusters, the backlog is what the subscription has then. */
  followMoves(): void {
    const { moves } = this.session.position
    if (moves === this.moves) return
    this.moves = moves
    this.last = this.mark = this.arrived = undefined
    this.isDone = false
    this.onProgress()
  }

  /** The chunks of a large message may arrive for a long time before a handler gets it. */
  noteArrivals(): void {
    const { arrived, session: { inquiry: { furthest } } } = this
    if (furthest === undefined || !this.isKnown || (arrived !== undefined && !isBefore(arrived, furthest))) return
    if (arrived === undefined || this.lacksLast(arrived)) this.onProgress()
    this.arrived = furthest
  }

  // ---- asking the broker ---------------------------------------------------------------------------------------

  /** Once the last message has arrived, each acknowledgement may be the one that ends the backlog. */
  onAcknowledged(): void {
    if (this.arrived !== undefined && !this.lacksLast(this.arrived)) this.pauseMillis = 0
  }

  isDue(now: number): boolean {
    return !this.isAsking && now >= this.askedAt + this.pauseMillis
  }

  /** Like `ask`, for a question that is repeated. A failure means "unknown". */
  askAt(now: number, limit: Duration.Duration): Effect.Effect<void> {
    this.isAsking = true
    this.askedAt = now
    this.pauseMillis = Math.min(askMillis.longest, Math.max(askMillis.first, 2 * this.pauseMillis))
    return Effect.map(Effect.ignore(this.ask(limit, false)), () => void (this.isAsking = false))
  }

  /** It doesn't ask for the `"unread"` last message as readers do, because with `readCompacted` that acknowledges cumulatively. */
  ask(limit: Duration.Duration, wantsBacklog: boolean): Effect.Effect<void, PulsarError> {
    return Effect.gen({ self: this }, function*() {
      const { session, session: { position: { moves } } } = this
      this.backlog = undefined
      session.settling.flushAcks()
      const { last, mark } = yield* session.inquiry.last(limit, "any")
      this.followMoves()
      if (moves !== this.moves) return
      const end = this.last ??= last
      if (mark !== undefined && (this.mark === undefined || isBefore(this.mark, mark))) {
        if (!this.isReached) this.onProgress()
        this.mark = mark
      }
      const isReached = mark !== undefined && !this.lacksLast(mark)
      // An open transaction hides itself and all later messages from the last id. If that stands still, only the backlog shows them.
      const hasMoved = isEntry(last) && (!isEntry(end) || isBefore(end, last))
      // The backlog also counts the entries that compaction has removed at the end, and those never arrive.
      if (isReached && (hasMoved || session.settings.subscribe.readCompacted === true)) return void (this.isDone = true)
      if (mark !== undefined && !isReached && !wantsBacklog) return
      this.backlog = yield* session.inquiry.backlog(limit)
      this.isDone ||= this.backlog === 0 && moves === session.position.moves
    })
  }
}
