/** Finds out whether the broker keeps a message that is sent to a topic. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as TopicName from "../TopicName.ts"
import type { Call, TopicPolicies, Topics } from "./admin.ts"
import { onTopic } from "./names.ts"
import type { Rest } from "./rest.ts"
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

const BrokerDefault = Schema.Struct({ subscriptionExpirationTimeMinutes: Schema.NumberFromString })

/** The value of a policy that is in effect: the topic's, or else the namespace's or the broker's. */
const applied = (rest: Rest, topic: string, policy: string): Call<number | null | undefined> =>
  onTopic(
    "topics.policies",
    topic,
    ({ path }) => rest.get(Schema.NullishOr(Schema.Number), `${TopicName.baseOf(path)}/${policy}?applied=true`)
  )

/** After how long the broker takes an unacknowledged message out of the topic's backlogs. Undefined if it doesn't. */
export const messageTtl = (rest: Rest) => (topic: string): Call<Duration.Duration | undefined> =>
  Effect.map(
    applied(rest, topic, "messageTTL"),
    (seconds) => seconds && seconds > 0 ? Duration.seconds(seconds) : undefined
  )

/**
 * After how long without a consumer the broker deletes the topic's subscriptions. Undefined if it doesn't, or if a retention or a
 * connected consumer keeps the messages. Before Pulsar 4.2 only a namespace has the policy, and only a superuser may read the
 * broker's default, so for other roles that counts as none.
 */
export const subscriptionExpiry = (rest: Rest, topics: Topics) =>
  Effect.fnUntraced(function*(topic: string) {
    const path = `namespaces/${TopicName.namespaceIn(topic)}/subscriptionExpirationTime`
    const ofTopic = yield* applied(rest, topic, "subscriptionExpirationTime").pipe(
      Effect.catchIf(({ isRetryable }) => !isRetryable, () => Effect.undefined)
    )
    const minutes = ofTopic ?? (yield* rest.get(Schema.NullishOr(Schema.Number), path)) ??
      (yield* rest.get(BrokerDefault, "brokers/configuration/runtime").pipe(
        Effect.match({ onSuccess: (it) => it.subscriptionExpirationTimeMinutes, onFailure: () => 0 })
      ))
    if (minutes <= 0 || keepsMessages(yield* topics.retention(topic))) return undefined
    const { subscriptions } = yield* topics.stats(topic)
    const isConsumed = Object.values(subscriptions).some(({ consumers, durable }) => durable && consumers.length > 0)
    return isConsumed ? undefined : Duration.minutes(minutes)
  })
