/**
 * The order in which a loop handles what it has taken. Mutable, without an Effect runtime.
 *
 * Messages of one lane (a key, a partition) are handled one at a time, in the order of their arrival, while other lanes go on.
 * A message without a lane waits for nobody. The number of waiting messages has a limit, because a slow key would otherwise
 * draw the whole topic into memory.
 */
import { Fifo } from "../../internal/fifo.ts"

export class HandlerOrder<A> {
  private readonly laneOf: (item: A) => string | undefined
  private readonly maxWaiting: number
  /** The lanes that have a message ready or running, each with the messages that wait for it. */
  private readonly lanes = new Map<string, Fifo<A>>()
  private readonly ready = new Fifo<A>()
  private waiting = 0
  private running = 0

  constructor(laneOf: (item: A) => string | undefined, maxWaiting: number) {
    this.laneOf = laneOf
    this.maxWaiting = maxWaiting
  }

  add(item: A): void {
    const lane = this.laneOf(item)
    const behind = lane === undefined ? undefined : this.lanes.get(lane)
    if (behind !== undefined) {
      behind.push(item)
      this.waiting++
      return
    }
    if (lane !== undefined) this.lanes.set(lane, new Fifo())
    this.ready.push(item)
  }

  /** A message to handle now, until it is `done`. */
  start(): A | undefined {
    if (this.ready.length > 0) this.running++
    return this.ready.shift()
  }

  /** A started message is over, so the next one of its lane may start. */
  done(item: A): void {
    this.running--
    const lane = this.laneOf(item)
    if (lane === undefined) return
    const next = this.lanes.get(lane)!.shift()
    if (next === undefined) {
      this.lanes.delete(lane)
    } else {
      this.waiting--
      this.ready.push(next)
    }
  }

  /** Whether another message should be taken: a ready one comes first, and no more may wait than the limit. */
  get wantsMore(): boolean {
    return this.ready.length === 0 && this.waiting < this.maxWaiting
  }

  get hasReady(): boolean {
    return this.ready.length > 0
  }

  /** Whether nothing is ready, waiting or running. */
  get isIdle(): boolean {
    return this.ready.length === 0 && this.waiting === 0 && this.running === 0
  }

  /** Takes out all that was not started. */
  clear(): ReadonlyArray<A> {
    const left = this.ready.clear()
    for (const behind of this.lanes.values()) for (const item of behind.clear()) left.push(item)
    this.waiting = 0
    return left
  }
}
