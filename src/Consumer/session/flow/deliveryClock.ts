/**
 * The clock for the expiry of incomplete chunked messages. It stops while the broker has no permits. Otherwise a paused
 * or slow consumer would give up messages that are complete on the topic.
 */
export class DeliveryClock {
  /** The monotonic time in milliseconds. */
  private readonly clock: () => number
  private stoppedAt: number | undefined
  private stoodStill = 0

  constructor(clock: () => number) {
    this.clock = clock
  }

  now(): number {
    return (this.stoppedAt ?? this.clock()) - this.stoodStill
  }

  stop(): void {
    this.stoppedAt ??= this.clock()
  }

  start(): void {
    if (this.stoppedAt === undefined) return
    this.stoodStill += this.clock() - this.stoppedAt
    this.stoppedAt = undefined
  }
}
