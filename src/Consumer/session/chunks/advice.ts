/** The cures that the warnings about chunked messages name. A command stands last, so that it is easy to copy. */
import { type EntryId, keyOf } from "../../../MessageId.ts"
import { isScalable } from "../../../TopicName.ts"
import { skipCommand } from "../../../Warnings/commandText.ts"
import type { Settings } from "../../settings.ts"

export const cureForUnfinished = (settings: Settings, head: EntryId): string => {
  const { baseTopic, partition, positionKind, subscribe, topic } = settings
  if (positionKind !== "durable") return "It is delivered if its producer finishes it"
  const ifGone =
    "Its chunks stay in the backlog until its producer finishes it, or sends a later message with effect-pulsar. " +
    "If that producer is gone or has given it up,"
  const option = `set chunks.onIncomplete to "deadLetter"`
  if (isScalable(baseTopic)) {
    return `${ifGone} ${option} until they have expired; no command removes them from a scalable topic`
  }
  const command = skipCommand(topic, subscribe.subscription, [`${keyOf(head)}:${partition}`])
  return `${ifGone} ${option}, or remove them with: ${command}`
}
