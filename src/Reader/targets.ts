/**
 * The last message of each of a reader's partitions, and whether the reader has reached it.
 *
 * An old broker may report a marker as the last message, for example a transaction commit. No consumer receives a
 * marker. The broker acknowledges it itself, so the mark-delete position shows that the end is reached.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import { isTopicNotFound } from "../Client/connection/serverError.ts"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import * as TopicPosition from "../Consumer/position.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import * as MessageId from "../MessageId.ts"
import { isBefore, isEnd } from "../MessageId/entryOrder.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { ReaderPosition } from "./readerPosition.ts"
import { hasReadPast } from "./segments/readPast.ts"

export interface Target extends Last {
  readonly session: ConsumerSession
  /** The session's count of departures when the broker answered. */
  readonly departures: number
  /**
   * The session's epoch when the broker answered. A resubscribe changes the epoch, and makes `mark` stale. Undefined if
   * `mark` can't be trusted, because the broker may have skipped entries.
   */
  readonly epoch: number | undefined
  /**
   * Whether the partition is wholly trimmed, while the reader still has messages of it. `last` is then the place up to which entries
   * have arrived.
   */
  readonly isInterim: boolean
}

const departuresOf = ({ position, subscription }: ConsumerSession): number =>
  position.history.switches + subscription.closedTopics

/** A session of a non-persistent topic has no position. */
const unreadUpTo = ({ reader }: ConsumerSession) => (reader as ReaderPosition | undefined)?.unreadUpTo

/** Whether this last message id came from a cluster or a closed topic that the session has since left. */
export const isStale = ({ departures, session }: Target): boolean => departures !== departuresOf(session)

/** Requests the last message id of each partition, and leaves out the empty partitions of which nothing is unread. */
export const askForAll = (
  sessions: ReadonlyArray<ConsumerSession>,
  limit: Duration.Duration
): Effect.Effect<ReadonlyArray<Target>, PulsarError> =>
  Effect.map(
    Effect.forEach([...sessions], (session) => askFor(session, limit), { concurrency: "unbounded" }),
    (targets) => targets.flat().filter(({ isInterim, last }) => isInterim || MessageId.isEntry(last))
  )

const askFor = (session: ConsumerSession, limit: Duration.Duration): Effect.Effect<Array<Target>, PulsarError> =>
  Effect.matchEffect(session.inquiry.last(limit, "unread"), {
    // A session that has retired during the request has nothing left to read.
    onFailure: (error) =>
      session.end.isRetired === true && !isTopicNotFound(error) ? Effect.succeed([]) : Effect.fail(error),
    onSuccess: (answer) => {
      // The answer has revealed skipped entries, and the reader is resubscribing for them. Ask again afterwards.
      if (session.state.connection === undefined) return askFor(session, limit)
      const epoch = session.reader?.cursor.gap === undefined ? session.position.epoch : undefined
      const unread = MessageId.isEntry(answer.last) ? undefined : unreadUpTo(session)
      const last = unread === undefined ? answer.last : new MessageId.MessageId(unread.ledgerId, unread.entryId)
      const isInterim = unread !== undefined
      return Effect.succeed([{ ...answer, last, session, departures: departuresOf(session), epoch, isInterim }])
    }
  })

/**
 * Whether the partition's last message may still be unacknowledged: the mark-delete position is before it, unknown or
 * stale.
 */
const isAhead = ({ epoch, last, mark, session }: Target): boolean =>
  !session.position.isCurrent(epoch) || mark === undefined || isEnd(mark) ||
  isBefore(mark, last) ||
  // A mark-delete position at a ledger's start proves nothing for a compacted read, whose messages may be older than that
  // ledger.
  (!MessageId.isEntry(mark) && session.reader!.readsCompacted)

/** Whether a delivered message is the partition's last, or a later one. */
export const isAtLast = ({ isInterim, last }: Target, delivered: MessageId.MessageId): boolean =>
  isInterim ? isBefore(last, TopicPosition.entryAfter(delivered)) : MessageId.Order(last, delivered) <= 0

/**
 * Whether the reader has delivered everything up to the partition's last message. The mark-delete position alone doesn't
 * prove that, because after a reconnect it may be past queued messages.
 */
export const isReached = (target: Target, isQueueEmpty: boolean): boolean => {
  const { last, session } = target
  const { cursor } = session.reader as ReaderPosition
  if (session.end.isRetired === true && session.end.isReached) return true
  if (target.isInterim) return unreadUpTo(session) === undefined
  if (cursor.wantsUpTo(last)) return false
  if (hasReadPast(session, last)) return true
  const isIdle = isQueueEmpty && session.isDrained
  return cursor.isPast(last, isIdle) || (isIdle && !isAhead(target))
}

/**
 * Updates the last message ids at which a reader's Stream ends, from the broker's newer answers. An id moves back if its
 * message was deleted, and is replaced once any is stale.
 */
export const remaining = (
  awaited: ReadonlyArray<Target>,
  now: ReadonlyArray<Target>
): ReadonlyArray<Target> => {
  if (awaited.some(isStale)) return now
  const bySession = new Map(now.map((target) => [target.session, target]))
  return awaited.flatMap(({ isInterim, last, session }) => {
    const target = bySession.get(session)
    if (target === undefined) return []
    return MessageId.Order(target.last, last) < 0
      ? target
      : { ...target, last, isInterim: isInterim || target.isInterim }
  })
}

const slowly = Schedule.spaced("5 seconds")
const soon = Schedule.min([Schedule.exponential("20 millis"), slowly])

/** The schedule on which a waiting reader requests the last message id again. */
export const askAgain = (sessions: ReadonlyArray<ConsumerSession>): Schedule.Schedule<unknown> =>
  sessions.some(({ end }) => end.mayBeMarker) ? soon : slowly
