/**
 * The statistics of a scalable topic, in the form of a classic one's, with its segments as partitions. The sums come from the topic's
 * controller. Only a segment's own route tells subscription types and the times of acknowledgements.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Record from "effect/Record"
import { isTemporary } from "../Client/inquiry/temporarySubscription.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { Call, TopicStats } from "./admin.ts"
import * as Answers from "./answers.ts"
import { isNotFound } from "./errors.ts"
import { orNotFound } from "./layouts.ts"
import type { ScalableTarget } from "./names.ts"
import { concurrency, decode, type Rest } from "./rest.ts"

type Fields = Readonly<Record<string, unknown>>

/** The default names of readers, in this client and in Java. A seek, or the end of a view's load, adds a suffix. */
const readerName = /^(reader|table-view|effect-pulsar)-[0-9a-f]{8}-[0-9a-f](-\d+|-live)?$|(^|-)reader-[0-9a-f]{10}$/
/** A reader's name with a chosen prefix. An application's `billing-20260101-1` has the same form. */
const prefixedReaderName = /-[0-9a-f]{8}-[0-9a-f]$/

/** These statistics don't say which subscriptions are durable. One that isn't ends with its last consumer. */
const isDurable = (name: string, hasConsumers: boolean): boolean =>
  !readerName.test(name) && !(hasConsumers && prefixedReaderName.test(name))

const timesOf = ({ lastAckedTime, lastConsumedTime }: Fields) => ({
  lastAckedTimestamp: Date.parse(String(lastAckedTime)) || 0,
  lastConsumedTimestamp: Date.parse(String(lastConsumedTime)) || 0
})

/** Gives the fields their classic names. There are no counters. */
const asClassic = (stats: Answers.ScalableStats, now: number): Call<Answers.PartitionStats> =>
  decode(Answers.PartitionStats, {
    ...stats,
    msgThroughputIn: stats.byteRateIn,
    msgThroughputOut: stats.byteRateOut,
    publishers: stats.producers.map((one) => ({ ...one, msgThroughputIn: one.byteRateIn })),
    subscriptions: Record.map(stats.subscriptions, (own) => {
      const age = Number(own.oldestBacklogMessageAgeSeconds)
      return {
        ...own,
        ...timesOf(own),
        msgThroughputOut: own.byteRateOut,
        // The broker's count can be negative after a consumer has left.
        unackedMessages: Math.max(0, Number(own.unackedMessages) || 0),
        earliestMsgPublishTimeInBacklog: age >= 0 ? now - age * 1000 : 0,
        consumers: own.consumers.map((one) => ({ ...one, ...timesOf(one) }))
      }
    })
  })

/** Leaves out this client's temporary subscriptions and name claims, which would look durable and stalled. */
const getStats = (rest: Rest, route: string): Call<Answers.ScalableStats> =>
  Effect.map(
    rest.get(Answers.ScalableStats, route),
    (stats) => ({ ...stats, subscriptions: Record.filter(stats.subscriptions, (_, name) => !isTemporary(name)) })
  )

/** The controller's answer. Its consumers include those that have lost their connection and still hold their share. */
export const sumsOf = (rest: Rest, topic: ScalableTarget): Call<Answers.ScalableStats> =>
  orNotFound(rest, topic, getStats(rest, `${topic.route}/stats`))

export const scalableStatsOf = Effect.fnUntraced(function*(
  rest: Rest,
  topic: ScalableTarget
): Effect.fn.Return<TopicStats, PulsarError> {
  const answer = yield* sumsOf(rest, topic)
  const now = yield* Clock.currentTimeMillis
  const segments = Object.entries(answer.layout.segments)
  const results = yield* Effect.forEach(
    segments,
    ([id]) =>
      getStats(rest, `${topic.route}/segments/${id}/stats`).pipe(
        Effect.flatMap((stats) => asClassic(stats, now)),
        Effect.result
      ),
    { concurrency }
  )
  const partitions: Record<string, Answers.PartitionStats> = {}
  const missingPartitions: Array<string> = []
  for (const [index, result] of results.entries()) {
    const { name } = segments[index][1]
    if (result._tag === "Success") partitions[name] = result.success
    else if (["ServiceNotReadyError", "ServerError"].includes(result.failure.reason._tag)) missingPartitions.push(name)
    // A segment that is not found was pruned meanwhile.
    else if (!isNotFound(result.failure)) return yield* result.failure
  }
  const sums = yield* asClassic(answer, now)
  const parts = Object.values(partitions)
  return {
    ...sums,
    subscriptions: Record.map(sums.subscriptions, (sum, name) => {
      const own = Answers.acrossParts(parts, name)
      // The controller lists each consumer once, but also those that have left and still hold their share.
      const attached = new Set(own.consumers.map(({ consumerName }) => consumerName))
      const consumers = sum.consumers.filter(({ consumerName }) => attached.has(consumerName))
      return { ...sum, ...own, consumers, durable: isDurable(name, attached.size > 0) }
    }),
    partitions,
    missingPartitions,
    // The controller's own list is missing while a Shared or Exclusive consumer is a member.
    uncoveredSegments: Record.map(
      answer.subscriptions,
      (_, subscription) =>
        segments.filter(([, { name, state }]) =>
          state === "ACTIVE" && name in partitions && !Object.hasOwn(partitions[name].subscriptions, subscription)
        ).map(([id]) => Number(id))
    )
  }
})
