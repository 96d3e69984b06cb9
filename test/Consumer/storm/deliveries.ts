/**
 * Tells the redelivery of a killed consumer's message from a copy that two running consumers had at once. Pure.
 */
interface Delivery {
  readonly worker: object
  readonly received: number
}

export class Deliveries {
  private readonly killTimes = new Map<object, number>()
  private readonly latest = new Map<number, Delivery>()

  /** `time` must be taken before the signal is sent. */
  addKill(worker: object, time: number): void {
    this.killTimes.set(worker, time)
  }

  /**
   * Returns whether a kill separates this delivery of message `n` from its other one. Each process has its own pipe, so a killed
   * consumer's last reports can be read after those of its successor, and only their times give the order.
   */
  add(n: number, delivery: Delivery): boolean {
    const other = this.latest.get(n)
    if (other === undefined || other.received <= delivery.received) this.latest.set(n, delivery)
    return other !== undefined && (this.diedBefore(other, delivery) || this.diedBefore(delivery, other))
  }

  private diedBefore(first: Delivery, second: Delivery): boolean {
    return (this.killTimes.get(first.worker) ?? Infinity) <= second.received
  }
}
