/** How a reader gets to a position, and finds the sessions whose last messages are its end. `segments/` has the other kind. */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { type Checkpoint, isCheckpoint } from "../Checkpoint.ts"
import * as Supervisor from "../Client/sessions/supervisor.ts"
import type { Consumer } from "../Consumer/consumer.ts"
import type { Destination } from "../Consumer/position.ts"
import * as TopicPosition from "../Consumer/position.ts"
import { movesOf } from "../Consumer/seek.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import * as MessageId from "../MessageId.ts"
import * as O from "../options/rules.ts"
import * as PulsarError from "../PulsarError.ts"
import { checkpointOf, destinationOf, unfitForPartitions } from "./checkpoints.ts"

/** The parts that the topics have at one moment. */
export interface Horizon {
  /** The sessions whose last ids are the end. Undefined while earlier parts are unfinished. */
  sessions(): ReadonlyArray<ConsumerSession> | undefined
  /** Whether the reader has moved since. */
  isOutdated(): boolean
}

export interface Reading {
  start(
    at: Destination | Checkpoint,
    inclusive: boolean,
    deadline: Supervisor.Deadline
  ): Effect.Effect<void, PulsarError.PulsarError>
  readonly seek: (
    to: Destination | Checkpoint,
    options?: { readonly inclusive?: boolean | undefined }
  ) => Effect.Effect<void, PulsarError.PulsarError>
  readonly horizon: Effect.Effect<Horizon, PulsarError.PulsarError>
  readonly checkpoint: Effect.Effect<Checkpoint, PulsarError.PulsarError>
}

export const isInclusive = (options?: { readonly inclusive?: unknown }): boolean =>
  Result.getOrUndefined(O.read(O.flag, options?.inclusive)) === true

export const classicReading = (consumer: Consumer<unknown>, sessions: ReadonlyArray<ConsumerSession>): Reading => {
  const seekToLast = Effect.flatMap(consumer.lastMessageIds, (all) => {
    const lasts = new Map(
      all.flatMap(({ messageId, topic }) => MessageId.isEntry(messageId) ? [[topic, messageId]] : [])
    )
    return consumer.seek(({ topic }) => lasts.get(topic) ?? "latest", { inclusive: true })
  })
  const seekToCheckpoint = (to: Checkpoint) => {
    const unfit = unfitForPartitions(to, sessions.map(({ settings }) => settings))
    return unfit === undefined
      ? consumer.seek(destinationOf(to))
      : Effect.fail(PulsarError.invalidConfig("seek", unfit, consumer.topic))
  }
  const inTime = (move: Effect.Effect<void, PulsarError.PulsarError>, deadline: Supervisor.Deadline) =>
    Supervisor.lastStep(
      Effect.provideService(move, Supervisor.StartDeadline, deadline.at),
      deadline,
      "createReader",
      consumer.topic
    )
  return {
    // The sessions have subscribed at their start, unless that is a time or the last message.
    start: (at, inclusive, deadline) =>
      Effect.flatMap(Clock.currentTimeMillis, (now) => {
        if (isCheckpoint(at)) return Effect.void
        if (inclusive && isLatest(at)) return inTime(seekToLast, deadline)
        const times = new Map<string, Date>()
        for (const { session, to } of Result.getOrThrow(movesOf(sessions, at, inclusive, now))) {
          if (to._tag === "Time") times.set(session.settings.topic, new Date(to.millis))
        }
        return times.size > 0 ? inTime(consumer.seek(({ topic }) => times.get(topic)), deadline) : Effect.void
      }),
    seek: (to, options) => {
      if (isCheckpoint(to)) return seekToCheckpoint(to)
      return isInclusive(options) && isLatest(to) ? seekToLast : consumer.seek(to, options)
    },
    horizon: Effect.succeed({ sessions: () => sessions, isOutdated: () => false }),
    checkpoint: checkpointOf(sessions, consumer.topic)
  }
}

const isLatest = (to: Destination): boolean =>
  TopicPosition.endOf(to) === "latest" || (MessageId.isMessageId(to) && MessageId.Order(to, MessageId.latest) === 0)

/** Resolves the start position of each partition. Fails if `start` leaves a partition without one. */
export const startsOf = (
  partitions: ReadonlyArray<{ readonly topic: string; readonly partition: number }>,
  start: Destination,
  inclusive: boolean,
  now: number
): Result.Result<ReadonlyArray<TopicPosition.TopicPosition | TopicPosition.PublishTime>, string> => {
  const sessions = partitions.map((settings) => ({ settings }))
  const moves = movesOf(sessions, start, inclusive, now)
  if (moves._tag === "Failure") return Result.fail(moves.failure)
  const starts: Array<TopicPosition.TopicPosition | TopicPosition.PublishTime> = []
  for (const session of sessions) {
    const move = moves.success.find((move) => move.session === session)
    if (move === undefined) {
      return Result.fail(
        `start gives no position for ${session.settings.topic}; a function can give each partition its position`
      )
    }
    starts.push(move.to)
  }
  return Result.succeed(starts)
}
