/** The options and the result of `runToEnd` and `runBatchesToEnd`. */
import type * as Duration from "effect/Duration"

/**
 * What `runToEnd` and `runBatchesToEnd` have beside the options of `run` and `runBatches`.
 *
 * @category models
 */
export interface ToEndOptions {
  /** When to end although the backlog is not done. */
  readonly stopAfter?: StopAfter | undefined
}

/**
 * The limits of a loop that ends by itself. A broker may repeat a half-done batch as a whole. So at each limit the loop still handles each
 * partition up to the end of its last begun batch, unless the consumer has `batchIndexAck` on Pulsar 4.1 or later.
 *
 * @category models
 */
export interface StopAfter {
  /**
   * After this time the loop drains, which can take `drainTimeout`. It finishes its batches in the first half of that, and begins no
   * retry. Set it wherever something else would kill the job. Default: no limit.
   */
  readonly time?: Duration.Input | undefined
  /**
   * After this many messages have begun, no further batch begins. A retry doesn't count. The loop still waits for the attempts that count
   * for `maxRedeliverCount`, and makes them from memory even without an ordering. Default: no limit.
   */
  readonly messages?: number | undefined
  /**
   * How long the backlog may make no progress. A running handler is awaited all the same, and so is the pause before an attempt that
   * counts for `maxRedeliverCount`. Raise it to wait for other pauses, or for a slow peer. Default 5 seconds.
   */
  readonly idle?: Duration.Input | undefined
}

/**
 * A partition, or a topic without partitions, whose backlog is not done.
 *
 * @category models
 */
export interface LeftBacklog {
  /** Its full name. */
  readonly topic: string
  /** Its unacknowledged entries, with the newer ones. A batch is one entry, and so is each chunk. Undefined if the broker doesn't answer. */
  readonly backlog: number | undefined
  /**
   * - `"unread"`: the loop has reached its `time` or its `messages`.
   * - `"failing"`: a message has failed, or pauses.
   * - `"withheld"`: the rest doesn't come. It is delayed, incomplete, or with a peer or its transaction, or the consumer is paused.
   * - `"passive"`: another Failover consumer is active.
   * - `"openTransaction"`: a producer's open transaction hides the rest.
   * - `"unreachable"`: the broker doesn't answer.
   */
  readonly why: "unread" | "failing" | "withheld" | "passive" | "openTransaction" | "unreachable"
}

/**
 * The result of `runToEnd` and `runBatchesToEnd`.
 *
 * @category models
 */
export interface RunReport {
  /** Whether the broker has confirmed that all messages which it could deliver at the start are acknowledged, by whichever consumer. */
  readonly isDone: boolean
  /** `"done"`, or the limit of `stopAfter` that has ended the loop. */
  readonly endedBy: "done" | "idle" | "time" | "messages"
  /** The messages that were acknowledged when their handlers ended. */
  readonly handled: number
  /** The acknowledged messages of unfinished batches, which the broker may deliver again. */
  readonly mayRepeat: number
  /** The partitions that are not done. */
  readonly left: ReadonlyArray<LeftBacklog>
}
