/** What a consumer's start and the command `stats` say of dead letters whose subscription expires. */
import * as Duration from "effect/Duration"
import { policyCommand } from "./commandText.ts"

export const letterExpiryText = (topic: string, expiry: Duration.Duration): string =>
  `${topic} has no retention, and the broker deletes a subscription that has had no consumer for ${
    Duration.format(expiry)
  }, ` +
  `so it silently removes the dead letters too; run ${policyCommand(topic, "retention=30d")}`
