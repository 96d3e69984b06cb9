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
import type { Connection } from "../Client/connection/connection.ts"
import { orFail } from "../Client/inquiry/answer.ts"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import { findMigration, mayBeScalable } from "../Client/segments/scalableTopics.ts"
import * as TopicPosition from "../Consumer/position.ts"
import * as Seek from "../Consumer/seek.ts"
import type { ConsumerSession } from "../Consumer/session/session.ts"
import { inDoubt, isTerminated, migrationRetries } from "../Consumer/session/subscription/termination.ts"
import { withTimeLimit } from "../internal/withTimeLimit.ts"
import * as MessageId from "../MessageId.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { ReaderPosition } from "./readerPosition.ts"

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
export const isForeign = ({ session, switches }: TopicEnd): boolean => switches !== session.position.history.switches

/** The last entry of a segment may be one of an aborted transaction, which the broker also acknowledges itself. */
export const mayEndInMarker = ({ lastMessage, settings, subscription }: ConsumerSession): boolean =>
  settings.segment >= 0 || lastMessage.mayBeMarker ||
  !BrokerVersion.hidesMarkers(subscription.connection?.serverVersion ?? "")

/** Requests the last message id of each partition, and leaves out the empty partitions. */
export const askForEnds = (
  sessions: ReadonlyArray<ConsumerSession>,
  limit: Duration.Duration
): Effect.Effect<ReadonlyArray<TopicEnd>, PulsarError> =>
  Effect.forEach(
    [...sessions],
    (session) => Effect.catchIf(askForEnd(session, limit), (error) => isLeft(session, error), () => Effect.undefined),
    { concurrency: "unbounded" }
  ).pipe(
    Effect.map((ends) => ends.flatMap((end) => end !== undefined && MessageId.isEntry(end.last) ? end : []))
  )

/** Whether the session of a segment has closed during a request, because the segment is finished or pruned. */
const isLeft = ({ settings, subscription }: ConsumerSession, { reason }: PulsarError): boolean =>
  settings.segment >= 0 && subscription.sessionState.isClosed && reason._tag !== "TopicNotFoundError"

/**
 * Advances the mark-delete position. Compacted-away entries never arrive, so only a cumulative acknowledgement moves past
 * them. The reader loses nothing, because it resumes from its own cursor.
 */
const advanceMark = ({ ackSender, entryReader, position, subscription }: ConsumerSession): void => {
  ackSender.flush()
  const { cursor, cursor: { furthest }, readsCompacted } = position
  if (furthest === undefined || !readsCompacted || subscription.isSeeking) return
  if (entryReader.isIdle && !cursor.wantsUpTo(MessageId.latest)) subscription.moveMark(furthest)
}

const askForEnd = (session: ConsumerSession, limit: Duration.Duration): Effect.Effect<TopicEnd, PulsarError> => {
  if (mayEndInMarker(session)) advanceMark(session)
  return Effect.flatMap(Seek.last(session, limit, "unread"), (end) => {
    // The broker's answer revealed skipped entries, and the reader is resubscribing for them. Ask again on the new
    // subscription.
    if (session.subscription.connection === undefined) return askForEnd(session, limit)
    const epoch = session.position.reader?.cursor.gap === undefined ? session.epoch : undefined
    // The id of a segment's last entry doesn't tell how many messages it has.
    const last = session.settings.segment < 0
      ? end.last
      : TopicPosition.endOfEntry(end.last, session.settings.partition)
    return Effect.succeed({ ...end, last, session, switches: session.position.history.switches, epoch })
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
  (!MessageId.isEntry(mark) && session.position.readsCompacted)

const isSegmentRead = (
  { end, position: { cursor, reader }, subscription }: ConsumerSession,
  last: MessageId.MessageId
): boolean => {
  const { lastRead } = reader as ReaderPosition
  return (end.isReached && subscription.sessionState.isClosed) ||
    (lastRead !== undefined && MessageId.comparePositions(last, TopicPosition.entryAfter(lastRead)) < 0 &&
      !cursor.wantsUpTo(last))
}

/**
 * Whether the reader has delivered everything up to the partition's last message. The mark-delete position alone doesn't
 * prove that, because after a reconnect it may be past queued messages.
 */
export const isReached = (end: TopicEnd, isQueueEmpty: boolean): boolean => {
  const { last, session, session: { position: { cursor } } } = end
  if (session.settings.segment >= 0 && isSegmentRead(session, last)) return true
  const isIdle = isQueueEmpty && session.isDrained
  return cursor.isPast(last, isIdle) || (isIdle && !isAhead(end) && !cursor.wantsUpTo(last))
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

/** Fails if the topic was migrated to a scalable topic, where newer messages may exist. */
export const requireNotMigrated = (
  session: ConsumerSession,
  client: { readonly operationTimeout: Duration.Duration }
): Effect.Effect<void, PulsarError> => {
  const { settings, settings: { topic }, subscription: { lastConnection, sessionState } } = session
  if (lastConnection === undefined || settings.segment >= 0 || !mayBeScalable(lastConnection, topic)) return Effect.void
  const askOn = (connection: Connection) =>
    !mayBeScalable(connection, topic) ? Effect.undefined : Effect.catchIf(
      findMigration(connection, topic, false),
      (refusal) => !refusal.isRetryable,
      // The broker refuses to say whether the topic was migrated. That is an error only for a terminated topic, because a
      // migration always terminates it.
      (refusal) =>
        Effect.map(
          orFail(isTerminated(session.subscription.askerOn(connection))),
          (isSo) => isSo ? inDoubt(refusal, topic) : undefined
        )
    )
  const asked = Effect.retry(Effect.flatMap(sessionState.ready, askOn), {
    ...migrationRetries,
    while: (error) => error.isRetryable
  })
  return Effect.flatMap(withTimeLimit(asked, client.operationTimeout, "read", topic), (error) => error ?? Effect.void)
}
