/**
 * The time that counts against a chunked message whose chunks are awaited: it stands still while the broker may not send
 * them. A consumer that is paused, or that takes its time, would otherwise give up messages that are on the topic whole.
 */
export class DeliveryClock {
  /** Milliseconds that only grow. */
  private readonly clock: () => number
  private stoppedAt: number | undefined
  private stoodStill = 0

  constructor(clock: () => number) {
    this.clock = clock
  }

  /** In milliseconds. */
  now(): number {
    return (this.stoppedAt ?? this.clock()) - this.stoodStill
  }

  /** The broker has no permits left. */
  stop(): void {
    this.stoppedAt ??= this.clock()
  }

  /** It has permits again. */
  goOn(): void {
    if (this.stoppedAt === undefined) return
    this.stoodStill += this.clock() - this.stoppedAt
    this.stoppedAt = undefined
  }
}
