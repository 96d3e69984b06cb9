/**
 * Limits how long the handlers of one loop or Stream keep the event loop busy. Mutable, without an Effect runtime.
 *
 * Effect yields after a number of steps, however long they take. Handlers that compute would starve the connection's
 * keep-alive, and the broker would give the subscription to another consumer.
 */
import type * as Scheduler from "effect/Scheduler"

const turnMillis = 10

export class Turn {
  /** Whether handlers have run for so long that the event loop must get a turn before another one starts. */
  isOver = false
  private readonly dispatcher: Scheduler.SchedulerDispatcher
  private beganAt: number | undefined

  constructor(dispatcher: Scheduler.SchedulerDispatcher) {
    this.dispatcher = dispatcher
  }

  /** Records the time at which a handler starts or ends. */
  note(now: number): void {
    if (this.beganAt === undefined) {
      this.beganAt = now
      this.dispatcher.scheduleTask(this.reset, 0)
    } else if (now - this.beganAt >= turnMillis) this.isOver = true
  }

  private readonly reset = (): void => {
    this.beganAt = undefined
    this.isOver = false
  }
}
