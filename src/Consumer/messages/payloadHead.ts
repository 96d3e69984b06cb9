/** The first bytes of a payload that is read in pieces. A dead letter's error text must not quote them. */
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import type { DeliveredEntry } from "./deliveredEntry.ts"
import type { Bytes } from "./streamedMessage.ts"

/** As much of a payload as a dead letter's error text is compared with. */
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
