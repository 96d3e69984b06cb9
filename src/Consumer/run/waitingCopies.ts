/**
 * Makes the redelivery of a message wait while a handler runs with an earlier delivery, whose success acknowledges both. It doesn't wait
 * if that handler has passed its ack timeout. Mutable, without an Effect runtime.
 */
import type { Envelope, Message } from "../../Message.ts"
import { type EntryMessage, raise, stateOf } from "../messages/deliveredEntry.ts"
import { Event, State } from "../messages/messageState.ts"
import { outstandingOf } from "../messages/outstanding.ts"

export class WaitingCopies<A> {
  /** For an `OutstandingMessage` that is being handled: its latest redelivery. */
  private readonly copies = new Map<object, Message<A>>()

  /** Counts a handler for the message. Returns false for a copy that must wait. */
  start(message: Message<A>): boolean {
    const { received, received: { session: { acks, outstanding } } } = message
    const running = acks.mayRepeat(received)
      ? outstanding.copiesOf(message).findLast(({ running }) => running.length > 0)
      : undefined
    if (running === undefined || isLate(running.message) || isLate(this.copies.get(running))) {
      outstanding.onHandlerStarted(message)
      return true
    }
    this.copies.set(running, message)
    // Start the copy's ack timeout. A reconnect may have stopped that of the running message, and a hung handler must still time out.
    raise(message, Event.deliver)
    return false
  }

  /** Called when a worker is done with a message. Returns the copy that has waited for its handler, if any. */
  end(message: Envelope): Message<A> | undefined {
    const running = outstandingOf(message)
    message.received.session.outstanding.onHandlerEnded(message)
    if (this.copies.size === 0 || running === undefined) return undefined
    const copy = this.copies.get(running)
    this.copies.delete(running)
    return copy
  }
}

const isLate = (message: EntryMessage | undefined): boolean =>
  message !== undefined && stateOf(message) === State.redelivering
