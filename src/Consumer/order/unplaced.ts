/**
 * The messages that one worker has taken while no other was in the way. They get their places in lanes only if something else happens
 * before they are acknowledged, so a loop without concurrency and failures never reads a key.
 */
import type { Envelope, Message } from "../../Message.ts"
import type { Taker } from "./ticket.ts"

export class Unplaced {
  count = 0
  taker: Taker | undefined
  group: object | undefined
  /** The array is reused, so that a message allocates nothing. */
  private readonly messages: Array<Message<unknown> | undefined> = []
  private from = 0

  add(message: Message<unknown>, taker: Taker): void {
    this.messages[this.from + this.count++] = message
    this.taker = taker
    this.group = taker.group
  }

  isFirst(message: Envelope): boolean {
    return this.messages[this.from] === message
  }

  shift(): Message<unknown> {
    const first = this.messages[this.from]!
    this.messages[this.from] = undefined
    this.from = --this.count === 0 ? 0 : this.from + 1
    return first
  }
}
