/**
 * Reads topics for a command that draws conclusions from the absence of a message, and reports what it could not read.
 *
 * A reader's end is not the topic's end: an open transaction hides all later entries, and the broker then names an earlier
 * last message. But a new subscription at the latest position begins after the last stored entry. So a partition is read
 * when the reader has got there too. The broker itself acknowledges markers and aborted messages on the way.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as Stream from "effect/Stream"
import type { Delivery } from "../../Message.ts"
import { comparePositions } from "../../MessageId.ts"
import { isNotFound } from "../../PulsarAdmin.ts"
import * as PulsarClient from "../../PulsarClient.ts"
import * as TopicName from "../../TopicName.ts"
import { topicText } from "../../Warnings/commandText.ts"
import { fullName } from "../output/table.ts"
import { type Look, openImpatient } from "./reading.ts"

type Opened = Effect.Success<ReturnType<typeof openImpatient>>

/** The last message and the mark-delete position of each of a reader's partitions. */
const positionsOf = ({ sessions }: Opened, { timeout }: Look) =>
  Effect.forEach(
    sessions,
    (session) =>
      Effect.map(
        session.inquiry.last(Duration.seconds(timeout)),
        (last) => ({ ...last, topic: session.settings.topic })
      ),
    { concurrency: 8 }
  )

/** The partitions of a topic. For the name of one partition, its siblings too. */
const allPartitionsOf = Effect.fnUntraced(function*(topic: string) {
  const name = fullName(topic)
  const all = yield* Effect.catchIf(
    PulsarClient.partitions(TopicName.baseOf(name)),
    isNotFound,
    () => Effect.succeed([])
  )
  return name === TopicName.baseOf(name) || all.some((one) => one === name) ? all : [name]
})

/** A reader of all stored messages of a topic. */
export const openWhole = Effect.fnUntraced(function*(look: Look) {
  const opened = yield* openImpatient(look, "earliest")
  const { deliveriesToEnd } = opened.reader
  return {
    topic: look.topic,
    deliveriesToEnd,
    partitions: () => opened.sessions.map(({ settings }) => settings.topic),
    /**
     * Reads on to the entries that are stored now, and waits up to the timeout for those that the broker withholds. Returns
     * a reason for each partition that still has some.
     */
    finish: Effect.fnUntraced(function*<E>(use: (delivery: Delivery<unknown>) => Effect.Effect<void, E>) {
      if (!TopicName.isPersistent(look.topic)) return [`${look.topic} stores no messages that could be read`]
      const ends = yield* Effect.scoped(
        Effect.flatMap(openImpatient(look, "latest"), (atEnd) => positionsOf(atEnd, look))
      )
      const markAtEnd = new Map(ends.map(({ mark, topic }) => [topic, mark]))
      const findUnread = Effect.map(positionsOf(opened, look), (all) =>
        all.filter(({ last, mark, topic }) => {
          const end = markAtEnd.get(topic)
          return end === undefined || ![last, mark].some((at) => at !== undefined && comparePositions(at, end) >= 0)
        }))
      // Read after asking, because a transaction may end in between.
      const unread = yield* Effect.repeat(Effect.tap(findUnread, () => Stream.runForEach(deliveriesToEnd, use)), {
        until: ({ length }) => length === 0,
        schedule: Schedule.upTo(Schedule.spaced("50 millis"), { duration: Duration.seconds(look.timeout) })
      })
      return unread.map(({ topic }) =>
        `${topic} has entries that cannot be read yet, as behind an open transaction; try again later, ` +
        "or look with transactions --topic"
      )
    })
  }
})

export type WholeTopic = Effect.Success<ReturnType<typeof openWhole>>

/** Returns a reason for each partition that none of these readers has. It was not named, or was added meanwhile. */
export const findUnreadPartitions = Effect.fnUntraced(function*(topics: ReadonlyArray<WholeTopic>) {
  const all = yield* Effect.forEach(topics, ({ topic }) => allPartitionsOf(topic))
  const unread = new Set(all.flat())
  for (const { partitions } of topics) for (const name of partitions()) unread.delete(name)
  return Array.from(
    unread,
    (name) => `${name} was not read; run the command again with ${topicText(TopicName.baseOf(name))}`
  )
})
