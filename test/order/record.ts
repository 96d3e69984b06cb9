/** What an application can see of a history, and what the broker has told its workers. All times are those of the monotonic clock. */
import type { Clock } from "effect"
import type { MessageId } from "../../src/MessageId.ts"
import type { Send } from "./draw/sends.ts"
import type { Trouble } from "./draw/troubles.ts"

/** A time, and a count that orders the events of one millisecond. */
export interface Moment {
  readonly millis: number
  readonly tick: number
}

export const momentsOf = (clock: Clock.Clock): () => Moment => {
  let tick = 0
  return () => ({ millis: Number(clock.monotonicTimeNanosUnsafe() / 1_000_000n), tick: tick++ })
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
  /** Counts the loops that its worker has started. */
  readonly loop: number
  readonly redeliveryCount: number
  readonly start: Moment
  /** The end of the handler's work, which may outlast the handler. */
  end?: Moment
  outcome?: Outcome
  /** The pause that `onFailure` has chosen for this message. */
  pause?: "outage" | { readonly retryAfter: number; readonly scope?: "topic" }
  /** When it has chosen that. */
  askedAt?: Moment
  /** Whether the handler has acknowledged the message by its id before its work. */
  hasAcked?: boolean
  /** Whether the handler has begun work that an interruption can't stop. */
  isUnstoppable?: boolean
  hasWrongBytes?: boolean
}

export interface Happening {
  readonly kind: Trouble["kind"]
  /** A worker's name, or that of a part. */
  readonly target: string
  readonly from: number
  to: number
}

/** The moment at which a worker knows that it has lost its unacknowledged messages of a part, which is a topic or a partition. */
export interface Loss {
  readonly worker: string
  readonly part: string
  /**
   * The link sees the first four. The others are the worker's own doing.
   *
   * - `connection`: its connection has ended.
   * - `closed`: the broker has closed its consumer, as at an unload or a seek.
   * - `passive`: a Failover peer has taken over.
   * - `rewound`: a Failover peer has come and gone within the broker's delay, so the broker sends everything again.
   */
  readonly cause: "connection" | "closed" | "passive" | "rewound" | "redeliver" | "seek" | "leave" | "kill"
  readonly at: Moment
  /** Whether a request for a consumer's statistics was open on the connection. */
  readonly wasAsking?: boolean
}

/** The arrival of an entry at a worker. */
export interface Delivery {
  readonly worker: string
  readonly part: string
  /** As `MessageId.keyOf` gives it. */
  readonly entry: string
  readonly at: Moment
}

export class Record {
  readonly attempts: Array<Attempt> = []
  readonly happenings: Array<Happening> = []
  readonly losses: Array<Loss> = []
  readonly deliveries: Array<Delivery> = []
  /** Where each message is stored, by its name. */
  readonly stored = new Map<string, { readonly part: string; readonly id: MessageId }>()
  /** The first skip or expiry that has left a message out of the backlog, by its name. */
  readonly removals = new Map<string, Happening>()
  /** The call of each seek that has succeeded on a subscription with one worker. */
  readonly seeks: Array<Moment> = []
  /** Each failure of the codec. */
  readonly undecoded: Array<{ readonly send: Send; readonly at: Moment }> = []
  /** The times of each message's dead letters. */
  readonly letters = new Map<string, ReadonlyArray<number>>()
  /** What the handlers of `runTransactions` have sent, as far as it was committed. */
  readonly output: Array<string> = []
  /** What needs no judge: a loop that has failed, and a history that doesn't end. */
  readonly faults: Array<string> = []
  readonly warnings = new Set<string>()
  beganAt = 0
}
