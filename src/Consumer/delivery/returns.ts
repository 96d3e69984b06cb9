/**
 * Decides where a message goes that the client or the application gives back: to its lane, to the receiver queue, to the messages that
 * a seek has set aside, to the broker, or nowhere. Mutable, without an Effect runtime.
 *
 * Callers use `giveBack` of `messages/deliveredEntry.ts`, and only say why. A settled message goes nowhere, and an outdated one
 * at most to the dead letter topic.
 */
import type { Delivery, Envelope } from "../../Message.ts"
import type { LetterWriter } from "../deadLetter/writer.ts"
import { type Returning, stateOf } from "../messages/deliveredEntry.ts"
import { State } from "../messages/messageState.ts"
import { isSuperseded } from "../messages/standing.ts"
import type { Why } from "../messages/whyReturned.ts"
import type { Holds } from "../order/holds.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { Undecoded } from "../queue/queued.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Decodings } from "./decodings.ts"

interface Deps {
  readonly queue: MessageQueue
  readonly holds: Holds
  readonly decodings: Pick<Decodings<unknown>, "has" | "leave">
  readonly letters: LetterWriter | undefined
}

export class Returns implements Returning {
  /** The messages that were given back as `"unseen"`. They are delivered although they are acknowledged. */
  private readonly unseen = new WeakSet<Envelope>()
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  giveBack(messages: ReadonlyArray<Envelope>, why: Why): void {
    const { holds, letters } = this.deps
    const { nack } = this
    switch (why) {
      case "unused":
        return this.requeue(messages.filter((message) => !holds.release(message)))
      case "unseen":
        for (const message of messages) this.unseen.add(message)
        return this.requeue(messages)
      case "interrupted": {
        const current = this.current(messages)
        current.filter((message) => stateOf(message) === State.delivered).forEach(nack)
        return this.requeue(current)
      }
      case "failed":
        for (const message of this.current(messages)) {
          if (letters?.deadLetterIfExhausted(message) !== true) nack(message)
        }
        return
      case "blameless":
        return this.current(messages).forEach(nack)
      case "spent":
        return messages.filter((message) => !holds.renew(message)).forEach(nack)
      case "lost":
        // A durable subscription has outdated the others. A non-durable one redelivers only on request.
        return messages.filter(isInUse).forEach(nack)
    }
  }

  /** An ordered loop then tries the message again from memory. Any other is requested from the broker after the nack delay. */
  private readonly nack = (message: Envelope): void => message.received.nack(message.batchIndex)

  /** Leaves out the objects of past attempts, whose nack would hit the next attempt. */
  private current(messages: ReadonlyArray<Envelope>): ReadonlyArray<Envelope> {
    return messages.filter((message) => !this.deps.holds.attempts.isPast(message))
  }

  isUnseen(message: Envelope): boolean {
    return this.unseen.has(message)
  }

  /**
   * Puts the unsettled ones of these messages at the front of the receiver queue, in the order in which they were first taken. `Holds`
   * calls it for the messages that leave their lanes.
   */
  requeue(messages: ReadonlyArray<Envelope>): void {
    const returned = messages.flatMap((message) => this.asQueued(message as Delivery<unknown>) ?? [])
    if (returned.length === 0) return
    for (const message of returned.toReversed()) {
      const { outstanding, position } = message.received.session
      position.onPutBack(message)
      outstanding.onReturned(message)
    }
    const { aside = [], queued = [] } = Object.groupBy(
      returned,
      ({ received }) => received.session.flow.isSeeking ? "aside" : "queued"
    )
    for (const [{ flow }, own] of Map.groupBy(aside, ({ received }) => received.session as ConsumerSession)) {
      flow.setAsideAgain(own)
    }
    this.deps.queue.putBack(queued)
  }

  /** The object to queue for a message. Undefined if the message needs no further delivery from here. */
  private asQueued(message: Delivery<unknown>): Undecoded | undefined {
    const { deps: { decodings }, unseen } = this
    const { batchIndex, received } = message
    const isUnseen = unseen.has(message)
    const isQueued = received.putBack(batchIndex) || (isUnseen && !isSuperseded(received.standing))
    const isDecoding = decodings.has(message) && decodings.leave(message, isQueued)
    if (!isQueued) return undefined
    // Queue a new message object, because the application may have kept or frozen the one that it received.
    return isDecoding || isUnseen || message._tag === "Incomplete" ? message as Undecoded : message.undecoded()
  }
}

const isInUse = (message: Envelope): boolean => stateOf(message) === State.taken || stateOf(message) === State.delivered
