/**
 * Turns a received message into send options. A message has the type of send options as it is. But its `sequenceId` is another
 * producer's, and deduplication would drop the copies that came with it.
 */
import type { SendOptions } from "../options.ts"
import { markPassedOn } from "../passedOnIds.ts"
import type { Producer } from "../producer.ts"
import { addedToLetters } from "./letterProperties.ts"
import type { Original } from "./likeness.ts"
import { propertiesToPassOn } from "./ownCopies.ts"

/** What a copy takes from a received message. */
interface Received extends Original {
  readonly sentKey: string | Uint8Array | undefined
  readonly hasNullKey: boolean
  readonly orderingKey: Uint8Array | undefined
  readonly eventTime: number | undefined
  readonly redeliveryCount: number
}

interface CopyOptions extends Pick<Received, "orderingKey" | "eventTime"> {
  readonly key: Received["sentKey"]
  readonly nullKey?: true
  readonly properties: Readonly<Record<string, string>>
}

/** Implements `Consumer.sentWith`. */
export const optionsOfCopy = (message: Received): CopyOptions => ({
  key: message.sentKey,
  ...(message.hasNullKey ? { nullKey: true } : undefined),
  orderingKey: message.orderingKey,
  eventTime: message.eventTime,
  properties: markPassedOn(
    message,
    Object.fromEntries(Object.entries(propertiesToPassOn(message)).filter(([name]) => !addedToLetters.has(name)))
  )
})

const isReceived = (options: unknown): options is Received =>
  typeof options === "object" && options !== null && "sentKey" in options && "received" in options

/** The options that a caller means. Anything but a received message stays as it is. */
export const meantOptions = <O extends SendOptions | undefined>(options: O): O | SendOptions =>
  isReceived(options) ? optionsOfCopy(options) : options

type Calls<A> = Pick<Producer<A>, "send" | "sendAll" | "sendStream">

/** Lets the calls take a message as options. It must wrap all else that reads options. `sendStream` needs a length, which no message has. */
export const takingMessages = <A>({ send, sendAll, sendStream }: Calls<A>): Calls<A> => ({
  send: (value, options) => send(value, meantOptions(options)),
  sendAll: (values, options) =>
    sendAll(
      values,
      typeof options === "function" ? (value, index) => meantOptions(options(value, index)) : meantOptions(options)
    ),
  sendStream
})
