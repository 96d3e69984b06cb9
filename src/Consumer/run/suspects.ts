/** The entries whose handler has failed. They are tracked here because brokers count no redeliveries on Exclusive and Failover. */
import { BoundedMap } from "../../internal/boundedMap.ts"
import type { Envelope } from "../../Message.ts"
import { isSpent } from "../delivery/delivery.ts"
import { entryKeyOf } from "../messages/messageKeys.ts"

/** The oldest entry is forgotten first. */
const maxSuspects = 10_000

/** A streamed message's last entry is not known at first. */
const keyOf = ({ received: { entries, streamed, topic } }: Envelope): string =>
  entryKeyOf(topic, entries.at(streamed === undefined ? -1 : 0)!)

export class Suspects {
  private readonly keys = new BoundedMap<string, true>(maxSuspects)

  add(messages: ReadonlyArray<Envelope>): void {
    for (const message of messages) this.keys.set(keyOf(message), true)
  }

  /** A payload that was streamed or transferred can't be tried again in a half of its group, but only after its redelivery. */
  addSpent(messages: ReadonlyArray<Envelope>): void {
    this.add(messages.filter(isSpent))
  }

  delete(message: Envelope): boolean {
    return this.keys.size > 0 && this.keys.delete(keyOf(message))
  }

  has(message: Envelope): boolean {
    return this.keys.size > 0 && this.keys.has(keyOf(message))
  }
}
