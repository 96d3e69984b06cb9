/** Limits the messages that have left a consumer's receiver queue, and wait in memory. Mutable, without an Effect runtime. */

/** Each leaves a hole among the acknowledged entries, and a broker stores only 10,000 holes. It redelivers the messages after those. */
export const maxWaitingMessages = 9000

/** The estimated size of a waiting message's objects. */
export const bytesOfObjects = 1024

export class Budget {
  readonly maxBytes: number
  messages = 0
  bytes = 0

  constructor(maxReceiveBytes: number) {
    this.maxBytes = maxReceiveBytes || Infinity
  }

  get isFull(): boolean {
    return this.messages >= maxWaitingMessages || this.bytes >= this.maxBytes
  }

  add(bytes: number, messages = 1): void {
    this.messages += messages
    this.bytes += bytes
  }

  remove(bytes: number, messages = 1): void {
    this.add(-bytes, -messages)
  }
}
