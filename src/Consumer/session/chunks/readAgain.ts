/** Reads a message's payload from the topic again, after it was shed, or the application has changed it or transferred it to another thread. */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { Message } from "../../../Message.ts"
import { BatchView } from "../../../Protocol/batchView.ts"
import * as Compression from "../../../Protocol/compression.ts"
import type { Settings } from "../../settings.ts"
import type { StoredChunks } from "./storedChunks.ts"

/** Gives a copy of the message with its payload, or undefined if the broker doesn't give all its entries. */
export const readAgain = Effect.fnUntraced(function*(
  message: Message<never>,
  stored: StoredChunks,
  { maxUncompressedSize }: Settings
) {
  const { batchIndex, received: { batchSize, entries, metadata } } = message
  const { compression, totalChunkMsgSize, uncompressedSize } = metadata[0]
  const size = totalChunkMsgSize / entries.length
  const chunks = entries.map((entry, at) => ({ at, entry, metadata: metadata[at], size }))
  const parts: Array<Uint8Array> = []
  const hasAll = yield* stored.read(
    chunks,
    1,
    (chunk, found) =>
      Effect.map(stored.payloadOf(chunk, found), (payload) => {
        if (payload !== undefined) parts[chunk.at] = payload
        return payload !== undefined
      })
  )
  if (!hasAll) return undefined
  const packed = joined(parts)
  const plain = compression === 0 ? packed : yield* Effect.orElseSucceed(
    Compression.decompressAsync(compression, packed, uncompressedSize, maxUncompressedSize),
    () => undefined
  )
  const payload = plain === undefined || batchSize === 0
    ? plain
    : Result.getOrUndefined(BatchView.read(plain, batchSize))?.payloadAt(batchIndex)
  return payload && Object.assign(message.undecoded(), { payload, isReady: true, checksum: undefined })
})

/** Unlike a pooled Buffer, the result has a buffer of its own, which the application can transfer again. */
const joined = (parts: ReadonlyArray<Uint8Array>): Uint8Array => {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}
