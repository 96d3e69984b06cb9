/** What an application can see of a history. */
import type { Send, Trouble } from "./history.ts"

/** A time, and a count that orders the events of one millisecond. */
export interface Moment {
  readonly millis: number
  readonly tick: number
}

/**
 * - `late`: a success, which the consumer may have counted as a failure, because it came after a time limit.
 * - `dropped`: a failure for which `onFailure` has chosen `"ack"`.
 * - `failed`: a failure, a defect or a nack that this message has caused.
 * - `paused`: the call has failed for a throttled message or an outage, which uses no attempt of any of its messages.
 * - `undone`: the message was fine, but its group has failed, or the call was interrupted or killed.
 */
export type Outcome = "ok" | "late" | "dropped" | "failed" | "paused" | "undone"

/** One message in one call of a handler. The messages of a group share their `start`. */
export interface Attempt {
  readonly send: Send
  readonly worker: string
  readonly redeliveryCount: number
  readonly start: Moment
  end?: Moment
  outcome?: Outcome
  /** The pause that `onFailure` has chosen for this message. */
  pause?: "outage" | { readonly retryAfter: number }
}

export interface Happening {
  readonly kind: Trouble["kind"]
  readonly target: string
  readonly from: number
  to: number
}

export class Record {
  readonly attempts: Array<Attempt> = []
  readonly happenings: Array<Happening> = []
  /** The call of each seek that has succeeded on a subscription with one worker. */
  readonly seeks: Array<Moment> = []
  /** The name of a message for each failure of the codec. */
  readonly undecoded: Array<string> = []
  /** The publish time of each message's first dead letter. */
  readonly letters = new Map<string, number>()
  /** What the handlers of `runTransactions` have sent, as far as it was committed. */
  readonly output: Array<string> = []
  /** What needs no judge: wrong bytes, a loop that has failed, and a history that doesn't end. */
  readonly faults: Array<string> = []
  readonly warnings = new Set<string>()
  beganAt = 0
}
