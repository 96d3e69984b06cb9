/** The bytes of a message that an error's text must not quote. Of a payload that is read in pieces, only the first are kept. */
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import type { Payloads } from "../../internal/errors/errorText.ts"
import type { Envelope } from "../../Message.ts"
import type { DeliveredEntry } from "./deliveredEntry.ts"
import type { Bytes } from "./streamedMessage.ts"

export const payloadsOf = ({ payload, received, unframed = [] }: Envelope): Payloads =>
  [received.head ?? payload, ...unframed].filter((bytes) => bytes !== null)

/** As much of a streamed payload as an error's text is compared with. */
const headBytes = 64 * 1024

/** Keeps the first bytes that the application reads. */
export const keepingHead = (bytes: Bytes, received: DeliveredEntry): Bytes =>
  Stream.suspend(() => {
    let read = 0
    return Stream.map(bytes, (piece) => {
      const { head = new Uint8Array(0) } = received
      if (head.length < Math.min(headBytes, read + piece.length)) {
        received.head = Buffer.concat([head, piece.subarray(head.length - read, headBytes - read)])
      }
      read += piece.length
      return piece
    })
  })
