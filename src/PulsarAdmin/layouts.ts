/**
 * Reads the layout of a scalable topic, and says which changes it allows. A broker answers a wrong change with a server error, which
 * would leave open whether it was made.
 */
import * as Effect from "effect/Effect"
import type { Call, SegmentInfo, TopicLayout } from "./admin.ts"
import * as Answers from "./answers.ts"
import type { ScalableTarget } from "./names.ts"
import type { Rest } from "./rest.ts"

export const layoutOf = (rest: Rest, { route }: ScalableTarget): Call<TopicLayout> =>
  Effect.map(rest.get(Answers.Layout, route), ({ epoch, segments }) => ({
    epoch,
    segments: Object.values(segments).map((it): SegmentInfo => ({
      id: it.segmentId,
      ...it.hashRange,
      isSealed: it.state !== "ACTIVE",
      parents: it.parentIds,
      buckets: it.entryBucketSplits.length + 1,
      createdAt: it.createdAtMs,
      classicTopic: it.legacyTopicName || undefined
    })).sort((a, b) => a.id - b.id)
  }))

/** The routes of a topic's controller answer with a server error for a missing topic. The layout's route tells the two apart. */
export const orNotFound = <A>(rest: Rest, topic: ScalableTarget, call: Call<A>): Call<A> =>
  Effect.catchIf(
    call,
    ({ reason }) => reason._tag === "ServerError",
    (error) =>
      Effect.matchEffect(layoutOf(rest, topic), {
        onSuccess: () => Effect.fail(error),
        onFailure: (why) => Effect.fail(why.reason._tag === "TopicNotFoundError" ? why : error)
      })
  )

/** Why one segment can't be split, or two can't be merged. Pure. */
export const obstacleOf = ({ segments }: TopicLayout, ids: ReadonlyArray<number>): string | undefined => {
  const active = segments.filter(({ isSealed }) => !isSealed).sort((a, b) => a.start - b.start)
  const wrong = ids.find((id) => !active.some((one) => one.id === id))
  const order = `the active segments are, by range, ${active.map(({ id }) => id).join(", ")}`
  if (wrong !== undefined) {
    return `segment ${wrong} ${segments.some(({ id }) => id === wrong) ? "is sealed" : "does not exist"}; ${order}`
  }
  const [first, second] = active.filter(({ id }) => ids.includes(id))
  if (ids.length === 1) return first.start === first.end ? `segment ${first.id} has only one hash` : undefined
  return first.end + 1 === second?.start ? undefined : `segments ${ids.join(" and ")} are not neighbours; ${order}`
}
