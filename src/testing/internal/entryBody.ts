/**
 * Encodes the body of an entry: the bytes that follow the command in a SEND or MESSAGE frame.
 */
import * as Frame from "../../Protocol/frame.ts"
import type { MessageMetadataInput } from "../../Protocol/PulsarApiGenerated.js"

/** The options for building an entry's body. */
export interface EntryOptions {
  /** Flips one bit, so that the checksum doesn't match. Default false. */
  readonly corrupt?: boolean | undefined
  /** Omits the checksum, as very old brokers did. Default false. */
  readonly withoutChecksum?: boolean | undefined
}

const text = new TextEncoder()

export const encodeEntry = (
  metadata: MessageMetadataInput,
  payload: Uint8Array | string,
  options: EntryOptions = {}
): Uint8Array => {
  const bytes = typeof payload === "string" ? text.encode(payload) : payload
  const { head } = Frame.encodeSend({ producerId: 0, sequenceId: 0 }, Frame.encodeMetadata(metadata), bytes)
  const commandSize = new DataView(head.buffer, head.byteOffset).getUint32(4)
  const body = Buffer.concat([head.subarray(8 + commandSize), bytes])
  if (options.corrupt === true) body[body.length - 1] ^= 1
  // Drop the checksum and the two magic bytes before it.
  return options.withoutChecksum === true ? body.subarray(6) : body
}
