/**
 * The last message of each of a reader's partitions, and whether the reader has reached it.
 *
 * An old broker may report a marker as the last message, for example a transaction commit. No consumer receives a
 * marker. The broker acknowledges it itself, so the mark-delete position shows that the end is reached.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as BrokerVersion from "../Client/brokerVersion.ts"
import * as TopicPosition from "../Consumer/position.ts"
import * as Seek from "../Consumer/seek.ts"
import type { Last } from "../Consumer/session/position/continuity.ts"
import type { ConsumerSession } from "../Consumer/session/session.ts"
import * as MessageId from "../MessageId.ts"
import type { PulsarError } from "../PulsarError.ts"

export interface TopicEnd extends Last {
  readonly session: ConsumerSession
  /** The session's count of cluster switches when the broker answered. */
  readonly switches: number
  /**
   * The session's epoch when the broker answered. A resubscribe changes the epoch, and makes `mark` stale. Undefined if
   * `mark` can't be trusted, because the broker may have skipped entries.
   */
  readonly epoch: number | undefined
}

/** Whether this last message id came from a cluster that the client has since left. */
export const isForeign = ({ session, switches }: TopicEnd): boolean => switches !== session.history.switches

export const mayEndInMarker = ({ subscription }: ConsumerSession): boolean =>
  !BrokerVersion.hidesMarkers(subscription.connection?.serverVersion ?? "")

/** Requests the last message id of each partition, and leaves out the empty partitions. */
export const askForEnds = (
  sessions: ReadonlyArray<ConsumerSession>,
  limit: Duration.Duration
): Effect.Effect<ReadonlyArray<TopicEnd>, PulsarError> =>
  Effect.forEach(sessions, (session) => askForEnd(session, limit), { concurrency: "unbounded" }).pipe(
    Effect.map((ends) => ends.filter(({ last }) => MessageId.isEntry(last)))
  )

const askForEnd = (session: ConsumerSession, limit: Duration.Duration): Effect.Effect<TopicEnd, PulsarError> => {
  if (mayEndInMarker(session)) session.advanceMark()
  return Effect.flatMap(Seek.last(session, limit), (end) => {
    // The broker's answer revealed skipped entries, and the reader is resubscribing for them. Ask again on the new
    // subscription.
    if (session.subscription.connection === undefined) return askForEnd(session, limit)
    const epoch = session.hasGap ? undefined : session.epoch
    return Effect.succeed({ ...end, session, switches: session.history.switches, epoch })
  })
}

/**
 * Whether the partition's last message may still be unacknowledged: the mark-delete position is before it, unknown or
 * stale.
 */
const isAhead = ({ epoch, last, mark, session }: TopicEnd): boolean =>
  epoch !== session.epoch || mark === undefined || TopicPosition.isEnd(mark) ||
  MessageId.compareEntries({ ...mark, entryId: BigInt.asIntN(64, mark.entryId) }, last) < 0 ||
  // A mark-delete position at a ledger's start proves nothing for a compacted read, whose messages may be older than that
  // ledger.
  (!MessageId.isEntry(mark) && session.subscription.readsCompacted)

/**
 * Whether the reader has delivered everything up to the partition's last message. The mark-delete position alone doesn't
 * prove that, because after a reconnect it may be past queued messages.
 */
export const isReached = (end: TopicEnd, isQueueEmpty: boolean): boolean => {
  const { last, session } = end
  return session.isPast(last, isQueueEmpty) ||
    (isQueueEmpty && !isAhead(end) && session.buffer.isEmpty && session.reader.isIdle && !session.wantsUpTo(last))
}

/**
 * Updates the last message ids at which a reader's Stream ends, from the broker's newer answers. An id moves back if its
 * message was deleted, and is replaced after a cluster switch.
 */
export const remainingEnds = (
  awaited: ReadonlyArray<TopicEnd>,
  now: ReadonlyArray<TopicEnd>
): ReadonlyArray<TopicEnd> => {
  if (awaited.some(isForeign)) return now
  const bySession = new Map(now.map((end) => [end.session, end]))
  return awaited.flatMap(({ last, session }) => {
    const end = bySession.get(session)
    return end === undefined ? [] : [{ ...end, last: MessageId.Order(end.last, last) < 0 ? end.last : last }]
  })
}

const slowly = Schedule.spaced("5 seconds")
const soon = Schedule.min([Schedule.exponential("20 millis"), slowly])

/** The schedule on which a waiting reader requests the last message id again. */
export const askAgain = (sessions: ReadonlyArray<ConsumerSession>): Schedule.Schedule<unknown> =>
  sessions.some(mayEndInMarker) ? soon : slowly
