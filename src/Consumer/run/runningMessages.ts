/**
 * The messages whose handlers are running on a consumer. Mutable, without an Effect runtime.
 *
 * A redelivered copy of such a message waits for the handler, which usually acknowledges both. A copy doesn't wait for
 * a handler that has passed its ack timeout.
 */
import type { Envelope, Message } from "../../Message.ts"
import { type MessageHolder, MessageIndex, messageKeyOf } from "../messageIndex.ts"
import { raise, stateOf } from "../session/deliveredEntry.ts"
import { Event, State } from "../session/messageState.ts"

export class RunningMessages<A> implements MessageHolder {
  private readonly index = new MessageIndex()
  /** For each running message, its latest redelivered copy. */
  private readonly parked = new Map<Envelope, Message<A>>()

  /** Registers a message as running. Returns false for a redelivered copy that must wait for the running handler. */
  start(message: Message<A>): boolean {
    const { received } = message
    const twin = received.session.mayRepeat(received) ? this.twinOf(message) : undefined
    if (twin === undefined) {
      this.index.add(message)
      return true
    }
    this.parked.set(twin, message)
    // Start the copy's ack timeout. A reconnect may have stopped the original's, and a hung handler must still time
    // out.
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
    const twin = this.find(messageKeyOf(message)).findLast((other) => stateOf(other) !== State.void)
    return twin === undefined || isLate(twin) || isLate(this.parked.get(twin)) ? undefined : twin
  }
}

const isLate = (message: Envelope | undefined): boolean =>
  message !== undefined && stateOf(message) === State.redelivering
