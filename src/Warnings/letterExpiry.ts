/** What a consumer's start and the command `stats` say of dead letters that expire, or whose subscription does. */
import * as Duration from "effect/Duration"
import { policyCommand } from "./commandText.ts"

export const letterTtlText = (topic: string, ttl: Duration.Duration): string =>
  `${topic} has a TTL of ${Duration.format(ttl)}, so the broker silently removes older ` +
  `${topic.endsWith("-RETRY") ? "retries that still wait" : "dead letters"}; run ${policyCommand(topic, "ttl=0")}`

export const letterExpiryText = (topic: string, expiry: Duration.Duration): string =>
  `${topic} has no retention, and the broker deletes a subscription that has had no consumer for ${
    Duration.format(expiry)
  }, ` +
  `so it silently removes the dead letters too; run ${policyCommand(topic, "retention=30d")}`
