/**
 * Implements `seek` and `lastMessageIds`. A request waits for a connection, is resent after a connection loss, and ends
 * within the client's operation timeout.
 *
 * The session decides what happens to the messages that arrived before a seek.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as Semaphore from "effect/Semaphore"
import { isCheckpoint } from "../Checkpoint.ts"
import type { Connection } from "../Client/connection/connection.ts"
import { orFail } from "../Client/inquiry/answer.ts"
import type { Last } from "../Client/inquiry/consumerQuestions.ts"
import { shownNameOf } from "../Client/parts.ts"
import { withTimeLimit } from "../internal/withTimeLimit.ts"
import * as MessageId from "../MessageId.ts"
import * as O from "../options/rules.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { Consumer } from "./consumer.ts"
import { closedError, terminatedError } from "./errors.ts"
import { seekRules } from "./optionRules.ts"
import * as TopicPosition from "./position.ts"
import type { Destination, TopicMessageId } from "./position.ts"
import { ofAnotherCluster } from "./session/position/clusterHistory.ts"
import { ConsumerSession } from "./session/session.ts"
import type { Wanted } from "./session/subscription/lastMessage.ts"
import { lastEntryBefore } from "./session/subscription/storedEntries.ts"
import { Sessions } from "./sessions.ts"
import * as Topics from "./topics.ts"
import type { ReceiveTraps } from "./watch/traps.ts"

/** The fields of a session that `movesOf` reads. */
interface Partition {
  readonly position?: ConsumerSession["position"]
  readonly settings: { readonly topic: string; readonly partition: number }
}

export interface Move<S> {
  readonly session: S
  readonly to: TopicPosition.TopicPosition | TopicPosition.PublishTime
}

const isOther = (id: MessageId.MessageId, partition: number): boolean =>
  !TopicPosition.isEnd(id) && id.partition >= 0 && partition >= 0 && id.partition !== partition

/** Works out which partitions a seek moves, and the target position of each. Pure. */
export const movesOf = <S extends Partition>(
  sessions: ReadonlyArray<S>,
  destination: Destination,
  inclusive: boolean,
  now: number,
  /** Whether the consumer has several topics, so that an id needs its topic. */
  hasSeveral: boolean = new Set(sessions.map(({ settings }) => TopicName.baseOf(settings.topic))).size > 1
): Result.Result<ReadonlyArray<Move<S>>, string> => {
  let positions: ReadonlyArray<TopicPosition.Position | undefined>
  if (typeof destination === "function") {
    try {
      positions = sessions.map(({ settings: { partition, topic } }) => destination({ topic, partition }))
    } catch (cause) {
      return Result.fail(`the function that gives positions failed: ${cause}`)
    }
  } else if (isOfTopic(destination)) {
    positions = sessions.map(({ settings }) => settings.topic === destination.topic ? destination.messageId : undefined)
    if (positions.every((position) => position === undefined)) {
      return Result.fail(`${destination.topic} is not consumed here`)
    }
  } else if (MessageId.isMessageId(destination) && !TopicPosition.isEnd(destination) && hasSeveral) {
    return Result.fail(Topics.withoutTopic(destination))
  } else if (MessageId.isMessageId(destination) && !TopicPosition.isEnd(destination) && sessions.length > 1) {
    if (destination.partition < 0) {
      return Result.fail(
        `message id ${destination} doesn't say which of the ${sessions.length} partitions it belongs to`
      )
    }
    positions = sessions.map(({ settings }) => settings.partition === destination.partition ? destination : undefined)
    if (positions.every((position) => position === undefined)) {
      return Result.fail(`message id ${destination} belongs to a partition that is not consumed here`)
    }
  } else {
    positions = sessions.map(() => destination)
  }
  const moves: Array<Move<S>> = []
  for (let i = 0; i < sessions.length; i++) {
    const position = positions[i]
    if (position === undefined) continue
    const { partition, topic } = sessions[i].settings
    if (MessageId.isMessageId(position) && isOther(position, partition)) {
      return Result.fail(`message id ${position} belongs to another partition than ${topic}`)
    }
    if (MessageId.isMessageId(position) && sessions[i].position?.history.isForeignId(position) === true) {
      return Result.fail(
        `message id ${position} names a message of another cluster; seek to the message's publish time`
      )
    }
    const to = TopicPosition.resolve(position, inclusive, now)
    if (to._tag === "Failure") return Result.fail(to.failure)
    const unfit = TopicPosition.unfitFor(topic, to.success)
    if (unfit !== undefined) return Result.fail(unfit)
    moves.push({ session: sessions[i], to: to.success })
  }
  return Result.succeed(moves)
}

