/**
 * The messages whose handlers are running on a consumer. Mutable, without an Effect runtime. If such a message is
 * redelivered, the new delivery waits for the running handler, whose success acknowledges both. It doesn't wait if the
 * running message has passed its ack timeout.
 */
import type { Envelope, Message } from "../../Message.ts"
import { raise, stateOf } from "../messages/deliveredEntry.ts"
import { type MessageHolder, MessageIndex, messageKeyOf } from "../messages/messageIndex.ts"
import { Event, State } from "../messages/messageState.ts"

export class RunningMessages<A> implements MessageHolder {
  private readonly index = new MessageIndex()
  /** For each message that is being handled: the latest redelivery of it, which waits for that handler to end. */
  private readonly parked = new Map<Envelope, Message<A>>()

  /** Registers a message as running. Returns false for a redelivered copy that must wait for the running handler. */
  start(message: Message<A>): boolean {
    const { received } = message
    const twin = received.session.acks.mayRepeat(received) ? this.twinOf(message) : undefined
    if (twin === undefined) {
      this.index.add(message)
      return true
    }
    this.parked.set(twin, message)
    // Start the ack timeout of the waiting redelivery. A reconnect may have stopped the timeout of the running message, and a
    // hung handler must still time out.
    raise(message, Event.deliver)
    return false
  }

  /** Unregisters a message, and returns the redelivered copy that waited for it, if any. */
  end(message: Message<A>): Message<A> | undefined {
    this.index.delete(message)
    if (this.parked.size === 0) return undefined
    const copy = this.parked.get(message)
    this.parked.delete(message)
    return copy
  }

  find(key: string): ReadonlyArray<Envelope> {
    return this.index.find(key)
  }

  private twinOf(message: Envelope): Envelope | undefined {
    // An attempt from memory has the entry of the attempt that has timed out.
    const twin = this.find(messageKeyOf(message))
      .findLast((other) => stateOf(other) !== State.void && other.received !== message.received)
    return twin === undefined || isLate(twin) || isLate(this.parked.get(twin)) ? undefined : twin
  }
}

const isLate = (message: Envelope | undefined): boolean =>
  message !== undefined && stateOf(message) === State.redelivering
