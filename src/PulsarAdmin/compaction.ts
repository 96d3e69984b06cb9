/** Finds out whether a topic is compacted, before a producer sends chunks with a key. */
import * as Effect from "effect/Effect"
import * as TopicName from "../TopicName.ts"
import type { Call } from "./admin.ts"
import { PartitionStats } from "./answers.ts"
import { onTopic } from "./names.ts"
import { contentOf, type Rest } from "./rest.ts"
import { compactionSubscription } from "./verdict.ts"

/** The statistics come first, because only a tenant admin may read the threshold. */
export const isCompacted = (rest: Rest) => (partition: string): Call<boolean> =>
  onTopic(
    "topics.stats",
    partition,
    Effect.fnUntraced(function*({ path }) {
      const { subscriptions } = yield* rest.get(PartitionStats, `${path}/stats`)
      if (compactionSubscription in subscriptions) return true
      const threshold = yield* rest.exchange("GET", `${TopicName.baseOf(path)}/compactionThreshold?applied=true`)
      return Number(contentOf(threshold)) > 0
    })
  )
