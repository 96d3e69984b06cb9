/** The operations with which a test creates and changes scalable topics. */
import * as Duration from "effect/Duration"
import type { Broker } from "../broker.ts"
import { fullName } from "../cluster.ts"
import type { ScalableTopic, Sealing } from "./scalableTopic.ts"
import { classicNameOf, isSegmentName, scalableNameOf } from "./segments.ts"

/** One segment of a scalable topic. */
export interface SegmentView {
  /** The segment's id. A later segment has a higher one. */
  readonly id: number
  /** The name under which `stats`, `entries`, `unload` and the like take this one segment. */
  readonly topic: string
  /** The first of its key hashes, which run from 0 to 65535. */
  readonly start: number
  /** The last of its key hashes. */
  readonly end: number
  /** Whether later segments have replaced it. */
  readonly isSealed: boolean
  /** The ids of the segments that it has replaced, unless they are pruned. */
  readonly parents: ReadonlyArray<number>
  /** The number of its buckets, which is the most Key_Shared consumers that can share it. */
  readonly buckets: number
}

/** How a split, a merge or a rebucket appears to clients. */
export interface SealOptions {
  /**
   * What happens to sends that reach a sealed segment. With `"ignored"` its producers are closed at once. With `"refused"` they stay
   * until they send again, and then get errors out of order. A real broker does both. Default `"ignored"`.
   */
  readonly lateSends?: "ignored" | "refused" | undefined
  /** The time between the seal and the new segments. Default 0. */
  readonly layoutDelay?: Duration.Input | undefined
}

/** The operations on scalable topics. A layout changes only through these, or through the admin API. */
export interface ScalableVerbs<Named = string> {
  /** Creates a `topic://` topic with equal segments, whose ids begin at 0. Default: one segment. */
  readonly createScalableTopic: (topic: Named, segments?: number) => void
  /** Returns the segments of a scalable topic, by id. */
  readonly segments: (topic: Named) => ReadonlyArray<SegmentView>
  /** Seals a segment, and opens a new one for each half of its keys. */
  readonly splitSegment: (topic: Named, segment: number, options?: SealOptions) => void
  /** Seals two adjacent segments, and opens one for their keys. */
  readonly mergeSegments: (topic: Named, first: number, second: number, options?: SealOptions) => void
  /** Seals a segment, and opens one for the same keys with another number of buckets. */
  readonly rebucketSegment: (topic: Named, segment: number, buckets: number, options?: SealOptions) => void
  /**
   * Deletes sealed segments, as a broker without retention does every minute, and returns their ids. A backlog keeps a segment only
   * if its subscription has a registered consumer, or was made by `createSubscription` or the admin API.
   */
  readonly pruneSegments: (topic: Named) => ReadonlyArray<number>
  /** Terminates a classic topic, and makes its partitions the sealed segments of the `topic://` topic of its name. */
  readonly migrateToScalable: (topic: Named) => void
}

/** Without `force`, a segment that has clients stays, and its producers go on getting receipts. */
export const deleteScalable = (broker: Broker, topic: ScalableTopic, force: boolean): void => {
  const { cluster } = broker
  for (const part of topic.parts) if (force || part.isIdle) broker.discard(part)
  cluster.scalable.remove(topic)
  cluster.remove(topic.name)
}

export const makeScalableVerbs = (broker: Broker): ScalableVerbs => {
  const { cluster } = broker
  const nameOf = (topic: string): string => {
    const name = fullName(topic)
    if (name.startsWith("topic:")) return name
    throw new Error(`not the name of a scalable topic, like topic://public/default/orders: ${topic}`)
  }
  const known = (topic: string): ScalableTopic => {
    const found = cluster.scalable.topics.get(nameOf(topic))
    if (found === undefined) throw new Error(`there is no topic ${topic}`)
    return found
  }
  const sealing = ({ lateSends, layoutDelay = 0 }: SealOptions = {}): Sealing => ({
    seal: (topic) => broker.seal(topic, lateSends !== "refused"),
    layoutDelayMillis: Duration.toMillis(Duration.fromInputUnsafe(layoutDelay))
  })

  return {
    createScalableTopic: (topic, segments = 1) => void cluster.scalable.create(nameOf(topic), segments),
    segments: (topic) =>
      known(topic).segments.map(({ buckets, end, id, parents, sealed, start, topic }) => ({
        id,
        topic,
        start,
        end,
        isSealed: sealed !== undefined,
        parents,
        buckets
      })),
    splitSegment: (topic, segment, options) => known(topic).split(segment, sealing(options)),
    mergeSegments: (topic, first, second, options) => known(topic).merge(first, second, sealing(options)),
    rebucketSegment: (topic, segment, buckets, options) => known(topic).rebucket(segment, buckets, sealing(options)),
    pruneSegments: (topic) =>
      known(topic).prune().map((segment) => {
        const part = cluster.topics.get(segment.topic)
        if (part !== undefined) broker.discard(part)
        return segment.id
      }),
    migrateToScalable: (topic) => {
      const name = scalableNameOf(fullName(topic))
      const classic = classicNameOf(name)
      if (isSegmentName(topic) || !name.startsWith("topic:") || !cluster.exists(classic)) {
        throw new Error(`there is no persistent topic ${topic}`)
      }
      const partitions = cluster.partitionNames(classic)
      cluster.scalable.create(name, partitions.length, {}, partitions)
      for (const partition of partitions) broker.terminate(cluster.topic(partition)!)
    }
  }
}
