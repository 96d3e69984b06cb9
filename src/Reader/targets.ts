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

export interface Target extends Last {
  readonly session: ConsumerSession
  /** The session's count of departures when the broker answered. */
  readonly departures: number
  /**
   * The session's epoch when the broker answered. A resubscribe changes the epoch, and makes `mark` stale. Undefined if
   * `mark` can't be trusted, because the broker may have skipped entries.
   */
  readonly epoch: number | undefined
}

const departuresOf = ({ position, subscription }: ConsumerSession): number =>
  position.history.switches + subscription.closedTopics

/** Whether this last message id came from a cluster or a closed topic that the session has since left. */
export const isStale = ({ departures, session }: Target): boolean => departures !== departuresOf(session)

/**
 * Whether the partition is wholly trimmed, so that the target names no message. The reader then delivers those that it still has,
 * and asks again. That answer shows whether it has missed more.
 */
export const isInterim = ({ last }: Target): boolean => !MessageId.isEntry(last)

const hasUnread = ({ session }: Target): boolean => (session.reader as ReaderPosition).hasUnread

/** Whether a reader that has emitted all its taken messages must replace this target. */
export const isOutdated = (target: Target): boolean => isStale(target) || (isInterim(target) && !hasUnread(target))

/** Requests the last message id of each partition, and leaves out the empty partitions of which nothing is unread. */
export const askForAll = (
  sessions: ReadonlyArray<ConsumerSession>,
  limit: Duration.Duration
): Effect.Effect<ReadonlyArray<Target>, PulsarError> =>
  Effect.map(
    Effect.forEach([...sessions], (session) => askFor(session, limit), { concurrency: "unbounded" }),
    (targets) => targets.flat().filter((target) => !isInterim(target) || hasUnread(target))
  )

const askFor = (session: ConsumerSession, limit: Duration.Duration): Effect.Effect<Array<Target>, PulsarError> =>
  Effect.matchEffect(session.inquiry.last(limit, "unread"), {
    // A session that has retired during the request has nothing left to read.
    onFailure: (error) =>
      session.end.isRetired === true && !isTopicNotFound(error) ? Effect.succeed([]) : Effect.fail(error),
    onSuccess: (answer) => {
      // The answer has revealed skipped entries, and the reader is resubscribing for them. Ask again afterwards.
      if (session.state.connection === undefined) return askFor(session, limit)
      const epoch = session.reader?.cursor.gap === undefined ? session.epoch : undefined
      return Effect.succeed([{ ...answer, session, departures: departuresOf(session), epoch }])
    }
  })

/**
 * Whether the partition's last message may still be unacknowledged: the mark-delete position is before it, unknown or
 * stale.
 */
const isAhead = ({ epoch, last, mark, session }: Target): boolean =>
  epoch !== session.epoch || mark === undefined || isEnd(mark) ||
  isBefore(mark, last) ||
  // A mark-delete position at a ledger's start proves nothing for a compacted read, whose messages may be older than that
  // ledger.
  (!MessageId.isEntry(mark) && session.reader!.readsCompacted)

/**
 * Whether the reader has delivered everything up to the partition's last message. The mark-delete position alone doesn't
 * prove that, because after a reconnect it may be past queued messages.
 */
export const isReached = (target: Target, isQueueEmpty: boolean): boolean => {
  const { last, session } = target
  const { cursor, lastRead } = session.reader as ReaderPosition
  if (session.end.isRetired === true && session.end.isReached) return true
  if (cursor.wantsUpTo(last)) return false
  if (lastRead !== undefined && isBefore(last, TopicPosition.entryAfter(lastRead))) return true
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
  return awaited.flatMap((old) => {
    const target = bySession.get(old.session)
    if (target === undefined) return []
    const isReplaced = isInterim(old) || isInterim(target) || MessageId.Order(target.last, old.last) < 0
    return [isReplaced ? target : { ...target, last: old.last }]
  })
}

const slowly = Schedule.spaced("5 seconds")
const soon = Schedule.min([Schedule.exponential("20 millis"), slowly])

/** The schedule on which a waiting reader requests the last message id again. */
export const askAgain = (sessions: ReadonlyArray<ConsumerSession>): Schedule.Schedule<unknown> =>
  sessions.some(({ end }) => end.mayBeMarker) ? soon : slowly
