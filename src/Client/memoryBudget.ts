/**
 * The client's `memoryLimit`: a budget for the payload bytes that await receipts. It is plain state, without fibers or
 * timers.
 *
 * Requests are served in order. While one waits, no later one is admitted, so small sends can't starve a large one. A
 * request larger than the whole budget is admitted when nothing else is using the budget.
 */

/** A sender that may have to wait for memory. When it is woken, it calls `take` again with the same object. */
export interface Waiter {
  /**
   * Called when memory may be free. The waiter must then call `take` or `cancel`, now or later. Nobody overtakes it
   * meanwhile.
   */
  readonly wake: () => void
}

export class MemoryBudget {
  /** The budget in bytes. 0 means no limit. */
  readonly limit: number
  private taken = 0
  /** The bytes that claim checks hold for sends. `Producer/pipeline/holding.ts` says whom they stop. */
  held = 0
  private readonly queue: Array<{ readonly waiter: Waiter; bytes: number }> = []
  /**
   * Callbacks of producers that hold memory in an unfilled batch. They are called when a sender waits for memory, and
   * then flush their batch.
   */
  readonly holdingBack = new Set<() => void>()

  constructor(limit: number) {
    this.limit = limit
  }

  /** The number of bytes in use. */
  get used(): number {
    return this.taken
  }

  /** The number of senders that wait for memory. */
  get waiting(): number {
    return this.queue.length
  }

  /** Whether a sender that can wait should begin no further send. */
  get isFull(): boolean {
    return this.queue.length > 0 || (this.limit > 0 && this.taken + this.held >= this.limit)
  }

  private fits(bytes: number): boolean {
    return this.limit === 0 || this.taken === 0 || this.taken + bytes <= this.limit
  }

  /** Reserves `bytes` if they are free and no sender is waiting. */
  tryTake(bytes: number): boolean {
    if (this.queue.length > 0 || !this.fits(bytes)) return false
    this.taken += bytes
    return true
  }

  /** Reserves `bytes`, or appends the waiter to the queue, where it stays until it gets them or cancels. */
  take(waiter: Waiter, bytes: number): boolean {
    if (this.tryTake(bytes)) return true
    if (this.queue[0]?.waiter === waiter && this.fits(bytes)) {
      this.queue.shift()
      this.taken += bytes
      return true
    }
    const own = this.queue.find((entry) => entry.waiter === waiter)
    if (own === undefined) this.queue.push({ waiter, bytes })
    else own.bytes = bytes
    for (const flushBatch of this.holdingBack) flushBatch()
    return false
  }

  /** Reserves `bytes` regardless of the limit, for data that is already in memory and only changes its form. */
  force(bytes: number): void {
    this.taken += bytes
  }

  /** Removes a waiter from the queue. */
  cancel(waiter: Waiter): void {
    const index = this.queue.findIndex((entry) => entry.waiter === waiter)
    if (index < 0) return
    this.queue.splice(index, 1)
    if (index === 0) this.wake()
  }

  /**
   * Gives bytes back to the memory budget, and wakes the first waiting senders if they now fit. Usage never drops below
   * 0.
   */
  release(bytes: number): void {
    this.taken = Math.max(0, this.taken - bytes)
    this.wake()
  }

  /**
   * Wakes the senders at the front of the queue whose bytes now fit the budget, in order. It stops at a sender that
   * doesn't reserve its bytes at once. That sender must call `wake` again after it has reserved them.
   */
  wake(): void {
    while (this.queue.length > 0 && this.fits(this.queue[0].bytes)) {
      const entry = this.queue[0]
      entry.waiter.wake()
      // The woken sender has not reserved its bytes yet. Stop here, so that no later sender overtakes it.
      if (this.queue[0] === entry) return
    }
  }
}
