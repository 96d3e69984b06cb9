/** A scalable topic's layout and statistics in the form of the admin API. TestBroker computes no rates. */
import * as Arr from "effect/Array"
import { total } from "../inspect.ts"
import type { ScalableTopic } from "../scalable/scalableTopic.ts"
import { bucketSplitsOf, isLegacy, type Segment } from "../scalable/segments.ts"
import type { Topic } from "../topic.ts"
import { statsOf } from "./stats.ts"

const stateOf = ({ sealed }: Segment) => sealed === undefined ? "ACTIVE" : "SEALED"

const byId = <A>(segments: ReadonlyArray<Segment>, show: (segment: Segment) => A) =>
  Object.fromEntries(segments.map((segment) => [segment.id, show(segment)]))

export const layoutOf = ({ autoScalePolicy, epoch, nextId, properties, segments }: ScalableTopic) => ({
  epoch,
  nextSegmentId: nextId,
  properties,
  autoScalePolicy,
  segments: byId(segments, (segment) => ({
    segmentId: segment.id,
    hashRange: { start: segment.start, end: segment.end },
    state: stateOf(segment),
    parentIds: segment.parents,
    childIds: segment.children,
    createdAtEpoch: segment.created.epoch,
    sealedAtEpoch: segment.sealed?.epoch ?? -1,
    createdAtMs: segment.created.millis,
    sealedAtMs: segment.sealed?.millis ?? -1,
    legacyTopicName: isLegacy(segment) ? segment.topic : undefined,
    entryBucketSplits: bucketSplitsOf(segment),
    sealed: segment.sealed !== undefined,
    active: segment.sealed === undefined,
    legacy: isLegacy(segment)
  }))
})

const timeOf = (millis: number) => millis === 0 ? undefined : new Date(millis).toJSON()

export const segmentStatsOf = (segment: Topic, now: number) => {
  const { backlogSize, isTerminated, publishers, storageSize, subscriptions } = statsOf(segment)
  const own = Object.entries(subscriptions).map(([name, stats]) => {
    const { backlogSize, consumers, earliestMsgPublishTimeInBacklog: oldest, msgBacklog, type, unackedMessages } = stats
    const lastAckedTime = timeOf(stats.lastAckedTimestamp)
    return [name, {
      type,
      msgBacklog,
      backlogSize,
      unackedMessages,
      lastAckedTime,
      oldestBacklogMessageAgeSeconds: msgBacklog === 0 ? -1 : Math.floor((now - oldest) / 1000),
      consumers: consumers.map((consumer) => ({ ...consumer, lastAckedTime }))
    }] as const
  })
  return {
    terminated: isTerminated,
    storageSize,
    backlogSize,
    producers: publishers,
    subscriptions: Object.fromEntries(own)
  }
}

type PartStats = ReadonlyMap<string, ReturnType<typeof statsOf>>

const subscriptionStatsOf = (topic: ScalableTopic, parts: PartStats, name: string) => {
  const group = topic.groups.get(name)
  const shares = group?.shares()
  const type = topic.declared.get(name) ?? (group === undefined ? "QUEUE" : "STREAM")
  const isCheckpoint = group?.hadCheckpointMember === true
  const heldBack = type === "STREAM" && !isCheckpoint ? group?.heldBack() : undefined
  const own = (segment: Segment) => parts.get(segment.topic)?.subscriptions[name]
  const covered = topic.segments.filter((segment) => own(segment) !== undefined)
  const segments = byId(covered, (segment) => {
    const { backlogSize, consumers, msgBacklog, unackedMessages } = own(segment)!
    const blocked = heldBack?.has(segment.id) ?? false
    return { msgBacklog, backlogSize, unackedMessages, blocked, consumerCount: consumers.length }
  })
  const attached = covered.flatMap((segment) => own(segment)!.consumers.map((one) => ({ ...one, segment: segment.id })))
  const names = new Set([...shares?.keys() ?? [], ...attached.map(({ consumerName }) => consumerName)])
  return {
    type,
    msgBacklog: total(Object.values(segments), "msgBacklog"),
    backlogSize: total(Object.values(segments), "backlogSize"),
    unackedMessages: total(Object.values(segments), "unackedMessages"),
    uncoveredSegmentIds: isCheckpoint
      ? undefined
      : topic.active.filter((segment) => !covered.includes(segment)).map(({ id }) => id),
    segments,
    consumers: Array.from(names, (consumerName) => {
      const sessions = attached.filter((one) => one.consumerName === consumerName)
      return {
        consumerName,
        connected: sessions.length > 0 || group?.members.get(consumerName)?.link !== undefined,
        segmentIds: shares?.get(consumerName)?.map(({ segment }) => segment.id) ?? sessions.map((it) => it.segment),
        unackedMessages: total(sessions, "unackedMessages"),
        availablePermits: total(sessions, "availablePermits")
      }
    })
  }
}

export const scalableStatsOf = (topic: ScalableTopic) => {
  const parts: PartStats = new Map(topic.parts.map((part) => [part.name, statsOf(part)]))
  const all = [...parts.values()]
  const names = new Set([
    ...topic.knownSubscriptions,
    ...all.flatMap(({ subscriptions }) => Object.keys(subscriptions))
  ])
  return {
    autoScale: { policy: { enabled: false } },
    layout: {
      epoch: topic.epoch,
      segments: byId(topic.segments, (segment) => ({
        name: segment.topic,
        state: stateOf(segment),
        parentIds: segment.parents.length > 0 ? segment.parents : undefined,
        childIds: segment.children.length > 0 ? segment.children : undefined,
        createdAt: new Date(segment.created.millis).toJSON(),
        sealedAt: segment.sealed && new Date(segment.sealed.millis).toJSON(),
        terminated: segment.sealed !== undefined,
        entryBuckets: segment.buckets
      }))
    },
    storageSize: total(all, "storageSize"),
    backlogSize: total(all, "backlogSize"),
    producers: Arr.dedupeWith(all.flatMap(({ publishers }) => publishers), (a, b) => a.producerName === b.producerName),
    subscriptions: Object.fromEntries(Array.from(names, (name) => [name, subscriptionStatsOf(topic, parts, name)]))
  }
}
