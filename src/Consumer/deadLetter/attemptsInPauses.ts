/**
 * How a consumer's pauses extend `maxRedeliverCount`. An application pauses because it can't handle messages now, and the broker
 * goes on redelivering for the permits that it has. Those failures say nothing about the message.
 */
import type { Envelope } from "../../Message.ts"

export class AttemptsInPauses {
  private isPaused = false
  private count = 0
  /** For each delivery: the number of pauses before it, or that it was made during one. */
  private readonly deliveries = new WeakMap<Envelope, number | "paused">()

  onPause(): void {
    this.isPaused = true
    this.count++
  }

  onResume(): void {
    this.isPaused = false
  }

  onDelivered(message: Envelope): void {
    this.deliveries.set(message, this.present)
  }

  private get present(): number | "paused" {
    return this.isPaused ? "paused" : this.count
  }

  /**
   * How many further attempts a message may have if it fails now. A pause that began inside the attempt gives only
   * one, or a handler that pauses at each attempt would never make a dead letter.
   */
  extraAttemptsOf(message: Envelope): number {
    const before = this.deliveries.get(message) ?? this.present
    return before === "paused" ? Infinity : before < this.count ? 1 : 0
  }
}
