/**
 * The messages that the loops of a consumer are handling. Mutable, without an Effect runtime.
 *
 * A copy of such a message waits for it, because there is mostly nothing left to do afterwards. Nobody waits for a handler that
 * has passed its ack timeout.
 */
import type { Envelope, Message } from "../../Message.ts"
import { type MessageHolder, MessageIndex, messageKeyOf } from "../messageIndex.ts"
import { raise, stateOf } from "../session/deliveredEntry.ts"
import { Event, State } from "../session/messageState.ts"

export class RunningMessages<A> implements MessageHolder {
  private readonly index = new MessageIndex()
  /** The last copy that arrived of a running message. */
  private readonly parked = new Map<Envelope, Message<A>>()

  /** Registers a held message. False when it is a copy that has to wait instead. */
  start(message: Message<A>): boolean {
    const { received } = message
    const twin = received.session.mayRepeat(received) ? this.twinOf(message) : undefined
    if (twin === undefined) {
      this.index.add(message)
      return true
    }
    this.parked.set(twin, message)
    // The ack timeout of the twin may have ended with its connection. That of the copy shows when the handler hangs.
    raise(message, Event.deliver)
    return false
  }

  /** Returns the copy that has waited for the message. */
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
