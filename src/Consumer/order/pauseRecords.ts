/**
 * Remembers the pauses that a message has had since its last failure that counted. Mutable, without an Effect runtime or a clock.
 *
 * A record belongs to the message's id, and not to one delivery. On Shared a neighbour's nack redelivers the whole batch, and that copy must
 * neither end a pause nor begin the retries anew.
 */
import { BoundedMap } from "../../internal/boundedMap.ts"
import type { Envelope } from "../../Message.ts"
import { maxWaitingMessages } from "../budget.ts"
import type { DeliveredEntry } from "../messages/deliveredEntry.ts"
import { copiesKeyOf } from "../messages/messageKeys.ts"
import { isStillOurs } from "../messages/standing.ts"
import type { Pause } from "./ticket.ts"

export interface PauseRecord {
  /** The delivery that has paused last. */
  received: DeliveredEntry
  /** Its pause, until the next attempt begins. */
  pause: Pause | undefined
  /** How many pauses there were: in all, for the option `retry`, for the action `retryAfter`, and for outages. */
  pauses: number
  retries: number
  throttles: number
  outages: number
  /** The consumer's number of successful calls when the message first failed for an outage. */
  successesBefore: number | undefined
}

export class PauseRecords {
  /** How many calls of the consumer's handlers have succeeded. */
  successes = 0
  /** Whether any message has paused. */
  hasBegun = false
  private readonly records = new BoundedMap<string, PauseRecord>(2 * maxWaitingMessages)

  get(message: Envelope): PauseRecord | undefined {
    if (this.records.size === 0) return undefined
    const record = this.records.get(copiesKeyOf(message))
    return record !== undefined && isStillOurs(record.received.standing) ? record : undefined
  }

  /** The message's record, which from now on belongs to this delivery. */
  open(message: Envelope): PauseRecord {
    const { received } = message
    const record = this.get(message) ??
      { received, pause: undefined, pauses: 0, retries: 0, throttles: 0, outages: 0, successesBefore: undefined }
    record.received = received
    this.records.set(copiesKeyOf(message), record)
    this.hasBegun = true
    return record
  }

  forget(message: Envelope): void {
    if (this.records.size > 0) this.records.delete(copiesKeyOf(message))
  }

  /** Forgets the messages that the broker has taken away. A peer may get them, and then nothing else would. */
  forgetLost(): void {
    for (const [key, { received }] of this.records) if (!isStillOurs(received.standing)) this.records.delete(key)
  }

  clear(): void {
    this.records.clear()
  }
}
