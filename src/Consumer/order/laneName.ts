/** Names the lane of a message. The messages of one lane are handled in order. */
import type { Envelope } from "../../Message.ts"
import type { RunOptions } from "../options.ts"

export type Ordering = NonNullable<RunOptions<never, never>["ordering"]>

export type LaneName = (message: Envelope) => string | undefined

/** No key's lane has such a name, because a key's text is well-formed. */
export const laneOfPartition = (topic: string): string => `\ud800${topic}`

/** A key has one lane on all partitions of its topic, because it moves when partitions are added. */
export const laneNameOf = (ordering: Exclude<Ordering, "none">, hasSeveralTopics: boolean): LaneName => {
  if (ordering === "partition") return ({ received }) => laneOfPartition(received.topic)
  if (!hasSeveralTopics) return (message) => message.spreadingKey
  return (message) => {
    const key = message.spreadingKey
    return key === undefined ? undefined : `${message.received.session.settings.baseTopic} ${key}`
  }
}
