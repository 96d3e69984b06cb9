/**
 * Copies the chunks of a message into one buffer as they arrive. So the message needs no concatenation at the end, and
 * each chunk's frame buffer can be reused.
 *
 * The buffer's size comes from the chunks' metadata, which may be false. So the buffer is allocated only after a part
 * of the message has arrived, and is at most {@link credit} times as large as the received bytes.
 *
 * A duplicate chunk never overwrites the first copy in the buffer. The reducer decides later which of the two counts.
 */
import { Buffer } from "node:buffer"
import { standalone } from "../internal/bytes.ts"
import { Loans } from "../Protocol/bufferPool.ts"
import { isParked } from "./internal/assemblyState.ts"
import { find, isSound, keyOf, ofTopic } from "./internal/partialMessage.ts"
import * as Slots from "./internal/slots.ts"
import type { Chunk, Config, State } from "./reducer.ts"

/**
 * A message's buffer is allocated only when it is at most this many times larger than the bytes received so far. So a
 * message of up to this many chunks gets its buffer with the first chunk.
 */
const credit = 16

/** The buffers in which messages are assembled, each with the message's total size and chunk size. */
const made = new WeakMap<ArrayBufferLike, { readonly chunkSize: number; readonly totalSize: number }>()

/** Whether a chunk's payload was copied into the buffer in which its message is assembled. */
export const isPlaced = (payload: Uint8Array): boolean => made.has(payload.buffer)

const loans = new Loans()

/** Returns an assembled message's buffer to the pool. Call it only when nothing reads the message any more. */
export const recycle = (buffer: ArrayBufferLike): void => {
  if (made.delete(buffer)) loans.giveBack(buffer)
}

/** Allocates the buffer for a whole message, if with this chunk enough of the message has arrived (see `credit`). */
const bufferFor = (
  { numChunks, payload, totalSize }: Chunk<unknown>,
  arrived: number,
  isPooled: boolean
): ArrayBufferLike | undefined => {
  const isEnough = (bytes: number) => bytes * credit >= totalSize
  if (isEnough(arrived) || !isEnough(arrived + payload.length)) return undefined
  if (Math.ceil(totalSize / payload.length) !== numChunks) return undefined
  try {
    const { buffer } = isPooled ? loans.take(totalSize) : Buffer.allocUnsafeSlow(totalSize)
    made.set(buffer, { chunkSize: payload.length, totalSize })
    return buffer
  } catch {
    // Out of memory: keep the chunks separate, and let `join` try again.
    return undefined
  }
}

/**
 * Copies a chunk into its message's buffer, and returns a view of the copy. Returns the original payload if the message
 * has no buffer.
 */
export const place = <M>(config: Config, state: State<M>, chunk: Chunk<M>, isPooled = false): Uint8Array => {
  const { chunkId, payload, totalSize } = chunk
  if (!isSound(config, chunk) || totalSize > config.maxTotalSize) return payload
  const assembly = find(ofTopic(state, chunk.source.topic), keyOf(chunk.producerName, chunk.uuid))
  if (assembly === undefined ? chunk.lacksRoom === true : isParked(assembly)) return payload
  const slotOf = (id: number) => assembly && id >= 0 ? Slots.get(assembly.slots, id) : undefined
  if (slotOf(chunkId) !== undefined) return payload
  const before = slotOf(chunkId - 1)?.payload.buffer
  const buffer = before && made.has(before) ? before : bufferFor(chunk, assembly?.payloadBytes ?? 0, isPooled)
  if (buffer === undefined) return payload
  const cut = made.get(buffer)!
  const start = chunkId * cut.chunkSize
  // A chunk of an unexpected length doesn't fit this buffer: the producer resent the message with another chunk size.
  if (cut.totalSize !== totalSize || payload.length !== Math.min(cut.chunkSize, totalSize - start)) return payload
  const placed = new Uint8Array(buffer, start, payload.length)
  placed.set(payload)
  return placed
}

/** Joins the chunks of a message, in their assembly buffer if they have one. Throws when memory runs out. */
export const join = (payloads: ReadonlyArray<Uint8Array>): Uint8Array => {
  const buffer = payloads.find(isPlaced)?.buffer
  let end = 0
  for (const payload of payloads) {
    if (payload.buffer === buffer && payload.byteOffset !== end) return standalone(Buffer.concat(payloads))
    end += payload.length
  }
  if (buffer === undefined || end !== made.get(buffer)!.totalSize) return standalone(Buffer.concat(payloads))
  const whole = new Uint8Array(buffer, 0, end)
  let start = 0
  for (const payload of payloads) {
    if (payload.buffer !== buffer) whole.set(payload, start)
    start += payload.length
  }
  return whole
}
