/** Finds out whether the broker keeps a message that is sent to a topic. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Call, TopicPolicies, Topics } from "./admin.ts"
import { compactionSubscription } from "./verdict.ts"

/** Whether a retention keeps anything. A missing limit is no limit. */
export const keepsMessages = ({ size, time = Duration.infinity }: NonNullable<TopicPolicies["retention"]>): boolean =>
  size !== "0 MiB" && !Duration.isZero(time)

/** The statistics come first, because only a tenant admin may read the retention. */
export const isKept = (topics: Topics) => (topic: string): Call<boolean> =>
  Effect.flatMap(topics.stats(topic), (stats) => {
    const parts = Object.keys(stats.partitions).length > 0 ? Object.values(stats.partitions) : [stats]
    const isSubscribed = stats.missingPartitions.length === 0 &&
      parts.every(({ subscriptions }) =>
        Object.entries(subscriptions).some(([name, { durable }]) => durable && name !== compactionSubscription)
      )
    return isSubscribed ? Effect.succeed(true) : Effect.map(topics.retention(topic), keepsMessages)
  })