const isOfTopic = (destination: Destination): destination is TopicMessageId =>
  typeof destination === "object" && destination !== null && "topic" in destination

/** Relabels a session's error with the operation that the user called. */
const named = (operation: string, topic: string) => (error: PulsarError.PulsarError): PulsarError.PulsarError =>
  error.operation === operation ? error : PulsarError.make(operation, error.reason, topic)

/** A server error counts as part of a topic unload if the broker closes the consumer within this time. */
const graceMillis = 500

/**
 * Sends a request on the session's connection, and resends it if the connection is lost before the answer. A broker that
 * is unloading the topic answers with all kinds of errors, so an error followed by a disconnect is retried too.
 */
const ask = <A>(
  session: ConsumerSession,
  request: (connection: Connection) => Effect.Effect<A, PulsarError.PulsarError>
): Effect.Effect<A, PulsarError.PulsarError> =>
  Effect.flatMap(session.subscription.positioned, (connection) => {
    const isLost = Effect.as(session.subscription.sessionState.untilLost(), true)
    return Effect.catch(request(connection), (error) => {
      const { _tag } = error.reason
      const again = _tag === "ConnectionError"
        // Yield until the session has noticed the loss, or the retry would spin on the lost connection.
        ? Effect.as(Effect.yieldNow, connection.lost !== undefined)
        : _tag === "ServerError" || _tag === "ServiceNotReadyError"
        ? Effect.raceFirst(isLost, Effect.as(Effect.sleep(graceMillis), false))
        : Effect.succeed(false)
      return Effect.flatMap(again, (again) => again ? ask(session, request) : Effect.fail(error))
    })
  })

/** The last message of the session's topic. */
export const last = (
  session: ConsumerSession,
  limit: Duration.Duration,
  wanted: Wanted = "any"
): Effect.Effect<Last, PulsarError.PulsarError> =>
  Effect.mapError(
    withTimeLimit(
      ask(session, (connection) => orFail(session.lastMessage.ask(connection, wanted))),
      limit,
      "lastMessageIds",
      session.settings.topic
    ),
    named("lastMessageIds", session.settings.topic)
  )

/**
 * Whether a confirmed seek may have had no effect: the subscription is still at its old position, which isn't known to be
 * the target. Broker 4.0.8 sometimes loses a reader's seek in this way. Repeating the seek does no harm.
 */
const mayHaveLostSeek = (
  to: TopicPosition.TopicPosition | TopicPosition.PublishTime,
  { last, mark }: Last,
  now: MessageId.EntryId | undefined
): boolean => {
  if (mark === undefined || now === undefined) return false
  const isAt = (entry: MessageId.EntryId) => MessageId.comparePositions(now, entry) === 0
  // Two positions at or past the last message count as the same. A topic unload starts a new ledger, and moves a subscription
  // without a backlog to that ledger's start.
  const isAtEnd = MessageId.comparePositions(now, last) >= 0
  if (!isAt(mark) && !(isAtEnd && MessageId.comparePositions(mark, last) >= 0)) return false
  if (to._tag === "Time") return true
  if (!TopicPosition.isEnd(to.after)) return !isAt(MessageId.before(to.from))
  return MessageId.compareEntries(to.after, MessageId.latest) === 0
    ? !isAtEnd
    : isAtEnd || MessageId.isEntry(now)
}

/**
 * Moves one partition's subscription to another position. Succeeds when the consumer has resubscribed there. After a
 * failure the messages that were queued before the seek are still delivered.
 *
 * A SEEK whose connection is lost may or may not have taken effect. It is resent, which does no harm.
 */
export const seek = (
  session: ConsumerSession,
  to: TopicPosition.TopicPosition | TopicPosition.PublishTime,
  limit: Duration.Duration
): Effect.Effect<void, PulsarError.PulsarError> =>
  Effect.gen(function*() {
    const { position: { history }, subscription } = session
    const { switches } = history
    const send = (connection: Connection) =>
      history.switches !== switches && to._tag === "Place" && !TopicPosition.isEnd(to.after)
        ? Effect.fail(PulsarError.notAllowed("seek", ofAnotherCluster))
        : session.moves.seek(connection, to)
    const move = Effect.andThen(ask(session, send), subscription.sessionState.ready)
    session.ackSender.flush()
    const before = yield* Effect.option(ask(session, (connection) => orFail(subscription.last(connection))))
    const { shared } = session.entryReader.chunks
    if (shared?.isInMessage === true) yield* shared.betweenMessages
    yield* move
    // If the old position is unknown, so is whether the broker has left it.
    if (before._tag === "Some" && !mayHaveLostSeek(to, before.value, subscription.markAtStart)) return
    session.buffer.setAside()
    yield* move
  }).pipe(
    (moved) => withTimeLimit(moved, limit, "seek", session.settings.topic),
    Effect.mapError(named("seek", session.settings.topic))
  )

