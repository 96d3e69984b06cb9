/**
 * The delivered messages that have reached `maxRedeliverCount`. They are kept until they are settled, because an ack timeout
 * or a nack by id needs their payload for the dead letter.
 */
import type { Envelope } from "../../Message.ts"
import { lastOf, type MessageId } from "../../MessageId.ts"
import type { DeliveredEntry } from "../messages/deliveredEntry.ts"
import { entryKeyOf } from "../messages/messageIndex.ts"

/** The size at which the map is first cleared of the settled entries. */
const sweepFrom = 64

export class LastDeliveries {
  readonly entries = new Map<string, DeliveredEntry>()
  private sweepAt = sweepFrom

  add(message: Envelope): void {
    const { entries } = this
    const { received } = message
    received.keep(message)
    entries.set(entryKeyOf(received.topic, lastOf(received.entries)), received)
    if (entries.size < this.sweepAt) return
    for (const [key, one] of entries) if (one.isDone || one.epoch !== one.session.epoch) entries.delete(key)
    this.sweepAt = Math.max(sweepFrom, 2 * entries.size)
  }

  find(topic: string, id: MessageId): Envelope | undefined {
    return keptOf(this.entries.get(entryKeyOf(topic, id)))?.get(id.batchIndex)
  }
}

/** The kept messages of an entry, by batch index. */
export const keptOf = (received: DeliveredEntry | undefined) =>
  received?.keptMessages as ReadonlyMap<number, Envelope> | undefined
