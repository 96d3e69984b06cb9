/**
 * The counts of a consumer session, as plain numbers: they are read when somebody looks at the metrics, and a message costs
 * nothing but an addition.
 */
import type { IncompleteReason } from "../../Chunking/reducer.ts"

export class ReceiveStats {
  /** Messages that came, each time. */
  received = 0
  /** Received messages that had been delivered before, as far as the broker counts. */
  redelivered = 0
  /** Messages that were acknowledged; everything up to one, cumulatively, counts as one. */
  acknowledged = 0
  /** Messages that were asked for again. Those of a batch come together, and count as one. */
  nacked = 0
  /** The same for those that took too long. */
  timedOut = 0
  /**
   * Messages of this epoch that are neither acknowledged nor asked for again. NaN after a message was settled cumulatively or by its
   * id, because nobody counts what that covers.
   */
  unsettled = 0
  /** Messages whose handler did not succeed, by the way in which it ended. */
  readonly handlerFailures = { error: 0, defect: 0, interrupted: 0 }
  /** Dead letters and retry messages, by outcome. */
  readonly letters = { dead_lettered: 0, reconsumed_later: 0, failed: 0 }
  /** Called when a chunked message is whole or given up, with the time since its first chunk. */
  onAssembled: ((outcome: "completed" | IncompleteReason, millis: number) => void) | undefined
  /** Called with words for the inspector. They must hold nothing of a message. */
  onIncident: ((text: string) => void) | undefined
  /** Called when a handler has ended, with how long it took. */
  onHandled: ((millis: number) => void) | undefined

  countById(outcome: "acknowledged" | "nacked"): void {
    this[outcome]++
    this.unsettled = NaN
  }
}