/** The position on a segment after which the messages from a time on begin. It may move the session. */
export const findTime = Effect.fnUntraced(function*(
  session: ConsumerSession,
  isSealed: boolean,
  time: TopicPosition.PublishTime,
  limit: Duration.Duration
) {
  const search = ask(
    session,
    (connection) => orFail(lastEntryBefore(session.subscription.askerOn(connection), time.millis))
  )
  const found = isSealed ? yield* withTimeLimit(search, limit, "seek", session.settings.topic) : undefined
  if (found !== undefined) return found
  yield* seek(session, time, limit)
  return session.subscription.markAtStart ?? MessageId.earliest
})

/** `seek` and `lastMessageIds` of a consumer, over all its sessions. */
export const seekCallsOf = Effect.fnUntraced(
  function*(
    sessions: Sessions,
    { hasScalable, hasSeveral, name: topic }: Topics.Selection<unknown>,
    traps: ReceiveTraps
  ) {
    const { internals } = yield* PulsarClient
    const clock = yield* Clock.Clock

    /** Ignore the error of a topic that was deleted during the request. */
    const unlessGone = <B>(session: ConsumerSession, asked: Effect.Effect<B, PulsarError.PulsarError>) =>
      Effect.catchIf(asked, () => !sessions.isClosed && !sessions.all.includes(session), () => Effect.undefined)

    const seeking = yield* Semaphore.make(1)
    const seekAll: Consumer<unknown>["seek"] = (to, options) =>
      Effect.flatMap(
        O.check(seekRules, options, { operation: "seek", topic, warned: internals.warned }),
        ({ inclusive }) => {
          if (sessions.isClosed) return Effect.fail(closedError("seek", topic))
          if (hasScalable) {
            const message =
              "a consumer can't seek on a scalable topic; use a reader, or move the subscription with PulsarAdmin"
            return Effect.fail(PulsarError.invalidConfig("seek", message, topic))
          }
          if (isCheckpoint(to)) {
            const message =
              "a checkpoint is a position for the reader of a scalable topic; seek to a message id or a time"
            return Effect.fail(PulsarError.invalidConfig("seek", message, topic))
          }
          const now = clock.currentTimeMillisUnsafe()
          const moves = movesOf(sessions.ofTopics, to, inclusive, now, hasSeveral)
          if (moves._tag === "Failure") return Effect.fail(PulsarError.invalidConfig("seek", moves.failure, topic))
          if (sessions.isOver) return Effect.fail(terminatedError("seek", topic))
          for (const { session, to } of moves.success) {
            if (to._tag === "Time") traps.onSeekToTime(session.settings.topic, to.millis)
          }
          const limit = internals.operationTimeout
          // Stop delivery on all partitions first. Otherwise one partition could deliver an old message while another is
          // seeking.
          for (const { session } of moves.success) session.buffer.setAside()
          return Effect.forEach(
            moves.success,
            ({ session, to }) => unlessGone(session, seek(session, to, limit)),
            { concurrency: "unbounded", discard: true }
          ).pipe(Effect.onError(() =>
            Effect.sync(() => moves.success.forEach(({ session }) => session.buffer.restoreSetAside()))
          ))
        }
      ).pipe(seeking.withPermit)

    const lastMessageIds: Consumer<unknown>["lastMessageIds"] = Effect.suspend(() =>
      sessions.isClosed ? Effect.fail(closedError("lastMessageIds", topic)) : Effect.map(
        Effect.forEach(
          sessions.ofTopics,
          (session) =>
            unlessGone(
              session,
              Effect.map(last(session, internals.operationTimeout), ({ last }) => ({
                topic: shownNameOf(session.settings),
                messageId: last
              }))
            ),
          { concurrency: "unbounded" }
        ),
        (lasts) => lasts.filter((last) => last !== undefined)
      )
    )

    return { seek: seekAll, lastMessageIds }
  }
)
