/** What the loops of a consumer keep for each topic and partition. It hangs on their queues from their first ticket on. */
import type { PartQueue, TopicQueue } from "../queue/topicQueue.ts"
import { Lanes, type Place } from "./lanes.ts"

export class TopicPlaces<P extends Place> {
  readonly queue: TopicQueue
  readonly lanes: Lanes<P>
  /** Whether it is the turn of a queued message, and not of one that has waited for its key. `LoopSource` writes it. */
  prefersNew = false
  /** How many other messages may start before one that catches up after a failure. `LoopSource` writes it. */
  turnsUntilBehind = 0
  /** How many of its tickets workers have. `Places` writes it. */
  withWorkers = 0
  /** The failed calls whose guests pause for the option `retry`, with the number of those. `Pauses` writes it. */
  readonly retrying = new Map<object, number>()

  constructor(queue: TopicQueue) {
    this.queue = queue
    this.lanes = new Lanes(queue)
  }
}

/** `Places` writes the fields, unless a comment names another class. */
export class PartPlaces<P extends Place> {
  readonly queue: PartQueue
  readonly topic: TopicPlaces<P>
  /** How many of its tickets workers have. */
  withWorkers = 0
  /** Its tickets that hold their key or pause, the oldest first. */
  readonly held = new Set<P>()
  /** The ticket that the last warning has named, and the time before which there is no other. `HeldUpWarnings` writes them. */
  reported: WeakRef<P> | undefined
  quietUntil = -Infinity

  constructor(queue: PartQueue, topic: TopicPlaces<P>) {
    this.queue = queue
    this.topic = topic
  }
}
