/**
 * Decides in which order `run` handles its messages. Mutable, without an Effect runtime.
 *
 * The messages of one lane (a key or a partition) are handled one at a time, in order of arrival, while other lanes
 * continue. A message without a lane never waits. The number and the bytes of waiting messages are limited, because a slow key would
 * otherwise pull the whole topic into memory.
 */
import { Fifo } from "../../internal/fifo.ts"

/** Weighs a message that begins to wait, and reports its bytes then, and their negative when it stops. */
export interface Scale<A> {
  bytesOf(item: A): number
  onWaiting(item: A, bytes: number): void
}

interface Waiting<A> {
  readonly item: A
  readonly bytes: number
}

export class HandlerOrder<A> {
  private readonly laneOf: (item: A) => string | undefined
  private readonly maxWaiting: number
  private readonly maxWaitingBytes: number
  private readonly scale: Scale<A> | undefined
  /** For each key or partition that has a message ready or being handled: the later messages that wait for that one. */
  private readonly lanes = new Map<string, Fifo<Waiting<A>>>()
  private readonly ready = new Fifo<A>()
  private waiting = 0
  private waitingBytes = 0
  private running = 0

  constructor(
    laneOf: (item: A) => string | undefined,
    maxWaiting: number,
    scale?: Scale<A>,
    maxWaitingBytes = Infinity
  ) {
    this.scale = scale
    this.maxWaitingBytes = maxWaitingBytes
    this.laneOf = laneOf
    this.maxWaiting = maxWaiting
  }

  add(item: A): void {
    const lane = this.laneOf(item)
    const behind = lane === undefined ? undefined : this.lanes.get(lane)
    if (behind !== undefined) {
      const waiting = { item, bytes: this.scale?.bytesOf(item) ?? 0 }
      behind.push(waiting)
      return void this.count(waiting, 1)
    }
    if (lane !== undefined) this.lanes.set(lane, new Fifo())
    this.ready.push(item)
  }

  /** Returns the next message that may be handled. Call `done` when its handler has ended. */
  start(): A | undefined {
    if (this.ready.length > 0) this.running++
    return this.ready.shift()
  }

  /** Marks a message as handled, so that the next message of its key or partition may start. */
  done(item: A): void {
    this.running--
    const lane = this.laneOf(item)
    if (lane === undefined) return
    const next = this.lanes.get(lane)!.shift()
    if (next === undefined) this.lanes.delete(lane)
    else this.ready.push(this.count(next, -1))
  }

  private count({ bytes, item }: Waiting<A>, sign: 1 | -1): A {
    this.waiting += sign
    this.waitingBytes += sign * bytes
    this.scale?.onWaiting(item, sign * bytes)
    return item
  }

  /** Whether to take another message from the queue: only if none is ready, and those that wait are below both limits. */
  get wantsMore(): boolean {
    return this.ready.length === 0 && this.waiting < this.maxWaiting && this.waitingBytes < this.maxWaitingBytes
  }

  /** Whether a message of this key or partition could start at once. */
  readonly isFree = (lane: string): boolean => !this.lanes.has(lane)

  get hasReady(): boolean {
    return this.ready.length > 0
  }

  /** Whether no message is ready, waiting for its turn, or being handled. */
  get isIdle(): boolean {
    return this.ready.length === 0 && this.waiting === 0 && this.running === 0
  }

  /** Removes and returns the messages whose handlers have not started. */
  clear(): ReadonlyArray<A> {
    const left = this.ready.clear()
    for (const behind of this.lanes.values()) for (const waiting of behind.clear()) left.push(this.count(waiting, -1))
    return left
  }
}
