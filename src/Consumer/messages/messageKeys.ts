/** Texts that identify an entry or a message of a consumer, over all its deliveries, and whether an entry has a key. */
import type { Envelope } from "../../Message.ts"
import { type EntryId, keyOf, lastOf } from "../../MessageId.ts"
import { hasPartitionKey } from "../../Protocol/presence.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"

/** Identifies an entry, over all its deliveries. */
const entryKeyOf = (topic: string, entry: EntryId): string => `${topic} ${keyOf(entry)}`

/**
 * Identifies a message that is written to another topic, over all its deliveries from one cluster. On a non-persistent topic
 * all ids are equal and nothing is redelivered, so the order in which it was taken serves there.
 */
export const copiesKeyOf = ({ batchIndex, received }: Envelope): string =>
  // A streamed message's last entry is not known at first.
  received.streamed !== undefined
    ? `${received.switchesBefore} ${entryKeyOf(received.topic, received.entries[0])}:streamed`
    : received.session.settings.isPersistent
    ? `${received.switchesBefore} ${entryKeyOf(received.topic, lastOf(received.entries))}:${batchIndex}`
    : `${received.takenAs} ${batchIndex}`

/** Whether an entry's own metadata has a key or an ordering key. */
export const hasKey = (metadata: MessageMetadata): boolean =>
  hasPartitionKey(metadata) || Object.hasOwn(metadata, "orderingKey")
