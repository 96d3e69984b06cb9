/** The messages between the redelivery storm's parent and its consumer processes, and the payload format. */
import { Buffer } from "node:buffer"
import { crc32 } from "node:zlib"

export interface Task {
  readonly serviceUrl: string
  readonly topic: string
  readonly subscription: string
  readonly type: "shared" | "keyShared"
  /** The dead letter topic, for messages whose handler fails three times. */
  readonly letters: string
  /** The probability that a handler call fails. */
  readonly failing: number
}

export type FromWorker =
  | { readonly _tag: "ready" }
  /** The handler succeeded. The consumer acknowledges only after the parent has echoed the number. */
  | {
    readonly _tag: "handled"
    readonly n: number
    readonly entry: string
    readonly id: string
    readonly received: number
  }
  /** The handler failed, so the message is redelivered with the unacknowledged rest of its batch. */
  | { readonly _tag: "failed"; readonly entry: string }
  /** The broker has confirmed the acknowledgement. */
  | { readonly _tag: "confirmed"; readonly n: number; readonly at: number }
  /** The connection was lost, and the client is reconnecting. */
  | { readonly _tag: "reconnected" }
  | { readonly _tag: "broken"; readonly what: string }

/** A payload that carries its number and a checksum. */
export const payloadOf = (n: number, size: number): Uint8Array => {
  const body = Buffer.alloc(size, String(n % 10))
  return Buffer.concat([Buffer.from(`${n} ${crc32(body)}\n`), body])
}

/** The number of a payload, or an error text if its bytes are corrupt. */
export const stampOf = (payload: Uint8Array): number | string => {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength)
  const end = bytes.indexOf(10)
  const [n, crc] = bytes.toString("latin1", 0, Math.max(0, end)).split(" ")
  if (end < 0 || crc === undefined) return `a payload of ${bytes.length} bytes without a number`
  return crc32(bytes.subarray(end + 1)) === Number(crc) ? Number(n) : `message ${n} has other bytes than were sent`
}
