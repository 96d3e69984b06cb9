/**
 * Limits the messages that wait in a consumer's memory outside its receiver queue: for their key, for another attempt, or for their
 * delivery time. Mutable, without an Effect runtime.
 */

/** Each leaves a hole among the acknowledged entries, and a broker stores only 10,000 holes. It redelivers the messages after those. */
export const maxWaitingMessages = 9000

/** The estimated size of a waiting message's objects. */
export const bytesOfObjects = 2048

export class Budget {
  readonly maxBytes: number
  messages = 0
  bytes = 0
  /** The part of the delayed messages. */
  readonly delayed = { messages: 0, bytes: 0 }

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

  add(bytes: number, messages = 1): void {
    this.messages += messages
    this.bytes += bytes
  }

  remove(bytes: number): void {
    this.add(-bytes, -1)
  }

  addDelayed(bytes: number, messages: 1 | -1): void {
    this.add(bytes, messages)
    this.delayed.messages += messages
    this.delayed.bytes += bytes
  }
}
