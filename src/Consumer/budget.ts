/**
 * Limits the messages that wait in a consumer's memory outside its receiver queue: for their key, for another attempt, or for their
 * delivery time. Mutable, without an Effect runtime.
 */

/** Each leaves a hole among the acknowledged entries, and a broker stores only 10,000 holes. It redelivers the messages after those. */
export const maxWaitingMessages = 9000

/** The estimated size of a waiting message's objects. */
export const bytesOfObjects = 2048

/** A large waiting message. If it can give up its payload now, `shed` does that, and corrects its share of the budget. */
export interface Sheddable {
  shed(): void
}

export class Budget {
  readonly maxBytes: number
  messages = 0
  bytes = 0
  /** The part of the delayed messages. */
  readonly delayed = { messages: 0, bytes: 0 }
  private readonly sheddable = new Set<Sheddable>()

  constructor(maxReceiveBytes: number) {
    this.maxBytes = maxReceiveBytes || Infinity
  }

  get isFull(): boolean {
    return this.isReachedBy(this)
  }

  get isFullOfDelayed(): boolean {
    return this.isReachedBy(this.delayed)
  }

  private isReachedBy({ bytes, messages }: Budget["delayed"]): boolean {
    return messages >= maxWaitingMessages || bytes >= this.maxBytes
  }

  /** Call `makeRoom` when the message's owner is ready for that. */
  add(bytes: number, messages = 1): void {
    this.messages += messages
    this.bytes += bytes
  }

  remove(bytes: number): void {
    this.add(-bytes, -1)
  }

  setSheddable(message: Sheddable, isSheddable: boolean): void {
    if (isSheddable) this.sheddable.add(message)
    else if (this.sheddable.size > 0) this.sheddable.delete(message)
  }

  /** If the bytes are used up, lets the latest messages shed their payloads, because they will probably wait longest. */
  makeRoom(): void {
    if (this.bytes < this.maxBytes) return
    for (const message of [...this.sheddable].reverse()) {
      if (this.bytes >= this.maxBytes && this.sheddable.has(message)) message.shed()
    }
  }

  addDelayed(bytes: number, messages: 1 | -1): void {
    this.add(bytes, messages)
    this.delayed.messages += messages
    this.delayed.bytes += bytes
  }
}
