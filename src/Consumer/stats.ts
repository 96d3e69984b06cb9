/**
 * The counters of a consumer session. They are plain numbers that the metrics read on demand, so a message costs only
 * an addition.
 */
import type { IncompleteReason } from "../Chunking/reducer.ts"

export class ReceiveStats {
  /** Received messages, redeliveries included. */
  received = 0
  /** Received messages that had been delivered before, as far as the broker counts. */
  redelivered = 0
  /** Acknowledged messages. A cumulative acknowledgement counts as one. */
  acknowledged = 0
  /** The number of nacks. Several nacked messages of one batch count as one. */
  nacked = 0
  /** The number of ack timeouts. Several timed-out messages of one batch count as one. */
  timedOut = 0
  /**
   * The messages received since the last resubscribe that are neither acknowledged nor nacked. NaN after settling
   * cumulatively or by id, because the number of messages affected is unknown.
   */
  unsettled = 0
  /** The number of messages whose handler did not succeed, separately for errors, defects and interruptions. */
  readonly handlerFailures = { error: 0, defect: 0, interrupted: 0 }
  /** Dead letters and retry messages, by outcome. */
  readonly letters = { dead_lettered: 0, reconsumed_later: 0, failed: 0 }
  /** Called when a chunked message is whole or given up, with the time since its first chunk. */
  onAssembled: ((outcome: "completed" | "abandoned" | IncompleteReason, millis: number) => void) | undefined
  /** Reports an incident to the inspector. The text must contain no message data. */
  onIncident: ((text: string) => void) | undefined
  /** Called when a handler has ended, with how long it took. */
  onHandled: ((millis: number) => void) | undefined

  countById(outcome: "acknowledged" | "nacked"): void {
    this[outcome]++
    this.unsettled = NaN
  }
}
