/**
 * A large message that waits can *shed* its payload, so that it doesn't fill the budget. `prepareDelivery.ts` reads the payload from the
 * topic at the message's turn. Until then it looks like a transferred one, so no code can take it for the message's content.
 */
import { goneBytes } from "../../internal/bytes.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { ConsumerSession } from "../session/interfaces.ts"

/** A second reading needs a temporary subscription, which is worth it only for a large payload. */
const minBytes = 512 * 1024

const shedPayload = goneBytes()

/** Stands for a shed payload that the topic has not given again. */
export const lostPayload = goneBytes()

export const isShed = ({ payload }: Envelope): boolean => payload === shedPayload

export const canShed = (message: Envelope): boolean => {
  const { payload, received } = message
  if (message._tag !== "Message" || payload === null || payload.length < minBytes) return false
  const { canReadAgain, settings: { isPersistent, streaming, subscribe } } = received.session as ConsumerSession
  // A second reading decompresses the whole payload, which a streaming consumer must not do.
  const staysCompressed = streaming && received.metadata[0].compression !== 0
  return canReadAgain && isPersistent && subscribe.durable === true && received.batchSize <= 1 && !received.isSealed &&
    received.damage === undefined && !staysCompressed
}

/** A copy of the message that keeps none of its bytes in memory. */
export const shed = (message: Envelope): Message<never> => {
  message.received.reuseBuffer = undefined
  return Object.assign(message.compacted(), { payload: shedPayload, checksum: undefined })
}
