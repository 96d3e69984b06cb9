/**
 * Copies the chunks of a message into one buffer as they arrive. So the message needs no concatenation at the end, and
 * each chunk's frame buffer can be reused.
 *
 * Only the untrusted metadata gives the buffer's size. So it is allocated only once a part of the message has arrived,
 * and a false size costs at most {@link credit} times the received bytes.
 *
 * A filled slot is never overwritten. The reducer decides later whether a duplicate chunk replaces it.
 */
import * as HashMap from "effect/HashMap"
import * as Option from "effect/Option"
import { Buffer } from "node:buffer"
import { standalone } from "../internal/bytes.ts"
import { isSound, keyOf, ofTopic } from "./internal/partialMessage.ts"
import * as Slots from "./internal/slots.ts"
import type { Chunk, Config, State } from "./reducer.ts"
import type { SpareBuffers } from "./spareBuffers.ts"

/**
 * The buffer may be this many times larger than the received bytes. A message of up to this many chunks gets it at
 * once.
 */
const credit = 16

/** The assembly buffers, each with the size of its message and of its full chunks. */
const made = new WeakMap<ArrayBufferLike, { readonly chunkSize: number; readonly totalSize: number }>()

/** Whether a payload lies in a buffer that holds nothing but its message. */
export const isPlaced = (payload: Uint8Array): boolean => made.has(payload.buffer)

/** Allocates a message's buffer when this chunk brings the received bytes up to the required share. */
const bufferFor = (
  { numChunks, payload, totalSize }: Chunk<unknown>,
  arrived: number,
  spare: SpareBuffers | undefined
): ArrayBufferLike | undefined => {
  const isEnough = (bytes: number) => bytes * credit >= totalSize
  if (isEnough(arrived) || !isEnough(arrived + payload.length)) return undefined
  if (Math.ceil(totalSize / payload.length) !== numChunks) return undefined
  try {
    const buffer = spare?.take(totalSize) ?? Buffer.allocUnsafeSlow(totalSize).buffer
    made.set(buffer, { chunkSize: payload.length, totalSize })
    return buffer
  } catch {
    // Out of memory: keep the chunks separate, and let `join` try again.
    return undefined
  }
}

/**
 * Copies a chunk into its message's buffer, and returns that view. Returns the payload itself if there is no buffer.
 */
export const place = <M>(config: Config, state: State<M>, chunk: Chunk<M>, spare?: SpareBuffers): Uint8Array => {
  const { chunkId, payload, totalSize } = chunk
  if (!isSound(config, chunk) || totalSize > config.maxTotalSize) return payload
  const { pending } = ofTopic(state, chunk.source.topic)
  const assembly = Option.getOrUndefined(HashMap.get(pending, keyOf(chunk.producerName, chunk.uuid)))
  const slotOf = (id: number) => assembly && id >= 0 ? Slots.get(assembly.slots, id) : undefined
  if (slotOf(chunkId) !== undefined) return payload
  const before = slotOf(chunkId - 1)?.payload.buffer
  const buffer = before && made.has(before) ? before : bufferFor(chunk, assembly?.payloadBytes ?? 0, spare)
  if (buffer === undefined) return payload
  const cut = made.get(buffer)!
  const start = chunkId * cut.chunkSize
  // A chunk of another length belongs to an attempt with a different chunk size.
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
