/**
 * Lays the chunks of a message side by side in one buffer as they arrive, so that the whole message need not be copied
 * together at its end, and a chunk's frame can be used for the next one.
 *
 * How long the buffer has to be only the header says. So it is made when a part of the message is here: the most that a lie
 * costs is {@link credit} times what came with it.
 *
 * Where a chunk belongs is derived from the chunk before it. A slot that is taken is never written to: whether a second copy
 * of a chunk is to be believed is the reducer's decision, and comes later.
 */
import * as HashMap from "effect/HashMap"
import * as Option from "effect/Option"
import { Buffer } from "node:buffer"
import { standalone } from "../internal/bytes.ts"
import { isSound, keyOf, ofTopic } from "./internal/partialMessage.ts"
import * as Slots from "./internal/slots.ts"
import type { Chunk, Config, State } from "./reducer.ts"
import type { SpareBuffers } from "./spareBuffers.ts"

/** How many times larger than what has arrived the buffer may be. A message of so many chunks has it from the first one on. */
const credit = 16

/** The buffers that were made here, with the size of their message and of its chunks but the last. */
const made = new WeakMap<ArrayBufferLike, { readonly chunkSize: number; readonly totalSize: number }>()

/** Whether a payload lies in a buffer that holds nothing but its message. */
export const isPlaced = (payload: Uint8Array): boolean => made.has(payload.buffer)

/** A message's buffer, with the chunk that brings enough of it. */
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
    // No memory now. The chunks stay apart, and `join` tries again.
    return undefined
  }
}

/** A chunk's payload at its place in its message's buffer; or as it came, when it has none. */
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
  // One of another length belongs to another cut of the message.
  if (cut.totalSize !== totalSize || payload.length !== Math.min(cut.chunkSize, totalSize - start)) return payload
  const placed = new Uint8Array(buffer, start, payload.length)
  placed.set(payload)
  return placed
}

/** The chunks of a message in one piece: in the buffer that most of them lie in, if there is one. Throws without memory. */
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
