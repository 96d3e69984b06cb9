/**
 * What a consumer remembers of an entry's messages from one delivery to the next. All deliveries of the entry share the record, and
 * `entryRecords.ts` ends it. The messages are known by their batch index, which is 0 outside a batch.
 */
import type { Event, State } from "./messageState.ts"

/** What a loop's messages wait for after the action `"outage"`. `run/outage.ts` writes the fields. */
export class LoopOutage {
  /** Whether they are tried one at a time, instead of each at its own time. */
  isOn = false
  /** Whether a warning has named it. */
  isLogged = false
}

/** A pause before the next attempt. */
export interface Pause {
  /** Its end, by the monotonic clock. */
  readonly dueAt: number
  /** Why it uses no attempt: the action `retryAfter`, the option `retry`, or an outage of a dependency or of one of the client's parts. */
  readonly reason?: "retryAfter" | "retry" | "outage" | undefined
  /** The failed call that has caused it. */
  readonly call?: object | undefined
  /** While this outage is on, the pause goes on. Its end ends the pause too. */
  readonly outage?: LoopOutage | undefined
}

/** The fields of a `DeliveredEntry` with which a copy replaces its paused message. */
interface PausedDelivery {
  stateOf(batchIndex: number): State
  raise(batchIndex: number, event: typeof Event.withdraw): unknown
}

const firstOutagePauseMillis = 1000
const longestOutagePauseMillis = 30_000

/**
 * The pauses that a message has had since its last failure that counted. On Shared a neighbour's nack redelivers the whole batch, and that
 * copy must neither end a pause nor begin the retries anew.
 */
export class PauseHistory {
  /** The latest pause and the delivery that has taken it, until the next attempt begins. */
  current: { readonly pause: Pause; readonly received: PausedDelivery } | undefined
  /** How many pauses there were: in all, for the option `retry`, for the action `retryAfter`, and for outages. */
  pauses = 0
  retries = 0
  throttles = 0
  private outages = 0
  /** The time of the first. */
  since: number | undefined
  /** The outage for which the message has paused last. */
  outage: LoopOutage | undefined
  /** The consumer's number of successful calls when the message first failed for an outage. */
  successesBefore: number | undefined

  /** Counts a pause for an outage, and returns its length. */
  nextOutageMillis(): number {
    return Math.min(longestOutagePauseMillis, firstOutagePauseMillis * 2 ** this.outages++)
  }
}

export class EntryRecord {
  /** The epoch of the latest delivery that has failed or paused. If the broker takes that one away, `counts` and `pauses` begin anew. */
  epoch: number
  /** The failed attempts at each message. A broker counts nothing on Exclusive and Failover, and never learns of an attempt from memory. */
  counts: Map<number, number> | undefined
  pauses: Map<number, PauseHistory> | undefined
  /** The messages whose handler a withdrawal has interrupted. */
  interrupted: Set<number> | undefined
  /** Whether a group with this entry has failed in such a way that the entry needs a call of its own. */
  isSuspect = false
  /** Whether this batch has spent its payloads in its last attempt, so that the search for its bad messages needs the next delivery. */
  isUnsearched = false

  constructor(epoch: number) {
    this.epoch = epoch
  }

  get isEmpty(): boolean {
    return this.counts === undefined && !this.pauses?.size && !this.interrupted?.size && !this.isSuspect &&
      !this.isUnsearched
  }
}

export const indexOf = ({ batchIndex }: { readonly batchIndex: number }): number => Math.max(0, batchIndex)
