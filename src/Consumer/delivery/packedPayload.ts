/**
 * A streaming consumer's message that stays compressed in memory, because a few kilobytes can expand to gigabytes. Its Stream
 * decompresses piece by piece.
 */
import * as Stream from "effect/Stream"
import type { Envelope } from "../../Message.ts"
import { type CompressionError, fromWire } from "../../Protocol/compression.ts"
import { canStream, decompressStream } from "../../Protocol/streamCompression.ts"
import * as PulsarError from "../../PulsarError.ts"

/** A message of up to this size is decompressed before its delivery. */
const maxUnpackedBytes = 8 * 1024 * 1024

/** Turns the message's `payload` into its entry's `storedPayload`, unless the message is small or its format can't stream. */
export const leavePacked = (message: Envelope, packed: Uint8Array): boolean => {
  const { received, received: { metadata: [{ compression, uncompressedSize: length }], session }, topic } = message
  const type = fromWire(compression)
  if (!canStream(type) || length <= maxUnpackedBytes) return false
  const onUnreadable = (cause: CompressionError) => {
    if (cause.isUnsupported) received.onPayloadUnavailable()
    else session.onUnread(received, cause)
    const reason = new PulsarError.DecodeError({
      message: `the message can't be decompressed: ${cause.message}`,
      cause
    })
    return PulsarError.make("receive", reason, topic)
  }
  const bytes = Stream.mapError(decompressStream(type, Stream.succeed(packed), length), onUnreadable)
  session.chunks.onWhole(received, length)
  received.storedPayload = { length, bytes }
  received.packed = packed
  message.payload = null
  return true
}
