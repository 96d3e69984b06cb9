/**
 * Implements `seek` and `lastMessageIds`. A request waits for a connection, is resent after a connection loss, and ends
 * within the client's operation timeout.
 *
 * The session decides what happens to the messages that arrived before a seek.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as Semaphore from "effect/Semaphore"
import { shownNameOf } from "../Client/parts.ts"
import * as MessageId from "../MessageId.ts"
import { isEnd } from "../MessageId/entryOrder.ts"
import * as O from "../options/rules.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import { futureText, isFuture } from "../Warnings/timeUnit.ts"
import type { Consumer } from "./consumer.ts"
import type { UnsettledMessages } from "./delivery/unsettledMessages.ts"
import { closedError, terminatedError } from "./errors.ts"
import { seekRules } from "./optionRules.ts"
import type { Destination, TopicMessageId } from "./position.ts"
import * as TopicPosition from "./position.ts"
import type { ConsumerSession } from "./session/interfaces.ts"
import { Sessions } from "./sessions.ts"
import * as Topics from "./topics.ts"
import type { ReceiveTraps } from "./warnings/traps.ts"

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
  !isEnd(id) && id.partition >= 0 && partition >= 0 && id.partition !== partition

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
  } else if (MessageId.isMessageId(destination) && !isEnd(destination) && hasSeveral) {
    return Result.fail(Topics.withoutTopic(destination))
  } else if (MessageId.isMessageId(destination) && !isEnd(destination) && sessions.length > 1) {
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

/** `seek` and `lastMessageIds` of a consumer, over all its sessions. */
export const seekCallsOf = Effect.fnUntraced(
  function*(
    sessions: Sessions,
    { hasScalable, hasSeveral, name: topic }: Topics.Selection<unknown>,
    traps: ReceiveTraps,
    streams: ReadonlySet<UnsettledMessages>
  ) {
    const { internals } = yield* PulsarClient
    const clock = yield* Clock.Clock

    /** Ignore the error of a topic that was deleted during the request. */
    const unlessGone = <B>(session: ConsumerSession, asked: Effect.Effect<B, PulsarError.PulsarError>) =>
      Effect.catchIf(asked, () => !sessions.isClosed && !sessions.all.includes(session), () => Effect.undefined)

    const warnOfEmitted = Effect.sync(() => {
      if ([...streams].some(({ hasVoidWaiting }) => hasVoidWaiting)) traps.onSeekPastEmitted()
    })

    const seeking = yield* Semaphore.make(1)
    const seekAll: Consumer<unknown>["seek"] = (to, options) =>
      Effect.flatMap(
        O.check(seekRules, options, { operation: "seek", topic }),
        ({ inclusive }) => {
          if (sessions.isClosed) return Effect.fail(closedError("seek", topic))
          if (hasScalable) {
            const message =
              "a consumer can't seek on a scalable topic; use a reader, or move the subscription with PulsarAdmin"
            return Effect.fail(PulsarError.invalidConfig("seek", message, topic))
          }
          const now = clock.currentTimeMillisUnsafe()
          const moves = movesOf(sessions.ofTopics, to, inclusive, now, hasSeveral)
          if (moves._tag === "Failure") return Effect.fail(PulsarError.invalidConfig("seek", moves.failure, topic))
          for (const { session, to } of moves.success) {
            if (session.settings.positionKind !== "durable" || to._tag !== "Time" || !isFuture(to.millis, now)) continue
            return Effect.fail(PulsarError.invalidConfig("seek", futureText(to.millis), topic))
          }
          if (sessions.isOver) return Effect.fail(terminatedError("seek", topic))
          const limit = internals.operationTimeout
          // Stop delivery on all partitions first. Otherwise one partition could deliver an old message while another is
          // seeking.
          for (const { session } of moves.success) session.flow.setAside()
          const onAll = (step: "requireReached" | "seek") =>
            Effect.forEach(
              moves.success,
              ({ session, to }) => unlessGone(session, session.seeking[step](to, limit)),
              { concurrency: "unbounded", discard: true }
            )
          return Effect.andThen(onAll("requireReached"), onAll("seek")).pipe(
            Effect.onError(() =>
              Effect.sync(() => moves.success.forEach(({ session }) => session.flow.restoreSetAside()))
            )
          )
        }
      ).pipe(Effect.andThen(warnOfEmitted), seeking.withPermit)

    const lastMessageIds: Consumer<unknown>["lastMessageIds"] = Effect.suspend(() =>
      sessions.isClosed ? Effect.fail(closedError("lastMessageIds", topic)) : Effect.map(
        Effect.forEach(
          sessions.ofTopics,
          (session) =>
            unlessGone(
              session,
              Effect.map(session.inquiry.last(internals.operationTimeout), ({ last }) => ({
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
