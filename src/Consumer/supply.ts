/** All that a reader needs of its consumer's receiver queue: to take messages, and to give them back. */
import type { Delivery } from "../Message.ts"
import type { MessageDelivery } from "./delivery/delivery.ts"
import { giveBack, type Session } from "./messages/deliveredEntry.ts"
import type { Why } from "./messages/whyReturned.ts"
import type { MessageQueue } from "./queue/messageQueue.ts"

/** `MessageDelivery` describes `most` and `take`. */
export interface Supply<A> extends Pick<MessageDelivery<A>, "most" | "take"> {
  /** Takes the next message outside a fiber. Undefined if that may have to wait, so that only `take` can do it. */
  takeNow(): Delivery<A> | undefined
  giveBack(messages: ReadonlyArray<Delivery<A>>, why: Why): void
  isEmpty(): boolean
  /** Whether the topic has ended, or the consumer has failed. Queued messages still come first. */
  hasEnded(): boolean
  /** Whether a message of this session is queued, or a `take` waits for its decoding. */
  has(session: Session): boolean
  /** Makes each waiting `take` look again. */
  wake(): void
}

export const supplyOf = <A>(messageDelivery: MessageDelivery<A>, queue: MessageQueue): Supply<A> => ({
  most: messageDelivery.most,
  take: (max, keep, options) => messageDelivery.take(max, keep, options),
  takeNow: () => messageDelivery.needsFiber ? undefined : messageDelivery.pollAny(),
  giveBack,
  isEmpty: () => queue.isEmpty,
  hasEnded: () => queue.ending !== undefined,
  has: (session) =>
    queue.has(session) || messageDelivery.decodings.awaited.some(({ received }) => received.session === session),
  wake: () => queue.wakeTakers()
})
