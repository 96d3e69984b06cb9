/**
 * What a reader does otherwise on scalable topics: where it starts, where the topics end, and its checkpoint.
 *
 * A segment has a session only when its parents are finished. So a read to the end first finishes the sealed segments, and then asks the
 * active ones for their last id.
 */
import * as Clock from "effect/Clock"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as Checkpoint from "../../Checkpoint.ts"
import { type Deadline, deadlineIn } from "../../Client/sessions/supervisor.ts"
import * as TopicPosition from "../../Consumer/position.ts"
import { type From, isFinishedId } from "../../Consumer/segments/plan.ts"
import type { Segments } from "../../Consumer/segments/segments.ts"
import type { ConsumerSession } from "../../Consumer/session/interfaces.ts"
import * as MessageId from "../../MessageId.ts"
import { isEnd } from "../../MessageId/entryOrder.ts"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import { cursorOf } from "../readerCursor.ts"
import { type Horizon, isInclusive, type Reading } from "../reading.ts"

export const ofClassicTopics = "the checkpoint is one of classic topics, and this topic is a scalable one"

/** Whether the option `topic` names scalable topics. Fails for a mixture, which no position could describe. */
export const areScalable = (topics: unknown): Effect.Effect<boolean, PulsarError.PulsarError> => {
  const kinds = new Set(
    [topics].flat().map((topic) => TopicName.isScalable(String((topic as { name?: unknown })?.name)))
  )
  const message = "a reader reads either classic or scalable topics; make one for each kind"
  return kinds.size > 1
    ? Effect.fail(PulsarError.invalidConfig("createReader", message))
    : Effect.succeed(kinds.has(true))
}

const oneTopic = "a checkpoint is a position on only one scalable topic; make a reader for each"

const fromOf = (
  to: TopicPosition.Destination | Checkpoint.Checkpoint,
  topic: string,
  inclusive: boolean,
  now: number
): Result.Result<From | TopicPosition.PublishTime, string> =>
  Result.gen(function*() {
    if (Checkpoint.isCheckpoint(to)) {
      if (to.partitions === undefined) return to.positions
      return yield* Result.fail(ofClassicTopics)
    }
    const given = typeof to !== "function" ? to : yield* Result.try({
      try: () => to({ topic, partition: -1 }),
      catch: (cause) => `the function that gives positions failed: ${cause}`
    })
    const position = typeof given === "object" && given !== null && "messageId" in given ? given.messageId : given
    const place = yield* TopicPosition.resolve(position!, false, now)
    if (place._tag === "Time") return place
    const isLatest = isFinishedId(place.after)
    if (isEnd(place.after) && !(isLatest && inclusive)) return isLatest ? "latest" : "earliest"
    return yield* Result.fail(
      "one message is no position on a scalable topic, which has several segments; use a checkpoint or a time"
    )
  })

export class ScalableReading implements Reading {
  readonly start: Reading["start"] = (at, inclusive, deadline) => this.moveTo("createReader", at, inclusive, deadline)
  readonly seek: Reading["seek"]
  private readonly topics: ReadonlyArray<Segments>
  private readonly name: string

  constructor(topics: ReadonlyArray<Segments>, name: string, limit: Duration.Duration) {
    this.seek = (to, options) =>
      Effect.flatMap(deadlineIn(limit), (deadline) => this.moveTo("seek", to, isInclusive(options), deadline))
    this.topics = topics
    this.name = name
  }

  private moveTo(
    operation: string,
    to: TopicPosition.Destination | Checkpoint.Checkpoint,
    inclusive: boolean,
    deadline: Deadline
  ) {
    return Effect.gen({ self: this }, function*() {
      const now = yield* Clock.currentTimeMillis
      const froms = Checkpoint.isCheckpoint(to) && this.topics.length > 1
        ? Result.fail(oneTopic)
        : Result.all(this.topics.map(({ layout }) => fromOf(to, layout.topic, inclusive, now)))
      if (froms._tag === "Failure") return yield* PulsarError.invalidConfig(operation, froms.failure, this.name)
      for (const [i, segments] of this.topics.entries()) {
        const given = froms.success[i]
        const layout = segments.starts === 0 ? segments.layout.current : yield* segments.layout.refresh
        const isTime = typeof given === "object" && "_tag" in given
        const from = isTime ? yield* segments.positionsAt(given, deadline) : given
        const named = isTime || typeof from === "string" ? [] : [...from]
        const newest = Math.max(...layout.active.map(({ id }) => id))
        if (named.some(([id]) => id > newest)) {
          return yield* PulsarError.invalidConfig(
            operation,
            "the checkpoint has segments that this topic never had",
            this.name
          )
        }
        const lost = named.filter(([id, after]) => !layout.segments.has(id) && !isFinishedId(after))
        yield* segments.warnOfPruned(lost.map(([id]) => id))
        yield* segments.startAt(from, deadline)
      }
    })
  }

  readonly horizon: Effect.Effect<Horizon, PulsarError.PulsarError> = Effect.suspend(() =>
    Effect.map(
      Effect.forEach(this.topics, (segments) =>
        Effect.map(
          segments.layout.refresh,
          (layout) => ({ segments, starts: segments.starts, left: [...layout.segments.values()] })
        )),
      (topics) => ({
        isOutdated: () => topics.some(({ segments, starts }) => segments.starts !== starts),
        sessions: () => {
          const sessions: Array<ConsumerSession> = []
          for (const { left, segments } of topics) {
            const isOver = ({ id }: { readonly id: number }) =>
              segments.finished.has(id) || !segments.layout.current.segments.has(id)
            while (left.length > 0 && isOver(left[0])) left.shift()
            for (const segment of left) {
              if (isOver(segment)) continue
              const session = segment.isSealed ? undefined : segments.sessionOf(segment.id)
              if (session === undefined) return undefined
              sessions.push(session)
            }
          }
          return sessions
        }
      })
    )
  )

  readonly checkpoint: Effect.Effect<Checkpoint.Checkpoint, PulsarError.PulsarError> = Effect.suspend(() => {
    if (this.topics.length > 1) return Effect.fail(PulsarError.invalidConfig("checkpoint", oneTopic, this.name))
    const [segments] = this.topics
    const positions = new Map<number, MessageId.MessageId>()
    for (const segment of segments.layout.current.segments.values()) {
      const start = segments.startOf(segment)
      const after = segments.finished.has(segment.id)
        ? MessageId.latest
        : cursorOf(segments.sessionOf(segment.id))?.resumesAfter ??
          (typeof start === "object" ? start.after : undefined)
      if (after !== undefined && MessageId.Order(after, MessageId.earliest) !== 0) positions.set(segment.id, after)
    }
    return Effect.succeed(Checkpoint.make(positions))
  })
}
