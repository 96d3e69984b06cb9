/**
 * Which stored objects the messages of a topic need, and whether that is certain. Pure.
 *
 * Another codec may hold a claim check's frame in a field, so every byte is searched for keys. Another codec may also compress
 * the frame. So a message without a frame proves nothing, unless it is older than the topic's claim check.
 */
import * as ClaimCheck from "../../ClaimCheck.ts"
import { splitParts } from "../../Codec/keyValue.ts"
import { asBuffer } from "../../internal/bytes.ts"
import type { Envelope } from "../../Message.ts"

type Scanned = Pick<Envelope, "messageId" | "payload" | "keyBytes" | "publishTime" | "isComplete">

/** The byte patterns to search for: the frame header before a key, and the prefix of this package's own keys. */
const keyMarks = [[Buffer.of(0xac, 1, 1), 3], [Buffer.from("sha256-"), 0]] as const

/** The parts of a message that may be a claim-check frame: its payload, its key, and the two parts of a key/value pair. */
export const framesOf = ({ keyBytes, payload }: Pick<Scanned, "keyBytes" | "payload">) => {
  const pair = payload === null ? undefined : splitParts(payload)
  return [payload, pair?.value, pair?.key, keyBytes]
    .flatMap((bytes) => bytes == null ? [] : [ClaimCheck.parse(bytes)])
    .filter((frame) => frame._tag === "Claim" || frame._tag === "Inline")
}

const hasNoValue = (payload: Uint8Array | null): boolean =>
  payload === null || payload.length === 0 || splitParts(payload)?.value === null

/** Scans the messages of one topic, and removes the keys that they refer to from `orphans`. */
export const makeScan = (orphans: Map<string, unknown>) => {
  const keyLengths = new Set(Array.from(orphans.keys(), (key) => Buffer.byteLength(key)))
  let count = 0
  let firstFramedAt = Infinity
  let lastUnframed: Pick<Scanned, "messageId" | "publishTime"> | undefined
  let lastIncomplete: typeof lastUnframed

  const search = (bytes: Buffer): void => {
    for (const [mark, offset] of keyMarks) {
      for (let at = bytes.indexOf(mark); at >= 0; at = bytes.indexOf(mark, at + 1)) {
        for (const length of keyLengths) orphans.delete(bytes.toString("utf8", at + offset, at + offset + length))
      }
    }
  }

  const keepObjectsOf = ({ keyBytes, payload }: Scanned): void => {
    count++
    for (const bytes of [payload, keyBytes]) if (bytes != null) search(asBuffer(bytes))
  }

  return {
    /** Like `add`, for a message that raises no doubt, whatever it holds. */
    keepObjectsOf,
    add: (message: Scanned): void => {
      const { isComplete, messageId, payload, publishTime } = message
      const later = (last: typeof lastUnframed) =>
        last !== undefined && last.publishTime > publishTime ? last : { messageId, publishTime }
      keepObjectsOf(message)
      if (!isComplete) lastIncomplete = later(lastIncomplete)
      else if (framesOf(message).length > 0) firstFramedAt = Math.min(firstFramedAt, publishTime)
      else if (!hasNoValue(payload)) lastUnframed = later(lastUnframed)
    },
    count: () => count,
    /** The publish time of the oldest frame, or Infinity. */
    firstFramedAt: () => firstFramedAt,
    /**
     * The newest message that may refer to an object without the scan seeing its key: one without a claim-check frame, or
     * with missing chunks. Messages published up to `trustedUntil` are ignored. A dead letter or retry topic without any
     * frame is judged by `sourceFramedAt`, the time of its original topic's first frame.
     */
    doubt: (trustedUntil: number, sourceFramedAt = Infinity) => {
      const framedAt = firstFramedAt < Infinity ? firstFramedAt : sourceFramedAt
      const isFromBefore = framedAt < Infinity && lastUnframed !== undefined &&
        lastUnframed.publishTime <= framedAt
      return [
        lastUnframed && !isFromBefore ? { ...lastUnframed, why: "has no frame of a claim check" } : undefined,
        lastIncomplete && { ...lastIncomplete, why: "lacks chunks" }
      ].filter((one) => one !== undefined && one.publishTime > trustedUntil)
        .sort((a, b) => b!.publishTime - a!.publishTime).at(0)
    }
  }
}
